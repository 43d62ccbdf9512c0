/**
 * Runs commands with a simulated node: one machine has the real services and a single controller, and another machine
 * runs the command.
 */
import { clusterId, brokerId, directoryId, nodeId } from '../../src/base/ids.ts';
import { logIndex, offset } from '../../src/base/positions.ts';
import { ok } from '../../src/base/result.ts';
import { CallMetrics, serviceTable } from '../../src/api/server/services.ts';
import { clusterService } from '../../src/api/cluster/service.ts';
import { PeerMemoryBudget } from '../../src/base/peer-budget.ts';
import { UserQuotas } from '../../src/api/log/quotas.ts';
import { LogMetrics } from '../../src/api/log/traffic.ts';
import { metadataService } from '../../src/api/metadata/service.ts';
import { MetadataWatches } from '../../src/api/metadata/watch.ts';
import { NodeClient } from '../../src/api/server/node-client.ts';
import { nodeMethods } from '../../src/api/cluster/node-methods.ts';
import { OpenStreams } from '../../src/api/server/open-streams.ts';
import type { LocalBroker } from '../../src/api/log/requests.ts';
import type { ReplicaLogInfo } from '../../src/broker/partition-handles.ts';
import { MetadataClient } from '../../src/api/metadata/client.ts';
import { quorumService } from '../../src/api/quorum/service.ts';
import { ReadLimiter } from '../../src/api/server/read-limiter.ts';
import { topicService } from '../../src/api/metadata/topic-service.ts';
import type { CommandContext } from '../../src/cli/cluster-client.ts';
import type { OutputFormat } from '../../src/cli/options.ts';
import { releaseVersion } from '../../src/cli/release.ts';
import { cleanupPolicy } from '../../src/metadata/configs.ts';
import type { QuorumDescription, QuorumReply, QuorumRequest } from '../../src/quorum/client.ts';
import { Simulation } from '../../src/simulation/simulation.ts';
import { singleVoterQuorum } from '../api/admin-server.ts';
import { SingleController } from '../api/single-controller.ts';
import { RecordedTerminal } from './recorded-terminal.ts';
import { openHooks } from '../api/service-fixture.ts';

export interface CommandResult {
  readonly stdout: string;
  readonly stderr: string;
  readonly prompts: readonly string[];
  readonly failure: unknown;
}

export interface RunOptions {
  readonly output?: OutputFormat;
  /** Lines that the user types. If undefined, the command has no user. */
  readonly typed?: readonly string[];
  readonly brokers?: readonly string[];
}

export class SimulatedCluster {
  readonly controller = new SingleController();
  readonly asked: QuorumRequest[] = [];
  quorum: QuorumDescription = {
    ...singleVoterQuorum,
    clusterId: clusterId('c'.repeat(32)),
    voters: singleVoterQuorum.voters.map((voter) => ({
      ...voter,
      directoryId: directoryId(`${voter.voterId}`.repeat(32)),
    })),
  };
  silentNodes: readonly number[] = [];
  readonly #simulation = new Simulation({ seed: 1 });
  #commands = 0;

