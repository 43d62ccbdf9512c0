/**
 * Replays metadata records into an image. A replay does not check whether the controller may write a record. An
 * assertion in this file fails only if the controller has a bug.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { BrokerId, TopicId } from '../base/ids.ts';
import { brokerEpoch, type LogIndex } from '../base/positions.ts';
import { aclKey, credentialKey, isUnlimited } from './access.ts';
import {
  configKey,
  type BrokerImage,
  type BrokerState,
  type ConfigResource,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
  type Replica,
  type TopicImage,
} from './image.ts';
import { metadataLimits } from './limits.ts';
import type {
  AnsweredRequest,
  BrokerRegistered,
  MetadataBatch,
  MetadataRecord,
  PartitionChanged,
  PartitionCreated,
  PlacedReplica,
  TopicCreatedRecord,
} from './records.ts';

/** Change in the number of replicas and leaderships of a broker. */
interface BrokerLoad {
  replicas: number;
  leaders: number;
}

interface OwnedTopic extends TopicImage {
  changedRevision: LogIndex;
  readonly partitions: PartitionImage[];
}

/**
 * Changes topics during a replay. The images are immutable, so the editor copies a topic before its first change, and
 * applies all changes to the copy.
 */
class TopicEditor {
  readonly #topics;
  readonly #idsByName;
  readonly #owned = new Map<TopicId, OwnedTopic>();
  readonly #created = new Set<TopicId>();
  readonly #deleted = new Set<TopicId>();
  readonly #restored = new Set<TopicId>();
  readonly #partitions = new Map<TopicId, Set<number>>();
  readonly #loads = new Map<BrokerId, BrokerLoad>();
  #partitionCount: number;

  constructor(before: MetadataImage) {
    this.#topics = before.topics.edit();
    this.#idsByName = before.topicIdsByName.edit();
    this.#partitionCount = before.partitionCount;
  }

  get loads(): ReadonlyMap<BrokerId, BrokerLoad> {
    return this.#loads;
  }

  takeLoad(brokerId: BrokerId): BrokerLoad {
    const load = this.#load(brokerId);
    this.#loads.delete(brokerId);
    return load;
  }

  create({ topicId, name, changedRevision }: TopicCreatedRecord, revision: LogIndex): void {
    assert(this.#topics.get(topicId) === undefined, 'M8: a topic id must be assigned only once', { topicId, name });
    assert(this.#idsByName.get(name) === undefined, 'M6: a topic name must belong to only one topic', {
      topicId,
      name,
    });
    const topic: OwnedTopic = { topicId, name, changedRevision: changedRevision ?? revision, partitions: [] };
    if (changedRevision !== undefined) this.#restored.add(topicId);
    this.#owned.set(topicId, topic);
    this.#topics.set(topicId, topic);
    this.#idsByName.set(name, topicId);
    this.#created.add(topicId);
  }

  delete(topicId: TopicId): void {
    const topic = this.#mustGet(topicId);
    for (const partition of topic.partitions) this.#count(partition, -1);
    this.#topics.delete(topicId);
    assert(this.#idsByName.delete(topic.name), 'M6: the name index must contain a topic until the topic is deleted', {
      topicId,
    });
    this.#owned.delete(topicId);
    this.#partitions.delete(topicId);
    if (!this.#created.delete(topicId)) this.#deleted.add(topicId);
  }

  createPartition({ topicId, partition: created }: PartitionCreated, revision: LogIndex): void {
    this.touch(topicId, revision);
    const topic = this.#own(topicId);
    assert(created.replicas.length > 0, 'M11: a partition must have replicas', { topicId });
    const partition = { ...created, replicas: placeReplicas(created.replicas, revision) };
    topic.partitions.push(partition);
    this.#markChanged(topicId, topic.partitions.length - 1);
    this.#count(partition, 1);
  }

