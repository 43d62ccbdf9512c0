/**
 * The APIs for members of consumer groups: find the coordinator, join, get an assignment, and leave.
 */
import { ensureGroupsTopic } from '../api/group/coordinator-topics.ts';
import { checkSubscription } from '../api/group/requests.ts';
import { canDescribeTopic } from '../api/server/access.ts';
import { hostOfCaller } from '../api/server/request-context.ts';
import { errorCodes } from '../base/errors.ts';
import { groupEpoch, memberId, parseGroupId, type MemberId, type TopicId } from '../base/ids.ts';
import { findCoordinatorPartition, findTransactionCoordinator } from '../broker/coordinator/find-coordinator.ts';
import { groupLimits, type AssignorName, type MemberSpec } from '../group/records.ts';
import { partitionSetOf, regexIn } from '../group/topics.ts';
import { configValue } from '../metadata/configs.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { findKafkaBroker } from './cluster-view.ts';
import { adminErrorCode, kafkaErrors } from './errors.ts';
import {
  callGroup,
  classicMemberOf,
  findBroker,
  groupErrors,
  groupIdFromKafka,
  memberIdOf,
  noMember,
  refusalCode,
} from './group-calls.ts';
import { handle, type KafkaCall, type ServedApi } from './handler.ts';
import {
  consumerGroupHeartbeatApi,
  findCoordinatorApi,
  heartbeatApi,
  joinGroupApi,
  leaveGroupApi,
  syncGroupApi,
} from './messages/groups.ts';
import type { RequestOf, ResponseOf } from './schema.ts';
import { findTransactionsTopic } from './transaction-handlers.ts';

/** Minimum session timeout of members with the classic protocol. Kafka has the same minimum. */
const sessionMsMin = 6_000;
/** From this version of JoinGroup on, a new member first gets a member id, and then joins with this id. */
const joinsWithIdFrom = 4;
/** From this version of JoinGroup on, the response can tell the group leader that an assignment already exists. */
const skipsAssignmentFrom = 9;
/** From this version of SyncGroup on, a request must contain the type and the name of the protocol. */
const protocolNameFrom = 5;
/** From this version of FindCoordinator on, a request contains a list of groups. */
const groupListFrom = 4;
/** From this version of LeaveGroup on, a request contains a list of members. */
const memberListFrom = 3;
/** Types of the keys in FindCoordinator: names of consumer groups, and transactional ids. */
const keyTypes = { group: 0, transaction: 1 } as const;

export const groupApis: readonly ServedApi[] = [
  handle(findCoordinatorApi, async (call, request) => {
    const keys = call.version >= groupListFrom ? request.coordinatorKeys : [request.key];
    const coordinators = await findCoordinators(call, keys, request.keyType);
    return { ...(coordinators[0] ?? noCoordinator('', kafkaErrors.none, null)), coordinators };
  }),
  handle(joinGroupApi, joinGroup),
  handle(syncGroupApi, async (call, request) => {
    const { groupId: group, protocolType, protocolName, assignments } = request;
    if (call.version >= protocolNameFrom && (protocolType === null || protocolName === null))
      return { errorCode: errorCodes['inconsistent-group-protocol'].code, assignment: new Uint8Array(0) };
    const synced = await callGroup(call, group, 'classic-assignment', (groupId) => ({
      type: 'sync-classic',
      groupId,
      ...classicMemberOf(request),
      protocolType: protocolType ?? undefined,
      protocol: protocolName ?? undefined,
      ownedAssignments: new Map(
        assignments.map((one) => [memberIdOf(one.memberId), new Uint8Array(one.assignment)] as const),
      ),
    }));
    if (!synced.ok) return { errorCode: synced.problem.code, assignment: new Uint8Array(0) };
    const { protocol, ownedAssignment: assignment } = synced.value;
    const { protocolType: type } = synced.value;
    return { errorCode: kafkaErrors.none, protocolType: type, protocolName: protocol, assignment };
  }),
  handle(heartbeatApi, async (call, request) => {
    const alive = await callGroup(call, request.groupId, 'classic-alive', (groupId) => {
      return { type: 'classic-heartbeat', groupId, ...classicMemberOf(request) };
    });
    return { errorCode: alive.ok ? kafkaErrors.none : alive.problem.code };
  }),
  handle(leaveGroupApi, leaveGroup),
  handle(consumerGroupHeartbeatApi, consumerHeartbeat),
];

type CoordinatorRow = ResponseOf<typeof findCoordinatorApi>['coordinators'][number];

function noCoordinator(key: string, errorCode: number, errorMessage: string | null): CoordinatorRow {
  return { key, errorCode, errorMessage, nodeId: -1, host: '', port: -1 };
}

