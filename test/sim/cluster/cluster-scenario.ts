/**
 * A whole cluster: real voters and brokers with their logs on simulated disks, producers of every kind and consumers,
 * with crashes, power failures, pauses and network partitions.
 *
 * After each step of a replica, the invariants of its partition are checked against everything that was written,
 * committed and acknowledged. At the end all records are read again, and the history of the clients is checked.
 */
import { assert } from '../../../src/base/assert.ts';
import type { Identity } from '../../../src/base/identity.ts';
import { nodeId, topicIdPartitionText, type BrokerId, type TopicIdPartition } from '../../../src/base/ids.ts';
import type { Offset } from '../../../src/base/positions.ts';
import { findPartition, parseLogFolderName, replicaMetadata } from '../../../src/broker/metadata.ts';
import type { PartitionWatch } from '../../../src/broker/replication/replica-driver.ts';
import { emptyImage, type MetadataImage, type PartitionImage } from '../../../src/metadata/image.ts';
import { PartitionClusterInvariants } from '../../../src/partition/invariants.ts';
import { defaultRaftLimits } from '../../../src/raft/options.ts';
import { faultCounter, type FaultScope } from '../../../src/simulation/fault-plan.ts';
import type { Finding, Scenario, ScenarioRun } from '../../../src/simulation/scenario.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import { committedBytes } from '../../storage/committed-bytes.ts';
import { drawPartitionLimits, findingOf } from '../three-nodes.ts';
import { RaftCoverage } from '../raft/coverage.ts';
import { VoterUnderTest } from '../raft/voter-under-test.ts';
import { BrokerUnderTest } from './broker-under-test.ts';
import { ClusterHistory, findUnread } from './cluster-history.ts';
import { CompactedTopicCheck } from './compacted-topic-check.ts';
import { DurabilityChanges } from './durability-changes.ts';
import { PartitionMoves } from './partition-moves.ts';
import { PowerLosses } from './power-losses.ts';
import { ClusterConsumer, ClusterProducer, topic, type ClientWorld } from './cluster-clients.ts';

const faults = ['crash', 'power cut', 'partition', 'pause', 'stream reset'] as const;

export const clusterScenario: Scenario = {
  name: 'cluster',
  mustReach: [
    ...faults.map(faultCounter),
    'cluster: produce done',
    'cluster: produce refused',
    'cluster: produce outcome-unknown',
    'cluster: poll done',
    'cluster: read from a follower',
    'cluster: became-leader',
    'cluster: leadership-established',
    'cluster: cut',
    'cluster: catch-up push',
    'cluster: propose-in-sync',
    'cluster: preferred leader again',
    'cluster: bits flipped',
    'cluster: repair',
    'cluster: come-back',
    'logged: reopened a log: the disk has free space again',
    'logged: reopened a log: the log is readable again',
    'cluster: judged',
    'cluster: durability changed',
    'cluster: disk replaced',
  ],
  mustReachWithinSeeds: 50,
  planLimits: { safetyMsMin: 45_000, safetyMsMax: 60_000 },
  build: (simulation, random) => new ClusterRun(simulation, random),
};

/**
 * The same scenario with one compacted topic. Each replica compacts its own log, and all replicas must have the same
 * last values.
 */
export const compactedScenario: Scenario = {
  ...clusterScenario,
  name: 'compacted',
  mustReach: [
    ...faults.map(faultCounter),
    'cluster: produce done',
    'cluster: leadership-established',
    'cluster: cut',
    'cluster: catch-up push',
    'cluster: judged',
    'logged: compacted a log',
  ],
  build: (simulation, random) => new ClusterRun(simulation, random, { isCompacted: true }),
};

/** Four brokers, between which the replicas of the topic move all the time. */
export const reassignmentScenario: Scenario = {
  ...clusterScenario,
  name: 'reassignment',
  mustReach: [
    ...faults.map(faultCounter),
    'cluster: produce done',
    'cluster: poll done',
    'cluster: leadership-established',
    'cluster: catch-up push',
    'cluster: reassignment completed',
    'cluster: reassignment cancelled',
    'cluster: replica returned to a broker',
    'cluster: broker drained',
    'cluster: disk replaced',
    'cluster: judged',
    'logged: removed a log',
  ],
  build: (simulation, random) => new ClusterRun(simulation, random, { isMoving: true }),
};

