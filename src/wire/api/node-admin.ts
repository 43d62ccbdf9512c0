/**
 * Messages of `odradek.v1.ClusterService` about log directories and log levels.
 */
import {
  parseBrokerId,
  parseDirectoryId,
  parseNodeId,
  type BrokerId,
  type DirectoryId,
  type NodeId,
} from '../../base/ids.ts';
import type { Offset } from '../../base/positions.ts';
import type { Codec } from '../../ports/codec.ts';
import { eventComponents, type EventComponent, type EventLevel } from '../../ports/event-log.ts';
import { messageCodec, failField, timestampFromWire, timestampToWire, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count, enumNames, optionalFrom, textFrom } from '../request-fields.ts';
import { offsetFrom, partitionErrorFrom, partitionErrorToWire, type PartitionError } from './log-values.ts';

const wire = odradek.v1;

export interface LogDirsRequest {
  /** If the broker id is undefined, the response describes all brokers. */
  readonly brokerId: BrokerId | undefined;
  /** An empty name selects all topics. */
  readonly topic: string;
  readonly omitLogs: boolean;
  /** If true, the response contains only each broker's traffic with clients. */
  readonly trafficOnly?: boolean;
}

export interface BrokerLogDirs {
  readonly brokerId: BrokerId;
  readonly problem: PartitionError | undefined;
  readonly logDirs: readonly LogDir[];
  /**
   * Rates at which the broker sends records to replicas that are catching up. The field is undefined if the broker has
   * not answered, or runs an earlier release.
   */
  readonly catchUpRate: CatchUpRate | undefined;
  /** Traffic with clients; undefined if the broker has not answered, or runs an earlier release. */
  readonly traffic: ClientTraffic | undefined;
}

