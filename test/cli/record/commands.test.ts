/**
 * Tests commands that write and read records, with complete simulated nodes.
 */
import { createHash } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import type { Identity } from '../../../src/base/identity.ts';
import { nodeId } from '../../../src/base/ids.ts';
import { CliError } from '../../../src/cli/errors.ts';
import type { CommandContext } from '../../../src/cli/cluster-client.ts';
import { setConfigs } from '../../../src/cli/cluster/configs.ts';
import { consumeAsGroup, consumeRecords } from '../../../src/cli/record/consume.ts';
import { copyRecords } from '../../../src/cli/record/copy.ts';
import { resetGroup } from '../../../src/cli/group/reset.ts';
import { produceRecords } from '../../../src/cli/record/produce.ts';
import { searchRecords } from '../../../src/cli/record/search.ts';
import { changeAcls } from '../../../src/cli/security/access.ts';
import { listPartitions } from '../../../src/cli/topic/partitions.ts';
import { createTopic, describeTopic, listTopics } from '../../../src/cli/topic/topics.ts';
import type { RecordedTerminal } from '../recorded-terminal.ts';
import { ClusterHarness } from '../../node/cluster-harness.ts';
import { LogCluster } from '../../node/log-cluster.ts';
import { RecordCommandHarness, startRecordCommands } from '../record-harness.ts';

const toWrite = { acks: 'all' };
const write = (context: CommandContext): Promise<void> => produceRecords(context, 'orders', toWrite);
const read = (context: CommandContext): Promise<void> => consumeRecords(context, 'orders', { from: 'start' });

test('written lines are read in order, from the start, from an offset, and with a limit', async () => {
  const odradek = await startRecordCommands(1, '1');
  const lines = Array.from({ length: 1200 }, (_, at) => `line ${at}`);
  expect(await odradek.run(write, { lines })).toEqual({
    out: [],
    err: '1200 records written to orders\n',
    failure: undefined,
  });
  expect((await odradek.run(read)).out).toEqual(lines);
  const part = (context: CommandContext) => consumeRecords(context, 'orders', { from: '700', limit: '3' });
  expect((await odradek.run(part)).out).toEqual(['line 700', 'line 701', 'line 702']);
  const fromEnd = (context: CommandContext) => consumeRecords(context, 'orders', { from: 'end' });
  expect(await odradek.run(fromEnd)).toEqual({ out: [], err: '', failure: undefined });
});

test('consume reads from the log at the speed of its output, so that the log need not fit into memory', async () => {
  const odradek = await startRecordCommands(9, '1');
  const lines = Array.from({ length: 5000 }, (_, at) => `line ${at}`);
  await odradek.run(write, { lines });
  const { out } = await odradek.run(read, { isStuck: true, forMs: 5_000 });
  expect(out.length).toBeGreaterThan(0);
  expect(out.length).toBeLessThanOrEqual(1000);
});

test('records with keys stay in one partition, and every format shows their position', async () => {
  const odradek = await startRecordCommands(2, '4');
  const withKeys = (context: CommandContext) => produceRecords(context, 'orders', { ...toWrite, keySeparator: ':' });
  const ran = await odradek.run(withKeys, {
    lines: ['a:1', 'b:1', 'a:2', 'c:1', 'a:3', 'no key', 'late:1'],
    showsProgress: true,
  });
  expect(ran.failure).toMatchObject({ message: 'line 6 does not contain the key separator ":"' });
  const { out } = await odradek.run(read, { output: 'ndjson' });
  const records = out.map((line) => JSON.parse(line) as Record<string, unknown>);
  const ofA = records.filter(({ key }) => key === 'a');
  expect(ofA.map(({ value }) => value)).toEqual(['1', '2', '3']);
  expect(new Set(ofA.map(({ partition }) => partition)).size).toBe(1);
  expect(records).toHaveLength(5);
  const wide = await odradek.run(read, { output: 'wide' });
  expect(wide.out).toContainEqual(expect.stringMatching(/^\d:\d\t\d{4}-.*Z\tb\t1$/));
});

test('produce reports a typed line without the key separator, and continues with the next line', async () => {
  const odradek = await startRecordCommands(2, '1');
  const withKeys = (context: CommandContext) => produceRecords(context, 'orders', { ...toWrite, keySeparator: ':' });
  const { err, failure } = await odradek.run(withKeys, { lines: ['a:1', 'no key', 'b:2'] });
  expect(failure).toBe(undefined);
  expect(err).toContain('line 2 does not contain the key separator ":"');
  expect(err).toContain('2 records written to orders');
});

