/**
 * The APIs with which operators list, describe and delete consumer groups.
 *
 * Kafka has one API for groups with the classic protocol, and another for groups with the consumer protocol.
 */
import { classicSubscription, topicName } from '../api/group/requests.ts';
import { canDescribeTopic, isAllowed } from '../api/server/access.ts';
import { errorCodes } from '../base/errors.ts';
import { ok, type Result } from '../base/result.ts';
import { coordinatorPartitions, findGroupsTopic } from '../broker/coordinator/find-coordinator.ts';
import type { GroupAnswer, GroupState, GroupSummary } from '../group/commands.ts';
import { consumerProtocolType, topicsOfAssignment } from '../group/consumer-protocol.ts';
import { assignedPartitions } from '../group/rebalance.ts';
import type { AssignorName, ClassicState } from '../group/records.ts';
import { hasHadMembers, type Group } from '../group/table.ts';
import { regexIn, type PartitionSet } from '../group/topics.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { nameFromKafka } from './cluster-view.ts';
import { kafkaErrors } from './errors.ts';
import { answerOf, callGroup, findBroker, groupErrors, groupIdInKafka, type GroupProblem } from './group-calls.ts';
import { handle, type KafkaCall, type ServedApi } from './handler.ts';
import { allowedOperations } from './metadata-handlers.ts';
import { consumerGroupDescribeApi, deleteGroupsApi, describeGroupsApi, listGroupsApi } from './messages/groups.ts';
import type { ResponseOf } from './schema.ts';

/**
 * From this version of DescribeGroups on, the broker returns an error for a missing group. Older versions return the
 * state `Dead`.
 */
const notFoundErrorFrom = 6;

export const groupAdminApis: readonly ServedApi[] = [
  handle(listGroupsApi, async (call, { statesFilter, typesFilter }) => {
    const listed = await listGroups(call);
    if (!listed.ok) return { errorCode: listed.problem.code, groups: [] };
    const isWantedState = selectorOf(statesFilter);
    const isWantedType = selectorOf(typesFilter);
    const groups = listed.value.map(({ groupId, state, protocolType, hasHadMembers }) => {
      const isClassic = protocolType !== undefined || !hasHadMembers;
      return {
        groupId: groupIdInKafka(groupId),
        protocolType: protocolType ?? defaultProtocolType(hasHadMembers),
        groupState: isClassic ? classicStates[state] : consumerStates[state],
        groupType: isClassic ? 'classic' : 'consumer',
      };
    });
    return {
      errorCode: kafkaErrors.none,
      groups: groups.filter(({ groupState, groupType }) => isWantedState(groupState) && isWantedType(groupType)),
    };
  }),
  handle(describeGroupsApi, async (call, { groups, includeAuthorizedOperations }) => {
    const rows = await describeEach(groups, (group) => describeClassicGroup(call, group));
    return { groups: includeAuthorizedOperations ? rows.map((row) => withOperations(call, row)) : rows };
  }),
  handle(consumerGroupDescribeApi, async (call, { groupIds, includeAuthorizedOperations }) => {
    const rows = await describeEach(groupIds, (group) => describeConsumerGroup(call, group));
    return { groups: includeAuthorizedOperations ? rows.map((row) => withOperations(call, row)) : rows };
  }),
  handle(deleteGroupsApi, async (call, { groupsNames }) => ({
    results: await Promise.all(
      Array.from(new Set(groupsNames), async (groupId) => {
        const deleted = await callGroup(call, groupId, 'deleted', (id) => ({ type: 'delete-group', groupId: id }));
        return { groupId, errorCode: deleted.ok ? kafkaErrors.none : deleted.problem.code };
      }),
    ),
  })),
];

/** Converts a ListGroups filter into a case-insensitive predicate. An empty filter selects all values. */
function selectorOf(filter: readonly string[]): (value: string) => boolean {
  const wanted = new Set(filter.map((value) => value.toLowerCase()));
  return (value) => wanted.size === 0 || wanted.has(value.toLowerCase());
}

