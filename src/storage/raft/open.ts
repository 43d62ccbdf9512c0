/**
 * Opens the Raft store: creates its files at the first start, and verifies all files at later starts.
 *
 * The store syncs each batch both in the key-value store and in the redo log. A restart compares the state record of
 * the key-value store with the newest slot of the redo log:
 *
 *   state in the key-value store           | meaning                                     | result
 *   ---------------------------------------+---------------------------------------------+------------------------
 *   same as in the slot                    | normal                                      | `agree`
 *   one batch older                        | the store did not get the last batch, or    | `redo`: write the batch
 *                                          | lost it                                     | of the slot again
 *   one batch newer, follows the slot      | the slot did not get the last batch, or is  | `write-slot`
 *                                          | damaged                                     |
 *   anything else, or unreadable           | the store or the slot lost several batches  | damaged
 *
 * This comparison shows whether the key-value store or the redo log has lost an acknowledged batch. It cannot detect a
 * loss if both contain the same old state, for example because an operator has restored an old copy of the directory.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { DirectoryId } from '../../base/ids.ts';
import { nextIndex, type LogIndex } from '../../base/positions.ts';
import { ok, type Result } from '../../base/result.ts';
import type { Disk } from '../../ports/disk.ts';
import { StoreDamageError, type KeyValueStore, type KeyValueStores } from '../../ports/key-value-store.ts';
import type { StorageDirectory } from '../directory.ts';
import { settleAll } from './batch-writer.ts';
import { RaftLogIndex } from './log-index.ts';
import {
  chainAfter,
  decodeEntryRecord,
  decodeState,
  encodeState,
  entryHeaderBytes,
  entryKey,
  initialFacts,
  keysBegin,
  keysEnd,
  refusedAsDamaged,
  stateKey,
  writesForState,
  type ChainedEntry,
  type EncodedState,
  type LogPlace,
  type PlacedRecord,
  type RaftDamage,
  type RaftEntryRecord,
  type RaftState,
} from './records.ts';
import { readSlots, RedoLog, type SlotContent, type SlotReading, type SlotReadings } from './redo-log.ts';
import { RaftSnapshots } from './snapshots.ts';

export type RecoveryVerdict =
  | { readonly type: 'agree'; readonly state: EncodedState }
  | { readonly type: 'redo'; readonly state: EncodedState; readonly redo: readonly PlacedRecord[] }
  | { readonly type: 'write-slot'; readonly state: EncodedState };

/**
 * Returns the newest slot of the redo log. The Raft store calls this function before it opens the key-value store,
 * because LevelDB changes files when it opens them. If the redo log shows damage, the LevelDB files must stay
 * unchanged.
 */
export function decideNewestSlot(slots: SlotReadings, directory: DirectoryId): Result<SlotContent, RaftDamage> {
  const [first, second] = slots.map(contentOf);
  const newest = newerOf(first, second);
  if (newest === undefined)
    return refusedAsDamaged('both slots of the redo log are unreadable', { slots: slots.map(describeSlot) });
  const { directoryId, sequence } = newest.state.state;
  if (directoryId !== directory)
    return refusedAsDamaged('the redo log belongs to another directory', { directoryId, wanted: directory });
  const older = newest === first ? second : first;
  // Batches alternate between the two slots, so the slots contain consecutive batches.
  // If the batches are not consecutive, one of the slots is an old copy.
  if (older !== undefined && newest.state.state.previousCrc !== older.state.crc)
    return refusedAsDamaged('the slots of the redo log do not contain consecutive batches', { sequence });
  return ok(newest);
}

export function decideRecovery(slot: SlotContent, stored: EncodedState): Result<RecoveryVerdict, RaftDamage> {
  const written = slot.state;
  const facts = { storedSequence: stored.state.sequence, sentinelSequence: written.state.sequence };
  const ahead = stored.state.sequence - written.state.sequence;
  if (ahead === 0 && stored.crc === written.crc) return ok({ type: 'agree', state: stored });
  if (ahead === 1 && stored.state.previousCrc === written.crc) return ok({ type: 'write-slot', state: stored });
  if (ahead === -1 && written.state.previousCrc === stored.crc) {
    // A slot without records is written only after the key-value store has synced the batch. The batch is missing now,
    // so the key-value store has lost it after the sync.
    if (slot.redo === undefined) return refusedAsDamaged('the key-value store lost its last batch', facts);
    return ok({ type: 'redo', state: written, redo: slot.redo });
  }
  if (ahead < 0) return refusedAsDamaged('the key-value store lost its last batches', facts);
  if (ahead > 0) return refusedAsDamaged('the redo log is older than the key-value store', facts);
  return refusedAsDamaged('the key-value store and the redo log have different histories', facts);
}

