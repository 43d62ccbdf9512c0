/**
 * `make chaos KIND=quiet`: producers and consumers at full load on three brokers and three voters, while random brokers
 * are paused for half a second. These pauses must not cause a fenced broker, an election, or a new partition leader.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../src/base/assert.ts';
import type { OneFault, FaultWorkloadOptions } from './fault-workload.ts';
import type { LocalQuorum } from './local-quorum.ts';
import { runRecordsDuring } from './record-workload.ts';

const pauseMs = 500;

/**
 * Log messages that show unwanted events. The messages appear at the start of the cluster, and must not appear again.
 */
const signs = [
  'fenced a broker',
  'requests votes',
  'became leader of the quorum',
  'became the leader of a partition',
] as const;
/** Ignores the first leaders of new topics, which the cluster elects during the run. */
const isAnother = (line: string): boolean => !line.includes('"leaderEpoch":0,');

export function runRecordPauses(options: FaultWorkloadOptions): Promise<readonly string[]> {
  let before: readonly number[] | undefined;
  const pauseOne = async (fault: OneFault, problems: string[]): Promise<number> => {
    const { quorum, random, timeline } = fault;
    before ??= signsOf(quorum);
    const victim = quorum.brokers[random.integerBelow(quorum.brokers.length)]?.process;
    assert(victim !== undefined, 'there are brokers');
    const writable = fault.untilWritable();
    victim.pause();
    const atMs = timeline.nowMs;
    await delay(pauseMs);
    victim.resume();
    const lastedMs = timeline.nowMs - atMs;
    const tookMs = await writable;
    const now = signsOf(quorum);
    for (const [at, sign] of signs.entries()) {
      const more = (now[at] ?? 0) - (before[at] ?? 0);
      if (more > 0)
        problems.push(
          `"${sign}" ${more} times after broker ${victim.voterId} was paused for ${lastedMs.toFixed(0)} ms`,
        );
    }
    before = now;
    if (fault.fault % 10 === 0)
      timeline.print(`${fault.fault} pauses; the last, of broker ${victim.voterId}, lasted ${lastedMs.toFixed(0)} ms`);
    return tookMs;
  };
  return runRecordsDuring(pauseOne, options, { roles: 'quorum', separateBrokers: 3 });
}

function signsOf(quorum: LocalQuorum): readonly number[] {
  return signs.map((sign) =>
    quorum.members.reduce((sum, { process: each }) => sum + each.countLogLines(sign, isAnother), 0),
  );
}
