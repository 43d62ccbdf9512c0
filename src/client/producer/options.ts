/**
 * Options of a producer with their defaults and checks, and the partitioner for records without a key.
 */
import { assert } from '../../base/assert.ts';
import type { Random } from '../../ports/random.ts';
import { codecNames, findCodec, type CodecName } from '../../record/compression/codecs.ts';
import { batchHeaderBytes } from '../../record/header.ts';
import type { FieldToWrite, NewHeader } from '../../record/new-record.ts';
import type { AcksName } from '../../wire/api/log-values.ts';
import { ConsumedRecord } from '../consumer/record.ts';
import { OdradekError } from '../errors.ts';
import type { RecordToSend } from '../topic.ts';

/** The record for which a partitioner function chooses a partition. */
export interface RecordToPlace {
  readonly topic: string;
  readonly key: FieldToWrite;
  readonly value: FieldToWrite;
  readonly headers: readonly NewHeader[] | undefined;
  readonly partitionCount: number;
}

/**
 * How a producer chooses partitions:
 * - `key-hash`: by the hash of the key, like Kafka's clients. Records without a key share a partition until their batch
 *   is sent.
 * - `round-robin`: each record goes to the next partition, even if the record has a key.
 * - A function that returns the number of the partition.
 */
export type Partitioner = 'key-hash' | 'round-robin' | ((record: RecordToPlace) => number);

export interface ProducerOptions {
  /**
   * Decides when a record counts as acknowledged. Default: `all`.
   * - `all`: when all in-sync replicas have the record.
   * - `leader`: when the leader has written the record. The record is lost if the leader fails before the followers
   *   have the record.
   * - `none`: when the client has sent the record to the leader.
   */
  readonly acks?: AcksName;
  /** Compression of batches. Default: `none`. */
  readonly compression?: CodecName;
  /** Chooses the partition of each record that has no `partition` field. Default: `key-hash`. */
  readonly partitioner?: Partitioner;
  /**
   * Maximum time for which the producer waits for more records before it sends a batch. The producer waits only while
   * other batches of the same partition are in flight. So there is no delay if a program awaits each `send` before the
   * next one. Default: 5 ms.
   */
  readonly lingerMs?: number;
  /**
   * Size at which a batch is full, before compression. The producer sends a full batch at once. The limit is lower
   * while fewer than three other batches are unacknowledged. With zero or one other batch, the limit is a quarter of
   * `batchBytes`. With two, it is half. Default: 512 KiB.
   */
  readonly batchBytes?: number;
  /** Maximum size of a record. Each topic has an additional limit: `max.message.bytes`. Default: 1 MiB. */
  readonly recordBytesMax?: number;
  /**
   * Maximum total size of all unacknowledged records. At this limit, `send` fails. `sendMany` and streams start to wait
   * at three quarters of this limit, so that `send` can still add records. Default: 64 MiB.
   */
  readonly bufferedBytesMax?: number;
  /**
   * Maximum time from the call of `send` until the record is acknowledged. After this time, `send` fails. Default: 2
   * minutes.
   */
  readonly deliveryTimeoutMs?: number;
}

export type ProducerSettings = Required<ProducerOptions>;

const mebibyte = 1024 * 1024;

export const producerDefaults: ProducerSettings = {
  acks: 'all',
  compression: 'none',
  partitioner: 'key-hash',
  lingerMs: 5,
  batchBytes: mebibyte / 2,
  recordBytesMax: mebibyte,
  bufferedBytesMax: 64 * mebibyte,
  deliveryTimeoutMs: 120_000,
};

/**
 * Maximum value of `recordBytesMax`: the largest request that a broker accepts, minus the space for the request header.
 */
export const recordBytesLimit = 8 * mebibyte - 1024;

export function producerSettings(options: ProducerOptions): ProducerSettings {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const { recordBytesMax = producerDefaults.recordBytesMax } = options;
  const batchBytes = Math.min(producerDefaults.batchBytes, recordBytesMax);
  const settings: ProducerSettings = {
    ...producerDefaults,
    batchBytes,
    ...(Object.fromEntries(given) as ProducerOptions),
  };
  const unknown = given.find(([name]) => !(name in producerDefaults));
  if (unknown !== undefined)
    throw invalid(`there is no option ${unknown[0]}; the options are ${Object.keys(producerDefaults).join(', ')}`);
  checkOneOf('acks', settings.acks, ['all', 'leader', 'none']);
  checkOneOf('compression', settings.compression, codecNames);
  if (settings.compression !== 'none' && findCodec(settings.compression) === undefined)
    throw invalid('compression is zstd, which is not installed: install @bokuweb/zstd-wasm, or use lz4');
  if (typeof settings.partitioner !== 'function')
    checkOneOf('partitioner', settings.partitioner, ['key-hash', 'round-robin']);
  checkRange(settings, 'lingerMs', 0, 60_000);
  checkRange(settings, 'recordBytesMax', 2 * batchHeaderBytes, recordBytesLimit);
  checkRange(settings, 'batchBytes', 2 * batchHeaderBytes, settings.recordBytesMax);
  checkRange(settings, 'bufferedBytesMax', settings.recordBytesMax, 2 ** 40);
  checkRange(settings, 'deliveryTimeoutMs', 1, 2 ** 31);
  return settings;
}

function checkRange(settings: ProducerSettings, name: keyof ProducerSettings, min: number, max: number): void {
  const value: unknown = settings[name];
  if (typeof value === 'number' && value >= min && value <= max) return;
  throw invalid(`${name} is ${String(value)}; use a number from ${min} to ${max}`);
}

function checkOneOf(name: string, value: unknown, known: readonly string[]): void {
  if (known.includes(value as string)) return;
  throw invalid(`${name} is ${String(value)}; use one of ${known.join(', ')}`);
}

function invalid(message: string): OdradekError {
  return new OdradekError({ code: 'invalid-request', message: `producer: ${message}` });
}

/**
 * Returns the partition that the program has chosen for the record. Returns undefined for a `ConsumedRecord`, because
 * its `partition` is the partition that it was read from.
 */
export function requestedPartition(record: RecordToSend): number | undefined {
  const { partition } = record;
  return partition === undefined || record instanceof ConsumedRecord ? undefined : partition;
}

/**
 * All records without a key go to the same partition until their batch is closed. The next batch goes to the next
 * partition. Batches are therefore large under load, and each partition gets the same number of batches.
 */
export class StickyPartitioner {
  readonly #hasLeader: (partition: number) => boolean;
  #current: number;

  constructor(random: Random, partitionCount: number, hasLeader: (partition: number) => boolean) {
    assert(partitionCount >= 1, 'a topic must have at least one partition');
    this.#hasLeader = hasLeader;
    // Each producer begins with a random partition, so that not all producers write to the same partition.
    this.#current = random.integerBelow(partitionCount);
    if (!hasLeader(this.#current)) this.switchPartition(partitionCount);
  }

  get current(): number {
    return this.#current;
  }

  onBatchClosed(partition: number, partitionCount: number): void {
    if (partition === this.#current) this.switchPartition(partitionCount);
  }

  /** Selects the next partition that has a leader. If no partition has a leader, selects the next partition. */
  switchPartition(partitionCount: number): void {
    const next = (this.#current + 1) % partitionCount;
    this.#current = next;
    for (let step = 0; step < partitionCount; step += 1) {
      const partition = (next + step) % partitionCount;
      if (!this.#hasLeader(partition)) continue;
      this.#current = partition;
      return;
    }
  }
}
