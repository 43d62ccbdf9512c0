/**
 * The state machine of a voter and its snapshots, and the policy that decides when a snapshot is written.
 */
import { assert } from '../base/assert.ts';
import { logIndex, nextIndex, type LogIndex, type Term } from '../base/positions.ts';
import { entryBytes, type Entry, type SnapshotMetadata, type Voter } from '../raft/entry.ts';
import type { RaftEvent } from '../raft/events.ts';
import type { VoterStore } from './voter-store.ts';

export interface CommittedCommand {
  readonly index: LogIndex;
  readonly term: Term;
  readonly bytes: Uint8Array;
}

/**
 * The state that results from the committed commands. This state must be identical on all voters that have applied the
 * same commands.
 */
export interface QuorumStateMachine {
  /**
   * Applies the commands in order. `upTo` is the index of the last committed entry. That entry does not always contain
   * a command. The method returns one reply for each command. The method throws a FaultError if it cannot read a
   * command, because a state machine cannot skip a committed command.
   */
  apply(commands: readonly CommittedCommand[], upTo: LogIndex): readonly Uint8Array[];
  /** Encodes the state as a snapshot. The caller owns the returned bytes. */
  snapshot(): Uint8Array;
  /** Replaces the state with the snapshot. Throws a FaultError if the snapshot is invalid. */
  restore(ownedSnapshot: Uint8Array): void;
}

export interface SnapshotLimits {
  /**
   * The voter writes the next snapshot when its log has grown by this number of entries or by `bytesBetweenSnapshots`
   * bytes.
   */
  readonly entriesBetweenSnapshots: number;
  readonly bytesBetweenSnapshots: number;
  /**
   * Number of entries that stay in the log although the snapshot includes them. A voter that is only slightly behind
   * can catch up from these entries, without the snapshot.
   */
  readonly retainedEntries: number;
}

export const snapshotLimitsDefault: SnapshotLimits = {
  entriesBetweenSnapshots: 100_000,
  bytesBetweenSnapshots: 64 * 1024 * 1024,
  retainedEntries: 20_000,
};

export class SnapshotPolicy {
  readonly #limits: SnapshotLimits;
  #snapshotIndex: LogIndex;
  #bytes = 0;

  constructor(limits: SnapshotLimits, snapshotIndex: LogIndex) {
    assert(
      limits.entriesBetweenSnapshots >= 1 && limits.bytesBetweenSnapshots >= 1,
      'snapshot intervals must be positive',
    );
    assert(limits.retainedEntries >= 0, 'the number of retained entries must not be negative', { ...limits });
    this.#limits = limits;
    this.#snapshotIndex = snapshotIndex;
  }

  onApplied(bytes: number): void {
    this.#bytes += bytes;
  }

  isDue(appliedIndex: LogIndex): boolean {
    const { entriesBetweenSnapshots, bytesBetweenSnapshots } = this.#limits;
    if (appliedIndex <= this.#snapshotIndex) return false;
    return appliedIndex - this.#snapshotIndex >= entriesBetweenSnapshots || this.#bytes >= bytesBetweenSnapshots;
  }

  /**
   * The caller must call this method when it starts to write a snapshot, and when it has received one from the leader.
   */
  onSnapshot(index: LogIndex): void {
    assert(index >= this.#snapshotIndex, 'a new snapshot must not be older than the previous snapshot', {
      index,
      before: this.#snapshotIndex,
    });
    this.#snapshotIndex = index;
    this.#bytes = 0;
  }

