/**
 * The ordinary run: every *.test.ts below test/. Long campaigns (simulation seeds, benchmarks, planted bugs) are programs
 * below test/ that make starts, so that the ordinary run stays short.
 */
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

/** Only a test that hangs may reach it, also on a busy machine: most tests take less than a second. */
const hangMs = 120_000;

export default defineConfig({
  test: {
    include: ['test/**/*.test.ts'],
    // By default Vitest leaves one core unused, which is half of a machine with two.
    maxWorkers: availableParallelism(),
    testTimeout: hangMs,
    hookTimeout: hangMs,
    // By default, `expect.poll` waits only one second, which is too short for a process on a busy machine.
    expect: { poll: { timeout: 30_000 } },
    dangerouslyIgnoreUnhandledErrors: false,
  },
});