async function findCoordinators(
  call: KafkaCall,
  keys: readonly string[],
  keyType: number,
): Promise<readonly CoordinatorRow[]> {
  if (keyType === keyTypes.transaction) return findTransactionCoordinators(call, keys);
  if (keyType !== keyTypes.group)
    return keys.map((key) => noCoordinator(key, errorCodes['invalid-request'].code, `unknown key type ${keyType}`));
  const retry = errorCodes['coordinator-not-available'].code;
  const image = await ensureGroupsTopic(call.metadata, call.context);
  return keys.map((key) => {
    const groupId = groupIdFromKafka(key);
    if (!groupId.ok) return noCoordinator(key, groupErrors.invalidGroupId, groupId.problem.what);
    if (!image.ok) return noCoordinator(key, retry, image.problem.message);
    const leader = findCoordinatorPartition(image.value, groupId.value)?.leader;
    const broker = findKafkaBroker(call, image.value, leader);
    if (broker === undefined) return noCoordinator(key, retry, 'the group has no coordinator with a Kafka listener');
    const { nodeId, host, port } = broker;
    return { key, nodeId, host, port, errorCode: kafkaErrors.none, errorMessage: null };
  });
}

async function findTransactionCoordinators(
  call: KafkaCall,
  keys: readonly string[],
): Promise<readonly CoordinatorRow[]> {
  const retry = errorCodes['coordinator-not-available'].code;
  const image = await findTransactionsTopic(call);
  return keys.map((key) => {
    if (!image.ok) return noCoordinator(key, retry, image.problem);
    const leader = findTransactionCoordinator(image.value, key)?.leader;
    const broker = findKafkaBroker(call, image.value, leader);
    if (broker === undefined)
      return noCoordinator(key, retry, 'the transactional id has no coordinator with a Kafka listener');
    const { nodeId, host, port } = broker;
    return { key, nodeId, host, port, errorCode: kafkaErrors.none, errorMessage: null };
  });
}

async function joinGroup(
  call: KafkaCall,
  request: RequestOf<typeof joinGroupApi>,
): Promise<ResponseOf<typeof joinGroupApi>> {
  const { sessionTimeoutMs: sessionMs, rebalanceTimeoutMs, groupInstanceId, protocolType } = request;
  const { version, context } = call;
  const failed = { protocolName: null, leader: '', members: [] };
  if (parseGroupId(request.groupId).ok && sessionMs < sessionMsMin)
    return { ...failed, errorCode: groupErrors.invalidSessionTimeout, memberId: request.memberId };
  const joined = await callGroup(call, request.groupId, 'classic-generation', (groupId, { image }) => ({
    type: 'join-classic',
    groupId,
    memberId: request.memberId === '' ? undefined : memberIdOf(request.memberId),
    newMemberId: createMemberId(call, groupInstanceId ?? context.clientId),
    instanceId: groupInstanceId ?? undefined,
    joinsWithId: version >= joinsWithIdFrom,
    canSkipAssignment: version >= skipsAssignmentFrom,
    protocolType,
    protocols: request.protocols.map(({ name, metadata }) => ({ name, ownedMetadata: new Uint8Array(metadata) })),
    clientId: context.clientId,
    host: hostOfCaller(context),
    sessionMs,
    rebalanceMs: rebalanceTimeoutMs < 0 ? sessionMs : rebalanceTimeoutMs,
    initialDelayMs: durationOf(image, 'group.initial.rebalance.delay.ms'),
  }));
  if (!joined.ok) {
    const { code, refusal } = joined.problem;
    return {
      errorCode: refusal?.type === 'invalid' ? groupErrors.invalidSessionTimeout : code,
      ...failed,
      memberId: refusal?.type === 'member-id-required' ? refusal.memberId : request.memberId,
    };
  }
  const { generation, protocol, leader, members, isAssigned, memberId: id } = joined.value;
  return {
    errorCode: kafkaErrors.none,
    generationId: generation,
    protocolType: joined.value.protocolType,
    protocolName: protocol,
    leader,
    skipAssignment: isAssigned && leader === id,
    memberId: id,
    members: members.map(({ instanceId, ownedMetadata, ...member }) => {
      return { ...member, groupInstanceId: instanceId ?? null, metadata: ownedMetadata };
    }),
  };
}

function durationOf(image: MetadataImage, config: string, group?: string): number {
  const groupId = parseGroupId(group ?? '');
  const owner = groupId.ok ? ({ scope: 'group', groupId: groupId.value } as const) : ({ scope: 'cluster' } as const);
  return Number(configValue(image, owner, config));
}

/** The member id begins with the instance id or the client id, so that an operator recognises the member. */
function createMemberId({ random }: KafkaCall, owner: string): MemberId {
  const client = owner.replaceAll(/[^A-Za-z0-9._-]/g, '_').slice(0, 31);
  return memberId(`${client}-${Buffer.from(random.bytes(16)).toString('hex')}`);
}

