/**
 * `make chaos KIND=kafka`: the programs with which Kafka tests itself, on three nodes, each a voter and a broker. A
 * VerifiableProducer writes increasing numbers. VerifiableConsumers read these numbers as members of two consumer
 * groups, one for each group protocol. Random nodes are killed or paused, and members are killed, closed and started.
 *
 * TransactionalMessageCopiers copy some partitions to another topic, with random aborts, and are also killed.
 *
 * At the end, each group must have received every acknowledged record. Then all nodes are killed and restarted from
 * disk, and the logs must contain every acknowledged record once and in order. The same applies to the committed copies.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, string, topic as typedTopic, type OdradekClient } from '../../src/index.ts';
import { describeTimes, oneFault, type FaultWorkloadOptions } from './fault-workload.ts';
import { checkCopy, checkLogs, GroupDeliveries, type AcknowledgedRecord, type ConsumerEvent } from './kafka-check.ts';
import { onFreshQuorum, type LocalQuorum } from './local-quorum.ts';
import { Timeline } from './timeline.ts';

const topic = 'orders';
const partitionCount = 6;
const replicas = 3;
const recordsPerSecond = 300;
const membersPerGroup = 3;
const protocols = ['classic', 'consumer'] as const;
/** VerifiableConsumer accepts a session timeout only for the classic protocol. With the other protocol, it is 45 s. */
const classicSession = ['--session-timeout', '6000'];
const memberChangeMs = 5_000;
const copyTopic = 'copies';
const copiedPartitions = [0, 1];
/** Half of the copiers are killed after a random part of this time. */
const copierLifeMs = 20_000;
const startMsMax = 90_000;
/** Longer than a session, because a group may have to wait for a killed member. */
const drainMsMax = 90_000;
const closeMsMax = 45_000;
const writableMsMax = 10_000;
const lookMs = 50;
/** The processes share few cores, and run only for a short time. */
const javaOptions = ['-Xmx96m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:ActiveProcessorCount=1'];

/** The events that VerifiableProducer prints, without the events that this run ignores. */
type ProducerEvent =
  | {
      readonly name: 'producer_send_success';
      readonly value: string;
      readonly partition: number;
      readonly offset: number;
    }
  | { readonly name: 'producer_send_error' };

/** Name of the program or of its main class, and its arguments. */
type KafkaCommand = readonly [string, ...string[]];

/** One of Kafka's test programs, which prints events as lines. */
export class KafkaProgram {
  readonly name: string;
  readonly #child: ChildProcess;
  #isStopped = false;
  #hasFailed = false;

  constructor(classes: string, words: KafkaCommand, onLine: (line: string) => void, mayEnd = false) {
    const [name, ...rest] = words;
    this.name = name;
    const mainClass = name.includes('.') ? name : `org.apache.kafka.tools.${name}`;
    const command = ['-cp', classes, mainClass, ...rest];
    const child = spawn('java', [...javaOptions, ...command], { stdio: ['ignore', 'pipe', 'inherit'] });
    createInterface({ input: child.stdout }).on('line', onLine);
    child.once('exit', (exitCode) => (this.#hasFailed = !this.#isStopped && !(mayEnd && exitCode === 0)));
    this.#child = child;
  }

  /** Resolves to true if the program has ended without an error. */
  async waitForEnd(): Promise<boolean> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) await once(this.#child, 'exit');
    return this.#child.exitCode === 0;
  }

  /** True if the program has ended before this run stopped it. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  kill(): void {
    this.#isStopped = true;
    this.#child.kill('SIGKILL');
  }

  /** Returns false if the program does not end in time after SIGTERM. */
  async close(): Promise<boolean> {
    if (this.#hasFailed) return true;
    this.#isStopped = true;
    const closed = once(this.#child, 'close');
    this.#child.kill('SIGTERM');
    if ((await Promise.race([closed, delay(closeMsMax, 'late', { ref: false })])) !== 'late') return true;
    this.kill();
    return false;
  }
}

interface KafkaGroup {
  readonly protocol: (typeof protocols)[number];
  readonly deliveries: GroupDeliveries;
  readonly members: KafkaProgram[];
}

/** `classes` is the class path of Apache Kafka. */
export function runKafkaWorkload(classes: string, options: FaultWorkloadOptions): Promise<readonly string[]> {
  const nodes = { roles: 'quorum,broker', kafka: true };
  return onFreshQuorum(options.print, (quorum) => new KafkaWorkload(classes, quorum, options).run(), nodes);
}

class KafkaWorkload {
  readonly #classes: string;
  readonly #quorum: LocalQuorum;
  readonly #options: FaultWorkloadOptions;
  readonly #timeline: Timeline;
  readonly #problems: string[] = [];
  readonly #acknowledged: AcknowledgedRecord[] = [];
  readonly #programs = new Set<KafkaProgram>();
  readonly #groups: readonly KafkaGroup[] = protocols.map((protocol) => ({
    protocol,
    deliveries: new GroupDeliveries(partitionCount),
    members: [],
  }));
  #unacknowledged = 0;
  #copiersStarted = 0;
  #isInputComplete = false;
  #onAcknowledged: (partition: number) => void = () => {};
  #membersStarted = 0;
  #isOver = false;

