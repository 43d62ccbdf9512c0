/**
 * MetadataService/WatchMetadata: sends the addresses of all brokers and the leaders of all partitions. After that, it
 * sends every change. A watch stores only the ids of changed objects. A slow client therefore uses little memory and
 * gets only the latest state of an object.
 */
import { describeIdentity } from '../../base/identity.ts';
import type { BrokerId, TopicId } from '../../base/ids.ts';
import { indexZero, type LogIndex } from '../../base/positions.ts';
import type { MetadataDelta, MetadataImage } from '../../metadata/image.ts';
import type { MetadataQuorum } from '../../quorum/metadata-quorum.ts';
import {
  brokerAddress,
  topicLocation,
  watchMetadataRequestCodec,
  watchMetadataResponseCodec,
  type BrokerAddress,
  type MetadataChange,
  type TopicLocation,
  type WatchMetadataRequest,
} from '../../wire/api/metadata.ts';
import { serverStreamMethod, type ResponseSender, type StreamedCall } from '../server/methods.ts';
import { visibleTo } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import { hostOfCaller } from '../server/request-context.ts';
import type { MetadataClient } from './client.ts';

interface ChangedIds {
  readonly brokers: ReadonlySet<BrokerId>;
  readonly topics: ReadonlySet<TopicId>;
}

const watchersMax = 256;
/**
 * The node remembers at least this number of changes. After a reconnect, a client gets the changes that it has missed.
 * If the node does not remember all of them, the client gets all metadata.
 */
const recentChangesMax = 1000;
/**
 * Maximum number of changed objects that can wait for a slow client. Above this number, the client gets all metadata
 * instead.
 */
const changedIdsMax = 10_000;
/** Maximum number of topics and partitions in one response, so that the response fits into one gRPC message. */
const itemsPerMessageMax = 2000;

/** The latest changes of the metadata, for clients that connect again. */
class RecentMetadataChanges {
  #changes: (ChangedIds & { readonly revision: LogIndex })[] = [];
  /** `#changes` contains all changes after this revision. */
  #completeAfter: LogIndex;

  constructor(completeAfter: LogIndex) {
    this.#completeAfter = completeAfter;
  }

  /** Returns the ids of the changed objects, or undefined if all metadata may have changed. */
  add(delta: MetadataDelta): ChangedIds | undefined {
    // After a change of the ACLs, a client may see more or fewer topics than before.
    if (delta.isFromSnapshot || delta.before.acls !== delta.after.acls) {
      this.#changes = [];
      this.#completeAfter = delta.after.revision;
      return undefined;
    }
    const { brokers, topicsCreated, topicsDeleted, partitions } = delta;
    const changed = { brokers, topics: new Set([...topicsCreated, ...topicsDeleted, ...partitions.keys()]) };
    if (changed.brokers.size + changed.topics.size === 0) return changed;
    this.#changes.push({ ...changed, revision: delta.after.revision });
    // Removes many changes at once, because each removal at the start of an array copies the rest of the array.
    if (this.#changes.length > 2 * recentChangesMax) {
      const removed = this.#changes.splice(0, this.#changes.length - recentChangesMax);
      this.#completeAfter = removed.at(-1)?.revision ?? this.#completeAfter;
    }
    return changed;
  }

  /**
   * Returns the ids of the objects that have changed after `revision`. Returns undefined if some of these changes are
   * no longer in the list.
   */
  since(revision: LogIndex): ChangedIds | undefined {
    if (revision < this.#completeAfter) return undefined;
    const brokers = new Set<BrokerId>();
    const topics = new Set<TopicId>();
    for (let at = this.#changes.length - 1; at >= 0; at -= 1) {
      const change = this.#changes[at];
      if (change === undefined || change.revision <= revision) break;
      for (const broker of change.brokers) brokers.add(broker);
      for (const topic of change.topics) topics.add(topic);
    }
    return { brokers, topics };
  }
}

class MetadataWatch implements ResponseSender {
  readonly call: StreamedCall<WatchMetadataRequest>;
  readonly onEnd: () => void;
  /** The name of the user. If the client has no credentials, this is the address of the client. */
  readonly user: string;
  /** Source of the metadata. It is undefined until this node has reached the client's revision. */
  #quorum: MetadataQuorum | undefined;
  readonly #brokers = new Set<BrokerId>();
  readonly #topics = new Set<TopicId>();
  /**
   * Progress of the watch while it sends all metadata: the next message begins with the topic `next`. Undefined while
   * the watch sends only changes.
   */
  #whole: { next: TopicId | undefined; isBegun: boolean } | undefined;
  #isUpToDate = false;

