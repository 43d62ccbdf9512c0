/**
 * Forwards client requests to other nodes. With TLS, these requests go to the port for nodes, because the client port
 * rejects node certificates. There is one connection per target node.
 */
import { errorCodes, type ErrorName } from '../../base/errors.ts';
import { refused, type Result } from '../../base/result.ts';
import { statusOf, type Status } from '../../base/status.ts';
import type { Codec } from '../../ports/codec.ts';
import type { Channel, Network } from '../../ports/stream.ts';
import { callUnary } from '../../ports/unary.ts';
import { decodeErrorDetails } from '../../wire/error-details.ts';
import { reasonOf, type ApiProblem } from './problems.ts';
import { forwardedHeaders, type RequestContext } from './request-context.ts';

export interface NodeMethod<Request, Reply> {
  /** Name of the method, in the form `package.Service/Method`. */
  readonly name: string;
  /** True if the method changes data. If the called node does not respond, the outcome of such a call is unknown. */
  readonly isWrite: boolean;
  readonly request: Pick<Codec<Request>, 'encode'>;
  readonly reply: Pick<Codec<Reply>, 'decode'>;
}

interface NodeRequest<Request> {
  readonly context: RequestContext;
  readonly request: Request;
  readonly waitMs: number;
}

export interface NodeEndpoints {
  /** Endpoint for clients. */
  readonly api: string;
  /** Endpoint for other nodes. */
  readonly peer: string;
}

export class NodeClient {
  readonly #network: Pick<Network, 'channel'>;
  readonly #port: keyof NodeEndpoints;
  readonly #channels = new Map<string, Channel>();
  #isClosed = false;

  constructor(network: Pick<Network, 'channel'>, port: keyof NodeEndpoints) {
    this.#network = network;
    this.#port = port;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  async call<Request, Reply>(
    endpoints: NodeEndpoints,
    method: NodeMethod<Request, Reply>,
    { context, request, waitMs }: NodeRequest<Request>,
  ): Promise<Result<Reply, ApiProblem>> {
    const channel = this.channelTo(endpoints);
    const { endpoint } = channel;
    if (this.#isClosed) return refused(problemOfStatus(stopping, endpoint, method.isWrite));
    const response = await callUnary(channel, {
      method: method.name,
      request: [method.request.encode(request)],
      options: { deadlineMs: waitMs, headers: forwardedHeaders(context) },
    });
    if (!response.ok) return refused(problemOfStatus(response.problem, endpoint, method.isWrite));
    const reply = method.reply.decode(response.value);
    if (reply.ok) return reply;
    const message = `the response of ${endpoint} to ${method.name} cannot be decoded: ${reply.problem.why}; upgrade the older node`;
    return refused({ error: 'internal', message });
  }

  channelTo(endpoints: NodeEndpoints): Channel {
    const endpoint = endpoints[this.#port];
    const channel = this.#channels.get(endpoint) ?? this.#network.channel(endpoint);
    this.#channels.set(endpoint, channel);
    return channel;
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#channels.values()) channel.close();
  }
}

const stopping = statusOf('unavailable', 'this node is stopping; call another node');

const errorsByReason = new Map(Object.keys(errorCodes).map((name) => [reasonOf(name as ErrorName), name as ErrorName]));

/**
 * Converts a gRPC status to an API error. If the status has no Odradek error code, the called node may have processed
 * the request.
 */
function problemOfStatus({ message, details }: Status, endpoint: string, isWrite: boolean): ApiProblem {
  const decoded = details === undefined ? undefined : decodeErrorDetails(details);
  const error = decoded?.ok === true ? errorsByReason.get(decoded.value.reason) : undefined;
  if (error !== undefined) return { error, message };
  return {
    error: isWrite ? 'outcome-unknown' : 'leader-not-available',
    message: `the node at ${endpoint} did not respond: ${message}`,
  };
}
