/**
 * Records that a topic with `durability=replicated` may lose: records in the memory of machines that lost power, after
 * a leader has reported the loss.
 */
import { assert } from '../../../src/base/assert.ts';
import type { BrokerId, TopicIdPartition } from '../../../src/base/ids.ts';
import type { LogIndex } from '../../../src/base/positions.ts';
import { findPartition } from '../../../src/broker/metadata.ts';
import type { MetadataImage } from '../../../src/metadata/image.ts';
import type { BrokerUnderTest } from './broker-under-test.ts';

/**
 * After a power failure, a replica may lack records until another leader has restored the replica in its next
 * registration.
 */
interface Lack {
  readonly cutRevision: LogIndex;
  isOut: boolean;
}

export class PowerLosses {
  /** The incomplete replicas of each partition. */
  readonly #lacks = new Map<number, Map<BrokerId, Lack>>();
  readonly #brokers: readonly BrokerUnderTest[];
  readonly #cuts = new Map<BrokerId, number>();
  readonly #reported = new Set<number>();

  constructor(brokers: readonly BrokerUnderTest[]) {
    this.#brokers = brokers;
  }

  /** Called after every turn, because a later process has a later registration. */
  look({ revision }: MetadataImage): void {
    for (const { id, process } of this.#brokers) {
      const { powerCuts } = process.disk;
      if (powerCuts === (this.#cuts.get(id) ?? 0)) continue;
      this.#cuts.set(id, powerCuts);
      for (const lacks of this.#lacks.values()) lacks.set(id, { cutRevision: revision, isOut: false });
    }
  }

  /** Returns the replicas that do not protect records, now and in the future. */
  lossyIn(partition: number): Pick<ReadonlySet<BrokerId>, 'has'> {
    return this.#lacksIn(partition);
  }

  onImage(image: MetadataImage, key: TopicIdPartition): void {
    const inSync = findPartition(image, key)?.inSync ?? [];
    const lacks = this.#lacksIn(key.partition);
    for (const [id, lack] of lacks) {
      if ((image.brokers.get(id)?.brokerEpoch ?? 0) <= lack.cutRevision) continue;
      if (!inSync.includes(id)) lack.isOut = true;
      else if (lack.isOut) lacks.delete(id);
    }
  }

  /** Handles the report of a leader about a possible loss. A killed process does not cause such a loss. */
  onLossReported(partition: number, leader: BrokerId): void {
    assert(this.#cuts.has(leader), 'only a power failure causes loss in a topic with durability=replicated', {
      partition,
      leader,
    });
    this.#reported.add(partition);
  }

  isLossReported(partition: number): boolean {
    return this.#reported.has(partition);
  }

  #lacksIn(partition: number): Map<BrokerId, Lack> {
    const lacks = this.#lacks.get(partition) ?? new Map<BrokerId, Lack>();
    this.#lacks.set(partition, lacks);
    return lacks;
  }
}
