/**
 * Counts events in the log of a simulated cluster, so that a campaign without important events fails.
 */
import type { MetadataDelta, MetadataImage } from '../../../src/metadata/image.ts';
import type { SimulatedWorld } from '../../../src/simulation/world.ts';

export const metadataCoverageCounters = [
  'metadata: void batch',
  'metadata: batch of several commands',
  'metadata: topic name reused',
  'metadata: topic deleted',
  'metadata: partitions added',
  'metadata: leader moved',
  'metadata: partition without a leader',
  'metadata: leader came back',
  'metadata: in-sync set shrank',
  'metadata: broker fenced',
  'metadata: broker active',
  'metadata: broker shutting down',
  'metadata: broker registered again',
  'metadata: Kafka endpoint stored later',
] as const;

type CoverageCounter = (typeof metadataCoverageCounters)[number];

export class MetadataCoverage {
  readonly #world: SimulatedWorld;
  readonly #names = new Set<string>();

  constructor(world: SimulatedWorld) {
    this.#world = world;
  }

  onVoid(): void {
    this.#countEvent('metadata: void batch');
  }

  onBatch(commandCount: number): void {
    if (commandCount > 1) this.#countEvent('metadata: batch of several commands');
  }

  onEntry(delta: MetadataDelta): void {
    const { before, after } = delta;
    for (const topicId of delta.topicsCreated) {
      const { name } = after.topics.get(topicId) ?? { name: '' };
      if (this.#names.has(name)) this.#countEvent('metadata: topic name reused');
      this.#names.add(name);
    }
    if (delta.topicsDeleted.size > 0) this.#countEvent('metadata: topic deleted');
    for (const [topicId, partitions] of delta.partitions)
      for (const partition of partitions) this.#onPartition({ before, after, topicId, partition });
    for (const brokerId of delta.brokers) this.#onBroker(before.brokers.get(brokerId), after.brokers.get(brokerId));
  }

  #onPartition({ before, after, topicId, partition }: PartitionStep): void {
    const [was, is] = [before, after].map((image) => image.topics.get(topicId)?.partitions[partition]);
    if (is === undefined) return;
    if (was === undefined) return this.#countEvent('metadata: partitions added');
    if (is.inSync.length < was.inSync.length) this.#countEvent('metadata: in-sync set shrank');
    if (is.leader === was.leader) return;
    if (is.leader === undefined) this.#countEvent('metadata: partition without a leader');
    else this.#countEvent(was.leader === undefined ? 'metadata: leader came back' : 'metadata: leader moved');
  }

  #onBroker(was: Broker | undefined, is: Broker | undefined): void {
    if (is === undefined) return;
    if (was !== undefined && was.brokerEpoch < is.brokerEpoch) this.#countEvent('metadata: broker registered again');
    // The broker registered before the finalisation of the feature level.
    if (was?.state === 'active' && was.endpoints.kafka !== is.endpoints.kafka)
      this.#countEvent('metadata: Kafka endpoint stored later');
    if (was?.state === is.state) return;
    if (is.state === 'active') this.#countEvent('metadata: broker active');
    else if (is.state === 'shutting-down') this.#countEvent('metadata: broker shutting down');
    else if (was !== undefined) this.#countEvent('metadata: broker fenced');
  }

  #countEvent(counter: CoverageCounter): void {
    this.#world.reached.count(counter);
  }
}

type Broker = NonNullable<ReturnType<MetadataImage['brokers']['get']>>;

interface PartitionStep {
  readonly before: MetadataImage;
  readonly after: MetadataImage;
  readonly topicId: Parameters<MetadataImage['topics']['get']>[0];
  readonly partition: number;
}
