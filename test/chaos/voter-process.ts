/**
 * A node process that can be killed, paused and started again with the same ports and data.
 *
 * The process writes its output to a file beside its data, for the examination of failed runs. `local-quorum.ts` stops
 * the process at the end.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../src/base/assert.ts';
import { parseDirectoryId, type DirectoryId, type VoterId } from '../../src/base/ids.ts';
import type { NetworkHost } from './network-hosts.ts';

export interface VoterAddresses {
  readonly voterId: VoterId;
  readonly api: string;
  readonly peer: string;
}

export interface VoterProcessOptions extends VoterAddresses {
  readonly program: string;
  readonly rootFolder: string;
  readonly settings: readonly string[];
  readonly roles: string;
  /**
   * The first voters of the quorum. For a node that joins later, the list contains the node and the voters of the
   * existing quorum.
   */
  readonly listed: readonly VoterAddresses[];
  /** Host of the process. By default, the process runs on this machine. */
  readonly host?: NetworkHost | undefined;
  /** Arguments of Node.js for the process. */
  readonly flags: readonly string[];
}

export class VoterProcess {
  readonly #options: VoterProcessOptions;
  #child: ChildProcess | undefined;
  #isPaused = false;
  #program: string;
  /** Settings that the next start adds, as name=value. */
  moreSettings: readonly string[] = [];

  constructor(options: VoterProcessOptions) {
    this.#options = options;
    this.#program = options.program;
  }

  get voterId(): VoterId {
    return this.#options.voterId;
  }

  get addresses(): VoterAddresses {
    const { voterId, api, peer } = this.#options;
    return { voterId, api, peer };
  }

  get dataFolder(): string {
    return join(this.#options.rootFolder, String(this.voterId));
  }

  get isBroker(): boolean {
    return this.#options.roles.includes('broker');
  }

  get pid(): number {
    const { pid } = this.#mustRun();
    assert(pid !== undefined, 'a running process has an id', { voter: this.voterId });
    return pid;
  }

  get isRunning(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** True if the process runs and is not paused. */
  get isUp(): boolean {
    return this.isRunning && !this.#isPaused;
  }

  /** Starts the given program, or the previous program again. */
  start(program = this.#program): void {
    assert(!this.isRunning, 'a voter is started only when it does not run', { voter: this.voterId });
    this.#program = program;
    const { settings: more, roles, listed, voterId, api, peer, host, flags } = this.#options;
    const settings = [
      `node.id=${voterId}`,
      `node.roles=${roles}`,
      `api.listen=${api}`,
      `peer.listen=${peer}`,
      `quorum.voters=${listed.map((each) => `${each.voterId}@${each.peer}`).join(',')}`,
      'log.format=json',
      // Clients write to topics during their deletion, so the cluster must not create them again.
      // Earlier builds do not have the cluster config, but this node setting.
      'topics.create_on_first_use=false',
      ...(host === undefined ? [] : ['security.allow_insecure_network=true']),
      ...more,
      ...this.moreSettings,
    ].flatMap((setting) => ['--set', setting]);
    const log = openSync(this.#logFile, 'a');
    const { PATH: path = '', HOME: home = '' } = process.env;
    const words = [...flags, program, 'server', '--data', this.dataFolder, ...settings];
    const [command = '', ...rest] = host?.commandOf([process.execPath, ...words]) ?? [process.execPath, ...words];
    this.#child = spawn(command, rest, { env: { PATH: path, HOME: home }, stdio: ['ignore', log, log] });
    closeSync(log);
    this.#isPaused = false;
  }

  /** Stops the node normally: the node transfers its leaderships and exits. */
  async stop(): Promise<void> {
    const child = this.#mustRun();
    const exited = once(child, 'exit');
    child.kill('SIGTERM');
    const [code] = (await exited) as [number | null];
    assert(code === 0, 'a node that is stopped normally exits without an error', { voter: this.voterId, code });
  }

  /** Stops the process with kill -9. Resolves when the operating system has removed the process. */
  async kill(): Promise<void> {
    if (!this.isRunning) return;
    const exited = once(this.#mustRun(), 'exit');
    this.killNow();
    await exited;
  }

  /** Kills the process without waiting, for the exit handler of the supervisor. */
  killNow(): void {
    if (this.isRunning) this.#mustRun().kill('SIGKILL');
  }

  pause(): void {
    this.#mustRun().kill('SIGSTOP');
    this.#isPaused = true;
  }

  resume(): void {
    this.#mustRun().kill('SIGCONT');
    this.#isPaused = false;
  }

  /** Reverses the clock offset of a process that was started with skewed-clock.mjs. */
  setClock(): void {
    this.#mustRun().kill('SIGUSR2');
  }

  /** The directory id of the node's storage. The directory id is undefined before the node belongs to a cluster. */
  get directoryId(): DirectoryId | undefined {
    const [, written = ''] = /"directory":"([0-9a-f]{32})"/.exec(this.#log()) ?? [];
    const directory = parseDirectoryId(written);
    return directory.ok ? directory.value : undefined;
  }

  /** Returns the number of log lines with this text. With `counts`, only matching lines count. */
  countLogLines(sentence: string, counts: (line: string) => boolean = () => true): number {
    const quoted = JSON.stringify(sentence);
    const lines = this.#log().split('\n');
    return lines.filter((line) => line.includes(quoted) && counts(line)).length;
  }

  lastLogLines(count: number): string {
    return this.#log().trimEnd().split('\n').slice(-count).join('\n');
  }

  #log(): string {
    return existsSync(this.#logFile) ? readFileSync(this.#logFile, 'utf8') : '';
  }

  get #logFile(): string {
    return join(this.#options.rootFolder, `voter-${this.voterId}.log`);
  }

  #mustRun(): ChildProcess {
    assert(this.#child !== undefined && this.isRunning, 'only a running voter receives a signal', {
      voter: this.voterId,
    });
    return this.#child;
  }
}
