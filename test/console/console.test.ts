/**
 * Uses the web console in a real browser, on a running cluster with four brokers.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { CompressionTypes, Kafka, logLevel } from 'kafkajs';
import type { Browser, Download, Request } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { freeQuorumPort, ProcessFixture } from '../e2e/node-process.ts';
import { ConsoleTab, findBrowser, startBrowser } from './browser.ts';

const executable = findBrowser();
if (executable === undefined)
  process.stdout.write(
    'This machine has no Chromium, so the tests of the web console are skipped. Install chromium.\n',
  );
const browserTest = test.skipIf(executable === undefined);

const bench = new ProcessFixture();
let browser: Browser | undefined;
let tab: ConsoleTab;
let address: string;
let brokers: string;
let kafka: Kafka;

beforeAll(async () => {
  if (executable === undefined) return;
  const port = await freeQuorumPort(4);
  brokers = `127.0.0.1:${port}`;
  const [cluster, started] = await Promise.all([
    bench.dev(['--brokers', '4', '--ephemeral', '--port', String(port)]),
    startBrowser(executable),
  ]);
  browser = started;
  address = /The web console is at (\S+),/.exec(cluster.stdout)?.[1] ?? '';
  const [, kafkaBroker = ''] = /Kafka clients connect to ([^,\s]+)/.exec(cluster.stdout) ?? [];
  kafka = new Kafka({ brokers: [kafkaBroker.replace(/\.$/, '')], logLevel: logLevel.NOTHING });
  tab = await ConsoleTab.open(browser, address);
}, 120_000);

afterAll(async () => {
  await browser?.close();
  await bench.stopAll();
});

afterEach(async ({ task }) => {
  if (browser === undefined) return;
  await tab.capture(task.name.replaceAll(/\W+/g, '-').slice(0, 50));
  expect(tab.problems.splice(0)).toEqual([]);
});

/** Without this limit, `expect.poll` waits only one second, which is too short on a busy machine. */
function eventually<Value>(read: () => Promise<Value>): ReturnType<typeof expect.poll<Value>> {
  return expect.poll(read);
}

