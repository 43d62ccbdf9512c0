import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { FileHandles } from '../../../src/storage/segment/file-handles.ts';
import { IndexCache } from '../../../src/storage/segment/index-files.ts';
import { LogFolder } from '../../../src/storage/log/folder.ts';
import { logFolder, makeBatch, openLog } from '../log/fixture.ts';
import { StorageHarness } from '../harness.ts';

test('S4: an index that is truncated while it is read is not cached', async () => {
  const harness = new StorageHarness(1);
  const log = await harness.waitFor(openLog(harness));
  await harness.waitFor(log.append(Array.from({ length: 40 }, (_, at) => makeBatch({ at }))));
  const { disk } = harness.ports;
  const folder = new LogFolder(disk, logFolder, new FileHandles(disk, 2));
  const cache = new IndexCache(1_000_000);
  const finding = cache.find(folder, offset(0), 1);
  cache.remove(folder, offset(0));
  expect(await harness.waitFor(finding)).toBeDefined();
  expect(cache.sizeBytes).toBe(0);
  await harness.waitFor(cache.find(folder, offset(0), 1));
  expect(cache.sizeBytes).toBeGreaterThan(0);
});
