/**
 * `odradek dev`: runs a whole cluster in this process until ctrl-C, without configuration.
 *
 * Each node runs the same code as `odradek server`, with real ports and disks. Each node is a voter and a broker.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { clientNetwork } from '../../adapters/client-network.ts';
import { NodeClock } from '../../adapters/clock.ts';
import { FaultError } from '../../base/assert.ts';
import { hostAndPort } from '../../base/endpoint.ts';
import type { RunningNode } from '../../node/node.ts';
import { delay } from '../../ports/clock.ts';
import { CliError, usageError } from '../errors.ts';
import { readWholeNumber } from '../input.ts';
import { counted } from '../output.ts';
import { StopSignals } from '../stop-signals.ts';
import { bold, type Terminal } from '../terminal.ts';
import { explainFault } from './explain-fault.ts';
import { commandFor } from './local-cluster.ts';
import { openRealNode } from './run-node.ts';
import type { WrittenSetting } from './setting-table.ts';
import { namesIn, nodeConfigOf, settingsOf } from './settings.ts';

export interface DevOptions {
  /** Number of nodes. The default is the number of nodes in the data folder, or 1 if the data folder is new. */
  readonly brokers?: string;
  readonly data: string;
  readonly ephemeral?: boolean;
  readonly port: string;
  readonly verbose?: boolean;
}

/** Maximum number of nodes. All nodes share one thread, so a cluster with more nodes would not be faster. */
const nodesMax = 9;
const peerPortOffset = 100;
/** Port for Kafka clients. If another program, such as Kafka, already uses this port, the node uses a higher port. */
const kafkaPort = 9092;
const kafkaPortsMax = 100;

/**
 * Checks the options, and returns the settings of each node. `found` contains the names of the entries in the folder
 * `dataPath`.
 */
export function planDev(
  options: DevOptions,
  dataPath: string,
  found: readonly string[],
): readonly (readonly WrittenSetting[])[] {
  // With an empty path, for example from an unset shell variable, the nodes would create their folders in `/`.
  if (dataPath === '') throw usageError('--data is empty', 'omit --data to use ./data/dev');
  const count = nodeCount(options, found);
  const port = readWholeNumber('--port', options.port);
  const portsMax = 65_535 - peerPortOffset - count + 1;
  if (port < 1 || port > portsMax) throw usageError(`--port is ${port}, which is not a number from 1 to ${portsMax}`);
  const ids = Array.from({ length: count }, (_, at) => at + 1);
  const peer = (id: number): string => `127.0.0.1:${port + id - 1 + peerPortOffset}`;
  return ids.map((id) =>
    Object.entries({
      'node.id': id,
      'node.roles': ['quorum', 'broker'],
      'data.path': `${dataPath}/node-${id}`,
      'api.listen': `127.0.0.1:${port + id - 1}`,
      'peer.listen': peer(id),
      'kafka.listen': `localhost:${kafkaPort + id - 1}`,
      'quorum.voters': count === 1 ? [] : ids.map((voter) => `${voter}@${peer(voter)}`),
      'log.level': options.verbose === true ? 'info' : 'warn',
    }).map(([key, written]) => ({ key, written, origin: 'odradek dev' })),
  );
}

/**
 * Returns the number of nodes to start. An existing cluster must start with all its nodes, because each node is a
 * voter.
 */
function nodeCount({ brokers, data }: DevOptions, found: readonly string[]): number {
  const requested = brokers === undefined ? undefined : readWholeNumber('--brokers', brokers);
  if (requested !== undefined && (requested < 1 || requested > nodesMax))
    throw usageError(`--brokers is ${requested}, which is not a number from 1 to ${nodesMax}`);
  const existing = found.filter((name) => /^node-\d+$/.test(name)).length;
  if (requested !== undefined && existing > 0 && existing !== requested)
    throw usageError(
      `--brokers is ${requested}, but ${data} contains a cluster of ${counted(existing, 'node')}`,
      `start the existing cluster with: odradek dev --brokers ${existing}\nor create a new cluster: odradek dev --brokers ${requested} --data FOLDER`,
    );
  return requested ?? (existing === 0 ? 1 : existing);
}

const pollMs = 5;
const examplesAfterMs = 100;

