/**
 * `make chaos KIND=clocks`: records on three nodes with wrong clocks that change during the run. The run does not
 * change the system clock (`skewed-clock.mjs`).
 *
 * Clocks decide only the age of records, never leaders, commits or duplicates. The offsets stay within one hour,
 * because a record timestamp may be at most one hour ahead of the broker's clock.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { OneFault, FaultWorkloadOptions } from './fault-workload.ts';
import { runRecordsDuring } from './record-workload.ts';

const minuteMs = 60_000;
const aheadMs: readonly number[] = [20 * minuteMs, -59 * minuteMs, 50 * minuteMs];
/** A changed clock has an effect at the next timer. */
const seenMs = 1_000;

export function runWrongClocks(options: FaultWorkloadOptions): Promise<readonly string[]> {
  const clock = new URL('skewed-clock.mjs', import.meta.url).href;
  const flagsOf = (number: number): readonly string[] => [`--import=${clock}?ms=${aheadMs[number % aheadMs.length]}`];
  return runRecordsDuring(setOne, options, { roles: 'quorum,broker', flagsOf });
}

async function setOne(
  { fault, quorum, untilWritable, random, timeline }: OneFault,
  problems: string[],
): Promise<number> {
  const { process: victim } = quorum.anyMember(random);
  const [before] = await quorum.waitForLeader();
  const atMs = timeline.nowMs;
  victim.setClock();
  await delay(seenMs);
  const tookMs = await untilWritable();
  const [after] = await quorum.waitForLeader();
  if (after?.term !== before?.term) problems.push(`an election after the clock of node ${victim.voterId} was set`);
  const times = `all partitions accepted records within ${tookMs.toFixed(0)} ms`;
  timeline.printAt(
    atMs,
    `fault ${String(fault).padStart(2)}: the clock of node ${victim.voterId} was changed; ${times}`,
  );
  return tookMs;
}
