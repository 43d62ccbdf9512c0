/**
 * The methods of odradek.v1.GroupService that the coordinator of a group handles.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import { countPartitions, partitionsIn, partitionSetOf } from '../../group/topics.ts';
import type { Codec } from '../../ports/codec.ts';
import {
  deleteGroupRequestCodec,
  deleteGroupResponseCodec,
  deleteOffsetsRequestCodec,
  deleteOffsetsResponseCodec,
  getGroupRequestCodec,
  getGroupResponseCodec,
  resetRequestCodec,
  resetResponseCodec,
  type DeleteOffsetsRequest,
  type ResetOffsetsRequest,
  type ResetOffsetsResponse,
} from '../../wire/api/group-admin.ts';
import {
  commitRequestCodec,
  commitResponseCodec,
  fetchOffsetsRequestCodec,
  fetchOffsetsResponseCodec,
  heartbeatRequestCodec,
  heartbeatResponseCodec,
  leaveRequestCodec,
  leaveResponseCodec,
} from '../../wire/api/group-members.ts';
import type { LogCall } from '../log/requests.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { CoordinatorMethod, GroupRequest } from './coordinator-client.ts';
import {
  callGroups,
  findOffsets,
  findPartitions,
  handleCommit,
  handleDescribeGroup,
  handleFetchOffsets,
  handleHeartbeat,
} from './requests.ts';

function coordinatorMethod<Request extends GroupRequest, Reply>(
  name: string,
  [request, reply]: readonly [Codec<Request>, Codec<Reply>],
  handle: CoordinatorMethod<Request, Reply>['handle'],
  options: Partial<CoordinatorMethod<never, never>> = {},
): CoordinatorMethod<Request, Reply> {
  const { isWrite = false, createsTopic = false, groupOperation = 'read', auditedChange } = options;
  const path = `odradek.v1.GroupService/${name}`;
  return { name: path, request, reply, handle, isWrite, createsTopic, groupOperation, auditedChange };
}

export const heartbeatMethod = coordinatorMethod(
  'GroupHeartbeat',
  [heartbeatRequestCodec, heartbeatResponseCodec],
  handleHeartbeat,
  { createsTopic: true },
);

export const leaveMethod = coordinatorMethod(
  'LeaveGroup',
  [leaveRequestCodec, leaveResponseCodec],
  async (call, { group, memberId }) => {
    const left = await callGroups(call, group, { type: 'leave', groupId: group, memberId }, 'left');
    return left.ok ? ok(undefined) : left;
  },
);

export const commitMethod = coordinatorMethod(
  'CommitOffsets',
  [commitRequestCodec, commitResponseCodec],
  handleCommit,
  {
    isWrite: true,
    createsTopic: true,
  },
);

export const fetchOffsetsMethod = coordinatorMethod(
  'FetchOffsets',
  [fetchOffsetsRequestCodec, fetchOffsetsResponseCodec],
  handleFetchOffsets,
  { createsTopic: true, groupOperation: 'describe' },
);

/**
 * The response does not contain the lag, because the coordinator does not know the log end offsets of the partitions.
 */
export const getGroupMethod = coordinatorMethod(
  'GetGroup',
  [getGroupRequestCodec, getGroupResponseCodec],
  handleDescribeGroup,
  { groupOperation: 'describe' },
);

/** The node that the client has called computes the new offsets (`reset-offsets.ts`). */
export const resetMethod = coordinatorMethod('ResetOffsets', [resetRequestCodec, resetResponseCodec], resetOffsets, {
  isWrite: true,
  createsTopic: true,
  auditedChange: 'reset-offsets',
});

export const deleteOffsetsMethod = coordinatorMethod(
  'DeleteOffsets',
  [deleteOffsetsRequestCodec, deleteOffsetsResponseCodec],
  deleteOffsets,
  { isWrite: true, groupOperation: 'delete', auditedChange: 'delete-offsets' },
);

export const deleteGroupMethod = coordinatorMethod(
  'DeleteGroup',
  [deleteGroupRequestCodec, deleteGroupResponseCodec],
  async (call, group) => {
    const deleted = await callGroups(call, group, { type: 'delete-group', groupId: group }, 'deleted');
    return deleted.ok ? ok(undefined) : deleted;
  },
  { isWrite: true, groupOperation: 'delete', auditedChange: 'delete-group' },
);

async function resetOffsets(
  call: LogCall,
  { group, to, force }: ResetOffsetsRequest,
): Promise<Result<ResetOffsetsResponse, ApiProblem>> {
  if (to.type !== 'offsets') return refused(resetWithoutOffsets);
  const offsets = findOffsets(call.host.image, to.offsets);
  if (!offsets.ok) return offsets;
  const command = { type: 'reset-offsets', groupId: group, offsets: offsets.value, force } as const;
  const reset = await callGroups(call, group, command, 'reset');
  return reset.ok ? ok({ results: [], membersFenced: reset.value.membersFenced }) : reset;
}

const resetWithoutOffsets: ApiProblem = {
  error: 'invalid-request',
  message:
    'a forwarded ResetOffsets request must contain offsets; send the request without the header odradek-asked-for',
};

async function deleteOffsets(
  call: LogCall,
  { group, partitions }: DeleteOffsetsRequest,
): Promise<Result<number, ApiProblem>> {
  const described = await callGroups(call, group, { type: 'describe-group', groupId: group }, 'group');
  if (!described.ok) return described;
  const committed = described.value.group.offsets;
  const selected = findPartitions(call.host.image, partitions, (topicId) => committed.get(topicId)?.keys() ?? []);
  if (!selected.ok) return selected;
  const offsets = partitionSetOf(
    [...partitionsIn(selected.value)].filter(([topicId, partition]) => committed.get(topicId)?.has(partition) === true),
  );
  const command = { type: 'delete-offsets', groupId: group, partitions: offsets } as const;
  const deleted = await callGroups(call, group, command, 'deleted');
  return deleted.ok ? ok(countPartitions(offsets)) : deleted;
}
