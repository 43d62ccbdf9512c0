import { expect, test } from 'vitest';
import { directoryId, nodeId } from '../../src/base/ids.ts';
import { DiskError } from '../../src/ports/disk.ts';
import { crc32c } from '../../src/record/crc32c.ts';
import {
  decodeMeta,
  describeDirectoryProblem,
  directoryFormat,
  encodeMeta,
  type DirectoryProblem,
  type StorageDirectory,
} from '../../src/storage/directory.ts';
import { ourCluster, ourNode, otherCluster, testFolder, StorageHarness } from './harness.ts';

const metaPath = `${testFolder}/meta`;

async function opened(harness: StorageHarness, wanted = {}): Promise<StorageDirectory> {
  const directory = await harness.waitFor(harness.openDirectory(wanted));
  if (!directory.ok) throw new Error(describeDirectoryProblem(testFolder, directory.problem));
  return directory.value;
}

async function refusal(harness: StorageHarness, wanted = {}): Promise<DirectoryProblem> {
  const directory = await harness.waitFor(harness.openDirectory(wanted));
  if (directory.ok) throw new Error('the directory was not refused');
  return directory.problem;
}

async function readMeta(harness: StorageHarness): Promise<Uint8Array> {
  const file = await harness.waitFor(harness.ports.disk.openFile(metaPath, 'existing'));
  return harness.waitFor(file.read(0, 10_000));
}

async function replaceMeta(harness: StorageHarness, bytes: Uint8Array): Promise<void> {
  const file = await harness.waitFor(harness.ports.disk.openFile(metaPath, 'existing'));
  await harness.waitFor(file.truncate(0));
  await harness.waitFor(file.write(0, [bytes]));
  await harness.waitFor(file.close());
}

test('a directory keeps the identity from its first start', async () => {
  const harness = new StorageHarness(1);
  const first = await opened(harness);
  const drawn = first.directoryId;
  expect(drawn).toMatch(/^[0-9a-f]{32}$/);
  await harness.waitFor(first.close());
  const second = await opened(harness);
  expect(second.directoryId).toBe(drawn);
  expect(second.nodeId).toBe(ourNode);
  expect(second.clusterId).toBeUndefined();
});

test('an identity that was returned survives every power failure, and any other may be generated again', async () => {
  let wereCut = 0;
  for (let cutAt = 0; cutAt < 40; cutAt += 1) {
    const harness = new StorageHarness(cutAt);
    const outcome = await harness.interruptAfter(harness.openDirectory(), cutAt);
    if (outcome === 'cut') {
      wereCut += 1;
      await opened(harness);
    } else {
      if (!outcome.value.ok) throw new Error('the directory was refused');
      harness.powerFailure();
      expect((await opened(harness)).directoryId).toBe(outcome.value.value.directoryId);
    }
  }
  expect(wereCut).toBeGreaterThan(5);
  expect(wereCut).toBeLessThan(40);
});

test('a directory is used by one process at a time', async () => {
  const harness = new StorageHarness(1);
  const first = await opened(harness);
  const problem = await refusal(harness);
  expect(problem).toEqual({ type: 'in-use' });
  expect(describeDirectoryProblem(testFolder, problem)).toContain('stop that process');
  await harness.waitFor(first.close());
  await opened(harness);
});

test('the directory of another node is rejected with both node ids', async () => {
  const harness = new StorageHarness(1);
  await harness.waitFor((await opened(harness)).close());
  const problem = await refusal(harness, { nodeId: nodeId(7) });
  expect(problem).toEqual({ type: 'other-node', found: ourNode, wanted: nodeId(7) });
  expect(describeDirectoryProblem(testFolder, problem)).toContain('belongs to node 2, but this node is node 7');
  // The rejected call must have released the lock.
  await opened(harness);
});

test('a directory belongs to one cluster forever and is rejected by any other', async () => {
  const harness = new StorageHarness(1);
  const directory = await opened(harness);
  expect(await harness.waitFor(directory.joinCluster(ourCluster))).toEqual({ ok: true, value: undefined });
  expect(await harness.waitFor(directory.joinCluster(ourCluster))).toEqual({ ok: true, value: undefined });
  const other = await harness.waitFor(directory.joinCluster(otherCluster));
  expect(other).toEqual({ ok: false, problem: { type: 'other-cluster', found: ourCluster, wanted: otherCluster } });
  harness.powerFailure();
  const problem = await refusal(harness, { clusterId: otherCluster });
  expect(describeDirectoryProblem(testFolder, problem)).toContain('correct the cluster id');
  expect((await opened(harness)).clusterId).toBe(ourCluster);
});

