/**
 * `make chaos`: constant writes to three voters, while random voters are killed or paused. A majority of the voters
 * always runs.
 *
 * The next fault starts when the voter runs again and follows a leader. After each fault a write must succeed within
 * `writableMsMax`.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { VoterId } from '../../src/base/ids.ts';
import type { Random } from '../../src/ports/random.ts';
import { checkAfterRestart, describeFinalCheck } from './final-check.ts';
import { onFreshQuorum, type LocalQuorum, type QuorumMember } from './local-quorum.ts';
import { PacedWrites } from './paced-writes.ts';
import { RetryingWriter } from './retrying-writer.ts';
import { Timeline } from './timeline.ts';

export const writableMsMax = 2000;
const outageMsMin = 100;
const outageMsMax = 1500;
const inFlightMax = 16;

export interface FaultWorkloadOptions {
  readonly random: Random;
  readonly durationMs: number;
  readonly faults: number;
  /** Pause of each record producer between two batches. */
  readonly producerPauseMs?: number;
  /** If a record is acknowledged later than this time after its start, the run fails. */
  readonly slowestMsMax?: number;
  readonly print: (line: string) => void;
}

interface WriteWorkloadOptions extends FaultWorkloadOptions {
  readonly writesMin: number;
}

/** Returns the problems that the run found. The result is empty if all checks passed. */
export function runFaultWorkload(options: WriteWorkloadOptions): Promise<readonly string[]> {
  return onFreshQuorum(options.print, (quorum) => runOn(quorum, options));
}

async function runOn(quorum: LocalQuorum, options: WriteWorkloadOptions): Promise<readonly string[]> {
  const { random, writesMin, durationMs, faults, print } = options;
  const timeline = new Timeline(print);
  const problems: string[] = [];
  const writer = new RetryingWriter(await quorum.clusterId(), () => quorum.members.map(({ calls }) => calls));
  const everyMs = Math.floor(durationMs / writesMin);
  const writes = new PacedWrites({ writer, everyMs, inFlightMax });
  const writableMs: number[] = [];
  for (let fault = 1; fault <= faults; fault += 1) {
    await delay(Math.max(0, (durationMs * (fault - 0.5)) / faults - timeline.nowMs));
    const tookMs = await oneFault({ fault, quorum, untilWritable: () => writes.untilWritable(), random, timeline });
    writableMs.push(tookMs);
    if (tookMs >= writableMsMax) problems.push(`no write succeeded for ${tookMs.toFixed(0)} ms after fault ${fault}`);
  }
  await delay(Math.max(0, durationMs - timeline.nowMs));
  while (writes.answeredCount < writesMin) await delay(everyMs);
  await writes.stop();
  const lastedMs = timeline.nowMs;
  timeline.print('all faults are over; kill -9 of all voters, and restart from disk');
  const audit = await checkAfterRestart({ quorum, writer, ledger: writes.ledger });
  problems.push(...audit.problems);
  writableMs.sort((left, right) => left - right);
  print('');
  print(
    `${writes.answeredCount} writes answered in ${(lastedMs / 1000).toFixed(1)} s, ${writes.retried} of them after a retry`,
  );
  print(`${faults} faults; writable again after ${describeTimes(writableMs)}`);
  for (const line of describeFinalCheck(audit)) print(line);
  print(timeline.describeMachine());
  return problems;
}

export interface OneFault {
  readonly fault: number;
  readonly quorum: LocalQuorum;
  /** Resolves when a write succeeds that started after this call, and returns the time until its response. */
  readonly untilWritable: () => Promise<number>;
  readonly random: Random;
  readonly timeline: Timeline;
}

/** Performs one fault, and returns the time until a write succeeded. */
export async function oneFault({ fault, quorum, untilWritable, random, timeline }: OneFault): Promise<number> {
  const [leader, term] = await leaderOf(quorum);
  const victim = quorum.anyMember(random);
  const isKill = random.integerBelow(2) === 0;
  const outageMs = outageMsMin + random.integerBelow(outageMsMax - outageMsMin);
  const { voterId } = victim.process;
  const role = voterId === leader ? 'leader' : 'follower';

  const writable = untilWritable();
  if (isKill) await victim.process.kill();
  else victim.process.pause();
  const atMs = timeline.nowMs;
  await delay(outageMs);
  if (isKill) victim.process.start();
  else victim.process.resume();
  const tookMs = await writable;
  await untilBack(quorum, victim);
  const backMs = timeline.nowMs - atMs;
  const [leaderAfter, termAfter] = await leaderOf(quorum);
  timeline.printAt(
    atMs,
    `fault ${String(fault).padStart(2)}: ${isKill ? 'kill -9' : 'SIGSTOP'} of voter ${voterId}, ${role.padEnd(8)} ` +
      `for ${String(outageMs).padStart(4)} ms; writable after ${tookMs.toFixed(0).padStart(4)} ms, ` +
      `back after ${backMs.toFixed(0).padStart(4)} ms; leader ${leader} of term ${term}` +
      (termAfter === term ? '' : ` -> ${leaderAfter} of term ${termAfter}`),
  );
  return tookMs;
}

async function leaderOf(quorum: LocalQuorum): Promise<readonly [leader: VoterId | undefined, term: number]> {
  const [first] = await quorum.waitForLeader();
  return [first?.leaderId, first?.term ?? 0];
}

async function untilBack(quorum: LocalQuorum, { process: victim }: QuorumMember): Promise<void> {
  await quorum.until(`voter ${victim.voterId} is back`, async () => (await quorum.describe(victim.voterId))?.leaderId);
}

export function describeTimes(sortedMs: readonly number[]): string {
  const at = (share: number): string => (sortedMs[Math.floor((sortedMs.length - 1) * share)] ?? Number.NaN).toFixed(0);
  return `${at(0)} ms minimum, ${at(0.5)} ms median, ${at(1)} ms maximum`;
}
