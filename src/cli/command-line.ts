/**
 * Runs one `odradek` command, prints its failure, and returns its exit code.
 */
import { CommanderError, type Command } from 'commander';
import { commandTree } from './command-tree.ts';
import { CliError, exitCodes, renderFailure, ReportedExit, withOptionNames, type CliFailure } from './errors.ts';
import type { Terminal } from './terminal.ts';

/** Returns the exit code of the process. The promise rejects only if the program has a bug. */
export async function runCommandLine(words: readonly string[], terminal: Terminal): Promise<number> {
  const root = commandTree(terminal);
  try {
    await root.parseAsync(wordsToParse(words), { from: 'user' });
    return exitCodes.ok;
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return exitCodes.ok;
    if (error instanceof ReportedExit) return error.exitCode;
    const command = findCommand(root, words);
    // All errors of `odradek check` get the exit code 3. Other commands use exit code 2 for usage errors, but a
    // monitoring system would read 2 as a critical problem of the cluster.
    const exitOf = (exit: CliFailure['exit']): CliFailure['exit'] =>
      /^odradek check\b/.test(command) ? 'unknown' : exit;
    // The user typed a command group without a command, and Commander has already printed the group's help.
    if (error instanceof CommanderError && error.code === 'commander.help') return exitCodes[exitOf('usage')];
    const failure = failureOf(error, command, words);
    if (failure === undefined) throw error;
    const exit = exitOf(failure.exit);
    // An error message of the API contains names of API fields. Only users of `odradek rpc` know these fields. For all
    // other commands, `withOptionNames` replaces the field names with the names of command-line options.
    const translated = command === 'odradek rpc' ? failure : withOptionNames(failure);
    terminal.err(renderFailure({ ...translated, exit }, wantsJson(words)));
    return exitCodes[exit];
  }
}

function wordsToParse(words: readonly string[]): string[] {
  if (words.length === 0) return ['--help'];
  return words.length === 1 && words[0] === '--version' ? ['version'] : [...words];
}

/** Hints for users who type an option from Kafka's command-line tools. */
const kafkaOptionHints: ReadonlyMap<string, string> = new Map([
  ['--from-beginning', 'instead of --from-beginning, use --from start, which is the default of `odradek consume`'],
  [
    '--bootstrap-server',
    'instead of --bootstrap-server, use -b HOST:PORT with the gRPC port of a node, such as 7091, not the Kafka port',
  ],
]);

function failureOf(error: unknown, command: string, words: readonly string[]): CliFailure | undefined {
  if (error instanceof CliError) return error.failure;
  if (!(error instanceof CommanderError)) return undefined;
  const message = error.message.replace(/^error: /, '').replaceAll('\n', ' ');
  // For an unknown option, Commander suggests a similar option. But a user of `odradek server` probably means a
  // setting, so this code replaces the suggestion with a hint about `--set`.
  if (command === 'odradek server' && error.code === 'commander.unknownOption')
    return {
      exit: 'usage',
      message: message.replace(/ \(Did you mean .*\)$/, ''),
      hint: 'use --set SECTION.NAME=VALUE, such as --set api.listen=127.0.0.1:8081;\n`odradek config example` lists all settings',
    };
  const hints = words.flatMap((word) => kafkaOptionHints.get(word.replace(/=.*/, '')) ?? []);
  const commandHint = commandHintOf(error, command);
  if (commandHint !== undefined) hints.push(commandHint);
  return { exit: 'usage', message, hint: [...hints, `${command} --help lists the commands and options`].join(';\n') };
}

function commandHintOf({ code, message }: CommanderError, command: string): string | undefined {
  if (command === 'odradek produce' && code === 'commander.excessArguments')
    return 'the command reads records from standard input, one per line: echo hello | odradek produce TOPIC';
  // `--topic` is not in `kafkaOptionHints`, because other commands have this option.
  if (['odradek produce', 'odradek consume'].includes(command) && /^error: unknown option '--topic['=]/.test(message))
    return `instead of --topic, write the topic after the command: ${command} TOPIC`;
  return undefined;
}

/** Returns the full name of the command, for example `odradek topic create`. */
function findCommand(root: Command, words: readonly string[]): string {
  let command = root;
  const names = [root.name()];
  for (const [at, word] of words.entries()) {
    const previous = words[at - 1] ?? '';
    const isValue = root.options.some(({ required, short, long }) => required && [short, long].includes(previous));
    const next = isValue ? undefined : command.commands.find((each) => each.name() === word);
    if (next === undefined) continue;
    command = next;
    names.push(word);
  }
  return names.join(' ');
}

/**
 * Returns true if the user typed the output format `json` or `ndjson`. Commander can report a usage error before it has
 * parsed this option.
 */
function wantsJson(words: readonly string[]): boolean {
  return words.some((word, at) => {
    const format =
      /^(?:-o|--output=)(.+)$/.exec(word)?.[1] ?? (/^(-o|--output)$/.test(word) ? words[at + 1] : undefined);
    return format === 'json' || format === 'ndjson';
  });
}
