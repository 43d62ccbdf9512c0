/**
 * The error messages of a node contain API names, such as `if_not_exists`. These functions replace them with the
 * commands and options of `odradek`, or with the names used in the client library.
 */

interface CallerNames {
  readonly command: string;
  readonly library: string;
}

/** The keys are names and phrases of the API. */
const callerNames: Readonly<Record<string, CallerNames>> = {
  allow_downgrade: { command: '`odradek cluster features downgrade`', library: 'allowDowngrade' },
  'call ResetOffsets with force=true': { command: 'use --force', library: 'set force: true' },
  CreateTopic: { command: '`odradek topic create`', library: 'topics.create()' },
  DeleteGroup: { command: '`odradek group delete`', library: 'groups.delete()' },
  DrainBroker: { command: '`odradek broker drain`', library: 'cluster.drainBroker()' },
  GetQuorum: { command: '`odradek quorum status`', library: 'cluster.quorum()' },
  GetTopic: { command: '`odradek topic describe`', library: 'topics.get()' },
  instance_id: { command: 'instance id', library: 'instanceId' },
  ListBrokers: { command: '`odradek broker list`', library: 'cluster.brokers()' },
  ListConfigDefinitions: { command: '`odradek cluster config explain`', library: 'cluster.configDefinitions()' },
  ListFeatures: { command: '`odradek cluster features list`', library: 'cluster.features()' },
  ListGroups: { command: '`odradek group list`', library: 'groups.list()' },
  ListTopics: { command: '`odradek topic list`', library: 'topics.list()' },
  'name the topics in the field partitions': {
    command: 'name the topics with --topic',
    library: 'name the topics in the option partitions',
  },
  'set if_not_exists': { command: 'use --if-not-exists', library: 'set ifNotExists' },
  'use a lower replication factor': {
    command: 'lower the replication factor (--replicas of `topic create` and `backup restore`, or the cluster config)',
    library: 'lower the replication factor (replicationFactor of a new topic, or the cluster config)',
  },
  UpdateFeatures: { command: '`odradek cluster features upgrade`', library: 'cluster.setFeatureLevel()' },
};

function replacer(pairs: readonly (readonly [name: string, replacement: string])[]): (text: string) => string {
  const names = new Map(pairs);
  const escaped = Array.from(names.keys(), (name) => name.replaceAll(/[.()]/g, String.raw`\$&`));
  const pattern = new RegExp(`(?<![\\w./])(?:${escaped.join('|')})(?!\\w)`, 'g');
  return (text) => text.replaceAll(pattern, (name) => names.get(name) ?? name);
}

const entries = Object.entries(callerNames);

/**
 * Adapts a message for the command line: replaces API names with command names. Some commands print messages of the
 * client library, so the function also replaces the names used in the library.
 */
export const withCommandNames = replacer(
  entries.flatMap(([name, { command, library }]) => [
    [name, command],
    [library, command],
  ]),
);

const replaceForLibrary = replacer(entries.map(([name, { library }]) => [name, library]));

/**
 * Adapts a message for the client library: replaces API names with library names, and the command `odradek` with
 * `npx odradek`. In a project that uses the client library, the command `odradek` is installed only in `node_modules`,
 * so users need `npx` to run it.
 */
export function withLibraryNames(text: string): string {
  return replaceProgramName(replaceForLibrary(text), 'npx odradek');
}

/**
 * Replaces `odradek` with `name` in commands such as `odradek cluster features list`, but not in messages such as
 * `odradek: there is no topic`.
 */
export function replaceProgramName(text: string, name: string): string {
  return text.replaceAll(/(?<![\w./-])(?:npx )?odradek(?=\s+(?:[a-z]|--?[a-z]|\[))/g, () => name);
}
