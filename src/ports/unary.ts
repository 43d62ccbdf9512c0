/**
 * Unary calls on top of streams: one message in each direction.
 */
import { assert } from '../base/assert.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { statusOf, statusOk, type Status } from '../base/status.ts';
import type {
  AcceptedStream,
  Channel,
  IncomingStream,
  OwnedParts,
  StreamAcceptor,
  StreamHandlers,
  StreamOptions,
} from './stream.ts';

/** Calls a unary method. The promise never rejects: if the call fails, it resolves to the status of the call. */
export function callUnary(
  channel: Channel,
  { method, request, options }: { method: string; request: OwnedParts; options: StreamOptions },
): Promise<Result<Uint8Array, Status>> {
  return new Promise((resolve) => {
    let reply: Uint8Array | undefined;
    let surplus = false;
    const stream = channel.open(method, options, {
      onMessage(ownedMessage) {
        if (reply === undefined) reply = ownedMessage;
        else surplus = true;
        stream.release(ownedMessage.length);
      },
      onCredit() {},
      onEnd() {},
      onClose(status) {
        if (status.name !== 'ok') resolve(refused(status));
        else if (reply === undefined || surplus)
          resolve(refused(statusOf('internal', `${method} must return exactly one message`)));
        else resolve(ok(reply));
      },
    });
    stream.send(request);
    stream.end();
  });
}

/**
 * The abort reason of the signal `closed`. The default reason is an Error with a stack trace, which takes too long to
 * create.
 */
const callClosed = 'the call is closed';

/** The signal `closed` aborts when the stream closes. It tells the handler that the caller no longer waits. */
export interface UnaryCall {
  readonly incoming: IncomingStream;
  readonly closed: AbortSignal;
}

export type UnaryHandler = (call: UnaryCall, ownedRequest: Uint8Array) => Promise<Result<OwnedParts, Status>>;

/** Accepts calls of a unary method. If `handle` throws an error, the call ends with the status `internal`. */
export function acceptUnary(handle: UnaryHandler, onFault: (fault: unknown) => void): StreamAcceptor {
  return (incoming, stream) => unaryHandlers({ incoming, stream, handle, onFault });
}

interface Acceptance {
  readonly incoming: IncomingStream;
  readonly stream: AcceptedStream;
  readonly handle: UnaryHandler;
  readonly onFault: (fault: unknown) => void;
}

function unaryHandlers({ incoming, stream, handle, onFault }: Acceptance): StreamHandlers {
  const gone = new AbortController();
  let request: Uint8Array | undefined;
  let open = true;

  const finish = (outcome: Result<OwnedParts, Status>): void => {
    if (!open) return;
    open = false;
    if (outcome.ok) stream.send(outcome.value);
    stream.close(outcome.ok ? statusOk : outcome.problem);
  };
  return {
    onMessage(ownedMessage) {
      stream.release(ownedMessage.length);
      if (request === undefined) request = ownedMessage;
      else finish(refused(statusOf('invalid-argument', `${incoming.method} requires exactly one request message`)));
    },
    onCredit() {},
    onEnd() {
      if (!open) return;
      if (request === undefined) {
        finish(refused(statusOf('invalid-argument', `${incoming.method} requires exactly one request message`)));
        return;
      }
      handle({ incoming, closed: gone.signal }, request).then(finish, (fault: unknown) => {
        onFault(fault);
        finish(
          refused(
            statusOf('internal', `${incoming.method} failed because of an internal error; see the log of this node`),
          ),
        );
      });
    },
    onClose(status) {
      assert(status.name !== 'ok' || !open, 'a unary call must close with status ok only after its response', {
        method: incoming.method,
      });
      open = false;
      gone.abort(callClosed);
    },
  };
}
