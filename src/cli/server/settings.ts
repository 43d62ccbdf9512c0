/**
 * Reads the settings of `odradek server` from the YAML file, the environment and the flags, and creates the config of
 * the node.
 */
import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { formatEndpoint, hostAndPort, portMax } from '../../base/endpoint.ts';
import { nodeId } from '../../base/ids.ts';
import { suggestion } from '../../base/nearest-name.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { checkNodeConfig, type NodeConfig } from '../../node/config.ts';
import { rolesOfData } from '../../node/start.ts';
import { usageError } from '../errors.ts';
import { releaseVersion } from '../release.ts';
import type { SettingText } from '../setting-types.ts';
import {
  settingTable,
  type Settings,
  type SettingTable,
  type SettingValues,
  type WrittenSetting,
} from './setting-table.ts';

const prefix = 'ODRADEK_';

/**
 * Reads the settings from environment variables. The variable ODRADEK_SECTION__NAME sets the setting `section.name`.
 * The function ignores variables without a double underscore, such as ODRADEK_BROKERS, because they are options of
 * commands.
 */
export function settingsFromEnvironment(environment: Readonly<Record<string, string | undefined>>): WrittenSetting[] {
  const settings: WrittenSetting[] = [];
  for (const [name, written] of Object.entries(environment)) {
    if (written === undefined || !name.startsWith(prefix) || !name.includes('__')) continue;
    const key = name.slice(prefix.length).toLowerCase().replace('__', '.');
    settings.push({ key, written, origin: name });
  }
  return settings;
}

export function settingsFromFlags(flags: readonly string[]): Result<WrittenSetting[], readonly string[]> {
  const settings: WrittenSetting[] = [];
  const problems: string[] = [];
  for (const flag of flags) {
    const equals = flag.indexOf('=');
    if (equals < 1) problems.push(`--set ${flag}: write the setting as section.name=value`);
    else settings.push({ key: flag.slice(0, equals), written: flag.slice(equals + 1), origin: '--set' });
  }
  return problems.length > 0 ? refused(problems) : ok(settings);
}

interface ResolvedSetting {
  readonly key: string;
  readonly written: SettingText;
  readonly origin: string;
  readonly secret: boolean;
}

interface Resolution<Table extends SettingTable> {
  readonly values: SettingValues<Table>;
  /** All settings, in the order of the setting table. */
  readonly settings: readonly ResolvedSetting[];
}

/**
 * Combines and checks the settings of all sources. If several sources contain a setting, the last source in `sources`
 * takes precedence. If any setting is invalid, the result contains one sentence for each problem.
 */
export function resolveSettings<Table extends SettingTable>(
  table: Table,
  sources: readonly (readonly WrittenSetting[])[],
): Result<Resolution<Table>, readonly string[]> {
  const problems: string[] = [];
  const effective = new Map<string, WrittenSetting>();
  for (const setting of sources.flat()) {
    const { key, origin } = setting;
    if (Object.hasOwn(table, key)) effective.set(key, setting);
    else problems.push(`${origin}: there is no setting ${key}${suggestion(key, Object.keys(table))}`);
  }

  const settings: ResolvedSetting[] = [];
  const values: Record<string, unknown> = {};
  for (const [key, setting] of Object.entries(table)) {
    const { written, origin } = effective.get(key) ?? { written: setting.written, origin: 'default' };
    const value = setting.read(written);
    if (value.ok) values[key] = value.value;
    else problems.push(`${origin}: ${key} is ${settingText(written, setting.secret)}, which ${value.problem}`);
    if (!setting.isFormer || effective.has(key)) settings.push({ key, written, origin, secret: setting.secret });
  }
  if (problems.length > 0) return refused(problems);
  return ok({ values: values as SettingValues<Table>, settings });
}

function settingText(written: SettingText, secret: boolean): string {
  if (secret) return '***';
  return typeof written === 'object' ? `[${written.join(', ')}]` : String(written);
}

/** The output of `--print-config`: all settings as YAML, with the origin of each value as a comment. */
export function printSettings(settings: readonly ResolvedSetting[]): string {
  const lines: string[] = [];
  let section = '';
  for (const { key, written, origin, secret } of settings) {
    const [sectionOfKey = '', name = ''] = key.split('.');
    if (sectionOfKey !== section) lines.push(`${sectionOfKey}:`);
    section = sectionOfKey;
    lines.push(`${`  ${name}: ${secret ? settingText(written, secret) : inYaml(written)}`.padEnd(44)} # ${origin}`);
  }
  return `${lines.join('\n')}\n`;
}

function inYaml(written: SettingText): string {
  if (typeof written === 'object') return `[${written.map(inYaml).join(', ')}]`;
  return typeof written === 'string' && !isPlainYaml(written) ? JSON.stringify(written) : String(written);
}

/**
 * Returns true if the text needs no quotes in YAML. For example, `[::1]:7081` needs quotes, because YAML would read the
 * text as a list.
 */
function isPlainYaml(text: string): boolean {
  const isWord = /^[\w./](?:[\w./@:-]*[\w./@-])?$/.test(text) && text.toLowerCase() !== 'null';
  return isWord && (Number.isNaN(Number(text)) || String(Number(text)) === text);
}

