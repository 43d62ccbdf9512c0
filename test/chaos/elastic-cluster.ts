/**
 * `make chaos KIND=elastic`: during writes, two brokers join, get replicas, are drained and removed. After some
 * repetitions, the data folder of another broker is deleted. No acknowledged record may be missing, no partition may
 * stay without a leader, and all partitions must have all replicas again without a command for them.
 *
 * The run compares the latency of producers with and without moves, and the predicted duration of the moves with the
 * real duration.
 */
import { execFile } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { assert } from '../../src/base/assert.ts';
import { brokerId } from '../../src/base/ids.ts';
import type { BrokerImage } from '../../src/metadata/image.ts';
import type { Codec } from '../../src/ports/codec.ts';
import {
  drainBrokerRequestCodec,
  drainBrokerResponseCodec,
  listBrokersRequestCodec,
  listBrokersResponseCodec,
  removeBrokerRequestCodec,
  removeBrokerResponseCodec,
} from '../../src/wire/api/cluster.ts';
import { median } from '../bench/percentile.ts';
import { builtProgram } from '../e2e/built-program.ts';
import type { FaultWorkloadOptions, OneFault } from './fault-workload.ts';
import { HalfLoad, type LoadMeasurement } from './half-load.ts';
import type { QuorumMember } from './local-quorum.ts';
import { RecordPartitions } from './record-partitions.ts';
import { recordsWritableMsMax, runRecordsDuring } from './record-workload.ts';
import { LargeTopic, replaceOne } from './replaced-disks.ts';

const joiningCount = 2;
const lookMs = 200;
const callMsMax = 5_000;
const moveMsMax = 4 * 3_600_000;
/**
 * The history contains all records of these producers, and a run can last for hours, so the producers are slow. The
 * load that `HalfLoad` creates is not in the history.
 */
const producerPauseMs = 100;
const latencyRatioMax = 1.5;
const durationErrorMax = 0.25;
/** The model ignores delays of some seconds, which are a large part of a short move. */
const judgedMsMin = 60_000;

export interface ElasticOptions extends Omit<FaultWorkloadOptions, 'faults'> {
  readonly mebibytes: number;
  /** Number of times that brokers join and leave the cluster. */
  readonly runs: number;
  /** Duration of each measurement without moves. */
  readonly quietMs: number;
}

export async function runElasticCluster(options: ElasticOptions): Promise<readonly string[]> {
  const { runs, print } = options;
  const run = new ElasticRun(options);
  const injectFault = (fault: OneFault, problems: string[]): Promise<number> => run.perform(fault, problems);
  const faults = 2 * runs + 1;
  const problems = await runRecordsDuring(injectFault, { ...options, faults, producerPauseMs }, nodes);
  const goals = run.judge(problems);
  print('');
  for (const { isReached, text } of goals) print(`${isReached ? 'reached' : 'MISSED '}  ${text}`);
  return [...problems, ...goals.flatMap(({ isReached, text }) => (isReached ? [] : [`missed goal: ${text}`]))];
}

const nodes = { roles: 'quorum', separateBrokers: 3 } as const;

interface Goal {
  readonly isReached: boolean;
  readonly text: string;
}

interface MoveDuration {
  readonly name: string;
  readonly predictedMs: number;
  readonly tookMs: number;
}

class ElasticRun {
  readonly #options: ElasticOptions;
  /** Without the joining brokers. */
  readonly #quiet: LoadMeasurement[] = [];
  /** After the brokers have joined, and before replicas move. The additional processes need processor time. */
  readonly #joinedQuiet: LoadMeasurement[] = [];
  readonly #moving: LoadMeasurement[] = [];
  /** After the moves to the joined brokers. Producers then wait for replicas on more processes than before. */
  readonly #balanced: LoadMeasurement[] = [];
  readonly #durations: MoveDuration[] = [];
  #longestWaitMs = 0;
  #data: LargeTopic | undefined;
  #load: HalfLoad | undefined;
  #joined: readonly QuorumMember[] = [];

  constructor(options: ElasticOptions) {
    this.#options = options;
  }

