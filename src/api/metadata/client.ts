/** Reads metadata with the consistency that a client requests, and sends commands to the controller. */
import { uniqueIdFromBytes } from '../../base/ids.ts';
import { logIndex, nextIndex, type LogIndex } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { findTopic, type MetadataCommand, type TopicRef } from '../../metadata/commands.ts';
import { groupConfigsLevel } from '../../metadata/features.ts';
import { groupsTopic, isInternalTopic, type MetadataAnswer, type MetadataImage } from '../../metadata/image.ts';
import { placementBrokers } from '../../metadata/leader-election.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { MetadataQuorum, MetadataReply, RevisionProblem } from '../../quorum/metadata-quorum.ts';
import type { ConsistencyName } from '../../wire/request-fields.ts';
import { refusalProblem, retryMs } from '../quorum/problems.ts';
import { checkAccess, visibleTo } from '../server/access.ts';
import { replyWaitMs } from '../server/call-timeout.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import { checkCommand } from './command-access.ts';
import { findLevelProblem, metadataProblem, requestIdReused, unknownTopic, type FieldPaths } from './problems.ts';

/**
 * Clients can change the configs of internal topics. They cannot create or delete these topics, or add partitions to
 * them.
 */
export function findInternalTopicProblem(image: MetadataImage, command: MetadataCommand): ApiProblem | undefined {
  if (command.type === 'create-topic')
    return isInternalTopic(command.name) ? internalTopicProblem(command.name, 'choose another name') : undefined;
  if (command.type !== 'delete-topic' && command.type !== 'update-topic') return undefined;
  const name = findTopic(image, command.topic)?.name;
  if (name === undefined || !isInternalTopic(name)) return undefined;
  if (command.type === 'delete-topic')
    return internalTopicProblem(
      name,
      name === groupsTopic ? 'to delete a group, use DeleteGroup' : 'it stores the state of all transactions',
    );
  return command.partitionCount === undefined
    ? undefined
    : internalTopicProblem(
        name,
        'the number of partitions is fixed, because a change would assign groups and transactional ids to other coordinators',
      );
}

export function internalTopicProblem(name: string, next: string): ApiProblem {
  return { error: 'invalid-topic', message: `topic ${name} is an internal topic of the cluster; ${next}` };
}

/**
 * Rejects group configs until the feature `metadata` reaches the level `groupConfigsLevel`. Below this level, the
 * controller might ignore the group name and change the cluster configs instead.
 */
function findScopeProblem(image: MetadataImage, command: MetadataCommand): ApiProblem | undefined {
  if (command.type !== 'update-configs' || command.resource.scope !== 'group') return undefined;
  return findLevelProblem(image, groupConfigsLevel, 'a config of a group');
}

const configsLengthMax = 1024 * 1024;

/**
 * Rejects a command whose configs are too large. All commands of this node share one stream, and a message that is too
 * large would end that stream.
 */
function findSizeProblem(command: MetadataCommand): ApiProblem | undefined {
  const configs = 'configs' in command ? command.configs : [];
  const length = configs.reduce((sum, { name, value = '' }) => sum + name.length + value.length, 0);
  if (length <= configsLengthMax) return undefined;
  const message = `the configs have ${length} characters, and the maximum is ${configsLengthMax}; send fewer configs`;
  return { error: 'invalid-config', message };
}

const brokerStartMsMax = 2_000;

interface MetadataClientOptions {
  /** Returns the metadata quorum, or an error while the node is starting or stopping. */
  readonly find: () => Result<MetadataQuorum, ApiProblem>;
  readonly clock: Clock;
  readonly random: Random;
}

interface MetadataChangeRequest {
  readonly command: MetadataCommand;
  /**
   * If several requests have the same request id, the controller executes only one of them. If the client sent no id,
   * the node creates an id.
   */
  readonly requestId: string | undefined;
  /** Names of the fields in the client's request, for error messages. */
  readonly paths: FieldPaths;
  /** If true, the command may create or change an internal topic. The node never sets this field for a client. */
  readonly isInternal?: boolean;
}

