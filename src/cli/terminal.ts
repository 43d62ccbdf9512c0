/**
 * The terminal of a command: reads the input, writes the output and progress, and escapes control characters.
 */
import { isUtf8 } from 'node:buffer';
import { fstatSync, realpathSync, type ReadStream } from 'node:fs';
import { delimiter, dirname, isAbsolute, join, relative } from 'node:path';
import { replaceProgramName } from '../base/caller-names.ts';

const newline = 0x0a;

/**
 * Yields the lines of the input. All lines that end in the same chunk are yielded as one list. If a line is not valid
 * UTF-8, it is yielded as a Buffer. `node:readline` cannot be used, because it also ends a line at a carriage return or
 * a Unicode line separator. These characters can be part of a record.
 */
export async function* pipedLines(chunks: AsyncIterable<Buffer>): AsyncGenerator<readonly (string | Buffer)[], void> {
  let incomplete: Buffer[] = [];
  for await (const chunk of chunks) {
    const end = chunk.lastIndexOf(newline);
    if (end >= 0) {
      yield linesOf(Buffer.concat([...incomplete, chunk.subarray(0, end)]));
      incomplete = [];
    }
    incomplete.push(chunk.subarray(end + 1));
  }
  // The last line has no line feed, so a carriage return at its end is part of the line.
  const last = Buffer.concat(incomplete);
  if (last.length > 0) yield [textOf(last) ?? last];
}

function linesOf(bytes: Buffer): readonly (string | Buffer)[] {
  const text = textOf(bytes);
  if (text !== undefined) return text.split('\n').map(withoutReturn);
  // latin1 converts each byte to one character, so the lines can be converted back to the same bytes.
  const lines = bytes.toString('latin1').split('\n').map(withoutReturn);
  return lines.map((line) => {
    const lineBytes = Buffer.from(line, 'latin1');
    return textOf(lineBytes) ?? lineBytes;
  });
}

function textOf(bytes: Buffer): string | undefined {
  return isUtf8(bytes) ? bytes.toString() : undefined;
}

function withoutReturn(line: string): string {
  return line.endsWith('\r') ? line.slice(0, -1) : line;
}

export interface ProgramLocation {
  /** Path of the program, which can be a symbolic link. */
  readonly program: string;
  readonly workingFolder: string;
  readonly searchPath: string;
  /** True if npx or an npm script has started the program. */
  readonly isStartedByNpm?: boolean;
}

/**
 * If npm has started the program, `findProgramName` ignores this folder in the PATH. npm adds the folder to the PATH of
 * its child processes, but the user's own PATH may not contain it.
 */
const npmFolder = join('node_modules', '.bin');

/**
 * Returns the command that starts this program: `odradek`, `npx odradek` or `node dist/bin/main.js`. Messages and help
 * texts in the code contain `odradek`, and the terminal replaces this word with the result.
 */
