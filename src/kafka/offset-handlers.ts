/**
 * The APIs for committed offsets of consumer groups. The response to a commit or a deletion contains a result for each
 * partition.
 */
import { partitionExists, topicName } from '../api/group/requests.ts';
import { checkAccess, visibleTo } from '../api/server/access.ts';
import { errorCodes } from '../base/errors.ts';
import { groupEpoch, parseProducerId, type TopicId } from '../base/ids.ts';
import { offset as offsetOf, parseLeaderEpoch, parseOffset } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { CommittingMember, GroupAnswer, OffsetToCommit } from '../group/commands.ts';
import { groupLimits, type CommittedOffset } from '../group/records.ts';
import type { Group } from '../group/table.ts';
import { partitionSetOf } from '../group/topics.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { nameFromKafka, nameInKafka, noTopicId } from './cluster-view.ts';
import { kafkaErrorCode, kafkaErrors } from './errors.ts';
import { callGroup, classicMemberOf, findBroker, groupErrors, memberIdOf, type GroupProblem } from './group-calls.ts';
import { handle, type KafkaCall, type ServedApi } from './handler.ts';
import { offsetCommitApi, offsetDeleteApi, offsetFetchApi } from './messages/groups.ts';
import { txnOffsetCommitApi } from './messages/transactions.ts';
import { atMostTwice, mergeTopics } from './partitions.ts';
import type { RequestOf, ResponseOf } from './schema.ts';
import { findAccessProblem } from './transaction-handlers.ts';

/** From this version of OffsetCommit and OffsetFetch on, requests contain topic ids instead of topic names. */
const topicIdsFrom = 10;
/** From this version of TxnOffsetCommit on, clients add groups to a transaction without AddOffsetsToTxn (KIP-890). */
const addsGroupFrom = 5;
/** From this version of OffsetFetch on, a request contains a list of groups. */
const groupListFrom = 8;
/** Before this version of OffsetFetch, the response contains error codes only for partitions. */
const groupErrorFrom = 2;

export const offsetApis: readonly ServedApi[] = [
  handle(offsetCommitApi, commitOffsets),
  // The handler does not support TxnOffsetCommit version 6, which contains topic ids instead of topic names.
  handle(txnOffsetCommitApi, commitInTransaction, { versions: [0, 5] }),
  handle(offsetFetchApi, async (call, request) => {
    const { requireStable } = request;
    if (call.version < groupListFrom) return { ...(await fetchOffsets(call, request, requireStable)), groups: [] };
    const groups = [];
    // A group can have very many offsets. To limit the size of the response, the broker returns each group only once,
    // even if the request repeats it.
    for (const group of new Map(request.groups.map((one) => [one.groupId, one])).values())
      groups.push(await fetchOffsets(call, group, requireStable));
    return { groups, topics: [] };
  }),
  handle(offsetDeleteApi, deleteOffsets),
];

interface TopicSelector {
  readonly name: string;
  readonly topicId?: TopicId;
}

/** Returns the topic, or an error code if the topic does not exist. */
function findTopic(
  { version }: KafkaCall,
  image: MetadataImage,
  { name, topicId }: TopicSelector,
): Result<TopicId, number> {
  if (version >= topicIdsFrom && topicId !== undefined)
    return image.topics.has(topicId) ? ok(topicId) : refused(kafkaErrors.unknownTopicId);
  const found = image.topicIdsByName.get(nameFromKafka(name));
  return found === undefined ? refused(errorCodes['unknown-topic'].code) : ok(found);
}

/**
 * Returns the topic if the client may read it. A client without this permission gets the same error whether or not
 * the topic exists.
 */
function findReadableTopic(call: KafkaCall, image: MetadataImage, topic: TopicSelector): Result<TopicId, number> {
  const found = findTopic(call, image, topic);
  if (!found.ok && call.version >= topicIdsFrom) return found;
  const name = found.ok ? topicName(image, found.value) : nameFromKafka(topic.name);
  const allowed = checkAccess(call.context, image, { operation: 'read', resource: 'topic', name });
  return allowed.ok ? found : refused(kafkaErrorCode(allowed.problem.error));
}

type CommitRequest = RequestOf<typeof offsetCommitApi>;
type PartitionToCommit = CommitRequest['topics'][number]['partitions'][number];

