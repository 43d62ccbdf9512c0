/**
 * Kills nodes while the web console is open in a real browser. `make console` measures how soon the page shows this.
 */
import { expect, onTestFinished, test } from 'vitest';
import { ProcessFixture } from '../e2e/node-process.ts';
import { ConsoleTab, findBrowser, startBrowser } from './browser.ts';
import { Cluster } from './cluster.ts';

const executable = findBrowser();

test.skipIf(executable === undefined)(
  'the pages show a killed broker, and that their own node has stopped',
  async () => {
    const fixture = new ProcessFixture();
    onTestFinished(() => fixture.stopAll());
    const browser = await startBrowser(executable ?? '');
    onTestFinished(() => browser.close());
    const cluster = await Cluster.start(fixture, 3);
    await cluster.waitForBrokers();
    await cluster.fill(3, 0);
    const tab = await ConsoleTab.open(browser, cluster.address);
    const problems = tab.page.getByRole('list', { name: 'Problems' });
    await tab.goTo('');
    await tab.rowsOf('Brokers').nth(2).waitFor();

    const brokersTab = await ConsoleTab.open(browser, cluster.address);
    await brokersTab.goTo('brokers');
    await brokersTab.rowsOf('Brokers').nth(2).waitFor();

    await cluster.nodes[2]?.end('SIGKILL');
    await problems.getByText(/^Affected: .*broker 3/).waitFor();
    await problems.getByText('Remedy: start the broker if it has stopped').waitFor();
    await tab
      .rowsOf('Brokers')
      .nth(2)
      .getByText(/Fenced|No response/)
      .waitFor();
    await brokersTab.see(/Fenced|No response/);
    await brokersTab.capture('killed-brokers');
    await tab.capture('killed-overview');
    await tab.goTo('topics');
    await tab.see('1 under-replicated');
    await tab.capture('killed-topics');
    await tab.goTo('topics/topic-0/partitions');
    await tab.see('Not in sync: 3');
    await tab.capture('killed-partitions');
    await tab.goTo('');
    await problems.waitFor();
    expect(tab.problems).toEqual([]);

    await cluster.nodes[0]?.end('SIGKILL');
    await tab.see('Start the node, or open the console of another node.');
    await tab.see('The data on this page may be old');
    await tab.capture('killed-own-node');
  },
);

test.skipIf(executable === undefined)('the overview and the topics show a lost quorum within seconds', async () => {
  const fixture = new ProcessFixture();
  onTestFinished(() => fixture.stopAll());
  const browser = await startBrowser(executable ?? '');
  onTestFinished(() => browser.close());
  const cluster = await Cluster.start(fixture, 3);
  await cluster.waitForBrokers();
  await cluster.fill(3, 0);
  const tab = await ConsoleTab.open(browser, cluster.address);
  await tab.goTo('');
  await tab.rowsOf('Brokers').nth(2).waitFor();

  await Promise.all(cluster.nodes.slice(1).map((node) => node.end('SIGKILL')));
  await tab.page.getByText(/cannot be written or read, because .* not respond/).waitFor({ timeout: 8_000 });
  await tab.see('0 (can be outdated)');
  await tab.goTo('topics');
  await tab.see('the state of the topics can be outdated');
  await tab.rowsOf('Topics').getByText('-', { exact: true }).first().waitFor();
});
