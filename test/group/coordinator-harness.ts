/**
 * A group coordinator with a log in memory. The test decides whether writes are committed, rejected or lost.
 */
import { assert } from '../../src/base/assert.ts';
import { groupEpoch, groupId, memberId, topicId, type TopicId } from '../../src/base/ids.ts';
import { offset } from '../../src/base/positions.ts';
import type {
  Assignment,
  CallOutcome,
  CoordinatorEvent,
  GroupCommand,
  Heartbeat,
  OffsetToCommit,
} from '../../src/group/commands.ts';
import { GroupCoordinator, type CoordinatorStart } from '../../src/group/coordinator.ts';
import { assertGroupInvariants } from '../../src/group/invariants.ts';
import type { GroupRecord, MemberSpec, LeaseEntry } from '../../src/group/records.ts';
import { GroupTable } from '../../src/group/table.ts';
import { previousHeartbeats, type PreviousHeartbeats } from '../../src/group/member-timeouts.ts';
import {
  partitionSetOf,
  partitionsIn,
  type PartitionSet,
  type TopicInfo,
  type TopicsView,
} from '../../src/group/topics.ts';

export const billing = groupId('billing');
export const topicOf = (number: number): TopicId => topicId(number.toString(16).padStart(32, '0'));

/** `{ orders: 4 }` creates the topic `orders` with 4 partitions. */
export function topicsWith(counts: Readonly<Record<string, number>>, racks: readonly string[] = []): TopicsView {
  const topics = Object.entries(counts).map(([name, partitionCount]): TopicInfo => {
    const racksOf = (partition: number) => racks.slice(partition % Math.max(1, racks.length)).slice(0, 1);
    return { topicId: topicOf(numberOf(name)), name, partitionCount, racksOf };
  });
  return {
    find: (name) => topics.find((topic) => topic.name === name),
    findById: (id) => topics.find((topic) => topic.topicId === id),
    all: () => topics.filter(({ name }) => !name.startsWith('__')),
    internal: () => topics.filter(({ name }) => name.startsWith('__')),
  };
}

/** Returns a number for the topic name. The same name always has the same number. */
function numberOf(name: string): number {
  return Array.from(name, (letter) => letter.charCodeAt(0)).reduce((sum, code) => sum * 31 + code, 7) % 1_000_003;
}

export const orders = topicOf(numberOf('orders'));
export const returns = topicOf(numberOf('returns'));

export function spec(more: Partial<MemberSpec> = {}): MemberSpec {
  const plain = { topics: ['orders'], instanceId: undefined, rack: undefined, clientId: 'test', host: 'here' };
  return { ...plain, sessionMs: 10_000, revocationMs: 60_000, ...more };
}

export function partitions(...numbers: readonly number[]): PartitionSet {
  return partitionSetOf(numbers.map((number) => [orders, number] as const));
}

export function numbersIn(set: PartitionSet): readonly number[] {
  return Array.from(partitionsIn(set), ([, partition]) => partition).sort((left, right) => left - right);
}

export function heartbeat(member: string, epoch: number, more: Partial<Heartbeat> = {}): Heartbeat {
  const plain = { type: 'heartbeat', groupId: billing, spec: undefined, assignor: undefined, waitMs: 0 } as const;
  return { ...plain, memberId: memberId(member), epoch: groupEpoch(epoch), owned: partitions(), ...more };
}

export function toCommit(partition: number, at: number): OffsetToCommit {
  return { topicId: orders, partition, offset: offset(at), leaderEpoch: undefined, note: '' };
}

export class CoordinatorHarness {
  readonly log: GroupRecord[][] = [];
  readonly outcomes = new Map<number, CallOutcome>();
  coordinator: GroupCoordinator;
  nowMs = 1_000;
  /** If false, writes stay in flight until the test commits or rejects them. */
  commitsAtOnce = true;
  /** The records of the write in flight. */
  writing: readonly GroupRecord[] | undefined;
  /** The lease of the write in flight. */
  #leaseInFlight: LeaseEntry | undefined;
  #lastLease: { readonly entry: LeaseEntry; readonly writtenMs: number } | undefined;
  #writtenMs = 0;
  #calls = 0;
  #start: Omit<CoordinatorStart, 'table'>;

