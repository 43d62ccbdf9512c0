/**
 * One connection of a Kafka client: the order of requests and responses, and limits.
 *
 * The connection sends responses in the order of the requests. Produce requests run at the same time, because each
 * produce request waits for disks and other brokers. A request of any other type starts only after all earlier requests
 * are answered, as in Kafka.
 */
import { RequestCredit } from '../api/log/produce-stream.ts';
import { methodAccess } from '../api/server/access.ts';
import type { OpenStream } from '../api/server/open-streams.ts';
import type { RequestContext } from '../api/server/request-context.ts';
import { Cancellation } from '../api/server/services.ts';
import { InvariantError } from '../base/assert.ts';
import { describeIdentity, type Identity } from '../base/identity.ts';
import { RingQueue } from '../base/queue.ts';
import { statusOf, statusOk, type Status } from '../base/status.ts';
import { emptyImage } from '../metadata/image.ts';
import type { Timer } from '../ports/clock.ts';
import { LimitedWarnings } from '../ports/event-log.ts';
import {
  refuseStream,
  type AcceptedStream,
  type IncomingStream,
  type StreamAcceptor,
  type StreamHandlers,
} from '../ports/stream.ts';
import { refuseVersion, servedApis } from './apis.ts';
import { readRequestStart, type RequestHeader } from './codec.ts';
import { FetchSessions } from './fetch-sessions.ts';
import {
  methodOf,
  RequestThrottle,
  type ApiReply,
  type KafkaCall,
  type KafkaContext,
  type ServedApi,
} from './handler.ts';
import { ConnectionLogin } from './login.ts';
import { produceApi } from './messages/data.ts';
import { bareTokenApi, bareTokenHeader } from './security-handlers.ts';

/**
 * Maximum number of requests without a response on one connection. Flow control also limits the total size of these
 * requests. So a client can have this many requests only if they are very small.
 */
const requestsOpenMax = 16_384;
/** A client without a certificate must log in within this time. */
const loginMsMax = 10_000;
/**
 * Clients that have not logged in can use only a quarter of the connections of the listener. Above this limit, the node
 * closes the oldest connection without a login. So an attacker without a password cannot block all other clients.
 */
const anonymousPart = 4;
/** Maximum size of a request before the login. */
const loginBytesMax = 16_384;
/** Maximum number of requests before the login. A login needs at most five requests. */
const loginRequestsMax = 16;
/** A waiting produce request checks the quota again after this time, because an administrator can raise the quota. */
const quotaCheckMsMax = 1000;

export function acceptKafka(node: KafkaContext): StreamAcceptor {
  const monotonicMs = (): number => node.clock.monotonicMs();
  const warnings = new LimitedWarnings(node.eventLog, monotonicMs);
  const fetchSessions = new FetchSessions(node.random, monotonicMs);
  const anonymous = new Set<KafkaConnection>();
  return (incoming, stream) => {
    const { identity, peer } = incoming;
    if (identity?.type === 'node' || (identity?.type === 'anonymous' && node.logins === undefined)) {
      const why = `${describeIdentity(identity)} cannot use the Kafka listener; use a certificate from \`odradek security\``;
      warnings.emit('identity', 'rejected a Kafka connection', { peer, why });
      return refuseStream(stream, statusOf('unauthenticated', why));
    }
    const connection = new KafkaConnection({ ...node, warnings, fetchSessions, anonymous }, incoming, stream);
    node.log.streams.add(connection);
    return connection;
  };
}

interface OpenRequest {
  readonly served: ServedApi;
  readonly ownedFrame: Uint8Array;
  readonly arrivedMs: number;
  readonly cancellation: Cancellation;
  reply: ApiReply | undefined;
}

interface ConnectionContext extends KafkaContext {
  readonly warnings: LimitedWarnings;
  readonly fetchSessions: FetchSessions;
  /** The connections whose clients have not logged in, in the order of their arrival. */
  readonly anonymous: Set<KafkaConnection>;
}

