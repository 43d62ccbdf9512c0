/**
 * `make kafka-clients`: tests clients and tools of Kafka with the examples of this folder. README.md describes the options.
 *
 * Each client creates a topic, and writes records with each compression and in transactions. Then a consumer group of each client reads the
 * topics of all clients, while its members change. The commands of README.md check their own output.
 */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Kafka, logLevel, type Admin } from 'kafkajs';
import { root } from '../e2e/built-program.ts';
import { startKafka } from '../peers/kafka-peer.ts';
import {
  clients,
  examplesFolder,
  installClient,
  installKafkaTools,
  requireFlink,
  requireKafka,
  MissingProgramError,
  type Client,
} from './install.ts';

const run = promisify(execFile);
const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'];
/** Every `produce` writes this number of records. */
const recordsPerCall = 100;
const partitionCount = 4;
const commandMsMax = 180_000;
const stepMsMax = 90_000;
const pollMs = 100;
const errorLengthMax = 3000;
/** Address of Apache Kafka in README.md. */
const otherAddress = 'localhost:9192';
const runId = Date.now().toString(36);

const { ONLY: only = '', BROKERS: givenBrokers = '', SERVER: server = 'odradek', NODES: nodes = '1' } = process.env;
const isWanted = (name: string): boolean => only === '' || only.split(',').includes(name);

interface Cluster {
  readonly brokers: string;
  /** Addresses of the gRPC API of Odradek. */
  readonly grpcBrokers?: string;
  readonly stop: () => Promise<unknown>;
}

async function startApacheKafka(replicas: 1 | 3): Promise<Cluster> {
  const started = await startKafka(await requireKafka(), replicas, 'fast');
  return { brokers: started.endpoints.join(','), stop: () => started.end() };
}

/** Starts the cluster as a user does, and reads its addresses from the welcome text. */
async function startOdradek(): Promise<Cluster> {
  const program = join(root, 'dist/bin/main.js');
  const words = [program, 'dev', '--ephemeral', '--brokers', nodes];
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  process.once('exit', () => child.kill());
  let grpcBrokers = '';
  for await (const line of createInterface(child.stdout)) {
    const [, grpc] = / is ready at (.*)$/.exec(line) ?? [];
    const [, kafka] = /^Kafka clients connect to (.*)\.$/.exec(line) ?? [];
    if (grpc !== undefined) grpcBrokers = grpc.replaceAll(' ', '');
    if (kafka !== undefined) return { brokers: kafka.replaceAll(' ', ''), grpcBrokers, stop: () => stop(child) };
  }
  throw new Error('odradek dev ended before it was ready');
}

async function stop(child: ChildProcess): Promise<void> {
  const exited = child.exitCode === null && child.signalCode === null ? once(child, 'exit') : undefined;
  child.kill('SIGTERM');
  await exited;
}

interface InstalledClient extends Client {
  readonly command: readonly string[];
  readonly brokers: string;
  readonly topic: string;
}

/** A record that an example has printed. */
interface PrintedRecord {
  /** Topic, partition and offset. */
  readonly position: string;
  /** The topic, and the compression or `committed`. */
  readonly source: string;
}

const consumers = new Set<ChildProcess>();
process.once('exit', () => consumers.forEach((child) => child.kill('SIGKILL')));

/** One `consume` process. */
class GroupMember {
  readonly records: PrintedRecord[] = [];
  readonly #child: ChildProcess;
  #errors = '';
  #isStopping = false;

