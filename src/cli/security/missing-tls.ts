/**
 * Explains a failed connection when the node requires TLS but the command has no credentials.
 */
import { networkInterfaces } from 'node:os';
import { connect } from 'node:tls';
import { formatEndpoint, hostAndPort } from '../../base/endpoint.ts';
import { CliError } from '../errors.ts';
import { secureApiPort, type CommonOptions } from '../options.ts';

const handshakeMsMax = 1_000;

/**
 * Replaces a connection error with an error that asks for credentials. Returns `error` unchanged if the command has
 * credentials, or if no node with TLS answers.
 */
export async function explainMissingTls(error: unknown, options: CommonOptions): Promise<unknown> {
  const { tls, brokers, isClusterNamed } = options;
  if (tls !== undefined || !(error instanceof CliError) || error.failure.reason !== 'CANNOT_CONNECT') return error;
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
