/**
 * Access control for the port that serves other nodes. This file defines the roles that each service requires, and the
 * commands that each node may send.
 *
 * The commands of a voter are not restricted, because a voter could become the leader and then write any metadata. A
 * node without the role `quorum` can send commands about its own broker, and commands that its clients have requested.
 * Without TLS, the port is open only to processes of this machine, and there are no restrictions.
 */
import { assert } from '../base/assert.ts';
import { describeIdentity, mayActAs, type Identity, type NodeRole } from '../base/identity.ts';
import type { NodeId } from '../base/ids.ts';
import { statusOf, type Status } from '../base/status.ts';
import type { MetadataCommand } from '../metadata/commands.ts';
import { refuseStream, type StreamAcceptor } from '../ports/stream.ts';

const rolesOfCallers: Readonly<Record<string, readonly NodeRole[]>> = {
  'odradek.internal.v1.PeerService': ['quorum'],
  'odradek.internal.v1.ControlService': ['quorum', 'broker'],
  'odradek.internal.v1.ReplicaService': ['broker'],
  'odradek.internal.v1.TransactionService': ['broker'],
};

/** Nodes forward the requests of their clients to the public services of other nodes. */
const publicServices = 'odradek.v1.';

/**
 * Adds a check of the caller's role to each method. A call without the necessary role fails before the method reads a
 * message.
 */
export function restrictToNodes(methods: ReadonlyMap<string, StreamAcceptor>): ReadonlyMap<string, StreamAcceptor> {
  return new Map([...methods].map(([method, accept]) => [method, restricted(method, accept)]));
}

function restricted(method: string, accept: StreamAcceptor): StreamAcceptor {
  const roles = method.startsWith(publicServices)
    ? (['quorum', 'broker'] as const)
    : rolesOfCallers[method.slice(0, method.indexOf('/'))];
  assert(roles !== undefined, 'each service on the peer port must define which roles may call it', { method });
  return (incoming, stream) => {
    const { identity } = incoming;
    if (identity === undefined || (identity.type === 'node' && identity.roles.some((role) => roles.includes(role))))
      return accept(incoming, stream);
    const needed = roles.join(' or ');
    const why = `${describeIdentity(identity)} cannot call ${method}, which needs the certificate of a node with the role ${needed}`;
    return refuseStream(stream, statusOf('permission-denied', why));
  };
}

/**
 * A node with the role `quorum` can send every command. The table applies to all other nodes. The value `broker` means
 * that a broker can send the command only about itself. The value `user` means that every node can send the command,
 * because each node forwards the commands of its users.
 */
const senders: Readonly<Record<MetadataCommand['type'], 'broker' | 'user'>> = {
  'create-topic': 'user',
  'update-topic': 'user',
  'delete-topic': 'user',
  'update-configs': 'user',
  'update-features': 'user',
  'elect-leaders': 'user',
  'alter-reassignments': 'user',
  'set-broker-draining': 'user',
  'remove-broker': 'user',
  'update-acls': 'user',
  'update-credentials': 'user',
  'set-quota': 'user',
  'register-broker': 'broker',
  'shut-down-broker': 'broker',
  'allocate-producer-ids': 'broker',
  'change-in-sync': 'broker',
  'report-replica-failure': 'broker',
};

export function refuseCommand(identity: Identity | undefined, command: MetadataCommand): Status | undefined {
  const isOwn = senders[command.type] === 'user' || !('brokerId' in command);
  return isOwn ? undefined : refuseBroker(identity, command.brokerId);
}

/**
 * Returns an error if the caller may not send messages on behalf of `broker`. A voter may send them on behalf of any
 * broker, because voters forward messages to the leader.
 */
export function refuseBroker(identity: Identity | undefined, broker: NodeId): Status | undefined {
  const isVoter = identity?.type === 'node' && identity.roles.includes('quorum');
  if (identity === undefined || isVoter || mayActAs(identity, broker)) return undefined;
  return statusOf(
    'permission-denied',
    `${describeIdentity(identity)} cannot send messages on behalf of broker ${broker}`,
  );
}
