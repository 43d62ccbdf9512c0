/**
 * `make coverage [ONLY=sim]`: runs the tests and some seeds of every simulation scenario, and prints how much of each
 * source folder ran and which functions never ran.
 *
 * A run takes a quarter of an hour. Finished parts are stored in `build/coverage` until a source file changes, so an
 * interrupted run continues.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hashOfSources, root } from '../e2e/built-program.ts';
import { coverageTable, positionsRan, type CountedFile } from './coverage-table.ts';
import { addWhatRan, type CountedProcess } from './process-coverage.ts';

const shards = 16;
/** A few seeds reach almost the same code as many, and a measured run takes three times as long. */
const seeds: Readonly<Record<string, number>> = {
  raft: 100,
  metadata: 10,
  cluster: 10,
  compacted: 4,
  'partition-log': 200,
  client: 4,
  consumer: 4,
  groups: 4,
  transactions: 4,
};

const folder = join(root, 'build/coverage', hashOfSources());
type Positions = Map<string, Set<number>>;

for (let shard = 1; shard <= shards; shard += 1) {
  const words = ['run', '--config', 'test/coverage/counted-run.mjs', '--shard', `${shard}/${shards}`];
  countPiece(`tests-${shard}`, (into) => [
    ['node_modules/vitest/vitest.mjs', ...words, '--coverage.reportsDirectory', join(into, 'tests')],
    { PROCESSES: join(into, 'processes'), FILES: shard === 1 ? 'all' : '' },
  ]);
}
for (const [scenario, count] of Object.entries(seeds))
  countPiece(`sim-${scenario}`, (into) => [
    ['--import', 'tsx', 'test/sim/main.ts', '--scenario', scenario, '--seeds', String(count)],
    { NODE_V8_COVERAGE: join(into, 'processes') },
  ]);

const files = new Map<string, CountedFile>();
const [inTests, inSimulations]: [Positions, Positions] = [new Map(), new Map()];
for (const piece of readdirSync(folder)) {
  const ran = piece.startsWith('sim-') ? inSimulations : inTests;
  for (const [name, positions] of readJson(join(folder, piece, 'ran.json')) as [string, number[]][])
    addAll(ran, name, positions);
  const counted = join(folder, piece, 'tests/coverage-final.json');
  if (!existsSync(counted)) continue;
  for (const file of Object.values(readJson(counted) as Record<string, CountedFile>)) {
    const name = relative(root, file.path);
    files.set(name, file);
    addAll(inTests, name, positionsRan(file));
  }
}
const { table, neverRan } = coverageTable({ files, inTests, inSimulations });
console.log(`${table.join('\n')}\n\nNever ran:\n${neverRan.join('\n')}`);

/** The folder gets its final name when the part is complete. */
function countPiece(
  name: string,
  commandOf: (into: string) => readonly [words: readonly string[], environment: Readonly<Record<string, string>>],
): void {
  if (!name.includes(process.env['ONLY'] ?? '') || existsSync(join(folder, name))) return;
  const into = join(root, 'build/coverage/now', name);
  rmSync(into, { recursive: true, force: true });
  mkdirSync(join(into, 'processes'), { recursive: true });
  const [words, environment] = commandOf(into);
  const startedMs = performance.now();
  const { status, stdout } = spawnSync(process.execPath, words, {
    cwd: root,
    env: { ...process.env, ...environment },
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  writeFileSync(join(into, 'output.txt'), stdout);
  const ran: Positions = new Map();
  for (const file of readdirSync(join(into, 'processes')))
    addWhatRan(readJson(join(into, 'processes', file)) as CountedProcess, ran);
  rmSync(join(into, 'processes'), { recursive: true });
  const ours = [...ran]
    .map(([url, positions]) => [relative(root, fileURLToPath(url)), [...positions]] as const)
    .filter(([path]) => path.startsWith('src/'));
  writeFileSync(join(into, 'ran.json'), JSON.stringify(ours));
  mkdirSync(folder, { recursive: true });
  renameSync(into, join(folder, name));
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
  console.log(`${name}: ${status === 0 ? 'ok' : `FAILED, see ${join(folder, name, 'output.txt')}`} after ${seconds} s`);
}

function addAll(ran: Positions, name: string, positions: Iterable<number>): void {
  const all = ran.get(name) ?? new Set();
  ran.set(name, all);
  for (const position of positions) all.add(position);
}

function readJson(path: string): unknown {
  return JSON.parse(readFileSync(path, 'utf8'));
}
