/**
 * The internal topics of the coordinators. The node creates the topic `__groups` when a client first uses a group. It
 * creates the topic `__transactions` when a producer first uses a transactional id.
 */
import { transactionPartitions, type GroupId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { coordinatorBatchBytesMax } from '../../broker/coordinator/log.ts';
import { configValue } from '../../metadata/configs.ts';
import type { CreateTopic } from '../../metadata/commands.ts';
import { findTopicByName, groupsTopic, transactionsTopic, type MetadataImage } from '../../metadata/image.ts';
import { placementBrokers } from '../../metadata/leader-election.ts';
import { visibleTo } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { MetadataClient } from '../metadata/client.ts';
import type { RequestContext } from '../server/request-context.ts';
import { createPaths } from '../metadata/topic-service.ts';

/**
 * These partition counts must never change, because a change would assign groups and transactional ids to other
 * coordinators.
 */
const partitionCounts = { [groupsTopic]: 12, [transactionsTopic]: transactionPartitions } as const;
type CoordinatorTopic = keyof typeof partitionCounts;
const replicationFactorMax = 3;
const activeBrokersMin = 2;

export function ensureGroupsTopic(
  metadata: MetadataClient,
  context: RequestContext,
): Promise<Result<MetadataImage, ApiProblem>> {
  return ensureTopic(groupsTopic, metadata, context);
}

export function ensureTransactionsTopic(
  metadata: MetadataClient,
  context: RequestContext,
): Promise<Result<MetadataImage, ApiProblem>> {
  return ensureTopic(transactionsTopic, metadata, context);
}

async function ensureTopic(
  name: CoordinatorTopic,
  metadata: MetadataClient,
  context: RequestContext,
): Promise<Result<MetadataImage, ApiProblem>> {
  const found = metadata.find();
  if (!found.ok) return found;
  const { image } = found.value;
  if (findTopicByName(image, name) !== undefined) return ok(visibleTo(context.identity, image));
  const made = await metadata.change(context, 'topic-created', {
    command: commandFor(name, image),
    requestId: undefined,
    paths: createPaths,
    isInternal: true,
  });
  if (!made.ok)
    return refused(made.problem.error === 'invalid-replication-factor' ? tooFewBrokers(made.problem) : made.problem);
  return metadata.read({ ...context, metadataRevision: made.value.revision }, 'local');
}

export function groupsTopicMissing(group: GroupId): ApiProblem {
  return {
    error: 'group-not-found',
    message: `group ${JSON.stringify(group)} does not exist; the cluster has no groups yet`,
  };
}

/**
 * Returns the replication factor of an internal topic, or undefined to use the default. The controller places replicas
 * on fenced brokers only with the default. While the cluster starts, only one broker may be active. The default could
 * then result in a single copy of the records. In that case, the function computes the factor from the number of
 * registered brokers,
 * so that the controller rejects the command.
 */
function replicationFactorFor(image: MetadataImage): number | undefined {
  const isChosen = configValue(image, { scope: 'cluster' }, 'default.replication.factor') !== 'auto';
  if (isChosen || placementBrokers(image).length >= activeBrokersMin) return undefined;
  return Math.max(1, Math.min(replicationFactorMax, image.brokers.size));
}

function commandFor(name: CoordinatorTopic, image: MetadataImage): CreateTopic {
  return {
    type: 'create-topic',
    name,
    partitionCount: partitionCounts[name],
    replicationFactor: replicationFactorFor(image),
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'durability', value: 'flushed' },
      { name: 'max.message.bytes', value: String(coordinatorBatchBytesMax) },
      { name: 'segment.bytes', value: String(64 * 1024 * 1024) },
      { name: 'unclean.leader.election.enable', value: 'false' },
    ],
    // Another node may have created the topic at the same time.
    ifNotExists: true,
    validateOnly: false,
  };
}

function tooFewBrokers({ message }: ApiProblem): ApiProblem {
  return {
    error: 'coordinator-not-available',
    message:
      `an internal topic for coordinators cannot be created: ${message}; start the other brokers, ` +
      'or set default.replication.factor to the number of running brokers',
    retryAfterMs: 1000,
  };
}
