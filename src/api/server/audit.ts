/**
 * The audit log. It records the logins of authenticated clients, the changes that they make, and their rejected
 * requests.
 */
import { describeIdentity, type Identity } from '../../base/identity.ts';
import { shortened } from '../../base/status.ts';
import type { Access } from '../../metadata/access.ts';
import type { MetadataCommand } from '../../metadata/commands.ts';
import { LimitedWarnings, type EventLog } from '../../ports/event-log.ts';

interface Requester {
  readonly identity: Identity | undefined;
  /** Address of the client, or of the node that has forwarded the request. */
  readonly peer: string;
  readonly originalPeer?: string | undefined;
}

interface Change {
  readonly change: string;
  readonly object: unknown;
  /** `done` or the name of the error. */
  readonly result: string;
}

export class AuditLog {
  readonly #eventLog: EventLog;
  readonly #warnings: LimitedWarnings;
  /**
   * Limits the warnings about rejected requests. Each pair of user and operation has its own limit, so that the
   * warnings about one user cannot suppress the warnings about other users.
   */
  readonly #denials: LimitedWarnings;

  constructor(eventLog: EventLog, nowMs: () => number) {
    this.#eventLog = eventLog;
    this.#warnings = new LimitedWarnings(eventLog, nowMs);
    this.#denials = new LimitedWarnings(eventLog, nowMs);
  }

  /**
   * Writes a change to the audit log. If the listener has no TLS, clients have no identity, and the audit log does not
   * contain their changes.
   */
  onChange(requester: Requester, change: Change): void {
    if (requester.identity === undefined) return;
    // After some errors, the outcome of the change is unknown. The log message therefore says only that the client
    // tried to change the cluster.
    const sentence = change.result === 'done' ? 'a client changed the cluster' : 'a client tried to change the cluster';
    this.#eventLog.emit('info', sentence, { ...factsOf(requester), ...change });
  }

  onCommand(requester: Requester, command: MetadataCommand, result: string): void {
    this.onChange(requester, { change: command.type, object: objectOf(command), result });
  }

  onLogin(requester: Requester, credentials: 'password' | 'token'): void {
    this.#eventLog.emit('info', `a client logged in with its ${credentials}`, factsOf(requester));
  }

  /** `user` is the name that the client has sent. */
  onFailedLogin(peer: string, user: string): void {
    const facts = { client: peer, user: shortened(user) };
    this.#warnings.emit('login', 'rejected a login with a wrong user name or password', facts);
  }

  onInvalidToken(peer: string, why: string): void {
    this.#warnings.emit('token', 'rejected a login with an invalid token', { client: peer, why });
  }

  onDenied(requester: Requester, { operation, resource, name }: Access): void {
    const facts = { ...factsOf(requester), operation, resource, name: shortened(name) };
    this.#denials.emit(`${facts.user} ${operation}`, 'rejected a request, because no ACL allows it', facts);
  }
}

function factsOf({ identity, peer, originalPeer = peer }: Requester) {
  return { user: identity === undefined ? '' : describeIdentity(identity), client: originalPeer };
}

/** Describes what the command changes, for the audit log, without passwords and password hashes. */
function objectOf(command: MetadataCommand): unknown {
  if (command.type === 'update-credentials')
    return [...command.credentials, ...command.removed].map(({ user }) => user).join(', ');
  if (command.type === 'set-quota') return command.quota;
  if (command.type === 'update-acls') return { added: command.added, removed: command.removed };
  if ('brokerId' in command) return `broker ${command.brokerId}`;
  if ('name' in command) return command.name;
  if ('topic' in command && command.topic !== undefined)
    return command.topic.by === 'name' ? command.topic.name : command.topic.topicId;
  return 'cluster';
}
