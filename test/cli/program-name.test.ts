import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { replaceProgramName } from '../../src/base/caller-names.ts';
import { findProgramName } from '../../src/cli/terminal.ts';

const root = realpathSync(mkdtempSync(join(tmpdir(), 'odradek-name-')));
afterAll(() => rmSync(root, { recursive: true }));

const program = join(root, 'shop/node_modules/odradek/dist/bin/main.js');
mkdirSync(dirname(program), { recursive: true });
writeFileSync(program, '');
const ofNpm = join(root, 'shop/node_modules/.bin');
const ofMachine = join(root, 'bin');
for (const folder of [ofNpm, ofMachine]) {
  mkdirSync(folder, { recursive: true });
  symlinkSync(program, join(folder, 'odradek'));
}
mkdirSync(join(root, 'shop/src'));
mkdirSync(join(root, 'other shop'));

test('a program on the PATH is shown by its name', () => {
  const searchPath = `/usr/bin:${ofMachine}`;
  expect(findProgramName({ program, workingFolder: root, searchPath })).toBe('odradek');
});

test('a program installed by npm in this project is shown with npx', () => {
  // npm adds its own folder to the PATH of the programs that it starts.
  const searchPath = `${ofNpm}:/usr/bin`;
  for (const workingFolder of [join(root, 'shop'), join(root, 'shop/src')])
    expect(findProgramName({ program: join(ofNpm, 'odradek'), workingFolder, searchPath, isStartedByNpm: true })).toBe(
      'npx odradek',
    );
});

test('a program is shown by its name if the user has added node_modules/.bin to the PATH', () => {
  const searchPath = `${ofNpm}:/usr/bin`;
  for (const workingFolder of [root, join(root, 'shop')])
    expect(findProgramName({ program: join(ofNpm, 'odradek'), workingFolder, searchPath })).toBe('odradek');
});

test('a program that is neither on the PATH nor in npm is shown by its file', () => {
  const searchPath = '/usr/bin';
  expect(findProgramName({ program, workingFolder: root, searchPath })).toBe(
    'node shop/node_modules/odradek/dist/bin/main.js',
  );
  expect(findProgramName({ program, workingFolder: join(root, 'bin'), searchPath })).toBe(`node ${program}`);
  const spaced = join(root, 'other shop/main.js');
  writeFileSync(spaced, '');
  expect(findProgramName({ program: spaced, workingFolder: root, searchPath })).toBe("node 'other shop/main.js'");
});

test('another program with the same name is not used as this one', () => {
  const other = join(root, 'other/main.js');
  mkdirSync(dirname(other));
  writeFileSync(other, '');
  const place = { program: other, workingFolder: join(root, 'shop'), searchPath: ofMachine };
  expect(findProgramName(place)).toBe(`node ${other}`);
});

test('commands in a text get the program name, and other words stay unchanged', () => {
  const text =
    'odradek: no topic\n  make it: odradek topic create a\n  see `odradek -b a:1 rpc`, odradek.yaml, odradek/testing';
  expect(replaceProgramName(text, 'npx odradek')).toBe(
    'odradek: no topic\n  make it: npx odradek topic create a\n  see `npx odradek -b a:1 rpc`, odradek.yaml, odradek/testing',
  );
  expect(replaceProgramName('create it with: npx odradek topic create a', 'odradek')).toBe(
    'create it with: odradek topic create a',
  );
  expect(replaceProgramName('Usage: odradek [options] [command]', 'node a.js')).toBe(
    'Usage: node a.js [options] [command]',
  );
});
