/**
 * `odradek server`: runs one node with its settings until the process receives a signal or the node's broker is removed
 * from the cluster.
 */
import { join, resolve } from 'node:path';
import { clientNetwork } from '../../adapters/client-network.ts';
import { FaultError } from '../../base/assert.ts';
import type { NodeConfig } from '../../node/config.ts';
import { CliError } from '../errors.ts';
import { StopSignals } from '../stop-signals.ts';
import { bold, type Terminal } from '../terminal.ts';
import { explainFault } from './explain-fault.ts';
import { commandFor } from './local-cluster.ts';
import { openRealNode } from './run-node.ts';
import { nodeConfigOf, printSettings, resolveServerSettings, type ServerOptions } from './settings.ts';

function otherPortsFor({ kafkaListen, httpListen }: NodeConfig, endpoint: string | undefined): string {
  if (endpoint !== undefined && endpoint === kafkaListen) return '--set kafka.listen=127.0.0.1:19092';
  if (endpoint !== undefined && endpoint === httpListen) return '--set http.listen=127.0.0.1:8281';
  return '--set api.listen=127.0.0.1:8081 --set peer.listen=127.0.0.1:8181';
}

export async function runServer(options: ServerOptions, terminal: Terminal): Promise<void> {
  const { values, settings } = await resolveServerSettings(options);
  if (options.printConfig === true) {
    terminal.out(printSettings(settings));
    return;
  }
  const config = nodeConfigOf(values);
  const signals = new StopSignals();
  const dataPath = values['data.path'];
  const asPretty = values['log.format'] === 'pretty' || (values['log.format'] === 'auto' && terminal.isInteractive);
  try {
    await openRealNode({
      config,
      dataFolder: resolve(dataPath),
      isEphemeral: false,
      logLevel: values['log.level'],
      terminal,
      asPretty,
      whileServing: async (node, emit, removed) => {
        const stopped = signals.waitUntilFirst();
        if (asPretty) {
          const { apiEndpoint } = node;
          const command =
            config.securityPath === undefined
              ? await commandFor(clientNetwork(), apiEndpoint)
              : `odradek -b ${apiEndpoint} --cert ${join(config.securityPath, 'admin.pem')}`;
          terminal.outHelp(welcomeText({ config, dataPath, apiEndpoint, command, terminal }));
        }
        const signal = await Promise.race([stopped, removed]);
        const graceMs = config.stopGraceMs;
        emit('the node stops', { signal, graceMs });
        await node.stop(graceMs);
        emit('the node has stopped', {});
      },
    });
  } catch (fault) {
    if (!(fault instanceof FaultError)) throw fault;
    const endpoints = [config.apiListen, config.peerListen];
    const otherPorts = (endpoint: string | undefined): string => otherPortsFor(config, endpoint);
    throw new CliError(explainFault(fault, { dataPath, endpoints, command: 'odradek server', otherPorts }), fault);
  }
}

interface Welcome {
  readonly config: NodeConfig;
  readonly dataPath: string;
  readonly apiEndpoint: string;
  readonly command: string;
  readonly terminal: Terminal;
}

function welcomeText({ config, dataPath, apiEndpoint, command, terminal }: Welcome): string {
  const isBroker = config.roles.includes('broker');
  return [
    '',
    bold(terminal, `Odradek ${config.version}: node ${config.nodeId} is ready at ${apiEndpoint}`),
    `The data is in ${dataPath}. Stop the node with ctrl-C.`,
    `The roles of the node are ${config.roles.join(' and ')}. To change the roles, start the node with --set node.roles=ROLES.`,
    ...(isBroker
      ? []
      : [
          'The node does not have the broker role, so it stores no topics. To add this role, use node.roles=quorum,broker.',
        ]),
    '',
    'In another terminal, in the same folder:',
    ...(isBroker ? [`  echo hello | ${command} produce greetings`, `  ${command} consume greetings --follow`] : []),
    `  ${command} quorum status`,
    ...(config.securityPath === undefined ? [`  grpcurl -plaintext ${apiEndpoint} list`] : []),
    '',
    '',
  ].join('\n');
}