const replicasCount = 3;
/** Simulated clocks jump by years, so retention by age could hide lost records. */
const plainConfigs = [{ name: 'retention.ms', value: '-1' }];
/** According to its record timestamps, a segment covers one second. */
const compactConfigs = [
  { name: 'cleanup.policy', value: 'compact' },
  { name: 'segment.ms', value: '1000' },
  { name: 'min.cleanable.dirty.ratio', value: '0.2' },
  { name: 'delete.retention.ms', value: '3000' },
];
const sendsMax = 1_200;
const coreSends = 12;
const waitMs = 2_000;

function newProducers(shared: ClientWorld): readonly ClusterProducer[] {
  const { random, world } = shared;
  const { reached } = world;
  return Array.from({ length: reached.drawn('producers', random.integerBetween(2, 5)) }, (_, at) => {
    const acks = reached.drawn('acks', random.pick(['all', 'all', 'all', 'leader', 'none'] as const));
    return new ClusterProducer(shared, { number: at + 1, acks, isIdempotent: acks === 'all' && random.chance(0.7) });
  });
}

/** The identities that certificates would give. The brokers have no vote, so each broker can send only its own commands. */
function identityOf(machine: string): Identity {
  const [, kind, number] = /^([bv])(\d)$/.exec(machine) ?? [];
  if (kind === undefined) return { type: 'admin', name: 'client' };
  const isBroker = kind === 'b';
  const id = nodeId(Number(number) + (isBroker ? 100 : 0));
  return { type: 'node', nodeId: id, roles: isBroker ? ['broker'] : ['quorum'] };
}

class ClusterRun implements ScenarioRun {
  readonly scope: FaultScope;
  readonly stepMsMean: number;
  readonly convergenceMsMax = 120_000;
  readonly #simulation: Simulation;
  readonly #random: SimulatedRandom;
  readonly #voters: readonly VoterUnderTest[];
  readonly #brokers: readonly BrokerUnderTest[];
  readonly #invariants = new Map<string, PartitionClusterInvariants>();
  readonly #history = new ClusterHistory();
  readonly #shared: ClientWorld;
  readonly #producers: readonly ClusterProducer[];
  #consumers: readonly ClusterConsumer[] = [];
  /** Readers that read all records again when all sends have ended. */
  #lastReaders: readonly ClusterConsumer[] = [];
  /** The newest metadata image of all nodes. */
  #image: MetadataImage = emptyImage;
  #flaw: Finding | undefined;
  #isAskingForTopic = false;
  #sends = 0;
  #core: ReadonlySet<string> | undefined;
  #coreSendsLeft = coreSends;
  /** Broker whose record files lose bits. If undefined, the record files of all brokers stay intact. */
  readonly #rotting: BrokerUnderTest | undefined;
  readonly #lossy: ReadonlySet<BrokerId>;
  readonly #configs: typeof plainConfigs;
  readonly #durabilityChanges: DurabilityChanges | undefined;
  /** The possible losses are undefined if acknowledged records are flushed. */
  readonly #losses: PowerLosses | undefined;
  #readers = 0;
  #isJudged = false;
  #isDiskReplaced = false;
  readonly #diskRandom: SimulatedRandom;
  readonly #isCompacted: boolean;
  #maps: CompactedTopicCheck | undefined;
  readonly #moves: PartitionMoves | undefined;

