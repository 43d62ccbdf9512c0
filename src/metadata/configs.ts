/**
 * The configs in the metadata: one table of definitions, and the lookup of the effective values. The names and meanings
 * of configs are the same as in Kafka where possible.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { TopicId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { configKey, type ConfigResource, type ConfigScope, type ConfigValues, type MetadataImage } from './image.ts';

export type ConfigType =
  | { readonly type: 'boolean' }
  | { readonly type: 'integer' | 'duration-ms' | 'bytes' | 'ratio'; readonly min: number; readonly max: number }
  | { readonly type: 'choice'; readonly choices: readonly string[] };

export interface ConfigDefinition {
  readonly name: string;
  readonly type: ConfigType;
  /** Values that are allowed in addition to numbers, such as `auto`. */
  readonly words: readonly string[];
  readonly defaultValue: string;
  /**
   * Kinds of objects for which the config can be set. A value that is set for a topic, a broker or a group overrides
   * the value for the cluster.
   */
  readonly scopes: readonly ConfigScope[];
  /** True if a change of the config takes effect without a restart. */
  readonly isDynamic: boolean;
  readonly doc: string;
}

const mebibyte = 1024 * 1024;
const dayMs = 24 * 60 * 60 * 1000;
const safeMax = Number.MAX_SAFE_INTEGER;

/** The highest value of `max.message.bytes`. */
export const batchBytesLimit = 8 * mebibyte - 64 * 1024;

/** As in Kafka, -1 means no limit. */
const unlimited = -1;

function ofTopics(
  definition: Pick<ConfigDefinition, 'name' | 'type' | 'defaultValue' | 'doc'> & Partial<ConfigDefinition>,
): ConfigDefinition {
  return { words: [], scopes: ['cluster', 'topic'], isDynamic: true, ...definition };
}

