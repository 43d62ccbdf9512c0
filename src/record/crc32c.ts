/**
 * CRC-32C (Castagnoli), the checksum of all stored data: batches, Raft entries, checkpoints. The JavaScript
 * implementation is slicing-by-8 (Kounavis and Berry, 2005). Entry n of table k is the CRC of the byte n followed by k
 * zero bytes. With these tables, the code processes eight bytes with eight lookups.
 */
import { createRequire } from 'node:module';

/** The Castagnoli polynomial with reversed bits. */
const polynomial = 0x82f63b78;
const slices = 8;

export function crc32cSliced(bytes: Uint8Array, before = 0): number {
  let crc = ~before;
  let at = 0;
  for (const end = bytes.length - (bytes.length % slices); at < end; at += slices) {
    const low =
      crc ^
      (byteAt(bytes, at) |
        (byteAt(bytes, at + 1) << 8) |
        (byteAt(bytes, at + 2) << 16) |
        (byteAt(bytes, at + 3) << 24));
    crc =
      entry(7, low & 0xff) ^
      entry(6, (low >>> 8) & 0xff) ^
      entry(5, (low >>> 16) & 0xff) ^
      entry(4, low >>> 24) ^
      entry(3, byteAt(bytes, at + 4)) ^
      entry(2, byteAt(bytes, at + 5)) ^
      entry(1, byteAt(bytes, at + 6)) ^
      entry(0, byteAt(bytes, at + 7));
  }
  for (; at < bytes.length; at += 1) crc = entry(0, (crc ^ byteAt(bytes, at)) & 0xff) ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** Entry n of table k is at index k * 256 + n of this array. */
const tables = makeTables();

function entry(slice: number, byte: number): number {
  return tables[slice * 256 + byte] as number;
}

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] as number;
}

function makeTables(): Int32Array {
  const made = new Int32Array(slices * 256);
  for (let byte = 0; byte < 256; byte += 1) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc & 1) === 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
    made[byte] = crc;
  }
  for (let at = 256; at < made.length; at += 1) {
    const shorter = made[at - 256] as number;
    made[at] = (made[shorter & 0xff] as number) ^ (shorter >>> 8);
  }
  return made;
}

// The speed of the native module `@node-rs/crc32` depends on its version. On x64, the checksum of 1 MiB takes 50 us
// with version 1.10.7, and 220 us with version 1.10.8. Run `make bench-parts ONLY=records` before you change the
// version of the native module.

/**
 * Calculates a checksum. For data in several parts, pass the checksum of the previous parts: `crc32c(b, crc32c(a))` is
 * the checksum of the bytes a followed by the bytes b.
 */
export type Crc32c = (bytes: Uint8Array, before?: number) => number;

/** The standard test value for CRC-32C. */
const checkInput = Uint8Array.from('123456789', (digit) => digit.charCodeAt(0));
const checkSum = 0xe3069283;

/**
 * For data that is shorter than this limit, the JavaScript implementation is faster than a call of the native module.
 */
const nativeBytesMin = 64;

export const crc32c: Crc32c = chooseCrc32c(() => createRequire(import.meta.url)('@node-rs/crc32') as unknown);

export function chooseCrc32c(load: () => unknown): Crc32c {
  try {
    const { crc32c: native } = load() as { readonly crc32c: Crc32c };
    // This test detects a native module that calculates wrong checksums. If this process used such a module, other
    // processes would reject all its data.
    if (native(checkInput) === checkSum)
      return (bytes, before) => (bytes.length < nativeBytesMin ? crc32cSliced(bytes, before) : native(bytes, before));
  } catch {
    // The native module does not exist for this platform.
  }
  return crc32cSliced;
}