function contentOf(slot: SlotReading): SlotContent | undefined {
  return slot.type === 'whole' ? slot.content : undefined;
}

function newerOf(first: SlotContent | undefined, second: SlotContent | undefined): SlotContent | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  return first.state.state.sequence >= second.state.state.sequence ? first : second;
}

function describeSlot(slot: SlotReading): string {
  return slot.type === 'unreadable' ? slot.why : slot.type;
}

// Reads the whole log, and verifies the key, the checksum and the chain value of each entry. The last log entry must
// match the state record. These checks detect every lost entry.

interface LogScan {
  readonly log: RaftLogIndex;
  readonly recent: readonly RaftEntryRecord[];
  /** Keys that still have to be deleted, because their entries precede the start of the log. */
  readonly surplusKeys: readonly string[];
}

/**
 * Number of entries that the scan loads into memory at once. The number is small, because the size of an entry can be
 * several megabytes.
 */
const pageEntriesMax = 32;

async function scanLog(
  store: KeyValueStore,
  { logStart, logLast }: RaftState,
  { recentBytesMax, onEntry }: RaftStoreOptions,
): Promise<Result<LogScan, RaftDamage>> {
  const log = new RaftLogIndex(logStart);
  const surplusKeys: string[] = [];
  let recent: RaftEntryRecord[] = [];
  let recentBytes = 0;
  for (let from = keysBegin; ;) {
    const page = await store.range({ from, below: keysEnd, entriesMax: pageEntriesMax });
    for (const [key, value] of page) {
      if (key === stateKey) continue;
      if (key <= entryKey(logStart.index) && key >= entryKey(0)) {
        surplusKeys.push(key);
        continue;
      }
      const entry = checkNextEntry(log.last, logLast.index, [key, value]);
      if (!entry.ok) return entry;
      const { index, term, payload } = entry.value;
      log.append(entry.value);
      onEntry?.({ index, term, payload });
      recent.push({ index, term, payload });
      recentBytes += entryBytes(payload);
      // The loop removes old entries only when the list has grown to twice its maximum size. If it removed entries
      // after each page, it would copy the whole list each time.
      if (recentBytes <= recentBytesMax * 2) continue;
      recent = newestEntries(recent, recentBytesMax);
      recentBytes = recent.reduce((sum, each) => sum + entryBytes(each.payload), 0);
    }
    const last = page.at(-1);
    if (last === undefined) break;
    const next = `${last[0]} `;
    // A damaged store can return keys in the wrong order, which would make the scan run forever.
    if (next <= from) return refusedAsDamaged('the keys of the key-value store are out of order', { key: last[0] });
    from = next;
  }
  const { index, term, chain } = log.last;
  if (index !== logLast.index || term !== logLast.term || chain !== logLast.chain)
    return refusedAsDamaged('the last log entry does not match the state record', {
      lastIndex: index,
      wantedIndex: logLast.index,
    });
  return ok({ log, recent: newestEntries(recent, recentBytesMax), surplusKeys });
}

function checkNextEntry(
  previous: LogPlace,
  lastIndex: LogIndex,
  [key, value]: readonly [key: string, value: Uint8Array],
): Result<ChainedEntry, RaftDamage> {
  const index = nextIndex(previous.index);
  if (index > lastIndex || key !== entryKey(index))
    return refusedAsDamaged('the log has a gap or an unexpected entry', { wantedIndex: index, lastIndex, key });
  const decoded = decodeEntryRecord(value);
  if (!decoded.ok) return refusedAsDamaged(decoded.problem, { index });
  const entry = decoded.value;
  if (entry.index !== index || entry.term < previous.term || entry.chain !== chainAfter(previous.chain, entry))
    return refusedAsDamaged('a log entry does not follow the previous log entry', { index });
  return ok(entry);
}

