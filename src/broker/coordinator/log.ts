/**
 * Reads and writes the records of a coordinator in one partition of its internal topic.
 */
import { leaderEpoch, offset, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { EncodedEntry } from '../../group/records.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Undecodable } from '../../ports/codec.ts';
import { BatchEncoder } from '../../record/encoder.ts';
import { BatchHeader } from '../../record/header.ts';
import { decompressRecords, splitBatches } from '../../record/decompress.ts';
import type { ReplicaPosition, PartitionHandle, ProduceOutcome } from '../partition-handles.ts';

export interface LogEntryCodec<Entry> {
  encode(entry: Entry): EncodedEntry;
  decode(entry: EncodedEntry): Result<Entry, Undecodable>;
}

export interface CoordinatorLogOptions<Entry> {
  readonly partitionHandle: PartitionHandle;
  readonly leaderEpoch: LeaderEpoch;
  readonly codec: LogEntryCodec<Entry>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  /**
   * Returns true if the partition has only one replica. Without a second replica, damaged records cannot be repaired.
   */
  readonly isOnlyReplica: () => boolean;
  readonly usesDiskReserve?: boolean;
}

export interface LoadedLog {
  readonly recordCount: number;
  /**
   * Number of records that the coordinator cannot read, because they are damaged or were written by a later release.
   */
  readonly unreadableCount: number;
  readonly logPosition: ReplicaPosition;
  /** End offset of the last damaged part of the log, or 0 if no part is damaged. */
  readonly damagedEnd: Offset;
}

type LoadState = { -readonly [Name in keyof LoadedLog]: LoadedLog[Name] };

const readBytesMax = 1024 * 1024;
const readWaitMs = 1000;
const writeWaitMs = 24 * 3_600_000;
const batchBytesTarget = 512 * 1024;
/** Maximum size of a batch. The limit is high, because a group with very many partitions needs a large record. */
export const coordinatorBatchBytesMax = 8 * 1024 * 1024 - 64 * 1024;

export class CoordinatorLog<Entry extends { readonly type: string }> {
  readonly #options: CoordinatorLogOptions<Entry>;

  constructor(options: CoordinatorLogOptions<Entry>) {
    this.#options = options;
  }

  /**
   * Calls `apply` for each record, with the end position of the record's batch. Returns `not-leading` while this broker
   * does not lead the partition.
   */
  async load(apply: (entry: Entry, end: ReplicaPosition) => void): Promise<Result<LoadedLog, 'not-leading'>> {
    const { partitionHandle, leaderEpoch, clock, isOnlyReplica } = this.#options;
    const [first, last] = await Promise.all([
      partitionHandle.listOffset({ spec: { type: 'earliest' }, leaderEpoch }),
      partitionHandle.listOffset({ spec: { type: 'latest' }, leaderEpoch }),
    ]);
    if (first.type !== 'found' || last.type !== 'found') return refused('not-leading');
    if (first.offset === undefined || last.offset === undefined) return refused('not-leading');
    const state: LoadState = {
      recordCount: 0,
      unreadableCount: 0,
      logPosition: { endOffset: last.offset, epoch: undefined },
      damagedEnd: offset(0),
    };
    for (let from: Offset = first.offset; from < last.offset;) {
      const deadlineMs = clock.monotonicMs() + readWaitMs;
      const request = { from, bytesMin: 1, bytesMax: readBytesMax, allowFollower: false, leaderEpoch, deadlineMs };
      const read = await partitionHandle.fetch(request).outcome;
      // A damaged replica normally loses the leadership to an undamaged replica.
      // If no other replica exists, the coordinator skips the damaged records.
      if (read.type === 'damaged' && isOnlyReplica()) {
        state.unreadableCount += 1;
        state.damagedEnd = read.to;
        from = read.to;
        continue;
      }
      if (read.type !== 'read') return refused('not-leading');
      for (const batch of splitBatches(read.ownedBytes)) this.#apply(new BatchHeader(batch), state, apply);
      // The loop ends if a read returns no batches, because the next read would start at the same offset.
      if (read.next === from) break;
      from = read.next;
    }
    return ok(state);
  }

  async write(entries: readonly Entry[]): Promise<ProduceOutcome['type']> {
    const batches = this.#batchesOf(entries);
    if (batches === undefined) return 'refused';
    const outcomes = await Promise.all(batches.map((batch) => this.#produce(batch)));
    // A write can consist of several batches. If their outcomes differ, the log may contain only a part of the write.
    const [first] = outcomes;
    if (first === undefined || outcomes.every((outcome) => outcome === first)) return first ?? 'done';
    return 'outcome-unknown';
  }

  #apply(header: BatchHeader, state: LoadState, apply: (entry: Entry, end: ReplicaPosition) => void): void {
    const epoch = leaderEpoch(header.leaderEpoch);
    state.logPosition = { ...state.logPosition, epoch };
    const cursor = decompressRecords(header);
    if (!cursor.ok) {
      state.unreadableCount += 1;
      return;
    }
    while (cursor.value.next()) {
      const { borrowedKey: key, borrowedValue: value } = cursor.value;
      const entry = key === null ? undefined : this.#options.codec.decode({ key, value });
      state.recordCount += 1;
      if (entry?.ok === true) apply(entry.value, { endOffset: offset(header.nextOffset), epoch });
      else state.unreadableCount += 1;
    }
    if (cursor.value.problem !== undefined) state.unreadableCount += 1;
  }

  /**
   * Returns undefined if a record is too large for a batch. The coordinators have limits that should prevent such
   * records. But if a limit is missing, a client request must not be able to crash the broker.
   */
  #batchesOf(entries: readonly Entry[]): Uint8Array[] | undefined {
    const { codec, clock } = this.#options;
    const encoder = new BatchEncoder({ batchBytesTarget, batchBytesMax: coordinatorBatchBytesMax });
    const batches: Uint8Array[] = [];
    const timestampMs = Math.floor(clock.wallMs());
    for (const entry of entries) {
      const record = { ...codec.encode(entry), timestampMs };
      let outcome = encoder.append(record);
      if (outcome === 'batch-full') {
        batches.push(encoder.finishOwned());
        outcome = encoder.append(record);
      }
      if (outcome !== 'appended') return undefined;
    }
    return [...batches, encoder.finishOwned()];
  }

  /**
   * Writes one batch. The produce request has a deadline of one day. The deadline is long because a timeout would leave
   * the outcome unknown: the batch could still be committed later. If another broker becomes the leader, the request
   * ends immediately.
   */
  #produce(ownedBatch: Uint8Array): Promise<ProduceOutcome['type']> {
    const { partitionHandle, leaderEpoch, clock, usesDiskReserve } = this.#options;
    const deadlineMs = clock.monotonicMs() + writeWaitMs;
    const request = { acks: 'all', ownedBatch, leaderEpoch, deadlineMs, usesDiskReserve } as const;
    return new Promise((resolve) => {
      partitionHandle.produce(request, ({ type }) => resolve(type));
    });
  }
}
