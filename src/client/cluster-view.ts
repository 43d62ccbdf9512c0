/**
 * The metadata that a client knows: topics, the leaders of their partitions, and the addresses of brokers. Updates can
 * arrive in any order, so the client keeps the leader with the highest epoch for each partition.
 */
import type { BrokerId, TopicId } from '../base/ids.ts';
import { indexZero, type LogIndex } from '../base/positions.ts';
import type { LeaderHint, PartitionRef } from '../wire/api/log-values.ts';
import type {
  BrokerAddress,
  GetMetadataResponse,
  MetadataChange,
  PartitionLocation,
  TopicLocation,
} from '../wire/api/metadata.ts';

export type KnownTopic = Extract<TopicLocation, { isKnown: true }>;

export interface PartitionLeader {
  readonly brokerId: BrokerId;
  readonly endpoint: string;
  readonly leaderEpoch: PartitionLocation['leaderEpoch'];
}

type MetadataUpdate = Pick<MetadataChange, 'brokers' | 'removedBrokerIds' | 'topics' | 'removedTopicIds'>;

const emptyUpdate: MetadataUpdate = { brokers: [], topics: [], removedBrokerIds: [], removedTopicIds: [] };

class KnownMetadata {
  readonly brokers = new Map<BrokerId, BrokerAddress>();
  readonly topics = new Map<TopicId, KnownTopic>();
  readonly topicIds = new Map<string, TopicId>();
  /**
   * Topics that the client knew before it received this metadata. For some partitions, this map can contain a newer
   * leader than `topics`.
   */
  replacedTopics: ReadonlyMap<TopicId, KnownTopic> | undefined;

  constructor(replacedTopics?: ReadonlyMap<TopicId, KnownTopic>) {
    this.replacedTopics = replacedTopics;
  }

  apply({ brokers, removedBrokerIds, topics, removedTopicIds }: MetadataUpdate): void {
    for (const brokerId of removedBrokerIds) this.brokers.delete(brokerId);
    for (const broker of brokers) this.brokers.set(broker.brokerId, broker);
    for (const topicId of removedTopicIds) {
      const name = this.topics.get(topicId)?.name;
      this.topics.delete(topicId);
      // A new topic may already use the name of the deleted topic. In that case, the name must stay in the map.
      if (name !== undefined && this.topicIds.get(name) === topicId) this.topicIds.delete(name);
    }
    for (const topic of topics) {
      if (!topic.isKnown) continue;
      const { name, topicId } = topic;
      this.topics.set(topicId, merged(this.topics.get(topicId) ?? this.replacedTopics?.get(topicId), topic));
      this.topicIds.set(name, topicId);
    }
  }
}

export class ClusterView {
  #known = new KnownMetadata();
  /** Metadata that the client is still receiving: its last message has not arrived yet. */
  #incomplete: KnownMetadata | undefined;
  #revision: LogIndex = indexZero;
  /**
   * Topics from the replies to metadata requests, with the metadata revision of each reply. A watch can later send
   * metadata that is older than a reply. If the older metadata lacks one of these topics, the client restores the topic
   * from this map.
   */
  readonly #repliedTopics = new Map<KnownTopic, LogIndex>();

  /** Revision of the metadata that the client knows; 0 until the first metadata arrives. */
  get revision(): LogIndex {
    return this.#revision;
  }

  get endpoints(): readonly string[] {
    return [...this.#known.brokers.values()].flatMap(({ endpoint }) => (endpoint === '' ? [] : [endpoint]));
  }

  get topics(): Iterable<KnownTopic> {
    return this.#known.topics.values();
  }

  findTopic(name: string): KnownTopic | undefined {
    const topicId = this.#known.topicIds.get(name);
    return topicId === undefined ? undefined : this.#known.topics.get(topicId);
  }

  /**
   * Returns the topic with this id. Returns undefined if the topic was deleted, even if a new topic has the same name.
   */
  findTopicById(topicId: TopicId): KnownTopic | undefined {
    return this.#known.topics.get(topicId);
  }

  /**
   * Returns the leader of a partition. Returns undefined if the partition has no leader or if the address of the leader
   * is unknown.
   */
  findLeader({ topicId, partition }: PartitionRef): PartitionLeader | undefined {
    const { leader, leaderEpoch } = this.#known.topics.get(topicId)?.partitions[partition] ?? {};
    const endpoint = leader === undefined ? undefined : this.#known.brokers.get(leader)?.endpoint;
    if (leader === undefined || leaderEpoch === undefined || endpoint === undefined || endpoint === '')
      return undefined;
    return { brokerId: leader, endpoint, leaderEpoch };
  }

  onChange(change: MetadataChange): void {
    if (change.isRestart) this.#incomplete = new KnownMetadata(this.#known.topics);
    (this.#incomplete ?? this.#known).apply(change);
    if (!change.isComplete) return;
    this.#known = this.#incomplete ?? this.#known;
    this.#known.replacedTopics = undefined;
    this.#incomplete = undefined;
    this.#revision = change.revision;
    for (const [topic, revision] of this.#repliedTopics) {
      if (revision <= change.revision) this.#repliedTopics.delete(topic);
      else if (this.findTopicById(topic.topicId) === undefined) this.#known.apply({ ...emptyUpdate, topics: [topic] });
    }
  }

  /** Drops incomplete metadata, because the next watch sends the complete metadata again. */
  onWatchLost(): void {
    this.#incomplete = undefined;
  }

  onReply({ brokers, topics, revision }: Pick<GetMetadataResponse, 'brokers' | 'topics' | 'revision'>): void {
    // The client ignores a delayed reply with an old revision, because that reply could bring back deleted topics.
    if (revision <= this.#revision) return;
    const removedTopicIds = topics.flatMap((topic) => {
      const before = this.#known.topicIds.get(topic.name);
      const isSame = topic.isKnown && topic.topicId === before;
      return before === undefined || isSame ? [] : [before];
    });
    for (const topic of topics) if (topic.isKnown) this.#repliedTopics.set(topic, revision);
    this.#known.apply({ ...emptyUpdate, brokers, topics, removedTopicIds });
  }

  /** Updates the leader of a partition. Returns true if the hint has a newer leader epoch than the client knew. */
  onHint({ topicId, partition }: PartitionRef, { brokerId, leaderEpoch, endpoint }: LeaderHint): boolean {
    const topic = this.#known.topics.get(topicId);
    const known = topic?.partitions[partition];
    if (topic === undefined || known === undefined || leaderEpoch === undefined) return false;
    if (leaderEpoch <= known.leaderEpoch) return false;
    if (brokerId !== undefined && endpoint !== '' && !this.#known.brokers.has(brokerId))
      this.#known.brokers.set(brokerId, { brokerId, endpoint, rack: undefined });
    const partitions = topic.partitions.with(partition, { ...known, leader: brokerId, leaderEpoch });
    this.#known.topics.set(topicId, { ...topic, partitions });
    return true;
  }
}

/**
 * Combines two versions of a topic. For each partition, the result contains the leader with the higher epoch. The
 * result keeps the higher number of partitions, because a topic never loses partitions.
 */
function merged(known: KnownTopic | undefined, received: KnownTopic): KnownTopic {
  if (known === undefined) return received;
  const longer = received.partitions.length >= known.partitions.length ? received : known;
  const partitions = longer.partitions.map((partition, at) => {
    const before = known.partitions[at] ?? partition;
    const after = received.partitions[at] ?? partition;
    return after.leaderEpoch >= before.leaderEpoch ? after : before;
  });
  return { ...received, partitions };
}
