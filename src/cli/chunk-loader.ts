/**
 * Entry point of the built command (`dist/bin/main.js`), which loads the chunks that `src/bundle.mjs` creates. The
 * compilation of the chunks takes the largest part of the start time, so the first start saves the compiled code for
 * later starts. Each chunk is a function, because V8 does not accept compiled code for ES
 * modules.
 */
import { closeSync, fstatSync, mkdirSync, openSync, readSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

interface Module {
  readonly exports: object;
}

/** The bundler replaces `import.meta.url` in the code of a chunk with the parameter `programUrl`. */
type Chunk = (module: Module, exports: object, require: Require, programUrl: string) => void;
type Require = ((name: string) => unknown) & Pick<NodeJS.Require, 'resolve'>;

/**
 * Time from the start of the process until a node saves its compiled code. By that time, V8 has compiled all functions
 * that are needed for startup.
 */
const saveAfterMs = 5_000;
/**
 * Time from the start of the process until a node saves its compiled code again. By that time, V8 has usually compiled
 * the functions that handle the first requests of clients.
 */
const saveAgainAfterMs = 30_000;
const checksumBytes = 4;

const folder = dirname(fileURLToPath(import.meta.url));
const requirePackage = createRequire(import.meta.url);
/** Only the first argument can be the command. In later arguments, `dev` or `server` can be the name of a topic. */
const isNode = ['dev', 'server'].includes(process.argv[2] ?? '');
/** V8 accepts compiled code only from a process with the same flags, for example the same heap size. */
const flags = crc32([...process.execArgv, process.env['NODE_OPTIONS']].join(' ')).toString(16);
/** A node and a command such as `topic list` use different functions, so each of them has its own compiled code. */
const compiledName = [process.versions.v8, process.arch, flags, isNode ? 'node' : 'command'].join('-');
const compiledFolder = join(folder, 'compiled', compiledName);
let scratch = Buffer.allocUnsafeSlow(1024 * 1024);
const modules = new Map<string, Module>();
const unsaved = new Map<string, Script>();

const require: Require = Object.assign(
  (name: string): unknown => (name.startsWith('./') ? loadChunk(name) : requirePackage(name)),
  { resolve: requirePackage.resolve },
);

function loadChunk(name: string): unknown {
  const loaded = modules.get(name);
  if (loaded !== undefined) return loaded.exports;
  const module = { exports: {} };
  modules.set(name, module);
  const filename = join(folder, name);
  // The chunks contain only ASCII characters, so `latin1` gives the same text as UTF-8, and is faster.
  const source = readBorrowed(filename).toString('latin1');
  const cachedData = readCompiled(name);
  restoreFlags();
  const script = new Script(source, { filename, ...(cachedData && { cachedData }) });
  if (cachedData === undefined || script.cachedDataRejected === true) unsaved.set(name, script);
  const chunk = script.runInThisContext() as Chunk;
  chunk(module, module.exports, require, import.meta.url);
  return module.exports;
}

/**
 * Reads a file into a buffer that all calls share, because the first access to new memory is slow. The returned bytes
 * are valid until the next call.
 */
function readBorrowed(path: string): Buffer {
  const descriptor = openSync(path, 'r');
  try {
    const { size } = fstatSync(descriptor);
    if (size > scratch.length) scratch = Buffer.allocUnsafeSlow(size);
    return scratch.subarray(0, readSync(descriptor, scratch, 0, size, 0));
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Returns the compiled code from a file. Returns undefined if the checksum of the file is wrong. Without this check, V8
 * would run damaged code.
 */
function readCompiled(name: string): Buffer | undefined {
  try {
    const borrowed = readBorrowed(join(compiledFolder, name));
    const compiled = borrowed.subarray(checksumBytes);
    return crc32(compiled) === borrowed.readUInt32LE() ? compiled : undefined;
  } catch {
    return undefined;
  }
}

/**
 * V8 stores its flags in the compiled code, and a process with different flags cannot use this code. A running node
 * changes only the flag `--heap-growing-percent`, so this function resets that flag before the code is saved.
 * `adapters/vitals.ts` sets the flag again within a second.
 */
function restoreFlags(): void {
  setFlagsFromString('--heap-growing-percent=0');
}

function saveCompiled(): void {
  restoreFlags();
  try {
    if (unsaved.size > 0) mkdirSync(compiledFolder, { recursive: true });
    for (const [name, script] of unsaved) {
      const compiled = script.createCachedData();
      const checksum = Buffer.alloc(checksumBytes);
      checksum.writeUInt32LE(crc32(compiled));
      const path = join(compiledFolder, name);
      // The function first writes a temporary file, because another process must never read an incomplete file.
      writeFileSync(`${path}.${process.pid}`, Buffer.concat([checksum, compiled]));
      renameSync(`${path}.${process.pid}`, path);
    }
  } catch {
    // If the user cannot write to the program's folder, the code is compiled again at every start.
  }
}

setTimeout(saveCompiled, saveAfterMs).unref();
if (isNode) setTimeout(saveCompiled, saveAgainAfterMs).unref();
else process.on('exit', saveCompiled);
loadChunk('./command.js');
