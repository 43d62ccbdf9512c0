/**
 * The content of a simulated file: the bytes that are visible to readers, the bytes that are durable, and the changes
 * that are not durable yet. The name of the file is stored in its folder (`folder-tree.ts`). If a process deletes the
 * name of an open file, it can continue to read and write the file, as on Unix.
 */
import { assert } from '../../base/assert.ts';
import type { SimulatedDevice } from './device.ts';
import type { DiskFault, DiskSettings, PowerCutChances } from './faults.ts';

export class GrowableBytes {
  /** This buffer can be larger than the content. All bytes after the content are zero. */
  #room: Uint8Array;
  #length: number;

  constructor(contents: Uint8Array = new Uint8Array(0)) {
    this.#room = Uint8Array.from(contents);
    this.#length = contents.length;
  }

  get length(): number {
    return this.#length;
  }

  /** Returns the content without a copy. The returned bytes are valid until the next write. */
  borrowedView(): Uint8Array {
    return this.#room.subarray(0, this.#length);
  }

  ownedCopy(from: number, below: number): Uint8Array {
    return this.#room.slice(Math.min(from, this.#length), Math.min(below, this.#length));
  }

  write(position: number, borrowedBytes: Uint8Array): void {
    // An empty write beyond the end does not extend the file, as with the real system call.
    if (borrowedBytes.length === 0) return;
    this.#growTo(position + borrowedBytes.length);
    this.#room.set(borrowedBytes, position);
  }

  truncate(length: number): void {
    if (length < this.#length) this.#room.fill(0, length, this.#length);
    else this.#growTo(length);
    this.#length = length;
  }

  flipBit(position: number, bit: number): void {
    assert(position < this.#length && bit >= 0 && bit < 8, 'the position of a flipped bit must be in the file', {
      position,
      bit,
    });
    this.#room[position] = (this.#room[position] as number) ^ (1 << bit);
  }

  #growTo(length: number): void {
    if (length > this.#room.length) {
      const larger = new Uint8Array(Math.max(length, this.#room.length * 2, 64));
      larger.set(this.#room.subarray(0, this.#length));
      this.#room = larger;
    }
    this.#length = Math.max(this.#length, length);
  }
}

/** Size of a sector. A disk writes a sector completely or not at all. */
const sectorBytes = 512;

type Change =
  | { readonly type: 'write'; readonly position: number; readonly bytes: Uint8Array }
  | { readonly type: 'truncate'; readonly sizeBytes: number };

export class SimulatedDiskFile {
  readonly kind = 'file';
  /** The content that is visible to reads. It includes changes that are only in the page cache. */
  readonly #seen = new GrowableBytes();
  readonly #durable = new GrowableBytes();
  /** The changes that are not durable yet, beginning with the oldest. These changes are already visible to reads. */
  #unsynced: { readonly sequence: number; readonly change: Change }[] = [];
  #sequence = 0;

  get sizeBytes(): number {
    return this.#seen.length;
  }

  get durableSizeBytes(): number {
    return this.#durable.length;
  }

  get isSynced(): boolean {
    return this.#unsynced.length === 0;
  }

  read(position: number, length: number): Uint8Array {
    return this.#seen.ownedCopy(position, position + length);
  }

  write(position: number, ownedBytes: Uint8Array): void {
    if (ownedBytes.length > 0) this.#change({ type: 'write', position, bytes: ownedBytes });
  }

  truncate(sizeBytes: number): void {
    this.#change({ type: 'truncate', sizeBytes });
  }

  /**
   * Returns the number of the latest change. A sync that starts now makes only the changes up to this number durable.
   */
  syncMark(): number {
    return this.#sequence;
  }

  synced(mark: number): void {
    for (const change of this.#takeUpTo(mark)) apply(this.#durable, change);
    assert(
      this.#unsynced.every(({ sequence }) => sequence > mark),
      'after a sync, all changes made before the sync began must be durable',
      { mark },
    );
  }

  /**
   * Simulates a failed sync: randomly drops changes that it should have made durable. The dropped changes are still
   * visible to reads.
   */
  syncFailed(mark: number, device: SimulatedDevice<DiskFault>, { failedSyncDrops }: DiskSettings): void {
    for (const change of this.#takeUpTo(mark)) {
      if (device.chance(failedSyncDrops)) device.onFault('disk sync failed and dropped a change');
      else apply(this.#durable, change);
    }
  }

  powerCut(device: SimulatedDevice<DiskFault>, chances: PowerCutChances): void {
    for (const change of this.#takeUpTo(this.#sequence)) {
      if (device.chance(chances.changeSurvives)) apply(this.#durable, change);
      else if (change.type === 'write' && device.chance(chances.writeTears)) {
        device.onFault('power cut kept only a part of a write');
        tear(this.#durable, change, device);
      } else device.onFault('power cut lost a change');
    }
    this.#seen.truncate(0);
    this.#seen.write(0, this.#durable.borrowedView());
    assert(
      this.#seen.length === this.#durable.length,
      'after a power failure, reads must return the content of the disk',
    );
  }

  /**
   * Flips a bit in the durable content. Reads see the flipped bit, unless a newer unsynced write has changed that byte.
   */
  flipBit(position: number, bit: number): void {
    const isClean = this.#seen.borrowedView()[position] === this.#durable.borrowedView()[position];
    this.#durable.flipBit(position, bit);
    if (isClean) this.#seen.flipBit(position, bit);
  }

  #change(change: Change): void {
    this.#sequence += 1;
    this.#unsynced.push({ sequence: this.#sequence, change });
    apply(this.#seen, change);
  }

  #takeUpTo(mark: number): readonly Change[] {
    const covered = this.#unsynced.filter(({ sequence }) => sequence <= mark);
    this.#unsynced = this.#unsynced.slice(covered.length);
    return covered.map(({ change }) => change);
  }
}

function apply(bytes: GrowableBytes, change: Change): void {
  if (change.type === 'write') bytes.write(change.position, change.bytes);
  else bytes.truncate(change.sizeBytes);
}

/**
 * Keeps only some sectors of a write after a power failure. The other sectors keep their old content or contain random
 * bytes. The new file size may survive although the written bytes are lost. In that case, the file ends with zeros.
 */
function tear(
  durable: GrowableBytes,
  { position, bytes }: Change & { readonly type: 'write' },
  device: SimulatedDevice<DiskFault>,
): void {
  const sectors = sectorsOf(position, bytes.length);
  const keptFirst = device.chance(0.5) ? device.random.integerBelow(sectors.length + 1) : undefined;
  const leavesGarbage = device.chance(0.3);
  for (const [index, { from, below }] of sectors.entries()) {
    const isKept = keptFirst === undefined ? device.chance(0.5) : index < keptFirst;
    if (isKept) durable.write(position + from, bytes.subarray(from, below));
    else if (leavesGarbage) durable.write(position + from, device.random.bytes(below - from));
  }
  const end = position + bytes.length;
  if (durable.length < end && device.chance(0.3)) durable.truncate(end);
}

/** Splits a write at the sector boundaries. The positions are relative to the start of the write. */
function sectorsOf(position: number, length: number): { readonly from: number; readonly below: number }[] {
  const pieces = [];
  for (let from = 0; from < length;) {
    const below = Math.min(length, from + sectorBytes - ((position + from) % sectorBytes));
    pieces.push({ from, below });
    from = below;
  }
  return pieces;
}