test('a directory without a cluster id gets it from the process that opens it', async () => {
  const harness = new StorageHarness(1);
  await harness.waitFor((await opened(harness)).close());
  expect((await opened(harness, { clusterId: ourCluster })).clusterId).toBe(ourCluster);
  harness.powerFailure();
  expect((await opened(harness)).clusterId).toBe(ourCluster);
});

test('an added store is listed after a power failure', async () => {
  const harness = new StorageHarness(1);
  const directory = await opened(harness);
  expect(directory.hasStore('raft')).toBe(false);
  await harness.waitFor(directory.addStore('raft'));
  await harness.waitFor(directory.addStore('log'));
  harness.powerFailure();
  const again = await opened(harness);
  expect([again.hasStore('raft'), again.hasStore('log'), again.hasStore('else')]).toEqual([true, true, false]);
});

const logFolder = `${testFolder}/partitions`;

async function openWithLogs(harness: StorageHarness) {
  // Each process has other random numbers.
  const directory = await harness.openDirectory({ random: harness.random.fork(`start ${harness.completions}`) });
  if (!directory.ok) throw new Error('the directory was refused');
  const change = await directory.value.openLogFolder('partitions');
  return { change, id: directory.value.directoryId };
}

function startWithLogs(harness: StorageHarness): ReturnType<typeof openWithLogs> {
  harness.kill();
  return harness.waitFor(openWithLogs(harness));
}

async function renameFolder(harness: StorageHarness, from: string, to: string): Promise<void> {
  await harness.waitFor(harness.ports.disk.rename(from, to));
  for (const parent of ['', testFolder]) await harness.waitFor(harness.ports.disk.syncFolder(parent));
}

test('a directory gets a new id when its log folder is lost or emptied, and the old id when the folder returns', async () => {
  const harness = new StorageHarness(1);
  const first = await startWithLogs(harness);
  expect(first.change).toBe('unchanged');
  expect(await startWithLogs(harness)).toEqual(first);
  await renameFolder(harness, logFolder, 'saved');
  const second = await startWithLogs(harness);
  expect(second.change).toBe('lost');
  expect(second.id).not.toBe(first.id);
  expect(await startWithLogs(harness)).toEqual({ change: 'unchanged', id: second.id });
  await harness.waitFor(harness.ports.disk.removeFile(`${logFolder}/meta`));
  const third = await startWithLogs(harness);
  expect(third.change).toBe('lost');
  expect([first.id, second.id]).not.toContain(third.id);
  await renameFolder(harness, logFolder, 'other');
  await renameFolder(harness, 'saved', logFolder);
  expect(await startWithLogs(harness)).toEqual({ change: 'returned', id: first.id });
  expect(await startWithLogs(harness)).toEqual(first);
});

test('a directory of an earlier release keeps its id and its logs', async () => {
  const harness = new StorageHarness(1);
  const { directoryId: id } = await opened(harness);
  await harness.waitFor(harness.ports.disk.makeFolder(`${logFolder}/log`));
  expect(await startWithLogs(harness)).toEqual({ change: 'unchanged', id });
  harness.powerFailure();
  expect(await startWithLogs(harness)).toEqual({ change: 'unchanged', id });
  // A damaged copy of the identity is written again.
  harness.disk.flipBits(1, (path) => path === `${logFolder}/meta`);
  expect(await startWithLogs(harness)).toEqual({ change: 'unchanged', id });
  await renameFolder(harness, logFolder, 'saved');
  expect((await startWithLogs(harness)).change).toBe('lost');
});

