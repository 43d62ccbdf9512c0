/** Tests `odradek storage dump`: the output for people and programs about undamaged and damaged files of a log. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import type { CliError } from '../../../src/cli/errors.ts';
import { dumpStorageFiles } from '../../../src/cli/storage/dump.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import type { NewRecord } from '../../../src/record/new-record.ts';
import { encodeCheckpoint } from '../../../src/storage/log/checkpoint.ts';
import { SparseIndex } from '../../../src/storage/segment/sparse-index.ts';
import { encodeHeaderChecksumEntry, headerChecksumBytes } from '../../../src/storage/segment/header-checksums.ts';
import { batchOf, plainRecords, withNewChecksum, someTimeMs } from '../../record/batch-fixture.ts';
import { RecordedTerminal } from '../recorded-terminal.ts';

const folder = mkdtempSync(join(tmpdir(), 'odradek-dump-'));
afterAll(() => rmSync(folder, { recursive: true }));

function at(baseOffset: number, batch: Uint8Array): Uint8Array {
  new BatchHeader(batch).assign({ baseOffset: offset(baseOffset), leaderEpoch: leaderEpoch(3) });
  return batch;
}

const producer = { id: 4711, epoch: 5, baseSequence: 900 };
const peculiar: readonly NewRecord[] = [
  { key: null, value: '', timestampMs: someTimeMs },
  {
    key: Uint8Array.of(0xff, 0x00),
    value: `line one\nline two \u001B[31m${'long '.repeat(40)}`,
    timestampMs: 0,
    headers: [
      { name: 'again', value: null },
      { name: 'again', value: 'é' },
    ],
  },
];
const first = at(0, batchOf(plainRecords(3), { producer, isTransactional: true }));
const second = at(3, batchOf(plainRecords(40), {}, 'lz4'));
const third = at(43, batchOf(peculiar));
const marker = at(45, batchOf(plainRecords(1), { producer, isTransactional: true, isControl: true }));

interface Ran {
  readonly stdout: string;
  readonly failure: CliError['failure'] | undefined;
}

async function dump(
  bytes: readonly Uint8Array[],
  options: { isDeep?: boolean; output?: 'table' | 'json' | 'ndjson' } = {},
): Promise<Ran> {
  const path = join(folder, '00000000000000000000.log');
  writeFileSync(path, Buffer.concat(bytes));
  const terminal = new RecordedTerminal();
  let failure: Ran['failure'];
  try {
    await dumpStorageFiles(terminal, { paths: [path], isDeep: false, output: 'table', ...options });
  } catch (error) {
    ({ failure } = error as CliError);
  }
  return { stdout: terminal.stdout.replaceAll(folder, 'FOLDER'), failure };
}

test('a segment dump has one line for each batch', async () => {
  const { stdout, failure } = await dump([first, second, third, marker]);
  expect(failure).toBeUndefined();
  await expect(stdout).toMatchFileSnapshot('dump.txt');
});

test('a dump with records escapes all control characters for the terminal', async () => {
  const { stdout } = await dump([first, third], { isDeep: true });
  await expect(stdout).toMatchFileSnapshot('dump-deep.txt');
  expect(stdout).not.toContain('\u001B');
});

test('damage is printed with its bytes and offsets, later batches are still read, and the command fails', async () => {
  const damaged = Uint8Array.from(second);
  damaged.fill(0, 70, 80);
  const { stdout, failure } = await dump([first, damaged, third, new Uint8Array(500)]);
  await expect(stdout).toMatchFileSnapshot('dump-damaged.txt');
  expect(failure).toMatchObject({ exit: 'failed' });
});

test('the end of an interrupted write is damage, and reserved space is not', async () => {
  const cut = await dump([first, second.subarray(0, 100)]);
  expect(cut.stdout).toContain(
    `at ${first.length}: DAMAGE up to position ${first.length + 100}, offsets 3-?: the file ends inside a batch`,
  );
  expect(cut.failure).toBeDefined();
  const reserved = await dump([first, new Uint8Array(5000)]);
  expect(reserved.stdout).toContain('reserved space without data');
  expect(reserved.failure).toBeUndefined();
});

test('after a damaged batch length, the dump searches for the next batch', async () => {
  const damaged = Uint8Array.from(second);
  new DataView(damaged.buffer).setInt32(8, 77);
  expect((await dump([first, damaged, third])).stdout).toContain(`at ${first.length + second.length}: offsets 43-44`);
});

test('a value that looks like a batch is not read as one when its own batch is damaged', async () => {
  const disguise = at(3, batchOf([{ key: null, value: at(99, batchOf(plainRecords(1))), timestampMs: 0 }]));
  disguise[30] = 0xff;
  const { stdout } = await dump([first, disguise, third]);
  expect(stdout).not.toContain('offset 99');
  expect(stdout).toContain('offsets 3-42: the checksum is wrong');
});

test('unreadable records are reported with their offsets', async () => {
  const garbage = Uint8Array.from(first);
  garbage.fill(0xff, 70, 80);
  const { stdout, failure } = await dump([withNewChecksum(garbage)], { isDeep: true });
  expect(stdout).toContain('offsets 0-2 cannot be decoded: ');
  expect(failure).toMatchObject({ exit: 'failed' });
});

test('the JSON output has one object per item, in an array or in lines', async () => {
  const inArray: unknown = JSON.parse((await dump([first, third], { isDeep: true, output: 'json' })).stdout);
  const inLines = (await dump([first, third], { isDeep: true, output: 'ndjson' })).stdout.trimEnd().split('\n');
  expect(inLines.map((line): unknown => JSON.parse(line))).toEqual(inArray);
  expect(inArray).toMatchObject([
    { kind: 'file', path: 'FOLDER/00000000000000000000.log', is: 'segment' },
    { kind: 'batch', baseOffset: 0, lastOffset: 2, producer, isTransactional: true },
    { kind: 'record', offset: 0, key: { text: 'key-0' } },
    { kind: 'record', offset: 1 },
    { kind: 'record', offset: 2 },
    { kind: 'batch', position: first.length },
    { kind: 'record', key: null, value: { text: '' } },
    {
      kind: 'record',
      key: { base64: '/wA=' },
      headers: [{ value: null }, { name: { text: 'again' }, value: { text: 'é' } }],
    },
  ]);
});

test('a dump waits for a slow reader, and stops when the reader closes the pipe', async () => {
  const path = join(folder, '00000000000000000000.stamps');
  writeFileSync(path, new Uint8Array(40_000 * headerChecksumBytes));
  const terminal = new RecordedTerminal({ isStuck: true });
  void dumpStorageFiles(terminal, { paths: [path], isDeep: false, output: 'table' });
  await delay(10);
  expect(terminal.stdout.length).toBeGreaterThan(0);
  expect(terminal.stdout.length).toBeLessThan(100_000);
});

test('a missing file, or a file that is not part of a log, is rejected by name', async () => {
  const failureOf = async (path: string): Promise<unknown> => {
    try {
      await dumpStorageFiles(new RecordedTerminal(), { paths: [path], isDeep: false, output: 'table' });
    } catch (error) {
      return (error as CliError).failure;
    }
    return undefined;
  };
  expect(await failureOf(join(folder, 'nothing.log'))).toMatchObject({ exit: 'not-found' });
  expect(await failureOf('/etc/hostname')).toMatchObject({ exit: 'usage' });
  mkdirSync(join(folder, 'folder.log'));
  expect(await failureOf(join(folder, 'folder.log'))).toMatchObject({ exit: 'failed' });
});

test('the side files of a log are printed too, with their damage', async () => {
  const point = { position: 0, offset: offset(0) };
  const stamp = { position: 0, baseOffset: offset(0), prefixChecksum: 7 };
  const end = { position: 700, offset: offset(43) };
  const index = new SparseIndex(100);
  for (const [position, base] of [
    [0, 0],
    [300, 20],
  ] as const)
    index.add({ position, baseOffset: offset(base), maxTimestampMs: someTimeMs + base });
  const cover = { bytes: 700, next: offset(43), maxTimestampMs: someTimeMs + 20 };
  const checkpoint = encodeCheckpoint({
    sequence: 4,
    generation: 1,
    localLogStartOffset: offset(0),
    logStartOffset: offset(0),
    isTruncating: false,
    active: { base: offset(0), position: 700, offset: offset(43), firstTimestampMs: -1, maxTimestampMs: someTimeMs },
    epochs: [{ epoch: leaderEpoch(3), start: offset(0) }],
    sealed: [],
    damaged: [],
    swapping: [],
    compacted: [],
  });
  const files = {
    '00000000000000000000.stamps': Buffer.concat([
      encodeHeaderChecksumEntry({ headerChecksum: stamp, durable: point }),
      encodeHeaderChecksumEntry({ headerChecksum: undefined, durable: end }),
      new Uint8Array(32),
    ]),
    '00000000000000000000.index': index.encode('index', cover),
    '00000000000000000000.timeindex': index.encode('timeindex', cover),
    checkpoint,
    'checkpoint.copy': checkpoint.subarray(1),
  };
  const paths = Object.keys(files).map((name) => join(folder, name));
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(folder, name), bytes);
  const terminal = new RecordedTerminal();
  await expect(dumpStorageFiles(terminal, { paths, isDeep: false, output: 'table' })).rejects.toThrow(
    `these files are damaged: ${paths[0]}, ${paths[4]}`,
  );
  await expect(terminal.stdout.replaceAll(folder, 'FOLDER')).toMatchFileSnapshot('dump-beside.txt');
});

test('a LevelDB file is rejected by its name, and not reported as damaged', async () => {
  const paths = ['voter/store/000003.log'];
  const dumped = dumpStorageFiles(new RecordedTerminal(), { paths, isDeep: false, output: 'table' });
  await expect(dumped).rejects.toThrow('it is a LevelDB file');
});
