/**
 * The codecs of Node.js: gzip, and Zstandard in Node.js 22.15 or later.
 */
// tidy: package: the process reads the WebAssembly file of the codec only once, like an import
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import zlib from 'node:zlib';
import { assert } from '../../base/assert.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { DecompressProblem } from './output.ts';

export interface CodecRoutines {
  compress(borrowedBytes: Uint8Array): Uint8Array;
  decompress(borrowedBytes: Uint8Array, bytesMax: number): Result<Uint8Array, DecompressProblem>;
}

export const gzipRoutines: CodecRoutines = {
  compress: (borrowedBytes) => zlib.gzipSync(borrowedBytes),
  decompress: (borrowedBytes, maxOutputLength) => caught(() => zlib.gunzipSync(borrowedBytes, { maxOutputLength })),
};

/** The type definitions of Node.js 20 do not contain the Zstandard functions. */
interface ZstdOfNode {
  readonly zstdCompressSync?: (bytes: Uint8Array) => Uint8Array;
  readonly zstdDecompressSync?: (bytes: Uint8Array, options: object) => Uint8Array;
  readonly constants: { readonly [name: string]: number };
}

/**
 * Each frame declares the size of its window, and Zstandard allocates this window before it decompresses any data. A
 * malicious frame could declare a huge window. The codec therefore limits the window to the maximum output size, but
 * always allows a window of 8 MiB (2^23 bytes).
 */
const windowLogMin = 23;

/** Returns the Zstandard codec of Node.js, or undefined if the release of Node.js is earlier than 22.15. */
export function findZstdOfNode(node: ZstdOfNode = zlib): CodecRoutines | undefined {
  const { zstdCompressSync, zstdDecompressSync, constants } = node;
  if (zstdCompressSync === undefined || zstdDecompressSync === undefined) return undefined;
  return {
    compress: (borrowedBytes) => zstdCompressSync(borrowedBytes),
    decompress: (borrowedBytes, maxOutputLength) => {
      const windowLogMax = Math.max(windowLogMin, Math.ceil(Math.log2(maxOutputLength)));
      const params = { [constants['ZSTD_d_windowLogMax'] ?? 0]: windowLogMax };
      return caught(() => zstdDecompressSync(borrowedBytes, { maxOutputLength, params }));
    },
  };
}

function caught(decompress: () => Uint8Array): Result<Uint8Array, DecompressProblem> {
  try {
    return ok(decompress());
  } catch (cause) {
    const code = cause instanceof Error && 'code' in cause ? String(cause.code) : '';
    if (code === 'ERR_BUFFER_TOO_LARGE') return refused('too-large');
    if (/^Z_|^ZSTD_/.test(code)) return refused('garbage');
    throw cause;
  }
}

// Zstandard as WebAssembly, for older releases of Node.js.
//
// This codec uses only the WebAssembly file of `@bokuweb/zstd-wasm`, because the JavaScript code of that package does
// not limit the decompressed size. The functions of the WebAssembly file have one-letter names, and a different version
// of the package can use different letters. `package.json` therefore requires an exact version, and `codecs.ts` tests
// the codec before its first use.

type Call = (...numbers: readonly number[]) => number;

interface Exports {
  readonly f: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  /** Runs the C++ constructors of the WebAssembly module. */
  readonly g: Call;
  readonly h: Call;
  readonly i: Call;
  readonly m: Call;
  readonly r: Call;
  readonly s: Call;
  readonly t: Call;
}

/** The type definitions of Node.js 20 declare `WebAssembly` without its classes. */
declare const WebAssembly: {
  readonly Module: new (binary: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: unknown };
};

/** The default compression level of Zstandard. */
const level = 3;
const pageBytes = 64 * 1024;
const firstTargetBytes = 64 * 1024;
const targetGrowth = 4;
/** The error code of `ZSTD_decompress` when the target is too small. */
const targetTooSmall = 70;

/** Loads the WebAssembly codec. Throws an error if the package `@bokuweb/zstd-wasm` is not installed. */
export function loadZstdWasm(): CodecRoutines {
  const entry = createRequire(import.meta.url).resolve('@bokuweb/zstd-wasm');
  const binary = readFileSync(entry.replace(/index\.node\.js$/, 'zstd.wasm'));
  return new ZstdWasm(new WebAssembly.Module(binary));
}

class ZstdWasm implements CodecRoutines {
  readonly #exports: Exports;

  constructor(module: object) {
    const instance = new WebAssembly.Instance(module, { a: this.#imports() });
    this.#exports = instance.exports as Exports;
    this.#exports.g();
  }

  compress(borrowedBytes: Uint8Array): Uint8Array {
    const { h: isError, i: compressBound, m: compress } = this.#exports;
    const targetBytes = compressBound(borrowedBytes.length);
    return this.#withMemory(borrowedBytes, targetBytes, (target, source) => {
      const bytes = compress(target, targetBytes, source, borrowedBytes.length, level);
      assert(isError(bytes) === 0, 'compression must succeed when the output buffer has the worst-case size', {
        bytes,
      });
      return this.#copyOut(target, bytes);
    });
  }

  /**
   * The decompressed size in a frame can be missing or wrong. The method therefore starts with a small target buffer,
   * and repeats the decompression with a larger one until the output fits.
   */
  decompress(borrowedFrame: Uint8Array, bytesMax: number): Result<Uint8Array, DecompressProblem> {
    const { h: isError, r: decompress } = this.#exports;
    const frameBytes = borrowedFrame.length;
    for (let room = Math.min(bytesMax, firstTargetBytes + frameBytes * targetGrowth); ; room *= targetGrowth) {
      const targetBytes = Math.min(room, bytesMax);
      const outcome = this.#withMemory(borrowedFrame, targetBytes, (target, source) => {
        const bytes = decompress(target, targetBytes, source, frameBytes);
        return isError(bytes) === 0 ? this.#copyOut(target, bytes) : -bytes;
      });
      if (typeof outcome !== 'number') return ok(outcome);
      if (outcome !== targetTooSmall) return refused('garbage');
      if (targetBytes === bytesMax) return refused('too-large');
    }
  }

  #withMemory<Outcome>(
    borrowedSource: Uint8Array,
    targetBytes: number,
    use: (target: number, source: number) => Outcome,
  ): Outcome {
    const { s: allocate, t: release } = this.#exports;
    const target = allocate(targetBytes);
    const source = allocate(borrowedSource.length);
    try {
      assert(target !== 0 && source !== 0, 'the WebAssembly codec must get the memory that it requests');
      this.#memory().set(borrowedSource, source);
      return use(target, source);
    } finally {
      release(source);
      release(target);
    }
  }

  #copyOut(at: number, bytes: number): Uint8Array {
    return this.#memory().slice(at, at + bytes);
  }

  /** Returns a new view for each call, because all existing views become invalid when the WebAssembly memory grows. */
  #memory(): Uint8Array {
    return new Uint8Array(this.#exports.f.buffer);
  }

  /** The functions that the WebAssembly file imports. The codec calls only `e`, which grows the memory. */
  #imports(): object {
    const never = (): never => {
      throw new Error('the codec called an unsupported function');
    };
    return { a: never, b: never, c: never, d: never, e: (bytes: number) => this.#growTo(bytes) };
  }

  #growTo(bytes: number): number {
    const memory = this.#exports.f;
    const missing = (bytes >>> 0) - memory.buffer.byteLength;
    try {
      memory.grow(Math.ceil(missing / pageBytes));
      return 1;
    } catch {
      return 0;
    }
  }
}
