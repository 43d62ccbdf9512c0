/**
 * Copies of the project in which bugs are planted. A copy consists of hard links, except for the changed file.
 */
import { spawn } from 'node:child_process';
import { cpSync, linkSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { plant, type Mutant } from './mutant.ts';

export const repositoryRoot = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const copiesRoot = join(repositoryRoot, 'build/mutants');
const copiedFolders = ['src', 'test', 'proto'];
const copiedFiles = ['package.json', 'tsconfig.json', 'vitest.config.ts'];

/**
 * Creates the copy with the bug, and returns the folder. The function throws an error if the bug does not match the
 * source.
 */
export function copyProjectWith(mutant: Mutant): string {
  const folder = join(copiesRoot, mutant.id);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  for (const name of copiedFolders) linkTree(join(repositoryRoot, name), join(folder, name));
  for (const name of copiedFiles) cpSync(join(repositoryRoot, name), join(folder, name));
  symlinkSync(join(repositoryRoot, 'node_modules'), join(folder, 'node_modules'));

  const planted = plant(mutant, readFileSync(join(folder, mutant.file), 'utf8'));
  if ('problem' in planted) throw new Error(planted.problem);
  // The copy removes the file first, because a write to the hard link would change the original source.
  rmSync(join(folder, mutant.file));
  writeFileSync(join(folder, mutant.file), planted.text);
  return folder;
}

export function removeCopy(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
}

function linkTree(from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    if (entry.isDirectory()) linkTree(join(from, entry.name), join(to, entry.name));
    else if (entry.isFile()) linkSync(join(from, entry.name), join(to, entry.name));
  }
}

export interface RunOutcome {
  readonly exitCode: number;
  readonly output: string;
  readonly timedOut: boolean;
}

/** Runs a program in the copy, with limits for time and output. */
export function runIn(folder: string, argv: readonly string[], timeoutMs: number): Promise<RunOutcome> {
  const outputBytesMax = 4 * 1024 * 1024;
  return new Promise((resolve) => {
    const child = spawn(process.execPath, argv, {
      cwd: folder,
      env: { ...process.env, NO_COLOR: '1' },
      detached: true,
    });
    let output = '';
    let timedOut = false;
    const keep = (chunk: Buffer): void => {
      if (output.length < outputBytesMax) output += chunk.toString('utf8');
    };
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    // Stops the whole process group, because a test runner has workers.
    const end = (): void => {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    };
    const timer = setTimeout(() => {
      timedOut = true;
      end();
    }, timeoutMs);
    process.once('exit', end);
    child.on('close', (code) => {
      process.off('exit', end);
      clearTimeout(timer);
      resolve({ exitCode: code ?? 1, output, timedOut });
    });
  });
}
