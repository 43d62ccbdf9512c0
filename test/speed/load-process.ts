/**
 * A process with one client of any log. The parent process sends one load after the other. The process continues
 * between loads, so that its code is compiled, as in a program that has run for some time.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { Latencies } from './latencies.ts';
import type { LogClient, OpenLogClient } from './log-client.ts';
import {
  sharedNowMs,
  type FromLoadProcess,
  type Load,
  type LoadJob,
  type LoadReport,
  type Span,
  type ToLoadProcess,
} from './load.ts';

/** Interval of a paced load. The process sends all due records of one interval together. */
const tickMs = 1;
const stampDigits = 16;
const filledAtOnce = 1000;
/** Readers of a paced load wait for late records up to this time. */
const lateMsMax = 1000;

/** Counts the records within the measured time span. Before the span is known, all records belong to the warm-up. */
class Recorder {
  readonly latencies = new Latencies();
  #span: Span = { beginMs: Infinity, endMs: Infinity, slotMs: 1 };
  #slots: number[] = [];

  set span(span: Span) {
    this.#span = span;
    this.#slots = Array.from({ length: Math.round((span.endMs - span.beginMs) / span.slotMs) }, () => 0);
  }

  get endMs(): number {
    return this.#span.endMs;
  }

  readonly isOver = (): boolean => sharedNowMs() >= this.#span.endMs;

  count(records: number, nowMs: number, tookMs: number | undefined): void {
    const { beginMs, endMs, slotMs } = this.#span;
    if (nowMs < beginMs || nowMs >= endMs) return;
    const slot = Math.floor((nowMs - beginMs) / slotMs);
    this.#slots[slot] = (this.#slots[slot] ?? 0) + records;
    if (tookMs !== undefined) this.latencies.add(tookMs, records);
  }

  /** Counts records by their due time, so that late records after the end of the span also count. */
  countLate(records: number, dueMs: number, nowMs: number): void {
    const { beginMs, endMs } = this.#span;
    if (dueMs >= beginMs && dueMs < endMs) this.latencies.add(nowMs - dueMs, records);
  }

