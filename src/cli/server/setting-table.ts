/**
 * All settings of `odradek server`. This table is used to read the YAML file, the environment variables and the flags.
 * The environment variable ODRADEK_SECTION__NAME sets the setting `section.name`.
 */
import { isDialable } from '../../base/endpoint.ts';
import type { NodeRole } from '../../base/identity.ts';
import { parseNodeId, voterId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { VoterAddress } from '../../node/config.ts';
import {
  byteSize,
  choice,
  duration,
  endpoint,
  endpointOr,
  formerYesOrNo,
  listOf,
  optionalEndpoint,
  optionalText,
  text,
  wholeNumber,
  yesOrNo,
  type Setting,
  type SettingText,
} from '../setting-types.ts';

export const settingTable = {
  'node.id': wholeNumber({
    about: 'Node id, unique in the cluster. The id of a node never changes.',
    default: 1,
    min: 1,
    max: 2 ** 31 - 1,
  }),
  'node.roles': listOf({
    about: [
      'Roles of this node: quorum (a voter of the metadata quorum), broker (stores partitions), or both.',
      'Empty: the node keeps its previous roles, or has both roles if the data folder is new.',
    ].join('\n'),
    default: [],
    item: roleFrom,
  }),
  'broker.rack': optionalText({
    about:
      'Rack or zone of the broker. The cluster places the replicas of a partition in different racks. Empty: unknown.',
  }),
  'broker.catch_up_rate': byteSize({
    about: [
      'Maximum bytes per second that the broker sends to replicas that are not in sync.',
      'If this transfer delays producers, the broker reduces the rate.',
      'Exception: so that these replicas can catch up, the broker always sends faster than producers write,',
      'even if the rate then exceeds this maximum.',
    ].join('\n'),
    default: '32MiB',
    min: 64 * 1024,
    max: 1024 ** 4,
  }),
  'broker.scrub_rate': byteSize({
    about:
      'Bytes per second that the broker reads from its disk to find damaged records (scrubbing). 0B: no scrubbing.',
    default: '4MiB',
    min: 0,
    max: 1024 ** 4,
  }),
  'broker.scrub_interval': duration({
    about:
      'Minimum time from the start of one scrub to the start of the next. A scrub checks all logs of the broker for damage.',
    default: '1h',
    min: 100,
    max: 30 * 86_400_000,
  }),
  'broker.compaction_rate': byteSize({
    about: 'Bytes per second that the broker reads to compact topics with cleanup.policy=compact. 0B: no compaction.',
    default: '16MiB',
    min: 0,
    max: 1024 ** 4,
  }),
  'broker.compaction_memory': byteSize({
    about:
      'Maximum memory for the keys of the partition that is being compacted. A key needs about 21 bytes.\nIf the keys of a partition need more memory, the broker compacts the partition in several steps.',
    default: '64MiB',
    min: 64 * 1024,
    max: 64 * 1024 ** 3,
  }),
  'broker.compaction_interval': duration({
    about: 'Interval at which the broker checks whether a log needs compaction.',
    default: '15s',
    min: 100,
    max: 86_400_000,
  }),
  'broker.disk_reserve': byteSize({
    about: [
      'Minimum free space on the disk of the broker. 0B: the broker can fill the disk.',
      'If less space is free, the broker rejects new records. Clients can still read records and delete topics.',
    ].join('\n'),
    default: '64MiB',
    min: 0,
    max: 1024 ** 4,
  }),
  'data.path': text({
    about: [
      'Data folder of this node. The node creates the folder if it does not exist.',
      'Only one process at a time can use the folder.',
    ].join('\n'),
    default: './data/node',
  }),
  'api.listen': endpoint({
    about: 'Address on which this node listens for clients. Port 0 selects a free port.',
    default: '127.0.0.1:7081',
  }),
  'api.advertise': optionalEndpoint({
    about: 'Address that clients use to reach this node, if it differs from api.listen.',
  }),
  'peer.listen': endpoint({
    about: 'Address on which this node listens for other nodes. Clients must not be able to reach this address.',
    default: '127.0.0.1:7181',
  }),
  'peer.advertise': optionalEndpoint({
    about:
      'Address that other nodes use to reach this node, if it differs from peer.listen.\nIf quorum.voters contains another address for this node, the other nodes use that address.',
  }),
  'kafka.listen': endpointOr(['none'], {
    about:
      'Address on which this broker listens for Kafka clients, such as 127.0.0.1:9092.\nnone: the broker does not accept Kafka clients.',
    default: 'none',
  }),
  'kafka.advertise': optionalEndpoint({
    about: 'Address that Kafka clients use to reach this broker, if it differs from kafka.listen.',
  }),
  'http.listen': endpointOr(['auto', 'none'], {
    about: [
      'HTTP address that serves the JSON API and the pages /metrics (for Prometheus), /healthz and /readyz.',
      'auto: the address of api.listen, with 200 added to the port. none: the node has no HTTP port.',
      'The pages contain topic names, so do not make the pages public.',
    ].join('\n'),
    default: 'auto',
  }),
  'http.allow_changes': yesOrNo({
    about: [
      'true: clients of the HTTP port can change the cluster and write records, if their permissions allow this.',
      'false: clients of the HTTP port can only read, unless this port listens on a loopback address.',
    ].join('\n'),
    default: false,
  }),
  'metrics.partitions': yesOrNo({
    about:
      'true: /metrics contains about ten metrics for each partition. false: /metrics contains only totals of all partitions.',
    default: true,
  }),
  'quorum.voters': listOf({
    about: [
      'Voters of the metadata quorum at the first start of the cluster, including this node.',
      'Each voter is written as ID@HOST:PORT with its peer address, such as 1@127.0.0.1:7181.',
      'All voters need the same list. Empty: this node is the only voter.',
      'After the first start, the quorum stores the list of its voters itself.',
      'On a broker-only node, the list must contain at least one voter.',
    ].join('\n'),
    default: [],
    item: voterAddress,
  }),
  'quorum.heartbeat': duration({
    about: 'Interval at which the leader of the quorum sends heartbeats to the other voters.',
    default: '100ms',
    min: 10,
    max: 10_000,
  }),
  'quorum.election_timeout_min': duration({
    about:
      'Minimum time that a voter waits for a heartbeat before it starts an election. The value must be at least 2 * quorum.heartbeat.',
    default: '300ms',
    min: 20,
    max: 60_000,
  }),
  'quorum.election_timeout_max': duration({
    about: [
      'Maximum time that a voter waits for a heartbeat before it starts an election.',
      'Each voter waits for a random time between the minimum and the maximum.',
      'Two voters therefore rarely start an election at the same time.',
    ].join('\n'),
    default: '600ms',
    min: 30,
    max: 120_000,
  }),
  'topics.create_on_first_use': formerYesOrNo({
    about: [
      'Deprecated: use the cluster config auto.create.topics.enable.',
      'This setting applies only while auto.create.topics.enable is not set.',
    ].join('\n'),
  }),
  'limits.message_size': byteSize({
    about: [
      'Maximum size of a gRPC message that this node accepts. All nodes need the same value.',
      'If the value is less than 2MiB, set the producer option recordBytesMax (client library) below its default of 1MiB.',
    ].join('\n'),
    default: '8MiB',
    min: 64 * 1024,
    max: 64 * 1024 * 1024,
  }),
  'limits.calls_open': wholeNumber({
    about: [
      'Maximum total number of calls and streams in progress. The node rejects further calls with LIMIT_REACHED.',
      'One connection can use at most 1/16 of this number or 8 calls, whichever is larger.',
      'One remote address can use at most half of this number, unless it is a loopback address.',
      'The limits per connection and per address are lower while other clients have many calls in progress.',
      'An idle stream uses about 18 kB of memory.',
    ].join('\n'),
    default: 16_384,
    min: 16,
    max: 1_000_000,
  }),
  'limits.connections': wholeNumber({
    about: [
      'Maximum number of connections to one listener, such as api.listen.',
      'One remote address can use at most half of this number, and less while other addresses have many connections.',
      'At the limit, a new connection replaces the connection that was idle for the longest time.',
    ].join('\n'),
    default: 4096,
    min: 16,
    max: 1_000_000,
  }),
  'limits.connection_memory': byteSize({
    about: [
      'Maximum memory for the requests of one connection: incomplete messages, and batches that are not acknowledged yet.',
      'The node rejects further requests with LIMIT_REACHED or RESOURCE_EXHAUSTED.',
    ].join('\n'),
    default: '64MiB',
    min: 1024 * 1024,
    max: 1024 ** 4,
  }),
  'limits.memory': byteSize({
    about: [
      'Maximum memory for the requests and responses of all connections of a listener.',
      'If unread responses occupy half of this memory, the node closes one connection.',
      'The node chooses the connection on which the client has read nothing for the longest time.',
    ].join('\n'),
    default: '512MiB',
    min: 1024 * 1024,
    max: 1024 ** 4,
  }),
  'log.level': choice({
    about: 'Minimum level of log messages.',
    default: 'info',
    choices: ['debug', 'info', 'warn', 'error'],
  }),
  'log.format': choice({
    about: 'Format of log messages: json, pretty (readable text), or auto (pretty on a terminal, json elsewhere).',
    default: 'auto',
    choices: ['auto', 'json', 'pretty'],
  }),
  'stop.grace': duration({
    about:
      'Time that running calls get to finish after the first SIGTERM or SIGINT. A second signal stops the node immediately.',
    default: '5s',
    min: 0,
    max: 3_600_000,
  }),
  'security.path': optionalText({
    about: [
      'Folder with the certificates of this node, created by `odradek security init` or `odradek security join`.',
      'With certificates, all ports use TLS. Other nodes and clients then need a certificate from the same CA.',
      'Without certificates, the node listens only on loopback addresses.',
    ].join('\n'),
  }),
  'security.token_issuer': optionalText({
    about: [
      'Issuer of the tokens (JWT) with which clients can log in: the value of the claim `iss`.',
      'Empty: clients cannot log in with tokens.',
    ].join('\n'),
  }),
  'security.token_audience': optionalText({
    about: 'Audience of the tokens: the claim `aud` of each token must contain this value.',
  }),
  'security.token_keys': optionalText({
    about: [
      'Path or https URL of the file with the public keys of the issuer (JWKS).',
      'The node reads the file every minute.',
    ].join('\n'),
  }),
  'security.token_user': text({
    about: 'Token claim that contains the user name. Choose a claim whose value the users cannot change.',
    default: 'sub',
  }),
  'security.accept_plaintext': yesOrNo({
    about: [
      'true: the node also accepts clients and nodes without TLS. Use true only while you migrate a running cluster to TLS.',
      'Clients and nodes without TLS have full access. cluster/README.md describes the migration.',
    ].join('\n'),
    default: false,
  }),
  'security.allow_insecure_network': yesOrNo({
    about: [
      'DANGER. true: a node without certificates can listen on addresses that other machines can reach.',
      'Every client that reaches a listener then has full access.',
    ].join('\n'),
    default: false,
  }),
} as const satisfies Record<string, Setting<unknown>>;

export type SettingTable = Readonly<Record<string, Setting<unknown>>>;
export type SettingValues<Table extends SettingTable> = {
  readonly [Key in keyof Table]: Table[Key] extends Setting<infer Value> ? Value : never;
};
export type Settings = SettingValues<typeof settingTable>;

function roleFrom(written: string): Result<NodeRole, string> {
  return written === 'quorum' || written === 'broker' ? ok(written) : refused('is not quorum or broker');
}

function voterAddress(written: string): Result<VoterAddress, string> {
  const [, id = '', peerEndpoint = ''] = /^(\d+)@(.+)$/.exec(written) ?? [];
  const node = parseNodeId(Number(id));
  if (!node.ok || !isDialable(peerEndpoint)) return refused('is not ID@HOST:PORT, such as 1@127.0.0.1:7181');
  return ok({ voterId: voterId(node.value), peerEndpoint });
}

const preamble = `# Settings of an Odradek node. This file contains every setting with its default as a comment.
# To change a setting, remove the # before its name.
# The environment variable ODRADEK_SECTION__NAME and the flag --set section.name=value also set the setting section.name.
# Flags override environment variables, and environment variables override this file.
# Durations and sizes need a unit: 100ms 5s 10m 2h 7d, 64KiB 8MiB 1GiB.
# \`odradek server --config FILE --print-config\` prints the value of every setting, and the source of the value.
`;

/** The file cluster/odradek.example.yaml must contain exactly the text that this function returns. */
export function exampleConfig(table: SettingTable): string {
  const lines = [preamble.trimEnd()];
  let section = '';
  for (const [key, { about, written, isFormer }] of Object.entries(table)) {
    if (isFormer) continue;
    const [sectionOfKey = '', name = ''] = key.split('.');
    if (sectionOfKey !== section) lines.push('', `${sectionOfKey}:`);
    else lines.push('');
    section = sectionOfKey;
    for (const line of about.split('\n')) lines.push(`  # ${line}`);
    lines.push(`  #${name}: ${inYaml(written)}`);
  }
  return `${lines.join('\n')}\n`;
}

function inYaml(written: SettingText): string {
  return typeof written === 'object' || written === '' ? JSON.stringify(written) : String(written);
}

export interface WrittenSetting {
  readonly key: string;
  readonly written: SettingText;
  /** The place where the value was set, such as `odradek.yaml:12`, `ODRADEK_NODE__ID` or `--set`. */
  readonly origin: string;
}
