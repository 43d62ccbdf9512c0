/**
 * `odradek security`: creates the CA of a cluster and the certificates of its nodes and users.
 *
 * All files of a machine are in one folder: `ca.crt`, `node.pem` and `odradek.yaml`. The first machine also has
 * `ca.key` and `admin.pem`.
 */
import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { caFile, nodeFile } from '../../adapters/node-certificates.ts';
import { certificatesIn } from '../../adapters/tls.ts';
import { findHostAndPort, formatEndpoint, hostAndPort } from '../../base/endpoint.ts';
import { isUserName, type Identity, type NodeRole } from '../../base/identity.ts';
import { nodeId, parseNodeId } from '../../base/ids.ts';
import { CliError, usageError } from '../errors.ts';
import { secureApiPort } from '../options.ts';
import { settingsFromYaml } from '../server/settings-from-yaml.ts';
import type { Terminal } from '../terminal.ts';
import {
  createAuthority,
  issueCertificate,
  newPrivateKey,
  privateKeyPem,
  type CertificateAuthority,
} from './certificates.ts';

const caKeyFile = 'ca.key';
const settingsFile = 'odradek.yaml';
const peerPort = 7181;
const kafkaPort = 9092;
const nodeDays = 1825;
const userDays = 365;

export interface FolderOption {
  readonly folder: string;
}

export interface PlannedNode {
  readonly id: number;
  readonly host: string;
  readonly roles: readonly NodeRole[];
  readonly voters: readonly string[];
}

export interface NodeFiles {
  readonly node: PlannedNode;
  readonly certificate: string;
  readonly ca: string;
}

export function initSecurity(terminal: Terminal, hosts: readonly string[], { folder }: FolderOption): void {
  if (existsSync(join(folder, caKeyFile)))
    throw new CliError({
      exit: 'conflict',
      message: `${folder} already contains a CA`,
      hint: `to add a node: odradek security invite ID HOST --folder ${folder}\nto create another cluster, use another folder: --folder FOLDER`,
    });
  const peers = hosts.map((host) => endpointOf(host, peerPort));
  const voters = peers.map((peer, at) => `${at + 1}@${peer}`);
  const authority = createAuthority();
  const [host = ''] = hosts;
  const node: PlannedNode = { id: 1, host, roles: ['quorum', 'broker'], voters };
  const key = newPrivateKey();
  writeSecret(folder, caKeyFile, privateKeyPem(authority.privateKey));
  const certificate = issueNodeCertificate(authority, node, createPublicKey(key));
  writeNodeFiles(folder, { node, certificate, ca: authority.certificate }, privateKeyPem(key));
  writeUser(folder, authority, { type: 'admin', name: 'admin' });
  const endpoints = hosts.map((each) => endpointOf(each, secureApiPort));
  const others = hosts.slice(1).map((_, at) => `  odradek security invite ${at + 2}`);
  terminal.out(
    [
      `Created the CA and the certificates of node 1 in ${folder}. Only this machine has the key of the CA: ${join(folder, caKeyFile)}`,
      ...(others.length === 0 ? [] : ['Invite the other nodes, with one command per node:', ...others]),
      ...startLines(folder),
      'When all nodes are running, save their addresses and the admin certificate in a context:',
      `  odradek context add prod ${endpoints.join(',')} --cert ${join(folder, 'admin.pem')}`,
      '',
    ].join('\n'),
  );
}

/** Explains how to start the node whose files are in `folder`. */
export function startLines(folder: string): readonly string[] {
  return [
    'Start the node. If the unit odradek.service is installed, run this command as root:',
    '  systemctl enable --now odradek',
    'Without systemd:',
    `  odradek server --config ${join(folder, settingsFile)}`,
  ];
}

/**
 * Creates the certificate and the private key of a node that cannot run `join`. The user must copy the private key to
 * the node. In contrast, `join` creates the private key on the node, so the key is never copied.
 */
export function addNode(
  terminal: Terminal,
  { id, host, folder }: FolderOption & { readonly id: string; readonly host: string | undefined },
): void {
  const authority = readAuthority(folder);
  const node = planNode(folder, id, host);
  const target = join(folder, `node-${node.id}`);
  const key = newPrivateKey();
  const certificate = issueNodeCertificate(authority, node, createPublicKey(key));
  writeNodeFiles(target, { node, certificate, ca: readTrustedCas(folder) }, privateKeyPem(key));
  terminal.out(`Created the certificate of node ${node.id} in ${target}. Give this folder only to that node.\n`);
}

