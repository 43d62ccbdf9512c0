/**
 * The coordinators of consumer groups on this broker. Each partition of the internal topic `__groups` has one
 * coordinator, which runs on the leader of the partition.
 */
import { assert } from '../../base/assert.ts';
import {
  topicIdPartitionText,
  type BrokerId,
  type GroupId,
  type ProducerId,
  type TopicIdPartition,
} from '../../base/ids.ts';
import type {
  CallOutcome,
  CoordinatorEffect,
  CoordinatorEvent,
  GroupCommand,
  ListGroups,
} from '../../group/commands.ts';
import { coordinatorTickMs, GroupCoordinator } from '../../group/coordinator.ts';
import { previousHeartbeats } from '../../group/member-timeouts.ts';
import type { CoordinatorLease, GroupLogEntry } from '../../group/records.ts';
import { GroupTable } from '../../group/table.ts';
import type { TopicInfo, TopicsView } from '../../group/topics.ts';
import { configValue } from '../../metadata/configs.ts';
import {
  findTopicByName,
  internalNamesInKafka,
  isInternalTopic,
  type MetadataDelta,
  type MetadataImage,
  type TopicImage,
} from '../../metadata/image.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import { findPartition, type BrokerQuorum } from '../metadata.ts';
import type { PartitionHandles, ReplicaPosition } from '../partition-handles.ts';
import {
  coordinatorPartitions,
  findCoordinatorPartition,
  findGroupsTopic,
  type CoordinatorPartition,
} from './find-coordinator.ts';
import { CoordinatorLog, type LogEntryCodec } from './log.ts';
import { CoordinatorShard, CoordinatorShards, type CoordinatorEvents, type ShardOutcome } from './shard.ts';

interface Observation {
  readonly position: ReplicaPosition;
  readonly atMs: number;
}

const observeIntervalMs = 100;
/**
 * For each partition, this broker remembers at most this many past positions of the log end. If the log grows
 * continuously, these positions cover the last minute.
 */
const observationsMax = 600;

class LogEndHistory {
  readonly #observations: Observation[] = [];

  observe(position: ReplicaPosition, nowMs: number): void {
    const last = this.#observations.at(-1)?.position;
    if (last?.endOffset === position.endOffset && last.epoch === position.epoch) return;
    this.#observations.push({ position, atMs: nowMs });
    if (this.#observations.length > observationsMax) this.#observations.shift();
  }

  /**
   * Returns the time at which this broker first observed a log end at or after the given position. Returns undefined if
   * this broker has not observed such a log end.
   */
  reachedAtMs({ endOffset, epoch }: ReplicaPosition): number | undefined {
    // The method ignores positions from other leader epochs, because a later leader may have truncated the log.
    return this.#observations.find(({ position }) => position.epoch === epoch && position.endOffset >= endOffset)?.atMs;
  }
}

function topicsViewOf(image: MetadataImage): TopicsView {
  const factsOf = (topic: TopicImage | undefined): TopicInfo | undefined => topic && topicInfo(image, topic);
  return {
    find: (name) => factsOf(findTopicByName(image, name)),
    findById: (topicId) => factsOf(image.topics.get(topicId)),
    *all() {
      for (const topic of image.topics.values()) if (!isInternalTopic(topic.name)) yield topicInfo(image, topic);
    },
    *internal() {
      for (const [name, inKafka] of internalNamesInKafka) {
        const topic = findTopicByName(image, name);
        if (topic !== undefined) yield { ...topicInfo(image, topic), name: inKafka };
      }
    },
  };
}

/**
 * Returns true if a topic was created or deleted, or if the number of partitions of a topic changed. Consumer groups do
 * not depend on other metadata changes.
 */
function affectsGroups({
  isFromSnapshot,
  topicsCreated,
  topicsDeleted,
  partitions,
  before,
  after,
}: MetadataDelta): boolean {
  if (isFromSnapshot || topicsCreated.size > 0 || topicsDeleted.size > 0) return true;
  return [...partitions.keys()].some(
    (topicId) => before.topics.get(topicId)?.partitions.length !== after.topics.get(topicId)?.partitions.length,
  );
}

function topicInfo(image: MetadataImage, { topicId, name, partitions }: TopicImage): TopicInfo {
  return {
    topicId,
    name,
    partitionCount: partitions.length,
    racksOf: (partition) =>
      (partitions[partition]?.replicas ?? []).flatMap(({ brokerId }) => image.brokers.get(brokerId)?.rack ?? []),
  };
}

export interface GroupCoordinatorServiceOptions {
  readonly brokerId: BrokerId;
  readonly quorum: Pick<BrokerQuorum, 'image' | 'onChange'>;
  readonly partitionHandles: PartitionHandles;
  readonly codec: LogEntryCodec<GroupLogEntry>;
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly onFatal: (fault: unknown) => void;
}

export type GroupOutcome = CallOutcome | ShardOutcome;
type GroupLog = CoordinatorLog<GroupLogEntry>;

interface LoadedCoordinator {
  readonly log: GroupLog;
  readonly core: GroupCoordinator;
}

const groupEvents: Omit<CoordinatorEvents<GroupCommand, CoordinatorEvent>, 'tick'> = {
  call: (moment, callId, command) => ({ type: 'call', callId, command, ...moment }),
  callerGone: (moment, callId) => ({ type: 'caller-gone', callId, ...moment }),
  written: (moment) => ({ type: 'written', ...moment }),
  writeRefused: (moment) => ({ type: 'write-refused', ...moment }),
  lostLeadership: (moment) => ({ type: 'lost-leadership', ...moment }),
};

/** Identifies an open transaction that contains offsets for a group. */
export interface PendingOffsets {
  readonly groupId: GroupId;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly transaction: number;
}

export interface GroupCoordinators {
  request(groupId: GroupId, command: GroupCommand, cancelled?: AbortSignal): Promise<GroupOutcome>;
  /** Lists the groups in a partition of `__groups`. */
  list(partition: number, options?: Omit<ListGroups, 'type'>): Promise<GroupOutcome>;
  /** Lists the open transactions of all groups that this broker coordinates. */
  pendingOffsets(): Iterable<PendingOffsets>;
}

type GroupShard = CoordinatorShard<GroupCommand, CallOutcome, CoordinatorEvent, CoordinatorEffect>;

export class GroupCoordinatorService implements GroupCoordinators {
  readonly #options: GroupCoordinatorServiceOptions;
  readonly #shards: CoordinatorShards<GroupShard>;
  /** The keys are the partition numbers of the topic `__groups`. */
  readonly #logEndHistories = new Map<number, LogEndHistory>();
  #timer: Timer | undefined;
  readonly #unsubscribe: () => void;

