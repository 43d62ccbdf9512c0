/**
 * Limits the speed at which an attacker can try passwords. The limit applies to each pair of user and address
 * separately, so a program with an outdated password does not block other users or other addresses.
 */
import { networkOf } from '../../base/endpoint.ts';
import { RateLimits } from '../../base/rate-limits.ts';
import type { Clock } from '../../ports/clock.ts';

/**
 * Number of wrong passwords that a client address can send without waiting. After that, the address can send one wrong
 * password every `guessMs`.
 */
const guessesMax = 30;
const guessMs = 1000;

export class GuessLimit {
  readonly #clock: Clock;
  readonly #limits = new RateLimits();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns true if the address has sent too many wrong passwords for the user. In this case, the node must reject even
   * the correct password. Otherwise the address could continue to try passwords.
   */
  isReached(host: string, user: string): boolean {
    return this.#limits.usedMs(keyOf(host, user), this.#clock.monotonicMs()) > (guessesMax - 1) * guessMs;
  }

  onWrongPassword(host: string, user: string): void {
    const times = { costMs: guessMs, nowMs: this.#clock.monotonicMs(), rememberedMs: guessesMax * guessMs };
    this.#limits.use(keyOf(host, user), times);
  }
}

function keyOf(host: string, user: string): string {
  return `${networkOf(host)} ${user}`;
}