  /** Returns the index of the last entry that the log may delete. `index` is the last index of a durable snapshot. */
  compactUpTo(index: LogIndex): LogIndex {
    return logIndex(Math.max(0, index - this.#limits.retainedEntries));
  }
}

interface SnapshotManagerOptions {
  readonly store: VoterStore;
  readonly machine: QuorumStateMachine;
  readonly limits: SnapshotLimits;
  readonly snapshot: SnapshotMetadata;
}

type CompactedEvent = Extract<RaftEvent, { type: 'compacted' }>;

/**
 * Applies committed entries to the state machine, and writes and restores snapshots. The manager writes only one
 * snapshot at a time.
 */
export class SnapshotManager {
  readonly #options: SnapshotManagerOptions;
  readonly #policy: SnapshotPolicy;
  #onAdvance: () => void = () => {};
  #appliedIndex: LogIndex;
  #voters: readonly Voter[];
  #replies = new Map<LogIndex, Uint8Array>();
  #isWriting = false;

  constructor(options: SnapshotManagerOptions) {
    this.#options = options;
    this.#policy = new SnapshotPolicy(options.limits, options.snapshot.lastIndex);
    this.#appliedIndex = options.snapshot.lastIndex;
    this.#voters = options.snapshot.voters;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  apply(entries: readonly Entry[]): void {
    const commands: CommittedCommand[] = [];
    for (const { index, term, payload } of entries) {
      assert(index === nextIndex(this.#appliedIndex), 'entries must be applied once and in order', () => ({ index }));
      this.#appliedIndex = index;
      if (payload.type === 'command') commands.push({ index, term, bytes: payload.bytes });
      else if (payload.type === 'voters') this.#voters = payload.voters;
    }
    const replies = this.#options.machine.apply(commands, this.#appliedIndex);
    assert(replies.length === commands.length, 'the state machine must return a reply for every command', {
      commands: commands.length,
      replies: replies.length,
    });
    this.#replies = new Map(commands.map(({ index }, at) => [index, replies[at] ?? nothing]));
    this.#policy.onApplied(entries.reduce((bytes, entry) => bytes + entryBytes(entry), 0));
    this.#onAdvance();
  }

  /**
   * Returns the reply to the command at this index. The manager keeps only the replies from the latest call of `apply`,
   * and returns an empty reply for all other entries.
   */
  replyAt(index: LogIndex): Uint8Array {
    return this.#replies.get(index) ?? nothing;
  }

  /** Sets the only listener for changes of the applied index. */
  onAdvance(listener: () => void): void {
    this.#onAdvance = listener;
  }

  async restore(snapshot: SnapshotMetadata): Promise<void> {
    const content = await this.#options.store.readSnapshot(snapshot.lastIndex);
    // The snapshot is missing only if the store has received a newer one from the leader. The manager restores the
    // newer snapshot next.
    if (content !== undefined) this.#options.machine.restore(content);
    assert(snapshot.lastIndex >= this.#appliedIndex, 'a restored snapshot must not end before the applied index', {
      snapshot,
    });
    this.#appliedIndex = snapshot.lastIndex;
    this.#voters = snapshot.voters;
    this.#policy.onSnapshot(snapshot.lastIndex);
    this.#onAdvance();
  }

  /**
   * Writes a snapshot if one is due, and then compacts the log. The promise resolves with undefined if the store
   * received a newer snapshot during the write.
   */
  writeWhenDue(): Promise<CompactedEvent | undefined> | undefined {
    if (this.#isWriting || !this.#policy.isDue(this.#appliedIndex)) return undefined;
    this.#isWriting = true;
    this.#policy.onSnapshot(this.#appliedIndex);
    const content = this.#options.machine.snapshot();
    return this.#write({ index: this.#appliedIndex, voters: this.#voters, content }).finally(() => {
      this.#isWriting = false;
    });
  }

  async #write(state: Parameters<VoterStore['writeSnapshot']>[0]): Promise<CompactedEvent | undefined> {
    const { store } = this.#options;
    const snapshot = await store.writeSnapshot(state);
    if (snapshot === undefined) return undefined;
    const upTo = this.#policy.compactUpTo(snapshot.lastIndex);
    await store.compact(upTo);
    return { type: 'compacted', snapshot, firstIndex: nextIndex(upTo) };
  }
}

const nothing = new Uint8Array(0);
