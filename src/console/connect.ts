/**
 * The JSON format of the API: the conventions of the Connect protocol. A response stream is a sequence of frames. Each
 * frame has one byte of flags, the length of the message in four bytes, and the message.
 */

/** The error of a call, as the Connect protocol describes it. */
export interface CallError {
  readonly code?: string;
  readonly message?: string;
}

/**
 * Removes the last part of a message if that part recommends an API method, such as `; ListTopics lists all topics`.
 */
export function withoutMethodHint(message: string): string {
  return message.replace(/; (?:Get|List)[A-Z][^;]*$/, '');
}

/**
 * Returns the value of an integer field. JSON represents 64-bit integers as strings, and omits fields with the value 0.
 */
export function int(value: string | number | undefined): number {
  return Number(value ?? 0);
}

const headerBytes = 5;
const endOfStreamFlag = 2;

export function encodeFrame(message: object): Uint8Array<ArrayBuffer> {
  const json = new TextEncoder().encode(JSON.stringify(message));
  const frame = new Uint8Array(headerBytes + json.length);
  new DataView(frame.buffer).setUint32(1, json.length);
  frame.set(json, headerBytes);
  return frame;
}

export interface Frame {
  readonly isLast: boolean;
  readonly text: string;
}

/** Reads frames from the chunks of a response. */
export class FrameReader {
  #chunks: Uint8Array[] = [];
  #byteCount = 0;
  #neededBytes = headerBytes;

  /** Adds a chunk, and returns the frames that are now complete. */
  read(chunk: Uint8Array): Frame[] {
    this.#chunks.push(chunk);
    this.#byteCount += chunk.length;
    // A large frame consists of many chunks. The reader joins the chunks only once, when the frame is complete.
    if (this.#byteCount < this.#neededBytes) return [];
    const bytes = this.#join();
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const frames: Frame[] = [];
    let at = 0;
    this.#neededBytes = headerBytes;
    while (bytes.length - at >= headerBytes) {
      const end = at + headerBytes + view.getUint32(at + 1);
      if (end > bytes.length) {
        this.#neededBytes = end - at;
        break;
      }
      const text = new TextDecoder().decode(bytes.subarray(at + headerBytes, end));
      frames.push({ isLast: (view.getUint8(at) & endOfStreamFlag) !== 0, text });
      at = end;
    }
    this.#chunks = [bytes.subarray(at)];
    this.#byteCount = bytes.length - at;
    return frames;
  }

  #join(): Uint8Array {
    const [first = new Uint8Array()] = this.#chunks;
    if (this.#chunks.length === 1) return first;
    const joined = new Uint8Array(this.#byteCount);
    let at = 0;
    for (const chunk of this.#chunks) {
      joined.set(chunk, at);
      at += chunk.length;
    }
    return joined;
  }
}
