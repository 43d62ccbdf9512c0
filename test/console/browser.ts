/**
 * Opens the web console of a real cluster in headless Chromium.
 */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { chromium, type Browser, type HTTPCredentials, type Locator, type Page } from 'playwright-core';

/** The types of Playwright use these types of browsers, which the compiler does not know in programs for Node.js. */
declare global {
  interface Node {}
  interface HTMLElement {}
  interface SVGElement {}
  interface HTMLElementTagNameMap {}
}

const names = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable'];

/** Undefined if this machine has no browser. */
export function findBrowser(): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return folders.flatMap((folder) => names.map((name) => join(folder, name))).find(isProgram);
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Without these options, Chromium also connects to servers of its maker. */
const offline = [
  '--disable-quic',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-first-run',
];

/** The last look is the look during the tests. */
const looks = [
  ['dark', 1280, 'dark'],
  ['narrow-dark', 390, 'dark'],
  ['narrow', 390, 'light'],
  ['wide', 1280, 'light'],
] as const;

export function startBrowser(executablePath: string): Promise<Browser> {
  // As root, Chromium starts only without its sandbox.
  return chromium.launch({ executablePath, args: offline, chromiumSandbox: process.getuid?.() !== 0 });
}

/** One tab of the browser. `problems` contains errors of the page, and requests to other addresses than the node. */
export class ConsoleTab {
  readonly page: Page;
  readonly problems: string[] = [];
  readonly #address: string;

  private constructor(page: Page, address: string) {
    this.page = page;
    this.#address = address;
    page.on('pageerror', (error) => this.problems.push(String(error)));
    page.on('console', (message) => {
      // The browser logs each response with an HTTP error, for example after a group was deleted.
      const isResponse = message.text().startsWith('Failed to load resource: the server responded');
      if (message.type() === 'error' && !isResponse) this.problems.push(message.text());
    });
    page.on('dialog', (dialog) => this.problems.push(`the page opened a dialog: ${dialog.message()}`));
    page.on('request', (request) => {
      const url = request.url();
      if (!url.startsWith(new URL(address).origin) && !/^(?:data|blob):/.test(url)) this.problems.push(url);
    });
  }

  /**
   * `address` is the URL of the console without the part after `#`. The browser sends `login` only after the node has
   * asked for credentials, and then accepts the certificate of the node without knowing its CA.
   */
  static async open(browser: Browser, address: string, login?: HTTPCredentials): Promise<ConsoleTab> {
    const context = await browser.newContext({
      ...(login !== undefined && { httpCredentials: login, ignoreHTTPSErrors: true }),
      viewport: { width: 1280, height: 800 },
      acceptDownloads: true,
      permissions: ['clipboard-read', 'clipboard-write'],
    });
    const page = await context.newPage();
    page.setDefaultTimeout(15_000);
    return new ConsoleTab(page, address);
  }

  async goTo(place: string): Promise<void> {
    await this.page.goto(`${this.#address}#/${place}`);
  }

  /**
   * Opens a dialog, fills its fields, and submits it. `submit` is the text of the button in the dialog, and `open` the text
   * of the button that opens the dialog.
   */
  async fillDialog(submit: string, fields: Readonly<Record<string, string>>, open = submit): Promise<void> {
    await this.page.getByRole('button', { name: open, exact: true }).click();
    const dialog = this.page.getByRole('dialog');
    for (const [label, text] of Object.entries(fields)) await dialog.getByLabel(label, { exact: true }).fill(text);
    await dialog.getByRole('button', { name: submit, exact: true }).click();
    await dialog.waitFor({ state: 'detached' });
  }

  /**
   * Saves screenshots of the current page, wide and narrow, light and dark, if the environment variable SCREENSHOTS
   * contains a folder.
   */
  async capture(name: string): Promise<void> {
    const folder = process.env['SCREENSHOTS'];
    if (folder === undefined) return;
    for (const [kind, width, colorScheme] of looks) {
      await this.page.setViewportSize({ width, height: 800 });
      await this.page.emulateMedia({ colorScheme });
      await this.page.screenshot({ path: join(folder, `${name}-${kind}.png`) });
    }
  }

  /** Returns the rendered rows of the table with this label. */
  rowsOf(table: string): Locator {
    return this.page.getByRole('table', { name: table }).locator('tbody tr:not([aria-hidden])');
  }

  /** Waits until the text is visible. */
  async see(text: string | RegExp): Promise<void> {
    await this.page.getByText(text).first().waitFor();
  }
}
