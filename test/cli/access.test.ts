/**
 * Tests the warning of `odradek user` and `odradek acl` about clients without TLS.
 */
import { expect, test } from 'vitest';
import type { CommandContext } from '../../src/cli/cluster-client.ts';
import {
  changeAcls,
  deleteUser,
  limitUser,
  listAcls,
  listLimits,
  listUsers,
  setPassword,
} from '../../src/cli/security/access.ts';
import { startRecordCommands } from './record-harness.ts';

const commands: readonly ((context: CommandContext) => Promise<void>)[] = [
  listAcls,
  (context) => changeAcls(context, 'deny', '*', 'write', 'topic:orders'),
  (context) => setPassword(context, 'alice', {}),
  (context) => limitUser(context, 'alice', { produce: '1MiB' }),
  listUsers,
  listLimits,
  (context) => deleteUser(context, 'alice'),
];

test('without TLS, the commands for users and ACLs warn that clients have full access', async () => {
  const odradek = await startRecordCommands(1, '1');
  for (const command of commands) {
    const { out, err, failure } = await odradek.run(command);
    expect(failure).toBeUndefined();
    expect(err).toMatch(/does not enforce passwords, ACLs or limits.*\n.*Change a running cluster to TLS/);
    expect(err).not.toContain('only administrators');
    expect(out.join('\n')).not.toContain('TLS');
  }
});

test('with TLS, the commands for users and ACLs print no warning', async () => {
  const odradek = await startRecordCommands(1, '1');
  const tls = { ca: undefined, identity: undefined };
  for (const command of commands) {
    const { err, failure } = await odradek.run((context) =>
      command({ ...context, options: { ...context.options, tls } }),
    );
    expect(failure).toBeUndefined();
    expect(err).not.toContain('TLS');
  }
});
