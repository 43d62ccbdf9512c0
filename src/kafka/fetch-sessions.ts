/**
 * Fetch sessions (KIP-227). The broker remembers the partitions of a consumer. Later requests contain only the
 * partitions that the consumer has added, changed or removed. The responses contain only the partitions that have
 * changed.
 */
import { describeIdentity, type Identity } from '../base/identity.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { checkTopicName } from '../metadata/limits.ts';
import type { Random } from '../ports/random.ts';
import { kafkaErrors } from './errors.ts';
import type { fetchApi } from './messages/data.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

type FetchRequest = RequestOf<typeof fetchApi>;
type AskedTopic = FetchRequest['topics'][number];
type AskedPartition = AskedTopic['partitions'][number];
type FetchResponse = ResponseOf<typeof fetchApi>;
type FetchedTopic = FetchResponse['responses'][number];
type FetchedPartition = FetchedTopic['partitions'][number];

/** The default of `max.incremental.fetch.session.cache.slots` in Kafka. */
const sessionsMax = 1_000;
/** Maximum number of partitions in all sessions together. */
const partitionsMax = 100_000;
/** How long a session must be unused before a full cache can evict it. */
const unusedMsMin = 120_000;
const sessionIdMax = 2 ** 31 - 1;
const epochMax = 2 ** 31 - 1;

/** Session epochs with a special meaning. A request with one of these epochs contains all partitions. */
const startEpoch = 0;
const endEpoch = -1;

/** Starting with this version of Fetch, requests contain the ids of the topics instead of their names. */
const topicIdsFrom = 13;

interface SessionPartition {
  asked: AskedPartition;
  /** High watermark and log start offset in the latest response that contained this partition. */
  highWatermark: number;
  logStartOffset: number;
}

interface SessionTopic extends Pick<AskedTopic, 'topic' | 'topicId'> {
  readonly partitions: Map<number, SessionPartition>;
}

class FetchSession {
  /** The user that has created the session; undefined if the listener has no TLS. */
  readonly owner: string | undefined;
  readonly usesTopicIds: boolean;
  /** The cache sets the id when it stores the session. */
  id = 0;
  /** The next request must contain this epoch. */
  epoch = startEpoch + 1;
  usedAtMs = 0;
  partitionCount = 0;
  /**
   * True if a request of the session contained an invalid topic name. The broker does not store such a session, because
   * an invalid name can be much longer than a valid name.
   */
  hasInvalidName = false;
  /**
   * The keys are topic names or topic ids. The broker reads the topics in the order of this map until the response is
   * full.
   */
  readonly #topics = new Map<string, SessionTopic>();

  constructor(owner: string | undefined, usesTopicIds: boolean) {
    this.owner = owner;
    this.usesTopicIds = usesTopicIds;
  }

  /** Returns a copy, because another request can change the session while this request waits for records. */
  listTopics(): readonly AskedTopic[] {
    return Array.from(this.#topics.values(), ({ partitions, ...topic }) => ({
      ...topic,
      partitions: Array.from(partitions.values(), ({ asked }) => asked),
    }));
  }

  /**
   * Applies the changes in a request to the session. If the request contains a partition twice, the last occurrence
   * wins, as in Kafka.
   */
  update({ topics, forgottenTopicsData }: Pick<FetchRequest, 'topics' | 'forgottenTopicsData'>): void {
    for (const { partitions, ...names } of topics) {
      // The session does not store a topic without partitions. Such topics do not count towards `partitionsMax`, so
      // their number could grow without limit.
      if (partitions.length === 0) continue;
      const key = this.#keyOf(names);
      let topic = this.#topics.get(key);
      if (topic === undefined) {
        topic = { ...names, partitions: new Map<number, SessionPartition>() };
        this.#topics.set(key, topic);
        this.hasInvalidName ||= !this.usesTopicIds && !checkTopicName(key).ok;
      }
      for (const asked of partitions) {
        const known = topic.partitions.get(asked.partition);
        if (known === undefined) {
          topic.partitions.set(asked.partition, { asked, highWatermark: -1, logStartOffset: -1 });
          this.partitionCount += 1;
        } else known.asked = asked;
      }
    }
    for (const { partitions, ...names } of forgottenTopicsData) {
      const key = this.#keyOf(names);
      const topic = this.#topics.get(key);
      for (const partition of partitions) if (topic?.partitions.delete(partition) === true) this.partitionCount -= 1;
      if (topic?.partitions.size === 0) this.#topics.delete(key);
    }
  }

  /**
   * Returns only the partitions with new records, changed offsets or an error. The function moves the topics with new
   * records to the end of the session, so that the next fetch reads the other topics first.
   */
  selectChanged(responses: readonly FetchedTopic[]): readonly FetchedTopic[] {
    return responses.flatMap(({ partitions, ...names }) => {
      const key = this.#keyOf(names);
      const topic = this.#topics.get(key);
      const changed = partitions.filter((fetched) => topic !== undefined && mustRespond(topic, fetched));
      if (topic !== undefined && changed.some(hasRecords)) {
        this.#topics.delete(key);
        this.#topics.set(key, topic);
      }
      return changed.length === 0 ? [] : [{ ...names, partitions: changed }];
    });
  }

  #keyOf({ topic = '', topicId = '' }: { readonly topic?: string | undefined; readonly topicId?: string | undefined }) {
    return this.usesTopicIds ? topicId : topic;
  }
}

