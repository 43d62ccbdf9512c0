/**
 * Planted bugs of the Raft store and of the storage directory. `breaks` matches the name of a test.
 */
import type { Mutant } from './mutant.ts';

const store = 'src/storage/raft/store.ts';
const writer = 'src/storage/raft/batch-writer.ts';
const sentinel = 'src/storage/raft/redo-log.ts';
const recovery = 'src/storage/raft/open.ts';
const scan = 'src/storage/raft/open.ts';
const read = 'src/storage/raft/log-index.ts';
const snapshotWriter = 'src/storage/raft/snapshots.ts';
const snapshots = 'src/storage/raft/snapshots.ts';
const identity = 'src/storage/directory.ts';

const powerCut = /after a power failure at any|repeated power failures, also/;

interface Plan extends Pick<Mutant, 'id' | 'bug' | 'file' | 'find' | 'replace' | 'breaks'> {
  /** Test file below `test/storage`, without `.test.ts`. */
  readonly by: string;
}

const plans: readonly Plan[] = [
  {
    id: 'ST27',
    by: 'raft/power-failures',
    bug: 'term and vote are written in a separate batch before the entries of the same write',
    file: store,
    find: 'await this.#writer.commit({ ...state, hardState: nextHardState, logLast }, records);',
    replace: `await this.#writer.commit({ ...state, hardState: nextHardState }, []);
    await this.#writer.commit({ ...this.#writer.state, logLast }, records);`,
    breaks: powerCut,
  },
  {
    id: 'X20',
    by: 'raft/power-failures',
    bug: 'a snapshot is referenced before its bytes are durable',
    file: snapshotWriter,
    find: 'await this.#file.sync();',
    replace: '',
    breaks: powerCut,
  },
  {
    id: 'X57',
    by: 'raft/damage',
    bug: 'missing entries at the end of the log are not detected',
    file: scan,
    find: 'if (index !== logLast.index || term !== logLast.term || chain !== logLast.chain)',
    replace: 'if (index > logLast.index)',
    breaks: /damage to .+ is rejected or repaired|an old version of an entry that reappears is rejected/,
  },
  {
    id: 'ST01',
    by: 'raft/power-failures',
    bug: 'the file name of a snapshot is not durable when the store refers to it',
    file: snapshotWriter,
    find: 'await this.#disk.syncFolder(this.#folder);',
    replace: '',
    breaks: powerCut,
  },
  {
    id: 'ST02',
    by: 'raft/power-failures',
    bug: 'batches of the key-value store are not flushed',
    file: writer,
    find: 'this.#store.batch(writes, { sync: true }),',
    replace: 'this.#store.batch(writes, { sync: false }),',
    breaks: powerCut,
  },
  {
    id: 'ST03',
    by: 'raft/power-failures',
    bug: 'the redo log is not flushed',
    file: sentinel,
    find: 'await file.sync();',
    replace: '',
    breaks: powerCut,
  },
  {
    id: 'ST04',
    by: 'raft/power-failures',
    bug: 'the redo log overwrites its only valid slot',
    file: sentinel,
    find: 'this.#slots[content.state.state.sequence % 2 === 0 ? 0 : 1]',
    replace: 'this.#slots[0]',
    breaks: powerCut,
  },
  {
    id: 'ST05',
    by: 'raft/power-failures',
    bug: 'a batch is acknowledged after the first of its two writes',
    file: writer,
    find: 'const outcomes = await Promise.allSettled(writes);',
    replace: `const done = (): PromiseSettledResult<void> => ({ status: 'fulfilled', value: undefined });
  const outcomes = [await Promise.race(writes.map((write) => write.then(done)))];`,
    breaks: powerCut,
  },
  {
    id: 'ST06',
    by: 'raft/store',
    bug: 'the store continues after a failed write',
    file: writer,
    find: 'this.#failure ??=\n        cause instanceof',
    replace: 'throw cause instanceof',
    breaks: /a failed sync of the .+ stops the store/,
  },
  {
    id: 'ST07',
    by: 'raft/power-failures',
    bug: 'a truncation keeps the entries that no new entry overwrites',
    file: 'src/storage/raft/records.ts',
    find: "for (let index = last + 1; index <= lastBefore; index += 1) writes.push({ type: 'remove', key: entryKey(index) });",
    replace: '',
    breaks: powerCut,
  },
  {
    id: 'ST08',
    by: 'raft/recovery',
    bug: 'a batch that only the redo log contains is lost',
    file: recovery,
    find: "return ok({ type: 'redo', state: written, redo: slot.redo });",
    replace: "return refusedAsDamaged('the key-value store lost its last batch', facts);",
    breaks: /a batch that is only in the redo/,
  },
  {
    id: 'ST09',
    by: 'raft/recovery',
    bug: 'a store without its last batches is accepted',
    file: recovery,
    find: "if (ahead < 0) return refusedAsDamaged('the key-value store lost its last batches', facts);",
    replace: "if (ahead < 0) return ok({ type: 'agree', state: stored });",
    breaks: /a store that lost more than one batch is damaged/,
  },
  {
    id: 'ST10',
    by: 'raft/recovery',
    bug: 'the older slot of the redo log is used',
    file: recovery,
    find: 'return first.state.state.sequence >= second.state.state.sequence ? first : second;',
    replace: 'return first.state.state.sequence >= second.state.state.sequence ? second : first;',
    breaks: /the newer of two valid slots/,
  },
  {
    id: 'ST11',
    by: 'raft/recovery',
    bug: 'the redo log of another directory is accepted',
    file: recovery,
    find: 'if (directoryId !== directory)',
    replace: 'if (directoryId === undefined)',
    breaks: /slots of another directory are damage/,
  },
  {
    id: 'ST12',
    by: 'raft/damage',
    bug: 'the hash chain of an entry is not verified at the start',
    file: scan,
    find: 'entry.chain !== chainAfter(previous.chain, entry)',
    replace: 'entry.chain === -previous.chain - 1',
    breaks: /an old version of an entry that reappears is rejected|damage to .+ is rejected or repaired/,
  },
  {
    id: 'ST13',
    by: 'raft/damage',
    bug: 'the hash chain of an entry is not verified when it is read',
    file: read,
    find: ' || chain !== log.placeAt(index).chain',
    replace: ' || chain < 0',
    breaks: /an old version of an entry that reappears while/,
  },
  {
    id: 'ST14',
    by: 'raft/store',
    bug: 'the checksum of an entry is not verified',
    file: 'src/storage/raft/records.ts',
    find: 'if (checksum !== checksumAfter(ownedRecord))',
    replace: 'if (checksum < 0)',
    breaks: /a damaged entry is never returned/,
  },
  {
    id: 'ST15',
    by: 'raft/store',
    bug: 'a read during a truncation returns entries of two logs',
    file: store,
    find: 'for (const read of this.#reads) read.below = logIndex(Math.min(read.below, from));',
    replace: '',
    breaks: /a read that meets a truncation/,
  },
  {
    id: 'ST16',
    by: 'raft/snapshots',
    bug: 'an installed snapshot loses the term that was stored with it',
    file: store,
    find: 'snapshot: pointer, hardState: this.#nextHardState(hardState) };',
    replace: 'snapshot: pointer, hardState: this.#nextHardState(undefined) };',
    breaks: /no entry may have a later term than the voter|an installed snapshot removes/,
  },
  {
    id: 'ST17',
    by: 'raft/store',
    bug: 'a second vote in the same term is stored',
    file: store,
    find: 'next.term > current.term || current.votedFor === undefined || next.votedFor === current.votedFor,',
    replace: 'next.term >= current.term,',
    breaks: /a vote is given only once in a term/,
  },
  {
    id: 'ST18',
    by: 'raft/snapshots',
    bug: 'a damaged chunk of a snapshot is sent',
    file: 'src/storage/raft/snapshots.ts',
    find: 'if (checksum !== checksumAfter(ownedBytes)) return',
    replace: 'if (checksum < 0) return',
    breaks: /a snapshot with a flipped bit/,
  },
  {
    id: 'ST19',
    by: 'raft/snapshots',
    bug: 'received snapshot bytes are appended at any position',
    file: snapshots,
    find: 'if (offset !== incoming.sizeBytes) return { nextOffset: incoming.sizeBytes };',
    replace: '',
    breaks: /received bytes with a gap are rejected/,
  },
  {
    id: 'ST20',
    by: 'raft/power-failures',
    bug: 'the redo log marks a large batch as complete before the store has it',
    file: writer,
    find: '      await this.#store.batch(writes, { sync: true });\n      await this.#redoLog.write({ state: next, redo: undefined });',
    replace:
      '      await this.#redoLog.write({ state: next, redo: undefined });\n      await this.#store.batch(writes, { sync: true });',
    breaks: /a batch too large for the sentinel is there or not after a power cut at any point/,
  },
  {
    id: 'ST21',
    by: 'directory',
    bug: 'a directory id is used before it is durable',
    file: 'src/storage/atomic-file.ts',
    find: 'await file.sync();',
    replace: '',
    breaks: /an identity that was returned|a directory belongs to one cluster/,
  },
  {
    id: 'ST22',
    by: 'directory',
    bug: 'the file name of the directory id is not durable when the id is used',
    file: 'src/storage/atomic-file.ts',
    find: 'await disk.syncFolder(folder);',
    replace: '',
    breaks: /an identity that was returned|a directory belongs to one cluster/,
  },
  {
    id: 'ST23',
    by: 'directory',
    bug: 'the parent folders of a new directory are not durable',
    file: identity,
    find: 'await syncParents(disk, folder);',
    replace: '',
    breaks: /an identity that was returned|a directory belongs to one cluster/,
  },
  {
    id: 'ST24',
    by: 'directory',
    bug: 'two processes use one directory',
    file: identity,
    find: 'return await disk.lockFolder(folder);',
    replace: 'return async () => {};',
    breaks: /a directory is used by one process at a time/,
  },
  {
    id: 'ST25',
    by: 'directory',
    bug: 'a node starts with the directory of another node',
    file: identity,
    find: 'if (found.nodeId !== nodeId)',
    replace: 'if (found.nodeId > nodeId && found.nodeId < nodeId)',
    breaks: /the directory of another node/,
  },
  {
    id: 'ST26',
    by: 'directory',
    bug: 'a newer format is read as the current one',
    file: 'src/storage/directory.ts',
    find: "if (format > directoryFormat) return refused({ type: 'newer-format', found: format, known: directoryFormat });",
    replace: '',
    breaks: /a directory of a newer release/,
  },
  {
    id: 'ST33',
    by: 'directory',
    bug: 'the new directory id is durable only after the new log folder',
    file: identity,
    find: '    if (isLost) await this.#replaceMeta(',
    replace: `    if (isLost) {
      await this.#disk.makeFolder(path);
      await writeMeta(this.#disk, path, this.#meta);
    }
    if (isLost) await this.#replaceMeta(`,
    breaks: /a lost log folder never keeps the old directory id/,
  },
  {
    id: 'ST34',
    by: 'directory',
    bug: 'a log folder that was missing and is available again does not get its old directory id back',
    file: identity,
    find: 'if (isReturned) await this.#replaceMeta({ ...this.#meta, directoryId: copy.value.directoryId });',
    replace: '',
    breaks: /the old id when the folder returns/,
  },
];

export const storeMutants: readonly Mutant[] = plans.map(({ by, ...plan }) => ({
  ...plan,
  tests: [`test/storage/${by}.test.ts`],
}));