const definitions = [
  ofTopics({
    name: 'auto.create.topics.enable',
    type: { type: 'boolean' },
    defaultValue: 'true',
    scopes: ['cluster'],
    doc: 'Whether a topic is created when a client first writes to it or subscribes to it.',
  }),
  ofTopics({
    name: 'auto.leader.rebalance.enable',
    type: { type: 'boolean' },
    defaultValue: 'true',
    scopes: ['cluster'],
    doc: 'Whether leadership returns to the preferred leader (the first replica) when that replica is in sync again.',
  }),
  ofTopics({
    name: 'auto.replica.rebalance.delay.ms',
    type: { type: 'duration-ms', min: unlimited, max: dayMs },
    defaultValue: '60000',
    scopes: ['cluster'],
    doc: 'Delay before the controller moves replicas to other racks and to brokers with few replicas. The delay starts when a broker joins or leaves the cluster. -1: the controller does not move these replicas.',
  }),
  ofTopics({
    name: 'cleanup.policy',
    type: { type: 'choice', choices: ['delete', 'compact', 'compact,delete', 'delete,compact', 'none'] },
    defaultValue: 'delete',
    doc: 'How old records are removed: delete (by age and size), compact (keep the latest record per key), both, or none.',
  }),
  ofTopics({
    name: 'default.replication.factor',
    type: { type: 'integer', min: 1, max: 32 },
    words: ['auto'],
    defaultValue: 'auto',
    scopes: ['cluster'],
    doc: 'Default replication factor of new topics. auto: 3, or the number of brokers if the cluster has fewer than 3 brokers.',
  }),
  ofTopics({
    name: 'delete.retention.ms',
    type: { type: 'duration-ms', min: 0, max: safeMax },
    defaultValue: String(dayMs),
    doc: 'Time that a compacted topic keeps tombstones. A consumer that reads the topic within this time reads every tombstone.',
  }),
  ofTopics({
    name: 'durability',
    type: { type: 'choice', choices: ['flushed', 'replicated'] },
    defaultValue: 'flushed',
    doc: 'When the leader acknowledges a record. flushed: when the record is on the disks of all in-sync replicas. replicated: when the record is in the memory of all in-sync replicas; the record is lost if all these brokers lose power.',
  }),
  ofTopics({
    name: 'group.consumer.heartbeat.interval.ms',
    type: { type: 'duration-ms', min: 100, max: 15_000 },
    defaultValue: '3000',
    scopes: ['cluster', 'group'],
    doc: 'Maximum time between two heartbeats of a Kafka consumer with the consumer protocol.',
  }),
  ofTopics({
    name: 'group.consumer.session.timeout.ms',
    type: { type: 'duration-ms', min: 3_000, max: 30 * 60_000 },
    defaultValue: '45000',
    scopes: ['cluster', 'group'],
    doc: 'Time without a heartbeat after which a Kafka consumer with the consumer protocol loses its partitions.',
  }),
  ofTopics({
    name: 'group.initial.rebalance.delay.ms',
    type: { type: 'duration-ms', min: 0, max: 60_000 },
    defaultValue: '250',
    scopes: ['cluster'],
    doc: 'Delay of the first rebalance of an empty Kafka consumer group, so that more members can join.',
  }),
  ofTopics({
    name: 'leader.election.round.ms',
    type: { type: 'duration-ms', min: 100, max: dayMs },
    defaultValue: '3000',
    scopes: ['cluster'],
    doc: 'Interval at which the controller checks whether a partition needs a new leader. The controller elects a new leader only if two checks in a row choose the same leader.',
  }),
  ofTopics({
    name: 'leader.replication.throttled.rate',
    type: { type: 'bytes', min: 1, max: safeMax },
    words: ['auto'],
    defaultValue: 'auto',
    scopes: ['cluster', 'broker'],
    doc: 'Maximum number of bytes per second that each broker sends to replicas that catch up, for example during a reassignment. auto: the setting broker.catch_up_rate of the broker.',
  }),
  ofTopics({
    name: 'max.compaction.lag.ms',
    type: { type: 'duration-ms', min: 1000, max: safeMax },
    defaultValue: String(safeMax),
    doc: 'Maximum time that a record of a compacted topic stays uncompacted.',
  }),
  ofTopics({
    name: 'max.message.bytes',
    type: { type: 'bytes', min: 1024, max: batchBytesLimit },
    defaultValue: String(mebibyte),
    doc: 'Maximum size of a record batch.',
  }),
  ofTopics({
    name: 'message.timestamp.after.max.ms',
    type: { type: 'duration-ms', min: 0, max: safeMax },
    defaultValue: String(60 * 60 * 1000),
    doc: "Maximum time by which the timestamp of a record can be ahead of the broker's clock.",
  }),
  ofTopics({
    name: 'message.timestamp.before.max.ms',
    type: { type: 'duration-ms', min: 0, max: safeMax },
    defaultValue: String(safeMax),
    doc: "Maximum time by which the timestamp of a record can be behind the broker's clock.",
  }),
  ofTopics({
    name: 'message.timestamp.type',
    type: { type: 'choice', choices: ['create-time', 'log-append-time'] },
    defaultValue: 'create-time',
    doc: 'Timestamp of records: the creation time set by the producer, or the append time set by the broker.',
  }),
  ofTopics({
    name: 'min.cleanable.dirty.ratio',
    type: { type: 'ratio', min: 0, max: 1 },
    defaultValue: '0.5',
    doc: 'Compaction of a partition starts when at least this fraction of its data is uncompacted. A lower value saves disk space, but causes more compactions.',
  }),
  ofTopics({
    name: 'min.compaction.lag.ms',
    type: { type: 'duration-ms', min: 0, max: safeMax },
    defaultValue: '0',
    doc: 'Minimum time that a record of a compacted topic stays uncompacted.',
  }),
  ofTopics({
    name: 'min.insync.replicas',
    type: { type: 'integer', min: 1, max: 32 },
    words: ['auto'],
    defaultValue: 'auto',
    doc: 'Minimum number of in-sync replicas for a write with acks=all. auto: 2 for topics with at least 3 replicas, otherwise 1.',
  }),
  ofTopics({
    name: 'num.partitions',
    type: { type: 'integer', min: 1, max: 10_000 },
    defaultValue: '1',
    scopes: ['cluster'],
    doc: 'Default number of partitions of new topics.',
  }),
  ofTopics({
    name: 'offsets.retention.ms',
    type: { type: 'duration-ms', min: unlimited, max: safeMax },
    defaultValue: String(7 * dayMs),
    scopes: ['cluster'],
    doc: 'Time that a consumer group without members keeps its committed offsets. -1: no limit.',
  }),
  ofTopics({
    name: 'retention.bytes',
    type: { type: 'bytes', min: unlimited, max: safeMax },
    defaultValue: String(unlimited),
    doc: 'Maximum size of a partition. Above this size, the oldest segments are deleted. -1: no limit.',
  }),
  ofTopics({
    name: 'retention.ms',
    type: { type: 'duration-ms', min: unlimited, max: safeMax },
    defaultValue: String(7 * dayMs),
    doc: 'Time that records are kept before their segments are deleted. -1: no limit.',
  }),
  ofTopics({
    name: 'segment.bytes',
    type: { type: 'bytes', min: mebibyte, max: 2 ** 31 - 1 },
    defaultValue: String(512 * mebibyte),
    doc: 'Maximum size of a segment file.',
  }),
  ofTopics({
    name: 'segment.ms',
    type: { type: 'duration-ms', min: 1000, max: safeMax },
    defaultValue: String(7 * dayMs),
    doc: 'Maximum time between the first record and the last record of a segment file.',
  }),
  ofTopics({
    name: 'unclean.leader.election.enable',
    type: { type: 'boolean' },
    defaultValue: 'false',
    doc: 'Whether a replica that may lack acknowledged records can become the leader when no other replica is available (unclean leader election). The missing records are lost.',
  }),
] as const satisfies readonly ConfigDefinition[];

