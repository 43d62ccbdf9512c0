/**
 * The compression codecs and their numbers in Kafka's format. If the release of Node.js has no Zstandard, the process
 * uses a WebAssembly build of Zstandard. The process loads Zstandard only on first use, because most processes never
 * need it.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { compressLz4, decompressLz4 } from './lz4.ts';
import { compressSnappy, decompressSnappy } from './snappy.ts';
import { findZstdOfNode, gzipRoutines, loadZstdWasm, type CodecRoutines } from './zstd.ts';

/** The codecs in the order of their numbers in Kafka's format, from 0 to 4. */
export const codecNames = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
export type CodecName = (typeof codecNames)[number];
export type CompressingCodec = Exclude<CodecName, 'none'>;

export function findCodecName(codecNumber: number): CodecName | undefined {
  return codecNames[codecNumber];
}

export function codecNumberOf(name: CodecName): number {
  return codecNames.indexOf(name);
}

const snappyRoutines: CodecRoutines = { compress: compressSnappy, decompress: decompressSnappy };
const lz4Routines: CodecRoutines = { compress: compressLz4, decompress: decompressLz4 };
let zstdRoutines: CodecRoutines | 'missing' | undefined;

/**
 * Returns the codec with this name. For `zstd`, the result is undefined if this installation does not support
 * Zstandard.
 */
export function findCodec(name: CompressingCodec): CodecRoutines | undefined {
  switch (name) {
    case 'gzip':
      return gzipRoutines;
    case 'snappy':
      return snappyRoutines;
    case 'lz4':
      return lz4Routines;
    case 'zstd':
      zstdRoutines ??= chooseZstd([findZstdOfNode, loadZstdWasm]) ?? 'missing';
      return zstdRoutines === 'missing' ? undefined : zstdRoutines;
    default:
      return assertUnreachable(name);
  }
}

/**
 * The text "Odradek", compressed with the command-line program `zstd`. Before the process uses an implementation of
 * Zstandard, it tests the implementation with this frame.
 */
const knownFrame = Buffer.from('28b52ffd04583900004f64726164656b7fdbe03e', 'hex');
const knownText = 'Odradek';

export function chooseZstd(sources: readonly (() => CodecRoutines | undefined)[]): CodecRoutines | undefined {
  for (const load of sources) {
    try {
      const found = load();
      if (found !== undefined && isKnown(found, knownFrame) && isKnown(found, found.compress(knownBytes))) return found;
    } catch {
      // If an implementation of Zstandard cannot be loaded or does not work, the function tries the next one.
    }
  }
  return undefined;
}

const knownBytes = Uint8Array.from(knownText, (letter) => letter.charCodeAt(0));

function isKnown(codec: CodecRoutines, frame: Uint8Array): boolean {
  const read = codec.decompress(frame, knownBytes.length);
  return read.ok && String.fromCharCode(...read.value) === knownText;
}
