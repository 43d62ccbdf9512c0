/**
 * A real voter in a simulated process, with checks after every step. The object continues over all restarts of the
 * voter.
 */
import { InvariantError, FaultError } from '../../../src/base/assert.ts';
import { voterId, type VoterId } from '../../../src/base/ids.ts';
import type { FeatureDefinition } from '../../../src/metadata/features.ts';
import { delay } from '../../../src/ports/clock.ts';
import { brokerSessionMsDefault } from '../../../src/quorum/controller-driver.ts';
import type { MetadataStateMachine } from '../../../src/quorum/metadata-state-machine.ts';
import type { VoterMetadata } from '../../../src/quorum/metadata-quorum.ts';
import { startMetadataVoter } from '../../../src/quorum/metadata-voter.ts';
import { peerStreamLimitsDefault } from '../../../src/quorum/peers.ts';
import type { QuorumDescription } from '../../../src/quorum/client.ts';
import type { SnapshotLimits } from '../../../src/quorum/snapshots.ts';
import type { Voter, VoterAddress, VoterConfig } from '../../../src/quorum/voter.ts';
import type { RaftWatch } from '../../../src/quorum/raft-driver.ts';
import type { LeaderReply, LeaderRequest } from '../../../src/raft/leader-request.ts';
import type { RaftLimits } from '../../../src/raft/options.ts';
import type { ProcessPorts, SimulatedProcess } from '../../../src/simulation/process.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import { RaftDamageError } from '../../../src/storage/raft/records.ts';
import { metadataQuorumCodecs, raftQuorumCodecs } from '../../../src/wire/internal/quorum.ts';
import { countOf } from '../../quorum/producer-id-counter.ts';

export const damageSentence = 'a voter refuses to start from a damaged store';
const peerPort = 7181;
const readPollMs = 5;

export interface VoterUnderTestOptions {
  readonly simulation: Simulation;
  readonly number: number;
  readonly founders: number;
  readonly raftLimits: RaftLimits;
  readonly snapshotLimits: SnapshotLimits;
  readonly watch: RaftWatch;
  /** The function is undefined for a voter without checks. */
  readonly makeMachine?: () => MetadataStateMachine;
  /** Features of the release that the next process of this voter runs. */
  readonly features?: () => readonly FeatureDefinition[];
}

interface VoterIncarnation {
  readonly start: number;
  readonly ports: ProcessPorts;
  readonly voter: Voter;
  readonly machine: MetadataStateMachine;
  readonly metadata: VoterMetadata;
}

export class VoterUnderTest {
  readonly id: VoterId;
  readonly process: SimulatedProcess;
  readonly #options: VoterUnderTestOptions;
  #life: VoterIncarnation | undefined;

  constructor(options: VoterUnderTestOptions) {
    this.#options = options;
    this.id = voterId(options.number);
    this.process = options.simulation.addProcess(machineName(options.number), (ports) => this.#boot(ports));
    this.process.start();
  }

  /**
   * The voter of the current process. The voter is undefined while its process is starting or stopped, and after the
   * voter has rejected its store.
   */
  get life(): VoterIncarnation | undefined {
    return this.process.state !== 'down' && this.#life?.start === this.process.starts ? this.#life : undefined;
  }

  get description(): QuorumDescription | undefined {
    return this.life?.voter.describe();
  }

  get peerEndpoint(): string {
    return peerEndpoint(this.#options.number);
  }

  /** The function does not call `onAnswer` if the process stops first. */
  ask(call: LeaderRequest, waitMs: number, onAnswer: (answer: LeaderReply) => void): void {
    const { life } = this;
    if (life === undefined) return;
    this.process.run(() => {
      void life.voter.request(call, waitMs).then(onAnswer);
    });
  }

  /** Reads the state of this voter when the voter has reached the read index. */
  readCounter(waitMs: number, onValue: (value: number) => void): void {
    const { life } = this;
    if (life === undefined) return;
    this.ask({ type: 'read-index' }, waitMs, (answer) => {
      if (answer.type !== 'done') return;
      void this.#untilApplied(life, answer.index).then(() => {
        onValue(countOf(life.machine.image));
      });
    });
  }

  async #untilApplied({ voter, ports }: VoterIncarnation, index: number): Promise<void> {
    while (voter.describe().commitIndex < index) await delay(ports.clock, readPollMs);
  }

  async #boot(ports: ProcessPorts): Promise<void> {
    const { world } = this.#options.simulation;
    const start = this.process.starts;
    const end = (fault: unknown): void => {
      if (fault instanceof InvariantError) world.fail({ what: fault.message, facts: fault.facts, cause: fault });
      else if (fault instanceof FaultError) {
        // The disk may fail only temporarily, so a later start may succeed.
        if (fault instanceof RaftDamageError) ports.eventLog.emit('error', damageSentence, fault.facts);
        ports.exit(fault);
      } else throw fault;
    };
    try {
      const { watch, makeMachine, features } = this.#options;
      const config = this.#config();
      const { voter, machine, metadata } = await startMetadataVoter({
        ports,
        config,
        codecs: raftQuorumCodecs,
        metadataCodecs: metadataQuorumCodecs,
        sessionMs: brokerSessionMsDefault,
        onFatal: end,
        watch,
        ...(makeMachine === undefined ? {} : { machine: makeMachine() }),
        ...(features === undefined ? {} : { features: features() }),
      });
      this.#life = { start, ports, voter, machine, metadata };
    } catch (fault) {
      end(fault);
    }
  }

  #config(): VoterConfig {
    const { number, founders, raftLimits, snapshotLimits } = this.#options;
    const voters = Array.from({ length: founders }, (_, at): VoterAddress => ({
      voterId: voterId(at + 1),
      peerEndpoint: peerEndpoint(at + 1),
    }));
    return {
      voterId: this.id,
      folder: 'data',
      peerListen: `0.0.0.0:${peerPort}`,
      peerEndpoint: peerEndpoint(number),
      apiEndpoint: `${machineName(number)}:7081`,
      voters,
      raftLimits,
      snapshotLimits,
      streamLimits: peerStreamLimitsDefault,
    };
  }
}

export function machineName(number: number): string {
  return `v${number}`;
}

function peerEndpoint(number: number): string {
  return `${machineName(number)}:${peerPort}`;
}
