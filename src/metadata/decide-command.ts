/**
 * Processes a command: returns the new records and the response, or the reason why the command is refused.
 */
import { assertUnreachable } from '../base/assert.ts';
import { ok, refused } from '../base/result.ts';
import type { DecideContext, DecisionResult, MetadataCommand, MetadataRequest, TopicRef } from './commands.ts';
import { decideSetQuota, decideUpdateAcls, decideUpdateCredentials } from './decide-access.ts';
import {
  decideAllocateProducerIds,
  decideRegisterBroker,
  decideRemoveBroker,
  decideSetBrokerDraining,
  decideShutDownBroker,
} from './decide-brokers.ts';
import { decideUpdateConfigs, decideUpdateFeatures } from './decide-configs.ts';
import {
  decideAlterReassignments,
  decideChangeInSync,
  decideElectLeaders,
  decideReplicaFailure,
} from './decide-partitions.ts';
import { decideCreateTopic, decideDeleteTopic, decideUpdateTopic } from './decide-topics.ts';
import type { MetadataAnswer, MetadataImage } from './image.ts';
import { metadataLimits } from './limits.ts';

export function decideRequest(image: MetadataImage, request: MetadataRequest, context: DecideContext): DecisionResult {
  const { requestId, command } = request;
  const { requestIdLengthMax } = metadataLimits;
  if (requestId === '' || requestId.length > requestIdLengthMax)
    return refused({
      type: 'invalid',
      field: 'request_id',
      why: `the request id must have 1 to ${requestIdLengthMax} characters`,
    });
  const decided = decide(image, command, context);
  const isTrial = 'validateOnly' in command && command.validateOnly;
  return decided.ok && isTrial ? ok({ answer: decided.value.answer, records: [] }) : decided;
}

function decide(image: MetadataImage, command: MetadataCommand, context: DecideContext): DecisionResult {
  switch (command.type) {
    case 'create-topic':
      return decideCreateTopic(image, command, context);
    case 'update-topic':
      return decideUpdateTopic(image, command, context);
    case 'delete-topic':
      return decideDeleteTopic(image, command);
    case 'update-configs':
      return decideUpdateConfigs(image, command);
    case 'update-features':
      return decideUpdateFeatures(image, command, context);
    case 'register-broker':
      return decideRegisterBroker(image, command, context);
    case 'shut-down-broker':
      return decideShutDownBroker(image, command);
    case 'allocate-producer-ids':
      return decideAllocateProducerIds(image, command);
    case 'change-in-sync':
      return decideChangeInSync(image, command);
    case 'report-replica-failure':
      return decideReplicaFailure(image, command);
    case 'elect-leaders':
      return decideElectLeaders(image, command);
    case 'alter-reassignments':
      return decideAlterReassignments(image, command);
    case 'set-broker-draining':
      return decideSetBrokerDraining(image, command);
    case 'remove-broker':
      return decideRemoveBroker(image, command);
    case 'update-acls':
      return decideUpdateAcls(image, command);
    case 'update-credentials':
      return decideUpdateCredentials(image, command);
    case 'set-quota':
      return decideSetQuota(image, command);
    default:
      return assertUnreachable(command);
  }
}

/**
 * Returns false if the cached response does not match the command. This happens if the client has used one request id
 * for two different commands.
 */
export function isAnswerTo(command: MetadataCommand, answer: MetadataAnswer): boolean {
  switch (command.type) {
    case 'create-topic':
      return answer.type === 'topic-created' && answer.name === command.name;
    case 'update-topic':
      return answer.type === 'topic-updated' && isAbout(command.topic, answer);
    case 'delete-topic':
      return answer.type === 'topic-deleted' && isAbout(command.topic, answer);
    case 'update-configs':
      return answer.type === 'configs-updated';
    case 'update-features':
      return answer.type === 'features-updated';
    case 'register-broker':
      return answer.type === 'broker-registered' && answer.incarnation === command.incarnation;
    case 'shut-down-broker':
      return answer.type === 'broker-shutting-down' && answer.brokerId === command.brokerId;
    case 'allocate-producer-ids':
      return answer.type === 'producer-ids-allocated';
    case 'change-in-sync':
      return answer.type === 'in-sync-changed' && answer.outcomes.length === command.changes.length;
    case 'report-replica-failure':
      return answer.type === 'replica-failure-reported' && answer.brokerId === command.brokerId;
    case 'elect-leaders':
      return answer.type === 'leaders-elected';
    case 'alter-reassignments':
      return answer.type === 'reassignments-altered' && isAbout(command.topic, answer);
    case 'set-broker-draining':
    case 'remove-broker':
      return answer.type === 'broker-changed' && answer.brokerId === command.brokerId;
    case 'update-acls':
    case 'update-credentials':
    case 'set-quota':
      return answer.type === 'access-updated';
    default:
      return assertUnreachable(command);
  }
}

function isAbout(
  topic: TopicRef,
  answer: Extract<MetadataAnswer, { type: 'topic-updated' | 'topic-deleted' | 'reassignments-altered' }>,
): boolean {
  return topic.by === 'id' ? answer.topicId === topic.topicId : answer.name === topic.name;
}
