/**
 * Encodes and decodes `google.rpc.Status`, the typed details of a failed call. Tools such as grpcurl print these
 * details. ErrorInfo contains a stable reason that programs can check. RetryInfo contains the delay before a retry, and
 * BadRequest lists the invalid fields.
 */
import { errorCodes, type ErrorName } from '../base/errors.ts';
import type { Result } from '../base/result.ts';
import { statusCodes, statusOf, type Status } from '../base/status.ts';
import type { Undecodable } from '../ports/codec.ts';
import { decodeMessage, decodeOrFail } from './fields.ts';
import { google } from './generated/messages.js';

export const errorDomain = 'odradek';

export interface FieldViolation {
  readonly field: string;
  readonly description: string;
}

export interface ErrorDetails {
  readonly statusCode: number;
  readonly message: string;
  /** The name in `odradek.v1.ErrorCode` without its prefix, such as `NOT_LEADER`. */
  readonly reason: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly retryAfterMs: number | undefined;
  readonly violations: readonly FieldViolation[];
}

const typePrefix = 'type.googleapis.com/';
const errorInfoType = `${typePrefix}google.rpc.ErrorInfo`;
const retryInfoType = `${typePrefix}google.rpc.RetryInfo`;
const badRequestType = `${typePrefix}google.rpc.BadRequest`;

export function statusOfError(error: ErrorName, message: string, facts: Readonly<Record<string, unknown>>): Status {
  const { status } = errorCodes[error];
  const details = encodeErrorDetails({
    statusCode: statusCodes[status],
    message,
    reason: error.toUpperCase().replaceAll('-', '_'),
    metadata: Object.fromEntries(Object.entries(facts).map(([name, value]) => [name, String(value)])),
    retryAfterMs: undefined,
    violations: [],
  });
  return statusOf(status, message, details);
}

export function encodeErrorDetails(details: ErrorDetails): Uint8Array {
  const parts = [any(errorInfoType, encodeErrorInfo(details))];
  if (details.retryAfterMs !== undefined) parts.push(any(retryInfoType, encodeRetryInfo(details.retryAfterMs)));
  if (details.violations.length > 0) parts.push(any(badRequestType, encodeBadRequest(details.violations)));
  return google.rpc.Status.encode({ code: details.statusCode, message: details.message, details: parts }).finish();
}

/** Details of unknown types are ignored. */
export function decodeErrorDetails(ownedBytes: Uint8Array): Result<ErrorDetails, Undecodable> {
  return decodeMessage(google.rpc.Status, ownedBytes, (status) => {
    const parts = status.details;
    const info = decodeOrFail('details', google.rpc.ErrorInfo, payload(parts, errorInfoType));
    const retry = decodeOrFail('details', google.rpc.RetryInfo, payload(parts, retryInfoType));
    const bad = decodeOrFail('details', google.rpc.BadRequest, payload(parts, badRequestType));
    const delay = retry.retryDelay;
    return {
      statusCode: status.code,
      message: status.message,
      reason: info.reason,
      metadata: info.metadata,
      retryAfterMs: delay ? (delay.seconds ?? 0) * 1000 + Math.round((delay.nanos ?? 0) / 1e6) : undefined,
      violations: bad.fieldViolations.map((violation) => ({
        field: violation.field ?? '',
        description: violation.description ?? '',
      })),
    };
  });
}

interface AnyMessage {
  readonly type_url?: string | null;
  readonly value?: Uint8Array | null;
}

const nothing = new Uint8Array(0);

function payload(parts: readonly AnyMessage[], typeUrl: string): Uint8Array {
  return parts.find((part) => part.type_url === typeUrl)?.value ?? nothing;
}

function any(typeUrl: string, value: Uint8Array): { type_url: string; value: Uint8Array } {
  return { type_url: typeUrl, value };
}

function encodeErrorInfo(details: ErrorDetails): Uint8Array {
  const info = { reason: details.reason, domain: errorDomain, metadata: { ...details.metadata } };
  return google.rpc.ErrorInfo.encode(info).finish();
}

function encodeRetryInfo(retryAfterMs: number): Uint8Array {
  const seconds = Math.floor(retryAfterMs / 1000);
  return google.rpc.RetryInfo.encode({
    retryDelay: { seconds, nanos: Math.round((retryAfterMs - seconds * 1000) * 1e6) },
  }).finish();
}

function encodeBadRequest(violations: readonly FieldViolation[]): Uint8Array {
  return google.rpc.BadRequest.encode({ fieldViolations: violations.map((violation) => ({ ...violation })) }).finish();
}
