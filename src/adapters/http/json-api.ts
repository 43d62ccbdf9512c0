/**
 * Serves the public API as JSON, by the conventions of the Connect protocol: a unary call is a POST request with the
 * content type `application/json`. A call with a stream of responses has the content type `application/connect+json`.
 * Each of its messages begins with one byte of flags and a 4-byte length. For binary messages, the content type has
 * `proto` instead of `json`.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { isIP } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { JsonValue } from '@bufbuild/protobuf';
import { assert } from '../../base/assert.ts';
import type { Identity } from '../../base/identity.ts';
import { suggestion } from '../../base/nearest-name.ts';
import { PeerMemoryBudget } from '../../base/peer-budget.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { ComputationLimiter } from '../../base/semaphore.ts';
import { quoted, shortened, statusOf, type Status, type StatusName } from '../../base/status.ts';
import type { Codec } from '../../ports/codec.ts';
import type { EventLog } from '../../ports/event-log.ts';
import {
  messageTooLarge,
  type AcceptedStream,
  type OwnedParts,
  type StreamAcceptor,
  type StreamHandlers,
  type StreamLimits,
} from '../../ports/stream.ts';
import { statusOfError } from '../../wire/error-details.ts';
import { NodeClock } from '../clock.ts';
import {
  chunkOverheadBytes,
  clientTooSlow,
  firstCreditBytes,
  ReceiveWindow,
  SendWindow,
  UnreadBudget,
  type Closable,
} from '../grpc/flow-control.ts';
import { HandlerFaults } from '../grpc/handler-faults.ts';
import type { ApiDescriptors } from './json-methods.ts';

export interface HttpApi {
  readonly descriptorSet: () => Uint8Array;
  /** Returns the API methods by name (`package.Service/Method`), or undefined while the node starts. */
  readonly findMethods: () => ReadonlyMap<string, StreamAcceptor> | undefined;
  /** Names of this node that clients can use instead of an IP address. */
  readonly hostNames: readonly string[];
  /** The reason why the API is read-only, or undefined if clients can call all methods. */
  readonly readOnlyReason: string | undefined;
  readonly limits: StreamLimits;
  readonly eventLog: EventLog;
  readonly onFatal: (fault: unknown) => void;
}

export interface HttpCall {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** Name of the called method, in the form `package.Service/Method`. */
  readonly method: string;
  /** Address of the client, in the form `address:port`. */
  readonly peer: string;
  readonly identity: Identity | undefined;
}

interface JsonMethod {
  readonly request: Codec<JsonValue>;
  readonly reply: Codec<JsonValue>;
  readonly isUnary: boolean;
  readonly isReadOnly: boolean;
}

/**
 * HTTP status of a call that failed. A streaming call usually has the HTTP status 200 and reports its error in its last
 * message.
 */
const httpStatuses: Readonly<Record<Exclude<StatusName, 'ok'>, number>> = {
  cancelled: 499,
  unknown: 500,
  'invalid-argument': 400,
  'deadline-exceeded': 504,
  'not-found': 404,
  'already-exists': 409,
  'permission-denied': 403,
  'resource-exhausted': 429,
  'failed-precondition': 400,
  aborted: 409,
  'out-of-range': 400,
  unimplemented: 501,
  internal: 500,
  unavailable: 503,
  'data-loss': 500,
  unauthenticated: 401,
};

const jsonType = 'application/json';
const unaryTypes = [jsonType, 'application/proto'];
const streamTypes = ['application/connect+json', 'application/connect+proto'];
const bodyMsMax = 30_000;
const closeFlushMsMax = 30_000;
const prefixBytes = 5;
const endOfStreamFlag = 2;
const mebibyte = 1024 * 1024;
/**
 * Maximum size of a request. The node parses the JSON of a request in one step. A larger request would block the event
 * loop for too long.
 */
const bodyBytesMax = 2 * mebibyte;
/**
 * Requests above this size need much processor time. The node therefore decodes only one large request at a time. After
 * each one, it pauses to serve other clients.
 */
const smallBodyBytesMax = 16 * 1024;
/** Limits for the memory of incomplete requests. `connectionBytesMax` is the limit for each client address. */
const arrivingLimits = { connectionBytesMax: 16 * mebibyte, listenerBytesMax: 64 * mebibyte };
const unreadBytesMax = 64 * mebibyte;