test('consume with follow prints new records, and stops at its limit', async () => {
  const odradek = await startRecordCommands(3, '2');
  await odradek.run(write, { lines: ['early'] });
  const follow = (context: CommandContext) => consumeRecords(context, 'orders', { from: 'start', follow: true });
  expect((await odradek.run(follow, { forMs: 3_000 })).out).toEqual(['early']);
  const two = (context: CommandContext) =>
    consumeRecords(context, 'orders', { from: 'start', follow: true, limit: '2' });
  const [seen] = [await odradek.run(write, { lines: ['late'] }).then(() => odradek.run(two))];
  expect([...seen.out].sort()).toEqual(['early', 'late']);
});

test('search prints the matching records, and tells if there are more', async () => {
  const odradek = await startRecordCommands(5, '1');
  const withKeys = (context: CommandContext) => produceRecords(context, 'orders', { ...toWrite, keySeparator: ':' });
  await odradek.run(withKeys, { lines: ['a:red', 'b:green', 'a:dark green', 'c:blue'] });
  const search = (text: string | undefined, more: { key?: string; limit?: string; from?: string }) =>
    odradek.run((context) => searchRecords(context, 'orders', text, { from: 'start', limit: '100', ...more }));
  expect(await search('green', {})).toMatchObject({ out: ['green', 'dark green'], err: '', failure: undefined });
  expect((await search(undefined, { key: 'a' })).out).toEqual(['red', 'dark green']);
  expect((await search('green', { from: '-2' })).out).toEqual(['dark green']);
  const limited = await search('green', { limit: '1' });
  expect(limited.out).toEqual(['green']);
  expect(limited.err).toContain('the topic contains more matching records');
  expect((await search(undefined, {})).failure).toMatchObject({ message: 'the search has no condition' });
});

test('impossible requests are rejected with what to do next', async () => {
  const odradek = await startRecordCommands(4, '1');
  const failureOf = async (command: (context: CommandContext) => Promise<void>, lines = ['x']) => {
    const { failure } = await odradek.run(command, { lines });
    if (!(failure instanceof CliError)) throw new Error('the command is refused', { cause: failure });
    return failure.failure;
  };
  expect(await failureOf((context) => produceRecords(context, 'nope', toWrite))).toMatchObject({
    exit: 'not-found',
    hint: 'create the topic with: odradek topic create nope',
  });
  expect(await failureOf((context) => produceRecords(context, 'orders', { acks: 'some' }))).toMatchObject({
    exit: 'usage',
  });
  expect(
    await failureOf((context) => produceRecords(context, 'orders', { ...toWrite, keySeparator: '' })),
  ).toMatchObject({ exit: 'usage', message: '--key-separator is empty' });
  expect(
    await failureOf((context) => consumeRecords(context, 'orders', { from: 'start', partition: '9' })),
  ).toMatchObject({ message: '--partition is 9, but the topic has only partition 0' });
  expect(await failureOf((context) => consumeRecords(context, 'orders', { from: '7' }))).toMatchObject({
    message: '--from is 7, but partition 0 is empty; its next record gets the offset 0',
  });
  expect(await failureOf(write, ['fine', 'x'.repeat(1024 * 1024), 'late'])).toMatchObject({
    message: expect.stringContaining('the topic allows 1048576 (max.message.bytes)') as string,
    hint: expect.stringMatching(
      /odradek topic alter orders --config max\.message\.bytes=8128KiB\n.* written/,
    ) as string,
  });
  expect((await failureOf(write, ['x'.repeat(1024 * 1024)])).hint).toMatch(/\nno record was written$/);
});

test('produce reads the ndjson output of consume without losing any part of a record', async () => {
  const odradek = await startRecordCommands(5, '3');
  const written = [
    { key: null, value: 'plain', headers: [] },
    { key: '', value: '', headers: [] },
    { key: 'gone', value: null, headers: [{ name: 'why', value: null }] },
    { key: { base64: '/wA=' }, value: { base64: 'gICA' }, headers: [] },
    {
      key: '\uFEFFmark',
      value: 'two\nlines\u0000',
      headers: [
        { name: 'a', value: '1' },
        { name: 'a', value: '' },
        { name: 'a', value: { base64: '/w==' } },
      ],
    },
  ].map((record, at) => ({ ...record, timestampMs: 1_700_000_000_000 + at }));
  const lines = written.map((record) => JSON.stringify(record));
  const fromLines = { ...toWrite, format: 'ndjson', compression: 'lz4' };
  await odradek.run((context) => createTopic(context, 'copy', { partitions: '3' }));
  expect(await odradek.run((context) => produceRecords(context, 'orders', fromLines), { lines })).toMatchObject({
    err: '5 records written to orders\n',
    failure: undefined,
  });
  const { out } = await odradek.run(read, { output: 'ndjson' });
  const seen = out.map((line) => JSON.parse(line) as { timestampMs: number });
  expect([...seen].sort((a, b) => a.timestampMs - b.timestampMs)).toMatchObject(written);
  const keeping = { ...fromLines, keepPartitions: true };
  await odradek.run((context) => produceRecords(context, 'copy', keeping), { lines: out });
  const copy = (context: CommandContext) => consumeRecords(context, 'copy', { from: 'start' });
  expect((await odradek.run(copy, { output: 'ndjson' })).out).toEqual(out);
});