/** Kafka clients expect an empty protocol type if a group has committed offsets but has never had members. */
function defaultProtocolType(isMemberGroup: boolean): string {
  return isMemberGroup ? 'consumer' : '';
}

/** Adds the operations that the client may perform on the group. */
function withOperations<Row extends { readonly errorCode: number; readonly groupId: string }>(
  call: KafkaCall,
  row: Row,
): Row {
  const broker = findBroker(call);
  if (row.errorCode !== kafkaErrors.none || !broker.ok) return row;
  const group = { resource: 'group', name: row.groupId } as const;
  return { ...row, authorizedOperations: allowedOperations(call, broker.value.image, group) };
}

/** Kafka writes a slash before the address of a client. */
function hostInKafka(host: string): string {
  return `/${host}`;
}

const classicStates: Readonly<Record<GroupState, string>> = {
  empty: 'Empty',
  stable: 'Stable',
  rebalancing: 'PreparingRebalance',
};
const consumerStates: Readonly<Record<GroupState, string>> = {
  empty: 'Empty',
  stable: 'Stable',
  rebalancing: 'Reconciling',
};
const assignorNames: Readonly<Record<AssignorName, string>> = { balanced: 'uniform', range: 'range', rack: 'uniform' };

/** Lists the groups that this broker coordinates. Clients send this request to every broker. */
async function listGroups(call: KafkaCall): Promise<Result<readonly GroupSummary[], GroupProblem>> {
  const broker = findBroker(call);
  if (!broker.ok) return broker;
  const { image, brokerId, groups } = broker.value;
  const topic = findGroupsTopic(image);
  const all: GroupSummary[] = [];
  for (const { key, leader } of topic === undefined ? [] : coordinatorPartitions(topic)) {
    if (leader !== brokerId) continue;
    const listed = answerOf(await groups.list(key.partition), 'groups');
    if (!listed.ok) return listed;
    all.push(
      ...listed.value.groups.filter(({ groupId: name }) =>
        isAllowed(call.context.identity, image, { operation: 'describe', resource: 'group', name }),
      ),
    );
  }
  return ok(all);
}

/**
 * The description of a large group needs a lot of memory. To save memory, this function describes one group at a time,
 * and skips repeated group ids.
 */
async function describeEach<Row>(
  groups: readonly string[],
  describe: (group: string) => Promise<Row>,
): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const group of new Set(groups)) rows.push(await describe(group));
  return rows;
}

/**
 * Returns true if the members of the group use the consumer protocol. If the group is empty, the function checks the
 * protocol of its former members.
 */
function isConsumerGroup(group: Group): boolean {
  return group.state?.classic === undefined && hasHadMembers(group);
}

type ClassicGroupRow = ResponseOf<typeof describeGroupsApi>['groups'][number];

async function describeClassicGroup(call: KafkaCall, groupId: string): Promise<ClassicGroupRow> {
  const found = await callGroup(call, groupId, 'group', (id) => ({ type: 'describe-group', groupId: id }));
  const row = { groupId, groupState: 'Dead', protocolType: '', protocolData: '', members: [] };
  const isMissing = found.ok ? isConsumerGroup(found.value.group) : found.problem.refusal?.type === 'group-not-found';
  if (isMissing && call.version < notFoundErrorFrom) return { ...row, errorCode: kafkaErrors.none };
  if (isMissing) {
    const errorMessage = `there is no group ${groupId} that uses the classic protocol`;
    return { ...row, errorCode: errorCodes['group-not-found'].code, errorMessage };
  }
  if (!found.ok) return { ...row, errorCode: found.problem.code };
  const broker = findBroker(call);
  if (!broker.ok) return { ...row, errorCode: broker.problem.code };
  const isVisible = (topic: string) =>
    canDescribeTopic(call.context.identity, broker.value.image, nameFromKafka(topic));
  const { group, state } = found.value;
  const classic = group.state?.classic;
  const isStable = state === 'stable';
  return {
    errorCode: kafkaErrors.none,
    groupId,
    groupState:
      state === 'rebalancing' && classic?.phase === 'completing' ? 'CompletingRebalance' : classicStates[state],
    protocolType: classic?.protocolType ?? defaultProtocolType(hasHadMembers(group)),
    // During a rebalance, the protocol and the assignment can still change, so Kafka does not return them.
    protocolData: isStable ? (classic?.protocol ?? '') : '',
    members: classic === undefined ? [] : classicMembers(classic, isStable, isVisible),
  };
}

