/**
 * odradek.v1.GroupService: handles the requests of group members and of operators on any node. The called node computes
 * the lag, because the coordinator does not know the log end offsets of the partitions.
 */
import type { GroupId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { findCoordinatorPartition, findGroupsTopic } from '../../broker/coordinator/find-coordinator.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import {
  listGroupsRequestCodec,
  listGroupsResponseCodec,
  watchGroupRequestCodec,
  watchGroupResponseCodec,
  type GroupDescription,
  type GroupListing,
  type ListGroupsRequest,
  type ListGroupsResponse,
  type ResetOffsetsRequest,
  type ResetOffsetsResponse,
  type WatchGroupRequest,
} from '../../wire/api/group-admin.ts';
import {
  findCoordinatorRequestCodec,
  findCoordinatorResponseCodec,
  type CommittedOffsetResult,
  type CoordinatorLocation,
  type FetchOffsetsRequest,
  type GroupHeartbeatRequest,
  type GroupHeartbeatResponse,
} from '../../wire/api/group-members.ts';
import type { PageRequest } from '../../wire/request-fields.ts';
import type { LeaderMethod, LeaderReads } from '../log/leader-client.ts';
import { atField } from '../metadata/problems.ts';
import { canDescribeTopic, isAllowed, visibleTo } from '../server/access.ts';
import { replyDeadlineMs } from '../server/call-timeout.ts';
import { pageOfFixed } from '../server/list-page.ts';
import { serverStreamMethod, unaryMethod, type ResponseSender, type StreamedCall } from '../server/methods.ts';
import type { ApiProblem } from '../server/problems.ts';
import { mayForward, type RequestContext } from '../server/request-context.ts';
import type { Method, Service } from '../server/services.ts';
import {
  callCoordinator,
  callEachCoordinator,
  type CoordinatorMethod,
  type GroupRequest,
  type GroupServiceContext,
} from './coordinator-client.ts';
import {
  commitMethod,
  deleteGroupMethod,
  deleteOffsetsMethod,
  fetchOffsetsMethod,
  getGroupMethod,
  heartbeatMethod,
  leaveMethod,
  resetMethod,
} from './coordinator-methods.ts';
import { withLag, withTotalLag } from './lag.ts';
import { ensureGroupsTopic } from './coordinator-topics.ts';
import { groupProblem } from './problems.ts';
import { checkSubscription, checkTopics, handleListGroups } from './requests.ts';
import { planReset } from './reset-offsets.ts';

export const groupServiceName = 'odradek.v1.GroupService';

/** Maximum size of a request. The limit is large enough for all partitions of the largest allowed group. */
const requestBytesMax = 1024 * 1024;
/**
 * Maximum time to wait for the leaders of the partitions. If a leader does not respond, the lag of its partitions is
 * unknown.
 */
const lagWaitMsMax = 2000;
const watchIntervalMsDefault = 1000;

