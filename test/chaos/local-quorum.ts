/**
 * A quorum of real processes on free ports, with its data in a temporary folder.
 *
 * `end` or an exit handler stops the processes, unless this program is killed with kill -9. A failed run keeps its
 * data.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../src/base/assert.ts';
import { voterId, type ClusterId, type VoterId } from '../../src/base/ids.ts';
import type { Random } from '../../src/ports/random.ts';
import type { GetQuorumResponse } from '../../src/wire/api/quorum.ts';
import { readAdmin } from '../adapters/certificates.ts';
import { builtProgram } from '../e2e/built-program.ts';
import { freeQuorumPort } from '../e2e/node-process.ts';
import type { NetworkHost } from './network-hosts.ts';
import { mountDisk, unmountDisk } from './linux-namespace.ts';
import { VoterCalls } from './voter-calls.ts';
import { VoterProcess, type VoterAddresses } from './voter-process.ts';

const startMsMax = 30_000;
const lookMs = 20;
const firstBroker = 10;
/** Difference between the port for Kafka clients and the API port of a node. */
const kafkaPortOffset = 300;
const numbersMax = 30;
const lookDeadlineMs = 500;

const signals = ['SIGINT', 'SIGTERM'] as const;
const exitOnSignal = (): void => process.exit(130);

export interface QuorumMember {
  readonly process: VoterProcess;
  readonly calls: VoterCalls;
}

export interface QuorumOptions {
  /** Value of the setting node.roles for each voter. */
  readonly roles?: string;
  /** Number of nodes that are brokers, but not voters. */
  readonly separateBrokers?: number;
  /** Additional settings of each node, as name=value. */
  readonly settings?: readonly string[];
  /** If true, all nodes accept Kafka clients. All nodes must then be brokers. */
  readonly kafka?: boolean;
  /** If true, the nodes use TLS. `securityFolder` contains the certificates. */
  readonly isSecure?: boolean;
  /** Program of all nodes. The default is the current build. */
  readonly program?: string;
  /** Host of the node with that number. By default, all nodes run directly on this machine. */
  readonly hostOf?: (number: number) => NetworkHost;
  /** Additional arguments of Node.js for each node. */
  readonly flagsOf?: (number: number) => readonly string[];
  /**
   * Size of a separate file system for the data of each node. The file system ends with the process. The option needs
   * `enterNamespace('mount')`.
   */
  readonly diskMegabytes?: number;
}

export class LocalQuorum {
  readonly folder = mkdtempSync(join(tmpdir(), 'odradek-chaos-'));
  /** Folder of node 1, which also contains the certificate of an administrator. */
  readonly securityFolder = join(this.folder, 'security');
  readonly #program: string;
  readonly #members: QuorumMember[] = [];
  readonly #onExit = (): void => this.#members.forEach(({ process: each }) => each.killNow());

  readonly #options: QuorumOptions;
  /** Allocates all ports together, because separate allocations could give the same port to two nodes. */
  readonly #firstPort = freeQuorumPort(numbersMax);

