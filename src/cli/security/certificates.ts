/**
 * Creates the certificates of a cluster: its CA, and certificates for nodes and administrators (RFC 5280).
 *
 * The code only writes certificates. Node.js and OpenSSL read and verify them. All keys are elliptic-curve keys (P-256).
 */
import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  sign,
  X509Certificate,
  type KeyObject,
} from 'node:crypto';
import { isIP, isIPv4 } from 'node:net';
import { identityUri, type Identity } from '../../base/identity.ts';

const dayMs = 86_400_000;
const caDays = 3650;
/** A certificate is valid from one hour before its creation, because the clocks of other machines may be behind. */
const clockSkewMs = 3_600_000;

/** The certificates are in PEM format. */
export interface CertificateAuthority {
  readonly certificate: string;
  readonly privateKey: KeyObject;
  /**
   * The cross-signed certificate, in which the previous CA signs the key of the new CA. With this certificate, a
   * program that knows only the previous CA can accept certificates from the new CA. The field is empty if there was no
   * previous CA.
   */
  readonly bridge: string;
}

export interface CertificateRequest {
  readonly identity: Exclude<Identity, { type: 'anonymous' }>;
  /** Host names and IP addresses. The list is empty for administrators. */
  readonly hosts: readonly string[];
  readonly publicKey: KeyObject;
  readonly validDays: number;
}

export function newPrivateKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
}

export function privateKeyPem(key: KeyObject): string {
  return String(key.export({ type: 'pkcs8', format: 'pem' }));
}

export function createAuthority(previous?: CertificateAuthority): CertificateAuthority {
  const privateKey = newPrivateKey();
  // The random number distinguishes the CAs of several clusters in lists and messages.
  const name = `Odradek CA ${randomBytes(4).toString('hex')}`;
  const publicKey = createPublicKey(privateKey);
  const extensions = [
    critical(oids.basicConstraints, sequence(always)),
    // The key signs certificates and revocation lists.
    critical(oids.keyUsage, bitString(Uint8Array.of(0b0000_0110), 1)),
    extension(oids.subjectKeyId, octets(keyIdOf(publicKey))),
  ];
  const subject = { name, publicKey, extensions, validDays: caDays };
  return {
    certificate: signedCertificate(subject, { name, privateKey }),
    privateKey,
    bridge: previous === undefined ? '' : signedCertificate(subject, issuerOf(previous)),
  };
}

/** Returns the certificate as PEM, followed by the cross-signed certificate of the CA (`bridge`). */
export function issueCertificate(authority: CertificateAuthority, request: CertificateRequest): string {
  const { identity, hosts, publicKey, validDays } = request;
  const uri = identityUri(identity);
  const isNode = identity.type === 'node';
  const usages = [...(isNode ? [oid(oids.serverAuth)] : []), oid(oids.clientAuth)];
  const authorityKey = keyIdOf(createPublicKey(authority.privateKey));
  const extensions = [
    critical(oids.basicConstraints, sequence()),
    critical(oids.keyUsage, bitString(Uint8Array.of(0b1000_0000), 7)),
    extension(oids.extendedKeyUsage, sequence(...usages)),
    extension(oids.subjectKeyId, octets(keyIdOf(publicKey))),
    extension(oids.authorityKeyId, sequence(der(0x80, authorityKey))),
    extension(oids.subjectAltName, sequence(der(0x86, Buffer.from(uri)), ...hosts.map(hostName))),
  ];
  const name = isNode ? `node ${identity.nodeId}` : identity.name;
  return `${signedCertificate({ name, publicKey, extensions, validDays }, issuerOf(authority))}${authority.bridge}`;
}

interface Subject {
  readonly name: string;
  readonly publicKey: KeyObject;
  readonly extensions: readonly Uint8Array[];
  readonly validDays: number;
}

interface Issuer {
  readonly name: string;
  readonly privateKey: KeyObject;
}

