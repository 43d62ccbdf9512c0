/**
 * `Result` is the outcome of an operation: a value, or a problem that the caller must handle. `Branded` gives each kind
 * of number its own type, for example offsets and epochs.
 */
import { assert } from './assert.ts';

export type Result<Value, Problem> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly problem: Problem };

export function ok<Value>(value: Value): { readonly ok: true; readonly value: Value } {
  return { ok: true, value };
}

export function refused<Problem>(problem: Problem): { readonly ok: false; readonly problem: Problem } {
  return { ok: false, problem };
}

/**
 * Each branded type has a constructor and a parser. The constructor asserts that the value is valid. The parser is for
 * untrusted input, and returns a `Result`.
 */

declare const brand: unique symbol;

/** A type can have several brands: a VoterId is also a NodeId. */
export type Branded<Base, Name extends string> = Base & { readonly [brand]: { readonly [Key in Name]: true } };

export interface OutOfRange {
  readonly type: 'out-of-range';
  readonly what: string;
  readonly value: unknown;
}

export function isPosition(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

export function parsePosition<Position extends number>(what: string, value: unknown): Result<Position, OutOfRange> {
  return isPosition(value) ? ok(value as Position) : refused({ type: 'out-of-range', what, value });
}

export function positionType<Position extends number>(
  what: string,
): [make: (value: number) => Position, parse: (value: unknown) => Result<Position, OutOfRange>] {
  const rule = `the ${what} must be a whole number from 0 to 2^53-1`;
  const make = (value: number): Position => {
    assert(isPosition(value), rule, () => ({ value }));
    return value as Position;
  };
  return [make, (value) => parsePosition<Position>(what, value)];
}
