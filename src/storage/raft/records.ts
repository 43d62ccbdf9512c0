/**
 * The records of the Raft store: their formats, their keys, and the errors for damaged records.
 *
 * The store repairs a damaged record only if it has a correct copy of this record. Without such a copy, the store does
 * not open, and the error explains what to do. If the store opened with a shorter or wrong log, a voter could vote
 * twice or lose acknowledged entries.
 */
import { assert, FaultError, type Facts } from '../../base/assert.ts';
import { directoryId, parseNodeId, voterId, type DirectoryId, type VoterId } from '../../base/ids.ts';
import { indexZero, logIndex, term, termZero, type LogIndex, type Term } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { KeyValueWrite } from '../../ports/key-value-store.ts';
import { crc32c } from '../../record/crc32c.ts';
import { ByteReader, ByteWriter, checksumAfter } from '../byte-codec.ts';

export interface RaftDamage {
  readonly type: 'damaged';
  readonly what: string;
  readonly facts: Facts;
  readonly remedy: string;
}

const remedy =
  'Do not start a voter with this directory again. ' +
  'Remove the voter from the quorum, move the directory away, and add the voter again with an empty directory. ' +
  'The voter then gets a new directory id, and the leader sends all data to the voter. ' +
  'If the voter is the only voter of the quorum, restore a copy of the whole directory instead.';

export function refusedAsDamaged(what: string, facts: Facts = {}): ReturnType<typeof refused<RaftDamage>> {
  return refused({ type: 'damaged', what, facts, remedy });
}

export class RaftDamageError extends FaultError {
  readonly damage: RaftDamage;

  constructor(damage: RaftDamage) {
    super(`the raft store is damaged: ${damage.what}`, { ...damage.facts, remedy: damage.remedy });
    this.damage = damage;
  }
}

// The state record.
// Every batch writes the state record, so that term, vote, truncation and entries become durable together.
//
// crc32c 4 | version 1 | sequence 8 | crc of the state before 4 | directory id 16
//   | term 8 | voted for 4 (0: no voter)
//   | log start: index 8, term 8, chain 4 | log last: index 8, term 8, chain 4
//   | snapshot: exists 1, index 8, term 8, chain 4, size 8, content crc 4
//
// The sequence number in the state record counts batches. Each state record also contains the checksum of the state
// record before it, so a restart can check that two state records are consecutive.

/** The term only increases, and a voter votes only once in a term. */
export interface RaftHardState {
  readonly term: Term;
  readonly votedFor: VoterId | undefined;
}

/** The position of a log entry. `chain` is a checksum over all entries up to this one. */
export interface LogPlace {
  readonly index: LogIndex;
  readonly term: Term;
  readonly chain: number;
}

export interface SnapshotPointer {
  readonly place: LogPlace;
  readonly sizeBytes: number;
  readonly contentCrc: number;
}

export interface StoreSummary {
  readonly hardState: RaftHardState;
  /** The entry directly before the first entry of the log. If the log begins at index 1, all fields are 0. */
  readonly logStart: LogPlace;
  /** The last entry of the log; equal to `logStart` when the log is empty. */
  readonly logLast: LogPlace;
  readonly snapshot: SnapshotPointer | undefined;
}

export interface RaftState extends StoreSummary {
  readonly sequence: number;
  /** Checksum of the previous state; 0 for the first state. */
  readonly previousCrc: number;
  readonly directoryId: DirectoryId;
}

/** A state record together with its encoded bytes and their checksum. */
export interface EncodedState {
  readonly state: RaftState;
  readonly bytes: Uint8Array;
  readonly crc: number;
}

const stateRecordVersion = 1;
export const stateRecordBytes = 118;

export const logBeginning: LogPlace = { index: indexZero, term: termZero, chain: 0 };

export const initialFacts: StoreSummary = {
  hardState: { term: termZero, votedFor: undefined },
  logStart: logBeginning,
  logLast: logBeginning,
  snapshot: undefined,
};