  get report(): LoadReport {
    return { slots: this.#slots, latencies: this.latencies.counts };
  }
}

const recorder: { now: Recorder } = { now: new Recorder() };

function print(message: FromLoadProcess): void {
  process.send?.(message);
}

async function carryOut({ client: plan, load }: LoadJob): Promise<void> {
  const counting = new Recorder();
  recorder.now = counting;
  const { openLogClient } = (await import(plan.module)) as { readonly openLogClient: OpenLogClient };
  const opened = await openLogClient(plan);
  let closing: Promise<void> | undefined;
  // Some clients fail if the process closes them twice.
  const client = { ...opened, close: () => (closing ??= opened.close()) };
  try {
    await run(client, load, counting);
  } finally {
    await client.close();
  }
  print({ type: 'done', report: counting.report });
}

async function run(client: LogClient, load: Load, counting: Recorder): Promise<void> {
  switch (load.type) {
    case 'flood':
      return flood(client, load, counting);
    case 'paced':
      return pace(client, load, counting);
    case 'read':
      return read(client, load, counting);
    default:
      return load satisfies never;
  }
}

async function flood(client: LogClient, load: Load & { type: 'flood' }, counting: Recorder): Promise<void> {
  const { lanes, recordsAtOnce, recordBytes } = load;
  const records = client.prepare(Array.from({ length: recordsAtOnce }, (_, at) => valueOf(`${at} `, recordBytes)));
  await client.send(records);
  print({ type: 'runs' });
  const lane = async (): Promise<void> => {
    // The loop reads the clock once per record, because more calls would be a large part of the work.
    for (let nowMs = sharedNowMs(); nowMs < counting.endMs;) {
      const beforeMs = nowMs;
      await client.send(records);
      nowMs = sharedNowMs();
      counting.count(recordsAtOnce, nowMs, nowMs - beforeMs);
    }
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

async function pace(client: LogClient, load: Load & { type: 'paced' }, counting: Recorder): Promise<void> {
  const { recordsPerSecond, recordBytes } = load;
  await client.send(client.prepare([stampedValue(sharedNowMs(), recordBytes)]));
  print({ type: 'runs' });
  const beganMs = sharedNowMs();
  const sending = new Set<Promise<void>>();
  let sent = 0;
  while (!counting.isOver()) {
    const nowMs = sharedNowMs();
    const due = Math.floor(((nowMs - beganMs) * recordsPerSecond) / 1000) - sent;
    if (due > 0) {
      // The due time of the first record counts for all records of the interval.
      const dueMs = beganMs + ((sent + 1) * 1000) / recordsPerSecond;
      sent += due;
      const records = client.prepare(Array.from({ length: due }).fill(stampedValue(dueMs, recordBytes)) as string[]);
      const acknowledged = client.send(records).then(() => {
        const ackedMs = sharedNowMs();
        counting.count(due, ackedMs, undefined);
        counting.countLate(due, dueMs, ackedMs);
        sending.delete(acknowledged);
      });
      sending.add(acknowledged);
    }
    await delay(Math.max(tickMs, 1000 / recordsPerSecond - (sharedNowMs() - nowMs)));
  }
  await Promise.all(sending);
}

async function read(client: LogClient, load: Load & { type: 'read' }, counting: Recorder): Promise<void> {
  if (load.filledWith !== undefined) await fill(client, load.filledWith);
  let hasBegun = false;
  const onRecords = (count: number, oldestValue: () => string): void => {
    if (!hasBegun) print({ type: 'runs' });
    hasBegun = true;
    const nowMs = sharedNowMs();
    if (count === 0) return;
    counting.count(count, nowMs, undefined);
    if (load.stamped) counting.countLate(count, Number(oldestValue().slice(0, stampDigits)), nowMs);
  };
  const untilMs = (): number => counting.endMs + (load.stamped ? lateMsMax : 0);
  const reading = client.read(load.from, onRecords, () => sharedNowMs() >= untilMs());
  // If no records arrive any more, no callback would check whether the time is over.
  let isOver = false;
  const isClosed = until(untilMs).then(() => {
    isOver = true;
    return client.close();
  });
  const hasRead = reading.catch((problem: unknown) => {
    // The error is expected if the process closed the client during a read.
    if (!isOver) throw problem;
  });
  // Some clients do not tell their reader that they are closed.
  await Promise.race([isClosed, hasRead.then(() => isClosed)]);
}

async function fill(client: LogClient, count: number): Promise<void> {
  const records = client.prepare(Array.from({ length: filledAtOnce }, (_, at) => valueOf(`${at} `, 100)));
  let left = count;
  const lane = async (): Promise<void> => {
    while (left > 0) {
      left -= filledAtOnce;
      await client.send(records);
    }
  };
  await Promise.all([lane(), lane(), lane(), lane()]);
}

/** The end time can become known while the process waits. */
async function until(endMs: () => number): Promise<void> {
  while (sharedNowMs() < endMs()) await delay(Math.min(100, Math.max(1, endMs() - sharedNowMs())));
}

function stampedValue(dueMs: number, recordBytes: number): string {
  return valueOf(dueMs.toFixed(3).padStart(stampDigits, '0'), recordBytes);
}

/** Returns a text with one byte per character that differs from the next text. */
function valueOf(beginning: string, recordBytes: number): string {
  return beginning.padEnd(recordBytes, 'odradek spools thread ').slice(0, recordBytes);
}

process.on('message', (message: ToLoadProcess) => {
  if (message.type === 'span') recorder.now.span = message.span;
  else
    carryOut(message.job).catch((problem: unknown) => {
      print({ type: 'failed', why: problem instanceof Error ? (problem.stack ?? problem.message) : String(problem) });
    });
});
process.once('disconnect', () => process.exit());
print({ type: 'idle' });
