/**
 * Voters with the controller, stub brokers that register and stop, and clients that change the same few topics
 * concurrently, through voters and observers, with retries by request id.
 *
 * The scenario compares the state of every node with a replay of the log after each entry, and every response with the
 * log (`reference-log.ts`, `quorum/request-history.ts`). Voters regularly write the voter set to the log again, so that
 * the controller receives unexpected entries.
 */
import { brokerId } from '../../../src/base/ids.ts';
import type { MetadataCommand, TopicRef } from '../../../src/metadata/commands.ts';
import { featureDefinitions, hasMetadataLevel, listenerAddressesLevel } from '../../../src/metadata/features.ts';
import type { MetadataImage, PartitionImage } from '../../../src/metadata/image.ts';
import type { MetadataQuorum } from '../../../src/quorum/metadata-quorum.ts';
import { defaultRaftLimits, type RaftLimits } from '../../../src/raft/options.ts';
import { faultCounter, type FaultScope } from '../../../src/simulation/fault-plan.ts';
import { sentenceCounter } from '../../../src/simulation/trace.ts';
import type { Finding, Scenario, ScenarioRun } from '../../../src/simulation/scenario.ts';
import type { SimulatedProcess } from '../../../src/simulation/process.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import { RequestHistory, type SentRequest } from '../../quorum/request-history.ts';
import { RaftCoverage } from '../raft/coverage.ts';
import { VoterUnderTest } from '../raft/voter-under-test.ts';
import { metadataCoverageCounters } from './coverage.ts';
import { ReferenceLog } from './reference-log.ts';

import { StubBroker } from './stub-broker.ts';

const faults = ['crash', 'power cut', 'partition', 'pause', 'disk error', 'sync failure'] as const;

export const metadataScenario: Scenario = {
  name: 'metadata',
  mustReach: [
    ...metadataCoverageCounters,
    ...faults.map(faultCounter),
    sentenceCounter('fenced a broker'),
    sentenceCounter('unfenced a broker'),
    'metadata: request done',
    'metadata: request refused',
    'metadata: request retried',
    'metadata: outcome unknown',
    'metadata: not served',
    'metadata: read confirmed',
    'metadata: voters written between',
    'metadata: snapshot restored',
  ],
  mustReachWithinSeeds: 100,
  planLimits: { safetyMsMin: 1_000, safetyMsMax: 8_000 },
  build: (simulation, random) => new MetadataRun(simulation, random),
};

const topicNames = ['a', 'b', 'c'];
/** In most runs, all nodes run an earlier release at first. */
const earlierFeatures = [{ name: 'metadata', levelMin: 1, levelMax: 2, doc: '' }];
const requestsMax = 100;
const openRequestsMax = 12;
const coreRequests = 6;
const waitMs = 2_000;

/** A node that accepts requests, in one process of the node. */
interface MetadataEndpoint {
  readonly process: SimulatedProcess;
  readonly metadata: MetadataQuorum;
}

class MetadataRun implements ScenarioRun {
  readonly scope: FaultScope;
  readonly stepMsMean: number;
  readonly convergenceMsMax = 60_000;
  readonly #simulation: Simulation;
  readonly #random: SimulatedRandom;
  readonly #voters: readonly VoterUnderTest[];
  readonly #brokers: readonly StubBroker[];
  readonly #log: ReferenceLog;
  readonly #history: RequestHistory;
  /** For each open request: the node and the process that handle the request. */
  readonly #asking = new Map<SentRequest, { readonly process: SimulatedProcess; readonly start: number }>();
  readonly #joined = new Set<number>();
  /** Nodes whose next process runs the current release. */
  readonly #upgraded = new Set<string>();
  #core: ReadonlySet<string> | undefined;
  #coreRequestsLeft = coreRequests;

