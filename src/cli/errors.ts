/**
 * Failures of commands: an exit code for scripts, a message, and a hint about the next step.
 */
import { withCommandNames } from '../base/caller-names.ts';
import { findNearestName } from '../base/nearest-name.ts';
import type { StatusName } from '../base/status.ts';

export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  'not-found': 3,
  /** `odradek check` uses this exit code, which means "unknown" to monitoring systems. */
  unknown: 3,
  conflict: 4,
  'not-authorised': 5,
  unavailable: 6,
  timeout: 7,
  damaged: 8,
  interrupted: 130,
} as const satisfies Record<string, number>;

export interface CliFailure {
  readonly exit: Exclude<keyof typeof exitCodes, 'ok'>;
  readonly message: string;
  readonly hint?: string;
  readonly reason?: string;
  readonly facts?: Readonly<Record<string, string>>;
}

export class CliError extends Error {
  override readonly name = 'CliError';
  readonly failure: CliFailure;

  constructor(failure: CliFailure, cause?: unknown) {
    super(failure.message, { cause });
    this.failure = failure;
  }
}

export function usageError(message: string, hint?: string): CliError {
  return new CliError({ exit: 'usage', message, ...(hint === undefined ? {} : { hint }) });
}

/**
 * Adds a hint to the error: the name in `known` that is most similar to `written`. If no name is similar, the function
 * returns the error unchanged.
 */
export function suggestNearestName(error: CliError, written: string, known: Iterable<string>): CliError {
  const nearest = findNearestName(written, known);
  return nearest === undefined ? error : new CliError({ ...error.failure, hint: `did you mean ${nearest}?` }, error);
}

/** Ends the process with an exit code. A command throws this error after it has printed all its output. */
export class ReportedExit extends Error {
  override readonly name = 'ReportedExit';
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`exit code ${exitCode}`);
    this.exitCode = exitCode;
  }
}

const exitOfStatus: Partial<Record<StatusName, CliFailure['exit']>> = {
  'not-found': 'not-found',
  'already-exists': 'conflict',
  'failed-precondition': 'conflict',
  aborted: 'conflict',
  'permission-denied': 'not-authorised',
  unauthenticated: 'not-authorised',
  unavailable: 'unavailable',
  'deadline-exceeded': 'timeout',
};

export function exitForStatus(name: StatusName): CliFailure['exit'] {
  return exitOfStatus[name] ?? 'failed';
}

export function withOptionNames({ message, hint, ...others }: CliFailure): CliFailure {
  return {
    ...others,
    message: withCommandNames(message),
    ...(hint === undefined ? {} : { hint: withCommandNames(hint) }),
  };
}

export function renderFailure(failure: CliFailure, asJson: boolean): string {
  const { exit, message, hint, reason, facts } = failure;
  if (asJson)
    return `${JSON.stringify({ error: { exit, exitCode: exitCodes[exit], message, hint, reason, facts } })}\n`;
  const hintLines = hint === undefined ? '' : `${hint.replaceAll(/^/gm, '  ')}\n`;
  return `odradek: ${message}\n${hintLines}`;
}
