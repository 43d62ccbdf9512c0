/**
 * Demonstrates a failover. The demo writes numbered records, and kills the leader of a partition and the leader of the
 * quorum. Then it verifies that all acknowledged records are in the topic. The script local.mjs calls this module and
 * controls the processes.
 */
import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

const topic = 'failover-demo';
const partitions = 3;
/**
 * With this interval, the demo writes about 2000 records per second. At this rate, some records are always in flight.
 */
const writeIntervalMs = 5;
const recordsAtOnce = 10;
const pauseMs = 2000;
const pollMs = 20;
const waitMsMax = 30_000;

/**
 * Runs the demo, and returns true if all records are correct. `connect` comes from the client library, and `brokers` is
 * a list of endpoints. The functions `nodeName`, `kill` and `restart` take a node id. `recordFile` is the path of the
 * file with all acknowledged records.
 */
export async function demoFailover({ connect, brokers, recordFile, ...processes }) {
  const startedMs = performance.now();
  const print = (sentence) =>
    console.log(`${((performance.now() - startedMs) / 1000).toFixed(1).padStart(6)} s  ${sentence}`);
  const client = await connect({ brokers, clientId: 'failover-demo' });
  try {
    const admin = client.admin();
    await admin.topics.delete(topic, { ifExists: true });
    await admin.topics.create(topic, { partitions });
    const writer = new RecordWriter(client.producer(), print);
    const leaderOf = async () => (await admin.topics.get(topic)).partitions[0].leader;
    const controller = async () => (await admin.cluster.get()).controllerId;
    const inSync = async () =>
      (await admin.topics.get(topic)).partitions.every(({ inSync, replicas }) => inSync.length === replicas.length);
    print(`writing to ${partitions} partitions of topic ${topic}; the demo remembers each acknowledged record`);
    await delay(pauseMs);

    await failover({ what: 'partition 0', find: leaderOf, processes, print, writer });
    await until('all replicas are in sync again', inSync);
    print('all replicas are in sync again');
    await failover({ what: 'the quorum', find: controller, processes, print, writer });
    await delay(pauseMs);

    await writer.stop();
    writeFileSync(recordFile, writer.text());
    print(`stopped writing: ${counted(writer.size)} acknowledged, listed in ${recordFile}`);
    const verdict = await writer.compareWith(client.consumer({ topics: [topic], from: 'earliest', until: 'end' }));
    print(
      `read all records: ${verdict.misplaced} at a wrong offset, ${verdict.twice} duplicated, ${verdict.lost} lost`,
    );
    return verdict.misplaced + verdict.twice + verdict.lost === 0;
  } finally {
    await client.close({ timeoutMs: 5000 });
  }
}

async function failover({ what, find, processes: { nodeName, kill, restart }, print, writer }) {
  const before = await until(`${what} has a leader`, find);
  writer.resetLongestWait();
  await kill(before);
  print(`killed ${nodeName(before)}, the leader of ${what}`);
  const after = await until(`${what} has a new leader`, async () => {
    const leader = await find();
    return leader === before ? undefined : leader;
  });
  print(`${nodeName(after)} is the new leader of ${what}`);
  await delay(pauseMs);
  print(`the longest wait for an acknowledgement was ${(writer.longestWaitMs / 1000).toFixed(1)} s`);
  await restart(before);
  print(`restarted ${nodeName(before)}`);
}

/**
 * Retries `find` until it returns a result. Errors are ignored, because `find` may send a request to the killed node.
 */
async function until(condition, find) {
  const endMs = performance.now() + waitMsMax;
  for (;;) {
    const found = await find().catch(() => undefined);
    if (found !== undefined && found !== false) return found;
    if (performance.now() > endMs)
      throw new Error(`timed out after ${waitMsMax / 1000} s while waiting until ${condition}`);
    await delay(pollMs);
  }
}

/** Writes records, and stores the partition and offset of each acknowledged record. */
class RecordWriter {
  #producer;
  #acknowledged = new Map();
  #inFlight = new Set();
  #isStopped = false;
  #writing;
  longestWaitMs = 0;

  constructor(producer, print) {
    this.#producer = producer;
    this.#writing = this.#write(print);
  }

  get size() {
    return this.#acknowledged.size;
  }

  resetLongestWait() {
    this.longestWaitMs = 0;
  }

  async #write(print) {
    for (let next = 1; !this.#isStopped; next += recordsAtOnce) {
      for (let number = next; number < next + recordsAtOnce; number += 1) {
        const sentMs = performance.now();
        const sent = this.#producer
          .send(topic, { value: String(number), partition: number % partitions })
          .then(({ partition, offset }) => {
            this.#acknowledged.set(number, `${partition} ${offset}`);
            this.longestWaitMs = Math.max(this.longestWaitMs, performance.now() - sentMs);
          })
          .catch((problem) => print(`record ${number} was not acknowledged: ${problem.message}`))
          .finally(() => this.#inFlight.delete(sent));
        this.#inFlight.add(sent);
      }
      await delay(writeIntervalMs);
    }
  }

  async stop() {
    this.#isStopped = true;
    await this.#writing;
    await Promise.all(this.#inFlight);
  }

  text() {
    return [...this.#acknowledged].map(([number, place]) => `${number} ${place}\n`).join('');
  }

  async compareWith(consumer) {
    const found = new Set();
    const verdict = { misplaced: 0, twice: 0, lost: 0 };
    const last = new Map();
    for await (const { value, partition, offset } of consumer) {
      const number = Number(new TextDecoder().decode(value));
      const place = this.#acknowledged.get(number);
      if (found.has(number)) verdict.twice += 1;
      else if ((place !== undefined && place !== `${partition} ${offset}`) || number < (last.get(partition) ?? 0))
        verdict.misplaced += 1;
      found.add(number);
      last.set(partition, number);
    }
    for (const number of this.#acknowledged.keys()) if (!found.has(number)) verdict.lost += 1;
    return verdict;
  }
}

function counted(count) {
  return `${count.toLocaleString('en-US')} records`;
}
