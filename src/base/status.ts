/**
 * The gRPC status of a call, the status codes by name, and functions for texts in error messages.
 */
import { assert } from './assert.ts';

export const statusCodes = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  'invalid-argument': 3,
  'deadline-exceeded': 4,
  'not-found': 5,
  'already-exists': 6,
  'permission-denied': 7,
  'resource-exhausted': 8,
  'failed-precondition': 9,
  aborted: 10,
  'out-of-range': 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  'data-loss': 15,
  unauthenticated: 16,
} as const satisfies Record<string, number>;

export type StatusName = keyof typeof statusCodes;

export interface Status {
  readonly name: StatusName;
  /** The error message; empty if the status is `ok`. */
  readonly message: string;
  /** Encoded `google.rpc.Status` with typed details, or undefined. */
  readonly details: Uint8Array | undefined;
  /** True if there was no connection, so the server has certainly not received the call. */
  readonly isUnsent?: boolean;
  /** True if the server's machine has refused the connection, because no process listens on the port. */
  readonly isPortClosed?: boolean;
}

export const statusOk: Status = { name: 'ok', message: '', details: undefined };

export function statusOf(name: Exclude<StatusName, 'ok'>, message: string, details?: Uint8Array): Status {
  assert(message !== '', 'the status of a failed call must have a message', { name });
  return { name, message, details };
}

const names = new Map<number, StatusName>(
  Object.entries(statusCodes).map(([name, code]) => [code, name as StatusName]),
);

export function statusNameOf(code: number): StatusName {
  return names.get(code) ?? 'unknown';
}

const shortenedMax = 100;

/** Shortens a text from a client for error messages and logs, because the text can be as long as a request. */
export function shortened(text: string): string {
  return text.length <= shortenedMax ? text : `${text.slice(0, shortenedMax)}...`;
}

/** Returns a text from a client, shortened and in quotation marks. */
export function quoted(text: string): string {
  return JSON.stringify(shortened(text));
}