/**
 * Creates another CA, which signs all later certificates. Nodes and clients continue to accept the certificates of the
 * previous CA until `removeOldAuthorities` removes that CA.
 */
export function replaceAuthority(terminal: Terminal, { folder }: FolderOption): void {
  const previous = readAuthority(folder);
  const authority = createAuthority(previous);
  // The command writes `caFile` before the new key. If the command fails between the two writes, the previous CA still
  // works, because `caFile` also contains the previous certificate.
  writeFile(folder, caFile, `${authority.certificate}${readTrustedCas(folder)}`, 0o644);
  writeSecret(folder, caKeyFile, `${privateKeyPem(authority.privateKey)}${authority.bridge}`);
  const node = planNode(folder, '1', undefined);
  const key = newPrivateKey();
  const certificate = issueNodeCertificate(authority, node, createPublicKey(key));
  writeNodeFiles(folder, { node, certificate, ca: readTrustedCas(folder) }, privateKeyPem(key));
  writeUser(folder, authority, { type: 'admin', name: 'admin' });
  terminal.out(
    [
      `Created a new CA, and new certificates for node 1 and the administrator, in ${folder}.`,
      'Create new certificates for all other nodes and users. Then run this command on every machine:',
      '  odradek security remove-old-ca',
      '',
    ].join('\n'),
  );
}

export function removeOldAuthorities(terminal: Terminal, { folder }: FolderOption): void {
  const [newest = ''] = certificatesIn(readFileSync(join(folder, caFile)));
  const { publicKey } = new X509Certificate(newest);
  if (!new X509Certificate(readFileSync(join(folder, nodeFile))).verify(publicKey))
    throw new CliError({
      exit: 'conflict',
      message: `the certificate of this node in ${folder} is from an old CA`,
      hint: 'create a new certificate with `odradek security invite` and `odradek security join`',
    });
  writeFile(folder, caFile, `${newest}\n`, 0o644);
  // The user runs this command after all nodes and clients trust the newest CA. Later certificates therefore do not
  // need the cross-signed certificate (`bridge`).
  if (existsSync(join(folder, caKeyFile)))
    writeSecret(folder, caKeyFile, privateKeyPem(readAuthority(folder).privateKey));
  terminal.out('In a few seconds, this node will accept only certificates from the newest CA.\n');
}

/** Returns the certificates of the newest CA and of earlier CAs. */
export function readTrustedCas(folder: string): string {
  return readFileSync(join(folder, caFile), 'utf8');
}

type User = Exclude<Identity, { type: 'node' | 'anonymous' }>;

export function addUser(terminal: Terminal, user: User, { folder }: FolderOption): void {
  const { name } = user;
  if (!isUserName(name))
    throw usageError(`the name ${name} is not valid: use 1 to 64 letters, digits or the characters ". _ @ -"`);
  if (existsSync(join(folder, `${name}.pem`)))
    throw new CliError({
      exit: 'conflict',
      message: `${join(folder, name)}.pem exists; choose another name, or delete this file`,
    });
  terminal.out(`Created ${writeUser(folder, readAuthority(folder), user)}. Give this file only to ${name}.\n`);
}

function writeUser(folder: string, authority: CertificateAuthority, identity: User): string {
  const key = newPrivateKey();
  const request = { hosts: [], publicKey: createPublicKey(key), validDays: userDays };
  const certificate = issueCertificate(authority, { ...request, identity });
  return writeSecret(folder, `${identity.name}.pem`, `${privateKeyPem(key)}${certificate}${readTrustedCas(folder)}`);
}

export function issueNodeCertificate(
  authority: CertificateAuthority,
  { id, host, roles }: PlannedNode,
  publicKey: ReturnType<typeof createPublicKey>,
): string {
  return issueCertificate(authority, {
    identity: { type: 'node', nodeId: nodeId(id), roles },
    // The certificate also contains the loopback addresses, because commands on the same machine use them.
    hosts: [...new Set([host, 'localhost', '127.0.0.1', '::1'])],
    publicKey,
    validDays: nodeDays,
  });
}

