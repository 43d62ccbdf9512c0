/**
 * `make gate-quick` and `make gate`: runs all parts and prints a table of their results. The program fails when a part
 * fails.
 *
 * The whole gate takes hours. The program stores the passed parts of a commit in `build/gate`, so that an interrupted
 * run continues. With uncommitted changes, the program stores no passed parts. `PART=name,name` runs only these parts.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../e2e/built-program.ts';
import { quickGate, wholeGate } from './gate-parts.ts';
import { runPart, type PartResult } from './run-part.ts';

const isQuick = process.argv[2] === 'quick';
const wanted = (process.env['PART'] ?? '').split(',').filter(Boolean);
const parts = (isQuick ? quickGate : wholeGate).filter(({ name }) => wanted.length === 0 || wanted.includes(name));
const folder = join(root, 'build/gate');
const commit = git('rev-parse', '--short=10', 'HEAD');
const isClean = git('status', '--porcelain') === '';
const resultsFile = isClean && !isQuick ? join(folder, `${commit}.json`) : undefined;

if (parts.length === 0) {
  console.log(`no part is named ${wanted.join()}; the parts are: ${wholeGate.map(({ name }) => name).join(', ')}`);
  process.exit(2);
}
mkdirSync(folder, { recursive: true });
const results: PartResult[] = resultsFile !== undefined && existsSync(resultsFile) ? loadResults(resultsFile) : [];
for (const part of parts) {
  if (results.some(({ name, isGood }) => isGood && name === part.name)) continue;
  process.stdout.write(`${part.name}, about ${part.minutes.toFixed(1)} minutes … `);
  const result = await runPart(part, join(folder, `${part.name.replaceAll(' ', '-')}.log`));
  console.log(`${result.isGood ? 'ok' : 'FAILED'} after ${result.seconds.toFixed(0)} s: ${result.resultLine}`);
  results.splice(0, results.length, ...results.filter(({ name }) => name !== part.name), result);
  if (resultsFile !== undefined) saveResults(resultsFile);
}

const bad = results.filter(({ isGood }) => !isGood);
const seconds = results.reduce((sum, each) => sum + each.seconds, 0);
const table = [
  '| tested | command | result | s |',
  '|---|---|---|---|',
  ...results.map(({ tested, command, resultLine, seconds: partSeconds, isGood }) => {
    const outcome = isGood ? resultLine : `**FAILED** ${resultLine}`;
    return `| ${tested} | \`${command}\` | ${outcome} | ${partSeconds.toFixed(0)} |`;
  }),
];
const state = isClean ? '' : ', with uncommitted changes';
console.log(`\n${table.join('\n')}\n`);
console.log(
  `${results.length} parts on ${commit}${state}, ${new Date().toISOString().slice(0, 10)}: ` +
    `${bad.length} failed, ${(seconds / 60).toFixed(1)} minutes`,
);
for (const { name, log } of bad) console.log(`${name}: output in ${log}`);
process.exitCode = bad.length === 0 ? 0 : 1;

/** Writes the file completely, or does not change it. */
function saveResults(path: string): void {
  writeFileSync(`${path}.new`, JSON.stringify(results));
  renameSync(`${path}.new`, path);
}

function loadResults(path: string): PartResult[] {
  return JSON.parse(readFileSync(path, 'utf8')) as PartResult[];
}

function git(...words: readonly string[]): string {
  return execFileSync('git', words, { cwd: root, encoding: 'utf8' }).trim();
}
