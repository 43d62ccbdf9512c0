/**
 * Passes the requests of Kafka clients to the group coordinator of this broker, and converts the coordinator's errors.
 *
 * A broker responds only for the groups that it coordinates. A Kafka client searches for the coordinator before the
 * first request, and again after the error NOT_COORDINATOR.
 */
import { requestGroup } from '../api/group/requests.ts';
import type { LocalBroker } from '../api/log/requests.ts';
import { checkAccess, visibleTo } from '../api/server/access.ts';
import { errorCodes } from '../base/errors.ts';
import {
  groupEpoch,
  groupId,
  memberId,
  parseGroupId,
  parseMemberId,
  type GroupId,
  type MemberId,
} from '../base/ids.ts';
import { ok, refused, type OutOfRange, type Result } from '../base/result.ts';
import { delay } from '../ports/clock.ts';
import type { GroupOutcome } from '../broker/coordinator/groups.ts';
import {
  isStateSizeRefusal,
  type ClassicHeartbeat,
  type GroupAnswer,
  type GroupCommand,
  type GroupRefusal,
} from '../group/commands.ts';
import type { AclOperation } from '../metadata/access.ts';
import { kafkaErrorCode } from './errors.ts';
import type { KafkaCall } from './handler.ts';

/** Kafka stores offsets for a group with an empty id. In Odradek, this group has the id `(empty group id)`. */
const emptyGroupId = groupId('(empty group id)');

export function groupIdFromKafka(id: string): Result<GroupId, OutOfRange> {
  return id === '' ? ok(emptyGroupId) : parseGroupId(id);
}

export function groupIdInKafka(id: GroupId): string {
  return id === emptyGroupId ? '' : id;
}

/** As in Kafka, a group with an empty id can have offsets, but no members. */
const commandsWithoutId: ReadonlySet<GroupCommand['type']> = new Set([
  'commit-offsets',
  'fetch-offsets',
  'describe-group',
  'delete-group',
]);

/** Error codes that exist in the Kafka protocol, but not in the gRPC API. */
export const groupErrors = {
  offsetMetadataTooLarge: 12,
  illegalGeneration: 22,
  invalidGroupId: 24,
  invalidSessionTimeout: 26,
  rebalanceInProgress: 27,
  invalidCommitOffsetSize: 28,
  memberIdRequired: 79,
  groupSubscribedToTopic: 86,
  groupMaxSizeReached: 81,
  unreleasedInstanceId: 111,
  unsupportedAssignor: 112,
  invalidRegularExpression: 128,
} as const;

const refusalCodes: Readonly<Record<GroupRefusal['type'], number>> = {
  'group-not-found': errorCodes['group-not-found'].code,
  'unknown-member': errorCodes['unknown-member'].code,
  'fenced-instance': errorCodes['fenced-instance-id'].code,
  'instance-in-use': groupErrors.unreleasedInstanceId,
  'fenced-member-epoch': errorCodes['fenced-member-epoch'].code,
  'group-active': errorCodes['group-not-empty'].code,
  'topic-subscribed': groupErrors.groupSubscribedToTopic,
  'other-protocol': errorCodes['inconsistent-group-protocol'].code,
  'unknown-partition': errorCodes['unknown-topic'].code,
  'unverified-transaction': errorCodes['invalid-transaction-state'].code,
  'fenced-producer': errorCodes['fenced-producer-epoch'].code,
  'inconsistent-protocol': errorCodes['inconsistent-group-protocol'].code,
  'member-id-required': groupErrors.memberIdRequired,
  'illegal-generation': groupErrors.illegalGeneration,
  'rebalance-in-progress': groupErrors.rebalanceInProgress,
  invalid: errorCodes['invalid-request'].code,
  'limit-reached': groupErrors.groupMaxSizeReached,
};

export function refusalCode({ type }: GroupRefusal): number {
  return refusalCodes[type];
}

export interface GroupProblem {
  readonly code: number;
  /** The reason why the coordinator rejected the request; undefined if the coordinator did not process the request. */
  readonly refusal: GroupRefusal | undefined;
}

/** After this error, clients search for the coordinator and repeat the request. */
const lookAgain: GroupProblem = { code: errorCodes['not-coordinator'].code, refusal: undefined };

const invalidGroupId: GroupProblem = { code: groupErrors.invalidGroupId, refusal: undefined };

/**
 * Returns this broker with its metadata. The metadata contains only the topics that the client has permission to
 * describe.
 */
export function findBroker({ log, context }: KafkaCall): Result<LocalBroker, GroupProblem> {
  const broker = log.find();
  if (!broker.ok) return refused(lookAgain);
  return ok({ ...broker.value, image: visibleTo(context.identity, broker.value.image) });
}

