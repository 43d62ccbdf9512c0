/**
 * Transactions of the client library. The client collects the records and offsets of a transaction in memory. It sends
 * them in one request after the callback of `client.transaction` has ended. So an error in the callback leaves no
 * transaction open.
 *
 * If all records fit into one batch, and the transaction has no offsets, the client sends this batch in the same way as
 * a producer.
 */
import { uniqueIdFromBytes } from '../base/ids.ts';
import type { Offset } from '../base/positions.ts';
import { delay } from '../ports/clock.ts';
import { BatchEncoder } from '../record/encoder.ts';
import { partitionOfKey } from '../record/key-hash.ts';
import {
  transactRequestCodec,
  transactResponseCodec,
  type BatchInTransaction,
  type TransactRequest,
} from '../wire/api/transactions.ts';
import { unknownOutcome } from './cluster-calls.ts';
import type { KnownTopic } from './cluster-view.ts';
import type { Consumer, OffsetsInTransaction } from './consumer/consumer.ts';
import type { ConsumedRecord } from './consumer/record.ts';
import type { ClientContext, ClientMember, CloseOptions } from './context.ts';
import { Deadline, retryDelayMs, type CallOptions } from './deadline.ts';
import { OdradekError } from './errors.ts';
import { BatchWriter } from './producer/batch-writer.ts';
import { producerDefaults, requestedPartition, StickyPartitioner } from './producer/options.ts';
import { checkPartition, readRecord, type ScratchRecord } from './producer/record.ts';
import { checkOffset, type PartitionName } from './topic-partition.ts';
import { encoderOf, type RecordToSend, type TypedRecord, type TypedTopic } from './topic.ts';

/** The object that `client.transaction` passes to its callback. */
export type Transaction = Pick<CollectedTransaction, 'send' | 'commit' | 'expectEnd'>;

class CollectedTransaction {
  readonly records = new Map<string, RecordToSend[]>();
  readonly expectedEnds: ExpectedEnd[] = [];
  readonly #consumed = new Map<Pick<Consumer, 'offsetsAfter'>, ConsumedRecord[]>();
  #isOver = false;

  /** Adds a record. The client sends the record after the callback of `client.transaction` has ended. */
  send(topic: string, record: RecordToSend): void;
  send<Key, Value>(topic: TypedTopic<unknown, unknown, Key, Value>, record: TypedRecord<Key, Value>): void;
  send(topic: string | TypedTopic, record: RecordToSend): void {
    this.#checkOpen();
    const encode = encoderOf(topic);
    const name = typeof topic === 'string' ? topic : topic.name;
    const ofTopic = this.records.get(name) ?? [];
    ofTopic.push(encode(record));
    this.records.set(name, ofTopic);
  }

  /**
   * Commits the offsets of consumed records as part of the transaction. If the transaction is committed, the consumer
   * group continues after these records. If the transaction fails, the consumer reads the records again.
   */
  commit<Item extends ConsumedRecord>(consumer: Consumer<Item>, records: Item | readonly Item[]): void {
    this.#checkOpen();
    const ofConsumer = this.#consumed.get(consumer) ?? [];
    for (const record of [records].flat() as readonly Item[]) ofConsumer.push(record);
    if (ofConsumer.length > 0) this.#consumed.set(consumer, ofConsumer);
  }

  /**
   * The transaction fails with the error `end-offset-conflict` if `offset` is not the end offset of the partition. For
   * example, another program may have written to the partition. The transaction must contain a record for this
   * partition. Aborted records also increase the end offset. So after the cluster has aborted the transaction, the
   * client's retry can fail with `end-offset-conflict`.
   */
  expectEnd({ topic, partition }: PartitionName, offset: number): void {
    this.#checkOpen();
    this.expectedEnds.push({ topic, partition, offset: checkOffset(offset) });
  }

  /** Returns the offsets to commit. After this call, `send` and `commit` throw an error. */
  end(): readonly OffsetsInTransaction[] {
    this.#isOver = true;
    return Array.from(this.#consumed, ([consumer, records]) => consumer.offsetsAfter(records));
  }

  #checkOpen(): void {
    if (!this.#isOver) return;
    const message = 'the transaction callback has already ended; await all work inside the callback';
    throw new OdradekError({ code: 'closed', message });
  }
}

interface ExpectedEnd extends PartitionName {
  readonly offset: Offset;
}

interface TransactionContent extends Pick<CollectedTransaction, 'records' | 'expectedEnds'> {
  readonly offsets: readonly OffsetsInTransaction[];
}

/**
 * Maximum size of all batches of a transaction: the largest request that a broker accepts, minus space for the offsets.
 */
const transactionBytesMax = 7 * 1024 * 1024;
const batchBytesMax = producerDefaults.recordBytesMax;
const batchBytesTargetMin = 1024;
const closeTimeoutMsDefault = 10_000;

export class TransactionSender implements ClientMember {
  readonly #client: ClientContext;
  readonly #transactionalId: string;
  readonly #batchWriter: BatchWriter;
  /** Number of the latest Transact request. The first request has the number 1. */
  #requestNumber = 0;
  /** Resolves when the previous transaction has ended, so that the next transaction can begin. */
  #last: Promise<void> = Promise.resolve();
  /** Resolves when the last failed transaction can no longer take effect. */
  #settled: Promise<void> = Promise.resolve();

