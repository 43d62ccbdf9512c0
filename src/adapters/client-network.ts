/**
 * The gRPC network for the command line and the client library. The network uses plaintext unless TLS is configured.
 * The network writes no log messages, because it returns every error to the caller.
 */
import { grpcNetwork } from './grpc/network.ts';
import { listenerLimitsDefault, type ChannelTls } from './grpc/options.ts';
import type { EventLog } from '../ports/event-log.ts';
import { streamLimitsDefault, type Network } from '../ports/stream.ts';

export const silentLog: EventLog = {
  emit() {},
  with: () => silentLog,
};

/** Minimum time between two warnings with the same text. */
const warningIntervalMs = 60_000;

/**
 * Returns a log for programs that have no event log. It prints `info`, `warn` and `error` messages on stderr. The
 * client uses `info` only to report the end of an outage.
 */
export function warningLog(): EventLog {
  const printedAtMs = new Map<string, number>();
  const log: EventLog = {
    emit(level, sentence, facts = {}) {
      const nowMs = performance.now();
      if (level === 'debug') return;
      if (nowMs < (printedAtMs.get(sentence) ?? -Infinity) + warningIntervalMs) return;
      printedAtMs.set(sentence, nowMs);
      const details = Object.entries(facts).map(([name, value]) => `${name}: ${String(value)}`);
      process.emitWarning(details.length === 0 ? sentence : `${sentence} (${details.join(', ')})`, 'OdradekWarning');
    },
    with: () => log,
  };
  return log;
}

/**
 * Calls `action` when the process has no work left, immediately before the process ends. To unregister `action`, call
 * the returned function.
 */
export function beforeProcessEnds(action: () => void): () => void {
  process.once('beforeExit', action);
  return () => process.off('beforeExit', action);
}

export function clientNetwork(tls?: ChannelTls): Network {
  return grpcNetwork({
    limits: streamLimitsDefault,
    listenerLimits: listenerLimitsDefault,
    eventLog: silentLog,
    onFatal: throwOutside,
    listenerTls: undefined,
    channelTls: tls,
    insecureNetworkAllowed: false,
  });
}

/** Throws the error in a microtask, so that only the handler for uncaught exceptions gets the error. */
export function throwOutside(bug: unknown): void {
  queueMicrotask(() => {
    throw bug;
  });
}
