/**
 * If the folder of a log has a marker file, the log may contain acknowledged but unflushed records (P11). The topic
 * config `durability` cannot replace the marker, because the config can change while the broker is down. Until the
 * marker exists, the partition core acknowledges records only after a flush.
 */
import { InvariantError } from '../../base/assert.ts';
import type { PartitionMetadata } from '../../partition/metadata.ts';
import type { PartitionView } from '../../partition/view.ts';
import type { Disk } from '../../ports/disk.ts';
import { readWholeFile, removeIfExists, replaceFiles } from '../../storage/atomic-file.ts';
import { isOutOfSpace } from '../../storage/log/settings.ts';
import type { PartitionLog } from '../../storage/log/log.ts';

const fileName = 'unflushed';

export interface UnflushedMarkerOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly exists: boolean;
  readonly log: Pick<PartitionLog, 'flush' | 'failure'>;
  readonly view: PartitionView;
  readonly onMetadata: (metadata: PartitionMetadata) => void;
  readonly onFault: (cause: unknown) => void;
}

export async function unflushedMarkerExists(disk: Disk, folder: string): Promise<boolean> {
  return (await readWholeFile(disk, `${folder}/${fileName}`, 0)) !== undefined;
}

export class UnflushedMarker {
  readonly #options: UnflushedMarkerOptions;
  #exists: boolean;
  #change: Promise<void> | undefined;
  #metadata: PartitionMetadata | undefined;
  #isOver = false;

  constructor(options: UnflushedMarkerOptions) {
    this.#options = options;
    this.#exists = options.exists;
  }

  onMetadata(metadata: PartitionMetadata): void {
    this.#metadata = metadata;
    const countsWritten = this.#exists && this.#change === undefined;
    this.#options.onMetadata(countsWritten ? metadata : { ...metadata, durability: 'flushed' });
    this.update();
  }

  /**
   * Creates the marker file if the topic uses `durability=replicated`, and otherwise removes it. However, the file is
   * kept as long as this replica may have lost records. Without the file, the broker would treat the log as complete at
   * a later start.
   */
  update(): void {
    const { view, log, disk, folder, onFault } = this.#options;
    if (this.#metadata === undefined || this.#change !== undefined || this.#isOver) return;
    const isNeeded = this.#metadata.durability === 'replicated';
    if (isNeeded === this.#exists) return;
    if (!isNeeded && (view.mayHaveLostRecords || view.metadata?.durability !== 'flushed')) return;
    const change = isNeeded
      ? replaceFiles(disk, folder, [{ name: fileName, ownedBytes: new Uint8Array(0) }])
      : this.#remove();
    this.#change = change.then(
      () => {
        this.#change = undefined;
        this.#exists = isNeeded;
        if (this.#metadata !== undefined && !this.#isOver) this.onMetadata(this.#metadata);
      },
      (cause: unknown) => {
        this.#change = undefined;
        // If the log has failed, it reports the failure itself. If the disk is full, the next call of `update` tries
        // again to create the marker.
        const isReported = this.#isOver || log.failure !== undefined || isOutOfSpace(cause);
        if (!isReported || cause instanceof InvariantError) onFault(cause);
      },
    );
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#change;
  }

  /**
   * The method flushes the log before it removes the marker, because some records were acknowledged without a flush.
   */
  async #remove(): Promise<void> {
    const { disk, folder, log } = this.#options;
    await log.flush();
    await removeIfExists(disk, `${folder}/${fileName}`);
    await disk.syncFolder(folder);
  }
}
