/**
 * `odradek cluster config`: reads, changes and explains the configs of the cluster, a broker, a topic or a
 * consumer group.
 */
import { resourceOf, type ConfigOwner } from '../../client/admin/cluster.ts';
import type { ConfigChange } from '../../metadata/commands.ts';
import type { ConfigEntry, ShownConfigDefinition } from '../../wire/api/configs.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { usageError } from '../errors.ts';
import { configsToSet, readBrokerId, readConfig, warnIgnoredConfigs } from '../input.ts';
import { printDetails, printListing, type ListColumn } from '../output.ts';
import { withNearestTopic } from '../topic/topics.ts';

interface ResourceOptions {
  readonly broker?: string;
  readonly topic?: string;
  readonly group?: string;
  readonly dryRun?: boolean;
}

const entryColumns: readonly ListColumn<ConfigEntry>[] = [
  { title: 'CONFIG', cell: ({ name }) => name },
  { title: 'VALUE', cell: ({ value }) => value },
  { title: 'SOURCE', cell: ({ source }) => source },
  { title: 'DYNAMIC', isWide: true, cell: ({ isDynamic }) => (isDynamic ? 'yes' : 'no') },
  { title: 'DESCRIPTION', isWide: true, cell: ({ doc }) => doc },
];

const definitionColumns: readonly ListColumn<ShownConfigDefinition>[] = [
  { title: 'CONFIG', cell: ({ name }) => name },
  { title: 'VALUES', cell: valuesOf },
  { title: 'DEFAULT', cell: ({ defaultValue }) => defaultValue },
  { title: 'SCOPES', cell: ({ scopes }) => scopes.join(', ') },
  { title: 'DESCRIPTION', isWide: true, cell: ({ doc }) => doc },
];

/** Prints the configs in `names`, or all configs if `names` is empty. */
export async function showConfigs(
  context: CommandContext,
  names: readonly string[],
  options: ResourceOptions,
): Promise<void> {
  await printListing(context, {
    rows: await fetchConfigs(context, ownerOf(options), names),
    columns: entryColumns,
    nameOf: ({ name }) => name,
    plain: (entry) => entry,
    whenEmpty: 'there are no configs',
  });
}

export function fetchConfigs(
  context: CommandContext,
  owner: ConfigOwner,
  names: readonly string[] = [],
): Promise<readonly ConfigEntry[]> {
  return withNearestTopic(context, topicOf(owner), () =>
    callCluster(context, ({ cluster }) => cluster.configs(owner, { names })),
  );
}

export async function explainConfigs(context: CommandContext, prefix = ''): Promise<void> {
  const definitions = await listAll(context, ({ cluster }) => cluster.configDefinitions());
  await printListing(context, {
    rows: definitions.filter(({ name }) => name.startsWith(prefix)),
    // If the user typed a prefix, the list of configs is short, so the table also contains their descriptions.
    columns: prefix === '' ? definitionColumns : definitionColumns.map((column) => ({ ...column, isWide: false })),
    nameOf: ({ name }) => name,
    plain: (definition) => definition,
    whenEmpty: `no config begins with ${prefix}; list all configs with: odradek cluster config explain`,
  });
}

export function setConfigs(context: CommandContext, settings: readonly string[], options: ResourceOptions) {
  const changes = settings.map((setting) => readConfig('a config', setting));
  return changeConfigs(context, changes, options);
}

export function unsetConfigs(context: CommandContext, names: readonly string[], options: ResourceOptions) {
  const changes = names.map((name) => ({ name, value: undefined }));
  return changeConfigs(context, changes, options);
}

async function changeConfigs(
  context: CommandContext,
  configs: readonly ConfigChange[],
  options: ResourceOptions,
): Promise<void> {
  const { dryRun: validateOnly = false } = options;
  const owner = ownerOf(options);
  const { revision } = await withNearestTopic(context, topicOf(owner), () =>
    callCluster(context, ({ cluster }) => cluster.setConfigs(owner, configsToSet(configs), { validateOnly })),
  );
  const changes = configs.map(({ name, value }) => (value === undefined ? `unset ${name}` : `set ${name}=${value}`));
  await printDetails(context, {
    name: configs.map(({ name }) => name).join('\n'),
    plain: { resource: resourceOf(owner), configs, changed: !validateOnly, metadataRevision: revision },
    text: () => `${ownerText(owner)}: ${validateOnly ? 'would ' : ''}${changes.join(', ')}\n`,
  });
  warnIgnoredConfigs(context.terminal, configsToSet(configs));
}

function ownerOf({ broker, topic, group }: ResourceOptions): ConfigOwner {
  if ([broker, topic, group].filter((owner) => owner !== undefined).length > 1)
    throw usageError('--broker, --topic and --group cannot be used together');
  if (group !== undefined) return { group };
  if (broker !== undefined) return { broker: readBrokerId('--broker', broker) };
  return topic === undefined ? 'cluster' : { topic };
}

function topicOf(owner: ConfigOwner): string {
  return typeof owner === 'object' && 'topic' in owner ? owner.topic : '';
}

function ownerText(owner: ConfigOwner): string {
  if (owner === 'cluster') return owner;
  if ('group' in owner) return `group ${owner.group}`;
  return 'topic' in owner ? `topic ${owner.topic}` : `broker ${owner.broker}`;
}

function valuesOf({ type, minimum, maximum, choices }: ShownConfigDefinition): string {
  if (type === 'boolean') return 'true, false';
  const range = minimum === '' ? [] : [`${type} ${minimum} to ${maximum}`];
  return [...range, ...choices].join(', ');
}
