/**
 * Stores the events of a stream until the code that handles them is ready. The flow-control window of the stream limits
 * the size of the stored messages. Empty messages use no flow-control credit, so the caller must limit the number of
 * messages itself.
 */
import type { Status } from '../../base/status.ts';
import type { StreamHandlers } from '../../ports/stream.ts';

export class EarlyEvents implements StreamHandlers {
  #handlers: StreamHandlers | undefined;
  #events: ((handlers: StreamHandlers) => void)[] = [];

  passTo(handlers: StreamHandlers): void {
    for (const event of this.#events) event(handlers);
    this.#events = [];
    this.#handlers = handlers;
  }

  onMessage(ownedMessage: Uint8Array): void {
    this.#pass((handlers) => handlers.onMessage(ownedMessage));
  }

  onCredit(): void {
    this.#pass((handlers) => handlers.onCredit());
  }

  onEnd(): void {
    this.#pass((handlers) => handlers.onEnd());
  }

  onClose(status: Status): void {
    this.#pass((handlers) => handlers.onClose(status));
  }

  #pass(event: (handlers: StreamHandlers) => void): void {
    if (this.#handlers === undefined) this.#events.push(event);
    else event(this.#handlers);
  }
}
