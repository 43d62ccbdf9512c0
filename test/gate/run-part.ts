/**
 * Runs one part of a gate with `make`. Returns whether the part passed, the duration, and the output line with the
 * result.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, readFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import { root } from '../e2e/built-program.ts';
import type { GatePart } from './gate-parts.ts';

/**
 * A shell that ends all processes of a part when this program ends, even after a kill: the shell then reads the end of
 * its input and sends a signal to the whole process group.
 */
const makeWithCleanup = `exec 3<&0
make --no-print-directory "$@" 3<&- </dev/null &
made=$!
{ cat <&3 >/dev/null; kill -TERM -- -$$; } &
wait $made`;

export interface PartResult {
  readonly name: string;
  readonly tested: string;
  readonly command: string;
  readonly isGood: boolean;
  readonly resultLine: string;
  readonly seconds: number;
  readonly log: string;
}

export async function runPart(
  { name, tested, make, resultLine: resultPattern, minutes }: GatePart,
  log: string,
): Promise<PartResult> {
  const startedMs = performance.now();
  const output = createWriteStream(log);
  await once(output, 'open');
  const child = spawn('bash', ['-c', makeWithCleanup, 'make', ...make], {
    cwd: root,
    stdio: ['pipe', output, output],
    detached: true,
  });
  const hangUp = (): void => void child.stdin.end();
  // A part may take longer than usual on a busy machine. After this time, the program stops the part.
  const timer = setTimeout(hangUp, (3 * minutes + 5) * 60_000);
  const [code] = (await once(child, 'exit')) as [number | null];
  clearTimeout(timer);
  hangUp();
  output.close();
  const lines = stripVTControlCharacters(readFileSync(log, 'utf8')).split('\n');
  const resultLine = lines.findLast((line) => resultPattern.test(line))?.trim() ?? 'no result line';
  const seconds = (performance.now() - startedMs) / 1000;
  const command = ['make', ...make].join(' ');
  return { name, tested, command, isGood: code === 0, resultLine, seconds, log };
}
