/**
 * Access to private parts of grpc-js 1.14.7. If another version lacks one of these parts, streams still work, but they
 * are slower and some limits do not apply. In that case, the tests `receive-window.test.ts` and `frames.test.ts` fail.
 */
import type {
  ClientHttp2Stream,
  Http2Server,
  IncomingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
} from 'node:http2';
import type { Server } from '@grpc/grpc-js';
import { ok, refused, type Result } from '../../base/result.ts';

export interface MissingInternal {
  readonly type: 'missing-internal';
  readonly field: string;
}

export function missingInternal(field: string): Result<never, MissingInternal> {
  return refused({ type: 'missing-internal', field });
}

export function internalField(owner: object, name: string): unknown {
  return (owner as Readonly<Record<string, unknown>>)[name];
}

/**
 * Returns the HTTP/2 servers inside a grpc-js server. grpc-js creates them when its server gets a connection injector
 * or an address.
 */
export function http2ServersOf(server: Server): Result<readonly Http2Server[], MissingInternal> {
  const servers = internalField(server, 'http2Servers');
  if (!(servers instanceof Map) || servers.size === 0) return missingInternal('http2Servers');
  const keys = [...servers.keys()] as readonly Http2Server[];
  return keys.every((key) => typeof internalField(key, 'prependListener') === 'function')
    ? ok(keys)
    : missingInternal('http2Servers.keys');
}

export function http2StreamOf(call: object): Result<ServerHttp2Stream, MissingInternal> {
  const stream = internalField(call, 'stream');
  return isStream(stream) ? ok(stream as ServerHttp2Stream) : missingInternal('stream');
}

/** Returns the HTTP/2 stream of an outgoing call. The stream exists only after the first message was written. */
export function openedHttp2StreamOf(call: object): Result<ClientHttp2Stream, MissingInternal> {
  let inner: unknown = call;
  for (const name of ['child', 'underlyingCalls', '0', 'call', 'child', 'http2Stream']) {
    inner = typeof inner === 'object' && inner !== null ? internalField(inner, name) : undefined;
    if (inner === undefined) return missingInternal(name);
  }
  return isStream(inner) ? ok(inner as ClientHttp2Stream) : missingInternal('http2Stream');
}

function isStream(value: unknown): boolean {
  return typeof value === 'object' && value !== null && typeof internalField(value, 'close') === 'function';
}

/**
 * Enlarges the receive window of each stream. By default, a client can send only 64 KiB per round trip. With this
 * default, a stream reaches 0.5 GB/s on loopback, but less than 1 MB/s if a round trip takes 100 ms. The caller must
 * call this function before grpc-js creates the HTTP/2 server.
 */
export function widenStreamWindows(server: Server, windowBytes: number): Result<void, MissingInternal> {
  const options = internalField(server, 'commonServerOptions');
  if (typeof options !== 'object' || options === null) return missingInternal('commonServerOptions');
  const settings = internalField(options, 'settings');
  if (typeof settings !== 'object' || settings === null) return missingInternal('commonServerOptions.settings');
  Object.assign(options, { settings: { ...settings, initialWindowSize: windowBytes } });
  return ok(undefined);
}

export function widenConnectionWindow(session: ServerHttp2Session, windowBytes: number): void {
  session.setLocalWindowSize(windowBytes);
}

const encodingHeader = 'grpc-encoding';

/**
 * Rejects compressed gRPC messages before grpc-js decompresses them. A few kilobytes of gzip can expand to the maximum
 * message size, and the window does not limit the expanded size. In a test, 20 calls with compressed messages used 160
 * MB. Clients do not need gRPC compression, because they can compress the records in each batch.
 *
 * The function replaces the name of the encoding by an unknown name, so grpc-js answers with `unimplemented`.
 */
export function refuseCompression(http2Server: Http2Server): void {
  // This event handler runs before the handler of grpc-js, so grpc-js gets the changed headers.
  http2Server.prependListener('stream', (_stream: unknown, headers: IncomingHttpHeaders) => {
    const encoding = headers[encodingHeader];
    if (encoding !== undefined && encoding !== 'identity') headers[encodingHeader] = 'not supported by this node';
  });
}

/**
 * Longest supported timeout (about 24 days). grpc-js keeps only the lowest 32 bits of a longer timeout, and may
 * interpret these bits as a negative number. A call with a timeout of 30 days would therefore fail immediately. To
 * prevent this, the client and the server ignore timeouts above this limit.
 */
export const deadlineMsMax = 2 ** 31 - 1;

const timeoutHeader = 'grpc-timeout';
const unitsMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000 };

export function ignoreFarDeadlines(http2Server: Http2Server): void {
  // This event handler runs before the handler of grpc-js, so grpc-js gets the changed headers.
  http2Server.prependListener('stream', (_stream: unknown, headers: IncomingHttpHeaders) => {
    const [, digits = '', unit = ''] = /^(\d{1,8})([HMS])$/.exec(String(headers[timeoutHeader])) ?? [];
    if (Number(digits) * (unitsMs[unit] ?? 0) > deadlineMsMax) delete headers[timeoutHeader];
  });
}