test('a line that is not valid text is written and read unchanged, also with a key', async () => {
  const odradek = await startRecordCommands(10, '1');
  const withKeys = (context: CommandContext) => produceRecords(context, 'orders', { ...toWrite, keySeparator: '€' });
  const lines = [Buffer.from('caf\u00e9', 'latin1'), Buffer.from([0xff, ...Buffer.from('€'), 0x00, 0xfe])];
  await odradek.run(write, { lines: lines.slice(0, 1) });
  await odradek.run(withKeys, { lines: lines.slice(1) });
  expect((await odradek.run(read)).out).toEqual(['caf\u00e9', '\u0000\u00fe']);
  const { out } = await odradek.run(read, { output: 'ndjson' });
  expect(out.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { key: null, value: { base64: 'Y2Fm6Q==' } },
    { key: { base64: '/w==' }, value: { base64: 'AP4=' } },
  ]);
  const asJson = (context: CommandContext) => produceRecords(context, 'orders', { ...toWrite, format: 'ndjson' });
  expect(await odradek.run(asJson, { lines, showsProgress: true })).toMatchObject({
    failure: { message: 'line 1 is not valid UTF-8' },
  });
});

test('an invalid record line ends the command with its line number, and earlier lines are written', async () => {
  const odradek = await startRecordCommands(6, '1');
  const lines = ['{"value":"good"}', '{"valu":"bad"}', '{"value":"late"}'];
  const ran = await odradek.run((context) => produceRecords(context, 'orders', { ...toWrite, format: 'ndjson' }), {
    lines,
    showsProgress: true,
  });
  expect(ran.failure).toMatchObject({
    message: 'line 2 has the unknown field valu; did you mean value?',
  });
  expect((await odradek.run(read)).out).toEqual(['good']);
});

test('a range can be the last records, a timestamp, an offset, or from one position to another', async () => {
  const odradek = await startRecordCommands(7, '1');
  const lines = Array.from({ length: 20 }, (_, at) =>
    JSON.stringify({ value: `v${at}`, timestampMs: 1e12 + at * 1000 }),
  );
  await odradek.run((context) => produceRecords(context, 'orders', { ...toWrite, format: 'ndjson' }), { lines });
  const from = async (place: string) => {
    const ran = await odradek.run((context) => consumeRecords(context, 'orders', { from: place }));
    return ran.failure ?? ran.out.join(' ');
  };
  expect(await from('-3')).toBe('v17 v18 v19');
  expect(await from('4:7')).toBe('v4 v5 v6');
  expect(await from(':2')).toBe('v0 v1');
  expect(await from('@2001-09-09T01:46:57')).toBe('v17 v18 v19');
  expect(await from('@2001-09-09T01:46:45:@2001-09-09T01:46:48')).toBe('v5 v6 v7');
  expect(await from('@2002-01-01')).toBe('');
  expect(await from('yesterday')).toMatchObject({ failure: { exit: 'usage' } });
});

test('a tombstone, a key and headers are set by options; json is one value', async () => {
  const odradek = await startRecordCommands(8, '1');
  const tombstone = { ...toWrite, tombstone: true, key: 'k', header: ['why=gone', 'why=really'] };
  await odradek.run((context) => produceRecords(context, 'orders', tombstone), { lines: ['not read'] });
  const { out } = await odradek.run(read, { output: 'json' });
  expect(JSON.parse(out.join(''))).toMatchObject([
    {
      key: 'k',
      value: null,
      headers: [
        { name: 'why', value: 'gone' },
        { name: 'why', value: 'really' },
      ],
    },
  ]);
  expect((await odradek.run(read, { output: 'wide' })).out.join('')).toMatch(/\tk\t\(tombstone\)\twhy=gone\t/);
  const fromEnd = (context: CommandContext) => consumeRecords(context, 'orders', { from: 'end' });
  expect((await odradek.run(fromEnd, { output: 'json' })).out).toEqual(['[]']);
});

/** Crashes all nodes, and starts them again after `forMs`. */
async function stopCluster({ cluster: whole }: RecordCommandHarness, forMs: number): Promise<void> {
  for (const node of whole.nodes) node.crash();
  await whole.run(forMs);
  for (const node of whole.nodes) node.start();
}