  constructor(client: ClientContext, clientId: string) {
    this.#client = client;
    this.#transactionalId = `${clientId}-${uniqueIdFromBytes(client.random.bytes(16))}`;
    this.#batchWriter = new BatchWriter(client);
  }

  async run<Value>(work: (transaction: Transaction) => Value | Promise<Value>, options: CallOptions): Promise<Value> {
    const transaction = new CollectedTransaction();
    let value: Value;
    try {
      value = await work(transaction);
    } catch (error) {
      for (const { onFailed } of transaction.end()) onFailed(Promise.resolve());
      throw error;
    }
    const { records, expectedEnds } = transaction;
    const content = { records, expectedEnds, offsets: transaction.end() };
    if (records.size + expectedEnds.length + content.offsets.length === 0) return value;
    const time = new Deadline(this.#client.clock, options, 'commit the transaction');
    const earlier = this.#last;
    const committed = waitInQueue(earlier, content, time).then(() => this.#commit(content, time));
    // If this transaction times out in the queue, the next transaction must still wait for the earlier transactions.
    this.#last = Promise.allSettled([earlier, committed]).then(() => this.#settled);
    await committed;
    return value;
  }

  async close({ timeoutMs = closeTimeoutMsDefault }: CloseOptions = {}): Promise<void> {
    await new Deadline(this.#client.clock, { timeoutMs }, 'end the transactions').race(this.#last);
    this.#batchWriter.close();
  }

  async #commit(content: TransactionContent, time: Deadline): Promise<void> {
    try {
      await this.#repeat(content, time);
    } catch (error) {
      const mayHaveHappened = error instanceof OdradekError && error.mayHaveHappened;
      this.#settled = mayHaveHappened ? this.#endEarlierRequests() : Promise.resolve();
      for (const { onFailed } of content.offsets) onFailed(this.#settled);
      throw error;
    }
    for (const { onCommitted } of content.offsets) onCommitted();
  }

  /** Sends the transaction. If the cluster has aborted the transaction, the client sends it again as a new request. */
  async #repeat({ records, expectedEnds, offsets }: TransactionContent, time: Deadline): Promise<void> {
    let batchBytesTarget = batchBytesMax;
    for (let attempts = 1; ; attempts += 1)
      try {
        const batches = await this.#encode(records, batchBytesTarget, time);
        const [first, ...others] = batches;
        if (first !== undefined && others.length + offsets.length + expectedEnds.length === 0) {
          const [topic = ''] = records.keys();
          return await this.#batchWriter.write({ topic, ...first }, first.ownedBatch, time);
        }
        for (const expected of expectedEnds) this.#setExpectedEnd(expected, batches);
        return await this.#send({ batches, offsets: offsets.map(({ request }) => request()) }, time);
      } catch (error) {
        const code = error instanceof OdradekError ? error.code : undefined;
        const isTooLarge = code === 'message-too-large' && batchBytesTarget > batchBytesTargetMin;
        const canRepeat = isTooLarge || code === 'invalid-transaction-state';
        if (!canRepeat || time.findExpiry() !== undefined) throw error;
        // The client does not know the config `max.message.bytes` of the topic, so it halves the size of its batches
        // until the cluster accepts them.
        if (isTooLarge) batchBytesTarget /= 2;
        else await time.sleep(retryDelayMs(attempts));
      }
  }

  /** Sends a request, and repeats it until the client knows the outcome. */
  async #send(content: Pick<TransactRequest, 'batches' | 'offsets'>, time: Deadline): Promise<void> {
    this.#requestNumber += 1;
    const request = { transactionalId: this.#transactionalId, requestNumber: this.#requestNumber, ...content };
    const codecs = [transactRequestCodec, transactResponseCodec] as const;
    const method = 'odradek.v1.TransactionService/Transact';
    const call = { method, request, codecs, effect: 'repeatable', purpose: time.operation } as const;
    for (let attempts = 1; ; attempts += 1)
      try {
        return await this.#client.caller.call(call, time.remainingOptions);
      } catch (error) {
        if (!(error instanceof OdradekError)) throw error;
        // Every earlier attempt had an unknown outcome, and may have committed the transaction.
        if (!error.mayHaveHappened) throw attempts === 1 || provesAbort(error) ? error : unknownOutcome(error);
        if (error.code === 'closed' || time.findExpiry() !== undefined) throw error;
        await time.sleep(retryDelayMs(attempts));
      }
  }

  /**
   * Waits for the outcome of earlier batches. Then sends an empty transaction with a higher request number, so that no
   * earlier request can still take effect.
   */
  async #endEarlierRequests(): Promise<void> {
    await this.#batchWriter.endSends();
    if (this.#requestNumber === 0) return;
    for (let attempts = 1; ; attempts += 1)
      try {
        const time = new Deadline(this.#client.clock, {}, 'end an earlier transaction');
        return await this.#send({ batches: [], offsets: [] }, time);
      } catch (error) {
        const code = error instanceof OdradekError ? error.code : undefined;
        // After `invalid-transaction-state`, no further attempt is necessary: the cluster has already ended all earlier
        // transactions and begun this empty one.
        if (code === 'closed' || code === 'invalid-transaction-state') return;
        await delay(this.#client.clock, retryDelayMs(attempts));
      }
  }

  /**
   * Adds the expected end offset to the first batch for the partition. The other batches for this partition need no
   * expected offset, because they follow the first batch.
   */
  #setExpectedEnd({ topic, partition, offset }: ExpectedEnd, batches: BatchInTransaction[]): void {
    const topicId = this.#client.metadata.view.findTopic(topic)?.topicId;
    const at = batches.findIndex((batch) => batch.topicId === topicId && batch.partition === partition);
    const batch = batches[at];
    const message = `the transaction has an expected end offset for partition ${partition} of ${topic}, but writes no record to that partition`;
    if (batch === undefined) throw new OdradekError({ code: 'invalid-request', message });
    batches[at] = { ...batch, expectedEndOffset: offset };
  }

  async #encode(
    records: TransactionContent['records'],
    batchBytesTarget: number,
    time: Deadline,
  ): Promise<BatchInTransaction[]> {
    const batches: BatchInTransaction[] = [];
    for (const [name, ofTopic] of records) {
      const topic = await this.#client.metadata.findTopic(name, time, { createMissing: true });
      batches.push(...this.#encodeTopic(topic, ofTopic, batchBytesTarget));
    }
    const bytes = batches.reduce((sum, { ownedBatch }) => sum + ownedBatch.length, 0);
    if (bytes <= transactionBytesMax) return batches;
    const message = `the transaction has ${bytes} bytes, and the maximum is ${transactionBytesMax}; use several transactions`;
    throw new OdradekError({ code: 'invalid-request', message });
  }

  #encodeTopic(
    { name, topicId, partitions }: KnownTopic,
    records: readonly RecordToSend[],
    batchBytesTarget: number,
  ): readonly BatchInTransaction[] {
    const { random, clock, metadata } = this.#client;
    const { length: count } = partitions;
    const hasLeader = (partition: number) => metadata.view.findLeader({ topicId, partition }) !== undefined;
    const { current } = new StickyPartitioner(random, count, hasLeader);
    const scratch: ScratchRecord = { key: null, value: null, timestampMs: 0, headers: undefined };
    const now = { wallMs: Math.floor(clock.wallMs()) };
    const encoders = new Map<number, BatchEncoder>();
    const batches: BatchInTransaction[] = [];
    const finish = (partition: number, encoder: BatchEncoder): void => {
      batches.push({ topicId, partition, ownedBatch: encoder.finishOwned() });
    };
    for (const given of records) {
      const record = readRecord(name, given, now, scratch);
      const chosen = requestedPartition(given) ?? (record.key === null ? current : partitionOfKey(record.key, count));
      const partition = checkPartition(name, chosen, count);
      const encoder = encoders.get(partition) ?? new BatchEncoder({ batchBytesTarget, batchBytesMax });
      encoders.set(partition, encoder);
      if (encoder.append(record) === 'appended') continue;
      if (encoder.recordCount > 0) finish(partition, encoder);
      if (encoder.append(record) !== 'appended') throw tooLarge(name);
    }
    for (const [partition, encoder] of encoders) finish(partition, encoder);
    return batches;
  }
}

/** Waits until the earlier transactions have ended. After a timeout, the waiting transaction fails without effect. */
async function waitInQueue(earlier: Promise<void>, { offsets }: TransactionContent, time: Deadline): Promise<void> {
  const ended = earlier.then(() => true);
  while ((await time.race(ended)) === undefined) {
    const expiry = time.findExpiry();
    if (expiry === undefined) continue;
    // An earlier transaction may still commit offsets, so the consumer must read the committed offsets after its end.
    for (const { onFailed } of offsets) onFailed(earlier);
    throw expiry;
  }
}

/** Returns true for errors that the coordinator returns only after it has aborted the transaction. */
function provesAbort({ code, action }: OdradekError): boolean {
  const codes: readonly string[] = ['invalid-transaction-state', 'end-offset-conflict', 'message-too-large'];
  return codes.includes(code) || action === 'rejoin-group';
}

function tooLarge(topic: string): OdradekError {
  return new OdradekError({
    code: 'message-too-large',
    message: `a record for ${topic} is larger than ${batchBytesMax} bytes; write smaller records`,
    facts: { topic },
  });
}
