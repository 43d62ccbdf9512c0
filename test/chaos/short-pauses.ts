/**
 * `make chaos KIND=calm`: voters at full write load are repeatedly paused for 250 ms, which is less than the shortest
 * election timeout. The term must not change.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Random } from '../../src/ports/random.ts';
import { checkAfterRestart, describeFinalCheck } from './final-check.ts';
import { onFreshQuorum, type LocalQuorum } from './local-quorum.ts';
import { PacedWrites } from './paced-writes.ts';
import { RetryingWriter } from './retrying-writer.ts';
import { Timeline } from './timeline.ts';

const pauseMs = 250;
/** The run ignores a longer pause, which a busy machine can cause. */
const pauseMsMax = 290;
const pauseEveryMs = 2500;
const reportEveryMs = 30_000;
const inFlightMax = 64;

export interface ShortPausesOptions {
  readonly random: Random;
  readonly durationMs: number;
  readonly print: (line: string) => void;
}

/** Returns the problems that the run found. The result is empty if there was no unnecessary election. */
export function runShortPauses(options: ShortPausesOptions): Promise<readonly string[]> {
  return onFreshQuorum(options.print, (quorum) => runOn(quorum, options));
}

async function runOn(
  quorum: LocalQuorum,
  { random, durationMs, print }: ShortPausesOptions,
): Promise<readonly string[]> {
  const timeline = new Timeline(print);
  const problems: string[] = [];
  const writer = new RetryingWriter(await quorum.clusterId(), () => quorum.members.map(({ calls }) => calls));
  const writes = new PacedWrites({ writer, everyMs: 0, inFlightMax });
  const [before] = await quorum.waitForLeader();
  let term = before?.term ?? 0;
  timeline.print(`voter ${before?.leaderId} leads term ${term}`);
  let nextReportMs = timeline.nowMs + reportEveryMs;
  let pauses = 0;
  let longerPauses = 0;
  while (timeline.nowMs < durationMs) {
    const lastedMs = await pauseOne(quorum, random);
    pauses += 1;
    if (lastedMs > pauseMsMax) longerPauses += 1;
    await delay(pauseEveryMs - pauseMs);
    const [now] = await quorum.waitForLeader();
    if (now !== undefined && now.term !== term) {
      const problem = `an election: term ${term} -> ${now.term}, voter ${now.leaderId} leads; the last pause lasted ${lastedMs.toFixed(0)} ms`;
      timeline.print(problem);
      problems.push(problem);
      term = now.term;
    }
    if (timeline.nowMs < nextReportMs) continue;
    nextReportMs += reportEveryMs;
    timeline.print(`${writes.answeredCount} writes, ${pauses} pauses, term ${term}`);
  }
  await writes.stop();
  const perSecond = writes.answeredCount / (timeline.nowMs / 1000);
  const audit = await checkAfterRestart({ quorum, writer, ledger: writes.ledger });
  problems.push(...audit.problems);
  print('');
  print(
    `${writes.answeredCount} writes, ${perSecond.toFixed(0)} a second; the slowest took ${writes.longestMs.toFixed(0)} ms`,
  );
  print(`${pauses} pauses of ${pauseMs} ms; ${longerPauses} of them lasted longer than ${pauseMsMax} ms`);
  for (const line of describeFinalCheck(audit)) print(line);
  print(timeline.describeMachine());
  return problems;
}

/** Returns the measured duration of the pause. */
async function pauseOne(quorum: LocalQuorum, random: Random): Promise<number> {
  const victim = quorum.anyMember(random);
  const fromMs = performance.now();
  victim.process.pause();
  await delay(pauseMs);
  victim.process.resume();
  return performance.now() - fromMs;
}