test('a bulk load continues after brokers were down for longer than one request timeout', async () => {
  const odradek = await startRecordCommands(11, '3');
  const lines = Array.from({ length: 50_000 }, (_, at) => `line ${at}`);
  const meanwhile = async (terminal: RecordedTerminal): Promise<void> => {
    await odradek.cluster.run(10_000, () => /[1-9]\d* records written, \d+\/s/.test(terminal.stderr));
    await stopCluster(odradek, 20_000);
  };
  const ran = await odradek.run(write, { lines, showsProgress: true, forMs: 60_000, meanwhile });
  expect(ran.failure).toBe(undefined);
  expect(ran.err).toContain('no broker is acknowledging records; the command waits up to 60s (--timeout)\n');
  expect(ran.err).toMatch(/50000 records written to orders\n$/);
  const { out } = await odradek.run(read);
  expect([...out].sort()).toEqual([...lines].sort());
});

test('a new load waits until the quorum has a leader', async () => {
  const odradek = await startRecordCommands(19, '1');
  const others = odradek.cluster.nodes.slice(1);
  for (const node of others) node.crash();
  const { err } = await odradek.run(listTopics, { showsProgress: true, forMs: 3_000 });
  expect(err).toContain('\rwaiting for an answer of the cluster (4s left, --timeout)\r');
  const meanwhile = async (terminal: RecordedTerminal): Promise<void> => {
    await odradek.cluster.run(20_000, () => terminal.stderr.includes('the command tries again for up to 60s'));
    await odradek.cluster.run(20_000);
    for (const node of others) node.start();
  };
  const ran = await odradek.run(write, { lines: ['late'], showsProgress: true, meanwhile });
  expect(ran.failure).toBe(undefined);
  expect(ran.err).toContain('\rwaiting for the metadata of topic orders (59s left, --timeout)\r');
  expect(ran.err).toContain('`odradek cluster health` lists them');
  expect(ran.err).toMatch(/1 record written to orders\n$/);
});

test('without a leader of the quorum, commands show the metadata and the records of the remaining node', async () => {
  const odradek = await startRecordCommands(22, '1');
  const assignment = ['1,2,3', '2,3,1'];
  await odradek.run((context) => createTopic(context, 'parts', { assignment }));
  const lines = Array.from({ length: 20 }, (_, at) => `${at}:line ${at}`);
  const produce = (context: CommandContext) => produceRecords(context, 'parts', { ...toWrite, keySeparator: ':' });
  expect((await odradek.run(produce, { lines })).failure).toBe(undefined);
  const consume = (partition?: string) => (context: CommandContext) =>
    consumeRecords(context, 'parts', { from: 'start', ...(partition !== undefined && { partition }) });
  const { out: readable } = await odradek.run(consume('0'));
  expect(readable.length).toBeGreaterThan(0);
  for (const node of odradek.cluster.nodes.slice(1)) node.crash();
  await odradek.cluster.run(3_000);
  const warning = 'the quorum has no leader, so the metadata from n1:7081 may be outdated\n';
  const described = await odradek.run((context) => describeTopic(context, 'parts'));
  expect(described).toMatchObject({ err: warning, failure: undefined });
  expect(described.out).toContainEqual(expect.stringMatching(/^ +0 +1 +\d+ +1,2,3 /));
  expect(await odradek.run((context) => listPartitions(context, {}))).toMatchObject({
    err: warning,
    failure: undefined,
  });
  expect(await odradek.run(consume('0'), { forMs: 6_000 })).toEqual({
    out: readable,
    err: warning,
    failure: undefined,
  });
  const whole = await odradek.run(consume(), { forMs: 90_000 });
  expect(whole.out).toEqual(readable);
  expect(whole.err).toContain(
    'these partitions of parts are not available: 1\n  the command first prints the other partitions',
  );
  expect(whole.failure).toMatchObject({
    failure: {
      exit: 'unavailable',
      message: expect.stringContaining('could not find the offsets of parts before the timeout: n2:7081') as string,
    },
  });
});

test('consume ends at its timeout if two of three nodes are down', async () => {
  const odradek = await startRecordCommands(23, '3');
  for (const node of odradek.cluster.nodes.slice(1)) node.crash();
  await odradek.cluster.run(3_000);
  for (const timeoutMs of [5_000, 10_000]) {
    let elapsedMs = 0;
    const consume = async ({ options, ...context }: CommandContext): Promise<void> => {
      const startMs = context.clock.monotonicMs();
      await read({ ...context, options: { ...options, timeoutMs, progressTimeoutMs: timeoutMs } }).finally(() => {
        elapsedMs = context.clock.monotonicMs() - startMs;
      });
    };
    expect((await odradek.run(consume, { forMs: 60_000 })).failure).toBeInstanceOf(CliError);
    expect(Math.round(elapsedMs / 1000)).toBe(timeoutMs / 1000);
  }
});

