/**
 * The files of the web console, which `make build` writes to `dist/console`. The node reads and compresses the files when a
 * browser first requests one of them.
 */
import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { promisify } from 'node:util';
import { constants, gzip } from 'node:zlib';

const contentTypes: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  txt: 'text/plain; charset=utf-8',
  svg: 'image/svg+xml',
};

/**
 * With these headers, the console loads files only from this node, and other web pages cannot embed the console in a
 * frame.
 */
const securityHeaders = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

interface ConsoleFile {
  readonly contentType: string;
  readonly plain: Buffer;
  readonly compressed: Buffer;
  readonly etag: string;
}

/** Settings of the web console. The node writes them into `meta` elements of the HTML page. */
export interface ConsoleSettings {
  /**
   * The reason why users cannot make changes in the console. If a reason is set, the console shows it and disables its
   * buttons.
   */
  readonly 'read-only-reason': string | undefined;
  readonly 'command-name': string | undefined;
}

export class ConsoleFiles {
  readonly #folder: URL;
  readonly #settings: ConsoleSettings;
  #files: Promise<ReadonlyMap<string, ConsoleFile>> | undefined;

  constructor(folder: URL, settings: ConsoleSettings) {
    this.#folder = folder;
    this.#settings = settings;
  }

  /** Sends the file with this path to the browser. Returns false if the console has no such file. */
  async serve(path: string, request: IncomingMessage, response: ServerResponse): Promise<boolean> {
    this.#files ??= this.#load();
    const file = (await this.#files).get(path === '/' ? '/index.html' : path);
    if (file === undefined) return false;
    const { contentType, plain, compressed, etag } = file;
    const headers = {
      ...securityHeaders,
      'content-type': contentType,
      etag,
      vary: 'accept-encoding',
      // File names do not change between releases, so the browser must revalidate its cached copy.
      'cache-control': 'no-cache',
    };
    if (request.headers['if-none-match'] === etag) {
      response.writeHead(304, headers).end();
      return true;
    }
    const isCompressed = /\bgzip\b/.test(String(request.headers['accept-encoding']));
    const body = isCompressed ? compressed : plain;
    response.writeHead(200, {
      ...headers,
      'content-length': body.length,
      ...(isCompressed && { 'content-encoding': 'gzip' }),
    });
    response.end(request.method === 'HEAD' ? undefined : body);
    return true;
  }

  /** The map is empty if this build has no console. */
  async #load(): Promise<ReadonlyMap<string, ConsoleFile>> {
    const names = await readdir(this.#folder).catch(() => []);
    const files = new Map<string, ConsoleFile>();
    for (const name of names) {
      const contentType = contentTypes[name.replace(/^.*\./, '')];
      if (contentType !== undefined) files.set(`/${name}`, await this.#read(name, contentType));
    }
    return files;
  }

  async #read(name: string, contentType: string): Promise<ConsoleFile> {
    const written = await readFile(new URL(name, this.#folder));
    const plain = name === 'index.html' ? this.#withSettings(written) : written;
    const compressed = await promisify(gzip)(plain, { level: constants.Z_BEST_COMPRESSION });
    const etag = `"${createHash('sha256').update(plain).digest('base64url')}"`;
    return { contentType, plain, compressed, etag };
  }

  #withSettings(page: Buffer): Buffer {
    const elements = Object.entries(this.#settings).map(([name, content]) =>
      content === undefined ? '' : `<meta name="${name}" content="${content}" />`,
    );
    return Buffer.from(page.toString().replace('</head>', `${elements.join('')}</head>`));
  }
}
