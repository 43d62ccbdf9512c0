/**
 * Decides how long an open test cluster keeps the process running. The test runner must end even if a failed test has
 * not closed its cluster. But the process must not end while the program uses the cluster. Waiting for a simulated node
 * also counts as using the cluster.
 */
import { beforeProcessEnds, warningLog } from '../../adapters/client-network.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Channel, Network } from '../../ports/stream.ts';

/**
 * By default, an open cluster keeps the process running for this long after the last request. The value exceeds the
 * default timeout of a call, so that an unanswered call fails before the process ends.
 */
const keepAliveMsDefault = 35_000;

/**
 * A client calls these methods in the background, even if the program does not use the client. These calls do not keep
 * the process running.
 */
const backgroundMethods: readonly string[] = [
  'odradek.v1.MetadataService/WatchMetadata',
  'odradek.v1.GroupService/GroupHeartbeat',
];

export class ClientActivity {
  readonly #clock: Clock;
  readonly #keepAliveMs: number;
  #latestMs = 0;
  /** The process runs at least until this timer fires. */
  #timer: Timer | undefined;
  #cancelWarning: (() => void) | undefined;
  #isStopped = false;

  constructor(clock: Clock, keepAliveMs = keepAliveMsDefault) {
    this.#clock = clock;
    this.#keepAliveMs = keepAliveMs;
    this.renew();
  }

  /** Returns the network for a client. Each request and each reply keeps the process running for `keepAliveMs`. */
  observe(network: Network): Network {
    return {
      channel: (endpoint) => this.#observeChannel(network.channel(endpoint)),
      listen: (options) => network.listen(options),
      listenFrames: (options) => network.listenFrames(options),
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#cancelWarning?.();
  }

  /** Keeps the process running for `keepAliveMs` from now on. */
  renew(): void {
    this.#latestMs = this.#clock.monotonicMs();
    if (this.#timer === undefined && !this.#isStopped) this.#wait(this.#keepAliveMs);
  }

  #observeChannel(channel: Channel): Channel {
    return {
      endpoint: channel.endpoint,
      open: (method, options, handlers) => {
        if (backgroundMethods.includes(method)) return channel.open(method, options, handlers);
        this.renew();
        return channel.open(method, options, {
          onMessage: (ownedMessage) => {
            this.renew();
            handlers.onMessage(ownedMessage);
          },
          onCredit: () => handlers.onCredit(),
          onEnd: () => handlers.onEnd(),
          onClose: (status) => handlers.onClose(status),
        });
      },
      close: (why) => channel.close(why),
    };
  }

  #wait(delayMs: number): void {
    this.#cancelWarning?.();
    this.#timer = this.#clock.callAfterMs(delayMs, () => {
      const restMs = this.#latestMs + this.#keepAliveMs - this.#clock.monotonicMs();
      this.#timer = undefined;
      if (restMs > 0) this.#wait(restMs);
      else this.#cancelWarning = beforeProcessEnds(warnAboutOpenCluster);
    });
  }
}

/** All clusters share this log, so that several open clusters cause only one warning. */
const log = warningLog();

function warnAboutOpenCluster(): void {
  log.emit(
    'warn',
    'the process is exiting while a test cluster is still open; always close the cluster, even if a test fails',
  );
}
