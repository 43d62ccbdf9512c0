/**
 * The history of a consumer group: all records, the members that processed them, and the committed offsets. The history
 * checks the guarantees of a consumer group at every event.
 */
import type { TopicId } from '../../../src/base/ids.ts';
import type { GroupRecord } from '../../../src/group/records.ts';
import type { Finding } from '../../../src/simulation/scenario.ts';

/** The time during which one member has a partition. */
export interface PartitionOwnership {
  readonly partition: number;
  readonly member: string;
  /** Later assignments have higher numbers. */
  readonly number: number;
  readonly begunMs: number;
  /** Committed offset at the start of the ownership. The member must not get records below the committed offset. */
  readonly acknowledged: number;
  isOver: boolean;
}

interface PartitionFacts {
  readonly handled: Set<number>;
  /** The member has processed all records below this offset. */
  handledTo: number;
  /** The highest commit that the coordinator has acknowledged. */
  acknowledged: number;
  /** Committed offset in the log of the coordinator. */
  committed: number;
  latest: PartitionOwnership | undefined;
}

/** Events within this time count as simultaneous. */
const instantMs = 50;

export class GroupHistory {
  readonly #nowMs: () => number;
  readonly #count: (what: string) => void;
  readonly #partitions: readonly PartitionFacts[];
  readonly #missing = new Set<string>();
  #tenures = 0;
  problem: Finding | undefined;

  constructor({ partitionCount, nowMs, count }: GroupHistoryOptions) {
    this.#nowMs = nowMs;
    this.#count = count;
    this.#partitions = Array.from({ length: partitionCount }, () => {
      return { handled: new Set<number>(), handledTo: 0, acknowledged: 0, committed: 0, latest: undefined };
    });
  }

  /** True when every acknowledged record was processed. */
  get isDone(): boolean {
    return this.#missing.size === 0;
  }

  get missing(): readonly string[] {
    return [...this.#missing];
  }

  onWritten(partition: number, offset: number): void {
    if (!this.#of(partition).handled.has(offset)) this.#missing.add(`${partition}@${offset}`);
  }

  onAssigned(member: string, partition: number): PartitionOwnership {
    this.#tenures += 1;
    const facts = this.#of(partition);
    const { acknowledged } = facts;
    const begunMs = this.#nowMs();
    facts.latest = { partition, member, number: this.#tenures, begunMs, acknowledged, isOver: false };
    this.#count('assigned');
    return facts.latest;
  }

  /**
   * `awakeSinceMs` is the end of the last pause of the member. A paused member cannot know that it has lost the
   * partition.
   */
  onDelivered(ownership: PartitionOwnership, offset: number, awakeSinceMs: number): void {
    const { latest } = this.#of(ownership.partition);
    if (offset < ownership.acknowledged)
      this.#break('G1: a new owner starts at the committed offset', { ownership, offset });
    if (latest === undefined || latest.number === ownership.number) return;
    const sinceMs = Math.max(latest.begunMs, awakeSinceMs);
    if (this.#nowMs() - sinceMs > instantMs)
      this.#break('G2: a partition has one active member', { ownership, latest, offset, awakeSinceMs });
    else this.#count('returned to a paused member');
  }

  onHandled(partition: number, offset: number): void {
    const facts = this.#of(partition);
    this.#count(facts.handled.has(offset) ? 'handled again' : 'handled');
    facts.handled.add(offset);
    while (facts.handled.has(facts.handledTo)) facts.handledTo += 1;
    this.#missing.delete(`${partition}@${offset}`);
  }

  /**
   * `askedNumber` is the number of the latest assignment when the member sent the commit. If `askedNumber` is later
   * than the assignment of the member, the commit must fail.
   */
  onAcknowledged(ownership: PartitionOwnership, offset: number, askedNumber: number): void {
    const facts = this.#of(ownership.partition);
    if (askedNumber !== ownership.number)
      this.#break('G3: a former owner cannot commit', { ownership, offset, askedNumber, latest: facts.latest });
    facts.acknowledged = Math.max(facts.acknowledged, offset);
    this.#count('committed');
  }

  latestNumber(partition: number): number | undefined {
    return this.#of(partition).latest?.number;
  }

  /** Handles a record in the log of the coordinator. */
  onRecord(record: GroupRecord, topicId: TopicId | undefined): void {
    if (record.type !== 'offset' || record.topicId !== topicId) return;
    const facts = this.#of(record.partition);
    const { partition, value } = record;
    if (value === undefined) return this.#break('G1: a committed offset stays', { partition, before: facts.committed });
    const { offset } = value;
    if (offset > facts.handledTo)
      this.#break('at least once: only processed records are committed', {
        partition,
        offset,
        handledTo: facts.handledTo,
      });
    // The members in this scenario never seek.
    if (offset < facts.committed)
      this.#break('G1: a committed offset does not go back by itself', { partition, offset, before: facts.committed });
    facts.committed = offset;
    return undefined;
  }

  /** The acknowledged commit of each partition. */
  get acknowledged(): readonly number[] {
    return this.#partitions.map(({ acknowledged }) => acknowledged);
  }

  /** Called after the reader has read all commits that the coordinator acknowledged before. */
  checkCommitted(before: readonly number[]): void {
    this.#partitions.forEach(({ committed }, partition) => {
      const acknowledged = before[partition] ?? 0;
      if (committed < acknowledged)
        this.#break('G1: an acknowledged commit is in the log', { partition, acknowledged, committed });
    });
  }

  #break(what: string, facts: Finding['facts']): void {
    this.problem ??= { what, facts };
  }

  #of(partition: number): PartitionFacts {
    const facts = this.#partitions[partition];
    if (facts === undefined) throw new RangeError(`there is no partition ${partition}`);
    return facts;
  }
}

export interface GroupHistoryOptions {
  readonly partitionCount: number;
  readonly nowMs: () => number;
  readonly count: (what: string) => void;
}
