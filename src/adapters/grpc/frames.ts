/**
 * Encodes messages for HTTP/2 streams and TCP connections without allocating buffers. V8 runs a full garbage collection
 * whenever a few dozen megabytes of buffers have been allocated. If each message had a new buffer, garbage collection
 * would use most of the CPU time. Each gRPC message has a header of 5 bytes: one byte for compression (0) and four bytes
 * for the length.
 */
import type { Duplex } from 'node:stream';
import type { OwnedParts } from '../../ports/stream.ts';

export interface MessagePrefix {
  readonly bytes: number;
  /** Writes the prefix at the position `at`, and returns the position after the prefix. */
  write(frame: Uint8Array, at: number, messageBytes: number): number;
}

const grpcPrefix: MessagePrefix = {
  bytes: 5,
  write(frame, at, messageBytes) {
    frame[at] = 0;
    return lengthPrefix.write(frame, at + 1, messageBytes);
  },
};

/** A prefix that contains only the length of the message, in four bytes. */
export const lengthPrefix: MessagePrefix = {
  bytes: 4,
  write(frame, at, messageBytes) {
    frame[at] = messageBytes >>> 24;
    frame[at + 1] = (messageBytes >>> 16) & 0xff;
    frame[at + 2] = (messageBytes >>> 8) & 0xff;
    frame[at + 3] = messageBytes & 0xff;
    return at + 4;
  },
};
/**
 * Message parts below this size are copied into one shared buffer. Copying them is faster than passing them separately
 * to the system call.
 */
const looseBytesMin = 2048;
const blockBytes = 32 * 1024;

export function bytesOf(parts: OwnedParts): number {
  let bytes = 0;
  for (const part of parts) bytes += part.length;
  return bytes;
}

/**
 * Encodes messages as gRPC frames. Parts of at least `looseBytesMin` bytes are not copied, so they must not change
 * until the stream has sent them.
 */
export function ownedFrames(ownedMessages: readonly OwnedParts[]): readonly Uint8Array[] {
  let copiedBytes = 0;
  for (const parts of ownedMessages) {
    copiedBytes += grpcPrefix.bytes;
    for (const part of parts) if (part.length < looseBytesMin) copiedBytes += part.length;
  }
  const copied = Buffer.allocUnsafe(copiedBytes);
  const pieces: Uint8Array[] = [];
  let from = 0;
  let at = 0;
  for (const parts of ownedMessages) {
    at = grpcPrefix.write(copied, at, bytesOf(parts));
    for (const part of parts) {
      if (part.length < looseBytesMin) {
        copied.set(part, at);
        at += part.length;
        continue;
      }
      pieces.push(copied.subarray(from, at), part);
      from = at;
    }
  }
  if (from < at) pieces.push(copied.subarray(from, at));
  return pieces;
}

export interface CopiedFrame {
  readonly pieces: readonly Buffer[];
  readonly blocks: readonly Buffer[];
}

const noBlocks: readonly Buffer[] = [];

export class FrameBlocks {
  readonly #spareMax: number;
  readonly #prefix: MessagePrefix;
  readonly #spare: Buffer[] = [];
  madeCount = 0;

  constructor(spareBytesMax: number, prefix = grpcPrefix) {
    this.#spareMax = Math.ceil(spareBytesMax / blockBytes);
    this.#prefix = prefix;
  }

  copy(borrowedParts: OwnedParts): CopiedFrame {
    const messageBytes = bytesOf(borrowedParts);
    const frameBytes = this.#prefix.bytes + messageBytes;
    const blocks = frameBytes < blockBytes / 2 ? noBlocks : this.#take(frameBytes);
    const restBytes = frameBytes - blocks.length * blockBytes;
    const last = blocks.at(-1);
    const pieces =
      restBytes > 0 || last === undefined
        ? [...blocks, Buffer.allocUnsafe(restBytes)]
        : [...blocks.slice(0, -1), last.subarray(0, blockBytes + restBytes)];
    writeParts(pieces, this.#prefix.write(pieces[0] as Buffer, 0, messageBytes), borrowedParts);
    return { pieces, blocks };
  }

  /**
   * Keeps the blocks for the next frames. The caller must call this method only after the blocks have been sent, or
   * after their stream has been closed.
   */
  release(blocks: readonly Buffer[]): void {
    for (const block of blocks) if (this.#spare.length < this.#spareMax) this.#spare.push(block);
  }

  /**
   * Returns reusable blocks for a frame. If the last part of the frame would fill less than half of a block, `copy`
   * allocates a smaller buffer for this part. The memory limits count only the frame sizes, so nearly empty blocks
   * would use much more memory than the limits allow.
   */
  #take(frameBytes: number): readonly Buffer[] {
    return Array.from({ length: Math.round(frameBytes / blockBytes) }, () => {
      const spare = this.#spare.pop();
      if (spare === undefined) this.madeCount += 1;
      return spare ?? Buffer.allocUnsafeSlow(blockBytes);
    });
  }
}

/** Copies the parts of a message into `pieces`. The message begins at the position `start` of the first piece. */
function writeParts(pieces: readonly Buffer[], start: number, parts: OwnedParts): void {
  let number = 0;
  let piece = pieces[0] as Buffer;
  let at = start;
  for (const part of parts)
    for (let from = 0; from < part.length;) {
      if (at === piece.length) {
        piece = pieces[(number += 1)] as Buffer;
        at = 0;
      }
      const end = Math.min(part.length, from + piece.length - at);
      piece.set(part.subarray(from, end), at);
      at += end - from;
      from = end;
    }
}

/** Calls `onWritten` when the socket has accepted all pieces. If the stream ends first, `onWritten` is not called. */
export function writePieces(stream: Duplex, pieces: readonly Uint8Array[], onWritten: () => void): void {
  if (!stream.writable || stream.closed) return;
  stream.cork();
  pieces.forEach((piece, at) => {
    if (at < pieces.length - 1) stream.write(piece);
    else
      stream.write(piece, (error) => {
        // Checking `error` is not enough: Node.js drops the remaining data of a closed stream without an error.
        if ((error ?? undefined) === undefined && !stream.destroyed && !stream.closed) onWritten();
      });
  });
  stream.uncork();
}
