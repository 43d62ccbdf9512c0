/**
 * Random messages between replicas, and one example of each type.
 */
import { brokerEpoch, leaderEpoch, logIndex, offset, type Offset } from '../../../src/base/positions.ts';
import { directoryId, producerId, topicId } from '../../../src/base/ids.ts';
import { assignedBatch, type AssignedBatch } from '../../../src/partition/batch.ts';
import type {
  ControlMessage,
  PartitionMessage,
  PartitionMessageFrame,
  PartitionNumber,
  PushMessage,
} from '../../../src/partition/messages.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import * as fc from '../../properties.ts';
import { batchOf, plainRecords } from '../../record/batch-fixture.ts';

const anyCount = fc.oneof(
  fc.nat(),
  fc.maxSafeNat(),
  fc.constantFrom(0, 1, 127, 128, 2 ** 28 - 1, 2 ** 28, 2 ** 31, 2 ** 32, 2 ** 35, 2 ** 53 - 1),
);
const anyEpoch = fc.nat({ max: 2 ** 31 - 1 }).map(leaderEpoch);
const anyOffset = anyCount.map(offset);
const anyId = fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => Buffer.from(bytes).toString('hex'));
const conversation = {
  leaderEpoch: anyEpoch,
  brokerEpoch: anyCount.map(brokerEpoch),
  placedAt: anyCount.map(logIndex),
  session: anyCount,
};
const inOrder = fc
  .tuple(anyOffset, anyOffset)
  .map(([one, other]): [Offset, Offset] => (one <= other ? [one, other] : [other, one]));
const anySequence = fc.nat({ max: 2 ** 31 - 1 });

export const anyControlMessage: fc.Arbitrary<ControlMessage> = fc.oneof(
  fc.record({
    type: fc.constant('attach' as const),
    ...conversation,
    directory: anyId.map(directoryId),
    lastEpoch: fc.option(anyEpoch, { nil: undefined }),
    logEndOffset: anyOffset,
    creditBytes: anyCount,
  }),
  fc.record({ type: fc.constant('diverged' as const), ...conversation, epoch: anyEpoch, end: anyOffset }),
  fc.record({
    type: fc.constant('reset' as const),
    ...conversation,
    logStartOffset: anyOffset,
    producers: fc.record({
      evictedIdMax: fc.option(anyCount.map(producerId), { nil: undefined }),
      evictedEpochMax: fc.nat({ max: 2 ** 15 - 1 }),
      producers: fc.array(
        fc.record({
          producerId: anyCount.map(producerId),
          producerEpoch: fc.nat({ max: 2 ** 15 - 1 }),
          batches: fc.array(
            fc.record({
              baseSequence: anySequence,
              lastSequence: anySequence,
              baseOffset: anyOffset,
              nextOffset: anyOffset,
            }),
            { minLength: 1, maxLength: 3 },
          ),
        }),
        { maxLength: 3 },
      ),
    }),
  }),
  fc
    .tuple(
      fc.record({ ...conversation, highWatermark: anyOffset, logStartOffset: anyOffset, creditBytes: anyCount }),
      inOrder,
    )
    .map(([message, [durable, next]]) => ({ type: 'progress' as const, ...message, durable, written: next })),
);

export const anyNumbered: fc.Arbitrary<PartitionNumber> = fc.record({
  number: fc.nat({ max: 65_535 }),
  key: fc.record({ topicId: anyId.map(topicId), partition: fc.nat({ max: 2 ** 31 - 1 }) }),
});

export const anyPartitionFrame: fc.Arbitrary<PartitionMessageFrame<ControlMessage>> = fc.record({
  number: fc.nat({ max: 65_535 }),
  message: anyControlMessage,
});

/** Consecutive batches from `from` on, with at least one record each. */
export function assignedBatches(from: number, sizes: readonly number[], epoch = 7): AssignedBatch[] {
  let next = from;
  return sizes.map((size) => {
    const bytes = batchOf(plainRecords(size));
    new BatchHeader(bytes).assign({ baseOffset: offset(next), leaderEpoch: leaderEpoch(epoch) });
    next += size;
    return assignedBatch(bytes);
  });
}

export function pushOf(batches: readonly AssignedBatch[], changes: Partial<PushMessage> = {}): PushMessage {
  const [from, next] = [batches[0]?.baseOffset ?? offset(100), batches.at(-1)?.nextOffset ?? offset(100)];
  return {
    type: 'push',
    leaderEpoch: leaderEpoch(9),
    brokerEpoch: brokerEpoch(40),
    placedAt: logIndex(39),
    session: 3,
    highWatermark: offset(2 ** 40),
    proposedLogStart: offset(12),
    logStartOffset: offset(11),
    from,
    nextOffset: next,
    batches,
    ...changes,
  };
}

/** One message of each type, with different numbers of different sizes. */
export function oneOfEachMessage(): readonly ControlMessage[] {
  const common = {
    leaderEpoch: leaderEpoch(300),
    brokerEpoch: brokerEpoch(70_000),
    placedAt: logIndex(60_000),
    session: 5,
  };
  const directory = directoryId('d'.repeat(32));
  const batch = { baseSequence: 4, lastSequence: 6, baseOffset: offset(90), nextOffset: offset(93) };
  return [
    {
      type: 'attach',
      ...common,
      directory,
      lastEpoch: leaderEpoch(299),
      logEndOffset: offset(2 ** 40),
      creditBytes: 4096,
    },
    { type: 'attach', ...common, directory, lastEpoch: undefined, logEndOffset: offset(0), creditBytes: 0 },
    { type: 'diverged', ...common, epoch: leaderEpoch(12), end: offset(2 ** 33 + 1) },
    {
      type: 'reset',
      ...common,
      logStartOffset: offset(800),
      producers: {
        producers: [{ producerId: producerId(2 ** 36), producerEpoch: 2, batches: [batch] }],
        evictedIdMax: producerId(2 ** 35),
        evictedEpochMax: 3,
      },
    },
    {
      type: 'progress',
      ...common,
      written: offset(2 ** 53 - 1),
      durable: offset(2 ** 50),
      highWatermark: offset(1_000_000),
      logStartOffset: offset(127),
      creditBytes: 128,
    },
  ];
}

/** The decoded form of a sent message, with the batches in one part. */
export function arrived(message: PartitionMessage): unknown {
  if (message.type !== 'push') return message;
  const { batches, ...push } = message;
  return { ...push, ownedBatches: Buffer.concat(batches.map(({ ownedBytes }) => ownedBytes)) };
}
