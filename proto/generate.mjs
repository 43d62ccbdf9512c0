/**
 * Generates the files that the build needs from the .proto files:
 * - `src/wire/generated/messages.js` and `.d.ts` contain the encoders and decoders (pbjs).
 * - `src/wire/generated/descriptors.binpb` contains the descriptors for server reflection (buf).
 *
 * With `--into dist`, the script copies the descriptors and declarations to the compiled code.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const protoFolder = join(root, 'proto');
const generated = join(root, 'src/wire/generated');
const tool = (name) => join(root, 'node_modules/.bin', name);

if (process.argv[2] === '--into') {
  const target = join(root, process.argv[3], 'wire/generated');
  mkdirSync(target, { recursive: true });
  // The bundles already contain the generated code.
  for (const name of ['descriptors.binpb', 'messages.d.ts']) cpSync(join(generated, name), join(target, name));
} else {
  mkdirSync(generated, { recursive: true });
  const files = readdirSync(protoFolder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.proto'))
    .sort()
    .map((name) => relative(root, join(protoFolder, name)));
  // The option `--force-number` affects only the types, and the runtime file converts the values.
  const options = ['-t', 'static-module', '-w', 'esm', '--dts', '--force-number', '--no-service', '--no-verify'];
  const trim = ['--no-delimited', '--no-typeurl', '--no-convert'];
  const runtime = ['--dependency', '../protobuf-runtime.ts'];
  const target = join(generated, 'messages.js');
  execFileSync(tool('pbjs'), [...options, ...trim, ...runtime, '-p', 'proto', '-o', target, ...files], { cwd: root, stdio: 'inherit' });
  writeFileSync(target, createClassesLate(readFileSync(target, 'utf8')));
  // The library must not need the package `long`, because all its numbers are plain numbers.
  const types = join(generated, 'messages.d.ts');
  writeFileSync(types, readFileSync(types, 'utf8').replace('import Long = require("long");\n', ''));
  const descriptors = join(generated, 'descriptors.binpb');
  execFileSync(tool('buf'), ['build', 'proto', '--as-file-descriptor-set', '-o', descriptors], { cwd: root, stdio: 'inherit' });
}

/**
 * Changes the generated code so that each class is created at its first use. A process needs only a few of about two
 * hundred classes, and their creation would take a large part of the start.
 */
function createClassesLate(code) {
  const open = [];
  const lines = code.split('\n').map((line) => {
    const [, indent, owner, name] = /^( +)([\w.]+)\.(\w+) = \(function\(\) \{$/.exec(line) ?? [];
    if (owner !== undefined) {
      open.push(indent);
      return `${indent}$late(${owner}, "${name}", function() {`;
    }
    if (open.length === 0 || line !== `${open.at(-1)}})();`) return line;
    return `${open.pop()}});`;
  });
  if (open.length > 0) throw new Error('createClassesLate() does not recognize the format of the generated code');
  // The getter does not replace itself with a value, because V8 would then copy all properties of the namespace for each
  // class.
  const late = `const $late = (owner, name, make) => {
    let value;
    $Object.defineProperty(owner, name, { configurable: true, enumerable: true, get: () => value ??= make() });
};
`;
  return lines.join('\n').replace('// Exported root namespace', `${late}\n// Exported root namespace`);
}
