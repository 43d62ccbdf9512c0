/**
 * Finds the requested topics by name, and creates missing topics if `auto.create.topics.enable` allows it.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import { configsSetOn, configValue } from '../../metadata/configs.ts';
import { findTopicByName, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import { placementBrokers } from '../../metadata/leader-election.ts';
import type { Clock } from '../../ports/clock.ts';
import { checkAccess } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import { missingTopic, type MetadataClient } from './client.ts';
import type { FieldPaths } from './problems.ts';
import { createPaths } from './topic-service.ts';

const configName = 'auto.create.topics.enable';
const cluster = { scope: 'cluster' } as const;

/**
 * Returns true if the node creates missing topics. `nodeSetting` is the value of `topics.create_on_first_use`. That
 * node setting is old, and applies only if the config `auto.create.topics.enable` is not set.
 */
export function createsTopics(image: MetadataImage, nodeSetting: boolean | undefined): boolean {
  if (nodeSetting !== undefined && !configsSetOn(image, cluster).has(configName)) return nodeSetting;
  return configValue(image, cluster, configName) === 'true';
}

/** Creates the topics in `names` that do not exist yet. Returns metadata that contains all these topics. */
export async function createMissingTopics(
  metadata: MetadataClient,
  context: RequestContext,
  image: MetadataImage,
  names: readonly string[],
): Promise<Result<MetadataImage, ApiProblem>> {
  let metadataRevision = image.revision;
  for (const name of names) {
    if (image.topicIdsByName.has(name)) continue;
    // `image` omits the topics that the client is not allowed to describe, so a missing topic may still exist. A client
    // without the describe permission gets an error.
    const visible = checkAccess(context, image, { operation: 'describe', resource: 'topic', name });
    if (!visible.ok) return visible;
    if (placementBrokers(image).length === 0) return refused(noBrokerYet);
    const command = { ...defaultTopic, name };
    const made = await metadata.change(context, 'topic-created', { command, requestId: undefined, paths: topicsPaths });
    if (!made.ok) return made;
    if (made.value.revision > metadataRevision) metadataRevision = made.value.revision;
  }
  return metadataRevision === image.revision ? ok(image) : metadata.read({ ...context, metadataRevision }, 'local');
}

/** A cluster that is starting has no active broker yet, so this error tells the client to retry. */
const noBrokerYet: ApiProblem = {
  error: 'node-starting',
  message:
    'the cluster has no active broker that can store records; retry. If no node has the broker role, add this role to a node: ' +
    'node.roles=quorum,broker',
  retryAfterMs: 100,
};

const defaultTopic = {
  type: 'create-topic',
  partitionCount: undefined,
  replicationFactor: undefined,
  assignments: [],
  configs: [],
  // Another client may have created the topic at the same time.
  ifNotExists: true,
  validateOnly: false,
} as const;

const topicsPaths: FieldPaths = { ...createPaths, name: 'topics' };

export interface NamedTopic {
  readonly image: MetadataImage;
  readonly topic: TopicImage;
}

const quorumWaitMsMax = 1000;

interface TopicRequest {
  readonly name: string;
  readonly createMissing: boolean;
}

interface NamedTopicOptions {
  readonly metadata: MetadataClient;
  readonly clock: Clock;
  readonly topicsOnFirstUse: boolean | undefined;
}

/**
 * Returns the latest metadata of the quorum. If the quorum does not respond, the function returns this node's copy of
 * the metadata, so that clients can still write and read records.
 */
export async function readLatestMetadata(
  { metadata, clock }: Pick<NamedTopicOptions, 'metadata' | 'clock'>,
  context: RequestContext,
): Promise<Result<MetadataImage, ApiProblem>> {
  const latest = clock.monotonicMs() + quorumWaitMsMax;
  const deadlineAtMs = Math.min(context.deadlineAtMs ?? latest, latest);
  const current = await metadata.read({ ...context, deadlineAtMs }, 'linearizable');
  return current.ok ? current : metadata.read(context, 'local');
}

/**
 * Finds a topic by its name. Uses the latest metadata, because a client may have just deleted or re-created the topic.
 */
export async function findNamedTopic(
  { metadata, clock, topicsOnFirstUse }: NamedTopicOptions,
  context: RequestContext,
  { name, createMissing }: TopicRequest,
): Promise<Result<NamedTopic, ApiProblem>> {
  const known = await readLatestMetadata({ metadata, clock }, context);
  const mayCreate = known.ok && createMissing && createsTopics(known.value, topicsOnFirstUse);
  const image = mayCreate ? await createMissingTopics(metadata, context, known.value, [name]) : known;
  if (!image.ok) return image;
  const topic = findTopicByName(image.value, name);
  return topic === undefined
    ? refused(missingTopic(context, image.value, { by: 'name', name, topicId: undefined }))
    : ok({ image: image.value, topic });
}
