/**
 * The connections of a client to the nodes of its cluster, and the choice of the node that receives the next call.
 */
import { assert } from '../base/assert.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Status } from '../base/status.ts';
import type { Codec } from '../ports/codec.ts';
import type { Channel, Network, OpenedStream } from '../ports/stream.ts';
import { callUnary } from '../ports/unary.ts';
import { errorOfStatus, unreadableReply, type FailedCall, type OdradekError } from './errors.ts';

/**
 * The client opens a separate connection to a node for each of these purposes, so that large batches do not delay small
 * calls.
 */
type ChannelPurpose = 'calls' | 'produce' | 'fetch';

export type MethodCodecs<Request, Reply> = readonly [Pick<Codec<Request>, 'encode'>, Pick<Codec<Reply>, 'decode'>];

export interface NodeRequest<Request, Reply> extends FailedCall {
  readonly request: Request;
  readonly codecs: MethodCodecs<Request, Reply>;
  readonly timeoutMs: number;
}

export interface NodeStreamOptions {
  readonly endpoint: string;
  readonly purpose: ChannelPurpose;
  /** Full name of the gRPC method, in the form package.Service/Method. */
  readonly method: string;
  /** Returns false if another stream has replaced `stream`. The client then ignores the events of `stream`. */
  readonly isCurrent: (stream: OpenedStream) => boolean;
  /** Time after which the stream ends. Default: no limit. */
  readonly timeoutMs?: number;
  readonly onMessage: (ownedMessage: Uint8Array) => void;
  readonly onCredit?: () => void;
  readonly onLost: (status: Status) => void;
}

export class NodeChannels {
  readonly #network: Pick<Network, 'channel'>;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #channels = new Map<string, Channel>();
  #isClosed = false;

  /** The client sends `headers` with every call. */
  constructor(network: Pick<Network, 'channel'>, headers: Readonly<Record<string, string>>) {
    this.#network = network;
    this.#headers = headers;
  }

  async call<Request, Reply>(call: NodeRequest<Request, Reply>): Promise<Result<Reply, OdradekError>> {
    const { method, endpoint, request, codecs, timeoutMs } = call;
    const [requestCodec, replyCodec] = codecs;
    const channel = this.#channelTo(endpoint, 'calls');
    const options = { deadlineMs: Math.max(1, timeoutMs), headers: this.#headers };
    const result = await callUnary(channel, { method, request: [requestCodec.encode(request)], options });
    if (!result.ok) {
      this.#onFailed(channel, result.problem);
      return refused(errorOfStatus(result.problem, call));
    }
    const reply = replyCodec.decode(result.value);
    return reply.ok ? ok(reply.value) : refused(unreadableReply(reply.problem.why, call));
  }

  /** Calls a method that sends several replies. The promise resolves after the last reply. */
  receive<Request, Reply>(
    call: NodeRequest<Request, Reply>,
    onReply: (reply: Reply) => void,
  ): Promise<Result<undefined, OdradekError>> {
    const [requestCodec, replyCodec] = call.codecs;
    return new Promise((resolve) => {
      const stream = this.openStream({
        ...call,
        purpose: 'calls',
        isCurrent: () => true,
        onMessage: (ownedMessage) => {
          const reply = replyCodec.decode(ownedMessage);
          if (reply.ok) {
            onReply(reply.value);
            return;
          }
          resolve(refused(unreadableReply(reply.problem.why, call)));
          stream.reset();
        },
        onLost: (status) => resolve(status.name === 'ok' ? ok(undefined) : refused(errorOfStatus(status, call))),
      });
      stream.send([requestCodec.encode(call.request)]);
      stream.end();
    });
  }

  /**
   * Opens a stream to a node. The stream releases the flow-control credit of a message as soon as the message arrives.
   */
  openStream({ endpoint, purpose, method, isCurrent, timeoutMs, ...on }: NodeStreamOptions): OpenedStream {
    const channel = this.#channelTo(endpoint, purpose);
    const options = { deadlineMs: timeoutMs, headers: this.#headers };
    const stream = channel.open(method, options, {
      onMessage: (ownedMessage) => {
        stream.release(ownedMessage.length);
        if (isCurrent(stream)) on.onMessage(ownedMessage);
      },
      onCredit: () => {
        if (isCurrent(stream)) on.onCredit?.();
      },
      onEnd() {},
      onClose: (status) => {
        this.#onFailed(channel, status);
        if (isCurrent(stream)) on.onLost(status);
      },
    });
    return stream;
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  #channelTo(endpoint: string, purpose: ChannelPurpose): Channel {
    const name = `${purpose} ${endpoint}`;
    const known = this.#channels.get(name);
    if (known !== undefined) return known;
    const channel = this.#network.channel(endpoint);
    // Calls after `close` get a closed channel, so that they fail at once.
    if (this.#isClosed) channel.close();
    else this.#channels.set(name, channel);
    return channel;
  }

  /**
   * Closes the failed channel, so that the next call opens a new channel. The failed channel would wait longer and
   * longer between its attempts to reconnect, even if the node is already running again.
   */
  #onFailed(channel: Channel, status: Status): void {
    // A status with details comes from an Odradek node, so the connection works.
    if (status.name !== 'unavailable' || status.details !== undefined) return;
    for (const [name, current] of this.#channels) {
      if (current !== channel) continue;
      this.#channels.delete(name);
      // All other calls on this channel fail with the same status, and their callers can retry them.
      channel.close(status);
    }
  }
}

export class NodeSelector {
  readonly #configured: readonly string[];
  readonly #discovered: () => readonly string[];
  #at: number;

  /** `first` is the index of the configured address that receives the first call. */
  constructor(configured: readonly string[], discovered: () => readonly string[], first: number) {
    assert(configured.length > 0, 'a client must have at least one configured address');
    this.#configured = configured;
    this.#discovered = discovered;
    this.#at = first;
  }

  get endpoints(): readonly string[] {
    return [...new Set([...this.#configured, ...this.#discovered()])];
  }

  get current(): string {
    const { endpoints } = this;
    const endpoint = endpoints[this.#at % endpoints.length];
    assert(endpoint !== undefined, 'a node selector must have at least one node');
    return endpoint;
  }

  /**
   * Selects the next node because the node at the address `failed` did not answer. Changes nothing if another caller
   * has already selected another node.
   */
  switchFrom(failed: string): void {
    if (this.current === failed) this.#at = (this.#at + 1) % this.endpoints.length;
  }
}