class KafkaConnection implements StreamHandlers, OpenStream {
  readonly #node: ConnectionContext;
  readonly #incoming: IncomingStream;
  readonly #stream: AcceptedStream;
  readonly #credit: RequestCredit;
  readonly #login: ConnectionLogin;
  /**
   * Closes the connection if the client does not log in within `loginMsMax`. The timer is undefined if the client has a
   * certificate, or if the listener has no TLS.
   */
  readonly #loginTimer: Timer | undefined;
  #requestsBeforeLogin = 0;
  /** Requests that are not started yet. */
  readonly #waiting = new RingQueue<OpenRequest>(requestsOpenMax);
  /** Requests that have started but are not answered yet, in the order of their arrival. */
  readonly #started = new Set<OpenRequest>();
  /** The user whose connection quota includes this connection. */
  #connectedAs: Identity | undefined;
  /**
   * This error message is set only if the client has a certificate, but its user has too many connections. In that
   * case, the connection ends when the client sends its first request.
   */
  readonly #refusal: string | undefined;
  /** True if the login has failed, the password of the user has changed, or the token of the user has expired. */
  #isLoggedOut = false;
  /**
   * This timer starts when the user of the connection exceeds a quota. The connection starts no requests until this
   * timer ends.
   */
  #throttleTimer: Timer | undefined;
  /** True if the connection will end after it has answered all received requests. */
  #isEnding = false;
  #isNodeStopping = false;
  #isClosed = false;
  /** True if a non-concurrent request has started in this turn of the event loop. */
  #isTurnUsed = false;

