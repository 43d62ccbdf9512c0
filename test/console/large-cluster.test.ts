/**
 * Uses the web console in a real browser, on a cluster with 1,000 topics and 5,000 consumer groups. The cluster has
 * only one broker, because three brokers would need much more time to create the topics and groups.
 */
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { ProcessFixture } from '../e2e/node-process.ts';
import { ConsoleTab, findBrowser, startBrowser } from './browser.ts';
import { Cluster } from './cluster.ts';

const executable = findBrowser();
const browserTest = test.skipIf(executable === undefined);

const fixture = new ProcessFixture();
let browser: Browser | undefined;
let cluster: Cluster;
let tab: ConsoleTab;

beforeAll(async () => {
  if (executable === undefined) return;
  [cluster, browser] = await Promise.all([Cluster.start(fixture, 1), startBrowser(executable)]);
  await cluster.waitForBrokers();
  await cluster.fill(1000, 5000);
  tab = await ConsoleTab.open(browser, cluster.address);
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await fixture.stopAll();
});

afterEach(() => {
  if (browser !== undefined) expect(tab.problems.splice(0)).toEqual([]);
});

browserTest('the overview counts the topics, and shows the throughput', async () => {
  await tab.goTo('');
  await tab.see(/^1,00\d$/);
  await expect
    .poll(
      async () => {
        await cluster.call('RecordService/Publish', { topic: 'topic-1', records: [{ text: 'x'.repeat(1000) }] });
        return tab.page.locator('figcaption').innerText();
      },
      { interval: 200, timeout: 30_000 },
    )
    .toMatch(/Written: [1-9]/);
  await tab.capture('large-overview');
});

browserTest('the list of groups renders only the visible rows, and is sorted and filtered', async () => {
  const { page } = tab;
  const rows = tab.rowsOf('Consumer groups');
  const records = Array.from({ length: 1000 }, () => ({ text: 'x' }));
  await cluster.call('RecordService/Publish', { topic: 'topic-7', records });
  await tab.goTo('groups');
  await tab.see('5,000 groups');
  await tab.capture('large-groups');
  expect(await rows.count()).toBeLessThan(100);
  await page.mouse.wheel(0, 1_000_000);
  await page.getByRole('link', { name: /^group-(?:4999|999)$/ }).waitFor();
  await page.getByRole('button', { name: 'Lag in records' }).click();
  await page.mouse.wheel(0, -1_000_000);
  await expect.poll(() => rows.first().innerText()).toMatch(/^group-(?:\d00)?7\s.*\s1,000\s/s);
  // The key moves the focus to the filter, so that the following keys are its text.
  await page.keyboard.type('/group-123');
  await tab.see('11 groups');
  expect(page.url()).toContain('q=group-123');
});

browserTest('a user finds a topic, and resets one of its groups', async () => {
  const { page } = tab;
  await cluster.call('RecordService/Publish', { topic: 'topic-777', records: [{ text: 'needle' }] });
  await tab.goTo('topics');
  await tab.see(/^1,00\d topics/);
  await tab.capture('large-topics');
  expect(await tab.rowsOf('Topics').count()).toBeLessThan(100);
  await page.getByLabel('Filter by name').fill('777');
  await page.getByRole('link', { name: 'topic-777' }).click();
  await tab.see('needle');
  await page.getByRole('link', { name: 'Partitions' }).click();
  await tab.rowsOf('Partitions').first().waitFor();
  await page.getByRole('main').getByRole('link', { name: 'Consumer groups' }).click();
  await page.getByRole('link', { name: 'group-4777' }).waitFor();
  expect(await tab.rowsOf('Consumer groups').count()).toBe(5);
  await page.getByRole('link', { name: 'group-4777' }).click();
  await tab.see(/^1 record$/);
  await page.getByRole('button', { name: 'Reset offsets' }).click();
  await page.getByLabel('New offset').selectOption('latest');
  await page.getByRole('button', { name: 'Show the new offsets' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Reset offsets' }).click();
  await tab.see(/^0 records$/);
});

browserTest('a user goes to a group by its name, and deletes the group', async () => {
  const { page } = tab;
  await tab.goTo('quorum');
  await tab.see('Commit index');
  await page.getByRole('button', { name: 'Go to' }).click();
  await page.getByLabel('Name or id').fill('group-4998');
  await tab.see(/^1 match$/);
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  await tab.fillDialog('Delete group', {});
  await tab.see('4,999 groups');
});

browserTest('the pages of the brokers and the operations work with many partitions', async () => {
  await tab.goTo('brokers');
  await tab.rowsOf('Brokers').getByRole('link', { name: '1' }).click();
  await tab.rowsOf('Replicas').getByText('topic-').first().waitFor();
  await tab.capture('large-broker');
  expect(await tab.rowsOf('Replicas').count()).toBeLessThan(100);
  await tab.goTo('operations');
  await tab.fillDialog('Elect leaders', {}, 'Elect preferred leaders');
  await tab.see(/got a new leader/);
});
