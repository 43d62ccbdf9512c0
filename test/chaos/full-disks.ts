/**
 * `make chaos KIND=full`: records on three nodes with small file systems. Another process fills one file system after
 * the other completely, and then deletes its files. During the fault, the other nodes must accept records. After the
 * fault, the node must return to the in-sync set. The run restarts a node that has stopped. The run needs Linux and
 * root.
 */
import { closeSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { OneFault, FaultWorkloadOptions } from './fault-workload.ts';
import { runRecordsDuring } from './record-workload.ts';

const diskMegabytes = 256;
/** After this time, the node has released its disk reserve, and the test also fills the released space. */
const filledMs = 1_500;
const fullMs = 4_000;
const lookMs = 100;
/** A smaller file leaves less free space at the end. */
const pieceBytes = 4096;

export function runFullDisks(options: FaultWorkloadOptions): Promise<readonly string[]> {
  return runRecordsDuring(fillOne, options, { roles: 'quorum,broker', diskMegabytes });
}

async function fillOne({ fault, quorum, untilWritable, random, timeline }: OneFault): Promise<number> {
  const { process: victim } = quorum.anyMember(random);
  const other = join(victim.dataFolder, 'other-process');
  const atMs = timeline.nowMs;
  await keepFull(other, filledMs);
  const writable = untilWritable();
  await keepFull(other, fullMs);
  const tookMs = await writable;
  rmSync(other);
  const hasEnded = !victim.isRunning;
  if (hasEnded) victim.start();
  const times = `${hasEnded ? 'it stopped and was restarted; ' : ''}all partitions accepted records within ${tookMs.toFixed(0)} ms`;
  timeline.printAt(atMs, `fault ${String(fault).padStart(2)}: the disk of node ${victim.voterId} was full; ${times}`);
  return tookMs;
}

async function keepFull(path: string, forMs: number): Promise<void> {
  for (let leftMs = forMs; leftMs > 0; leftMs -= lookMs) {
    fill(path);
    await delay(lookMs);
  }
}

function fill(path: string): void {
  const file = openSync(path, 'a');
  const pieces = [new Uint8Array(1024 * 1024), new Uint8Array(pieceBytes)];
  for (const piece of pieces) {
    try {
      while (writeSync(file, piece) === piece.length);
    } catch (problem) {
      if (!(problem instanceof Error && 'code' in problem && problem.code === 'ENOSPC')) throw problem;
    }
  }
  closeSync(file);
}