  constructor(simulation: Simulation, random: SimulatedRandom) {
    this.#simulation = simulation;
    this.#random = random;
    this.stepMsMean = random.acrossMagnitudes(15, 100);
    this.#log = new ReferenceLog(simulation.world);
    this.#history = new RequestHistory(this.#log.folded);
    const founders = simulation.world.reached.drawn('voters', random.pick([1, 3, 3, 3]));
    const isUpgrade = simulation.world.reached.drawn('upgrade', random.fork('release').chance(0.7));
    const featuresOf = (name: string) =>
      isUpgrade && !this.#upgraded.has(name) ? earlierFeatures : featureDefinitions;
    const shared = {
      simulation,
      founders,
      raftLimits: drawLimits(random),
      snapshotLimits: {
        entriesBetweenSnapshots: random.pick([5, 20, 1000]),
        bytesBetweenSnapshots: 1_000_000,
        retainedEntries: random.pick([0, 3]),
      },
      watch: new RaftCoverage(simulation.world),
    };
    this.#voters = Array.from({ length: founders }, (_, at) => {
      const number = at + 1;
      const name = `v${number}`;
      const makeMachine = () => this.#log.makeMachine(name, featuresOf(name));
      return new VoterUnderTest({ ...shared, number, makeMachine, features: () => featuresOf(name) });
    });
    const voters = this.#voters.map(({ peerEndpoint }) => peerEndpoint);
    this.#brokers = Array.from(
      { length: simulation.world.reached.drawn('brokers', random.integerBetween(2, 4)) },
      (_, at) => {
        const rack = random.pick(['', 'r1', 'r2']) || undefined;
        const clusterId = () => this.#voters.find(({ description }) => description?.clusterId)?.description?.clusterId;
        return new StubBroker({ simulation, number: at + 1, rack, voters, clusterId, log: this.#log, featuresOf });
      },
    );
    const voterNames = this.#voters.map(({ process }) => process.name);
    this.scope = {
      machines: [...voterNames, ...this.#brokers.map(({ process }) => process.name)],
      storageMachines: voterNames,
      damagedMachinesMax: Math.floor((founders - 1) / 2),
    };
  }

  step(): void {
    this.#noteJoined();
    const share = this.#random.fraction();
    if (share < 0.5) this.#ask(this.#pickEndpoint());
    else if (share < 0.6) this.#askMany();
    else if (share < 0.75) this.#askAgain();
    else if (share < 0.88) this.#read();
    else if (this.#core !== undefined) return;
    else if (share < 0.91) this.#transfer();
    else if (share < 0.94) this.#writeVoters();
    else if (share < 0.97) this.#random.pick(this.#brokers).shutDown();
    else this.#endBroker();
  }

  check(): Finding | undefined {
    return this.#history.problem;
  }

  checkDeeply(): Finding | undefined {
    this.#history.checkLog();
    return this.#history.problem;
  }

  chooseCore(random: SimulatedRandom, damaged: ReadonlySet<string>): readonly string[] {
    this.#noteJoined();
    const voters = this.#voters.map(({ process }) => process.name).filter((name) => !damaged.has(name));
    const majority = Math.floor(this.#voters.length / 2) + 1;
    const isFounded = this.#joined.size === this.#voters.length;
    const chosen = isFounded
      ? random.shuffled(voters).slice(0, random.integerBetween(majority, voters.length))
      : voters;
    const brokers = this.#brokers.map(({ process }) => process.name);
    return [...chosen, ...random.shuffled(brokers).slice(0, random.integerBetween(1, brokers.length))];
  }

  onCoreHealed(core: readonly string[]): void {
    this.#core = new Set(core);
    for (const broker of this.#brokers) if (core.includes(broker.process.name)) broker.registerAgainIfLeaving();
    for (const { process } of [...this.#voters, ...this.#brokers]) {
      if (!core.includes(process.name) || this.#upgraded.has(process.name)) continue;
      this.#upgraded.add(process.name);
      if (process.state === 'running') process.crash();
      if (process.state === 'down') process.start();
    }
  }

  /**
   * Returns true when all requests are answered, every broker of the healed core is active, and all nodes of the core
   * know that.
   */
  hasConverged(): boolean {
    const core = this.#core;
    if (core === undefined) return false;
    const voters = this.#voters.filter(({ process }) => core.has(process.name));
    // The start of a new quorum needs every listed voter, and a voter with a damaged disk never starts.
    if (this.#joined.size < this.#voters.length && voters.length < this.#voters.length) return true;
    if (this.#coreRequestsLeft > 0 || this.#history.open.length > 0) return false;
    // A voter outside of the healed core may lead a majority without reaching the other voters.
    // A leader outside of the healed core also counts as service.
    const leader = voters.find(({ description }) => description?.leaderId !== undefined)?.description?.leaderId;
    if (leader !== undefined && voters.every(({ id }) => id !== leader)) return true;
    const brokers = this.#brokers.filter(({ process }) => core.has(process.name));
    const images = [
      ...voters.map(({ life }) => life?.machine.image),
      ...brokers.map(({ observer }) => observer?.image),
    ];
    return images.every((image) => {
      if (image === undefined || image.revision < this.#history.highestRevision) return false;
      const hasEndpoints = hasMetadataLevel(image, listenerAddressesLevel);
      const areActive = brokers.every(({ id, kafkaEndpoint }) => {
        const broker = image.brokers.get(id);
        return broker?.state === 'active' && (broker.endpoints.kafka === kafkaEndpoint || !hasEndpoints);
      });
      return areActive && [...image.topics.values()].every(({ partitions }) => partitions.every(isLedIfItCanBe(image)));
    });
  }

  #noteJoined(): void {
    for (const { id, description } of this.#voters) if (description?.clusterId !== undefined) this.#joined.add(id);
  }

  #pickEndpoint(): MetadataEndpoint | undefined {
    const open = this.#openEndpoints();
    return open.length === 0 ? undefined : this.#random.pick(open);
  }

  #openEndpoints(): readonly MetadataEndpoint[] {
    const voters = this.#voters.flatMap(({ process, life }) =>
      life === undefined ? [] : [{ process, metadata: life.metadata }],
    );
    const brokers = this.#brokers.flatMap(({ process, observer }) =>
      observer === undefined ? [] : [{ process, metadata: observer }],
    );
    return [...voters, ...brokers].filter(({ process }) => {
      return process.state === 'running' && (this.#core?.has(process.name) ?? true);
    });
  }

  /** Sends several requests in one turn, to the controller if possible, so that the run reaches its limits. */
  #askMany(): void {
    const available = this.#openEndpoints();
    const leader = available.find(({ process }) =>
      this.#voters.some((voter) => voter.process === process && voter.description?.role === 'leader'),
    );
    const endpoint = leader ?? available[0];
    for (let left = this.#random.integerBetween(2, 6); left > 0; left -= 1) this.#ask(endpoint);
  }

  #ask(endpoint: MetadataEndpoint | undefined): void {
    const { count, open } = this.#history;
    if (this.#core === undefined && (open.length >= openRequestsMax || count >= requestsMax)) return;
    if (this.#core !== undefined && this.#coreRequestsLeft === 0) return;
    if (endpoint === undefined) return;
    if (this.#core !== undefined) this.#coreRequestsLeft -= 1;
    this.#askAt(endpoint, this.#history.add({ requestId: `request ${count + 1}`, command: this.#drawCommand() }));
  }

  /** Repeats a request that ended without a response, or whose node has stopped. */
  #askAgain(): void {
    const lost = this.#history.open.filter((asked) => {
      const asking = this.#asking.get(asked);
      return (
        asking === undefined ||
        asking.process.starts !== asking.start ||
        asking.process.state === 'down' ||
        this.#core?.has(asking.process.name) === false
      );
    });
    const endpoint = this.#pickEndpoint();
    if (lost.length === 0 || endpoint === undefined) return;
    this.#simulation.world.reached.count('metadata: request retried');
    this.#askAt(endpoint, this.#random.pick(lost));
  }

  #askAt({ process, metadata }: MetadataEndpoint, asked: SentRequest): void {
    const { reached } = this.#simulation.world;
    const asking = { process, start: process.starts };
    this.#asking.set(asked, asking);
    asked.mayBeDone += 1;
    process.run(() => {
      void metadata.request(asked.request, waitMs).then((reply) => {
        if (this.#asking.get(asked) === asking) this.#asking.delete(asked);
        reached.count(counterOf[reply.type]);
        this.#history.onReply(asked, reply);
      });
    });
  }

  #read(): void {
    const endpoint = this.#pickEndpoint();
    if (endpoint === undefined) return;
    const floor = this.#history.highestRevision;
    endpoint.process.run(() => {
      void readAt(endpoint.metadata).then((revision) => {
        if (revision === undefined) return;
        this.#simulation.world.reached.count('metadata: read confirmed');
        this.#history.onRead(revision, floor);
      });
    });
  }

  #transfer(): void {
    const voter = this.#random.pick(this.#voters);
    voter.ask({ type: 'transfer', target: this.#random.pick(this.#voters).id }, waitMs, () => {});
  }

  /** Writes the same voters again: an entry that the controller does not expect. */
  #writeVoters(): void {
    const voter = this.#random.pick(this.#voters);
    const [listed] = voter.description?.voters ?? [];
    if (listed?.directoryId === undefined) return;
    const { voterId, directoryId, peerEndpoint, apiEndpoint } = listed;
    const change = { type: 'update', voter: { voterId, directoryId, peerEndpoint, apiEndpoint } } as const;
    voter.ask({ type: 'change-voters', change }, waitMs, ({ type }) => {
      if (type === 'done') this.#simulation.world.reached.count('metadata: voters written between');
    });
  }

  /** Stops a broker, with or without a removal of its registration. The broker restarts like any stopped process. */
  #endBroker(): void {
    const { process } = this.#random.pick(this.#brokers);
    this.#upgraded.add(process.name);
    this.#upgraded.add(this.#random.pick(this.#voters).process.name);
    if (process.state !== 'down') process.crash();
  }

  #drawCommand(): MetadataCommand {
    const random = this.#random;
    // All nodes that can make progress are upgraded, so the new level can be finalised.
    if (this.#core !== undefined && this.#coreRequestsLeft >= coreRequests - 2) {
      const updates = [{ name: 'metadata', level: 3, allowDowngrade: false }];
      return { type: 'update-features', updates, validateOnly: false };
    }
    const name = random.pick(topicNames);
    const topic: TopicRef = { by: 'name', name, topicId: undefined };
    const validateOnly = random.chance(0.05);
    const configs = random.chance(0.3) ? [{ name: 'retention.ms', value: String(random.integerBetween(1, 3)) }] : [];
    const share = random.fraction();
    if (share < 0.4) {
      const partitionCount = random.integerBetween(1, 4);
      const replicationFactor = random.pick([0, 1, 2, 3]) || undefined;
      const ifNotExists = random.chance(0.3);
      return {
        type: 'create-topic',
        name,
        partitionCount,
        replicationFactor,
        assignments: [],
        configs,
        ifNotExists,
        validateOnly,
      };
    }
    if (share < 0.65) {
      const partitionCount = random.pick([0, 2, 3, 5]) || undefined;
      return {
        type: 'update-topic',
        topic,
        partitionCount,
        assignments: [],
        configs,
        expectedRevision: undefined,
        validateOnly,
      };
    }
    if (share < 0.9)
      return { type: 'delete-topic', topic, ifExists: random.chance(0.3), expectedRevision: undefined, validateOnly };
    if (share < 0.94) {
      // At level 1, each command has its own entry, so that some are rejected within a batch.
      const level = random.pick([1, 1, 2]);
      return { type: 'update-features', updates: [{ name: 'metadata', level, allowDowngrade: true }], validateOnly };
    }
    const resource = random.chance(0.5)
      ? ({ scope: 'cluster' } as const)
      : ({ scope: 'broker', brokerId: brokerId(101) } as const);
    const value = random.pick(['', '1', '2']) || undefined;
    return { type: 'update-configs', resource, configs: [{ name: 'retention.ms', value }], validateOnly };
  }
}

const counterOf = {
  done: 'metadata: request done',
  refused: 'metadata: request refused',
  'not-served': 'metadata: not served',
  'outcome-unknown': 'metadata: outcome unknown',
} as const;

async function readAt(metadata: MetadataQuorum): Promise<number | undefined> {
  const current = await metadata.currentRevision(waitMs);
  if (!current.ok) return undefined;
  const image = await metadata.waitUntilRevision(current.value, waitMs);
  return image.ok ? image.value.revision : undefined;
}

function isLedIfItCanBe(image: MetadataImage): (partition: PartitionImage) => boolean {
  return ({ leader, inSync }) =>
    leader !== undefined || inSync.every((member) => image.brokers.get(member)?.state !== 'active');
}

/** Returns limits as in production, or limits that are so small that voters reject proposals during the run. */
function drawLimits(random: SimulatedRandom): RaftLimits {
  if (random.chance(0.5)) return defaultRaftLimits;
  return {
    ...defaultRaftLimits,
    appendEntriesMax: random.integerBetween(1, 4),
    inFlightAppendsMax: random.integerBetween(1, 3),
    recentBytesMax: random.integerBetween(1, 300),
    snapshotChunkBytesMax: random.integerBetween(20, 300),
    ...(random.chance(0.3)
      ? { uncommittedEntriesMax: random.integerBetween(1, 5) }
      : { uncommittedBytesMax: random.integerBetween(120, 500) }),
  };
}
