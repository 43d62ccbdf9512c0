/**
 * Tests the timeouts of a replication link. The test stream accepts one window of bytes even if the other side is dead,
 * like a TCP connection.
 */
import { expect, test } from 'vitest';
import { brokerEpoch } from '../../../src/base/positions.ts';
import { brokerId } from '../../../src/base/ids.ts';
import { ReplicaLink, replicaLinkLimitsDefault } from '../../../src/broker/replication/link.ts';
import type { Channel, OwnedParts } from '../../../src/ports/stream.ts';
import { replicaFrameCodec } from '../../../src/wire/internal/replication.ts';
import { ManualClock } from '../../api/memory-call.ts';
import { cluster } from './transport-harness.ts';

const stepMs = 100;

interface LinkLoad {
  readonly sendBytes: number;
  readonly takenBytes: number;
  readonly windowBytes?: number;
}

/** Returns the number of lost links during ten seconds without an acknowledgement. */
function lossesWhile({ sendBytes, takenBytes, windowBytes = 10_000 }: LinkLoad): number {
  const clock = new ManualClock();
  let [sent, taken, losses] = [0, 0, 0];
  const channel: Channel = {
    endpoint: 'b2:7191',
    open: () => ({
      get creditBytes() {
        return windowBytes - Math.max(0, sent - taken - windowBytes);
      },
      send: (parts: OwnedParts) => void (sent += parts.reduce((sum, { length }) => sum + length, 0)),
      release() {},
      end() {},
      reset() {},
    }),
    close() {},
  };
  const life = brokerEpoch(10);
  const link = new ReplicaLink({
    clock,
    network: {
      channel: () => channel,
      listen: () => Promise.reject(new Error('the test has no listener')),
      listenFrames: () => Promise.reject(new Error('the test has no listener')),
    },
    codec: replicaFrameCodec,
    limits: replicaLinkLimitsDefault,
    endpoint: channel.endpoint,
    hello: { clusterId: cluster, from: brokerId(1), fromEpoch: life, to: brokerId(2), toEpoch: life, lane: 'control' },
    onRoom() {},
    onLost: () => void (losses += 1),
  });
  link.open();
  for (let ms = 0; ms < 10_000; ms += stepMs) {
    if (link.hasRoom) link.send([new Uint8Array(sendBytes)]);
    clock.advance(stepMs);
    taken = Math.min(sent, taken + takenBytes);
  }
  link.close();
  return losses;
}

test('a connection on which nothing arrives is closed, even if small messages are still sent on it', () => {
  expect(lossesWhile({ sendBytes: 20, takenBytes: 0 })).toBeGreaterThan(0);
});

test('a connection that is slow and full stays open', () => {
  expect(lossesWhile({ sendBytes: 5_000, takenBytes: 500 })).toBe(0);
});

test('a stream that opens without credit, as for an invalid endpoint, does not cause a failed assertion', () => {
  expect(() => lossesWhile({ sendBytes: 1, takenBytes: 0, windowBytes: 0 })).not.toThrow();
});
