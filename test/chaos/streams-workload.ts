/**
 * `make chaos KIND=streams`: Kafka's own test of Kafka Streams with exactly-once processing, StreamsEosTest, on three
 * nodes. Two workers process the records of a generator with transactions, and store their state in compacted topics.
 * Random nodes are killed or paused, and workers are killed.
 *
 * At the end, all nodes are killed and restarted from disk. The verifier of StreamsEosTest then calculates the results
 * again from the committed input, and compares them with the output of the workers.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type Producer } from '../../src/index.ts';
import { describeTimes, oneFault, type FaultWorkloadOptions } from './fault-workload.ts';
import { KafkaProgram } from './kafka-workload.ts';
import { onFreshQuorum, type LocalQuorum } from './local-quorum.ts';
import { Timeline } from './timeline.ts';

const testClass = 'org.apache.kafka.streams.tests.StreamsEosTest';
const topics = ['data', 'echo', 'min', 'sum', 'repartition', 'max', 'cnt'];
const partitionCount = 5;
/** After each fault, the run writes one record to this topic. */
const probeTopic = 'probe';
const workerCount = 2;
const sessionMs = 10_000;
const startMsMax = 90_000;
/** Workers commit every 5 s. The verifier needs at least one committed offset for each partition. */
const lastCommitsMs = 12_000;
const verifyMsMax = 120_000;
const lookMs = 50;

/** `classes` is the class path of Kafka Streams and its tests. */
export function runStreamsWorkload(classes: string, options: FaultWorkloadOptions): Promise<readonly string[]> {
  const nodes = { roles: 'quorum,broker', kafka: true };
  return onFreshQuorum(options.print, (quorum) => new StreamsWorkload(classes, quorum, options).run(), nodes);
}

interface Worker {
  readonly program: KafkaProgram;
  /** True while the worker processes records. It does not process records during a rebalance. */
  isRunning: boolean;
}

class StreamsWorkload {
  readonly #classes: string;
  readonly #quorum: LocalQuorum;
  readonly #options: FaultWorkloadOptions;
  readonly #timeline: Timeline;
  readonly #programs = new Set<KafkaProgram>();
  readonly #workers: Worker[] = [];
  #exceptions = 0;

  constructor(classes: string, quorum: LocalQuorum, options: FaultWorkloadOptions) {
    this.#classes = classes;
    this.#quorum = quorum;
    this.#options = options;
    this.#timeline = new Timeline(options.print);
    process.once('exit', () => this.#programs.forEach((each) => each.kill()));
  }

  async run(): Promise<readonly string[]> {
    const client = await connect({ brokers: this.#quorum.members.map(({ process: each }) => each.addresses.api) });
    try {
      for (const name of [...topics, probeTopic]) {
        const plan = { partitions: partitionCount, replicationFactor: 3, ifNotExists: true };
        const create = () =>
          client
            .admin()
            .topics.create(name, plan)
            .catch(() => undefined);
        await this.#quorum.until('a topic on three brokers', create);
      }
      return await this.#runPrograms(client.producer());
    } finally {
      for (const each of this.#programs) each.kill();
      await client.close();
    }
  }

  async #runPrograms(probe: Producer): Promise<readonly string[]> {
    const { print } = this.#options;
    const generator = this.#start(0, 'run', () => {});
    for (let number = 1; number <= workerCount; number += 1) this.#workers.push(this.#startWorker(number));
    if (!(await this.#untilRunning())) return ['a worker did not start'];
    const writableMs = await this.#injectFaults(probe);
    this.#timeline.print('all faults are over');
    if (!(await generator.close())) return ['the generator did not end'];
    if (!(await this.#untilRunning())) return ['a worker did not continue after the last fault'];
    await delay(lastCommitsMs);
    const closed = await Promise.all(this.#workers.map(({ program }) => program.close()));
    if (closed.includes(false)) return ['a worker did not end'];
    this.#timeline.print('the workers have ended; kill -9 of all nodes, restart from disk, and verify the output');
    await Promise.all(this.#quorum.members.map(({ process: each }) => each.kill()));
    for (const { process: each } of this.#quorum.members) each.start();
    await this.#quorum.waitForLeader();
    const isVerified = await this.#verify();
    print('');
    writableMs.sort((left, right) => left - right);
    print(`${writableMs.length} faults; writable again after ${describeTimes(writableMs)}`);
    print(`${this.#exceptions} exceptions stopped the streams of a worker, which then started new ones`);
    print(this.#timeline.describeMachine());
    return isVerified ? [] : ['the output of the workers is not complete and correct'];
  }

  async #injectFaults(probe: Producer): Promise<number[]> {
    const { durationMs, faults, random } = this.#options;
    const [quorum, timeline] = [this.#quorum, this.#timeline];
    const untilWritable = async (): Promise<number> => {
      const beganMs = timeline.nowMs;
      await probe.send(probeTopic, { value: '' });
      return timeline.nowMs - beganMs;
    };
    const writableMs: number[] = [];
    for (let fault = 1; fault <= faults; fault += 1) {
      writableMs.push(await oneFault({ fault, quorum, untilWritable, random, timeline }));
      if (fault % 2 === 0) {
        const at = random.integerBelow(workerCount);
        this.#workers[at]?.program.kill();
        this.#workers[at] = this.#startWorker(at + 1);
        timeline.print(`kill -9 of worker ${at + 1}`);
      }
      await delay(durationMs / faults);
    }
    return writableMs;
  }

  #startWorker(number: number): Worker {
    const program = this.#start(number, 'process-complex', (line) => {
      const [, state] = /^StateChange: \w+ -> (\w+)$/.exec(line) ?? [];
      if (state !== undefined) worker.isRunning = state === 'RUNNING';
      if (line === 'EOS-TEST-CLIENT-EXCEPTION') this.#exceptions += 1;
    });
    const worker = { program, isRunning: false };
    return worker;
  }

  async #untilRunning(): Promise<boolean> {
    const endMs = this.#timeline.nowMs + startMsMax;
    while (!this.#workers.every(({ isRunning }) => isRunning)) {
      if (this.#timeline.nowMs > endMs || this.#workers.some(({ program }) => program.hasFailed)) return false;
      await delay(lookMs);
    }
    return true;
  }

  async #verify(): Promise<boolean> {
    let isVerified = false;
    const verifier = this.#start(0, 'verify-complex', (line) => (isVerified ||= line === 'ALL-RECORDS-DELIVERED'));
    await Promise.race([verifier.waitForEnd(), delay(verifyMsMax, false, { ref: false })]);
    return isVerified;
  }

  /** Each worker has its own state folder, and therefore its own transactional ids, also after a restart. */
  #start(number: number, command: string, onLine: (line: string) => void): KafkaProgram {
    const folder = join(this.#quorum.folder, `streams-${number}`);
    const config = `${folder}.properties`;
    const settings = {
      'bootstrap.servers': this.#quorum.kafkaEndpoints.join(','),
      'processing.guarantee': 'exactly_once_v2',
      'session.timeout.ms': sessionMs,
      'state.dir': folder,
    };
    writeFileSync(
      config,
      Object.entries(settings)
        .map((pair) => pair.join('='))
        .join('\n'),
    );
    const program = new KafkaProgram(this.#classes, [testClass, config, command], onLine, true);
    this.#programs.add(program);
    return program;
  }
}