  private constructor(options: QuorumOptions) {
    this.#options = options;
    this.#program = options.program ?? builtProgram();
    process.on('exit', this.#onExit);
    for (const signal of signals) process.once(signal, exitOnSignal);
  }

  /** Resolves when the quorum exists and all voters know the leader. */
  static async start(voterCount: number, options: QuorumOptions = {}): Promise<LocalQuorum> {
    const { roles = 'quorum', separateBrokers = 0 } = options;
    const quorum = new LocalQuorum(options);
    const addresses = await Promise.all(Array.from({ length: voterCount }, (_, at) => quorum.#freeAddresses(at + 1)));
    if (options.isSecure === true) quorum.createCertificates(voterCount);
    for (const each of addresses) quorum.#add(each, addresses, roles);
    for (let number = 1; number <= separateBrokers; number += 1)
      quorum.#add(await quorum.#freeAddresses(firstBroker + number), addresses, 'broker');
    for (const { process: each } of quorum.#members) each.start();
    await quorum.waitForLeader();
    return quorum;
  }

  /** Also renews the certificates of all nodes except node 1. */
  createCertificates(voterCount: number): void {
    const hosts = new Array<string>(voterCount).fill('127.0.0.1');
    if (!existsSync(this.securityFolder)) this.runSecurity('init', ...hosts);
    for (let id = 2; id <= voterCount; id += 1) this.runSecurity('node', String(id));
  }

  /** Runs `odradek security` in the folder of a node. */
  runSecurity(...words: readonly string[]): void {
    const folder = words.includes('--folder') ? [] : ['--folder', this.securityFolder];
    execFileSync(process.execPath, [this.#program, 'security', ...words, ...folder]);
  }

  securityFolderOf(voter: VoterId): string {
    return Number(voter) === 1 ? this.securityFolder : join(this.securityFolder, `node-${voter}`);
  }

  get members(): readonly QuorumMember[] {
    return this.#members;
  }

  get brokers(): readonly QuorumMember[] {
    return this.#members.filter(({ process: each }) => each.isBroker);
  }

  /** The addresses for Kafka clients, if the quorum was started with `kafka`. */
  get kafkaEndpoints(): readonly string[] {
    return this.#members.map(({ process: each }) => kafkaEndpointOf(each.addresses));
  }

  member(voter: VoterId): QuorumMember {
    const member = this.#members.find(({ process: each }) => each.voterId === voter);
    assert(member !== undefined, 'the voter is one of this quorum', { voter });
    return member;
  }

  /** Starts a node that follows the quorum without a vote. Resolves when the node has found the cluster. */
  async join(): Promise<QuorumMember> {
    const addresses = await this.#freeAddresses(this.#members.length + 1);
    const known = this.#members.map(({ process: each }) => each.addresses);
    const member = this.#add(addresses, [...known, addresses], 'quorum');
    member.process.start();
    await this.until(`voter ${addresses.voterId} finds its cluster`, async () =>
      member.process.directoryId === undefined ? undefined : true,
    );
    return member;
  }

  /** Starts another node that is only a broker. */
  async joinBroker(): Promise<QuorumMember> {
    const voters = this.#members.filter(({ process: each }) => !each.isBroker);
    const addresses = await this.#freeAddresses(firstBroker + this.brokers.length + 1);
    const member = this.#add(
      addresses,
      (voters.length > 0 ? voters : this.#members).map(({ process: each }) => each.addresses),
      'broker',
    );
    member.process.start();
    return member;
  }

  /** Ends a node that left the cluster. */
  async drop(member: QuorumMember): Promise<void> {
    await member.process.kill();
    member.calls.close();
    this.#members.splice(this.#members.indexOf(member), 1);
  }

  /** Returns the quorum from the view of one voter, or undefined if the voter does not respond. */
  async describe(voter: VoterId): Promise<GetQuorumResponse | undefined> {
    const { process: each, calls } = this.member(voter);
    if (!each.isUp) return undefined;
    const reply = await calls.getQuorum(lookDeadlineMs);
    return reply.ok ? reply.value : undefined;
  }

  async describeAll(): Promise<readonly (GetQuorumResponse | undefined)[]> {
    return Promise.all(this.#members.map(({ process: each }) => this.describe(each.voterId)));
  }

  /** Chooses the voter for the next fault. */
  anyMember(random: Random): QuorumMember {
    const member = this.members[random.integerBelow(this.members.length)];
    if (member === undefined) throw new Error('a quorum has members');
    return member;
  }

  /**
   * Resolves when all running voters know the same leader in the same term. A node that is not a voter does not count.
   */
  waitForLeader(): Promise<readonly GetQuorumResponse[]> {
    return this.until('all voters know one leader', async () => {
      const running = this.#members.filter(({ process: each }) => each.isRunning);
      const seen = await Promise.all(running.map(({ process: each }) => this.describe(each.voterId)));
      const answers = seen.filter((reply) => reply !== undefined);
      const replies = answers.filter((reply) => reply.voters.some(({ voterId: listed }) => listed === reply.voterId));
      const agree = replies.every(
        ({ leaderId, term }) => leaderId !== undefined && leaderId === replies[0]?.leaderId && term === replies[0].term,
      );
      return answers.length === seen.length && replies.length > 0 && agree ? replies : undefined;
    });
  }

  /** Resolves when all running voters have applied the same entries, at least up to `index`. */
  waitForEqualLogs(index: number): Promise<readonly GetQuorumResponse[]> {
    return this.until(`all voters have applied up to ${index} or beyond, and equally far`, async () => {
      const replies = await this.waitForLeader();
      const isEqual = replies.every(({ commitIndex }) => commitIndex === replies[0]?.commitIndex);
      return isEqual && (replies[0]?.commitIndex ?? 0) >= index ? replies : undefined;
    });
  }

  async clusterId(): Promise<ClusterId> {
    const [first] = await this.waitForLeader();
    assert(first?.clusterId !== undefined, 'a quorum with a leader has a cluster id');
    return first.clusterId;
  }

  /** Repeats a check until it succeeds or the time is over. */
  async until<Value>(what: string, ask: () => Promise<Value | undefined>): Promise<Value> {
    const untilMs = performance.now() + startMsMax;
    for (;;) {
      const value = await ask();
      if (value !== undefined) return value;
      if (performance.now() > untilMs)
        throw new Error(`waited ${startMsMax} ms without success until ${what}\n${this.#logs()}`);
      await delay(lookMs);
    }
  }

  /** Ends all processes. Deletes the data if `keepData` is false. */
  async end({ keepData }: { readonly keepData: boolean }): Promise<void> {
    await Promise.all(this.#members.map(({ process: each }) => each.kill()));
    for (const { calls } of this.#members) calls.close();
    process.off('exit', this.#onExit);
    for (const signal of signals) process.off(signal, exitOnSignal);
    // A file system in memory always ends with its process.
    if (this.#options.diskMegabytes !== undefined)
      for (const { process: each } of this.#members) unmountDisk(each.dataFolder);
    if (!keepData) rmSync(this.folder, { recursive: true, force: true });
  }

  #add(addresses: VoterAddresses, listed: readonly VoterAddresses[], roles: string): QuorumMember {
    const { settings: common = [], kafka = false, isSecure = false, hostOf, flagsOf, diskMegabytes } = this.#options;
    const settings = [
      ...common,
      ...(kafka ? [`kafka.listen=${kafkaEndpointOf(addresses)}`] : []),
      ...(isSecure ? [`security.path=${this.securityFolderOf(addresses.voterId)}`] : []),
    ];
    const [host, flags] = [hostOf?.(addresses.voterId), flagsOf?.(addresses.voterId) ?? []];
    const own = { program: this.#program, rootFolder: this.folder, settings, roles, host, flags };
    const calls = new VoterCalls(addresses, isSecure ? readAdmin(this.securityFolder) : undefined);
    const member = { process: new VoterProcess({ ...addresses, ...own, listed }), calls };
    if (diskMegabytes !== undefined) mountDisk(member.process.dataFolder, diskMegabytes);
    this.#members.push(member);
    return member;
  }

  async #freeAddresses(number: number): Promise<VoterAddresses> {
    const api = (await this.#firstPort) + number;
    const peer = api + 100;
    const address = this.#options.hostOf?.(number).address ?? '127.0.0.1';
    return { voterId: voterId(number), api: `${address}:${api}`, peer: `${address}:${peer}` };
  }

  #logs(): string {
    return this.#members
      .map(({ process: each }) => `voter ${each.voterId}, last lines of its log:\n${each.lastLogLines(8)}`)
      .join('\n');
  }
}

function kafkaEndpointOf({ api }: VoterAddresses): string {
  const [host, port] = api.split(':');
  return `${host}:${Number(port) + kafkaPortOffset}`;
}

/**
 * Runs `body` with a new quorum and always ends the quorum. If a check failed, the function keeps the data of the
 * quorum.
 */
export async function onFreshQuorum(
  print: (line: string) => void,
  body: (quorum: LocalQuorum) => Promise<readonly string[]>,
  options: QuorumOptions = {},
): Promise<readonly string[]> {
  const quorum = await LocalQuorum.start(3, options);
  let keepData = true;
  try {
    const problems = await body(quorum);
    keepData = problems.length > 0;
    return problems;
  } finally {
    await quorum.end({ keepData });
    if (keepData) print(`data and logs are kept in ${quorum.folder}`);
  }
}
