/**
 * Output of commands: data goes to stdout, and messages go to stderr. In JSON, an empty list is `[]` and a missing
 * value is null, so that scripts always find the same keys.
 */
import { delay, type Clock, type Timer } from '../ports/clock.ts';
import { usageError } from './errors.ts';
import type { OutputFormat, OutputOptions } from './options.ts';
import { duration } from './setting-types.ts';
import type { Terminal } from './terminal.ts';

export interface Printing {
  readonly terminal: Terminal;
  readonly options: OutputOptions;
}

interface TimedPrinting extends Printing {
  readonly clock: Clock;
}

export interface Column {
  readonly title: string;
  readonly align?: 'left' | 'right';
}

export interface ListColumn<Row> extends Column {
  /** If true, the column is printed only with `--output wide`. */
  readonly isWide?: boolean;
  readonly cell: (row: Row) => string;
}

export interface Listing<Row> {
  readonly rows: readonly Row[];
  readonly columns: readonly ListColumn<Row>[];
  readonly nameOf: (row: Row) => string;
  /** Data for JSON and YAML. Scripts depend on the keys of this data. */
  readonly plain: (row: Row) => unknown;
  readonly whenEmpty: string;
}

export async function printListing<Row>({ terminal, options }: Printing, listing: Listing<Row>): Promise<void> {
  const { rows, columns, nameOf, plain, whenEmpty } = listing;
  const { output } = options;
  if (output === 'name') terminal.out(rows.map((row) => `${nameOf(row)}\n`).join(''));
  else if (output === 'ndjson') terminal.out(rows.map((row) => asJson(plain(row))).join(''));
  else if (output === 'json') terminal.out(asJson(rows.map(plain)));
  else if (output === 'yaml') terminal.out((await yamlPrinter())(rows.map(plain)));
  else if (rows.length === 0) terminal.err(`${whenEmpty}\n`);
  else terminal.out(tableOf(columns, rows, output));
}

export interface Details {
  readonly name: string;
  /** Data for JSON and YAML. Scripts depend on the keys of this data. */
  readonly plain: unknown;
  readonly text: (isWide: boolean) => string;
}

export async function printDetails({ terminal, options }: Printing, { name, plain, text }: Details): Promise<void> {
  const { output } = options;
  if (output === 'name') terminal.out(`${name}\n`);
  else if (output === 'json' || output === 'ndjson') terminal.out(asJson(plain));
  else if (output === 'yaml') terminal.out((await yamlPrinter())(plain));
  else terminal.outHelp(text(output === 'wide'));
}

export function tableOf<Row>(
  columns: readonly ListColumn<Row>[],
  rows: readonly Row[],
  output: OutputFormat = 'table',
): string {
  const shown = columns.filter(({ isWide }) => isWide !== true || output === 'wide');
  return textTable(
    shown,
    rows.map((row) => shown.map(({ cell }) => cell(row))),
  );
}

/**
 * Returns a table with aligned columns. The function does not shorten long cells, because users copy values from
 * tables.
 */
export function textTable(columns: readonly Column[], rows: readonly (readonly string[])[]): string {
  const lines = [columns.map(({ title }) => title), ...rows];
  const widths = columns.map((_, at) => Math.max(...lines.map((line) => (line[at] ?? '').length)));
  const pad = (cell: string, at: number): string =>
    columns[at]?.align === 'right' ? cell.padStart(widths[at] ?? 0) : cell.padEnd(widths[at] ?? 0);
  return lines.map((line) => `${line.map(pad).join('  ').trimEnd()}\n`).join('');
}

export function factLines(facts: readonly (readonly [name: string, value: string])[]): string {
  const width = Math.max(...facts.map(([name]) => name.length));
  return facts.map(([name, value]) => `${name.padEnd(width)}  ${value}\n`).join('');
}

export function orDash(value: string | number | undefined): string {
  return value === undefined || value === '' ? '-' : String(value);
}

export function counted(count: number, noun: string): string {
  return count === 1 ? `1 ${noun}` : `${count} ${noun}s`;
}

export function asJson(value: unknown): string {
  return `${JSON.stringify(value, orNull)}\n`;
}

/** Replacer for `JSON.stringify`: writes null for undefined, because JSON would otherwise omit the key. */
export function orNull(_key: string, value: unknown): unknown {
  return value === undefined ? null : value;
}

export async function yamlPrinter(): Promise<(value: unknown) => string> {
  const { yamlText } = await import('./yaml-text.ts');
  return (value) => yamlText(JSON.parse(asJson(value)));
}