/** Calls the API of the cluster without the browser. */
async function call(method: string, request: object): Promise<Record<string, unknown>> {
  const response = await fetch(`${address}odradek.v1.${method}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(request),
  });
  const body = (await response.json()) as Record<string, unknown>;
  expect({ status: response.status, body: response.ok ? undefined : body }).toEqual({ status: 200, body: undefined });
  return body;
}

/** The first record of a topic also creates the topic. */
async function publish(topic: string, records: readonly (string | object)[]): Promise<void> {
  const wire = records.map((record) => (typeof record === 'string' ? { text: record } : record));
  for (let at = 0; at < wire.length; at += 1000)
    await call('RecordService/Publish', { topic, records: wire.slice(at, at + 1000) });
}

async function commitOffset(group: string, topic: string, offset: number): Promise<void> {
  await call('GroupService/CommitOffsets', { group, offsets: [{ topic, partition: 0, offset }] });
}

async function textOf(action: Promise<unknown>): Promise<string> {
  const saved = tab.page.waitForEvent('download');
  await action;
  const download: Download = await saved;
  return readFileSync(await download.path(), 'utf8');
}

/** Runs the command in the clipboard, and returns its output. */
async function runCopiedCommand(): Promise<string> {
  const command = await tab.page.evaluate<string>('navigator.clipboard.readText()');
  const script = `odradek() { '${process.execPath}' '${bench.program}' "$@"; }\n${command}`;
  const env = { ...process.env, ODRADEK_BROKERS: brokers };
  const { stdout } = await promisify(execFile)('sh', ['-c', script], { env });
  return stdout;
}

browserTest('every page shows its part of the cluster', async () => {
  await tab.goTo('');
  await tab.rowsOf('Brokers').nth(3).waitFor();
  await tab.rowsOf('Voters').getByText('Leader').waitFor();
  await tab.capture('empty-Overview');
  for (const [link, text] of Object.entries({
    Topics: 'The cluster has no topics.',
    'Consumer groups': 'The cluster has no consumer groups.',
    Brokers: 'Set the log level of a node',
    Quorum: 'Commit index',
    Operations: 'No partition is moving.',
  })) {
    await tab.page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: link }).click();
    await tab.see(text);
    await tab.capture(`empty-${link}`);
  }
  for (const [link, text] of Object.entries({
    Transactions: 'No producer has used a transactional id.',
    'Feature levels': 'metadata',
    'Cluster configs': 'min.insync.replicas',
  })) {
    await tab.page.getByRole('link', { name: link }).click();
    await tab.see(text);
    await tab.capture(`operations-${link.replace(' ', '-')}`);
  }
});

browserTest('a user creates a topic, writes records, and reads them newest first', async () => {
  const { page } = tab;
  await tab.goTo('topics');
  await tab.fillDialog('Create topic', { Name: 'orders', Partitions: '2' });
  await tab.see('Topic orders was created.');
  await page.getByRole('link', { name: 'orders' }).click();
  await tab.see('The topic has no records.');
  await tab.capture('empty-topic');
  for (const value of ['{"total":12345678901234567890}', 'second'])
    await tab.fillDialog('Produce', { Key: 'ada', Value: value, Headers: 'trace=7' }, 'Produce a record');
  await tab.rowsOf('Records').nth(1).waitFor();
  expect(await tab.rowsOf('Records').nth(0).innerText()).toMatch(/ada\s+second/);
  await tab.rowsOf('Records').nth(1).getByRole('button').click();
  await tab.see('"total": 12345678901234567890');
  await tab.capture('message');
  await tab.fillDialog('Send', { Value: 'third' }, 'Edit and send again');
  await tab.rowsOf('Records').getByText('third').waitFor();
  const saved = await textOf(page.getByRole('button', { name: 'Download records' }).click());
  const lines = saved.trim().split('\n');
  expect(lines.map((line) => (JSON.parse(line) as { value: string }).value)).toEqual([
    'third',
    'second',
    '{"total":12345678901234567890}',
  ]);
  expect(JSON.parse(lines[0] ?? '')).toMatchObject({ key: 'ada', headers: [{ name: 'trace', value: '7' }] });
  await page.setViewportSize({ width: 390, height: 800 });
  await eventually(() => tab.rowsOf('Records').first().innerText()).toMatch(/partition \d\s+\d{4}-.*\s+ada\s+third/);
  await page.setViewportSize({ width: 1280, height: 800 });
  await page.getByLabel('Show').selectOption('From a time');
  await eventually(() => tab.rowsOf('Records').first().innerText()).toContain('12345678901234567890');
  await page.getByLabel('Show').selectOption('From an offset');
  await page.getByLabel('First offset').fill('99');
  await page.keyboard.press('Enter');
  await tab.see('choose an offset in this range');
});

browserTest('a user selects a partition and a position, and loads more records', async () => {
  const { page } = tab;
  const rows = tab.rowsOf('Records');
  await call('TopicService/CreateTopic', { topic: { name: 'paged', partitionCount: 2 } });
  const records = Array.from({ length: 60 }, (_, at) => ({ text: `value ${at};` }));
  await call('RecordService/Publish', { topic: 'paged', partition: 0, records });
  await tab.goTo('topics/paged/messages');
  await tab.see('The newest 50 records');
  await page.getByRole('button', { name: 'Show older records' }).click();
  await tab.see('value 0;');
  await page.getByLabel('Show').selectOption('Oldest records');
  await tab.see('The first 50 records');
  await page.getByRole('button', { name: 'Show later records' }).click();
  await tab.see('value 59;');
  await page.getByRole('button', { name: 'Record 57 of partition 0' }).click();
  await page.getByRole('link', { name: 'partition 0, offset 57' }).click();
  await tab.see(/^3 records$/);
  // The URL contains the position and the open record.
  await page.reload();
  await page.getByRole('link', { name: 'partition 0, offset 57' }).waitFor();
  expect(await rows.first().innerText()).toContain('value 57;');

  await tab.goTo('topics/paged/messages');
  await page.getByLabel('Partition', { exact: true }).selectOption('Partition 1');
  await tab.see('The partition has no records.');
  await call('RecordService/Publish', { topic: 'paged', partition: 1, records: [{ text: 'late' }] });
  await page.getByRole('button', { name: 'Reload' }).click();
  await rows.getByText('late').waitFor();
  await page.getByRole('button', { name: 'Produce a record' }).click();
  const dialog = page.getByRole('dialog');
  await tab.capture('produce');
  await dialog.getByLabel('Tombstone').check();
  await dialog.getByLabel('Partition').selectOption('Partition 1');
  await dialog.getByRole('button', { name: 'Produce' }).click();
  await tab.see('The record was written to partition 1 at offset 1.');
  await rows.getByText('tombstone').waitFor();
});

browserTest('a user changes the format of a value, and copies the value and its command', async () => {
  const { page } = tab;
  await publish('formats', ['{"a":1}']);
  await tab.goTo('topics/formats/messages?open=0-0');
  for (const [format, text] of Object.entries({ Hex: '7b 22 61 22', Text: '{"a":1}', JSON: '"a": 1' })) {
    await page.getByRole('button', { name: format, exact: true }).click();
    await page.locator('pre').getByText(text).waitFor();
  }
  await page.getByRole('button', { name: 'Copy value' }).click();
  await tab.see('The value was copied.');
  expect(await page.evaluate('navigator.clipboard.readText()')).toBe('{"a":1}');
  await page.getByRole('button', { name: 'Copy command to print this record' }).click();
  await tab.see('The command was copied.');
  expect(JSON.parse(await runCopiedCommand())).toMatchObject({ partition: 0, offset: 0 });
});

browserTest('a dialog shows the error of the node, and keeps the input of the user', async () => {
  const { page } = tab;
  await tab.goTo('topics');
  await page.getByRole('button', { name: 'Create topic' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('compacted');
  await dialog.getByLabel('Configs').fill('cleanup.policy=compact');
  await dialog.getByLabel('Replicas').fill('9');
  await page.keyboard.press('Enter');
  await dialog.getByRole('alert').getByText(/9/).waitFor();
  await tab.capture('create-topic');
  await dialog.getByLabel('Replicas').fill('3');
  await page.keyboard.press('Enter');
  await tab.see('Topic compacted was created.');
  await tab.goTo('topics/compacted/configs');
  await page.getByRole('button', { name: 'Reset cleanup.policy' }).waitFor();
  await tab.goTo('topics/missing');
  await page.getByRole('alert').getByText('missing').waitFor();
  await tab.goTo('nowhere');
  await tab.see('The console has no page "nowhere".');
});

browserTest('hostile contents of records are shown as text', async () => {
  const html = '<img src=x onerror="alert(1)"><script>alert(2)</script>';
  await publish('hostile', [
    { key: html, text: html, headers: [{ name: html, text: html }] },
    { key: 'binary', bytes: '//5hYg==' },
    { key: 'pay\u202eevil', tombstone: true },
    // Field 1 contains the number 150, and field 2 contains the text `ada`.
    { key: 'protobuf', bytes: 'CJYBEgNhZGE=' },
  ]);
  await publish('large', [`${html}${'x'.repeat(900_000)}`]);
  // Only compressed records can be larger than the maximum size of a batch.
  const producer = kafka.producer();
  await producer.connect();
  const value = `${html}${'x'.repeat(10_000_000)}`;
  await producer.send({ topic: 'hostile', compression: CompressionTypes.GZIP, messages: [{ key: 'large', value }] });
  await producer.disconnect();

  const { page } = tab;
  await tab.goTo('topics/hostile/messages');
  await tab.rowsOf('Records').nth(4).waitFor();
  await tab.see('pay\\u202eevil');
  const texts = [
    'alert(2)',
    'ff fe 61 62',
    'tombstone',
    '2: "ada"',
    'only the start of this record, which has 10.0 MB',
  ];
  for (const [offset, text] of texts.entries()) {
    await page.getByRole('button', { name: `Record ${offset} of partition 0` }).click();
    await page.locator('.details').getByText(text).first().waitFor();
    await tab.capture(`hostile-${offset}`);
  }
  expect(await page.locator('main img, main script').count()).toBe(0);
  await page.getByRole('button', { name: 'Download value' }).click();
  await tab.see('Error: the record has 10000060 bytes, but a response can contain at most');
  await tab.goTo('topics/large/messages?open=0-0');
  const saved = await textOf(page.getByRole('button', { name: 'Download value' }).click());
  expect(saved.length).toBe(html.length + 900_000);
  await page.getByRole('link', { name: 'Topics' }).last().click();
  await tab.rowsOf('Topics').getByText('hostile').waitFor();
  await tab.capture('topics');
});

browserTest('new records appear live, and a pause keeps the list unchanged', async () => {
  await publish('live', ['old']);
  await tab.goTo('topics/live/messages?from=live');
  await tab.see('The page shows new records');
  // The stream begins at the end of the topic, which the page does not show.
  await eventually(async () => {
    await publish('live', ['new']);
    return tab.rowsOf('Records').count();
  }).toBeGreaterThan(0);
  await tab.page.getByRole('button', { name: 'Pause' }).click();
  await publish('live', ['last']);
  await tab.page.getByRole('button', { name: /Continue \([1-9]/ }).waitFor();
  expect(await tab.rowsOf('Records').getByText('last').count()).toBe(0);
  await tab.page.getByRole('button', { name: /Continue/ }).click();
  await tab.rowsOf('Records').getByText('last').waitFor();
  expect(await tab.rowsOf('Records').getByText('old').count()).toBe(0);
});

browserTest('the reset of a group shows the new offset of each partition, and then sets these offsets', async () => {
  const { page } = tab;
  await publish('clicks', ['a', 'b', 'c', 'd']);
  await commitOffset('readers', 'clicks', 4);
  await commitOffset('reports', 'clicks', 1);
  await tab.goTo('groups');
  await page.getByRole('button', { name: 'Lag in records' }).click();
  await eventually(() => tab.rowsOf('Consumer groups').allInnerTexts()).toMatchObject([
    /reports.*\s3\s/s,
    /readers.*\s0\s/s,
  ]);
  await tab.capture('groups');
  await tab.goTo('topics/clicks/groups');
  await page.getByRole('link', { name: 'readers' }).click();
  await tab.see('0 records');
  await page.getByRole('button', { name: 'Reset offsets' }).click();
  await page.getByRole('button', { name: 'Show the new offsets' }).click();
  const row = tab.rowsOf('New offsets').first();
  expect(await row.innerText()).toMatch(/clicks\s+0\s+4\s+4 records are read again/);
  await row.getByRole('spinbutton').fill('1');
  await tab.capture('reset');
  await page.getByRole('dialog').getByRole('button', { name: 'Reset offsets' }).click();
  await tab.see(/^3 records$/);
  const { offsets } = await call('GroupService/FetchOffsets', { group: 'readers' });
  expect(offsets).toMatchObject([{ topic: 'clicks', offset: '1' }]);
});

browserTest('the reset of a group computes the new offset for each kind of target', async () => {
  const { page } = tab;
  await publish('targets', ['a', 'b', 'c', 'd', 'e']);
  await commitOffset('undecided', 'targets', 2);
  await commitOffset('model', 'targets', 4);
  await tab.goTo('groups/undecided');
  await page.getByRole('button', { name: 'Reset offsets' }).click();
  for (const { target, text, offset } of [
    { target: 'latest', offset: '5' },
    { target: 'time', text: '2001-01-01T00:00', offset: '0' },
    { target: 'offset', text: '3', offset: '3' },
    { target: 'shift', text: '-1', offset: '1' },
    { target: 'like', text: 'model', offset: '4' },
  ]) {
    await page.getByRole('combobox', { name: 'New offset' }).selectOption(target);
    if (text !== undefined) await page.locator('input[name=to]').fill(text);
    await page.getByRole('button', { name: 'Show the new offsets' }).click();
    expect(await tab.rowsOf('New offsets').getByRole('spinbutton').inputValue()).toBe(offset);
    await page.getByRole('button', { name: 'Back' }).click();
  }
  await page.getByRole('button', { name: 'Cancel' }).click();
  const { offsets } = await call('GroupService/FetchOffsets', { group: 'undecided' });
  expect(offsets).toMatchObject([{ offset: '2' }]);
});

browserTest('a user deletes the offsets of a group, and the group', async () => {
  const { page } = tab;
  await publish('visits', ['a']);
  await commitOffset('old-readers', 'visits', 1);
  await tab.goTo('groups/old-readers');
  await tab.fillDialog('Delete offsets', {});
  await tab.see('The offsets of old-readers for the topic visits were deleted.');
  await tab.see('The group has no partitions.');
  const member = { topics: ['visits'], sessionMs: 60_000 };
  await call('GroupService/GroupHeartbeat', { group: 'old-readers', memberId: 'visitor', member });
  await tab.rowsOf('Members').getByText('visitor').waitFor();
  await tab.capture('group');
  await page.getByRole('button', { name: 'Delete group' }).click({ force: true });
  await tab.see('Stop the members of the group first.');
  await call('GroupService/LeaveGroup', { group: 'old-readers', memberId: 'visitor' });
  await tab.see('The group has no members.');
  await tab.fillDialog('Delete group', {});
  await tab.see('Group old-readers was deleted.');
});

browserTest('a user changes the partitions, replicas and configs of a topic, and deletes the topic', async () => {
  const { page } = tab;
  await call('TopicService/CreateTopic', { topic: { name: 'scratch', partitionCount: 1, replicationFactor: 3 } });
  await tab.goTo('topics/scratch/partitions');
  await tab.fillDialog('Change topic', { Partitions: '2' }, 'Change partitions and replicas');
  await tab.rowsOf('Partitions').nth(1).waitFor();
  const openMove = 'Move the replicas of partition 0';
  await tab.fillDialog('Move replicas', { 'Broker ids of the replicas': '3, 1, 2' }, openMove);
  await tab.see('The replicas of partition 0 are moving to the brokers 3, 1, 2.');
  await tab.capture('partitions');
  await page.getByRole('link', { name: 'Configs' }).click();
  await tab.fillDialog('Set config', { Value: '7200000' }, 'Edit retention.ms');
  await tab.rowsOf('Configs').getByText('7200000 (2 h)').waitFor();
  await page.getByLabel('Filter by name').fill('retention.ms');
  await tab.rowsOf('Configs').getByText('cleanup.policy', { exact: true }).waitFor({ state: 'detached' });
  await tab.capture('configs');
  await tab.fillDialog('Reset config', {}, 'Reset retention.ms');
  await tab.see('retention.ms has its inherited value again.');
  await tab.fillDialog('Delete topic', { 'Type scratch to confirm': 'scratch' });
  await tab.see('Topic scratch was deleted.');
  expect(JSON.stringify(await call('TopicService/ListTopics', {}))).not.toContain('scratch');
});

browserTest(
  'a user sets the log level of a node, and moves the leaders of the partitions and of the quorum',
  async () => {
    await tab.goTo('brokers');
    await tab.fillDialog('Set log level', { 'Node id': '2' }, 'Set the log level of a node');
    await tab.see('The log level of node 2 was set.');
    await tab.goTo('brokers/1');
    await tab.rowsOf('Replicas').first().waitFor();
    await tab.capture('broker');
    await tab.goTo('quorum');
    await tab.fillDialog('Transfer leadership', {}, 'Transfer leadership to another voter');
    await tab.see('The leadership was transferred.');
    await tab.see(/^Node \d replaced node \d as the leader at/);
    await tab.capture('quorum');
    await tab.goTo('operations');
    await tab.fillDialog('Elect leaders', {}, 'Elect preferred leaders');
    await tab.see(/got a new leader/);
  },
);

browserTest('a user sets configs of the cluster and of a broker, and cancels a reassignment', async () => {
  const rate = 'leader.replication.throttled.rate';
  const move = (brokerIds: readonly number[]): Promise<unknown> =>
    call('ClusterService/AlterPartitionReassignments', { name: 'moving', partitions: [{ partition: 0, brokerIds }] });
  await call('TopicService/CreateTopic', { topic: { name: 'moving', assignments: [{ brokerIds: [1] }] } });
  for (let count = 0; count < 4; count += 1) await publish('moving', ['x'.repeat(900_000)]);
  await tab.goTo('operations/configs');
  // With this rate, the reassignment cannot end during the test.
  await tab.fillDialog('Set config', { Value: '100000' }, `Edit ${rate}`);
  await tab.goTo('brokers/2/configs');
  await tab.rowsOf('Configs').getByText('100000').waitFor();
  await tab.fillDialog('Set config', { Value: '90000' }, `Edit ${rate}`);
  await tab.rowsOf('Configs').getByText('90000').waitFor();
  await tab.capture('broker-configs');
  await tab.fillDialog('Reset config', {}, `Reset ${rate}`);
  await move([1, 2, 3]);
  await tab.goTo('operations');
  await tab.rowsOf('Reassignments').getByText('1, 2, 3').waitFor();
  await tab.capture('reassignments');
  await tab.fillDialog('Cancel reassignment', {}, 'Cancel the reassignment of partition 0 of moving');
  await tab.see('No partition is moving.');
  const { topic } = await call('TopicService/GetTopic', { name: 'moving' });
  expect(topic).toMatchObject({ partitions: [{ replicas: [{}] }] });
  await tab.goTo('operations/configs');
  await tab.fillDialog('Reset config', {}, `Reset ${rate}`);
  await call('TopicService/DeleteTopic', { name: 'moving' });
});

browserTest('a user raises a feature level', async () => {
  const { page } = tab;
  // A new cluster already has the highest level, so the test changes the level in the response.
  const { features } = await call('ClusterService/ListFeatures', {});
  const [feature] = features as [{ name: string; levelMax: number }];
  const json = { features: [{ ...feature, level: 1 }] };
  await page.route('**/*.ClusterService/ListFeatures', (route) => route.fulfill({ json }), { times: 1 });
  await tab.goTo('operations/features');
  const update = page.waitForRequest('**/*.ClusterService/UpdateFeatures');
  await tab.fillDialog('Raise level', {}, 'Raise the level of metadata');
  expect((await update).postDataJSON()).toEqual({ updates: [{ name: 'metadata', level: feature.levelMax }] });
  await tab.see('The feature metadata has a new level.');
});

browserTest('a user aborts an open transaction', async () => {
  const producer = kafka.producer({ transactionalId: 'billing', idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: 'orders', messages: [{ value: 'x' }] });
  await tab.goTo('operations/transactions');
  await tab.rowsOf('Transactions').getByText('open').waitFor();
  await tab.rowsOf('Transactions').getByTitle(/ UTC/).getByText(/ ago$/).waitFor();
  await tab.capture('transactions');
  await tab.fillDialog('Abort transaction', {}, 'Abort the transaction of billing');
  await tab.see('The transaction of billing was aborted.');
  await tab.rowsOf('Transactions').getByText('aborted').waitFor();
  await producer.disconnect();
});

browserTest('a search shows the records that match, and the copied command finds the same records', async () => {
  const { page } = tab;
  await publish(
    'logs',
    Array.from({ length: 300 }, (_, at) => ({ key: 'web', text: `line ${at};` })),
  );
  await tab.goTo('topics/logs/messages');
  await page.getByRole('button', { name: 'Search' }).click();
  expect(await page.locator(':focus').getAttribute('type')).toBe('search');
  await page.getByLabel('Search for').fill('line 29');
  // The page loads the topic again while the user types.
  const topic = page.waitForResponse('**/*.TopicService/GetTopic');
  await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))");
  await (await topic).finished();
  expect(await page.getByLabel('Search for').inputValue()).toBe('line 29');
  await page.keyboard.press('Enter');
  await tab.see('300 of 300 offsets searched');
  await tab.see('11 matches');
  expect(await tab.rowsOf('Records').count()).toBe(11);
  await tab.capture('search');
  await page.getByRole('button', { name: 'Copy command to print these records' }).click();
  await tab.see("Copied: odradek search logs 'line 29' --from start");
  const stdout = await runCopiedCommand();
  expect(stdout.trim().split('\n')).toHaveLength(11);
  await page.getByLabel('Search in').selectOption('Whole key');
  await tab.see('No record matches.');
  await publish('logs', [{ key: 'traced', text: 'other', headers: [{ name: 'trace', text: '7' }] }]);
  await page.getByLabel('Search in').selectOption('Header');
  await page.getByLabel('Search for').fill('trace=7');
  await page.keyboard.press('Enter');
  await tab.rowsOf('Records').getByText('traced').waitFor();
  expect(await tab.rowsOf('Records').count()).toBe(1);
});

browserTest('a user stops a search', async () => {
  const { page } = tab;
  await page.route('**/*.RecordService/Search', () => undefined);
  const started = page.waitForRequest('**/*.RecordService/Search');
  await tab.goTo('topics/logs/messages?filter=line');
  const search = await started;
  // The page also cancels the requests of the previous view.
  const stopped = page.waitForEvent('requestfailed', (request) => request === search);
  await page.getByRole('button', { name: 'Stop the search' }).click();
  await stopped;
  await page.unroute('**/*.RecordService/Search');
  await page.getByRole('button', { name: 'Reload' }).click();
  await tab.see('300 matches');
});

browserTest('a read-only console disables its buttons and shows the reason', async () => {
  const { page } = tab;
  const reason = 'the HTTP port of this node is read-only; use the command line, or set http.allow_changes to true';
  await page.route('**/', async (route) => {
    const html = await (await route.fetch()).text();
    const body = html.replace('</head>', `<meta name="read-only-reason" content="${reason}"></head>`);
    await route.fulfill({ body, contentType: 'text/html' });
  });
  await tab.goTo('topics');
  await page.reload();
  await tab.see(`Read-only: ${reason}.`);
  const button = page.getByRole('button', { name: 'Create topic' });
  await tab.capture('read-only');
  await button.click({ force: true });
  await tab.see(`Error: The console is read-only: ${reason}.`);
  expect(await page.getByRole('dialog').count()).toBe(0);
  await page.unroute('**/');
  await page.reload();
});

browserTest('after a change, the page asks for metadata that contains the change', async () => {
  const { page } = tab;
  await tab.goTo('topics');
  const created = page.waitForResponse('**/*.TopicService/CreateTopic');
  const revisions: (string | undefined)[] = [];
  const remember = (request: Request): void => void revisions.push(request.headers()['odradek-metadata-revision']);
  page.on('request', remember);
  onTestFinished(() => void page.off('request', remember));
  await tab.fillDialog('Create topic', { Name: 'own-change' });
  const { metadataRevision } = (await (await created).json()) as { metadataRevision: string };
  await eventually(() => Promise.resolve(revisions.some((sent) => Number(sent) >= Number(metadataRevision)))).toBe(
    true,
  );
});

browserTest('a hidden page sends no requests', async () => {
  const { page } = tab;
  const setHidden = (isHidden: boolean): Promise<void> =>
    page.evaluate(`
      Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'));
    `);
  const isForQuorum = (request: Request): boolean => request.url().endsWith('QuorumService/GetQuorum');
  await tab.goTo('quorum');
  await tab.see('Commit index');
  await page.waitForRequest(isForQuorum);
  await setHidden(true);
  // The page would send the next request after one second.
  await expect(page.waitForRequest(isForQuorum, { timeout: 2000 })).rejects.toThrow('Timeout');
  const next = page.waitForRequest(isForQuorum);
  await setHidden(false);
  await next;
});

browserTest('the page of an idle user sends fewer requests until the next input', async () => {
  const { page, problems } = await ConsoleTab.open(browser as Browser, address);
  onTestFinished(() => page.context().close());
  const isForGroup = (request: Request): boolean => request.url().endsWith('GroupService/GetGroup');
  await commitOffset('watched', 'orders', 0);
  await page.goto(`${address}#/groups/watched`);
  await page.getByText('Coordinator').waitFor();
  await page.evaluate('const now = performance.now.bind(performance); performance.now = () => now() + 60_000; 0');
  await page.waitForRequest(isForGroup);
  // For an active user, the page would send the next request after 2 s. For an idle user, it waits 8 s.
  await expect(page.waitForRequest(isForGroup, { timeout: 3000 })).rejects.toThrow('Timeout');
  const next = page.waitForRequest(isForGroup);
  await page.mouse.move(10, 10);
  await next;
  expect(problems).toEqual([]);
});