  /** Sets the revision of the topic. A topic from a snapshot already has the correct revision and keeps it. */
  touch(topicId: TopicId, revision: LogIndex): void {
    const topic = this.#own(topicId);
    if (!this.#restored.has(topicId)) topic.changedRevision = revision;
  }

  changePartition(change: PartitionChanged, revision: LogIndex): void {
    const topic = this.#own(change.topicId);
    const before = topic.partitions[change.partition];
    assert(before !== undefined, 'only an existing partition may be changed', { ...change });
    const after = applyChange(before, change, revision);
    topic.partitions[change.partition] = after;
    this.#markChanged(change.topicId, change.partition);
    this.#count(before, -1);
    this.#count(after, 1);
  }

  finish(): Pick<MetadataImage, 'topics' | 'topicIdsByName' | 'partitionCount'> & {
    readonly delta: Pick<MetadataDelta, 'topicsCreated' | 'topicsDeleted' | 'partitions'>;
  } {
    assert(this.#partitionCount >= 0, 'M12: the partition count must not be negative');
    return {
      topics: this.#topics.finish(),
      topicIdsByName: this.#idsByName.finish(),
      partitionCount: this.#partitionCount,
      delta: { topicsCreated: this.#created, topicsDeleted: this.#deleted, partitions: this.#partitions },
    };
  }

  #mustGet(topicId: TopicId): TopicImage {
    const topic = this.#topics.get(topicId);
    assert(topic !== undefined, 'M9: only an existing topic may be changed or deleted', { topicId });
    return topic;
  }

  #own(topicId: TopicId): OwnedTopic {
    const owned = this.#owned.get(topicId);
    if (owned !== undefined) return owned;
    const topic = this.#mustGet(topicId);
    const copy: OwnedTopic = { ...topic, partitions: [...topic.partitions] };
    this.#owned.set(topicId, copy);
    this.#topics.set(topicId, copy);
    return copy;
  }

  #markChanged(topicId: TopicId, partition: number): void {
    if (this.#created.has(topicId)) return;
    const changed = this.#partitions.get(topicId);
    if (changed === undefined) this.#partitions.set(topicId, new Set([partition]));
    else changed.add(partition);
  }

  #count({ replicas, leader }: PartitionImage, by: 1 | -1): void {
    this.#partitionCount += by;
    for (const { brokerId } of replicas) this.#load(brokerId).replicas += by;
    this.#countLeader(leader, by);
  }

  #countLeader(leader: BrokerId | undefined, by: 1 | -1): void {
    if (leader !== undefined) this.#load(leader).leaders += by;
  }

  #load(brokerId: BrokerId): BrokerLoad {
    const known = this.#loads.get(brokerId);
    if (known !== undefined) return known;
    const load = { replicas: 0, leaders: 0 };
    this.#loads.set(brokerId, load);
    return load;
  }
}

function placeReplicas(replicas: readonly PlacedReplica[], revision: LogIndex): readonly Replica[] {
  return replicas.map((replica) => ({ ...replica, placedAt: replica.placedAt ?? revision }));
}

/**
 * Sets `placedAt` of new replicas to the revision. All other replicas keep their `placedAt` from the image. Their
 * `placedAt` in the record may be wrong. It is the log index of an earlier record, and the controller may not have
 * known that index yet.
 */
function changeReplicas(
  before: readonly Replica[],
  after: readonly PlacedReplica[],
  revision: LogIndex,
): readonly Replica[] {
  const placements = new Map(before.map(({ brokerId, placedAt }) => [brokerId, placedAt]));
  const kept = after.map((replica) => {
    return replica.placedAt === undefined ? replica : { ...replica, placedAt: placements.get(replica.brokerId) };
  });
  return placeReplicas(kept, revision);
}

