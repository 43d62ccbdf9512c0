/**
 * Tests that messages between replicas decode to the encoded values and match the proto file. The decoder must reject
 * damaged bytes.
 */
import { expect, test } from 'vitest';
import { brokerEpoch, indexZero, leaderEpoch, offset } from '../../../src/base/positions.ts';
import { brokerId, clusterId, topicId } from '../../../src/base/ids.ts';
import type {
  ControlMessage,
  PartitionMessage,
  PartitionMessageFrame,
  ReplicaFrame,
  ReplicaHello,
} from '../../../src/partition/messages.ts';
import type { OwnedParts } from '../../../src/ports/stream.ts';
import { odradek } from '../../../src/wire/generated/messages.js';
import { replicaFrameCodec as codec } from '../../../src/wire/internal/replication.ts';
import * as fc from '../../properties.ts';
import { withBitFlipped } from '../../record/batch-fixture.ts';
import {
  anyNumbered,
  anyPartitionFrame,
  arrived,
  assignedBatches,
  oneOfEachMessage,
  pushOf,
} from './replication-values.ts';

const wire = odradek.internal.v1;
const joined = (parts: OwnedParts): Buffer => Buffer.concat(parts);
const key = { topicId: topicId('a'.repeat(32)), partition: 300 };

function hello(lane: ReplicaHello['lane']): ReplicaHello {
  return {
    clusterId: clusterId('c'.repeat(32)),
    from: brokerId(1),
    fromEpoch: brokerEpoch(2 ** 40),
    to: brokerId(2 ** 31 - 1),
    toEpoch: brokerEpoch(77),
    lane,
  };
}

function mustRead(bytes: Uint8Array): ReplicaFrame {
  const frame = codec.decode(bytes);
  if (!frame.ok) throw new Error(frame.problem.why);
  return frame.value;
}

test('control messages of many partitions are decoded in order, with the partition names sent before them', () => {
  fc.assert(
    fc.property(
      fc.array(anyNumbered, { maxLength: 4 }),
      fc.array(anyPartitionFrame, { maxLength: 6 }),
      (numbers, sayings) => {
        const frame = mustRead(joined(codec.encodeControl(numbers, sayings)));
        expect(frame).toEqual({
          type: 'messages',
          requestsAck: false,
          isFinal: false,
          hasConnectionLoss: false,
          numbers,
          messages: sayings,
        });
      },
    ),
    { numRuns: 300 },
  );
});

test('batches requested by another replica are decoded unchanged', () => {
  const { readBatchesRequest, readBatchesResponse } = codec;
  fc.assert(
    fc.property(
      fc.nat(),
      fc.nat(),
      fc.option(fc.nat(2 ** 31 - 1), { nil: undefined }),
      fc.uint8Array(),
      (at, partition, epoch, ownedBatches) => {
        const asked = { clusterId: clusterId('ab'.repeat(16)), key: { ...key, partition }, from: offset(at) };
        expect(readBatchesRequest.decode(readBatchesRequest.encode(asked))).toEqual({ ok: true, value: asked });
        const answer = { ownedBatches, leaderEpoch: epoch === undefined ? undefined : leaderEpoch(epoch) };
        const decoded = readBatchesResponse.decode(readBatchesResponse.encode(answer));
        expect(decoded).toMatchObject({ ok: true, value: { leaderEpoch: answer.leaderEpoch } });
        expect(decoded.ok && Buffer.compare(decoded.value.ownedBatches, ownedBatches)).toBe(0);
      },
    ),
  );
});

test('a push is sent without copying its batches, and arrives as slices of one message', () => {
  const push = pushOf(assignedBatches(100, [1, 3, 2]));
  const parts = codec.encodePush([{ number: 5, key }], { number: 5, message: push });
  expect(parts.slice(1).map((part, at) => part === push.batches[at]?.ownedBytes)).toEqual([true, true, true]);
  const message = joined(parts);
  const frame = mustRead(message);
  expect(frame).toMatchObject({ type: 'messages', numbers: [{ number: 5, key }] });
  const partitionMessage = frame.type === 'messages' ? frame.messages[0] : undefined;
  if (partitionMessage?.message.type !== 'push') throw new Error('a push was sent');
  const { ownedBatches, ...rest } = partitionMessage.message;
  expect({ ...rest, ownedBatches: Buffer.from(ownedBatches) }).toEqual(arrived(push));
  expect(ownedBatches.buffer).toBe(message.buffer);
});

test('a push without batches is decoded: it carries positions only', () => {
  const push = pushOf([]);
  const frame = mustRead(joined(codec.encodePush([], { number: 0, message: push })));
  const partitionMessage = frame.type === 'messages' ? frame.messages[0] : undefined;
  expect(partitionMessage).toEqual({
    number: 0,
    message: { ...(arrived(push) as object), ownedBatches: Buffer.alloc(0) },
  });
});

test('the handwritten encoder gives the same bytes as the proto file', () => {
  // The encoder writes the placement before the body, because the batches of a push must be the last bytes.
  const placedAt = indexZero;
  const sayings: PartitionMessageFrame<ControlMessage>[] = oneOfEachMessage().map((message, number) => ({
    number,
    message: { ...message, placedAt },
  }));
  const byHand = joined(codec.encodeControl([{ number: 1, key }], sayings));
  // The generated code also omits zeros and writes the fields in the same order.
  const again = wire.ReplicateRequest.encode(wire.ReplicateRequest.decode(byHand)).finish();
  expect(Buffer.from(again).equals(byHand)).toBe(true);
  const push = joined(codec.encodePush([], { number: 300, message: pushOf(assignedBatches(0, [2, 2]), { placedAt }) }));
  expect(Buffer.from(wire.ReplicateRequest.encode(wire.ReplicateRequest.decode(push)).finish()).equals(push)).toBe(
    true,
  );
});

