/**
 * Implements unary and server-streaming gRPC methods as functions on decoded values.
 */
import { InvariantError } from '../../base/assert.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { statusOk } from '../../base/status.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Codec, Undecodable } from '../../ports/codec.ts';
import type { OwnedParts, StreamHandlers } from '../../ports/stream.ts';
import { acceptUnary } from '../../ports/unary.ts';
import { statusOfProblem, type ApiProblem } from './problems.ts';
import type { RequestContext } from './request-context.ts';
import type { AdmittedCall, Method, ServiceHost } from './services.ts';

/**
 * A request must arrive completely within this time. Without this limit, an incomplete request would keep its call open
 * forever.
 */
export const requestArrivalMsMax = 30_000;
/** Maximum size of a request, except for methods that receive records. */
export const requestBytesMaxDefault = 64 * 1024;
/** Maximum request size for a server-streaming method. The request can list many topics. */
const streamRequestBytesMax = 1024 * 1024;
/**
 * Maximum number of fields in a request. An empty nested message needs only two bytes. Without this limit, a large
 * request could create millions of objects and block the node for seconds.
 */
export const requestFieldsMax = 250_000;

export type UnaryOutcome<Reply> = Result<Reply, ApiProblem> | Promise<Result<Reply, ApiProblem>>;

/**
 * Implements a unary method. If the decoder or `handle` throws an error, the client gets the status INTERNAL. An
 * InvariantError ends the process.
 */
export function unaryMethod<Request, Reply>(
  request: Pick<Codec<Request>, 'decode'>,
  reply: Pick<Codec<Reply>, 'encode'>,
  handle: (context: RequestContext, request: Request) => UnaryOutcome<Reply>,
  requestBytesMax = requestBytesMaxDefault,
): Method {
  return (call, host) => {
    const { context, incoming, stream } = call;
    const respond = async (ownedRequest: Uint8Array): Promise<Result<OwnedParts, ApiProblem>> => {
      try {
        const decoded = request.decode(ownedRequest, requestFieldsMax);
        if (!decoded.ok) return refused(undecodable(context.method, decoded.problem));
        const outcome = await handle(context, decoded.value);
        return outcome.ok ? ok([reply.encode(outcome.value)]) : outcome;
      } catch (fault) {
        if (fault instanceof InvariantError) throw fault;
        return refused(reportFault(host, context, fault));
      }
    };
    const accept = acceptUnary(async (_call, ownedRequest) => {
      const outcome = await respond(ownedRequest);
      return outcome.ok ? outcome : refused(statusOfProblem(outcome.problem));
    }, host.onBug);
    return withRequestLimits(accept(incoming, stream), call, { clock: host.clock, requestBytesMax });
  };
}

export function undecodable(method: string, { field, why }: Undecodable): ApiProblem {
  if (field === undefined) return malformed(method, why);
  return {
    error: 'invalid-request',
    message: `${method} received an invalid request: ${why}; correct the field ${field}`,
    metadata: { method, field },
    violations: [{ field, description: why }],
  };
}

export function malformed(method: string, why: string): ApiProblem {
  return {
    error: 'invalid-request',
    message: `the request to ${method} cannot be decoded: ${why}; encode it with the proto files of this release`,
    metadata: { method },
    violations: [{ field: '', description: why }],
  };
}

/** Logs an unexpected error, and returns the error for the client. */
function reportFault({ eventLog }: ServiceHost, { method, clientId }: RequestContext, fault: unknown): ApiProblem {
  eventLog.emit('error', 'request failed', { method, clientId, fault });
  return {
    error: 'internal',
    message: `${method} failed because of a fault in this node; search the log of the node for "request failed"`,
    metadata: { method },
  };
}

