/**
 * Measures the time from the start of a node process to its first response, and the time until `odradek dev` has
 * acknowledged a first record. For comparison, the benchmark also measures a process that does nothing. The first start
 * after a build compiles all code and is not measured (src/cli/chunk-loader.ts).
 *
 * Run: make build && node --import tsx test/bench/boot.ts [RUNS]
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import * as net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { clientNetwork } from '../../src/adapters/client-network.ts';
import type { Codec } from '../../src/ports/codec.ts';
import type { Channel } from '../../src/ports/stream.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { callUnary } from '../../src/ports/unary.ts';
import { quorumResponseCodec } from '../../src/wire/api/quorum.ts';
import { getMetadataResponseCodec, getMetadataRequestCodec } from '../../src/wire/api/metadata.ts';
import { produceRequestCodec, produceResponseCodec } from '../../src/wire/api/log.ts';
import { freePort, freeQuorumPort } from '../e2e/node-process.ts';

/** With `NODE_EXTRA_CA_CERTS`, Node.js reads all root certificates before it runs any program. */
const spawnOptions = { stdio: 'ignore', env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined } } as const;
const program = fileURLToPath(new URL('../../dist/bin/main.js', import.meta.url));
const network = clientNetwork();
const bootMsMax = 20_000;
const keptAfterMs = 8_000;

interface Boot {
  /** Time until the first response to GetQuorum. */
  readonly answeredMs: number;
  /** Time until the first response that contains a leader. From this time on, the node can serve requests. */
  readonly ledMs: number;
}

async function boot(folder: string, runMs = 0): Promise<Boot> {
  const [apiPort, peerPort] = await Promise.all([freePort(), freePort()]);
  const settings = [`api.listen=127.0.0.1:${apiPort}`, `peer.listen=127.0.0.1:${peerPort}`];
  const words = ['server', '--data', folder, ...settings.flatMap((setting) => ['--set', setting])];
  const startMs = performance.now();
  const node = spawn(process.execPath, [program, ...words], spawnOptions);
  try {
    await untilConnectable(apiPort, startMs);
    const channel = network.channel(`127.0.0.1:${apiPort}`);
    let answeredMs: number | undefined;
    for (;;) {
      const leader = await askLeader(channel);
      if (leader !== 'no-answer') answeredMs ??= performance.now() - startMs;
      if (answeredMs !== undefined && typeof leader === 'number') {
        const ledMs = performance.now() - startMs;
        channel.close();
        await delay(runMs);
        return { answeredMs, ledMs };
      }
      if (performance.now() - startMs > bootMsMax) throw new Error(`no leader after ${bootMsMax} ms`);
      await delay(1);
    }
  } finally {
    await stop(node);
  }
}

/**
 * Returns the time until the cluster has created a topic on first use and acknowledged a record. The cluster stops after
 * another `runMs`.
 */
async function firstRecordMs(runMs = 0): Promise<number> {
  const apiPort = await freeQuorumPort(1);
  const startMs = performance.now();
  const words = ['dev', '--ephemeral', '--port', String(apiPort)];
  const cluster = spawn(process.execPath, [program, ...words], spawnOptions);
  try {
    await untilConnectable(apiPort, startMs);
    const channel = network.channel(`127.0.0.1:${apiPort}`);
    for (;;) {
      if (await produceOne(channel)) {
        const recordMs = performance.now() - startMs;
        channel.close();
        await delay(runMs);
        return recordMs;
      }
      if (performance.now() - startMs > bootMsMax) throw new Error(`no record after ${bootMsMax} ms`);
      // Each request uses processor time that the starting node needs.
      await delay(10);
    }
  } finally {
    await stop(cluster);
  }
}

async function produceOne(channel: Channel): Promise<boolean> {
  const metadata = await call(channel, 'MetadataService/GetMetadata', getMetadataRequestCodec, {
    topics: ['first'],
    allTopics: false,
    page: { size: undefined, token: '' },
    consistency: 'linearizable',
    createMissing: true,
  });
  const reply = metadata && getMetadataResponseCodec.decode(metadata);
  const topic = reply?.ok === true ? reply.value.topics[0] : undefined;
  if (topic?.isKnown !== true) return false;
  const encoder = new BatchEncoder({ batchBytesTarget: 1024, batchBytesMax: 1024 });
  encoder.append({ key: null, value: 'hello', timestampMs: Date.now() });
  const place = { topicId: topic.topicId, partition: 0, leaderEpoch: undefined };
  const produced = await call(channel, 'LogService/Produce', produceRequestCodec, {
    acks: 'all',
    timeoutMs: 1000,
    partitions: [{ ...place, ownedBatch: encoder.finishOwned() }],
  });
  const results = produced && produceResponseCodec.decode(produced);
  return results?.ok === true && results.value[0]?.problem === undefined;
}