test('an offset after the end of a partition is rejected with the offsets of the first and the last record', async () => {
  const odradek = await startRecordCommands(25, '1');
  await odradek.run(write, { lines: ['a', 'b', 'c'] });
  expect((await odradek.run((context) => consumeRecords(context, 'orders', { from: '7' }))).failure).toMatchObject({
    message: '--from is 7, but partition 0 has only the offsets from 0 to 2; its next record gets the offset 3',
  });
});

test('consume prints many records with one write', async () => {
  const odradek = await startRecordCommands(26, '1');
  const lines = Array.from({ length: 100 }, (_, at) => `line ${at}`);
  await odradek.run(write, { lines });
  const { out, failure } = await odradek.run(async (context) => {
    const writes = vi.spyOn(context.terminal, 'out');
    await read(context);
    expect(writes.mock.calls.length).toBeLessThan(10);
  });
  expect({ out, failure }).toEqual({ out: lines, failure: undefined });
});

test('brokers that are not voters also show their metadata while the quorum has no leader', async () => {
  const { cluster } = await new LogCluster(24, [[4]], { separateBrokers: 3 }).start();
  for (const voter of cluster.nodes.slice(1, 3)) voter.crash();
  await cluster.run(3_000);
  const brokers = ['n4:7081', 'n5:7081', 'n6:7081'];
  const list = (context: CommandContext) => listTopics({ ...context, options: { ...context.options, brokers } });
  expect(await new RecordCommandHarness(cluster).run(list, { output: 'name' })).toEqual({
    out: ['orders'],
    err: 'the quorum has no leader, so the metadata from n4:7081 may be outdated\n',
    failure: undefined,
  });
});

test('a bulk load that ends without progress prints how many records are written', async () => {
  const odradek = await startRecordCommands(12, '1');
  const lines = Array.from({ length: 150_000 }, (_, at) => `line ${at}`);
  const meanwhile = async (terminal: RecordedTerminal): Promise<void> => {
    await odradek.cluster.run(10_000, () => /[1-9]\d* records written, \d+\/s/.test(terminal.stderr));
    await stopCluster(odradek, 80_000);
  };
  const { failure } = await odradek.run(write, { lines, showsProgress: true, meanwhile });
  if (!(failure instanceof CliError)) throw new Error('the load ends', { cause: failure });
  expect(failure.failure).toMatchObject({
    exit: 'timeout',
    message: 'no broker acknowledged a record for 60s (--timeout)',
  });
  const hint = failure.failure.hint ?? '';
  const written = Number(/^(?:the first )?(\d+)/.exec(hint)?.[1]);
  const inOrder = Number(/the first (\d+)/.exec(hint)?.[1] ?? 0);
  expect(hint).toMatch(/; \d+ more may have been written$/);
  expect(written).toBeGreaterThan(0);
  expect(inOrder).toBeLessThanOrEqual(written);
  await odradek.cluster.run(10_000);
  const { out } = await odradek.run(read);
  expect(out.length).toBeGreaterThanOrEqual(written);
  expect(out.slice(0, inOrder)).toEqual(lines.slice(0, inOrder));
});

test('if one partition rejects a record, the error does not claim that the first records were written', async () => {
  const odradek = await startRecordCommands(13, '1');
  await odradek.run((context) =>
    createTopic(context, 'small', { partitions: '2', config: ['max.message.bytes=1024'] }),
  );
  // The two keys belong to different partitions.
  const lines = [`a:${'x'.repeat(2_000)}`, 'd:1', 'd:2'];
  const options = { ...toWrite, keySeparator: ':' };
  const { failure } = await odradek.run((context) => produceRecords(context, 'small', options), { lines });
  expect(failure).toMatchObject({ failure: { hint: expect.stringMatching(/\n2 records were written; /) as string } });
});

test('a group member shows that it waits for partitions', async () => {
  const odradek = await startRecordCommands(20, '1');
  await odradek.run(write, { lines: ['first', 'second'] });
  const readAsGroup = (limit: string) => (context: CommandContext) =>
    consumeAsGroup(context, 'orders', { from: 'start', group: 'billing', session: '10s', limit });
  // This member is killed, so the group waits for the end of its session.
  expect((await odradek.run(readAsGroup('3'), { forMs: 2_000 })).out).toEqual(['first', 'second']);
  const { out, err } = await odradek.run(readAsGroup('1'), { showsProgress: true });
  expect(out).toEqual(['first']);
  expect(err).toMatch(
    /^\rwaiting for partitions of group billing \(1s, until ctrl-C\)\r[^]*\rgroup billing has assigned these partitions to this command: 0\n$/,
  );
});

