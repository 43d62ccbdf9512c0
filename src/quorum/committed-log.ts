/**
 * The committed entries of this voter's log, for observers. Committed entries never change, so any voter can serve
 * them.
 */
import { logIndex, type LogIndex } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Entry } from '../raft/entry.ts';
import type { SnapshotManager } from './snapshots.ts';
import type { VoterStore } from './voter-store.ts';

interface CompactedAway {
  readonly type: 'compacted-away';
  readonly firstIndex: LogIndex;
}

export class CommittedLog {
  readonly #store: VoterStore;
  readonly #snapshots: SnapshotManager;
  readonly #firstIndex: () => LogIndex;
  readonly #listeners = new Set<() => void>();
  #isClosed = false;

  constructor(store: VoterStore, snapshots: SnapshotManager, firstIndex: () => LogIndex) {
    this.#store = store;
    this.#snapshots = snapshots;
    this.#firstIndex = firstIndex;
    snapshots.onAdvance(() => this.#notify());
  }

  /** True if this voter is stopping. Observers must then follow another voter. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  get firstIndex(): LogIndex {
    return this.#firstIndex();
  }

  get lastIndex(): LogIndex {
    return this.#snapshots.appliedIndex;
  }

  /**
   * Returns the committed entries that start at the index `from`, up to `bytesMax` bytes. The list is empty if the log
   * does not contain these entries yet.
   */
  async read(from: LogIndex, bytesMax: number): Promise<Result<readonly Entry[], CompactedAway>> {
    const to = this.lastIndex;
    if (from > to) return ok([]);
    const entries = from < this.firstIndex ? [] : await this.#store.entries({ from, to, bytesMax });
    if (entries.length > 0) return ok(entries);
    return refused({ type: 'compacted-away', firstIndex: logIndex(Math.max(this.firstIndex, from + 1)) });
  }

  /**
   * Returns the latest snapshot. Returns undefined if there is none, or if the snapshot was replaced during the read.
   */
  async readSnapshot(): Promise<{ readonly lastIndex: LogIndex; readonly content: Uint8Array } | undefined> {
    const { snapshot } = this.#store;
    if (snapshot === undefined) return undefined;
    const content = await this.#store.readSnapshot(snapshot.lastIndex);
    return content === undefined ? undefined : { lastIndex: snapshot.lastIndex, content };
  }

  /**
   * The log calls the listener when new entries are committed and when the log closes. The returned function removes
   * the listener.
   */
  onAppended(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#isClosed = true;
    this.#notify();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}
