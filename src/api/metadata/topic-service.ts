/**
 * odradek.v1.TopicService: creates, describes, lists, changes and deletes topics. Clients can call any node.
 */
import type { TopicId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { findTopic, type TopicRef } from '../../metadata/commands.ts';
import { replicationFactorOf } from '../../metadata/decide-topics.ts';
import { configKey, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import {
  createTopicResponseCodec,
  createTopicRequestCodec,
  deleteTopicResponseCodec,
  deleteTopicRequestCodec,
  getTopicResponseCodec,
  getTopicRequestCodec,
  listTopicsResponseCodec,
  listTopicsRequestCodec,
  updateTopicResponseCodec,
  updateTopicRequestCodec,
  type TopicSummary,
} from '../../wire/api/topics.ts';
import { canDescribeConfigs } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import { pageOfNames } from '../server/list-page.ts';
import { missingTopic, type MetadataClient } from './client.ts';
import { otherTopic, type FieldPaths } from './problems.ts';
import { countPartitions } from '../cluster/health-findings.ts';
import type { RequestContext } from '../server/request-context.ts';
import type { Service } from '../server/services.ts';
import { unaryMethod } from '../server/methods.ts';

export const topicServiceName = 'odradek.v1.TopicService';

/**
 * Maximum size of a request. The limit is large enough to list the replicas of every partition of the largest allowed
 * topic.
 */
const requestBytesMax = 1024 * 1024;

export const updatePaths: FieldPaths = {
  name: 'name',
  partitionCount: 'partition_count',
  replicationFactor: 'replication_factor',
  assignments: 'assignments',
  configs: 'set_configs',
};

export const createPaths: FieldPaths = {
  name: 'topic.name',
  partitionCount: 'topic.partition_count',
  replicationFactor: 'topic.replication_factor',
  assignments: 'topic.assignments',
  configs: 'topic.configs',
};

/** Resolves to true when the leaders of the topic accept records, or to false after a timeout. */
type WaitUntilServed = (context: RequestContext, topicId: TopicId) => Promise<boolean>;

export function topicService(metadata: MetadataClient, waitUntilServed: WaitUntilServed): Service {
  const waitUntilReady = async (context: RequestContext, topicId: TopicId, metadataRevision: number) => {
    const image = await metadata.read({ ...context, metadataRevision }, 'local');
    return image.ok && waitUntilServed(context, topicId);
  };
  return {
    name: topicServiceName,
    methods: {
      CreateTopic: unaryMethod(
        createTopicRequestCodec,
        createTopicResponseCodec,
        async (context, { command, requestId }) => {
          const made = await metadata.change(context, 'topic-created', { command, requestId, paths: createPaths });
          if (!made.ok) return made;
          const { revision } = made.value;
          const { type: _type, topicId, existedBefore, ...topic } = made.value.answer;
          const created = !command.validateOnly && !existedBefore;
          const isReady = !command.validateOnly && (await waitUntilReady(context, topicId, revision));
          return ok({ ...topic, topicId: created || existedBefore ? topicId : undefined, created, revision, isReady });
        },
        requestBytesMax,
      ),
      GetTopic: unaryMethod(
        getTopicRequestCodec,
        getTopicResponseCodec,
        async (context, { topic: ref, consistency }) => {
          const image = await metadata.read(context, consistency);
          if (!image.ok) return image;
          const topic = findNamed(context, image.value, ref);
          if (!topic.ok) return topic;
          const { name, topicId, partitions, changedRevision } = topic.value;
          const configs = visibleConfigs(context, image.value, topic.value);
          return ok({ topic: { name, topicId, partitions, configs, changedRevision }, revision: image.value.revision });
        },
      ),
      ListTopics: unaryMethod(
        listTopicsRequestCodec,
        listTopicsResponseCodec,
        async (context, { page, consistency }) => {
          const image = await metadata.read(context, consistency);
          if (!image.ok) return image;
          const { topics, topicIdsByName, revision } = image.value;
          const { rows, nextPageToken } = pageOfNames(topicIdsByName, page);
          const summaries = rows.flatMap((topicId) => topics.get(topicId) ?? []).map(summaryOf);
          return ok({ topics: summaries, nextPageToken, revision });
        },
      ),
      UpdateTopic: unaryMethod(
        updateTopicRequestCodec,
        updateTopicResponseCodec,
        async (context, { command, requestId }) => {
          const made = await metadata.change(context, 'topic-updated', { command, requestId, paths: updatePaths });
          if (!made.ok) return made;
          const { name, topicId, partitionCount } = made.value.answer;
          const { revision } = made.value;
          const isReady = !command.validateOnly && (await waitUntilReady(context, topicId, revision));
          return ok({ name, topicId, partitionCount, revision, isReady });
        },
        requestBytesMax,
      ),
      DeleteTopic: unaryMethod(deleteTopicRequestCodec, deleteTopicResponseCodec, async (context, request) => {
        const { command, requestId } = request;
        const made = await metadata.change(context, 'topic-deleted', { command, requestId, paths: updatePaths });
        if (!made.ok) return made;
        const { topicId } = made.value.answer;
        return ok({ deleted: topicId !== undefined && !command.validateOnly, topicId, revision: made.value.revision });
      }),
    },
  };
}

function findNamed(context: RequestContext, image: MetadataImage, ref: TopicRef): Result<TopicImage, ApiProblem> {
  const topic = findTopic(image, ref);
  if (topic !== undefined) return ok(topic);
  const current = ref.by === 'name' ? image.topicIdsByName.get(ref.name) : undefined;
  if (ref.by === 'id' || current === undefined || ref.topicId === undefined)
    return refused(missingTopic(context, image, ref));
  return refused(otherTopic({ name: ref.name, named: ref.topicId, current }));
}

function visibleConfigs(
  { identity }: RequestContext,
  image: MetadataImage,
  { name, topicId }: TopicImage,
): ReadonlyMap<string, string> {
  const configs = image.configs.get(configKey({ scope: 'topic', topicId }));
  return configs !== undefined && canDescribeConfigs(identity, image, name) ? configs : new Map();
}

function summaryOf(topic: TopicImage): TopicSummary {
  const { name, topicId, partitions } = topic;
  const { leaderless, underReplicated } = countPartitions(topic);
  return {
    name,
    topicId,
    partitionCount: partitions.length,
    replicationFactor: replicationFactorOf(topic),
    leaderlessCount: leaderless,
    underReplicatedCount: underReplicated,
  };
}
