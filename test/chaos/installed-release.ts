/**
 * Installs releases like users: each program is the npm package of a commit, installed in `build/installed` with
 * its own dependencies. The first run builds the packages, and therefore needs the npm registry.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hashOfSources, root } from '../e2e/built-program.ts';

/** Clusters of this commit must be able to upgrade to the current build, and to downgrade again. */
export const earlierCommit = '3d36b79';
/** The package of the earlier commit has this version, because commands compare the versions of the nodes. */
export const earlierVersion = '0.0.1';

type Print = (line: string) => void;

/** Returns the absolute path of `main.js` in the installed package of the earlier commit. */
export function installEarlierRelease(commit: string, print: Print): string {
  const name = git('rev-parse', '--verify', `${commit}^{commit}`).trim();
  return installOnce(name, print, (folder) => {
    const sources = join(folder, 'sources');
    mkdirSync(sources);
    const archive = join(folder, 'sources.tar');
    git('archive', '--output', archive, name);
    execFileSync('tar', ['-xf', archive, '-C', sources]);
    const file = join(sources, 'package.json');
    const description = JSON.parse(readFileSync(file, 'utf8')) as object;
    writeFileSync(file, JSON.stringify({ ...description, version: earlierVersion }, undefined, 2));
    make(sources, 'setup');
    return sources;
  });
}

/** Returns the absolute path of `main.js` in the installed package of the current sources. */
export function installPresentRelease(print: Print): string {
  return installOnce(hashOfSources(), print, () => {
    make(root, 'build');
    return root;
  });
}

/** `build` receives a folder for temporary files, and returns the folder of the built sources. */
function installOnce(name: string, print: Print, build: (folder: string) => string): string {
  const target = join(root, 'build/installed', name);
  if (!existsSync(target)) {
    print(`building the package of ${name.slice(0, 10)} for this and later runs`);
    const folder = `${target}.${process.pid}`;
    mkdirSync(folder, { recursive: true });
    const sources = build(folder);
    npm(sources, 'pack', '--ignore-scripts', '--silent', '--pack-destination', folder);
    const { version } = JSON.parse(readFileSync(join(sources, 'package.json'), 'utf8')) as { readonly version: string };
    const prefix = join(folder, 'installed');
    npm(folder, 'install', '--global', '--ignore-scripts', '--prefix', prefix, `./odradek-${version}.tgz`);
    renameSync(prefix, target);
    rmSync(folder, { recursive: true });
  }
  return join(target, 'lib/node_modules/odradek/dist/bin/main.js');
}

function make(folder: string, goal: string): void {
  execFileSync('make', [goal], { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] });
}

function npm(folder: string, ...words: readonly string[]): void {
  execFileSync('npm', words, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] });
}

function git(...words: readonly string[]): string {
  return execFileSync('git', words, { cwd: root, encoding: 'utf8' });
}
