/**
 * Options of a gRPC network, and the limits that grpc-js does not set by default.
 */
import type { ChannelOptions, ServerOptions } from '@grpc/grpc-js';
import { FaultError, type InvariantError } from '../../base/assert.ts';
import { isLoopback, type HostAndPort } from '../../base/endpoint.ts';
import type { EventLog } from '../../ports/event-log.ts';
import type { StreamLimits } from '../../ports/stream.ts';
import type { ListenerTls } from '../tls.ts';

/**
 * CA certificate and client certificate of a channel, as the contents of PEM files. The values can change at any time.
 */
export interface ChannelTls {
  /** CA of the listeners' certificates. If the CA is undefined, the channel accepts the CAs that Node.js trusts. */
  readonly ca: Uint8Array | undefined;
  /** Client certificate for listeners that require one. */
  readonly identity?: { readonly key: Uint8Array; readonly cert: Uint8Array } | undefined;
  /** User name and password of a client without a client certificate. */
  readonly login?: { readonly user: string; readonly password: string } | undefined;
  /**
   * Token (JWT) of a client without a client certificate, or a function that returns the current token. Each connection calls
   * the function at most once per second.
   */
  readonly token?: string | (() => string | Promise<string>) | undefined;
}

export interface ListenerLimits {
  readonly connectionsMax: number;
  readonly streamsPerConnectionMax: number;
  readonly handshakeMsMax: number;
  readonly connectionIdleMsMax: number;
  /**
   * Time within which a client must receive the remaining data of a closed stream. After this time, the listener resets
   * the stream.
   */
  readonly closeFlushMsMax: number;
  /**
   * Maximum time between the first and the last byte of a message. This limit applies only while the handler is
   * reading.
   */
  readonly messageMsMax: number;
  /** Limit per connection for the bytes that have arrived but have not reached a handler. */
  readonly connectionBytesMax: number;
  /** Like `connectionBytesMax`, but for all connections of the listener together. */
  readonly listenerBytesMax: number;
  readonly keepaliveMs: number;
  readonly keepaliveAnswerMsMax: number;
}

export const listenerLimitsDefault: ListenerLimits = {
  connectionsMax: 4096,
  streamsPerConnectionMax: 1024,
  handshakeMsMax: 10_000,
  connectionIdleMsMax: 600_000,
  closeFlushMsMax: 30_000,
  messageMsMax: 60_000,
  connectionBytesMax: 64 * 1024 * 1024,
  listenerBytesMax: 512 * 1024 * 1024,
  keepaliveMs: 30_000,
  keepaliveAnswerMsMax: 10_000,
};

/** At most one quarter of the connections of a listener can be in a TLS handshake at the same time. */
const handshakesPart = 4;

export function handshakeLimits({
  connectionsMax,
  handshakeMsMax,
}: Pick<ListenerLimits, 'connectionsMax' | 'handshakeMsMax'>) {
  return { handshakeMsMax, handshakesMax: Math.max(1, connectionsMax / handshakesPart) };
}

/**
 * Lower bound of `waitingBytesMax`: enough for all streams of one connection, each with the largest headers and a small
 * request.
 */
const waitingBytesMin = 32 * 1024 * 1024;

/** Returns the memory limit for the calls that a listener has not started yet. */
export function waitingBytesMax({ listenerBytesMax }: ListenerLimits): number {
  return Math.max(waitingBytesMin, listenerBytesMax / 4);
}

export interface GrpcNetworkOptions {
  readonly limits: StreamLimits;
  readonly listenerLimits: ListenerLimits;
  readonly eventLog: EventLog;
  /** Called when an assertion has failed in a stream handler. `onFatal` must log the error and stop the process. */
  readonly onFatal: (bug: InvariantError) => void;
  /**
   * Certificates of the listeners. If they are undefined, the listeners do not use TLS. By default, only a listener on
   * a loopback address may run without TLS.
   */
  readonly listenerTls: ListenerTls | undefined;
  readonly channelTls: ChannelTls | undefined;
  /** Allows listeners without TLS on addresses other than loopback. */
  readonly insecureNetworkAllowed: boolean;
  /**
   * If true, listeners with TLS also accept clients without TLS, and channels with TLS can also connect to listeners
   * without TLS.
   */
  readonly plaintextAllowed?: boolean;
}

/**
 * Throws a FaultError if a listener without TLS would be reachable from other machines. A setting can disable this
 * check.
 */
export function refuseOpenNetwork(
  address: HostAndPort,
  { listenerTls, plaintextAllowed = false, insecureNetworkAllowed, eventLog }: GrpcNetworkOptions,
): void {
  const { host } = address;
  if ((listenerTls !== undefined && !plaintextAllowed) || isLoopback(address)) return;
  if (!insecureNetworkAllowed)
    throw new FaultError(
      'cannot listen on a public address without TLS: configure a certificate, or set security.allow_insecure_network',
      { host },
    );
  eventLog.emit('warn', 'clients without TLS can connect to a public address: every such client has full access', {
    host,
  });
}

const channelKeepaliveMs = 10_000;
const channelKeepaliveAnswerMsMax = 10_000;

/** Initial window size of every HTTP/2 connection (RFC 9113). The adapter never uses a smaller window. */
const httpWindowBytesMin = 65_535;

export function httpWindowBytes(limits: StreamLimits): number {
  return Math.max(limits.windowBytes, httpWindowBytesMin);
}

export function serverOptions({ limits, listenerLimits }: GrpcNetworkOptions): ServerOptions {
  return {
    'grpc.max_receive_message_length': limits.messageBytesMax,
    'grpc.max_concurrent_streams': listenerLimits.streamsPerConnectionMax,
    'grpc.max_connection_idle_ms': listenerLimits.connectionIdleMsMax,
    'grpc.keepalive_time_ms': listenerLimits.keepaliveMs,
    'grpc.keepalive_timeout_ms': listenerLimits.keepaliveAnswerMsMax,
    'grpc.enable_channelz': 0,
  };
}

export function channelOptions({ limits }: GrpcNetworkOptions): ChannelOptions {
  return {
    'grpc.max_receive_message_length': limits.messageBytesMax,
    'grpc-node.flow_control_window': httpWindowBytes(limits),
    // Every channel gets its own connection, so a large transfer does not delay other channels.
    'grpc.use_local_subchannel_pool': 1,
    // A node restarts within a second. With a longer backoff, clients would still be waiting to reconnect when the node
    // is running again.
    'grpc.initial_reconnect_backoff_ms': 100,
    'grpc.max_reconnect_backoff_ms': 1000,
    'grpc.keepalive_time_ms': channelKeepaliveMs,
    'grpc.keepalive_timeout_ms': channelKeepaliveAnswerMsMax,
    // If retries were enabled, grpc-js would report a message as written while the message is still in the retry
    // buffer. Flow control would not count the messages in this buffer.
    'grpc.enable_retries': 0,
    'grpc.per_rpc_retry_buffer_size': 0,
    'grpc.service_config_disable_resolution': 1,
    // An `http_proxy` variable in the environment must not affect connections between nodes.
    'grpc.enable_http_proxy': 0,
    'grpc.enable_channelz': 0,
  };
}
