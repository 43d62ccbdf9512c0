/**
 * Transactions on whole nodes, with crashes, power failures, pauses, lost connections and network partitions. Each
 * transaction writes the same numbers to all partitions, and commits an offset. Some programs use the Kafka protocol, and
 * others use `client.transaction` of the client library.
 *
 * A reader of committed records must get each number once and in order, in every partition (T1). At the end of a run,
 * the history checker also compares the records that the reader got with the outcomes that the programs got.
 *
 * In some runs, retention or compaction deletes records. Retention can overtake the reader, which then continues at the
 * log start offset. In a compacted topic, the reader reads all records again and again. Compaction may delete numbers, but
 * not the last number of a program (T10).
 *
 * In other runs, an operator starts an unclean election during a commit. Records can then be lost, but every transaction
 * must still end in time (T9). These runs check neither the numbers nor the history: the election can lose a part of a
 * transaction, change its outcome, and give an offset to a second record.
 */
import { errorCodes } from '../../../src/base/errors.ts';
import { offset, type Offset } from '../../../src/base/positions.ts';
import { fetchApi, listOffsetsApi } from '../../../src/kafka/messages/data.ts';
import { delay } from '../../../src/ports/clock.ts';
import { AbortedBatches } from '../../../src/record/aborted-batches.ts';
import { decompressRecords, splitBatches } from '../../../src/record/decompress.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import { faultCounter, type FaultScope } from '../../../src/simulation/fault-plan.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { Finding, Scenario, ScenarioRun } from '../../../src/simulation/scenario.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import type { LocatedValue } from '../../../src/testing/history/history.ts';
import { noTopicId } from '../../kafka/kafka-client.ts';
import { KafkaConnections } from '../client/kafka-programs.ts';
import { topic } from '../client/sending-client.ts';
import { connectClient, drawPartitionLimits, faultScopeWith, startThreeNodes } from '../three-nodes.ts';
import { copyWithLibrary, input, inputCount, inputPartitions, inputWaitMs, writeInput } from './library-programs.ts';
import { numberOf, textOf, TransactionHistory } from './transaction-history.ts';
import { TransactionalCopier } from './transactional-copier.ts';
import { electedRoles, UncleanElection } from './unclean-election.ts';

const faults = ['crash', 'power cut', 'partition', 'pause', 'stream reset'] as const;
const instances = ['copier1', 'copier2'] as const;
const names = ['left', 'right'] as const;

export const transactionsScenario: Scenario = {
  name: 'transactions',
  mustReach: [
    ...faults.map(faultCounter),
    ...['committed', 'aborted', 'fenced', 'unstable offset', 'read', 'aborted records', 'judged'].map(counterOf),
    ...['copied with the library', 'failed with the library', 'new epoch after a transaction'].map(counterOf),
    ...['numbers deleted by compaction', 'records deleted by retention'].map(counterOf),
    ...electedRoles.map((role) => counterOf(`unclean election of a ${role}`)),
    ...['request of an earlier transaction', 'unknown outcome'].map(counterOf),
    'logged: compacted a log',
  ],
  mustReachWithinSeeds: 50,
  planLimits: { safetyMsMin: 6_000, safetyMsMax: 12_000 },
  build: (simulation, random) => new TransactionsRun(simulation, random),
};

function counterOf(what: string): string {
  return `transactions: ${what}`;
}

/** Simulated clocks jump by years, so the topics have no retention by age. */
const topicConfigs = {
  kept: { 'retention.ms': -1 },
  retained: { 'retention.ms': -1, 'retention.bytes': 4_000, 'segment.ms': 1_000 },
  compacted: {
    'cleanup.policy': 'compact',
    'segment.ms': 1_000,
    'min.cleanable.dirty.ratio': 0.2,
    'delete.retention.ms': 3_000,
  },
} as const;

/** Special timestamp in ListOffsets requests. */
const earliest = -2;
const commitsMax = 200;
const commitsAfterFaults = 10;
const retryMs = 50;
const readAgainMs = 1_000;
/**
 * T9: the timeout of a transaction (10 s), the additional time of a new coordinator (5 s), the time after which a leader
 * asks the coordinator about a transaction (70 s), and 15 s without a leader.
 */
const transactionMsMax = 100_000;
/** A leader asks the coordinator about a transaction that is open for this time. */
const markerMissingMs = 60_000;

