/**
 * The certificate files of a node. `ca.crt` contains the CAs of the cluster. `node.pem` contains the private key and
 * the certificate. The optional file `revoked` contains one name per line, such as `admin/alice`. The node reads
 * changed files within a few seconds, without a restart.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FaultError } from '../base/assert.ts';
import { describeIdentity, revocationNamePattern, type NodeIdentity } from '../base/identity.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { ChannelTls } from './grpc/options.ts';
import { identityOfCertificate, type ListenerTls } from './tls.ts';

export const caFile = 'ca.crt';
export const nodeFile = 'node.pem';
const revokedFile = 'revoked';

const checkIntervalMs = 2_000;
const dayMs = 86_400_000;
/** If the certificate expires within this time, the node logs a warning once a day. */
const expiryWarningMs = 30 * dayMs;

interface CertificateFiles {
  readonly ca: Uint8Array;
  readonly node: Uint8Array;
}

export class NodeCertificates {
  readonly #folder: string;
  #files: CertificateFiles;
  #revoked: ReadonlySet<string>;
  #certificate: X509Certificate;
  #rejected: CertificateFiles | undefined;
  #warnedAtWallMs = 0;
  /** Invalid names from the file `revoked`. The node has already logged a warning about them. */
  #wrongNames = '';
  #timer: NodeJS.Timeout | undefined;

  /** Reads the certificates of the node. Throws a FaultError if a file is missing or not valid. */
  constructor(folder: string) {
    const read = (name: string): Uint8Array => {
      try {
        return readFileSync(join(folder, name));
      } catch (cause) {
        throw new FaultError('cannot read the certificates of this node', { file: join(folder, name), remedy }, cause);
      }
    };
    this.#folder = folder;
    this.#files = { ca: read(caFile), node: read(nodeFile) };
    this.#certificate = checkedCertificate(this.#files);
    const revoked = join(folder, revokedFile);
    this.#revoked = linesOf(existsSync(revoked) ? readFileSync(revoked, 'utf8') : '');
  }

  get identity(): NodeIdentity {
    return nodeIdentityOf(this.#certificate);
  }

  /** The properties of the returned object change when the node reloads its certificates. */
  get listenerTls(): ListenerTls {
    const files = (): CertificateFiles => this.#files;
    const revoked = (): ReadonlySet<string> => this.#revoked;
    return {
      get revoked() {
        return revoked();
      },
      get key() {
        return files().node;
      },
      get cert() {
        return files().node;
      },
      get clientCa() {
        return files().ca;
      },
    };
  }

  /** The properties of the returned object change when the node reloads its certificates. */
  get channelTls(): ChannelTls {
    const files = (): CertificateFiles => this.#files;
    return {
      get ca() {
        return files().ca;
      },
      get identity() {
        return { key: files().node, cert: files().node };
      },
    };
  }

  watch(eventLog: EventLog): void {
    this.#warnBeforeExpiry(eventLog);
    this.#timer = setTimeout(() => {
      this.#reload(eventLog).then(
        () => this.watch(eventLog),
        (fault: unknown) => {
          eventLog.emit('warn', 'cannot reload the certificates of this node', { folder: this.#folder, fault });
          this.watch(eventLog);
        },
      );
    }, checkIntervalMs).unref();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  async #reload(eventLog: EventLog): Promise<void> {
    const revoked = await readFile(join(this.#folder, revokedFile), 'utf8').catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
      throw error;
    });
    this.#revoked = linesOf(revoked);
    this.#warnAboutNames(eventLog);
    const [ca, node] = await Promise.all([caFile, nodeFile].map((name) => readFile(join(this.#folder, name))));
    if (ca === undefined || node === undefined) return;
    const files = { ca, node };
    if (isSame(files, this.#files) || (this.#rejected !== undefined && isSame(files, this.#rejected))) return;
    const { nodeId } = this.identity;
    try {
      const certificate = checkedCertificate(files);
      if (nodeIdentityOf(certificate).nodeId !== nodeId)
        throw new FaultError('the new certificate belongs to another node', { nodeId });
      this.#files = files;
      this.#certificate = certificate;
      eventLog.emit('info', 'uses changed certificates', { validUntil: certificate.validTo });
    } catch (fault) {
      // The files may be invalid only because another program is still writing them. When the files change again, the
      // node checks them again.
      this.#rejected = files;
      eventLog.emit('warn', 'the changed certificates are not valid, so the node keeps the old ones', { fault });
    }
  }

  /**
   * Logs a warning about invalid names in the file `revoked`. An invalid name revokes nothing, so the node still
   * accepts the certificate that the operator wanted to revoke.
   */
  #warnAboutNames(eventLog: EventLog): void {
    const wrong = [...this.#revoked].filter((name) => name !== '' && !revocationNamePattern.test(name)).join(', ');
    if (wrong === this.#wrongNames) return;
    this.#wrongNames = wrong;
    const remedy = 'write names such as admin/alice, client/shop or node/4, one name on each line';
    if (wrong !== '')
      eventLog.emit('warn', 'the file "revoked" contains invalid names, which have no effect', { wrong, remedy });
  }

  #warnBeforeExpiry(eventLog: EventLog): void {
    const nowMs = Date.now();
    const remainingMs = Date.parse(this.#certificate.validTo) - nowMs;
    if (remainingMs > expiryWarningMs || nowMs - this.#warnedAtWallMs < dayMs) return;
    this.#warnedAtWallMs = nowMs;
    eventLog.emit('warn', 'the certificate of this node expires soon; other nodes will then reject this node', {
      validUntil: this.#certificate.validTo,
      remedy: 'replace the certificate with `odradek security invite` and `odradek security join`',
    });
  }
}

const remedy = 'create the certificates with `odradek security init` or `odradek security join`, and set security.path';

function linesOf(text: string): ReadonlySet<string> {
  return new Set(text.split('\n').map((line) => line.trim()));
}

function isSame(left: CertificateFiles, right: CertificateFiles): boolean {
  return Buffer.compare(left.ca, right.ca) === 0 && Buffer.compare(left.node, right.node) === 0;
}

function checkedCertificate({ ca, node }: CertificateFiles): X509Certificate {
  let certificate: X509Certificate;
  try {
    if (!new X509Certificate(ca).ca) throw new Error(`${caFile} does not contain the certificate of a CA`);
    certificate = new X509Certificate(node);
    if (!certificate.checkPrivateKey(createPrivateKey(Buffer.from(node))))
      throw new Error('the private key does not belong to the certificate');
  } catch (cause) {
    throw new FaultError('the certificates of this node are not valid', { files: `${caFile}, ${nodeFile}` }, cause);
  }
  nodeIdentityOf(certificate);
  return certificate;
}

function nodeIdentityOf(certificate: X509Certificate): NodeIdentity {
  const identity = identityOfCertificate(certificate);
  if (identity?.type === 'node') return identity;
  const owner = identity === undefined ? 'no node' : describeIdentity(identity);
  throw new FaultError('the certificate in node.pem does not belong to a node', { owner, remedy });
}
