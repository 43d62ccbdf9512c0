/**
 * Starts the processes that create load, and runs one load on all processes. The processes begin together, and only
 * operations between two times count. The processor time of the load processes and the brokers is read at the same two
 * times.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Latencies } from './latencies.ts';
import {
  sharedNowMs,
  type FromLoadProcess,
  type LoadJob,
  type LoadReport,
  type Span,
  type ToLoadProcess,
} from './load.ts';
import { UsageWatch, type Usage } from './process-usage.ts';

/** Maximum time for connections, for the search and the filling of topics, and for the compilation of code. */
const readyMsMax = 60_000;
/** The processes have no special flags, like the programs of most users. */
const program = fileURLToPath(new URL('load-process.ts', import.meta.url));

export interface LoadTimes {
  readonly warmUpMs: number;
  readonly lastsMs: number;
}

export interface LoadResult {
  /** Records per second, for each job and each time slot. */
  readonly rates: readonly (readonly number[])[];
  readonly latencies: readonly Latencies[];
  readonly servers: Usage;
  readonly clients: Usage;
  readonly seconds: number;
}

export class LoadProcesses {
  readonly #members: LoadProcess[] = [];

  /** Runs one process per job. The measurement starts when all processes are ready. */
  async run(jobs: readonly LoadJob[], serverPids: readonly number[], times: LoadTimes): Promise<LoadResult> {
    while (this.#members.length < jobs.length) this.#members.push(new LoadProcess());
    const members = this.#members.slice(0, jobs.length);
    const reports = members.map((member, at) => member.begin(jobs[at] as LoadJob));
    const failure = Promise.all(reports);
    await Promise.race([Promise.all(members.map((member) => member.untilItRuns())), failure]);
    const beginMs = sharedNowMs() + times.warmUpMs;
    const slotMs = Math.min(1000, times.lastsMs / 10);
    const span: Span = { beginMs, endMs: beginMs + times.lastsMs, slotMs };
    for (const member of members) member.send({ type: 'span', span });
    await Promise.race([delay(beginMs - sharedNowMs()), failure]);
    const [servers, clients] = [new UsageWatch(serverPids), new UsageWatch(members.map(({ pid }) => pid))];
    await Promise.race([delay(span.endMs - sharedNowMs()), failure]);
    const used = { servers: servers.end(), clients: clients.end() };
    const ended = await failure;
    return { ...used, ...summed(ended, slotMs), seconds: times.lastsMs / 1000 };
  }

  end(): void {
    for (const member of this.#members) member.end();
  }
}

function summed(reports: readonly LoadReport[], slotMs: number): Pick<LoadResult, 'rates' | 'latencies'> {
  const latencies = reports.map((report) => {
    const all = new Latencies();
    all.addAll(report.latencies);
    return all;
  });
  return {
    rates: reports.map(({ slots }) => slots.map((count) => (count * 1000) / slotMs)),
    latencies,
  };
}

class LoadProcess {
  readonly #child: ChildProcess;
  #onMessage: (message: FromLoadProcess) => void = () => {};
  #onRuns: () => void = () => {};
  #runs = Promise.resolve();

  constructor() {
    this.#child = fork(program, { execArgv: ['--import', 'tsx'] });
    this.#child.on('message', (message) => this.#onMessage(message as FromLoadProcess));
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  send(message: ToLoadProcess): void {
    this.#child.send(message);
  }

  begin(job: LoadJob): Promise<LoadReport> {
    this.#runs = new Promise((resolve) => (this.#onRuns = resolve));
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error('a load process has ended'));
      this.#child.once('exit', onExit);
      this.#onMessage = (message) => {
        if (message.type === 'runs') this.#onRuns();
        if (message.type !== 'done' && message.type !== 'failed') return;
        this.#child.off('exit', onExit);
        if (message.type === 'done') resolve(message.report);
        else reject(new Error(message.why));
      };
      this.send({ type: 'prepare', job });
    });
  }

  async untilItRuns(): Promise<void> {
    const late = new AbortController();
    const tooLate = delay(readyMsMax, undefined, { signal: late.signal }).then(() => {
      throw new Error(`a load did not start within ${readyMsMax} ms`);
    });
    try {
      await Promise.race([this.#runs, tooLate]);
    } finally {
      late.abort();
      tooLate.catch(() => {});
    }
  }

  end(): void {
    this.#child.disconnect();
  }
}
