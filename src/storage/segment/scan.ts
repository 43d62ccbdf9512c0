/**
 * Scans a segment and classifies its bytes as intact batches, as damage, or as an incomplete write at the end.
 *
 * The scan skips damaged data, and does not remove it from the file (S2, S3). The header checksums show where the next
 * batch after the damage begins. The scan cannot search the damaged bytes for the next batch, because a record can
 * contain bytes that look like a batch.
 */
import { assert } from '../../base/assert.ts';
import { offset, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import { ReadBuffer } from '../../base/read-buffer.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { batchHeaderBytes, type BatchHeader } from '../../record/header.ts';
import { checkStoredBatch, newestTimestampMs, type BatchFlaw, type LogPoint } from './batch.ts';
import type { PooledFile } from './file-handles.ts';
import {
  encodeHeaderChecksumEntry,
  headerChecksumBytes,
  prefixChecksum,
  type HeaderChecksum,
  type HeaderChecksumTable,
  type SegmentPoint,
} from './header-checksums.ts';
import type { ActiveSegment, DamagedRange, PlacedBatch } from './segment.ts';

const windowBytes = 1024 * 1024;

export class FileWindow {
  readonly #read: (position: number, length: number) => Promise<Uint8Array>;
  readonly #memory = new ReadBuffer();
  readonly #sizeBytes: number;
  #bytes: Uint8Array = new Uint8Array(0);
  #start = 0;

  constructor(file: Pick<PooledFile, 'read'>, sizeBytes: number) {
    this.#read = (position, length) => file.read(position, length, this.#memory.borrow(length, position));
    this.#sizeBytes = sizeBytes;
  }

  /**
   * Returns the buffer, and the index in the buffer that corresponds to `position`. The buffer is valid until the next
   * call of `show`.
   */
  borrowed(position: number): { readonly bytes: Uint8Array; readonly at: number } {
    assert(position >= this.#start, 'a scan must not move backwards in the file', () => ({
      position,
      start: this.#start,
    }));
    return { bytes: this.#bytes, at: Math.min(position - this.#start, this.#bytes.length) };
  }

  /** Reads at least `length` bytes starting at `position`. Reads fewer bytes if the file ends earlier. */
  async show(position: number, length: number): Promise<void> {
    const end = Math.min(position + Math.max(length, windowBytes), this.#sizeBytes);
    this.#start = position;
    this.#bytes = position < end ? await this.#read(position, end - position) : new Uint8Array(0);
  }

  hasMoreThan(position: number, length: number): boolean {
    return position + length < this.#sizeBytes;
  }
}

/**
 * Collects the batches and header checksums that the scan finds. The builder also keeps the header checksums of damaged
 * batches, because a repair needs the positions of these batches.
 */
export class SegmentBuilder {
  readonly active: ActiveSegment;
  /** Position in the scanned file at which this segment begins. */
  readonly startPosition: number;
  #headerChecksums: Uint8Array;
  #headerChecksumsEnd: number;
  readonly #start: SegmentPoint;

  /**
   * If the scan does not start at the beginning of the segment, `keptHeaderChecksums` contains the header checksums of
   * the earlier batches.
   */
  constructor(active: ActiveSegment, startPosition = 0, keptHeaderChecksums: Uint8Array = new Uint8Array(0)) {
    assert(
      keptHeaderChecksums.length % headerChecksumBytes === 0,
      'keptHeaderChecksums must not contain incomplete entries',
      {
        bytes: keptHeaderChecksums.length,
      },
    );
    this.active = active;
    this.startPosition = startPosition;
    this.#start = active.end;
    this.#headerChecksums = Uint8Array.from(keptHeaderChecksums);
    this.#headerChecksumsEnd = keptHeaderChecksums.length;
  }

  get base(): Offset {
    return this.active.base;
  }

  add(batch: ScannedBatch): void {
    const position = batch.position - this.startPosition;
    this.active.add({ ...batch, position });
    this.#push({ position, baseOffset: batch.baseOffset, prefixChecksum: batch.prefixChecksum });
  }

  skip(end: SegmentPoint, headerChecksums: readonly HeaderChecksum[]): void {
    for (const headerChecksum of headerChecksums)
      this.#push({ ...headerChecksum, position: headerChecksum.position - this.startPosition });
    this.active.skipTo({ position: end.position - this.startPosition, offset: end.offset });
  }

  takeHeaderChecksums(): Uint8Array {
    return this.#headerChecksums.slice(0, this.#headerChecksumsEnd);
  }

  /**
   * Returns the contents of the `.stamps` file. The last entry of this file contains the durable length of the segment.
   */
  finishHeaderChecksums(): Uint8Array {
    const mark = encodeHeaderChecksumEntry({ headerChecksum: undefined, durable: this.active.end });
    const bytes = new Uint8Array(this.#headerChecksumsEnd + mark.length);
    bytes.set(this.#headerChecksums.subarray(0, this.#headerChecksumsEnd));
    bytes.set(mark, this.#headerChecksumsEnd);
    return bytes;
  }

  #push(headerChecksum: HeaderChecksum): void {
    const entry = encodeHeaderChecksumEntry({ headerChecksum, durable: this.#start });
    if (this.#headerChecksumsEnd + entry.length > this.#headerChecksums.length) {
      const larger = new Uint8Array(Math.max(4096, this.#headerChecksums.length * 2));
      larger.set(this.#headerChecksums.subarray(0, this.#headerChecksumsEnd));
      this.#headerChecksums = larger;
    }
    this.#headerChecksums.set(entry, this.#headerChecksumsEnd);
    this.#headerChecksumsEnd += entry.length;
  }
}

export interface ScanOptions {
  readonly segment: Offset;
  readonly file: Pick<PooledFile, 'read'>;
  readonly sizeBytes: number;
  readonly from: SegmentPoint & { readonly epoch: LeaderEpoch | undefined };
  /** The offset at which the next segment begins. The scan stops there. */
  readonly until: Offset | undefined;
  readonly durable: SegmentPoint;
  readonly headerChecksums: HeaderChecksumTable;
  /**
   * Returns the epoch of an offset according to the checkpoint. If a batch has no header checksum, the scan compares
   * the epoch of the batch with the returned epoch.
   */
  readonly knownEpochAt: (offset: Offset) => LeaderEpoch | undefined;
  /**
   * True if no checkpoint exists. In that case, the scan cannot know the epoch of the first batch, and accepts any
   * epoch.
   */
  readonly trustsFirstEpoch: boolean;
  readonly onBatch: (batch: ScannedBatch) => void;
  readonly onDamage: (range: DamagedRange) => void;
}

export interface ScannedBatch extends PlacedBatch {
  readonly leaderEpoch: LeaderEpoch;
  readonly prefixChecksum: number;
}

export interface ScanResult extends SegmentPoint {
  readonly flaw: BatchFlaw | undefined;
}

export async function scanSegment(options: ScanOptions): Promise<ScanResult> {
  return new SegmentScan(options).run();
}

class SegmentScan {
  readonly #options: ScanOptions;
  readonly #window: FileWindow;
  #position: number;
  #point: LogPoint;

  constructor(options: ScanOptions) {
    this.#options = options;
    this.#window = new FileWindow(options.file, options.sizeBytes);
    this.#position = options.from.position;
    this.#point = { offset: options.from.offset, epoch: options.from.epoch };
  }

  async run(): Promise<ScanResult> {
    const { sizeBytes, until, durable } = this.#options;
    for (;;) {
      const hasAll = until !== undefined && this.#point.offset >= until;
      const atEnd = this.#position >= sizeBytes && this.#position >= durable.position;
      if (hasAll || atEnd) return this.#end(undefined);
      const flaw = await this.#takeBatches();
      if (flaw === undefined) continue;
      if (this.#position >= durable.position) return this.#end(flaw);
      await this.#stepOverDamage();
    }
  }

  #end(flaw: BatchFlaw | undefined): ScanResult {
    return { position: this.#position, offset: this.#point.offset, flaw };
  }

  async #takeBatches(): Promise<BatchFlaw | undefined> {
    const { until, sizeBytes } = this.#options;
    for (;;) {
      if (this.#position >= sizeBytes) return cutShort;
      const { bytes, at } = this.#window.borrowed(this.#position);
      const checked = this.#checkBatch(bytes, at, this.#position, this.#point);
      if (checked.ok) {
        this.#take(checked.value, bytes, at);
        if (this.#position >= sizeBytes || (until !== undefined && this.#point.offset >= until)) return undefined;
        continue;
      }
      const { problem } = checked;
      // The buffer may end in the middle of a batch header. A header begins with the base offset, and the first bytes
      // of a small offset are zeros. A few zeros at the end of the buffer can therefore be the start of a valid header.
      const isCut = problem.type === 'incomplete' || (problem.type === 'zeros' && bytes.length - at < batchHeaderBytes);
      const needed = problem.type === 'incomplete' ? problem.bytesNeeded : batchHeaderBytes;
      if (!isCut || !this.#window.hasMoreThan(this.#position, bytes.length - at)) return problem;
      await this.#window.show(this.#position, needed);
    }
  }

  #checkBatch(bytes: Uint8Array, at: number, position: number, after: LogPoint): Result<BatchHeader, BatchFlaw> {
    const checked = checkStoredBatch(bytes, at, after);
    if (!checked.ok) return checked;
    const header = checked.value;
    const headerChecksum = this.#options.headerChecksums.at(position);
    if (headerChecksum === undefined) {
      const { knownEpochAt, trustsFirstEpoch } = this.#options;
      const isFirst = trustsFirstEpoch && after.epoch === undefined;
      const epoch = isFirst ? header.leaderEpoch : (knownEpochAt(offset(header.baseOffset)) ?? after.epoch);
      if (header.baseOffset !== after.offset || header.leaderEpoch !== epoch)
        return refused({ type: 'no-header-checksum' });
    } else if (
      headerChecksum.baseOffset !== header.baseOffset ||
      headerChecksum.prefixChecksum !== prefixChecksum(bytes, at)
    ) {
      return refused({ type: 'wrong-header-checksum' });
    }
    return header.checksumMatches() ? ok(header) : refused({ type: 'bad-checksum' });
  }

  #take(header: BatchHeader, bytes: Uint8Array, at: number): void {
    const { sizeBytes } = header;
    const nextOffset = offset(header.nextOffset);
    const epoch = header.leaderEpoch as LeaderEpoch;
    assert(nextOffset > this.#point.offset, 'S13: the offsets of batches must increase', { nextOffset });
    this.#options.onBatch({
      position: this.#position,
      sizeBytes,
      baseOffset: offset(header.baseOffset),
      nextOffset,
      maxTimestampMs: newestTimestampMs(header),
      leaderEpoch: epoch,
      prefixChecksum: prefixChecksum(bytes, at),
    });
    this.#point = { offset: nextOffset, epoch };
    this.#position += sizeBytes;
  }

  /** Skips damaged data, and continues at the next intact batch with a header checksum, or at the durable point. */
  async #stepOverDamage(): Promise<void> {
    const { segment, durable, headerChecksums, onDamage } = this.#options;
    const start = this.#position;
    for (
      let headerChecksum = headerChecksums.from(start + 1);
      headerChecksum !== undefined;
      headerChecksum = headerChecksums.from(headerChecksum.position + 1)
    ) {
      if (headerChecksum.position >= durable.position) break;
      await this.#window.show(headerChecksum.position, batchHeaderBytes);
      const after = { offset: headerChecksum.baseOffset, epoch: this.#point.epoch };
      if (headerChecksum.baseOffset > this.#point.offset && (await this.#isWholeAt(headerChecksum.position, after))) {
        onDamage(this.#damage(start, { position: headerChecksum.position, offset: headerChecksum.baseOffset }));
        return;
      }
    }
    assert(
      durable.position > start && durable.offset >= this.#point.offset,
      'S3: damage must lie before the durable point',
      () => ({ segment, start, ...durable }),
    );
    onDamage(this.#damage(start, durable));
  }

  async #isWholeAt(position: number, after: LogPoint): Promise<boolean> {
    const { bytes, at } = this.#window.borrowed(position);
    const first = this.#checkBatch(bytes, at, position, after);
    if (first.ok || first.problem.type !== 'incomplete') return first.ok;
    await this.#window.show(position, first.problem.bytesNeeded);
    const whole = this.#window.borrowed(position);
    return this.#checkBatch(whole.bytes, whole.at, position, after).ok;
  }

  #damage(position: number, end: SegmentPoint): DamagedRange {
    const range = {
      segment: this.#options.segment,
      position,
      endPosition: end.position,
      from: this.#point.offset,
      to: end.offset,
    };
    this.#position = end.position;
    this.#point = { offset: end.offset, epoch: this.#point.epoch };
    return range;
  }
}

const cutShort: BatchFlaw = { type: 'incomplete', bytesNeeded: batchHeaderBytes };
