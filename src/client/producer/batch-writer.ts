/**
 * Writes transactions that have only one batch. A partition appends a batch completely or not at all, so such a
 * transaction needs no coordinator.
 *
 * The writer sends one batch at a time. The partition detects a repeated batch by its sequence number.
 */
import { producerId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { BatchHeader } from '../../record/header.ts';
import type { PartitionLeader } from '../cluster-view.ts';
import { attemptMsMax } from '../cluster-calls.ts';
import type { ClientContext } from '../context.ts';
import { Deadline } from '../deadline.ts';
import { OdradekError } from '../errors.ts';
import { partitionKey, type TopicPartition } from '../topic-partition.ts';
import { requestProducerId } from './context.ts';
import { producerEpochMax, sequenceCount, sequenceErrors, type AttemptOutcome } from './delivery.ts';
import { errorOfAttempt } from './sender.ts';
import { ProduceStream } from './stream.ts';

/**
 * Maximum time to wait until all earlier batches are acknowledged or have failed. Without this limit, an unsent batch
 * could wait for flow-control credit forever. Sent batches have their own, shorter timeout.
 */
const endSendsMsMax = 15_000;

interface ProducerIdentity {
  readonly id: number;
  readonly epoch: number;
  /** The next sequence number of each partition. */
  readonly sequences: Map<string, number>;
}

export class BatchWriter {
  readonly #client: ClientContext;
  readonly #streams = new Map<string, ProduceStream>();
  /** The send attempts that are still in progress. */
  readonly #sends = new Set<Promise<AttemptOutcome>>();
  #producer: ProducerIdentity | undefined;
  #needsNewestId = false;

  constructor(client: ClientContext) {
    this.#client = client;
  }

  /** Sends a batch, and repeats it until a leader has written or rejected the batch. */
  async write(place: TopicPartition, ownedBatch: Uint8Array, time: Deadline): Promise<void> {
    const header = new BatchHeader(ownedBatch);
    for (;;) {
      const { id, epoch, sequences } = (this.#producer ??= await this.#initProducer(time));
      const baseSequence = sequences.get(partitionKey(place)) ?? 0;
      header.setProducer({ id: producerId(id), epoch, baseSequence });
      try {
        await this.#deliver(place, ownedBatch, time);
        sequences.set(partitionKey(place), (baseSequence + header.recordCount) % sequenceCount);
        return;
      } catch (error) {
        // If the outcome is unknown, a delayed request may still deliver this batch. The writer continues with the next
        // epoch, so that the partition rejects the delayed batch.
        this.#producer = epoch < producerEpochMax ? { id, epoch: epoch + 1, sequences: new Map() } : undefined;
        // After a sequence error, the writer needs a new producer id: the partition has evicted this producer's state,
        // or has lost this producer's earlier batches.
        const needsNewId = sequenceErrors.some((name) => error instanceof OdradekError && error.code === name);
        if (!needsNewId || time.findExpiry() !== undefined) throw error;
        this.#producer = undefined;
        this.#needsNewestId = true;
      }
    }
  }

  /**
   * Waits until all attempts to send earlier batches have ended. Otherwise, a leader could write a delayed batch after
   * a later transaction. The caller must not write a batch during this call.
   */
  async endSends(): Promise<void> {
    const time = new Deadline(this.#client.clock, { timeoutMs: endSendsMsMax }, 'end an earlier transaction');
    if ((await time.race(Promise.all(this.#sends))) === undefined) this.close();
  }

  close(): void {
    for (const stream of this.#streams.values()) stream.close();
  }

  async #initProducer(time: Deadline): Promise<ProducerIdentity> {
    const id = await requestProducerId(this.#client, this.#needsNewestId, time.remainingOptions);
    this.#needsNewestId = false;
    return { id, epoch: 0, sequences: new Map() };
  }

  #deliver(place: TopicPartition, ownedBatch: Uint8Array, time: Deadline): Promise<void> {
    const { caller, clock, metadata } = this.#client;
    const attempt = async (): Promise<Result<void, OdradekError>> => {
      const leader = await metadata.waitForLeader(place, time);
      const timeoutMs = Math.min(time.remainingMs, attemptMsMax);
      const reply = this.#send(leader, place, ownedBatch);
      const outcome = await new Deadline(clock, { timeoutMs }, time.operation).race(reply);
      if (outcome?.type === 'written') return ok(undefined);
      if (outcome === undefined) {
        metadata.refresh();
        const message = `${leader.endpoint} has not acknowledged a batch for ${timeoutMs} ms`;
        return refused(new OdradekError({ code: 'request-timed-out', message, mayHaveHappened: true }));
      }
      metadata.onLeaderHint(place, outcome.type === 'refused' ? outcome.problem.leader : undefined);
      return refused(errorOfAttempt(outcome, place));
    };
    // The writer retries a batch even if a leader may already have written it. This is safe because the partition
    // detects duplicates.
    const isRetriable = ({ retriable, mayHaveHappened }: OdradekError): boolean => retriable || mayHaveHappened;
    return caller.repeat({ attempt, isRetriable, nodeCount: () => 1 }, time);
  }

  #send(leader: PartitionLeader, place: TopicPartition, ownedBatch: Uint8Array): Promise<AttemptOutcome> {
    const { endpoint, leaderEpoch } = leader;
    const stream = this.#streams.get(endpoint) ?? new ProduceStream(this.#client, endpoint, 'all');
    this.#streams.set(endpoint, stream);
    const { topicId, partition } = place;
    const sent = new Promise<AttemptOutcome>((onEnd) =>
      stream.send({ topicId, partition, leaderEpoch, ownedBatch, onEnd }),
    );
    this.#sends.add(sent);
    void sent.then(() => this.#sends.delete(sent));
    return sent;
  }
}
