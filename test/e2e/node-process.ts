/**
 * Starts processes of the built command: commands that end, and nodes that run until the test stops them. Tests call
 * `stopAll` at their end, which stops every process that this module has started.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import * as net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clientNetwork } from '../../src/adapters/client-network.ts';
import type { Channel } from '../../src/ports/stream.ts';
import { healthRequestCodec } from '../../src/wire/api/grpc-services.ts';
import { cpuSecondsOf } from '../speed/process-usage.ts';
import { builtProgram, root } from './built-program.ts';

const startMsMax = 60_000;

export interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

export class ProcessFixture {
  readonly #program = builtProgram();
  readonly #children = new Set<ChildProcess>();
  readonly #folders: string[] = [];

  get program(): string {
    return this.#program;
  }

  folder(): string {
    const folder = mkdtempSync(join(tmpdir(), 'odradek-e2e-'));
    this.#folders.push(folder);
    return folder;
  }

  /** Runs the command with these arguments until it ends. `input` is the standard input of the command. */
  async run(
    words: readonly string[],
    environment: Readonly<Record<string, string>> = {},
    input?: string,
  ): Promise<CommandResult> {
    const child = this.#spawn(words, environment);
    const output = collect(child);
    child.stdin?.end(input);
    await once(child, 'close');
    return { exitCode: child.exitCode ?? -1, ...output() };
  }

  /** Starts a node on free ports of this machine, and resolves when the node serves requests. */
  async serve(
    dataFolder: string,
    settings: readonly string[] = [],
    environment: Readonly<Record<string, string>> = {},
  ): Promise<ServingNode> {
    const own = ['api.listen=127.0.0.1:0', 'peer.listen=127.0.0.1:0', 'log.format=json'];
    const words = ['server', '--data', dataFolder, ...[...own, ...settings].flatMap((each) => ['--set', each])];
    const child = this.#spawn(words, environment);
    const node = new ServingNode(child);
    await node.waitForOutput('"the node serves"', startMsMax);
    return node;
  }

  /** Starts `odradek dev`, and resolves when its output matches the pattern. */
  async dev(
    words: readonly string[],
    environment: Readonly<Record<string, string>> = {},
    until = 'In another terminal',
  ): Promise<ServingProcess> {
    const cluster = new ServingProcess(this.#spawn(['dev', ...words], environment));
    await cluster.waitForOutput(until, startMsMax);
    return cluster;
  }

  /** Opens a health watch, which stays open until the test closes it. */
  watchHealth(api: string): HealthWatch {
    return new HealthWatch(api);
  }

  async stopAll(): Promise<void> {
    for (const child of this.#children) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const closed = once(child, 'close');
      child.kill('SIGKILL');
      await closed;
    }
    for (const folder of this.#folders) rmSync(folder, { recursive: true, force: true });
  }

  #spawn(words: readonly string[], environment: Readonly<Record<string, string>>): ChildProcess {
    const { PATH: path = '', HOME: home = '' } = process.env;
    const child = spawn(process.execPath, [this.#program, ...words], {
      env: { PATH: path, HOME: home, ...environment },
      stdio: 'pipe',
    });
    this.#children.add(child);
    return child;
  }
}

export class ServingProcess {
  readonly child: ChildProcess;
  readonly #output: () => { stdout: string; stderr: string };

  constructor(child: ChildProcess) {
    this.child = child;
    this.#output = collect(child);
  }

  get stdout(): string {
    return this.#output().stdout;
  }

