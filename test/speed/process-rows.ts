/**
 * Measures broker processes: time until the first record, memory, and time of a failover.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '../../src/index.ts';
import { builtProgram } from '../e2e/built-program.ts';
import { freeQuorumPort } from '../e2e/node-process.ts';
import type { Measurement, MeasurementContext } from './measurement.ts';
import { residentBytes } from './process-usage.ts';
import { figureOf } from './row.ts';
import { untilListening } from './until-listening.ts';

const starts = 11;
const failovers = 5;
const settleMs = 3_000;
/**
 * Node.js would read these certificates at every start, which would double the start time; the benchmark uses no
 * encryption.
 */
const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };

const startUp: Measurement = {
  what: 'start: from the command to the first acknowledged record',
  nodes: 1,
  async run() {
    const tookMs: number[] = [];
    const nothingMs: number[] = [];
    for (let run = 0; run < starts; run += 1) {
      tookMs.push(await firstRecordMs());
      const beganMs = performance.now();
      await once(spawn(process.execPath, ['-e', '0'], { stdio: 'ignore', env }), 'exit');
      nothingMs.push(performance.now() - beganMs);
    }
    const limit = { name: 'Node.js that does nothing', value: figureOf('ms', nothingMs).median };
    return [{ figure: figureOf('ms', tookMs), limit }];
  },
};

/** The client starts before the broker, because the program of a user is also running when it starts a log. */
async function firstRecordMs(): Promise<number> {
  const port = await freeQuorumPort(1);
  const beganMs = performance.now();
  const words = ['dev', '--ephemeral', '--port', String(port)];
  const cluster = spawn(process.execPath, [builtProgram(), ...words], { stdio: 'ignore', env });
  const endCluster = (): void => void cluster.kill('SIGKILL');
  process.once('exit', endCluster);
  try {
    await untilListening(port);
    await using client = await connect({ brokers: [`127.0.0.1:${port}`] });
    await client.producer().send('first', { value: 'hello' });
    return performance.now() - beganMs;
  } finally {
    const ended = once(cluster, 'exit');
    cluster.kill('SIGTERM');
    await ended;
    process.off('exit', endCluster);
  }
}

/** Memory of a new broker that has received no requests. */
const idleMemory: Measurement = {
  what: 'memory of a broker with 100 idle partitions',
  nodes: 1,
  run: ({ cluster }) =>
    cluster.withTopic({ replicas: 1, partitions: 100 }, async () => {
      await delay(settleMs);
      const megabytes = cluster.pids.map((pid) => residentBytes(pid) / 1e6);
      return [{ figure: figureOf('MB', megabytes) }];
    }),
};

const failover: Measurement = {
  what: 'failover: from kill -9 of the leader to the next acknowledged record',
  nodes: 3,
  async run(harness) {
    const missedMs: number[] = [];
    for (let run = 0; run < failovers; run += 1) missedMs.push(await missedForMs(harness));
    return [{ figure: figureOf('ms', missedMs), limit: { name: 'broker session timeout', value: 1500 } }];
  },
};

async function missedForMs({ cluster }: MeasurementContext): Promise<number> {
  const { quorum, client } = cluster;
  return cluster.withTopic({ replicas: 3, partitions: 1 }, async (topic) => {
    const partition = async () => (await client.admin().topics.get(topic)).partitions[0];
    const producer = client.producer();
    await producer.send(topic, { value: 'before' });
    const leader = (await partition())?.leader;
    const killed = quorum.members.find(({ process: each }) => Number(each.voterId) === Number(leader));
    if (killed === undefined) throw new Error(`${topic} has no leader`);
    await killed.process.kill();
    const killedMs = performance.now();
    await producer.send(topic, { value: 'after' });
    const missedMs = performance.now() - killedMs;
    killed.process.start();
    await quorum.until('all replicas are in sync again', async () =>
      (await partition())?.inSync.length === 3 ? true : undefined,
    );
    await producer.close();
    return missedMs;
  });
}

export const processMeasurements: readonly Measurement[] = [idleMemory, startUp, failover];
