/**
 * The Raft store of a voter: converts between the values of the Raft core and the bytes of `storage/raft`.
 */
import { assert, FaultError } from '../base/assert.ts';
import { indexZero, nextIndex, termZero, type LogIndex } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Entry, SnapshotMetadata, Voter, VoterSet } from '../raft/entry.ts';
import type { InstallSnapshotEffect, PersistEffect, SnapshotChunk } from '../raft/events.ts';
import type { RaftInitialState } from '../raft/options.ts';
import type { RaftStoreOptions } from '../storage/raft/open.ts';
import type { RaftDamage, RaftEntryRecord } from '../storage/raft/records.ts';
import { RaftStore } from '../storage/raft/store.ts';
import type { QuorumCodecs } from './codecs.ts';

interface VoterStoreOptions extends RaftStoreOptions {
  readonly codecs: Pick<QuorumCodecs, 'payload' | 'snapshot'>;
}

const restoreChunkBytes = 1024 * 1024;

export class VoterStore {
  readonly #store: RaftStore;
  readonly #codecs: VoterStoreOptions['codecs'];
  readonly #voterSets: readonly VoterSet[];

  private constructor(store: RaftStore, codecs: VoterStoreOptions['codecs'], voterSets: readonly VoterSet[]) {
    this.#store = store;
    this.#codecs = codecs;
    this.#voterSets = voterSets;
  }

  /** Opens the store. If the store is damaged, the method returns a problem. If the disk fails, the promise rejects. */
  static async open(options: VoterStoreOptions): Promise<Result<VoterStore, RaftDamage>> {
    const voterSets: VoterSet[] = [];
    const store = await RaftStore.open({
      ...options,
      onEntry: (record) => {
        const { index, payload } = entryOf(options.codecs, record);
        if (payload.type === 'voters') voterSets.push({ index, voters: payload.voters });
      },
    });
    return store.ok ? ok(new VoterStore(store.value, options.codecs, voterSets)) : refused(store.problem);
  }

  /**
   * Returns the state with which the Raft core starts. The caller must call this method exactly once. If the store has
   * no snapshot, the state uses `founders`, the first voter set of the cluster.
   */
  takeInitialState(founders: readonly Voter[]): RaftInitialState {
    const { hardState, logStart, logLast, termRuns, recentEntries } = this.#store.takeContent();
    const snapshot = this.snapshot ?? {
      lastIndex: indexZero,
      lastTerm: termZero,
      voters: founders,
      committedChain: 0,
    };
    return {
      hardState,
      snapshot,
      firstIndex: nextIndex(logStart.index),
      lastIndex: logLast.index,
      termStarts: termRuns,
      voterSets: this.#voterSets.filter((set) => set.index > snapshot.lastIndex),
      recentEntries: recentEntries.map((record) => entryOf(this.#codecs, record)),
    };
  }

  get snapshot(): SnapshotMetadata | undefined {
    const { snapshot } = this.#store;
    return snapshot === undefined ? undefined : this.#metadataOf(snapshot.context);
  }

  chainAt(index: LogIndex): number | undefined {
    return this.#store.placeAt(index)?.chain;
  }

  persist({ hardState, truncateFrom, entries }: PersistEffect): Promise<void> {
    return this.#store.persist({
      hardState,
      truncateFrom,
      entries: entries.map(({ index, term, payload }) => ({
        index,
        term,
        payload: this.#codecs.payload.encode(payload),
      })),
    });
  }

  install({ snapshot, hardState }: InstallSnapshotEffect): Promise<void> {
    return this.#store.installSnapshot(snapshot.lastIndex, hardState);
  }

  async entries(range: { from: LogIndex; to: LogIndex; bytesMax: number }): Promise<readonly Entry[]> {
    const records = await this.#store.entries(range);
    return records.map((record) => entryOf(this.#codecs, record));
  }

  /**
   * Stores a chunk of a snapshot from the leader. Returns the number of bytes of this snapshot that the store has
   * received so far.
   */
  async storeChunk({ snapshot, offset, bytes, isLast }: SnapshotChunk): Promise<number> {
    const { nextOffset } = await this.#store.receiveSnapshotChunk({
      place: { index: snapshot.lastIndex, term: snapshot.lastTerm, chain: snapshot.committedChain },
      context: this.#codecs.snapshot.encode(snapshot),
      offset,
      bytes,
      isLast,
    });
    return nextOffset;
  }

  async loadChunk(range: {
    snapshotIndex: LogIndex | undefined;
    offset: number;
    bytesMax: number;
  }): Promise<SnapshotChunk | undefined> {
    const chunk = await this.#store.readSnapshotChunk(range);
    if (chunk === undefined) return undefined;
    const { offset, bytes, isLast } = chunk;
    return { snapshot: this.#metadataOf(chunk.context), offset, bytes, isLast };
  }

  async readSnapshot(index: LogIndex): Promise<Uint8Array | undefined> {
    const parts: Uint8Array[] = [];
    for (let offset = 0, isLast = false; !isLast;) {
      const chunk = await this.loadChunk({ snapshotIndex: index, offset, bytesMax: restoreChunkBytes });
      if (chunk === undefined) return undefined;
      assert(chunk.isLast || chunk.bytes.length > 0, 'every chunk of a snapshot must have content', { index, offset });
      parts.push(chunk.bytes);
      offset += chunk.bytes.length;
      ({ isLast } = chunk);
    }
    return Buffer.concat(parts);
  }

  /** Writes a snapshot. Returns undefined if the store received a newer one from the leader during the write. */
  async writeSnapshot(state: {
    index: LogIndex;
    voters: readonly Voter[];
    content: Uint8Array;
  }): Promise<SnapshotMetadata | undefined> {
    const place = this.#store.placeAt(state.index);
    if (place === undefined) return undefined;
    const snapshot: SnapshotMetadata = {
      lastIndex: place.index,
      lastTerm: place.term,
      voters: state.voters,
      committedChain: place.chain,
    };
    const writer = await this.#store.beginSnapshot(state.index, this.#codecs.snapshot.encode(snapshot));
    await writer.append(state.content);
    return (await this.#store.finishSnapshot(writer)) ? snapshot : undefined;
  }

  compact(upTo: LogIndex): Promise<void> {
    return this.#store.compact(upTo);
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  #metadataOf(context: Uint8Array): SnapshotMetadata {
    const metadata = this.#codecs.snapshot.decode(context);
    if (metadata.ok) return metadata.value;
    throw new FaultError('the metadata of a snapshot is not readable', { why: metadata.problem.why });
  }
}

function entryOf(codecs: VoterStoreOptions['codecs'], { index, term, payload }: RaftEntryRecord): Entry {
  const decoded = codecs.payload.decode(payload);
  if (decoded.ok) return { index, term, payload: decoded.value };
  throw new FaultError('this release cannot read an entry of the Raft log', { index, why: decoded.problem.why });
}
