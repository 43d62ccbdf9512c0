import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { root } from '../e2e/built-program.ts';
import { quickGate, wholeGate } from './gate-parts.ts';
import { runPart } from './run-part.ts';

const folder = mkdtempSync(join(tmpdir(), 'odradek-gate-'));
afterAll(() => rmSync(folder, { recursive: true }));
const part = { name: 'a part', tested: 'nothing', resultLine: /make (?:gate|there).*/, minutes: 1 };

test('a gate part passes or fails with its command, and is reported with the requested line', async () => {
  const good = await runPart({ ...part, make: ['help'] }, join(folder, 'good'));
  expect(good).toMatchObject({ isGood: true, command: 'make help' });
  expect(good.resultLine).toContain('make gate');
  const bad = await runPart({ ...part, make: ['there-is-no-such-target'] }, join(folder, 'bad'));
  expect(bad).toMatchObject({ isGood: false, resultLine: 'no result line' });
});

test('a killed gate leaves no process behind', async () => {
  const started = join(folder, 'started');
  const make = [`--eval=long:; @sleep 1000 & echo $$! > ${started}; wait`, 'long'];
  const words = [JSON.stringify({ ...part, resultLine: undefined, make }), JSON.stringify(join(folder, 'long'))];
  const program = `import { runPart } from './test/gate/run-part.ts'; await runPart(${words.join(', ')});`;
  const gate = spawn(process.execPath, ['--import', 'tsx', '--input-type=module', '--eval', program], { cwd: root });
  await until(() => existsSync(started) && readFileSync(started, 'utf8') !== '');
  const sleeper = Number(readFileSync(started, 'utf8'));
  expect(isRunning(sleeper)).toBe(true);
  gate.kill('SIGKILL');
  await until(() => !isRunning(sleeper));
});

test('the parts of a gate have unique names, so that results are stored for each', () => {
  for (const gate of [quickGate, wholeGate]) expect(new Set(gate.map(({ name }) => name)).size).toBe(gate.length);
});

/** The time limit is shorter than the timeout of the test. */
async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await new Promise((resolve) => setTimeout(resolve, 20));
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