  async waitForOutput(words: string, msMax: number): Promise<void> {
    const untilMs = Date.now() + msMax;
    while (!this.stdout.includes(words)) {
      if (this.child.exitCode !== null) throw new Error(`the process ended: ${JSON.stringify(this.#output())}`);
      if (Date.now() > untilMs) throw new Error(`waited in vain for ${words}: ${JSON.stringify(this.#output())}`);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  /** Returns the exit code, or the name of the signal that ended the process. */
  async end(signal: 'SIGTERM' | 'SIGINT' | 'SIGKILL'): Promise<number | string> {
    const closed = once(this.child, 'close');
    this.child.kill(signal);
    await closed;
    return this.child.exitCode ?? this.child.signalCode ?? 'nothing';
  }
}

export class ServingNode extends ServingProcess {
  /** Returns all events that the node has logged. */
  get events(): Record<string, unknown>[] {
    // The text after the last line feed can be an incomplete line.
    const lines = this.stdout.split('\n').slice(0, -1);
    return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  /** The API endpoint of the node as host:port. */
  get api(): string {
    return this.#fromStartLog('api');
  }

  /** The HTTP endpoint as host:port. */
  get http(): string {
    return this.#fromStartLog('http');
  }

  /** The endpoint for Kafka clients as host:port. */
  get kafka(): string {
    return this.#fromStartLog('kafka');
  }

  /**
   * The processor time is read from the system, because a request to the node would cause work. The system counts
   * hundredths of a second in user and kernel mode.
   */
  get cpuSeconds(): number {
    return cpuSecondsOf(this.child.pid ?? 0);
  }

  /** Requests a page of the HTTP port of the node. */
  async page(path: string): Promise<{ readonly status: number; readonly text: string }> {
    const response = await fetch(`http://${this.http}${path}`);
    return { status: response.status, text: await response.text() };
  }

  /** Returns the value of a metric. The name contains the labels, as on the page /metrics. */
  async metric(name: string): Promise<number> {
    const { text } = await this.page('/metrics');
    const line = text.split('\n').find((each) => each.startsWith(`${name} `));
    return Number(line?.slice(name.length));
  }

  #fromStartLog(fact: string): string {
    return String(this.events.find(({ msg }) => msg === 'the node serves')?.[fact]);
  }
}

export class HealthWatch {
  readonly #channel: Channel;
  #isOpen = false;

  constructor(api: string) {
    this.#channel = clientNetwork().channel(api);
    const stream = this.#channel.open(
      'grpc.health.v1.Health/Watch',
      { deadlineMs: undefined, headers: {} },
      {
        onMessage: (message) => {
          this.#isOpen = true;
          stream.release(message.length);
        },
        onCredit() {},
        onEnd() {},
        onClose() {},
      },
    );
    stream.send([healthRequestCodec.encode({ service: '' })]);
  }

  async untilOpen(): Promise<void> {
    while (!this.#isOpen) await new Promise((resolve) => setTimeout(resolve, 5));
  }

  close(): void {
    this.#channel.close();
  }
}

/** Runs any program in the folder of this repository until it ends. */
export async function runProgram(
  program: string,
  words: readonly string[],
  environment: Readonly<Record<string, string>>,
): Promise<CommandResult> {
  const env = { ...process.env, ...environment };
  const child = spawn(program, words, { cwd: root, env, stdio: ['ignore', 'pipe', 'pipe'] });
  const output = collect(child);
  await once(child, 'close');
  return { exitCode: child.exitCode ?? -1, ...output() };
}

function collect(child: ChildProcess): () => { stdout: string; stderr: string } {
  const output = { stdout: '', stderr: '' };
  child.stdout?.on('data', (chunk: Buffer) => (output.stdout += chunk.toString()));
  child.stderr?.on('data', (chunk: Buffer) => (output.stderr += chunk.toString()));
  return () => output;
}

/** Returns a port that is probably free. */
export function freePort(): Promise<number> {
  return freeFirstPort([0]);
}

/** The first port of a quorum as cluster/local.mjs lays it out: so many API ports in a row, and the peer, HTTP and Kafka ports above. */
export function freeQuorumPort(voters = 3): Promise<number> {
  const numbers = Array.from({ length: voters }, (_, at) => at);
  return freeFirstPort([0, 100, 200, 300].flatMap((step) => numbers.map((number) => number + step)));
}

/**
 * The ports are below the range for outgoing connections, because the system could assign a port of that range before
 * its use.
 */
const portsFrom = 10_000;
const portsBelow = 32_000;
/** Each test worker has its own port range. Tests that run at the same time therefore cannot use the same port. */
const portsPerWorker = 1000;
const attemptsMax = 100;

async function freeFirstPort(offsets: readonly number[]): Promise<number> {
  const range = Number(process.env['VITEST_POOL_ID'] ?? 0) % ((portsBelow - portsFrom) / portsPerWorker);
  const rangeFrom = portsFrom + range * portsPerWorker;
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    const first = rangeFrom + Math.floor(Math.random() * (portsPerWorker - Math.max(...offsets)));
    const areFree = await Promise.all(offsets.map((offset) => isFree(first + offset)));
    if (areFree.every(Boolean)) return first;
  }
  throw new Error(`no ports are free between ${rangeFrom} and ${rangeFrom + portsPerWorker}`);
}

async function isFree(port: number): Promise<boolean> {
  const server = net.createServer();
  try {
    server.listen(port, '127.0.0.1');
    await once(server, 'listening');
  } catch {
    return false;
  }
  server.close();
  await once(server, 'close');
  return true;
}