function signedCertificate({ name, publicKey, extensions, validDays }: Subject, issuer: Issuer): string {
  const nowMs = Date.now();
  const content = sequence(
    der(0xa0, der(0x02, Uint8Array.of(2))),
    // The first byte makes the serial number positive.
    der(0x02, Uint8Array.from([1, ...randomBytes(15)])),
    ecdsaWithSha256,
    distinguishedName(issuer.name),
    sequence(time(nowMs - clockSkewMs), time(nowMs + validDays * dayMs)),
    distinguishedName(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, sequence(...extensions)),
  );
  const signed = sequence(content, ecdsaWithSha256, bitString(sign('sha256', content, issuer.privateKey), 0));
  const lines = signed.toString('base64').replaceAll(/.{64}/g, '$&\n').trimEnd();
  return `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
}

function issuerOf({ certificate, privateKey }: CertificateAuthority): Issuer {
  return { name: /^CN=(.*)$/m.exec(new X509Certificate(certificate).subject)?.[1] ?? '', privateKey };
}

function keyIdOf(publicKey: KeyObject): Uint8Array {
  return createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest()
    .subarray(0, 20);
}

const oids = {
  commonName: '550403',
  subjectKeyId: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  authorityKeyId: '551d23',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
  clientAuth: '2b06010505070302',
  ecdsaWithSha256: '2a8648ce3d040302',
} as const;

/** Encodes an ASN.1 value in the format DER: type, length and contents. */
function der(tag: number, ...contents: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(contents);
  const { length } = content;
  const head =
    length < 0x80 ? [tag, length] : length < 0x100 ? [tag, 0x81, length] : [tag, 0x82, length >> 8, length & 0xff];
  return Buffer.concat([Uint8Array.from(head), content]);
}

function sequence(...contents: readonly Uint8Array[]): Buffer {
  return der(0x30, ...contents);
}

function oid(hex: string): Buffer {
  return der(0x06, Buffer.from(hex, 'hex'));
}

function octets(bytes: Uint8Array): Buffer {
  return der(0x04, bytes);
}

function bitString(bytes: Uint8Array, unusedBits: number): Buffer {
  return der(0x03, Uint8Array.of(unusedBits), bytes);
}

const always = der(0x01, Uint8Array.of(0xff));
const ecdsaWithSha256 = sequence(oid(oids.ecdsaWithSha256));

function distinguishedName(name: string): Buffer {
  return sequence(der(0x31, sequence(oid(oids.commonName), der(0x0c, Buffer.from(name)))));
}

/** Encodes a time as `UTCTime` until the year 2049, and as `GeneralizedTime` from 2050 on, as RFC 5280 requires. */
function time(wallMs: number): Buffer {
  const digits = new Date(wallMs).toISOString().replaceAll(/[-:T]|\.\d+/g, '');
  return digits < '2050' ? der(0x17, Buffer.from(digits.slice(2))) : der(0x18, Buffer.from(digits));
}

function extension(id: string, value: Uint8Array): Buffer {
  return sequence(oid(id), octets(value));
}

/** Encodes a critical extension. Software that does not know this extension rejects the certificate. */
function critical(id: string, value: Uint8Array): Buffer {
  return sequence(oid(id), always, octets(value));
}

function hostName(host: string): Buffer {
  return isIP(host) === 0 ? der(0x82, Buffer.from(host)) : der(0x87, ipBytes(host));
}

function ipBytes(address: string): Uint8Array {
  if (isIPv4(address)) return Uint8Array.from(address.split('.').map(Number));
  // The URL parser converts all forms of an IPv6 address, such as `::ffff:10.0.0.1`, to groups of hex digits.
  const [before = '', after] = new URL(`http://[${address}]`).hostname.slice(1, -1).split('::');
  const words = (text: string | undefined): number[] =>
    text === undefined || text === '' ? [] : text.split(':').map((word) => Number.parseInt(word, 16));
  const [first, last] = [words(before), words(after)];
  const all = [...first, ...new Array<number>(8 - first.length - last.length).fill(0), ...last];
  return Uint8Array.from(all.flatMap((word) => [word >> 8, word & 0xff]));
}