export function findProgramName({
  program,
  workingFolder,
  searchPath,
  isStartedByNpm = false,
}: ProgramLocation): string {
  const target = realPath(program);
  if (target === undefined) return 'odradek';
  const startsProgram = (folder: string): boolean => realPath(join(folder, 'odradek')) === target;
  const searched = searchPath
    .split(delimiter)
    .filter((folder) => isAbsolute(folder) && !(isStartedByNpm && folder.endsWith(npmFolder)));
  if (searched.some(startsProgram)) return 'odradek';
  // npx searches the working folder and the folders above it.
  for (let folder = workingFolder; ; folder = dirname(folder)) {
    if (startsProgram(join(folder, npmFolder))) return 'npx odradek';
    if (folder === dirname(folder)) break;
  }
  const below = relative(realPath(workingFolder) ?? workingFolder, target);
  const file = below.startsWith('..') || isAbsolute(below) ? target : below;
  // Error output can be JSON, and a quote or a backslash in the path of the program would make the JSON invalid.
  if (/["'\\]/.test(file)) return 'odradek';
  return /^[\w./@+-]+$/.test(file) ? `node ${file}` : `node '${file}'`;
}

function realPath(file: string): string | undefined {
  try {
    return realpathSync(file);
  } catch {
    return undefined;
  }
}

export interface Terminal {
  /** True if stdout is a terminal. */
  readonly isInteractive: boolean;
  readonly hasColour: boolean;
  /** True if stderr is a terminal. */
  readonly showsProgress: boolean;
  /** True if both stdin and stderr are a terminal. */
  readonly canAsk: boolean;
  /** Writes to stdout. If stdout is a terminal, the method escapes control characters. */
  out(text: string | Uint8Array): void;
  /** Writes help text to stdout. In example commands, the method replaces `odradek` with the program's name. */
  outHelp(text: string): void;
  /** Writes a message to stderr. If the message contains commands, `odradek` is replaced by the program's name. */
  err(text: string): void;
  /** Writes a progress line. The next output replaces this line. */
  rewriteLine(text: string): void;
  clearScreen(): void;
  /**
   * After this call, the process continues even if its output cannot be written. Commands that run a node call this
   * method.
   */
  ignoreOutputErrors(): void;
  /**
   * If stdout cannot be written, the process waits for `cleanUp` before it ends. `cleanUp` must have its own timeout.
   */
  onOutputError(cleanUp: () => Promise<void>): void;
  /**
   * Waits until the output is written, and never resolves if stdout has failed. After a call of `ignoreOutputErrors`,
   * the method does not wait.
   */
  drain(): Promise<void>;
  /** Reads one line. Returns a Buffer if the line is not valid UTF-8, and undefined at the end of the input. */
  readLine(prompt: string): Promise<string | Buffer | undefined>;
  /** Waits for at least one line. The result is undefined at the end of the input. */
  readLines(prompt: string): Promise<readonly (string | Buffer)[] | undefined>;
  /** The fraction of the input that has been read, from 0 to 1. It is undefined if the input is not a file. */
  readonly inputFraction: number | undefined;
}

let programName: string | undefined;

export function ownProgramName(): string {
  programName ??= findProgramName({
    program: process.argv[1] ?? '',
    workingFolder: process.cwd(),
    searchPath: process.env['PATH'] ?? '',
    isStartedByNpm: process.env['npm_execpath'] !== undefined,
  });
  return programName;
}

function withProgramName(text: string): string {
  return text.includes('odradek ') ? replaceProgramName(text, ownProgramName()) : text;
}

export function processTerminal(): Terminal {
  const isInteractive = process.stdout.isTTY;
  const { NO_COLOR: noColour, TERM: term } = process.env;
  let hasProgressLine = false;
  const rewriteLine = (text: string): void => {
    hasProgressLine = text !== '';
    process.stderr.write(`\r\u001B[K${escapeControls(text)}`);
  };
  /** Removes the progress text, so that other output does not appear on the same line. */
  const removeProgressLine = (): void => {
    if (hasProgressLine) rewriteLine('');
  };
  const out = (text: string | Uint8Array): void => {
    if (isInteractive) removeProgressLine();
    process.stdout.write(isInteractive ? escapeControls(text) : text);
  };
  return {
    isInteractive,
    hasColour: isInteractive && (noColour === undefined || noColour === '') && term !== 'dumb',
    out,
    outHelp: (text) => out(withProgramName(text)),
    // `canAsk` is a getter, because the first access to `process.stdin` opens the input, which takes time.
    get canAsk() {
      return process.stdin.isTTY && process.stderr.isTTY;
    },
    err(text) {
      removeProgressLine();
      const named = withProgramName(text);
      process.stderr.write(process.stderr.isTTY ? escapeControls(named) : named);
    },
    rewriteLine,
    clearScreen() {
      if (isInteractive) process.stdout.write('\u001B[H\u001B[2J');
    },
    ...outputErrorHandling(),
    ...lineReader(),
    get showsProgress() {
      return process.stderr.isTTY;
    },
    get inputFraction() {
      const input = fstatSync(0);
      return input.isFile() && input.size > 0
        ? (process.stdin as unknown as ReadStream).bytesRead / input.size
        : undefined;
    },
  };
}

function outputErrorHandling(): Pick<Terminal, 'ignoreOutputErrors' | 'onOutputError' | 'drain'> {
  let endsOnOutputError = true;
  let hasOutputFailed = false;
  let cleanUp: (() => Promise<void>) | undefined;
  process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
    // If a node cannot write a line of its log, for example because the disk is full, the node continues without this
    // line.
    if (!endsOnOutputError || hasOutputFailed) return;
    hasOutputFailed = true;
    // EPIPE means that the reader has closed the pipe, as `head` does.
    if (code !== 'EPIPE') process.stderr.write(`odradek: cannot write the output: ${message}\n`);
    const exit = (): never => process.exit(code === 'EPIPE' ? 0 : 1);
    if (cleanUp === undefined) exit();
    else cleanUp().then(exit, exit);
  });
  return {
    ignoreOutputErrors() {
      endsOnOutputError = false;
    },
    onOutputError(given) {
      cleanUp = given;
    },
    async drain() {
      if (!endsOnOutputError) return;
      for (const stream of [process.stdout, process.stderr])
        if (stream.writableLength > 0) await new Promise<void>((resolve) => void stream.write('', () => resolve()));
      // If stdout has failed, the handler of the event `error` ends the process with the right exit code. In that case,
      // `drain` must never resolve, because its caller would end the process with a different exit code. Node.js sets
      // `errored` before the `error` event and clears it afterwards, so both flags are checked.
      if (hasOutputFailed || process.stdout.errored !== null) await new Promise(() => {});
    },
  };
}