  async start(): Promise<void> {
    this.#simulation
      .addProcess('n1', async ({ network, clock, random, eventLog }) => {
        const metadata = new MetadataClient({ find: () => ok(this.controller), clock, random });
        const describeQuorum = () => ok(this.quorum);
        const ask = (call: QuorumRequest): Promise<ReturnType<typeof ok<QuorumReply>>> => {
          this.asked.push(call);
          return Promise.resolve(ok({ type: 'done', index: logIndex(77), reply: new Uint8Array(0) }));
        };
        const records = () => {
          throw new Error('no log behind a lone controller');
        };
        const streams = new OpenStreams();
        const services = [
          topicService(metadata, () => Promise.resolve(true)),
          clusterService({
            metadata,
            describeQuorum,
            ofMachine: () => [],
            findSilentNodes: () => Promise.resolve(new Set(this.silentNodes.map(nodeId))),
            nodeMethods: nodeMethods({
              nodeId: nodeId(1),
              metadata,
              describeQuorum,
              log: {
                find: () => ok(this.#logHost()),
                clock,
                messageBytesMax: 1,
                streams,
                traffic: new LogMetrics(),
                waiting: new PeerMemoryBudget({ connectionBytesMax: 1e9, listenerBytesMax: 1e9 }),
                readLimiter: new ReadLimiter(),
                quotas: new UserQuotas(clock),
              },
              nodes: new NodeClient(network, 'api'),
              clock,
              thresholds: { set() {} },
            }),
          }),
          metadataService({
            metadata,
            describeQuorum,
            topicsOnFirstUse: false,
            watches: new MetadataWatches(metadata),
            describeNode: () => ({
              version: releaseVersion(),
              clusterId: this.quorum.clusterId,
              nodeId: nodeId(1),
              roles: ['quorum'],
              apiPackages: ['odradek.v1'],
              messageBytesMax: 1,
              startedAtWallMs: 0,
            }),
          }),
          quorumService({ describe: describeQuorum, request: ask, records, image: () => ok(this.controller.image) }),
        ];
        const host = {
          clock,
          eventLog,
          hooks: openHooks,
          listener: 'api',
          onBug: () => {},
          callsOpenMax: 8,
          metrics: new CallMetrics(),
        };
        await network.listen({ endpoint: 'n1:7081', methods: serviceTable(services, host) });
      })
      .start();
    await this.#simulation.run({ untilMs: this.#simulation.world.nowMs + 10 });
  }

  /** Broker 1 stores a small part of every topic. */
  #logHost(): LocalBroker {
    const { image } = this.controller;
    const kept = [...image.topics.values()].flatMap(({ topicId, partitions }) =>
      partitions.flatMap(({ replicas, leader }, partition): ReplicaLogInfo[] =>
        replicas.some((replica) => replica.brokerId === brokerId(nodeId(1)))
          ? [
              {
                key: { topicId, partition },
                sizeBytes: 1500 * (partition + 1),
                segmentCount: 1,
                startOffset: offset(0),
                endOffset: offset(10),
                isLeader: leader === brokerId(nodeId(1)),
                compaction: cleanupPolicy(image, topicId).compacts
                  ? { dirtyRatio: 0.25, dirtyBytes: 375, compactedAtMs: 1_700_000_000_000 }
                  : undefined,
              },
            ]
          : [],
      ),
    );
    const partitionHandles = { logs: () => kept, find: () => ({ type: 'not-hosted' }) as const };
    const unasked = (): never => {
      throw new Error('commands here ask for logs alone');
    };
    const unused = {
      producerIds: { take: unasked, allocateFirst: unasked },
      groups: { request: unasked, list: unasked, pendingOffsets: unasked },
      transactions: {
        request: unasked,
        list: unasked,
        check: unasked,
        isVerifiedOwner: unasked,
        commitOffsets: unasked,
        waitUntilApplied: unasked,
      },
    };
    const catchUpRate = () => ({ bytesPerSecondMax: 32 * 1024 * 1024, measuredBytesPerSecond: undefined });
    return { brokerId: brokerId(nodeId(1)), partitionHandles, freeBytes: 2 ** 40, catchUpRate, image, ...unused };
  }

  async run(command: (context: CommandContext) => Promise<void>, options: RunOptions = {}): Promise<CommandResult> {
    const { output = 'table', typed, brokers = ['n1:7081'] } = options;
    const terminal = new RecordedTerminal(typed === undefined ? {} : { typed });
    let failure: unknown;
    let isOver = false;
    this.#commands += 1;
    this.#simulation
      .addProcess(`cli-${this.#commands}`, async ({ network, clock, random }) => {
        const context = {
          terminal,
          network,
          clock,
          random,
          options: { brokers, output, timeoutMs: 5000, progressTimeoutMs: 60_000 },
        };
        await command(context).catch((error: unknown) => {
          failure = error;
        });
        isOver = true;
      })
      .start();
    await this.#simulation.run({ untilMs: this.#simulation.world.nowMs + 60_000, until: () => isOver });
    const { stdout, stderr, prompts } = terminal;
    return { stdout, stderr, prompts, failure };
  }
}

/** Starts a cluster with four brokers and two topics. One broker is fenced. */
export async function smallCluster(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster();
  const { controller } = cluster;
  controller.addBrokers(4);
  for (const [name, partitionCount] of [
    ['clicks', 1],
    ['orders', 3],
  ] as const)
    controller.requestOrFail({
      type: 'create-topic',
      name,
      partitionCount,
      replicationFactor: 3,
      assignments: [],
      configs: [
        name === 'orders' ? { name: 'retention.ms', value: '86400000' } : { name: 'cleanup.policy', value: 'compact' },
      ],
      ifNotExists: false,
      validateOnly: false,
    });
  controller.hear(brokerId(nodeId(3)), true);
  await cluster.start();
  return cluster;
}