test('a group member leaves when its output is closed, and commits only the printed records', async () => {
  const odradek = await startRecordCommands(27, '1');
  await odradek.run(write, { lines: ['first', 'second', 'third', 'fourth'] });
  const member = (context: CommandContext) =>
    consumeAsGroup(context, 'orders', { group: 'billing', session: '30s', limit: '3' });
  const meanwhile = async (terminal: RecordedTerminal): Promise<void> => {
    terminal.linesMax = 2;
  };
  expect((await odradek.run(member, { meanwhile, forMs: 3_000 })).out).toEqual(['first', 'second']);
  expect((await odradek.run(member, { forMs: 3_000 })).out).toEqual(['third', 'fourth']);
});

test('a group member reports committed offsets that replace --from, and each change of its partitions', async () => {
  const odradek = await startRecordCommands(24, '2');
  await odradek.run(write, { lines: ['first'] });
  const member = (from: string | undefined, limit: string) => (context: CommandContext) =>
    consumeAsGroup(context, 'orders', { ...(from !== undefined && { from }), group: 'billing', session: '10s', limit });
  expect(await odradek.run(member('start', '1'))).toEqual({ out: ['first'], err: '', failure: undefined });
  const second = member(undefined, '1');
  const meanwhile = async (terminal: RecordedTerminal): Promise<void> => {
    await odradek.cluster.run(20_000, () => terminal.stderr.includes('this command: 0, 1\n'));
    expect((await odradek.run(second, { forMs: 8_000 })).err).toBe('');
  };
  const { err } = await odradek.run(member('start', '1'), { showsProgress: true, forMs: 0, meanwhile });
  expect(err).toMatch(
    /^group billing continues at its committed offsets; .+\n.+: odradek group reset billing --topic orders --to start --force\n/,
  );
  expect(err).toMatch(/ to this command: 0, 1\n[^]* to this command: [01]\n/);
});

test('produce recommends a timeout that is longer than the current timeout', async () => {
  const odradek = await startRecordCommands(26, '1');
  for (const node of odradek.cluster.nodes) node.pause();
  const { err, failure } = await odradek.run(write, { lines: ['late'], forMs: 70_000 });
  expect(err).toContain('the command tries again for up to 60s (--timeout)');
  for (const hint of [err, failure instanceof CliError ? failure.failure.hint : ''])
    expect(hint).toContain('or wait longer with --timeout 120s,');
});

test('produce and consume reject an invalid topic name, and explain how to write a file', async () => {
  const odradek = await startRecordCommands(25, '1');
  const produce = (topic: string) => (context: CommandContext) => produceRecords(context, topic, toWrite);
  const problem = 'has characters other than letters, digits, ".", "_" and "-"';
  expect((await odradek.run(produce('gréé'), { lines: ['x'] })).failure).toMatchObject({
    failure: { exit: 'usage', message: `the topic name "gréé" ${problem}` },
  });
  expect((await odradek.run(produce(import.meta.filename), { lines: ['x'] })).failure).toMatchObject({
    failure: { exit: 'usage', hint: 'to write the lines of a file: odradek produce TOPIC < FILE' },
  });
  const consume = (context: CommandContext) => consumeRecords(context, 'a/b', {});
  expect((await odradek.run(consume)).failure).toMatchObject({
    failure: { message: `the topic name "a/b" ${problem}` },
  });
});

test('produce creates a missing topic only for a record, and reports it', async () => {
  const odradek = await startRecordCommands(23, '1');
  await odradek.run((context) => setConfigs(context, ['auto.create.topics.enable=true'], {}));
  const produce = (context: CommandContext) => produceRecords(context, 'invoices', toWrite);
  expect((await odradek.run(produce)).failure).toMatchObject({
    failure: { exit: 'not-found', message: 'there is no topic invoices' },
  });
  expect((await odradek.run(listTopics, { output: 'name' })).out).toEqual(['orders']);
  expect(await odradek.run(produce, { lines: ['first'] })).toMatchObject({
    err: 'created the topic invoices\n1 record written to invoices\n',
    failure: undefined,
  });
  expect((await odradek.run(produce, { lines: ['second'] })).err).toBe('1 record written to invoices\n');
});

test('an invalid line after a record that the broker rejected does not hide the rejection', async () => {
  const odradek = await startRecordCommands(21, '1');
  const produce = (context: CommandContext) =>
    produceRecords(context, 'orders', { ...toWrite, compression: 'gzip', format: 'ndjson' });
  // The hashes cannot be compressed below the limit of the topic, which is 1 MiB.
  const hashes = Array.from({ length: 50_000 }, (_, at) => createHash('sha256').update(`${at}`).digest('base64'));
  const lines = [JSON.stringify({ value: hashes.join('') }), 'not JSON'];
  const { failure } = await odradek.run(produce, { lines });
  expect(failure).toMatchObject({ failure: { hint: expect.stringMatching(/\nno record was written$/) as string } });
});