function commitOffsets(call: KafkaCall, request: CommitRequest): Promise<ResponseOf<typeof offsetCommitApi>> {
  const member = committingMember(request);
  return commitEach(call, request, (offsets) =>
    callGroup(call, request.groupId, 'committed', (groupId) => ({ type: 'commit-offsets', groupId, member, offsets })),
  );
}

/** Adds offsets to a transaction. The offsets take effect when the transaction is committed. */
function commitInTransaction(
  call: KafkaCall,
  request: RequestOf<typeof txnOffsetCommitApi>,
): Promise<ResponseOf<typeof txnOffsetCommitApi>> {
  return commitEach(call, request, async (offsets) => {
    const id = parseProducerId(request.producerId);
    const broker = findBroker(call);
    if (!broker.ok) return broker;
    // The broker rejects an empty transactional id. With an empty id, a coordinator on another broker would not check
    // the owner of the producer id.
    if (!id.ok || request.transactionalId === '')
      return refused({ code: errorCodes['invalid-transaction-state'].code, refusal: undefined });
    const access = { operation: 'write', resource: 'transactional-id', name: request.transactionalId } as const;
    const problem = findAccessProblem(call, access);
    if (problem !== undefined) return refused({ code: kafkaErrorCode(problem.error), refusal: undefined });
    const { transactionalId, producerEpoch } = request;
    const producer = { producerId: id.value, producerEpoch, transactionalId };
    const member = committingMember(request);
    const addsGroup = call.version >= addsGroupFrom;
    return callGroup(call, request.groupId, 'committed', (groupId) => {
      return { type: 'commit-in-transaction', groupId, member, offsets, verified: undefined, addsGroup, ...producer };
    });
  });
}

interface CommitBody {
  readonly topics: readonly (TopicSelector & { readonly partitions: readonly PartitionToCommit[] })[];
}

type CommitReply = Result<Extract<GroupAnswer, { type: 'committed' }>, GroupProblem>;

async function commitEach(
  call: KafkaCall,
  request: CommitBody,
  commit: (offsets: readonly OffsetToCommit[]) => Promise<CommitReply>,
): Promise<ResponseOf<typeof offsetCommitApi>> {
  const broker = findBroker(call);
  const toCommit = new Map<PartitionToCommit, Result<OffsetToCommit, number>>();
  for (const { partitions, ...topic } of request.topics) {
    const topicId = broker.ok ? findReadableTopic(call, broker.value.image, topic) : refused(broker.problem.code);
    for (const partition of partitions)
      if (!broker.ok) toCommit.set(partition, refused(broker.problem.code));
      else toCommit.set(partition, topicId.ok ? readOffset(broker.value.image, topicId.value, partition) : topicId);
  }
  const offsets = [...toCommit.values()].flatMap((read) => (read.ok ? [read.value] : []));
  const positions = new Map(offsets.map((offset, at) => [offset, at]));
  const committed = await commit(offsets);
  const denied = ['group-authorization-failed', 'transactional-id-authorization-failed'] as const;
  const isDenied = !committed.ok && denied.some((error) => errorCodes[error].code === committed.problem.code);
  const codeOf = (read: Result<OffsetToCommit, number>): number => {
    if (!committed.ok && isDenied) return committed.problem.code;
    if (!read.ok) return read.problem;
    if (!committed.ok) return memberErrorCode(committed.problem);
    const isCommitted = committed.value.outcomes[positions.get(read.value) ?? -1] === 'committed';
    return isCommitted ? kafkaErrors.none : errorCodes['stale-member-epoch'].code;
  };
  const codes = new Map(Array.from(toCommit, ([partition, read]) => [partition, codeOf(read)]));
  return {
    topics: request.topics.map(({ partitions, ...topic }) => ({
      ...topic,
      partitions: partitions.map((partition) => {
        return { partitionIndex: partition.partitionIndex, errorCode: codes.get(partition) ?? kafkaErrors.none };
      }),
    })),
  };
}

/** Returns the error code for a member that reads or commits offsets. */
function memberErrorCode({ code, refusal }: GroupProblem): number {
  // Kafka treats a client that is not in the group as an unknown member.
  if (refusal?.type === 'group-active') return errorCodes['unknown-member'].code;
  return refusal?.type === 'fenced-member-epoch' ? errorCodes['stale-member-epoch'].code : code;
}

