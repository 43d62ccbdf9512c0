/**
 * Checks which modules a command loads at its start, because the load time is most of the start time.
 *
 * The test checks the built files, because times on a busy machine are not reliable. `test/bench/boot.ts` measures the
 * start time.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { builtProgram } from './built-program.ts';
import { freePort } from './node-process.ts';

const folder = dirname(builtProgram());

/** Returns the chunks that a command loads at its start. Chunks of other commands are loaded later, in a `then`. */
function loadedBy(chunk: string): readonly string[] {
  const entry = readdirSync(folder).find((name) => name.startsWith(`${chunk}-`));
  const texts = new Map<string, string>();
  const waiting = ['command.js', entry ?? `there is no chunk ${chunk}`];
  for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) {
    if (texts.has(name)) continue;
    const text = readFileSync(join(folder, name), 'utf8');
    texts.set(name, text);
    waiting.push(...[...text.matchAll(/[\w$]=require\("\.\/([^"]+)"\)/g)].map(([, chunk = '']) => chunk));
  }
  return [...texts.values()];
}

const kilobytesOf = (texts: readonly string[]): number => texts.reduce((sum, text) => sum + text.length, 0) / 1000;

const containsClient = (text: string): boolean => text.includes('odradek.consumed');

test('a local command loads no network code, and few modules', () => {
  const texts = loadedBy('release');
  expect(kilobytesOf(texts)).toBeLessThan(130);
  expect(texts.join('\n')).not.toMatch(/=require\("(node:)?(net|tls|http|http2|dns|child_process|worker_threads)"\)/);
});

test('a node loads no code of the commands and the client', () => {
  for (const command of ['dev', 'server']) {
    const texts = loadedBy(command);
    expect(kilobytesOf(texts)).toBeGreaterThan(1000);
    expect(kilobytesOf(texts)).toBeLessThan(3050);
    expect(texts.some(containsClient)).toBe(false);
  }
  expect(loadedBy('remote-commands').some(containsClient)).toBe(true);
});

/** Prints the names of the chunks whose compiled code the next process would reject. */
const printRejected = `
  const { readdirSync, readFileSync } = require('node:fs');
  const { Script } = require('node:vm');
  const [folder, compiled] = process.argv.slice(1);
  const isRejected = (name) => {
    const source = readFileSync(folder + '/' + name, 'latin1');
    const cachedData = readFileSync(compiled + '/' + name).subarray(4);
    return new Script(source, { filename: folder + '/' + name, cachedData }).cachedDataRejected;
  };
  console.log(JSON.stringify(readdirSync(compiled).filter(isRejected)));
`;

test('a node stores its compiled code, and the next start uses it', async () => {
  const copy = mkdtempSync(`${folder}-`);
  try {
    cpSync(folder, copy, { recursive: true });
    const compiled = join(copy, 'compiled');
    rmSync(compiled, { recursive: true, force: true });
    const words = [join(copy, 'main.js'), 'dev', '--ephemeral', '--port', String(await freePort())];
    const node = spawn(process.execPath, words, { stdio: 'ignore' });
    const ended = once(node, 'exit');
    await vi.waitFor(() => expect(readdirSync(compiled)).toHaveLength(1), { timeout: 20_000 });
    // The node writes all compiled code at its end.
    node.kill();
    await ended;
    const [name = ''] = readdirSync(compiled);
    const result = spawnSync(process.execPath, ['-e', printRejected, copy, join(compiled, name)], { encoding: 'utf8' });
    expect(result).toMatchObject({ stdout: '[]\n', stderr: '' });
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
});

test('a command stores its compiled code for the next run, with any arguments', () => {
  const copy = mkdtempSync(`${folder}-`);
  try {
    cpSync(folder, copy, { recursive: true });
    rmSync(join(copy, 'compiled'), { recursive: true, force: true });
    spawnSync(process.execPath, [join(copy, 'main.js'), 'errors', 'dev']);
    expect(readdirSync(join(copy, 'compiled'))).toEqual([expect.stringMatching(/-command$/)]);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
});