  /** Performs one step, and returns the longest time in which a partition accepted no batch. */
  async perform(fault: OneFault, problems: string[]): Promise<number> {
    const { runs, mebibytes } = this.#options;
    const data = (this.#data ??= await LargeTopic.write(fault, mebibytes));
    const load = (this.#load ??= await HalfLoad.start(fault));
    const [first] = fault.quorum.brokers;
    assert(first !== undefined, 'the cluster has a broker');
    const operator = new Operator(first.process.addresses.api);
    const isLast = fault.fault > 2 * runs;
    const step = async (): Promise<void> => {
      if (isLast) await load.measureDuring(() => replaceOne(fault, data, { problems, killsAnother: false }));
      else if (this.#joined.length === 0) await this.#grow(fault, operator, load);
      else await this.#shrink(fault, operator, load);
    };
    const tookMs = await longestWait(fault, step);
    this.#longestWaitMs = Math.max(this.#longestWaitMs, tookMs);
    operator.close();
    if (!isLast) return tookMs;
    load.end();
    problems.push(...(await data.check()));
    return tookMs;
  }

  judge(problems: readonly string[]): readonly Goal[] {
    const lost = problems.filter((problem) => /^(lost-write|unseen)|large records are missing$/.test(problem)).length;
    const quiet = medianOf(this.#quiet);
    const joined = medianOf(this.#joinedQuiet);
    const moving = medianOf(this.#moving);
    const balanced = medianOf(this.#balanced);
    return [
      { isReached: lost === 0, text: lost === 0 ? 'no record was lost' : `records were lost: ${lost} problems` },
      {
        isReached: this.#longestWaitMs < recordsWritableMsMax,
        text: `longest time in which a partition had no leader or accepted no record: ${this.#longestWaitMs.toFixed(0)} ms (goal: below ${recordsWritableMsMax} ms)`,
      },
      {
        isReached: moving.p99Ms <= latencyRatioMax * quiet.p99Ms,
        text: `median p99 latency of producers in ${this.#options.runs} runs: ${latencyText(quiet)} without moves, ${latencyText(joined)} after brokers joined, ${latencyText(moving)} with moves, ${latencyText(balanced)} after the moves to the joined brokers (goal: at most ${latencyRatioMax} times)`,
      },
      ...this.#durations.map(checkDuration),
    ];
  }

  async #grow(fault: OneFault, operator: Operator, load: HalfLoad): Promise<void> {
    const { quorum } = fault;
    const quiet = await load.measureFor(this.#options.quietMs);
    this.#quiet.push(quiet);
    fault.timeline.print(`p99 latency of producers before the moves: ${latencyText(quiet)}`);
    const joined: QuorumMember[] = [];
    for (let count = 0; count < joiningCount; count += 1) joined.push(await quorum.joinBroker());
    this.#joined = joined;
    const ids = idsOf(joined);
    await operator.until((brokers) => ids.every((id) => brokers.get(id)?.state === 'active'));
    this.#joinedQuiet.push(await load.measureFor(this.#options.quietMs));
    const { durationMs } = await operator.plan('partition', 'balance');
    const plan = { name: `${ids.length} brokers joined`, predictedMs: durationMs };
    await this.#measure(fault, plan, load, () => operator.run('partition', 'balance'));
    const balanced = await load.measureFor(this.#options.quietMs);
    this.#balanced.push(balanced);
    fault.timeline.print(`p99 latency of producers after the moves: ${latencyText(balanced)}`);
  }

  async #shrink(fault: OneFault, operator: Operator, load: HalfLoad): Promise<void> {
    const { quorum } = fault;
    const ids = idsOf(this.#joined);
    const last = ids.at(-1);
    assert(last !== undefined, 'brokers have joined');
    for (const id of ids) if (id !== last) await operator.drain(id);
    // The plan also contains the moves of the brokers that are already draining.
    const { durationMs } = await operator.plan('broker', 'drain', String(last));
    const plan = { name: `${ids.length} brokers were drained`, predictedMs: durationMs };
    await this.#measure(fault, plan, load, async () => {
      await operator.drain(last);
      await operator.until((brokers) => ids.every((id) => brokers.get(id)?.replicaCount === 0));
    });
    for (const id of ids) await operator.remove(id);
    for (const member of this.#joined) await quorum.drop(member);
    this.#joined = [];
  }

  /** Measures the duration of the moves, and the latency of producers meanwhile. */
  async #measure(
    { timeline }: OneFault,
    plan: Omit<MoveDuration, 'tookMs'>,
    load: HalfLoad,
    move: () => Promise<unknown>,
  ): Promise<void> {
    const startMs = timeline.nowMs;
    const moving = await load.measureDuring(async () => {
      await move();
      const duration = { ...plan, tookMs: timeline.nowMs - startMs };
      this.#durations.push(duration);
      timeline.print(textOf(duration));
    });
    this.#moving.push(moving);
    const pieces = moving.piecesP99Ms.map((p99Ms) => p99Ms.toFixed(0)).join(', ');
    timeline.print(`p99 latency of producers during the moves: ${latencyText(moving)}; in each piece: ${pieces} ms`);
  }
}

type MedianLoad = Omit<LoadMeasurement, 'piecesP99Ms'>;

function medianOf(measurements: readonly LoadMeasurement[]): MedianLoad {
  return {
    p99Ms: median(measurements.map(({ p99Ms }) => p99Ms)),
    busyShare: median(measurements.map(({ busyShare }) => busyShare)),
  };
}

function latencyText({ p99Ms, busyShare }: MedianLoad): string {
  return `${p99Ms.toFixed(1)} ms (processors ${(100 * busyShare).toFixed(0)} % busy)`;
}

function idsOf(members: readonly QuorumMember[]): readonly number[] {
  return members.map(({ process }) => Number(process.voterId));
}

function textOf({ name, predictedMs, tookMs }: MoveDuration): string {
  return `${name}: predicted ${(predictedMs / 1000).toFixed(1)} s, took ${(tookMs / 1000).toFixed(1)} s`;
}

/** Before the first moves, the brokers have not measured the rate of a copy yet. */
function checkDuration(duration: MoveDuration, number: number): Goal {
  const { predictedMs, tookMs } = duration;
  const isJudged = number > 0 && tookMs >= judgedMsMin;
  const goal = isJudged
    ? `goal: at most ${100 * durationErrorMax} % difference`
    : 'no goal for the first or a short move';
  const isReached = !isJudged || Math.abs(predictedMs - tookMs) <= durationErrorMax * tookMs;
  return { isReached, text: `${textOf(duration)} (${goal})` };
}

/** Returns the longest time in which a partition accepted no batch while `step` ran. */
async function longestWait({ untilWritable }: OneFault, step: () => Promise<unknown>): Promise<number> {
  const over = new AbortController();
  const running = step().finally(() => over.abort());
  // If the step fails, the run ends at once. After a successful step, the last wait must end as well.
  const failure = running.then(() => new Promise<never>(() => {}));
  let longestMs = 0;
  while (!over.signal.aborted) longestMs = Math.max(longestMs, await Promise.race([untilWritable(), failure]));
  await running;
  return longestMs;
}

type Brokers = ReadonlyMap<number, BrokerImage>;

/** Sends the requests of an operator to one broker. */
class Operator {
  readonly #places: RecordPartitions;
  readonly #endpoint: string;

  constructor(endpoint: string) {
    this.#places = new RecordPartitions([endpoint]);
    this.#endpoint = endpoint;
  }

  /** Returns the predicted moves of a command. */
  async plan(...words: readonly string[]): Promise<{ readonly durationMs: number }> {
    return JSON.parse(await this.run(...words, '--plan')) as { readonly durationMs: number };
  }

  /** Runs a command of the command line, and returns its output. */
  async run(...words: readonly string[]): Promise<string> {
    const options = ['--brokers', this.#endpoint, '--output', 'json', '--timeout', '30s'];
    const ran = await promisify(execFile)(process.execPath, [builtProgram(), ...words, ...options], {
      maxBuffer: 256 * 1024 * 1024,
    });
    return ran.stdout;
  }

  async drain(id: number): Promise<void> {
    const command = {
      type: 'set-broker-draining',
      brokerId: brokerId(id),
      isDraining: true,
      validateOnly: false,
    } as const;
    const codecs = [drainBrokerRequestCodec, drainBrokerResponseCodec] as const;
    await this.#call('DrainBroker', { command, requestId: undefined }, codecs);
  }

  async remove(id: number): Promise<void> {
    const command = { type: 'remove-broker', brokerId: brokerId(id), ifExists: false, validateOnly: false } as const;
    const codecs = [removeBrokerRequestCodec, removeBrokerResponseCodec] as const;
    await this.#call('RemoveBroker', { command, requestId: undefined }, codecs);
  }

  /** Resolves when the condition is true for the registered brokers. */
  async until(isReached: (brokers: Brokers) => boolean): Promise<void> {
    const endMs = performance.now() + moveMsMax;
    while (performance.now() < endMs) {
      const request = { page: { size: undefined, token: '' }, consistency: 'linearizable' } as const;
      const codecs = [listBrokersRequestCodec, listBrokersResponseCodec] as const;
      const { brokers } = await this.#call('ListBrokers', request, codecs);
      if (isReached(new Map(brokers.map((broker) => [broker.brokerId, broker])))) return;
      await delay(lookMs);
    }
    throw new Error(`the brokers did not reach the expected state within ${moveMsMax} ms`);
  }

  close(): void {
    this.#places.close();
  }

  async #call<Request, Response>(
    method: string,
    request: Request,
    [requestCodec, replyCodec]: readonly [Codec<Request>, Codec<Response>],
  ): Promise<Response> {
    for (let tries = 0; ; tries += 1) {
      const call = { method: `odradek.v1.ClusterService/${method}`, request, requestCodec, replyCodec };
      const reply = await this.#places.call(this.#endpoint, { ...call, deadlineMs: callMsMax });
      if (reply.ok) return reply.value;
      if (tries > 10) throw new Error(`${method} failed: ${reply.problem.message}`);
      await delay(lookMs);
    }
  }
}