async function leaveGroup(
  call: KafkaCall,
  request: RequestOf<typeof leaveGroupApi>,
): Promise<ResponseOf<typeof leaveGroupApi>> {
  const hasList = call.version >= memberListFrom;
  const leaving = hasList ? request.members : [{ memberId: request.memberId, groupInstanceId: null }];
  // The list is limited because the coordinator compares each instance id in it with each member of the group.
  if (leaving.length > groupLimits.membersPerGroupMax)
    return { errorCode: errorCodes['invalid-request'].code, members: [] };
  const left = await callGroup(call, request.groupId, 'classic-left', (groupId) => ({
    type: 'leave-classic',
    groupId,
    members: leaving.map((member) => ({
      // With an empty member id, an administrator can remove a static member by its instance id alone.
      memberId: member.memberId === '' ? undefined : memberIdOf(member.memberId),
      instanceId: member.groupInstanceId ?? undefined,
    })),
  }));
  if (!left.ok) return { errorCode: left.problem.code, members: [] };
  const members = leaving.map(({ memberId: id, groupInstanceId }, at) => {
    const problem = left.value.problems[at];
    return {
      memberId: id,
      groupInstanceId,
      errorCode: problem === undefined ? kafkaErrors.none : refusalCode(problem),
    };
  });
  return { errorCode: hasList ? kafkaErrors.none : (members[0]?.errorCode ?? kafkaErrors.none), members };
}

type ConsumerHeartbeat = RequestOf<typeof consumerGroupHeartbeatApi>;

/**
 * A heartbeat with a negative member epoch means that the member leaves the group. With the epoch -2, a static member
 * leaves only temporarily, and keeps its partitions until its session times out.
 */
const startingAgainEpoch = -2;

const assignorsByName: ReadonlyMap<string, AssignorName> = new Map([
  ['uniform', 'balanced'],
  ['range', 'range'],
]);

/** Returns the reason why the coordinator rejects the request, or undefined. */
function findHeartbeatProblem({ version }: KafkaCall, request: ConsumerHeartbeat): string | undefined {
  const { groupId, memberId, memberEpoch, instanceId, rackId, topicPartitions } = request;
  for (const [name, value] of Object.entries({ groupId, instanceId, rackId }))
    if (value?.trim() === '') return `${name} is empty`;
  // Before version 1 of ConsumerGroupHeartbeat, the coordinator chooses the id of a new member.
  const needsId = version > 0 || memberEpoch !== 0;
  if (memberId === '' ? needsId : memberIdOf(memberId) === noMember)
    return 'memberId must have 1 to 64 visible ASCII characters';
  if (memberEpoch < startingAgainEpoch)
    return `memberEpoch must be at least ${startingAgainEpoch}, but is ${memberEpoch}`;
  if (memberEpoch === startingAgainEpoch && instanceId === null)
    return `memberEpoch ${startingAgainEpoch} requires an instanceId`;
  if (memberEpoch !== 0) return undefined;
  if (request.rebalanceTimeoutMs < 0) return 'the first request of a member must contain rebalanceTimeoutMs';
  if (topicPartitions?.length !== 0) return 'topicPartitions must be an empty list when a member joins';
  const hasTopics = request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null;
  return hasTopics ? undefined : 'the first request of a member must contain the subscribed topics';
}

/**
 * This message names no topic, because the stored subscription can contain another user's topics. The client must not
 * learn their names.
 */
const subscriptionDenied =
  'the client lacks permission to describe at least one subscribed topic; ask an administrator to add an ACL';

