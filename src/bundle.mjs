/**
 * Bundles the `odradek` command into one chunk per group of commands. Otherwise, Node.js would find, read and compile
 * about four hundred modules one by one. The bundle saves more than half of a node's startup time.
 *
 *   node src/bundle.mjs FOLDER     writes FOLDER/main.js, which is src/cli/chunk-loader.ts, and the chunks that it loads
 *
 * The bundle does not contain native code: Node.js loads native code from the installed packages.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { build, transform } from 'esbuild';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packagePlugins, writeLicenses } from './bundled-packages.mjs';

const source = dirname(fileURLToPath(import.meta.url));

const outdir = process.argv[2];
const shared = {
  platform: 'node',
  target: 'node20',
  minifySyntax: true,
  minifyWhitespace: true,
  legalComments: 'none',
};
// src/cli/chunk-loader.ts passes `programUrl`, the URL of the main file, to each chunk.
const define = { 'import.meta.url': 'programUrl' };

rmSync(outdir, { recursive: true, force: true });
mkdirSync(outdir, { recursive: true });
const { outputFiles, metafile } = await build({
  ...shared,
  entryPoints: { command: join(source, 'main.ts') },
  outdir,
  write: false,
  bundle: true,
  splitting: true,
  format: 'esm',
  define,
  external: ['@node-rs/crc32'],
  plugins: packagePlugins,
  metafile: true,
  logLevel: 'warning',
});
for (const { path, text } of outputFiles) {
  const { code } = await transform(text.replace(/^#!.*\n/, ''), {
    ...shared,
    format: 'cjs',
    // Each chunk is a CommonJS function, so a dynamic import becomes a call of `require`.
    supported: { 'dynamic-import': false },
  });
  writeFileSync(path, `(function (module, exports, require, programUrl) {'use strict';${code}})`);
}
writeLicenses(join(outdir, 'licenses.txt'), metafile);
await build({
  ...shared,
  entryPoints: { main: join(source, 'cli/chunk-loader.ts') },
  outdir,
  bundle: true,
  format: 'cjs',
  define,
  banner: {
    js: `#!/usr/bin/env node\n'use strict';const programUrl = require('node:url').pathToFileURL(__filename).href;`,
  },
});
writeFileSync(join(outdir, 'package.json'), '{ "type": "commonjs" }\n');