  constructor(call: StreamedCall<WatchMetadataRequest>, onEnd: () => void) {
    const { identity } = call.context;
    this.call = call;
    this.user = identity === undefined ? hostOfCaller(call.context) : describeIdentity(identity);
    this.onEnd = onEnd;
  }

  /**
   * Starts the watch with the changes that the client has missed. `missed` is undefined if the client needs all
   * metadata.
   */
  begin(quorum: MetadataQuorum, missed: ChangedIds | undefined): void {
    this.#quorum = quorum;
    this.onChange(missed);
    this.onRoom();
  }

  onChange(changed: ChangedIds | undefined): void {
    if (changed === undefined) return this.#restart();
    const { brokers, topics } = changed;
    for (const brokerId of brokers) this.#brokers.add(brokerId);
    for (const topicId of topics) if (!this.#isHidden(topicId)) this.#topics.add(topicId);
    if (this.#brokers.size + this.#topics.size > 0) this.#isUpToDate = false;
    if (this.#brokers.size + this.#topics.size > changedIdsMax) this.#restart();
  }

  onRoom(): void {
    while (this.#quorum !== undefined && this.call.canReply && !this.#isUpToDate) {
      const image = visibleTo(this.call.context.identity, this.#quorum.image);
      const change = this.#whole === undefined ? this.#nextChanged(image) : this.#nextOfAll(image, this.#whole);
      const isComplete = this.#whole === undefined && this.#brokers.size + this.#topics.size === 0;
      const nothing = { isRestart: false, brokers: [], removedBrokerIds: [], topics: [], removedTopicIds: [] };
      this.#isUpToDate = isComplete;
      const message = { ...nothing, ...change, revision: image.revision, isComplete };
      this.call.reply(watchMetadataResponseCodec.encode(message));
    }
  }

  /**
   * A deleted topic is never hidden, so every client gets its id. An ACL check would need the topic name, which the
   * node no longer knows.
   */
  #isHidden(topicId: TopicId): boolean {
    const image = this.#quorum?.image;
    if (image?.topics.has(topicId) !== true) return false;
    return !visibleTo(this.call.context.identity, image).topics.has(topicId);
  }

  #restart(): void {
    this.#brokers.clear();
    this.#topics.clear();
    this.#whole = { next: undefined, isBegun: false };
    this.#isUpToDate = false;
  }

  /**
   * Returns the next message while the watch sends all metadata. If a topic changes after it was sent, the watch sends
   * it again.
   */
  #nextOfAll(image: MetadataImage, whole: { next: TopicId | undefined; isBegun: boolean }): Partial<MetadataChange> {
    const isRestart = !whole.isBegun;
    const topics: TopicLocation[] = [];
    let items = 0;
    let next: TopicId | undefined;
    for (const [topicId, topic] of image.topics.entries(whole.next)) {
      if (items >= itemsPerMessageMax) {
        next = topicId;
        break;
      }
      topics.push(topicLocation(topic));
      this.#topics.delete(topicId);
      items += 1 + topic.partitions.length;
    }
    this.#whole = next === undefined ? undefined : { next, isBegun: true };
    return { isRestart, brokers: isRestart ? brokersOf(image) : [], topics };
  }

  #nextChanged(image: MetadataImage): Partial<MetadataChange> {
    const brokers: BrokerAddress[] = [];
    const removedBrokerIds: BrokerId[] = [];
    for (const brokerId of this.#brokers) {
      const broker = image.brokers.get(brokerId);
      if (broker === undefined || broker.state === 'fenced') removedBrokerIds.push(brokerId);
      else brokers.push(brokerAddress(broker));
    }
    this.#brokers.clear();
    const topics: TopicLocation[] = [];
    const removedTopicIds: TopicId[] = [];
    let items = 0;
    for (const topicId of this.#topics) {
      if (items >= itemsPerMessageMax) break;
      const topic = image.topics.get(topicId);
      if (topic === undefined) removedTopicIds.push(topicId);
      else topics.push(topicLocation(topic));
      this.#topics.delete(topicId);
      items += 1 + (topic?.partitions.length ?? 0);
    }
    return { brokers, removedBrokerIds, topics, removedTopicIds };
  }
}

/**
 * Returns the addresses of all brokers that are not fenced. Clients do not need fenced brokers, because these brokers
 * lead no partitions.
 */
export function brokersOf({ brokers }: MetadataImage): BrokerAddress[] {
  return [...brokers.values()].filter(({ state }) => state !== 'fenced').map(brokerAddress);
}

export class MetadataWatches {
  readonly #metadata: MetadataClient;
  readonly #watches = new Set<MetadataWatch>();
  /** The latest changes of the metadata; undefined until the first client watches the metadata. */
  #recentChanges: RecentMetadataChanges | undefined;
  #isClosed = false;

