/**
 * Calls of odradek.internal.v1.TransactionService between brokers. If a call gets no valid response, its outcome is
 * unknown, and the caller retries.
 */
import type { BrokerId } from '../../base/ids.ts';
import { ok, refused } from '../../base/result.ts';
import { statusOf } from '../../base/status.ts';
import type { Codec } from '../../ports/codec.ts';
import type { Channel, Network, StreamAcceptor } from '../../ports/stream.ts';
import { acceptUnary, callUnary } from '../../ports/unary.ts';
import type { CheckedTransaction } from '../../transaction/commands.ts';
import type { CheckTransactionRequest, ApplyOutcomeRequest, ApplyOutcomeResponse } from '../../transaction/messages.ts';

export const checkTransactionMethod = 'odradek.internal.v1.TransactionService/CheckTransaction';
export const applyOutcomeMethod = 'odradek.internal.v1.TransactionService/EndTransaction';

/**
 * Maximum duration of a call. The limit is high, because the partition leader may first have to remove an unreachable
 * follower from the in-sync replicas.
 */
export const transactionCallMsMax = 10_000;

export interface TransactionCodecs {
  readonly checkRequest: Codec<CheckTransactionRequest>;
  readonly checkResponse: Codec<CheckedTransaction>;
  readonly applyRequest: Codec<ApplyOutcomeRequest>;
  readonly applyResponse: Codec<ApplyOutcomeResponse>;
}

export interface TransactionPeersOptions {
  readonly network: Pick<Network, 'channel'>;
  readonly codecs: TransactionCodecs;
  readonly findEndpoint: (broker: BrokerId) => string | undefined;
  /** `onCheck` and `onOutcome` return undefined if another broker is responsible for the request. */
  readonly onCheck: (request: CheckTransactionRequest) => Promise<CheckedTransaction | undefined>;
  readonly onOutcome: (request: ApplyOutcomeRequest) => Promise<ApplyOutcomeResponse | undefined>;
  readonly onFatal: (fault: unknown) => void;
}

const notResponsible = statusOf('unavailable', 'this broker cannot handle the request at the moment; retry');

export class TransactionPeers {
  readonly methods: ReadonlyMap<string, StreamAcceptor>;
  readonly #options: TransactionPeersOptions;
  readonly #channels = new Map<string, Channel>();
  #isClosed = false;

  constructor(options: TransactionPeersOptions) {
    const { codecs, onCheck, onOutcome } = options;
    this.#options = options;
    this.methods = new Map([
      [checkTransactionMethod, this.#serve(codecs.checkRequest, codecs.checkResponse, onCheck)],
      [applyOutcomeMethod, this.#serve(codecs.applyRequest, codecs.applyResponse, onOutcome)],
    ]);
  }

  check(broker: BrokerId, request: CheckTransactionRequest): Promise<CheckedTransaction | undefined> {
    const { checkRequest, checkResponse } = this.#options.codecs;
    return this.#call(broker, checkTransactionMethod, checkRequest.encode(request), checkResponse);
  }

  applyOutcome(broker: BrokerId, request: ApplyOutcomeRequest): Promise<ApplyOutcomeResponse | undefined> {
    const { applyRequest, applyResponse } = this.#options.codecs;
    return this.#call(broker, applyOutcomeMethod, applyRequest.encode(request), applyResponse);
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  async #call<Reply>(
    broker: BrokerId,
    method: string,
    ownedRequest: Uint8Array,
    codec: Codec<Reply>,
  ): Promise<Reply | undefined> {
    const endpoint = this.#options.findEndpoint(broker);
    if (this.#isClosed || endpoint === undefined) return undefined;
    const channel = this.#channels.get(endpoint) ?? this.#options.network.channel(endpoint);
    this.#channels.set(endpoint, channel);
    const options = { deadlineMs: transactionCallMsMax, headers: {} };
    const response = await callUnary(channel, { method, request: [ownedRequest], options });
    const reply = response.ok ? codec.decode(response.value) : response;
    return reply.ok ? reply.value : undefined;
  }

  #serve<Request, Reply>(
    requestCodec: Codec<Request>,
    replyCodec: Codec<Reply>,
    handle: (request: Request) => Promise<Reply | undefined>,
  ): StreamAcceptor {
    return acceptUnary(async (_call, ownedRequest) => {
      const request = requestCodec.decode(ownedRequest);
      if (!request.ok) return refused(statusOf('invalid-argument', request.problem.why));
      const reply = this.#isClosed ? undefined : await handle(request.value);
      return reply === undefined ? refused(notResponsible) : ok([replyCodec.encode(reply)]);
    }, this.#options.onFatal);
  }
}
