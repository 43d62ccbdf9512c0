/**
 * Converts between the status of a stream and gRPC trailers. grpc-js reports an error status to the caller immediately,
 * even if it has not delivered all messages yet. Only the status OK waits until all messages are delivered. Odradek
 * clients therefore get the status OK, with the error in the trailers `lateCodeKey` and `lateMessageKey`.
 */
import { Metadata, status as grpcCodes, type StatusObject } from '@grpc/grpc-js';
import { type Status, statusCodes, statusNameOf, statusOf, statusOk } from '../../base/status.ts';

const detailsKey = 'grpc-status-details-bin';
const lateStatusHeader = 'odradek-late-status';
const lateCodeKey = 'odradek-status';
const lateMessageKey = 'odradek-message-bin';

/**
 * Maximum length of an error message. The limit is necessary, because all trailers of a call together are limited to 64
 * KiB.
 */
const messageCharsMax = 4096;
const detailsBytesMax = 16_384;

export interface GrpcStatus {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
}

export function requestLateStatus(metadata: Metadata): void {
  metadata.set(lateStatusHeader, '1');
}

export function wantsLateStatus(metadata: Metadata): boolean {
  return metadata.get(lateStatusHeader).length > 0;
}

/**
 * Shortens the message, and replaces invalid Unicode. grpc-js throws an error if a message contains invalid Unicode.
 */
function sendable(message: string): string {
  return message.slice(0, messageCharsMax).replaceAll(/\p{Surrogate}/gu, '\uFFFD');
}

export function toGrpcStatus(status: Status, late: boolean): GrpcStatus {
  const metadata = new Metadata();
  const message = sendable(status.message);
  if (status.details !== undefined && status.details.length <= detailsBytesMax)
    metadata.set(detailsKey, Buffer.from(status.details));
  if (!late || status.name === 'ok') return { code: statusCodes[status.name], details: message, metadata };
  metadata.set(lateCodeKey, String(statusCodes[status.name]));
  metadata.set(lateMessageKey, Buffer.from(message));
  return { code: statusCodes.ok, details: '', metadata };
}

function firstBytes(metadata: Metadata, key: string): Uint8Array | undefined {
  const [value] = metadata.get(key);
  return value === undefined || typeof value === 'string' ? undefined : value;
}

/** Messages of grpc-js for a call without a connection. The capture group `reason` contains the system error. */
const noConnection = /^No connection established(?:\. Last error: (?:Error: )?(?<reason>.+?)\.? *Resolution note)?/;
const noAddress = /^(?:Name resolution failed|No addresses resolved)/;

/** grpc-js adds the time of the attempt to the error, for example `Failed to connect (2026-01-31T12:00:00.000Z)`. */
const attemptTime = / \(\d{4}-\d\d-\d\dT[^)]*\)/g;

/**
 * The beginning of the timeout error of grpc-js. The rest of this error contains internal details of the connection.
 */
const deadlineExceeded = /^Deadline exceeded(?: after (?<seconds>[\d.]+)s)?/;

export function fromGrpcStatus({ code, details, metadata }: StatusObject): Status {
  const unconnected = noConnection.exec(details) ?? noAddress.exec(details);
  if (code === grpcCodes.UNAVAILABLE && unconnected !== null) {
    const reason = (unconnected.groups?.['reason'] ?? details).replaceAll(attemptTime, '');
    return {
      ...statusOf('unavailable', reason),
      isUnsent: true,
      isPortClosed: reason.startsWith('connect ECONNREFUSED'),
    };
  }
  const late = code === grpcCodes.DEADLINE_EXCEEDED ? deadlineExceeded.exec(details) : null;
  if (late !== null) {
    const seconds = late.groups?.['seconds'];
    return statusOf(
      'deadline-exceeded',
      seconds === undefined ? 'no reply in time' : `no reply within ${Number(seconds).toFixed(1)} s`,
    );
  }
  const [lateCode] = metadata.get(lateCodeKey);
  const isLate = code === grpcCodes.OK && lateCode !== undefined;
  const name = statusNameOf(isLate ? Number(lateCode) : code);
  if (name === 'ok') return statusOk;
  const message = isLate ? Buffer.from(firstBytes(metadata, lateMessageKey) ?? []).toString() : details;
  return {
    name,
    message: message === '' ? `the call failed with ${name}` : message,
    details: firstBytes(metadata, detailsKey),
  };
}
