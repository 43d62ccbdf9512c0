/**
 * Settings for the faults of simulated disks and key-value stores, with probabilities from 0 to 1. With the default
 * settings, operations never fail, but a power failure can still drop unsynced data, as on a real disk.
 */

/** The kind `folder` includes all operations on names, such as renames and deletions. */
export type DiskOperationKind = 'read' | 'write' | 'sync' | 'folder';

export interface DiskLatency {
  readonly msMin: number;
  readonly msMean: number;
}

export interface PowerCutChances {
  /** Probability that an unsynced write or truncation survives a power failure completely. */
  readonly changeSurvives: number;
  /** Probability that some sectors of a lost write survive. */
  readonly writeTears: number;
  /** Probability that an unsynced creation, rename or deletion survives a power failure. */
  readonly entrySurvives: number;
}

export interface DiskSettings {
  readonly latency: Readonly<Record<DiskOperationKind, DiskLatency>>;
  /** Probability that an operation fails with `io`. A failed write may have written a part of its bytes. */
  readonly fails: Readonly<Record<DiskOperationKind, number>>;
  /**
   * Probability that a failed sync drops a change. A dropped change never reaches the disk. However, it is still
   * visible to reads, and a second sync succeeds. Linux file systems behave in the same way after a failed sync.
   */
  readonly failedSyncDrops: number;
  /** Probability that a read permanently flips a bit on the disk. */
  readonly readRots: number;
  /** Probability that a read returns the old bytes if the file changes during the read. */
  readonly readsGiveOld: number;
  /** Probability that an operation blocks the whole disk for a random time of up to `sticksMsMax`. */
  readonly sticks: number;
  readonly sticksMsMax: number;
  /** Size of the disk. A write fails with `full` if the disk does not have enough free space. */
  readonly capacityBytes: number;
  readonly powerCut: PowerCutChances;
}

const shortLatency: DiskLatency = { msMin: 0.05, msMean: 0.2 };

export const reliableDisk: DiskSettings = {
  latency: { read: shortLatency, write: shortLatency, sync: { msMin: 0.5, msMean: 1 }, folder: shortLatency },
  fails: { read: 0, write: 0, sync: 0, folder: 0 },
  failedSyncDrops: 0.5,
  readRots: 0,
  readsGiveOld: 0,
  sticks: 0,
  sticksMsMax: 10_000,
  capacityBytes: Infinity,
  powerCut: { changeSurvives: 0.3, writeTears: 0.5, entrySurvives: 0.3 },
};

/**
 * Names of the faults of simulated disks. After a run of many seeds, the tests check that each of these faults has
 * happened.
 */
export const diskFaults = [
  'disk read failed',
  'disk write failed',
  'disk write failed after writing only a part of the bytes',
  'disk sync failed',
  'disk sync failed and dropped a change',
  'disk folder operation failed',
  'disk full',
  'disk stuck',
  'disk bit flipped',
  'disk write cut short by a crash',
  'power cut lost a change',
  'power cut kept only a part of a write',
  'power cut lost a creation, rename or deletion',
] as const;
export type DiskFault = (typeof diskFaults)[number];

/** The kind `sync` stands for a write batch with the option `sync`. */
export type StoreOperationKind = 'read' | 'write' | 'sync';

export interface StoreSettings {
  readonly latency: Readonly<Record<StoreOperationKind, DiskLatency>>;
  /**
   * Probability that an operation fails. After a write batch has failed, the store rejects all writes until it is
   * opened again.
   */
  readonly fails: Readonly<Record<StoreOperationKind, number>>;
  /** Probability that a read permanently flips a bit in the store. */
  readonly readRots: number;
  /** Probability that an operation blocks the whole store for a random time of up to `sticksMsMax`. */
  readonly sticks: number;
  readonly sticksMsMax: number;
  /**
   * Probability that an unsynced batch survives a power failure. After the first lost batch, all later batches are also
   * lost.
   */
  readonly powerCutKeepsBatch: number;
}

export const reliableStore: StoreSettings = {
  latency: {
    read: { msMin: 0.02, msMean: 0.1 },
    write: { msMin: 0.02, msMean: 0.1 },
    sync: { msMin: 0.5, msMean: 1 },
  },
  fails: { read: 0, write: 0, sync: 0 },
  readRots: 0,
  sticks: 0,
  sticksMsMax: 10_000,
  powerCutKeepsBatch: 0.5,
};

export const storeFaults = [
  'store read failed',
  'store write failed',
  'store sync failed',
  'store stuck',
  'store value flipped',
  'store batch damaged',
  'store skipped a damaged batch',
  'power cut lost a batch',
] as const;
export type StoreFault = (typeof storeFaults)[number];
