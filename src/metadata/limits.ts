/**
 * Limits of the metadata, and the rule for topic names.
 */
import { ok, refused, type Result } from '../base/result.ts';

export const metadataLimits = {
  requestIdLengthMax: 64,
  /** In Kafka, the topic name is a part of a folder name, and file systems limit the length of folder names. */
  topicNameLengthMax: 249,
  rackLengthMax: 255,
  endpointLengthMax: 255,
  directoriesPerBrokerMax: 64,
  featuresPerBrokerMax: 64,
  brokersMax: 1024,
  replicationFactorMax: 32,
  partitionsPerTopicMax: 10_000,
  /** The limit is low enough that the records of one command fit into one log entry. */
  replicasPerCommandMax: 50_000,
  partitionChangesMax: 1000,
  /**
   * A broker failure can change every partition. The limit is low enough that the records of these changes fit into one
   * log entry.
   */
  partitionsMax: 50_000,
  rememberedRequestsMax: 16_384,
  aclsMax: 10_000,
  aclsPerCommandMax: 1000,
  aclPatternLengthMax: 512,
  credentialsMax: 10_000,
  quotasMax: 10_000,
  groupsWithConfigsMax: 10_000,
  /** Kafka has the same limit. */
  configValueLengthMax: 32_767,
  /**
   * Maximum length of a topic's config value, per partition of the topic. Only lists of replicas need long values, and
   * these lists grow with the number of partitions. This limit keeps the total size of all topic configs small.
   */
  configValueLengthPerPartitionMax: 256,
  quotaBytesPerSecondMin: 1024,
  iterationsMin: 4096,
  iterationsMax: 16_384,
  saltBytesMax: 64,
} as const;

/** Checks a topic name. For an invalid name, the returned text completes the error message "The name …". */
export function checkTopicName(name: string): Result<void, string> {
  const { topicNameLengthMax } = metadataLimits;
  if (name === '') return refused('is empty');
  if (name === '.' || name === '..') return refused('is a reserved folder name');
  if (name.length > topicNameLengthMax) return refused(`is longer than ${topicNameLengthMax} characters`);
  if (!/^[a-zA-Z0-9._-]+$/.test(name)) return refused('has characters other than letters, digits, ".", "_" and "-"');
  return ok(undefined);
}
