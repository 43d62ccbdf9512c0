/**
 * Errors of the coordinator of a group.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { GroupId } from '../../base/ids.ts';
import type { GroupOutcome } from '../../broker/coordinator/groups.ts';
import { isStateSizeRefusal, type GroupRefusal } from '../../group/commands.ts';
import type { PartitionRef } from '../../wire/api/log-values.ts';
import type { ApiProblem } from '../server/problems.ts';

const retryMs = 100;

export function groupProblem(group: GroupId | undefined, end: Exclude<GroupOutcome, { type: 'done' }>): ApiProblem {
  const name = group === undefined ? 'these groups' : `group ${JSON.stringify(group)}`;
  switch (end.type) {
    case 'refused':
      return refusalProblem(name, end.problem);
    case 'loading':
      return {
        error: 'coordinator-loading',
        message: `this broker is still loading ${name}; retry`,
        retryAfterMs: retryMs,
      };
    case 'not-written':
      return {
        error: 'coordinator-not-available',
        message: `${name} cannot be changed, because too few replicas of the topic __groups are in sync; retry, or start the missing brokers`,
        retryAfterMs: retryMs,
      };
    case 'not-coordinator':
      return {
        error: 'not-coordinator',
        message: `this broker is not the coordinator of ${name}; call FindCoordinator, then retry`,
      };
    case 'overloaded':
      return {
        error: 'limit-reached',
        message: `the coordinator of ${name} is overloaded; retry later`,
        metadata: { limit: 'eventsWaitingMax' },
        retryAfterMs: retryMs,
      };
    case 'outcome-unknown':
      return {
        error: 'outcome-unknown',
        message: `the coordinator of ${name} did not respond; send the same request again, which is safe because it is idempotent`,
      };
    default:
      return assertUnreachable(end);
  }
}

const fencedProducer: ApiProblem = {
  error: 'fenced-producer-epoch',
  message: 'a newer producer uses this transactional id; stop the older producer',
};

function refusalProblem(name: string, problem: GroupRefusal): ApiProblem {
  switch (problem.type) {
    case 'group-not-found':
      return { error: 'group-not-found', message: `${name} does not exist; ListGroups lists all groups` };
    case 'unknown-member':
      return {
        error: 'unknown-member',
        message:
          `${name} has no member ${problem.memberId}: the member sent no heartbeat within its session timeout, released a partition ` +
          'too late, or was removed; join again with member_epoch 0',
      };
    case 'fenced-instance':
    case 'instance-in-use':
      return {
        error: 'fenced-instance-id',
        message: `another process has joined ${name} as instance ${problem.instanceId}; stop your process, or give your process another instance_id`,
      };
    case 'fenced-member-epoch':
      return {
        error: 'fenced-member-epoch',
        message: `the request has member epoch ${problem.epoch}, but the current epoch of this member in ${name} is ${problem.current}; join again with member_epoch 0`,
      };
    case 'group-active':
      return {
        error: 'group-not-empty',
        message: `${name} has ${problem.members} member${problem.members === 1 ? '' : 's'}; stop all members first, or call ResetOffsets with force=true`,
        metadata: { members: String(problem.members) },
      };
    case 'topic-subscribed':
      return {
        error: 'group-not-empty',
        message: `the members of ${name} read the topic ${problem.topic}, and would commit new offsets after the deletion; stop all members first`,
        metadata: { topic: problem.topic },
      };
    case 'other-protocol':
      return {
        error: 'inconsistent-group-protocol',
        message: `the members of ${name} and this request use different group protocols; stop all members first, or use another group`,
        metadata: { members: String(problem.members) },
      };
    case 'inconsistent-protocol':
    case 'member-id-required':
    case 'illegal-generation':
    case 'rebalance-in-progress':
      return {
        error: 'inconsistent-group-protocol',
        message: `the members of ${name} use Kafka's classic group protocol; send this request through the Kafka listener`,
      };
    case 'unknown-partition':
      return unknownPartition(name);
    case 'unverified-transaction':
      return {
        error: 'invalid-transaction-state',
        message: `${name} is not part of the open transaction of the producer`,
      };
    case 'fenced-producer':
      return fencedProducer;
    case 'invalid':
      return {
        error: 'invalid-request',
        message: `${problem.field} ${problem.why}`,
        violations: [{ field: problem.field, description: problem.why }],
      };
    case 'limit-reached':
      return limitProblem(name, problem);
    default:
      return assertUnreachable(problem);
  }
}

function limitProblem(name: string, problem: Extract<GroupRefusal, { type: 'limit-reached' }>): ApiProblem {
  return {
    error: 'limit-reached',
    message: isStateSizeRefusal(problem)
      ? `the coordinator of ${name} has reached the limit ${problem.limit}, which is ${problem.max}; delete unused groups or offsets`
      : `${name} would exceed the limit ${problem.limit}, which is ${problem.max}; send a smaller request`,
    metadata: { limit: problem.limit, value: String(problem.max) },
  };
}

/**
 * The metadata of this broker may be outdated, so the client should retry. The error is not `unknown-topic`, because
 * the client does not retry after that error.
 */
function unknownPartition(name: string): ApiProblem {
  return {
    error: 'coordinator-not-available',
    message: `the commit for ${name} contains a partition that this broker does not know; retry if the partition is new`,
    retryAfterMs: retryMs,
  };
}

export function noSuchPartition({ topic, topicId, partition }: PartitionRef & { readonly topic: string }): ApiProblem {
  return {
    error: 'unknown-topic',
    message: `topic ${topic === '' ? topicId : topic} has no partition ${partition}; GetTopic returns its partitions`,
  };
}
