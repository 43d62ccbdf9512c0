/**
 * Simulates an operator who changes `durability` of the topic or of the whole cluster while the cluster runs.
 */
import type { MetadataCommand } from '../../../src/metadata/commands.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { SimulatedWorld } from '../../../src/simulation/world.ts';
import type { BrokerUnderTest } from './broker-under-test.ts';
import { topic } from './cluster-clients.ts';

const changeChance = 0.01;
const waitMs = 2_000;
const leaderlessMsMax = 20_000;
const topicRef = { by: 'name', name: topic, topicId: undefined } as const;

export class DurabilityChanges {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #brokers: readonly BrokerUnderTest[];
  #commands = 0;
  #leaderlessSinceMs: number | undefined;

  constructor(world: SimulatedWorld, random: SimulatedRandom, brokers: readonly BrokerUnderTest[]) {
    this.#world = world;
    this.#random = random;
    this.#brokers = brokers;
  }

  step(): void {
    const random = this.#random;
    if (!random.chance(changeChance)) return;
    const value = random.chance(0.2) ? undefined : random.pick(['flushed', 'flushed', 'replicated']);
    const configs = [{ name: 'durability', value }];
    if (random.chance(0.3))
      this.#request({ type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
    else
      this.#request({
        type: 'update-topic',
        topic: topicRef,
        partitionCount: undefined,
        assignments: [],
        configs,
        expectedRevision: undefined,
        validateOnly: false,
      });
    this.#world.reached.count('cluster: durability changed');
  }

  /**
   * All replicas may have lost records that were acknowledged before `durability` became `flushed`. If all in-sync
   * replicas may lack records, the operator must choose a leader, as always with `flushed`.
   */
  afterFaults(isLeaderless: boolean): void {
    const { nowMs, reached } = this.#world;
    this.#leaderlessSinceMs = isLeaderless ? (this.#leaderlessSinceMs ?? nowMs) : undefined;
    if (this.#leaderlessSinceMs === undefined || nowMs - this.#leaderlessSinceMs < leaderlessMsMax) return;
    this.#leaderlessSinceMs = nowMs;
    this.#request({ type: 'elect-leaders', election: 'unclean', topic: topicRef, partitions: [], validateOnly: false });
    reached.count('cluster: leader elected manually');
  }

  /**
   * Sends the command through any running broker. Does nothing if no broker is running or the quorum has no controller.
   */
  #request(command: MetadataCommand): void {
    const broker = this.#brokers.find(({ life }) => life !== undefined);
    this.#commands += 1;
    const requestId = `command ${this.#commands}`;
    broker?.process.run(() => void broker.life?.observer.request({ requestId, command }, waitMs));
  }
}
