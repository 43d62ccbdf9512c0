/**
 * The driver of the bootstrap core (`raft/bootstrap.ts`), which creates a new cluster. This file also contains the
 * functions that read and write the first voter set in the data folder of a voter. The cluster id is the hash of the
 * first voter set, so the voter can detect damage to the stored voter set.
 */
import { assertUnreachable, FaultError } from '../base/assert.ts';
import { mayActAs } from '../base/identity.ts';
import type { VoterId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { statusOf, type Status } from '../base/status.ts';
import { Driver, driverLimitsDefault, type Outcome } from '../drive/driver.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Codec } from '../ports/codec.ts';
import type { Disk } from '../ports/disk.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Channel, Network, OwnedParts } from '../ports/stream.ts';
import { callUnary, type UnaryHandler } from '../ports/unary.ts';
import {
  checkFoundingSet,
  RaftBootstrap,
  type BootstrapEffect,
  type BootstrapEvent,
  type BootstrapOptions,
  type BootstrapProblem,
  type FoundingRole,
  type FoundingSet,
  type IntroduceReply,
} from '../raft/bootstrap.ts';
import { readWholeFile, replaceFiles } from '../storage/atomic-file.ts';
import type { StorageDirectory } from '../storage/directory.ts';
import { peerMethods, type QuorumCodecs } from './codecs.ts';

const fileName = 'founding';
const fileBytesMax = 64 * 1024;

export interface FoundingFileOptions {
  readonly disk: Disk;
  readonly directory: StorageDirectory;
  readonly codec: Codec<FoundingSet>;
}

/**
 * Returns the first voter set, or undefined if the directory belongs to no cluster yet. Throws a FaultError if the file
 * is damaged or lost.
 */
export async function readFoundingFile(options: FoundingFileOptions): Promise<FoundingSet | undefined> {
  const { disk, directory, codec } = options;
  const bytes = await readWholeFile(disk, `${directory.folder}/${fileName}`, fileBytesMax);
  if (bytes === undefined) {
    if (directory.clusterId === undefined) return undefined;
    throw damaged(directory, 'the file is missing, although the directory belongs to a cluster');
  }
  const decoded = codec.decode(bytes);
  if (!decoded.ok) throw damaged(directory, decoded.problem.why);
  const checked = checkFoundingSet(decoded.value);
  if (!checked.ok) throw damaged(directory, checked.problem.why);
  await joinCluster(directory, checked.value);
  return checked.value;
}

/** Stores the first voter set durably, and then records its cluster id in the directory. */
export async function writeFoundingFile(options: FoundingFileOptions, founding: FoundingSet): Promise<void> {
  const { disk, directory, codec } = options;
  await replaceFiles(disk, directory.folder, [{ name: fileName, ownedBytes: codec.encode(founding) }]);
  await joinCluster(directory, founding);
}

async function joinCluster(directory: StorageDirectory, { clusterId }: FoundingSet): Promise<void> {
  const joined = await directory.joinCluster(clusterId);
  if (!joined.ok) throw damaged(directory, 'the directory belongs to another cluster');
}

function damaged({ folder }: StorageDirectory, what: string): FaultError {
  return new FaultError('the file with the first voter set of the cluster is damaged or missing', {
    file: `${folder}/${fileName}`,
    what,
    remedy: 'remove this voter from the quorum and add it again with an empty directory',
  });
}

export interface BootstrapDriverOptions {
  readonly bootstrap: BootstrapOptions;
  readonly clock: Clock;
  readonly network: Network;
  readonly eventLog: EventLog;
  readonly codecs: QuorumCodecs;
  readonly persist: (founding: FoundingSet) => Promise<void>;
  readonly onJoined: (founding: FoundingSet, foundingRole: FoundingRole) => void;
  readonly onFatal: (fault: unknown) => void;
}

export const bootstrapRetryMs = 50;
const introduceTimeoutMs = 1000;
/**
 * If some voters have still not replied after this time, the driver logs a warning. If all voters start together, they
 * create the cluster before this time has passed.
 */
const reportMissingAfterMs = 3000;

/**
 * Creates a cluster together with the other configured voters. The driver answers every `IntroduceRequest`, even after
 * this voter has joined a cluster.
 */
export class BootstrapDriver {
  readonly #options: BootstrapDriverOptions;
  readonly #core: RaftBootstrap;
  readonly #driver: Driver<BootstrapEvent, BootstrapEffect>;
  readonly #channels = new Map<VoterId, Channel>();
  readonly #pendingRequests = new Set<VoterId>();
  readonly #receivedRequests = new Map<number, (reply: IntroduceReply) => void>();
  #callId = 0;
  #timer: Timer | undefined;
  #startedMs = 0;
  #isMissingReported = false;
  #ended = false;

  constructor(options: BootstrapDriverOptions) {
    this.#options = options;
    this.#core = new RaftBootstrap(options.bootstrap);
    this.#driver = new Driver({
      machine: this.#core,
      schedule: () => ({ kind: 'now' }),
      perform: (effect) => this.#perform(effect),
      onFatal: options.onFatal,
      clock: options.clock,
      limits: driverLimitsDefault,
    });
  }

  /** The caller must not call this method for a voter that has already joined a cluster. */
  start(): void {
    this.#startedMs = this.#options.clock.monotonicMs();
    this.#scheduleRetry();
  }

  async stop(): Promise<void> {
    this.#cancelRequests();
    await this.#driver.stop();
    for (const reply of this.#receivedRequests.values()) reply({ type: 'wait' });
  }

  readonly acceptIntroduce: UnaryHandler = async (call, ownedRequest): Promise<Result<OwnedParts, Status>> => {
    const request = this.#options.codecs.introduceRequest.decode(ownedRequest);
    if (!request.ok) return refused(statusOf('invalid-argument', request.problem.why));
    const { voterId } = request.value;
    if (!mayActAs(call.incoming.identity, voterId))
      return refused(statusOf('permission-denied', `the certificate of the sender does not belong to node ${voterId}`));
    const reply = await new Promise<IntroduceReply>((resolve) => {
      this.#callId += 1;
      const callId = this.#callId;
      this.#receivedRequests.set(callId, resolve);
      if (this.#driver.submit({ type: 'request-received', callId, request: request.value }).ok) return;
      this.#receivedRequests.delete(callId);
      resolve({ type: 'wait' });
    });
    return ok([this.#options.codecs.introduceReply.encode(reply)]);
  };

  #scheduleRetry(): void {
    if (this.#ended) return;
    const { clock, eventLog } = this.#options;
    this.#timer = clock.callAfterMs(bootstrapRetryMs, () => this.#scheduleRetry());
    this.#driver.submit({ type: 'retry-due' });
    if (this.#isMissingReported || clock.monotonicMs() - this.#startedMs < reportMissingAfterMs) return;
    this.#isMissingReported = true;
    eventLog.emit('warn', 'this voter is waiting for other configured voters before it creates the cluster', {
      missing: this.#core.missingVoters,
      remedy: 'start the missing voters, or correct the list of voters and their peer endpoints',
    });
  }

  #cancelRequests(): void {
    this.#ended = true;
    this.#timer?.cancel();
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  #perform(effect: BootstrapEffect): Outcome<BootstrapEvent> {
    switch (effect.type) {
      case 'request':
        return this.#introduce(effect);
      case 'reply':
        this.#receivedRequests.get(effect.callId)?.(effect.reply);
        this.#receivedRequests.delete(effect.callId);
        return undefined;
      case 'persist':
        return this.#options.persist(effect.founding).then(() => ({ type: 'persisted' }));
      case 'joined':
        this.#cancelRequests();
        this.#options.onJoined(effect.founding, effect.role);
        return undefined;
      case 'report':
        report(this.#options.eventLog, effect.problem);
        return undefined;
      default:
        return assertUnreachable(effect);
    }
  }

  /** Sends an `IntroduceRequest` to a voter, unless an earlier request to that voter is still pending. */
  async #introduce(effect: Extract<BootstrapEffect, { type: 'request' }>): Promise<BootstrapEvent | undefined> {
    const { to, round, request } = effect;
    if (this.#pendingRequests.has(to) || this.#ended) return undefined;
    this.#pendingRequests.add(to);
    try {
      const response = await callUnary(this.#channelTo(to), {
        method: peerMethods.introduce,
        request: [this.#options.codecs.introduceRequest.encode(request)],
        options: { deadlineMs: introduceTimeoutMs, headers: {} },
      });
      if (!response.ok) return undefined;
      const reply = this.#options.codecs.introduceReply.decode(response.value);
      return reply.ok ? { type: 'reply-received', from: to, round, reply: reply.value } : undefined;
    } finally {
      this.#pendingRequests.delete(to);
    }
  }

  #channelTo(voterId: VoterId): Channel {
    const known = this.#channels.get(voterId);
    if (known !== undefined) return known;
    const listed = this.#options.bootstrap.listed.find((voter) => voter.voterId === voterId);
    const channel = this.#options.network.channel(listed?.peerEndpoint ?? '');
    this.#channels.set(voterId, channel);
    return channel;
  }
}

function report(eventLog: EventLog, problem: BootstrapProblem): void {
  switch (problem.type) {
    case 'lists-differ':
      eventLog.emit('error', 'another voter has a different list of voters, so the voters cannot create the cluster', {
        ...problem,
        remedy: 'configure the same list on all voters',
      });
      return;
    case 'invalid-set':
      eventLog.emit('error', 'a voter sent an invalid first voter set', { ...problem });
      return;
    case 'directory-replaced':
      eventLog.emit('error', 'the cluster has a different directory id for this voter, so this node does not vote', {
        clusterId: problem.founding.clusterId,
        known: problem.known,
        ours: problem.ours,
        remedy: 'call RemoveVoter with the old directory id, then AddVoter with the new one',
      });
      return;
    case 'not-a-founder':
      eventLog.emit(
        'warn',
        'this node is not one of the voters that created the cluster, so it votes only after it is added with AddVoter',
        {
          clusterId: problem.founding.clusterId,
          ours: problem.ours,
          remedy: 'call AddVoter with the directory id of this node, unless the node was already added',
        },
      );
      return;
    case 'founding-lost':
      eventLog.emit(
        'error',
        'the file with the first voter set of the cluster is missing from the data folder of this voter',
        {
          clusterId: problem.founding.clusterId,
          remedy: 'check the disk, call RemoveVoter, then AddVoter with an empty directory',
        },
      );
      return;
    default:
      assertUnreachable(problem);
  }
}
