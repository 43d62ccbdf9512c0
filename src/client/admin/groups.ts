/**
 * Admin calls for consumer groups and their committed offsets.
 */
import { parseGroupId, type GroupId } from '../../base/ids.ts';
import * as groupsApi from '../../wire/api/group-admin.ts';
import {
  fetchOffsetsRequestCodec,
  fetchOffsetsResponseCodec,
  type CommittedOffsetResult,
} from '../../wire/api/group-members.ts';
import type { PartitionSelector } from '../../wire/api/group-values.ts';
import type { ClusterCalls } from '../cluster-calls.ts';
import type { CallOptions } from '../deadline.ts';
import { boundaryOf, checkOffset, timestampOf, type LogBoundary, type Position } from '../topic-partition.ts';
import { changeOnce, checkArgument, list, read, type ChangeOptions } from './calls.ts';

/** Partitions of one topic. By default, all its partitions are included. */
export interface TopicPartitions {
  readonly topic: string;
  readonly partitions?: readonly number[];
}

/** New committed offsets of a group. */
export type ResetTarget =
  | LogBoundary
  /** The group continues at the first record with this timestamp or a later timestamp. */
  | Date
  | { readonly offset: number }
  /** The call adds this amount to each committed offset. The amount can be negative. */
  | { readonly shift: number }
  /** The name of another group. The call copies the committed offsets of that group. */
  | { readonly group: string }
  | { readonly positions: readonly (Position & { readonly note?: string })[] };

export interface ResetOffsetsOptions extends ChangeOptions {
  /** The partitions to reset. By default, the call resets all partitions that have a committed offset. */
  readonly partitions?: readonly TopicPartitions[];
  /**
   * If true, the call also changes the offsets of a group that has members. After the change, these members must join
   * the group again.
   */
  readonly force?: boolean;
}

const service = 'odradek.v1.GroupService';

export class AdminGroups {
  readonly #caller: ClusterCalls;

  constructor(caller: ClusterCalls) {
    this.#caller = caller;
  }

  list(options: CallOptions = {}): AsyncIterableIterator<groupsApi.GroupListing> {
    const codecs = [groupsApi.listGroupsRequestCodec, groupsApi.listGroupsResponseCodec] as const;
    const rows = ({ groups }: groupsApi.ListGroupsResponse): readonly groupsApi.GroupListing[] => groups;
    const request = { internalPartition: undefined };
    return list(
      this.#caller,
      { method: `${service}/ListGroups`, request, codecs, purpose: 'list the groups', rows },
      options,
    );
  }

  /** Returns the members of a group, and the group's lag on each partition. */
  async get(group: string, options: CallOptions = {}): Promise<groupsApi.GroupDescription> {
    const codecs = [groupsApi.getGroupRequestCodec, groupsApi.getGroupResponseCodec] as const;
    const call = {
      method: `${service}/GetGroup`,
      request: groupIdOf(group),
      codecs,
      purpose: `read the group ${group}`,
    };
    return read(this.#caller, call, options);
  }

  /** Returns the committed offsets of a group. */
  async offsets(group: string, options: CallOptions = {}): Promise<readonly CommittedOffsetResult[]> {
    const request = { group: groupIdOf(group), topics: [] };
    const codecs = [fetchOffsetsRequestCodec, fetchOffsetsResponseCodec] as const;
    const purpose = `read the offsets of group ${group}`;
    return read(this.#caller, { method: `${service}/FetchOffsets`, request, codecs, purpose }, options);
  }

  async resetOffsets(
    group: string,
    target: ResetTarget,
    options: ResetOffsetsOptions = {},
  ): Promise<groupsApi.ResetOffsetsResponse> {
    const { partitions = [], force = false, validateOnly = false } = options;
    const to = resetTo(target);
    const request = { group: groupIdOf(group), partitions: partitions.map(selectorOf), to, force, validateOnly };
    const codecs = [groupsApi.resetRequestCodec, groupsApi.resetResponseCodec] as const;
    const purpose = `reset the offsets of group ${group}`;
    return changeOnce(this.#caller, { method: `${service}/ResetOffsets`, request, codecs, purpose }, options);
  }

  /** Deletes committed offsets. Returns the number of deleted offsets. */
  async deleteOffsets(
    group: string,
    partitions: readonly TopicPartitions[],
    options: CallOptions = {},
  ): Promise<number> {
    const request = { group: groupIdOf(group), partitions: partitions.map(selectorOf) };
    const codecs = [groupsApi.deleteOffsetsRequestCodec, groupsApi.deleteOffsetsResponseCodec] as const;
    const purpose = `delete offsets of group ${group}`;
    return changeOnce(this.#caller, { method: `${service}/DeleteOffsets`, request, codecs, purpose }, options);
  }

  /** Deletes a group and its committed offsets. The group must not have members. */
  async delete(group: string, options: CallOptions = {}): Promise<void> {
    const codecs = [groupsApi.deleteGroupRequestCodec, groupsApi.deleteGroupResponseCodec] as const;
    const purpose = `delete the group ${group}`;
    const call = { method: `${service}/DeleteGroup`, request: groupIdOf(group), codecs, purpose };
    await changeOnce(this.#caller, call, options);
  }
}

export function groupIdOf(group: string): GroupId {
  const parse = (value: unknown) => parseGroupId(typeof value === 'string' ? value : '');
  return checkArgument(group, 'the name of a group; use 1 to 255 printable characters', parse);
}

function selectorOf({ topic, partitions = [] }: TopicPartitions): PartitionSelector {
  return { topicId: undefined, topic, partitions };
}

function resetTo(target: ResetTarget): groupsApi.ResetTo {
  if (target instanceof Date) return { type: 'at-time', wallMs: timestampOf(target) };
  if (typeof target === 'string') return { type: boundaryOf(target) };
  if ('offset' in target) return { type: 'offset', offset: checkOffset(target.offset) };
  if ('shift' in target) return { type: 'shift', by: target.shift };
  if ('group' in target) return { type: 'like-group', group: groupIdOf(target.group) };
  const offsets = target.positions.map(({ topic, partition, offset, note = '' }) => {
    return { topicId: undefined, topic, partition, offset: checkOffset(offset), leaderEpoch: undefined, note };
  });
  return { type: 'offsets', offsets };
}
