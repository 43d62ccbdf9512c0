/**
 * Messages of the standard gRPC services for health checks (`grpc.health.v1`) and server reflection
 * (`grpc.reflection.v1` and `v1alpha`, which have the same messages).
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { Codec } from '../../ports/codec.ts';
import { decodeMessage, failUnknown, messageCodec } from '../fields.ts';
import { grpc } from '../generated/messages.js';

export type HealthStatus = 'serving' | 'not-serving' | 'service-unknown';

export interface HealthRequest {
  /** Name of the service to check; an empty name selects the whole node. */
  readonly service: string;
}

const wireStatus = grpc.health.v1.HealthCheckResponse.ServingStatus;

const wireOf = {
  serving: wireStatus.SERVING,
  'not-serving': wireStatus.NOT_SERVING,
  'service-unknown': wireStatus.SERVICE_UNKNOWN,
} as const satisfies Record<HealthStatus, number>;

export const healthRequestCodec: Codec<HealthRequest> = messageCodec(
  grpc.health.v1.HealthCheckRequest,
  (request) => ({ service: request.service }),
  (wire) => ({ service: wire.service }),
);

export const healthResponseCodec: Codec<HealthStatus> = messageCodec(
  grpc.health.v1.HealthCheckResponse,
  (status) => ({ status: wireOf[status] }),
  (wire) => {
    const found = (Object.keys(wireOf) as HealthStatus[]).find((status) => wireOf[status] === wire.status);
    return found ?? failUnknown('status', wire.status);
  },
);

export type ReflectionQuestion =
  | { readonly type: 'file-by-name'; readonly name: string }
  | { readonly type: 'file-by-symbol'; readonly symbol: string }
  | { readonly type: 'file-by-extension'; readonly extendee: string; readonly number: number }
  | { readonly type: 'extension-numbers'; readonly extendee: string }
  | { readonly type: 'list-services' }
  /** The request is empty, or this release does not know its type. */
  | { readonly type: 'unknown' };

export interface ReflectionRequest {
  readonly host: string;
  readonly question: ReflectionQuestion;
  /** The encoded request. The response must contain an exact copy of it. */
  readonly ownedBytes: Uint8Array;
}

export type ReflectionAnswer =
  | { readonly type: 'files'; readonly files: readonly Uint8Array[] }
  | { readonly type: 'extension-numbers'; readonly extendee: string; readonly numbers: readonly number[] }
  | { readonly type: 'services'; readonly names: readonly string[] }
  | { readonly type: 'problem'; readonly statusCode: number; readonly message: string };

export interface ReflectionResponse {
  readonly request: ReflectionRequest;
  readonly answer: ReflectionAnswer;
}

type WireRequest = grpc.reflection.v1.ServerReflectionRequest;
type WireResponse = grpc.reflection.v1.ServerReflectionResponse.$Properties;
const wire = grpc.reflection.v1;

export const reflectionRequestCodec: Codec<ReflectionRequest> = {
  encode: (request) => request.ownedBytes,
  decode: (ownedBytes) =>
    decodeMessage(wire.ServerReflectionRequest, ownedBytes, (message) => ({
      host: message.host,
      question: questionFromWire(message),
      ownedBytes,
    })),
};

export function encodeReflectionResponse(reply: ReflectionResponse): Uint8Array {
  return wire.ServerReflectionResponse.encode({
    validHost: reply.request.host,
    originalRequest: wire.ServerReflectionRequest.decode(reply.request.ownedBytes),
    ...answerToWire(reply.answer),
  }).finish();
}

function questionFromWire(message: WireRequest): ReflectionQuestion {
  switch (message.messageRequest) {
    case 'fileByFilename':
      return { type: 'file-by-name', name: message.fileByFilename ?? '' };
    case 'fileContainingSymbol':
      return { type: 'file-by-symbol', symbol: message.fileContainingSymbol ?? '' };
    case 'fileContainingExtension':
      return {
        type: 'file-by-extension',
        extendee: message.fileContainingExtension?.containingType ?? '',
        number: message.fileContainingExtension?.extensionNumber ?? 0,
      };
    case 'allExtensionNumbersOfType':
      return { type: 'extension-numbers', extendee: message.allExtensionNumbersOfType ?? '' };
    case 'listServices':
      return { type: 'list-services' };
    case undefined:
      return { type: 'unknown' };
    default:
      return assertUnreachable(message.messageRequest);
  }
}

function answerToWire(answer: ReflectionAnswer): WireResponse {
  switch (answer.type) {
    case 'files':
      return { fileDescriptorResponse: { fileDescriptorProto: [...answer.files] } };
    case 'extension-numbers':
      return {
        allExtensionNumbersResponse: { baseTypeName: answer.extendee, extensionNumber: [...answer.numbers] },
      };
    case 'services':
      return { listServicesResponse: { service: answer.names.map((name) => ({ name })) } };
    case 'problem':
      return { errorResponse: { errorCode: answer.statusCode, errorMessage: answer.message } };
    default:
      return assertUnreachable(answer);
  }
}
