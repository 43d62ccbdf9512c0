/**
 * One side of a simulated stream, which follows the rules of `ports/stream.ts` for credit, order and closing. The
 * opener can end its sending direction or reset the stream. The acceptor closes the stream with a status.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import { statusOf, type Status } from '../../base/status.ts';
import {
  messageTooLarge,
  type AcceptedStream,
  type OpenedStream,
  type OwnedParts,
  type StreamHandlers,
  type StreamLimits,
} from '../../ports/stream.ts';
import type { Incarnation } from '../incarnation.ts';
import type { ScheduledAction } from '../scheduler.ts';
import type { StreamFrame, StreamPipe } from './pipe.ts';

export interface StreamSideOptions {
  readonly incarnation: Incarnation;
  readonly name: string;
  readonly role: 'opener' | 'acceptor';
  readonly limits: StreamLimits;
  readonly deadlineMs: number | undefined;
  readonly outgoing: StreamPipe;
  /**
   * Called when this side of the stream has ended. The handlers get a separate call of `onClose`, in the same turn or
   * in the next turn.
   */
  readonly onOver: (side: StreamSide) => void;
}

export class StreamSide implements OpenedStream, AcceptedStream {
  readonly incarnation: Incarnation;
  readonly name: string;
  readonly outgoing: StreamPipe;
  readonly #role: 'opener' | 'acceptor';
  readonly #limits: StreamLimits;
  readonly #onOver: (side: StreamSide) => void;
  readonly #deadline: ScheduledAction | undefined;
  #handlers: StreamHandlers | undefined;
  #creditBytes: number;
  #heldBytes = 0;
  #isOver = false;
  #hasEnded = false;
  /**
   * Status with which the acceptor closes the stream. If earlier messages have used all credit, the status is sent only
   * when the stream has credit again.
   */
  #closesAs: Status | undefined;

  constructor({ incarnation, name, role, limits, deadlineMs, outgoing, onOver }: StreamSideOptions) {
    this.incarnation = incarnation;
    this.name = name;
    this.outgoing = outgoing;
    this.#role = role;
    this.#limits = limits;
    this.#onOver = onOver;
    this.#creditBytes = limits.windowBytes;
    this.#deadline = deadlineMs === undefined ? undefined : this.#endAfter(deadlineMs);
  }

