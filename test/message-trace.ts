/**
 * The text of a trace of a test cluster: one line per event of a replica or voter, and below it the effects.
 */

export class MessageTrace {
  readonly #lines: string[] = [];

  addStep(member: number, event: string, effects: readonly string[]): void {
    this.#lines.push(`${member} ${event}`, ...effects.map((effect) => `      ${effect}`));
  }

  /** Adds a line about an action of the test, such as a crash. */
  print(text: string): void {
    this.#lines.push('', `# ${text}`);
  }

  /** Removes all lines of the trace. */
  skip(): void {
    this.#lines.length = 0;
  }

  toString(): string {
    return `${this.#lines.join('\n').trim()}\n`;
  }
}
