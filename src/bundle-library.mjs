/**
 * Bundles the entry points of the package, `odradek` and `odradek/testing`. FOLDER must already contain the type
 * declarations from the compiler.
 *
 *   node src/bundle-library.mjs FOLDER     writes FOLDER/index.js, FOLDER/testing/index.js and the code that both share
 *
 * The script deletes declarations that neither entry point uses, so that the package contains only types that its users
 * can reach.
 */
import { build } from 'esbuild';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packagePlugins, writeLicenses } from './bundled-packages.mjs';

const source = dirname(fileURLToPath(import.meta.url));
const outdir = resolve(process.argv[2]);

const { metafile } = await build({
  entryPoints: { index: join(source, 'index.ts'), 'testing/index': join(source, 'testing/index.ts') },
  outdir,
  // Shared chunks are at the same folder depth as `testing/index.js`, so they can use the same relative paths to the
  // package's files.
  chunkNames: 'shared/[name]-[hash]',
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  target: 'node20',
  external: ['@node-rs/crc32'],
  plugins: packagePlugins,
  // Some packages call `require`, which does not exist in an ES module.
  banner: {
    js: `import { createRequire as newRequire } from 'node:module';\nconst require = newRequire(import.meta.url);`,
  },
  legalComments: 'none',
  metafile: true,
  logLevel: 'warning',
});
writeLicenses(join(outdir, 'licenses.txt'), metafile);

// The declarations must not import types from bundled packages. No user of the library needs these types.
writeFileSync(join(outdir, 'wire/protobuf-runtime.d.ts'), 'export interface Reader {}\nexport interface Writer {}\n');
const importedTypes = /^import type \{ (.+) \} from '(?![.]|node:).+';$/gm;

// The declarations use Node.js types. The reference directive makes the user's compiler load these types, even without
// the setting `types`.
for (const entry of ['index.d.ts', 'testing/index.d.ts']) {
  const file = join(outdir, entry);
  writeFileSync(file, `/// <reference types="node" />\n${readFileSync(file, 'utf8')}`);
}

const reached = new Set();
const waiting = [join(outdir, 'index.d.ts'), join(outdir, 'testing/index.d.ts')];
for (let file = waiting.pop(); file !== undefined; file = waiting.pop()) {
  if (reached.has(file)) continue;
  reached.add(file);
  const written = readFileSync(file, 'utf8');
  const text = written.replaceAll(importedTypes, (_, names) =>
    names
      .split(', ')
      .map((name) => `type ${name} = object;`)
      .join('\n'),
  );
  if (text !== written) writeFileSync(file, text);
  for (const [, name] of text.matchAll(/(?:from|import)\s*\(?\s*['"](\.[^'"]+)\.[jt]s['"]/g)) {
    const target = join(dirname(file), `${name}.d.ts`);
    if (!existsSync(target)) throw new Error(`${file} refers to ${name}, which has no declarations`);
    waiting.push(target);
  }
}
for (const entry of readdirSync(outdir, { recursive: true, withFileTypes: true })) {
  const file = join(entry.parentPath, entry.name);
  if (file.endsWith('.d.ts') && !reached.has(file)) rmSync(file);
}
