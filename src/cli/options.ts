/**
 * The options that all commands share, and the file that stores the contexts. A context is a name for a cluster.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import type { ChannelTls } from '../adapters/grpc/options.ts';
import { isDialable } from '../base/endpoint.ts';
import { suggestion } from '../base/nearest-name.ts';
import { CliError, usageError } from './errors.ts';
import { duration } from './setting-types.ts';

export const outputFormats = ['table', 'wide', 'json', 'ndjson', 'yaml', 'name'] as const;
export type OutputFormat = (typeof outputFormats)[number];

export interface OutputOptions {
  readonly output: OutputFormat;
}

export interface CommonOptions extends OutputOptions {
  /** A command tries these endpoints in order. */
  readonly brokers: readonly string[];
  /**
   * The environment variable or the context from which `brokers` was read. It is undefined if the user typed
   * `--brokers`.
   */
  readonly brokersFrom?: string;
  readonly timeoutMs: number;
  readonly progressTimeoutMs: number;
  /** TLS settings for connections to the nodes, or undefined for a cluster without TLS. */
  readonly tls?: ChannelTls | undefined;
  /**
   * True if the user has chosen a cluster. If false, `brokers` contains the default endpoints on this machine, and
   * `findLocalCluster` searches for a cluster there.
   */
  readonly isClusterNamed?: boolean;
  /** Replaces the hint that recommends `odradek cluster health` if the cluster is unavailable. */
  readonly stoppedHint?: string;
}

export interface WrittenOptions {
  readonly brokers?: string;
  readonly context?: string;
  readonly output: string;
  readonly timeout?: string;
  /** File with a private key, its certificate and the CA of the cluster. */
  readonly cert?: string;
  readonly ca?: string;
  readonly user?: string;
  readonly tokenFile?: string;
}

/**
 * The API ports of a cluster on this machine: 7091 to 7093 for `odradek dev` and `make up`, and 7081 to 7083 for `make
 * quorum`.
 */
const localPorts = [7091, 7092, 7093, 7081, 7082, 7083];
/** The API port in the node settings that `odradek security` generates. */
export const secureApiPort = 7081;
const localEndpoints = localPorts.map((port) => `127.0.0.1:${port}`);

export function readCommonOptions(written: WrittenOptions): CommonOptions {
  const named = readNamedCluster(written);
  const { output } = readOutputOptions(written);
  return {
    brokers: named?.brokers ?? localEndpoints,
    ...(named?.brokersFrom !== undefined && { brokersFrom: named.brokersFrom }),
    tls: tlsFrom(readTls(written), named?.tls),
    isClusterNamed: named !== undefined,
    output,
    timeoutMs: readTimeout(written.timeout ?? '5s'),
    // The default of one minute is long enough for a leader election, even on a busy machine.
    progressTimeoutMs: readTimeout(written.timeout ?? '1m'),
  };
}

/**
 * Merges the TLS settings from the command-line options with those from the context. The options take precedence. If
 * the options contain no CA, the CA of the context applies.
 */
function tlsFrom(own: ChannelTls | undefined, ofContext: ChannelTls | undefined): ChannelTls | undefined {
  return own && ofContext ? { ...own, ca: own.ca ?? ofContext.ca } : (own ?? ofContext);
}

const timeoutSetting = duration({ about: '', default: '5s', min: 1, max: 3_600_000 });

function readTimeout(written: string): number {
  const timeoutMs = timeoutSetting.read(written);
  if (timeoutMs.ok) return timeoutMs.value;
  throw usageError(`--timeout is ${written}, which ${timeoutMs.problem}`);
}

export function readOutputOptions({ output }: Pick<WrittenOptions, 'output'>): OutputOptions {
  return { output: readChoice('--output', output, outputFormats) };
}

export function readChoice<const Choice extends string>(
  what: string,
  written: string,
  choices: readonly Choice[],
): Choice {
  const choice = choices.find((each) => each === written);
  if (choice !== undefined) return choice;
  throw usageError(`${what} is ${written}, which is not one of ${choices.join(', ')}${suggestion(written, choices)}`);
}

export type CredentialOptions = Pick<WrittenOptions, 'cert' | 'ca' | 'user' | 'tokenFile'>;

