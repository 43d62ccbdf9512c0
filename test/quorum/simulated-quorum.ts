/**
 * A simulated quorum of voters. The voters use the real store, drivers, codecs and protocol.
 */
import { assert, FaultError } from '../../src/base/assert.ts';
import { voterId, type VoterId } from '../../src/base/ids.ts';
import { brokerEpoch, type BrokerEpoch } from '../../src/base/positions.ts';
import type { ControlReply } from '../../src/metadata/controller-events.ts';
import { featureDefinitions, type FeatureDefinition } from '../../src/metadata/features.ts';
import type { MetadataRequest } from '../../src/metadata/commands.ts';
import { brokerSessionMsDefault } from '../../src/quorum/controller-driver.ts';
import { startMetadataVoter, type MetadataVoter } from '../../src/quorum/metadata-voter.ts';
import { peerStreamLimitsDefault } from '../../src/quorum/peers.ts';
import { snapshotLimitsDefault, type SnapshotLimits } from '../../src/quorum/snapshots.ts';
import type { Voter, VoterConfig } from '../../src/quorum/voter.ts';
import type { LeaderReply, LeaderRequest } from '../../src/raft/leader-request.ts';
import { defaultRaftLimits, type RaftLimits } from '../../src/raft/options.ts';
import type { SimulatedProcess } from '../../src/simulation/process.ts';
import { Simulation } from '../../src/simulation/simulation.ts';
import { metadataQuorumCodecs, raftQuorumCodecs } from '../../src/wire/internal/quorum.ts';

import {
  controlCall,
  controlReply,
  countOf,
  countOne,
  countReply,
  registerCounter,
  type CountReply,
} from './producer-id-counter.ts';

const peerPort = 7181;

export interface QuorumOptions {
  readonly voters: number;
  readonly seed?: number;
  readonly snapshotLimits?: Partial<SnapshotLimits>;
  readonly raftLimits?: Partial<RaftLimits>;
  /** Features of the release that runs in the n-th process of a voter. */
  readonly featuresAt?: (start: number) => readonly FeatureDefinition[];
}

/** One voter with all restarts of its process. */
export interface SimulatedVoter {
  readonly id: VoterId;
  readonly process: SimulatedProcess;
  /** The voter since the last start. The voter is undefined until its start is complete. */
  voter: Voter | undefined;
  machine: MetadataVoter['machine'] | undefined;
  metadata: MetadataVoter['metadata'] | undefined;
  /** The fault that ended the previous process. */
  fault: unknown;
}

export class SimulatedQuorum {
  readonly simulation: Simulation;
  readonly voters: SimulatedVoter[] = [];
  readonly #options: QuorumOptions;
  #counterEpoch: BrokerEpoch | undefined;

  constructor(options: QuorumOptions) {
    this.#options = options;
    this.simulation = new Simulation({ seed: options.seed ?? 1 });
    for (let number = 1; number <= options.voters; number += 1) this.addVoter(number);
  }

  /** Adds a voter with the same configuration as the first voters, but does not start the voter. */
  addVoter(number: number): SimulatedVoter {
    const id = voterId(number);
    const node: SimulatedVoter = {
      id,
      voter: undefined,
      machine: undefined,
      metadata: undefined,
      fault: undefined,
      process: this.simulation.addProcess(hostOf(id), async (ports) => {
        node.voter = undefined;
        const end = (fault: unknown): void => {
          node.fault = fault;
          ports.exit(fault instanceof FaultError ? fault : new FaultError('the voter ended', {}, fault));
        };
        try {
          const started = await startMetadataVoter({
            ports,
            config: this.configOf(id),
            codecs: raftQuorumCodecs,
            metadataCodecs: metadataQuorumCodecs,
            sessionMs: brokerSessionMsDefault,
            onFatal: end,
            features: this.#options.featuresAt?.(node.process.starts) ?? featureDefinitions,
          });
          node.voter = started.voter;
          node.machine = started.machine;
          node.metadata = started.metadata;
        } catch (fault) {
          end(fault);
        }
      }),
    };
    node.process.onEnd = () => {
      node.voter = undefined;
    };
    this.voters.push(node);
    return node;
  }