  constructor(node: ConnectionContext, incoming: IncomingStream, stream: AcceptedStream) {
    this.#node = node;
    this.#incoming = incoming;
    this.#stream = stream;
    this.#credit = new RequestCredit(stream);
    const connectAs = (identity: Identity): string | undefined => this.#connectAs(identity);
    const onInvalid = (): void => this.#logOut();
    this.#login = new ConnectionLogin({ incoming, logins: node.logins, connectAs, onInvalid });
    this.#refusal = incoming.identity && this.#connectAs(incoming.identity);
    if (!this.#isAnonymous) return;
    stream.setLoginBytesMax?.(loginBytesMax);
    this.#loginTimer = node.clock.callAfterMs(loginMsMax, () => this.#closeIfAnonymous());
    const [oldest] = node.anonymous.add(this);
    const isFull = node.anonymous.size > node.connectionsMax / anonymousPart;
    if (isFull && oldest !== undefined) oldest.#closeIfAnonymous();
  }

  #closeIfAnonymous(): void {
    this.#node.anonymous.delete(this);
    if (this.#isAnonymous) this.#close(statusOf('unauthenticated', 'the client did not log in before the timeout'));
  }

  #connectAs(identity: Identity): string | undefined {
    const { quotas, metadata } = this.#node;
    const { peer } = this.#incoming;
    const found = metadata.find();
    const connected = quotas.connect({ identity, peer }, found.ok ? found.value.image : emptyImage);
    if (!connected.ok) return connected.problem.message;
    quotas.disconnect({ identity: this.#connectedAs, peer });
    if (identity.type !== 'anonymous') this.#node.anonymous.delete(this);
    if (identity.type !== 'anonymous') this.#stream.setLoginBytesMax?.(Infinity);
    this.#connectedAs = identity;
    return undefined;
  }

  get #isAnonymous(): boolean {
    return this.#login.identity?.type === 'anonymous';
  }

  onMessage(ownedMessage: Uint8Array): void {
    if (this.#isClosed) return;
    if (this.#isLoggedOut) return this.#stream.release(ownedMessage.length);
    if (this.#refusal !== undefined) return this.#failRequest('connections', this.#refusal);
    if (this.#isAnonymous && ownedMessage.length > loginBytesMax)
      return this.#failRequest(
        'login',
        `the request has ${ownedMessage.length} bytes; before login, the maximum is ${loginBytesMax}`,
      );
    if (this.#isAnonymous) this.#requestsBeforeLogin += 1;
    if (this.#requestsBeforeLogin > loginRequestsMax)
      return this.#failRequest('login', `the client has not logged in after ${loginRequestsMax} requests`);
    const { expectsBareToken } = this.#login;
    const start = expectsBareToken ? bareTokenHeader : readRequestStart(ownedMessage);
    if (start === undefined)
      return this.#failRequest('header', `a request of ${ownedMessage.length} bytes has no header`);
    const served = expectsBareToken ? bareTokenApi : servedApis.get(start.apiKey);
    if (served === undefined) return this.#failRequest('api', `the API with the key ${start.apiKey} is not supported`);
    const request: OpenRequest = {
      served,
      ownedFrame: ownedMessage,
      arrivedMs: this.#node.clock.monotonicMs(),
      cancellation: new Cancellation(),
      reply: refuseVersion(served, start),
    };
    if (this.#waiting.length + this.#started.size >= requestsOpenMax || !this.#waiting.push(request).ok)
      return this.#failRequest('too-many', `the connection already has ${requestsOpenMax} requests without a response`);
    this.#credit.onRequest(ownedMessage.length);
    this.#startNext();
  }

  onCredit(): void {
    this.#sendReplies();
  }

  /** The client sends no more requests, but can still receive responses. Its quota still applies. */
  onEnd(): void {
    this.#end();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#node.anonymous.delete(this);
    this.#loginTimer?.cancel();
    this.#throttleTimer?.cancel();
    this.#login.end();
    this.#node.quotas.disconnect({ identity: this.#connectedAs, peer: this.#incoming.peer });
    this.#cancelStarted();
    this.#waiting.clear();
    this.#started.clear();
    this.#node.log.streams.delete(this);
  }

  /** Closes the connection, because the node is stopping. The client then continues with other brokers. */
  refuse(): void {
    this.#isNodeStopping = true;
    this.#end();
    this.#startNext();
  }

  /** Sends the responses to the requests that have started, and then closes the connection. */
  #logOut(): void {
    this.#isLoggedOut = true;
    this.#waiting.clear();
    this.#end();
  }

  #end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#cancelStarted();
    this.#sendReplies();
  }

  /** Cancels all started requests that are waiting, for example a fetch that waits for new records. */
  #cancelStarted(): void {
    for (const { cancellation } of this.#started) cancellation.fire();
  }

  #throttle(delayMs: number): void {
    this.#throttleTimer?.cancel();
    this.#throttleTimer = this.#node.clock.callAfterMs(delayMs, () => {
      this.#throttleTimer = undefined;
      this.#startNext();
    });
  }

  #startNext(): void {
    if (this.#throttleTimer !== undefined && !this.#isNodeStopping) return;
    for (let next = this.#waiting.peek(); next !== undefined; next = this.#waiting.peek()) {
      const [first] = this.#started;
      if (first !== undefined && !(first.served.isConcurrent && next.served.isConcurrent)) return;
      if (!next.served.isConcurrent && !this.#takeTurn()) return;
      const waitMs = next.served.api.key === produceApi.key ? this.#produceWaitMs() : undefined;
      if (waitMs !== undefined) return this.#throttle(waitMs);
      this.#waiting.shift();
      this.#started.add(next);
      this.#start(next);
    }
  }

  /**
   * Returns how long produce requests must wait because the user is far above its quota. The node must not reject these
   * requests, because producers with acks=0 would lose their records.
   */
  #produceWaitMs(): number | undefined {
    const { identity } = this.#login;
    const metadata = identity?.type === 'client' && !this.#isNodeStopping ? this.#node.metadata.find() : undefined;
    if (metadata?.ok !== true) return undefined;
    const waitMs = this.#node.quotas.findProblem({ identity }, metadata.value.image, 'produce')?.retryAfterMs;
    return waitMs && Math.min(waitMs, quotaCheckMsMax);
  }

  /**
   * Returns true once in each turn of the event loop. Without this limit, the pipelined requests of one client would
   * block all other clients, because many handlers never wait for I/O.
   */
  #takeTurn(): boolean {
    if (this.#isTurnUsed) return false;
    this.#isTurnUsed = true;
    this.#node.clock.callSoon(() => {
      this.#isTurnUsed = false;
      if (!this.#isClosed) this.#startNext();
    });
    return true;
  }

  #start(request: OpenRequest): void {
    const method = methodOf(request.served);
    if (this.#isAnonymous && methodAccess.get(method) !== 'anyone')
      return this.#failRequest('login', `the client must log in before it can use ${method}`);
    if (this.#isEnding) request.cancellation.fire();
    // If the version of the request is not supported, `request.reply` already contains the response.
    const reply =
      request.reply === undefined
        ? request.served.respond(request.ownedFrame, (header) => this.#callOf(request, header))
        : Promise.resolve(request.reply);
    reply.then(
      (value) => {
        request.reply = value;
        this.#sendReplies();
      },
      (fault: unknown) => this.#onFault(request, fault),
    );
  }

  #sendReplies(): void {
    while (!this.#isClosed) {
      const [next] = this.#started;
      if (next?.reply === undefined) break;
      const { served, ownedFrame, arrivedMs, reply } = next;
      if (reply.type === 'invalid') return this.#failRequest(served.api.name, reply.why);
      if (reply.type === 'response') {
        if (this.#stream.creditBytes <= 0) return;
        this.#stream.send(reply.ownedParts);
      }
      if (reply.throttleMs !== undefined && reply.throttleMs > 0) this.#throttle(reply.throttleMs);
      this.#started.delete(next);
      this.#credit.onResponse(ownedFrame.length);
      this.#node.calls.ended(methodOf(served), 'ok', this.#node.clock.monotonicMs() - arrivedMs);
      if (reply.type === 'close') return this.#close(statusOk);
    }
    if (this.#isClosed) return;
    this.#startNext();
    if (this.#isEnding && this.#started.size + this.#waiting.length === 0) this.#close(statusOk);
  }

  #callOf({ served, cancellation }: OpenRequest, { version, clientId }: RequestHeader): KafkaCall {
    const { peer, authority } = this.#incoming;
    const context: RequestContext = {
      method: methodOf(served),
      identity: this.#login.identity,
      audit: this.#node.audit,
      clientId: clientId ?? '',
      listener: 'kafka',
      rack: undefined,
      peer,
      originalPeer: undefined,
      authority,
      deadlineAtMs: undefined,
      get cancelled() {
        return cancellation.signal();
      },
      metadataRevision: undefined,
    };
    const call = { ...this.#node, context, version, login: this.#login };
    const metadata = context.identity?.type === 'client' ? this.#node.metadata.find() : undefined;
    if (metadata?.ok !== true) return call;
    const throttle = new RequestThrottle(this.#node.quotas);
    throttle.onRequest(context, metadata.value.image);
    return { ...call, log: { ...call.log, quotas: throttle }, throttle };
  }

  #onFault({ served }: OpenRequest, fault: unknown): void {
    if (fault instanceof InvariantError) return this.#node.onBug(fault);
    const facts = { api: served.api.name, peer: this.#incoming.peer, fault };
    this.#node.eventLog.emit('error', 'a Kafka request failed; the node closes the connection to the client', facts);
    this.#close(statusOf('internal', 'a request failed because of an internal error'));
  }

  /**
   * After an invalid request, the client could match the next responses to the wrong requests. So the node closes the
   * connection. For each `reason`, the log contains at most one warning per minute.
   */
  #failRequest(reason: string, why: string): void {
    const facts = { peer: this.#incoming.peer, why };
    this.#node.warnings.emit(reason, 'the node closes a Kafka connection after an invalid request', facts);
    this.#close(statusOf('invalid-argument', why));
  }

  #close(status: Status): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#stream.close(status);
  }
}