function mustRespond({ partitions }: SessionTopic, fetched: FetchedPartition): boolean {
  const { partitionIndex, errorCode, highWatermark, logStartOffset = -1, preferredReadReplica = -1 } = fetched;
  const known = partitions.get(partitionIndex);
  if (known === undefined) return false;
  const isChanged = highWatermark !== known.highWatermark || logStartOffset !== known.logStartOffset;
  // If this partition had an error, the next response must contain it, even if its offsets have not changed.
  known.highWatermark = errorCode === kafkaErrors.none ? highWatermark : -1;
  known.logStartOffset = logStartOffset;
  if (hasRecords(fetched)) {
    partitions.delete(partitionIndex);
    partitions.set(partitionIndex, known);
  }
  return isChanged || errorCode !== kafkaErrors.none || preferredReadReplica !== -1 || hasRecords(fetched);
}

function hasRecords({ records }: FetchedPartition): boolean {
  return (records?.length ?? 0) > 0;
}

/** One fetch request, with all partitions that the broker must read. */
export interface SessionFetch {
  readonly topics: readonly AskedTopic[];
  /** Takes the results of all partitions, and returns the response fields that depend on the session. */
  readonly finish: (responses: readonly FetchedTopic[]) => Pick<FetchResponse, 'errorCode' | 'sessionId' | 'responses'>;
}

/** The fetch sessions of this broker. */
export class FetchSessions {
  readonly #random: Random;
  readonly #monotonicMs: () => number;
  /** The sessions are ordered by last use. The least recently used session comes first. */
  readonly #sessions = new Map<number, FetchSession>();
  #partitionCount = 0;

  constructor(random: Random, monotonicMs: () => number) {
    this.#random = random;
    this.#monotonicMs = monotonicMs;
  }

  /**
   * Starts a fetch. Returns a Kafka error code if the requested session does not exist or does not match the request.
   * The session of another user is treated like a missing session.
   */
  start(request: FetchRequest, version: number, identity: Identity | undefined): Result<SessionFetch, number> {
    const { sessionId, sessionEpoch } = request;
    const usesTopicIds = version >= topicIdsFrom;
    const owner = identity && describeIdentity(identity);
    const isOwner = this.#sessions.get(sessionId)?.owner === owner;
    if (sessionEpoch === startEpoch || sessionEpoch === endEpoch) {
      if (isOwner) this.#remove(sessionId);
      const session = new FetchSession(owner, usesTopicIds);
      session.update({ topics: request.topics, forgottenTopicsData: [] });
      const isKept = sessionEpoch === startEpoch && !session.hasInvalidName;
      const finish = (responses: readonly FetchedTopic[]) => {
        if (isKept) this.#add(session, responses);
        return { errorCode: kafkaErrors.none, sessionId: session.id, responses };
      };
      return ok({ topics: session.listTopics(), finish });
    }
    const session = this.#sessions.get(sessionId);
    if (session === undefined || !isOwner) return refused(kafkaErrors.fetchSessionIdNotFound);
    if (session.epoch !== sessionEpoch) return refused(kafkaErrors.invalidFetchSessionEpoch);
    if (session.usesTopicIds !== usesTopicIds) return refused(kafkaErrors.fetchSessionTopicIdError);
    return ok(this.#continue(session, request));
  }

  #continue(session: FetchSession, request: FetchRequest): SessionFetch {
    this.#remove(session.id);
    session.update(request);
    // If the response contains no session id, the consumer lists all its partitions in the next request.
    if (session.partitionCount === 0 || session.hasInvalidName || !this.#hasRoom(session))
      return {
        topics: session.listTopics(),
        finish: (responses) => ({ errorCode: kafkaErrors.none, sessionId: 0, responses }),
      };
    const epoch = session.epoch === epochMax ? startEpoch + 1 : session.epoch + 1;
    session.epoch = epoch;
    this.#store(session);
    return {
      topics: session.listTopics(),
      finish: (responses) =>
        session.epoch === epoch
          ? { errorCode: kafkaErrors.none, sessionId: session.id, responses: session.selectChanged(responses) }
          : { errorCode: kafkaErrors.invalidFetchSessionEpoch, sessionId: session.id, responses: [] },
    };
  }

  #add(session: FetchSession, responses: readonly FetchedTopic[]): void {
    const [oldest] = this.#sessions.values();
    const isFull = this.#sessions.size >= sessionsMax || !this.#hasRoom(session);
    if (isFull && oldest !== undefined && this.#monotonicMs() - oldest.usedAtMs > unusedMsMin) this.#remove(oldest.id);
    if (this.#sessions.size >= sessionsMax || !this.#hasRoom(session)) return;
    do session.id = 1 + this.#random.integerBelow(sessionIdMax);
    while (this.#sessions.has(session.id));
    session.selectChanged(responses);
    this.#store(session);
  }

  #hasRoom({ partitionCount }: FetchSession): boolean {
    return this.#partitionCount + partitionCount <= partitionsMax;
  }

  #store(session: FetchSession): void {
    session.usedAtMs = this.#monotonicMs();
    this.#sessions.set(session.id, session);
    this.#partitionCount += session.partitionCount;
  }

  #remove(sessionId: number): void {
    const session = this.#sessions.get(sessionId);
    if (session === undefined) return;
    this.#sessions.delete(sessionId);
    this.#partitionCount -= session.partitionCount;
  }
}