browserTest('a user works with the keyboard alone', async () => {
  const { page } = tab;
  await tab.goTo('brokers');
  await tab.rowsOf('Brokers').first().waitFor();
  await page.getByRole('link', { name: 'Skip to the content' }).press('Enter');
  expect(await page.locator(':focus').getAttribute('id')).toBe('main');
  await page.getByRole('button', { name: 'Drain broker 1' }).focus();
  await page.keyboard.press('Enter');
  await page.getByRole('dialog', { name: 'Drain broker 1' }).waitFor();
  await page.keyboard.press('Escape');
  // `getByRole` ignores a closed dialog, but the page ignores Ctrl+K until it has removed the element.
  await page.locator('dialog').waitFor({ state: 'detached' });
  expect(await page.locator(':focus').getAttribute('aria-label')).toBe('Drain broker 1');
  await page.keyboard.press('Control+k');
  await page.getByRole('dialog').getByRole('textbox').waitFor();
  await page.keyboard.type('1');
  await eventually(() => page.getByRole('dialog').getByRole('link').first().innerText()).toBe('Broker 1');
  await page.keyboard.press('Backspace');
  await page.keyboard.type('clicks');
  await page.getByRole('dialog').getByRole('link', { name: 'Topic clicks' }).waitFor();
  await tab.capture('go-to');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'clicks' }).waitFor();
  // A screen reader reads the element with the focus, so the title of the new page must have the focus.
  await eventually(() => page.locator(':focus').innerText()).toBe('Topic clicks');
});

