/** The configuration of a node, its validation rules, and the interfaces through which a node uses its machine. */
import { hostAndPort, isEveryAddress, isLoopback } from '../base/endpoint.ts';
import type { Identity, NodeRole } from '../base/identity.ts';
import type { NodeId, VoterId } from '../base/ids.ts';
import type { MaintenanceRates } from '../broker/replica-manager.ts';
import type { PeerMemoryLimits } from '../base/peer-budget.ts';
import type { PartitionLimits } from '../partition/options.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Clock } from '../ports/clock.ts';
import type { Disk } from '../ports/disk.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { KeyValueStores } from '../ports/key-value-store.ts';
import type { PasswordHash } from '../ports/password-hash.ts';
import type { Random } from '../ports/random.ts';
import type { Network } from '../ports/stream.ts';
import type { TokenVerifier } from '../ports/token-verifier.ts';
import type { Vitals } from '../ports/vitals.ts';

export interface NodePorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly eventLog: EventLog;
  /** Measurements of the machine; undefined in simulations. */
  readonly vitals?: Vitals;
  /** Hash functions for passwords; undefined in simulations. */
  readonly passwordHash?: PasswordHash;
  /** Verifies the tokens of clients; undefined if the node accepts no tokens. */
  readonly tokens?: TokenVerifier;
  /** Returns true if the identity was revoked; undefined if the node has no certificates. */
  readonly isRevoked?: (identity: Identity) => boolean;
}

export interface StoragePorts extends NodePorts {
  readonly disk: Disk;
  readonly stores: KeyValueStores;
}

export interface VoterAddress {
  readonly voterId: VoterId;
  readonly peerEndpoint: string;
}

/** The issuer of the tokens with which clients can log in. */
export interface TokenSettings {
  /** The claim `iss` of the tokens. */
  readonly issuer: string | undefined;
  /** The claim `aud` of the tokens. */
  readonly audience: string | undefined;
  /** Path or URL of the file with the public keys of the issuer. */
  readonly keys: string | undefined;
  /** The claim that contains the user name. */
  readonly userClaim: string;
}

interface ElectionTiming {
  readonly heartbeatMs: number;
  readonly electionTimeoutMsMin: number;
  readonly electionTimeoutMsMax: number;
}

export interface NodeConfig {
  readonly nodeId: NodeId;
  readonly roles: readonly NodeRole[];
  readonly version: string;
  readonly apiListen: string;
  readonly peerListen: string;
  /** Endpoint for monitoring, the web console and JSON; undefined if the node has no HTTP endpoint. */
  readonly httpListen: string | undefined;
  /** If true, clients can make changes through the HTTP endpoint. On loopback addresses, changes are always allowed. */
  readonly httpChangesAllowed?: boolean;
  /** Endpoint to which clients and other nodes connect; undefined if it is equal to `apiListen`. */
  readonly apiAdvertised: string | undefined;
  readonly peerAdvertised: string | undefined;
  /**
   * Endpoint for Kafka clients; undefined if the node has no Kafka listener. A Kafka listener requires the broker role.
   */
  readonly kafkaListen?: string | undefined;
  /**
   * If another program uses the port of `kafkaListen`, the node tries the next higher ports. This field limits how many
   * ports the node tries; the default is 1.
   */
  readonly kafkaPortsMax?: number;
  /** Endpoint to which Kafka clients connect; undefined if it is equal to `kafkaListen`. */
  readonly kafkaAdvertised?: string | undefined;
  /**
   * Addresses of voters. A voter needs the addresses of all initial voters of the cluster, including its own. If it is
   * the only voter, the list can be empty. An observer needs the address of at least one voter.
   */
  readonly voters: readonly VoterAddress[];
  readonly electionTiming: ElectionTiming;
  /** Rack of the broker. The controller places the replicas of a partition in different racks. */
  readonly rack: string | undefined;
  /**
   * Maximum total rate, in bytes per second, at which the broker sends records to out-of-sync replicas. If this
   * transfer delays producers, the broker reduces the rate.
   */
  readonly catchUpBytesPerSecond: number;
  readonly maintenanceRates: MaintenanceRates;
  /** The broker rejects new records if the disk has less free space than this value. */
  readonly diskReserveBytes: number;
  /** Limits for partitions. Only simulations set this field. They use small limits, which they can reach quickly. */
  readonly partitionLimits?: Partial<PartitionLimits>;
  /**
   * If true, the node creates a missing topic when a client first uses it. If the config `auto.create.topics.enable` is
   * set, it overrides this setting.
   */
  readonly topicsOnFirstUse: boolean | undefined;
  readonly messageBytesMax: number;
  readonly callsOpenMax: number;
  /** Maximum number of connections of each listener. */
  readonly connectionsMax: number;
  readonly memory: PeerMemoryLimits;
  readonly metricsByPartition: boolean;
  readonly stopGraceMs: number;
  /** Folder with the certificates of the node; undefined if the listeners have no TLS. */
  readonly securityPath?: string | undefined;
  /**
   * If true, listeners with TLS also accept clients without TLS. This is necessary only while a running cluster
   * migrates to TLS.
   */
  readonly plaintextAllowed?: boolean;
  readonly tokens?: TokenSettings;
  /** If true, listeners may be reachable from other machines even without encryption and authentication. */
  readonly insecureNetworkAllowed: boolean;
}

/** Returns one sentence for each violated rule. Each sentence tells the user what to change. */
export function checkNodeConfig(config: NodeConfig): Result<void, readonly string[]> {
  const problems = [
    ...rolesProblems(config),
    ...votersProblems(config),
    ...timingProblems(config.electionTiming),
    ...tokenProblems(config),
    ...exposureProblems(config),
    ...reachProblems(config),
  ];
  return problems.length === 0 ? ok(undefined) : refused(problems);
}

