/**
 * Chooses the replicas that the controller moves to other brokers without a reassignment command.
 *
 * The scheduler first adds missing replicas to internal topics, and then moves all replicas off draining brokers. Next,
 * it spreads each partition over racks. Last, it moves replicas to brokers that have fewer replicas than the others. If
 * a broker has stopped, its replicas stay on this broker until an operator drains it.
 *
 * The scheduler does not move replicas forever (E6), because each move makes progress. A move adds a missing replica,
 * takes a replica off a draining broker, uses one more rack, or reduces the difference between the loads of two
 * brokers.
 */
import { assert } from '../base/assert.ts';
import { topicIdPartitionText, type BrokerId, type TopicIdPartition } from '../base/ids.ts';
import type { Assignment } from './commands.ts';
import { configValue } from './configs.ts';
import type { MoveReason, StorageReport } from './controller-events.ts';
import { hasMetadataLevel, reassignmentLevel } from './features.ts';
import {
  hasSamePlacement,
  isInternalTopic,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from './image.ts';
import { canReceiveReplicas, recordOf, targetOf } from './leader-election.ts';
import { metadataLimits } from './limits.ts';
import { addReplicas, type Candidate } from './placement.ts';
import { reassign } from './reassignment.ts';
import type { PartitionChanged } from './records.ts';

export type StorageReports = ReadonlyMap<BrokerId, StorageReport>;

export interface ScheduledMove {
  readonly reason: MoveReason;
  readonly change: PartitionChanged;
}

/** Maximum number of replicas that a broker transfers (sends or receives) at the same time. */
const movesPerBrokerMax = 16;
/**
 * Maximum total size of the replicas that a broker transfers (sends or receives) at the same time. A larger replica
 * moves only while the broker has no other transfer. During a transfer, the leader also sends all new records to the
 * new replica. Many concurrent transfers would therefore delay producers.
 */
const bytesPerBrokerMax = 16 * 1024 * 1024;
/** A broker gets a replica only if at least this much disk space remains free. */
const freeBytesMin = 256 * 1024 * 1024;
const checkIntervalMs = 500;
const internalReplicasMax = 3;
/** If a broker has less than 90 % of the average number of replicas, the scheduler moves replicas to this broker. */
const shareMin = 0.9;

export class MoveScheduler {
  #nextMs = 0;
  /**
   * The brokers that the last check found eligible for new replicas. `#stableSinceMs` is the time at which this list
   * last changed.
   */
  #receivers: readonly BrokerId[] = [];
  #stableSinceMs = 0;
  /** The image in which the last check found no replica to move. The scheduler does not check this image again. */
  #settledImage: MetadataImage | undefined;

  findDue(image: MetadataImage, nowMs: number, reports: StorageReports): readonly ScheduledMove[] {
    if (nowMs < this.#nextMs || !hasMetadataLevel(image, reassignmentLevel)) return [];
    this.#nextMs = nowMs + checkIntervalMs;
    const receivers = [...image.brokers.values()].filter(canReceiveReplicas).map(({ brokerId }) => brokerId);
    if (receivers.join() !== this.#receivers.join()) this.#stableSinceMs = nowMs;
    this.#receivers = receivers;
    const delayMs = Number(configValue(image, { scope: 'cluster' }, 'auto.replica.rebalance.delay.ms'));
    const mayBalance = delayMs >= 0 && nowMs - this.#stableSinceMs >= delayMs;
    if (hasSamePlacement(image, this.#settledImage)) return [];
    const round = new SchedulingRound(image, reports);
    const moves = round.findMoves(mayBalance);
    const isDone = round.isComplete && (mayBalance || delayMs < 0);
    this.#settledImage = isDone ? image : undefined;
    return moves;
  }
}

/**
 * Returns the names of the partitions that cannot move off the broker `from`, because no other broker can receive their
 * replica. These partitions can move only after a new broker has joined, or after the replication factor has been
 * lowered.
 */
export function findUnmovablePartitions(image: MetadataImage, from: BrokerId): readonly string[] {
  const receivers = [...image.brokers.values()].filter(
    (broker) => broker.brokerId !== from && canReceiveReplicas(broker),
  );
  const names: string[] = [];
  for (const { name, partitions } of image.topics.values())
    for (const [number, partition] of partitions.entries()) {
      const target = targetOf(partition);
      if (target.includes(from) && receivers.every(({ brokerId }) => target.includes(brokerId)))
        names.push(`${name}-${number}`);
    }
  return names;
}

/**
 * Returns the size of the log on the leader. A new leader reports the sizes of its logs with one of its next
 * heartbeats. Until then, the function returns the size that the previous leader has reported.
 */
export function findLogBytes(reports: StorageReports, key: TopicIdPartition, leader: BrokerId | undefined): number {
  const name = topicIdPartitionText(key);
  const ofLeader = leader === undefined ? undefined : reports.get(leader)?.logBytes.get(name);
  if (ofLeader !== undefined) return ofLeader;
  for (const { logBytes } of reports.values()) {
    const bytes = logBytes.get(name);
    if (bytes !== undefined) return bytes;
  }
  return 0;
}

/** The load of a broker. The replicas and leaderships are counted as if all current reassignments were complete. */
interface BrokerLoad extends Candidate {
  /** Number and size of the replicas that the broker sends and receives now. */
  transfers: number;
  transferBytes: number;
  readonly freeBytes: number;
  readonly isDraining: boolean;
}

interface PartitionPlace {
  readonly topic: TopicImage;
  readonly number: number;
  readonly partition: PartitionImage;
}

interface ReplicaToMove {
  readonly place: PartitionPlace;
  /** The broker that gives up the replica. It has more replicas than the receiving broker. */
  readonly overloaded: BrokerLoad;
}

/**
 * Returns the partitions of the topic that meet the condition. A cluster can have tens of thousands of partitions, and
 * the controller processes no other event while this function runs. To save time, the function creates objects only for
 * the returned partitions.
 */
function* placesOf(topic: TopicImage, condition: (partition: PartitionImage) => boolean): Iterable<PartitionPlace> {
  const { partitions } = topic;
  for (let number = 0; number < partitions.length; number += 1) {
    const partition = partitions[number] as PartitionImage;
    if (condition(partition)) yield { topic, number, partition };
  }
}

/** Number of partitions of one topic that each broker leads, or will lead after the reassignments. */
type LeaderCounts = Map<BrokerId, number>;

function countLeaders({ partitions }: TopicImage): LeaderCounts {
  const counts: LeaderCounts = new Map();
  for (const { reassignment, replicas } of partitions) {
    const preferred = reassignment?.target[0] ?? replicas[0]?.brokerId;
    if (preferred !== undefined) addTo(counts, preferred, 1);
  }
  return counts;
}

function addTo(counts: LeaderCounts, brokerId: BrokerId, change: number): void {
  counts.set(brokerId, (counts.get(brokerId) ?? 0) + change);
}

/** One check of the scheduler. The loads of the brokers include the moves that this check starts. */
class SchedulingRound {
  /** True if no replica is moving, and no replica needs to move. */
  isComplete = true;
  /**
   * True if replicas must move for an urgent reason, for example because a broker is draining. In that case, the
   * scheduler postpones moves that only balance the load.
   */
  #hasUrgentMoves = false;
  readonly #image: MetadataImage;
  readonly #reports: StorageReports;
  readonly #loads = new Map<BrokerId, BrokerLoad>();
  readonly #receivers: readonly BrokerLoad[];
  readonly #moves: ScheduledMove[] = [];
  /** Partitions that this check already moves. A check starts at most one move for each partition. */
  readonly #started = new Set<PartitionImage>();

  constructor(image: MetadataImage, reports: StorageReports) {
    this.#image = image;
    this.#reports = reports;
    const receivers: BrokerLoad[] = [];
    for (const broker of image.brokers.values()) {
      const { brokerId, rack, isDraining, replicaCount: replicas, leaderCount: leaders } = broker;
      const freeBytes = reports.get(brokerId)?.freeBytes ?? Infinity;
      const load = { brokerId, rack, isDraining, freeBytes, replicas, leaders, transfers: 0, transferBytes: 0 };
      this.#loads.set(brokerId, load);
      if (canReceiveReplicas(broker)) receivers.push(load);
    }
    this.#receivers = receivers;
    for (const place of this.#places(({ reassignment }) => reassignment !== undefined)) this.#countReassignment(place);
  }

  findMoves(mayBalance: boolean): readonly ScheduledMove[] {
    this.#addMissingReplicas();
    this.#emptyDrainingBrokers();
    if (this.#hasUrgentMoves || !mayBalance) return this.#moves;
    const hasRacks = this.#receivers.some(({ rack }) => rack !== undefined);
    if (hasRacks) for (const place of this.#places(this.#isHealthy)) this.#spreadOverRacks(place);
    this.#balance();
    return this.#moves;
  }

  *#places(condition: (partition: PartitionImage) => boolean): Iterable<PartitionPlace> {
    for (const topic of this.#image.topics.values()) yield* placesOf(topic, condition);
  }

  /** Returns true if the leader can copy its log to another broker, and the partition is not being reassigned. */
  readonly #canMove = (partition: PartitionImage): boolean =>
    partition.reassignment === undefined &&
    partition.leader !== undefined &&
    partition.recovery === 'recovered' &&
    !this.#started.has(partition);

  readonly #isHealthy = (partition: PartitionImage): boolean =>
    partition.inSync.length === partition.replicas.length && this.#canMove(partition);

  #countReassignment(place: PartitionPlace): void {
    const { replicas, reassignment, inSync, leader } = place.partition;
    if (reassignment === undefined) return;
    const { target, adding } = reassignment;
    for (const { brokerId } of replicas) if (!target.includes(brokerId)) this.#loadOf(brokerId).replicas -= 1;
    if (leader !== undefined) this.#loadOf(leader).leaders -= 1;
    if (target[0] !== undefined) this.#loadOf(target[0]).leaders += 1;
    for (const brokerId of adding) if (!inSync.includes(brokerId)) this.#addTransfer(place, brokerId);
  }

  #addMissingReplicas(): void {
    const wanted = this.#internalReplicas();
    const isIncomplete = (partition: PartitionImage): boolean =>
      partition.replicas.length < wanted && this.#canMove(partition);
    for (const topic of this.#image.topics.values())
      if (isInternalTopic(topic.name)) for (const place of placesOf(topic, isIncomplete)) this.#grow(place, wanted);
  }

  #internalReplicas(): number {
    const value = configValue(this.#image, { scope: 'cluster' }, 'default.replication.factor');
    return Math.min(value === 'auto' ? internalReplicasMax : Number(value), this.#receivers.length);
  }

  #grow(place: PartitionPlace, wanted: number): void {
    this.#onUrgentMove();
    const current = this.#loadsOf(place);
    const free = this.#candidatesFor(place, current);
    const count = Math.min(wanted, current.length + free.length);
    const chosen = addReplicas(free, current, count).map(({ brokerId }) => brokerId);
    this.#start(place, chosen, 'missing-replicas');
  }

  #onUrgentMove(): void {
    this.isComplete = false;
    this.#hasUrgentMoves = true;
  }

  #emptyDrainingBrokers(): void {
    const draining = [...this.#loads.values()].filter(({ isDraining, replicas }) => isDraining && replicas > 0);
    if (draining.length === 0) return;
    const ids = draining.map(({ brokerId }) => brokerId);
    const isOnDraining = (partition: PartitionImage): boolean =>
      partition.replicas.some(({ brokerId }) => ids.includes(brokerId)) && this.#canMove(partition);
    for (const place of this.#places(isOnDraining)) {
      this.#onUrgentMove();
      // Thousands of replicas may be waiting. To save time, the loop ends as soon as no further move can start.
      if (!this.#canStartMoves()) return;
      if (this.#mayMove(place)) this.#leaveDrainingBrokers(place);
    }
  }

  /** Returns true if at least one broker can receive one more replica now, and another broker can send a replica. */
  #canStartMoves(): boolean {
    return this.#receivers.some(
      (receiver) =>
        this.#hasRoom(receiver, 0) &&
        [...this.#loads.values()].some((load) => load !== receiver && load.transfers < movesPerBrokerMax),
    );
  }

  /** Returns true if the leader can send its log now, and a broker without this partition can receive it now. */
  #mayMove({ partition }: PartitionPlace): boolean {
    if (this.#leaderIsBusy(partition)) return false;
    return this.#receivers.some(
      (load) => this.#hasRoom(load, 0) && !partition.replicas.some(({ brokerId }) => brokerId === load.brokerId),
    );
  }

  #leaveDrainingBrokers(place: PartitionPlace): void {
    const draining = this.#loadsOf(place).filter(({ isDraining }) => isDraining);
    this.#replace(place, draining, 'draining-broker');
  }

  #spreadOverRacks(place: PartitionPlace): void {
    const loads = this.#loadsOf(place);
    const repeated = loads.findLast(
      ({ rack }, at) => rack !== undefined && loads.findIndex((other) => other.rack === rack) < at,
    );
    if (repeated === undefined) return;
    const isOnNewRack = ({ rack }: BrokerLoad): boolean =>
      rack !== undefined && !loads.some((other) => other.rack === rack);
    // If a partition has more replicas than there are racks, every check of the scheduler reaches this line. To save
    // time, a fast test comes before the expensive search.
    if (!this.#receivers.some((load) => isOnNewRack(load) && this.#hasRoom(load, 0))) return;
    if (this.#candidatesFor(place, loads).some(isOnNewRack)) this.#replace(place, [repeated], 'racks');
  }

  /**
   * Moves replicas to brokers with few replicas, such as new brokers, until each broker has nearly the average number.
   */
  #balance(): void {
    if (this.#hasUrgentMoves) return;
    const average = this.#receivers.reduce((sum, { replicas }) => sum + replicas, 0) / this.#receivers.length;
    const wanted = Math.floor(average * shareMin);
    for (const underloaded of this.#receivers.toSorted((one, other) => one.replicas - other.replicas)) {
      if (underloaded.replicas >= wanted) return;
      if (this.#hasRoom(underloaded, 0)) this.#fill(underloaded, wanted);
      else this.isComplete = false;
    }
  }

  /**
   * Moves replicas to the broker `underloaded` until it has `wanted` replicas. The function first gives the broker an
   * average number of replicas of each topic, because topics differ in partition size and load.
   */
  #fill(underloaded: BrokerLoad, wanted: number): void {
    for (const additional of [0, 1, Infinity])
      for (const topic of this.#image.topics.values()) {
        let left = this.#missingShare(topic, underloaded) + additional;
        if (left < 1) continue;
        const leaders = countLeaders(topic);
        for (; left >= 1; left -= 1) {
          if (underloaded.replicas >= wanted) return;
          const found = this.#findReplicaFor(underloaded, { topic, leaders, wanted });
          if (found === undefined) break;
          this.isComplete = false;
          if (!this.#hasRoom(underloaded, this.#bytesOf(found.place))) return;
          this.#moveReplica(found, underloaded, leaders);
        }
      }
  }

  /** Returns how many replicas of the topic this broker lacks, compared with the average broker. */
  #missingShare({ partitions }: TopicImage, { brokerId }: BrokerLoad): number {
    let all = 0;
    let own = 0;
    for (const { reassignment, replicas } of partitions) {
      all += (reassignment?.target ?? replicas).length;
      const isOwn =
        reassignment?.target.includes(brokerId) ?? replicas.some((replica) => replica.brokerId === brokerId);
      if (isOwn) own += 1;
    }
    return all / this.#receivers.length - own;
  }

  /** Finds a replica that can move from a broker with a higher load to `underloaded`. */
  #findReplicaFor(
    underloaded: BrokerLoad,
    { topic, leaders, wanted }: { readonly topic: TopicImage; readonly leaders: LeaderCounts; readonly wanted: number },
  ): ReplicaToMove | undefined {
    for (const overloaded of this.#receivers.toSorted((one, other) => other.replicas - one.replicas)) {
      if (overloaded.replicas - underloaded.replicas < 2) return undefined;
      const difference = (leaders.get(overloaded.brokerId) ?? 0) - (leaders.get(underloaded.brokerId) ?? 0);
      const movesLeader = difference > 1 || (difference === 1 && overloaded.leaders - underloaded.leaders > 1);
      let best: { readonly rank: number; readonly place: PartitionPlace } | undefined;
      for (const place of placesOf(topic, (partition) => this.#canReplace(partition, overloaded, underloaded))) {
        const { replicas } = place.partition;
        const isLeader = replicas[0]?.brokerId === overloaded.brokerId;
        // The function prefers partitions that have no replica on a new broker. A new broker is still busy receiving
        // replicas. If that broker were the partition's leader, it would also have to send its log to `underloaded`.
        const isOnNewBroker = replicas.some(({ brokerId }) => this.#loadOf(brokerId).replicas < wanted);
        const rank = (isLeader === movesLeader ? 2 : 0) + (isOnNewBroker ? 0 : 1);
        if (best === undefined || rank > best.rank) best = { rank, place };
        if (rank === 3) break;
      }
      if (best !== undefined) return { overloaded, place: best.place };
    }
    return undefined;
  }

  /**
   * Returns true if a replica can move from `overloaded` to `underloaded` without reducing the number of racks that
   * the partition uses.
   */
  #canReplace(partition: PartitionImage, overloaded: BrokerLoad, underloaded: BrokerLoad): boolean {
    const { replicas } = partition;
    if (!replicas.some(({ brokerId }) => brokerId === overloaded.brokerId)) return false;
    if (!this.#isHealthy(partition) || this.#leaderIsBusy(partition)) return false;
    return replicas.every(({ brokerId }) => {
      const load = this.#loadOf(brokerId);
      return (
        load === overloaded ||
        (load !== underloaded && (underloaded.rack === undefined || load.rack !== underloaded.rack))
      );
    });
  }

  #moveReplica({ overloaded, place }: ReplicaToMove, underloaded: BrokerLoad, leaders: LeaderCounts): void {
    const target = targetOf(place.partition);
    overloaded.replicas -= 1;
    underloaded.replicas += 1;
    if (target[0] === overloaded.brokerId) {
      overloaded.leaders -= 1;
      underloaded.leaders += 1;
      addTo(leaders, overloaded.brokerId, -1);
      addTo(leaders, underloaded.brokerId, 1);
    }
    const changed = target.map((brokerId) => (brokerId === overloaded.brokerId ? underloaded.brokerId : brokerId));
    this.#start(place, changed, 'balance');
  }

  /**
   * Replaces the brokers `replaced` in the replica list of the partition. Each new broker gets the position of the
   * broker that it replaces.
   */
  #replace(place: PartitionPlace, replaced: readonly BrokerLoad[], reason: MoveReason): void {
    this.#onUrgentMove();
    const target = [...targetOf(place.partition)];
    for (const { brokerId } of replaced) {
      const staying = target.filter((other) => other !== brokerId).map((other) => this.#loadOf(other));
      const free = this.#candidatesFor(place, staying).filter((load) => load.brokerId !== brokerId);
      if (free.length === 0) continue;
      const next = addReplicas(free, staying, staying.length + 1).at(-1);
      if (next !== undefined) target[target.indexOf(brokerId)] = next.brokerId;
    }
    this.#start(place, target, reason);
  }

  #candidatesFor(place: PartitionPlace, current: readonly Candidate[]): readonly BrokerLoad[] {
    if (this.#leaderIsBusy(place.partition)) return [];
    const bytes = this.#bytesOf(place);
    return this.#receivers.filter((load) => !current.includes(load) && this.#hasRoom(load, bytes));
  }

  #hasRoom({ transfers, transferBytes, freeBytes }: BrokerLoad, bytes: number): boolean {
    if (freeBytes - transferBytes - bytes < freeBytesMin) return false;
    return transfers === 0 || (transfers < movesPerBrokerMax && transferBytes + bytes <= bytesPerBrokerMax);
  }

  #leaderIsBusy({ leader }: PartitionImage): boolean {
    return leader === undefined || this.#loadOf(leader).transfers >= movesPerBrokerMax;
  }

  #start(place: PartitionPlace, target: Assignment, reason: MoveReason): void {
    const { topic, number, partition } = place;
    this.#started.add(partition);
    if (this.#moves.length >= metadataLimits.partitionChangesMax) return;
    const change = reassign(this.#image, { topicId: topic.topicId, number, partition }, target);
    if (!change.ok || change.value === undefined) return;
    this.#moves.push({ reason, change: recordOf(this.#image, topic, number, change.value) });
    for (const brokerId of target)
      if (!partition.replicas.some((replica) => replica.brokerId === brokerId)) this.#addTransfer(place, brokerId);
  }

  #addTransfer(place: PartitionPlace, to: BrokerId): void {
    this.isComplete = false;
    const { leader } = place.partition;
    const bytes = this.#bytesOf(place);
    for (const brokerId of leader === undefined ? [to] : [leader, to]) {
      const load = this.#loadOf(brokerId);
      load.transfers += 1;
      load.transferBytes += bytes;
    }
  }

  #bytesOf({ topic: { topicId }, number, partition: { leader } }: PartitionPlace): number {
    return findLogBytes(this.#reports, { topicId, partition: number }, leader);
  }

  #loadsOf({ partition }: PartitionPlace): readonly BrokerLoad[] {
    return targetOf(partition).map((brokerId) => this.#loadOf(brokerId));
  }

  #loadOf(brokerId: BrokerId): BrokerLoad {
    const load = this.#loads.get(brokerId);
    assert(load !== undefined, 'M11: a replica must be placed on a registered broker', { brokerId });
    return load;
  }
}
