/**
 * Decodes protobuf messages without their schema. The result has the format of `protoc --decode_raw`. It shows field
 * numbers, because only the schema contains the field names.
 */

interface Varint {
  readonly value: bigint;
  /** Index of the first byte after the varint. */
  readonly end: number;
}

/** Nested messages are decoded up to this depth. */
const depthMax = 20;
const fieldNumberMax = 2 ** 29 - 1;
const varintBytesMax = 10;

/**
 * Returns the message as text, or undefined if the bytes are not a valid message. The function does not support groups,
 * which are deprecated in protobuf.
 */
export function decodeProtobuf(bytes: Uint8Array): string | undefined {
  return bytes.length === 0 ? undefined : fieldLines(bytes, 0)?.join('\n');
}

function fieldLines(bytes: Uint8Array, depth: number): string[] | undefined {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = readVarint(bytes, at);
    const number = tag === undefined ? 0 : Number(tag.value >> 3n);
    if (tag === undefined || number === 0 || number > fieldNumberMax) return undefined;
    const field = readField(bytes.subarray(tag.end), Number(tag.value & 7n), depth);
    if (field === undefined) return undefined;
    const { text, length } = field;
    if (typeof text === 'string') lines.push(`${number}: ${text}`);
    else for (const line of [`${number} {`, ...text, '}']) lines.push(line);
    at = tag.end + length;
  }
  return depth === 0 ? lines : lines.map((line) => `  ${line}`);
}

interface Field {
  /** The lines of an embedded message, or the text of one value. */
  readonly text: string | readonly string[];
  readonly length: number;
}

function readField(bytes: Uint8Array, wireType: number, depth: number): Field | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const varint = wireType === 0 || wireType === 2 ? readVarint(bytes, 0) : undefined;
  if (wireType === 0 && varint !== undefined) return { text: `${varint.value}`, length: varint.end };
  // Only the schema tells whether a field with a fixed length is an integer or a floating-point number. So the text
  // shows both interpretations.
  if (wireType === 1 && bytes.length >= 8)
    return { text: `${hex(view.getBigUint64(0, true), 16)}  # double ${view.getFloat64(0, true)}`, length: 8 };
  if (wireType === 5 && bytes.length >= 4)
    return { text: `${hex(view.getUint32(0, true), 8)}  # float ${view.getFloat32(0, true)}`, length: 4 };
  if (wireType !== 2 || varint === undefined) return undefined;
  const length = varint.end + Number(varint.value);
  if (length > bytes.length) return undefined;
  return { text: contentText(bytes.subarray(varint.end, length), depth), length };
}

/** Returns the contents of a field with the wire type 2: text, another message, or other bytes. */
function contentText(bytes: Uint8Array, depth: number): string | readonly string[] {
  const text = decodeText(bytes);
  if (text !== undefined) return JSON.stringify(text);
  const lines = depth < depthMax ? fieldLines(bytes, depth + 1) : undefined;
  return lines ?? `"${Array.from(bytes, (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('')}"`;
}

/**
 * Returns the bytes as text. Returns undefined if the bytes are not UTF-8, or if they contain control characters other
 * than line breaks and tabs.
 */
function decodeText(bytes: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    // oxlint-disable-next-line no-control-regex
    return /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

function readVarint(bytes: Uint8Array, start: number): Varint | undefined {
  let value = 0n;
  for (let at = start; at < Math.min(bytes.length, start + varintBytesMax); at += 1) {
    const byte = bytes[at] ?? 0;
    value |= BigInt(byte & 0x7f) << BigInt(7 * (at - start));
    if (byte < 0x80) return { value: BigInt.asUintN(64, value), end: at + 1 };
  }
  return undefined;
}

function hex(value: bigint | number, digits: number): string {
  return `0x${value.toString(16).padStart(digits, '0')}`;
}
