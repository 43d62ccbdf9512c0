/**
 * Transaction markers: control batches that end a transaction (Kafka: EndTransactionMarker). A marker has one
 * uncompressed record. All integers are big-endian:
 *
 *   key: version 2 bytes | type 2 bytes (0: abort, 1: commit)        value: version 2 bytes | coordinator epoch 4 bytes
 */
import { assert } from '../base/assert.ts';
import type { TransactionOutcome } from '../base/transactions.ts';
import { decompressRecords } from './decompress.ts';
import { BatchEncoder } from './encoder.ts';
import type { BatchHeader } from './header.ts';

export interface TransactionMarker {
  readonly outcome: TransactionOutcome;
  /**
   * Leader epoch of the `__transactions` partition that the transaction coordinator leads. A new coordinator has a
   * higher epoch, so a partition can reject markers from the old coordinator.
   */
  readonly coordinatorEpoch: number;
}

export interface MarkerIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly timestampMs: number;
}

/** The type field of a marker is the index of its outcome in this list. */
const outcomes: readonly TransactionOutcome[] = ['abort', 'commit'];
const version = 0;
const keyBytes = 4;
const valueBytes = 6;
const markerBytesMax = 256;

export function encodeMarker(
  { outcome, coordinatorEpoch }: TransactionMarker,
  { producerId, producerEpoch, timestampMs }: MarkerIdentity,
): Uint8Array {
  const key = new DataView(new ArrayBuffer(keyBytes));
  key.setInt16(0, version);
  key.setInt16(2, outcomes.indexOf(outcome));
  const value = new DataView(new ArrayBuffer(valueBytes));
  value.setInt16(0, version);
  value.setInt32(2, coordinatorEpoch);
  const encoder = new BatchEncoder({ batchBytesTarget: markerBytesMax, batchBytesMax: markerBytesMax });
  const record = { key: new Uint8Array(key.buffer), value: new Uint8Array(value.buffer) };
  assert(
    encoder.append({ ...record, timestampMs: Math.floor(timestampMs) }) === 'appended',
    'a marker must fit into its batch',
  );
  // The base sequence -1 means that the marker has no sequence number. The next batch of the producer therefore
  // continues the sequence without a gap.
  const producer = { id: producerId, epoch: producerEpoch, baseSequence: -1 };
  return encoder.finishOwned({ producer, isTransactional: true, isControl: true });
}

/**
 * Reads the transaction marker in a control batch. Returns undefined if the batch is unreadable or contains no marker.
 */
export function readMarker(header: BatchHeader): TransactionMarker | undefined {
  const records = decompressRecords(header);
  if (!records.ok || !records.value.next()) return undefined;
  const { borrowedKey: key, borrowedValue: value } = records.value;
  if (key === null || key.length < keyBytes || value === null || value.length < valueBytes) return undefined;
  const outcome = outcomes[new DataView(key.buffer, key.byteOffset).getInt16(2)];
  const coordinatorEpoch = new DataView(value.buffer, value.byteOffset).getInt32(2);
  return outcome === undefined ? undefined : { outcome, coordinatorEpoch: Math.max(0, coordinatorEpoch) };
}
