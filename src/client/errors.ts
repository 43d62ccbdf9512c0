/**
 * The error class of this library, and the conversion of gRPC statuses and partition errors to `OdradekError`.
 */
import type { Facts } from '../base/assert.ts';
import { withLibraryNames } from '../base/caller-names.ts';
import { errorCodes, type ErrorAction, type ErrorName } from '../base/errors.ts';
import type { Status, StatusName } from '../base/status.ts';
import type { PartitionError } from '../wire/api/log-values.ts';
import { decodeErrorDetails } from '../wire/error-details.ts';

/** Error codes that the client creates itself. `errorCodes` contains the codes that nodes create. */
export const clientErrorCodes = {
  'cannot-connect': { action: 'retry-same', meaning: 'No node of the cluster answers.' },
  'time-over': { action: 'retry-same', meaning: 'The call reached its timeout before it had any effect.' },
  'buffer-full': {
    action: 'retry-same',
    meaning: 'The buffer of the producer is full, so the producer does not send the record.',
  },
  aborted: { action: 'retry-same', meaning: 'The AbortSignal was aborted before the call had any effect.' },
  closed: { action: 'fix-request', meaning: 'The program has closed the client, the producer or the consumer.' },
  'records-missing': { action: 'report', meaning: 'Records were deleted or lost before this consumer read them.' },
  undecodable: {
    action: 'report',
    meaning: 'A record is damaged, or its key or value does not have the type that the topic defines.',
  },
  'unsupported-method': {
    action: 'report',
    meaning: 'The node does not have the called method. The node may run a different release than the client.',
  },
  'unreadable-reply': { action: 'report', meaning: 'This release of the client cannot decode the reply of a node.' },
} as const satisfies Record<string, { action: ErrorAction; meaning: string }>;

export type ClientErrorName = keyof typeof clientErrorCodes;
export type OdradekErrorCode = ErrorName | ClientErrorName;

interface OdradekErrorOptions {
  readonly code: OdradekErrorCode;
  /** Recommended reaction of the program. Default: the action that `errorCodes` contains for this error code. */
  readonly action?: ErrorAction | undefined;
  readonly message: string;
  readonly mayHaveHappened?: boolean;
  readonly facts?: Facts | undefined;
  readonly cause?: unknown;
}

/**
 * The error of every failed call. The message describes the problem, names the affected topic, partition or node, and
 * recommends the next step.
 */
export class OdradekError extends Error {
  override readonly name = 'OdradekError';
  /** Name of the error: a key of `errorCodes` or `clientErrorCodes`. */
  readonly code: OdradekErrorCode;
  /** Recommended reaction of the program to the error. */
  readonly action: ErrorAction;
  /**
   * True if the failed call may have taken effect: for example, the record of a failed `send` may be in the log. False
   * if the call certainly had no effect.
   */
  readonly mayHaveHappened: boolean;
  /**
   * True if the program can repeat the call. The repeated call may succeed, and cannot duplicate the effect of the
   * failed call.
   */
  readonly retriable: boolean;
  /**
   * Details such as the topic, the partition or the node. After a timeout, `facts.option` is the name of the option
   * that sets the timeout.
   */
  readonly facts: Facts;

  constructor({ code, action: own, message, mayHaveHappened = false, facts = {}, cause }: OdradekErrorOptions) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    const { action: actionOfCode } =
      code in clientErrorCodes ? clientErrorCodes[code as ClientErrorName] : errorCodes[code as ErrorName];
    const action = own ?? actionOfCode;
    // If the call may have taken effect, the action is `resolve-outcome`: the program must first find out the outcome.
    // Calls that certainly had no effect never get this action.
    if (mayHaveHappened) this.action = 'resolve-outcome';
    else this.action = action === 'resolve-outcome' ? 'retry-same' : action;
    this.mayHaveHappened = mayHaveHappened;
    this.retriable = this.action === 'retry-same' || this.action === 'refresh-metadata';
    this.facts = facts;
  }
}

/**
 * Describes an argument that has the wrong type, for an error message. TypeScript detects such arguments, but a program
 * in JavaScript can pass them.
 */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'function') return 'a function';
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}

/**
 * Returns a hint if the address probably contains a wrong port, and otherwise an empty string. The hint also mentions
 * TLS, because the gRPC library reports the same errors for a server that requires TLS and a server without HTTP/2.
 */
export function wrongPortHint(reason: string, tlsHint = 'if the port is correct, the node may require TLS'): string {
  return /^Failed to connect|Protocol error/.test(reason)
    ? `this may be a Kafka port (such as 9092) or a web port (such as 7291); use the API port of the node (such as 7091); ${tlsHint}`
    : '';
}