/** Traffic between a broker and its clients since the broker started. */
export interface ClientTraffic {
  readonly recordsIn: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

/** Rates at which the broker sends records to replicas that are catching up. */
export interface CatchUpRate {
  readonly bytesPerSecondMax: number;
  /**
   * Average rate of the latest transfers, without the records that producers wrote during the transfers. The value is
   * undefined until the broker has sent records to a replica that is catching up.
   */
  readonly measuredBytesPerSecond: number | undefined;
}

export interface LogDir {
  readonly directoryId: DirectoryId;
  readonly sizeBytes: number;
  readonly freeBytes: number | undefined;
  readonly logs: readonly LogOnDisk[];
}

export interface LogOnDisk {
  readonly topic: string;
  readonly partition: number;
  readonly sizeBytes: number;
  readonly segmentCount: number;
  readonly startOffset: Offset;
  readonly endOffset: Offset;
  readonly isLeader: boolean;
  /** State of the compaction; undefined if the topic is not compacted. */
  readonly compaction: CompactionOnDisk | undefined;
}

export interface CompactionOnDisk {
  /** Fraction of the log that is ready for compaction, from 0 to 1. */
  readonly dirtyRatio: number;
  readonly dirtyBytes: number;
  /** Time of the last compaction; undefined if the log was never compacted. */
  readonly compactedAtMs: number | undefined;
}

export const logDirsRequestCodec: Codec<LogDirsRequest> = messageCodec(
  wire.DescribeLogDirsRequest,
  ({ brokerId, topic, omitLogs, trafficOnly = false }) => ({
    brokerId: brokerId ?? null,
    topic,
    omitLogs,
    trafficOnly,
  }),
  ({ brokerId, topic, omitLogs, trafficOnly }) => ({
    brokerId: optionalFrom(brokerId, (id) => valueOrFail('broker_id', parseBrokerId(id))),
    topic: textFrom('topic', topic),
    omitLogs,
    trafficOnly,
  }),
);

export const logDirsResponseCodec: Codec<readonly BrokerLogDirs[]> = messageCodec(
  wire.DescribeLogDirsResponse,
  (brokers) => ({
    brokers: brokers.map(({ brokerId, problem, logDirs, catchUpRate, traffic }) => {
      const { error, message } = partitionErrorToWire(problem);
      return {
        brokerId,
        error: error ?? null,
        message: message ?? null,
        catchUpRateMax: catchUpRate?.bytesPerSecondMax ?? null,
        catchUpRate: catchUpRate?.measuredBytesPerSecond ?? null,
        traffic: traffic ?? null,
        logDirs: logDirs.map(({ logs, freeBytes, ...dir }) => {
          return { ...dir, freeBytes: freeBytes ?? null, logs: logs.map(logToWire) };
        }),
      };
    }),
  }),
  ({ brokers }) =>
    brokers.map((message) => ({
      brokerId: valueOrFail('brokers.broker_id', parseBrokerId(message.brokerId)),
      problem: partitionErrorFrom(message),
      logDirs: (message.logDirs ?? []).map(logDirFromWire),
      catchUpRate: optionalFrom(message.catchUpRateMax, (max) => ({
        bytesPerSecondMax: count('brokers.catch_up_rate_max', max),
        measuredBytesPerSecond: optionalFrom(message.catchUpRate, (rate) => count('brokers.catch_up_rate', rate)),
      })),
      traffic: optionalFrom(message.traffic, ({ recordsIn, bytesIn, bytesOut }) => ({
        recordsIn: count('traffic.records_in', recordsIn),
        bytesIn: count('traffic.bytes_in', bytesIn),
        bytesOut: count('traffic.bytes_out', bytesOut),
      })),
    })),
);

function logToWire({ compaction, ...log }: LogOnDisk): odradek.v1.PartitionLog.$Properties {
  if (compaction === undefined) return log;
  const { compactedAtMs, ...dirty } = compaction;
  const compactedAt = compactedAtMs === undefined ? null : timestampToWire(compactedAtMs);
  return { ...log, compaction: { ...dirty, compactedAt } };
}

function compactionFromWire(wireCompaction: odradek.v1.LogCompaction.$Properties): CompactionOnDisk {
  const { dirtyRatio, dirtyBytes, compactedAt } = wireCompaction;
  return {
    dirtyRatio: dirtyRatio ?? 0,
    dirtyBytes: count('compaction.dirty_bytes', dirtyBytes),
    compactedAtMs: optionalFrom(compactedAt, (at) => timestampFromWire('compaction.compacted_at', at)),
  };
}

function logDirFromWire({ directoryId, sizeBytes, freeBytes, logs }: odradek.v1.LogDir.$Properties): LogDir {
  return {
    directoryId: valueOrFail('log_dirs.directory_id', parseDirectoryId(directoryId ?? '')),
    sizeBytes: count('log_dirs.size_bytes', sizeBytes),
    freeBytes: optionalFrom(freeBytes, (bytes) => count('log_dirs.free_bytes', bytes)),
    logs: (logs ?? []).map((log) => ({
      topic: log.topic ?? '',
      partition: count('logs.partition', log.partition),
      sizeBytes: count('logs.size_bytes', log.sizeBytes),
      segmentCount: count('logs.segment_count', log.segmentCount),
      startOffset: offsetFrom('logs.start_offset', log.startOffset),
      endOffset: offsetFrom('logs.end_offset', log.endOffset),
      isLeader: log.isLeader ?? false,
      compaction: optionalFrom(log.compaction, compactionFromWire),
    })),
  };
}

const levels = enumNames<EventLevel>({
  debug: wire.LogLevel.LOG_LEVEL_DEBUG,
  info: wire.LogLevel.LOG_LEVEL_INFO,
  warn: wire.LogLevel.LOG_LEVEL_WARN,
  error: wire.LogLevel.LOG_LEVEL_ERROR,
});

export interface LogLevelRequest {
  /**
   * Node whose log level changes. If the id is undefined, the request changes the log level of the node that receives
   * it.
   */
  readonly nodeId: NodeId | undefined;
  readonly level: EventLevel;
  /**
   * Component of the node whose log level changes. If the component is undefined, the level of all components changes.
   */
  readonly component: EventComponent | undefined;
}

export interface LogLevelResponse {
  readonly nodeId: NodeId;
}

export const logLevelRequestCodec: Codec<LogLevelRequest> = messageCodec(
  wire.SetLogLevelRequest,
  ({ nodeId, level, component }) => ({
    nodeId: nodeId ?? null,
    level: levels.toWire(level),
    component: component ?? '',
  }),
  ({ nodeId, level, component }) => ({
    nodeId: optionalFrom(nodeId, (id) => valueOrFail('node_id', parseNodeId(id))),
    level: levels.fromWire('level', level),
    component: component === '' ? undefined : componentFrom(component),
  }),
);

export const logLevelResponseCodec: Codec<LogLevelResponse> = messageCodec(
  wire.SetLogLevelResponse,
  ({ nodeId }) => ({ nodeId }),
  ({ nodeId }) => ({ nodeId: valueOrFail('node_id', parseNodeId(nodeId)) }),
);

function componentFrom(name: string): EventComponent {
  const component = eventComponents.find((each) => each === name);
  return component ?? failField('component', name, `must be one of ${eventComponents.join(', ')}`);
}
