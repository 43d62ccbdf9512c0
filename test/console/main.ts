/**
 * `make console`: measures the web console on a cluster with three brokers, 1,000 topics and 5,000 consumer groups.
 *
 * The measurement of the memory accelerates the timers of the page, so that the page sends as many requests as in an
 * hour, and reads the memory of the page after a garbage collection. `ACCELERATION=1 MINUTES=60` measures a real hour.
 * With `TOPICS=10 GROUP_COUNT=10`, the cluster needs little processor time.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Browser } from 'playwright-core';
import { ProcessFixture } from '../e2e/node-process.ts';
import { ConsoleTab, findBrowser, startBrowser } from './browser.ts';
import { Cluster } from './cluster.ts';

const only = process.env['ONLY'];
const topicCount = Number(process.env['TOPICS'] ?? 1000);
// Bash uses the name GROUPS for a variable of its own.
const groupCount = Number(process.env['GROUP_COUNT'] ?? 5000);
const tabCount = 20;
/** A shorter measurement would miss the list of groups, which the page of an idle user loads every two minutes. */
const processorSeconds = Number(process.env['PROCESSOR_SECONDS'] ?? 120);
/** If this variable is set, the users of the pages are never idle. */
const areUsersActive = process.env['ACTIVE'] !== undefined;
const activeUserScript = "setInterval(() => dispatchEvent(new Event('pointermove')), 10_000);";
const acceleration = Number(process.env['ACCELERATION'] ?? 20);
/** After this time, the charts have their maximum number of values. The overview gets one of 300 values every 10 s. */
const chartsFullMs = 3_600_000;
const memoryMinutes = Number(process.env['MINUTES'] ?? 3);
/** Without acceleration, the measurement does not wait for full charts, so its values contain the growth of the charts. */
const warmUpMs = acceleration === 1 ? 0 : chartsFullMs / acceleration;
const memoryStepCount = 12;
/** The live page has its maximum of 500 records after about four minutes. */
const recordIntervalMs = 500;

function print(name: string, value: string): void {
  process.stdout.write(`${name.padEnd(64)} ${value}\n`);
}

async function measurePaint(browser: Browser, { address }: Cluster): Promise<void> {
  const places = {
    '': 'No problems',
    topics: /\d topics/,
    groups: /\d groups/,
    'topics/topic-1/messages': 'The topic has no records',
  };
  for (const [place, text] of Object.entries(places)) {
    const tab = await ConsoleTab.open(browser, address);
    const startMs = performance.now();
    await tab.goTo(place);
    await tab.see(text);
    const dataMs = performance.now() - startMs;
    const paintMs = await tab.page.evaluate<number>(
      "performance.getEntriesByName('first-contentful-paint')[0].startTime",
    );
    print(`/#/${place}: first paint, complete data`, `${paintMs.toFixed(0)} ms, ${dataMs.toFixed(0)} ms`);
    await tab.page.close();
  }
}

/** Returns the processor time of each node as a share of one core. */
async function processorUse({ nodes }: Cluster, seconds: number): Promise<number[]> {
  const before = nodes.map((node) => node.cpuSeconds);
  await pause(seconds * 1000);
  return nodes.map((node, at) => (node.cpuSeconds - (before[at] ?? 0)) / seconds);
}

/** The tabs of one measurement show these places in turn. */
const processorPlaces = {
  overview: [''],
  topics: ['topics'],
  groups: ['groups'],
  'all kinds': [
    '',
    'topics',
    'topics/topic-1/messages?from=live',
    'topics/topic-1/partitions',
    'groups',
    'groups/group-1',
    'brokers',
    'brokers/1',
    'quorum',
    'operations',
  ],
};

async function measureProcessor(browser: Browser, cluster: Cluster): Promise<void> {
  const percent = (shares: readonly number[]): string =>
    shares.map((share) => `${(share * 100).toFixed(1)} %`).join(', ');
  await pause(10_000);
  const idle = await processorUse(cluster, processorSeconds / 4);
  print('processor use of the nodes without a page', percent(idle));
  for (const [name, places] of Object.entries(processorPlaces)) {
    const tabs = await Promise.all(Array.from({ length: tabCount }, () => ConsoleTab.open(browser, cluster.address)));
    if (areUsersActive) for (const { page } of tabs) await page.addInitScript(activeUserScript);
    for (const [at, tab] of tabs.entries()) await tab.goTo(places[at % places.length] ?? '');
    // The first requests of the pages do not count, because a page can stay open for hours.
    // After 30 s, the pages also count their user as idle.
    await pause(35_000);
    const requests = countRequests(tabs);
    const busy = await processorUse(cluster, processorSeconds);
    const added = busy.map((share, at) => share - (idle[at] ?? 0));
    print(`additional processor use with ${tabCount} pages: ${name}`, percent(added));
    print(`  requests in ${processorSeconds} s`, [...requests].map((entry) => entry.join(' ')).join(', '));
    for (const tab of tabs) await tab.page.context().close();
  }
}

