/**
 * The disk of a simulated machine. The disk outlives the processes: killing a process loses no written data, but a
 * power failure keeps only a random part of the unsynced data. With the same seed and the same calls, the disk always
 * has the same contents.
 */
import { assert } from '../../base/assert.ts';
import type { Disk } from '../../ports/disk.ts';
import { SimulatedDiskHandle, type SharedDiskState } from './disk-handle.ts';
import { SimulatedDevice, singleProcessUser, type DeviceOptions, type StorageUser } from './device.ts';
import { reliableDisk, type DiskFault, type DiskSettings, type DiskOperationKind } from './faults.ts';
import { SimulatedDiskTree } from './folder-tree.ts';

export interface SimulatedDiskOptions extends DeviceOptions<DiskFault> {
  readonly knobs?: DiskSettings;
}

export interface DiskIncarnation {
  readonly disk: Disk;
  /** Stops all operations in flight. Their promises never settle. */
  kill(): void;
}

const failureOf = {
  read: 'disk read failed',
  write: 'disk write failed',
  sync: 'disk sync failed',
  folder: 'disk folder operation failed',
} as const satisfies Record<DiskOperationKind, DiskFault>;

export class SimulatedDisk {
  knobs: DiskSettings;
  readonly #device: SimulatedDevice<DiskFault>;
  #inside: SharedDiskState;
  #handles: SimulatedDiskHandle[] = [];
  #powerCuts = 0;
  #failNext: { readonly kind: DiskOperationKind; readonly concerns: (path: string) => boolean }[] = [];

  constructor({ knobs = reliableDisk, ...device }: SimulatedDiskOptions) {
    this.knobs = knobs;
    this.#device = new SimulatedDevice(device);
    this.#inside = this.#emptyDisk();
  }

  incarnation(user: StorageUser = singleProcessUser): DiskIncarnation {
    const handle = new SimulatedDiskHandle(this.#inside, user);
    this.#handles = [...this.#handles.filter(({ isAlive }) => isAlive), handle];
    return { disk: handle, kill: () => handle.kill() };
  }

  /** Stops all operations, and drops a random part of the changes that were not synced. */
  powerCut(): void {
    this.#killAll();
    this.#powerCuts += 1;
    this.#inside.tree.powerCut(this.#device, this.knobs.powerCut);
  }

  replace(): void {
    this.#killAll();
    this.#inside = this.#emptyDisk();
  }

  get powerCuts(): number {
    return this.#powerCuts;
  }

  /** Number of bytes in all files, including unsynced data. */
  get usedBytes(): number {
    return this.#inside.usedBytes();
  }

  stickFor(durationMs: number): void {
    this.#device.onFault('disk stuck');
    this.#device.stickFor(durationMs);
  }

  unstick(): void {
    this.#device.unstick();
  }

  /**
   * Makes the next matching operation fail with the error `io`. A failed sync can drop changes that were not durable
   * yet.
   */
  failNext(kind: DiskOperationKind, concerns: (path: string) => boolean = () => true): void {
    this.#failNext.push({ kind, concerns });
  }

  forgetFailures(): void {
    this.#failNext = [];
  }

  /** Returns the contents of the matching files, including changes that are not durable yet. */
  contents(concerns: (path: string) => boolean): ReadonlyMap<string, Uint8Array> {
    const files = [...this.#inside.tree.files()].filter(({ path }) => concerns(path));
    return new Map(files.map(({ path, file }) => [path, file.read(0, file.sizeBytes)]));
  }

  /**
   * Flips random bits in the matching files, and returns the positions of the bits. Flips no bits if all matching files
   * are empty.
   */
  flipBits(count: number, concerns: (path: string) => boolean = () => true): readonly FlippedBit[] {
    const candidates = [...this.#inside.tree.files()].filter(
      ({ path, file }) => file.durableSizeBytes > 0 && concerns(path),
    );
    const { random } = this.#device;
    if (candidates.length === 0) return [];
    return Array.from({ length: count }, () => {
      const chosen = candidates[random.integerBelow(candidates.length)];
      assert(chosen !== undefined, 'the list of candidates must not be empty');
      const position = random.integerBelow(chosen.file.durableSizeBytes);
      chosen.file.flipBit(position, random.integerBelow(8));
      this.#device.onFault('disk bit flipped');
      return { path: chosen.path, position };
    });
  }

  #emptyDisk(): SharedDiskState {
    const tree = new SimulatedDiskTree();
    return {
      device: this.#device,
      tree,
      locked: new Map(),
      knobs: () => this.knobs,
      mustFail: (kind, path) => this.#mustFail(kind, path),
      usedBytes: () => {
        let bytes = 0;
        for (const { file } of tree.files()) bytes += file.sizeBytes;
        return bytes;
      },
      memoryId: () => `memory ${this.#powerCuts}`,
    };
  }

  #mustFail(kind: DiskOperationKind, path: string): boolean {
    const { fails, sticks, sticksMsMax } = this.knobs;
    if (this.#device.chance(sticks)) this.stickFor(this.#device.random.integerBelow(sticksMsMax) + 1);
    const asked = this.#failNext.findIndex((failure) => failure.kind === kind && failure.concerns(path));
    if (asked >= 0) this.#failNext.splice(asked, 1);
    else if (!this.#device.chance(fails[kind])) return false;
    this.#device.onFault(failureOf[kind]);
    return true;
  }

  #killAll(): void {
    for (const handle of this.#handles) handle.kill();
    this.#handles = [];
  }
}

export interface FlippedBit {
  readonly path: string;
  readonly position: number;
}