  constructor(metadata: MetadataClient) {
    this.#metadata = metadata;
  }

  readonly method = serverStreamMethod(watchMetadataRequestCodec, (call) => {
    const watch = new MetadataWatch(call, () => this.#watches.delete(watch));
    this.#begin(watch).catch(call.onFault);
    return watch;
  });

  close(): void {
    this.#isClosed = true;
    for (const { call } of this.#watches) call.refuse(stopping);
  }

  async #begin(watch: MetadataWatch): Promise<void> {
    const { call } = watch;
    const { fromRevision } = call.request;
    // If the client has a newer revision than this node, the node first waits until it reaches the client's revision.
    const image = await this.#metadata.read({ ...call.context, metadataRevision: fromRevision }, 'local');
    if (!image.ok) return call.refuse(image.problem);
    const quorum = this.#metadata.find();
    if (!quorum.ok) return call.refuse(quorum.problem);
    if (this.#isClosed) return call.refuse(stopping);
    if (!call.isOpen) return;
    if (this.#watches.size >= watchersMax && !this.#makeRoomFor(watch)) return call.refuse(tooManyWatchers);
    const recentChanges = (this.#recentChanges ??= this.#observe(quorum.value));
    this.#watches.add(watch);
    watch.begin(quorum.value, fromRevision === indexZero ? undefined : recentChanges.since(fromRevision));
  }

  /**
   * Makes room for a new watch: finds the user with the most watches, and ends that user's oldest watch. This way, one
   * user cannot block the others. If `user` would have the most watches with the new one, the method does nothing and
   * returns false.
   */
  #makeRoomFor({ user }: MetadataWatch): boolean {
    const counts = new Map<string, number>();
    for (const watch of this.#watches) counts.set(watch.user, (counts.get(watch.user) ?? 0) + 1);
    const most = Math.max(...counts.values());
    const oldest = [...this.#watches].find((watch) => counts.get(watch.user) === most);
    if (oldest === undefined || most <= (counts.get(user) ?? 0) + 1) return false;
    this.#watches.delete(oldest);
    oldest.call.refuse(tooManyWatchers);
    return true;
  }

  #observe(quorum: MetadataQuorum): RecentMetadataChanges {
    const recentChanges = new RecentMetadataChanges(quorum.image.revision);
    quorum.onChange((delta) => {
      const changed = recentChanges.add(delta);
      for (const watch of this.#watches) {
        watch.onChange(changed);
        watch.onRoom();
      }
    });
    return recentChanges;
  }
}

const stopping: ApiProblem = {
  error: 'node-stopping',
  message: 'this node is stopping',
};

const tooManyWatchers: ApiProblem = {
  error: 'limit-reached',
  message: `this node already serves ${watchersMax} metadata watch streams (watchersMax); use another node`,
  metadata: { limit: 'watchersMax', value: String(watchersMax) },
};
