/**
 * A terminal that records the output of a command.
 */
import { isUtf8 } from 'node:buffer';
import type { Terminal } from '../../src/cli/terminal.ts';

interface RecordedOptions {
  readonly isInteractive?: boolean;
  readonly showsProgress?: boolean;
  readonly hasColour?: boolean;
  /** Lines that the user types. If undefined, the command has no terminal for questions. */
  readonly typed?: readonly (string | Buffer)[];
  /** True if the reader of the output never reads, so that `drain` does not resolve. */
  readonly isStuck?: boolean;
}

export class RecordedTerminal implements Terminal {
  readonly isInteractive: boolean;
  readonly hasColour: boolean;
  readonly canAsk: boolean;
  readonly typed: (string | Buffer)[];
  readonly prompts: string[] = [];
  #isStuck: boolean;
  #cleanUp: (() => Promise<void>) | undefined;
  /** Number of lines after which the reader closes the pipe. */
  linesMax = Infinity;
  readonly inputFraction = undefined;
  readonly showsProgress: boolean;
  stdout = '';
  stderr = '';

  constructor({
    isInteractive = false,
    showsProgress = isInteractive,
    hasColour = false,
    typed,
    isStuck = false,
  }: RecordedOptions = {}) {
    this.#isStuck = isStuck;
    // If the command shows a progress line, its input comes from a pipe.
    this.canAsk = typed !== undefined && !showsProgress;
    this.typed = [...(typed ?? [])];
    this.isInteractive = isInteractive;
    this.showsProgress = showsProgress;
    this.hasColour = hasColour;
  }

  out(text: string | Uint8Array): void {
    if (this.linesMax !== Infinity && this.stdout.split('\n').length > this.linesMax) {
      this.#isStuck = true;
      void this.#cleanUp?.();
      return;
    }
    this.stdout += typeof text === 'string' ? text : Buffer.from(text).toString(isUtf8(text) ? 'utf8' : 'latin1');
  }

  outHelp(text: string): void {
    this.out(text);
  }

  err(text: string): void {
    this.stderr += text;
  }

  rewriteLine(text: string): void {
    this.stderr += `\r${text}`;
  }

  clearScreen(): void {}

  ignoreOutputErrors(): void {}

  onOutputError(cleanUp: () => Promise<void>): void {
    this.#cleanUp = cleanUp;
  }

  drain(): Promise<void> {
    return this.#isStuck ? new Promise(() => {}) : Promise.resolve();
  }

  readLines(prompt: string): Promise<readonly (string | Buffer)[] | undefined> {
    this.prompts.push(prompt);
    return Promise.resolve(this.typed.length === 0 ? undefined : this.typed.splice(0, 100));
  }

  readLine(prompt: string): Promise<string | Buffer | undefined> {
    this.prompts.push(prompt);
    return Promise.resolve(this.typed.shift());
  }
}
