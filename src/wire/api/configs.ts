/**
 * Messages of `odradek.v1.ClusterService` about configs and features.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { parseBrokerId, parseGroupId, type BrokerId, type GroupId } from '../../base/ids.ts';
import type { LogIndex } from '../../base/positions.ts';
import type { ConfigChange, FeatureUpdate } from '../../metadata/commands.ts';
import type { Codec } from '../../ports/codec.ts';
import { messageCodec, failField, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  configChangesFromWire,
  configChangesToWire,
  consistencyFromWire,
  consistencyToWire,
  count,
  enumNames,
  listRequestCodec,
  namesFromWire,
  pageFromWire,
  pageToWire,
  requestIdFromWire,
  revisionFrom,
  type ConsistencyName,
  type PageRequest,
} from '../request-fields.ts';

interface RevisionMessageType {
  encode(message: { metadataRevision: number }): { finish(): Uint8Array };
  decode(bytes: Uint8Array): { metadataRevision: number };
}

export interface RevisionResponse {
  readonly revision: LogIndex;
}

export const updateConfigsResponseCodec = revisionResponseCodec(odradek.v1.UpdateConfigsResponse);
export const updateFeaturesResponseCodec = revisionResponseCodec(odradek.v1.UpdateFeaturesResponse);

function revisionResponseCodec(type: RevisionMessageType): Codec<RevisionResponse> {
  return messageCodec(
    type,
    ({ revision }) => ({ metadataRevision: revision }),
    (message) => ({ revision: revisionFrom(message) }),
  );
}

const wire = odradek.v1;

/** A resource that has configs. A topic is identified by its name, not by its id. */
export type NamedResource =
  | { readonly scope: 'cluster' }
  | { readonly scope: 'broker'; readonly brokerId: BrokerId }
  | { readonly scope: 'topic'; readonly name: string }
  | { readonly scope: 'group'; readonly groupId: GroupId };

export type ConfigScopeName = NamedResource['scope'];
export type ConfigSourceName = ConfigScopeName | 'default';
export type ConfigTypeName = 'boolean' | 'integer' | 'duration-ms' | 'bytes' | 'choice' | 'ratio';

export interface GetConfigsRequest {
  readonly resource: NamedResource;
  /** If the list is empty, the request selects all configs. */
  readonly names: readonly string[];
  readonly consistency: ConsistencyName;
}

export interface ConfigEntry {
  readonly name: string;
  readonly value: string;
  readonly source: ConfigSourceName;
  readonly doc: string;
  readonly isDynamic: boolean;
}

export interface GetConfigsResponse {
  readonly configs: readonly ConfigEntry[];
  readonly revision: LogIndex;
}

export interface UpdateConfigsRequest {
  readonly resource: NamedResource;
  readonly configs: readonly ConfigChange[];
  readonly validateOnly: boolean;
  readonly requestId: string | undefined;
}

export interface ListConfigDefinitionsRequest {
  /** If the scope is undefined, the response contains all configs. */
  readonly scope: ConfigScopeName | undefined;
  readonly page: PageRequest;
}

export interface ShownConfigDefinition {
  readonly name: string;
  readonly type: ConfigTypeName;
  readonly defaultValue: string;
  readonly doc: string;
  readonly scopes: readonly ConfigScopeName[];
  readonly isDynamic: boolean;
  readonly choices: readonly string[];
  /** Minimum value of the config; empty if the config has no minimum. */
  readonly minimum: string;
  readonly maximum: string;
}

export interface ListConfigDefinitionsResponse {
  readonly definitions: readonly ShownConfigDefinition[];
  readonly nextPageToken: string;
}

const scopes = enumNames<ConfigScopeName>({
  cluster: wire.ConfigScope.CONFIG_SCOPE_CLUSTER,
  broker: wire.ConfigScope.CONFIG_SCOPE_BROKER,
  topic: wire.ConfigScope.CONFIG_SCOPE_TOPIC,
  group: wire.ConfigScope.CONFIG_SCOPE_GROUP,
});

