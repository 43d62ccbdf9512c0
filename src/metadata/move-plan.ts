/**
 * Predicts the effect of metadata commands: which replicas move to other brokers, in which order, and how long each
 * move takes. For this prediction, a simulated cluster executes the commands. In the simulation, each leader sends logs
 * to new replicas at a fixed total rate.
 */
import { assert } from '../base/assert.ts';
import { topicIdPartitionText, type BrokerId, type TopicId } from '../base/ids.ts';
import { nextIndex } from '../base/positions.ts';
import { ok, type Result } from '../base/result.ts';
import type { DecideContext, MetadataCommand, MetadataRefusal } from './commands.ts';
import type { MoveReason } from './controller-events.ts';
import { decideRequest } from './decide-command.ts';
import type { MetadataDelta, MetadataImage, PartitionImage } from './image.ts';
import { inSyncNeeded, originalReplicas } from './leader-election.ts';
import { findLogBytes, findUnmovablePartitions, MoveScheduler, type StorageReports } from './move-scheduler.ts';
import type { MetadataRecord } from './records.ts';
import { MetadataReplay } from './replay.ts';

export interface PlanRequest {
  readonly image: MetadataImage;
  readonly storage: StorageReports;
  /**
   * For each partition in a reassignment, the number of bytes that the new replicas have already copied. The keys come
   * from `topicIdPartitionText`.
   */
  readonly copiedBytes?: ReadonlyMap<string, number>;
  readonly commands: readonly MetadataCommand[];
  /** Rate at which each leader sends logs to new replicas. */
  readonly bytesPerSecond: number;
  readonly context: DecideContext;
}

export interface PlannedMove {
  readonly topic: string;
  readonly partition: number;
  /**
   * Reason why the scheduler starts the move. It is undefined if a command starts the move, or if the move is already
   * in progress.
   */
  readonly reason: MoveReason | undefined;
  readonly from: readonly BrokerId[];
  readonly to: readonly BrokerId[];
  readonly bytes: number;
  readonly startMs: number;
  /** Time at which the move ends; undefined if the move cannot end, for example because a broker has stopped. */
  readonly endMs: number | undefined;
}

export interface MovePlan {
  readonly moves: readonly PlannedMove[];
  /**
   * A partition is fragile if it would reject writes with `acks=all` after the failure of one more in-sync replica. The
   * list has an entry for each change in the number of fragile partitions.
   */
  readonly fragile: readonly { readonly atMs: number; readonly partitions: number }[];
  /** The replicas that remain on draining brokers, because no other broker can receive them. */
  readonly unmovable: readonly { readonly brokerId: BrokerId; readonly partitions: readonly string[] }[];
}

interface Transfer {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly reason: MoveReason | undefined;
  readonly from: readonly BrokerId[];
  readonly leader: BrokerId | undefined;
  readonly bytes: number;
  readonly startMs: number;
  remainingBytes: number;
  /** True if the move cannot end, for example because a broker has stopped. */
  isWaiting: boolean;
}

const stepMs = 500;

export function planMoves(request: PlanRequest): Result<MovePlan, MetadataRefusal> {
  const plan = new VirtualCluster(request);
  for (const [at, command] of request.commands.entries()) {
    const decided = decideRequest(plan.image, { requestId: `plan ${at}`, command }, request.context);
    if (!decided.ok) return decided;
    plan.apply(decided.value.records);
  }
  return ok({ moves: plan.run(), fragile: plan.fragile, unmovable: plan.findUnmovable() });
}

class VirtualCluster {
  image: MetadataImage;
  readonly fragile: { readonly atMs: number; readonly partitions: number }[] = [];
  readonly #moves: PlannedMove[] = [];
  readonly #request: PlanRequest;
  readonly #scheduler = new MoveScheduler();
  readonly #transfers = new Map<string, Transfer>();
  #fragileCount = 0;
  #nowMs = 0;

