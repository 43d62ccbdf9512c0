/** A voter of the metadata quorum: opens its directory, joins or creates its cluster, and then runs Raft. */
import { assert, FaultError } from '../base/assert.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import { indexZero, termZero } from '../base/positions.ts';
import type { Clock } from '../ports/clock.ts';
import type { Disk } from '../ports/disk.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { KeyValueStores } from '../ports/key-value-store.ts';
import type { Random } from '../ports/random.ts';
import type { Listener, Network, StreamAcceptor } from '../ports/stream.ts';
import { acceptUnary } from '../ports/unary.ts';
import type { FoundingSet } from '../raft/bootstrap.ts';
import type { LeaderReply, LeaderRequest } from '../raft/leader-request.ts';
import type { LocalVoter } from '../raft/messages.ts';
import type { RaftLimits } from '../raft/options.ts';
import { Raft } from '../raft/raft.ts';
import { describeDirectoryProblem, StorageDirectory } from '../storage/directory.ts';
import { RaftDamageError } from '../storage/raft/records.ts';
import { BootstrapDriver, readFoundingFile, writeFoundingFile } from './bootstrap.ts';
import type { QuorumClient, QuorumDescription, VoterDescription } from './client.ts';
import { peerMethods, type QuorumCodecs } from './codecs.ts';
import { CommittedLog } from './committed-log.ts';
import { LeaderClient } from './leader-client.ts';
import { restrictToNodes } from './peer-access.ts';
import { PeerConnections, type PeerStreamLimits } from './peers.ts';
import { notServing, RaftDriver, type ControllerRaft, type LeaderOnlyService, type RaftWatch } from './raft-driver.ts';
import { SnapshotManager, type QuorumStateMachine, type SnapshotLimits } from './snapshots.ts';
import { VoterStore } from './voter-store.ts';

export interface VoterPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly disk: Disk;
  /** Key-value stores in the same root folder as `disk`. */
  readonly stores: KeyValueStores;
  readonly network: Network;
  readonly eventLog: EventLog;
}

export interface VoterAddress {
  readonly voterId: VoterId;
  readonly peerEndpoint: string;
}

export interface VoterConfig {
  readonly voterId: VoterId;
  /** Data folder, relative to the root folder that `disk` and `stores` share. */
  readonly folder: string;
  readonly peerListen: string;
  /**
   * Endpoint that the other voters use to connect to this voter; by default, the address on which this voter listens.
   */
  readonly peerEndpoint: string | undefined;
  readonly apiEndpoint: string;
  /** Voters that create the cluster together. If the list is empty, this voter creates the cluster alone. */
  readonly voters: readonly VoterAddress[];
  readonly raftLimits: RaftLimits;
  readonly snapshotLimits: SnapshotLimits;
  readonly streamLimits: PeerStreamLimits;
}

export interface VoterOptions {
  readonly ports: VoterPorts;
  readonly config: VoterConfig;
  readonly codecs: QuorumCodecs;
  readonly machine: QuorumStateMachine;
  readonly metadataLevelMax: number;
  readonly controller: (quorum: ControllerRaft) => LeaderOnlyService;
  /**
   * The voter calls this function when it cannot continue: the disk has failed, the store is damaged, or an invariant
   * is violated.
   */
  readonly onFatal: (fault: unknown) => void;
  readonly watch?: RaftWatch;
  readonly alsoServes: (voter: Voter) => ReadonlyMap<string, StreamAcceptor>;
}

interface Membership {
  readonly founding: FoundingSet;
  readonly driver: RaftDriver;
  readonly controller: LeaderOnlyService;
  readonly snapshots: SnapshotManager;
  readonly records: CommittedLog;
}

const leadershipTransferMsMax = 1000;
/**
 * If the hello message of a peer contains no feature level, the peer supports the feature `metadata` up to this level.
 */
const levelMaxWithoutHello = 2;

export class Voter implements QuorumClient {
  readonly #options: VoterOptions;
  readonly #directory: StorageDirectory;
  readonly #store: VoterStore;
  readonly #peers: PeerConnections;
  readonly #leaderClient: LeaderClient;
  readonly #onJoined: (() => void)[] = [];
  #bootstrap: BootstrapDriver | undefined;
  #listener: Listener | undefined;
  #membership: Membership | undefined;
  #stopping = false;