export interface ServerOptions {
  readonly config?: string;
  readonly data?: string;
  readonly set?: readonly string[];
  readonly printConfig?: boolean;
}

export async function resolveServerSettings(options: ServerOptions): Promise<Resolution<typeof settingTable>> {
  const flags = settingsFromFlags(options.set ?? []);
  if (!flags.ok) throw invalidSettings(flags.problem);
  const dataFlag = options.data === undefined ? [] : [{ key: 'data.path', written: options.data, origin: '--data' }];
  return settingsOf([
    options.config === undefined ? [] : await settingsFromFile(options.config),
    settingsFromEnvironment(process.env),
    flags.value,
    dataFlag,
  ]);
}

/**
 * Combines the settings of all sources. If several sources contain a setting, the last source in `sources` takes
 * precedence.
 */
export function settingsOf(sources: readonly (readonly WrittenSetting[])[]): Resolution<typeof settingTable> {
  const resolution = resolveSettings(settingTable, sources);
  if (!resolution.ok) throw invalidSettings(resolution.problem);
  return resolution.value;
}

async function settingsFromFile(path: string): Promise<readonly WrittenSetting[]> {
  let yaml: string;
  try {
    yaml = await readFile(path, 'utf8');
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw usageError(
      `cannot read the settings file ${path}: ${why}`,
      'create a settings file with: odradek config example > odradek.yaml',
    );
  }
  const { settingsFromYaml } = await import('./settings-from-yaml.ts');
  const settings = settingsFromYaml(yaml, path);
  if (!settings.ok) throw invalidSettings(settings.problem);
  return settings.value;
}

/**
 * Returns the config of the node. The function also checks rules that concern several settings, for example that the
 * maximum election timeout is longer than the minimum.
 */
export function nodeConfigOf(settings: Settings): NodeConfig {
  const roles = settings['node.roles'];
  const config: NodeConfig = {
    nodeId: nodeId(settings['node.id']),
    roles: roles.length > 0 ? roles : rolesOfData(namesIn(settings['data.path'])),
    rack: settings['broker.rack'],
    catchUpBytesPerSecond: settings['broker.catch_up_rate'],
    maintenanceRates: {
      scrub: { bytesPerSecond: settings['broker.scrub_rate'], roundMs: settings['broker.scrub_interval'] },
      compaction: {
        bytesPerSecond: settings['broker.compaction_rate'],
        keyBytesMax: settings['broker.compaction_memory'],
        checkIntervalMs: settings['broker.compaction_interval'],
      },
    },
    diskReserveBytes: settings['broker.disk_reserve'],
    version: releaseVersion(),
    apiListen: settings['api.listen'],
    peerListen: settings['peer.listen'],
    httpListen: httpEndpoint(settings),
    httpChangesAllowed: settings['http.allow_changes'],
    apiAdvertised: settings['api.advertise'],
    peerAdvertised: settings['peer.advertise'],
    kafkaListen: settings['kafka.listen'] === 'none' ? undefined : settings['kafka.listen'],
    kafkaAdvertised: settings['kafka.advertise'],
    voters: settings['quorum.voters'],
    electionTiming: {
      heartbeatMs: settings['quorum.heartbeat'],
      electionTimeoutMsMin: settings['quorum.election_timeout_min'],
      electionTimeoutMsMax: settings['quorum.election_timeout_max'],
    },
    messageBytesMax: settings['limits.message_size'],
    connectionsMax: settings['limits.connections'],
    memory: {
      connectionBytesMax: settings['limits.connection_memory'],
      listenerBytesMax: settings['limits.memory'],
    },
    callsOpenMax: settings['limits.calls_open'],
    metricsByPartition: settings['metrics.partitions'],
    stopGraceMs: settings['stop.grace'],
    topicsOnFirstUse: settings['topics.create_on_first_use'],
    securityPath: settings['security.path'],
    plaintextAllowed: settings['security.accept_plaintext'],
    tokens: {
      issuer: settings['security.token_issuer'],
      audience: settings['security.token_audience'],
      keys: settings['security.token_keys'],
      userClaim: settings['security.token_user'],
    },
    insecureNetworkAllowed: settings['security.allow_insecure_network'],
  };
  const rules = checkNodeConfig(config);
  if (!rules.ok) throw invalidSettings(rules.problem);
  return config;
}

/**
 * Returns the names of the files in a folder. If the folder cannot be read, the list is empty, and the node reports the
 * problem later, when it opens the folder.
 */
export function namesIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/**
 * Difference between the HTTP port and the API port of a node. The difference is large, so that the HTTP port does not
 * collide with the ports of other nodes on the same machine.
 */
const httpPortOffset = 200;

function httpEndpoint({ 'http.listen': http, 'api.listen': api }: Settings): string | undefined {
  if (http !== 'auto') return http === 'none' ? undefined : http;
  const { host, port } = hostAndPort(api);
  if (port === 0) return api;
  return port + httpPortOffset > portMax ? undefined : formatEndpoint({ host, port: port + httpPortOffset });
}

function invalidSettings(problems: readonly string[]): Error {
  const [first = ''] = problems;
  const message =
    problems.length === 1 ? first : `${problems.length} settings are invalid:\n  ${problems.join('\n  ')}`;
  return usageError(
    message,
    'to see all settings: odradek config example; to see the current values: odradek server --print-config',
  );
}
