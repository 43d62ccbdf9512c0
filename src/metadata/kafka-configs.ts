/**
 * Kafka configs that have no effect in Odradek. The metadata stores their values anyway, because some Kafka tools set
 * all configs of a topic and later check that the values are unchanged.
 */
import type { ConfigScope } from './image.ts';

export interface KafkaConfig {
  readonly name: string;
  readonly type: 'boolean' | 'compression' | 'integer' | 'long' | 'double' | 'list';
  /**
   * Value that clients read while the config is not set. It is the Kafka value that matches the behaviour of Odradek.
   */
  readonly defaultValue: string;
  /** Name of the Kafka broker config that sets the default for all topics. */
  readonly brokerName: string | undefined;
  readonly scopes: readonly ConfigScope[];
  readonly format: RegExp;
}

const anyNumber = /^-?\d{1,19}$/;
const formats: Readonly<Record<KafkaConfig['type'], RegExp>> = {
  boolean: /^(true|false)$/,
  compression: /^(uncompressed|zstd|lz4|snappy|gzip|producer)$/,
  integer: anyNumber,
  long: anyNumber,
  double: /^\d+(\.\d+)?(E\d+)?$/,
  list: /^/,
};

/** Each text completes the error message "The value must be …". */
export const kafkaTypeTexts: Readonly<Record<KafkaConfig['type'], string>> = {
  boolean: 'true or false',
  compression: 'one of uncompressed, zstd, lz4, snappy, gzip, producer',
  integer: 'a whole number',
  long: 'a whole number',
  double: 'a number',
  list: 'a list of partitions and brokers such as 0:1,1:2, or *',
};

/** A list of partitions and brokers, such as `0:1,1:2`, or `*` for all replicas. */
const throttledReplicas = /^(\*|\d+:\d+(,\d+:\d+)*)?$/;

type Row = readonly [name: string, type: KafkaConfig['type'], defaultValue: string, brokerName?: string];

const largestLong = '9223372036854775807';

const topicRows: readonly Row[] = [
  ['compression.gzip.level', 'integer', '-1', 'compression.gzip.level'],
  ['compression.lz4.level', 'integer', '9', 'compression.lz4.level'],
  ['compression.type', 'compression', 'producer', 'compression.type'],
  ['compression.zstd.level', 'integer', '3', 'compression.zstd.level'],
  ['file.delete.delay.ms', 'long', '60000', 'log.segment.delete.delay.ms'],
  ['flush.messages', 'long', '1', 'log.flush.interval.messages'],
  ['flush.ms', 'long', largestLong],
  ['follower.replication.throttled.replicas', 'list', ''],
  ['index.interval.bytes', 'integer', '4096', 'log.index.interval.bytes'],
  ['leader.replication.throttled.replicas', 'list', ''],
  ['local.retention.bytes', 'long', '-2', 'log.local.retention.bytes'],
  ['local.retention.ms', 'long', '-2', 'log.local.retention.ms'],
  ['max.decompressed.message.bytes', 'integer', '2147483639', 'max.decompressed.message.bytes'],
  ['preallocate', 'boolean', 'false', 'log.preallocate'],
  ['remote.copy.lag.bytes', 'long', '-1', 'log.remote.copy.lag.bytes'],
  ['remote.copy.lag.ms', 'long', '0', 'log.remote.copy.lag.ms'],
  ['segment.index.bytes', 'integer', '10485760', 'log.index.size.max.bytes'],
  ['segment.jitter.ms', 'long', '0'],
];
const brokerRows: readonly Row[] = [
  ['background.threads', 'integer', '10'],
  ['follower.replication.throttled.rate', 'long', largestLong],
  ['log.cleaner.backoff.ms', 'long', '15000'],
  ['log.cleaner.dedupe.buffer.size', 'long', '134217728'],
  ['log.cleaner.io.buffer.size', 'integer', '524288'],
  ['log.cleaner.io.max.bytes.per.second', 'double', '1.7976931348623157E308'],
  ['log.cleaner.threads', 'integer', '1'],
  ['num.io.threads', 'integer', '8'],
  ['num.network.threads', 'integer', '3'],
  ['num.recovery.threads.per.data.dir', 'integer', '2'],
  ['num.replica.fetchers', 'integer', '1'],
  ['replica.alter.log.dirs.io.max.bytes.per.second', 'long', largestLong],
  ['sasl.kerberos.min.time.before.relogin', 'long', '60000'],
];
const groupRows: readonly Row[] = [['consumer.assignment.interval.ms', 'integer', '1000']];

function configOf([name, type, defaultValue, brokerName]: Row, scopes: readonly ConfigScope[]) {
  const format = name.endsWith('.replication.throttled.replicas') ? throttledReplicas : formats[type];
  return [name, { name, type, defaultValue, brokerName, format, scopes }] as const;
}

export const kafkaConfigs: ReadonlyMap<string, KafkaConfig> = new Map([
  ...topicRows.map((row) => configOf(row, ['topic'])),
  ...groupRows.map((row) => configOf(row, ['group'])),
  ...brokerRows.map(([name, type, value]) => configOf([name, type, value, name], ['cluster', 'broker'])),
]);