browserTest(
  'a user drains a broker, and removes the node from the quorum and the cluster',
  async () => {
    const { page } = tab;
    await call('TopicService/CreateTopic', { topic: { name: 'everywhere', partitionCount: 1, replicationFactor: 4 } });
    await tab.goTo('brokers');
    await page.getByRole('button', { name: 'Drain broker 4' }).click();
    await tab.see(/^1 of \d+ replicas cannot move, because no other active broker can receive them/);
    await tab.see(/The cluster still moves \d+ other replica/);
    await tab.capture('drain');
    await page.keyboard.press('Escape');
    await call('TopicService/DeleteTopic', { name: 'everywhere' });
    await tab.fillDialog('Drain broker', {}, 'Drain broker 4');
    await tab.see('Draining');
    await tab.capture('brokers');
    await tab.fillDialog('Cancel draining', {}, 'Cancel draining broker 4');
    await tab.see('Broker 4 is no longer draining.');
    await tab.fillDialog('Drain broker', {}, 'Drain broker 4');
    await page.locator('button[aria-label="Remove broker 4"][aria-disabled=false]').waitFor({ timeout: 30_000 });
    await tab.goTo('quorum');
    await page.getByRole('button', { name: 'Remove voter 4' }).click();
    await tab.see('The quorum will have 3 voters. It will stop when 2 voters fail.');
    await page.keyboard.press('Escape');
    await tab.fillDialog('Remove voter', {}, 'Remove voter 4');
    await tab.see('Node 4 is no longer a voter.');
    await tab.goTo('brokers');
    await tab.fillDialog('Remove broker', {}, 'Remove broker 4');
    await tab.see('Broker 4 was removed.');
    await eventually(() => tab.rowsOf('Brokers').count()).toBe(3);
  },
  60_000,
);
