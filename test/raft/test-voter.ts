/**
 * One voter in a test: a core, its disk, its state machine, and the running disk operations. The test voter is the
 * simplest driver that fulfils the contract of events.ts. The test decides when and in which order operations complete.
 * A crash drops all operations that are not complete.
 */
import { assert, assertUnreachable } from '../../src/base/assert.ts';
import type { VoterId } from '../../src/base/ids.ts';
import type { LogIndex } from '../../src/base/positions.ts';
import type { RaftClusterInvariants } from '../../src/raft/invariants.ts';
import type { InstallSnapshotEffect, PersistEffect, RaftEffect, RaftEvent } from '../../src/raft/events.ts';
import type { Entry } from '../../src/raft/entry.ts';
import type { RaftMessage } from '../../src/raft/messages.ts';
import type { RaftLimits } from '../../src/raft/options.ts';
import type { RaftView } from '../../src/raft/core.ts';
import { Raft } from '../../src/raft/raft.ts';
import type { ModelDisk } from './model-disk.ts';

type DiskWork = Extract<
  RaftEffect,
  { type: 'persist' | 'install-snapshot' | 'store-snapshot-chunk' | 'load-entries' | 'load-snapshot-chunk' }
>;

/** Results that the core reported to its callers, by type. */
export type Answer = Extract<
  RaftEffect,
  {
    type:
      | 'proposal-committed'
      | 'proposal-refused'
      | 'proposal-outcome-unknown'
      | 'read-ready'
      | 'read-refused'
      | 'transfer-ended';
  }
>;

export interface TestVoterOptions {
  readonly voterId: VoterId;
  readonly disk: ModelDisk;
  readonly limits: RaftLimits;
  readonly integerBelow: (bound: number) => number;
  readonly invariants: RaftClusterInvariants;
  readonly send: (from: TestVoter, to: VoterId, message: RaftMessage) => void;
  readonly observe: (voter: TestVoter, event: RaftEvent, effects: readonly RaftEffect[]) => void;
}

const decoder = new TextDecoder();

export class TestVoter {
  readonly voterId: VoterId;
  readonly #options: TestVoterOptions;
  disk: ModelDisk;
  nowMs = 0;
  /** Time since the last contact with a leader or the start of the voter. */
  idleMs = 0;
  /** If true, disk operations complete immediately. If false, the test must call completeWork. */
  isDiskFast = true;
  /** Commands that the state machine has applied. */
  state: string[] = [];
  stateIndex = 0;
  readonly answers: Answer[] = [];
  readonly facts: RaftEffect[] = [];
  work: DiskWork[] = [];
  #raft: Raft | undefined;
  #isStepping = false;

  constructor(options: TestVoterOptions) {
    this.#options = options;
    this.voterId = options.voterId;
    this.disk = options.disk;
    this.start();
  }

  get isUp(): boolean {
    return this.#raft !== undefined;
  }

