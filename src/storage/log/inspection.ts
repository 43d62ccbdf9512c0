/**
 * Verifies a whole segment while the log is in use: for the scrubber, for repairs, and when a read finds invalid data.
 */
import { assert, FaultError, InvariantError } from '../../base/assert.ts';
import { EpochHistory, type EpochStart } from '../../base/epoch-history.ts';
import { offset, type Offset } from '../../base/positions.ts';
import { HeaderChecksumTable } from '../segment/header-checksums.ts';
import { writeIndex, type IndexCache } from '../segment/index-files.ts';
import { scanSegment, SegmentBuilder } from '../segment/scan.ts';
import { ActiveSegment, type DamagedRange, type SegmentSummary } from '../segment/segment.ts';
import { SparseIndex } from '../segment/sparse-index.ts';
import type { LogFolder } from './folder.ts';
import type { LogSegments } from './segments.ts';
import type { LogWriter } from './writer.ts';

interface InspectionOptions {
  readonly folder: LogFolder;
  /** The segment to verify. The verification ignores all bytes of the file after `sizeBytes`. */
  readonly segment: SegmentSummary;
  readonly epochs: readonly EpochStart[];
  readonly indexEveryBytes: number;
}

export interface Inspection {
  readonly damaged: readonly DamagedRange[];
  readonly found: ActiveSegment;
  /**
   * The leader epochs of the intact batches in this segment, with their start offsets. The list includes the epoch of
   * the first batch.
   */
  readonly epochs: readonly EpochStart[];
}

export async function inspectSegment(options: InspectionOptions): Promise<Inspection> {
  const { folder, segment, epochs, indexEveryBytes } = options;
  const { base, next, sizeBytes } = segment;
  const history = new EpochHistory(epochs);
  const damaged: DamagedRange[] = [];
  const found: EpochStart[] = [];
  const build = new SegmentBuilder(new ActiveSegment(base, new SparseIndex(indexEveryBytes)));
  const headerChecksumBytes = await folder.readHeaderChecksums(base, 'create-or-existing');
  const end = await folder.useOrCreate(base, 'log', async (file) => {
    const fileBytes = Math.min(sizeBytes, await file.sizeBytes());
    return scanSegment({
      segment: base,
      file,
      sizeBytes: fileBytes,
      from: { position: 0, offset: base, epoch: history.epochBefore(base) },
      until: undefined,
      durable: { position: sizeBytes, offset: next },
      headerChecksums: new HeaderChecksumTable(headerChecksumBytes),
      knownEpochAt: (at: Offset) => history.epochAt(at),
      trustsFirstEpoch: false,
      onBatch: (batch) => {
        build.add(batch);
        if (found.at(-1)?.epoch !== batch.leaderEpoch)
          found.push({ epoch: batch.leaderEpoch, start: batch.baseOffset });
      },
      onDamage: (range) => {
        damaged.push(range);
        build.skip({ position: range.endPosition, offset: range.to }, []);
      },
    });
  });
  assert(
    end.position === sizeBytes && end.offset === offset(next),
    'S3: an inspection must reach the end of the segment',
    () => ({ ...end, ...segment }),
  );
  return { damaged, found: build.active, epochs: found };
}

// Verifies a segment after a read has found invalid data.

interface LogInspectorOptions {
  readonly folder: LogFolder;
  readonly segments: LogSegments;
  readonly writer: LogWriter;
  readonly indexes: IndexCache;
  readonly generation: () => number;
  readonly onDamage: (range: DamagedRange) => void;
}

export class LogInspector {
  readonly #options: LogInspectorOptions;

  constructor(options: LogInspectorOptions) {
    this.#options = options;
  }

  /**
   * Verifies the segment within a barrier. An error within a barrier would stop the whole log. To keep the log running,
   * the method catches the error, and throws it after the barrier has ended.
   */
  async inspect({ base }: SegmentSummary): Promise<void> {
    const { writer, segments } = this.#options;
    const failure = await writer.barrier(async (): Promise<FaultError | undefined> => {
      const segment = segments.all.find((other) => other.base === base);
      if (segment === undefined) return undefined;
      try {
        await this.#inspectSegment(segment);
        return undefined;
      } catch (cause) {
        if (cause instanceof InvariantError) throw cause;
        return new FaultError('a segment cannot be inspected', { base }, cause);
      }
    });
    if (failure !== undefined) throw failure;
  }

  async #inspectSegment(segment: SegmentSummary): Promise<void> {
    const { folder, segments, writer, indexes, generation, onDamage } = this.#options;
    const epochs = segments.epochs.starts;
    const { indexEveryBytes } = writer.settings;
    const { damaged, found } = await inspectSegment({ folder, segment, epochs, indexEveryBytes });
    const isSealed = segment.base !== segments.active.base;
    if (isSealed) {
      const { sizeBytes: bytes, next, maxTimestampMs } = segment;
      await writeIndex(folder, segment.base, found.index, { bytes, next, maxTimestampMs });
      indexes.put(folder, segment.base, found.index);
    }
    const fresh = damaged.filter((range) => segments.addDamage(range));
    if (fresh.length === 0) return;
    await folder.saveCheckpoint(segments.checkpoint(generation()));
    for (const range of fresh) onDamage(range);
  }
}
