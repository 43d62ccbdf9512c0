/**
 * `make hostile`: runs a real broker, a normal client, and one kind of hostile clients after the other. The p99 latency
 * of the normal client must stay below three times its usual value, or below 200 ms. Other programs on the machine can
 * also cause delays, so a kind that exceeds this limit must stay below it in two more runs. All writes of the normal client
 * must succeed, and the broker must release the memory of the hostile clients. Hostile logins (`ONLY=logins`) attack the
 * leader of a quorum with certificates, which must stay the leader.
 *
 * The hostile clients share the processor with the broker, which would not happen in production. The hostile clients
 * run with low priority. For comparison, the usual latency is measured while another process uses the processor without
 * calling the broker.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { constants, setPriority } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { at } from '../bench/percentile.ts';
import { BrokerClient } from '../e2e/broker-client.ts';
import { ProcessFixture } from '../e2e/node-process.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { cpuSecondsOf, residentBytes } from '../speed/process-usage.ts';
import { badClients, type BadClient } from './bad-clients.ts';
import { badHttpClients } from './bad-http-clients.ts';
import { badKafkaClients } from './bad-kafka-clients.ts';
import { badLogins } from './bad-logins.ts';
import type { NormalClientReport } from './normal-client.ts';
import { SecureQuorum } from './secure-quorum.ts';

const seconds = Number(process.env['SECONDS'] ?? 10);
const only = process.env['ONLY'];
const slowerMax = 3;
const noticedMs = 200;
/** Limit for the resident memory without an attack. Node.js 24 needs about 40 MiB more than Node.js 20. */
const normalBytesMax = 192 * 1024 * 1024;
/** Limit for the resident memory that an attack adds. */
const grownBytesMax = 256 * 1024 * 1024;
/**
 * The young generation of V8 grows to 32 MiB in Node.js 20 and 22, and to 128 MiB in Node.js 24. This growth would look
 * like memory that the broker keeps, so this option limits the young generation to 32 MiB in every release.
 */
const youngGeneration = '--max-semi-space-size=16';
const noAttack = 'no attack';
const computesOnly = 'a process that only uses the processor';

/** The usual latency needs no longer measurement. */
const normalSecondsMax = 10;

/** Each hostile client runs until the time is over. */
const normal: Readonly<Record<string, BadClient>> = {
  [noAttack]: async (isOver) => {
    while (!isOver()) await pause(100);
  },
  [computesOnly]: async (isOver) => {
    while (!isOver()) {
      const untilMs = performance.now() + 20;
      while (performance.now() < untilMs);
      await new Promise((resolve) => setImmediate(resolve));
    }
  },
};

const megabytes = (bytes: number): number => Math.round(bytes / 1024 ** 2);

function startNormalClient(...words: readonly string[]): ChildProcess {
  const program = fileURLToPath(new URL('normal-client.ts', import.meta.url));
  return fork(program, words, { execArgv: ['--import', 'tsx'] });
}

async function reportOf(normalClient: ChildProcess): Promise<NormalClientReport> {
  const answer = once(normalClient, 'message');
  normalClient.send('report');
  const [report] = (await answer) as [NormalClientReport];
  return report;
}

interface Attacked {
  readonly brokerPid: number;
  readonly normalClient: ChildProcess;
  readonly bad: Readonly<Record<string, BadClient>>;
}

/** Prints a line for each kind of hostile clients. Returns false if a kind has disturbed the normal client. */
async function attack({ brokerPid, normalClient, bad }: Attacked): Promise<boolean> {
  const chosen = Object.entries(bad).filter(([name]) => only === undefined || name.includes(only));
  let normalMs = 0;
  let normalBytes = 0;
  let isFine = true;
  const passes = async (name: string, act: BadClient): Promise<boolean> => {
    const before = { broker: cpuSecondsOf(brokerPid), bad: cpuSecondsOf(process.pid) };
    const untilMs = performance.now() + 1000 * (name in normal ? Math.min(seconds, normalSecondsMax) : seconds);
    const attempts = await act(() => performance.now() >= untilMs);
    const { tookMs, failed } = await reportOf(normalClient);
    const p99 = at(tookMs, 0.99);
    const resident = residentBytes(brokerPid);
    if (name in normal) {
      normalMs = Math.max(normalMs, p99);
      normalBytes = Math.max(normalBytes, resident);
    }
    const bytesMax = name in normal ? normalBytesMax : normalBytes + grownBytesMax;
    isFine &&= failed === 0;
    const isGood = p99 <= Math.max(slowerMax * normalMs, noticedMs) && failed === 0 && resident <= bytesMax;
    const figures = `p99 ${p99.toFixed(1)} ms, ${(p99 / normalMs).toFixed(1)} times; ${failed} of ${tookMs.length} failed`;
    const used = [cpuSecondsOf(brokerPid) - before.broker, cpuSecondsOf(process.pid) - before.bad];
    const [broker, hostile] = used.map((cpu) => cpu.toFixed(1));
    console.log(
      `${isGood ? 'ok  ' : 'BAD '} ${name}${typeof attempts === 'number' ? ` (${attempts} attempts)` : ''}: ${figures}; ` +
        `${megabytes(resident)} MB resident (limit ${megabytes(bytesMax)}); cpu ${broker} s, hostile clients ${hostile} s`,
    );
    return isGood;
  };
  await pause(3000);
  await reportOf(normalClient);
  for (const [name, act] of [...Object.entries(normal), ...chosen])
    isFine = ((await passes(name, act)) || ((await passes(name, act)) && (await passes(name, act)))) && isFine;
  normalClient.disconnect();
  return isFine;
}

async function attackBroker(): Promise<boolean> {
  const bench = new ProcessFixture();
  const settings = ['node.roles=quorum,broker', 'limits.memory=128MiB', 'kafka.listen=127.0.0.1:0'];
  const node = await bench.serve(bench.folder(), settings, { NODE_OPTIONS: youngGeneration });
  const client = new BrokerClient(node.api);
  const topicId = await client.makeTopic('orders', 2);
  const big = testBatch('x'.repeat(60_000)).ownedBytes;
  for (let count = 0; count < 50; count += 1) await client.untilWritten(topicId, 0, () => Uint8Array.from(big));
  const brokerPid = node.child.pid ?? 0;
  const bad = {
    ...(await badClients(node.api, client, topicId)),
    ...badKafkaClients({ endpoint: node.kafka, topicId, residentBytes: async () => residentBytes(brokerPid) }),
    ...badHttpClients(node.http, 'orders'),
  };
  const isFine = await attack({ brokerPid, normalClient: startNormalClient(node.api, topicId), bad });
  const errors = node.events.filter(({ level }) => level === 'error');
  if (errors.length > 0) console.log('the broker logged errors:', errors.slice(0, 5));
  client.close();
  await bench.stopAll();
  return isFine && errors.length === 0;
}

async function attackQuorum(): Promise<boolean> {
  const quorum = await SecureQuorum.start();
  const { api, kafka, certificates, topicId, partition, pid: brokerPid } = quorum.target;
  const normalClient = startNormalClient(api, topicId, partition, certificates);
  const isFine = await attack({ brokerPid, normalClient, bad: badLogins({ api, kafka, certificates }) });
  const problems = await quorum.end();
  for (const problem of problems) console.log(`BAD  ${problem}`);
  return isFine && problems.length === 0;
}

setPriority(constants.priority.PRIORITY_LOW);
const isLogin = only?.startsWith('logins') === true;
const results = [isLogin || (await attackBroker()), (only !== undefined && !isLogin) || (await attackQuorum())];
process.exitCode = results.every(Boolean) ? 0 : 1;
