/**
 * Forwards a call to a node that can handle it. Messages are relayed one by one, in both directions. The sender gets
 * its flow-control credit back only when the receiver has accepted a message. A relay therefore stores at most one flow
 * control window in each direction.
 */
import { ok, type Result } from '../../base/result.ts';
import type { Status } from '../../base/status.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import {
  refuseStream,
  type AcceptedStream,
  type Channel,
  type OpenedStream,
  type StreamHandlers,
} from '../../ports/stream.ts';
import { checkMethod } from './access.ts';
import { malformed } from './methods.ts';
import { statusOfProblem, type ApiProblem } from './problems.ts';
import { forwardedHeaders, type RequestContext } from './request-context.ts';
import type { AdmittedCall, Method } from './services.ts';

type Receiver = Pick<AcceptedStream, 'creditBytes' | 'send'>;

/** Forwards the messages of one direction. `release` returns flow-control credit to the sender. */
class MessageRelay {
  readonly #waiting: Uint8Array[] = [];
  readonly #to: () => Receiver;
  readonly #release: (bytes: number) => void;

  constructor(to: () => Receiver, release: (bytes: number) => void) {
    this.#to = to;
    this.#release = release;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  pass(ownedMessage: Uint8Array): void {
    this.#waiting.push(ownedMessage);
    this.flush();
  }

  flush(): void {
    while (this.#to().creditBytes > 0) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.#to().send([next]);
      this.#release(next.length);
    }
  }
}

/**
 * Returns a function that checks the permission of the client before each response. The check is repeated because the
 * ACL of the client can be deleted while the stream is open. The target node cannot check the permission, because it
 * does not know the client. The first response is not checked: the request may already have changed the cluster, so the
 * client must get the result.
 */
function accessCheck(context: RequestContext, findImage: () => Result<MetadataImage, ApiProblem>) {
  let isFirst = true;
  return (): Result<void, ApiProblem> => {
    const allowed = isFirst ? ok(undefined) : checkMethod(context, context.method, findImage);
    isFirst = false;
    return allowed;
  };
}

/** Returns a handler that passes the first message to `accept`, and calls `refuse` for each further message. */
function onlyOnce(accept: (ownedMessage: Uint8Array) => void, refuse: () => void): StreamHandlers['onMessage'] {
  let hasMessage = false;
  return (ownedMessage) => {
    if (hasMessage) return refuse();
    hasMessage = true;
    accept(ownedMessage);
  };
}

/**
 * Implements a method by forwarding each call to another node. `find` returns the connection to a node that can handle
 * the call. `findImage` returns the metadata with the ACLs. The forwarded method must have exactly one request message.
 * Otherwise, a client could send any number of empty messages, because flow control does not limit them.
 */
export function relayMethod(
  find: () => Result<Channel, ApiProblem>,
  findImage: () => Result<MetadataImage, ApiProblem>,
): Method {
  return (call) => {
    const channel = find();
    if (channel.ok) return relayCall(call, channel.value, findImage);
    return refuseStream(call.stream, statusOfProblem(channel.problem));
  };
}

function relayCall(
  { context, incoming, stream }: AdmittedCall,
  channel: Channel,
  findImage: () => Result<MetadataImage, ApiProblem>,
): StreamHandlers {
  const requests: MessageRelay = new MessageRelay(
    () => other,
    (bytes) => stream.release(bytes),
  );
  const responses: MessageRelay = new MessageRelay(
    () => stream,
    (bytes) => other.release(bytes),
  );
  const checkAccess = accessCheck(context, findImage);
  let hasEnded = false;
  let end: Status | undefined;
  let isOver = false;
  const refuse = (problem: ApiProblem): void => {
    if (isOver) return;
    isOver = true;
    other.reset();
    stream.close(statusOfProblem(problem));
  };
  const endWhenForwarded = (): void => {
    if (hasEnded && requests.isEmpty) other.end();
    hasEnded &&= !requests.isEmpty;
    if (end === undefined || isOver || !responses.isEmpty) return;
    isOver = true;
    stream.close(end);
  };
  const other: OpenedStream = channel.open(
    context.method,
    { deadlineMs: incoming.deadlineMs, headers: forwardedHeaders(context) },
    {
      onMessage(ownedMessage) {
        const allowed = checkAccess();
        if (allowed.ok) responses.pass(ownedMessage);
        else refuse(allowed.problem);
      },
      onCredit() {
        requests.flush();
        endWhenForwarded();
      },
      onEnd() {},
      onClose(status) {
        end = status;
        endWhenForwarded();
      },
    },
  );
  return {
    onMessage: onlyOnce(
      (ownedMessage) => requests.pass(ownedMessage),
      () => refuse(malformed(context.method, 'the call contains more than one message')),
    ),
    onCredit() {
      responses.flush();
      endWhenForwarded();
    },
    onEnd() {
      hasEnded = true;
      endWhenForwarded();
    },
    onClose() {
      isOver = true;
      other.reset();
    },
  };
}
