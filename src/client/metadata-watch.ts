/**
 * Keeps the cluster view of a client up to date with one watch of the metadata. If the watched node does not respond,
 * or if its metadata seems outdated, the client switches to another node. The new watch starts at the revision that the
 * client already has.
 */
import type { TopicId } from '../base/ids.ts';
import { indexZero } from '../base/positions.ts';
import { suggestion } from '../base/nearest-name.ts';
import { statusOf, type Status } from '../base/status.ts';
import type { Timer } from '../ports/clock.ts';
import type { OpenedStream } from '../ports/stream.ts';
import type { LeaderHint, PartitionRef } from '../wire/api/log-values.ts';
import {
  getMetadataRequestCodec,
  getMetadataResponseCodec,
  watchMetadataRequestCodec,
  watchMetadataResponseCodec,
  type MetadataChange,
} from '../wire/api/metadata.ts';
import type { ClusterCalls, ClusterCallsContext } from './cluster-calls.ts';
import type { ClusterView, KnownTopic, PartitionLeader } from './cluster-view.ts';
import { jitteredRetryDelayMs, type Deadline } from './deadline.ts';
import { errorOfStatus, OdradekError, unreadableReply } from './errors.ts';
import { outageReportMs } from './outage-log.ts';
import { partitionKey } from './topic-partition.ts';

interface MetadataWatcherContext extends ClusterCallsContext {
  readonly caller: ClusterCalls;
  readonly view: ClusterView;
}

interface TopicLookup {
  /**
   * Expected id of the topic. If the client knows a different id for this topic name, the client requests the latest
   * metadata.
   */
  readonly topicId?: TopicId;
  /** If true, the cluster creates a missing topic. Only producers and transactions set this option. */
  readonly createMissing?: boolean;
}

const method = 'odradek.v1.MetadataService/WatchMetadata';
/**
 * Maximum time until the first reply to a new watch. A node sends this reply at once, even if the metadata has not
 * changed.
 */
const firstReplyMsMax = 2_000;
/** Minimum age of a watch before `refresh` replaces it. */
const refreshIntervalMsMin = 100;

interface OpenWatch {
  readonly endpoint: string;
  readonly stream: OpenedStream;
  readonly firstReplyTimer: Timer;
  readonly openedAtMs: number;
  hasReplied: boolean;
}

export class MetadataWatcher {
  readonly #context: MetadataWatcherContext;
  readonly #listeners = new Set<() => void>();
  readonly #reportedLeaderless = new Set<string>();
  #watch: OpenWatch | undefined;
  #retryTimer: Timer | undefined;
  /** Number of watches that have failed since a node last responded. */
  #failures = 0;
  #isOutage = false;
  #latest: OdradekError | undefined;
  #isClosed = false;

  constructor(context: MetadataWatcherContext) {
    this.#context = context;
  }

  get view(): ClusterView {
    return this.#context.view;
  }

  /** The latest error if no node of the cluster responds, and undefined otherwise. */
  get outage(): OdradekError | undefined {
    return this.#isOutage ? this.#latest : undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#retryTimer?.cancel();
    this.#closeWatch();
    this.#notify();
  }

  /**
   * Calls `listener` when the metadata changes, when an outage begins or ends, and when the client is closed. Returns a
   * function that removes the listener.
   */
  readonly onChange = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  waitUntilKnown(time: Deadline): Promise<true> {
    return this.#waitFor(time, () => (this.view.revision > indexZero ? true : undefined));
  }