function applyChange(before: PartitionImage, change: PartitionChanged, revision: LogIndex): PartitionImage {
  const { leader = before.leader, inSync, eligible, failed, recovery, leaderEpoch, partitionEpoch } = change;
  const { reassignment = before.reassignment } = change;
  const isUnclean = recovery === 'recovering' && leaderEpoch > before.leaderEpoch;
  const after: PartitionImage = {
    replicas:
      change.replicas === undefined ? before.replicas : changeReplicas(before.replicas, change.replicas, revision),
    inSync: inSync ?? before.inSync,
    eligible: eligible ?? before.eligible,
    failed: failed ?? before.failed,
    reassignment: reassignment === 'none' ? undefined : reassignment,
    leader: leader === 'none' ? undefined : leader,
    recovery: recovery ?? before.recovery,
    uncleanEpoch: isUnclean ? leaderEpoch : before.uncleanEpoch,
    previousUncleanEpoch: isUnclean ? before.uncleanEpoch : before.previousUncleanEpoch,
    leaderEpoch,
    partitionEpoch,
  };
  const facts = () => ({ before, change });
  assert(
    partitionEpoch === before.partitionEpoch + 1,
    'M3: a partition epoch must increase by one with each change',
    facts,
  );
  assert(leaderEpoch >= before.leaderEpoch, 'M3: a leader epoch must never decrease', facts);
  const isSameLeader = after.leader === before.leader;
  assert(isSameLeader || leaderEpoch > before.leaderEpoch, 'M3: a new leader must have a higher leader epoch', facts);
  assert(after.inSync.length > 0, 'M4: the set of in-sync replicas must never be empty', facts);
  return after;
}

/**
 * The cached requests are part of the image, and all nodes must have the same image. The limit of the request cache
 * must therefore be the same on all nodes.
 */
export interface RequestCacheLimits {
  readonly rememberedRequestsMax: number;
}

export class MetadataReplay {
  readonly #before: MetadataImage;
  readonly #limits: RequestCacheLimits;
  readonly #topics: TopicEditor;
  readonly #brokers;
  readonly #configs;
  readonly #features;
  readonly #acls;
  readonly #credentials;
  readonly #quotas;
  readonly #requestsById;
  readonly #requestIds;
  readonly #brokersChanged = new Set<BrokerId>();
  readonly #configsChanged = new Set<string>();
  readonly #featuresChanged = new Set<string>();
  #revision: LogIndex;
  #batchCount: number;
  #nextProducerId: number;

  constructor(before: MetadataImage, limits: RequestCacheLimits = metadataLimits) {
    this.#before = before;
    this.#limits = limits;
    this.#topics = new TopicEditor(before);
    this.#brokers = before.brokers.edit();
    this.#configs = before.configs.edit();
    this.#features = before.features.edit();
    this.#acls = before.acls.edit();
    this.#credentials = before.credentials.edit();
    this.#quotas = before.quotas.edit();
    this.#requestsById = before.requests.byId.edit();
    this.#requestIds = before.requests.idsByIndex.edit();
    this.#revision = before.revision;
    this.#batchCount = before.batchCount;
    this.#nextProducerId = before.nextProducerId;
  }

  get revision(): LogIndex {
    return this.#revision;
  }

