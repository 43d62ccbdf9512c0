/**
 * The permissions that a client needs for a change of the metadata.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { Access, AclOperation } from '../../metadata/access.ts';
import { findTopic, type MetadataCommand, type TopicRef } from '../../metadata/commands.ts';
import { isInternalTopic, type MetadataImage } from '../../metadata/image.ts';
import { checkAccess, clusterAccess, configAccess, isAllowed } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import { unknownTopic } from './problems.ts';

export function checkCommand(
  context: RequestContext,
  image: MetadataImage,
  command: MetadataCommand,
): Result<void, ApiProblem> {
  // As in Kafka, the permission `create` on the cluster allows a client to create any topic.
  if (command.type === 'create-topic' && isAllowed(context.identity, image, clusterAccess('create')))
    return ok(undefined);
  const topic = 'topic' in command ? command.topic : undefined;
  // ACLs contain the names of topics, so the node cannot check the ACLs for an unknown topic id.
  if (context.identity?.type === 'client' && topic?.by === 'id' && !image.topics.has(topic.topicId))
    return refused(unknownTopic(topic));
  for (const access of accessesOf(image, command)) {
    const checked = checkAccess(context, image, access);
    if (!checked.ok) return checked;
  }
  return ok(undefined);
}

function accessesOf(image: MetadataImage, command: MetadataCommand): readonly Access[] {
  switch (command.type) {
    case 'create-topic':
      return [{ operation: 'create', resource: 'topic', name: command.name }];
    case 'update-topic': {
      const { topic, partitionCount, replicationFactor, configs } = command;
      const operations: AclOperation[] = configs.length > 0 ? ['alter-configs'] : [];
      const changesPartitions = partitionCount !== undefined || replicationFactor !== undefined;
      if (changesPartitions || operations.length === 0) operations.push('alter');
      const accesses = operations.map((operation) => topicAccess(image, topic, operation));
      // A change of an internal topic needs the same permission on both the topic and the cluster. For example, a
      // shorter retention could delete the groups or the transactions of all users.
      return accesses.some(({ name }) => isInternalTopic(name))
        ? [...accesses, ...operations.map(clusterAccess)]
        : accesses;
    }
    case 'delete-topic':
      return [topicAccess(image, command.topic, 'delete')];
    case 'update-configs':
      return [configAccess(command.resource, 'alter-configs')];
    case 'update-features':
    case 'elect-leaders':
    case 'alter-reassignments':
    case 'set-broker-draining':
    case 'remove-broker':
    case 'update-acls':
    case 'update-credentials':
    case 'set-quota':
    case 'register-broker':
    case 'shut-down-broker':
    case 'allocate-producer-ids':
    case 'change-in-sync':
    case 'report-replica-failure':
      return [clusterAccess('alter')];
    default:
      return assertUnreachable(command);
  }
}

function topicAccess(image: MetadataImage, topic: TopicRef, operation: AclOperation): Access {
  const name = topic.by === 'name' ? topic.name : (findTopic(image, topic)?.name ?? '');
  return { operation, resource: 'topic', name };
}