interface MetadataChangeResult<Answer extends MetadataAnswer> {
  readonly answer: Answer;
  readonly revision: LogIndex;
}

interface RevisionWait {
  readonly waitMs: number;
  /** Called every `earlyEndCheckMs`. If this function returns true, the wait ends. */
  readonly endsEarly: () => boolean;
}

const earlyEndCheckMs = 1_000;

export class MetadataClient {
  readonly find: MetadataClientOptions['find'];
  readonly #clock: Clock;
  readonly #random: Random;

  constructor({ find, clock, random }: MetadataClientOptions) {
    this.find = find;
    this.#clock = clock;
    this.#random = random;
  }

  /**
   * Returns the metadata, with only the topics that the client can describe. The metadata is never older than the
   * revision that the client has requested.
   */
  async read(
    {
      deadlineAtMs,
      metadataRevision,
      identity,
    }: Pick<RequestContext, 'deadlineAtMs' | 'metadataRevision' | 'identity'>,
    consistency: ConsistencyName,
  ): Promise<Result<MetadataImage, ApiProblem>> {
    const quorum = this.find();
    if (!quorum.ok) return quorum;
    let wanted = logIndex(metadataRevision ?? 0);
    // A user must not wait for a future revision. The next metadata change could revoke the user, and the waiting call
    // would then still continue.
    const isUserAhead = identity?.type === 'client' && wanted > quorum.value.image.revision;
    if (consistency === 'linearizable' || isUserAhead) {
      const current = await quorum.value.currentRevision(replyWaitMs(deadlineAtMs, this.#clock));
      if (!current.ok) return refused(refusalProblem(current.problem));
      if (isUserAhead && current.value < wanted)
        return refused(revisionProblem({ type: 'behind', revision: current.value }, wanted));
      if (consistency === 'linearizable' && current.value > wanted) wanted = current.value;
    }
    const image = await quorum.value.waitUntilRevision(wanted, replyWaitMs(deadlineAtMs, this.#clock));
    return image.ok ? ok(visibleTo(identity, image.value)) : refused(revisionProblem(image.problem, wanted));
  }

  /** Waits at most `waitMs` until this node's copy of the metadata has reached the revision. */
  async waitForRevision(
    { deadlineAtMs }: Pick<RequestContext, 'deadlineAtMs'>,
    revision: LogIndex,
    { waitMs, endsEarly }: RevisionWait,
  ): Promise<void> {
    const quorum = this.find();
    if (!quorum.ok) return;
    let leftMs = Math.min(waitMs, replyWaitMs(deadlineAtMs, this.#clock));
    do {
      await quorum.value.waitUntilRevision(revision, Math.min(leftMs, earlyEndCheckMs));
      leftMs -= earlyEndCheckMs;
    } while (leftMs > 0 && quorum.value.image.revision < revision && !endsEarly());
  }

  async change<Type extends MetadataAnswer['type']>(
    context: RequestContext,
    type: Type,
    request: MetadataChangeRequest,
  ): Promise<Result<MetadataChangeResult<Extract<MetadataAnswer, { type: Type }>>, ApiProblem>> {
    const quorum = this.find();
    if (!quorum.ok) return quorum;
    if (request.isInternal === true) return this.#change(context, type, request);
    const { command } = request;
    // The ACL check uses a linearizable read. With outdated metadata, the node could accept a command from a user that
    // has lost its permission.
    const isUser = context.identity?.type === 'client';
    const known = isUser ? await this.read(context, 'linearizable') : ok(quorum.value.image);
    if (!known.ok) return known;
    // Revoking a user closes the user's connection. Without this check, a Kafka request with many changes would still
    // make its remaining changes.
    if (isUser && context.cancelled.aborted) return refused(callEnded);
    const image = known.value;
    const allowed = checkCommand(context, image, command);
    if (!allowed.ok) return allowed;
    const problem =
      findInternalTopicProblem(image, command) ?? findScopeProblem(image, command) ?? findSizeProblem(command);
    if (problem !== undefined) return refused(problem);
    const changed = await this.#change(context, type, request);
    const isTrial = 'validateOnly' in command && command.validateOnly;
    if (!isTrial) context.audit?.onCommand(context, command, changed.ok ? 'done' : changed.problem.error);
    return changed;
  }

  async #change<Type extends MetadataAnswer['type']>(
    { deadlineAtMs }: RequestContext,
    type: Type,
    { command, requestId, paths }: MetadataChangeRequest,
  ): Promise<Result<MetadataChangeResult<Extract<MetadataAnswer, { type: Type }>>, ApiProblem>> {
    const quorum = this.find();
    if (!quorum.ok) return quorum;
    const id = requestId ?? uniqueIdFromBytes(this.#random.bytes(16));
    const send = (): Promise<MetadataReply> =>
      quorum.value.request({ requestId: id, command }, replyWaitMs(deadlineAtMs, this.#clock));
    let reply = await send();
    if (reply.type === 'refused' && reply.problem.type === 'too-few-brokers') {
      const { revision, problem } = reply;
      const waitMs = Math.min(brokerStartMsMax, replyWaitMs(deadlineAtMs, this.#clock) / 2);
      if (await this.#waitForActiveBrokers(quorum.value, problem.wanted, revision, waitMs)) reply = await send();
    }
    if (reply.type !== 'done') return refused(metadataProblem(reply, paths));
    const { answer, revision } = reply;
    // If a request id is repeated, the controller returns the answer to the first request with this id. An answer of
    // the wrong type means that the client has used the id for two different requests.
    if (answer.type !== type) return refused(requestIdReused(id));
    return ok({ answer: answer as Extract<MetadataAnswer, { type: Type }>, revision });
  }

  /**
   * Returns true as soon as `count` brokers are active. Returns false after a timeout, or if too few brokers are
   * registered.
   */
  async #waitForActiveBrokers(
    quorum: MetadataQuorum,
    count: number,
    fromRevision: LogIndex,
    waitMs: number,
  ): Promise<boolean> {
    const untilMs = this.#clock.monotonicMs() + waitMs;
    // This node can learn the broker states later than the controller. The loop therefore checks each new revision of
    // the metadata until enough brokers are active.
    for (let next = fromRevision; ;) {
      const image = await quorum.waitUntilRevision(next, Math.max(0, untilMs - this.#clock.monotonicMs()));
      if (!image.ok || image.value.brokers.size < count) return false;
      if (placementBrokers(image.value).length >= count) return true;
      next = nextIndex(image.value.revision);
    }
  }
}

export const callEnded: ApiProblem = {
  error: 'request-timed-out',
  message: 'the call or its connection ended before the node executed the request; send the request again',
};

function revisionProblem(problem: RevisionProblem, wanted: LogIndex): ApiProblem {
  if (problem.type === 'stopping')
    return { error: 'node-stopping', message: 'this node is stopping; call another node of the cluster' };
  return {
    error: 'metadata-behind',
    message: `this node has metadata revision ${problem.revision}, and the request needs revision ${wanted}; retry, or call another node`,
    metadata: { revision: String(problem.revision), wanted: String(wanted) },
    retryAfterMs: retryMs,
  };
}

/**
 * Returns the error for a topic that is missing in the result of `read`. Either the client has no permission, or the
 * topic does not exist.
 */
export function missingTopic(context: RequestContext, image: MetadataImage, topic: TopicRef): ApiProblem {
  if (topic.by === 'id') return unknownTopic(topic);
  const checked = checkAccess(context, image, { operation: 'describe', resource: 'topic', name: topic.name });
  return checked.ok ? unknownTopic(topic) : checked.problem;
}
