/**
 * Monitors the process and its machine, and configures the garbage collector. V8 counts received buffers as part of its
 * heap. With the default settings, V8 collects garbage twenty times per second in a busy broker. These collections take
 * as much CPU time as the work of the broker itself.
 */
import { statfs } from 'node:fs';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { MetricsPage } from '../base/metrics.ts';
import type { Timer } from '../ports/clock.ts';
import type { Vitals } from '../ports/vitals.ts';
import type { NodeClock } from './clock.ts';

/**
 * V8 collects garbage when the heap has grown by this number of bytes. Nodes with small memory limits use a lower
 * value. In measurements, values above 128 MiB did not make a broker faster, and 64 MiB made it slightly slower.
 */
const roomBytesMax = 128 * 1024 * 1024;

/** `memoryBytesMax` is the memory limit of the node. */
export const heapGrowthBytes = (memoryBytesMax: number): number => Math.min(roomBytesMax, memoryBytesMax / 2);

/**
 * Sets how much the heap can grow before the next garbage collection. V8 expects a percentage of the heap size. That
 * size changes, so call this function regularly.
 */
export function setHeapGrowth(roomBytes: number): void {
  const percent = Math.floor((100 * roomBytes) / getHeapStatistics().used_heap_size);
  // If the heap is larger than `roomBytes`, the function sets the value 0. The value 0 selects the default of V8, which
  // lets the heap grow by more than `roomBytes`.
  setFlagsFromString(`--heap-growing-percent=${percent < 100 ? 0 : percent}`);
}

// Every second, `NodeVitals` reads the longest event loop delay and checks whether the wall clock was changed. Every
// five seconds, it reads the free disk space.

const checkIntervalMs = 1000;
const checksPerDiskCheck = 5;
/** Number of checks in half a minute. `eventLoopDelayMsMax` covers the current and the previous half minute. */
const checksPerHalfLife = 30;

export class NodeVitals implements Vitals {
  disk: Vitals['disk'];
  readonly #clock: NodeClock;
  readonly #dataFolder: string;
  readonly #heapRoomBytes: number;
  #worst = [nothingYet, nothingYet] as const;
  #checks = 0;
  #wallAheadMs = 0;
  #timer: Timer | undefined;

  constructor(clock: NodeClock, { dataFolder, heapRoomBytes }: { dataFolder: string; heapRoomBytes: number }) {
    this.#clock = clock;
    this.#dataFolder = dataFolder;
    this.#heapRoomBytes = heapRoomBytes;
    this.#wallAheadMs = clock.wallMs() - clock.monotonicMs();
    // The first check also sets the heap growth. Setting it in the constructor would slow down the start: V8 would
    // reject the cached code of all modules that load later (`cli/chunk-loader.ts`).
    this.#scheduleCheck();
    this.#checkDisk();
  }

  get eventLoopDelayMsMax(): number {
    return Math.max(...this.#worst.map(({ delayMs }) => delayMs));
  }

  get clockSetMs(): number {
    const [now, before] = this.#worst;
    return Math.abs(now.clockSetMs) > Math.abs(before.clockSetMs) ? now.clockSetMs : before.clockSetMs;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  write(page: MetricsPage): void {
    const { rss, heapUsed, external } = process.memoryUsage();
    const { user, system } = process.cpuUsage();
    page.writeHistogram('odradek_event_loop_delay_seconds', {}, this.#clock.timerDelays);
    page.write('process_cpu_seconds_total', {}, (user + system) / 1e6);
    page.write('process_resident_memory_bytes', {}, rss);
    page.write('process_start_time_seconds', {}, Math.round(this.#clock.wallMs() / 1000 - process.uptime()));
    page.write('nodejs_heap_size_used_bytes', {}, heapUsed);
    page.write('nodejs_external_memory_bytes', {}, external);
    if (this.disk === undefined) return;
    page.write('odradek_disk_free_bytes', {}, this.disk.freeBytes);
    page.write('odradek_disk_size_bytes', {}, this.disk.sizeBytes);
  }

  #scheduleCheck(): void {
    this.#timer = this.#clock.callAfterMs(checkIntervalMs, () => this.#check());
  }

  #check(): void {
    const wallAheadMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    const delayMs = this.#clock.takeDelayMsMax();
    const clockSetMs = wallAheadMs - this.#wallAheadMs;
    this.#wallAheadMs = wallAheadMs;
    const [now, before] = this.#checks % checksPerHalfLife === 0 ? [nothingYet, this.#worst[0]] : this.#worst;
    this.#worst = [
      {
        delayMs: Math.max(now.delayMs, delayMs),
        clockSetMs: Math.abs(clockSetMs) > Math.abs(now.clockSetMs) ? clockSetMs : now.clockSetMs,
      },
      before,
    ];
    this.#checks += 1;
    if (this.disk === undefined || this.#checks % checksPerDiskCheck === 0) this.#checkDisk();
    setHeapGrowth(this.#heapRoomBytes);
    this.#scheduleCheck();
  }

  #checkDisk(): void {
    statfs(this.#dataFolder, (error, found) => {
      // The size of the disk is unknown if the folder does not exist yet, or if the system does not report free space.
      this.disk =
        error === null ? { freeBytes: found.bavail * found.bsize, sizeBytes: found.blocks * found.bsize } : undefined;
    });
  }
}

const nothingYet = { delayMs: 0, clockSetMs: 0 };
