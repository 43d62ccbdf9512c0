/**
 * Methods of ClusterService that are addressed to one node. Only that node can handle the request. Other nodes forward
 * the request.
 */
import type { BrokerId, DirectoryId, NodeId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { ReplicaLogInfo } from '../../broker/partition-handles.ts';
import type { BrokerImage, MetadataImage } from '../../metadata/image.ts';
import type { Clock } from '../../ports/clock.ts';
import type { EventThresholds } from '../../ports/event-log.ts';
import type { QuorumDescription } from '../../quorum/client.ts';
import {
  logDirsResponseCodec,
  logDirsRequestCodec,
  logLevelResponseCodec,
  logLevelRequestCodec,
  type BrokerLogDirs,
  type LogDir,
  type LogOnDisk,
} from '../../wire/api/node-admin.ts';
import type { ApiProblem } from '../server/problems.ts';
import { replyWaitMs } from '../server/call-timeout.ts';
import type { MetadataClient } from '../metadata/client.ts';
import { unknownBroker } from '../metadata/problems.ts';
import type { NodeClient, NodeEndpoints } from '../server/node-client.ts';
import type { LocalBroker, LogServiceContext } from '../log/requests.ts';
import type { RequestContext } from '../server/request-context.ts';
import type { Method } from '../server/services.ts';
import { unaryMethod } from '../server/methods.ts';

interface NodeMethodsOptions {
  readonly nodeId: NodeId;
  readonly metadata: MetadataClient;
  readonly describeQuorum: () => Result<QuorumDescription, ApiProblem>;
  readonly log: LogServiceContext;
  readonly nodes: NodeClient;
  readonly clock: Clock;
  /** The log levels of this node; undefined if its event log always contains all events. */
  readonly thresholds: EventThresholds | undefined;
}

const logDirsMethod = {
  name: 'odradek.v1.ClusterService/DescribeLogDirs',
  isWrite: false,
  request: logDirsRequestCodec,
  reply: logDirsResponseCodec,
};

const logLevelMethod = {
  name: 'odradek.v1.ClusterService/SetLogLevel',
  isWrite: false,
  request: logLevelRequestCodec,
  reply: logLevelResponseCodec,
};

export function nodeMethods(options: NodeMethodsOptions): Readonly<Record<'DescribeLogDirs' | 'SetLogLevel', Method>> {
  const { nodeId: ownId, metadata, nodes, clock, thresholds } = options;
  return {
    DescribeLogDirs: unaryMethod(logDirsRequestCodec, logDirsResponseCodec, async (context, { brokerId, ...query }) => {
      const image = await metadata.read(context, 'local');
      if (!image.ok) return image;
      const brokers = [...image.value.brokers.values()];
      const selected = brokers.filter((broker) => (brokerId ?? broker.brokerId) === broker.brokerId);
      if (brokerId !== undefined && selected.length === 0) return refused(unknownBroker(brokerId));
      return ok(
        await Promise.all(
          selected.map((broker) => logDirsOf(options, context, { ...query, broker, image: image.value })),
        ),
      );
    }),
    SetLogLevel: unaryMethod(logLevelRequestCodec, logLevelResponseCodec, (context, request) => {
      const { nodeId = ownId, level, component } = request;
      if (nodeId === ownId) {
        if (thresholds === undefined) return refused(noLevels);
        thresholds.set(level, component);
        context.audit?.onChange(context, { change: 'set-log-level', object: { level, component }, result: 'done' });
        return ok({ nodeId });
      }
      const endpoints = findEndpoints(options, nodeId);
      if (endpoints === undefined) return refused(unknownNode(nodeId));
      return nodes.call(endpoints, logLevelMethod, {
        context,
        request,
        waitMs: replyWaitMs(context.deadlineAtMs, clock),
      });
    }),
  };
}

const noLevels: ApiProblem = {
  error: 'not-found',
  message:
    'the log level of this node cannot be changed, because the node always logs all events; filter the log instead',
};

function findEndpoints({ metadata, describeQuorum }: NodeMethodsOptions, nodeId: NodeId): NodeEndpoints | undefined {
  const quorum = describeQuorum();
  const voter = quorum.ok ? quorum.value.voters.find(({ voterId }) => voterId === nodeId) : undefined;
  if (voter !== undefined) return { api: voter.apiEndpoint, peer: voter.peerEndpoint };
  const found = metadata.find();
  const brokers = found.ok ? [...found.value.image.brokers.values()] : [];
  return brokers.find(({ brokerId }) => brokerId === nodeId)?.endpoints;
}

function unknownNode(nodeId: NodeId): ApiProblem {
  return {
    error: 'not-found',
    message: `the cluster has no node ${nodeId}; ListBrokers and GetQuorum list all nodes`,
    metadata: { node_id: String(nodeId) },
  };
}

interface LogDirsQuery {
  readonly image: MetadataImage;
  readonly broker: BrokerImage;
  readonly topic: string;
  readonly omitLogs: boolean;
  readonly trafficOnly?: boolean;
}

async function logDirsOf(
  options: NodeMethodsOptions,
  context: RequestContext,
  { image, broker, topic, omitLogs, trafficOnly = false }: LogDirsQuery,
): Promise<BrokerLogDirs> {
  const { brokerId, endpoints, state } = broker;
  // If the request is for this node, the node answers directly. Forwarding the request would create an endless loop.
  if (brokerId === options.nodeId) {
    const host = options.log.find();
    if (!host.ok) return noLogDirs(brokerId, host.problem);
    const catchUpRate = host.value.catchUpRate();
    const logDirs = trafficOnly ? [] : localLogDirs(host.value, image, topic);
    return {
      brokerId,
      problem: undefined,
      logDirs: omitLogs ? logDirs.map(withoutLogs) : logDirs,
      catchUpRate,
      traffic: options.log.traffic.total,
    };
  }
  if (state === 'fenced') return noLogDirs(brokerId, unreachableBroker(brokerId));
  // The other broker does not know the user, so its response can contain topics that the user may not describe. The
  // forwarding node removes these topics from the list of logs and from the total sizes.
  const isClient = context.identity?.type === 'client';
  const call = {
    context,
    request: { brokerId, topic, omitLogs: omitLogs && !isClient, trafficOnly },
    waitMs: replyWaitMs(context.deadlineAtMs, options.clock),
  };
  const reply = await options.nodes.call(endpoints, logDirsMethod, call);
  if (!reply.ok) return noLogDirs(brokerId, reply.problem);
  const [found = noLogDirs(brokerId, unreachableBroker(brokerId))] = reply.value;
  if (!isClient) return found;
  const visible = found.logDirs.map((dir) => {
    const logs = dir.logs.filter((log) => image.topicIdsByName.has(log.topic));
    return { ...dir, logs, sizeBytes: totalBytes(logs) };
  });
  return { ...found, logDirs: omitLogs ? visible.map(withoutLogs) : visible };
}

function withoutLogs(dir: LogDir): LogDir {
  return { ...dir, logs: [] };
}

function totalBytes(logs: readonly LogOnDisk[]): number {
  return logs.reduce((bytes, { sizeBytes }) => bytes + sizeBytes, 0);
}

function noLogDirs(brokerId: BrokerId, problem: BrokerLogDirs['problem']): BrokerLogDirs {
  return { brokerId, problem, logDirs: [], catchUpRate: undefined, traffic: undefined };
}

function unreachableBroker(brokerId: BrokerId): ApiProblem {
  return { error: 'leader-not-available', message: `broker ${brokerId} does not respond; check that it is running` };
}

export function localLogDirs(
  { partitionHandles, brokerId, freeBytes }: LocalBroker,
  image: MetadataImage,
  wanted: string,
): readonly LogDir[] {
  const logDirs = new Map<DirectoryId, LogOnDisk[]>();
  for (const directory of image.brokers.get(brokerId)?.directories ?? []) logDirs.set(directory, []);
  for (const log of partitionHandles.logs()) {
    const topic = image.topics.get(log.key.topicId);
    const replicas = topic?.partitions[log.key.partition]?.replicas ?? [];
    const directory = replicas.find((replica) => replica.brokerId === brokerId)?.directory;
    // The response omits replicas that are no longer assigned to this broker. The broker will soon delete their files.
    if (topic === undefined || directory === undefined || (wanted !== '' && topic.name !== wanted)) continue;
    logDirs.get(directory)?.push(logOnDisk(topic.name, log));
  }
  return [...logDirs].map(([directoryId, logs]) => ({
    directoryId,
    freeBytes,
    sizeBytes: totalBytes(logs),
    logs: logs.sort((left, right) => compare(left.topic, right.topic) || left.partition - right.partition),
  }));
}

function logOnDisk(topic: string, { key: { partition }, ...log }: ReplicaLogInfo): LogOnDisk {
  return { topic, partition, ...log };
}

function compare(left: string, right: string): number {
  return left === right ? 0 : left < right ? -1 : 1;
}