const sources = enumNames<ConfigSourceName>({
  default: wire.ConfigSource.CONFIG_SOURCE_DEFAULT,
  cluster: wire.ConfigSource.CONFIG_SOURCE_CLUSTER,
  broker: wire.ConfigSource.CONFIG_SOURCE_BROKER,
  topic: wire.ConfigSource.CONFIG_SOURCE_TOPIC,
  group: wire.ConfigSource.CONFIG_SOURCE_GROUP,
});

const types = enumNames<ConfigTypeName>({
  boolean: wire.ConfigType.CONFIG_TYPE_BOOLEAN,
  integer: wire.ConfigType.CONFIG_TYPE_INTEGER,
  'duration-ms': wire.ConfigType.CONFIG_TYPE_DURATION_MS,
  bytes: wire.ConfigType.CONFIG_TYPE_BYTES,
  choice: wire.ConfigType.CONFIG_TYPE_CHOICE,
  ratio: wire.ConfigType.CONFIG_TYPE_RATIO,
});

export const getConfigsRequestCodec: Codec<GetConfigsRequest> = messageCodec(
  wire.GetConfigsRequest,
  ({ resource, names, consistency }) => ({
    resource: resourceToWire(resource),
    names: [...names],
    consistency: consistencyToWire(consistency),
  }),
  (message) => ({
    resource: resourceFromWire(message.resource),
    names: namesFromWire('names', message.names),
    consistency: consistencyFromWire(message.consistency),
  }),
);

export const getConfigsResponseCodec: Codec<GetConfigsResponse> = messageCodec(
  wire.GetConfigsResponse,
  ({ configs, revision }) => ({ configs: configs.map(entryToWire), metadataRevision: revision }),
  (message) => ({ configs: message.configs.map(entryFromWire), revision: revisionFrom(message) }),
);

export const updateConfigsRequestCodec: Codec<UpdateConfigsRequest> = messageCodec(
  wire.UpdateConfigsRequest,
  ({ resource, configs, validateOnly, requestId }) => ({
    resource: resourceToWire(resource),
    ...configChangesToWire(configs),
    validateOnly,
    requestId: requestId ?? '',
  }),
  (message) => ({
    resource: resourceFromWire(message.resource),
    configs: configChangesFromWire(message),
    validateOnly: message.validateOnly,
    requestId: requestIdFromWire(message.requestId),
  }),
);

export const listConfigDefinitionsRequestCodec: Codec<ListConfigDefinitionsRequest> = messageCodec(
  wire.ListConfigDefinitionsRequest,
  ({ scope, page }) => ({
    scope: scope === undefined ? wire.ConfigScope.CONFIG_SCOPE_UNSPECIFIED : scopes.toWire(scope),
    ...pageToWire(page),
  }),
  (message) => ({
    scope:
      message.scope === wire.ConfigScope.CONFIG_SCOPE_UNSPECIFIED ? undefined : scopes.fromWire('scope', message.scope),
    page: pageFromWire(message),
  }),
);

export const listConfigDefinitionsResponseCodec: Codec<ListConfigDefinitionsResponse> = messageCodec(
  wire.ListConfigDefinitionsResponse,
  ({ definitions, nextPageToken }) => ({ definitions: definitions.map(definitionToWire), nextPageToken }),
  ({ definitions, nextPageToken }) => ({ definitions: definitions.map(definitionFromWire), nextPageToken }),
);

function resourceToWire(resource: NamedResource): odradek.v1.ConfigResource.$Properties {
  const scope = scopes.toWire(resource.scope);
  switch (resource.scope) {
    case 'cluster':
      return { scope };
    case 'broker':
      return { scope, name: String(resource.brokerId) };
    case 'topic':
      return { scope, name: resource.name };
    case 'group':
      return { scope, name: resource.groupId };
    default:
      return assertUnreachable(resource);
  }
}

function resourceFromWire(message: odradek.v1.ConfigResource.$Properties | null | undefined): NamedResource {
  const scope = scopes.fromWire('resource.scope', message?.scope);
  const name = message?.name ?? '';
  if (scope === 'topic') return { scope, name };
  if (scope === 'group') return { scope, groupId: valueOrFail('resource.name', parseGroupId(name)) };
  if (scope === 'broker') {
    const written = /^[1-9]\d{0,9}$/.test(name) ? Number(name) : name;
    return { scope, brokerId: valueOrFail('resource.name', parseBrokerId(written)) };
  }
  return name === '' ? { scope } : failField('resource.name', name, 'must be empty if the scope is cluster');
}

