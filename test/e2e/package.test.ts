/**
 * Tests the package like a user: the test packs a clean source tree, installs the package in another project, and runs
 * programs with it. The test uses the installed dependencies of this source tree, and no registry.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { root } from './built-program.ts';

const folder = mkdtempSync(join(tmpdir(), 'odradek-package-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const project = join(folder, 'shop');
const installed = join(project, 'node_modules/odradek');
const sources = [
  '.npmrc',
  'LICENSE',
  'Makefile',
  'README.md',
  'package.json',
  'package-lock.json',
  'proto',
  'src',
  'tsconfig.json',
];

beforeAll(() => {
  const tree = join(folder, 'tree');
  for (const name of sources) cpSync(join(root, name), join(tree, name), { recursive: true, preserveTimestamps: true });
  symlinkSync(join(root, 'node_modules'), join(tree, 'node_modules'));
  const { MAKEFLAGS: _flags, ...env } = process.env;
  const packed = execFileSync('npm', ['pack', '--silent'], { cwd: tree, env, encoding: 'utf8' });
  // Scripts use the output as a file name, so it must contain no messages of the build.
  mkdirSync(dirname(installed), { recursive: true });
  execFileSync('tar', ['-xzf', join(tree, packed.trim()), '-C', project]);
  renameSync(join(project, 'package'), installed);
  const { dependencies } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8')) as {
    dependencies: object;
  };
  for (const name of [...Object.keys(dependencies), '@types/node']) link(join(root, 'node_modules', name), name);
  link(join(installed, 'dist/bin/main.js'), '.bin/odradek');
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }\n');
}, 600_000);

function link(target: string, name: string): void {
  const path = join(project, 'node_modules', name);
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(target, path);
}

/** Returns the first program or the first test of a guide. */
function programOfGuide(language: 'js' | 'ts', folder = 'client'): string {
  const guide = readFileSync(join(root, 'src', folder, 'README.md'), 'utf8');
  const [, program = ''] = new RegExp(`\n\`\`\`${language}\n(// A first [^]*?)\`\`\``).exec(guide) ?? [];
  expect(program).toContain("from 'odradek");
  return program;
}

test('the package holds what users need, and nothing else', () => {
  const entries = readdirSync(installed, { recursive: true, withFileTypes: true, encoding: 'utf8' });
  const files = entries.filter((entry) => entry.isFile()).map(({ name }) => name);
  expect(files.length).toBeLessThan(400);
  expect(files.filter((name) => /\.map$|\.test\.|(?<!\.d)\.ts$/.test(name))).toEqual([]);
});

test('the first program of the guide runs in another project', () => {
  writeFileSync(join(project, 'first.js'), programOfGuide('js').replace("'localhost:7091'", 'process.env.BROKER'));
  const start = `import { startCluster } from 'odradek/testing';
    const cluster = await startCluster({ ports: true });
    process.env.BROKER = cluster.endpoints[0];
    await import('./first.js');
    await cluster.close();`;
  writeFileSync(join(project, 'start.js'), start);
  const { stdout, stderr } = spawnSync(process.execPath, ['start.js'], { cwd: project, encoding: 'utf8' });
  expect({ stdout, stderr }).toEqual({ stdout: 'ada: hello\n', stderr: '' });
});

test('the first test of the testing guide passes in another project', () => {
  writeFileSync(join(project, 'first.test.mjs'), programOfGuide('js', 'testing'));
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
  const words = ['--test', 'first.test.mjs'];
  const { status, stdout } = spawnSync(process.execPath, words, { cwd: project, env, encoding: 'utf8' });
  expect(status, stdout).toBe(0);
  expect(stdout).toContain('pass 1');
});

test('the compiler accepts the types, also when it checks those of libraries', { timeout: 180_000 }, () => {
  writeFileSync(join(project, 'first.ts'), programOfGuide('ts'));
  writeFileSync(join(project, 'testing.ts'), "export { startCluster, type TestCluster } from 'odradek/testing';\n");
  // The guide names only the setting `module`.
  const compilerOptions = { module: 'nodenext', strict: true, skipLibCheck: false, noEmit: true };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['first.ts', 'testing.ts'] }));
  const compiler = join(root, 'node_modules/.bin/tsc');
  expect(spawnSync(compiler, ['-p', '.'], { cwd: project, encoding: 'utf8' })).toMatchObject({ stdout: '', status: 0 });
});

test('the command runs from the other project, and suggests commands that work there', () => {
  const words = ['-b', '127.0.0.1:1', 'topic', 'list'];
  const { status, stderr } = spawnSync(join(project, 'node_modules', '.bin', 'odradek'), words, {
    cwd: project,
    encoding: 'utf8',
  });
  expect(status).toBe(6);
  expect(stderr).toContain('npx odradek dev');
});
