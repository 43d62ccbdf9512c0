/**
 * Bundles the web console, which each node serves.
 *
 *   node src/bundle-console.mjs FOLDER     writes FOLDER/index.html, FOLDER/console.js and FOLDER/console.css
 */
import { build } from 'esbuild';
import { copyFileSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { writeLicenses } from './bundled-packages.mjs';

const source = join(dirname(fileURLToPath(import.meta.url)), 'console');
const outdir = process.argv[2];
const compressedBytesMax = 150_000;

mkdirSync(outdir, { recursive: true });
const { metafile } = await build({
  entryPoints: ['main.tsx', 'console.css'].map((name) => ({ in: join(source, name), out: 'console' })),
  outdir,
  bundle: true,
  minify: true,
  format: 'esm',
  target: 'es2023',
  jsx: 'automatic',
  jsxImportSource: 'preact',
  legalComments: 'none',
  metafile: true,
  logLevel: 'warning',
});
copyFileSync(join(source, 'index.html'), join(outdir, 'index.html'));
const compressedBytes = readdirSync(outdir).reduce(
  (sum, name) => sum + gzipSync(readFileSync(join(outdir, name))).length,
  0,
);
if (compressedBytes > compressedBytesMax)
  throw new Error(`the compressed console has ${compressedBytes} bytes, but the maximum is ${compressedBytesMax}`);
writeLicenses(join(outdir, 'licenses.txt'), metafile);
