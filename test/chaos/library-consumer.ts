/**
 * A consumer of the client library that reads a whole topic from its start during all faults, and adds the received
 * records to a history.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ConsumedRecord } from '../../src/client/consumer/record.ts';
import type { Consumer } from '../../src/client/consumer/consumer.ts';
import { OdradekError } from '../../src/client/errors.ts';
import type { OdradekClient } from '../../src/client/client.ts';
import { string, topic as typedTopic } from '../../src/client/topic.ts';
import { connect } from '../../src/index.ts';
import { polledOf, type PollLine } from '../testing/history/client.ts';
import type { WorkloadContext } from './record-producer.ts';
import { topic } from './record-partitions.ts';

const lookMs = 50;
const orders = typedTopic(topic, { value: string() });

export class LibraryConsumer {
  readonly number: number;
  records = 0;
  /**
   * Number of read loops that ended with an error. With default settings, a read loop ends with an error only if a
   * partition is unavailable for a long time.
   */
  failures = 0;
  readonly #clients: WorkloadContext;
  #client: OdradekClient | undefined;
  #consumer: Consumer<ConsumedRecord<Uint8Array | null, string>> | undefined;
  #reading: Promise<void> | undefined;
  #isOver = false;

  constructor(clients: WorkloadContext, number: number) {
    this.#clients = clients;
    this.number = number;
    const value = clients.places.partitions.map((_, partition) => ({ topic, partition, offset: 0 }));
    clients.write({ t: Math.floor(clients.nowMs()), process: number, f: 'assign', type: 'ok', value });
  }

  async begin(): Promise<void> {
    const { places } = this.#clients;
    this.#client = await connect({ brokers: places.endpoints, clientId: `reader-${this.number}` });
    this.#consumer = this.#client.consumer({ topics: [orders] });
    this.#reading = this.#read(this.#consumer);
  }

  /** Returns false if the consumer did not reach these offsets in time. */
  async endAt(ends: ReadonlyMap<number, number>, forMs: number): Promise<boolean> {
    const { nowMs } = this.#clients;
    const endMs = nowMs() + forMs;
    let isAtEnd = false;
    while (!isAtEnd && nowMs() < endMs) {
      await delay(lookMs);
      const positions = (await this.#consumer?.positions()) ?? [];
      isAtEnd = [...ends].every(([partition, end]) =>
        positions.some((position) => position.partition === partition && position.offset >= end),
      );
    }
    this.#isOver = true;
    await this.#client?.close();
    await this.#reading;
    return isAtEnd;
  }

  async #read(consumer: Consumer<ConsumedRecord<Uint8Array | null, string>>): Promise<void> {
    while (!this.#isOver) {
      try {
        this.#write({ type: 'invoke' });
        for await (const batch of consumer.batches()) {
          this.records += batch.length;
          this.#write({ type: 'ok', value: polledOf(topic, batch) });
          this.#write({ type: 'invoke' });
        }
        this.#write({ type: 'ok', value: [] });
      } catch (problem) {
        if (!(problem instanceof OdradekError)) throw problem;
        this.#write({ type: 'fail' });
        this.failures += 1;
      }
    }
  }

  #write(ending: PollLine): void {
    const { write, nowMs } = this.#clients;
    write({ t: Math.floor(nowMs()), process: this.number, f: 'poll', ...ending });
  }
}