function newestEntries(entries: readonly RaftEntryRecord[], bytesMax: number): RaftEntryRecord[] {
  let bytes = 0;
  const firstTooOld = entries.findLastIndex(({ payload }) => {
    bytes += entryBytes(payload);
    return bytes > bytesMax;
  });
  return entries.slice(firstTooOld + 1);
}

function entryBytes(payload: Uint8Array): number {
  return entryHeaderBytes + payload.length;
}

export interface RaftStoreOptions {
  readonly disk: Disk;
  /** Opens the key-value stores. Their paths must be relative to the same root folder as the paths of `disk`. */
  readonly stores: KeyValueStores;
  /** The storage directory, which this process has locked. The Raft store is in a subfolder of this directory. */
  readonly directory: StorageDirectory;
  /** Maximum total size of the newest entries that `takeContent` returns. */
  readonly recentBytesMax: number;
  /** While the store is opening, it calls this function with each entry of the log, in order. */
  readonly onEntry?: (entry: RaftEntryRecord) => void;
}

export interface OpenedFiles {
  readonly store: KeyValueStore;
  readonly redoLog: RedoLog;
  readonly state: EncodedState;
  readonly scan: LogScan;
  readonly snapshots: RaftSnapshots;
  readonly recovery: RecoveryVerdict['type'];
}

const storeName = 'raft';
const surplusKeysPerBatchMax = 1024;

export function raftFolder(directory: StorageDirectory): string {
  return `${directory.folder}/${storeName}`;
}

export function raftSnapshotsFolder(directory: StorageDirectory): string {
  return `${raftFolder(directory)}/snapshots`;
}

function storePath(folder: string): string {
  return `${folder}/level`;
}

/**
 * If the files are damaged, the function returns a problem, and does not change the files. If the disk fails, the
 * promise rejects.
 */
export async function openRaftFiles(options: RaftStoreOptions): Promise<Result<OpenedFiles, RaftDamage>> {
  const { disk, directory, stores } = options;
  const folder = raftFolder(directory);
  let store: KeyValueStore | undefined;
  const isNew = !directory.hasStore(storeName);
  if (isNew) {
    const made = await makeFiles(options);
    if (!made.ok) return made;
    // The new store stays open. Closing it and opening it again would make the first start much slower.
    store = made.value;
  }
  let opened: Result<OpenedFiles, RaftDamage> | undefined;
  try {
    const slot = decideNewestSlot(await readSlots(disk, folder), directory.directoryId);
    if (!slot.ok) return slot;
    if (store === undefined) {
      const found = await orDamage('the key-value store cannot be opened', () => stores.open(storePath(folder)));
      if (!found.ok) return found;
      store = found.value;
    }
    opened = await recover(options, { store, slot: slot.value, isNew });
    return opened;
  } finally {
    if (opened?.ok !== true) await store?.close();
  }
}

/**
 * Creates the files of a new store. The function writes an empty batch into each slot of the redo log, so that no slot
 * is unused. An unreadable slot then always means damage or an interrupted write.
 */
async function makeFiles({ disk, directory, stores }: RaftStoreOptions): Promise<Result<KeyValueStore, RaftDamage>> {
  const folder = raftFolder(directory);
  const slots = await readSlots(disk, folder);
  if (slots.some((slot) => slot.type === 'whole' && slot.content.state.state.sequence > 1))
    return refusedAsDamaged('the directory contains a raft store, but the file "meta" does not list this store');
  await disk.makeFolder(raftSnapshotsFolder(directory));
  // The key-value store could create its own folder. This function creates it instead, because the folder's directory
  // entry must be synced.
  await disk.makeFolder(storePath(folder));
  const store = await stores.open(storePath(folder));
  const first = firstState(directory.directoryId);
  const second = encodeState({ ...first.state, sequence: 1, previousCrc: first.crc });
  try {
    const redoLog = await RedoLog.open(disk, folder);
    // The order of these writes does not matter. If a crash interrupts them, the file `meta` does not list the store
    // yet, and the next start creates the store again.
    await settleAll([
      store.batch([{ type: 'put', key: stateKey, value: second.bytes }], { sync: true }),
      redoLog.write({ state: first, redo: [] }),
      redoLog.write({ state: second, redo: [] }),
      ...[storePath(folder), folder, directory.folder].map((made) => disk.syncFolder(made)),
    ]);
    await redoLog.close();
    await directory.addStore(storeName);
  } catch (cause) {
    await store.close();
    throw cause;
  }
  return ok(store);
}

