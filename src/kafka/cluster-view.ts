/**
 * The cluster as Kafka clients see it: the names of topics, and active brokers with their Kafka endpoints.
 */
import { hostAndPort } from '../base/endpoint.ts';
import { topicId, type BrokerId } from '../base/ids.ts';
import { internalNamesInKafka, type MetadataImage } from '../metadata/image.ts';
import type { KafkaContext } from './handler.ts';

/** Messages contain this id if the client knows only the name of a topic. No topic has this id. */
export const noTopicId = topicId('0'.repeat(32));

const namesFromKafka = new Map(Array.from(internalNamesInKafka, ([name, inKafka]) => [inKafka, name]));

export function nameInKafka(name: string): string {
  return internalNamesInKafka.get(name) ?? name;
}

export function nameFromKafka(name: string): string {
  return namesFromKafka.get(name) ?? name;
}

/**
 * Returns true if the prefix matches the name that Kafka clients see for an internal topic, but not the topic's real
 * name.
 */
export function selectsOnlyKafkaName(prefix: string): boolean {
  return Array.from(internalNamesInKafka).some(
    ([name, inKafka]) => inKafka.startsWith(prefix) && !name.startsWith(prefix),
  );
}

type OwnEndpoint = Pick<KafkaContext, 'nodeId' | 'advertised'>;

export interface KafkaBroker {
  readonly nodeId: BrokerId;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
  readonly isFenced: boolean;
}

/**
 * Returns a broker with its Kafka endpoint. Returns undefined if the broker does not exist, is fenced, or has no Kafka
 * listener.
 */
export function findKafkaBroker(
  node: OwnEndpoint,
  image: MetadataImage,
  id: BrokerId | undefined,
): KafkaBroker | undefined {
  const broker = id === undefined ? undefined : describeBroker(node, image, id);
  return broker?.isFenced === false ? broker : undefined;
}

/** Returns the brokers that have a Kafka listener, including the fenced brokers. */
export function kafkaBrokers(node: OwnEndpoint, image: MetadataImage): KafkaBroker[] {
  return [...image.brokers.keys()].flatMap((id) => describeBroker(node, image, id) ?? []);
}

function describeBroker(
  { nodeId, advertised }: OwnEndpoint,
  { brokers }: MetadataImage,
  id: BrokerId,
): KafkaBroker | undefined {
  const broker = brokers.get(id);
  // A node knows its own endpoint, even if the metadata does not contain the endpoint yet.
  const endpoint = Number(id) === nodeId ? advertised() : broker?.endpoints.kafka;
  if (broker === undefined || endpoint === undefined) return undefined;
  return { nodeId: id, ...hostAndPort(endpoint), rack: broker.rack ?? null, isFenced: broker.state === 'fenced' };
}
