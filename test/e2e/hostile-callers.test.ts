/**
 * Runs every attack on a listener in a separate process. The listener must continue to serve other clients, return an
 * error or close the connection, and release all memory of the attack.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { grpcNetwork } from '../../src/adapters/grpc/network.ts';
import type { Channel } from '../../src/ports/stream.ts';
import { callUnary } from '../../src/ports/unary.ts';
import { conformanceNetworkOptions, until, wait } from '../conformance/stream-grpc-fixture.ts';
import { callWithoutReading, attacks, type Endings, openIdleConnections, slowloris } from './hostile-client.ts';
import type { TargetReport } from './hostile-target.ts';

const megabyte = 1024 * 1024;
const keptBytesMax = 50 * megabyte;
/** A leak of one kilobyte per invalid call would exceed this limit. */
const leakedBytesMax = 8 * megabyte;
const check = 'grpc.health.v1.Health/Check';
const badCallsMin = 10_000;

const callsByAttack: Readonly<Record<string, number>> = {
  'malformed protobuf': 1200,
  'frames with a wrong length or compression flag': 300,
  'decompression bombs': 20,
  'half a message': 200,
  'crooked headers': 420,
  'many and large headers': 60,
  'streams opened and reset in a loop': 8000,
  'random bytes, other protocols and broken prefaces': 60,
  'frames that break the rules of HTTP/2': 64,
  'headers that never end': 20,
};

let target: ChildProcess;
let endpoint: string;
let channel: Channel;
let residentBytesBefore: number;
let usedBytesBefore: number;
let badCalls = 0;

async function nextReport<Type extends TargetReport['type']>(
  type: Type,
): Promise<Extract<TargetReport, { type: Type }>> {
  const [message] = (await once(target, 'message')) as [TargetReport];
  if (message.type !== type) throw new Error(`the target sent ${message.type} instead of ${type}`);
  return message as Extract<TargetReport, { type: Type }>;
}

type Held = Extract<TargetReport, { type: 'holding' }>;

async function whatItHolds(): Promise<Held> {
  const report = nextReport('holding');
  target.send('report');
  return report;
}

/**
 * Repeats the request until the report is as expected, or for at least six seconds, because the detection of an
 * unanswered ping takes almost as long.
 */
async function reportOnce(isExpected: (held: Held) => boolean): Promise<Held> {
  let held = await whatItHolds();
  for (let attempt = 0; attempt < 30 && !isExpected(held); attempt += 1) held = await whatItHolds();
  return held;
}

/**
 * Makes a call of a normal client. The call is repeated if the listener closed its connection, for example because of
 * the idle limit.
 */
async function isServing(attemptsMax = 3): Promise<boolean> {
  const options = { deadlineMs: 20_000, headers: {} };
  const reply = await callUnary(channel, { method: check, request: [], options });
  if (!reply.ok && reply.problem.name === 'unavailable' && attemptsMax > 1) return isServing(attemptsMax - 1);
  // The expected bytes are HealthCheckResponse{status: SERVING}.
  return reply.ok && Buffer.from([8, 1]).equals(reply.value);
}

/** Runs the attack while a normal client makes calls continuously. */
async function servingDuring<Value>(attack: () => Promise<Value>): Promise<Value> {
  const attacked = { isOver: false };
  const outcome = attack().finally(() => (attacked.isOver = true));
  const answers: boolean[] = [];
  do {
    answers.push(await isServing());
    await wait(20);
  } while (!attacked.isOver);
  expect(answers).not.toContain(false);
  return outcome;
}

function total(endings: Endings): number {
  return [...endings.values()].reduce((sum, count) => sum + count, 0);
}

beforeAll(async () => {
  target = fork(fileURLToPath(new URL('hostile-target.ts', import.meta.url)), {
    // V8 keeps free pages of its young generation, so a small young generation makes the used memory visible.
    execArgv: ['--import', 'tsx', '--expose-gc', '--max-semi-space-size=2'],
  });
  ({ endpoint } = await nextReport('listening'));
  channel = grpcNetwork(conformanceNetworkOptions).channel(endpoint);
  for (let count = 0; count < 300; count += 1) expect(await isServing()).toBe(true);
  ({ residentBytes: residentBytesBefore, usedBytes: usedBytesBefore } = await whatItHolds());
});

afterAll(() => {
  channel.close();
  target.disconnect();
});

test.each(attacks)('a listener serves other callers and stays up under $name', async ({ name, expected, run }) => {
  const calls = callsByAttack[name] ?? 0;
  const endings = await servingDuring(() => run({ endpoint, method: check }, calls));
  expect(total(endings)).toBe(calls);
  expect([...endings.keys()].filter((ending) => !expected.includes(ending))).toEqual([]);
  badCalls += calls;
});

test('a thousand idle connections use little memory, and are closed after the idle timeout', async () => {
  const connections = await servingDuring(() => openIdleConnections({ endpoint, method: check }, 1000));
  const { residentBytes } = await whatItHolds();
  expect(residentBytes - residentBytesBefore).toBeLessThan(2 * keptBytesMax);
  await until('all idle connections are closed', () => connections.every(({ isClosed }) => isClosed));
});

test('connections that send one byte at a time are closed', async () => {
  const endings = await servingDuring(() => slowloris({ endpoint, method: check }, 100, 6000));
  expect([...endings]).toEqual([['closed', 100]]);
});

test('callers that never read use only their windows, and release all memory when they disconnect', async () => {
  // After some violations of HTTP/2, Node.js 24 does not notice the end of a client, but the ping of the listener does.
  expect((await reportOnce(({ openStreams }) => openStreams === 0)).openStreams).toBe(0);
  const shape = { connections: 10, streams: 8 };
  const connections = await servingDuring(() => callWithoutReading({ endpoint, method: 'test.Flood/Flood' }, shape));
  await wait(300);
  const { residentBytes, openStreams } = await reportOnce(
    (held) => held.openStreams === shape.connections * shape.streams,
  );
  expect(openStreams).toBe(shape.connections * shape.streams);
  // The window of a stream needs memory twice: for the message of the handler and for the frame with its copy.
  expect(residentBytes - residentBytesBefore).toBeLessThan(keptBytesMax + openStreams * 2 * megabyte);
  for (const connection of connections) connection.destroy();
});

test('after ten thousand invalid calls a listener has no open stream, no error and no growing memory', async () => {
  expect(badCalls).toBeGreaterThanOrEqual(badCallsMin);
  const held = await reportOnce(
    ({ openStreams, usedBytes }) => openStreams === 0 && usedBytes - usedBytesBefore < leakedBytesMax,
  );
  expect(held.openStreams).toBe(0);
  expect(held.errors).toEqual([]);
  expect(held.usedBytes - usedBytesBefore).toBeLessThan(leakedBytesMax);
  // Node.js 24 keeps more free memory than Node.js 20. More invalid calls do not increase the free memory.
  expect(held.residentBytes - residentBytesBefore).toBeLessThan(2 * keptBytesMax);
  expect(target.exitCode).toBeNull();
  expect(await isServing()).toBe(true);
});