  bind(handlers: StreamHandlers): void {
    assert(this.#handlers === undefined, 'the handlers of a stream must not be set twice', { stream: this.name });
    this.#handlers = handlers;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get creditBytes(): number {
    return this.#isOver || this.#closesAs !== undefined ? 0 : this.#creditBytes;
  }

  send(ownedParts: OwnedParts): void {
    if (!this.#mayAct('send')) return;
    assert(this.#creditBytes > 0, 'a stream must have flow-control credit to send a message', { stream: this.name });
    assert(!this.#hasEnded, 'a stream must not send messages after its half-close', { stream: this.name });
    // The stream sends a copy, so that the sender and the receiver do not share memory.
    const bytes = joined(ownedParts);
    this.#creditBytes -= bytes.length;
    this.outgoing.send({ type: 'message', bytes });
  }

  release(receivedBytes: number): void {
    if (!this.#mayAct('release')) return;
    assert(
      receivedBytes >= 0 && receivedBytes <= this.#heldBytes,
      'a stream must not release more bytes than it has received',
      {
        stream: this.name,
        receivedBytes,
        heldBytes: this.#heldBytes,
      },
    );
    if (receivedBytes === 0) return;
    this.#heldBytes -= receivedBytes;
    this.outgoing.send({ type: 'credit', bytes: receivedBytes });
  }

  end(): void {
    assert(this.#role === 'opener', 'only the side that opened a stream may half-close it', { stream: this.name });
    if (!this.#mayAct('end') || this.#hasEnded) return;
    this.#hasEnded = true;
    this.outgoing.send({ type: 'end' });
  }

  reset(why?: Status): void {
    if (!this.#mayAct('reset')) return;
    const status = statusOf('cancelled', 'the stream was reset');
    this.breakOff(why ?? status, status);
  }

  close(status: Status): void {
    assert(this.#role === 'acceptor', 'only the side that accepted a stream may close it with a status', {
      stream: this.name,
    });
    if (!this.#mayAct('close')) return;
    this.#closesAs = status;
    if (this.#creditBytes > 0) this.breakOff(status, status);
  }

  /** Ends this side with `status`. The other side gets the status `peerStatus`, unless a network fault prevents this. */
  breakOff(status: Status, peerStatus: Status): void {
    if (this.#isOver) return;
    this.outgoing.send({ type: 'over', status: peerStatus });
    const { incarnation } = this;
    incarnation.world.scheduler.soon(() => incarnation.enter(() => this.#handlers?.onClose(status)));
    this.#finish(status);
  }

  /** Handles frames from the other side of the stream. The caller must use `Incarnation.enter` for this call. */
  receive(frames: readonly StreamFrame[]): void {
    for (const frame of frames) {
      if (this.#isOver) return;
      if (this.#closesAs === undefined) this.#receiveOne(frame);
      else this.#receiveWhileClosing(frame, this.#closesAs);
    }
  }

  /** Ends this side without calling its handlers, because the process has ended. */
  forget(): void {
    this.#isOver = true;
    this.#deadline?.cancel();
  }

  #receiveOne(frame: StreamFrame): void {
    const handlers = this.#handlers;
    assert(handlers !== undefined, 'a stream must have handlers before it receives messages', { stream: this.name });
    switch (frame.type) {
      case 'open':
        break;
      case 'message':
        this.#receiveMessage(frame.bytes, handlers);
        break;
      case 'credit': {
        const before = this.#creditBytes;
        this.#creditBytes += frame.bytes;
        assert(
          this.#creditBytes <= this.#limits.windowBytes,
          'the flow-control credit must never exceed the window size',
          {
            stream: this.name,
          },
        );
        if (before <= 0 && this.#creditBytes > 0) handlers.onCredit();
        break;
      }
      case 'end':
        handlers.onEnd();
        break;
      case 'over':
        this.#finish(frame.status);
        handlers.onClose(frame.status);
        break;
      default:
        assertUnreachable(frame);
    }
  }

  #receiveWhileClosing(frame: StreamFrame, closesAs: Status): void {
    if (frame.type === 'over') {
      this.#finish(frame.status);
      this.#handlers?.onClose(frame.status);
    } else if (frame.type === 'credit') {
      this.#creditBytes += frame.bytes;
      if (this.#creditBytes > 0) this.breakOff(closesAs, closesAs);
    }
  }

  #receiveMessage(bytes: Uint8Array, handlers: StreamHandlers): void {
    const { world, processName } = this.incarnation;
    if (bytes.length > this.#limits.messageBytesMax) {
      const tooLarge = messageTooLarge(bytes.length, this.#limits.messageBytesMax);
      // The server side (acceptor) closes the stream with the error. The client side cannot send a status, so it
      // cancels the stream.
      this.breakOff(tooLarge, this.#role === 'acceptor' ? tooLarge : statusOf('cancelled', 'the stream was reset'));
      return;
    }
    assert(this.#heldBytes < this.#limits.windowBytes, 'a sender must have credit for each message', {
      stream: this.name,
    });
    this.#heldBytes += bytes.length;
    world.trace.record(processName, `message on ${this.name}, ${bytes.length} B`);
    world.trace.foldBytes(bytes);
    handlers.onMessage(bytes);
  }

  #finish(status: Status): void {
    assert(!this.#isOver, 'a stream must not end twice', { stream: this.name });
    this.forget();
    this.incarnation.world.trace.record(this.incarnation.processName, `over ${this.name}: ${status.name}`);
    this.#onOver(this);
  }

  #endAfter(deadlineMs: number): ScheduledAction {
    const status = statusOf('deadline-exceeded', `the stream did not end within ${deadlineMs} ms`);
    return this.incarnation.world.scheduler.after(Math.max(0, deadlineMs), () =>
      this.incarnation.enter(() => this.breakOff(status, status)),
    );
  }

  #mayAct(operation: string): boolean {
    return this.incarnation.mayAct(operation) && !this.#isOver && this.#closesAs === undefined;
  }
}

function joined(parts: OwnedParts): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}
