/**
 * Tests the accepting side of replication streams, with streams in memory.
 */
import { expect, test } from 'vitest';
import { brokerEpoch } from '../../../src/base/positions.ts';
import { brokerId } from '../../../src/base/ids.ts';
import { statusOf } from '../../../src/base/status.ts';
import { replicateMethod } from '../../../src/broker/replication/protocol.ts';
import {
  ReplicaTransport,
  replicaTransportLimitsDefault,
  type ReplicaTransportOptions,
} from '../../../src/broker/replication/transport.ts';
import type { ReplicaLane } from '../../../src/partition/messages.ts';
import type { Channel, OwnedParts, StreamHandlers } from '../../../src/ports/stream.ts';
import { replicaFrameCodec } from '../../../src/wire/internal/replication.ts';
import { ManualClock, MemoryCall, RecordedEvents } from '../../api/memory-call.ts';
import { attach, cluster, keyOf } from './transport-harness.ts';

const [first, second] = [brokerId(1), brokerId(2)];

test('no message of an old replication stream is delivered after a new stream started', () => {
  const received: string[] = [];
  const lost: number[] = [];
  const transport = loneTransport(received, lost);
  const accept = transport.methods.get(replicateMethod);
  if (accept === undefined) throw new Error('a transport listens');
  const hello = helloOf('control');
  const says = (session: number): Uint8Array =>
    joined(replicaFrameCodec.encodeControl([{ number: 0, key: keyOf(0) }], [{ number: 0, message: attach(session) }]));
  const earlier = new MemoryCall(accept).message(hello).message(says(1));
  const later = new MemoryCall(accept).message(hello).message(says(2));
  earlier.message(says(3));
  later.message(says(4));
  expect(received).toEqual(['attach 1', 'attach 2', 'attach 4']);
  expect([earlier.status?.name, later.status]).toEqual(['aborted', undefined]);
  // The sender opened both streams, so the sender reports the loss.
  // The loss of old streams must not end new sessions on other lanes.
  expect(lost).toEqual([]);
});

test('a replication stream with no hello, two hellos or an unreadable hello is closed with a reason', () => {
  const received: string[] = [];
  const transport = loneTransport(received, []);
  const accept = transport.methods.get(replicateMethod);
  if (accept === undefined) throw new Error('a transport listens');
  const message = joined(replicaFrameCodec.encodeControl([], [{ number: 0, message: attach(1) }]));
  const named = joined(
    replicaFrameCodec.encodeControl([{ number: 0, key: keyOf(0) }], [{ number: 0, message: attach(1) }]),
  );
  const ahead = joined(replicaFrameCodec.encodeControl([{ number: 9, key: keyOf(0) }], []));
  const conversations: readonly (readonly [RegExp, readonly Uint8Array[]])[] = [
    [/must start with a hello message and must not contain a second hello/, [message]],
    [/must start with a hello message and must not contain a second hello/, [helloOf('control'), helloOf('control')]],
    [/not a valid message/, [new Uint8Array(20).fill(255)]],
    [/a message uses a partition number that the stream has not assigned/, [helloOf('control'), message]],
    [/numbers that the stream assigns to partitions are not consecutive/, [helloOf('control'), ahead]],
    [/a tail stream must not contain this type of message/, [helloOf('tail'), named]],
  ];
  for (const [why, messages] of conversations) {
    const call = new MemoryCall(accept);
    for (const message of messages) call.message(message);
    expect([call.status?.name, call.status?.message]).toEqual(['invalid-argument', expect.stringMatching(why)]);
  }
  expect(received).toEqual([]);
});

/**
 * Without this report, one replica would end its session while the other replica continues the session, and both would
 * wait forever.
 */
test('a lost connection is reported before any other message, even on an idle connection', async () => {
  const opened: { readonly sent: Uint8Array[]; readonly handlers: StreamHandlers }[] = [];
  const clock = new ManualClock();
  const channel: Channel = {
    ...silentChannel,
    open(_, __, handlers) {
      const sent: Uint8Array[] = [];
      opened.push({ sent, handlers });
      return { creditBytes: 1, send: (parts) => void sent.push(joined(parts)), release() {}, end() {}, reset() {} };
    },
  };
  const transport = loneTransport([], [], {
    clock,
    network: { channel: () => channel, listen: () => unused(), listenFrames: () => unused() },
  });
  void transport.push(first, keyOf(0), 'tail', () => Promise.resolve(undefined));
  expect(opened).toHaveLength(1);
  opened[0]?.handlers.onClose(statusOf('unavailable', 'the way is cut'));
  await Promise.resolve();
  const types = opened[1]?.sent.map((bytes) => replicaFrameCodec.decode(bytes));
  expect(types).toMatchObject([
    { ok: true, value: { type: 'hello', hello: { lane: 'control' } } },
    { ok: true, value: { type: 'messages', hasConnectionLoss: true } },
  ]);
  transport.close();
  expect(clock.waitingCount).toBe(0);
});

const joined = (parts: OwnedParts): Uint8Array => Buffer.concat(parts);

function helloOf(lane: ReplicaLane): Uint8Array {
  const life = brokerEpoch(10);
  const hello = { clusterId: cluster, from: first, fromEpoch: life, to: second, toEpoch: life, lane };
  return joined(replicaFrameCodec.encodeHello(hello));
}

/** The transport of the second broker without a network. The tests call the transport in memory. */
function loneTransport(
  received: string[],
  lost: number[],
  ports: Partial<Pick<ReplicaTransportOptions, 'clock' | 'network'>> = {},
): ReplicaTransport {
  return new ReplicaTransport({
    clock: new ManualClock(),
    network: { channel: () => silentChannel, listen: () => unused(), listenFrames: () => unused() },
    codec: replicaFrameCodec,
    eventLog: new RecordedEvents(),
    limits: replicaTransportLimitsDefault,
    catchUpBytesPerSecond: () => Infinity,
    self: () => ({ clusterId: cluster, brokerId: second, brokerEpoch: brokerEpoch(10) }),
    findBroker: (broker) => (broker === first ? { brokerEpoch: brokerEpoch(10), peerEndpoint: 'b1:7191' } : undefined),
    events: {
      onMessage: (_, __, message) => void received.push(`${message.type} ${message.session}`),
      onLinkLost: (broker) => void lost.push(broker),
      readForPeer: () => Promise.resolve(undefined),
    },
    onFault: (fault) => {
      throw fault;
    },
    ...ports,
  });
}

const silentChannel: Channel = {
  endpoint: 'b1:7191',
  open: () => ({ creditBytes: 1, send() {}, release() {}, end() {}, reset() {} }),
  close() {},
};

function unused(): never {
  throw new Error('the test has no other broker');
}
