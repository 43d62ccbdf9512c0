/**
 * Opens the client library for a command, and converts the errors and log messages of the library.
 */
import { silentLog } from '../adapters/client-network.ts';
import { hostAndPort, isLoopback } from '../base/endpoint.ts';
import { errorCodes, type ErrorName } from '../base/errors.ts';
import { Admin } from '../client/admin/admin.ts';
import { closeConnections, createContext, OdradekClient } from '../client/client.ts';
import type { ClientContext } from '../client/context.ts';
import { OdradekError, wrongPortHint } from '../client/errors.ts';
import type { Clock } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Random } from '../ports/random.ts';
import type { Network } from '../ports/stream.ts';
import { CliError, exitForStatus, type CliFailure } from './errors.ts';
import type { CommonOptions } from './options.ts';
import { waitLine } from './output.ts';
import type { Terminal } from './terminal.ts';

/** The objects that a command needs to call a cluster. Tests use a simulated network and a simulated clock. */
export interface CommandContext {
  readonly terminal: Terminal;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly options: CommonOptions;
}

const clientId = 'odradek-cli';

interface CallOptions {
  readonly needsLeader?: boolean;
  /**
   * Total time for which the caller repeats failed calls. If this time expires, the error message recommends a longer
   * timeout. The default is the timeout of one call.
   */
  readonly retryMsMax?: number | undefined;
}

/**
 * Runs `work`, which makes admin calls. The client calls the nodes in the order of `--brokers`. If no node answers,
 * `callCluster` fails at once. If the quorum has no leader, a node answers from its own copy of the cluster metadata.
 * In that case, `callCluster` warns that the metadata may be outdated. With `needsLeader`, `callCluster` waits for a
 * leader instead.
 */
export async function callCluster<Value>(
  context: CommandContext,
  work: (admin: Admin, client: ClientContext) => Promise<Value>,
  { needsLeader = false, retryMsMax = context.options.timeoutMs }: CallOptions = {},
): Promise<Value> {
  const { brokers, timeoutMs } = context.options;
  let oldFrom: string | undefined;
  const onOldMetadata = (endpoint: string): void => {
    oldFrom = endpoint;
  };
  const client = createContext(
    { ...context, eventLog: silentLog },
    { brokers, clientId, commandTimeoutMs: timeoutMs, onOldMetadata: needsLeader ? undefined : onOldMetadata },
  );
  const line = waitLine(context, 'an answer of the cluster', timeoutMs);
  try {
    return await work(new Admin(client), client);
  } catch (error) {
    throw cliErrorOf(error, { ...context.options, timeoutMs: retryMsMax });
  } finally {
    line.end();
    closeConnections(client);
    if (oldFrom !== undefined)
      context.terminal.err(`the quorum has no leader, so the metadata from ${oldFrom} may be outdated\n`);
  }
}

export function listAll<Row>(
  context: CommandContext,
  list: (admin: Admin) => AsyncIterable<Row>,
): Promise<readonly Row[]> {
  return callCluster(context, (admin) => allOf(list(admin)));
}

export async function allOf<Row>(rows: AsyncIterable<Row>): Promise<readonly Row[]> {
  const all: Row[] = [];
  for await (const row of rows) all.push(row);
  return all;
}

/** Connects a client for producers and consumers, runs `work` with this client, and closes the client. */
export async function withClient(
  context: CommandContext,
  work: (client: OdradekClient) => Promise<void>,
  eventLog: EventLog = silentLog,
): Promise<void> {
  const { brokers, timeoutMs } = context.options;
  try {
    const client = await OdradekClient.connect({ ...context, eventLog }, { brokers, timeoutMs, clientId });
    try {
      await work(client);
    } finally {
      await client.close({ timeoutMs });
    }
  } catch (error) {
    throw cliErrorOf(error, { ...context.options, timeoutMs: context.options.progressTimeoutMs });
  }
}

/** Returns the maximum time for which a command waits for unavailable brokers. With --follow, the time has no limit. */
export function outageMsMaxOf({ options }: CommandContext, isFollowing: boolean): number {
  return isFollowing ? 2 ** 40 : options.progressTimeoutMs;
}

export function outageLog(terminal: Terminal): EventLog {
  const log: EventLog = {
    emit(level, sentence, facts = {}) {
      // The command itself reports errors, missing records, and records that cannot be decoded. This function therefore
      // drops the client library's log messages about them.
      if (level === 'debug' || 'from' in facts || 'problem' in facts) return;
      const details = Object.entries(facts).map(([name, value]) => `${name}: ${String(value)}`);
      terminal.err(`${sentence}${details.length === 0 ? '' : ` (${details.join(', ')})`}\n`);
    },
    with: () => log,
  };
  return log;
}

function cliErrorOf(error: unknown, options: CommonOptions): unknown {
  return error instanceof OdradekError ? new CliError(failureOf(error, options), error) : error;
}

const wrongNodeHint = 'the node may run another release, or another program may use this address';

/**
 * Returns true if `brokers` contains only the ports of `make quorum`. In that case, the user can restart stopped nodes
 * with `make quorum`. If the cluster uses other ports, `make quorum` would start a second cluster.
 */
export function isMakeQuorum({ brokers }: CommonOptions): boolean {
  return isOnThisMachine(brokers) && brokers.every((endpoint) => /:708[1-3]$/.test(endpoint));
}