interface Fetched {
  readonly records: Uint8Array | null;
  readonly abortedTransactions: readonly { readonly producerId: number; readonly firstOffset: number }[] | null;
}

class TransactionsRun implements ScenarioRun {
  readonly scope: FaultScope = faultScopeWith(...instances);
  readonly stepMsMean = 1_000;
  /** If the producer table has only one entry, the copiers repeat hundreds of transactions, and need about 300 s. */
  readonly convergenceMsMax = 600_000;
  readonly #simulation: Simulation;
  readonly #random: SimulatedRandom;
  readonly #partitionCount: number;
  readonly #cleanup: keyof typeof topicConfigs;
  /** The next number that the reader expects, by partition and program. */
  readonly #expected: Map<string, number>[];
  /** The same numbers when the reader was at the end of the partition for the last time. */
  readonly #atEnd: ReadonlyMap<string, number>[] = [];
  /** True if the reader has read all records of the partition. */
  readonly #isAtEnd: boolean[];
  /** Last stable offset of each partition with an open transaction, and the time at which the reader first got it. */
  readonly #unstable = new Map<number, { readonly offset: number; readonly sinceMs: number }>();
  /** Undefined if this run has no unclean election. */
  readonly #election: UncleanElection | undefined;
  readonly #history: TransactionHistory;
  /** For each partition, the number of commits before the last fetch that reached the end of the partition. */
  readonly #commitsRead: number[];
  /** For each partition, the offset at which the reader continued after retention had overtaken it. */
  readonly #logStarts = new Map<number, number>();
  #hasTopic = false;
  #commitsLeft = commitsMax;
  #faultsAreOver = false;
  #problem: Finding | undefined;

