/**
 * The order of the requests of a restore. `test/e2e/backup.test.ts` tests the restored data.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { restoreBackup } from '../../../src/cli/cluster/backup.ts';
import { AdminSecurity } from '../../../src/client/admin/security.ts';
import { metadataLimits } from '../../../src/metadata/limits.ts';
import { ClusterHarness } from '../../node/cluster-harness.ts';
import { RecordCommandHarness } from '../record-harness.ts';

test('a restore adds denying ACLs before allowing ACLs', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-backup-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const acl = { operation: 'read', resource: 'topic', pattern: 'orders' };
  // The allowing ACLs fill one request, so the restore needs two requests.
  const allowing = Array.from({ length: metadataLimits.aclsPerCommandMax }, (_, at) => {
    return { ...acl, user: `user-${at}`, permission: 'allow' };
  });
  const denying = { ...acl, user: 'user-0', permission: 'deny' };
  const backup = { formatVersion: 1, configs: {}, acls: [...allowing, denying], quotas: [], topics: [], groups: [] };
  writeFileSync(join(folder, 'backup.json'), JSON.stringify(backup));
  const updateAcls = vi.spyOn(AdminSecurity.prototype, 'updateAcls');
  onTestFinished(() => updateAcls.mockRestore());
  const cluster = new ClusterHarness(1, 1, ['quorum', 'broker']);
  await cluster.run(5_000);
  const { failure } = await new RecordCommandHarness(cluster).run((context) =>
    restoreBackup(context, folder, { compression: 'none' }),
  );
  expect(failure).toBeUndefined();
  expect(updateAcls.mock.calls.flatMap(([{ add = [] }]) => add)).toEqual([denying, ...allowing]);
});
