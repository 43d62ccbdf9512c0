/**
 * Creates the files of a release in build/release: the npm package, the files for the container image and for systemd,
 * and the checksums. `make release` compiles the program and then calls this script.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const target = join(root, 'build/release');

rmSync(target, { recursive: true, force: true });
mkdirSync(target, { recursive: true });
execFileSync('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', target], { cwd: root });
for (const name of ['cluster/odradek.service', 'package-lock.json', 'dist/bin/licenses.txt'])
  copyFileSync(join(root, name), join(target, basename(name)));
const lines = readdirSync(target).map((name) => {
  const hash = createHash('sha256').update(readFileSync(join(target, name)));
  return `${hash.digest('hex')}  ${name}\n`;
});
writeFileSync(join(target, 'SHA256SUMS'), lines.join(''));
process.stdout.write(
  `build/release contains:\n${readdirSync(target)
    .map((name) => `  ${name}\n`)
    .join('')}`,
);