function rolesProblems({ roles, rack, kafkaListen }: NodeConfig): string[] {
  const problems: string[] = [];
  if (roles.length === 0) problems.push('a node needs a role; set node.roles to quorum, broker or both');
  if (new Set(roles).size !== roles.length) problems.push('node.roles contains a role twice; remove one of them');
  if (rack !== undefined && !roles.includes('broker'))
    problems.push('broker.rack requires the broker role; add broker to node.roles');
  if (kafkaListen !== undefined && !roles.includes('broker'))
    problems.push('kafka.listen requires the broker role; add broker to node.roles, or set kafka.listen to none');
  return problems;
}

function votersProblems({ voters, nodeId, roles }: NodeConfig): string[] {
  const ids = voters.map(({ voterId }) => voterId);
  const problems: string[] = [];
  if (new Set(ids).size !== ids.length) problems.push('quorum.voters contains a node id twice; remove one of them');
  const isListed = ids.some((id) => id === nodeId);
  if (roles.includes('quorum')) {
    if (ids.length > 0 && !isListed)
      problems.push(
        `node ${nodeId} is not in quorum.voters, which contains ${ids.join(', ')}; add the node, correct node.id, ` +
          'or set node.roles to broker',
      );
  } else if (ids.length === 0)
    problems.push('a node with only the broker role needs the address of a voter; add an address to quorum.voters');
  else if (isListed)
    problems.push(
      `node ${nodeId} has only the broker role, but its id is in quorum.voters; choose another node.id, ` +
        'or add quorum to node.roles',
    );
  return problems;
}

/**
 * Returns an error for each endpoint to which other machines cannot connect. For example, a node can listen on 0.0.0.0,
 * but other machines cannot connect to this address.
 */
function reachProblems(config: NodeConfig): string[] {
  const { apiListen, peerListen, kafkaListen, apiAdvertised, peerAdvertised, kafkaAdvertised, voters, nodeId } = config;
  const isListed = voters.some(({ voterId }) => voterId === nodeId);
  const advertised = [
    ...(apiAdvertised === undefined ? [['api', apiListen] as const] : []),
    ...(peerAdvertised === undefined && !isListed ? [['peer', peerListen] as const] : []),
    ...(kafkaListen === undefined ? [] : [['kafka', kafkaAdvertised ?? kafkaListen] as const]),
  ];
  return advertised
    .filter(([, listen]) => isEveryAddress(hostAndPort(listen)))
    .map(
      ([name, listen]) =>
        `other machines cannot connect to ${listen}; set ${name}.advertise to the address of this node`,
    );
}

function timingProblems({ heartbeatMs, electionTimeoutMsMin, electionTimeoutMsMax }: ElectionTiming): string[] {
  const problems: string[] = [];
  if (electionTimeoutMsMin < 2 * heartbeatMs)
    problems.push(
      `the shortest election timeout (${electionTimeoutMsMin}ms) is less than 2 heartbeats of ${heartbeatMs}ms, ` +
        'so one lost heartbeat would start an election; raise quorum.election_timeout_min',
    );
  if (electionTimeoutMsMax <= electionTimeoutMsMin)
    problems.push(
      `the longest election timeout (${electionTimeoutMsMax}ms) is not longer than the shortest (${electionTimeoutMsMin}ms), ` +
        'so several voters would start elections at the same time; raise quorum.election_timeout_max',
    );
  return problems;
}

function tokenProblems({ tokens, securityPath }: NodeConfig): string[] {
  if (tokens === undefined) return [];
  const { issuer, audience, keys } = tokens;
  const required = [issuer, audience, keys, securityPath];
  if ([issuer, audience, keys].every((one) => one === undefined)) return [];
  if (required.includes(undefined))
    return [
      'logins with tokens require security.path, security.token_issuer, security.token_audience and ' +
        'security.token_keys; set all four, or remove all security.token_* settings',
    ];
  // Without TLS, an attacker in the network could replace the public keys of the issuer.
  const isProtected = !/^http:\/\/(?!(?:localhost|127\.0\.0\.1|\[::1\])[:/])/.test(keys ?? '');
  return isProtected ? [] : [`security.token_keys is ${keys}, which is not protected by TLS; use https`];
}

function exposureProblems(config: NodeConfig): string[] {
  const { apiListen, peerListen, kafkaListen, httpListen, securityPath, insecureNetworkAllowed } = config;
  const { plaintextAllowed = false } = config;
  if (plaintextAllowed && securityPath === undefined)
    return ['security.accept_plaintext requires certificates; set security.path, or remove security.accept_plaintext'];
  if (insecureNetworkAllowed || (securityPath !== undefined && !plaintextAllowed)) return [];
  // The HTTP endpoint normally has the same host as the API endpoint, so one error is enough for both.
  const http =
    httpListen === undefined || hostAndPort(httpListen).host === hostAndPort(apiListen).host ? [] : [httpListen];
  const kafka = kafkaListen === undefined ? [] : [kafkaListen];
  return [apiListen, peerListen, ...kafka, ...http]
    .filter((listen) => !isLoopback(hostAndPort(listen)))
    .map(
      (listen) =>
        `${listen} can be reached from other machines, and ` +
        (plaintextAllowed
          ? 'this node accepts clients without TLS; remove security.accept_plaintext, or listen on 127.0.0.1'
          : 'this node has no certificate; create certificates with `odradek security init` and set security.path, ' +
            'or listen on 127.0.0.1'),
    );
}
