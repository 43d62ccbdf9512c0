/**
 * The assignment of a consumer in a group. The consumer sends heartbeats even while the program works on records,
 * unless the event loop is blocked. Before the consumer releases a revoked partition, it waits until the program has
 * finished the records that it has read from the partition. Then the consumer commits their offsets. A rebalance
 * therefore skips no record.
 */
import { assert, InvariantError } from '../../base/assert.ts';
import {
  groupEpoch,
  memberId,
  uniqueIdFromBytes,
  type GroupEpoch,
  type GroupId,
  type MemberId,
  type TopicId,
} from '../../base/ids.ts';
import { offset } from '../../base/positions.ts';
import { delay, type Clock, type Timer } from '../../ports/clock.ts';
import * as groupApi from '../../wire/api/group-members.ts';
import type { PartitionSelector } from '../../wire/api/group-values.ts';
import type { PartitionResult } from '../../wire/api/log-values.ts';
import type { NodeCall } from '../cluster-calls.ts';
import type { ClientContext } from '../context.ts';
import { Deadline, retryDelayMs, type CallOptions } from '../deadline.ts';
import { errorOfPartition, OdradekError } from '../errors.ts';
import { partitionKey, readFrom, type PartitionName, type TopicPartition } from '../topic-partition.ts';
import { asTopic } from '../topic.ts';
import {
  findTopicOrWarn,
  type AssignedPartition,
  type Assignment,
  type AssignmentChange,
  type PartitionOffset,
} from './assignment.ts';
import type { Fetcher } from './fetcher.ts';
import type { ConsumerSettings, GroupSettings } from './options.ts';

interface HeartbeatState {
  readonly epoch: GroupEpoch;
  readonly member: groupApi.ConsumerSpec | undefined;
  readonly owned: readonly PartitionSelector[];
  readonly waitMs: number;
}

/**
 * The calls to the coordinator of a group. The client sends these calls to any node, and the node forwards them to the
 * coordinator. The client can repeat a call after a lost reply, because a repeated call has no further effect.
 */
class CoordinatorClient {
  readonly #client: ClientContext;
  readonly #group: GroupId;
  readonly #memberId: MemberId;
  #commits = 0;

  constructor(client: ClientContext, group: GroupId) {
    this.#client = client;
    this.#group = group;
    this.#memberId = memberId(uniqueIdFromBytes(client.random.bytes(16)));
  }