function committingMember(
  request: Pick<CommitRequest, 'generationIdOrMemberEpoch' | 'memberId' | 'groupInstanceId'>,
): CommittingMember | undefined {
  const { generationIdOrMemberEpoch: generationId, memberId, groupInstanceId } = request;
  // A consumer that assigns its partitions itself is not in the group, even if it sends a member id.
  if (generationId < 0) return undefined;
  const { generation: epoch, ...member } = classicMemberOf({ generationId, memberId, groupInstanceId });
  return { ...member, epoch };
}

/**
 * Matches the note (Kafka's offset metadata) that the coordinator stores instead of a negative offset. Kafka accepts
 * negative offsets. For example, after the error OFFSET_OUT_OF_RANGE, kafkajs commits -2 for the earliest or -1 for the
 * latest offset. Odradek has no negative offsets, so the coordinator stores the offset 0 and this note.
 */
const negativeOffsetNote = /^Kafka offset (-\d+)$/;

/** Returns the offset, or an error code if the offset cannot be committed. */
function readOffset(
  image: MetadataImage,
  topicId: TopicId,
  { partitionIndex: partition, committedOffset, committedLeaderEpoch, committedMetadata }: PartitionToCommit,
): Result<OffsetToCommit, number> {
  if (!partitionExists(image, { topicId, partition })) return refused(errorCodes['unknown-topic'].code);
  const note = committedMetadata ?? '';
  if (note.length > groupLimits.noteLengthMax) return refused(groupErrors.offsetMetadataTooLarge);
  const negative = { topicId, partition, offset: offsetOf(0), leaderEpoch: undefined };
  if (committedOffset < 0) return ok({ ...negative, note: `Kafka offset ${committedOffset}` });
  const offset = parseOffset(committedOffset);
  if (!offset.ok) return refused(errorCodes['invalid-request'].code);
  const epoch = parseLeaderEpoch(committedLeaderEpoch);
  return ok({ topicId, partition, offset: offset.value, leaderEpoch: epoch.ok ? epoch.value : undefined, note });
}

interface FetchRequest {
  readonly groupId: string;
  /** The member id and the epoch exist from version 9 of OffsetFetch on. */
  readonly memberId?: string | null;
  readonly memberEpoch?: number;
  /** The value `null` selects all topics. */
  readonly topics: readonly (TopicSelector & { readonly partitionIndexes: readonly number[] })[] | null;
}

type FetchedGroup = ResponseOf<typeof offsetFetchApi>['groups'][number];
type FetchedTopic = FetchedGroup['topics'][number];

async function fetchOffsets(
  call: KafkaCall,
  { groupId: group, topics, memberId = null, memberEpoch = -1 }: FetchRequest,
  requireStable: boolean,
): Promise<FetchedGroup> {
  // Administrators and members with the classic protocol send neither a member id nor an epoch.
  const isMember = memberId !== null || memberEpoch >= 0;
  const member = isMember
    ? { memberId: memberIdOf(memberId ?? ''), epoch: groupEpoch(Math.max(0, memberEpoch)) }
    : undefined;
  const fetched = await callGroup(call, group, 'offsets', (groupId) => ({ type: 'fetch-offsets', groupId, member }));
  const broker = findBroker(call);
  if (!fetched.ok || !broker.ok) {
    const errorCode = fetched.ok ? errorCodes['not-coordinator'].code : memberErrorCode(fetched.problem);
    const failed = call.version >= groupErrorFrom ? [] : (topics ?? []);
    return { groupId: group, errorCode, topics: failed.map((topic) => fetchedTopic(topic, undefined, errorCode)) };
  }
  const image = visibleTo(call.context.identity, broker.value.image);
  const { offsets, unstable } = fetched.value;
  const rows = mergeTopics(topics ?? allTopics(image, offsets), 'partitionIndexes').map((topic) => {
    const topicId = findTopic(call, image, topic);
    // In versions without topic ids, the response for a deleted topic is the same as for a topic without committed
    // offsets.
    const errorCode = topicId.ok || call.version < topicIdsFrom ? kafkaErrors.none : topicId.problem;
    const row = fetchedTopic(topic, topicId.ok ? offsets.get(topicId.value) : undefined, errorCode);
    const changing = requireStable && topicId.ok ? unstable.get(topicId.value) : undefined;
    return changing === undefined ? row : withUnstable(row, changing);
  });
  return { groupId: group, errorCode: kafkaErrors.none, topics: rows };
}

