/**
 * Assertions that stay enabled in production, and the error for failures that the code cannot handle. A failed
 * assertion stops the process, so invalid input from a client must be rejected before it reaches an assertion.
 */

export type Facts = Readonly<Record<string, unknown>>;

export class InvariantError extends Error {
  override readonly name = 'InvariantError';
  readonly facts: Facts;

  constructor(rule: string, facts: Facts) {
    super(`broken: ${rule}`);
    this.facts = facts;
  }
}

/** On hot paths, pass `facts` as a function, which is called only if the assertion fails. */
export function assert(condition: boolean, rule: string, facts: Facts | (() => Facts) = {}): asserts condition {
  if (condition) return;
  throw new InvariantError(rule, typeof facts === 'function' ? facts() : facts);
}

/** If a switch does not handle every member of its union, the compiler rejects this call. */
export function assertUnreachable(value: never): never {
  throw new InvariantError('a switch must handle every member of its union', { value });
}

/**
 * The error for a failure that no caller can handle. The error stops the affected partition or the whole process. For
 * problems that the caller can handle, a function returns a `Result` instead.
 */

export class FaultError extends Error {
  override readonly name = 'FaultError';
  readonly facts: Facts;

  constructor(what: string, facts: Facts, cause?: unknown) {
    super(what, { cause });
    this.facts = facts;
  }
}
