/**
 * Time limits for calls that wait for the quorum or for another node.
 */
import type { Clock } from '../../ports/clock.ts';

export const waitMsDefault = 10_000;
/**
 * Maximum waiting time of a call. It applies even if the client has set a later deadline. The limit is necessary
 * because each waiting call uses memory.
 */
const waitMsMax = 60_000;

/** Returns the time for which a call can still wait. `deadlineAtMs` is a time on the monotonic clock of this node. */
export function remainingWaitMs(deadlineAtMs: number | undefined, clock: Clock): number {
  if (deadlineAtMs === undefined) return waitMsDefault;
  return Math.max(1, Math.min(deadlineAtMs - clock.monotonicMs(), waitMsMax));
}

/** Returns a time shortly before the deadline of the client, so that an error still reaches the client in time. */
export function replyDeadlineMs(deadlineAtMs: number | undefined, clock: Clock): number {
  return clock.monotonicMs() + replyWaitMs(deadlineAtMs, clock);
}

export function replyWaitMs(deadlineAtMs: number | undefined, clock: Clock): number {
  return Math.ceil(0.9 * remainingWaitMs(deadlineAtMs, clock));
}
