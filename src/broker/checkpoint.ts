/**
 * Files that a broker writes for its next start: the high watermarks, a marker file after a clean shutdown, and the
 * boot id of the machine. With the boot id, the broker detects whether the machine has rebooted. If one of these files
 * is damaged, the broker ignores it and starts more slowly.
 */
import { parseOffset, type Offset } from '../base/positions.ts';
import type { Disk } from '../ports/disk.ts';
import { crc32c } from '../record/crc32c.ts';
import { readWholeFile, removeIfExists, replaceFiles } from '../storage/atomic-file.ts';

const highWatermarksFile = 'watermarks';
const cleanShutdownFile = 'stopped-cleanly';
const bootIdFile = 'memory';
const highWatermarksBytesMax = 64 * 1024 * 1024;
const bootIdBytesMax = 256;

export class BrokerCheckpoint {
  /**
   * True if the disk contains all writes of the previous broker process, including the writes that were not flushed.
   */
  readonly areUnflushedWritesKept: boolean;
  /** High watermark of each log. The keys are the names of the log folders. */
  readonly highWatermarks: ReadonlyMap<string, Offset>;
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #bootId: string | undefined;
  #isBootIdSaved: boolean;
  #savedHighWatermarks = '';

  private constructor(found: FoundCheckpoint) {
    const { disk, folder, highWatermarks, bootId, wasCleanShutdown, isBootIdSaved } = found;
    this.#disk = disk;
    this.#folder = folder;
    this.#bootId = bootId;
    this.#isBootIdSaved = isBootIdSaved;
    this.areUnflushedWritesKept = wasCleanShutdown || isBootIdSaved;
    this.highWatermarks = highWatermarks;
  }

  static async open(disk: Disk, folder: string): Promise<BrokerCheckpoint> {
    const found = await readWholeFile(disk, `${folder}/${highWatermarksFile}`, highWatermarksBytesMax);
    const memory = await readWholeFile(disk, `${folder}/${bootIdFile}`, bootIdBytesMax);
    const bootId = await disk.bootId();
    const wasCleanShutdown = await removeIfExists(disk, `${folder}/${cleanShutdownFile}`);
    if (wasCleanShutdown) await disk.syncFolder(folder);
    const isBootIdSaved = bootId !== undefined && new TextDecoder().decode(memory) === bootId;
    const highWatermarks = found === undefined ? new Map() : readHighWatermarks(found);
    return new BrokerCheckpoint({ disk, folder, highWatermarks, bootId, wasCleanShutdown, isBootIdSaved });
  }

  /**
   * Saves the boot id. Call this method only when all logs are open and no log has lost records. If the boot id is the
   * same at the next start, the broker assumes that the logs still contain all unflushed writes.
   */
  async saveBootId(): Promise<void> {
    if (this.#isBootIdSaved || this.#bootId === undefined) return;
    const ownedBytes = new TextEncoder().encode(this.#bootId);
    await replaceFiles(this.#disk, this.#folder, [{ name: bootIdFile, ownedBytes }]);
    this.#isBootIdSaved = true;
  }

  /**
   * Deletes the file with the boot id. The deletion needs no flush. The file may reappear after a power failure, but
   * its boot id no longer matches after the reboot.
   */
  async removeBootId(): Promise<void> {
    if (!this.#isBootIdSaved) return;
    this.#isBootIdSaved = false;
    await removeIfExists(this.#disk, `${this.#folder}/${bootIdFile}`);
  }

  async saveHighWatermarks(highWatermarks: ReadonlyMap<string, Offset>): Promise<void> {
    const text = [...highWatermarks].map(([name, highWatermark]) => `${name} ${highWatermark}\n`).join('');
    if (text === this.#savedHighWatermarks) return;
    const body = new TextEncoder().encode(text);
    const head = new TextEncoder().encode(`${crc32c(body).toString(16).padStart(8, '0')}\n`);
    const ownedBytes = Uint8Array.of(...head, ...body);
    await replaceFiles(this.#disk, this.#folder, [{ name: highWatermarksFile, ownedBytes }]);
    this.#savedHighWatermarks = text;
  }

  /** Writes the marker file of a clean shutdown. Call this method only when all logs are closed and flushed. */
  saveCleanShutdown(): Promise<void> {
    return replaceFiles(this.#disk, this.#folder, [{ name: cleanShutdownFile, ownedBytes: new Uint8Array(0) }]);
  }
}

interface FoundCheckpoint {
  readonly disk: Disk;
  readonly folder: string;
  readonly highWatermarks: ReadonlyMap<string, Offset>;
  readonly bootId: string | undefined;
  readonly wasCleanShutdown: boolean;
  readonly isBootIdSaved: boolean;
}

function readHighWatermarks(ownedBytes: Uint8Array): ReadonlyMap<string, Offset> {
  const head = new TextDecoder().decode(ownedBytes.subarray(0, 9));
  const body = ownedBytes.subarray(9);
  const highWatermarks = new Map<string, Offset>();
  if (head !== `${crc32c(body).toString(16).padStart(8, '0')}\n`) return highWatermarks;
  for (const line of new TextDecoder().decode(body).split('\n')) {
    const [name = '', value = ''] = line.split(' ');
    const highWatermark = parseOffset(Number(value));
    if (name !== '' && highWatermark.ok) highWatermarks.set(name, highWatermark.value);
  }
  return highWatermarks;
}