test('after a power failure at any point, a lost log folder never keeps the old directory id, and a new one is never lost', async () => {
  let wereCut = 0;
  for (let cutAt = 0; cutAt < 60; cutAt += 1) {
    const harness = new StorageHarness(cutAt);
    if ((await harness.interruptAfter(openWithLogs(harness), cutAt)) === 'cut') wereCut += 1;
    const before = await startWithLogs(harness);
    expect(before.change, `first start, ${cutAt}`).toBe('unchanged');
    await renameFolder(harness, logFolder, 'saved');
    harness.kill();
    if ((await harness.interruptAfter(openWithLogs(harness), cutAt)) === 'cut') wereCut += 1;
    expect((await startWithLogs(harness)).id, `start without logs, ${cutAt}`).not.toBe(before.id);
  }
  expect(wereCut).toBeGreaterThan(20);
  expect(wereCut).toBeLessThan(120);
});

test('a directory of a newer release is rejected and left unchanged', async () => {
  const harness = new StorageHarness(1);
  await harness.waitFor((await opened(harness)).close());
  const text = new TextDecoder().decode(await readMeta(harness));
  const body = `${text.slice(0, text.indexOf('crc32c')).replace('directory 1', 'directory 2')}sparkles yes\n`;
  const trailer = crc32c(new TextEncoder().encode(body)).toString(16).padStart(8, '0');
  const newer = new TextEncoder().encode(`${body}crc32c ${trailer}\n`);
  await replaceMeta(harness, newer);
  const problem = await refusal(harness);
  expect(problem).toEqual({ type: 'newer-format', found: 2, known: directoryFormat });
  expect(describeDirectoryProblem(testFolder, problem)).toContain('start a newer release');
  expect(await readMeta(harness)).toEqual(newer);
});

test('a folder with unknown files is rejected and left unchanged', async () => {
  const harness = new StorageHarness(1);
  await harness.waitFor(harness.ports.disk.makeFolder(testFolder));
  await harness.waitFor(harness.ports.disk.openFile(`${testFolder}/holiday.jpg`, 'create'));
  const problem = await refusal(harness);
  expect(problem).toEqual({ type: 'not-ours', names: ['holiday.jpg'] });
  expect(describeDirectoryProblem(testFolder, problem)).toContain('use an empty directory');
});

test('every flipped bit of the identity is detected', async () => {
  const whole = encodeMeta({
    nodeId: ourNode,
    directoryId: (await opened(new StorageHarness(1))).directoryId,
    clusterId: ourCluster,
    stores: ['raft', 'log'],
  });
  expect(decodeMeta(whole).ok).toBe(true);
  for (let bit = 0; bit < whole.length * 8; bit += 1) {
    const flipped = Uint8Array.from(whole, (byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte));
    expect(decodeMeta(flipped), `bit ${bit}`).toMatchObject({ ok: false, problem: { type: 'damaged' } });
  }
});

test('an identity file that is truncated at any byte, or extended, is detected', () => {
  const whole = encodeMeta({
    nodeId: ourNode,
    directoryId: directoryId('ab'.repeat(16)),
    clusterId: undefined,
    stores: [],
  });
  for (let length = 0; length < whole.length; length += 1)
    expect(decodeMeta(whole.subarray(0, length)).ok, `${length} bytes`).toBe(false);
  expect(decodeMeta(Uint8Array.from([...whole, 10])).ok).toBe(false);
});

test('a damaged identity is rejected with instructions', async () => {
  const harness = new StorageHarness(1);
  await harness.waitFor((await opened(harness)).close());
  harness.disk.flipBits(1, (path) => path === metaPath);
  const problem = await refusal(harness);
  expect(problem.type).toBe('damaged');
  expect(describeDirectoryProblem(testFolder, problem)).toContain('add it again with an empty directory');
});

test('an identity that could not be stored is never used', async () => {
  const harness = new StorageHarness(1);
  const directory = await opened(harness);
  harness.disk.failNext('sync', (path) => path.endsWith('meta.partial'));
  await expect(harness.waitFor(directory.joinCluster(ourCluster))).rejects.toThrow('failed to write the file "meta"');
  expect(directory.clusterId).toBeUndefined();
  await expect(harness.waitFor(directory.addStore('raft'))).rejects.toThrow('failed to write the file "meta"');
});

test('a disk that fails while a directory opens rejects the call and releases the directory', async () => {
  const harness = new StorageHarness(1);
  harness.disk.failNext('sync', (path) => path.endsWith('meta.partial'));
  await expect(harness.waitFor(harness.openDirectory())).rejects.toBeInstanceOf(DiskError);
  await opened(harness);
});
