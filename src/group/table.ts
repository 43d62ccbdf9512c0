/**
 * The groups that are stored in one partition of the internal topic `__groups`. Each change returns an undo record, so
 * the coordinator can revert a rejected write exactly (G6).
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { GroupId, MemberId, ProducerId, TopicId } from '../base/ids.ts';
import {
  recordKey,
  type CommittedOffset,
  type GroupState,
  type GroupRecord,
  type MemberState,
  type TransactionOffsets,
} from './records.ts';
import { recordBytes, topicBytes } from './state-size.ts';

export interface Group {
  readonly groupId: GroupId;
  /**
   * The state is undefined only during the replay of the log, because the log can contain an offset before the record
   * of its group.
   */
  readonly state: GroupState | undefined;
  readonly members: ReadonlyMap<MemberId, MemberState>;
  readonly offsets: ReadonlyMap<TopicId, ReadonlyMap<number, CommittedOffset>>;
  /** For each producer, the offsets in its open transaction. */
  readonly transactions: ReadonlyMap<ProducerId, TransactionOffsets>;
}

interface OwnedGroup extends Group {
  state: GroupState | undefined;
  readonly members: Map<MemberId, MemberState>;
  readonly offsets: Map<TopicId, Map<number, CommittedOffset>>;
  readonly transactions: Map<ProducerId, TransactionOffsets>;
}

export type GroupMembers = Pick<Group, 'members' | 'state'>;

/** Returns the number of members, including members with the classic protocol. */
export function countMembers({ members, state }: GroupMembers): number {
  return members.size + (state?.classic?.members.size ?? 0);
}

/**
 * Returns false if the group has never had members, and exists only because clients committed offsets. The first
 * rebalance of a group starts epoch 1, so the epoch is 0 until then.
 */
export function hasHadMembers({ state }: Pick<Group, 'state'>): boolean {
  return state !== undefined && state.epoch > 0;
}

export function hasMember({ members, state }: GroupMembers, memberId: MemberId): boolean {
  return members.has(memberId) || state?.classic?.members.has(memberId) === true;
}

export class GroupTable {
  readonly #groups = new Map<GroupId, OwnedGroup>();
  #sizeBytes = 0;

  /** Estimated memory of all groups. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get groups(): ReadonlyMap<GroupId, Group> {
    return this.#groups;
  }

  get(groupId: GroupId): Group | undefined {
    return this.#groups.get(groupId);
  }

  /** Changes the table, and returns the record that reverts the change. */
  apply(record: GroupRecord): GroupRecord {
    const { groupId } = record;
    const group = this.#groups.get(groupId) ?? newGroup(groupId);
    const topicsBefore = group.offsets.size;
    const before = change(group, record);
    this.#sizeBytes += recordBytes(record) - recordBytes(before) + (group.offsets.size - topicsBefore) * topicBytes;
    const { state, members, offsets, transactions } = group;
    if (state === undefined && members.size + offsets.size + transactions.size === 0) this.#groups.delete(groupId);
    else this.#groups.set(groupId, group);
    return before;
  }

  /** Checks the table after the replay of a complete log: a deleted group has no members and no offsets. */
  checkComplete(): void {
    for (const { groupId, state, members, offsets } of this.#groups.values())
      assert(state !== undefined, 'G8: members and offsets must belong to a group that exists', () => {
        return { groupId, members: members.size, topics: offsets.size };
      });
  }
}

function newGroup(groupId: GroupId): OwnedGroup {
  return { groupId, state: undefined, members: new Map(), offsets: new Map(), transactions: new Map() };
}

function change(group: OwnedGroup, record: GroupRecord): GroupRecord {
  switch (record.type) {
    case 'group': {
      const before = group.state;
      group.state = record.value;
      return { ...record, value: before };
    }
    case 'member': {
      const before = group.members.get(record.memberId);
      if (record.value === undefined) group.members.delete(record.memberId);
      else group.members.set(record.memberId, record.value);
      return { ...record, value: before };
    }
    case 'offset': {
      const { topicId, partition, value } = record;
      const ofTopic = group.offsets.get(topicId) ?? new Map<number, CommittedOffset>();
      const before = ofTopic.get(partition);
      if (value === undefined) ofTopic.delete(partition);
      else ofTopic.set(partition, value);
      if (ofTopic.size === 0) group.offsets.delete(topicId);
      else group.offsets.set(topicId, ofTopic);
      return { ...record, value: before };
    }
    case 'transaction': {
      const before = group.transactions.get(record.producerId);
      if (record.value === undefined) group.transactions.delete(record.producerId);
      else group.transactions.set(record.producerId, record.value);
      return { ...record, value: before };
    }
    default:
      return assertUnreachable(record);
  }
}

/**
 * The changes of one write. The table contains these changes before they are committed, because later decisions depend
 * on them.
 */
export class GroupEdit {
  readonly table: GroupTable;
  readonly #records = new Map<string, GroupRecord>();
  readonly #undo: GroupRecord[] = [];
  readonly #changed = new Set<GroupId>();
  #toRebalance = new Set<GroupId>();

  constructor(table: GroupTable) {
    this.table = table;
  }

  /**
   * Returns the records to write. A record that creates a group comes first, and a record that deletes a group comes
   * last. With this order, a crash during the write never leaves members or offsets without a group.
   */
  get records(): readonly GroupRecord[] {
    return [...this.#records.values()].sort((left, right) => rankOf(left) - rankOf(right));
  }

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  changes(groupId: GroupId): boolean {
    return this.#changed.has(groupId);
  }

  put(record: GroupRecord): void {
    this.#undo.push(this.table.apply(record));
    this.#records.set(recordKey(record), record);
    this.#changed.add(record.groupId);
    if (record.type === 'group' || record.type === 'member') this.#toRebalance.add(record.groupId);
  }

  takeRebalanced(): ReadonlySet<GroupId> {
    const changedGroups = this.#toRebalance;
    if (changedGroups.size > 0) this.#toRebalance = new Set();
    return changedGroups;
  }

  /** Reverts all changes of this edit. If a later edit exists, the caller must revert the later edit first. */
  rollBack(): void {
    for (let before = this.#undo.pop(); before !== undefined; before = this.#undo.pop()) this.table.apply(before);
    this.#records.clear();
  }
}

function rankOf({ type, value }: GroupRecord): number {
  if (type !== 'group') return 1;
  return value === undefined ? 2 : 0;
}