export class JsonApi {
  readonly options: HttpApi;
  readonly descriptors: ApiDescriptors;
  readonly faults: HandlerFaults;
  readonly arriving = new PeerMemoryBudget(arrivingLimits);
  readonly unread = new UnreadBudget(unreadBytesMax);
  readonly decoding = new ComputationLimiter(new NodeClock({ keepsRunning: false }));
  readonly converter = new ReplyConverter();
  readonly #methods: ReadonlyMap<string, JsonMethod>;

  static async load(options: HttpApi): Promise<JsonApi> {
    defineToBase64();
    const { ApiDescriptors, isReadOnly, jsonCodec } = await import('./json-methods.ts');
    // Lets the node handle other events between two slow steps: loading the code and decoding the descriptors.
    await new Promise((resolve) => setImmediate(resolve));
    const descriptors = new ApiDescriptors(options.descriptorSet());
    const methods = descriptors.ownMethods().map(({ name, descriptor }) => {
      const { input, output, methodKind } = descriptor;
      const codecs = { request: jsonCodec(input), reply: jsonCodec(output) };
      return [name, { ...codecs, isUnary: methodKind === 'unary', isReadOnly: isReadOnly(descriptor) }] as const;
    });
    return new JsonApi(options, descriptors, new Map(methods));
  }

  private constructor(options: HttpApi, descriptors: ApiDescriptors, methods: ReadonlyMap<string, JsonMethod>) {
    this.options = options;
    this.descriptors = descriptors;
    this.faults = new HandlerFaults(options);
    this.#methods = methods;
  }

  serve(call: HttpCall): void {
    // The client can disconnect while the node loads the code for JSON.
    if (call.response.destroyed) return undefined;
    const method = this.#findMethod(call);
    if (!method.ok) {
      const { httpStatus, headers = {}, status } = method.problem;
      return sendBody(call.response, { httpStatus, headers, type: jsonType, body: this.errorOf(status) });
    }
    const stream = new JsonStream(this, method.value, call);
    const accept = this.options.findMethods()?.get(call.method);
    if (accept === undefined) return stream.close(nodeStarting);
    return stream.start(accept);
  }

  #findMethod({ request, method: name, identity }: HttpCall): Result<JsonMethod, HttpProblem> {
    const { headers } = request;
    const originProblem = this.#findOriginProblem(request);
    if (originProblem !== undefined)
      return refused({ httpStatus: 403, status: statusOf('permission-denied', originProblem) });
    const method = this.#methods.get(name);
    if (method === undefined) {
      // Anonymous clients get no suggestion of a similar method name. The search takes milliseconds, so many such
      // requests could block the node.
      const nearest = identity?.type === 'anonymous' ? '' : suggestion(shortened(name), this.#methods.keys());
      const message = `the API has no method ${quoted(name)}${nearest}`;
      return refused({ httpStatus: 404, status: statusOf('unimplemented', message) });
    }
    if (request.method !== 'POST') {
      const message = `${name} requires the HTTP method POST, but the request has ${request.method}`;
      return refused({ httpStatus: 405, status: statusOf('unimplemented', message), headers: { allow: 'POST' } });
    }
    const types = method.isUnary ? unaryTypes : streamTypes;
    const type = contentTypeOf(request);
    const encoding = headers[method.isUnary ? 'content-encoding' : 'connect-content-encoding'] ?? 'identity';
    if (!types.includes(type) || encoding !== 'identity') {
      const why = types.includes(type)
        ? `a request without compression, but the request is compressed with ${quoted(String(encoding))}`
        : `the content type ${types.join(' or ')}, but the request has ${quoted(type)}`;
      const status = statusOf('invalid-argument', `${name} requires ${why}`);
      return refused({ httpStatus: 415, status, headers: { 'accept-post': types.join(', ') } });
    }
    const { readOnlyReason } = this.options;
    if (method.isReadOnly || readOnlyReason === undefined) return ok(method);
    return refused({
      httpStatus: 403,
      status: statusOf('permission-denied', `${name} is disabled: ${readOnlyReason}`),
    });
  }