async function consumerHeartbeat(
  call: KafkaCall,
  request: ConsumerHeartbeat,
): Promise<ResponseOf<typeof consumerGroupHeartbeatApi>> {
  const { groupId: group, memberEpoch, topicPartitions, serverAssignor } = request;
  const refuse = (errorCode: number, errorMessage: string | null = null) => {
    return { errorCode, errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 };
  };
  const invalid = findHeartbeatProblem(call, request);
  if (invalid !== undefined) return refuse(errorCodes['invalid-request'].code, invalid);
  const memberId = request.memberId === '' ? createMemberId(call, call.context.clientId) : memberIdOf(request.memberId);
  const instanceId = request.instanceId ?? undefined;
  if (memberEpoch < 0) {
    const isTemporary = memberEpoch === startingAgainEpoch;
    const left = await callGroup(call, group, 'left', (groupId) => {
      return { type: 'leave', groupId, memberId, instanceId, isTemporary };
    });
    if (!left.ok) return refuse(left.problem.code);
    const { problem } = left.value;
    if (problem !== undefined) return refuse(refusalCode(problem));
    return { errorCode: kafkaErrors.none, memberId, memberEpoch, heartbeatIntervalMs: 0 };
  }
  const assignor = serverAssignor === null ? undefined : assignorsByName.get(serverAssignor);
  if (serverAssignor !== null && assignor === undefined) {
    const known = [...assignorsByName.keys()].join(' and ');
    const errorMessage = `the assignor ${serverAssignor} does not exist; the assignors are ${known}`;
    return refuse(groupErrors.unsupportedAssignor, errorMessage);
  }
  const broker = findBroker(call);
  if (!broker.ok) return refuse(broker.problem.code);
  const { image } = broker.value;
  const spec = await subscriptionOf(call, request, { memberId, image });
  const allowed = checkSubscription(call.context, image, spec?.topics ?? []);
  if (!allowed.ok) return refuse(adminErrorCode(allowed.problem), subscriptionDenied);
  const beat = await callGroup(call, group, 'assignment', (groupId) => ({
    type: 'heartbeat',
    groupId,
    memberId,
    epoch: groupEpoch(memberEpoch),
    spec,
    assignor,
    owned: topicPartitions === null ? undefined : partitionSetOf(pairsOf(topicPartitions)),
    instanceId,
    fencesInstance: false,
    waitMs: 0,
  }));
  if (!beat.ok) {
    const { code, refusal } = beat.problem;
    if (refusal?.type === 'invalid' && refusal.field === 'member.topics')
      return refuse(groupErrors.invalidRegularExpression, `the regular expression ${refusal.why}`);
    // If a group has classic members, Kafka responds as if the group did not exist.
    return refuse(refusal?.type === 'other-protocol' ? errorCodes['group-not-found'].code : code);
  }
  const { epoch, assigned, heartbeatMs } = beat.value;
  return {
    errorCode: kafkaErrors.none,
    memberId,
    memberEpoch: epoch,
    // The coordinator answers the heartbeats of Kafka clients immediately. If the assignment changes later, the member
    // learns this only at its next heartbeat. To keep this delay short, a config limits the heartbeat interval.
    heartbeatIntervalMs: Math.min(heartbeatMs, durationOf(image, 'group.consumer.heartbeat.interval.ms', group)),
    assignment: {
      // Omits topics that the client may not describe, because a client can send the id of another member.
      topicPartitions: [...assigned]
        .filter(([topicId]) => !isHidden(call, topicId))
        .map(([topicId, partitions]) => ({ topicId, partitions: [...partitions.keys()] })),
    },
  };
}

function isRegex(subscribed: string): boolean {
  return regexIn(subscribed) !== undefined;
}

function pairsOf(topics: NonNullable<ConsumerHeartbeat['topicPartitions']>): (readonly [TopicId, number])[] {
  return topics.flatMap(({ topicId, partitions }) => partitions.map((partition) => [topicId, partition] as const));
}

/**
 * Returns the subscription and the settings of the member, or undefined if the request contains no changes. A member
 * sends only the fields that have changed.
 */
async function subscriptionOf(
  call: KafkaCall,
  request: ConsumerHeartbeat,
  { memberId, image }: { readonly memberId: MemberId; readonly image: MetadataImage },
): Promise<MemberSpec | undefined> {
  const { groupId: group, memberEpoch, instanceId, rackId, rebalanceTimeoutMs } = request;
  const { subscribedTopicNames: names, subscribedTopicRegex: regex } = request;
  if (memberEpoch > 0 && names === null && regex === null && rebalanceTimeoutMs < 0) return undefined;
  const found = await callGroup(call, group, 'group', (groupId) => ({ type: 'describe-group', groupId }));
  const known = found.ok ? found.value.group.members.get(memberId) : undefined;
  const knownTopics = known?.topics ?? [];
  const regexTopics = regex === null ? knownTopics.filter(isRegex) : regex === '' ? [] : [`/${regex}/`];
  // Clients with the consumer protocol cannot choose their session timeout.
  const sessionMs = durationOf(image, 'group.consumer.session.timeout.ms', group);
  const revocationMs = rebalanceTimeoutMs < 0 ? (known?.revocationMs ?? sessionMs) : rebalanceTimeoutMs;
  return {
    topics: [...(names ?? knownTopics.filter((name) => !isRegex(name))), ...regexTopics],
    instanceId: instanceId ?? known?.instanceId,
    rack: rackId ?? known?.rack,
    clientId: call.context.clientId,
    host: hostOfCaller(call.context),
    sessionMs,
    revocationMs: Math.min(Math.max(1, revocationMs), groupLimits.revocationMsMax),
  };
}

/**
 * Returns true if the client may not describe the topic. Uses the newest metadata, because the coordinator may have
 * assigned a topic that was created during the request.
 */
function isHidden(call: KafkaCall, topicId: TopicId): boolean {
  const broker = call.log.find();
  if (!broker.ok) return false;
  const { image } = broker.value;
  const name = image.topics.get(topicId)?.name;
  return name !== undefined && !canDescribeTopic(call.context.identity, image, name);
}