/**
 * Returns an error instead of the offset for each partition that has an offset in an open transaction. The consumer
 * then repeats its request until the transaction has ended.
 */
function withUnstable(topic: FetchedTopic, unstable: { has(partition: number): boolean }): FetchedTopic {
  const { code: errorCode } = errorCodes['unstable-offset-commit'];
  const partitions = topic.partitions.map((row) =>
    unstable.has(row.partitionIndex) ? { ...row, committedOffset: -1, errorCode } : row,
  );
  return { ...topic, partitions };
}

function allTopics(image: MetadataImage, offsets: Group['offsets']): NonNullable<FetchRequest['topics']> {
  return Array.from(offsets, ([topicId, ofTopic]) => {
    return { name: nameInKafka(topicName(image, topicId)), topicId, partitionIndexes: [...ofTopic.keys()] };
  }).filter(({ name }) => name !== '');
}

/**
 * Returns the offsets of a topic. A partition without a committed offset has the offset -1. The metadata text of an
 * offset can have several kilobytes. To limit the size of the response, a partition appears at most twice, even if the
 * request repeats it more often.
 */
function fetchedTopic(
  { partitionIndexes, ...topic }: NonNullable<FetchRequest['topics']>[number],
  offsets: ReadonlyMap<number, CommittedOffset> | undefined,
  errorCode: number,
): FetchedTopic {
  return {
    name: topic.name,
    topicId: topic.topicId ?? noTopicId,
    partitions: atMostTwice(partitionIndexes, (index) => index).map((partitionIndex) => {
      const { offset = -1, leaderEpoch = -1, note = '' } = offsets?.get(partitionIndex) ?? {};
      const negative = offset === 0 ? negativeOffsetNote.exec(note)?.[1] : undefined;
      return {
        partitionIndex,
        // A client can also commit the note `Kafka offset -…` itself, so the number in the note can be out of range.
        committedOffset: negative === undefined ? offset : Math.max(Number(negative), Number.MIN_SAFE_INTEGER),
        committedLeaderEpoch: leaderEpoch,
        metadata: negative === undefined ? note : '',
        errorCode,
      };
    }),
  };
}

/**
 * Deletes the committed offsets of each topic separately. The coordinator rejects a deletion if the group still
 * consumes the topic.
 */
async function deleteOffsets(
  call: KafkaCall,
  request: RequestOf<typeof offsetDeleteApi>,
): Promise<ResponseOf<typeof offsetDeleteApi>> {
  const broker = findBroker(call);
  if (!broker.ok) return { errorCode: broker.problem.code, topics: [] };
  const { image } = broker.value;
  const topics = [];
  for (const { name, partitions } of mergeTopics(request.topics, 'partitions')) {
    const topicId = findReadableTopic(call, image, { name });
    const exists = (partition: number): boolean =>
      topicId.ok && partitionExists(image, { topicId: topicId.value, partition });
    const selected = partitions.flatMap(({ partitionIndex }) =>
      topicId.ok && exists(partitionIndex) ? [[topicId.value, partitionIndex] as const] : [],
    );
    const deleted = await callGroup(call, request.groupId, 'deleted', (groupId) => {
      return { type: 'delete-offsets', groupId, partitions: partitionSetOf(selected) };
    });
    if (!deleted.ok && deleted.problem.refusal?.type !== 'topic-subscribed')
      return { errorCode: deleted.problem.code, topics: [] };
    const errorCode = deleted.ok ? kafkaErrors.none : deleted.problem.code;
    const missingCode = topicId.ok ? errorCodes['unknown-topic'].code : topicId.problem;
    topics.push({
      name,
      partitions: partitions.map(({ partitionIndex }) => {
        return { partitionIndex, errorCode: exists(partitionIndex) ? errorCode : missingCode };
      }),
    });
  }
  return { errorCode: kafkaErrors.none, topics };
}