export async function runDev(options: DevOptions, terminal: Terminal): Promise<void> {
  const isEphemeral = options.ephemeral === true;
  const dataPath = isEphemeral ? temporaryFolder() : options.data;
  const nodes = planDev(options, dataPath, isEphemeral ? [] : namesIn(dataPath)).map((settings) => {
    const { values } = settingsOf([settings]);
    return { values, config: { ...nodeConfigOf(values), kafkaPortsMax } };
  });
  const signals = new StopSignals();
  const endpoints = nodes.map(({ config }) => config.apiListen);
  const kafkaEndpoints: string[] = [];
  let isStopping = false;
  try {
    await Promise.all(
      nodes.map(({ values, config }) =>
        openRealNode({
          config,
          dataFolder: resolve(values['data.path']),
          isEphemeral,
          logLevel: values['log.level'],
          terminal,
          asPretty: terminal.isInteractive,
          whileServing: async (node, _emit, removed) => {
            const signal = signals.waitUntilFirst();
            const isReady = await Promise.race([waitUntilServing(node), signal.then(() => false)]);
            if (isReady) kafkaEndpoints.push(node.kafkaEndpoint ?? '');
            if (isReady && kafkaEndpoints.length === nodes.length) {
              const { version } = config;
              const httpEndpoint = nodes[0]?.config.httpListen;
              const addresses = { endpoints, httpEndpoint, kafkaEndpoints: kafkaEndpoints.sort() };
              terminal.outHelp(welcomeText({ ...addresses, version, dataPath, isEphemeral, terminal }));
              const isRunning = await Promise.race([firstRequests(), signal.then(() => false)]);
              const command = await commandFor(clientNetwork(), endpoints[0] ?? '');
              if (isRunning) terminal.outHelp(examplesText({ endpoints, kafkaEndpoints, command }));
            }
            const hasSignal = (await Promise.race([signal, removed])) !== undefined;
            if (hasSignal && !isStopping)
              terminal.err(`\nThe cluster stops. The data ${isEphemeral ? 'is deleted' : `stays in ${dataPath}`}.\n`);
            isStopping ||= hasSignal;
            await node.stop(config.stopGraceMs);
          },
        }),
      ),
    );
  } catch (fault) {
    if (!(fault instanceof FaultError)) throw fault;
    throw new CliError(
      explainFault(fault, { dataPath, endpoints, command: 'odradek dev', otherPorts: () => otherPort(options.port) }),
      fault,
    );
  }
}

/**
 * Suggests the port 7071, because `make quorum` and `make up` use the ports from 7081 to 7099. If the user has already
 * tried this port, the suggestions continue with 7061, 7051 and so on.
 */
function otherPort(port: string): string {
  return `--port ${/^70[1-7]1$/.test(port) ? Number(port) - 10 : 7071}`;
}

/** Waits until the node accepts requests, because the commands in the welcome text would otherwise fail. */
async function waitUntilServing(node: RunningNode): Promise<true> {
  const clock = new NodeClock();
  while (!node.isServing) await delay(clock, pollMs);
  return true;
}

/**
 * Waits briefly before the command searches for other clusters on this machine. An immediate search would delay the
 * first client requests.
 */
async function firstRequests(): Promise<true> {
  await delay(new NodeClock(), examplesAfterMs);
  return true;
}

/** Creates a folder that this process deletes when it ends. */
function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-dev-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

interface Welcome {
  readonly version: string;
  readonly endpoints: readonly string[];
  /** HTTP endpoint of the first node. Undefined if the API port is so high that the HTTP port would exceed 65535. */
  readonly httpEndpoint: string | undefined;
  readonly kafkaEndpoints: readonly string[];
  readonly dataPath: string;
  readonly isEphemeral: boolean;
  readonly terminal: Terminal;
}

function welcomeText(welcome: Welcome): string {
  const { version, endpoints, httpEndpoint, kafkaEndpoints } = welcome;
  const { dataPath, isEphemeral, terminal } = welcome;
  const ports = kafkaEndpoints.map((endpoint) => hostAndPort(endpoint).port);
  const portsInUse = kafkaEndpoints.map((_, at) => kafkaPort + at).filter((port) => !ports.includes(port));
  const size = endpoints.length === 1 ? 'a cluster of one node' : `a cluster of ${endpoints.length} nodes`;
  return [
    '',
    bold(terminal, `Odradek ${version}: ${size} is ready at ${endpoints.join(', ')}`),
    ...(httpEndpoint === undefined
      ? []
      : [`The web console is at http://${httpEndpoint}/, and Prometheus reads http://${httpEndpoint}/metrics`]),
    `Kafka clients connect to ${kafkaEndpoints.join(', ')}.`,
    ...(portsInUse.length === 0 ? [] : [`Another program uses port ${portsInUse.join(', ')}.`]),
    `${isEphemeral ? 'The data is deleted when the cluster stops.' : `The data is in ${dataPath}.`} Stop the cluster with ctrl-C.`,
    '',
    '',
  ].join('\n');
}

interface Examples extends Pick<Welcome, 'endpoints' | 'kafkaEndpoints'> {
  readonly command: string;
}

function examplesText({ endpoints, kafkaEndpoints, command }: Examples): string {
  return [
    'In another terminal, in the same folder:',
    `  echo hello | ${command} produce greetings`,
    `  ${command} consume greetings --follow`,
    `  kcat -b ${kafkaEndpoints[0]} -C -t greetings`,
    `  ${command} topic list`,
    `  grpcurl -plaintext ${endpoints[0]} list`,
    '',
    '',
  ].join('\n');
}