function lineReader(): Pick<Terminal, 'readLine' | 'readLines'> {
  let batches: AsyncIterator<readonly (string | Buffer)[]> | undefined;
  let unread: readonly (string | Buffer)[] = [];
  let showPrompt = (_prompt: string): void => {};
  const readLines: Terminal['readLines'] = async (prompt) => {
    if (unread.length > 0) {
      const lines = unread;
      unread = [];
      return lines;
    }
    if (batches === undefined && !(process.stdin.isTTY && process.stderr.isTTY)) batches = pipedLines(process.stdin);
    if (batches === undefined) {
      const { createInterface } = await import('node:readline');
      const reader = createInterface({ input: process.stdin, output: process.stderr, terminal: true });
      // The line feed makes the next output start on a new line, not after the prompt.
      reader.on('close', () => process.stderr.write('\n'));
      // `createInterface` switches the terminal to raw mode, in which ctrl-C sends no signal to the process.
      reader.on('SIGINT', () => {
        process.stderr.write('\n');
        process.kill(process.pid, 'SIGINT');
      });
      batches = singleLineBatches(reader);
      showPrompt = (text) => {
        reader.setPrompt(text);
        reader.prompt();
      };
    }
    showPrompt(prompt);
    const next = await batches.next();
    return next.done === true ? undefined : next.value;
  };
  return {
    readLines,
    async readLine(prompt) {
      const lines = await readLines(prompt);
      unread = lines?.slice(1) ?? [];
      return lines?.[0];
    },
  };
}

async function* singleLineBatches(lines: AsyncIterable<string>): AsyncGenerator<readonly string[], void> {
  for await (const line of lines) yield [line];
}

export function bold(terminal: Terminal, text: string): string {
  return terminal.hasColour ? `\u001B[1m${text}\u001B[22m` : text;
}

export function dim(terminal: Terminal, text: string): string {
  return terminal.hasColour ? `\u001B[2m${text}\u001B[22m` : text;
}

/**
 * C0 and C1 control characters, DEL and bidirectional controls. With these characters, a record or a message from
 * another machine could change the window title, hide text or send input to the shell. `escapeControls` does not escape
 * line breaks, tabs or the styles of `bold` and `dim`.
 */
const controls =
  // oxlint-disable-next-line no-control-regex
  /\u001B\[(?:1|2|22)m|\r\n|[\u0000-\u0008\u000B-\u001F\u007F-\u009F\u061C\u200E\u200F\u202A-\u202E\u2066-\u2069]/g;

/** Escapes in the same way as JSON, so that JSON output stays valid. */
export function escapeControls(written: string | Uint8Array): string {
  const text = typeof written === 'string' ? written : Buffer.from(written).toString();
  return text.replaceAll(controls, (found) =>
    found.length > 1 ? found : `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
