/**
 * Prints a failing seed in short form: the reduced run of `shrink-seed.ts`, and its trace without messages between
 * machines.
 */
import { runSeed } from '../../src/simulation/run-seed.ts';
import type { Scenario } from '../../src/simulation/scenario.ts';
import { shrinkSeed, type ShrinkLimits, type ShrunkSeed } from './shrink-seed.ts';

const linesMax = 60;
/** Maximum number of equal events that the report contains for one machine. */
const sameMax = 3;
const life = / (start|exit|crash|power-cut|pause|resume|disk|store)\b/;
const talk = /^ *[\d.]+ \S+ +(open |over |accept |message on |debug:|plan:)/;

export async function describeFailedSeed(scenario: Scenario, seed: number, limits: ShrinkLimits): Promise<string> {
  const whole = await runSeed(scenario, seed);
  if (whole.problem === undefined) return `seed ${seed} does not fail\n`;
  const shrunk = await shrinkSeed(scenario, whole, limits);
  const lines: string[] = [];
  const counts = new Map<string, number>();
  const print = (line: string): void => {
    if (talk.test(line)) return;
    const same = line.replaceAll(/(?<!\w)\d+(\.\d+)?/g, '');
    const count = (counts.get(same) ?? 0) + 1;
    counts.set(same, count);
    if (count <= sameMax || !life.test(line)) lines.push(line);
  };
  await runSeed(scenario, seed, { cuts: shrunk.cuts, observe: print });
  const more = [...counts].filter(([same, count]) => count > sameMax && life.test(same));
  const left = lines.length - linesMax;
  return [
    '',
    `seed ${seed} shrunk in ${shrunk.runs} runs: ${summaryOf(shrunk)}`,
    ...(left > 0 ? [`  … ${left} lines before`] : []),
    ...lines.slice(-linesMax),
    ...more.map(([same, count]) => `  … ${count - sameMax} more of:${same.replaceAll(/ +/g, ' ')}`),
    `facts: ${JSON.stringify(shrunk.least.problem?.facts)}`,
    '',
  ].join('\n');
}

function summaryOf({ whole, least, cuts }: ShrunkSeed): string {
  const parts = [
    `${whole.machines.length - cuts.machines.size} of ${whole.machines.length} machines`,
    `${least.faults.length} of ${whole.faults.length} faults`,
    `${least.steps - countUpTo(cuts.steps, least.steps)} of ${whole.steps} steps`,
    `${Math.round(least.virtualMs)} of ${Math.round(whole.virtualMs)} ms`,
  ];
  return parts.join(', ');
}

function countUpTo(steps: ReadonlySet<number>, last: number): number {
  return [...steps].filter((step) => step <= last).length;
}
