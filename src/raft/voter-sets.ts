/**
 * The voter sets of the log and the snapshot, and the rules for changing them.
 *
 * A new voter set takes effect when its entry is appended. If this entry is truncated, the previous set is restored
 * (R11). Voters change one at a time, so every majority of the old set shares a voter with every majority of the new
 * set (Raft thesis, section 4.1).
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import type { LogIndex } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { ProposalProblem, VoterChange } from './events.ts';
import type { Entry, SnapshotMetadata, Voter, VoterSet } from './entry.ts';

export class VoterSets {
  /**
   * The voter sets, from the oldest to the current one. The first set comes from the snapshot, so the list is never
   * empty.
   */
  #sets: VoterSet[];

  constructor(snapshot: SnapshotMetadata, later: readonly VoterSet[]) {
    this.#sets = [{ index: snapshot.lastIndex, voters: snapshot.voters }];
    for (const set of later) this.#push(set);
  }

  get current(): VoterSet {
    const last = this.#sets.at(-1);
    assert(last !== undefined, 'there must always be a current voter set');
    return last;
  }

  get voters(): readonly Voter[] {
    return this.current.voters;
  }

  /**
   * Returns true if the current voter set contains the voter with this directory id. A node with another directory id
   * is a different voter (R13).
   */
  includes(voterId: VoterId, directoryId: DirectoryId): boolean {
    return this.voters.some((voter) => isSameVoter(voter, { voterId, directoryId }));
  }

  since(commitIndex: LogIndex): readonly VoterSet[] {
    const committed = this.#sets.findLastIndex((set) => set.index <= commitIndex);
    return this.#sets.slice(Math.max(committed, 0));
  }

  /** Returns the voter set that is in effect at `index`. A snapshot up to this index must contain this voter set. */
  at(index: LogIndex): readonly Voter[] {
    const set = this.#sets.findLast((candidate) => candidate.index <= index);
    assert(set !== undefined, 'the voter set of every index in the log must be known', () => ({
      index,
      sets: this.#sets,
    }));
    return set.voters;
  }

  /** Returns true if the entry changed the voter set. */
  onAppend(entry: Entry): boolean {
    if (entry.payload.type !== 'voters') return false;
    this.#push({ index: entry.index, voters: entry.payload.voters });
    return true;
  }

  /** Returns true if the truncation restored an earlier voter set. */
  onTruncate(from: LogIndex): boolean {
    const kept = this.#sets.filter((set) => set.index < from);
    assert(kept.length >= 1, 'a truncation must keep the voter set of the snapshot', () => ({ from }));
    const isChanged = kept.length < this.#sets.length;
    this.#sets = kept;
    return isChanged;
  }

  onCompact(snapshot: SnapshotMetadata): void {
    const covered = this.#sets.findLast((set) => set.index <= snapshot.lastIndex);
    assert(
      covered !== undefined && voterDifference(covered.voters, snapshot.voters) === 0,
      'a snapshot must contain the voter set that was in effect at its last index',
      () => ({ snapshot, covered }),
    );
    this.#sets = [covered, ...this.#sets.filter((set) => set.index > snapshot.lastIndex)];
  }

  reset(snapshot: SnapshotMetadata): void {
    this.#sets = [{ index: snapshot.lastIndex, voters: snapshot.voters }];
  }

  #push(set: VoterSet): void {
    assert(this.#sets.length === 0 || set.index > this.current.index, 'voter sets must have ascending indexes', () => ({
      set,
    }));
    this.#sets.push(set);
  }
}

export function decideVoters(voters: readonly Voter[], change: VoterChange): Result<readonly Voter[], ProposalProblem> {
  switch (change.type) {
    case 'add':
      // To give a voter a new directory id, the operator must first remove the voter, and then add it again.
      return voters.some((voter) => voter.voterId === change.voter.voterId)
        ? refused({ type: 'already-a-voter' })
        : ok([...voters, change.voter]);
    case 'remove': {
      const rest = voters.filter((voter) => !isSameVoter(voter, change));
      if (rest.length === voters.length) return refused({ type: 'not-a-voter' });
      return rest.length === 0 ? refused({ type: 'last-voter' }) : ok(rest);
    }
    case 'update':
      return voters.some((voter) => isSameVoter(voter, change.voter))
        ? ok(voters.map((voter) => (isSameVoter(voter, change.voter) ? change.voter : voter)))
        : refused({ type: 'not-a-voter' });
    default:
      return assertUnreachable(change);
  }
}

interface VoterIdentity {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId;
}

function isSameVoter(one: VoterIdentity, other: VoterIdentity): boolean {
  return one.voterId === other.voterId && one.directoryId === other.directoryId;
}

export function voterDifference(before: readonly Voter[], after: readonly Voter[]): number {
  const missing = (from: readonly Voter[], other: readonly Voter[]): number =>
    from.filter((voter) => !other.some((candidate) => isSameVoter(candidate, voter))).length;
  return missing(before, after) + missing(after, before);
}
