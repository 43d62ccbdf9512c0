/**
 * Explains a failed connection when only one side uses TLS: the node or the command.
 */
import { networkInterfaces } from 'node:os';
import { connect } from 'node:tls';
import { clientNetwork } from '../../adapters/client-network.ts';
import type { ChannelTls } from '../../adapters/grpc/options.ts';
import { formatEndpoint, hostAndPort } from '../../base/endpoint.ts';
import { CliError } from '../errors.ts';
import { secureApiPort, type CommonOptions } from '../options.ts';
import { fetchServerInfo } from '../server/local-cluster.ts';

const handshakeMsMax = 1_000;

/** Replaces a connection error if only one side uses TLS. Returns every other error unchanged. */
export async function explainTlsMismatch(error: unknown, options: CommonOptions): Promise<unknown> {
  if (!(error instanceof CliError) || error.failure.reason !== 'CANNOT_CONNECT') return error;
  const { tls, brokers } = options;
  return tls === undefined ? explainMissingTls(error, options) : explainPlaintextNode(error, brokers, tls);
}

async function explainPlaintextNode(error: CliError, brokers: readonly string[], tls: ChannelTls): Promise<CliError> {
  // A node with `security.accept_plaintext` answers with and without TLS. The error then has another cause.
  if ((await Promise.all(brokers.map(isSecureNode))).includes(true)) return error;
  // These calls contain no credentials.
  const network = clientNetwork();
  const infos = await Promise.all(brokers.map((endpoint) => fetchServerInfo(network, endpoint, handshakeMsMax)));
  const endpoint = brokers.find((_, at) => infos[at] !== undefined);
  if (endpoint === undefined) return error;
  const option = tlsOptionOf(tls);
  return new CliError(
    {
      exit: 'not-authorised',
      reason: 'AUTHENTICATION_FAILED',
      message: `the node at ${endpoint} does not use TLS, but ${option} needs TLS`,
      hint: `if this cluster should use TLS, do not continue: the answer may come from an attacker;\notherwise, run the command without ${option};\nthe option can also come from a context, or from an environment variable that begins with ODRADEK_`,
    },
    error,
  );
}

function tlsOptionOf({ login, token, identity }: ChannelTls): string {
  if (login !== undefined) return '--user';
  if (token !== undefined) return '--token-file';
  return identity === undefined ? '--ca' : '--cert';
}

async function explainMissingTls(error: CliError, { brokers, isClusterNamed }: CommonOptions): Promise<CliError> {
  const isNamed = isClusterNamed !== false;
  const endpoints = isNamed ? brokers : [...brokers, ...ownEndpoints()];
  const areSecure = await Promise.all(endpoints.map(isSecureNode));
  const endpoint = endpoints.find((_, at) => areSecure[at]);
  if (endpoint === undefined) return error;
  return new CliError(
    {
      exit: 'not-authorised',
      reason: 'AUTHENTICATION_FAILED',
      message: `the node at ${endpoint} accepts only clients with TLS, and the command has no certificate and no password`,
      hint: isNamed
        ? 'add --context NAME, or --cert FILE, or both --user NAME and --ca FILE'
        : `contexts are not shared between OS users; create a context with:\nodradek context add NAME ${endpoint} --cert FILE`,
    },
    error,
  );
}

/** Returns the endpoints on this machine at which a node with TLS may be listening. */
function ownEndpoints(): readonly string[] {
  const addresses = Object.values(networkInterfaces()).flatMap((ofDevice = []) => ofDevice);
  return addresses
    .filter(({ internal }) => !internal)
    .map(({ address: host }) => formatEndpoint({ host, port: secureApiPort }));
}

function isSecureNode(endpoint: string): Promise<boolean> {
  return new Promise((resolve) => {
    // The certificate needs no verification, because the connection carries no data. The function only tests whether a
    // node answers.
    const socket = connect({ ...hostAndPort(endpoint), ALPNProtocols: ['h2'], rejectUnauthorized: false });
    const end = (isSecure: boolean): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(isSecure);
    };
    const timer = setTimeout(() => end(false), handshakeMsMax);
    socket.on('error', () => end(false));
    socket.once('secureConnect', () => {
      const { subjectaltname = '' } = socket.getPeerCertificate();
      end(socket.alpnProtocol === 'h2' && subjectaltname.includes('odradek://node/'));
    });
  });
}
