/**
 * Converts fields that many requests have: consistency, pages, request ids, configs and text.
 */
import { parsePosition } from '../base/result.ts';
import { parseLogIndex, type LogIndex } from '../base/positions.ts';
import type { ConfigChange } from '../metadata/commands.ts';
import type { Codec } from '../ports/codec.ts';
import { failField, messageCodec, valueOrFail, type EncodableType } from './fields.ts';
import { odradek } from './generated/messages.js';

interface ConfigSetting {
  readonly name: string;
  readonly value: string;
}

export type ConsistencyName = 'linearizable' | 'local';

const { Consistency } = odradek.v1;

const consistencies = enumNames<ConsistencyName>({
  linearizable: Consistency.CONSISTENCY_LINEARIZABLE,
  local: Consistency.CONSISTENCY_LOCAL,
});

export function consistencyToWire(consistency: ConsistencyName): odradek.v1.Consistency {
  return consistencies.toWire(consistency);
}

export function consistencyFromWire(wire: odradek.v1.Consistency): ConsistencyName {
  return wire === Consistency.CONSISTENCY_UNSPECIFIED ? 'linearizable' : consistencies.fromWire('consistency', wire);
}

export interface PageRequest {
  /** Maximum number of items on the page. If the size is undefined, the service uses its default. */
  readonly size: number | undefined;
  /** `next_page_token` of the previous page; empty for the first page. */
  readonly token: string;
}

export const pageSizeDefault = 100;
export const pageSizeMax = 1000;

interface WirePage {
  readonly pageSize: number;
  readonly pageToken: string;
}

export function pageToWire({ size, token }: PageRequest): WirePage {
  return { pageSize: size ?? 0, pageToken: token };
}

export function pageFromWire({ pageSize, pageToken }: WirePage): PageRequest {
  if (pageSize < 0) return failField('page_size', pageSize, 'must be 0 or higher');
  if (pageToken !== '' && findRowOf(pageToken) === undefined)
    return failField('page_token', pageToken, 'must be the next_page_token of an earlier response');
  return { size: pageSize === 0 ? undefined : pageSize, token: pageToken };
}

export interface ListRequest {
  readonly page: PageRequest;
  readonly consistency: ConsistencyName;
}

type WireListRequest = WirePage & { readonly consistency: odradek.v1.Consistency };

export function listRequestCodec(type: EncodableType<WireListRequest, WireListRequest>): Codec<ListRequest> {
  return messageCodec(
    type,
    ({ page, consistency }) => ({ ...pageToWire(page), consistency: consistencyToWire(consistency) }),
    (message) => ({ page: pageFromWire(message), consistency: consistencyFromWire(message.consistency) }),
  );
}

/**
 * Returns the page token for the key of the last item on a page. The first letter of the token is the version of its
 * format. Clients must not rely on this format.
 */
export function pageTokenOf(key: string): string {
  return `a${Buffer.from(key).toString('base64url')}`;
}

/** Returns the key that the token contains, or undefined if the token is invalid. */
export function findRowOf(pageToken: string): string | undefined {
  const key = Buffer.from(pageToken.slice(1), 'base64url').toString();
  // The token is valid only if encoding its key gives the same token again.
  return pageTokenOf(key) === pageToken ? key : undefined;
}

/** Returns undefined if the client sent no request id. The node then creates a request id. */
export function requestIdFromWire(requestId: string): string | undefined {
  if (requestId === '') return undefined;
  return /^[A-Za-z0-9-]{1,64}$/.test(requestId)
    ? requestId
    : failField('request_id', requestId, 'must consist of up to 64 letters, digits and dashes');
}

/** Returns the configs sorted by name, so that equal requests result in equal commands. */
export function configsFromWire(
  field: string,
  configs: Readonly<Record<string, string>> | null | undefined,
): ConfigSetting[] {
  const settings = Object.entries(configs ?? {});
  for (const [name, value] of settings) {
    textFrom(field, name);
    textFrom(`${field}[${name}]`, value);
  }
  return settings.sort(([left], [right]) => (left < right ? -1 : 1)).map(([name, value]) => ({ name, value }));
}

interface WireConfigChanges {
  readonly setConfigs: Readonly<Record<string, string>>;
  readonly resetConfigs: readonly string[];
}

export function configChangesToWire(changes: readonly ConfigChange[]): {
  setConfigs: Record<string, string>;
  resetConfigs: string[];
} {
  const set = changes.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value] as const]));
  const reset = changes.filter(({ value }) => value === undefined);
  return { setConfigs: Object.fromEntries(set), resetConfigs: reset.map(({ name }) => name) };
}

export function configChangesFromWire({ setConfigs, resetConfigs }: WireConfigChanges): readonly ConfigChange[] {
  const set = configsFromWire('set_configs', setConfigs);
  const reset = namesFromWire('reset_configs', resetConfigs);
  const both = reset.find((name) => set.some((each) => each.name === name));
  if (both !== undefined)
    return failField('reset_configs', both, 'must not contain a name that set_configs also contains');
  return [...set, ...reset.map((name) => ({ name, value: undefined }))];
}

/** Rejects duplicate names. */
export function namesFromWire(field: string, names: readonly string[]): readonly string[] {
  const seen = new Set<string>();
  for (const name of names) {
    textFrom(field, name);
    if (seen.has(name)) return failField(field, name, 'must be unique');
    seen.add(name);
  }
  return names;
}

/** Rejects control characters, so that terminals can show the text. */
export function textFrom(field: string, text: string): string {
  return /\p{Cc}/u.test(text) ? failField(field, text, 'must not contain control characters') : text;
}

/** Converts an optional field. If the field is missing in the message, `wire` is undefined or null. */
export function optionalFrom<Wire, Value>(
  wire: Wire | null | undefined,
  read: (wire: Wire) => Value,
): Value | undefined {
  return wire === undefined || wire === null ? undefined : read(wire);
}

export function count(field: string, wire: number | null | undefined): number {
  return valueOrFail(field, parsePosition<number>('count', wire ?? 0));
}

export function revisionFrom({ metadataRevision }: { readonly metadataRevision: number }): LogIndex {
  return valueOrFail('metadata_revision', parseLogIndex(metadataRevision));
}

export interface EnumNames<Name extends string> {
  toWire(name: Name): number;
  /** Returns the name for the number, or undefined if this release does not know the number. */
  find(wire: number): Name | undefined;
  /** Returns the name for the number. Rejects numbers that this release does not know. */
  fromWire(field: string, wire: number | null | undefined): Name;
}

export function enumNames<Name extends string>(numbers: Readonly<Record<Name, number>>): EnumNames<Name> {
  const names = new Map(Object.entries<number>(numbers).map(([name, number]) => [number, name as Name]));
  return {
    toWire: (name) => numbers[name],
    find: (wire) => names.get(wire),
    fromWire: (field, wire) =>
      names.get(wire ?? 0) ?? failField(field, wire ?? 0, `must be one of ${[...names.values()].join(', ')}`),
  };
}