/** Returns a map that counts the following requests of the tabs for each method. */
function countRequests(tabs: readonly ConsoleTab[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { page } of tabs)
    page.on('request', (request) => {
      const method = request.url().replace(/.*\//, '');
      counts.set(method, (counts.get(method) ?? 0) + 1);
    });
  return counts;
}

async function measureMemory(browser: Browser, cluster: Cluster): Promise<void> {
  const places = ['', 'groups/group-1', 'topics/topic-1/messages?from=live'];
  const end = new AbortController();
  const pages = Promise.all(places.map((place) => measurePageMemory(browser, cluster, place)));
  await Promise.all([pages.finally(() => end.abort()), publishSlowly(cluster, end.signal)]);
}

/** The records appear on the live page, and change the throughput and the lag of `group-1`. */
async function publishSlowly(cluster: Cluster, signal: AbortSignal): Promise<void> {
  for (let number = 0; !signal.aborted; number += 1) {
    await cluster.call('RecordService/Publish', { topic: 'topic-1', records: [{ text: `{"number":${number}}` }] });
    await pause(recordIntervalMs);
  }
}

async function measurePageMemory(browser: Browser, { address }: Cluster, place: string): Promise<void> {
  const { page } = await ConsoleTab.open(browser, address);
  await page.addInitScript(`
    const wait = setTimeout;
    window.setTimeout = (work, ms, ...rest) => wait(work, ms / ${acceleration}, ...rest);
  `);
  await page.addInitScript(activeUserScript);
  await page.goto(`${address}#/${place}`);
  const session = await page.context().newCDPSession(page);
  await pause(warmUpMs);
  const stepMinutes = memoryMinutes / memoryStepCount;
  for (let step = 1; step <= memoryStepCount; step += 1) {
    await pause(stepMinutes * 60_000);
    await session.send('HeapProfiler.collectGarbage');
    const { usedSize } = await session.send('Runtime.getHeapUsage');
    const { nodes } = await session.send('Memory.getDOMCounters');
    const minutes = (step * stepMinutes * acceleration).toFixed(1);
    print(`memory of /#/${place} after ${minutes} min`, `${(usedSize / 1e6).toFixed(2)} MB, ${nodes} DOM nodes`);
  }
  await page.context().close();
}

/** Node 1, which serves the page, is never killed. */
async function measureKill(browser: Browser, cluster: Cluster): Promise<void> {
  let leader = await cluster.leader();
  if (leader === 1) await cluster.call('QuorumService/TransferLeadership', { targetNodeId: 2 });
  for (; leader === 1; leader = await cluster.leader()) await pause(100);
  const follower = leader === 2 ? 3 : 2;
  for (const [id, role] of [
    [follower, 'a follower of the quorum'],
    [leader, 'the leader of the quorum'],
  ] as const) {
    const tab = await ConsoleTab.open(browser, cluster.address);
    await tab.goTo('');
    await tab.see('No problems: all brokers and partitions work.');
    const startMs = performance.now();
    cluster.nodes[id - 1]?.child.kill('SIGKILL');
    await tab.see('Fenced');
    print(`a killed broker, ${role}, is visible after`, `${((performance.now() - startMs) / 1000).toFixed(2)} s`);
    await tab.page.context().close();
    await cluster.restart(id);
  }
}

const executable = findBrowser();
if (executable === undefined) throw new Error('This machine has no Chromium. Install chromium.');
const fixture = new ProcessFixture();
const browser = await startBrowser(executable);
try {
  const cluster = await Cluster.start(fixture, 3);
  await cluster.waitForBrokers();
  const startMs = performance.now();
  await cluster.fill(topicCount, groupCount);
  print('topics and groups created after', `${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  const measurements = { paint: measurePaint, processor: measureProcessor, memory: measureMemory, kill: measureKill };
  for (const [name, measure] of Object.entries(measurements))
    if (only === undefined || only.split(',').includes(name)) await measure(browser, cluster);
} finally {
  await browser.close();
  await fixture.stopAll();
}
