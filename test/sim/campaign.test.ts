/**
 * Tests of campaigns: each seed runs once, or twice in different processes, and the report includes all results.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { campaignText, hasPassed, unreached } from './campaign-report.ts';
import { runCampaign, type CampaignOptions, type ChunkRunner } from './campaign.ts';
import { findScenario } from './scenarios.ts';
import { runChunk, type ChunkReport, type SeedChunk } from './seed-range.ts';
import { readSimArguments } from './arguments.ts';
import { startWorker } from './worker-process.ts';

/** Returns results without running a seed. */
function fakeRunner(change: (report: ChunkReport) => Partial<ChunkReport> = () => ({})): ChunkRunner & {
  readonly asked: SeedChunk[];
} {
  const asked: SeedChunk[] = [];
  return {
    asked,
    run: async (chunk) => {
      asked.push(chunk);
      const hashes = Array.from({ length: chunk.below - chunk.from }, (_, at) => (chunk.from + at).toString(16));
      const report = { chunk, hashes, events: 10, virtualMs: 100, counters: [['crash', 1]], failures: [] } as const;
      return { ...report, ...change(report) };
    },
  };
}

const options = { scenario: 'register', from: 1, seeds: 105, twice: false, stopAtFirst: false } as const;
const seedsOf = (chunks: readonly SeedChunk[]): number[] =>
  chunks.flatMap(({ from, below }) => Array.from({ length: below - from }, (_, at) => from + at)).sort((a, b) => a - b);

const register = findScenario('register');
if (register === undefined) throw new Error('the register is a scenario');

test('every seed runs once, with any number of processes', async () => {
  for (const count of [1, 2, 3]) {
    const drivers = Array.from({ length: count }, () => fakeRunner());
    const result = await runCampaign({ ...options, runners: drivers });
    expect(seedsOf(drivers.flatMap(({ asked }) => asked))).toEqual(Array.from({ length: 105 }, (_, at) => at + 1));
    expect(result).toMatchObject({ seedsRun: 105, runs: 105, failures: [], unequal: [] });
    expect(result.reached.get('crash')).toBe(6);
  }
});

test('the hash of a campaign does not depend on the number of processes', async () => {
  const hashOf = async (drivers: CampaignOptions['runners']): Promise<string> =>
    (await runCampaign({ ...options, runners: drivers })).hash;
  expect(await hashOf([fakeRunner()])).toBe(await hashOf([fakeRunner(), fakeRunner(), fakeRunner()]));
  expect(await hashOf([fakeRunner()])).not.toBe(await hashOf([fakeRunner(() => ({ hashes: ['1'] }))]));
});

test('the second run of a seed is in another process, and differences are reported', async () => {
  const drivers = [fakeRunner(), fakeRunner()];
  const result = await runCampaign({ ...options, twice: true, runners: drivers });
  expect(result).toMatchObject({ seedsRun: 105, runs: 210, unequal: [] });
  const [one, other] = drivers.map(({ asked }) => asked.map(({ from }) => from));
  expect(new Set(one).size + new Set(other).size).toBeGreaterThan(10);

  let runs = 0;
  const forgetful = fakeRunner(({ hashes }) => {
    runs += 1;
    return runs === 4 ? { hashes: hashes.with(2, 'different') } : {};
  });
  const flawed = await runCampaign({ ...options, seeds: 60, twice: true, runners: [forgetful] });
  expect(flawed.unequal).toEqual([3]);
  expect(hasPassed(register, flawed)).toBe(false);
  expect(campaignText(register, flawed, 1)).toContain('not deterministic: seed 3');
});

test('a campaign with that option ends at its first failure', async () => {
  const failing = fakeRunner(({ chunk }) =>
    chunk.from > 30
      ? { failures: [{ seed: chunk.from, what: 'a promise', facts: {}, stack: undefined, lastLines: [] }] }
      : {},
  );
  const result = await runCampaign({ ...options, stopAtFirst: true, runners: [failing] });
  expect(result.failures).toHaveLength(1);
  expect(failing.asked).toHaveLength(3);
});

test('a coverage counter that stays at zero fails a long campaign', async () => {
  const result = await runCampaign({ ...options, runners: [fakeRunner()] });
  const scenario = { ...register, mustReach: ['crash', 'power cut'], mustReachWithinSeeds: 100 };
  expect(unreached(scenario, result)).toEqual(['power cut']);
  expect(hasPassed(scenario, result)).toBe(false);
  expect(hasPassed({ ...scenario, mustReachWithinSeeds: 200 }, result)).toBe(true);
  expect(campaignText(scenario, result, 1)).toContain('never reached, so this campaign proves little: power cut');
});

test('a failing seed is printed with its last events and the command to replay it', async () => {
  const canary = findScenario('canary');
  if (canary === undefined) throw new Error('the canary is a scenario');
  const drivers = [{ run: (chunk: SeedChunk) => runChunk(canary, chunk) }];
  const result = await runCampaign({ ...options, scenario: 'canary', seeds: 20, runners: drivers });
  expect(result.failures.length).toBeGreaterThan(5);
  const text = campaignText(canary, result, 1000);
  const seed = result.failures[0]?.seed;
  expect(text).toContain(`replay: make sim SCENARIO=canary SEED=${seed}`);
  expect(text).toContain('problem: every register behaves like a single copy');
  expect(text.split('\n').filter((line) => /^ +\d+\.\d{3} /.test(line))).toHaveLength(50);
});

test.each([
  [['--seeds', 'many'], 'whole number'],
  [['--workers', '0'], 'whole number'],
  [['--scenario', 'registre'], 'the scenarios are: '],
  [['--sedes', '3'], 'sedes'],
])('the arguments %j are rejected with a reason', (argv, reason) => {
  const read = readSimArguments(argv);
  expect(read.ok ? '' : read.problem).toContain(reason);
});

test('a seed that never ends is reported, and its process is stopped', async () => {
  const worker = startWorker(fileURLToPath(new URL('endless-worker.mjs', import.meta.url)), 5000);
  const outcome = runCampaign({ ...options, scenario: 'canary', seeds: 20, runners: [worker] });
  await expect(outcome).rejects.toThrow('a seed did not end within 5 s: make sim SCENARIO=canary SEED=2');
  worker.stop();
});

test('the program runs seeds in separate processes and fails when a seed fails', async () => {
  const run = (...argv: string[]): Promise<{ code: number; output: string }> =>
    new Promise((resolve) => {
      execFile(process.execPath, ['--import', 'tsx', 'test/sim/main.ts', ...argv], (error, stdout, stderr) =>
        resolve({ code: typeof error?.code === 'number' ? error.code : 0, output: stdout + stderr }),
      );
    });
  const good = await run('--seeds', '4', '--twice');
  expect(good.output).toMatch(/4 seeds, 4 of them run twice with 0 unequal traces, 0 failing/);
  expect(good.code).toBe(0);
  const bad = await run('--scenario', 'canary', '--seeds', '40', '--workers', '1', '--stop-at-first');
  expect(bad.output).toMatch(/needed \d+ seeds/);
  expect(bad.code).toBe(1);
});
