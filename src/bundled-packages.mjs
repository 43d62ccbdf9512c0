/**
 * Settings for the bundles of the command and of the library: which packages are bundled, and how.
 *
 * The bundles contain the code of all packages that are written in JavaScript. npm therefore installs only packages
 * with native code or WebAssembly. These are the `dependencies` in package.json.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { transform } from 'esbuild';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const source = dirname(fileURLToPath(import.meta.url));

const levelBinding = {
  name: 'level-binding',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/binding$/ }, ({ importer }) =>
      importer.includes('classic-level') ? { path: 'classic-level/binding.js', external: true } : undefined,
    );
  },
};

/**
 * Modules that the bundle loads only on first use, because Odradek rarely or never needs them. `name` is the module,
 * and `importer` is the package that imports it. `call` is the only function of the module that the package uses.
 */
const lateModules = [
  { importer: '@grpc/grpc-js', name: '@grpc/proto-loader', call: 'loadSync' },
  { importer: 'commander', name: 'node:child_process', call: 'spawn' },
];

const loadedWhenCalled = {
  name: 'loaded-when-called',
  setup({ onLoad, onResolve }) {
    for (const { importer, name, call } of lateModules) {
      onResolve({ filter: new RegExp(`^${name}$`) }, ({ path, namespace, importer: from }) => {
        if (namespace === 'late') return { path, external: true };
        return from.includes(`/${importer}/`) ? { path, namespace: 'late', pluginData: { call } } : undefined;
      });
    }
    onLoad({ filter: /.*/, namespace: 'late' }, ({ path, pluginData: { call } }) => ({
      contents: `exports.${call} = (...words) => require(${JSON.stringify(path)}).${call}(...words);`,
      resolveDir: source,
    }));
  },
};

/**
 * Minifies generated code and third-party code, because Node.js reads all code at every start. The code of Odradek
 * keeps its names, so that stack traces are readable.
 */
const shortenOthers = {
  name: 'shorten-others',
  setup({ onLoad }) {
    onLoad({ filter: /(node_modules|wire.generated).*\.[cm]?js$/, namespace: 'file' }, async ({ path }) => ({
      contents: (await transform(await readFile(path, 'utf8'), { minify: true, legalComments: 'none' })).code,
    }));
  },
};

export const packagePlugins = [levelBinding, loadedWhenCalled, shortenOthers];

/** Writes the names, versions and licenses of all packages in a bundle. `metafile` is from esbuild. */
export function writeLicenses(path, { inputs }) {
  const folders = Object.keys(inputs).flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []);
  const packages = [...new Set(folders)].map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    const files = readdirSync(folder).filter(
      (file) => /^(licen[cs]e|notice)/i.test(file) && existsSync(join(folder, file)),
    );
    return {
      title: `${name} ${version}, ${license.replace(/^\((.+)\)$/, '$1')}`,
      texts: files.map((file) => readFileSync(join(folder, file), 'utf8').trim()),
    };
  });
  packages.sort((one, other) => (one.title < other.title ? -1 : 1));
  const list = packages.map(({ title }) => `  ${title}\n`).join('');
  const texts = packages.map(({ title, texts }) => `\n${'-'.repeat(80)}\n${title}\n\n${texts.join('\n\n')}\n`).join('');
  writeFileSync(path, `The files in this folder contain code of these packages:\n\n${list}${texts}`);
}
