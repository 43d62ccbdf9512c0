/**
 * Assigns producer ids one by one from blocks that the controller has allocated to this broker. Some ids of a block may
 * never be used. This is harmless because 2^53 ids exist.
 */
import type { BrokerEpoch } from '../base/positions.ts';
import { coordinatorPartitionOf, producerId, type BrokerId, type ProducerId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Clock } from '../ports/clock.ts';
import type { BrokerQuorum } from './metadata.ts';

export interface ProducerIdTerms {
  readonly newest: boolean;
  /**
   * For a transactional producer, the partition of `__transactions` that stores its state. The method `take` chooses an
   * id for which `coordinatorPartitionOf` returns this partition.
   */
  readonly coordinator?: number;
}

export interface ProducerIdManagerOptions {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly quorum: Pick<BrokerQuorum, 'request' | 'image'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly requestId: () => string;
}

const requestWaitMs = 5000;
/**
 * The broker replaces its block of ids when the controller has allocated more than this number of newer ids. Partitions
 * could reject the low ids of an old block: when the producer table of a partition is full, the partition evicts a
 * producer. From then on, it rejects new producers whose ids are lower than the evicted id. This constant is half the
 * size of the producer table.
 */
const newerIdsMax = 5_000;

export class ProducerIdManager {
  readonly #options: ProducerIdManagerOptions;
  #next = 0;
  #end = 0;
  #refill: Promise<boolean> | undefined;

  constructor(options: ProducerIdManagerOptions) {
    this.#options = options;
  }

  /**
   * Returns an unused producer id. Fails if no controller allocates a block of ids. If `newest` is true, the id is
   * higher than the ids of all other producers, according to this broker's metadata.
   */
  async take({ newest, coordinator }: ProducerIdTerms): Promise<Result<ProducerId, 'no-controller'>> {
    const newerIds = this.#options.quorum.image.nextProducerId - this.#end;
    if (newerIds > (newest ? 0 : newerIdsMax)) this.#next = this.#end;
    for (;;) {
      while (this.#next === this.#end) if (!(await this.#allocate())) return refused('no-controller');
      const taken = producerId(this.#next);
      this.#next += 1;
      if (coordinator === undefined || coordinatorPartitionOf(taken) === coordinator) return ok(taken);
    }
  }

  /**
   * Requests the first block of producer ids if the cluster has not assigned any ids yet. Call this method when a
   * producer uses an id from an earlier cluster at the same address. Brokers accept such an old id only after the
   * metadata contains a block with higher ids.
   */
  allocateFirst(): void {
    if (this.#options.quorum.image.nextProducerId === 0) void this.#allocate();
  }

  #allocate(): Promise<boolean> {
    this.#refill ??= this.#fill().finally(() => {
      this.#refill = undefined;
    });
    return this.#refill;
  }

  async #fill(): Promise<boolean> {
    const { brokerId, brokerEpoch, quorum, clock, requestId } = this.#options;
    // The ids of a new cluster begin at the current time in milliseconds. If a new cluster replaces an earlier cluster
    // at the same address, running producers keep their ids from the earlier cluster. These ids are lower than all ids
    // of the new cluster, so the new cluster never assigns them to another producer.
    const firstIdMin = Math.max(0, Math.floor(clock.wallMs()));
    const command = { type: 'allocate-producer-ids', brokerId, brokerEpoch, firstIdMin } as const;
    const reply = await quorum.request({ requestId: requestId(), command }, requestWaitMs);
    if (reply.type !== 'done' || reply.answer.type !== 'producer-ids-allocated') return false;
    const { firstProducerId, count } = reply.answer;
    this.#next = firstProducerId;
    this.#end = firstProducerId + count;
    return true;
  }
}
