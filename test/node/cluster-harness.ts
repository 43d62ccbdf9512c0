/**
 * Complete nodes on the simulated machines n1 to nN, stub brokers, and a client that uses only the public API.
 */
import { pbkdf2Sync } from 'node:crypto';
import { expect } from 'vitest';
import { nodePasswordHash } from '../../src/adapters/password-hash.ts';
import { assert } from '../../src/base/assert.ts';
import { nodeId, voterId } from '../../src/base/ids.ts';
import type { Result } from '../../src/base/result.ts';
import type { Status } from '../../src/base/status.ts';
import type { NodeConfig } from '../../src/node/config.ts';
import { startBroker } from '../../src/node/broker.ts';
import { startObserver } from '../../src/node/observer.ts';
import { startNode, type NodeQuorum, type NodeStart, type RunningNode } from '../../src/node/node.ts';
import { startVoter } from '../../src/node/voter.ts';
import type { Codec } from '../../src/ports/codec.ts';
import type { PasswordHash } from '../../src/ports/password-hash.ts';
import type { Channel, Network, OpenedStream, StreamHandlers } from '../../src/ports/stream.ts';
import { callUnary } from '../../src/ports/unary.ts';
import { Simulation } from '../../src/simulation/simulation.ts';
import type { ProcessPorts, SimulatedProcess } from '../../src/simulation/process.ts';
import { StubBroker } from './stub-broker.ts';
import { testCompaction } from '../broker/compaction-settings.ts';

/** Settings that differ from `configOf`, and the code for Kafka clients. */
export interface HarnessChanges extends Partial<NodeConfig> {
  readonly acceptKafka?: NonNullable<NodeStart['acceptKafka']>;
}

/** Simulated time must not wait for another thread. */
const passwordHash: PasswordHash = {
  ...nodePasswordHash,
  derive: (hash, { password, salt, iterations }) =>
    Promise.resolve(pbkdf2Sync(password, salt, iterations, hash === 'sha256' ? 32 : 64, hash)),
};

export class ClusterHarness {
  readonly simulation: Simulation;
  readonly nodes: SimulatedProcess[];
  /** The voters of the running processes. A voter is missing until its start is complete. */
  readonly voters: (NodeQuorum | undefined)[] = [];
  /** The nodes of the running processes. A node is missing until its start is complete. */
  readonly running: (RunningNode | undefined)[] = [];
  /** Changes of log levels that the nodes have received. */
  readonly logLevels: unknown[] = [];
  readonly #caller: SimulatedProcess;
  readonly #channels = new Map<string, Channel>();
  #callerNetwork: Network | undefined;

  readonly #changes: HarnessChanges;

