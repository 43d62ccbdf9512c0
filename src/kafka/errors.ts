/**
 * Error codes of the Kafka protocol. Most errors of the API have the same number as in Kafka (`base/errors.ts`).
 */
import type { ApiProblem } from '../api/server/problems.ts';
import { errorCodes, type ErrorName } from '../base/errors.ts';
import type { Result } from '../base/result.ts';

/** Kafka error codes that have no equivalent in `base/errors.ts`. */
export const kafkaErrors = {
  none: 0,
  unknownServerError: -1,
  replicaNotAvailable: 9,
  invalidRequiredAcks: 21,
  unsupportedVersion: 35,
  policyViolation: 44,
  securityDisabled: 54,
  logDirNotFound: 57,
  fetchSessionIdNotFound: 70,
  invalidFetchSessionEpoch: 71,
  listenerNotFound: 72,
  invalidUpdateVersion: 95,
  unknownTopicId: 100,
  fetchSessionTopicIdError: 106,
  mismatchedEndpointType: 114,
  unsupportedEndpointType: 115,
} as const;

/**
 * Maps errors that only Odradek has to Kafka error codes. A Kafka client reacts correctly to each of these error codes:
 * it retries, refreshes its metadata, or reports the error.
 */
const replacements: Partial<Record<ErrorName, number>> = {
  'node-starting': errorCodes['leader-not-available'].code,
  'node-stopping': errorCodes['not-leader'].code,
  // Producers retry after this error, and know that the broker has written nothing.
  'limit-reached': errorCodes['not-enough-replicas'].code,
  internal: kafkaErrors.unknownServerError,
  'not-found': errorCodes['unknown-topic'].code,
  'voter-change-refused': kafkaErrors.unknownServerError,
  'transfer-failed': kafkaErrors.unknownServerError,
  'outcome-unknown': errorCodes['request-timed-out'].code,
  'request-id-reused': errorCodes['invalid-request'].code,
  'metadata-behind': errorCodes['leader-not-available'].code,
  'revision-conflict': errorCodes['invalid-request'].code,
  // OFFSET_NOT_AVAILABLE: the consumer refreshes the metadata and reads from the leader again.
  'offset-not-here': 78,
  'records-damaged': errorCodes['corrupt-batch'].code,
  'disk-full': errorCodes['storage-error'].code,
  'end-offset-conflict': errorCodes['invalid-request'].code,
};

export function kafkaErrorCode(error: ErrorName): number {
  return replacements[error] ?? errorCodes[error].code;
}

/**
 * Error codes that a Java consumer does not expect in a Fetch response: LEADER_NOT_AVAILABLE, REQUEST_TIMED_OUT and
 * NOT_ENOUGH_REPLICAS.
 */
const unexpectedByConsumers: ReadonlySet<number> = new Set(
  (['leader-not-available', 'request-timed-out', 'not-enough-replicas'] as const).map((name) => errorCodes[name].code),
);

/**
 * Converts an error code for a partition in the response to a Fetch request. A Java consumer throws an exception for an
 * unexpected code, so the function replaces such codes with OFFSET_NOT_AVAILABLE. That error makes a consumer refresh
 * its metadata and fetch again.
 */
export function fetchErrorCode(code: number): number {
  return unexpectedByConsumers.has(code) ? kafkaErrorCode('offset-not-here') : code;
}

/** These errors mean that no controller has received the request, so the request had no effect. */
const controllerMissing: ReadonlySet<ErrorName> = new Set([
  'not-controller',
  'voter-change-refused',
  'node-starting',
  'node-stopping',
  'metadata-behind',
]);

/**
 * Returns the error code for an admin request. If no controller has received the request, the code is NOT_CONTROLLER.
 * Most clients retry an admin request only after NOT_CONTROLLER.
 */
export function adminErrorCode({ error }: Pick<ApiProblem, 'error'>): number {
  if (controllerMissing.has(error)) return errorCodes['not-controller'].code;
  return error === 'limit-reached' ? kafkaErrors.policyViolation : kafkaErrorCode(error);
}

/**
 * Returns the error code for a topic that a Metadata request could not create. Some clients, such as sarama, repeat a
 * Metadata request only after LEADER_NOT_AVAILABLE.
 */
export function topicCreationErrorCode({ error }: Pick<ApiProblem, 'error'>): number {
  const isTemporary = controllerMissing.has(error) || error === 'outcome-unknown';
  return kafkaErrorCode(isTemporary ? 'leader-not-available' : error);
}

/** Names that occur only in the gRPC API: methods, fields, and the id with which a client repeats a request. */
const apiNames = /\b(?:[A-Z][a-z]+){2,}\b|\b[a-z]+_[a-z_]+\b|\brequest id\b/;

/**
 * Adapts an error message of the gRPC API for a Kafka client. Such a message states the problem first, and the solution
 * last. The function removes the solution if it names a gRPC method or field.
 */
export function messageForKafka(message: string): string {
  const end = message.lastIndexOf('; ');
  return end >= 0 && apiNames.test(message.slice(end)) ? message.slice(0, end) : message;
}

/** Returns the two error fields that the response contains for each changed or described resource. */
export function errorFields(result: Result<unknown, ApiProblem>): {
  readonly errorCode: number;
  readonly errorMessage: string | null;
} {
  if (result.ok) return { errorCode: kafkaErrors.none, errorMessage: null };
  return { errorCode: adminErrorCode(result.problem), errorMessage: messageForKafka(result.problem.message) };
}
