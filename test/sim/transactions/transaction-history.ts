/**
 * The history of the transactions and polls of all programs, and its check.
 */
import { assert } from '../../../src/base/assert.ts';
import type { Finding } from '../../../src/simulation/scenario.ts';
import { checkLogHistory } from '../../../src/testing/history/checker.ts';
import type {
  HistoryLine,
  HistoryPartition,
  PolledPartition,
  TransactionCommit,
  TransactionSend,
} from '../../../src/testing/history/history.ts';
import { checkOptions, findingOf } from '../three-nodes.ts';

export type Outcome = 'committed' | 'aborted' | 'unknown';

const lineTypes = { committed: 'ok', aborted: 'fail', unknown: 'info' } as const;

export class TransactionHistory {
  readonly nowMs: () => number;
  readonly #lines: HistoryLine[] = [];
  #processes = 0;
  #values = 0;
  #commits = 0;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  /** Number of transactions whose commit the cluster has acknowledged. */
  get commits(): number {
    return this.#commits;
  }

  /** A program gets a new process after each crash. Its last transaction before the crash keeps an unknown outcome. */
  addProcess(): HistoryProcess {
    this.#processes += 1;
    return new HistoryProcess(this, this.#processes);
  }

  /** Programs send a number again after an abort. The suffix shows the checker which attempt a consumer has read. */
  uniqueValue(number: number): string {
    this.#values += 1;
    return `${number}/${this.#values}`;
  }

  write(line: HistoryLine): void {
    if (line.f === 'txn' && line.type === 'ok') this.#commits += 1;
    this.#lines.push(line);
  }

  /** The caller has read all partitions to the end after the last commit. */
  judge(rules: Parameters<typeof checkLogHistory>[1]): Finding | undefined {
    const judged = checkLogHistory(this.#lines, { ...checkOptions, ...rules });
    assert(judged.ok, 'clients write valid histories', { judged });
    return findingOf(judged.value, 'the history of the transactions has no violation');
  }
}

/** Returns the number in a result of `uniqueValue`. */
export function numberOf(value: string): number {
  return Number.parseInt(value, 10);
}

export function textOf(bytes: Uint8Array | null): string {
  return Buffer.from(bytes ?? []).toString();
}

/** Writes the lines of one client, which has at most one open poll or transaction. */
export class HistoryProcess {
  readonly #history: TransactionHistory;
  readonly #process: number;

  constructor(history: TransactionHistory, process: number) {
    this.#history = history;
    this.#process = process;
  }

  /** Returns a function that records the outcome. */
  beginTransaction(value: readonly (TransactionSend | TransactionCommit)[]): (outcome: Outcome) => void {
    this.#history.write({ ...this.#moment(), f: 'txn', type: 'invoke', value });
    return (outcome) => this.#history.write({ ...this.#moment(), f: 'txn', type: lineTypes[outcome], value });
  }

  beginPoll(): void {
    this.#history.write({ ...this.#moment(), f: 'poll', type: 'invoke' });
  }

  endPoll(value: readonly PolledPartition[]): void {
    this.#history.write({ ...this.#moment(), f: 'poll', type: 'ok', value });
  }

  seek(partition: HistoryPartition, offset: number): void {
    this.#history.write({ ...this.#moment(), f: 'assign', type: 'ok', value: [{ ...partition, offset }] });
  }

  subscribe(topic: string): void {
    this.#history.write({ ...this.#moment(), f: 'subscribe', type: 'ok', value: [topic] });
  }

  #moment(): { readonly t: number; readonly process: number } {
    return { t: this.#history.nowMs(), process: this.#process };
  }
}