  constructor(
    simulation: Simulation,
    random: SimulatedRandom,
    { isMoving = false, isCompacted: mustCompact = false } = {},
  ) {
    const isCompacted = mustCompact || (isMoving && random.chance(0.3));
    this.#isCompacted = isCompacted;
    this.#simulation = simulation;
    this.#random = random;
    this.#diskRandom = random.fork('replaced disk');
    simulation.network.identityOf = identityOf;
    this.stepMsMean = random.acrossMagnitudes(5, 60);
    const watch = new RaftCoverage(simulation.world);
    const snapshotLimits = { entriesBetweenSnapshots: 200, bytesBetweenSnapshots: 1_000_000, retainedEntries: 3 };
    this.#voters = [1, 2, 3].map(
      (number) =>
        new VoterUnderTest({ simulation, number, founders: 3, raftLimits: defaultRaftLimits, snapshotLimits, watch }),
    );
    const limits = drawPartitionLimits(simulation, random);
    this.#brokers = Array.from(
      { length: isMoving ? replicasCount + 1 : replicasCount },
      (_, at) =>
        new BrokerUnderTest({
          simulation,
          number: at + 1,
          voters: this.#voters.map(({ peerEndpoint }) => peerEndpoint),
          clusterId: () => this.#voters.find(({ description }) => description?.clusterId)?.description?.clusterId,
          watchOf: (key) => this.#watchOf(key),
          limits,
          onImage: (image) => this.#onImage(image),
        }),
    );
    const { reached } = simulation.world;
    let producerIds = 0;
    this.#shared = {
      world: simulation.world,
      random,
      brokers: this.#brokers,
      write: (partition, line) => this.#history.write(partition, line),
      leaderOf: (key) => this.#leaderOf(key),
      nextProducerId: () => (producerIds += 1),
      keysCount: isCompacted ? reached.drawn('keys', random.integerBetween(2, 12)) : undefined,
    };
    this.#producers = newProducers(this.#shared);
    const configsRandom = random.fork('configs');
    const isReplicated = !isCompacted && !isMoving && configsRandom.chance(0.4);
    if (isMoving) this.#moves = new PartitionMoves(simulation.world, random.fork('moves'), this.#brokers);
    const durability = isReplicated ? 'replicated' : 'flushed';
    if (isReplicated && configsRandom.chance(0.6))
      this.#durabilityChanges = new DurabilityChanges(simulation.world, random, this.#brokers);
    reached.drawn('durability', this.#durabilityChanges === undefined ? durability : 'changes');
    this.#losses = isReplicated ? new PowerLosses(this.#brokers) : undefined;
    this.#configs = isCompacted ? compactConfigs : plainConfigs;
    if (isReplicated) this.#configs = [...plainConfigs, { name: 'durability', value: durability }];
    const rotting = random.chance(0.5) ? random.pick(this.#brokers) : undefined;
    // A record is lost if one replica loses it in a power failure and another replica loses it by a flipped bit.
    this.#rotting = isReplicated || isMoving ? undefined : rotting;
    this.#lossy = new Set(this.#rotting === undefined ? [] : [this.#rotting.id]);
    const machines = [...this.#voters, ...this.#brokers].map(({ process }) => process.name);
    this.scope = {
      machines,
      storageMachines: machines,
      damagedMachinesMax: 0,
      without: ['bit rot', 'disk error', 'disk full', 'sync failure'],
    };
  }

  step(): void {
    const keys = this.#keys();
    if (keys.length === 0) return this.#makeTopic();
    if (this.#consumers.length === 0) this.#consumers = this.#newReaders();
    if (this.#core === undefined && this.#random.chance(0.003)) this.#rot();
    if (this.#core === undefined && this.#random.chance(0.001)) this.#fillDisk();
    if (this.#core === undefined && this.#diskRandom.chance(0.003)) this.#replaceDisk();
    if (this.#core === undefined) this.#moves?.step(this.#image, keys);
    if (this.#core === undefined) this.#durabilityChanges?.step();
    else this.#durabilityChanges?.afterFaults(keys.some((key) => this.#leaderOf(key) === undefined));
    if (this.#random.chance(0.6)) this.#random.pick(this.#consumers).poll(this.#random.chance(0.3));
    else this.#send(this.#random.pick(keys));
    for (const reader of this.#lastReaders) reader.poll(false);
    return undefined;
  }

  check(): Finding | undefined {
    this.#losses?.look(this.#image);
    return this.#flaw;
  }

  checkDeeply(): Finding | undefined {
    return this.#flaw;
  }

  /**
   * In-sync replicas can be on any broker, so all brokers must run to serve all partitions. A majority of the voters is
   * sufficient.
   */
  chooseCore(random: SimulatedRandom): readonly string[] {
    const voters = random.shuffled(this.#voters.map(({ process }) => process.name));
    return [
      ...voters.slice(0, this.#keys().length === 0 ? 3 : random.integerBetween(2, 3)),
      ...this.#brokers.map(({ name }) => name),
    ];
  }

  onCoreHealed(core: readonly string[]): void {
    this.#core = new Set(core);
  }

  hasConverged(): boolean {
    const core = this.#core;
    if (core === undefined) return false;
    const voters = this.#voters.filter(({ process }) => core.has(process.name));
    const leader = voters.find(({ description }) => description?.leaderId !== undefined)?.description?.leaderId;
    // A voter outside of the healed core may lead a majority without reaching the other voters.
    // A leader outside of the healed core also counts as service.
    if (leader !== undefined && voters.every(({ id }) => id !== leader)) return true;
    if (this.#coreSendsLeft > 0 || this.#producers.some(({ isBusy }) => isBusy)) return false;
    if (this.#lastReaders.length === 0) {
      this.#lastReaders = this.#newReaders();
      return false;
    }
    const haveRead = this.#lastReaders.every(
      ({ next, watermark: highWatermark }) => highWatermark !== undefined && next >= highWatermark,
    );
    if (!haveRead || !this.#allAreInSync() || !this.#allHavePreferredLeader()) return false;
    if (this.#moves?.areDrained(this.#image) === false) return false;
    if (this.#isCompacted && !this.#agree()) return false;
    this.#judge();
    return true;
  }

  #newReaders(): readonly ClusterConsumer[] {
    return this.#keys().map((key) => new ClusterConsumer(this.#shared, 100 + (this.#readers += 1), key));
  }

  #judge(): void {
    if (this.#isJudged) return;
    this.#isJudged = true;
    const hasGivenUp = (partition: number): boolean => this.#losses?.isLossReported(partition) === true;
    const verdict = this.#history.judge(this.#isCompacted ? [topic] : [], hasGivenUp);
    this.#flaw ??= findingOf(verdict, 'clients get only possible responses');
    for (const { key, values, next } of this.#lastReaders) {
      if (!this.#isCompacted) this.#compareFiles(key, next);
      const unread = findUnread(this.#invariants.get(topicIdPartitionText(key))?.history.acknowledged ?? [], values);
      if (unread !== undefined)
        this.#flaw ??= {
          what: 'acknowledged records are read, unless they were reported as lost',
          facts: { key, unread },
        };
    }
    const { reached } = this.#simulation.world;
    reached.count('cluster: judged');
    reached.count('cluster: acknowledged and judged', verdict.summary.sends.ok);
  }

  /** Flipped bits may not have been detected yet. */
  #compareFiles(key: TopicIdPartition, committed: Offset): void {
    const { replicas = [] } = findPartition(this.#image, key) ?? {};
    const brokers = this.#brokers.filter(
      (broker) => broker !== this.#rotting && replicas.some(({ brokerId }) => brokerId === broker.id),
    );
    const [first, ...others] = brokers.map(({ process }) => {
      const files = process.disk.contents((path) => {
        const [folder = '', file = ''] = path.split('/').slice(-2);
        const found = parseLogFolderName(folder)?.key;
        return found?.topicId === key.topicId && found.partition === key.partition && file.endsWith('.log');
      });
      return committedBytes(
        [...files].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, bytes]) => bytes),
        committed,
      );
    });
    this.#simulation.world.reached.count('cluster: segment files compared', others.length);
    const areSame = others.every((other) => first?.equals(other));
    if (!areSame) this.#flaw ??= { what: 'P3: replicas have equal segment files', facts: { key } };
  }

  /**
   * The check runs once at the end, when no record is written and every replica knows that all records are committed.
   */
  #agree(): boolean {
    const drivers = this.#brokers.flatMap(({ life }) => [...(life?.host?.drivers() ?? [])]);
    const ends = new Map(drivers.map(({ key, log }) => [key.partition, log.logEndOffset]));
    const highWatermarksAreCurrent = drivers.every(({ key, view }) => view.highWatermark === ends.get(key.partition));
    const replicaCount = this.#keys().reduce(
      (sum, key) => sum + (findPartition(this.#image, key)?.replicas.length ?? 0),
      0,
    );
    if (this.#maps === undefined && (!highWatermarksAreCurrent || drivers.length !== replicaCount)) return false;
    this.#maps ??= new CompactedTopicCheck(this.#brokers, replicaCount);
    const { problem: flaw, isDone, isInterrupted } = this.#maps;
    if (isInterrupted) this.#maps = undefined;
    if (flaw !== undefined)
      this.#flaw ??= { what: 'all replicas of a compacted topic have the same last values', facts: flaw };
    return isDone;
  }

  #allAreInSync(): boolean {
    return this.#keys().every((key) => {
      const partition = findPartition(this.#image, key);
      return partition?.reassignment === undefined && partition?.inSync.length === partition?.replicas.length;
    });
  }

  /** True when the replacement node has returned the partitions that it took over. */
  #allHavePreferredLeader(): boolean {
    return this.#keys().every((key) => {
      const partition = findPartition(this.#image, key);
      return partition?.leader === partition?.replicas[0]?.brokerId;
    });
  }

  /** Damages record files of one broker only, because no record survives a loss on all replicas. */
  #rot(): void {
    const { reached } = this.#simulation.world;
    const flipped =
      this.#rotting?.process.disk.flipBits(1, (path) => /partitions.*\.(log|stamps|index)$/.test(path)) ?? [];
    if (flipped.length > 0) reached.count('cluster: bits flipped');
  }

  /** Fills the disk of one broker for some time, and then lets one read fail. */
  #fillDisk(): void {
    const { disk } = this.#random.pick(this.#brokers).process;
    const { capacityBytes } = disk.knobs;
    if (capacityBytes === 0) return;
    disk.failNext('read', (path) => path.includes('partitions/'));
    disk.knobs = { ...disk.knobs, capacityBytes: 0 };
    this.#simulation.world.scheduler.after(this.#random.integerBetween(200, 5_000), () => {
      disk.knobs = { ...disk.knobs, capacityBytes };
    });
  }

  /**
   * Replaces the disk of one broker once per seed, while all replicas are in sync. Afterwards all replicas must be in
   * sync again. With unflushed records or flipped bits, another replica could lose the same records.
   */
  #replaceDisk(): void {
    const isOnlyLoss = this.#losses === undefined && this.#rotting === undefined && this.#moves?.replicasMin !== 1;
    const areEnough = this.#keys().every(
      (key) => (findPartition(this.#image, key)?.inSync.length ?? 0) >= replicasCount,
    );
    const { process } = this.#diskRandom.pick(this.#brokers);
    if (this.#isDiskReplaced || !isOnlyLoss || !areEnough) return;
    if (process.state !== 'running' || !this.#allAreInSync()) return;
    this.#isDiskReplaced = true;
    this.#simulation.world.reached.count('cluster: disk replaced');
    process.powerCut();
    process.disk.replace();
    this.#simulation.world.scheduler.after(this.#diskRandom.integerBetween(100, 5_000), () => {
      if (process.state === 'down') process.start();
    });
  }

  #send(key: TopicIdPartition): void {
    const producer = this.#random.pick(this.#producers);
    if (producer.isBusy || this.#lastReaders.length > 0) return;
    if (this.#core === undefined && this.#sends >= sendsMax) return;
    if (this.#core !== undefined && this.#coreSendsLeft === 0) return;
    if (this.#core !== undefined) this.#coreSendsLeft -= 1;
    this.#sends += 1;
    producer.send(key);
  }

  #keys(): readonly TopicIdPartition[] {
    const topicId = this.#image.topicIdsByName.get(topic);
    if (topicId === undefined) return [];
    const partitions = this.#image.topics.get(topicId)?.partitions ?? [];
    return partitions.map((_, partition) => ({ topicId, partition }));
  }

  #leaderOf(key: TopicIdPartition): BrokerId | undefined {
    return findPartition(this.#image, key)?.leader;
  }

  /** Creates the topic when enough brokers exist for three replicas. */
  #makeTopic(): void {
    const broker = this.#brokers.find(({ life }) => life !== undefined);
    const isReady =
      [...this.#image.brokers.values()].filter(({ state }) => state === 'active').length === this.#brokers.length;
    if (broker?.life === undefined || !isReady || this.#isAskingForTopic) return;
    const { observer } = broker.life;
    const command = {
      type: 'create-topic',
      name: topic,
      partitionCount: this.#simulation.world.reached.drawn('partitions', this.#random.integerBetween(1, 3)),
      replicationFactor: replicasCount,
      assignments: [],
      configs: this.#configs,
      ifNotExists: true,
      validateOnly: false,
    } as const;
    this.#isAskingForTopic = true;
    this.#simulation.world.scheduler.after(2 * waitMs, () => (this.#isAskingForTopic = false));
    broker.process.run(() => void observer.request({ requestId: 'create the topic', command }, waitMs));
  }

  #onImage(image: MetadataImage): void {
    if (image.revision <= this.#image.revision) return;
    const before = this.#image;
    this.#image = image;
    for (const key of this.#keys()) {
      this.#countReturn(findPartition(before, key), findPartition(image, key));
      this.#moves?.onImage(before, image, key);
      const metadata = replicaMetadata(image, key);
      const eligible = findPartition(image, key)?.eligible ?? [];
      assert(metadata !== undefined, 'a listed partition exists');
      if (this.#isCompacted) continue;
      this.#losses?.onImage(image, key);
      const lossy = this.#losses?.lossyIn(key.partition) ?? this.#lossy;
      this.#invariantsOf(key).onController({ metadata, eligible, replicasWithLoss: lossy });
    }
  }

  #countReturn(before: PartitionImage | undefined, after: PartitionImage | undefined): void {
    const leaderBefore = before?.leader;
    if (after === undefined || leaderBefore === undefined || after.leader === leaderBefore) return;
    if (after.leader !== after.replicas[0]?.brokerId) return;
    if (after.inSync.includes(leaderBefore)) this.#simulation.world.reached.count('cluster: preferred leader again');
  }

  /** A leader has reported lost records. A client that has read a lost record starts again. */
  #onLossLogged({ partition }: TopicIdPartition, leader: BrokerId): void {
    assert(this.#losses !== undefined, 'flushed records are never given up', { partition, leader });
    this.#losses.onLossReported(partition, leader);
    this.#consumers = [];
    this.#lastReaders = [];
  }

  #invariantsOf(key: TopicIdPartition): PartitionClusterInvariants {
    const name = topicIdPartitionText(key);
    const known = this.#invariants.get(name) ?? new PartitionClusterInvariants();
    this.#invariants.set(name, known);
    return known;
  }

  #watchOf(key: TopicIdPartition): PartitionWatch {
    // Replicas compact independently, so their batches may differ. The scenario compares the last values at the end.
    const invariants = this.#isCompacted ? undefined : this.#invariantsOf(key);
    const { reached } = this.#simulation.world;
    return {
      // A flipped bit in durable data that is not marked as durable yet looks like an interrupted write.
      // The log removes the damaged batch and reports the removal.
      onStart: (view) => invariants?.onStart(view, this.#lossy.has(view.brokerId)),
      onStep: (view, event, effects) => {
        for (const effect of effects) {
          if (effect.type === 'push') reached.count(`cluster: ${effect.lane} push`);
          else reached.count(`cluster: ${effect.type}`);
          if (effect.type === 'possible-loss') this.#onLossLogged(key, view.brokerId);
        }
        invariants?.onStep(view, event, effects);
      },
    };
  }
}