/**
 * Recommends the next step to a program whose client could not connect. `reason` is the error message of the gRPC
 * library.
 */
export function connectHint(brokers: readonly string[], reason: string): string {
  const portHint = wrongPortHint(reason);
  if (portHint !== '') return portHint;
  const isLocal = brokers.some((endpoint) => /^(localhost|127\.|\[::1\])/.test(endpoint));
  const start = isLocal
    ? 'start a cluster with `npx odradek dev` (port 7091) or `make quorum` (ports 7081 to 7083)'
    : 'check that the address is correct and that the node is running';
  return brokers.length > 1 ? start : `${start}; if the cluster has several nodes, list the addresses of all nodes`;
}

export interface FailedCall {
  /** Full name of the gRPC method, in the form package.Service/Method. */
  readonly method: string;
  readonly endpoint: string;
  /** True if the call changes data. If the reply was lost, the node may have made this change. */
  readonly isChange: boolean;
}

/**
 * Error codes for statuses without error details. The gRPC library creates such a status itself, or receives it from a
 * server that is not an Odradek node. An Odradek node omits the details in only one case: when it ends a call because
 * the login is no longer valid.
 */
const codesOfStatus: Partial<Record<StatusName, OdradekErrorCode>> = {
  unavailable: 'cannot-connect',
  'deadline-exceeded': 'request-timed-out',
  cancelled: 'closed',
  'resource-exhausted': 'limit-reached',
  unimplemented: 'unsupported-method',
  'not-found': 'not-found',
  'invalid-argument': 'invalid-request',
};

/** If a call fails with one of these statuses, it is unknown whether the node has processed the call. */
const unknownOutcomes: readonly StatusName[] = ['unavailable', 'deadline-exceeded', 'cancelled', 'unknown', 'internal'];

export function errorOfStatus(status: Status, { method, endpoint, isChange }: FailedCall): OdradekError {
  const details = detailsOf(status);
  if (details !== undefined) {
    const { code, metadata } = details;
    const mayHaveHappened = isChange && errorCodes[code].action === 'resolve-outcome';
    return new OdradekError({
      code,
      // All nodes learn of a new topic within a few milliseconds. So if one node does not know a topic, the topic
      // probably does not exist. A retry would fail as well.
      action: code === 'unknown-topic' ? 'fix-request' : undefined,
      message: withLibraryNames(status.message),
      mayHaveHappened,
      facts: { ...metadata, endpoint, method },
    });
  }
  const mayHaveHappened = isChange && status.isUnsent !== true && unknownOutcomes.includes(status.name);
  const code = codesOfStatus[status.name] ?? 'internal';
  const hint =
    code === 'unsupported-method'
      ? 'the node may run a different release than the client, or the address may belong to a server that is not an Odradek node'
      : wrongPortHint(status.message);
  return new OdradekError({
    code: mayHaveHappened && code !== 'request-timed-out' ? 'outcome-unknown' : code,
    message: `${endpoint} does not answer ${method}: ${status.message}${hint === '' ? '' : `; ${hint}`}`,
    mayHaveHappened,
    facts: { endpoint, method, reason: status.message },
  });
}

export function errorOfPartition(
  { error, message }: PartitionError,
  { topic, partition }: { readonly topic: string; readonly partition: number },
): OdradekError {
  return new OdradekError({
    code: error,
    message: `partition ${partition} of ${topic}: ${withLibraryNames(message)}`,
    mayHaveHappened: errorCodes[error].action === 'resolve-outcome',
    facts: { topic, partition },
  });
}

export function unreadableReply(why: string, { method, endpoint, isChange }: FailedCall): OdradekError {
  return new OdradekError({
    code: 'unreadable-reply',
    message: `cannot decode the ${method} reply from ${endpoint} (${why}); the node may run a different release than the client`,
    mayHaveHappened: isChange,
    facts: { endpoint, method },
  });
}

function detailsOf({ details }: Status): { code: ErrorName; metadata: Readonly<Record<string, string>> } | undefined {
  const decoded = details === undefined ? undefined : decodeErrorDetails(details);
  if (decoded?.ok !== true || decoded.value.reason === '') return undefined;
  const { reason, metadata } = decoded.value;
  const code = reason.toLowerCase().replaceAll('_', '-');
  // A node of a later release may send error codes that this client does not know.
  return { code: code in errorCodes ? (code as ErrorName) : 'internal', metadata };
}
