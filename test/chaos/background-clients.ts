/**
 * Other clients during a chaos run: two members of a consumer group, which process every record, and a client that
 * creates and deletes topics. None of these clients may ever get an error.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type OdradekClient } from '../../src/index.ts';
import { topic } from './record-partitions.ts';

const group = 'tills';
const memberCount = 2;
const topicLivesMs = 500;
/** One of the three brokers may be down. */
const replicas = 2;
const lookMs = 50;

export class BackgroundClients {
  readonly #client: OdradekClient;
  readonly #handled = new Map<number, Set<number>>();
  readonly #problems: string[] = [];
  readonly #work: Promise<void>[] = [];
  #topicsMade = 0;
  #isOver = false;

  private constructor(client: OdradekClient) {
    this.#client = client;
    for (let member = 0; member < memberCount; member += 1) this.#begin('a member of a group', this.#handle());
    this.#begin('the client that creates topics', this.#makeTopics());
  }

  static async begin(brokers: readonly string[]): Promise<BackgroundClients> {
    return new BackgroundClients(await connect({ brokers, clientId: 'others' }));
  }

  /** Returns the problems of the clients. `ends` contains the number of records of each partition. */
  async endAt(ends: ReadonlyMap<number, number>, forMs: number): Promise<readonly string[]> {
    const missing = (): number =>
      [...ends].reduce((sum, [partition, end]) => sum + end - (this.#handled.get(partition)?.size ?? 0), 0);
    for (let leftMs = forMs; missing() > 0 && leftMs > 0; leftMs -= lookMs) await delay(lookMs);
    if (missing() > 0) this.#problems.push(`the group never processed ${missing()} records`);
    this.#isOver = true;
    await this.#client.close();
    await Promise.all(this.#work);
    return this.#problems;
  }

  describe(): string {
    const handled = [...this.#handled.values()].reduce((sum, offsets) => sum + offsets.size, 0);
    return `${handled} of them processed by a group; ${this.#topicsMade} topics created and deleted`;
  }

  #begin(clientName: string, work: Promise<void>): void {
    this.#work.push(
      work.catch((problem: unknown) => {
        if (!this.#isOver) this.#problems.push(`${clientName} received an error: ${String(problem)}`);
      }),
    );
  }

  async #handle(): Promise<void> {
    for await (const { partition, offset } of this.#client.consumer({ group, topics: [topic] })) {
      const offsets = this.#handled.get(partition) ?? new Set();
      this.#handled.set(partition, offsets.add(offset));
    }
  }

  async #makeTopics(): Promise<void> {
    const { topics } = this.#client.admin();
    while (!this.#isOver) {
      const name = `passing-${this.#topicsMade}`;
      await topics.create(name, { partitions: 2, replicationFactor: replicas });
      await delay(topicLivesMs);
      await topics.delete(name);
      this.#topicsMade += 1;
    }
  }
}