export function groupService(options: GroupServiceContext): Service {
  const forwarded = <Request extends GroupRequest, Reply>(method: CoordinatorMethod<Request, Reply>): Method =>
    unaryMethod(
      method.request,
      method.reply,
      (context, request) => callCoordinator(options, context, method, request),
      requestBytesMax,
    );
  /** Implements a method that calls the coordinator only if `check` accepts the request. */
  const checked = <Request extends GroupRequest, Reply>(
    method: CoordinatorMethod<Request, Reply>,
    check: (context: RequestContext, image: MetadataImage, request: Request) => Result<void, ApiProblem>,
  ): Method =>
    unaryMethod(
      method.request,
      method.reply,
      (context, request) => {
        const found = options.metadata.find();
        if (!found.ok) return found;
        const allowed = check(context, found.value.image, request);
        return allowed.ok ? callCoordinator(options, context, method, request) : allowed;
      },
      requestBytesMax,
    );
  const latestList = new LatestGroupList(options.clock);
  return {
    name: groupServiceName,
    methods: {
      FindCoordinator: unaryMethod(findCoordinatorRequestCodec, findCoordinatorResponseCodec, (context, groups) =>
        findCoordinators(options, context, groups),
      ),
      GroupHeartbeat: unaryMethod(
        heartbeatMethod.request,
        heartbeatMethod.reply,
        (context, request) => heartbeat(options, context, request),
        requestBytesMax,
      ),
      LeaveGroup: forwarded(leaveMethod),
      CommitOffsets: checked(commitMethod, (context, image, { offsets, producer }) =>
        producer === undefined || mayForward(context.identity)
          ? checkTopics(context, image, offsets, 'read')
          : refused(producerFromClient),
      ),
      FetchOffsets: unaryMethod(fetchOffsetsMethod.request, fetchOffsetsMethod.reply, (context, request) =>
        fetchOffsets(options, context, request),
      ),
      ListGroups: unaryMethod(listGroupsRequestCodec, listGroupsResponseCodec, (context, request) =>
        listGroups(options, latestList, context, request),
      ),
      GetGroup: unaryMethod(getGroupMethod.request, getGroupMethod.reply, (context, group) =>
        getGroup(options, context, group),
      ),
      WatchGroup: serverStreamMethod(watchGroupRequestCodec, (call) => new GroupWatch(options, call)),
      ResetOffsets: unaryMethod(
        resetMethod.request,
        resetMethod.reply,
        (context, request) => resetOffsets(options, context, request),
        requestBytesMax,
      ),
      DeleteOffsets: checked(deleteOffsetsMethod, (context, image, { partitions }) =>
        checkTopics(context, image, partitions, 'read'),
      ),
      DeleteGroup: forwarded(deleteGroupMethod),
    },
  };
}

/**
 * The error for a client that sends a producer id. If the node accepted the id, a client could change the offsets in
 * the open transaction of another user.
 */
const producerFromClient = atField(
  'invalid-request',
  'producer_id',
  'only nodes can commit offsets with a producer id; call Transact to commit offsets in a transaction',
);

async function heartbeat(
  options: GroupServiceContext,
  context: RequestContext,
  request: GroupHeartbeatRequest,
): Promise<Result<GroupHeartbeatResponse, ApiProblem>> {
  const known = options.metadata.find();
  if (!known.ok) return known;
  const { image } = known.value;
  // Topics that the request selects by name need an ACL check. Without this check, the coordinator's error for an
  // unknown name would reveal which topics exist.
  const ownedByName = request.owned.filter(({ topicId }) => topicId === undefined);
  const subscribed = checkSubscription(context, image, request.member?.topics ?? []);
  const allowed = subscribed.ok ? checkTopics(context, image, ownedByName, 'describe') : subscribed;
  // Removes the name if a topic has an id. The coordinator rejects a name that does not match the id, and a client
  // could use that error to guess topic names.
  const owned = request.owned.map((each) => (each.topicId === undefined ? each : { ...each, topic: '' }));
  const reply = allowed.ok ? await callCoordinator(options, context, heartbeatMethod, { ...request, owned }) : allowed;
  if (!reply.ok) return reply;
  // A client can send the id of another member, and get that member's assignment. The node therefore removes the topics
  // that the client may not describe.
  const assigned = reply.value.assigned.filter(({ topic }) => canDescribe(context, image, topic));
  return ok({ ...reply.value, assigned });
}

async function fetchOffsets(
  options: GroupServiceContext,
  context: RequestContext,
  request: FetchOffsetsRequest,
): Promise<Result<CommittedOffsetResult[], ApiProblem>> {
  const known = options.metadata.find();
  if (!known.ok) return known;
  const offsets = await callCoordinator(options, context, fetchOffsetsMethod, request);
  return offsets.ok ? ok(offsets.value.filter(({ topic }) => canDescribe(context, known.value.image, topic))) : offsets;
}

async function findCoordinators(
  { metadata }: GroupServiceContext,
  context: RequestContext,
  groups: readonly GroupId[],
): Promise<Result<readonly CoordinatorLocation[], ApiProblem>> {
  const image = await ensureGroupsTopic(metadata, context);
  if (!image.ok) return image;
  return ok(
    groups.map((group) => {
      const leader = findCoordinatorPartition(image.value, group)?.leader;
      const endpoint = (leader && image.value.brokers.get(leader)?.endpoints.api) ?? '';
      return { group, brokerId: leader, endpoint };
    }),
  );
}

