/**
 * Calls the coordinator of a group. The topic `__groups` stores the groups, and the coordinator is the leader of one of
 * its partitions.
 */
import type { GroupId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { coordinatorPartitions, findCoordinatorPartition } from '../../broker/coordinator/find-coordinator.ts';
import type { AclOperation } from '../../metadata/access.ts';
import type { TopicImage } from '../../metadata/image.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Codec } from '../../ports/codec.ts';
import type { ListGroupsRequest } from '../../wire/api/group-admin.ts';
import type { LeaderClient, LeaderMethod } from '../log/leader-client.ts';
import type { LogServiceContext } from '../log/requests.ts';
import type { MetadataClient } from '../metadata/client.ts';
import { checkAccess } from '../server/access.ts';
import { replyDeadlineMs } from '../server/call-timeout.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import { mapConcurrently } from './lag.ts';
import { ensureGroupsTopic, groupsTopicMissing } from './coordinator-topics.ts';

export interface GroupServiceContext {
  readonly metadata: MetadataClient;
  readonly log: LogServiceContext;
  readonly leaders: LeaderClient;
  readonly clock: Clock;
}

/** Either the id of a group, or a request that contains the id of a group. */
export type GroupRequest = GroupId | { readonly group: GroupId };

export interface CoordinatorMethod<Request extends GroupRequest, Reply> extends LeaderMethod<Request, Reply> {
  readonly request: Codec<Request>;
  readonly reply: Codec<Reply>;
  /** The ACLs must allow the client to perform this operation on the group. */
  readonly groupOperation: AclOperation;
  /** If true, the node first creates the topic `__groups` if this topic does not exist. */
  readonly createsTopic: boolean;
  /**
   * Name of the change that this method makes, for the audit log. The name is undefined if the method is not audited.
   */
  readonly auditedChange: string | undefined;
}

function groupOf(request: GroupRequest): GroupId {
  return typeof request === 'object' ? request.group : request;
}

export async function callCoordinator<Request extends GroupRequest, Reply>(
  { metadata, log, leaders, clock }: GroupServiceContext,
  context: RequestContext,
  method: CoordinatorMethod<Request, Reply>,
  request: Request,
): Promise<Result<Reply, ApiProblem>> {
  if (context.originalPeer !== undefined) {
    // Another node has forwarded this request. This node does not forward it again, because that could cause an endless
    // loop.
    const host = log.find();
    return host.ok ? method.handle({ ...log, host: host.value, context }, request) : host;
  }
  const current = metadata.find();
  if (!current.ok) return current;
  const group = groupOf(request);
  const access = { operation: method.groupOperation, resource: 'group', name: group } as const;
  const allowed = checkAccess(context, current.value.image, access);
  if (!allowed.ok) return allowed;
  const image = method.createsTopic
    ? await ensureGroupsTopic(metadata, context)
    : await metadata.read(context, 'local');
  if (!image.ok) return image;
  const partition = findCoordinatorPartition(image.value, group)?.key;
  if (partition === undefined) return refused(groupsTopicMissing(group));
  const deadlineMs = replyDeadlineMs(context.deadlineAtMs, clock);
  const reply = await leaders.call(method, { context, partition, deadlineMs, makeRequest: () => request });
  const { auditedChange: change } = method;
  if (change !== undefined)
    context.audit?.onChange(context, { change, object: group, result: reply.ok ? 'done' : reply.problem.error });
  return reply;
}

/**
 * Sends a list request to the coordinator of each partition of `topic`. If `internalPartition` is set, only the
 * coordinator of that partition gets the request. Returns one response per partition.
 */
export async function callEachCoordinator<Reply>(
  { leaders, clock }: GroupServiceContext,
  context: RequestContext,
  method: LeaderMethod<ListGroupsRequest, Reply>,
  { topic, internalPartition, ...request }: ListGroupsRequest & { readonly topic: TopicImage | undefined },
): Promise<Result<readonly Reply[], ApiProblem>> {
  const partitions = (topic === undefined ? [] : coordinatorPartitions(topic)).map(({ key }) => key);
  const selected = partitions.filter(({ partition }) => (internalPartition ?? partition) === partition);
  const deadlineMs = replyDeadlineMs(context.deadlineAtMs, clock);
  const lists = await mapConcurrently(selected, (partition) => {
    const makeRequest = () => ({ ...request, internalPartition: partition.partition });
    return leaders.call(method, { context, partition, deadlineMs, makeRequest });
  });
  const replies: Reply[] = [];
  for (const list of lists) {
    if (!list.ok) return list;
    replies.push(list.value);
  }
  return ok(replies);
}
