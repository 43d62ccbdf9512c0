/**
 * Common fields of the messages of `odradek.v1.GroupService`: groups, members, and partitions by topic id or topic
 * name.
 */
import {
  parseGroupEpoch,
  parseGroupId,
  parseMemberId,
  parseTopicId,
  type GroupEpoch,
  type GroupId,
  type MemberId,
  type TopicId,
} from '../../base/ids.ts';
import type { LeaderEpoch, Offset } from '../../base/positions.ts';
import type { GroupState } from '../../group/commands.ts';
import type { AssignorName } from '../../group/records.ts';
import { checkLength, failField, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { epochFrom, offsetFrom, partitionsPerRequestMax } from './log-values.ts';
import { count, enumNames, optionalFrom, textFrom } from '../request-fields.ts';

const v1 = odradek.v1;

/** Selects a topic by its id, by its name, or by both. */
export interface TopicSelector {
  readonly topicId: TopicId | undefined;
  readonly topic: string;
}

/** Selects partitions of a topic. If the list is empty, most requests use all partitions of the topic. */
export interface PartitionSelector extends TopicSelector {
  readonly partitions: readonly number[];
}

export interface OffsetToSet extends TopicSelector {
  readonly partition: number;
  readonly offset: Offset;
  readonly leaderEpoch: LeaderEpoch | undefined;
  readonly note: string;
}

export const assignors = enumNames<AssignorName>({
  balanced: v1.Assignor.ASSIGNOR_BALANCED,
  range: v1.Assignor.ASSIGNOR_RANGE,
  rack: v1.Assignor.ASSIGNOR_RACK,
});

export const groupStates = enumNames<GroupState>({
  empty: v1.GroupState.GROUP_STATE_EMPTY,
  stable: v1.GroupState.GROUP_STATE_STABLE,
  rebalancing: v1.GroupState.GROUP_STATE_REBALANCING,
});

export function groupFrom(field: string, value: string | null | undefined): GroupId {
  return valueOrFail(field, parseGroupId(value ?? ''));
}

export function memberFrom(field: string, value: string | null | undefined): MemberId {
  return valueOrFail(field, parseMemberId(value ?? ''));
}

export function groupEpochFrom(field: string, value: number | null | undefined): GroupEpoch {
  return valueOrFail(field, parseGroupEpoch(value ?? 0));
}

interface WireTopic {
  readonly topicId?: string | null;
  readonly topic?: string | null;
}

export function topicSelectorFrom(field: string, { topicId, topic }: WireTopic): TopicSelector {
  const name = textFrom(`${field}.topic`, topic ?? '');
  const isNamed = topicId !== null && topicId !== undefined && topicId !== '';
  if (!isNamed && name === '')
    return failField(`${field}.topic`, name, 'must be a topic name; set the name or the id of the topic');
  return { topicId: isNamed ? valueOrFail(`${field}.topic_id`, parseTopicId(topicId)) : undefined, topic: name };
}

export function partitionsToWire({
  topicId,
  topic,
  partitions,
}: PartitionSelector): odradek.v1.TopicPartitions.$Properties {
  return { topicId: topicId ?? '', topic, partitions: [...partitions] };
}

export function partitionsFromWire(
  field: string,
  wires: readonly odradek.v1.TopicPartitions.$Properties[],
): readonly PartitionSelector[] {
  return wires.map((wire, at) => {
    const here = `${field}[${at}]`;
    const partitions = (wire.partitions ?? []).map((partition) => count(`${here}.partitions`, partition));
    return { ...topicSelectorFrom(here, wire), partitions };
  });
}

export function offsetToWire(offset: OffsetToSet): odradek.v1.OffsetCommit.$Properties {
  return { ...offset, topicId: offset.topicId ?? '', leaderEpoch: offset.leaderEpoch ?? null };
}

/**
 * Rejects a list that contains a partition twice. The function misses a duplicate if one element selects the topic by
 * id and the other by name.
 */
export function offsetsFromWire(
  field: string,
  wires: readonly odradek.v1.OffsetCommit.$Properties[],
  countMax = partitionsPerRequestMax,
): readonly OffsetToSet[] {
  checkLength(field, wires, countMax);
  const seen = new Set<string>();
  return wires.map((wire, at) => {
    const here = `${field}[${at}]`;
    const named = topicSelectorFrom(here, wire);
    const partition = count(`${here}.partition`, wire.partition);
    const key = `${named.topicId ?? named.topic}-${partition}`;
    if (seen.has(key)) return failField(here, key, 'must be unique');
    seen.add(key);
    return {
      ...named,
      partition,
      offset: offsetFrom(`${here}.offset`, wire.offset),
      leaderEpoch: optionalFrom(wire.leaderEpoch, (value) => epochFrom(`${here}.leader_epoch`, value)),
      note: wire.note ?? '',
    };
  });
}
