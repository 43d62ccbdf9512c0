/**
 * Tests `odradek group ...` with a complete simulated node that coordinates real groups.
 */
import { expect, test } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { groupEpoch, groupId, memberId } from '../../../src/base/ids.ts';
import { offset } from '../../../src/base/positions.ts';
import { CliError } from '../../../src/cli/errors.ts';
import type { CommandContext } from '../../../src/cli/cluster-client.ts';
import { deleteGroup, describeGroup, listGroups, printLag } from '../../../src/cli/group/groups.ts';
import { exportGroup, importGroup, resetGroup } from '../../../src/cli/group/reset.ts';
import {
  commitRequestCodec,
  commitResponseCodec,
  heartbeatRequestCodec,
  heartbeatResponseCodec,
} from '../../../src/wire/api/group-members.ts';
import { createTopicResponseCodec, createTopicRequestCodec } from '../../../src/wire/api/topics.ts';
import { topicNamed } from '../../api/admin-server.ts';
import { ClusterHarness } from '../../node/cluster-harness.ts';
import { RecordedTerminal } from '../recorded-terminal.ts';

const billing = groupId('billing');

class GroupTerminal {
  readonly #cluster = new ClusterHarness(1, 1, ['quorum', 'broker']);
  #commands = 0;

  async start(): Promise<this> {
    const cluster = this.#cluster;
    await cluster.run(20_000, () => cluster.running[0]?.isServing === true);
    const create = [createTopicRequestCodec, createTopicResponseCodec] as const;
    const command = topicNamed('orders', { partitionCount: 2, replicationFactor: 1 });
    await cluster.call(1, 'TopicService/CreateTopic', create, { command, requestId: undefined });
    const place = { topicId: undefined, topic: 'orders', partition: 1 };
    const offsets = [{ ...place, offset: offset(0), leaderEpoch: undefined, note: 'by hand' }];
    const commit = [commitRequestCodec, commitResponseCodec] as const;
    await cluster.call(1, 'GroupService/CommitOffsets', commit, { group: billing, member: undefined, offsets });
    return this;
  }

  async join(): Promise<void> {
    const member = {
      topics: ['orders'],
      instanceId: 'till',
      sessionMs: 60_000,
      revocationMs: 1000,
      assignor: undefined,
    };
    const call = { group: billing, memberId: memberId('m1'), epoch: groupEpoch(0), member, owned: [], waitMs: 0 };
    await this.#cluster.call(1, 'GroupService/GroupHeartbeat', [heartbeatRequestCodec, heartbeatResponseCodec], call);
  }

  async run(command: (context: CommandContext) => Promise<void>, typed?: readonly string[]): Promise<string> {
    const terminal = new RecordedTerminal(typed === undefined ? {} : { typed });
    let end: unknown = 'nothing';
    this.#commands += 1;
    this.#cluster.simulation
      .addProcess(`cli-${this.#commands}`, async ({ network, clock, random }) => {
        const options = { brokers: ['n1:7081'], output: 'table' as const, timeoutMs: 5000, progressTimeoutMs: 60_000 };
        end = await command({ terminal, network, clock, random, options }).catch((error: unknown) => error);
      })
      .start();
    await this.#cluster.run(20_000, () => end !== 'nothing');
    if (end === undefined) return `${terminal.stdout}${terminal.stderr}`;
    assert(end instanceof CliError, 'a command fails as commands do', { end });
    return `${end.failure.message} (${end.failure.hint ?? 'no hint'})`;
  }
}

test('groups are listed and described, with their lag in numbers', async () => {
  const at = await new GroupTerminal().start();
  expect(await at.run(listGroups)).toBe('GROUP    STATE  MEMBERS  PARTITIONS\nbilling  empty        0           1\n');
  await at.join();
  const described = await at.run((context) => describeGroup(context, 'billing'));
  expect(described).toMatch(/state +stable\n/);
  expect(described).toMatch(/till \(m1\) .* orders:0,1/);
  expect(await at.run((context) => printLag(context, 'billing'))).toMatch(/orders +1 +0 +0 +0 +0ms +m1\n/);
  expect(await at.run((context) => describeGroup(context, 'biling'))).toContain('did you mean billing?');
});

test('a group is reset, exported to another group and deleted, and each command prints its result', async () => {
  const at = await new GroupTerminal().start();
  const dryRun = await at.run((context) =>
    resetGroup(context, 'billing', { to: 'end', topic: ['orders:0'], dryRun: true }),
  );
  expect(dryRun).toMatch(/orders +0 +- +0\n.*dry run/s);
  const lines = await at.run((context) => exportGroup(context, 'billing'));
  expect(lines).toBe('{"topic":"orders","partition":1,"offset":0,"leaderEpoch":null,"note":"by hand"}\n');
  expect(await at.run((context) => importGroup(context, 'copy', {}), lines.split('\n'))).toContain(
    'the offsets of group copy were reset',
  );
  expect(await at.run((context) => exportGroup(context, 'copy'))).toBe(lines);
  expect(await at.run((context) => deleteGroup(context, 'copy', { topic: ['orders'], yes: true }))).toContain(
    'deleted offsets of group copy: 1',
  );
  expect(await at.run((context) => deleteGroup(context, 'copy', { yes: true }))).toBe('deleted group copy\n');
  expect(await at.run((context) => deleteGroup(context, 'copy', {}), ['the question is not shown'])).toMatch(
    /^group "copy" does not exist/,
  );
  await at.join();
  expect(await at.run((context) => resetGroup(context, 'billing', { to: 'start' }))).toContain('1 member;');
  expect(await at.run((context) => resetGroup(context, 'billin', { to: 'start' }))).toContain('did you mean billing?');
  for (const to of ['earliest', 'latest', 'end'])
    expect(await at.run((context) => resetGroup(context, 'copy', { to, topic: ['orders:1'], dryRun: true }))).toMatch(
      /orders +1 +- +0\n.*dry run/s,
    );
});

test('a reset reports a new group, and an offset after the end of a partition', async () => {
  const at = await new GroupTerminal().start();
  const reset = (name: string, to: string, dryRun = false): Promise<string> =>
    at.run((context) => resetGroup(context, name, { to, topic: ['orders'], dryRun }));
  expect(await reset('biling', 'start', true)).toContain('does not exist, so the reset would create it');
  expect(await reset('biling', 'start')).toContain('did not exist, so the reset created it; did you mean billing?\n');
  expect(await reset('billing', '0')).not.toContain('so the reset');
  expect(await reset('billing', '9999')).toContain('offset 9999 is after the end of 2 partitions, so the reset uses');
});

test.each([
  [{}, 'use exactly one of --to, --shift and --like'],
  [{ to: 'start', shift: '1' }, 'use exactly one of --to, --shift and --like'],
  [{ to: '5:10' }, 'which is not a single position'],
  [{ shift: 'much' }, '--shift is "much"'],
  [{ to: 'end', topic: ['orders:x'] }, '--topic is "x"'],
  [{ to: 'end', topic: ['a:1:2'] }, 'which is not a topic'],
])('a reset with %j is a usage error, and no node is called', async (options, message) => {
  const terminal = new RecordedTerminal();
  const context = { terminal, clock: { wallMs: () => 0 } } as unknown as CommandContext;
  await expect(resetGroup(context, 'billing', options)).rejects.toThrow(message);
});