/** The caller sees a member's subscription and assignment only if the caller may describe all their topics. */
function classicMembers(
  classic: ClassicState,
  isStable: boolean,
  isVisible: (topic: string) => boolean,
): ClassicGroupRow['members'] {
  const noBytes = new Uint8Array(0);
  return Array.from(classic.members, ([memberId, member]) => {
    const { instanceId, clientId, host, protocols, ownedAssignment } = member;
    const assigned = classic.protocolType === consumerProtocolType ? topicsOfAssignment(ownedAssignment) : undefined;
    const isShown = isStable && [...classicSubscription(classic, member), ...(assigned ?? [])].every(isVisible);
    return {
      memberId,
      groupInstanceId: instanceId ?? null,
      clientId,
      clientHost: hostInKafka(host),
      memberMetadata: protocols.find(({ name }) => isShown && name === classic.protocol)?.ownedMetadata ?? noBytes,
      memberAssignment: isShown ? ownedAssignment : noBytes,
    };
  });
}

type ConsumerGroupRow = ResponseOf<typeof consumerGroupDescribeApi>['groups'][number];

async function describeConsumerGroup(call: KafkaCall, groupId: string): Promise<ConsumerGroupRow> {
  const found = await callGroup(call, groupId, 'group', (id) => ({ type: 'describe-group', groupId: id }));
  const broker = findBroker(call);
  const row = { groupId, groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '', members: [] };
  if (groupId === '') return { ...row, errorCode: groupErrors.invalidGroupId };
  if (!found.ok) return { ...row, errorCode: found.problem.code };
  if (!broker.ok) return { ...row, errorCode: broker.problem.code };
  if (isConsumerGroup(found.value.group))
    return { ...consumerGroupRow(call, broker.value.image, found.value), groupId };
  const errorMessage = `there is no group ${groupId} that uses the consumer protocol`;
  return { ...row, errorCode: errorCodes['group-not-found'].code, errorMessage };
}

function consumerGroupRow(
  { context: { identity } }: KafkaCall,
  image: MetadataImage,
  { group, state }: Extract<GroupAnswer, { type: 'group' }>,
): Omit<ConsumerGroupRow, 'groupId'> {
  const { epoch = 0, assignor = 'balanced' } = group.state ?? {};
  const assignmentOf = (set: PartitionSet) => ({
    topicPartitions: Array.from(set, ([topicId, partitions]) => {
      return { topicId, topicName: topicName(image, topicId), partitions: [...partitions.keys()] };
    }).filter(({ topicId }) => image.topics.has(topicId)),
  });
  return {
    errorCode: kafkaErrors.none,
    groupState: consumerStates[state],
    groupEpoch: epoch,
    assignmentEpoch: epoch,
    assignorName: assignorNames[assignor],
    members: Array.from(group.members, ([memberId, member]) => ({
      memberId,
      instanceId: member.instanceId ?? null,
      rackId: member.rack ?? null,
      memberEpoch: member.epoch,
      clientId: member.clientId,
      clientHost: hostInKafka(member.host),
      subscribedTopicNames: member.topics.filter(
        (name) => regexIn(name) === undefined && canDescribeTopic(identity, image, name),
      ),
      subscribedTopicRegex: member.topics.flatMap((name) => regexIn(name) ?? [])[0] ?? '',
      assignment: assignmentOf(assignedPartitions(member)),
      targetAssignment: assignmentOf(member.target),
      memberType: consumerMemberType,
    })),
  };
}

const consumerMemberType = 1;