  /** Returns the metadata of a topic. If the client does not know the topic, it sends a request to the cluster. */
  async findTopic(name: string, time: Deadline, lookup: TopicLookup = {}): Promise<KnownTopic> {
    const { topicId, createMissing = false } = lookup;
    const known = this.view.findTopic(name);
    if (known !== undefined && (topicId === undefined || known.topicId === topicId)) return known;
    const page = { size: undefined, token: '' };
    const reply = await this.#context.caller.call(
      {
        method: 'odradek.v1.MetadataService/GetMetadata',
        request: { topics: [name], allTopics: false, createMissing, page, consistency: 'linearizable' },
        codecs: [getMetadataRequestCodec, getMetadataResponseCodec],
        effect: 'read',
        purpose: `look up the topic ${name}`,
      },
      time.remainingOptions,
    );
    this.view.onReply(reply);
    this.#notify();
    const found = this.view.findTopic(name);
    if (found !== undefined) return found;
    const nearest = suggestion(
      name,
      Array.from(this.view.topics, (topic) => topic.name),
    );
    const next = nearest === '' ? `; create it with: npx odradek topic create ${name}` : nearest;
    throw new OdradekError({
      code: 'unknown-topic',
      // The lookup has read the latest metadata, so a repeated call would fail as well.
      action: 'fix-request',
      message: `there is no topic ${name}${next}`,
      facts: { topic: name },
    });
  }

  async waitForLeader(place: PartitionRef, time: Deadline): Promise<PartitionLeader> {
    const known = this.view.findLeader(place);
    if (known !== undefined && !this.#isClosed) return known;
    const report = this.#context.clock.callAfterMs(outageReportMs, () => this.#reportLeaderless(place));
    const { topicId, partition } = place;
    const check = (): PartitionLeader | OdradekError | undefined => {
      if (this.view.findTopicById(topicId) === undefined)
        return new OdradekError({ code: 'unknown-topic', message: 'the topic was deleted', facts: { ...place } });
      return this.view.findLeader(place);
    };
    const topic = this.view.findTopicById(topicId)?.name;
    const message = `partition ${partition} of ${topic} has no leader`;
    try {
      const leader = await this.#waitFor(time, check, () => new OdradekError({ code: 'time-over', message }));
      if (this.#reportedLeaderless.has(partitionKey(place)))
        this.#context.eventLog.emit('info', 'a partition has a leader again', { topic, partition });
      return leader;
    } finally {
      report.cancel();
      this.#reportedLeaderless.delete(partitionKey(place));
    }
  }

  /** Logs only one warning for each partition, even if several calls wait for its leader. */
  #reportLeaderless(place: PartitionRef): void {
    // An outage of the whole cluster needs no warning here, because the client has already reported it.
    if (this.#isOutage || this.#reportedLeaderless.has(partitionKey(place))) return;
    this.#reportedLeaderless.add(partitionKey(place));
    const topic = this.view.findTopicById(place.topicId)?.name;
    const facts = { topic, partition: place.partition };
    this.#context.eventLog.emit('warn', 'a partition has no leader; the client waits for a new leader', facts);
  }

  /**
   * Updates the leader of a partition after a broker has rejected a request. If the broker did not name the new leader,
   * the client refreshes the metadata.
   */
  onLeaderHint(place: PartitionRef, hint: LeaderHint | undefined): void {
    if (hint?.brokerId === undefined) this.refresh();
    else if (this.view.onHint(place, hint)) this.#notify();
  }

  /** Moves the watch to the next node. Called when the current node's copy of the cluster metadata seems outdated. */
  refresh(): void {
    const watch = this.#watch;
    const { clock, nodes } = this.#context;
    if (watch?.hasReplied !== true || clock.monotonicMs() - watch.openedAtMs < refreshIntervalMsMin) return;
    this.#closeWatch();
    nodes.switchFrom(watch.endpoint);
    this.#open();
  }

  /**
   * Waits until `check` returns a result. If no node of the cluster answers, the timeout error reports the last
   * connection failure instead of the result of `explain`.
   */
  #waitFor<Value>(
    time: Deadline,
    check: () => Value | OdradekError | undefined,
    explain?: () => OdradekError,
  ): Promise<Value> {
    const hasStarted = this.#watch !== undefined || this.#retryTimer !== undefined;
    if (!hasStarted && !this.#isClosed) this.#open();
    return time.waitFor({
      check: () => (this.#isClosed ? new OdradekError({ code: 'closed', message: 'the client was closed' }) : check()),
      listen: this.onChange,
      explain: () => this.#latest ?? explain?.(),
    });
  }

  #open(): void {
    const { channels, clock, nodes, view } = this.#context;
    const endpoint = nodes.current;
    const call = { method, endpoint, isChange: false };
    const onLost = (status: Status): void => this.#onFailed(endpoint, errorOfStatus(status, call));
    const stream = channels.openStream({
      endpoint,
      purpose: 'calls',
      method,
      isCurrent: (opened) => opened === this.#watch?.stream,
      onMessage: (ownedMessage) => {
        const change = watchMetadataResponseCodec.decode(ownedMessage);
        if (change.ok) this.#onMetadata(endpoint, change.value);
        else this.#onFailed(endpoint, unreadableReply(change.problem.why, call));
      },
      onLost,
    });
    const firstReplyTimer = clock.callAfterMs(firstReplyMsMax, () =>
      onLost(statusOf('unavailable', `no reply within ${firstReplyMsMax} ms`)),
    );
    this.#watch = { endpoint, stream, firstReplyTimer, openedAtMs: clock.monotonicMs(), hasReplied: false };
    stream.send([watchMetadataRequestCodec.encode({ fromRevision: view.revision })]);
    stream.end();
  }

  #onMetadata(endpoint: string, change: MetadataChange): void {
    if (this.#watch !== undefined) this.#watch.hasReplied = true;
    // A node with an empty data folder may never receive metadata. In that case, `firstReplyTimer` moves the watch to
    // the next node.
    const hasOtherNodes = this.#context.nodes.endpoints.length > 1;
    if (change.revision > indexZero || !hasOtherNodes) this.#watch?.firstReplyTimer.cancel();
    if (this.#isOutage) this.#context.eventLog.emit('info', 'a node of the cluster answers again', { endpoint });
    this.#isOutage = false;
    this.#failures = 0;
    this.#latest = undefined;
    this.view.onChange(change);
    this.#notify();
  }

  /**
   * Moves the watch to the next node. When all nodes have failed, the client waits before each further attempt, with a
   * growing delay.
   */
  #onFailed(endpoint: string, error: OdradekError): void {
    const { clock, eventLog, nodes, random } = this.#context;
    // If the node had already replied to this watch, the end of the watch is not an outage. The node may be stopping,
    // or the client's token may have expired.
    const hasAnswered = this.#watch?.hasReplied === true;
    this.#closeWatch();
    this.#latest = error;
    this.#failures += 1;
    nodes.switchFrom(endpoint);
    const rounds = Math.floor(this.#failures / nodes.endpoints.length);
    const pauseMs = rounds === 0 ? 0 : jitteredRetryDelayMs(rounds, random);
    eventLog.emit('debug', 'the client reads the metadata from another node', {
      endpoint,
      why: error.message,
      pauseMs,
    });
    if (rounds > 0 && !hasAnswered && !this.#isOutage)
      eventLog.emit('warn', 'no node of the cluster answers; the client keeps trying', { why: error.message });
    this.#isOutage ||= rounds > 0 && !hasAnswered;
    this.#retryTimer = clock.callAfterMs(pauseMs, () => this.#open());
    this.#notify();
  }

  #closeWatch(): void {
    const watch = this.#watch;
    this.#watch = undefined;
    watch?.firstReplyTimer.cancel();
    watch?.stream.reset();
    this.view.onWatchLost();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}
