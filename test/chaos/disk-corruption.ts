/**
 * `make chaos KIND=rot`: flips bits in the logs of one broker after the other, while producers and consumers run. The
 * broker must detect the damage and repair its log from the other replicas before the next fault. At the end, the run
 * reads and checks all records, and compares the logs byte by byte. In every second fault, the run stops the broker and
 * also flips bits of its checkpoints and indexes.
 */
import { closeSync, openSync, readdirSync, readSync, statSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../src/base/assert.ts';
import type { Random } from '../../src/ports/random.ts';
import type { OneFault, FaultWorkloadOptions } from './fault-workload.ts';
import { runRecordsDuring } from './record-workload.ts';

const noticedMsMax = 30_000;
const lookMs = 100;
const bitsMax = 4;
const repairedMessage = 'repaired a damaged part of a log with data from another replica';

export function runDiskCorruption(options: FaultWorkloadOptions): Promise<readonly string[]> {
  const settings = ['broker.scrub_rate=64MiB', 'broker.scrub_interval=1s'];
  return runRecordsDuring(rotOnce, options, { roles: 'quorum,broker', settings });
}

async function rotOnce(
  { fault, quorum, untilWritable, random, timeline }: OneFault,
  problems: string[],
): Promise<number> {
  const victim = quorum.brokers[random.integerBelow(quorum.brokers.length)]?.process;
  assert(victim !== undefined, 'there are brokers');
  const before = victim.countLogLines(repairedMessage);
  const writable = untilWritable();
  const atMs = timeline.nowMs;
  const bits = 1 + random.integerBelow(bitsMax);
  const folder = join(quorum.folder, String(victim.voterId), 'broker/partitions');
  const isDown = fault % 2 === 0;
  if (isDown) await victim.kill();
  // Without the pause, the broker could delete files before the check.
  else victim.pause();
  const file = flipBits(folder, { of: (name) => name.endsWith('.log'), bits, random });
  if (isDown) {
    flipBits(folder, { of: (name) => name.startsWith(dirname(file)) && !name.endsWith('.log'), bits: 1, random });
    victim.start();
  } else victim.resume();
  const tookMs = await writable;
  while (victim.countLogLines(repairedMessage) === before && timeline.nowMs - atMs < noticedMsMax) await delay(lookMs);
  const repairedMs = timeline.nowMs - atMs;
  if (repairedMs >= noticedMsMax) problems.push(`flipped bits in ${file} were not repaired within ${noticedMsMax} ms`);
  timeline.printAt(
    atMs,
    `fault ${String(fault).padStart(2)}: ${bits} bits of broker ${victim.voterId}${isDown ? ', which was stopped,' : ''} flipped in ${file}; ` +
      `repaired after ${repairedMs.toFixed(0)} ms, writable after ${tookMs.toFixed(0)} ms`,
  );
  return tookMs;
}

interface Flip {
  readonly of: (name: string) => boolean;
  readonly bits: number;
  readonly random: Random;
}

/** Flips bits in the older half of one file, because new records may not be in the file yet. */
function flipBits(folder: string, { of, bits, random }: Flip): string {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(of);
  const filled = files.filter((name) => statSync(join(folder, name)).isFile() && statSync(join(folder, name)).size > 0);
  const file = filled[random.integerBelow(filled.length)];
  assert(file !== undefined, 'a broker under load has such files');
  const handle = openSync(join(folder, file), 'r+');
  const size = statSync(join(folder, file)).size;
  for (let bit = 0; bit < bits; bit += 1) {
    const position = random.integerBelow(Math.ceil(size / 2));
    const byte = new Uint8Array(1);
    readSync(handle, byte, 0, 1, position);
    writeSync(handle, Uint8Array.of((byte[0] ?? 0) ^ (1 << random.integerBelow(8))), 0, 1, position);
  }
  closeSync(handle);
  return file;
}
