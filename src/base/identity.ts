/**
 * Verified identities of nodes and clients. A certificate contains its identity as a URI, for example
 * `odradek://node/3?roles=quorum+broker` or `odradek://admin/alice`.
 */
import { nodeId, parseNodeId, type NodeId } from './ids.ts';

export type NodeRole = 'quorum' | 'broker';

export interface NodeIdentity {
  readonly type: 'node';
  readonly nodeId: NodeId;
  readonly roles: readonly NodeRole[];
}

export type Identity =
  | NodeIdentity
  /** An administrator can call every method. */
  | { readonly type: 'admin'; readonly name: string }
  /** A client can read and write records, and use consumer groups. */
  | { readonly type: 'client'; readonly name: string }
  /** The client uses TLS, but has no certificate. */
  | { readonly type: 'anonymous' };

const userNamePattern = /^[\w.@-]{1,64}$/;

/** User names have a restricted alphabet, because they are part of URIs, headers and log messages. */
export function isUserName(name: string): boolean {
  return userNamePattern.test(name);
}

export function identityUri(identity: Exclude<Identity, { type: 'anonymous' }>): string {
  return identity.type === 'node'
    ? `odradek://node/${identity.nodeId}?roles=${identity.roles.join('+')}`
    : `odradek://${identity.type}/${identity.name}`;
}

export function parseIdentityUri(uri: string): Identity | undefined {
  const [, id, roleNames = ''] = /^odradek:\/\/node\/(\d{1,10})\?roles=([a-z+]+)$/.exec(uri) ?? [];
  if (id !== undefined) {
    const names = roleNames.split('+');
    const roles = names.filter((name): name is NodeRole => name === 'quorum' || name === 'broker');
    return parseNodeId(Number(id)).ok && roles.length === names.length
      ? { type: 'node', nodeId: nodeId(Number(id)), roles }
      : undefined;
  }
  const [, type, name = ''] = /^odradek:\/\/(admin|client)\/(.*)$/.exec(uri) ?? [];
  if (!isUserName(name)) return undefined;
  return type === 'admin' ? { type, name } : { type: 'client', name };
}

/** Matches the names that `revocationName` returns. */
export const revocationNamePattern = /^(?:(?:admin|client)\/[\w.@-]{1,64}|node\/(?:0|[1-9]\d{0,9}))$/;

/** Returns the name of an identity in the list of revoked certificates, such as `admin/alice` or `node/3`. */
export function revocationName(identity: Identity): string | undefined {
  if (identity.type === 'anonymous') return undefined;
  return `${identity.type}/${identity.type === 'node' ? identity.nodeId : identity.name}`;
}

/**
 * Returns true if the caller is `node`. Also returns true if the listener has no TLS, because such a listener verifies
 * no identities.
 */
export function mayActAs(identity: Identity | undefined, node: NodeId): boolean {
  return identity === undefined || (identity.type === 'node' && identity.nodeId === node);
}

export function describeIdentity(identity: Identity): string {
  if (identity.type === 'node') return `node ${identity.nodeId}`;
  return identity.type === 'anonymous' ? 'a client without a certificate' : `${identity.type} ${identity.name}`;
}