export function encodeState(state: RaftState): EncodedState {
  assertHoldsTogether(state);
  const writer = new ByteWriter(stateRecordBytes)
    .uint32(0)
    .uint8(stateRecordVersion)
    .position(state.sequence)
    .uint32(state.previousCrc)
    .uniqueId(state.directoryId)
    .position(state.hardState.term)
    .uint32(state.hardState.votedFor ?? 0);
  writePlace(writer, state.logStart);
  writePlace(writer, state.logLast);
  const { snapshot } = state;
  writer.uint8(snapshot === undefined ? 0 : 1);
  writePlace(writer, snapshot?.place ?? logBeginning);
  writer.position(snapshot?.sizeBytes ?? 0).uint32(snapshot?.contentCrc ?? 0);
  const bytes = writer.finishWithChecksum();
  return { state, bytes, crc: checksumAfter(bytes) };
}

/**
 * The returned state refers to the memory of `ownedBytes`. If decoding fails, the result is a message for the operator.
 */
export function decodeState(ownedBytes: Uint8Array): Result<EncodedState, string> {
  if (ownedBytes.length !== stateRecordBytes) return refused('the state record has the wrong length');
  const reader = new ByteReader(ownedBytes);
  const crc = reader.uint32();
  if (crc !== checksumAfter(ownedBytes)) return refused('the checksum of the state record is wrong');
  if (reader.uint8() !== stateRecordVersion)
    return refused('this release does not support the version of the state record');
  const sequence = reader.position();
  const previousCrc = reader.uint32();
  const directory = directoryId(reader.uniqueId());
  const hardTerm = term(reader.position());
  const voter = reader.uint32();
  const logStart = readPlace(reader);
  const logLast = readPlace(reader);
  const snapshot = readSnapshot(reader);
  if (!reader.sound) return refused('the state record contains a number above 2^53-1');
  if (voter !== 0 && !parseNodeId(voter).ok) return refused('the state record contains an invalid voter id');
  const hardState = { term: hardTerm, votedFor: voter === 0 ? undefined : voterId(voter) };
  const state = { sequence, previousCrc, directoryId: directory, hardState, logStart, logLast, snapshot };
  return ok({ state, bytes: ownedBytes, crc });
}

/**
 * Checks that the fields of a state are consistent. The check runs before every write, so that a bug cannot make an
 * invalid state durable.
 */
function assertHoldsTogether({ hardState, logStart, logLast, snapshot }: StoreSummary): void {
  const covered = snapshot?.place.index ?? indexZero;
  assert(logStart.index <= logLast.index, 'a log must not end before its start', { logStart, logLast });
  assert(logStart.term <= logLast.term, 'the term of an entry must not be lower than the term of the previous entry', {
    logStart,
    logLast,
  });
  assert(logLast.term <= hardState.term, 'no entry may have a later term than the voter', {
    logLast,
  });
  assert(logStart.index <= covered, 'a snapshot must cover all entries before the start of the log', {
    logStart,
    covered,
  });
  assert(covered <= logLast.index, 'a snapshot must not end after the last log entry', { logLast, covered });
}

function writePlace(writer: ByteWriter, place: LogPlace): void {
  writer.position(place.index).position(place.term).uint32(place.chain);
}

function readPlace(reader: ByteReader): LogPlace {
  return { index: logIndex(reader.position()), term: term(reader.position()), chain: reader.uint32() };
}

function readSnapshot(reader: ByteReader): SnapshotPointer | undefined {
  const hasSnapshot = reader.uint8() === 1;
  const place = readPlace(reader);
  const sizeBytes = reader.position();
  const contentCrc = reader.uint32();
  return hasSnapshot ? { place, sizeBytes, contentCrc } : undefined;
}

/**
 * A log entry in the Raft store.
 *
 *   0        4         5         13       21       25
 *   +--------+---------+---------+--------+--------+---------
 *   | crc32c | version | index   | term   | chain  | payload
 *   | 4      | 1       | 8       | 8      | 4      |
 *   +--------+---------+---------+--------+--------+---------
 *
 * The checksum covers all bytes after the checksum field, and detects damage. The chain value is a CRC-32C of the
 * previous chain value and of the index, term and payload of this entry. The chain value detects an entry that is
 * intact but outdated: if the key-value store loses a batch, the entries that this batch replaced reappear. The storage
 * layer does not decode the payload.
 */
