/**
 * Shell completion for commands, options and topic names. The shell scripts call the hidden command `odradek complete`,
 * so the scripts do not need to list the names of commands and options.
 */
import type { Command } from 'commander';
import { usageError } from '../errors.ts';

/** Returns the possible completions of the last word in `words`. The user is typing this word, so it can be empty. */
export async function completions(
  root: Command,
  words: readonly string[],
  topicNames: () => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const last = words.at(-1) ?? '';
  const { command, argumentCount, openOption } = parseWords(root, words.slice(0, -1));
  const candidates = await candidatesFor();
  return candidates.filter((each) => each.startsWith(last)).sort();

  async function candidatesFor(): Promise<readonly string[]> {
    if (openOption !== undefined) return openOption === '--topic' ? topicNames() : [];
    if (last.startsWith('-')) return optionsOf(command);
    if (command.commands.length > 0) return visibleNames(command);
    const argument = command.registeredArguments[argumentCount] ?? command.registeredArguments.at(-1);
    const isNewName = command.name() === 'create';
    const isTopic = argument?.name() === 'topic' || (argument?.name() === 'name' && command.parent?.name() === 'topic');
    return isTopic && !isNewName ? topicNames() : [];
  }
}

interface ParsedWords {
  readonly command: Command;
  readonly argumentCount: number;
  readonly openOption: string | undefined;
}

function parseWords(root: Command, words: readonly string[]): ParsedWords {
  let command = root;
  let argumentCount = 0;
  let openOption: string | undefined;
  for (const word of words) {
    if (openOption !== undefined) openOption = undefined;
    else if (word.startsWith('-')) openOption = takesValue(command, word) ? word : undefined;
    else {
      const next = command.commands.find((each) => each.name() === word);
      if (next === undefined) argumentCount += 1;
      else command = next;
    }
  }
  return { command, argumentCount, openOption };
}

function withParents(command: Command): readonly Command[] {
  return command.parent === null ? [command] : [command, ...withParents(command.parent)];
}

function takesValue(command: Command, option: string): boolean {
  const options = withParents(command).flatMap((each) => each.options);
  return options.find(({ short, long }) => option === short || option === long)?.required === true;
}

function optionsOf(command: Command): readonly string[] {
  const names = withParents(command).flatMap((each) => each.options.map(({ long }) => long ?? ''));
  return [...new Set([...names, '--help'])].filter((name) => name !== '');
}

function visibleNames(command: Command): readonly string[] {
  return command
    .createHelp()
    .visibleCommands(command)
    .map((each) => each.name());
}

const scripts = {
  bash: `_odradek() {
  mapfile -t COMPREPLY < <(odradek complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _odradek odradek
`,
  zsh: `#compdef odradek
_odradek() {
  local -a found
  found=("\${(@f)$(odradek complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  compadd -a found
}
compdef _odradek odradek
`,
  fish: `complete -c odradek -f -a '(odradek complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'
`,
} as const;

export function completionScript(shell: string): string {
  if (Object.hasOwn(scripts, shell)) return scripts[shell as keyof typeof scripts];
  throw usageError(`odradek has no completion script for ${shell}`, `use one of ${Object.keys(scripts).join(', ')}`);
}
