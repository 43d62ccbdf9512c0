/**
 * Ids of nodes, storage directories, topics, groups and producers. An id that must be unique forever has 16 random
 * bytes, written as 32 hex digits.
 */
import { assert } from './assert.ts';
import { ok, positionType, refused, type Branded, type OutOfRange, type Result } from './result.ts';

/** A node id is a number from 1 to 2^31-1. */
export type NodeId = Branded<number, 'NodeId'>;
export type VoterId = Branded<NodeId, 'VoterId'>;
export type BrokerId = Branded<NodeId, 'BrokerId'>;
export type ClusterId = Branded<string, 'ClusterId'>;
/** A replaced or erased disk gets a new directory id, so the cluster knows that the old data is missing. */
export type DirectoryId = Branded<string, 'DirectoryId'>;
/** If a topic is deleted and created again with the same name, the new topic has a new id. */
export type TopicId = Branded<string, 'TopicId'>;
/** Id of one run of a process, from start to stop. */
export type IncarnationId = Branded<string, 'IncarnationId'>;

const nodeIdMax = 2 ** 31 - 1;
const uniqueIdPattern = /^[0-9a-f]{32}$/;

function isNodeId(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1 && (value as number) <= nodeIdMax;
}

export function nodeId(value: number): NodeId {
  assert(isNodeId(value), 'a node id must be a whole number from 1 to 2^31-1', { value });
  return value as NodeId;
}

export function parseNodeId(value: unknown): Result<NodeId, OutOfRange> {
  return isNodeId(value) ? ok(value as NodeId) : refused({ type: 'out-of-range', what: 'node id', value });
}

export function voterId(value: number): VoterId {
  return nodeId(value) as VoterId;
}

export function parseVoterId(value: unknown): Result<VoterId, OutOfRange> {
  return parseNodeId(value) as Result<VoterId, OutOfRange>;
}

export function brokerId(value: number): BrokerId {
  return nodeId(value) as BrokerId;
}

export function parseBrokerId(value: unknown): Result<BrokerId, OutOfRange> {
  return parseNodeId(value) as Result<BrokerId, OutOfRange>;
}

export const [clusterId, parseClusterId] = uniqueIdType<ClusterId>('cluster id');
export const [directoryId, parseDirectoryId] = uniqueIdType<DirectoryId>('directory id');
export const [topicId, parseTopicId] = uniqueIdType<TopicId>('topic id');
export const [incarnationId, parseIncarnationId] = uniqueIdType<IncarnationId>('incarnation id');

function uniqueIdType<Id extends string>(
  what: string,
): [make: (value: string) => Id, parse: (value: string) => Result<Id, OutOfRange>] {
  const rule = `the ${what} must have 32 hex digits`;
  const make = (value: string): Id => {
    assert(uniqueIdPattern.test(value), rule, { value });
    return value as Id;
  };
  const parse = (value: string): Result<Id, OutOfRange> =>
    uniqueIdPattern.test(value) ? ok(value as Id) : refused({ type: 'out-of-range', what, value });
  return [make, parse];
}

export function uniqueIdFromBytes(bytes: Uint8Array): string {
  assert(bytes.length === 16, 'a unique id must be made from 16 bytes', { length: bytes.length });
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** A group id has 1 to 255 characters. Control characters are not allowed. */
export type GroupId = Branded<string, 'GroupId'>;
/** The consumer chooses its member id, so repeated join requests create only one member. */
export type MemberId = Branded<string, 'MemberId'>;
/**
 * The epoch of a group increases with every change of its members, subscriptions or assignment. The epoch of a member
 * is the group epoch of its current assignment. A new member has the epoch 0.
 */
export type GroupEpoch = Branded<number, 'GroupEpoch'>;

const groupIdPattern = /^[^\p{Cc}]{1,255}$/u;
/** The pattern allows `+`, `/` and `=`, because Kafka clients choose member ids in Base64. */
const memberIdPattern = /^[!-~]{1,64}$/;

export function groupId(value: string): GroupId {
  assert(groupIdPattern.test(value), 'a group id must have 1 to 255 characters and no control characters', { value });
  return value as GroupId;
}

export function parseGroupId(value: string): Result<GroupId, OutOfRange> {
  return groupIdPattern.test(value)
    ? ok(value as GroupId)
    : refused({
        type: 'out-of-range',
        what: 'group name: 1 to 255 characters, without control characters',
        value: value.slice(0, 64),
      });
}

export function memberId(value: string): MemberId {
  assert(memberIdPattern.test(value), 'a member id must have 1 to 64 visible ASCII characters', {
    value,
  });
  return value as MemberId;
}

export function parseMemberId(value: string): Result<MemberId, OutOfRange> {
  return memberIdPattern.test(value)
    ? ok(value as MemberId)
    : refused({
        type: 'out-of-range',
        what: 'member id: 1 to 64 visible ASCII characters, without spaces',
        value: value.slice(0, 64),
      });
}

export const [groupEpoch, parseGroupEpoch] = positionType<GroupEpoch>('group epoch');

/** The cluster assigns each producer id only once. */
export type ProducerId = Branded<number, 'ProducerId'>;

export const [producerId, parseProducerId] = positionType<ProducerId>('producer id');

/**
 * Number of partitions of the internal topic `__transactions`. This number can never change, because it determines the
 * coordinator of each transactional producer.
 */
export const transactionPartitions = 12;

/**
 * Returns the partition of `__transactions` whose leader coordinates the transactions of the producer. Every broker can
 * calculate this partition from the producer id. This works because a coordinator assigns only producer ids that belong
 * to its own partition.
 */
export function coordinatorPartitionOf(producer: ProducerId): number {
  return producer % transactionPartitions;
}

export interface TopicIdPartition {
  readonly topicId: TopicId;
  readonly partition: number;
}

export function topicIdPartitionText({ topicId, partition }: TopicIdPartition): string {
  return `${topicId}-${partition}`;
}

/** Parses a text with the form `TOPIC_ID-PARTITION`. */
export function parseTopicIdPartition(text: string): TopicIdPartition | undefined {
  const [topic = '', number = '', ...rest] = text.split('-');
  const topicId = parseTopicId(topic);
  if (!topicId.ok || !/^(0|[1-9]\d{0,8})$/.test(number) || rest.length > 0) return undefined;
  return { topicId: topicId.value, partition: Number(number) };
}