export interface WatchOptions {
  /**
   * Interval that the user typed after `--watch`. The value is `true` if the user typed `--watch` without an interval.
   */
  readonly watch?: string | true;
}

const intervalSetting = duration({ about: '', default: '2s', min: 100, max: 3_600_000 });

export async function repeatOutput(
  context: TimedPrinting,
  options: WatchOptions | undefined,
  fetch: () => Promise<Details>,
): Promise<void> {
  const watch = options?.watch;
  const intervalMs = intervalSetting.read(watch === undefined || watch === true ? '2s' : watch);
  if (!intervalMs.ok) throw usageError(`--watch is ${String(watch)}, which ${intervalMs.problem}`);
  for (;;) {
    const details = await fetch();
    if (watch !== undefined) context.terminal.clearScreen();
    await printDetails(context, details);
    if (watch === undefined) return;
    await delay(context.clock, intervalMs.value);
  }
}

/** A line on stderr that shows the progress of a command. If stderr is not a terminal, the methods do nothing. */
export interface ProgressLine {
  show(text: string): void;
  end(): void;
}

const progressIntervalMs = 100;

export function progressLine(terminal: Terminal, clock: Clock): ProgressLine {
  let shownAtMs = Number.NEGATIVE_INFINITY;
  let isShown = false;
  return {
    show(text) {
      const nowMs = clock.monotonicMs();
      if (!terminal.showsProgress || nowMs - shownAtMs < progressIntervalMs) return;
      shownAtMs = nowMs;
      isShown = true;
      terminal.rewriteLine(text);
    },
    end() {
      if (isShown) terminal.rewriteLine('');
      isShown = false;
    },
  };
}

const waitIntervalMs = 1_000;
const waitingTerminals = new WeakSet<Terminal>();

export interface WaitLine {
  end(): void;
}

/**
 * Shows a status line if a command waits longer than a second, for example
 * `waiting for partitions of group billing (12s, until ctrl-C)`. With a time limit, the line shows the remaining time:
 * `waiting for topic orders (48s left, --timeout)`. If the terminal already has a status line, the function shows
 * nothing.
 */
export function waitLine(
  { terminal, clock }: Pick<TimedPrinting, 'terminal' | 'clock'>,
  target: string,
  limitMs = Infinity,
): WaitLine {
  if (!terminal.showsProgress || waitingTerminals.has(terminal)) return { end() {} };
  waitingTerminals.add(terminal);
  const line = progressLine(terminal, clock);
  const startedAtMs = clock.monotonicMs();
  let timer: Timer | undefined;
  const wait = (): void => {
    timer = clock.callAfterMs(waitIntervalMs, () => {
      line.show(waitText(target, clock.monotonicMs() - startedAtMs, limitMs));
      wait();
    });
  };
  wait();
  return {
    end() {
      waitingTerminals.delete(terminal);
      timer?.cancel();
      line.end();
    },
  };
}

export function waitText(target: string, waitedMs: number, limitMs: number): string {
  const seconds = (ms: number): string => `${Math.round(ms / 1000)}s`;
  const time =
    limitMs < Infinity
      ? `${seconds(Math.max(0, limitMs - waitedMs))} left, --timeout`
      : `${seconds(waitedMs)}, until ctrl-C`;
  return `waiting for ${target} (${time})`;
}

export interface RecordProgress {
  /** `fraction` is the finished part of the work, from 0 to 1, or undefined if the amount of work is unknown. */
  show(count: number, fraction: number | undefined): void;
  /** Shows `text` instead of the progress until the next call of `show`. */
  showText(text: string): void;
  end(): void;
}

const barLength = 20;

/**
 * Shows `[####................] 1200 records written, 400/s`, with the average rate since `recordProgress` was called.
 */
export function recordProgress(terminal: Terminal, clock: Clock, verb: 'read' | 'written'): RecordProgress {
  const line = progressLine(terminal, clock);
  const startedAtMs = clock.monotonicMs();
  return {
    show(count, fraction) {
      const perSecond = Math.round((count * 1000) / Math.max(1, clock.monotonicMs() - startedAtMs));
      const done = '#'.repeat(Math.floor(Math.min(1, fraction ?? 0) * barLength));
      const bar = fraction === undefined ? '' : `[${done.padEnd(barLength, '.')}] `;
      line.show(`${bar}${count} records ${verb}, ${perSecond}/s`);
    },
    showText: (text) => line.show(text),
    end: () => line.end(),
  };
}
