/**
 * Fills a real file system of 48 MB with records and another file, and tests a real broker on it. The test needs root,
 * because only root can mount a file system.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { testBatch } from '../partition/batch-fixture.ts';
import { BrokerClient } from './broker-client.ts';
import { ProcessFixture } from './node-process.ts';

const bench = new ProcessFixture();
const mounted: string[] = [];
afterAll(async () => {
  await bench.stopAll();
  for (const folder of mounted) {
    execFileSync('umount', ['--lazy', folder]);
    rmdirSync(folder);
  }
});

const diskMegabytes = 48;

/** Returns undefined if this process cannot mount a file system. */
function mountSmallDisk(): string | undefined {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-small-disk-'));
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${diskMegabytes}m`, 'none', folder], { stdio: 'ignore' });
  } catch {
    rmdirSync(folder);
    return undefined;
  }
  mounted.push(folder);
  return folder;
}

test('a full disk serves reads and deletions, rejects records with its own error code, and recovers automatically', async (context) => {
  const disk = mountSmallDisk();
  if (disk === undefined) return context.skip('only root may mount a small file system to fill');
  const settings = ['node.roles=quorum,broker', 'broker.disk_reserve=16MiB'];
  const node = await bench.serve(join(disk, 'node'), settings);
  const client = new BrokerClient(node.api);
  const [kept, bulk] = [await client.makeTopic('kept', 1), await client.makeTopic('bulk', 1)];
  const small = testBatch('kept').ownedBytes;
  await client.untilWritten(kept, 0, () => Uint8Array.from(small));

  const big = testBatch('x'.repeat(60_000)).ownedBytes;
  await client.untilWritten(bulk, 0, () => Uint8Array.from(big));
  const errors = new Set<string>();
  for (let count = 0; count < 2000 && !errors.has('disk-full'); count += 1) {
    const { problem } = await client.produce(bulk, 0, Uint8Array.from(big));
    if (problem !== undefined) errors.add(problem.error);
  }
  expect([...errors]).toEqual(['disk-full']);
  // Another file uses the remaining space.
  try {
    writeFileSync(join(disk, 'other'), new Uint8Array(diskMegabytes * 1024 * 1024));
  } catch {}
  expect(await client.produce(kept, 0, Uint8Array.from(small))).toMatchObject({ problem: { error: 'disk-full' } });
  expect(await client.readAll(kept, 0)).toBe(small.length);
  expect((await client.health()).map(({ code }) => code)).toContain('DISK_FULL');

  rmSync(join(disk, 'other'));
  await client.deleteTopic(bulk);
  expect(await client.untilWritten(kept, 0, () => Uint8Array.from(small))).toBeGreaterThan(0);
  expect(await client.readAll(kept, 0)).toBe(2 * small.length);
  expect((await client.health()).map(({ code }) => code)).not.toContain('DISK_FULL');
  client.close();
  expect(await node.end('SIGTERM')).toBe(0);
});
