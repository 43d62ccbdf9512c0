/**
 * Merges byte arrays (parts) that follow each other in the same buffer. Batches share one buffer if they arrived in one
 * message or were read from the disk together. Most batches can therefore be written or sent as one part.
 */
export function mergeAdjacentParts(parts: readonly Uint8Array[]): readonly Uint8Array[] {
  const merged: Uint8Array[] = [];
  let [first] = parts;
  if (first === undefined) return merged;
  let bytes = 0;
  for (const part of parts) {
    if (part.buffer === first.buffer && part.byteOffset === first.byteOffset + bytes) {
      bytes += part.length;
      continue;
    }
    merged.push(viewFrom(first, bytes));
    first = part;
    bytes = part.length;
  }
  merged.push(viewFrom(first, bytes));
  return merged;
}

function viewFrom(first: Uint8Array, bytes: number): Uint8Array {
  return bytes === first.length ? first : new Uint8Array(first.buffer, first.byteOffset, bytes);
}
