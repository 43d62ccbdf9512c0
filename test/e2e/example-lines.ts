/**
 * The examples in guides, and how tests run them. If `grpcurl` is not installed, its examples run with `buf curl`, which
 * also uses server reflection and is one of the development tools. `npx odradek` runs the command that this test run has
 * built.
 * Tests change only the endpoints.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostAndPort } from '../../src/base/endpoint.ts';
import { runCommandLine } from '../../src/cli/command-line.ts';
import { RecordedTerminal } from '../cli/recorded-terminal.ts';
import { root } from './built-program.ts';
import type { CommandResult } from './node-process.ts';

/** The endpoint in all examples. */
export const writtenEndpoint = '127.0.0.1:7081';

const writtenHttp = '127.0.0.1:7281';

function httpOf(endpoint: string): string {
  const { host, port } = hostAndPort(endpoint);
  return `${host}:${port + 200}`;
}

export interface ExampleCommand {
  readonly program: string;
  readonly words: readonly string[];
}

const hasGrpcurl = spawnSync('grpcurl', ['-version']).status === 0;

/**
 * Returns the lines of all code blocks with this language, with `npx odradek` for `odradek`. In the operations guide,
 * `bash` examples start and stop nodes.
 */
export function exampleLines(readme: string, language: 'sh' | 'bash' = 'sh'): readonly string[] {
  const blocks = readFileSync(join(root, readme), 'utf8').split(/^```/m);
  const lines = blocks.flatMap((block) => (block.startsWith(`${language}\n`) ? block.trim().split('\n').slice(1) : []));
  return lines.map((line) => line.replaceAll(/(^|\| )odradek /g, '$1npx odradek '));
}

export function isAsking(line: string): boolean {
  return /^(grp)?curl /.test(line) || /^npx odradek (?!server|config |version)/.test(line) || isPiped(line);
}

function isPiped(line: string): boolean {
  return line.includes(' | npx odradek ');
}

/** Returns the command that runs an example with the node at `endpoint`. `builtCommand` is the path of main.js. */
export function askingCommand(line: string, endpoint: string, builtCommand: string): ExampleCommand {
  if (isPiped(line)) {
    const command = `'${process.execPath}' '${builtCommand}' -b ${endpoint}`;
    return { program: 'bash', words: ['-o', 'pipefail', '-c', line.replaceAll('npx odradek', command)] };
  }
  const [first = '', ...words] = wordsOf(line.replaceAll(writtenEndpoint, endpoint));
  if (first === 'curl')
    return { program: 'curl', words: words.map((word) => word.replace(writtenHttp, httpOf(endpoint))) };
  if (first === 'grpcurl') return hasGrpcurl ? { program: 'grpcurl', words } : bufCurl(words);
  return { program: process.execPath, words: [builtCommand, '-b', endpoint, ...words.slice(1)] };
}

/** Runs an example in this process, with `odradek rpc` for `grpcurl`. Returns undefined if the example needs a pipe or has no end. */
export function runHere(line: string, endpoint: string): Promise<CommandResult> | undefined {
  if (isPiped(line) || /\/Watch\w+$/.test(line)) return undefined;
  const written = wordsOf(line);
  if (written[0] === 'curl') return undefined;
  if (written[0] !== 'grpcurl') return runWords(['-b', endpoint, ...written.slice(2)]);
  const method = written.at(-1) ?? '';
  if (!method.includes('/') || !method.startsWith('odradek.')) return undefined;
  const dataAt = written.indexOf('-d');
  const data = dataAt < 0 ? '{}' : (written[dataAt + 1] ?? '{}');
  return runWords(['-b', endpoint, 'rpc', method, '--data', data]);
}

async function runWords(words: readonly string[]): Promise<CommandResult> {
  const terminal = new RecordedTerminal();
  const exitCode = await runCommandLine(words, terminal);
  return { exitCode, stdout: terminal.stdout, stderr: terminal.stderr };
}

/** Splits a line at spaces, except inside single quotes. */
export function wordsOf(line: string): string[] {
  return Array.from(line.matchAll(/'([^']*)'|(\S+)/g), ([, quoted, plain]) => quoted ?? plain ?? '');
}

function bufCurl(grpcurlWords: readonly string[]): ExampleCommand {
  const words = grpcurlWords.filter((word) => word !== '-plaintext');
  const dataAt = words.indexOf('-d');
  const data = dataAt < 0 ? '{}' : (words[dataAt + 1] ?? '{}');
  const [host = '', verb = ''] = dataAt < 0 ? words : words.toSpliced(dataAt, 2);
  const asGrpc = ['curl', '--http2-prior-knowledge', '--protocol', 'grpc'];
  const program = join(root, 'node_modules/.bin/buf');
  if (verb === 'list') return { program, words: [...asGrpc, '--list-services', `http://${host}`] };
  if (verb === 'describe') return { program, words: [...asGrpc, '--list-methods', `http://${host}`] };
  return { program, words: [...asGrpc, '-d', data, `http://${host}/${verb}`] };
}

export interface RunExample {
  readonly environment: Readonly<Record<string, string>>;
  /** Stops the command after it has printed a text that matches this pattern. */
  readonly untilPrinted?: RegExp;
}

export async function runExample(
  { program, words }: ExampleCommand,
  { environment, untilPrinted }: RunExample,
): Promise<CommandResult> {
  // The command runs in its own process group, because a tool can start other processes.
  const child = spawn(program, words, {
    cwd: root,
    env: environment,
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: untilPrinted !== undefined,
  });
  const output = { stdout: '', stderr: '' };
  const end = { isEnough: false };
  child.stdout.on('data', (chunk: Buffer) => {
    output.stdout += chunk.toString();
    // A second signal would throw ESRCH if the process group has already ended.
    if (end.isEnough) return;
    end.isEnough = untilPrinted?.test(output.stdout) === true;
    if (end.isEnough && child.pid !== undefined) process.kill(-child.pid, 'SIGTERM');
  });
  child.stderr.on('data', (chunk: Buffer) => (output.stderr += chunk.toString()));
  await once(child, 'close');
  return { exitCode: end.isEnough ? 0 : (child.exitCode ?? -1), ...output };
}