  configOf(id: VoterId): VoterConfig {
    const listed = Array.from({ length: this.#options.voters }, (_, at) => voterId(at + 1));
    return {
      voterId: id,
      folder: 'data',
      peerListen: `0.0.0.0:${peerPort}`,
      peerEndpoint: endpointOf(id),
      apiEndpoint: `${hostOf(id)}:7081`,
      voters: listed.map((each) => ({ voterId: each, peerEndpoint: endpointOf(each) })),
      raftLimits: { ...defaultRaftLimits, ...this.#options.raftLimits },
      snapshotLimits: { ...snapshotLimitsDefault, ...this.#options.snapshotLimits },
      streamLimits: peerStreamLimitsDefault,
    };
  }

  start(): void {
    for (const { process } of this.voters) process.start();
  }

  node(number: number): SimulatedVoter {
    const found = this.voters.find(({ id }) => id === voterId(number));
    assert(found !== undefined, 'the voter exists', { number });
    return found;
  }

  /** Runs until the condition is true. The function fails after `withinMs` of virtual time. */
  async waitUntil(condition: () => boolean, withinMs = 20_000): Promise<void> {
    const untilMs = this.simulation.world.nowMs + withinMs;
    const end = await this.simulation.run({ untilMs, until: condition });
    const { problem } = this.simulation.world;
    if (problem !== undefined) throw new Error(problem.what, { cause: problem.cause ?? problem.facts });
    if (end !== 'condition-holds') throw new Error(`${end} after ${withinMs} ms\n${this.lines().join('\n')}`);
  }

  async advance(ms: number): Promise<void> {
    await this.simulation.run({ untilMs: this.simulation.world.nowMs + ms });
    const { problem } = this.simulation.world;
    if (problem !== undefined) throw new Error(problem.what, { cause: problem.cause ?? problem.facts });
  }

  lines(): readonly string[] {
    return this.simulation.world.trace.lastLines();
  }

  /** Returns the leader that a majority of the running voters follows. */
  leader(): SimulatedVoter | undefined {
    const running = this.voters.filter(({ voter, process }) => voter !== undefined && process.state === 'running');
    return running.find(
      ({ id, voter }) =>
        voter?.describe().role === 'leader' &&
        running.filter((other) => other.voter?.describe().leaderId === id).length * 2 > this.#options.voters,
    );
  }

  async waitForLeader(): Promise<SimulatedVoter> {
    await this.waitUntil(() => this.leader() !== undefined);
    const leader = this.leader();
    assert(leader !== undefined, 'the condition held');
    return leader;
  }

  async request(node: SimulatedVoter, call: LeaderRequest, waitMs = 10_000): Promise<LeaderReply> {
    let answer: LeaderReply | undefined;
    node.process.run(() => {
      void node.voter?.request(call, waitMs).then((outcome) => {
        answer = outcome;
      });
    });
    await this.waitUntil(() => answer !== undefined, waitMs + 70_000);
    assert(answer !== undefined, 'the condition held');
    return answer;
  }

  async control(node: SimulatedVoter, request: MetadataRequest): Promise<ControlReply> {
    const answer = await this.request(node, controlCall(request));
    if (answer.type !== 'done') throw new Error(`the command ended as ${JSON.stringify(answer)}`);
    return controlReply(answer.reply);
  }

  /** Increments the counter. */
  async count(node: SimulatedVoter, requestId: string): Promise<CountReply> {
    this.#counterEpoch ??= await this.#registerCounter(node);
    return countReply(await this.control(node, countOne(requestId, this.#counterEpoch)));
  }

  /** Returns a call that increments the counter. The test must call `count` before this function. */
  countCall(requestId: string): LeaderRequest {
    assert(this.#counterEpoch !== undefined, 'something was counted before');
    return controlCall(countOne(requestId, this.#counterEpoch));
  }

  /** Returns the counter on each voter. */
  counts(): readonly (number | undefined)[] {
    return this.voters.map((node) => this.countOn(node));
  }

  countOn({ machine }: SimulatedVoter): number | undefined {
    return machine === undefined ? undefined : countOf(machine.image);
  }

  async #registerCounter(node: SimulatedVoter): Promise<BrokerEpoch> {
    const { clusterId } = node.voter?.describe() ?? {};
    assert(clusterId !== undefined, 'a voter that is asked belongs to a cluster');
    const { revision } = await this.control(node, registerCounter(clusterId));
    return brokerEpoch(revision);
  }

  /** Waits until all running voters have applied the whole log of the leader, with equal results. */
  async waitForAgreement(): Promise<void> {
    await this.waitUntil(() => {
      const leader = this.leader()?.voter?.describe();
      if (leader === undefined || leader.commitIndex !== leader.lastIndex) return false;
      return this.voters
        .filter(({ process }) => process.state === 'running')
        .map(({ voter }) => voter?.describe())
        .every(
          (description) =>
            description?.commitIndex === leader.commitIndex && description.committedChain === leader.committedChain,
        );
    });
  }
}

export function hostOf(id: VoterId): string {
  return `v${id}`;
}

export function endpointOf(id: VoterId): string {
  return `${hostOf(id)}:${peerPort}`;
}