  constructor(classes: string, quorum: LocalQuorum, options: FaultWorkloadOptions) {
    this.#classes = classes;
    this.#quorum = quorum;
    this.#options = options;
    this.#timeline = new Timeline(options.print);
    process.once('exit', () => this.#programs.forEach((each) => each.kill()));
  }

  async run(): Promise<readonly string[]> {
    try {
      await this.#withClient((client) => createTopics(client, this.#quorum));
      return await this.#runPrograms();
    } finally {
      for (const each of this.#programs) each.kill();
    }
  }

  async #runPrograms(): Promise<readonly string[]> {
    const { print } = this.#options;
    const producer = this.#startProducer();
    for (const group of this.#groups)
      for (let at = 0; at < membersPerGroup; at += 1) group.members.push(this.#join(group));
    if (!(await this.#until(startMsMax, () => this.#groups.every(({ deliveries }) => deliveries.count > 0))))
      return [...this.#findFailures(), 'the groups received no records'];
    const changes = this.#changeMembers();
    const copies = copiedPartitions.map((partition) => this.#copy(partition));
    const writableMs = await this.#injectFaults();
    this.#isOver = true;
    await changes;
    if (!(await producer.close())) this.#problems.push('the producer did not end');
    this.#isInputComplete = true;
    this.#timeline.print('all faults are over, and the producer has ended');
    for (const group of this.#groups) await this.#checkGroup(group);
    if ((await Promise.race([Promise.all(copies), delay(drainMsMax, 'late', { ref: false })])) === 'late')
      this.#problems.push('a copier did not end');
    this.#timeline.print('kill -9 of all nodes, restart from disk, and read all records');
    await Promise.all(this.#quorum.members.map(({ process: each }) => each.kill()));
    for (const { process: each } of this.#quorum.members) each.start();
    await this.#quorum.waitForLeader();
    const logs = await this.#withClient((client) => readLogs(client, topic));
    const copied = await this.#withClient((client) => readLogs(client, copyTopic));
    this.#problems.push(...checkLogs(this.#acknowledged, logs));
    for (const partition of copiedPartitions)
      for (const problem of checkCopy(logs[partition] ?? [], copied[partition] ?? []))
        this.#problems.push(`partition ${partition}: ${problem}`);
    print('');
    print(
      `${this.#acknowledged.length} records acknowledged, ${this.#unacknowledged} with an error, ` +
        `${logs.reduce((sum, log) => sum + log.length, 0)} in the logs; ${this.#membersStarted} members of two groups`,
    );
    for (const { protocol, deliveries } of this.#groups)
      print(`group with the ${protocol} protocol: ${deliveries.count} records received, ${deliveries.repeated} twice`);
    print(`${this.#copiersStarted} copiers with transactions for ${copiedPartitions.length} partitions`);
    writableMs.sort((left, right) => left - right);
    print(`${writableMs.length} faults; all partitions writable again after ${describeTimes(writableMs)}`);
    print(this.#timeline.describeMachine());
    return [...this.#problems, ...this.#findFailures()];
  }

  #findFailures(): readonly string[] {
    const failed = [...this.#programs].filter((program) => program.hasFailed);
    return failed.map(({ name }) => `a ${name} ended because of an error`);
  }

  async #withClient<Value>(use: (client: OdradekClient) => Promise<Value>): Promise<Value> {
    const client = await connect({ brokers: this.#quorum.members.map(({ process: each }) => each.addresses.api) });
    try {
      return await use(client);
    } finally {
      await client.close();
    }
  }

  #startProducer(): KafkaProgram {
    const config = join(this.#quorum.folder, 'producer.properties');
    // VerifiableProducer disables retries, and therefore also idempotence, which are the defaults of a Kafka producer.
    writeFileSync(config, `enable.idempotence=true\nretries=${2 ** 31 - 1}\n`);
    // Records with keys go to all partitions. Without keys, a producer fills a whole batch for one partition.
    const load = ['--throughput', String(recordsPerSecond), '--repeating-keys', '100', '--command-config', config];
    return this.#start('VerifiableProducer', load, (line) => {
      const event = JSON.parse(line) as ProducerEvent;
      if (event.name === 'producer_send_error') this.#unacknowledged += 1;
      if (event.name !== 'producer_send_success') return;
      const { value, partition, offset } = event;
      this.#acknowledged.push({ value: Number(value), partition, offset });
      this.#onAcknowledged(partition);
    });
  }

  #join({ protocol, deliveries }: KafkaGroup): KafkaProgram {
    this.#membersStarted += 1;
    const name = `${protocol} member ${this.#membersStarted}`;
    const words = [
      '--group-id',
      protocol,
      '--group-protocol',
      protocol,
      ...(protocol === 'classic' ? classicSession : []),
    ];
    return this.#start('VerifiableConsumer', words, (line) =>
      deliveries.onEvent(name, JSON.parse(line) as ConsumerEvent),
    );
  }

  /** Starts copiers until one of them has copied all records. */
  async #copy(partition: number): Promise<void> {
    const { random } = this.#options;
    const brokers = ['--broker-list', this.#quorum.kafkaEndpoints.join(',')];
    const input = ['--input-topic', topic, '--input-partition', String(partition), '--output-topic', copyTopic];
    const name = `copier-${partition}`;
    const identity = ['--transactional-id', name, '--consumer-group', name, '--transaction-timeout', '10000'];
    const load = ['--transaction-size', '50', '--enable-random-aborts', '--use-group-metadata'];
    const words: KafkaCommand = ['TransactionalMessageCopier', ...brokers, ...input, ...identity, ...load];
    for (;;) {
      // A copier ends at the last record that exists when the copier starts.
      const isLast = this.#isInputComplete;
      const copier = new KafkaProgram(this.#classes, words, () => {}, true);
      this.#programs.add(copier);
      this.#copiersStarted += 1;
      const isKilled = !isLast && random.integerBelow(2) === 0;
      const killTimer = setTimeout(() => copier.kill(), isKilled ? random.integerBelow(copierLifeMs) : drainMsMax);
      const hasCopied = await copier.waitForEnd();
      clearTimeout(killTimer);
      if ((isLast && hasCopied) || copier.hasFailed) return;
    }
  }

  #start(name: string, words: readonly string[], onLine: (line: string) => void): KafkaProgram {
    const common = ['--bootstrap-server', this.#quorum.kafkaEndpoints.join(','), '--topic', topic];
    const program = new KafkaProgram(this.#classes, [name, ...common, ...words], onLine);
    this.#programs.add(program);
    return program;
  }

  async #injectFaults(): Promise<number[]> {
    const { durationMs, faults, random } = this.#options;
    const [quorum, timeline] = [this.#quorum, this.#timeline];
    const writableMs: number[] = [];
    const beganMs = timeline.nowMs;
    const untilShare = (share: number): Promise<void> =>
      delay(Math.max(0, beganMs + durationMs * share - timeline.nowMs));
    for (let fault = 1; fault <= faults; fault += 1) {
      await untilShare((fault - 0.5) / faults);
      const tookMs = await oneFault({ fault, quorum, untilWritable: () => this.#untilWritable(), random, timeline });
      writableMs.push(tookMs);
      if (tookMs >= writableMsMax)
        this.#problems.push(`a partition acknowledged no record for ${tookMs.toFixed(0)} ms after fault ${fault}`);
    }
    await untilShare(1);
    return writableMs;
  }

  /** Resolves when the producer has received an acknowledgement from each partition. */
  #untilWritable(): Promise<number> {
    const startMs = this.#timeline.nowMs;
    const left = new Set(Array.from({ length: partitionCount }, (_, partition) => partition));
    return new Promise((resolve) => {
      this.#onAcknowledged = (partition) => {
        left.delete(partition);
        if (left.size === 0) resolve(this.#timeline.nowMs - startMs);
      };
    });
  }

  /** Replaces members of both groups in turn. Half of these members are killed, and the others leave the group. */
  async #changeMembers(): Promise<void> {
    const { random } = this.#options;
    for (let turn = 0; !this.#isOver; turn += 1) {
      const group = this.#groups[turn % this.#groups.length] as KafkaGroup;
      const at = random.integerBelow(group.members.length);
      const member = group.members[at];
      if (random.integerBelow(2) === 0) member?.kill();
      else if ((await member?.close()) === false)
        this.#problems.push(`a member with the ${group.protocol} protocol did not end`);
      group.members[at] = this.#join(group);
      await delay(memberChangeMs);
    }
  }

  async #checkGroup({ protocol, deliveries, members }: KafkaGroup): Promise<void> {
    const isComplete = (): boolean => this.#acknowledged.every((record) => deliveries.hasReceived(record));
    if (!(await this.#until(drainMsMax, isComplete))) {
      const missing = this.#acknowledged.filter((record) => !deliveries.hasReceived(record));
      this.#problems.push(`the ${protocol} group never received ${missing.length} records`);
    }
    for (const member of members)
      if (!(await member.close())) this.#problems.push(`a member with the ${protocol} protocol did not end`);
    this.#problems.push(...deliveries.problems.map((problem) => `${protocol} group: ${problem}`));
  }

  /** Returns false if the condition is not true in time, or if a program has ended with an error. */
  async #until(msMax: number, isTrue: () => boolean): Promise<boolean> {
    const endMs = this.#timeline.nowMs + msMax;
    while (!isTrue() && this.#timeline.nowMs < endMs) {
      if (this.#findFailures().length > 0) return false;
      await delay(lookMs);
    }
    return isTrue();
  }
}

async function createTopics(client: OdradekClient, quorum: LocalQuorum): Promise<void> {
  const plan = { partitions: partitionCount, replicationFactor: replicas, ifNotExists: true };
  // Brokers register a moment after the quorum has started.
  for (const name of [topic, copyTopic])
    await quorum.until('a topic on three brokers', () =>
      client
        .admin()
        .topics.create(name, plan)
        .catch(() => undefined),
    );
}

/** Returns the values of each partition in the order of their offsets. */
async function readLogs(client: OdradekClient, name: string): Promise<readonly (readonly number[])[]> {
  const logs = Array.from({ length: partitionCount }, () => [] as number[]);
  const numbers = typedTopic(name, { value: string() });
  for await (const { partition, offset, value } of client.consumer({ topics: [numbers], until: 'end' })) {
    const log = logs[partition];
    if (log !== undefined) log[offset] = Number(value);
  }
  return logs;
}
