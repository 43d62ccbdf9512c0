/**
 * Errors of the API, and their conversion to gRPC status values.
 *
 * An error message contains the problem, the invalid value, and the next step for the user.
 */
import { errorCodes, type ErrorName } from '../../base/errors.ts';
import { statusCodes, statusOf, type Status } from '../../base/status.ts';
import { encodeErrorDetails, type FieldViolation } from '../../wire/error-details.ts';

export interface ApiProblem {
  readonly error: ErrorName;
  readonly message: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /** Time after which the client can repeat the call; undefined if the repeated call would fail too. */
  readonly retryAfterMs?: number;
  readonly violations?: readonly FieldViolation[];
}

export function statusOfProblem(problem: ApiProblem): Status {
  const row = errorCodes[problem.error];
  const details = encodeErrorDetails({
    statusCode: statusCodes[row.status],
    message: problem.message,
    reason: reasonOf(problem.error),
    metadata: problem.metadata ?? {},
    retryAfterMs: problem.retryAfterMs,
    violations: problem.violations ?? [],
  });
  return statusOf(row.status, problem.message, details);
}

/** Returns the field `reason` of google.rpc.ErrorInfo. It is the name from odradek.v1.ErrorCode without the prefix. */
export function reasonOf(error: ErrorName): string {
  return error.toUpperCase().replaceAll('-', '_');
}