  heartbeat(state: HeartbeatState, options: CallOptions): Promise<groupApi.GroupHeartbeatResponse> {
    const request = { group: this.#group, memberId: this.#memberId, ...state };
    const codecs = [groupApi.heartbeatRequestCodec, groupApi.heartbeatResponseCodec] as const;
    // Each heartbeat contains the complete state of the member. So the client can repeat a heartbeat at any time, like
    // a read.
    return this.#call({ method: 'GroupHeartbeat', request, codecs, waitMs: state.waitMs, effect: 'read' }, options);
  }

  fetchOffsets(options: CallOptions): Promise<readonly groupApi.CommittedOffsetResult[]> {
    const codecs = [groupApi.fetchOffsetsRequestCodec, groupApi.fetchOffsetsResponseCodec] as const;
    const request = { group: this.#group, topics: [], requireStable: true };
    return this.#call({ method: 'FetchOffsets', request, codecs, effect: 'read' }, options);
  }

  /**
   * Commits offsets. Each commit of a member has a higher number than the previous commit. The coordinator ignores a
   * delayed commit with a lower number.
   */
  commit(
    epoch: GroupEpoch,
    offsets: readonly PartitionOffset[],
    options: CallOptions,
  ): Promise<readonly PartitionResult<object>[]> {
    this.#commits += 1;
    const request = this.commitRequest(epoch, offsets, this.#commits);
    const codecs = [groupApi.commitRequestCodec, groupApi.commitResponseCodec] as const;
    return this.#call({ method: 'CommitOffsets', request, codecs, effect: 'repeatable' }, options);
  }

  commitRequest(
    epoch: GroupEpoch,
    offsets: readonly PartitionOffset[],
    number: number | undefined,
  ): groupApi.CommitOffsetsRequest {
    return {
      group: this.#group,
      member: { memberId: this.#memberId, epoch, number },
      offsets: offsets.map((one) => ({ ...one, offset: offset(one.offset), note: '' })),
    };
  }

  leave(options: CallOptions): Promise<undefined> {
    const request = { group: this.#group, memberId: this.#memberId };
    const codecs = [groupApi.leaveRequestCodec, groupApi.leaveResponseCodec] as const;
    return this.#call({ method: 'LeaveGroup', request, codecs, effect: 'repeatable' }, options);
  }

  #call<Request, Reply>(call: Omit<NodeCall<Request, Reply>, 'purpose'>, options: CallOptions): Promise<Reply> {
    const method = `odradek.v1.GroupService/${call.method}`;
    const purpose = `call the coordinator of group ${this.#group}`;
    return this.#client.caller.call({ ...call, method, purpose }, options);
  }
}

interface MembershipChange {
  readonly added: readonly TopicPartition[];
  /** The member releases these partitions when their records are finished and committed. */
  readonly revoked: readonly TopicPartition[];
}

/**
 * The core of a group member. Each heartbeat contains all partitions that the member owns. Each reply contains all
 * partitions that the member may own. A lost reply therefore only delays a change of the assignment. If no reply
 * arrives within the session timeout, the member gives up all its partitions. The group may already have assigned them
 * to other members.
 */
export class GroupMembership {
  readonly #sessionMs: number;
  readonly #owned = new Map<string, TopicPartition>();
  readonly #revoking = new Set<string>();
  #epoch: GroupEpoch = groupEpoch(0);
  #lastHeartbeatMs = 0;

  constructor(sessionMs: number) {
    this.#sessionMs = sessionMs;
  }

  /** Member epoch for the next heartbeat. A heartbeat with epoch 0 joins the group. */
  get epoch(): GroupEpoch {
    return this.#epoch;
  }

  /**
   * Returns true if the member owns the partition, and false after the group has revoked it. The method compares
   * `place` by identity, because each assignment of a partition creates a new object.
   */
  isOwned(place: TopicPartition): boolean {
    return this.#isCurrent(place) && !this.#revoking.has(partitionKey(place));
  }

  /** Returns true if the partition is revoked, but the member has not released it yet. */
  isLeaving(place: TopicPartition): boolean {
    return this.#isCurrent(place) && this.#revoking.has(partitionKey(place));
  }

  /** True if all revoked partitions are released. */
  get isSettled(): boolean {
    return this.#revoking.size === 0;
  }

  get owned(): readonly PartitionSelector[] {
    const topics = new Map<TopicId, { topic: string; partitions: number[] }>();
    for (const { topicId, topic, partition } of this.#owned.values()) {
      const known = topics.get(topicId) ?? { topic, partitions: [] };
      known.partitions.push(partition);
      topics.set(topicId, known);
    }
    return Array.from(topics, ([topicId, numbers]) => ({ topicId, ...numbers }));
  }

  /**
   * The member measures its session timeout from `sentMs`, the time at which it sent the heartbeat. The coordinator
   * measures the timeout from the arrival of the heartbeat, which is later. The member therefore stops using its
   * partitions before the coordinator assigns them to other members.
   */
  onAnswer({ epoch, assigned }: groupApi.GroupHeartbeatResponse, sentMs: number): MembershipChange {
    this.#epoch = epoch;
    this.#lastHeartbeatMs = sentMs;
    const wanted = new Map(placesIn(assigned).map((place) => [partitionKey(place), place]));
    const added: TopicPartition[] = [];
    const revoked: TopicPartition[] = [];
    for (const [key, place] of wanted) {
      if (this.#owned.has(key)) continue;
      this.#owned.set(key, place);
      added.push(place);
    }
    for (const [key, place] of this.#owned) {
      if (wanted.has(key) || this.#revoking.has(key)) continue;
      this.#revoking.add(key);
      revoked.push(place);
    }
    return { added, revoked };
  }

  /** Releases the partition. The next heartbeat reports the release to the coordinator. */
  onRevoked(place: TopicPartition): void {
    const key = partitionKey(place);
    this.#revoking.delete(key);
    this.#owned.delete(key);
  }

  isLost(nowMs: number): boolean {
    return this.#epoch > 0 && nowMs - this.#lastHeartbeatMs > this.#sessionMs;
  }

  /** Time until the session expires if no further reply arrives. Returns Infinity if the consumer is not a member. */
  sessionRemainingMs(nowMs: number): number {
    return this.#epoch > 0 ? Math.max(0, this.#lastHeartbeatMs + this.#sessionMs - nowMs) : Infinity;
  }

  /** Removes all partitions from the member, and returns them. The next heartbeat joins the group again. */
  onSessionLost(): readonly TopicPartition[] {
    const lost = [...this.#owned.values()];
    this.#owned.clear();
    this.#revoking.clear();
    this.#epoch = groupEpoch(0);
    return lost;
  }

  #isCurrent(place: TopicPartition): boolean {
    return this.#owned.get(partitionKey(place)) === place;
  }
}

function placesIn(assigned: readonly PartitionSelector[]): TopicPartition[] {
  return assigned.flatMap(({ topicId, topic, partitions }) =>
    topicId === undefined ? [] : partitions.map((partition) => ({ topicId, topic, partition })),
  );
}

interface GroupAssignmentOptions {
  readonly client: ClientContext;
  readonly settings: ConsumerSettings;
  readonly group: GroupSettings;
  readonly fetcher: Fetcher;
}

/** Maximum time that the group waits for a member to release a revoked partition. */
const revocationMs = 60_000;
/**
 * Maximum time that the member waits for the program to finish the records of a revoked partition. After this time,
 * another consumer gets the partition, and processes the unfinished records again.
 */
const finishMsMax = 45_000;
const checkIntervalMs = 10;
/**
 * Delay before the member requests committed offsets again. The coordinator returns no offset for a partition while an
 * open transaction is changing that offset.
 */
const unstableRetryMs = 100;
/** Timeout for leaving the group. It is long enough to find the new coordinator if the old one has failed. */
const leaveMsMax = 4_000;
/** Interval of the check that detects a blocked event loop. */
const eventLoopCheckMs = 500;

export class GroupAssignment implements Assignment {
  readonly #client: ClientContext;
  readonly #clock: Clock;
  readonly #settings: ConsumerSettings;
  readonly #group: GroupSettings;
  readonly #fetcher: Fetcher;
  readonly #coordinator: CoordinatorClient;
  readonly #membership: GroupMembership;
  readonly #committed = new Map<string, Pick<PartitionOffset, 'offset' | 'leaderEpoch'>>();
  /**
   * The partition count of each topic when the consumer started. If a partition is added later, the consumer reads this
   * partition from its first record.
   */
  readonly #partitionsAtStart = new Map<TopicId, number>();
  readonly #ended = new AbortController();
  /** Stops the heartbeats when the member leaves the group, because a later heartbeat would join the group again. */
  readonly #leaving = new AbortController();
  #onChange: (change: AssignmentChange) => void = () => {};
  #heartbeatMs = 0;
  #commitTimer: Timer | undefined;
  #eventLoopTimer: Timer | undefined;
  #isStopping = false;
  /** True if the last heartbeat has reported the release of all revoked partitions. */
  #hasReportedAll = true;
  #hasCoordinator = true;
  /** Set while heartbeats fail. `cause` is the error of the latest heartbeat. */
  #outage: { readonly timer: Timer; readonly cause: OdradekError } | undefined;

  constructor({ client, settings, group, fetcher }: GroupAssignmentOptions) {
    this.#client = client;
    this.#clock = client.clock;
    this.#settings = settings;
    this.#group = group;
    this.#fetcher = fetcher;
    this.#coordinator = new CoordinatorClient(client, group.group);
    this.#membership = new GroupMembership(group.sessionMs);
  }

  async start(onChange: (change: AssignmentChange) => void, time: Deadline): Promise<void> {
    this.#onChange = onChange;
    const names = this.#settings.topics.map((topic) => asTopic(topic).name);
    for (const name of names) if (!/[*?]/.test(name)) await findTopicOrWarn(this.#client, name, time);
    for (const { topicId, partitions } of this.#client.metadata.view.topics)
      this.#partitionsAtStart.set(topicId, partitions.length);
    await this.#heartbeat(time.remainingOptions);
    this.#runHeartbeats().catch((problem: unknown) => this.#fail(problem));
    this.#scheduleCommit();
    this.#checkEventLoop(this.#clock.monotonicMs());
  }

  async commit(offsets: readonly PartitionOffset[], time: Deadline): Promise<void> {
    const problem = await this.#commit(offsets, time.remainingOptions);
    if (problem !== undefined) throw problem;
  }

  commitRequest(offsets: readonly PartitionOffset[]): groupApi.CommitOffsetsRequest {
    return this.#coordinator.commitRequest(this.#membership.epoch, offsets, undefined);
  }

  onCommitted(offsets: readonly PartitionOffset[]): void {
    for (const each of offsets) this.#committed.set(partitionKey(each), each);
  }

  restart(places: readonly TopicPartition[], settled: Promise<void>): void {
    // Also removes partitions that are being revoked. Otherwise, their revocation would commit the offsets of the
    // failed transaction.
    const removed = places.filter((place) => this.#membership.isOwned(place) || this.#membership.isLeaving(place));
    if (removed.length === 0) return;
    this.#onChange({ added: [], removed });
    this.#group.callbacks.onLost?.(removed.map(nameOf));
    settled.then(() => this.#assign(removed)).catch((problem: unknown) => this.#fail(problem));
  }

  stop(): void {
    this.#isStopping = true;
    this.#endOutage();
  }

  async leave(): Promise<void> {
    this.stop();
    this.#leaving.abort();
    const time = new Deadline(this.#clock, { timeoutMs: leaveMsMax }, 'leave the group');
    try {
      await this.#commit(this.#uncommitted(), time.remainingOptions);
      // A member with an instance id does not leave its group, so that it gets its partitions back after a restart.
      if (this.#group.instanceId === undefined) await this.#coordinator.leave(time.remainingOptions);
    } catch (problem) {
      // The group may not exist if the program closed the consumer before its first heartbeat.
      if (problem instanceof OdradekError && problem.code === 'group-not-found') return;
      this.#warn(
        'the consumer could not leave its group, so its partitions are reassigned only after the session timeout',
        problem,
      );
    } finally {
      this.#ended.abort();
      this.#commitTimer?.cancel();
      this.#eventLoopTimer?.cancel();
    }
  }

  /**
   * Sends heartbeats until the member leaves its group. The coordinator delays its reply to a heartbeat until the
   * assignment changes.
   */
  async #runHeartbeats(): Promise<void> {
    while (!this.#leaving.signal.aborted) {
      const startedMs = this.#clock.monotonicMs();
      const hasChanged = await this.#tryHeartbeat();
      const restMs = startedMs + this.#heartbeatMs - this.#clock.monotonicMs();
      // The coordinator replies at once if it is already delaying too many heartbeats. In that case, the member waits
      // before its next heartbeat.
      if (!hasChanged && restMs > this.#heartbeatMs / 2) await this.#pause(restMs);
    }
  }

  async #tryHeartbeat(): Promise<boolean> {
    // The member waits for the response only until its session expires. After the session expires, the group can assign
    // the partitions to other members.
    const sessionMs = this.#membership.sessionRemainingMs(this.#clock.monotonicMs());
    const timeoutMs = Math.min(this.#group.sessionMs / 2, sessionMs + 1);
    try {
      return await this.#heartbeat({ timeoutMs, signal: this.#leaving.signal });
    } catch (problem) {
      if (this.#leaving.signal.aborted) return false;
      if (!(problem instanceof OdradekError) || problem.code === 'fenced-instance-id') throw problem;
      const isLost = problem.action === 'rejoin-group' || this.#membership.isLost(this.#clock.monotonicMs());
      if (isLost) this.#onSessionLost(problem);
      // The action `rejoin-group` is a reply of a working coordinator.
      if (problem.action === 'rejoin-group') this.#endOutage();
      else this.#onOutage(problem);
      return isLost;
    }
  }

  /** Fails one read if the heartbeats keep failing for `outageMsMax`. The member still tries to join its group. */
  #onOutage(cause: OdradekError): void {
    if (this.#isStopping) return;
    const { outageMsMax } = this.#fetcher.fetchRules;
    const timer = this.#outage?.timer ?? this.#clock.callAfterMs(outageMsMax, () => this.#reportOutage());
    this.#outage = { timer, cause };
  }

  #reportOutage(): void {
    assert(this.#outage !== undefined, 'the timer of an outage is cancelled when the outage ends');
    const { cause } = this.#outage;
    this.#outage = undefined;
    const { code, action, message } = cause;
    const facts = { ...cause.facts, group: this.#group.group, option: 'outageMsMax' };
    this.#fetcher.setTemporaryError(new OdradekError({ code, action, message, facts, cause }));
  }

  #endOutage(): void {
    this.#outage?.timer.cancel();
    this.#outage = undefined;
    this.#fetcher.setTemporaryError(undefined);
  }

  /**
   * Sends one heartbeat. Returns true if the next one must follow at once: if the member's assignment or epoch has
   * changed, or if the coordinator did not answer the previous heartbeat.
   */
  async #heartbeat(options: CallOptions): Promise<boolean> {
    const sentMs = this.#clock.monotonicMs();
    const { epoch, owned, isSettled } = this.#membership;
    this.#hasReportedAll = isSettled;
    // The coordinator needs the instance id in each heartbeat. If two programs use the same instance id, the
    // coordinator rejects the heartbeats of the program that joined the group first.
    const member = epoch === 0 || this.#group.instanceId !== undefined ? this.#consumerSpec() : undefined;
    // After an unanswered heartbeat, the session will soon expire. So this heartbeat asks the coordinator to reply at
    // once.
    const wasAnswered = this.#hasCoordinator;
    const waitMs = isSettled && wasAnswered ? this.#heartbeatMs : 0;
    this.#hasCoordinator = false;
    const reply = await this.#coordinator.heartbeat({ epoch, member, owned, waitMs }, options);
    this.#hasCoordinator = true;
    this.#endOutage();
    this.#heartbeatMs = reply.heartbeatMs;
    const { added, revoked } = this.#membership.onAnswer(reply, sentMs);
    if (added.length > 0) this.#assign(added).catch((problem: unknown) => this.#fail(problem));
    if (revoked.length > 0) this.#revoke(revoked).catch((problem: unknown) => this.#fail(problem));
    return added.length + revoked.length > 0 || reply.epoch !== epoch || !wasAnswered;
  }

  #consumerSpec(): groupApi.ConsumerSpec {
    const topics = this.#settings.topics.map((topic) => asTopic(topic).name);
    const { instanceId, sessionMs, assignor } = this.#group;
    return { topics, instanceId, sessionMs, revocationMs, assignor };
  }

  async #assign(places: readonly TopicPartition[]): Promise<void> {
    const offsets = await this.#committedOffsets();
    const committed = new Map(offsets.map((one) => [partitionKey(one), one]));
    const unstable = new Set(offsets.filter(({ isUnstable }) => isUnstable).map(partitionKey));
    // While the client was fetching the offsets, the group may have revoked some of these partitions. The consumer must
    // not read the revoked partitions.
    const owned = this.#ended.signal.aborted ? [] : places.filter((place) => this.#membership.isOwned(place));
    // If the process was suspended, the session may have expired, and another member may already own the partitions.
    const isExpired = this.#membership.isLost(this.#clock.monotonicMs());
    const mustWait = (place: TopicPartition): boolean => isExpired || unstable.has(partitionKey(place));
    const ready = owned.filter((place) => !mustWait(place));
    const added = ready.map((place) => this.#startOf(place, committed));
    if (this.#isStopping) return;
    if (added.length > 0) {
      this.#onChange({ added, removed: [] });
      this.#group.callbacks.onAssigned?.(ready.map(nameOf));
    }
    if (ready.length === owned.length) return;
    await delay(this.#clock, unstableRetryMs);
    await this.#assign(owned.filter(mustWait));
  }

  /**
   * Fetches the committed offsets of the group, and repeats the request until the coordinator answers. Without these
   * offsets, the consumer would skip records or read all records again.
   */
  async #committedOffsets(): Promise<readonly groupApi.CommittedOffsetResult[]> {
    for (let attempts = 1; ; attempts += 1) {
      try {
        return await this.#coordinator.fetchOffsets({ signal: this.#ended.signal });
      } catch (problem) {
        if (this.#ended.signal.aborted) return [];
        this.#warn('the consumer cannot fetch the committed offsets of its group, and tries again', problem);
        await delay(this.#clock, retryDelayMs(attempts));
      }
    }
  }

  #startOf(place: TopicPartition, committed: ReadonlyMap<string, groupApi.CommittedOffsetResult>): AssignedPartition {
    const topic = this.#settings.topics.map(asTopic).find(({ name }) => name === place.topic) ?? asTopic(place.topic);
    const known = committed.get(partitionKey(place));
    if (known !== undefined) {
      this.#committed.set(partitionKey(place), known);
      const from = { type: 'offset', offset: known.offset, leaderEpoch: known.leaderEpoch } as const;
      return { place, topic, from, isOfGroup: true };
    }
    const isNew = place.partition >= (this.#partitionsAtStart.get(place.topicId) ?? 0);
    return { place, topic, from: readFrom(isNew ? 'earliest' : this.#settings.from), isOfGroup: true };
  }

  async #revoke(places: readonly TopicPartition[]): Promise<void> {
    for (const place of places) this.#fetcher.find(place)?.pauseForRevocation();
    const endMs = this.#clock.monotonicMs() + finishMsMax;
    // While this method waits, the group may assign some of these partitions to this member again. The member must keep
    // those partitions.
    const leaving = (): readonly TopicPartition[] =>
      this.#ended.signal.aborted ? [] : places.filter((place) => this.#membership.isLeaving(place));
    const isBusy = (): boolean => leaving().some((place) => this.#fetcher.find(place)?.unfinished.lowest !== undefined);
    while (isBusy() && this.#clock.monotonicMs() < endMs) await delay(this.#clock, checkIntervalMs);
    if (leaving().length === 0) return;
    const read = leaving().filter((place) => this.#fetcher.find(place) !== undefined);
    if (read.length > 0) await this.#group.callbacks.onRevoked?.(read.map(nameOf));
    await this.#commit(this.#uncommitted(leaving()), { timeoutMs: this.#group.sessionMs }).catch((problem: unknown) =>
      this.#warn(
        'the consumer could not commit the offsets of revoked partitions, but releases the partitions anyway',
        problem,
      ),
    );
    const removed = leaving();
    this.#onChange({ added: [], removed });
    for (const place of removed) {
      this.#committed.delete(partitionKey(place));
      this.#membership.onRevoked(place);
    }
  }

  #onSessionLost(problem: OdradekError): void {
    const lost = this.#membership.onSessionLost().filter((place) => this.#fetcher.find(place) !== undefined);
    this.#committed.clear();
    if (lost.length === 0) return;
    this.#warn('the consumer has lost its partitions, and joins its group again', problem);
    this.#onChange({ added: [], removed: lost });
    this.#group.callbacks.onLost?.(lost.map(nameOf));
  }

  #scheduleCommit(): void {
    const { commitEveryMs, sessionMs: timeoutMs } = this.#group;
    const { signal } = this.#ended;
    if (commitEveryMs === false || signal.aborted) return;
    this.#commitTimer = this.#clock.callAfterMs(commitEveryMs, () => {
      this.#commit(this.#uncommitted(), { timeoutMs, signal })
        .catch((problem: unknown) => this.#warn('the consumer could not commit its offsets, and tries again', problem))
        .finally(() => this.#scheduleCommit());
    });
  }

  /** Returns the positions that are not committed yet. Without `places`, the method checks all partitions. */
  #uncommitted(places?: readonly TopicPartition[]): readonly PartitionOffset[] {
    const keys = places?.map(partitionKey);
    return this.#fetcher.partitions.flatMap(({ place, offsetToCommit: current, hasUnreportedLoss }) => {
      const key = partitionKey(place);
      if (current === undefined || keys?.includes(key) === false) return [];
      const committed = this.#committed.get(key);
      // The old commit stays until the program gets the error. Otherwise the next member could not report the loss.
      if (hasUnreportedLoss && current.offset < (committed?.offset ?? 0)) return [];
      // After an unclean election, the consumer can reach the committed offset again, with records of a new epoch.
      const hasNewEpoch = current.leaderEpoch !== undefined && current.leaderEpoch !== committed?.leaderEpoch;
      return current.offset !== committed?.offset || hasNewEpoch ? [current] : [];
    });
  }

  /** Returns an error if the coordinator has rejected an offset, and undefined if all offsets are committed. */
  async #commit(offsets: readonly PartitionOffset[], options: CallOptions): Promise<OdradekError | undefined> {
    if (offsets.length === 0) return undefined;
    const results = await this.#coordinator.commit(this.#membership.epoch, offsets, options);
    let problem: OdradekError | undefined;
    results.forEach((result, at) => {
      const sent = offsets[at];
      assert(sent !== undefined, 'a commit must have a result for each of its offsets', { results: results.length });
      if (result.problem === undefined) this.#committed.set(partitionKey(sent), sent);
      else problem = errorOfPartition(result.problem, sent);
    });
    return problem;
  }

  /**
   * Logs a warning if the program has blocked the event loop. While the event loop is blocked, the consumer sends no
   * heartbeats, and can lose its partitions.
   */
  #checkEventLoop(expectedMs: number): void {
    const { sessionMs } = this.#group;
    const blockedMs = Math.round(this.#clock.monotonicMs() - expectedMs);
    if (blockedMs > sessionMs / 2) {
      const message = 'the program has blocked the event loop, so the consumer could not send heartbeats';
      this.#client.eventLog.emit('warn', message, { blockedMs, sessionMs });
    }
    if (this.#ended.signal.aborted) return;
    const nextMs = this.#clock.monotonicMs() + eventLoopCheckMs;
    this.#eventLoopTimer = this.#clock.callAfterMs(eventLoopCheckMs, () => this.#checkEventLoop(nextMs));
  }

  /**
   * Waits for `pauseMs`. The wait ends early if the consumer has released partitions, so that the next heartbeat
   * reports them at once.
   */
  #pause(pauseMs: number): Promise<void> {
    const endMs = this.#clock.monotonicMs() + pauseMs;
    return new Promise((resolve) => {
      const check = (): void => {
        const hasReleased = !this.#hasReportedAll && this.#membership.isSettled;
        if (hasReleased || this.#clock.monotonicMs() >= endMs || this.#leaving.signal.aborted) resolve();
        else this.#clock.callAfterMs(checkIntervalMs, check);
      };
      check();
    });
  }

  /**
   * Ends the membership after an error, for example in a callback of the program. The program gets this error from its
   * next read.
   */
  #fail(problem: unknown): void {
    if (this.#ended.signal.aborted) return;
    if (problem instanceof InvariantError) throw problem;
    this.#leaving.abort();
    this.#ended.abort();
    this.#fetcher.fail(problem);
  }

  #warn(message: string, problem: unknown): void {
    const why = problem instanceof Error ? problem.message : String(problem);
    this.#client.eventLog.emit('warn', message, { group: this.#group.group, why });
  }
}

function nameOf({ topic, partition }: TopicPartition): PartitionName {
  return { topic, partition };
}