/** Returns undefined if the call failed. */
async function call<Request>(
  channel: Channel,
  method: string,
  codec: Pick<Codec<Request>, 'encode'>,
  request: Request,
) {
  const answer = await callUnary(channel, {
    method: `odradek.v1.${method}`,
    request: [codec.encode(request)],
    options: { deadlineMs: 1000, headers: {} },
  });
  return answer.ok ? answer.value : undefined;
}

/** Waits until the nodes have saved their compiled code, which happens five seconds after their start. */
async function keepCompiled(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-boot-'));
  await firstRecordMs(keptAfterMs);
  await boot(folder, keptAfterMs);
  rmSync(folder, { recursive: true });
}

async function nothingMs(): Promise<number> {
  const startMs = performance.now();
  await once(spawn(process.execPath, ['-e', '0'], spawnOptions), 'exit');
  return performance.now() - startMs;
}

async function askLeader(channel: Channel): Promise<number | 'no-leader' | 'no-answer'> {
  const answer = await callUnary(channel, {
    method: 'odradek.v1.QuorumService/GetQuorum',
    request: [new Uint8Array(0)],
    options: { deadlineMs: 1000, headers: {} },
  });
  if (!answer.ok) return 'no-answer';
  const quorum = quorumResponseCodec.decode(answer.value);
  if (!quorum.ok) throw new Error(quorum.problem.why);
  return quorum.value.leaderId ?? 'no-leader';
}

/** Plain TCP connections use no processor time of the starting process, so these checks do not change the result. */
async function untilConnectable(port: number, startMs: number): Promise<void> {
  while (performance.now() - startMs < bootMsMax) {
    const socket = net.connect(port, '127.0.0.1');
    const connected = await new Promise<boolean>((resolve) => {
      socket.once('connect', () => resolve(true));
      socket.once('error', () => resolve(false));
    });
    socket.destroy();
    if (connected) return;
    await delay(1);
  }
  throw new Error(`the node did not accept connections within ${bootMsMax} ms`);
}

async function stop(node: ChildProcess): Promise<void> {
  const exited = once(node, 'exit');
  node.kill('SIGTERM');
  await exited;
}

function row(name: string, valuesMs: readonly number[]): string {
  const sorted = [...valuesMs].sort((left, right) => left - right);
  const at = (share: number): string =>
    `${(sorted[Math.ceil(sorted.length * share) - 1] ?? NaN).toFixed(0)} ms`.padStart(9);
  return `${name.padEnd(44)}${at(0.5)}${at(0.95)}${at(1)}`;
}

const runs = Number(process.argv[2] ?? 20);
await keepCompiled();
const fresh: Boot[] = [];
const again: Boot[] = [];
const firstRecords: number[] = [];
const nothings: number[] = [];
for (let run = 0; run < runs; run += 1) {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-boot-'));
  fresh.push(await boot(folder));
  again.push(await boot(folder));
  rmSync(folder, { recursive: true });
  firstRecords.push(await firstRecordMs());
  nothings.push(await nothingMs());
}
console.log(`process start to first answer, ${runs} runs`.padEnd(44) + '   median      p95      max');
console.log(
  row(
    'fresh data folder: GetQuorum is answered',
    fresh.map(({ answeredMs }) => answeredMs),
  ),
);
console.log(
  row(
    'fresh data folder: a leader is known',
    fresh.map(({ ledMs }) => ledMs),
  ),
);
console.log(
  row(
    'restart: GetQuorum is answered',
    again.map(({ answeredMs }) => answeredMs),
  ),
);
console.log(
  row(
    'restart: a leader is known',
    again.map(({ ledMs }) => ledMs),
  ),
);
console.log(row('odradek dev: a first record is acknowledged', firstRecords));
console.log(row('a process of Node.js that does nothing', nothings));
console.log('goal: a first record within 300 ms (p95)');
