/**
 * The redo log contains a second copy of the last two batches that were written to the key-value store. The redo log
 * consists of two files (slots). Each slot contains one batch:
 *
 *   0         4       8          12           130         134
 *   +---------+-------+----------+------------+-----------+--------------------------------
 *   | crc32c  | magic | redo     | state      | records   | per record: length 4, record
 *   | 4       | 4     | 4        | 118        | bytes 4   |
 *   +---------+-------+----------+------------+-----------+--------------------------------
 *
 * The key-value store can lose a batch without an error. The Raft store therefore writes each batch both to the
 * key-value store and to a slot, in parallel. The batch is durable after both syncs. A slot normally contains the
 * whole batch (`redo` is 1), so a restart can write the batch to the key-value store if the batch is missing there. If
 * a batch is too large for a slot, the Raft store first writes it to the key-value store, and then writes the slot
 * without the records (`redo` is 0). `open.ts` compares the key-value store with the redo log.
 */
import { assert } from '../../base/assert.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { DiskError, type Disk, type DiskFile } from '../../ports/disk.ts';
import { ByteReader, ByteWriter, checksumAfter } from '../byte-codec.ts';
import { decodeEntryRecord, decodeState, stateRecordBytes, type EncodedState, type PlacedRecord } from './records.ts';

export interface SlotContent {
  readonly state: EncodedState;
  /** The entries of the batch; undefined when the batch was too large for the slot. */
  readonly redo: readonly PlacedRecord[] | undefined;
}

export type SlotReading =
  | { readonly type: 'whole'; readonly content: SlotContent }
  /** The slot is damaged, or a crash interrupted its last write. */
  | { readonly type: 'unreadable'; readonly why: string }
  | { readonly type: 'missing' };

export type SlotReadings = readonly [SlotReading, SlotReading];

/** Maximum size of a batch in the redo log. The records of a larger batch are written only to the key-value store. */
export const redoBytesMax = 1024 * 1024;

const magic = 0x4f_44_52_53; // "ODRS"
const headBytes = 12 + stateRecordBytes + 4;
/**
 * Each slot file has at least this size. Most batches are smaller, so writing them does not change the file size. This
 * makes the sync faster.
 */
const reservedBytes = 4096;
const slotBytesMax = headBytes + redoBytesMax;

export function encodeSlot({ state, redo }: SlotContent): Uint8Array {
  const records = redo ?? [];
  const recordsBytes = records.reduce((total, { record }) => total + 4 + record.length, 0);
  assert(recordsBytes <= redoBytesMax, 'a batch in a slot must not exceed the maximum size', { recordsBytes });
  const writer = new ByteWriter(headBytes + recordsBytes)
    .uint32(0)
    .uint32(magic)
    .uint32(redo === undefined ? 0 : 1)
    .raw(state.bytes)
    .uint32(recordsBytes);
  for (const { record } of records) writer.uint32(record.length).raw(record);
  return writer.finishWithChecksum();
}

/**
 * Decodes the batch in a slot. The file can still contain the end of an earlier, longer batch. The function ignores
 * those bytes.
 */
export function decodeSlot(ownedBytes: Uint8Array): Result<SlotContent, string> {
  if (ownedBytes.length < headBytes) return refused('a slot of the redo log is shorter than its header');
  const reader = new ByteReader(ownedBytes);
  const checksum = reader.uint32();
  if (reader.uint32() !== magic) return refused('a slot of the redo log has an unknown format');
  const carriesRedo = reader.uint32() === 1;
  const stateBytes = reader.raw(stateRecordBytes);
  const recordsBytes = reader.uint32();
  if (recordsBytes > reader.remaining) return refused('a slot of the redo log is incomplete');
  if (checksum !== checksumAfter(ownedBytes, 0, headBytes + recordsBytes))
    return refused('the checksum of a slot of the redo log is wrong');
  const state = decodeState(stateBytes);
  if (!state.ok) return state;
  const records: PlacedRecord[] = [];
  for (let at = 0; at < recordsBytes;) {
    const record = reader.raw(reader.uint32());
    const entry = decodeEntryRecord(record);
    if (!entry.ok) return entry;
    records.push({ index: entry.value.index, record });
    at += 4 + record.length;
  }
  return ok({ state: state.value, redo: carriesRedo ? records : undefined });
}

function slotPath(folder: string, slot: number): string {
  return `${folder}/sentinel-${slot}`;
}

export async function readSlots(disk: Disk, folder: string): Promise<SlotReadings> {
  return [await readSlot(disk, slotPath(folder, 0)), await readSlot(disk, slotPath(folder, 1))];
}

async function readSlot(disk: Disk, path: string): Promise<SlotReading> {
  let file: DiskFile;
  try {
    file = await disk.openFile(path, 'existing');
  } catch (cause) {
    if (cause instanceof DiskError && cause.problem === 'missing') return { type: 'missing' };
    throw cause;
  }
  try {
    const content = decodeSlot(await file.read(0, slotBytesMax));
    return content.ok ? { type: 'whole', content: content.value } : { type: 'unreadable', why: content.problem };
  } finally {
    await file.close();
  }
}

export class RedoLog {
  readonly #slots: readonly [DiskFile, DiskFile];

  private constructor(slots: readonly [DiskFile, DiskFile]) {
    this.#slots = slots;
  }

  /** The caller must sync the folder after this call. */
  static async open(disk: Disk, folder: string): Promise<RedoLog> {
    return new RedoLog([await openSlot(disk, slotPath(folder, 0)), await openSlot(disk, slotPath(folder, 1))]);
  }

  /** Writes a batch to one of the two slots. Each slot allows only one write at a time. */
  async write(content: SlotContent): Promise<void> {
    const file = this.#slots[content.state.state.sequence % 2 === 0 ? 0 : 1];
    await file.write(0, [encodeSlot(content)]);
    await file.sync();
  }

  async close(): Promise<void> {
    await this.#slots[0].close();
    await this.#slots[1].close();
  }
}

async function openSlot(disk: Disk, path: string): Promise<DiskFile> {
  const file = await disk.openFile(path, 'create-or-existing');
  // A new slot file is filled with `reservedBytes` zeros, so that the file system allocates the disk space now. Without
  // the zeros, the first writes would have to allocate the space, and their syncs would be slower.
  if ((await file.sizeBytes()) === 0) await file.write(0, [new Uint8Array(reservedBytes)]);
  return file;
}