  constructor(start: Omit<CoordinatorStart, 'table'> = { topics: topicsWith({ orders: 4 }) }) {
    this.#start = start;
    this.coordinator = new GroupCoordinator({ ...start, table: new GroupTable() });
  }

  get table(): GroupTable {
    return tableOf(this.log);
  }

  /**
   * Starts a new coordinator with the records of the log. Without `hasLease`, the new coordinator ignores the lease of
   * the previous coordinator.
   */
  replaceCoordinator({ hasLease = true } = {}): void {
    const previous = hasLease ? this.previousHeartbeats : undefined;
    this.writing = undefined;
    this.coordinator = new GroupCoordinator({ ...this.#start, table: this.table, previous });
    this.step({ type: 'tick', offsetRetentionMs: undefined });
  }

  /** The activity of the members according to the log. */
  get previousHeartbeats(): PreviousHeartbeats | undefined {
    const value = this.#lastLease?.entry.value;
    return (
      value &&
      previousHeartbeats(value, { leaseSeenMs: this.#lastLease?.writtenMs ?? 0, lastWriteSeenMs: this.#writtenMs })
    );
  }

  call(command: GroupCommand): number {
    this.#calls += 1;
    this.step({ type: 'call', callId: this.#calls, command });
    return this.#calls;
  }

  /** Sends a command, and expects an immediate response. */
  callAndExpectAnswer(command: GroupCommand): CallOutcome {
    const outcome = this.outcomes.get(this.call(command));
    assert(outcome !== undefined, 'the coordinator has answered the call', { command });
    return outcome;
  }

  /** Sends a heartbeat. Epoch 0 means that the member joins. */
  heartbeat(
    member: string,
    epoch: number,
    owned: PartitionSet = partitions(),
    more: Partial<Heartbeat> = {},
  ): Assignment {
    const joins = epoch === 0 ? { spec: spec() } : {};
    const outcome = this.callAndExpectAnswer(heartbeat(member, epoch, { owned, ...joins, ...more }));
    assert(outcome.type === 'done' && outcome.answer.type === 'assignment', 'a heartbeat returns an assignment', {
      outcome,
    });
    return outcome.answer;
  }

  /** Sends heartbeats of all members until no assignment changes. The members revoke partitions immediately. */
  rebalance(members: Map<string, Assignment>): void {
    for (let round = 0; round < 10; round += 1)
      for (const [name, { epoch, assigned }] of members) members.set(name, this.heartbeat(name, epoch, assigned));
  }

  advance(ms: number): void {
    for (let left = ms; left > 0; left -= 250) {
      this.nowMs += Math.min(250, left);
      this.step({ type: 'tick', offsetRetentionMs: 7 * 24 * 3_600_000 });
    }
  }

  step(event: DistributiveOmit<CoordinatorEvent, 'nowMs' | 'wallMs'>): void {
    const moment = { nowMs: this.nowMs, wallMs: 1_700_000_000_000 + this.nowMs };
    for (const effect of this.coordinator.step({ ...event, ...moment })) {
      if (effect.type === 'answer') this.outcomes.set(effect.callId, effect.outcome);
      else [this.writing, this.#leaseInFlight] = [effect.records, effect.lease];
    }
    if (this.commitsAtOnce && this.writing !== undefined) this.commitWrite();
  }

  rejectWrite(): void {
    this.writing = undefined;
    this.step({ type: 'write-refused' });
  }

  commitWrite(): void {
    assert(this.writing !== undefined, 'a write is in flight');
    this.log.push([...this.writing]);
    this.writing = undefined;
    this.#writtenMs = this.nowMs;
    if (this.#leaseInFlight !== undefined) this.#lastLease = { entry: this.#leaseInFlight, writtenMs: this.nowMs };
    assertGroupInvariants(this.table);
    this.step({ type: 'written' });
  }
}

type DistributiveOmit<Union, Key extends PropertyKey> = Union extends unknown ? Omit<Union, Key> : never;

export function tableOf(log: readonly (readonly GroupRecord[])[]): GroupTable {
  const table = new GroupTable();
  for (const record of log.flat()) table.apply(record);
  return table;
}