  /**
   * Returns an error message if the request may come from a page of another web site. An attacker can point the DNS
   * name of that site at this node (DNS rebinding). Without TLS, the header `host` must therefore contain an IP address
   * or a name of this node. With TLS, this check is not needed, because the browser compares the name with the
   * certificate of the node.
   */
  #findOriginProblem({ socket, headers: { host = '', origin } }: IncomingMessage): string | undefined {
    const isSecure = socket instanceof TLSSocket;
    const name = host.replace(/:\d+$/, '').replaceAll(/[[\]]/g, '').toLowerCase();
    const isAddress = isIP(name) !== 0 || name === 'localhost';
    if (!isSecure && !isAddress && !this.options.hostNames.includes(name))
      return `this node does not have the host name ${quoted(name)}; use the IP address of the node, or set api.advertise to this name`;
    if (origin === undefined || origin.replace(/^https?:\/\//, '') === host) return undefined;
    return `the request comes from a web page at ${quoted(origin)}, but only pages served by this node can call the API`;
  }

  /** Encodes an error as JSON, even if the client uses binary messages. */
  errorOf(status: Status): Buffer {
    return jsonBytes(this.#describe(status));
  }

  /** Encodes the last message of a stream as JSON, even if the client uses binary messages. */
  endOf(status: Status): Buffer {
    return jsonBytes(status.name === 'ok' ? {} : { error: this.#describe(status) });
  }

  #describe({ name, message, details }: Status): JsonError {
    const code = name === 'cancelled' ? 'canceled' : name.replaceAll('-', '_');
    return { code, message, ...(details && { details: this.descriptors.errorDetails(details) }) };
  }
}

/**
 * Only responses in this size range are cached. Smaller ones are cheap to convert, and larger ones would need too much
 * memory.
 */
const keptReplyBytes = { min: 8 * 1024, max: 256 * 1024 };
const keptRepliesMax = 16;

/**
 * Converts responses to JSON, and caches the latest large results. Several open pages of the web console often request
 * the same long list. The conversion is the most expensive part of such a request.
 */
export class ReplyConverter {
  readonly #kept: { readonly codec: object; readonly message: Buffer; readonly json: Buffer }[] = [];

  toJson({ reply: codec, isUnary }: Pick<JsonMethod, 'reply' | 'isUnary'>, message: Buffer): Result<Buffer, Status> {
    const isKept = isUnary && message.length >= keptReplyBytes.min && message.length <= keptReplyBytes.max;
    const known = isKept ? this.#kept.find((each) => each.codec === codec && each.message.equals(message)) : undefined;
    if (known !== undefined) return ok(known.json);
    const value = codec.decode(message);
    if (!value.ok)
      return refused(statusOf('internal', `the response cannot be converted to JSON: ${value.problem.why}`));
    const json = jsonBytes(value.value);
    if (isKept) this.#kept.push({ codec, message, json });
    if (this.#kept.length > keptRepliesMax) this.#kept.shift();
    return ok(json);
  }
}

interface HttpProblem {
  readonly httpStatus: number;
  readonly status: Status;
  readonly headers?: Readonly<Record<string, string>>;
}

interface JsonError {
  readonly code: string;
  readonly message: string;
  readonly details?: unknown;
}

const nodeStarting = statusOfError('node-starting', 'this node is starting; retry', {});

function jsonBytes(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

function contentTypeOf({ headers }: IncomingMessage): string {
  return (headers['content-type'] ?? '').toLowerCase().replace(/;.*/s, '').trim();
}

interface UnaryResponse {
  readonly httpStatus: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly type: string;
  readonly body: Buffer;
}

function sendBody(response: ServerResponse, { httpStatus, headers, type, body }: UnaryResponse): void {
  response.writeHead(httpStatus, {
    ...headers,
    'content-type': type,
    'content-length': body.length,
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  response.end(body);
}

/** One call. The node reads the complete request before it passes the messages to the handler. */
class JsonStream implements AcceptedStream, Closable {
  readonly #api: JsonApi;
  readonly #method: JsonMethod;
  readonly #call: HttpCall;
  readonly #contentType: string;
  readonly #isBinary: boolean;
  readonly #address: string;
  readonly #outflow: SendWindow;
  readonly #inflow: ReceiveWindow;
  readonly #body: Buffer[] = [];
  #bodyBytes = 0;
  #reservedBytes = 0;
  /** Messages that the handler has not received yet. */
  #messages: Uint8Array[] = [];
  #handlers: StreamHandlers | undefined;
  /** The response of a unary call. */
  #reply: Buffer = Buffer.alloc(0);
  #ownEnd: Status | undefined;
  #isNotified = false;
  #timer: NodeJS.Timeout | undefined;
  #deadlineTimer: NodeJS.Timeout | undefined;

  constructor(api: JsonApi, method: JsonMethod, call: HttpCall) {
    const { windowBytes } = api.options.limits;
    this.#api = api;
    this.#method = method;
    this.#call = call;
    this.#contentType = contentTypeOf(call.request);
    this.#isBinary = this.#contentType.endsWith('proto');
    this.#address = call.request.socket.remoteAddress ?? '';
    this.#outflow = new SendWindow(windowBytes, firstCreditBytes);
    this.#inflow = new ReceiveWindow(windowBytes, () => this.#deliverNext());
    call.response.on('error', () => {});
    call.response.once('close', () => this.#onClosed());
  }

  get creditBytes(): number {
    return this.#isOver ? 0 : this.#outflow.creditBytes;
  }

  start(accept: StreamAcceptor): void {
    const { request, method, peer, identity } = this.#call;
    const deadline = deadlineOf(request);
    if (!deadline.ok) return this.close(deadline.problem);
    const headers: Record<string, string> = {};
    for (const [name, value] of Object.entries(request.headers)) if (typeof value === 'string') headers[name] = value;
    const authority = request.headers.host ?? '';
    // Checks the client's permission before reading the request, so that an unknown client cannot fill the node's
    // memory.
    this.#guard(() => {
      this.#handlers = accept({ method, headers, peer, identity, authority, deadlineMs: deadline.value }, this);
    });
    if (deadline.value !== undefined)
      this.#deadlineTimer = setTimeout(() => this.#onDeadline(), deadline.value).unref();
    if (this.#isOver) return undefined;
    this.#timer = setTimeout(() => this.close(incomplete(method)), bodyMsMax).unref();
    request.on('data', (chunk: Buffer) => this.#onData(chunk));
    request.on('end', () => this.#onBody());
    return undefined;
  }

  send(borrowedParts: OwnedParts): void {
    if (this.#isOver) return;
    assert(this.#outflow.creditBytes > 0, 'a message must not be sent without flow-control credit', {
      method: this.#call.method,
    });
    const { messageBytesMax } = this.#api.options.limits;
    const message = Buffer.concat(borrowedParts);
    if (message.length > messageBytesMax) return this.close(messageTooLarge(message.length, messageBytesMax));
    const reply = this.#isBinary ? ok(message) : this.#api.converter.toJson(this.#method, message);
    if (!reply.ok) return this.close(reply.problem);
    if (this.#method.isUnary) this.#reply = reply.value;
    else this.#write(reply.value);
  }

  release(receivedBytes: number): void {
    this.#inflow.released(receivedBytes);
  }

  close(status: Status): void {
    if (this.#isOver) return;
    this.#ownEnd = status;
    this.#inflow.stop();
    clearTimeout(this.#timer);
    const { response } = this.#call;
    this.#timer = setTimeout(() => response.destroy(), closeFlushMsMax).unref();
    // A browser sends its credentials to a new path only after a response with the status 401. The node therefore uses
    // 401 for streaming calls too, although the Connect protocol specifies 200. Connect clients convert 401 to the code
    // `unauthenticated`.
    const asksForCredentials = status.name === 'unauthenticated' && !response.headersSent;
    if (!this.#method.isUnary && !asksForCredentials) {
      this.#writeHead();
      response.end(enveloped(endOfStreamFlag, this.#api.endOf(status)));
      return;
    }
    const isOk = status.name === 'ok';
    const body = isOk ? this.#reply : this.#api.errorOf(status);
    this.#api.unread.onSent(this, body.length, performance.now());
    sendBody(response, {
      httpStatus: isOk ? 200 : httpStatuses[status.name],
      // With this header, a browser asks its user for a name and a password.
      headers: asksForCredentials ? { 'www-authenticate': 'Basic realm="Odradek"' } : {},
      type: isOk ? this.#contentType : jsonType,
      body,
    });
  }

  cutOff(): void {
    this.#ownEnd ??= clientTooSlow;
    this.#call.response.destroy();
  }

  get #isOver(): boolean {
    return this.#isNotified || this.#ownEnd !== undefined;
  }

  #onData(chunk: Buffer): void {
    if (this.#isOver) return;
    this.#bodyBytes += chunk.length;
    const bytes = chunk.length + chunkOverheadBytes;
    this.#reservedBytes += bytes;
    if (!this.#api.arriving.reserve(this.#address, bytes)) return this.close(tooManyBytes);
    if (this.#bodyBytes > bodyBytesMax) return this.close(tooLarge(this.#call.method));
    this.#body.push(chunk);
  }

  #onBody(): void {
    clearTimeout(this.#timer);
    if (this.#bodyBytes <= smallBodyBytesMax) return this.#receiveBody();
    void this.#api.decoding.run(this.#call.peer, () => this.#guard(() => this.#receiveBody()));
  }

  #receiveBody(): void {
    if (this.#isOver) return;
    const body = Buffer.concat(this.#body.splice(0));
    const messages = this.#method.isUnary ? ok([body]) : splitEnvelopes(body);
    if (!messages.ok) return this.close(invalid(this.#call.method, messages.problem));
    for (const text of messages.value) {
      const message = this.#encode(text);
      if (!message.ok) return this.close(invalid(this.#call.method, message.problem));
      this.#messages.push(message.value);
    }
    this.#inflow.pull();
  }

  #encode(text: Buffer): Result<Uint8Array, string> {
    if (this.#isBinary) return ok(text);
    const excess = findExcess(text);
    if (excess !== undefined) return refused(excess);
    try {
      return ok(this.#method.request.encode(JSON.parse(utf8.decode(text)) as JsonValue));
    } catch (error) {
      return refused(error instanceof Error ? error.message : String(error));
    }
  }

  #deliverNext(): void {
    const message = this.#messages.shift();
    if (message !== undefined)
      this.#inflow.received(message.length, () => this.#guarded((handlers) => handlers.onMessage(message)));
    else this.#guarded((handlers) => handlers.onEnd());
  }

  #writeHead(): void {
    const { response } = this.#call;
    if (response.headersSent) return;
    response.writeHead(200, {
      'content-type': this.#contentType,
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
    });
  }

  #write(reply: Buffer): void {
    const { response } = this.#call;
    const { unread } = this.#api;
    this.#writeHead();
    const frame = enveloped(0, reply);
    this.#outflow.sent(frame.length);
    unread.onSent(this, frame.length, performance.now());
    response.write(frame, (error) => {
      // A failed write does not restore the handler's flow-control credit. Otherwise, on Node.js 26, the handler could
      // send in an endless loop, and the event `close` would never be emitted.
      if (error instanceof Error) return;
      unread.onRead(this, frame.length, performance.now());
      const creditIsBack = this.#outflow.written(frame.length);
      if (creditIsBack && !this.#isOver) this.#guarded((handlers) => handlers.onCredit());
    });
  }

  #onDeadline(): void {
    const late = statusOf('deadline-exceeded', 'the deadline of the caller has passed');
    this.close(late);
    this.#notifyClosed(late);
  }

  #onClosed(): void {
    clearTimeout(this.#timer);
    clearTimeout(this.#deadlineTimer);
    this.#inflow.stop();
    this.#api.unread.remove(this);
    this.#api.arriving.release(this.#address, this.#reservedBytes);
    this.#reservedBytes = 0;
    this.#body.length = 0;
    this.#notifyClosed(this.#ownEnd ?? statusOf('cancelled', 'the client closed the connection'));
  }

  #notifyClosed(status: Status): void {
    if (this.#isNotified) return;
    this.#isNotified = true;
    this.#guarded((handlers) => handlers.onClose(status));
  }

  #guarded(callHandler: (handlers: StreamHandlers) => void): void {
    const handlers = this.#handlers;
    if (handlers !== undefined) this.#guard(() => callHandler(handlers));
  }

  #guard(run: () => void): void {
    const { method, peer } = this.#call;
    try {
      run();
    } catch (fault) {
      this.close(this.#api.faults.handlerThrew(fault, { method, peer }));
    }
  }
}

function deadlineOf({ headers }: IncomingMessage): Result<number | undefined, Status> {
  const text = headers['connect-timeout-ms'];
  if (text === undefined) return ok(undefined);
  if (typeof text === 'string' && /^\d{1,10}$/.test(text)) return ok(Math.min(Number(text), 2 ** 31 - 1));
  const message = 'the header connect-timeout-ms must be a number of milliseconds with at most 10 digits';
  return refused(statusOfError('invalid-request', message, { header: 'connect-timeout-ms' }));
}

function enveloped(flags: number, body: Buffer): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt8(flags, 0);
  prefix.writeUInt32BE(body.length, 1);
  return Buffer.concat([prefix, body]);
}

const envelopesMax = 1000;

function splitEnvelopes(body: Buffer): Result<readonly Buffer[], string> {
  const messages: Buffer[] = [];
  for (let at = 0; at < body.length;) {
    const start = at + prefixBytes;
    const end = start <= body.length ? start + body.readUInt32BE(at + 1) : Infinity;
    if (end > body.length || body[at] !== 0)
      return refused('each message must begin with a zero byte, followed by the message length in four bytes');
    if (messages.length === envelopesMax) return refused(`it has more than ${envelopesMax} messages`);
    messages.push(body.subarray(start, end));
    at = end;
  }
  return ok(messages);
}

const jsonDepthMax = 100;
const jsonValuesMax = 50_000;
const characters = {
  quote: 0x22,
  comma: 0x2c,
  openArray: 0x5b,
  backslash: 0x5c,
  closeArray: 0x5d,
  openObject: 0x7b,
  closeObject: 0x7d,
};

/**
 * Returns an error message if the JSON text has too many values or is nested too deeply. The node must not parse such a
 * text: a few megabytes of brackets would become a gigabyte of objects.
 */
export function findExcess(text: Uint8Array): string | undefined {
  const { quote, comma, openArray, backslash, closeArray, openObject, closeObject } = characters;
  let [depth, values, isText] = [0, 0, false];
  for (let at = 0; at < text.length; at += 1) {
    const byte = text[at];
    if (isText) {
      if (byte === backslash) at += 1;
      else if (byte === quote) isText = false;
    } else if (byte === quote) isText = true;
    else if (byte === comma) values += 1;
    else if (byte === closeArray || byte === closeObject) depth -= 1;
    else if (byte === openArray || byte === openObject) {
      depth += 1;
      values += 1;
    }
    if (depth > jsonDepthMax) return `it has more than ${jsonDepthMax} nested levels`;
    if (values > jsonValuesMax) return `it has more than ${jsonValuesMax} values`;
  }
  return undefined;
}

const utf8 = new TextDecoder('utf-8', { fatal: true });

function invalid(method: string, why: string): Status {
  return statusOfError('invalid-request', `the request to ${method} is not valid: ${why}`, { method });
}

function incomplete(method: string): Status {
  const message = `the request to ${method} did not arrive completely within ${bodyMsMax} ms; send the whole request without pauses`;
  return statusOfError('request-timed-out', message, { limit: 'bodyMsMax', value: bodyMsMax });
}

function tooLarge(method: string): Status {
  const message = `the request to ${method} has more than ${bodyBytesMax} bytes; send smaller requests, or use gRPC`;
  return statusOfError('invalid-request', message, { limit: 'bodyBytesMax', value: bodyBytesMax });
}

const tooManyBytes = statusOfError('limit-reached', 'this node is receiving too many large requests; retry later', {});

/**
 * Defines `Uint8Array.prototype.toBase64`, which is built into Node.js 25 and later. Without this function,
 * @bufbuild/protobuf needs a second to write a value of 8 MiB. The function must exist before the node loads
 * @bufbuild/protobuf.
 */
function defineToBase64(): void {
  if ('toBase64' in Uint8Array.prototype) return;
  const value = function toBase64(this: Uint8Array, options?: { alphabet?: string; omitPadding?: boolean }): string {
    const bytes = Buffer.from(this.buffer, this.byteOffset, this.byteLength);
    if (options?.alphabet === 'base64url') return bytes.toString('base64url');
    const text = bytes.toString('base64');
    return options?.omitPadding === true ? text.replace(/=+$/, '') : text;
  };
  // oxlint-disable-next-line no-extend-native
  Object.defineProperty(Uint8Array.prototype, 'toBase64', { value, configurable: true, writable: true });
}