  constructor(simulation: Simulation, random: SimulatedRandom) {
    this.#simulation = simulation;
    this.#random = random;
    this.#partitionCount = simulation.world.reached.drawn('partitions', random.integerBetween(2, 3));
    const cleanups = ['kept', 'retained', 'compacted'] as const;
    this.#cleanup = simulation.world.reached.drawn('cleanup', random.fork('cleanup').pick(cleanups));
    this.#expected = Array.from({ length: this.#partitionCount }, () => new Map<string, number>());
    this.#isAtEnd = this.#expected.map(() => false);
    this.#history = new TransactionHistory(() => simulation.world.nowMs);
    this.#commitsRead = this.#expected.map(() => 0);
    // Many aborted transactions are then only in the log, and no longer in memory.
    const abortedTransactionsMax = simulation.world.reached.drawn(
      'abortedMax',
      random.fork('aborted').pick([1, 3, 100]),
    );
    startThreeNodes(simulation, {
      hasKafka: true,
      partitionLimits: { ...drawPartitionLimits(simulation, random), abortedTransactionsMax },
    });
    const hasElection = simulation.world.reached.drawn('unclean election', random.fork('election').chance(0.25));
    this.#election = hasElection ? new UncleanElection(simulation, (what) => this.#count(what)) : undefined;
    if (hasElection) simulation.addProcess('operator', (ports) => this.#electLeaders(ports)).start();
    simulation.addProcess('maker', (ports) => this.#makeTopic(ports)).start();
    simulation.addProcess('reader', (ports) => this.#readAll(ports)).start();
    for (const instance of instances) simulation.addProcess(instance, (ports) => this.#copy(instance, ports)).start();
  }

  step(): void {}

  check(): Finding | undefined {
    return this.#problem;
  }

  checkDeeply(): Finding | undefined {
    return this.#problem;
  }

  chooseCore(): readonly string[] {
    return this.scope.machines;
  }

  onCoreHealed(): void {
    this.#faultsAreOver = true;
    this.#unstable.clear();
    this.#commitsLeft = commitsAfterFaults;
  }

  /** T9: after the faults, every transaction ends, and the reader gets the same numbers from all partitions. */
  hasConverged(): boolean {
    if (!this.#faultsAreOver || this.#mayContinue() || this.#isAtEnd.includes(false)) return false;
    if (this.#election?.isDone === false) return false;
    if (this.#election !== undefined) return true;
    const numbersOf = (name: string): number[] => this.#atEnd.map((ofPartition) => ofPartition.get(name) ?? 0);
    const isEqual = names.every((name) => new Set(numbersOf(name)).size === 1);
    const isCopied = Array.from({ length: inputPartitions }, (_, partition) => numbersOf(`${input}-${partition}`));
    if (!isEqual || isCopied.flat().some((count) => count < inputCount)) return false;
    if (this.#commitsRead.some((commits) => commits < this.#history.commits)) return false;
    this.#problem ??= this.#history.judge({
      compactedTopics: this.#cleanup === 'compacted' ? [topic] : [],
      logStarts: Array.from(this.#logStarts, ([partition, logStart]) => ({ topic, partition, offset: logStart })),
    });
    this.#count('judged');
    return true;
  }

  #mayContinue(): boolean {
    return this.#commitsLeft > 0 || this.#election?.needsCommit === true;
  }

  async #electLeaders(ports: ProcessPorts): Promise<void> {
    while (!this.#faultsAreOver) await delay(ports.clock, retryMs);
    await this.#election?.run(ports, names, this.#random.fork('elected role').pick(electedRoles));
    this.#commitsLeft = commitsAfterFaults;
    this.#isAtEnd.fill(false);
  }

  async #makeTopic(ports: ProcessPorts): Promise<void> {
    const client = await connectClient(ports);
    // With three replicas, a partition would lose records only if two nodes fail, but the quorum needs two nodes.
    const replicas = { 'default.replication.factor': 2 };
    if (this.#election !== undefined)
      await client.admin().cluster.setConfigs('cluster', replicas, { timeoutMs: inputWaitMs });
    const shape = { partitions: this.#partitionCount, configs: topicConfigs[this.#cleanup], ifNotExists: true };
    while (!this.#hasTopic) {
      const made = await client
        .admin()
        .topics.create(topic, shape)
        .catch(() => undefined);
      this.#hasTopic = made !== undefined;
    }
    await writeInput(client, this.#history);
  }

  async #copy(instance: string, ports: ProcessPorts): Promise<void> {
    while (!this.#hasTopic) await delay(ports.clock, retryMs);
    const { starts } = this.#simulation.mustFindProcess(instance);
    const shared = {
      partitionCount: this.#partitionCount,
      history: this.#history,
      count: (what: string) => this.#onCounted(what),
    };
    const copiers = names.map((name, partition) => {
      const world = {
        ...shared,
        name,
        partition,
        random: this.#random.fork(`${instance} ${starts} ${name}`),
        nowMs: () => this.#simulation.world.nowMs,
        mayContinue: () => this.#mayContinue(),
      };
      return new TransactionalCopier(world, ports).run();
    });
    const random = this.#random.fork(`${instance} ${starts} library`);
    const withLibrary = connectClient(ports).then((client) => copyWithLibrary(client, { ...shared, random }));
    await Promise.all([...copiers, withLibrary]);
  }

  #onCounted(what: string): void {
    if (what === 'committed') {
      this.#commitsLeft -= 1;
      this.#election?.onCommitted();
    }
    this.#count(what);
  }

  async #readAll(ports: ProcessPorts): Promise<void> {
    while (!this.#hasTopic) await delay(ports.clock, retryMs);
    await Promise.all(this.#expected.map((_, partition) => this.#read(ports, partition)));
  }

  async #read(ports: ProcessPorts, partition: number): Promise<void> {
    const connections = new KafkaConnections(ports);
    const process = this.#history.addProcess();
    let next = offset(0);
    for (;;) {
      const client = await connections.toLeader(partition);
      const range = { partition, fetchOffset: next, partitionMaxBytes: 4096 };
      const request = {
        maxWaitMs: 300,
        minBytes: 1,
        isolationLevel: 1,
        topics: [{ topic, topicId: noTopicId, partitions: [range] }],
        forgottenTopicsData: [],
        replicaState: {},
      };
      const { commits } = this.#history;
      process.beginPoll();
      const fetched = client && (await connections.within(client, () => client.call(fetchApi, 12, request)));
      const found = fetched?.responses[0]?.partitions[0];
      const polled: LocatedValue[] = [];
      if (found?.errorCode === 0) next = this.#check(partition, next, found, polled);
      process.endPoll([{ topic, partition, value: polled }]);
      if (client !== undefined && found?.errorCode === errorCodes['offset-out-of-range'].code) {
        const partitions = [{ partitionIndex: partition, timestamp: earliest }];
        const asked = { replicaId: -1, isolationLevel: 1, topics: [{ name: topic, partitions }], timeoutMs: 0 };
        const listed = await connections.within(client, () => client.call(listOffsetsApi, 5, asked));
        const logStart = listed?.topics[0]?.partitions[0]?.offset ?? 0;
        if (logStart > next) this.#logStarts.set(partition, logStart);
        // After an unclean election, the log can end before the position of the reader.
        next = offset(Math.max(this.#election === undefined ? next : 0, logStart));
        process.seek({ topic, partition }, next);
        continue;
      }
      if (found?.errorCode !== 0) {
        await delay(ports.clock, retryMs);
        continue;
      }
      if (found.logStartOffset > 0) this.#count('records deleted by retention');
      this.#checkStableOffset(partition, found);
      const isAtEnd = next >= found.highWatermark;
      this.#isAtEnd[partition] = isAtEnd;
      if (!isAtEnd) continue;
      if (found.highWatermark >= 0) this.#commitsRead[partition] = commits;
      this.#checkLastNumbers(partition);
      this.#atEnd[partition] = new Map(this.#expected[partition]);
      if (this.#cleanup !== 'compacted') continue;
      await delay(ports.clock, readAgainMs);
      this.#expected[partition]?.clear();
      next = offset(0);
      process.seek({ topic, partition }, next);
    }
  }

  #checkStableOffset(
    partition: number,
    { lastStableOffset, highWatermark }: { readonly lastStableOffset: number; readonly highWatermark: number },
  ): void {
    // A new leader does not know its high watermark yet.
    if (highWatermark < 0) return;
    const { nowMs } = this.#simulation.world;
    const before = this.#unstable.get(partition);
    const openMs = before === undefined ? 0 : nowMs - before.sinceMs;
    if (before !== undefined && before.offset === lastStableOffset && lastStableOffset < highWatermark) {
      if (this.#faultsAreOver && openMs > transactionMsMax)
        this.#problem ??= { what: 'T9: every transaction ends in time', facts: { partition, openMs, highWatermark } };
      return;
    }
    if (openMs > markerMissingMs) this.#count('missing marker replaced');
    if (lastStableOffset < highWatermark) this.#unstable.set(partition, { offset: lastStableOffset, sinceMs: nowMs });
    else this.#unstable.delete(partition);
  }

  #checkLastNumbers(partition: number): void {
    if (this.#election !== undefined) return;
    const found = this.#expected[partition];
    for (const [name, before] of this.#atEnd[partition] ?? [])
      if ((found?.get(name) ?? 0) < before)
        this.#problem ??= {
          what: 'T10: the last committed number of a program is never deleted',
          facts: { partition, name, before, found: found?.get(name) },
        };
  }

  /** Adds the committed records to `polled`, and returns the offset of the next fetch. */
  #check(partition: number, from: Offset, { records, abortedTransactions }: Fetched, polled: LocatedValue[]): Offset {
    const aborted = new AbortedBatches(
      abortedTransactions?.map(({ producerId, firstOffset }) => ({ producerId, firstOffset: offset(firstOffset) })),
    );
    let next = from;
    for (const batch of splitBatches(records ?? new Uint8Array(0))) {
      const header = new BatchHeader(batch);
      next = offset(header.nextOffset);
      if (aborted.includes(header)) this.#count('aborted records');
      else if (!header.isControl) this.#checkNumbers(partition, header, polled);
    }
    return next;
  }

  #checkNumbers(partition: number, header: BatchHeader, polled: LocatedValue[]): void {
    const cursor = decompressRecords(header);
    const expected = this.#expected[partition];
    if (!cursor.ok || expected === undefined || this.#election !== undefined) return;
    while (cursor.value.next()) {
      const { borrowedKey, borrowedValue, offset: at } = cursor.value;
      const [name, value] = [textOf(borrowedKey), textOf(borrowedValue)];
      polled.push([at, value]);
      const number = numberOf(value);
      const wanted = expected.get(name) ?? 0;
      const mayLackNumbers = this.#cleanup !== 'kept';
      if (number > wanted && this.#cleanup === 'compacted') this.#count('numbers deleted by compaction');
      if (number < wanted || (number > wanted && !mayLackNumbers))
        this.#problem ??= {
          what: 'T1: every committed number is in each partition once and in order',
          facts: { partition, offset: at, name, number, wanted },
        };
      expected.set(name, number + 1);
      this.#count('read');
    }
  }

  #count(what: string): void {
    this.#simulation.world.reached.count(counterOf(what));
  }
}
