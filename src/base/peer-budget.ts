/**
 * Limits the memory that connections use, per connection and for the whole listener. The last quarter of the listener's
 * memory is reserved for connections with a low usage. A few connections therefore cannot block all others.
 */
import { ClientShares } from './client-shares.ts';
import type { MetricsPage } from './metrics.ts';

export interface PeerMemoryLimits {
  readonly connectionBytesMax: number;
  readonly listenerBytesMax: number;
}

/**
 * If all connections together use more than this fraction of the listener's memory, the limit per connection is divided
 * by `crowdedPart`.
 */
const crowdedFrom = 0.75;
const crowdedPart = 16;

export class PeerMemoryBudget {
  readonly #limits: PeerMemoryLimits;
  readonly #bytesByPeer = new ClientShares();
  #bytes = 0;
  readonly refused = { byConnection: 0, byListener: 0 };

  constructor(limits: PeerMemoryLimits) {
    this.#limits = limits;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Writes the metrics of both limits. The metric of the limit per connection shows only the connection with the
   * highest usage.
   */
  write(page: MetricsPage, listener: string, what: 'arriving' | 'produce'): void {
    const { connectionBytesMax, listenerBytesMax } = this.#limits;
    const { byConnection, byListener } = this.refused;
    page.writeLimit(
      { limit: `connection_${what}_bytes`, listener },
      { used: this.#bytesByPeer.most, max: connectionBytesMax, reached: byConnection },
    );
    page.writeLimit(
      { limit: `${what}_bytes`, listener },
      { used: this.#bytes, max: listenerBytesMax, reached: byListener },
    );
  }

  /**
   * Reserves the bytes, and returns false if the connection or the listener now exceeds its limit. The caller must
   * later release the bytes, even if the method returned false.
   */
  reserve(peer: string, bytes: number): boolean {
    const { connectionBytesMax, listenerBytesMax } = this.#limits;
    this.#bytesByPeer.take(peer, bytes);
    this.#bytes += bytes;
    const isCrowded = this.#bytes > crowdedFrom * listenerBytesMax;
    const shareBytes = isCrowded ? connectionBytesMax / crowdedPart : connectionBytesMax;
    if (this.#bytes > listenerBytesMax) this.refused.byListener += 1;
    else if (this.#bytesByPeer.usedBy(peer) > shareBytes) this.refused.byConnection += 1;
    else return true;
    return false;
  }

  release(peer: string, bytes: number): void {
    this.#bytesByPeer.release(peer, bytes);
    this.#bytes -= bytes;
  }
}