/**
 * Maximum time that a request waits for the coordinator to load its groups. Some clients, such as kafkajs, do not retry
 * their first request after the error COORDINATOR_LOAD_IN_PROGRESS.
 */
const loadingWaitMsMax = 5_000;
const loadingPollMs = 50;

/** The ACL operation that each command requires on the group. */
const operations: Readonly<Record<GroupCommand['type'], AclOperation>> = {
  'join-classic': 'read',
  'sync-classic': 'read',
  'classic-heartbeat': 'read',
  'leave-classic': 'read',
  heartbeat: 'read',
  leave: 'read',
  'commit-offsets': 'read',
  'commit-in-transaction': 'read',
  'end-transaction': 'read',
  'reset-offsets': 'read',
  'fetch-offsets': 'describe',
  'describe-group': 'describe',
  'list-groups': 'describe',
  'delete-offsets': 'delete',
  'delete-group': 'delete',
};

/** Commands that the node writes to its audit log. */
const auditedCommands: readonly GroupCommand['type'][] = ['delete-offsets', 'delete-group'];

/** Sends a command to the coordinator. `type` is the expected response type. */
export async function callGroup<Type extends GroupAnswer['type']>(
  call: KafkaCall,
  group: string,
  type: Type,
  makeCommand: (groupId: GroupId, broker: LocalBroker) => GroupCommand,
): Promise<Result<Extract<GroupAnswer, { type: Type }>, GroupProblem>> {
  const id = groupIdFromKafka(group);
  if (!id.ok) return refused(invalidGroupId);
  const broker = findBroker(call);
  if (!broker.ok) return broker;
  const command = makeCommand(id.value, broker.value);
  if (group === '' && !commandsWithoutId.has(command.type)) return refused(invalidGroupId);
  const access = { operation: operations[command.type], resource: 'group', name: id.value } as const;
  const allowed = checkAccess(call.context, broker.value.image, access);
  if (!allowed.ok) return refused({ code: kafkaErrorCode(allowed.problem.error), refusal: undefined });
  // A request to describe or delete groups can name many groups, and each command would add a listener to the signal.
  // These commands do not wait for other members, so they need no cancellation.
  const cancelled = access.operation === 'read' ? call.context.cancelled : undefined;
  const request = () => requestGroup(broker.value, id.value, command, cancelled);
  let outcome = await request();
  for (let waitMs = loadingWaitMsMax; outcome.type === 'loading' && waitMs > 0; waitMs -= loadingPollMs) {
    await delay(call.clock, loadingPollMs);
    outcome = await request();
  }
  const answer = answerOf(outcome, type);
  if (auditedCommands.includes(command.type)) {
    const result = answer.ok ? 'done' : (answer.problem.refusal?.type ?? 'not-coordinator');
    call.context.audit?.onChange(call.context, { change: command.type, object: group, result });
  }
  return answer;
}

export function answerOf<Type extends GroupAnswer['type']>(
  outcome: GroupOutcome,
  type: Type,
): Result<Extract<GroupAnswer, { type: Type }>, GroupProblem> {
  if (outcome.type === 'done' && outcome.answer.type === type)
    return ok(outcome.answer as Extract<GroupAnswer, { type: Type }>);
  if (outcome.type === 'refused') {
    const { problem: refusal } = outcome;
    // Clients do not expect GROUP_MAX_SIZE_REACHED in the response to a commit.
    const isCommitTooLarge = type === 'committed' && isStateSizeRefusal(refusal);
    return refused({ code: isCommitTooLarge ? groupErrors.invalidCommitOffsetSize : refusalCode(refusal), refusal });
  }
  if (outcome.type === 'loading') return refused({ code: errorCodes['coordinator-loading'].code, refusal: undefined });
  return refused(lookAgain);
}

/** No member ever gets this id. */
export const noMember = memberId('-');

/** Returns the member id. If the text is not a valid id, the function returns an id that no member has. */
export function memberIdOf(text: string): MemberId {
  const id = parseMemberId(text);
  return id.ok ? id.value : noMember;
}

export function classicMemberOf(member: {
  readonly memberId: string;
  readonly generationId: number;
  readonly groupInstanceId: string | null;
}): Pick<ClassicHeartbeat, 'memberId' | 'generation' | 'instanceId'> {
  return {
    memberId: memberIdOf(member.memberId),
    generation: groupEpoch(Math.max(0, member.generationId)),
    instanceId: member.groupInstanceId ?? undefined,
  };
}
