/**
 * One direction of a stream. The pipe delivers frames in order and after a delay. If the stream fails, the last frames
 * can be lost. Frames that were sent in one turn usually arrive together, as in one packet.
 */
import { assert } from '../../base/assert.ts';
import { RingQueue } from '../../base/queue.ts';
import type { Status } from '../../base/status.ts';
import type { LinkWaiter, SimulatedLink } from './links.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedScheduler } from '../scheduler.ts';

export type StreamFrame =
  | { readonly type: 'open' }
  | { readonly type: 'message'; readonly bytes: Uint8Array }
  | { readonly type: 'credit'; readonly bytes: number }
  | { readonly type: 'end' }
  | { readonly type: 'over'; readonly status: Status };

interface FrameInFlight {
  readonly frame: StreamFrame;
  readonly dueMs: number;
}

/**
 * Maximum number of frames in flight. Flow control limits only the frames that carry messages, so the other frames need
 * this limit.
 */
const framesInFlightMax = 2 ** 20;
const splitChance = 1 / 8;

export class StreamPipe implements LinkWaiter {
  readonly #link: SimulatedLink;
  readonly #scheduler: SimulatedScheduler;
  readonly #random: SimulatedRandom;
  readonly #deliver: (frames: readonly StreamFrame[]) => void;
  readonly #frames = new RingQueue<FrameInFlight>(framesInFlightMax);
  #lastDueMs = 0;
  #lastSentAtAction = -1;
  #isArmed = false;
  #isStalled = false;

  constructor(
    parts: { readonly link: SimulatedLink; readonly scheduler: SimulatedScheduler; readonly random: SimulatedRandom },
    deliver: (frames: readonly StreamFrame[]) => void,
  ) {
    this.#link = parts.link;
    this.#scheduler = parts.scheduler;
    this.#random = parts.random;
    this.#deliver = deliver;
  }

  get link(): SimulatedLink {
    return this.#link;
  }

  send(frame: StreamFrame): void {
    const { nowMs, actionsRun } = this.#scheduler;
    const isSamePacket = this.#lastSentAtAction === actionsRun && !this.#random.chance(splitChance);
    if (!isSamePacket) this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + this.#link.drawDelayMs());
    this.#lastSentAtAction = actionsRun;
    const queued = this.#frames.push({ frame, dueMs: this.#lastDueMs });
    assert(queued.ok, 'the number of frames in flight must not exceed its limit', {
      framesOnTheWayMax: framesInFlightMax,
    });
    this.#arm();
  }

  /** Stops the delivery of frames until `unstall` is called. The pipe reports no error. */
  stall(): void {
    this.#isStalled = true;
  }

  unstall(): void {
    this.#isStalled = false;
    this.#arm();
  }

  loseAll(): void {
    this.#frames.clear();
  }

  onLinkOpen(): void {
    this.#arm();
  }

  #arm(): void {
    if (this.#isArmed || this.#isStalled) return;
    const head = this.#frames.peek();
    if (head === undefined) return;
    if (!this.#link.isOpen) {
      this.#link.wait(this);
      return;
    }
    this.#isArmed = true;
    this.#scheduler.after(Math.max(0, head.dueMs - this.#scheduler.nowMs), () => {
      this.#isArmed = false;
      this.#arrive();
    });
  }

  #arrive(): void {
    if (!this.#isStalled && this.#link.isOpen) {
      const arrived: StreamFrame[] = [];
      for (let head = this.#frames.peek(); head !== undefined; head = this.#frames.peek()) {
        if (head.dueMs > this.#scheduler.nowMs) break;
        this.#frames.shift();
        arrived.push(head.frame);
      }
      if (arrived.length > 0) this.#deliver(arrived);
    }
    this.#arm();
  }
}
