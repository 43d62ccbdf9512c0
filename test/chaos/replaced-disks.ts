/**
 * `make chaos KIND=replace`: deletes the data folder of one broker after the other, during writes, and starts the broker
 * again. While the broker copies its replicas, another broker is killed. Without a command, all partitions must have
 * three in-sync replicas again, and no acknowledged record may be missing.
 *
 * A second topic contains most of the data. Its records are large, so that a history of them is not necessary.
 */
import { rm } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../src/base/assert.ts';
import type { OdradekClient } from '../../src/client/client.ts';
import { connect } from '../../src/index.ts';
import type { OneFault, FaultWorkloadOptions } from './fault-workload.ts';
import { RecordPartitions } from './record-partitions.ts';
import { runRecordsDuring } from './record-workload.ts';

const brokersCount = 3;
const partitionCount = 6;
const valueBytes = 64 * 1024;
const recordsInFlightMax = 64;
const lookMs = 100;
const followed = 'became a follower of a partition';
const outageMs = 1_000;
/** Replicas are copied at 32 MiB/s or less. */
const copyMsPerMebibyte = 500;
const copyMsMin = 120_000;

export function runReplacedDisks(mebibytes: number, options: FaultWorkloadOptions): Promise<readonly string[]> {
  let data: LargeTopic | undefined;
  const injectFault = async (fault: OneFault, problems: string[]): Promise<number> => {
    data ??= await LargeTopic.write(fault, mebibytes);
    const tookMs = await replaceOne(fault, data, { problems, killsAnother: true });
    problems.push(...(await data.check()));
    return tookMs;
  };
  return runRecordsDuring(injectFault, options, { roles: 'quorum', separateBrokers: brokersCount });
}

export async function replaceOne(
  { fault, quorum, untilWritable, timeline }: OneFault,
  data: LargeTopic,
  { problems, killsAnother }: { readonly problems: string[]; readonly killsAnother: boolean },
): Promise<number> {
  const [victim, other] = [0, 1].map((next) => quorum.brokers[(fault - 1 + next) % brokersCount]?.process);
  assert(victim !== undefined && other !== undefined, 'there are three brokers');
  const writable = untilWritable();
  const atMs = timeline.nowMs;
  const followedBefore = victim.countLogLines(followed);
  await victim.kill();
  // A synchronous deletion of many gigabytes would block the writers of this program.
  await rm(victim.dataFolder, { recursive: true });
  victim.start();
  const tookMs = await writable;
  timeline.printAt(atMs, `deleted the data of broker ${victim.voterId}; writable after ${tookMs.toFixed(0)} ms`);
  await quorum.until('the controller places the replicas again', async () => {
    await delay(lookMs);
    return victim.countLogLines(followed) > followedBefore || undefined;
  });
  if (killsAnother) {
    const killedMs = timeline.nowMs;
    await other.kill();
    await delay(outageMs);
    other.start();
    const againMs = await untilWritable();
    timeline.printAt(
      killedMs,
      `killed broker ${other.voterId} meanwhile; writable ${againMs.toFixed(0)} ms after its start`,
    );
  }
  const isWhole = await data.untilInSync();
  timeline.print(`all replicas in sync again after ${((timeline.nowMs - atMs) / 1000).toFixed(0)} s`);
  if (!isWhole) problems.push(`not all replicas were in sync again after fault ${fault}`);
  return tookMs;
}

/** A topic with large records, whose contents follow from their numbers. */
export class LargeTopic {
  readonly #client: OdradekClient;
  readonly #places: RecordPartitions;
  readonly #count: number;

  private constructor(client: OdradekClient, places: RecordPartitions, count: number) {
    this.#client = client;
    this.#places = places;
    this.#count = count;
  }

  static async write({ quorum, timeline }: OneFault, mebibytes: number): Promise<LargeTopic> {
    const endpoints = quorum.brokers.map(({ process: each }) => each.addresses.api);
    const places = new RecordPartitions(endpoints, largeTopic);
    const create = async (): Promise<true | undefined> =>
      (await places.createTopic(partitionCount, brokersCount)) || undefined;
    await quorum.until('a topic for large records', create);
    const client = await connect({ brokers: endpoints, clientId: 'large-records' });
    const count = Math.ceil((mebibytes * 1024 ** 2) / valueBytes);
    const producer = client.producer();
    let next = 0;
    const writeSome = async (): Promise<void> => {
      for (let number = next; number < count; number = next) {
        next += 1;
        await producer.send(largeTopic, { value: valueOf(number), partition: number % partitionCount });
      }
    };
    await Promise.all(Array.from({ length: recordsInFlightMax }, writeSome));
    timeline.print(`wrote ${count} large records, ${mebibytes} MiB on each broker`);
    return new LargeTopic(client, places, count);
  }

  /** Returns false if the replicas were not in sync in time. */
  async untilInSync(): Promise<boolean> {
    const mebibytes = (this.#count * valueBytes) / 1024 ** 2;
    const endMs = performance.now() + copyMsMin + mebibytes * copyMsPerMebibyte;
    while (performance.now() < endMs) {
      const isSeen = await this.#places.refresh();
      if (isSeen && this.#places.partitions.every(({ inSync }) => inSync === brokersCount)) return true;
      await delay(lookMs);
    }
    return false;
  }

  /** Reads all records, and returns the missing, repeated and changed ones as problems. */
  async check(): Promise<readonly string[]> {
    const seen = new Uint8Array(this.#count);
    const problems: string[] = [];
    let left = this.#count;
    const consumer = this.#client.consumer({ topics: [largeTopic] });
    const timer = setTimeout(() => void consumer.close(), copyMsMin + this.#count * lookMs);
    for await (const { value } of consumer) {
      const number = value === null ? -1 : new DataView(value.buffer, value.byteOffset).getUint32(0);
      if (value === null || !valueOf(number).equals(value)) problems.push(`large record ${number} has changed`);
      else if (seen[number] === 1) problems.push(`large record ${number} was written twice`);
      else left -= 1;
      seen[number] = 1;
      if (left === 0) break;
    }
    clearTimeout(timer);
    await consumer.close();
    if (left > 0) problems.push(`${left} of ${this.#count} acknowledged large records are missing`);
    return problems;
  }
}

const largeTopic = 'large';
const noise = Buffer.alloc(2 * valueBytes);
for (let at = 0, state = 1; at < noise.length; at += 1) {
  state = (state * 48_271) % 2_147_483_647;
  noise[at] = state;
}

function valueOf(number: number): Buffer {
  const value = Buffer.from(noise.subarray(number % valueBytes, (number % valueBytes) + valueBytes));
  value.writeUInt32BE(number);
  return value;
}
