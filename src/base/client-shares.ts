/**
 * Counts how much of a shared limit each client uses.
 */
import { assert } from './assert.ts';
import { isLoopback } from './endpoint.ts';

export class ClientShares {
  readonly #usedByClient = new Map<string, number>();

  usedBy(client: string): number {
    return this.#usedByClient.get(client) ?? 0;
  }

  get most(): number {
    let most = 0;
    for (const used of this.#usedByClient.values()) most = Math.max(most, used);
    return most;
  }

  /**
   * Returns true if the clients at an IP address may use more of the limit. `free` is the part of the limit that no
   * client uses. An address gets more only while it uses less than `free`. One address can therefore use at most about
   * half of the limit. The loopback address can use the whole limit, because all local clients have this address.
   */
  hasRoomForAddress(address: string, free: number): boolean {
    if (isLoopback({ host: address.replace(/^::ffff:/, ''), port: 0 })) return free > 0;
    return this.usedBy(address) < free;
  }

  take(client: string, amount: number): void {
    this.#usedByClient.set(client, this.usedBy(client) + amount);
  }

  release(client: string, amount: number): void {
    const used = this.usedBy(client) - amount;
    assert(used >= 0, 'a client must release at most the amount that it has taken', { client, amount });
    if (used === 0) this.#usedByClient.delete(client);
    else this.#usedByClient.set(client, used);
  }
}
