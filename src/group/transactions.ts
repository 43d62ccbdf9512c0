/**
 * Offsets in transactions. The group state stores the offsets of an open transaction. The group commits these offsets
 * when the transaction is committed (T1).
 */
import type { GroupId, ProducerId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { TransactionVerifications } from '../base/transactions.ts';
import {
  checkStateSize,
  limitReached,
  type CommitInTransaction,
  type EndGroupTransaction,
  type GroupAnswer,
  type GroupRefusal,
  type OffsetToCommit,
} from './commands.ts';
import type { DecideContext } from './members.ts';
import { checkOffsetLimits, ensureGroup, putOffset, storeAcceptedOffsets } from './offsets.ts';
import type { CommittedOffset, TransactionOffsets } from './records.ts';
import type { Group, GroupEdit } from './table.ts';
import { partitionSetOf, type PartitionSet } from './topics.ts';

export type GroupVerifications = TransactionVerifications<string>;

type Decided = Result<GroupAnswer, GroupRefusal>;

/**
 * T5: the group accepts the first offsets of a transaction only after a check. The transaction coordinator must confirm
 * that the transaction is open and includes the group. A later offset replaces an earlier offset of the same partition.
 */
export function decideTransactionCommit(
  edit: GroupEdit,
  command: CommitInTransaction,
  context: DecideContext & { readonly verifications: GroupVerifications },
): Decided {
  const { groupId, producerId, producerEpoch, offsets, member, verified } = command;
  const { verifications, wallMs, limits } = context;
  const { groups } = edit.table;
  // Offsets in a transaction always need additional memory, because the group also keeps its committed offsets until
  // the transaction ends.
  const problem = checkOffsetLimits(edit, command, context) ?? checkStateSize(edit.table, limits, 'stateBytesMax');
  if (problem !== undefined) return refused(problem);
  if (!groups.has(groupId) && groups.size >= limits.groupsMax) return refused(limitReached(limits, 'groupsMax'));
  const found = edit.table.get(groupId)?.transactions.get(producerId);
  const known = found?.producerEpoch === producerEpoch ? found : undefined;
  const key = verificationKey(groupId, producerId);
  const needsVerification = known === undefined || command.isOwnerUnverified === true;
  if (needsVerification && !verifications.isValid(key, verified?.verification))
    return refused({ type: 'unverified-transaction', verification: verifications.next });
  const transaction = known?.transaction ?? verified?.transaction ?? 0;
  const pending = new Map(Array.from(known?.offsets ?? [], ([topicId, ofTopic]) => [topicId, new Map(ofTopic)]));
  const keep = ({ topicId, partition, ...offset }: OffsetToCommit): 'committed' => {
    const ofTopic = pending.get(topicId) ?? new Map<number, CommittedOffset>();
    pending.set(topicId, ofTopic.set(partition, { ...offset, committedMs: wallMs, by: undefined }));
    return 'committed';
  };
  // As in Kafka, a client without a member id can commit offsets even if the group has members.
  const decided: Decided =
    member === undefined
      ? ok({ type: 'committed', outcomes: offsets.map(keep) })
      : storeAcceptedOffsets(edit, { ...command, type: 'commit-offsets' }, context, keep);
  if (!decided.ok) return decided;
  if (storedBytes(pending) > limits.transactionBytesMax) return refused(limitReached(limits, 'transactionBytesMax'));
  ensureGroup(edit, groupId, context);
  edit.put({ type: 'transaction', groupId, producerId, value: { producerEpoch, transaction, offsets: pending } });
  return decided;
}

export function decideTransactionEnd(
  edit: GroupEdit,
  { groupId, producerId, transaction, outcome }: EndGroupTransaction,
  context: DecideContext & { readonly verifications: GroupVerifications },
): Decided {
  context.verifications.end(verificationKey(groupId, producerId));
  const pending = edit.table.get(groupId)?.transactions.get(producerId);
  // T4: a late request must not end a later transaction.
  if (pending === undefined || pending.transaction > transaction) return ok({ type: 'transaction-ended' });
  edit.put({ type: 'transaction', groupId, producerId, value: undefined });
  if (outcome === 'commit' && pending.transaction === transaction)
    for (const [topicId, ofTopic] of pending.offsets)
      for (const [partition, offset] of ofTopic) putOffset(edit, groupId, { topicId, partition, ...offset }, context);
  return ok({ type: 'transaction-ended' });
}

/** Returns the partitions that have an offset in an open transaction. */
export function unstablePartitions(group: Group | undefined): PartitionSet {
  const pairs = Array.from(group?.transactions.values() ?? [], ({ offsets }) =>
    Array.from(offsets, ([topicId, ofTopic]) =>
      Array.from(ofTopic.keys(), (partition) => [topicId, partition] as const),
    ),
  );
  return partitionSetOf(pairs.flat(2));
}

/** Approximate size of a committed offset in a record, without the text that the consumer stored with the offset. */
const offsetBytes = 64;

function storedBytes(offsets: TransactionOffsets['offsets']): number {
  let bytes = 0;
  for (const ofTopic of offsets.values()) for (const { note } of ofTopic.values()) bytes += offsetBytes + note.length;
  return bytes;
}

function verificationKey(groupId: GroupId, producerId: ProducerId): string {
  return `${producerId} ${groupId}`;
}