export type NamedCluster = Pick<CommonOptions, 'brokers' | 'brokersFrom' | 'tls'>;

/** Reads the endpoints from an option, the environment or the current context, in this order. */
function readNamedCluster({ brokers, context }: WrittenOptions): NamedCluster | undefined {
  if (brokers !== undefined) return withCredentials({ brokers: readEndpoints('--brokers', brokers) }, context);
  if (context !== undefined) return clusterOf(readContexts(), context);
  const { ODRADEK_BROKERS: ofEnvironment } = process.env;
  if (ofEnvironment !== undefined)
    return withCredentials({
      brokers: readEndpoints('ODRADEK_BROKERS', ofEnvironment),
      brokersFrom: 'ODRADEK_BROKERS',
    });
  const contexts = readContexts();
  return contexts.current === undefined ? undefined : clusterOf(contexts, contexts.current);
}

/**
 * Adds the credentials of the context `contextName` to `cluster`. Without `contextName`, the function uses the current
 * context, but only if that context contains all endpoints of `cluster`. Without this check, the command could send the
 * password to the wrong cluster.
 */
function withCredentials(cluster: NamedCluster, contextName?: string): NamedCluster {
  const contexts = readContexts();
  const name = contextName ?? contexts.current;
  if (name === undefined) return cluster;
  const { brokers, tls } = clusterOf(contexts, name);
  const isSameCluster = contextName !== undefined || cluster.brokers.every((endpoint) => brokers.includes(endpoint));
  return isSameCluster ? { ...cluster, tls } : cluster;
}

export function readCluster(what: string, written: string): NamedCluster {
  return written.includes(':') ? { brokers: readEndpoints(what, written) } : clusterOf(readContexts(), written);
}

function clusterOf(contexts: ClusterContexts, name: string): NamedCluster {
  const brokers = readEndpoints(`context ${name}`, findContext(contexts, name));
  const { certificates = {} } = contexts;
  const stored = Object.hasOwn(certificates, name) ? certificates[name] : undefined;
  return { brokers, brokersFrom: `the context ${name}`, tls: stored && tlsOf(stored) };
}

/** `ca` and `cert` hold the contents of PEM files. `cert` contains a private key and its certificate. */
export interface StoredCredentials {
  readonly ca?: string;
  readonly cert?: string;
  readonly login?: { readonly user: string; readonly password: string };
  readonly token?: string;
  /** Absolute path of a file that contains the current token. */
  readonly tokenFile?: string;
}

/** Returns the credentials from the options or the environment, or undefined if neither contains credentials. */
export function readCredentials({ cert, ca, user, tokenFile }: CredentialOptions): StoredCredentials | undefined {
  // If the user typed --cert, --user or --token-file, the command ignores the environment variables for the
  // certificate, the user name and the tokens.
  const isGiven = [cert, user, tokenFile].some((option) => option !== undefined);
  const environment = isGiven ? {} : process.env;
  const {
    ODRADEK_CERT: certOfEnvironment,
    ODRADEK_TOKEN_FILE: tokenFileOfEnvironment,
    ODRADEK_TOKEN: token,
  } = environment;
  const [certPath, caPath] = [cert ?? certOfEnvironment, ca ?? process.env['ODRADEK_CA']];
  const tokenPath = tokenFile ?? tokenFileOfEnvironment;
  if (tokenPath !== undefined && !existsSync(tokenPath))
    throw usageError(`--token-file is ${tokenPath}, which does not exist`);
  const login = readLogin(user ?? environment['ODRADEK_USER']);
  if ([certPath, caPath, tokenPath, token, login].every((one) => one === undefined)) return undefined;
  return {
    ...(login && { login }),
    ...(token !== undefined && { token }),
    ...(tokenPath !== undefined && { tokenFile: resolve(tokenPath) }),
    ...(certPath !== undefined && { cert: readPem('--cert', certPath) }),
    ...(caPath !== undefined && { ca: readPem('--ca', caPath) }),
  };
}

function readLogin(user: string | undefined): StoredCredentials['login'] {
  if (user === undefined) return undefined;
  const { ODRADEK_PASSWORD: password } = process.env;
  if (password !== undefined) return { user, password };
  throw usageError('--user needs a password', 'set the environment variable ODRADEK_PASSWORD');
}

