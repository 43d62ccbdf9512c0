/**
 * The APIs for configs: DescribeConfigs, AlterConfigs, IncrementalAlterConfigs and ListConfigResources.
 *
 * In Kafka messages, all configs have the names that Kafka uses. For example, the broker config `log.retention.ms` is
 * the default of the topic config `retention.ms`. Some values differ from those in Kafka, and some Kafka configs have
 * no effect in Odradek.
 */
import { commandOf, findResource } from '../api/cluster/configs.ts';
import { updatePaths } from '../api/metadata/topic-service.ts';
import { isAllowed } from '../api/server/access.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import type { RequestContext } from '../api/server/request-context.ts';
import { parseBrokerId, parseGroupId, type BrokerId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { ConfigChange } from '../metadata/commands.ts';
import {
  configDefinitions,
  configsSetOn,
  effectiveConfig,
  findConfigDefinition,
  type ConfigDefinition,
} from '../metadata/configs.ts';
import { defaultReplicationFactor } from '../metadata/decide-topics.ts';
import { groupsWithConfigs, type ConfigResource, type ConfigScope, type MetadataImage } from '../metadata/image.ts';
import { kafkaConfigs, type KafkaConfig } from '../metadata/kafka-configs.ts';
import { kafkaSpelling, largestInKafka, listOf, storedSpelling } from '../metadata/kafka-spelling.ts';
import { automaticInSyncMin } from '../metadata/leader-election.ts';
import { checkTopicName } from '../metadata/limits.ts';
import type { NamedResource } from '../wire/api/configs.ts';
import { findKafkaBroker, nameFromKafka, nameInKafka } from './cluster-view.ts';
import { adminErrorCode, errorFields, kafkaErrors } from './errors.ts';
import { changeEach, handle, type KafkaCall, type ServedApi } from './handler.ts';
import {
  alterConfigsApi,
  describeConfigsApi,
  incrementalAlterConfigsApi,
  listConfigResourcesApi,
} from './messages/cluster.ts';
import { atMostTwice } from './partitions.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

const topicResource = 2;
const brokerResource = 4;
/** The resource type for subscriptions to client metrics, which Odradek does not support. */
const clientMetricsResource = 16;
const groupResource = 32;

/** The numbers that Kafka uses for the source of a config value. */
const sources = { topic: 1, broker: 2, cluster: 3, startup: 4, default: 5, group: 8 } as const;

/** The numbers that Kafka uses for the types of configs. */
const types: Readonly<Record<ConfigDefinition['type']['type'] | KafkaConfig['type'], number>> = {
  boolean: 1,
  choice: 2,
  compression: 2,
  integer: 3,
  'duration-ms': 5,
  bytes: 5,
  long: 5,
  ratio: 6,
  double: 6,
  list: 7,
};

/** Cluster configs that have a different name in Kafka, with their Kafka names. */
const brokerNames: ReadonlyMap<string, string> = new Map([
  ['cleanup.policy', 'log.cleanup.policy'],
  ['delete.retention.ms', 'log.cleaner.delete.retention.ms'],
  ['max.compaction.lag.ms', 'log.cleaner.max.compaction.lag.ms'],
  ['max.message.bytes', 'message.max.bytes'],
  ['message.timestamp.after.max.ms', 'log.message.timestamp.after.max.ms'],
  ['message.timestamp.before.max.ms', 'log.message.timestamp.before.max.ms'],
  ['message.timestamp.type', 'log.message.timestamp.type'],
  ['min.cleanable.dirty.ratio', 'log.cleaner.min.cleanable.ratio'],
  ['min.compaction.lag.ms', 'log.cleaner.min.compaction.lag.ms'],
  ['retention.bytes', 'log.retention.bytes'],
  ['retention.ms', 'log.retention.ms'],
  ['segment.bytes', 'log.segment.bytes'],
  ['segment.ms', 'log.roll.ms'],
]);
/**
 * Kafka tools expect a number for this config. If the value is `auto`, each broker uses its own setting
 * `broker.catch_up_rate`. In that case, the cluster has no single rate. So the response contains the largest possible
 * number, which means "no limit".
 */
const throttledRate = 'leader.replication.throttled.rate';
/** The name of a group config is the name of the matching cluster config without this prefix. */
const groupPrefix = 'group.';
const namesAtBroker = new Map([...brokerNames].map(([name, brokerName]) => [brokerName, name]));

/** Kafka topic configs for features that Odradek does not have. The broker accepts only the values in this table. */
const fixedConfigs = new Map([
  ['errors.deadletterqueue.group.enable', 'false'],
  ['remote.log.copy.disable', 'false'],
  ['remote.log.delete.on.disable', 'false'],
  ['remote.storage.enable', 'false'],
]);

/**
 * In Kafka, the defaults of these configs come from settings in hours, such as `log.retention.hours`. Kafka has no
 * default in milliseconds for them, so the response to DescribeConfigs has no default entry in `synonyms`.
 */
const defaultsInHours: ReadonlySet<string> = new Set(['retention.ms', 'segment.ms']);
/**
 * The lowest values that Kafka allows for these configs. If Kafka allows a value but Odradek does not, the broker uses
 * the nearest supported value.
 */
const lowestInKafka = new Map([
  ['max.compaction.lag.ms', 1],
  ['max.message.bytes', 0],
  ['segment.ms', 1],
]);

type ConfigRow = ResponseOf<typeof describeConfigsApi>['results'][number]['configs'][number];
type AlteredResource = RequestOf<typeof incrementalAlterConfigsApi>['resources'][number];
type AskedResource = Pick<AlteredResource, 'resourceType' | 'resourceName'>;
type AskedChange = AlteredResource['configs'][number];

const cluster = { scope: 'cluster' } as const;

/** Returns the effective configs of a topic or a broker. The configs of a broker include all configs of the cluster. */
export function configRows(image: MetadataImage, resource: ConfigResource): readonly ConfigRow[] {
  const isTopic = resource.scope === 'topic';
  const scope = resource.scope === 'broker' ? 'cluster' : resource.scope;
  const rows = configDefinitions
    .filter(({ scopes }) => scopes.includes(scope))
    .map((definition) => rowOf(image, definition.scopes.includes(resource.scope) ? resource : cluster, definition));
  const kafkaRows = [...kafkaConfigs.values()]
    .filter(({ scopes }) => scopes.includes(resource.scope))
    .map((config) => kafkaRowOf(image, resource, config));
  return [...rows, ...kafkaRows, ...(isTopic ? fixedRows : [])].sort((one, other) => (one.name < other.name ? -1 : 1));
}

function kafkaRowOf(
  image: MetadataImage,
  resource: ConfigResource,
  { name, type, defaultValue, brokerName }: KafkaConfig,
): ConfigRow {
  const synonyms = [resource, cluster].flatMap((from) => {
    const value = configsSetOn(image, from).get(name);
    return value === undefined ? [] : [{ name, value, source: sources[from.scope] }];
  });
  const unset = { name: brokerName ?? name, value: defaultValue, source: sources.default };
  const { value, source } = synonyms[0] ?? unset;
  return {
    ...rowWithoutEffect(name, value),
    configSource: source,
    synonyms: brokerName === undefined ? synonyms : [...synonyms, unset],
    configType: types[type],
  };
}

function rowWithoutEffect(name: string, value: string): ConfigRow {
  const documentation = 'This Kafka config has no effect in Odradek.';
  return {
    name,
    value,
    readOnly: false,
    configSource: sources.default,
    isSensitive: false,
    synonyms: [],
    documentation,
  };
}

const fixedRows: readonly ConfigRow[] = Array.from(fixedConfigs, ([name, value]) => ({
  ...rowWithoutEffect(name, value),
  configType: types.boolean,
}));

const startupConfigs: ReadonlySet<string> = new Set(['advertised.listeners', 'broker.id', 'node.id']);

/** Returns the configs that a broker reads from its own configuration when it starts. */
function startupRows(call: KafkaCall, image: MetadataImage, brokerId: BrokerId): readonly ConfigRow[] {
  const broker = findKafkaBroker(call, image, brokerId);
  const listener = broker === undefined ? '' : `PLAINTEXT://${broker.host}:${broker.port}`;
  const values = [
    ['advertised.listeners', listener, 'list'],
    ['broker.id', String(brokerId), 'integer'],
    ['node.id', String(brokerId), 'integer'],
  ] as const;
  return values.map(([name, value, type]) => ({
    name,
    value,
    readOnly: true,
    configSource: sources.startup,
    isSensitive: false,
    synonyms: [{ name, value, source: sources.startup }],
    configType: types[type],
    documentation: 'The broker reads this value from its own configuration when it starts.',
  }));
}

function typeInKafka({ name, type }: ConfigDefinition): number {
  if (name === 'cleanup.policy') return types.list;
  if (name.startsWith(groupPrefix)) return types.integer;
  return type.type === 'bytes' && type.max < 2 ** 31 ? types.integer : types[type.type];
}

function configNameInKafka({ name }: ConfigDefinition, scope: ConfigScope): string {
  if (scope === 'topic') return name;
  return scope === 'group' ? name.slice(groupPrefix.length) : (brokerNames.get(name) ?? name);
}

function rowOf(image: MetadataImage, resource: ConfigResource, definition: ConfigDefinition): ConfigRow {
  const { name, doc, defaultValue } = definition;
  const { value, source } = effectiveConfig(image, resource, definition);
  // If the value is `auto`, the cluster chooses the number, so the response names the cluster as the source.
  const shownSource = value === 'auto' && name !== throttledRate ? 'cluster' : source;
  const brokerName = configNameInKafka(definition, 'cluster');
  const shownName = configNameInKafka(definition, resource.scope);
  const shown = (text: string): string => valueInKafka(image, resource, definition, text);
  const own = resource.scope === 'cluster' ? undefined : configsSetOn(image, resource).get(name);
  const ofCluster = configsSetOn(image, cluster).get(name);
  return {
    name: shownName,
    value: shown(value),
    readOnly: false,
    configSource: sources[shownSource],
    isSensitive: false,
    // The list begins with the value that is in effect, because clients use the first value of the list.
    synonyms: [
      ...(own === undefined ? [] : [{ name: shownName, value: shown(own), source: sources[resource.scope] }]),
      ...(ofCluster === undefined ? [] : [{ name: brokerName, value: shown(ofCluster), source: sources.cluster }]),
      ...(defaultsInHours.has(name) ? [] : [{ name: brokerName, value: shown(defaultValue), source: sources.default }]),
    ],
    configType: typeInKafka(definition),
    documentation: doc,
  };
}

function valueInKafka(
  image: MetadataImage,
  resource: ConfigResource,
  { name }: ConfigDefinition,
  value: string,
): string {
  if (value !== 'auto') return kafkaSpelling(name, value);
  if (name === throttledRate) return largestInKafka;
  // Kafka tools expect a number, so the response contains the current number instead of `auto`.
  const topic = resource.scope === 'topic' ? image.topics.get(resource.topicId) : undefined;
  const replicaCount = topic?.partitions[0]?.replicas.length ?? defaultReplicationFactor(image);
  return String(name === 'min.insync.replicas' ? automaticInSyncMin(replicaCount) : replicaCount);
}

function valueFromKafka(definition: ConfigDefinition, value: string): string {
  const { name, type } = definition;
  const text = storedSpelling(definition, value);
  const number = /^\d{1,19}$/.test(text) ? Number(text) : Number.NaN;
  return 'min' in type && number >= (lowestInKafka.get(name) ?? Infinity)
    ? String(Math.min(Math.max(number, type.min), type.max))
    : text;
}

function parseResource({ resourceType, resourceName }: AskedResource): Result<NamedResource, ApiProblem> {
  if (resourceType === topicResource)
    return resourceName === ''
      ? refused({ error: 'invalid-request', message: 'the name of the topic is empty' })
      : ok({ scope: 'topic', name: nameFromKafka(resourceName) });
  if (resourceType === groupResource) {
    const groupId = parseGroupId(resourceName);
    return groupId.ok
      ? ok({ scope: 'group', groupId: groupId.value } as const)
      : refused({ error: 'invalid-request', message: `${JSON.stringify(resourceName)} is not a group id` });
  }
  if (resourceType !== brokerResource) return refused(noConfigs(resourceType));
  if (resourceName === '') return ok(cluster);
  const brokerId = parseBrokerId(Number(resourceName));
  // If other spellings of the number were allowed, such as `01`, a request could name the same broker many times.
  return brokerId.ok && String(brokerId.value) === resourceName
    ? ok({ scope: 'broker', brokerId: brokerId.value } as const)
    : refused({ error: 'invalid-request', message: `${JSON.stringify(resourceName)} is not a broker id` });
}

/**
 * Returns the topic, the broker or the group with this name. If a broker does not exist, the error is INVALID_REQUEST,
 * as in Kafka.
 */
function findOwner(
  context: RequestContext,
  image: MetadataImage,
  named: NamedResource,
): Result<ConfigResource, ApiProblem> {
  const found = findResource(context, image, named);
  return found.ok || found.problem.error !== 'broker-not-registered'
    ? found
    : refused({ ...found.problem, error: 'invalid-request' });
}

function noConfigs(resourceType: number): ApiProblem {
  return {
    error: 'invalid-request',
    message: `resources of type ${resourceType} have no configs; use a topic (2), a broker (4) or a group (32)`,
  };
}

function keyOf({ resourceType, resourceName }: AskedResource): string {
  return `${resourceType} ${resourceName}`;
}

/**
 * Describes each resource at most twice. Otherwise, a small request that repeats a name could cause a very large
 * response.
 */
async function describeConfigs(
  call: KafkaCall,
  { resources, includeSynonyms, includeDocumentation }: RequestOf<typeof describeConfigsApi>,
): Promise<ResponseOf<typeof describeConfigsApi>> {
  const image = await call.metadata.read(call.context, 'local');
  return {
    results: atMostTwice(resources, keyOf).map(({ resourceType, resourceName, configurationKeys }) => {
      const rows = image.ok ? findRows(call, image.value, { resourceType, resourceName }) : image;
      // An empty list selects all configs, as in Kafka.
      const keys = new Set(configurationKeys);
      return {
        ...errorFields(rows),
        resourceType,
        resourceName,
        configs: (rows.ok ? rows.value : [])
          .filter(({ name }) => keys.size === 0 || keys.has(name))
          .map((row) => ({
            ...row,
            synonyms: includeSynonyms ? row.synonyms : [],
            documentation: includeDocumentation ? row.documentation : null,
          })),
      };
    }),
  };
}

function findRows(
  call: KafkaCall,
  image: MetadataImage,
  asked: AskedResource,
): Result<readonly ConfigRow[], ApiProblem> {
  if (asked.resourceType === clientMetricsResource && asked.resourceName !== '') return ok([]);
  const named = parseResource(asked);
  if (asked.resourceType === topicResource && !checkTopicName(asked.resourceName).ok)
    return refused({ error: 'invalid-topic', message: `${JSON.stringify(asked.resourceName)} is not a topic name` });
  const found = named.ok ? findOwner(call.context, image, named.value) : named;
  if (!found.ok) return found;
  const resource = found.value;
  const rows = configRows(image, resource);
  if (resource.scope === 'broker') return ok([...rows, ...startupRows(call, image, resource.brokerId)]);
  if (resource.scope !== 'cluster') return ok(rows);
  // A broker resource with an empty name means all brokers. For this resource, the response contains only the values
  // that are set for all brokers.
  const own = new Set([...configsSetOn(image, cluster).keys()].map((name) => brokerNames.get(name) ?? name));
  return ok(rows.filter(({ name }) => own.has(name)));
}

/** Numbers of the operations in IncrementalAlterConfigs. */
const setOperation = 0;
const deleteOperation = 1;
const appendOperation = 2;
const subtractOperation = 3;

/** Returns the config changes to store. */
export function readChanges(
  asked: readonly { readonly name: string; readonly value: string | null | undefined }[],
  scope: ConfigScope,
): Result<readonly ConfigChange[], ApiProblem> {
  const changes = new Map<string, ConfigChange>();
  for (const { name: askedName, value } of asked) {
    const name = configNameFromKafka(askedName, scope);
    if (value === null) return refused(invalidConfig(`the config ${name} has no value`));
    const isOfBroker = scope === 'cluster' || scope === 'broker';
    if (isOfBroker && startupConfigs.has(askedName))
      return refused({
        error: 'invalid-request',
        message: `requests cannot change ${askedName}: the broker reads this config only when it starts`,
      });
    if (changes.has(name)) return refused(configOccursTwice(name));
    const definition = findConfigDefinition(name);
    const fixed = fixedConfigs.get(name);
    if (fixed !== undefined && value !== undefined && value !== fixed)
      return refused(
        invalidConfig(
          `the config ${name} can only be ${fixed}, because Odradek does not have the feature that this config controls`,
        ),
      );
    // Deleting an unknown config succeeds, because the config has no value anyway.
    const isKnown = definition !== undefined || kafkaConfigs.has(name);
    // Kafka accepts unknown broker configs, because they can belong to plugins. This function accepts and ignores them.
    const isPlugin = isOfBroker && (!isKnown || brokerNames.has(askedName));
    if (fixed === undefined && !isPlugin && (isKnown || value !== undefined))
      changes.set(name, {
        name,
        value: value === undefined || !definition ? value : valueFromKafka(definition, value),
      });
  }
  return ok([...changes.values()]);
}

function configNameFromKafka(name: string, scope: ConfigScope): string {
  if (scope === 'topic' || kafkaConfigs.has(name)) return name;
  return scope === 'group' ? `${groupPrefix}${name}` : (namesAtBroker.get(name) ?? name);
}

function configOccursTwice(name: string): ApiProblem {
  return { error: 'invalid-request', message: `the request contains the config ${name} twice` };
}

function invalidConfig(message: string): ApiProblem {
  return { error: 'invalid-config', message };
}

/** Returns the value of the config after the operation, or undefined if the operation deletes the config. */
function valueAfter(
  image: MetadataImage,
  resource: ConfigResource,
  { name, configOperation, value }: AskedChange,
): Result<string | null | undefined, ApiProblem> {
  if (configOperation === setOperation) return ok(value);
  if (configOperation === deleteOperation) return ok(undefined);
  if (configOperation !== appendOperation && configOperation !== subtractOperation)
    return refused({ error: 'invalid-request', message: `the operation ${configOperation} does not exist` });
  const row = configRows(image, resource).find((one) => one.name === name);
  if (row?.configType !== types.list)
    return refused(invalidConfig(`the config ${name} is not a list, so no element can be added or removed`));
  const current = (row.value ?? '').split(',');
  const elements = (value ?? '').split(',').map((element) => element.trim());
  return ok(
    listOf(
      configOperation === appendOperation
        ? [...current, ...elements]
        : current.filter((element) => !elements.includes(element)),
    ),
  );
}

interface ChangedResource extends AskedResource {
  readonly configs: readonly (Pick<AskedChange, 'name' | 'value'> & Partial<AskedChange>)[];
}

/**
 * Returns an error message for each invalid resource. A resource is invalid if it occurs several times in the request,
 * or if a new config value is missing.
 */
function findInvalidResources(resources: readonly ChangedResource[]): ReadonlyMap<ChangedResource, string> {
  const problems = new Map<ChangedResource, string>();
  const known = new Map<string, ChangedResource>();
  for (const resource of resources) {
    const { resourceName, configs } = resource;
    const empty = configs.find(({ value, configOperation }) => value === null && configOperation !== deleteOperation);
    if (empty !== undefined) problems.set(resource, `the config ${empty.name} has no value`);
    const earlier = known.get(keyOf(resource));
    if (earlier !== undefined)
      for (const one of [earlier, resource]) problems.set(one, `the request contains ${resourceName} several times`);
    known.set(keyOf(resource), resource);
  }
  return problems;
}

type Alteration<Resource> = (
  image: MetadataImage,
  found: ConfigResource,
  resource: Resource,
) => Result<readonly ConfigChange[], ApiProblem>;

/**
 * Sends the changes of each resource to the controller. `changesOf` extracts the changes of one resource from the
 * request.
 */
async function alterResources<Resource extends ChangedResource>(
  { metadata, context }: KafkaCall,
  { resources, validateOnly }: { readonly resources: readonly Resource[]; readonly validateOnly: boolean },
  changesOf: Alteration<Resource>,
): Promise<ResponseOf<typeof alterConfigsApi>> {
  const image = await metadata.read(context, 'linearizable');
  const invalid = findInvalidResources(resources);
  const alter = async (asked: Resource): Promise<Result<unknown, ApiProblem>> => {
    if (!image.ok) return image;
    const message = invalid.get(asked);
    if (message !== undefined) return refused({ error: 'invalid-request', message });
    const resource = parseResource(asked);
    const found = resource.ok ? findOwner(context, image.value, resource.value) : resource;
    const configs = found.ok ? changesOf(image.value, found.value, asked) : found;
    if (!resource.ok || !configs.ok || configs.value.length === 0) return configs;
    const command = commandOf({ resource: resource.value, configs: configs.value, validateOnly });
    const type = command.type === 'update-topic' ? 'topic-updated' : 'configs-updated';
    return metadata.change(context, type, { command, requestId: undefined, paths: updatePaths });
  };
  return {
    responses: await changeEach(resources, async (asked) => {
      const { resourceType, resourceName } = asked;
      return { ...errorFields(await alter(asked)), resourceType, resourceName };
    }),
  };
}

/** Replaces all configs of each resource: the broker deletes the config values that are not in the request. */
function alterConfigs(
  call: KafkaCall,
  request: RequestOf<typeof alterConfigsApi>,
): Promise<ResponseOf<typeof alterConfigsApi>> {
  return alterResources(call, request, (image, found, { configs }) => {
    const changes = readChanges(configs, found.scope);
    if (!changes.ok) return changes;
    const deleted = [...configsSetOn(image, found).keys()].filter(
      (name) => !changes.value.some((change) => change.name === name),
    );
    return ok([...changes.value, ...deleted.map((name) => ({ name, value: undefined }))]);
  });
}

function incrementalAlterConfigs(
  call: KafkaCall,
  request: RequestOf<typeof incrementalAlterConfigsApi>,
): Promise<ResponseOf<typeof incrementalAlterConfigsApi>> {
  return alterResources(call, request, (image, found, { configs }) => {
    const asked = new Map<string, { name: string; value: string | null | undefined }>();
    for (const change of configs) {
      // `readChanges` also rejects a repeated config, but only after this loop. Without this check, `valueAfter` could
      // read all configs again for each repetition.
      if (asked.has(change.name)) return refused(configOccursTwice(change.name));
      const value = valueAfter(image, found, change);
      if (!value.ok) return value;
      asked.set(change.name, { name: change.name, value: value.value });
    }
    return readChanges([...asked.values()], found.scope);
  });
}

/**
 * Lists all topics, all brokers, and the groups for which configs are set. A request of version 0 lists only client
 * metrics resources, which do not exist in Odradek.
 */
async function listConfigResources(
  { version, metadata, context }: KafkaCall,
  { resourceTypes }: RequestOf<typeof listConfigResourcesApi>,
): Promise<ResponseOf<typeof listConfigResourcesApi>> {
  const image = await metadata.read(context, 'local');
  if (!image.ok) return { errorCode: adminErrorCode(image.problem), configResources: [] };
  const { topicIdsByName, brokers } = image.value;
  const groups = groupsWithConfigs(image.value).filter((name) =>
    isAllowed(context.identity, image.value, { operation: 'describe-configs', resource: 'group', name }),
  );
  const resources = [
    ...[...topicIdsByName.keys()].map((name) => ({ resourceName: nameInKafka(name), resourceType: topicResource })),
    ...[...brokers.keys()].map((brokerId) => ({ resourceName: String(brokerId), resourceType: brokerResource })),
    ...groups.map((groupId) => ({ resourceName: groupId, resourceType: groupResource })),
  ];
  const askedTypes = new Set(resourceTypes);
  const isAsked = (type: number): boolean => askedTypes.size === 0 || askedTypes.has(type);
  return {
    errorCode: kafkaErrors.none,
    configResources: version === 0 ? [] : resources.filter(({ resourceType }) => isAsked(resourceType)),
  };
}

export const configApis: readonly ServedApi[] = [
  handle(describeConfigsApi, describeConfigs),
  handle(alterConfigsApi, alterConfigs, { needsController: true }),
  handle(incrementalAlterConfigsApi, incrementalAlterConfigs, { needsController: true }),
  handle(listConfigResourcesApi, listConfigResources),
];