  /** Starts `count` voters, and `separateBrokers` nodes that are only brokers and know the first voter. */
  constructor(
    count: number,
    seed: number,
    roles: NodeConfig['roles'] = ['quorum'],
    separateBrokers = 0,
    changes: HarnessChanges = {},
  ) {
    this.#changes = changes;
    this.simulation = new Simulation({ seed });
    const voters = Array.from({ length: count }, (_, at) => ({
      voterId: voterId(at + 1),
      peerEndpoint: `n${at + 1}:7181`,
    }));
    this.nodes = voters.map(({ voterId: id }) =>
      this.simulation.addProcess(`n${id}`, (ports) => this.#boot(ports, { ...configOf(id, voters), roles })),
    );
    for (let id = count + 1; id <= count + separateBrokers; id += 1) {
      const config: NodeConfig = { ...configOf(id, voters), roles: ['broker'], voters: voters.slice(0, 1) };
      this.nodes.push(this.simulation.addProcess(`n${id}`, (ports) => this.#boot(ports, config)));
    }
    this.#caller = this.simulation.addProcess('caller', ({ network }) => {
      this.#callerNetwork = network;
    });
    this.#caller.start();
    for (const node of this.nodes) node.start();
  }

  /** Adds stub brokers, and waits until all of them are active. */
  async addBrokers(count: number): Promise<void> {
    const stubs: StubBroker[] = [];
    const names = this.nodes.map((_, at) => `n${at + 1}`);
    for (let number = 1; number <= count; number += 1) {
      this.simulation
        .addProcess(`b${number}`, (ports) => {
          const voterApis = names.map((name) => `${name}:7081`);
          const voterPeers = names.map((name) => `${name}:7181`);
          const stub = new StubBroker(ports, { number, voterApis, voterPeers });
          stubs.push(stub);
          void stub.live();
        })
        .start();
    }
    await this.run(20_000, () => stubs.length === count && stubs.every(({ state }) => state === 'active'));
    expect(stubs.map(({ state }) => state)).toEqual(new Array(count).fill('active'));
  }

  async run(forMs: number, until?: () => boolean): Promise<void> {
    const untilMs = this.simulation.world.nowMs + forMs;
    await this.simulation.run(until === undefined ? { untilMs } : { untilMs, until });
    const { problem } = this.simulation.world;
    if (problem !== undefined) throw new Error(problem.what, { cause: problem.cause ?? problem.facts });
  }

  /** Makes a complete unary call to node `id`. */
  async callUnary(
    id: number,
    method: string,
    request: Uint8Array,
    deadlineMs = 5000,
  ): Promise<Result<Uint8Array, Status>> {
    const [outcome] = await this.callUnaryOnAll([id], method, request, deadlineMs);
    assert(outcome !== undefined, 'one call has one outcome', { method });
    return outcome;
  }

  /** Makes the same call to several nodes at the same time. */
  async callUnaryOnAll(
    ids: readonly number[],
    method: string,
    request: Uint8Array,
    deadlineMs = 5000,
  ): Promise<readonly Result<Uint8Array, Status>[]> {
    const outcomes: Result<Uint8Array, Status>[] = [];
    for (const id of ids) this.begin({ id, method, request, deadlineMs }, (outcome) => outcomes.push(outcome));
    await this.run(deadlineMs + 1000, () => outcomes.length === ids.length);
    assert(outcomes.length === ids.length, 'a call with a deadline ends', { method });
    return outcomes;
  }

  /** Starts a call that runs concurrently with other calls. */
  begin(
    { id, method, request, deadlineMs }: { id: number; method: string; request: Uint8Array; deadlineMs: number },
    onOutcome: (outcome: Result<Uint8Array, Status>) => void,
  ): void {
    this.#caller.run(() => {
      const options = { deadlineMs, headers: {} };
      void callUnary(this.#channel(id), { method, request: [request], options }).then(onOutcome);
    });
  }

  /** Returns the reply to a call that must succeed. `method` is Service/Method of odradek.v1. */
  async call<Request, Reply>(
    id: number,
    method: string,
    [requestCodec, replyCodec]: readonly [Codec<Request>, Codec<Reply>],
    request: Request,
  ): Promise<Reply> {
    const answer = await this.callUnary(id, `odradek.v1.${method}`, requestCodec.encode(request));
    assert(answer.ok, 'the call succeeds', () => ({ method, problem: answer }));
    const reply = replyCodec.decode(answer.value);
    assert(reply.ok, 'the reply can be read', { method, reply });
    return reply.value;
  }