test('consume with follow waits for unavailable brokers, and reports it', async () => {
  const odradek = await startRecordCommands(13, '1');
  await odradek.run(write, { lines: ['early'] });
  const follow = (context: CommandContext) =>
    consumeRecords(context, 'orders', { from: 'start', follow: true, limit: '2' });
  const meanwhile = async (): Promise<void> => {
    await odradek.cluster.run(2_000);
    await stopCluster(odradek, 150_000);
    await odradek.cluster.run(10_000);
    await odradek.run(write, { lines: ['late'] });
  };
  const ran = await odradek.run(follow, { meanwhile });
  expect(ran).toMatchObject({ out: ['early', 'late'], failure: undefined });
  expect(ran.err).toMatch(
    /^no node of the cluster answers; the client keeps trying \(why: .+\)\na node of the cluster answers again/,
  );
});

test('consume does not create a topic: it names the nearest one, and waits with --follow or --group', async () => {
  const odradek = await startRecordCommands(17, '1');
  await odradek.run((context) => setConfigs(context, ['auto.create.topics.enable=true'], {}));
  const readFrom = (from: string, follow: boolean) => (context: CommandContext) =>
    consumeRecords(context, 'order', { from, follow, limit: '1' });
  const { failure } = await odradek.run(readFrom('start', false));
  expect(failure).toMatchObject({
    failure: { exit: 'not-found', message: 'there is no topic order', hint: 'did you mean orders?' },
  });
  const createTopicLater = (topic: string) => async (terminal: RecordedTerminal) => {
    await odradek.cluster.run(10_000, () => terminal.stderr !== '');
    await odradek.run((context) => produceRecords(context, topic, toWrite), { lines: ['first'] });
  };
  expect(await odradek.run(readFrom('end', true), { meanwhile: createTopicLater('order') })).toEqual({
    out: ['first'],
    err: 'there is no topic order\n  the command waits until the topic is created\n  did you mean orders?\n',
    failure: undefined,
  });
  const readAsGroup = (context: CommandContext) =>
    consumeAsGroup(context, 'ordres', { from: 'latest', group: 'billing', session: '10s', limit: '1' });
  expect(await odradek.run(readAsGroup, { meanwhile: createTopicLater('ordres') })).toMatchObject({
    out: ['first'],
    failure: undefined,
  });
});

function readAsMember(options: { readonly follow?: boolean; readonly limit?: string } = {}) {
  return (context: CommandContext) =>
    consumeAsGroup(context, 'orders', { group: 'billing', session: '10s', ...options });
}

test('a member that cannot join its group ends at the timeout with the cause, but waits with --follow', async () => {
  const odradek = await startRecordCommands(41, '1');
  await odradek.run(write, { lines: ['first'] });
  await odradek.run((context) => setConfigs(context, ['default.replication.factor=7'], {}));
  const { failure } = await odradek.run(readAsMember(), { forMs: 70_000 });
  expect(failure).toMatchObject({
    message: expect.stringContaining('an internal topic for coordinators cannot be created') as string,
  });
  const meanwhile = async (): Promise<void> => {
    await odradek.cluster.run(90_000);
    await odradek.run((context) => setConfigs(context, ['default.replication.factor=3'], {}));
  };
  const followed = await odradek.run(readAsMember({ follow: true, limit: '1' }), { meanwhile });
  expect(followed).toMatchObject({ out: ['first'], failure: undefined });
});

test('a member that loses its coordinator ends at the timeout, but waits with --follow', async () => {
  const odradek = await startRecordCommands(42, '1');
  const stopFor = (outageMs: number) => async (): Promise<void> => {
    await odradek.cluster.run(5_000);
    await stopCluster(odradek, outageMs);
    await odradek.cluster.run(20_000);
    await odradek.run(write, { lines: [`after ${outageMs} ms`] });
  };
  const short = await odradek.run(readAsMember({ limit: '1' }), { meanwhile: stopFor(30_000) });
  expect(short).toMatchObject({ out: ['after 30000 ms'], failure: undefined });
  const followed = await odradek.run(readAsMember({ follow: true, limit: '1' }), { meanwhile: stopFor(90_000) });
  expect(followed).toMatchObject({ out: ['after 90000 ms'], failure: undefined });
  const { failure } = await odradek.run(readAsMember(), { meanwhile: stopFor(90_000) });
  expect(failure).toMatchObject({ message: expect.stringContaining('no node answers at n1:7081') as string });
});

test('a member without partitions waits for longer than the timeout', async () => {
  const odradek = await startRecordCommands(43, '1');
  const meanwhile = async (): Promise<void> => {
    await odradek.cluster.run(5_000);
    expect(await odradek.run(readAsMember(), { forMs: 90_000 })).toEqual({ out: [], err: '', failure: undefined });
  };
  expect(await odradek.run(readAsMember(), { meanwhile, forMs: 0 })).toEqual({ out: [], err: '', failure: undefined });
});