export interface RaftEntryRecord {
  readonly index: LogIndex;
  readonly term: Term;
  readonly payload: Uint8Array;
}

export interface ChainedEntry extends RaftEntryRecord {
  readonly chain: number;
}

const entryRecordVersion = 1;
export const entryHeaderBytes = 25;

/** Maximum size of a payload, so that a batch of one entry fits into a message between voters. */
export const entryPayloadBytesMax = 8 * 1024 * 1024;

/** All calls share this buffer, because a new buffer for each entry would make writes much slower. */
const chainHead = new ByteWriter(20);

export function chainAfter(previousChain: number, entry: RaftEntryRecord): number {
  const head = chainHead.restart().uint32(previousChain).position(entry.index).position(entry.term).finish();
  return crc32c(entry.payload, crc32c(head));
}

export function encodeEntryRecord(entry: ChainedEntry): Uint8Array {
  assert(entry.payload.length <= entryPayloadBytesMax, 'an entry must not exceed the maximum size', () => ({
    index: entry.index,
    payloadBytes: entry.payload.length,
  }));
  return new ByteWriter(entryHeaderBytes + entry.payload.length)
    .uint32(0)
    .uint8(entryRecordVersion)
    .position(entry.index)
    .position(entry.term)
    .uint32(entry.chain)
    .raw(entry.payload)
    .finishWithChecksum();
}

/** The payload is a view into `ownedRecord`. If decoding fails, the result is a message for the operator. */
export function decodeEntryRecord(ownedRecord: Uint8Array): Result<ChainedEntry, string> {
  if (ownedRecord.length < entryHeaderBytes) return refused('a log entry is shorter than its header');
  const reader = new ByteReader(ownedRecord);
  const checksum = reader.uint32();
  if (checksum !== checksumAfter(ownedRecord)) return refused('the checksum of a log entry is wrong');
  if (reader.uint8() !== entryRecordVersion) return refused('this release does not support the version of a log entry');
  const index = reader.position();
  const entryTerm = reader.position();
  const chain = reader.uint32();
  const payload = reader.raw(reader.remaining);
  if (!reader.sound) return refused('a log entry contains a number above 2^53-1');
  return ok({ index: logIndex(index), term: term(entryTerm), chain, payload });
}

// Keys of the key-value store:
//
//   e/0000000000000042   the entry at index 42 (always 16 digits, so that the keys have the order of the indexes)
//   state                the state record

export const stateKey = 'state';
export const keysBegin = ' ';
export const keysEnd = '~';

export function entryKey(index: number): string {
  return `e/${String(index).padStart(16, '0')}`;
}

export interface PlacedRecord {
  readonly index: LogIndex;
  readonly record: Uint8Array;
}

/**
 * Returns the writes of one batch. If the log becomes shorter, the batch also deletes all old entries after the new
 * end. Without this deletion, the old entries would reappear when the log grows again. The batch does not delete the
 * entries before the start of the log. They are deleted later.
 */
export function writesForState({
  lastBefore,
  next,
  records,
}: {
  lastBefore: LogIndex;
  next: EncodedState;
  records: readonly PlacedRecord[];
}): readonly KeyValueWrite[] {
  const last = next.state.logLast.index;
  assert(
    records.every(({ index }, at) => index === last - records.length + 1 + at),
    'the records of a batch must be the last entries of the log',
    { last, records: records.length },
  );
  assert(
    records.every(({ index }) => index > next.state.logStart.index),
    'all new entries must be after the start of the log',
    { logStart: next.state.logStart.index },
  );
  const writes: KeyValueWrite[] = records.map(({ index, record }) => ({
    type: 'put',
    key: entryKey(index),
    value: record,
  }));
  for (let index = last + 1; index <= lastBefore; index += 1) writes.push({ type: 'remove', key: entryKey(index) });
  writes.push({ type: 'put', key: stateKey, value: next.bytes });
  return writes;
}