  /** Reads a stream of node `id` for at most `forMs`. The status is undefined if the stream has not ended. */
  async stream(
    id: number,
    method: string,
    request: Uint8Array,
    forMs: number,
  ): Promise<{ readonly replies: readonly Uint8Array[]; readonly status: Status | undefined }> {
    const replies: Uint8Array[] = [];
    let status: Status | undefined;
    this.#caller.run(() => {
      const handlers: StreamHandlers = {
        onMessage(ownedMessage) {
          replies.push(ownedMessage);
          stream.release(ownedMessage.length);
        },
        onCredit() {},
        onEnd() {},
        onClose: (closed) => (status = closed),
      };
      const stream = this.#channel(id).open(method, { deadlineMs: undefined, headers: {} }, handlers);
      stream.send([request]);
      stream.end();
    });
    await this.run(forMs, () => status !== undefined);
    return { replies, status };
  }

  /** Opens a bidirectional stream to node `id`. Port 7181 is the port for other nodes. */
  open(id: number, method: string, port = 7081, headers: Readonly<Record<string, string>> = {}): CallerStream {
    return new CallerStream((handlers) => {
      let opened: OpenedStream | undefined;
      this.#caller.run(() => {
        opened = this.#channel(id, port).open(method, { deadlineMs: undefined, headers }, handlers);
      });
      assert(opened !== undefined, 'the caller runs');
      return opened;
    });
  }

  #channel(id: number, port = 7081): Channel {
    assert(this.#callerNetwork !== undefined, 'the caller runs');
    const endpoint = `n${id}:${port}`;
    const channel = this.#channels.get(endpoint) ?? this.#callerNetwork.channel(endpoint);
    this.#channels.set(endpoint, channel);
    return channel;
  }

  async #boot(ownPorts: ProcessPorts, ownConfig: NodeConfig): Promise<void> {
    const { acceptKafka, ...changes } = this.#changes;
    const config = { ...ownConfig, ...changes };
    const ports = { ...ownPorts, passwordHash };
    const onFatal = (fault: unknown): never => {
      throw fault;
    };
    this.running[config.nodeId - 1] = undefined;
    this.running[config.nodeId - 1] = await startNode({
      ports,
      thresholds: { set: (...change) => void this.logLevels.push([config.nodeId, ...change]) },
      config,
      ...(acceptKafka && { acceptKafka }),
      descriptorSet: () => new Uint8Array(0),
      onFatal,
      startQuorum: async (apiEndpoint, peerMethods) => {
        if (!config.roles.includes('quorum')) return startObserver({ ports, config, peerMethods, onFatal });
        const voter = await startVoter({ ports, config, apiEndpoint, peerMethods, onFatal });
        this.voters[config.nodeId - 1] = voter;
        return voter;
      },
      startBroker: (place) => startBroker({ ports, config, onFatal, ...place }),
    });
  }
}

export class CallerStream {
  readonly messages: Uint8Array[] = [];
  status: Status | undefined;
  /** If false, the client does not return credit for the messages that it receives. */
  isReading = true;
  readonly stream: OpenedStream;

  constructor(open: (handlers: StreamHandlers) => OpenedStream) {
    this.stream = open({
      onMessage: (ownedMessage) => {
        this.messages.push(ownedMessage);
        if (this.isReading) this.stream.release(ownedMessage.length);
      },
      onCredit() {},
      onEnd() {},
      onClose: (status) => (this.status = status),
    });
  }

  /** Returns the credit of all received messages, and of all later messages. */
  resumeReading(): void {
    this.isReading = true;
    for (const message of this.messages) this.stream.release(message.length);
  }
}

/** Returns the configuration of a simulated node. The names of simulated machines are not loopback addresses. */
export function configOf(id: number, voters: NodeConfig['voters']): NodeConfig {
  return {
    nodeId: nodeId(id),
    roles: ['quorum'],
    rack: undefined,
    catchUpBytesPerSecond: 32_000_000,
    maintenanceRates: { scrub: { bytesPerSecond: 4_000_000, roundMs: 3_000 }, compaction: testCompaction },
    diskReserveBytes: 40_000,
    version: '0.1.0',
    apiListen: `n${id}:7081`,
    peerListen: `n${id}:7181`,
    httpListen: undefined,
    apiAdvertised: undefined,
    peerAdvertised: undefined,
    voters: voters.length === 1 ? [] : voters,
    electionTiming: { heartbeatMs: 100, electionTimeoutMsMin: 300, electionTimeoutMsMax: 600 },
    topicsOnFirstUse: false,
    messageBytesMax: 8 * 1024 * 1024,
    connectionsMax: 4096,
    memory: { connectionBytesMax: 64 * 1024 * 1024, listenerBytesMax: 512 * 1024 * 1024 },
    callsOpenMax: 16_384,
    metricsByPartition: true,
    stopGraceMs: 1000,
    insecureNetworkAllowed: true,
  };
}
