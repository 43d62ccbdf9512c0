/**
 * Writes the changes of the Raft store, one batch at a time, to the key-value store and to the redo log. After any
 * failure, the writer rejects every call, because it no longer knows which data is on the disk. After a failed sync,
 * reads can return bytes that are only in memory.
 */
import { assert, FaultError, InvariantError } from '../../base/assert.ts';
import type { KeyValueStore } from '../../ports/key-value-store.ts';
import { redoBytesMax, type RedoLog } from './redo-log.ts';
import {
  encodeState,
  entryKey,
  writesForState,
  type EncodedState,
  type PlacedRecord,
  type StoreSummary,
  type RaftState,
} from './records.ts';

/** Maximum number of waiting operations. Only a bug in the callers can cause more. */
const waitingOperationsMax = 64;
const droppedKeysPerBatchMax = 1024;

export class RaftBatchWriter {
  readonly #store: KeyValueStore;
  readonly #redoLog: RedoLog;
  #state: EncodedState;
  #lastOperation: Promise<unknown> = Promise.resolve();
  #waitingOperations = 0;
  #failure: FaultError | undefined;
  #isCommitting = false;

  constructor({ store, redoLog, state }: { store: KeyValueStore; redoLog: RedoLog; state: EncodedState }) {
    this.#store = store;
    this.#redoLog = redoLog;
    this.#state = state;
  }

  get state(): RaftState {
    return this.#state.state;
  }

  /** Runs `act` after all earlier operations. If `act` rejects, the store accepts no calls until it is opened again. */
  async runInOrder<Value>(act: () => Promise<Value>): Promise<Value> {
    if (this.#failure !== undefined) throw this.#failure;
    assert(
      this.#waitingOperations < waitingOperationsMax,
      'the number of waiting operations must not exceed its limit',
      {
        waitingOperationsMax,
      },
    );
    this.#waitingOperations += 1;
    const turn = this.#lastOperation.then(() => this.orFail(act));
    // The next operation must start even if this one rejects, so `#lastOperation` ignores the error. The caller of this
    // operation gets the error.
    this.#lastOperation = turn.then(
      () => {},
      () => {},
    );
    try {
      return await turn;
    } finally {
      this.#waitingOperations -= 1;
    }
  }

  /** Runs `act`. If `act` hits a disk error or damaged data, the store accepts no calls until it is opened again. */
  async orFail<Value>(act: () => Promise<Value>): Promise<Value> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      return await act();
    } catch (cause) {
      if (cause instanceof InvariantError) throw cause;
      this.#failure ??=
        cause instanceof FaultError
          ? cause
          : new FaultError('the raft store failed and accepts no calls until it is opened again', {}, cause);
      throw this.#failure;
    }
  }

  /**
   * Writes one batch to the key-value store and to the redo log. The caller must run this function within `runInOrder`.
   */
  async commit(facts: StoreSummary, records: readonly PlacedRecord[]): Promise<void> {
    assert(!this.#isCommitting, 'two batches must not be written at the same time');
    this.#isCommitting = true;
    const { sequence, directoryId, logLast } = this.#state.state;
    const next = encodeState({ ...facts, directoryId, sequence: sequence + 1, previousCrc: this.#state.crc });
    const writes = writesForState({ lastBefore: logLast.index, next, records });
    const redoBytes = records.reduce((total, { record }) => total + 4 + record.length, 0);
    if (redoBytes <= redoBytesMax) {
      await settleAll([this.#store.batch(writes, { sync: true }), this.#redoLog.write({ state: next, redo: records })]);
    } else {
      // The batch is too large for the redo log. The slot of the redo log therefore contains only the state record,
      // without the log entries. A restart treats such a slot as proof that the key-value store has synced the batch.
      // The slot must therefore be written after that sync.
      await this.#store.batch(writes, { sync: true });
      await this.#redoLog.write({ state: next, redo: undefined });
    }
    this.#state = next;
    this.#isCommitting = false;
  }

  /**
   * Deletes the entries that precede the start of the log, without a sync. If they reappear after a crash, the next
   * start deletes them again.
   */
  async dropEntries({ from, to }: { from: number; to: number }): Promise<void> {
    assert(to <= this.state.logStart.index, 'entries after the start of the log must not be deleted', { from, to });
    for (let first = from; first <= to; first += droppedKeysPerBatchMax) {
      const count = Math.min(droppedKeysPerBatchMax, to - first + 1);
      const removes = Array.from({ length: count }, (_, offset) => entryKey(first + offset));
      await this.runInOrder(() =>
        this.#store.batch(
          removes.map((key) => ({ type: 'remove', key })),
          { sync: false },
        ),
      );
    }
  }

  async close(): Promise<void> {
    this.#failure ??= new FaultError('the raft store is closed', {});
    await this.#lastOperation;
    await this.#redoLog.close();
    await this.#store.close();
  }
}

/** Waits for all writes, then rejects if one of them failed. */
export async function settleAll(writes: readonly Promise<void>[]): Promise<void> {
  const outcomes = await Promise.allSettled(writes);
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}