/** Writes the certificate, the private key and the settings of a node. An existing settings file stays unchanged. */
export function writeNodeFiles(folder: string, { node, certificate, ca }: NodeFiles, privateKey: string): void {
  writeFile(folder, caFile, ca, 0o644);
  writeSecret(folder, nodeFile, `${privateKey}${certificate}`);
  if (!existsSync(join(folder, settingsFile))) writeFile(folder, settingsFile, settingsText(folder, node), 0o644);
}

function settingsText(folder: string, { id, host, roles, voters }: PlannedNode): string {
  return [
    'node:',
    `  id: ${id}`,
    `  roles: [${roles.join(', ')}]`,
    'api:',
    `  listen: ${JSON.stringify(endpointOf(host, secureApiPort))}`,
    'peer:',
    `  listen: ${JSON.stringify(endpointOf(host, peerPort))}`,
    'kafka:',
    `  listen: ${JSON.stringify(endpointOf(host, kafkaPort))}`,
    'quorum:',
    `  voters: ${JSON.stringify(voters)}`,
    'security:',
    `  path: ${JSON.stringify(resolve(folder))}`,
    '',
  ].join('\n');
}

/** Reads the CA and its key. The key exists only on the machine that ran `odradek security init`. */
export function readAuthority(folder: string): CertificateAuthority {
  if (existsSync(join(folder, caKeyFile))) {
    const written = readFileSync(join(folder, caKeyFile));
    const privateKey = createPrivateKey(written);
    const [bridge] = certificatesIn(written);
    const isOfKey = (pem: string): boolean => new X509Certificate(pem).checkPrivateKey(privateKey);
    const certificate = certificatesIn(Buffer.from(readTrustedCas(folder))).find(isOfKey);
    if (certificate !== undefined)
      return { certificate: `${certificate}\n`, privateKey, bridge: bridge === undefined ? '' : `${bridge}\n` };
  }
  throw new CliError({
    exit: 'not-found',
    message: `${folder} does not contain the key of a CA`,
    hint: 'run this command on the machine on which you ran `odradek security init`, or name the folder with --folder FOLDER',
  });
}

/**
 * Returns the host, the roles and the voters for the settings of a node. The node gets the role `quorum` only if
 * `quorum.voters` in this machine's settings lists the node.
 */
export function planNode(folder: string, writtenId: string, host: string | undefined): PlannedNode {
  const id = parseNodeId(Number(writtenId));
  if (!id.ok) throw usageError(`the node id ${writtenId} is not a whole number of at least 1`);
  const voters = readVoters(folder);
  const ownVoter = voters.find((voter) => voter.startsWith(`${id.value}@`));
  const chosen = host ?? (ownVoter && hostOfVoter(ownVoter));
  if (chosen === undefined)
    throw usageError(
      `node ${id.value} is not in quorum.voters, so its host is unknown`,
      `name the host: odradek security invite ${id.value} HOST`,
    );
  endpointOf(chosen, peerPort);
  return { id: id.value, host: chosen, roles: ownVoter === undefined ? ['broker'] : ['quorum', 'broker'], voters };
}

/** Returns the `HOST` part of `ID@HOST:PORT`. */
export function hostOfVoter(voter: string): string {
  return hostAndPort(voter.slice(voter.indexOf('@') + 1)).host;
}

function readVoters(folder: string): readonly string[] {
  const path = join(folder, settingsFile);
  const settings = settingsFromYaml(readFileSync(path, 'utf8'), path);
  const voters = settings.ok ? settings.value.find(({ key }) => key === 'quorum.voters')?.written : undefined;
  if (Array.isArray(voters)) return voters as readonly string[];
  throw new CliError({ exit: 'failed', message: `${path} does not contain the list quorum.voters` });
}

export function endpointOf(host: string, port: number): string {
  const endpoint = formatEndpoint({ host, port });
  if (findHostAndPort(endpoint) !== undefined) return endpoint;
  throw usageError(`${host} is not a host name or an IP address`);
}

function writeSecret(folder: string, name: string, contents: string): string {
  return writeFile(folder, name, contents, 0o600);
}

/** Writes a temporary file and renames it, because a running node must never read an incomplete file. */
function writeFile(folder: string, name: string, contents: string, mode: number): string {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const path = join(folder, name);
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, contents, { mode });
  renameSync(temporary, path);
  return path;
}