function withRequestLimits(
  handlers: StreamHandlers,
  { context, stream }: AdmittedCall,
  { clock, requestBytesMax }: { readonly clock: Clock; readonly requestBytesMax: number },
): StreamHandlers {
  let isRefused = false;
  const refuse = (problem: ApiProblem): void => {
    isRefused = true;
    stream.close(statusOfProblem(problem));
  };
  const timer = clock.callAfterMs(requestArrivalMsMax, () => refuse(incomplete(context.method)));
  return {
    onMessage(ownedMessage) {
      if (!isRefused && ownedMessage.length <= requestBytesMax) return handlers.onMessage(ownedMessage);
      stream.release(ownedMessage.length);
      if (!isRefused)
        refuse(tooLarge({ method: context.method, bytes: ownedMessage.length, bytesMax: requestBytesMax }));
    },
    onCredit: () => handlers.onCredit(),
    onEnd() {
      timer.cancel();
      if (!isRefused) handlers.onEnd();
    },
    onClose(status) {
      timer.cancel();
      handlers.onClose(status);
    },
  };
}

function tooLarge({ method, bytes, bytesMax }: { method: string; bytes: number; bytesMax: number }): ApiProblem {
  return {
    error: 'invalid-request',
    message: `the request to ${method} has ${bytes} bytes, but only ${bytesMax} are allowed; send smaller requests`,
    metadata: { limit: 'requestBytesMax', value: String(bytesMax) },
  };
}

function incomplete(method: string): ApiProblem {
  return {
    error: 'request-timed-out',
    message: `the request to ${method} did not arrive completely within ${requestArrivalMsMax} ms; send the message, then half-close the call`,
    metadata: { limit: 'requestArrivalMsMax', value: String(requestArrivalMsMax) },
  };
}

/**
 * A call with one request and a stream of responses. After the call has ended, this class drops all further responses.
 */
export class StreamedCall<Request> {
  readonly context: RequestContext;
  readonly request: Request;
  /** Ends the call with the status INTERNAL after an unexpected error. An InvariantError ends the process. */
  readonly onFault: (fault: unknown) => void;
  readonly #stream: AdmittedCall['stream'];
  #isOpen = true;

  constructor({ context, stream }: AdmittedCall, request: Request, host: ServiceHost) {
    this.context = context;
    this.request = request;
    this.onFault = (fault) => {
      if (fault instanceof InvariantError) host.onBug(fault);
      this.refuse(reportFault(host, context, fault));
    };
    this.#stream = stream;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  get canReply(): boolean {
    return this.#isOpen && this.#stream.creditBytes > 0;
  }

  reply(ownedReply: Uint8Array): void {
    if (this.#isOpen) this.#stream.send([ownedReply]);
  }

  finish(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#stream.close(statusOk);
  }

  refuse(problem: ApiProblem): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#stream.close(statusOfProblem(problem));
  }

  /** Called when the client has cancelled the call or lost its connection. */
  onCallerGone(): void {
    this.#isOpen = false;
  }
}

export interface ResponseSender {
  /** Called when the RPC starts, and whenever the client can receive more responses. */
  onRoom(): void;
  /** Called once, when the call has ended for any reason. */
  onEnd(): void;
}

/** Implements a method with a stream of responses. `begin` returns undefined if it refuses the call. */
export function serverStreamMethod<Request>(
  codec: Pick<Codec<Request>, 'decode'>,
  begin: (call: StreamedCall<Request>) => ResponseSender | undefined,
): Method {
  return (admitted, host) => {
    const { context, stream } = admitted;
    let call: StreamedCall<Request> | undefined;
    let sender: ResponseSender | undefined;
    let isRefused = false;
    const refuse = (problem: ApiProblem): void => {
      if (!isRefused) stream.close(statusOfProblem(problem));
      isRefused = true;
    };
    const handlers: StreamHandlers = {
      onMessage(ownedMessage) {
        stream.release(ownedMessage.length);
        const request = codec.decode(ownedMessage, requestFieldsMax);
        if (!request.ok) refuse(undecodable(context.method, request.problem));
        else if (call !== undefined) refuse(malformed(context.method, 'the call contains more than one message'));
        else call = new StreamedCall(admitted, request.value, host);
      },
      onCredit: () => sender?.onRoom(),
      onEnd() {
        if (isRefused) return;
        if (call === undefined) return refuse(malformed(context.method, 'the call contains no message'));
        sender = begin(call);
        sender?.onRoom();
      },
      onClose() {
        call?.onCallerGone();
        sender?.onEnd();
      },
    };
    return withRequestLimits(handlers, admitted, { clock: host.clock, requestBytesMax: streamRequestBytesMax });
  };
}