async function getGroup(
  options: GroupServiceContext,
  context: RequestContext,
  groupId: GroupId,
): Promise<Result<GroupDescription, ApiProblem>> {
  const known = options.metadata.find();
  if (!known.ok) return known;
  const group = await callCoordinator(options, context, getGroupMethod, groupId);
  if (!group.ok || context.originalPeer !== undefined) return group;
  const { image } = known.value;
  const isVisible = ({ topic }: { readonly topic: string }): boolean => canDescribe(context, image, topic);
  const partitions = group.value.partitions.filter(isVisible);
  const members = group.value.members.map(({ topics, assigned, revoking, ...member }) => ({
    ...member,
    topics: topics.filter((topic) => isVisible({ topic })),
    assigned: assigned.filter(isVisible),
    revoking: revoking.filter(isVisible),
  }));
  const visible = { ...group.value, partitions, members };
  return ok(await withLag(leaderReads(options, context), visible, options.clock.wallMs()));
}

/**
 * The permission to describe a group does not apply to the topics of the group. A client may see the name and the
 * offsets of a topic only if it may describe that topic. `name` is empty if the coordinator does not know the topic,
 * for example because the topic was deleted.
 */
function canDescribe({ identity }: RequestContext, image: MetadataImage, name: string): boolean {
  return name === '' || canDescribeTopic(identity, image, name);
}

function leaderReads({ leaders, clock }: GroupServiceContext, context: RequestContext): LeaderReads {
  const deadlineMs = Math.min(replyDeadlineMs(context.deadlineAtMs, clock), clock.monotonicMs() + lagWaitMsMax);
  return { leaders, context, deadlineMs };
}

class GroupWatch implements ResponseSender {
  readonly #options: GroupServiceContext;
  readonly #call: StreamedCall<WatchGroupRequest>;
  #timer: Timer | undefined;
  #lastSent = '';
  #isChecking = false;

  constructor(options: GroupServiceContext, call: StreamedCall<WatchGroupRequest>) {
    this.#options = options;
    this.#call = call;
  }

