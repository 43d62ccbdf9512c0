/**
 * Tests the disk space monitor: the rejection of records on a full disk, and the reserve file.
 */
import { expect, test } from 'vitest';
import { DiskSpaceMonitor, decideDiskSpace } from '../../../src/broker/maintenance/disk-space.ts';
import type { SimulatedProcess } from '../../../src/simulation/process.ts';
import { Simulation } from '../../../src/simulation/simulation.ts';
import { DelayedRemovals } from '../../../src/storage/log/disk.ts';

const reserveBytes = 100_000;
const fileBytes = reserveBytes / 4;

class DiskSpaceHarness {
  readonly simulation = new Simulation({ seed: 1 });
  readonly on = { isFull: false, removals: new DelayedRemovals() };
  appendedBytes = 0;
  fullLooks = 0;
  readonly #machine: SimulatedProcess;

  constructor(capacityBytes: number) {
    this.#machine = this.simulation.addProcess('b1', ({ clock, disk, eventLog }) => {
      const options = { disk, clock, eventLog, logs: this.on, path: 'reserve', reserveBytes };
      const appendedBytes = (): number => this.appendedBytes;
      const onLook = (): void => {
        if (this.on.isFull) this.fullLooks += 1;
      };
      const onFatal = (fault: unknown): never => {
        throw fault;
      };
      new DiskSpaceMonitor({ ...options, appendedBytes, onChecked: onLook, onFatal }).start();
    });
    this.have(capacityBytes);
    this.#machine.start();
  }

  have(capacityBytes: number): void {
    this.#machine.disk.knobs = { ...this.#machine.disk.knobs, capacityBytes };
  }

  get usedBytes(): number {
    return this.#machine.disk.usedBytes;
  }

  async run(forMs: number): Promise<void> {
    await this.simulation.run({ untilMs: this.simulation.world.nowMs + forMs });
    expect(this.simulation.world.problem).toBeUndefined();
  }
}

test('a broker stops accepting records below the disk reserve, and starts again at 25 % above it', () => {
  const open = { isFull: false, hasReserveFile: true };
  const full = { isFull: true, hasReserveFile: true };
  expect(decideDiskSpace(open, reserveBytes, reserveBytes)).toEqual(open);
  expect(decideDiskSpace(open, reserveBytes - 1, reserveBytes)).toEqual(full);
  expect(decideDiskSpace(full, reserveBytes + fileBytes - 1, reserveBytes)).toEqual(full);
  expect(decideDiskSpace(full, reserveBytes + fileBytes, reserveBytes)).toEqual(open);
});

test('the reserve file is deleted when the disk is almost full, and created again before records are accepted', () => {
  const full = { isFull: true, hasReserveFile: true };
  const given = { isFull: true, hasReserveFile: false };
  expect(decideDiskSpace(full, fileBytes - 1, reserveBytes)).toEqual(given);
  expect(decideDiskSpace(given, reserveBytes, reserveBytes)).toEqual(given);
  expect(decideDiskSpace(given, reserveBytes + fileBytes, reserveBytes)).toEqual({
    isFull: false,
    hasReserveFile: true,
  });
});

test('a broker keeps a reserve file, but not directly after its start', async () => {
  const harness = new DiskSpaceHarness(1_000_000);
  await harness.run(5_000);
  expect(harness.usedBytes).toBe(0);
  await harness.run(10_000);
  expect(harness.usedBytes).toBe(fileBytes);
  harness.have(fileBytes);
  await harness.run(2_000);
  expect(harness.on.isFull).toBe(true);
  expect(harness.usedBytes).toBe(0);
  harness.have(1_000_000);
  await harness.run(2_000);
  expect(harness.on.isFull).toBe(false);
  expect(harness.usedBytes).toBe(fileBytes);
});

test('the faster free space shrinks, the more often it is checked', async () => {
  const harness = new DiskSpaceHarness(2 * reserveBytes);
  await harness.run(100);
  // The writes fill all space above the reserve within one normal check interval.
  for (let step = 1; step <= 10; step += 1) {
    harness.appendedBytes += reserveBytes / 10;
    harness.have(2 * reserveBytes - harness.appendedBytes);
    await harness.run(150);
  }
  harness.have(reserveBytes - 1);
  await harness.run(150);
  expect(harness.on.isFull).toBe(true);
});

test('deleted files are removed before a record is rejected, oldest first, and only as many as needed', async () => {
  const roomyBytes = 1e9;
  const harness = new DiskSpaceHarness(roomyBytes);
  const removed: string[] = [];
  const { clock } = harness.simulation.world;
  const remove = (name: string, roomBytes: number): void =>
    void harness.on.removals.add({ clock, delayMs: 60_000 }, async () => {
      removed.push(name);
      harness.have(roomBytes);
    });
  remove('one', 1e8);
  remove('another', roomyBytes);
  remove('the newest', roomyBytes);
  await harness.run(5_000);
  expect(removed).toEqual([]);
  harness.have(reserveBytes / 2);
  await harness.run(5_000);
  expect(removed).toEqual(['one', 'another']);
  expect(harness.fullLooks).toBe(0);
});