  advanceTo(index: LogIndex): void {
    assert(index > this.#revision, 'entries must be replayed once and in order', () => ({ index, at: this.#revision }));
    this.#revision = index;
  }

  /**
   * Applies the records of a batch. If the previous batch is missing from the log, the method applies no records and
   * returns false.
   */
  addBatch(index: LogIndex, batch: MetadataBatch): boolean {
    this.advanceTo(index);
    if (batch.number !== this.#batchCount + 1) return false;
    this.#batchCount = batch.number;
    for (const record of batch.records) this.addRecord(record);
    if (batch.requests.length > 0) this.remember(index, batch.requests);
    return true;
  }

  /** Caches the responses of one log entry, so that retries get the same response (M10). */
  remember(index: LogIndex, requests: readonly AnsweredRequest[]): void {
    for (const { requestId, answer } of requests) {
      assert(this.#requestsById.get(requestId) === undefined, 'M10: a request must be executed only once', () => ({
        requestId,
      }));
      this.#requestsById.set(requestId, { index, answer });
    }
    this.#requestIds.set(
      index,
      requests.map(({ requestId }) => requestId),
    );
    this.#dropOldestRequest();
  }

  setPosition({ revision, batchCount }: Pick<MetadataImage, 'revision' | 'batchCount'>): void {
    this.#revision = revision;
    this.#batchCount = batchCount;
  }

  addRecord(record: MetadataRecord): void {
    switch (record.type) {
      case 'broker-registered':
        return this.#registerBroker(record);
      case 'broker-state-changed':
        return this.#changeBrokerState(record.brokerId, record.state);
      case 'broker-draining-set':
        return this.#setBroker({ ...this.#mustGetBroker(record.brokerId), isDraining: record.isDraining });
      case 'broker-removed':
        return this.#removeBroker(record.brokerId);
      case 'kafka-endpoint-set':
        return this.#setKafkaEndpoint(record.brokerId, record.endpoint);
      case 'topic-created':
        return this.#topics.create(record, this.#revision);
      case 'topic-deleted':
        this.#topics.delete(record.topicId);
        return this.#deleteConfigs({ scope: 'topic', topicId: record.topicId });
      case 'partition-created':
        return this.#topics.createPartition(record, this.#revision);
      case 'partition-changed':
        return this.#topics.changePartition(record, this.#revision);
      case 'config-set':
        return this.#setConfig(record);
      case 'feature-level-set':
        return this.#setFeature(record.name, record.level);
      case 'acl-set':
        if (record.isPresent) this.#acls.set(aclKey(record.acl), record.acl);
        else this.#acls.delete(aclKey(record.acl));
        return undefined;
      case 'credential-set':
        return this.#credentials.set(credentialKey(record.credential), record.credential);
      case 'quota-set':
        if (isUnlimited(record.quota)) this.#quotas.delete(record.quota.user);
        else this.#quotas.set(record.quota.user, record.quota);
        return undefined;
      case 'credential-removed':
        this.#credentials.delete(credentialKey(record));
        return undefined;
      case 'producer-ids-allocated':
        assert(record.nextProducerId > this.#nextProducerId, 'M8: a producer id must be assigned only once', {
          ...record,
        });
        this.#nextProducerId = record.nextProducerId;
        return undefined;
      default:
        return assertUnreachable(record);
    }
  }

  /** Ends the replay and returns the changes. The replay object cannot be used after this call. */
  finish(): MetadataDelta {
    for (const [brokerId, load] of this.#topics.loads) this.#addLoad(brokerId, load);
    const { topics, topicIdsByName, partitionCount, delta } = this.#topics.finish();
    const after: MetadataImage = {
      revision: this.#revision,
      batchCount: this.#batchCount,
      brokers: this.#brokers.finish(),
      topics,
      topicIdsByName,
      partitionCount,
      configs: this.#configs.finish(),
      features: this.#features.finish(),
      acls: this.#acls.finish(),
      credentials: this.#credentials.finish(),
      quotas: this.#quotas.finish(),
      nextProducerId: this.#nextProducerId,
      requests: { byId: this.#requestsById.finish(), idsByIndex: this.#requestIds.finish() },
    };
    return {
      before: this.#before,
      after,
      isFromSnapshot: false,
      brokers: this.#brokersChanged,
      ...delta,
      configs: this.#configsChanged,
      features: this.#featuresChanged,
    };
  }

  #registerBroker({ type: _type, brokerEpoch: snapshotEpoch, ...registration }: BrokerRegistered): void {
    const { brokerId } = registration;
    const before = this.#brokers.get(brokerId);
    const epoch = snapshotEpoch ?? brokerEpoch(this.#revision);
    assert(before === undefined || epoch > before.brokerEpoch, 'M5: broker epochs must increase', { brokerId, epoch });
    const { isDraining = false, replicaCount = 0, leaderCount = 0 } = before ?? {};
    this.#setBroker({ ...registration, brokerEpoch: epoch, state: 'fenced', isDraining, replicaCount, leaderCount });
  }

  #changeBrokerState(brokerId: BrokerId, state: BrokerState): void {
    this.#setBroker({ ...this.#mustGetBroker(brokerId), state });
  }

  #removeBroker(brokerId: BrokerId): void {
    // Replica counts are normally updated at the end of a replay. The assertion below needs this broker's count now,
    // and earlier records of the replay may have moved its last replicas away.
    this.#addLoad(brokerId, this.#topics.takeLoad(brokerId));
    const { replicaCount } = this.#mustGetBroker(brokerId);
    assert(replicaCount === 0, 'M5: only a broker without replicas may be removed', { brokerId, replicaCount });
    this.#brokers.delete(brokerId);
    this.#brokersChanged.add(brokerId);
    this.#deleteConfigs({ scope: 'broker', brokerId });
  }

  #setKafkaEndpoint(brokerId: BrokerId, kafka: string): void {
    const broker = this.#mustGetBroker(brokerId);
    this.#setBroker({ ...broker, endpoints: { ...broker.endpoints, kafka } });
  }

  #mustGetBroker(brokerId: BrokerId): BrokerImage {
    const broker = this.#brokers.get(brokerId);
    assert(broker !== undefined, 'M5: only the state of a registered broker may change', { brokerId });
    return broker;
  }

  /**
   * Adds `replicas` and `leaders` to the counts of the broker. If only the counts of a broker change, the delta does
   * not list this broker.
   */
  #addLoad(brokerId: BrokerId, { replicas, leaders }: BrokerLoad): void {
    const broker = this.#brokers.get(brokerId);
    assert(broker !== undefined, 'M11: a replica must be placed on a registered broker', { brokerId });
    const replicaCount = broker.replicaCount + replicas;
    const leaderCount = broker.leaderCount + leaders;
    assert(
      replicaCount >= leaderCount && leaderCount >= 0,
      'M12: the leader count of a broker must be between 0 and its replica count',
      {
        brokerId,
      },
    );
    this.#brokers.set(brokerId, { ...broker, replicaCount, leaderCount });
  }

  #setBroker(broker: BrokerImage): void {
    this.#brokers.set(broker.brokerId, broker);
    this.#brokersChanged.add(broker.brokerId);
  }

  #setConfig({ resource, name, value }: Extract<MetadataRecord, { type: 'config-set' }>): void {
    const key = configKey(resource);
    if (resource.scope === 'topic') this.#topics.touch(resource.topicId, this.#revision);
    const values = new Map(this.#configs.get(key) ?? []);
    if (value === undefined) values.delete(name);
    else values.set(name, value);
    if (values.size === 0) this.#configs.delete(key);
    else this.#configs.set(key, sortByName(values));
    this.#configsChanged.add(key);
  }

  #deleteConfigs(resource: ConfigResource): void {
    const key = configKey(resource);
    if (this.#configs.delete(key)) this.#configsChanged.add(key);
  }

  #setFeature(name: string, level: number): void {
    if (level === 0) this.#features.delete(name);
    else this.#features.set(name, level);
    this.#featuresChanged.add(name);
  }

  #dropOldestRequest(): void {
    while (this.#requestsById.size > this.#limits.rememberedRequestsMax) {
      const index = this.#requestIds.firstKey();
      const ids = index === undefined ? undefined : this.#requestIds.get(index);
      assert(index !== undefined && ids !== undefined, 'a full request cache must have an oldest entry');
      if (this.#requestsById.size - ids.length < this.#limits.rememberedRequestsMax) return;
      this.#requestIds.delete(index);
      for (const requestId of ids)
        assert(this.#requestsById.delete(requestId), 'a cached request must be in both indexes of the request cache', {
          requestId,
        });
    }
  }
}

/** Sorts the configs by name, so that the snapshot does not depend on the order in which the configs were set. */
function sortByName(values: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  return new Map([...values].sort(([a], [b]) => (a < b ? -1 : 1)));
}