test('a message of an earlier release names placement 0, and a message for placement 0 has no new field', () => {
  const [attach] = oneOfEachMessage();
  if (attach === undefined) throw new Error('there is an attach message');
  const bytes = joined(codec.encodeControl([], [{ number: 1, message: { ...attach, placedAt: indexZero } }]));
  const [partitionMessage] = wire.ReplicateRequest.decode(bytes).sayings;
  expect(Object.keys(partitionMessage ?? {})).not.toContain('placedAt');
  expect(mustRead(bytes)).toMatchObject({ messages: [{ message: { type: 'attach', placedAt: 0 } }] });
});

test('hellos of every connection type are decoded, and so are the ping and the goodbye', () => {
  for (const lane of ['control', 'tail', 'catch-up'] as const)
    expect(mustRead(joined(codec.encodeHello(hello(lane))))).toEqual({ type: 'hello', hello: hello(lane) });
  const question = mustRead(joined(codec.encodeAckRequest()));
  expect(question).toEqual({
    type: 'messages',
    requestsAck: true,
    isFinal: false,
    hasConnectionLoss: false,
    numbers: [],
    messages: [],
  });
  const goodbye = mustRead(joined(codec.encodeClose()));
  const loss = mustRead(joined(codec.encodeLoss()));
  expect(loss).toEqual({
    type: 'messages',
    requestsAck: false,
    isFinal: false,
    hasConnectionLoss: true,
    numbers: [],
    messages: [],
  });
  expect(goodbye).toEqual({
    type: 'messages',
    requestsAck: false,
    isFinal: true,
    hasConnectionLoss: false,
    numbers: [],
    messages: [],
  });
});

test('a message truncated at any byte is rejected, or is a valid prefix of the message', () => {
  const messages: readonly PartitionMessage[] = [...oneOfEachMessage(), pushOf(assignedBatches(100, [2, 1]))];
  for (const message of messages) {
    const bytes = encoded(message);
    for (let length = 0; length < bytes.length; length += 1) {
      const frame = codec.decode(bytes.subarray(0, length));
      // The frame is cut between two fields, so it contains the names but not the message.
      if (frame.ok) expect(frame.value).toMatchObject({ type: 'messages', messages: [] });
    }
  }
});

test('a message with any flipped bit gives a value or an error, and never throws', () => {
  for (const message of oneOfEachMessage()) {
    const bytes = encoded(message);
    let refusals = 0;
    for (let bit = 0; bit < bytes.length * 8; bit += 1) if (!codec.decode(withBitFlipped(bytes, bit)).ok) refusals += 1;
    expect(refusals).toBeGreaterThan(0);
  }
});

test('numbers that are invalid positions are rejected with the name of their field', () => {
  const partitionMessage = { number: 0, leaderEpoch: 1, brokerEpoch: 1, session: 1 };
  const cases: readonly (readonly [field: string, changes: odradek.internal.v1.PartitionSaying.$Properties])[] = [
    ['next', { progress: { next: 2 ** 53, durable: 1 } }],
    ['next', { progress: { next: -1 } }],
    ['durable', { progress: { next: 1, durable: 2 } }],
    ['granted_bytes', { progress: { grantedBytes: -5 } }],
    ['leader_epoch', { leaderEpoch: -1, progress: {} }],
    ['broker_epoch', { brokerEpoch: 2 ** 60, progress: {} }],
    ['session', { session: -1, progress: {} }],
    ['directory_id', { attach: { directoryId: new Uint8Array(15) } }],
    ['last_epoch', { attach: { directoryId: new Uint8Array(16), lastEpoch: -1 } }],
    ['next', { push: { from: 2, next: 1 } }],
    ['batches', { reset: { producers: [{ producerId: 1 }] } }],
    ['batches', { reset: { producers: [{ batches: Array.from({ length: 256 }, () => ({})) }] } }],
    ['producer_epoch', { reset: { producers: [{ producerEpoch: 40_000, batches: [{}] }] } }],
    ['base_sequence', { reset: { producers: [{ batches: [{ baseSequence: -1 }] }] } }],
    ['body', {}],
  ];
  for (const [field, changes] of cases) {
    const bytes = wire.ReplicateRequest.encode({ sayings: [{ ...partitionMessage, ...changes }] }).finish();
    expect(codec.decode(bytes)).toMatchObject({ ok: false, problem: { field } });
  }
});

test('a hello without a connection type, a cluster or a broker is rejected with the name of its field', () => {
  const good = {
    clusterId: 'c'.repeat(32),
    fromBrokerId: 1,
    fromBrokerEpoch: 1,
    toBrokerId: 2,
    toBrokerEpoch: 1,
    lane: 1,
  };
  const bad = { clusterId: 'x', fromBrokerId: 0, fromBrokerEpoch: -1, toBrokerId: -2, toBrokerEpoch: 2 ** 55, lane: 9 };
  for (const [name, value] of Object.entries(bad)) {
    const field = name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    const bytes = wire.ReplicateRequest.encode({ hello: { ...good, [name]: value } }).finish();
    expect(codec.decode(bytes)).toMatchObject({ ok: false, problem: { field } });
  }
});

function encoded(message: PartitionMessage): Buffer {
  const numbers = [{ number: 7, key }];
  return joined(
    message.type === 'push'
      ? codec.encodePush(numbers, { number: 7, message })
      : codec.encodeControl(numbers, [{ number: 7, message }]),
  );
}
