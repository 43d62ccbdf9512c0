/**
 * Reads and writes the index files of segments, and caches the most recently used indexes.
 *
 * If an index file is lost, the log can rebuild it. The log therefore does not sync index files, and does not use the
 * pool of open files for them.
 */
import { assert } from '../../base/assert.ts';
import type { Offset } from '../../base/positions.ts';
import type { Disk } from '../../ports/disk.ts';
import { readWholeFile } from '../atomic-file.ts';
import type { LogFolder } from '../log/folder.ts';
import type { SegmentPoint } from './header-checksums.ts';
import { segmentFileName, type ActiveSegment } from './segment.ts';
import { SparseIndex, type IndexCover } from './sparse-index.ts';

/** Maximum size of an index file, which is enough for four million entries. */
const indexBytesMax = 64 * 1024 * 1024;
const kinds = ['index', 'timeindex'] as const;

export async function saveIndex(folder: LogFolder, active: ActiveSegment, upTo: SegmentPoint): Promise<void> {
  const { maxTimestampMs } = active.summary;
  const cover = { bytes: upTo.position, next: upTo.offset, maxTimestampMs };
  await writeIndex(folder, active.base, active.index, cover);
}

/** Writes the index files of a segment. To write temporary files, pass an extra file extension in `ending`. */
export async function writeIndex(
  folder: LogFolder,
  base: Offset,
  index: SparseIndex,
  cover: IndexCover,
  ending = '',
): Promise<void> {
  for (const kind of kinds) {
    const file = await folder.disk.openFile(folder.pathOf(base, kind) + ending, 'create-or-existing');
    try {
      await file.write(0, [index.encode(kind, cover)]);
    } finally {
      await file.close();
    }
  }
}

export async function readIndex(
  { disk, path }: { readonly disk: Disk; readonly path: string },
  base: Offset,
): Promise<{ readonly index: SparseIndex; readonly cover: IndexCover } | undefined> {
  const [index, timeindex] = await Promise.all(
    kinds.map((kind) => readWholeFile(disk, `${path}/${segmentFileName(base, kind)}`, indexBytesMax)),
  );
  return index === undefined || timeindex === undefined ? undefined : SparseIndex.decode({ index, timeindex });
}

/** A cache for indexes of sealed segments, shared by all logs of a disk. */
export class IndexCache {
  readonly #bytesMax: number;
  /** The least recently used index is the first entry of the map. */
  readonly #indexes = new Map<string, SparseIndex>();
  #bytes = 0;
  /**
   * Number of indexes that were removed from the cache. If this number changes during the read of an index file, the
   * segment may have changed. In that case, the cache does not store the index.
   */
  #changes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get sizeBytes(): number {
    return this.#bytes;
  }

  /**
   * Returns the index of a segment from the cache or from its files. If the index is missing or damaged, the method
   * returns undefined. The caller then rebuilds the index and adds it with `put`.
   */
  async find(folder: LogFolder, base: Offset, covers: number): Promise<SparseIndex | undefined> {
    const path = folder.pathOf(base, 'index');
    const kept = this.#indexes.get(path);
    if (kept !== undefined) {
      this.#indexes.delete(path);
      this.#indexes.set(path, kept);
      return kept;
    }
    const begunAt = this.#changes;
    const found = await readIndex(folder, base);
    if (found === undefined || found.cover.bytes < covers) return undefined;
    // If an index was removed from the cache during the read, the segment may have been truncated. In that case,
    // `found.index` may contain positions that no longer exist.
    if (begunAt === this.#changes) this.put(folder, base, found.index);
    return found.index;
  }

  put(folder: LogFolder, base: Offset, index: SparseIndex): void {
    this.#drop(folder, base);
    this.#indexes.set(folder.pathOf(base, 'index'), index);
    this.#bytes += index.sizeBytes;
    for (const [path, oldest] of this.#indexes) {
      if (this.#bytes <= this.#bytesMax || oldest === index) break;
      this.#indexes.delete(path);
      this.#bytes -= oldest.sizeBytes;
    }
    assert(this.#bytes >= 0, 'the size of the cache must not be negative');
  }

  remove(folder: LogFolder, base: Offset): void {
    this.#changes += 1;
    this.#drop(folder, base);
  }

  #drop(folder: LogFolder, base: Offset): void {
    const path = folder.pathOf(base, 'index');
    this.#bytes -= this.#indexes.get(path)?.sizeBytes ?? 0;
    this.#indexes.delete(path);
  }
}
