#!/usr/bin/env node
/**
 * Entry point of the `odradek` command. After an uncaught error, such as a violated invariant, the data in memory may
 * be wrong. The process therefore logs the error and exits.
 */
import { runCommandLine } from './cli/command-line.ts';
import { processTerminal } from './cli/terminal.ts';

const terminal = processTerminal();

process.on('uncaughtException', endProcess);
process.on('unhandledRejection', endProcess);

runCommandLine(process.argv.slice(2), terminal).then(async (exitCode) => {
  // If another program reads the output slowly, some output is still buffered, and `process.exit` would discard it.
  await terminal.drain();
  process.exit(exitCode);
}, endProcess);

function endProcess(error: unknown): never {
  const { name, message, stack } = error instanceof Error ? error : new Error(String(error));
  const facts = error instanceof Error && 'facts' in error ? error.facts : undefined;
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause.stack : undefined;
  const line = { level: 'fatal', msg: 'the process exits because of a bug', name, message, facts, stack, cause };
  process.stderr.write(`${JSON.stringify(line)}\n`);
  process.exit(1);
}
