/**
 * odradek.v1.MetadataService: returns the addresses of brokers and the leaders of partitions. `GetServerInfo` also
 * works while the node is starting.
 */
import type { TopicId } from '../../base/ids.ts';
import { indexZero } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { findTopic } from '../../metadata/commands.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { QuorumDescription } from '../../quorum/client.ts';
import {
  getMetadataResponseCodec,
  getMetadataRequestCodec,
  topicLocation,
  getServerInfoRequestCodec,
  serverInfoCodec,
  type GetMetadataRequest,
  type TopicLocation,
  type ServerInfo,
} from '../../wire/api/metadata.ts';
import { checkAccess } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import { pageOfNames } from '../server/list-page.ts';
import type { MetadataClient } from './client.ts';
import { brokersOf, type MetadataWatches } from './watch.ts';
import { notFounded } from '../quorum/problems.ts';
import type { Service } from '../server/services.ts';
import { createsTopics, createMissingTopics } from './auto-create.ts';
import { unaryMethod } from '../server/methods.ts';

export const metadataServiceName = 'odradek.v1.MetadataService';

const noMetadata: ApiProblem = {
  error: 'node-starting',
  message: 'this node has not received the metadata of the cluster yet; retry, or call another node',
};

interface MetadataServiceOptions {
  readonly describeNode: () => ServerInfo;
  readonly metadata: MetadataClient;
  readonly watches: MetadataWatches;
  readonly topicsOnFirstUse: boolean | undefined;
  /** Returns the state of the quorum, or an error while the node is starting or stopping. */
  readonly describeQuorum: () => Result<QuorumDescription, ApiProblem>;
}

export function metadataService(options: MetadataServiceOptions): Service {
  const { metadata, describeQuorum, topicsOnFirstUse } = options;
  return {
    name: metadataServiceName,
    methods: {
      GetServerInfo: unaryMethod(getServerInfoRequestCodec, serverInfoCodec, () => ok(options.describeNode())),
      GetMetadata: unaryMethod(getMetadataRequestCodec, getMetadataResponseCodec, async (context, request) => {
        const found = await metadata.read(context, request.consistency);
        const mayCreate = found.ok && request.createMissing && createsTopics(found.value, topicsOnFirstUse);
        const image = mayCreate ? await createMissingTopics(metadata, context, found.value, request.topics) : found;
        if (!image.ok) return image;
        const quorum = describeQuorum();
        if (!quorum.ok) return quorum;
        const { clusterId, leaderId: controllerId } = quorum.value;
        if (clusterId === undefined) return refused(notFounded);
        if (image.value.revision === indexZero) return refused(noMetadata);
        const hidden = hiddenTopic(context, image.value, request);
        if (hidden !== undefined) return refused(hidden);
        const { revision } = image.value;
        const brokers = brokersOf(image.value);
        return ok({ clusterId, controllerId, brokers, ...topicsFor(image.value, request), revision });
      }),
      WatchMetadata: options.watches.method,
    },
  };
}

/**
 * Returns an error if the client has no permission to describe a requested topic. Without this check, the response
 * would say that the topic does not exist.
 */
function hiddenTopic(
  context: RequestContext,
  image: MetadataImage,
  { topics, allTopics }: GetMetadataRequest,
): ApiProblem | undefined {
  for (const name of allTopics ? [] : topics) {
    const visible = checkAccess(context, image, { operation: 'describe', resource: 'topic', name });
    if (!visible.ok) return visible.problem;
  }
  return undefined;
}

function topicsFor(
  image: MetadataImage,
  { topics: names, allTopics, page }: GetMetadataRequest,
): { readonly topics: readonly TopicLocation[]; readonly nextPageToken: string } {
  if (!allTopics) {
    const topics = names.map((name) => {
      const topic = findTopic(image, { by: 'name', name, topicId: undefined });
      return topic === undefined ? ({ isKnown: false, name } as const) : topicLocation(topic);
    });
    return { topics, nextPageToken: '' };
  }
  const partitionsOf = (topicId: TopicId): number => image.topics.get(topicId)?.partitions.length ?? 0;
  const { rows, nextPageToken } = pageOfNames(image.topicIdsByName, page, partitionsOf);
  const topics = rows.flatMap((topicId) => image.topics.get(topicId) ?? []).map(topicLocation);
  return { topics, nextPageToken };
}
