/**
 * `odradek security invite` and `odradek security join`: give a certificate to a node on another machine. The private
 * key of the node never leaves the machine of the node. The invitation contains a random key. Both machines use this
 * key to prove their identity and encrypt their messages (TLS-PSK).
 */
import { createPublicKey, randomBytes, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { nodeFile } from '../../adapters/node-certificates.ts';
import { findHostAndPort, hostAndPort, isDialable } from '../../base/endpoint.ts';
import { CliError, usageError } from '../errors.ts';
import type { Terminal } from '../terminal.ts';
import { newPrivateKey, privateKeyPem } from './certificates.ts';
import {
  endpointOf,
  hostOfVoter,
  issueNodeCertificate,
  planNode,
  readAuthority,
  readTrustedCas,
  startLines,
  writeNodeFiles,
  type FolderOption,
  type NodeFiles,
} from './security.ts';

const invitePort = 7481;
const inviteMsMax = 600_000;
const requestMsMax = 10_000;
const messageBytesMax = 64 * 1024;
const keyBytes = 24;
/** With ECDHE, an attacker cannot use a stolen invitation to decrypt earlier messages. */
const pskTls = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' } as const;
const pskIdentity = 'odradek';

export interface InviteOptions extends FolderOption {
  readonly listen?: string;
}

interface Invitation extends InviteOptions {
  readonly id: string;
  readonly host: string | undefined;
}

export async function inviteNode(terminal: Terminal, { id, host, folder, listen }: Invitation): Promise<void> {
  const authority = readAuthority(folder);
  const node = planNode(folder, id, host);
  // The new node connects to this machine, which has the CA. The first voter in the list (node 1) also runs on this
  // machine.
  const endpoint = listen ?? endpointOf(hostOfVoter(node.voters[0] ?? ''), invitePort);
  if (!isDialable(endpoint)) throw usageError(`--listen is ${endpoint}, which is not HOST:PORT`);
  const key = randomBytes(keyBytes);
  const invitation = `${endpoint}/${key.toString('base64url')}`;
  let isUsed = false;
  const sign = (publicKey: KeyObject): string => {
    if (isUsed) throw new Error('the invitation was used already');
    isUsed = true;
    return issueNodeCertificate(authority, node, publicKey);
  };
  await new Promise<void>((resolve, reject) => {
    const server = createServer({ ...pskTls, pskCallback: () => key, handshakeTimeout: requestMsMax }, (socket) => {
      answer(socket, (publicKey) => ({ node, certificate: sign(publicKey), ca: readTrustedCas(folder) })).then(
        () => {
          server.close();
          resolve();
        },
        (error: unknown) => {
          terminal.err(`rejected a request from ${socket.remoteAddress}: ${String(error)}\n`);
          socket.destroy();
        },
      );
    });
    server.maxConnections = 16;
    server.on('tlsClientError', (error, socket) => {
      terminal.err(
        `rejected a connection from ${socket.remoteAddress}, which did not present the invitation: ${error.message}\n`,
      );
      socket.destroy();
    });
    server.once('error', (error: Error) =>
      reject(new CliError({ exit: 'failed', message: `cannot listen at ${endpoint}: ${error.message}` }, error)),
    );
    const timer = setTimeout(() => {
      server.close();
      reject(new CliError({ exit: 'timeout', message: 'the invitation expired after 10 minutes' }));
    }, inviteMsMax);
    server.on('close', () => clearTimeout(timer));
    server.listen(hostAndPort(endpoint), () => {
      terminal.err(`On ${node.host}, run this command within 10 minutes. The invitation works once.\n`);
      terminal.out(`odradek security join ${invitation}\n`);
    });
  });
  terminal.err(`node ${node.id} has its certificate\n`);
}

async function answer(socket: TLSSocket, makeFiles: (publicKey: KeyObject) => NodeFiles): Promise<void> {
  const publicKey = createPublicKey({
    key: Buffer.from(await readLine(socket), 'base64'),
    format: 'der',
    type: 'spki',
  });
  if (publicKey.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
    throw new Error('the key of the node is not a P-256 key');
  const files = makeFiles(publicKey);
  const ended = once(socket, 'close');
  socket.end(`${JSON.stringify(files)}\n`);
  await ended;
}

export async function joinCluster(terminal: Terminal, invitation: string, { folder }: FolderOption): Promise<void> {
  const [, endpoint = '', written = ''] = /^(.+)\/([\w-]+)$/.exec(invitation) ?? [];
  const key = Buffer.from(written, 'base64url');
  if (findHostAndPort(endpoint) === undefined || key.length !== keyBytes)
    throw usageError('the invitation is not complete', 'copy the whole line that `odradek security invite` prints');
  const privateKey = newPrivateKey();
  const publicKey = createPublicKey(privateKey).export({ type: 'spki', format: 'der' }).toString('base64');
  let files: NodeFiles;
  try {
    const socket = connect({
      ...hostAndPort(endpoint),
      ...pskTls,
      pskCallback: () => ({ psk: key, identity: pskIdentity }),
      // The server has no certificate for this connection. It proves its identity with the key of the invitation.
      checkServerIdentity: () => undefined,
    });
    await once(socket, 'secureConnect');
    socket.write(`${publicKey}\n`);
    files = JSON.parse(await readLine(socket)) as NodeFiles;
    socket.end();
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new CliError(
      {
        exit: 'unavailable',
        message: `cannot join through ${endpoint}: ${why}`,
        hint: 'an invitation works only once and for 10 minutes; create a new one with `odradek security invite`',
      },
      error,
    );
  }
  const isRenewal = existsSync(join(folder, nodeFile));
  writeNodeFiles(folder, files, privateKeyPem(privateKey));
  const nextSteps = isRenewal
    ? ['A running node uses the new certificate within a few seconds, without a restart.']
    : startLines(folder);
  terminal.out([`Created the certificate of node ${files.node.id} in ${folder}.`, ...nextSteps, ''].join('\n'));
}

/**
 * Reads one line from a connection. The promise rejects if the line is too long, or if the connection ends before the
 * end of the line.
 */
function readLine(socket: TLSSocket): Promise<string> {
  return new Promise((resolve, reject) => {
    let received = '';
    socket.setTimeout(requestMsMax, () =>
      socket.destroy(new Error(`the other machine did not answer within ${requestMsMax / 1000} s`)),
    );
    socket.setEncoding('utf8');
    socket.on('data', (text: string) => {
      received += text;
      const end = received.indexOf('\n');
      if (end >= 0) resolve(received.slice(0, end));
      else if (received.length > messageBytesMax) socket.destroy(new Error('the message is too long'));
    });
    socket.on('error', reject);
    socket.on('close', () => reject(new Error('the connection ended')));
  });
}