test('consume with follow reports a single partition without a leader', async () => {
  const odradek = await startRecordCommands(18, '1');
  const assignment = ['1', '2', '3'];
  await odradek.run((context) => createTopic(context, 'parts', { assignment }));
  const meanwhile = async (terminal: RecordedTerminal): Promise<void> => {
    await odradek.cluster.run(2_000);
    odradek.cluster.nodes[2]?.crash();
    await odradek.cluster.run(60_000, () => terminal.stderr !== '');
    odradek.cluster.nodes[2]?.start();
    await odradek.cluster.run(20_000, () => terminal.stderr.includes('again'));
  };
  const follow = (context: CommandContext) => consumeRecords(context, 'parts', { from: 'start', follow: true });
  const { err } = await odradek.run(follow, { meanwhile, forMs: 0 });
  expect(err).toMatch(
    /^a partition cannot be read; the consumer keeps trying \(topic: parts, partition: 2, why: .+\)\nthe consumer can read a partition again after an outage \(topic: parts, partition: 2\)\n$/,
  );
});

test('records of 8 MB are written, copied and read if the topic allows them', async () => {
  const odradek = await startRecordCommands(14, '1');
  const config = ['max.message.bytes=8128KiB'];
  for (const name of ['large', 'copied'])
    await odradek.run((context) => createTopic(context, name, { partitions: '1', config }));
  const line = 'x'.repeat(8_000_000);
  const written = await odradek.run((context) => produceRecords(context, 'large', toWrite), { lines: [line, 'small'] });
  expect(written.failure).toBe(undefined);
  expect(
    await odradek.run((context) => copyRecords(context, 'large', 'copied', { compression: 'none' })),
  ).toMatchObject({
    failure: undefined,
  });
  const { out } = await odradek.run((context) => consumeRecords(context, 'copied', { from: 'start' }));
  expect(out.map((each) => each.length)).toEqual([8_000_000, 5]);
});

test('a group is reset to a position before the end', async () => {
  const odradek = await startRecordCommands(15, '1');
  await odradek.run(write, { lines: Array.from({ length: 20 }, (_, at) => `line ${at}`) });
  const resetTo = async (to: string): Promise<string | undefined> => {
    const reset = (context: CommandContext) => resetGroup(context, 'billing', { to, topic: ['orders'] });
    return (await odradek.run(reset)).out[1];
  };
  expect(await resetTo('-3')).toMatch(/^orders +0 +- +17$/);
  expect(await resetTo('-100')).toMatch(/^orders +0 +17 +0$/);
});

test('records that go into a pipe are counted on the terminal', async () => {
  const odradek = await startRecordCommands(16, '1');
  const lines = Array.from({ length: 300 }, (_, at) => `line ${at}`);
  await odradek.run(write, { lines });
  const { out, err } = await odradek.run(read, { showsProgress: true });
  expect(out).toEqual(lines);
  expect(err).toMatch(/^\r\[#+\.*\] \d+ records read, \d+\/s\r/);
});

test('a user needs only the permissions read and write to write records, and without them gets an error at once', async () => {
  const node: Identity = { type: 'node', nodeId: nodeId(1), roles: ['quorum', 'broker'] };
  let user: Identity = { type: 'admin', name: 'root' };
  const cluster = new ClusterHarness(1, 24, ['quorum', 'broker'], 0, { securityPath: 'certificates' });
  cluster.simulation.network.identityOf = (machine) => (machine.startsWith('shell') ? user : node);
  await cluster.run(10_000, () => cluster.running[0]?.isServing === true);
  const odradek = new RecordCommandHarness(cluster);
  const allow = (name: string, operations: string) =>
    odradek.run((context) => changeAcls(context, 'allow', name, operations, 'topic:orders'));
  expect((await odradek.run((context) => createTopic(context, 'orders', {}))).failure).toBeUndefined();
  expect((await allow('alice', 'read,write')).failure).toBeUndefined();
  expect((await allow('bob', 'read')).failure).toBeUndefined();
  user = { type: 'client', name: 'alice' };
  expect(await odradek.run(write, { lines: ['1'] })).toMatchObject({ err: '1 record written to orders\n' });
  user = { type: 'client', name: 'bob' };
  for (const compression of ['none', 'lz4']) {
    const produce = (context: CommandContext) => produceRecords(context, 'orders', { ...toWrite, compression });
    const { failure } = await odradek.run(produce, { lines: ['2'], forMs: 3_000 });
    expect(failure, compression).toMatchObject({ failure: { exit: 'not-authorised' } });
  }
});