function isOnThisMachine(brokers: readonly string[]): boolean {
  return brokers.every((endpoint) => isLoopback(hostAndPort(endpoint)));
}

function hintOf(exit: CliFailure['exit'], options: CommonOptions): string | undefined {
  if (exit !== 'unavailable' && exit !== 'timeout') return undefined;
  const restart = isMakeQuorum(options) ? ', and `make quorum` starts them again' : '';
  const stopped = options.stoppedHint ?? `some nodes may have stopped: \`odradek cluster health\` lists them${restart}`;
  if (exit === 'unavailable') return stopped;
  // A command that runs until ctrl-C has no timeout that the user could increase.
  const wait =
    options.timeoutMs < Infinity ? `wait longer with --timeout ${longerTimeout(options.timeoutMs)}, or ` : '';
  return `${stopped};\nor ${wait}call another node with -b`;
}

function longerTimeout(timeoutMs: number): string {
  return `${Math.max(30, Math.ceil((2 * timeoutMs) / 1000))}s`;
}

const unknownOutcomeHint = 'the change may have taken effect: check the cluster before you repeat the command';

/**
 * Converts an error of the client library to a message and a hint. `options.timeoutMs` is the timeout of the failed
 * command. If this timeout has expired, the hint recommends a longer timeout.
 */
export function failureOf({ code, message, facts, mayHaveHappened }: OdradekError, options: CommonOptions): CliFailure {
  // `facts.option` is the name of an option of the client library. The message omits this name, because users of the
  // command do not know the library's options.
  const { option: _option, ...shownFacts } = facts;
  const { endpoint, method, reason: why } = facts;
  // A failed call of `LogService` does not mean that the whole cluster is unreachable. The client makes this call only
  // after it has received the cluster metadata from a node.
  const isLeaderCall = String(method).startsWith('odradek.v1.LogService/');
  if (code === 'cannot-connect' && typeof why === 'string' && !isLeaderCall) return unreachable(why, options);
  if (code === 'unsupported-method')
    return {
      exit: 'failed',
      message: `the server at ${String(endpoint)} does not support this command`,
      hint: `${wrongNodeHint};\nor this port may be for connections between nodes: use the API port of the node, such as 7091`,
    };
  const exit = exitOf(code);
  const next = code === 'unreadable-reply' ? wrongNodeHint : hintOf(exit, options);
  const hint = [mayHaveHappened ? unknownOutcomeHint : undefined, next]
    .filter((each) => each !== undefined)
    .join(';\n');
  return {
    exit,
    message,
    reason: code.toUpperCase().replaceAll('-', '_'),
    facts: Object.fromEntries(Object.entries(shownFacts).map(([name, value]) => [name, String(value)])),
    ...(hint !== '' && { hint }),
  };
}

const usageCodes: readonly OdradekError['code'][] = [
  'invalid-config',
  'invalid-partitions',
  'invalid-request',
  'invalid-topic',
];

function exitOf(code: OdradekError['code']): CliFailure['exit'] {
  if (code === 'time-over') return 'timeout';
  if (code === 'cannot-connect') return 'unavailable';
  if (usageCodes.includes(code)) return 'usage';
  return code in errorCodes ? exitForStatus(errorCodes[code as ErrorName].status) : 'failed';
}

/** A node that rejects a certificate closes the connection, and does not tell the client the reason. */
const closedByNode = /^Failed to connect|ECONNRESET|EPIPE/;
const rejectedCertificateHints = [
  'the node may have rejected your certificate, because it is revoked, expired or from another CA',
  'to see the reason, search the log of the node for "rejected a TLS connection"',
];

function unreachable(why: string, { brokers, isClusterNamed, brokersFrom, tls }: CommonOptions): CliFailure {
  const known = { exit: 'unavailable', reason: 'CANNOT_CONNECT' } as const;
  if (isClusterNamed === false)
    return {
      ...known,
      message: 'no cluster runs on this machine',
      hint: 'start a cluster in another terminal with `odradek dev`,\nor name a node of another cluster with -b HOST:PORT or ODRADEK_BROKERS',
    };
  if (/self-signed|unable to (verify|get)/.test(why))
    return {
      ...known,
      exit: 'not-authorised',
      message: `the certificate of ${brokers.join(', ')} is not trusted (${why})`,
      hint: 'add --ca FILE; each node has the CA certificate of its cluster in the file security/ca.crt',
    };
  const origin = brokersFrom === undefined ? [] : [`this address comes from ${brokersFrom}`];
  const credentials = 'if the node requires TLS, add --cert FILE, or --user NAME and --ca FILE';
  const port = wrongPortHint(why, tls === undefined ? credentials : undefined);
  const start = isOnThisMachine(brokers)
    ? 'start a node with `odradek dev`, `make quorum` or `odradek server`'
    : 'start the node on its host with `systemctl start odradek` or `odradek server`';
  const hints = [
    ...origin,
    ...(tls?.identity !== undefined && closedByNode.test(why) ? rejectedCertificateHints : []),
    ...(port === '' ? [] : port.split('; ')),
    `${start},\nor name another node with -b HOST:PORT or ODRADEK_BROKERS`,
  ];
  return { ...known, message: `no node answers at ${brokers.join(', ')} (${why})`, hint: hints.join(';\n') };
}
