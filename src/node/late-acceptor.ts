/**
 * Accepts streams before the code that handles them is loaded. A node spends most of its startup time loading code. To
 * start faster, it loads the Kafka code only when the first Kafka client connects.
 */
import { EarlyEvents } from '../api/server/early-events.ts';
import { statusOf } from '../base/status.ts';
import type { StreamAcceptor } from '../ports/stream.ts';

/** Maximum number of waiting messages of one stream. A Kafka connection has the same limit for its open requests. */
const messagesWaitingMax = 16_384;
const tooManyMessages = statusOf(
  'resource-exhausted',
  `more than ${messagesWaitingMax} messages are waiting for the handler`,
);

/**
 * Calls `load` when the first stream opens. Stream events are queued until the code is loaded. `onFault` gets the error
 * if `load` fails, or if a handler fails while it processes the queued events.
 */
export function acceptLater(load: () => Promise<StreamAcceptor>, onFault: (fault: unknown) => void): StreamAcceptor {
  let accept: StreamAcceptor | undefined;
  let loading: Promise<StreamAcceptor> | undefined;
  return (incoming, stream) => {
    if (accept !== undefined) return accept(incoming, stream);
    const early = new EarlyEvents();
    loading ??= load();
    loading
      .then((loaded) => {
        accept = loaded;
        early.passTo(loaded(incoming, stream));
      })
      .catch(onFault);
    let waiting = 0;
    return {
      onMessage(ownedMessage) {
        early.onMessage(ownedMessage);
        if (accept !== undefined) return;
        waiting += 1;
        if (waiting > messagesWaitingMax) stream.close(tooManyMessages);
      },
      onCredit: () => early.onCredit(),
      onEnd: () => early.onEnd(),
      onClose: (status) => early.onClose(status),
    };
  };
}