  constructor(request: PlanRequest) {
    this.#request = request;
    this.image = request.image;
    for (const { topicId, partitions } of this.image.topics.values())
      for (const [partition, state] of partitions.entries())
        if (state.reassignment !== undefined) this.#onChange(topicId, partition, originalReplicas(state));
  }

  apply(records: readonly MetadataRecord[], reasons: ReadonlyMap<string, MoveReason> = new Map()): void {
    if (records.length === 0) return;
    const before = this.image;
    const replay = new MetadataReplay(before);
    const number = before.batchCount + 1;
    assert(replay.addBatch(nextIndex(before.revision), { number, requests: [], records }), 'batches must be in order');
    const delta = replay.finish();
    this.image = delta.after;
    for (const [topicId, numbers] of delta.partitions)
      for (const partition of numbers) {
        const replicas = findPartition(before, topicId, partition)?.replicas;
        // A new partition has no records to copy.
        if (replicas !== undefined)
          this.#onChange(topicId, partition, replicas, reasons.get(topicIdPartitionText({ topicId, partition })));
      }
    this.#countFragile(delta);
  }

  run(): readonly PlannedMove[] {
    for (;;) {
      const due = this.#scheduler.findDue(this.image, this.#nowMs, this.#request.storage);
      const reasons = due.map(({ reason, change }) => [topicIdPartitionText(change), reason] as const);
      this.apply(
        due.map(({ change }) => change),
        new Map(reasons),
      );
      // If the scheduler starts no move in this step, the next move must wait for a running transfer. The simulation
      // therefore skips ahead until the next transfer ends.
      const steps = due.length > 0 ? 1 : this.#stepsUntilNextEnd();
      if (steps === undefined) break;
      this.#nowMs += steps * stepMs;
      this.#copy(steps);
    }
    for (const transfer of this.#transfers.values()) this.#report(transfer, undefined);
    return this.#moves;
  }

  findUnmovable(): MovePlan['unmovable'] {
    return [...this.image.brokers.values()]
      .filter(({ isDraining }) => isDraining)
      .map(({ brokerId }) => ({ brokerId, partitions: findUnmovablePartitions(this.image, brokerId) }))
      .filter(({ partitions }) => partitions.length > 0);
  }

  #onChange(topicId: TopicId, partition: number, before: PartitionImage['replicas'], reason?: MoveReason): void {
    const key = topicIdPartitionText({ topicId, partition });
    const { reassignment, leader, inSync, replicas } = this.#partition(topicId, partition);
    const known = this.#transfers.get(key);
    const from = before.map(({ brokerId }) => brokerId);
    const startMs = this.#nowMs;
    if (reassignment === undefined) {
      this.#transfers.delete(key);
      const isMoved = from.join() !== replicas.map(({ brokerId }) => brokerId).join();
      if (known !== undefined) this.#report(known, this.#nowMs);
      else if (isMoved) this.#report({ topicId, partition, reason, from, bytes: 0, startMs }, startMs);
    } else if (known === undefined) {
      const copies = reassignment.adding.filter((brokerId) => !inSync.includes(brokerId)).length;
      const bytes = copies * findLogBytes(this.#request.storage, { topicId, partition }, leader);
      const remainingBytes = bytes - (this.#request.copiedBytes?.get(key) ?? 0);
      const isWaiting = leader === undefined;
      const transfer = { topicId, partition, reason, from, leader, bytes, startMs, remainingBytes, isWaiting };
      this.#transfers.set(key, transfer);
    }
  }

  #report(
    { topicId, partition, reason, from, bytes, startMs }: Omit<Transfer, 'leader' | 'remainingBytes' | 'isWaiting'>,
    endMs: number | undefined,
  ): void {
    const topic = this.image.topics.get(topicId)?.name ?? '';
    const { replicas, reassignment } = this.#partition(topicId, partition);
    const to = reassignment?.target ?? replicas.map(({ brokerId }) => brokerId);
    this.#moves.push({ topic, partition, reason, from, to, bytes, startMs, endMs });
  }

  /**
   * Returns the number of simulation steps until the next replica has been copied completely, or undefined if no
   * transfer can finish.
   */
  #stepsUntilNextEnd(): number | undefined {
    const steps = this.#rates().map(([{ remainingBytes }, stepBytes]) => Math.ceil(remainingBytes / stepBytes));
    return steps.length === 0 ? undefined : Math.max(1, Math.min(...steps));
  }