  constructor(options: GroupCoordinatorServiceOptions) {
    this.#options = options;
    this.#shards = new CoordinatorShards(options.brokerId, (coordinator) => this.#startShard(coordinator));
    this.#unsubscribe = options.quorum.onChange((delta) => this.#onChange(delta));
    this.#updateShards();
  }

  request(groupId: GroupId, command: GroupCommand, cancelled?: AbortSignal): Promise<GroupOutcome> {
    const coordinator = findCoordinatorPartition(this.#options.quorum.image, groupId);
    return this.#request(coordinator?.key.partition ?? -1, command, cancelled);
  }

  list(partition: number, options: Omit<ListGroups, 'type'> = {}): Promise<GroupOutcome> {
    return this.#request(partition, { type: 'list-groups', ...options });
  }

  *pendingOffsets(): Iterable<PendingOffsets> {
    for (const { core } of this.#shards.all)
      if (core instanceof GroupCoordinator)
        for (const { groupId, transactions } of core.groups.values())
          for (const [producerId, { producerEpoch, transaction }] of transactions)
            yield { groupId, producerId, producerEpoch, transaction };
  }

  stop(): void {
    this.#unsubscribe();
    this.#timer?.cancel();
    this.#shards.stop();
  }

  #request(partition: number, command: GroupCommand, cancelled?: AbortSignal): Promise<GroupOutcome> {
    const shard = this.#shards.find(partition);
    return shard === undefined ? Promise.resolve({ type: 'not-coordinator' }) : shard.request(command, cancelled);
  }

  #onChange(delta: MetadataDelta): void {
    if (affectsGroups(delta)) {
      const topics = topicsViewOf(this.#options.quorum.image);
      for (const shard of this.#shards.all) shard.submit((moment) => ({ type: 'topics', topics, ...moment }));
    }
    this.#updateShards();
  }

  #updateShards(): void {
    const topic = findGroupsTopic(this.#options.quorum.image);
    this.#shards.update(topic);
    if (topic !== undefined && this.#timer === undefined) this.#observeLogEnds();
  }

  /**
   * Records the log end of each partition of the internal topic, with the current time. If this broker later becomes
   * the coordinator of a partition, these times show when the previous coordinator wrote its last records.
   */
  #observeLogEnds(): void {
    const { clock, partitionHandles, quorum } = this.#options;
    const topic = findGroupsTopic(quorum.image);
    for (const { key } of topic === undefined ? [] : coordinatorPartitions(topic)) {
      const partitionHandle = partitionHandles.find(key);
      if (!('type' in partitionHandle))
        this.#logEndHistoryOf(key).observe(partitionHandle.logPosition, clock.monotonicMs());
    }
    this.#timer = clock.callAfterMs(observeIntervalMs, () => this.#observeLogEnds());
  }

  #logEndHistoryOf({ partition }: TopicIdPartition): LogEndHistory {
    const logEndHistory = this.#logEndHistories.get(partition) ?? new LogEndHistory();
    this.#logEndHistories.set(partition, logEndHistory);
    return logEndHistory;
  }

  #startShard(coordinator: CoordinatorPartition): GroupShard {
    const { clock, onFatal } = this.#options;
    const opened: { log?: GroupLog } = {};
    return new CoordinatorShard({
      leaderEpoch: coordinator.leaderEpoch,
      clock,
      tickMs: coordinatorTickMs,
      events: {
        ...groupEvents,
        tick: (moment) => ({ type: 'tick', offsetRetentionMs: this.#offsetRetentionMs(), ...moment }),
      },
      load: async () => {
        const loaded = await this.#load(coordinator);
        if (loaded !== undefined) opened.log = loaded.log;
        return loaded?.core;
      },
      perform: (effect, actions) => {
        if (effect.type === 'answer') return actions.answer(effect.callId, effect.outcome);
        const { records, lease } = effect;
        assert(opened.log !== undefined, 'a coordinator must load its log before it writes');
        return actions.awaitWrite(opened.log.write(lease === undefined ? records : [lease, ...records]));
      },
      onFatal,
    });
  }

  async #load({ key, leaderEpoch }: CoordinatorPartition): Promise<LoadedCoordinator | undefined> {
    const { quorum, partitionHandles, codec, clock, eventLog } = this.#options;
    const startedMs = clock.monotonicMs();
    const partitionHandle = partitionHandles.find(key);
    if ('type' in partitionHandle) return undefined;
    const isOnlyReplica = (): boolean => findPartition(quorum.image, key)?.replicas.length === 1;
    const log: GroupLog = new CoordinatorLog({ partitionHandle, leaderEpoch, codec, clock, isOnlyReplica });
    const table = new GroupTable();
    const found: { lease?: { readonly value: CoordinatorLease | undefined; readonly position: ReplicaPosition } } = {};
    const loaded = await log.load((entry, position) => {
      if (entry.type === 'lease') found.lease = { value: entry.value, position };
      else table.apply(entry);
    });
    if (!loaded.ok) return undefined;
    const { recordCount, unreadableCount, logPosition, damagedEnd } = loaded.value;
    const logEndHistory = this.#logEndHistoryOf(key);
    const seenMs = (position: ReplicaPosition): number => logEndHistory.reachedAtMs(position) ?? clock.monotonicMs();
    const { lease } = found;
    // The lease (`CoordinatorLease`) is invalid if a later coordinator has written to this log, or if the log has
    // damaged records after the lease.
    const isValid =
      lease !== undefined && lease.position.epoch === logPosition.epoch && lease.position.endOffset > damagedEnd;
    const previous =
      isValid && lease.value !== undefined
        ? previousHeartbeats(lease.value, {
            leaseSeenMs: seenMs(lease.position),
            lastWriteSeenMs: seenMs(logPosition),
          })
        : undefined;
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    const facts = { partition: topicIdPartitionText(key), groups: table.groups.size, records: recordCount, tookMs };
    eventLog.emit('debug', 'loaded the consumer groups of a partition', facts);
    if (unreadableCount > 0)
      eventLog.emit('warn', 'skipped unreadable records of consumer groups', { unreadableCount });
    return { log, core: new GroupCoordinator({ table, topics: topicsViewOf(quorum.image), previous }) };
  }

  #offsetRetentionMs(): number | undefined {
    const retentionMs = Number(configValue(this.#options.quorum.image, { scope: 'cluster' }, 'offsets.retention.ms'));
    return retentionMs < 0 ? undefined : retentionMs;
  }
}
