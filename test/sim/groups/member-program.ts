/**
 * A member of a consumer group that uses all interfaces of the library. The program reports its records, its processed
 * records and its acknowledged commits to the group history.
 */
import type { ConsumedRecord } from '../../../src/client/consumer/record.ts';
import type { PartitionName } from '../../../src/client/topic-partition.ts';
import type { Consumer } from '../../../src/client/consumer/consumer.ts';
import type { OdradekClient } from '../../../src/client/client.ts';
import { OdradekError } from '../../../src/client/errors.ts';
import { delay } from '../../../src/ports/clock.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import { connectClient } from '../three-nodes.ts';
import type { GroupHistory, PartitionOwnership } from './group-history.ts';

export const group = 'tills';
export const topic = 'orders';

export interface MemberWorld {
  readonly name: string;
  /** Client id of the current process. */
  readonly clientId: string;
  readonly random: SimulatedRandom;
  readonly ledger: GroupHistory;
  readonly awakeSinceMs: () => number;
  readonly count: (what: string) => void;
  /** True in the phase without faults, in which the member reads until all records are processed. */
  readonly faultsAreOver: () => boolean;
}

export const sessionMsMax = 6_000;
const retryMs = 300;

export class MemberProgram {
  readonly #world: MemberWorld;
  readonly #ports: ProcessPorts;
  #tenures = new Map<number, PartitionOwnership>();

  constructor(world: MemberWorld, ports: ProcessPorts) {
    this.#world = world;
    this.#ports = ports;
  }

  /** Runs one consumer after the other. */
  async run(): Promise<void> {
    const { random, count } = this.#world;
    const client = await connectClient(this.#ports, this.#world.clientId);
    for (;;) {
      const consumer = this.#join(client);
      try {
        await (random.chance(0.5) ? this.#runMany(consumer) : this.#loop(consumer));
        count('closed');
      } catch (problem) {
        if (!(problem instanceof OdradekError)) throw problem;
        count(`failed: ${problem.code}`);
        await delay(this.#ports.clock, retryMs);
      }
      await consumer.close({
        timeoutMs: random.pick([0, 1_000, 10_000]),
        drain: random.pick(['finish-current', 'abort']),
      });
    }
  }

  #join(client: OdradekClient): Consumer {
    const { random, name, ledger, count } = this.#world;
    this.#tenures = new Map();
    const forget = (partitions: readonly PartitionName[]): void => {
      for (const { partition } of partitions) {
        const ownership = this.#tenures.get(partition);
        if (ownership !== undefined) ownership.isOver = true;
        this.#tenures.delete(partition);
      }
    };
    return client.consumer({
      group,
      topics: [topic],
      sessionMs: random.pick([3_000, 4_000, sessionMsMax]),
      commitEveryMs: random.pick([50, 500, 2_000, false]),
      outageMsMax: 60_000,
      ...(random.chance(0.3) ? { instanceId: name } : {}),
      onAssigned: (partitions) => {
        for (const { partition } of partitions) this.#tenures.set(partition, ledger.onAssigned(name, partition));
      },
      onRevoked: (partitions) => {
        count('revoked');
        forget(partitions);
      },
      onLost: (partitions) => {
        count('lost');
        forget(partitions);
      },
    });
  }

  /** Runs functions that process several records concurrently. */
  async #runMany(consumer: Consumer): Promise<void> {
    const { random } = this.#world;
    let left = random.integerBetween(5, 300);
    let closing: Promise<void> | undefined;
    const slowness = random.pick([0, 0, 5, 40]);
    const work = async (record: ConsumedRecord): Promise<void> => {
      this.#onDelivered(record);
      if (slowness > 0) await delay(this.#ports.clock, random.exponential(slowness));
      this.#world.ledger.onHandled(record.partition, record.offset);
      if (random.chance(0.05)) await this.#commit(consumer);
      left -= 1;
      // The call is not awaited, because `close` waits for this function.
      if (left <= 0 && !this.#world.faultsAreOver()) closing ??= consumer.close({ timeoutMs: 5_000 });
    };
    const orderBy = random.pick(['partition', 'key', 'nothing'] as const);
    await consumer.run(work, { concurrency: random.pick([1, 4]), orderBy });
    await closing;
  }

  /** Reads with a loop. A record is processed when the program requests the next record. */
  async #loop(consumer: Consumer): Promise<void> {
    const { random, ledger, faultsAreOver } = this.#world;
    for (let left = random.integerBetween(5, 300); left > 0 || faultsAreOver(); left -= 1) {
      const record = await consumer.next({ timeoutMs: 1_000 });
      if (record === undefined) continue;
      this.#onDelivered(record);
      if (random.chance(0.1)) await delay(this.#ports.clock, random.exponential(50));
      ledger.onHandled(record.partition, record.offset);
      if (random.chance(0.05)) await this.#commit(consumer);
    }
  }

  #onDelivered({ partition, offset }: ConsumedRecord): void {
    const { ledger, awakeSinceMs, count } = this.#world;
    const ownership = this.#tenures.get(partition);
    // The program was still processing the record when it lost the partition.
    if (ownership === undefined) count('returned late');
    else ledger.onDelivered(ownership, offset, awakeSinceMs());
  }

  async #commit(consumer: Consumer): Promise<void> {
    const { ledger, count } = this.#world;
    const asked = (await consumer.positions({ timeoutMs: 5_000 })).flatMap(({ partition, offset }) => {
      const ownership = this.#tenures.get(partition);
      return ownership === undefined ? [] : [{ ownership, offset, latest: ledger.latestNumber(partition) ?? 0 }];
    });
    try {
      await consumer.commit({ timeoutMs: 5_000 });
    } catch (problem) {
      if (!(problem instanceof OdradekError)) throw problem;
      return count(`commit refused: ${problem.code}`);
    }
    for (const { ownership, offset, latest } of asked)
      if (!ownership.isOver) ledger.onAcknowledged(ownership, offset, latest);
    return undefined;
  }
}