  #copy(steps: number): void {
    const done: Transfer[] = [];
    for (const [transfer, stepBytes] of this.#rates()) {
      transfer.remainingBytes -= steps * stepBytes;
      if (transfer.remainingBytes <= 0) done.push(transfer);
    }
    for (const transfer of done) {
      this.#joinInSync(transfer);
      transfer.isWaiting = true;
    }
  }

  /** Returns each running replica transfer, and the number of bytes that it copies in one step of the simulation. */
  #rates(): readonly (readonly [transfer: Transfer, stepBytes: number])[] {
    const active = [...this.#transfers.values()].filter(({ isWaiting }) => !isWaiting);
    const counts = new Map<BrokerId | undefined, number>();
    for (const { leader } of active) counts.set(leader, (counts.get(leader) ?? 0) + 1);
    const leaderBytes = (this.#request.bytesPerSecond * stepMs) / 1000;
    return active.map((transfer) => [transfer, leaderBytes / (counts.get(transfer.leader) ?? 1)]);
  }

  #joinInSync({ topicId, partition }: Transfer): void {
    const { leader, leaderEpoch, partitionEpoch, replicas } = this.#partition(topicId, partition);
    const owner = leader === undefined ? undefined : this.image.brokers.get(leader);
    if (owner === undefined) return;
    const members = replicas.flatMap(({ brokerId, placedAt }) => {
      const broker = this.image.brokers.get(brokerId);
      const isRunning = broker !== undefined && (broker.state === 'active' || brokerId === leader);
      return isRunning ? { brokerId, brokerEpoch: broker.brokerEpoch, placedAt } : [];
    });
    const change = { topicId, partition, leaderEpoch, partitionEpoch, members, recovery: 'recovered' } as const;
    const { brokerId, brokerEpoch } = owner;
    const command = { type: 'change-in-sync', brokerId, brokerEpoch, changes: [change] } as const;
    const decided = decideRequest(this.image, { requestId: 'in sync', command }, this.#request.context);
    if (decided.ok) this.apply(decided.value.records);
  }

  #partition(topicId: TopicId, partition: number): PartitionImage {
    const found = findPartition(this.image, topicId, partition);
    assert(found !== undefined, 'a planned move must belong to an existing partition', { topicId, partition });
    return found;
  }

  #countFragile({ before, after, configs, partitions }: MetadataDelta): void {
    if (this.fragile.length === 0 || configs.size > 0) this.#fragileCount = countAllFragile(after);
    else
      for (const [topicId, numbers] of partitions)
        for (const partition of numbers)
          this.#fragileCount +=
            Number(isFragile(after, topicId, findPartition(after, topicId, partition))) -
            Number(isFragile(before, topicId, findPartition(before, topicId, partition)));
    if (this.fragile.at(-1)?.partitions !== this.#fragileCount)
      this.fragile.push({ atMs: this.#nowMs, partitions: this.#fragileCount });
  }
}

function findPartition({ topics }: MetadataImage, topicId: TopicId, partition: number): PartitionImage | undefined {
  return topics.get(topicId)?.partitions[partition];
}

/** Returns true if the partition would reject writes with `acks=all` after the failure of one in-sync replica. */
function isFragile(image: MetadataImage, topicId: TopicId, partition: PartitionImage | undefined): boolean {
  return partition !== undefined && partition.inSync.length <= inSyncNeeded(image, topicId, partition);
}

function countAllFragile(image: MetadataImage): number {
  let count = 0;
  for (const { topicId, partitions } of image.topics.values())
    for (const partition of partitions) if (isFragile(image, topicId, partition)) count += 1;
  return count;
}