  constructor(client: InstalledClient, topics: readonly string[]) {
    const { command, brokers, topic, consumeArguments = [] } = client;
    const [program = '', ...words] = command;
    const child = spawn(program, [...words, brokers, 'consume', topics.join(','), topic, ...consumeArguments]);
    child.stderr.on('data', (text) => (this.#errors = `${this.#errors}${text}`.slice(-errorLengthMax)));
    createInterface(child.stdout).on('line', (line) => this.records.push(parseRecord(line)));
    consumers.add(child);
    this.#child = child;
  }

  check(): void {
    if (this.#child.exitCode !== null && !this.#isStopping) throw new Error(`a consumer has ended: ${this.#errors}`);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    const timeout = delay(stepMsMax, 'timeout', { ref: false });
    if ((await Promise.race([stop(this.#child), timeout])) !== 'timeout') return;
    this.#child.kill('SIGKILL');
    throw new Error('a consumer does not end after SIGTERM');
  }
}

/** Checks that key, value and header belong together. */
function parseRecord(line: string): PrintedRecord {
  const fields = /^((\S+)\t\d+\t\d+)\tkey-(\d+)\t\S+ (\S+) (\d+)\tlabel=(\S+)$/.exec(line);
  const [, position = '', topic = '', key, label, number, header] = fields ?? [];
  if (fields === null || key !== number || label !== header) throw new Error(`a consumer printed: ${line}`);
  if (label === 'aborted') throw new Error(`a consumer printed a record of an aborted transaction: ${line}`);
  return { position, source: `${topic} ${label}` };
}

/** Tests the clients on one cluster. */
class ClientTest {
  /** The keys are the sources of the records. */
  readonly #written = new Map<string, number>();
  readonly #topics: string[] = [];
  readonly #brokers: string;

  constructor(brokers: string) {
    this.#brokers = brokers;
  }

  async write(client: InstalledClient): Promise<void> {
    // kcat cannot create topics.
    const creator = client.file === 'kcat.sh' ? undefined : client;
    await (creator === undefined ? this.#createTopic(client.topic) : this.#call(creator, 'create', client.topic));
    this.#topics.push(client.topic);
    for (const codec of codecs) await this.#produce(client, codec);
    if (client.hasTransactions === false) return;
    await this.#call(client, 'transact', client.topic);
    this.#written.set(`${client.topic} committed`, recordsPerCall);
  }

  /** Members of a group start and stop while the client writes. Together they read each record, and no record twice. */
  async read(client: InstalledClient): Promise<string> {
    const members: GroupMember[] = [];
    const start = (): GroupMember => {
      const member = new GroupMember(client, this.#topics);
      members.push(member);
      return member;
    };
    const until = async (what: string, isDone: () => boolean): Promise<void> => {
      const untilMs = Date.now() + stepMsMax;
      while (!isDone()) {
        for (const member of members) member.check();
        if (Date.now() > untilMs) throw new Error(`timeout: ${what}; ${this.#describeMissing(members)}`);
        await delay(pollMs);
      }
    };
    const untilAllRead = (what: string): Promise<void> =>
      until(what, () => positionsOf(members).size === sumOf(this.#written));
    try {
      const first = start();
      await untilAllRead('the first member reads the records of all clients');
      const second = start();
      const untilMs = Date.now() + stepMsMax;
      // The second member can have partitions of some topics only.
      for (let at = 0; second.records.length === 0 && Date.now() < untilMs; at += 1)
        await this.#produce({ ...client, topic: this.#topics[at % this.#topics.length] ?? '' }, 'none');
      await untilAllRead('two members read all records');
      if (second.records.length === 0) throw new Error('the second member reads no records');
      await second.stop();
      await this.#produce(client, 'none');
      await untilAllRead('the first member takes over all partitions');
      await first.stop();
      await this.#produce(client, 'none');
      start();
      await untilAllRead('a new member continues at the committed offsets');
    } finally {
      for (const member of members) await member.stop();
    }
    const count = members.reduce((sum, { records }) => sum + records.length, 0);
    const repeated = count - positionsOf(members).size;
    return `${count - repeated} records read${repeated === 0 ? '' : `, ${repeated} of them twice`}`;
  }

  async deleteTopics(): Promise<void> {
    const admin = this.#admin();
    await admin.connect();
    await admin.deleteTopics({ topics: this.#topics });
    await admin.disconnect();
  }

  async #createTopic(topic: string): Promise<void> {
    const admin = this.#admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic, numPartitions: partitionCount }] });
    await admin.disconnect();
  }

  #admin(): Admin {
    return new Kafka({ brokers: this.#brokers.split(','), logLevel: logLevel.NOTHING }).admin();
  }

  async #produce(client: InstalledClient, codec: string): Promise<void> {
    await this.#call(client, 'produce', client.topic, codec);
    const source = `${client.topic} ${codec}`;
    this.#written.set(source, (this.#written.get(source) ?? 0) + recordsPerCall);
  }

  async #call({ command, brokers }: InstalledClient, ...parameters: readonly string[]): Promise<void> {
    const [program = '', ...words] = command;
    await run(program, [...words, brokers, ...parameters], { timeout: commandMsMax });
  }

  #describeMissing(members: readonly GroupMember[]): string {
    const read = new Map<string, Set<string>>();
    for (const { position, source } of members.flatMap(({ records }) => records))
      read.set(source, (read.get(source) ?? new Set()).add(position));
    const missing = [...this.#written].filter(([source, count]) => read.get(source)?.size !== count);
    return missing.map(([source, count]) => `${source}: ${read.get(source)?.size ?? 0} of ${count} records`).join(', ');
  }
}

function positionsOf(members: readonly GroupMember[]): Set<string> {
  return new Set(members.flatMap(({ records }) => records.map(({ position }) => position)));
}

function sumOf(counts: ReadonlyMap<string, number>): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0);
}

/** A section of README.md with commands. */
interface Section {
  readonly name: string;
  readonly commands: string;
}

function readSections(): readonly Section[] {
  const [, ...parts] = readFileSync(join(examplesFolder, 'README.md'), 'utf8').split(/^### /m);
  return parts.map((part) => {
    const [, commands = ''] = /^```sh\n(.*?)^```/ms.exec(part) ?? [];
    return { name: part.slice(0, part.indexOf('\n')), commands };
  });
}

/** Runs the commands in an empty folder. Throws an error with their output if one of them fails. */
async function runSection({ commands }: Section, brokers: string, kafka: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'kafka-clients-'));
  for (const file of ['WordCount.java', 'FlinkSink.java']) copyFileSync(join(examplesFolder, file), join(folder, file));
  const flink = commands.includes('$FLINK') ? await requireFlink() : '';
  const other = commands.includes(otherAddress) ? await startApacheKafka(1) : undefined;
  const text = commands
    .replaceAll('localhost:9092', brokers)
    .replace('--num-cluster-nodes 1', `--num-cluster-nodes ${brokers.split(',').length}`)
    .replaceAll(otherAddress, other?.brokers ?? '')
    .replaceAll('orders', `orders-${Date.now().toString(36)}`);
  const env = {
    ...process.env,
    KAFKA: kafka,
    FLINK: flink,
    PATH: `${join(kafka, 'bin')}${delimiter}${process.env['PATH']}`,
  };
  // `detached` creates a process group. A signal to the group also ends the background commands of the script.
  const child = spawn('bash', ['--norc', '-exo', 'pipefail', '-c', text], {
    cwd: folder,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const killAll = (): void => {
    try {
      process.kill(-(child.pid ?? 0), 'SIGKILL');
    } catch {
      // All processes have ended.
    }
  };
  process.once('exit', killAll);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (output += String(part)));
  const timer = setTimeout(killAll, commandMsMax);
  const [exitCode] = (await once(child, 'exit')) as [number | null];
  clearTimeout(timer);
  killAll();
  process.off('exit', killAll);
  await other?.stop();
  rmSync(folder, { recursive: true, force: true });
  if (exitCode !== 0)
    throw new Error(`${exitCode === null ? 'timeout' : `exit code ${exitCode}`}\n${output.slice(-errorLengthMax)}`);
  return 'all commands succeed';
}

let failures = 0;

/** Prints one line with the result. Returns undefined if the work fails. */
async function report<Value>(name: string, work: () => Promise<Value>): Promise<Value | undefined> {
  const startMs = Date.now();
  const print = (result: string): void => console.log(`${name.padEnd(28)} ${result}`);
  try {
    const value = await work();
    if (typeof value === 'string') print(`ok       ${value}, ${Math.round((Date.now() - startMs) / 1000)} s`);
    return value;
  } catch (problem) {
    if (problem instanceof MissingProgramError) print(`skipped  ${problem.message}`);
    else {
      failures += 1;
      print(`FAILED   ${problem instanceof Error ? problem.message : String(problem)}`);
    }
    return undefined;
  }
}

async function testClients({ brokers, grpcBrokers }: Cluster): Promise<void> {
  const test = new ClientTest(brokers);
  const writers: InstalledClient[] = [];
  for (const client of clients.filter(({ name }) => isWanted(name)))
    await report(client.name, async () => {
      const addresses = client.name === 'odradek' ? grpcBrokers : brokers;
      if (addresses === undefined) throw new MissingProgramError('needs a cluster that this command starts');
      const command = await installClient(client).catch((problem: unknown) => {
        throw new MissingProgramError(String(problem).split('\n')[0]);
      });
      const installed = { ...client, command, brokers: addresses, topic: `${client.name}-${runId}` };
      await test.write(installed);
      writers.push(installed);
    });
  for (const client of writers) await report(client.name, () => test.read(client));
  if (writers.length > 0) await test.deleteTopics();
}

async function testSections(brokers: string): Promise<void> {
  const sections = readSections().filter(({ name }) => isWanted(name));
  if (sections.length === 0) return;
  const kafka = await report('kafka tools', installKafkaTools);
  if (kafka === undefined) return;
  for (const section of sections) await report(section.name, () => runSection(section, brokers, kafka));
}

const cluster =
  givenBrokers !== ''
    ? { brokers: givenBrokers, stop: async () => undefined }
    : await (server === 'kafka' ? startApacheKafka(nodes === '1' ? 1 : 3) : startOdradek());
await testClients(cluster);
await testSections(cluster.brokers);
await cluster.stop();
process.exit(failures === 0 ? 0 : 1);
