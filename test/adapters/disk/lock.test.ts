/**
 * Tests the lock of a folder between real processes.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { promises as fs } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NodeDisk } from '../../../src/adapters/disk/disk.ts';
import { expectProblem } from '../../conformance/disk-harness.ts';

const program = fileURLToPath(new URL('hold-lock.mjs', import.meta.url));
let folder = '';
let children: ChildProcess[] = [];

beforeEach(async () => {
  folder = await fs.mkdtemp(join(tmpdir(), 'odradek-lock-'));
});

afterEach(async () => {
  for (const child of children) child.kill('SIGKILL');
  children = [];
  await fs.rm(folder, { recursive: true });
});

/** Starts another process that tries to lock the folder, and resolves to its output. */
async function locker(path: string): Promise<{ child: ChildProcess; output: string }> {
  const child = spawn(process.execPath, ['--import', 'tsx', program, path], { stdio: ['pipe', 'pipe', 'inherit'] });
  children.push(child);
  const ended = once(child, 'exit').then(() => [Buffer.from('ended')]);
  const [line] = (await Promise.race([once(child.stdout, 'data'), ended])) as [Buffer];
  return { child, output: line.toString().trim() };
}

async function end(child: ChildProcess): Promise<void> {
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}

test('a folder held by another process is locked until that process is killed, without any cleanup', async () => {
  const disk = new NodeDisk(folder);
  const { child, output } = await locker(folder);
  expect(output).toBe('held');
  await expectProblem('locked', disk.lockFolder(''));
  await end(child);
  const giveBack = await disk.lockFolder('');
  expect((await locker(folder)).output).toBe('locked');
  await giveBack();
  expect(await fs.readdir(folder)).toEqual([]);
});

test('a suspended process still holds the lock of its folder', async () => {
  const { child } = await locker(folder);
  child.kill('SIGSTOP');
  await expectProblem('locked', new NodeDisk(folder).lockFolder(''));
});

test('a folder with a long path can be locked', async () => {
  const deep = join(...Array.from({ length: 10 }, () => 'a-rather-long-name-of-a-folder'));
  const disk = new NodeDisk(folder);
  await disk.makeFolder(deep);
  const giveBack = await disk.lockFolder(deep);
  await expectProblem('locked', disk.lockFolder(deep));
  await giveBack();
});