function entryToWire({ source, ...entry }: ConfigEntry): odradek.v1.ConfigEntry.$Properties {
  return {
    name: entry.name,
    value: entry.value,
    source: sources.toWire(source),
    doc: entry.doc,
    dynamic: entry.isDynamic,
  };
}

function entryFromWire(message: odradek.v1.ConfigEntry.$Properties): ConfigEntry {
  return {
    name: message.name ?? '',
    value: message.value ?? '',
    source: sources.fromWire('configs.source', message.source),
    doc: message.doc ?? '',
    isDynamic: message.dynamic ?? false,
  };
}

function definitionToWire(definition: ShownConfigDefinition): odradek.v1.ConfigDefinition.$Properties {
  const { name, type, defaultValue, doc, isDynamic, choices, minimum, maximum } = definition;
  return {
    name,
    type: types.toWire(type),
    defaultValue,
    doc,
    scopes: definition.scopes.map((scope) => scopes.toWire(scope)),
    dynamic: isDynamic,
    choices: [...choices],
    minimum,
    maximum,
  };
}

function definitionFromWire(message: odradek.v1.ConfigDefinition.$Properties): ShownConfigDefinition {
  return {
    name: message.name ?? '',
    type: types.fromWire('definitions.type', message.type),
    defaultValue: message.defaultValue ?? '',
    doc: message.doc ?? '',
    scopes: (message.scopes ?? []).map((scope) => scopes.fromWire('definitions.scopes', scope)),
    isDynamic: message.dynamic ?? false,
    choices: message.choices ?? [],
    minimum: message.minimum ?? '',
    maximum: message.maximum ?? '',
  };
}

export interface ShownFeature {
  readonly name: string;
  readonly doc: string;
  /** Current level of the feature in the cluster; 0 if the feature is disabled. */
  readonly level: number;
  /** Lowest level that the responding node supports. */
  readonly levelMin: number;
  readonly levelMax: number;
}

export interface ListFeaturesResponse {
  readonly features: readonly ShownFeature[];
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

export interface UpdateFeaturesRequest {
  readonly updates: readonly FeatureUpdate[];
  readonly validateOnly: boolean;
  readonly requestId: string | undefined;
}

export const listFeaturesRequestCodec = listRequestCodec(wire.ListFeaturesRequest);

export const listFeaturesResponseCodec: Codec<ListFeaturesResponse> = messageCodec(
  wire.ListFeaturesResponse,
  ({ features, nextPageToken, revision }) => ({
    features: features.map((feature) => ({ ...feature })),
    nextPageToken,
    metadataRevision: revision,
  }),
  (message) => ({
    features: message.features.map((feature) => ({
      name: feature.name ?? '',
      doc: feature.doc ?? '',
      level: count('features.level', feature.level),
      levelMin: count('features.level_min', feature.levelMin),
      levelMax: count('features.level_max', feature.levelMax),
    })),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);

export const updateFeaturesRequestCodec: Codec<UpdateFeaturesRequest> = messageCodec(
  wire.UpdateFeaturesRequest,
  ({ updates, validateOnly, requestId }) => ({
    updates: updates.map((update) => ({ ...update })),
    validateOnly,
    requestId: requestId ?? '',
  }),
  (message) => {
    namesFromWire(
      'updates.name',
      message.updates.map(({ name }) => name ?? ''),
    );
    return {
      updates: message.updates.map(updateFromWire),
      validateOnly: message.validateOnly,
      requestId: requestIdFromWire(message.requestId),
    };
  },
);

function updateFromWire(message: odradek.v1.FeatureUpdate.$Properties, at: number): FeatureUpdate {
  const level = message.level ?? 0;
  if (level < 0) return failField(`updates[${at}].level`, level, 'must be 0 or higher');
  return { name: message.name ?? '', level, allowDowngrade: message.allowDowngrade ?? false };
}
