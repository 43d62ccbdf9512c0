/**
 * Implements an open file of `NodeDisk`, and converts system errors to DiskErrors.
 */
import { assert } from '../../base/assert.ts';
import { DiskError, type DiskFile, type DiskProblem } from '../../ports/disk.ts';
import type { DiskFunctions } from './functions.ts';

const problems: Readonly<Record<string, DiskProblem>> = {
  ENOENT: 'missing',
  ENOTDIR: 'missing',
  EEXIST: 'exists',
  ENOTEMPTY: 'not-empty',
  ENOSPC: 'full',
  EDQUOT: 'full',
  EBADF: 'closed',
};

/** If `call` fails with a system error, wraps that error in a DiskError as its `cause`. */
export async function withDiskErrors<Value>(
  facts: { readonly operation: string; readonly path: string },
  call: () => Promise<Value>,
): Promise<Value> {
  try {
    return await call();
  } catch (cause) {
    if (cause instanceof DiskError) throw cause;
    throw new DiskError(problems[codeOf(cause)] ?? 'io', facts, cause);
  }
}

/** Returns the code of a system error, such as ENOENT, or an empty string for other errors. */
export function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : '';
}

/** Maximum number of parts in one write on Linux (IOV_MAX). */
const partsPerWriteMax = 1024;

export class NodeDiskFile implements DiskFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #functions: DiskFunctions;
  /**
   * Second descriptor of this file. `writeDurably` uses it to write and sync in one operation. The promise resolves to
   * undefined if the system has no such operation.
   */
  #durable: Promise<number | undefined> | undefined;
  #isOpen = true;
  #inFlight = 0;
  #onIdle: (() => void) | undefined;

  constructor(path: string, descriptor: number, functions: DiskFunctions) {
    this.path = path;
    this.#descriptor = descriptor;
    this.#functions = functions;
  }

  sizeBytes(): Promise<number> {
    return this.#perform('size', () => this.#functions.sizeBytes(this.#descriptor));
  }

  write(position: number, ownedParts: readonly Uint8Array[]): Promise<void> {
    this.#assertPlace(position);
    return this.#perform('write', () =>
      this.#writeAll(position, ownedParts, (parts, at) => this.#functions.write(this.#descriptor, parts, at)),
    );
  }

  writeDurably(position: number, ownedParts: readonly Uint8Array[]): Promise<void> {
    this.#assertPlace(position);
    return this.#perform('write', async () => {
      this.#durable ??= this.#functions.openDurable(this.#descriptor);
      const durable = await this.#durable;
      await this.#writeAll(position, ownedParts, (parts, at) =>
        durable === undefined
          ? this.#functions.write(this.#descriptor, parts, at)
          : this.#functions.writeDurably(durable, parts, at),
      );
      if (durable === undefined) await this.#functions.syncData(this.#descriptor);
    });
  }

  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    this.#assertPlace(position);
    this.#assertPlace(length);
    assert(into === undefined || into.length >= length, 'the buffer must be large enough for the read', { length });
    return this.#perform('read', () => this.#readAll(position, length, into));
  }

  sync(): Promise<void> {
    return this.#perform('sync', () => this.#functions.syncData(this.#descriptor));
  }

  truncate(sizeBytes: number): Promise<void> {
    this.#assertPlace(sizeBytes);
    return this.#perform('truncate', () => this.#functions.truncate(this.#descriptor, sizeBytes));
  }

  async close(): Promise<void> {
    this.#mustBeOpen('close');
    this.#isOpen = false;
    // Waits until no operation is running. After `close`, the system can give the same descriptor to another file. A
    // write that is still running could then change that file.
    if (this.#inFlight > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    const durable = await this.#durable;
    await withDiskErrors({ operation: 'close', path: this.path }, async () => {
      try {
        if (durable !== undefined) await this.#functions.close(durable);
      } finally {
        await this.#functions.close(this.#descriptor);
      }
    });
  }

  async #perform<Value>(operation: string, call: () => Promise<Value>): Promise<Value> {
    this.#mustBeOpen(operation);
    this.#inFlight += 1;
    try {
      return await withDiskErrors({ operation, path: this.path }, call);
    } finally {
      this.#inFlight -= 1;
      assert(this.#inFlight >= 0, 'an operation must not end twice', { path: this.path });
      if (this.#inFlight === 0) this.#onIdle?.();
    }
  }

  /**
   * Writes all parts, with several system calls if necessary. One call may write fewer bytes than requested, for
   * example if the disk is nearly full.
   */
  async #writeAll(
    position: number,
    ownedParts: readonly Uint8Array[],
    write: (parts: readonly Uint8Array[], position: number) => Promise<number>,
  ): Promise<void> {
    let at = position;
    let parts = ownedParts.filter((part) => part.length > 0);
    while (parts.length > 0) {
      const written = await write(parts.slice(0, partsPerWriteMax), at);
      if (written === 0) throw new DiskError('io', { operation: 'write', path: this.path });
      at += written;
      parts = withoutFirst(parts, written);
    }
  }

  async #readAll(position: number, length: number, into: Uint8Array | undefined): Promise<Uint8Array> {
    const bytes = into?.subarray(0, length) ?? new Uint8Array(Buffer.allocUnsafeSlow(length).buffer, 0, length);
    let filled = 0;
    while (filled < length) {
      const read = await this.#functions.read(this.#descriptor, bytes.subarray(filled), position + filled);
      assert(read <= length - filled, 'a read must not return more bytes than requested', { path: this.path, read });
      if (read === 0) return into === undefined ? bytes.slice(0, filled) : bytes.subarray(0, filled);
      filled += read;
    }
    return bytes;
  }

  #mustBeOpen(operation: string): void {
    if (!this.#isOpen) throw new DiskError('closed', { operation, path: this.path });
  }

  #assertPlace(value: number): void {
    assert(
      Number.isSafeInteger(value) && value >= 0,
      'a position in a file must be a whole number from 0 to 2^53-1',
      () => ({
        value,
        path: this.path,
      }),
    );
  }
}

function withoutFirst(parts: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let left = bytes;
  let whole = 0;
  for (let part = parts[0]; part !== undefined && part.length <= left; part = parts[whole]) {
    left -= part.length;
    whole += 1;
  }
  const rest = parts.slice(whole);
  if (left > 0 && rest[0] !== undefined) rest[0] = rest[0].subarray(left);
  return rest;
}