  private constructor(options: VoterOptions, directory: StorageDirectory, store: VoterStore) {
    const { ports, config, codecs, metadataLevelMax } = options;
    this.#options = options;
    this.#directory = directory;
    this.#store = store;
    this.#peers = new PeerConnections({
      ...ports,
      codecs,
      metadataLevelMax,
      limits: config.streamLimits,
      self: () => this.#self(),
      configuredEndpoint: (voter) => config.voters.find(({ voterId }) => voterId === voter)?.peerEndpoint,
      onMessage: (sender, message) => this.#membership?.driver.onMessage(sender, message),
    });
    this.#leaderClient = new LeaderClient({
      clock: ports.clock,
      codecs,
      voterId: config.voterId,
      clusterId: () => this.#self()?.clusterId,
      leader: () => this.#membership?.driver.view.leader,
      requestLocally: (call) => this.#requestLocally(call),
      channelTo: (voter) => this.#peers.callChannel(voter),
    });
  }

  /**
   * The promise resolves when the voter accepts requests. The method throws a FaultError if the voter cannot use its
   * directory.
   */
  static async start(options: VoterOptions): Promise<Voter> {
    const { ports, config, codecs } = options;
    const directory = await openDirectory(options);
    try {
      const store = await VoterStore.open({
        disk: ports.disk,
        stores: ports.stores,
        directory,
        recentBytesMax: config.raftLimits.recentBytesMax,
        codecs,
      });
      if (!store.ok) throw new RaftDamageError(store.problem);
      const voter = new Voter(options, directory, store.value);
      try {
        await voter.#open();
        return voter;
      } catch (fault) {
        await voter.#close();
        throw fault;
      }
    } catch (fault) {
      await directory.close();
      throw fault;
    }
  }

  get directoryId(): DirectoryId {
    return this.#directory.directoryId;
  }

  get peerEndpoint(): string {
    assert(this.#listener !== undefined, 'a started voter must have a listener');
    return this.#options.config.peerEndpoint ?? this.#listener.endpoint;
  }

  /** The committed log is undefined until the voter belongs to a cluster. */
  get records(): CommittedLog | undefined {
    return this.#membership?.records;
  }

  waitUntilJoined(): Promise<void> {
    if (this.#membership !== undefined) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onJoined.push(resolve);
    });
  }

  request(request: LeaderRequest, waitMs: number): Promise<LeaderReply> {
    return this.#leaderClient.request(request, waitMs);
  }

  describe(): QuorumDescription {
    const { voterId } = this.#options.config;
    if (this.#membership === undefined)
      return {
        clusterId: undefined,
        voterId,
        leaderId: undefined,
        term: termZero,
        role: 'follower',
        firstIndex: indexZero,
        lastIndex: indexZero,
        commitIndex: indexZero,
        committedChain: 0,
        voters: [],
      };
    const { founding, driver, snapshots } = this.#membership;
    const { view } = driver;
    const { appliedIndex } = snapshots;
    return {
      clusterId: founding.clusterId,
      voterId,
      leaderId: view.leader,
      term: view.term,
      role: view.role.name,
      firstIndex: view.log.firstIndex,
      lastIndex: view.log.last.index,
      // `committedChain` is the checksum of the entries up to the applied index, so `commitIndex` must report the same
      // index.
      commitIndex: appliedIndex,
      committedChain: this.#store.chainAt(appliedIndex) ?? this.#store.snapshot?.committedChain ?? 0,
      voters: view.voterSets.current.voters.map((voter) => this.#describeVoter(view, voter)),
    };
  }

  async stop(): Promise<void> {
    assert(!this.#stopping, 'a voter must be stopped only once');
    const driver = this.#membership?.driver;
    if (driver?.view.role.name === 'leader' && driver.view.voterSets.current.voters.length > 1)
      await this.#withDeadline(leadershipTransferMsMax, driver.request({ type: 'transfer', target: undefined }));
    await this.#close();
    await this.#directory.close();
  }

  async #open(): Promise<void> {
    const { ports, config, codecs, onFatal, alsoServes } = this.#options;
    const file = { disk: ports.disk, directory: this.#directory, codec: codecs.founding };
    const founding = await readFoundingFile(file);
    const unary = (handler: Parameters<typeof acceptUnary>[0]) => acceptUnary(handler, (fault) => onFatal(fault));
    this.#listener = await ports.network.listen({
      endpoint: config.peerListen,
      isForNodes: true,
      methods: restrictToNodes(
        new Map([
          [peerMethods.converse, this.#peers.acceptor.accept],
          [peerMethods.introduce, unary((call, request) => this.#mustBootstrap().acceptIntroduce(call, request))],
          [peerMethods.askLeader, unary(this.#leaderClient.acceptForwarded)],
          ...alsoServes(this),
        ]),
      ),
    });
    this.#bootstrap = this.#makeBootstrap(founding, (set) => writeFoundingFile(file, set));
    if (founding !== undefined) await this.#join(founding);
    else {
      this.#bootstrap.start();
      if (config.voters.length <= 1) await this.waitUntilJoined();
    }
  }

  #makeBootstrap(founding: FoundingSet | undefined, persist: (set: FoundingSet) => Promise<void>): BootstrapDriver {
    const { ports, config, codecs, onFatal } = this.#options;
    const { voterId, apiEndpoint } = config;
    const self = { voterId, peerEndpoint: this.peerEndpoint };
    return new BootstrapDriver({
      ...ports,
      codecs,
      bootstrap: {
        ...self,
        directoryId: this.directoryId,
        apiEndpoint,
        listed: config.voters.length === 0 ? [self] : config.voters,
        founding,
      },
      persist,
      onJoined: (set) => {
        this.#join(set).catch(onFatal);
      },
      onFatal,
    });
  }

  #mustBootstrap(): BootstrapDriver {
    assert(this.#bootstrap !== undefined, 'the bootstrap driver must exist before requests arrive');
    return this.#bootstrap;
  }

  async #join(founding: FoundingSet): Promise<void> {
    const { ports, config, machine, onFatal } = this.#options;
    const initial = this.#store.takeInitialState(founding.voters);
    const store = this.#store;
    const snapshots = new SnapshotManager({
      store,
      machine,
      limits: config.snapshotLimits,
      snapshot: initial.snapshot,
    });
    if (initial.snapshot.lastIndex > indexZero) await snapshots.restore(initial.snapshot);
    if (this.#stopping) return;
    const raft = new Raft({
      voterId: config.voterId,
      directoryId: this.directoryId,
      limits: config.raftLimits,
      initial,
      nowMs: ports.clock.monotonicMs(),
      integerBelow: (bound) => ports.random.integerBelow(bound),
    });
    const controller = this.#options.controller({
      clusterId: founding.clusterId,
      propose: (command) => driver.request({ type: 'propose', command }),
      readIndex: () => driver.request({ type: 'read-index' }),
      peerMetadataLevels: () => this.#peerMetadataLevels(raft.view),
    });
    const driver: RaftDriver = new RaftDriver({
      raft,
      controller,
      watch: this.#options.watch,
      heartbeatMs: config.raftLimits.heartbeatMs,
      clock: ports.clock,
      eventLog: ports.eventLog,
      store,
      peers: this.#peers,
      snapshots,
      onLeader: () => this.#leaderClient.onLeaderElected(),
      onFatal,
    });
    const records = new CommittedLog(store, snapshots, () => raft.view.log.firstIndex);
    this.#membership = { founding, driver, controller, snapshots, records };
    ports.eventLog.emit('info', 'the voter joined its cluster', {
      clusterId: founding.clusterId,
      directory: this.directoryId,
    });
    driver.start(raft.view.voterSets.current.voters.filter(({ voterId }) => voterId !== config.voterId));
    for (const resolve of this.#onJoined.splice(0)) resolve();
  }

  #peerMetadataLevels({ voterSets }: RaftDriver['view']): ReadonlyMap<VoterId, number> {
    const levels = new Map<VoterId, number>();
    for (const { voterId } of voterSets.current.voters) {
      const hello = this.#peers.acceptor.helloOf(voterId);
      if (hello !== undefined) levels.set(voterId, hello.metadataLevelMax ?? levelMaxWithoutHello);
    }
    return levels;
  }

  #self(): LocalVoter | undefined {
    if (this.#stopping || this.#membership === undefined) return undefined;
    const { clusterId } = this.#membership.founding;
    return { clusterId, voterId: this.#options.config.voterId, directoryId: this.directoryId };
  }

  #requestLocally(request: LeaderRequest): Promise<LeaderReply> {
    const membership = this.#membership;
    if (membership === undefined || this.#stopping) return Promise.resolve(notServing);
    return request.type === 'control'
      ? membership.controller.request(request.request)
      : membership.driver.request(request);
  }

  async #withDeadline(waitMs: number, outcome: Promise<unknown>): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#options.ports.clock.callAfterMs(waitMs, resolve);
      const done = (): void => {
        timer.cancel();
        resolve();
      };
      outcome.then(done, done);
    });
  }

  async #close(): Promise<void> {
    this.#stopping = true;
    await this.#listener?.close(0);
    await this.#bootstrap?.stop();
    // The controller can stop only after its pending proposals have ended. Stopping the Raft driver ends these
    // proposals. This method therefore waits for the Raft driver before it waits for the controller.
    const controllerStopped = this.#membership?.controller.stop();
    await this.#membership?.driver.stop();
    await controllerStopped;
    this.#peers.close();
    await this.#store.close();
  }

  #describeVoter(view: RaftDriver['view'], voter: FoundingSet['voters'][number]): VoterDescription {
    const { voterId, directoryId, peerEndpoint, apiEndpoint } = voter;
    const peer = view.peers.find((candidate) => candidate.peer.voterId === voterId);
    const isLeader = view.role.name === 'leader' && voterId === view.voterId;
    const nowMs = this.#options.ports.clock.monotonicMs();
    const lastContactMs = peer === undefined ? undefined : Math.max(0, nowMs - peer.lastContactMs);
    return {
      voterId,
      directoryId,
      peerEndpoint,
      apiEndpoint,
      matchedIndex: isLeader ? view.persistence.durableIndex : peer?.matchedIndex,
      lastContactMs: isLeader ? 0 : lastContactMs,
    };
  }
}

async function openDirectory({ ports, config }: VoterOptions): Promise<StorageDirectory> {
  const { folder, voterId } = config;
  const directory = await StorageDirectory.open({
    disk: ports.disk,
    folder,
    random: ports.random,
    nodeId: voterId,
    clusterId: undefined,
  });
  if (directory.ok) return directory.value;
  throw new FaultError(describeDirectoryProblem(folder, directory.problem), { problem: directory.problem });
}