  onRoom(): void {
    if (this.#timer === undefined) this.#checkNow();
  }

  onEnd(): void {
    this.#timer?.cancel();
  }

  #checkNow(): void {
    this.#timer = undefined;
    if (this.#isChecking || !this.#call.canReply) return;
    this.#isChecking = true;
    this.#check().catch(this.#call.onFault);
  }

  async #check(): Promise<void> {
    const { context, request } = this.#call;
    const group = await getGroup(this.#options, context, request.group);
    this.#isChecking = false;
    if (!this.#call.isOpen) return;
    if (!group.ok) return this.#call.refuse(group.problem);
    // The comparison ignores `lagMs`, because `lagMs` grows constantly. Otherwise, the watch would send a response
    // after every check.
    const partitions = group.value.partitions.map(({ lagMs: _lagMs, ...rest }) => rest);
    const description = JSON.stringify({ ...group.value, partitions });
    if (description !== this.#lastSent) this.#call.reply(watchGroupResponseCodec.encode(group.value));
    this.#lastSent = description;
    const intervalMs = request.intervalMs ?? watchIntervalMsDefault;
    this.#timer = this.#options.clock.callAfterMs(intervalMs, () => this.#checkNow());
  }
}

const listMethod: LeaderMethod<ListGroupsRequest, ListGroupsResponse> = {
  name: `${groupServiceName}/ListGroups`,
  isWrite: false,
  request: listGroupsRequestCodec,
  reply: listGroupsResponseCodec,
  async handle(call, request) {
    const groups = await handleListGroups(call, request);
    return groups.ok ? ok({ groups: groups.value, nextPageToken: '' }) : groups;
  },
};

type GroupList = readonly (GroupListing & { readonly name: GroupId })[];

/**
 * After the node has returned the first page of a list, it caches the list for this long. The following pages come from
 * the cache.
 */
const listMsMax = 30_000;
/** Maximum number of groups in a cached list. Longer lists would need too much memory. */
const keptGroupsMax = 20_000;

/**
 * Caches the latest list of groups, because the node needs much processor time to collect the groups from all
 * coordinators.
 */
class LatestGroupList {
  readonly #clock: Clock;
  #latest: { readonly key: string; readonly createdAtMs: number; readonly groups: GroupList } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  find(key: string, maxAgeMs: number): GroupList | undefined {
    if (this.#latest?.key !== key) return undefined;
    const { createdAtMs, groups } = this.#latest;
    return this.#clock.monotonicMs() - createdAtMs < maxAgeMs ? groups : undefined;
  }

  keep(key: string, groups: GroupList): void {
    const createdAtMs = this.#clock.monotonicMs();
    this.#latest = groups.length > keptGroupsMax ? undefined : { key, createdAtMs, groups };
  }
}

async function listGroups(
  options: GroupServiceContext,
  latestList: LatestGroupList,
  context: RequestContext,
  request: ListGroupsRequest,
): Promise<Result<ListGroupsResponse, ApiProblem>> {
  if (context.originalPeer !== undefined) {
    const host = options.log.find();
    return host.ok ? listMethod.handle({ ...options.log, host: host.value, context }, request) : host;
  }
  const { page, maxAgeMs = 0, ...selection } = request;
  // The cache key contains the identity, because users with different permissions get different lists.
  const key = JSON.stringify([selection, context.identity]);
  const known = latestList.find(key, page.token === '' ? maxAgeMs : listMsMax);
  if (known !== undefined) return ok(pageOfGroups(known, page));
  const groups = await collectGroups(options, context, request);
  if (!groups.ok) return groups;
  latestList.keep(key, groups.value);
  return ok(pageOfGroups(groups.value, page));
}

function pageOfGroups(groups: GroupList, page: PageRequest): ListGroupsResponse {
  const { rows, nextPageToken } = pageOfFixed(groups, page);
  return { groups: rows, nextPageToken };
}

async function collectGroups(
  options: GroupServiceContext,
  context: RequestContext,
  request: ListGroupsRequest,
): Promise<Result<GroupList, ApiProblem>> {
  const image = await options.metadata.read(context, 'local');
  if (!image.ok) return image;
  const topic = findGroupsTopic(image.value);
  const lists = await callEachCoordinator(options, context, listMethod, { ...request, topic });
  if (!lists.ok) return lists;
  const visible = lists.value.flatMap(({ groups }) =>
    groups.filter(({ group: name }) =>
      isAllowed(context.identity, image.value, { operation: 'describe', resource: 'group', name }),
    ),
  );
  const groups = request.includeLag
    ? await withTotalLag(leaderReads(options, context), visibleTo(context.identity, image.value), visible)
    : visible;
  const named = groups.map((group) => ({ ...group, name: group.group }));
  return ok(named.sort((left, right) => (left.name < right.name ? -1 : 1)));
}

async function resetOffsets(
  options: GroupServiceContext,
  context: RequestContext,
  request: ResetOffsetsRequest,
): Promise<Result<ResetOffsetsResponse, ApiProblem>> {
  if (context.originalPeer !== undefined) return callCoordinator(options, context, resetMethod, request);
  const image = await ensureGroupsTopic(options.metadata, context);
  if (!image.ok) return image;
  const resetContext = {
    ...leaderReads(options, context),
    image: image.value,
    wallMs: options.clock.wallMs(),
    offsetsOf: (group: GroupId) => fetchOffsets(options, context, { group, topics: [] }),
  };
  const planned = await planReset(resetContext, request);
  if (!planned.ok) return planned;
  const allowed = checkTopics(context, image.value, planned.value, 'read');
  if (!allowed.ok) return allowed;
  const { group, force, validateOnly } = request;
  if (validateOnly) {
    const described = await callCoordinator(options, context, getGroupMethod, group);
    if (!described.ok && described.problem.error !== 'group-not-found') return described;
    const members = described.ok ? described.value.members.length : 0;
    if (members > 0 && !force)
      return refused(groupProblem(group, { type: 'refused', problem: { type: 'group-active', members } }));
    return ok({ results: planned.value, membersFenced: members });
  }
  const offsets = planned.value.map(({ after: offset, ...rest }) => ({ ...rest, offset, leaderEpoch: undefined }));
  const resetToOffsets = { group, force, validateOnly, partitions: [], to: { type: 'offsets', offsets } } as const;
  const done = await callCoordinator(options, context, resetMethod, resetToOffsets);
  return done.ok ? ok({ results: planned.value, membersFenced: done.value.membersFenced }) : done;
}
