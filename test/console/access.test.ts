/**
 * Uses the web console as a user with a password, who has ACLs only for topics.
 */
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { hostAndPort } from '../../src/base/endpoint.ts';
import { answerTo } from '../adapters/http/json-client.ts';
import { ProcessFixture } from '../e2e/node-process.ts';
import { ConsoleTab, findBrowser, startBrowser } from './browser.ts';

const executable = findBrowser();
const browserTest = test.skipIf(executable === undefined);
const fixture = new ProcessFixture();
const login = { username: 'carol', password: 'correct-horse' };
let browser: Browser | undefined;
let tab: ConsoleTab;
let callAsAdmin: (method: string, request: object) => Promise<void>;

beforeAll(async () => {
  if (executable === undefined) return;
  const folder = join(fixture.folder(), 'security');
  expect((await fixture.run(['security', 'init', '127.0.0.1', '--folder', folder])).exitCode).toBe(0);
  const node = await fixture.serve(fixture.folder(), [
    `security.path=${folder}`,
    'http.listen=0.0.0.0:0',
    'http.allow_changes=true',
  ]);
  const address = `https://127.0.0.1:${hostAndPort(node.http).port}/`;
  const [ca, admin] = ['ca.crt', 'admin.pem'].map((name) => readFileSync(join(folder, name)));
  callAsAdmin = async (method, message) => {
    const headers = { 'content-type': 'application/json' };
    const opened = request(`${address}odradek.v1.${method}`, { method: 'POST', headers, ca, cert: admin, key: admin });
    opened.end(JSON.stringify(message));
    const { httpStatus, body } = await answerTo(opened);
    expect(httpStatus, body.toString()).toBe(200);
  };
  // The broker can need a moment for its registration.
  await vi.waitFor(() => createTopic('orders'), { timeout: 30_000 });
  await callAsAdmin('RecordService/Publish', { topic: 'orders', records: [{ text: 'the first order' }] });
  await callAsAdmin('SecurityService/SetPassword', { user: login.username, password: login.password });
  const acl = { permission: 'ACL_PERMISSION_ALLOW', operation: 'ACL_OPERATION_READ', resource: 'ACL_RESOURCE_TOPIC' };
  await callAsAdmin('SecurityService/UpdateAcls', { added: [{ ...acl, user: login.username, pattern: '*' }] });
  browser = await startBrowser(executable);
  tab = await ConsoleTab.open(browser, address, login);
});

afterAll(async () => {
  await browser?.close();
  await fixture.stopAll();
});

function createTopic(name: string): Promise<void> {
  return callAsAdmin('TopicService/CreateTopic', { topic: { name, partitionCount: 1 }, ifNotExists: true });
}

browserTest('a user with a password sees the records of a topic', async () => {
  await tab.goTo('topics/orders');
  await tab.see('the first order');
});

browserTest('only the overview names the missing permission for the health of the cluster', async () => {
  await tab.goTo('');
  await tab.see('has no permission for the operation describe on the cluster');
  await tab.goTo('topics');
  await tab.rowsOf('Topics').first().waitFor();
  expect(await tab.page.locator('body').innerText()).not.toMatch(/may be old|No response|no permission/);
});

browserTest('the list of topics shows a new topic without the permission for the health of the cluster', async () => {
  await tab.goTo('topics');
  await tab.rowsOf('Topics').first().waitFor();
  await createTopic('payments');
  // Without the health call, the page reloads the list only every 10 seconds, or less often on a busy machine.
  await tab.page.getByText('payments').first().waitFor({ timeout: 45_000 });
});