  get view(): RaftView {
    assert(this.#raft !== undefined, 'a voter that is down has no view', { voter: this.voterId });
    return this.#raft.view;
  }

  start(): void {
    assert(this.#raft === undefined, 'a voter is started once', { voter: this.voterId });
    const initial = this.disk.open();
    this.idleMs = 0;
    const { voterId, limits, integerBelow } = this.#options;
    const { directoryId } = this.disk;
    this.#raft = new Raft({ voterId, directoryId, limits, integerBelow, initial, nowMs: this.nowMs });
    this.state = [...this.disk.snapshotState];
    this.stateIndex = initial.snapshot.lastIndex;
    this.#options.invariants.onStart(this.#raft.view);
  }

  /** A write that is running during a crash is either complete or absent. */
  crash(isWriteDone = false): void {
    const write = this.work.find((work) => work.type === 'persist' || work.type === 'install-snapshot');
    if (isWriteDone && write !== undefined) this.disk.write(write);
    this.#raft = undefined;
    this.work = [];
  }

  step(event: RaftEvent): void {
    if (this.#raft === undefined) return;
    if (event.type === 'message' && event.message.type === 'append-request') this.idleMs = 0;
    assert(!this.#isStepping, 'events come one at a time');
    this.#isStepping = true;
    const effects = this.#raft.step(event);
    this.#options.invariants.onStep(this.#raft.view, event, effects);
    this.#options.observe(this, event, effects);
    for (const effect of effects) this.#perform(effect);
    this.#isStepping = false;
    while (this.isDiskFast && this.work.length > 0) this.completeWork();
  }

  /** Completes the oldest disk operation, or the operation at the given position. */
  completeWork(at = 0): void {
    const [work] = this.work.splice(at, 1);
    if (work !== undefined) this.step(this.#finish(work));
  }

  completeAllWork(): void {
    while (this.work.length > 0) this.completeWork();
  }

  /** Takes a snapshot of the applied state, and keeps only the last `keep` entries before the snapshot. */
  compact(keep = 0): void {
    const lastIndex = this.stateIndex as LogIndex;
    const lastTerm = this.view.log.termAt(lastIndex);
    assert(lastTerm !== undefined, 'the log has the term of the last applied entry', { lastIndex });
    const voters = this.view.voterSets.at(lastIndex);
    const snapshot = { lastIndex, lastTerm, voters, committedChain: chainOf(this.state) };
    const firstIndex = this.disk.compact(snapshot, this.state, keep);
    this.step({ type: 'compacted', snapshot, firstIndex });
  }

  #perform(effect: RaftEffect): void {
    switch (effect.type) {
      case 'persist':
      case 'install-snapshot':
      case 'store-snapshot-chunk':
      case 'load-entries':
      case 'load-snapshot-chunk':
        this.work.push(effect);
        return;
      case 'send':
        if (effect.message.type === 'vote-reply' && effect.message.granted)
          assert(effect.toDirectory !== undefined, 'R13: a vote must be addressed to the directory of the candidate');
        this.#options.send(this, effect.to, effect.message);
        return;
      case 'apply':
        for (const entry of effect.entries) this.#apply(entry);
        return;
      case 'restore-snapshot':
        assert(this.disk.snapshot.metadata.lastIndex === effect.snapshot.lastIndex, 'the snapshot is installed');
        this.state = [...this.disk.snapshotState];
        this.stateIndex = effect.snapshot.lastIndex;
        assert(
          chainOf(this.state) === effect.snapshot.committedChain,
          'R14: the content of a snapshot matches its metadata',
        );
        return;
      case 'proposal-committed':
      case 'proposal-refused':
      case 'proposal-outcome-unknown':
      case 'read-ready':
      case 'read-refused':
      case 'transfer-ended':
        this.answers.push(effect);
        return;
      case 'became-follower':
      case 'became-candidate':
      case 'became-leader':
      case 'leadership-established':
      case 'peers-changed':
      case 'message-rejected':
      case 'voters-changed':
        this.facts.push(effect);
        return;
      default:
        assertUnreachable(effect);
    }
  }

  #finish(work: DiskWork): RaftEvent {
    switch (work.type) {
      case 'persist':
      case 'install-snapshot':
        this.disk.write(work satisfies PersistEffect | InstallSnapshotEffect);
        return { type: 'persisted', sequence: work.sequence };
      case 'load-entries': {
        const entries = this.disk.read(work.from, work.to, work.bytesMax);
        return { type: 'entries-loaded', purpose: work.purpose, entries };
      }
      case 'load-snapshot-chunk': {
        const chunk = this.disk.loadChunk(work.snapshotIndex, work.offset, work.bytesMax);
        return { type: 'snapshot-chunk-loaded', to: work.to, chunk };
      }
      case 'store-snapshot-chunk': {
        const { snapshot, isLast } = work.chunk;
        return { type: 'snapshot-chunk-stored', snapshot, nextOffset: this.disk.storeChunk(work.chunk), isLast };
      }
      default:
        return assertUnreachable(work);
    }
  }

  #apply(entry: Entry): void {
    assert(entry.index === this.stateIndex + 1, 'R5: the state machine gets every entry once', { entry });
    this.stateIndex = entry.index;
    if (entry.payload.type === 'command') this.state.push(decoder.decode(entry.payload.bytes));
  }
}

/** Returns a checksum of the state, like the checksum chain of the store. Equal states have equal checksums. */
function chainOf(state: readonly string[]): number {
  let chain = 0;
  for (const command of state) {
    for (let at = 0; at < command.length; at += 1) chain = (chain * 31 + command.charCodeAt(at)) >>> 0;
    chain = (chain * 31 + 7) >>> 0;
  }
  return chain;
}
