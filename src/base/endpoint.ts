/**
 * Parses and formats endpoints (`host:port` or `[ipv6]:port`).
 */
import { FaultError } from './assert.ts';

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

export const portMax = 65_535;

/**
 * Parses an endpoint. Returns undefined if the endpoint is not valid. Port 0 is valid, and means that the listener
 * chooses a free port.
 */
export function findHostAndPort(endpoint: string): HostAndPort | undefined {
  const match = /^(?:\[(?<v6>[0-9a-fA-F:.]+)\]|(?<name>[^\s:/@[\]]+)):(?<port>\d{1,5})$/.exec(endpoint);
  const host = match?.groups?.['v6'] ?? match?.groups?.['name'];
  const port = Number(match?.groups?.['port']);
  return host === undefined || !(port <= portMax) ? undefined : { host, port };
}

/** Parses an endpoint. Throws a FaultError if the endpoint is not valid. */
export function hostAndPort(endpoint: string): HostAndPort {
  const found = findHostAndPort(endpoint);
  if (found === undefined)
    throw new FaultError('an endpoint must have the form host:port, with a port from 0 to 65535', { endpoint });
  return found;
}

/** Returns true if the endpoint is valid and clients can connect to it. Clients cannot connect to port 0. */
export function isDialable(endpoint: string): boolean {
  return (findHostAndPort(endpoint)?.port ?? 0) > 0;
}

export function formatEndpoint({ host, port }: HostAndPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

export function isEveryAddress({ host }: HostAndPort): boolean {
  return host === '0.0.0.0' || /^[0:]*:[0:]*$/.test(host);
}

/**
 * Returns true for `localhost` and for loopback addresses. Other host names do not count as loopback, because they may
 * later resolve to a public address.
 */
export function isLoopback({ host }: HostAndPort): boolean {
  return host === 'localhost' || host === '::1' || /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(host);
}

const ipv6Groups = 8;
const ipv6NetworkGroups = 4;

/**
 * Returns the key for limits per client: an IPv4 address, or the first 64 bits of an IPv6 address. One client can use
 * every IPv6 address of its network.
 */
export function networkOf(host: string): string {
  const address = host.replaceAll(/[[\]]/g, '');
  if (!address.includes(':') || address.startsWith('::ffff:')) return address;
  const [start = [], end = []] = address.split('::').map((part) => part.split(':').filter((group) => group !== ''));
  const zeros = new Array<string>(Math.max(0, ipv6Groups - start.length - end.length)).fill('0');
  return [...start, ...zeros, ...end].slice(0, ipv6NetworkGroups).join(':');
}