function readTls(written: WrittenOptions): ChannelTls | undefined {
  const files = readCredentials(written);
  return files && tlsOf(files);
}

/**
 * Converts credentials to the TLS settings of a client. If `ca` is undefined, the function uses the CA certificates in
 * `cert`, because files such as `admin.pem` also contain the CA.
 */
function tlsOf({ cert, ca, login, token, tokenFile }: StoredCredentials): ChannelTls {
  const [, ...cas] = cert?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const trusted = ca ?? (cas.length === 0 ? undefined : cas.join('\n'));
  const pem = cert === undefined ? undefined : Buffer.from(cert);
  return {
    ca: trusted === undefined ? undefined : Buffer.from(trusted),
    identity: pem && { key: pem, cert: pem },
    login,
    token: tokenFile === undefined ? token : () => readFile(tokenFile, 'utf8'),
  };
}

function readPem(option: string, path: string): string {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    throw usageError(`${option} is ${path}, which cannot be read: ${String(error)}`);
  }
  if (text.includes('-----BEGIN CERTIFICATE-----')) return text;
  throw usageError(`${option} is ${path}, which contains no certificate in PEM format`);
}

export function readEndpoints(what: string, written: string): readonly string[] {
  const endpoints = written
    .split(',')
    .map((each) => each.trim())
    .filter((each) => each !== '');
  const invalid = endpoints.find((each) => !isDialable(each));
  if (invalid === undefined && endpoints.length > 0) return endpoints;
  throw usageError(
    `${what} is ${JSON.stringify(invalid ?? written)}, which is not HOST:PORT[,HOST:PORT...]`,
    'for example: odradek -b 127.0.0.1:7081 quorum status',
  );
}

export interface ClusterContexts {
  readonly current?: string;
  /** The keys are context names, and the values have the format of --brokers. */
  readonly brokers: Readonly<Record<string, string>>;
  /** The keys are context names. */
  readonly certificates?: Readonly<Record<string, StoredCredentials>>;
}

export function contextsPath(): string {
  const { ODRADEK_CONTEXTS: path, XDG_CONFIG_HOME: folder } = process.env;
  return (
    path ?? join(folder === undefined || folder === '' ? join(homedir(), '.config') : folder, 'odradek/contexts.json')
  );
}

export function readContexts(): ClusterContexts {
  const path = contextsPath();
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return { brokers: {} };
    throw new CliError({ exit: 'failed', message: `cannot read ${path}: ${String(error)}` }, error);
  }
  const contexts = parseContexts(text);
  if (contexts !== undefined) return contexts;
  throw new CliError({
    exit: 'failed',
    message: `the file ${path} does not contain valid contexts`,
    hint: 'delete the file, or correct the file as in this example: {"current": "prod", "brokers": {"prod": "node1:7091,node2:7091"}}',
  });
}

function parseContexts(text: string): ClusterContexts | undefined {
  try {
    const { current, brokers, certificates = {} } = JSON.parse(text) as Record<string, unknown>;
    if (typeof certificates !== 'object' || certificates === null) return undefined;
    if (typeof brokers !== 'object' || brokers === null) return undefined;
    if (!Object.values(brokers).every((each) => typeof each === 'string')) return undefined;
    return {
      ...(typeof current === 'string' ? { current } : {}),
      brokers: { ...(brokers as ClusterContexts['brokers']) },
      certificates: { ...(certificates as ClusterContexts['certificates']) },
    };
  } catch {
    return undefined;
  }
}

/**
 * Replaces the file with a rename, so that another command never reads an incomplete file. Only the owner can read the
 * file, because it can contain private keys.
 */
export function writeContexts(contexts: ClusterContexts): void {
  const path = contextsPath();
  mkdirSync(dirname(path), { recursive: true });
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, `${JSON.stringify(contexts, undefined, 2)}\n`, { mode: 0o600 });
  renameSync(temporary, path);
}

export function findContext({ brokers }: ClusterContexts, name: string): string {
  const found = Object.hasOwn(brokers, name) ? brokers[name] : undefined;
  if (found !== undefined) return found;
  throw new CliError({
    exit: 'not-found',
    message: `there is no context ${name}${suggestion(name, Object.keys(brokers))}`,
    hint: `create the context with: odradek context add ${name} HOST:PORT`,
  });
}