function firstState(directoryId: DirectoryId): EncodedState {
  return encodeState({ ...initialFacts, sequence: 0, previousCrc: 0, directoryId });
}

async function recover(
  options: RaftStoreOptions,
  { store, slot, isNew }: { store: KeyValueStore; slot: SlotContent; isNew: boolean },
): Promise<Result<OpenedFiles, RaftDamage>> {
  const stored = await readState(store);
  if (!stored.ok) return stored;
  const verdict = decideRecovery(slot, stored.value);
  if (!verdict.ok) return verdict;
  const { state } = verdict.value;
  if (verdict.value.type === 'redo') {
    const lastBefore = stored.value.state.logLast.index;
    await store.batch(writesForState({ lastBefore, next: state, records: verdict.value.redo }), { sync: true });
  }
  const scanned = await orDamage('the key-value store cannot be read completely', () =>
    scanLog(store, state.state, options),
  );
  if (!scanned.ok) return scanned;
  if (!scanned.value.ok) return scanned.value;
  const snapshots = await RaftSnapshots.open(
    options.disk,
    raftSnapshotsFolder(options.directory),
    state.state.snapshot,
  );
  if (!snapshots.ok) return snapshots;
  await dropKeys(store, scanned.value.value.surplusKeys);
  const redoLog = await RedoLog.open(options.disk, raftFolder(options.directory));
  // The files of a new store are already durable.
  if (!isNew) await completeRecovery({ store, redoLog, state, redo: redoOf(verdict.value, slot) });
  return ok({
    store,
    redoLog,
    state,
    scan: scanned.value.value,
    snapshots: snapshots.value,
    recovery: verdict.value.type,
  });
}

/**
 * Writes the recovered state again, because it may not be on the disk. If the process was killed or a sync failed, a
 * restart can read bytes that exist only in the page cache. The function writes to the key-value store first, and then
 * to the slot. The order matters for a slot without records: a restart treats such a slot as proof that the key-value
 * store has synced the batch.
 */
async function completeRecovery({
  store,
  redoLog,
  state,
  redo,
}: {
  store: KeyValueStore;
  redoLog: RedoLog;
  state: EncodedState;
  redo: SlotContent['redo'];
}): Promise<void> {
  await store.batch([{ type: 'put', key: stateKey, value: state.bytes }], { sync: true });
  await redoLog.write({ state, redo });
}

/**
 * Returns the records of the last batch, which recovery writes to the redo log again. Returns undefined if only the
 * key-value store has the records of this batch.
 */
function redoOf(verdict: RecoveryVerdict, slot: SlotContent): SlotContent['redo'] {
  switch (verdict.type) {
    case 'agree':
      return slot.redo;
    case 'redo':
      return verdict.redo;
    case 'write-slot':
      return undefined;
    default:
      return assertUnreachable(verdict);
  }
}

async function readState(store: KeyValueStore): Promise<Result<EncodedState, RaftDamage>> {
  const bytes = await orDamage('the key-value store cannot read the state record', () => store.get(stateKey));
  if (!bytes.ok) return bytes;
  if (bytes.value === undefined) return refusedAsDamaged('the state record is missing');
  const state = decodeState(bytes.value);
  return state.ok ? state : refusedAsDamaged(state.problem);
}

/** Deletes entries without a sync. If they reappear after a crash, the next start deletes them again. */
async function dropKeys(store: KeyValueStore, keys: readonly string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += surplusKeysPerBatchMax) {
    const batch = keys.slice(at, at + surplusKeysPerBatchMax);
    await store.batch(
      batch.map((key) => ({ type: 'remove', key })),
      { sync: false },
    );
  }
}

/**
 * Runs `read`. If the key-value store reports damage, the function returns a problem that tells the operator to replace
 * the voter. The function rethrows all other errors, because they may be temporary.
 */
async function orDamage<Value>(what: string, read: () => Promise<Value>): Promise<Result<Value, RaftDamage>> {
  try {
    return ok(await read());
  } catch (cause) {
    if (!(cause instanceof StoreDamageError)) throw cause;
    return refusedAsDamaged(what, { cause: describeCauses(cause) });
  }
}

function describeCauses(cause: unknown): string {
  return cause instanceof Error && cause.cause !== undefined
    ? `${cause.message}: ${describeCauses(cause.cause)}`
    : String(cause);
}