const byName = new Map<string, ConfigDefinition>(definitions.map((definition) => [definition.name, definition]));

export const configDefinitions: readonly ConfigDefinition[] = definitions;

export function findConfigDefinition(name: string): ConfigDefinition | undefined {
  return byName.get(name);
}

/**
 * Validates a config value. For an invalid value, the returned text completes the error message "The value must be …".
 */
export function checkConfigValue({ type, words }: ConfigDefinition, value: string): Result<void, string> {
  if (words.includes(value) || fits(type, value)) return ok(undefined);
  return refused([describeType(type), ...words].join(' or '));
}

function fits(type: ConfigType, value: string): boolean {
  switch (type.type) {
    case 'boolean':
      return value === 'true' || value === 'false';
    case 'choice':
      return type.choices.includes(value);
    case 'integer':
    case 'duration-ms':
    case 'bytes': {
      const number = /^(0|-?[1-9]\d{0,15})$/.test(value) ? Number(value) : Number.NaN;
      return number >= type.min && number <= type.max;
    }
    case 'ratio':
      return /^\d(\.\d{1,6})?$/.test(value) && Number(value) >= type.min && Number(value) <= type.max;
    default:
      return assertUnreachable(type);
  }
}

function describeType(type: ConfigType): string {
  switch (type.type) {
    case 'boolean':
      return 'true or false';
    case 'choice':
      return type.choices.join(' or ');
    case 'integer':
      return `a whole number from ${type.min} to ${type.max}`;
    case 'duration-ms':
      return `milliseconds from ${type.min} to ${type.max}`;
    case 'bytes':
      return `bytes from ${type.min} to ${type.max}`;
    case 'ratio':
      return `a number from ${type.min} to ${type.max}, such as 0.5`;
    default:
      return assertUnreachable(type);
  }
}

export interface EffectiveConfig {
  readonly definition: ConfigDefinition;
  readonly value: string;
  readonly source: ConfigScope | 'default';
}

export function effectiveConfigs(image: MetadataImage, resource: ConfigResource): readonly EffectiveConfig[] {
  return configDefinitions
    .filter(({ scopes }) => scopes.includes(resource.scope))
    .map((definition) => effectiveConfig(image, resource, definition));
}

export function effectiveConfig(
  image: MetadataImage,
  resource: ConfigResource,
  definition: ConfigDefinition,
): EffectiveConfig {
  const own = image.configs.get(configKey(resource))?.get(definition.name);
  if (own !== undefined) return { definition, value: own, source: resource.scope };
  const inherited = image.configs.get(configKey({ scope: 'cluster' }))?.get(definition.name);
  if (inherited !== undefined) return { definition, value: inherited, source: 'cluster' };
  return { definition, value: definition.defaultValue, source: 'default' };
}

/** Returns the effective value of the config. `name` must be the name of a config in `configDefinitions`. */
export function configValue(image: MetadataImage, resource: ConfigResource, name: string): string {
  const definition = findConfigDefinition(name);
  assert(definition !== undefined, 'the requested config must exist', { name });
  return effectiveConfig(image, resource, definition).value;
}

export function cleanupPolicy(
  image: MetadataImage,
  topicId: TopicId,
): { readonly compacts: boolean; readonly deletes: boolean } {
  const policy = configValue(image, { scope: 'topic', topicId }, 'cleanup.policy').split(',');
  return { compacts: policy.includes('compact'), deletes: policy.includes('delete') };
}

export function configsSetOn(image: MetadataImage, resource: ConfigResource): ConfigValues {
  return image.configs.get(configKey(resource)) ?? none;
}

const none: ConfigValues = new Map();
