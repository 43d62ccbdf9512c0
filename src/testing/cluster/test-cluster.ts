/**
 * A test cluster: the nodes run in this process, on simulated machines.
 *
 * The nodes run the same code as `odradek server`, but use a simulated network and simulated disks. After the cluster
 * is closed, no ports, folders or timers remain.
 */
import { apiDescriptorSet } from '../../adapters/api-descriptor-set.ts';
import { NodeClock } from '../../adapters/clock.ts';
import { NodeRandom } from '../../adapters/random.ts';
import { FaultError } from '../../base/assert.ts';
import { OdradekClient, type ClientOptions } from '../../client/client.ts';
import type { NodeConfig } from '../../node/config.ts';
import type { RunningNode } from '../../node/node.ts';
import { startWholeNode } from '../../node/start.ts';
import { delay } from '../../ports/clock.ts';
import { LiveTime } from '../../simulation/live-time.ts';
import type { ProcessPorts, SimulatedProcess } from '../../simulation/process.ts';
import { Simulation } from '../../simulation/simulation.ts';
import type { SimulationProblem } from '../../simulation/world.ts';
import { ClientActivity } from './client-activity.ts';
import { configsOf, instantDisk, instantLinks, instantStore, nodeName, type ClusterOptions } from './config.ts';
import type { RealPorts } from './real-ports.ts';

export interface TestNodeOptions {
  readonly nodeId: number;
  readonly process: SimulatedProcess;
  /** Returns the running node, or undefined while the node is starting. */
  readonly running: () => RunningNode | undefined;
  readonly waitUntilUp: () => Promise<void>;
}

export class TestNode {
  readonly nodeId: number;
  readonly #parts: TestNodeOptions;

  constructor(parts: TestNodeOptions) {
    this.nodeId = parts.nodeId;
    this.#parts = parts;
  }

  get state(): 'running' | 'paused' | 'down' {
    return this.#parts.process.state;
  }

  /** API endpoint of the node; undefined if the node is not running. */
  get endpoint(): string | undefined {
    return this.state === 'down' ? undefined : this.#parts.running()?.apiEndpoint;
  }

  /**
   * Endpoint of the broker for Kafka clients. The endpoint is undefined if the option `kafka` is not set, or if the
   * node is not running.
   */
  get kafkaEndpoint(): string | undefined {
    return this.state === 'down' ? undefined : this.#parts.running()?.kafkaEndpoint;
  }

  /**
   * Ends the node like `kill -9`. The node keeps all written data. This method has no effect if the node is not
   * running.
   */
  kill(): void {
    if (this.state !== 'down') this.#parts.process.crash();
  }

  /**
   * Cuts the power of the node. Unsynced data may be lost completely or in part. This method has no effect if the node
   * is not running.
   */
  cutPower(): void {
    if (this.state !== 'down') this.#parts.process.powerCut();
  }

  /** Starts the node if it is not running. The promise resolves when the node is a working member of the cluster. */
  async start(): Promise<void> {
    if (this.state === 'down') this.#parts.process.start();
    await this.#parts.waitUntilUp();
  }

  /** Pauses the node like SIGSTOP. Messages to the node wait until the node resumes. */
  pause(): void {
    if (this.state === 'running') this.#parts.process.pause();
  }

  resume(): void {
    if (this.state === 'paused') this.#parts.process.resume();
  }
}

/** Maximum virtual time for the start of the cluster. The start takes much less real time. */
const startMsMax = 60_000;
const pollMs = 2;
const clientsCloseMsMax = 1_000;

/** Starts a cluster. The promise resolves when all nodes are working members of the cluster. */
export async function startCluster(options: ClusterOptions = {}): Promise<TestCluster> {
  const needsPorts = options.ports === true || options.kafka === true;
  const realPorts = needsPorts ? new (await import('./real-ports.ts')).RealPorts() : undefined;
  const cluster = new TestCluster(options, realPorts);
  await cluster.start();
  return cluster;
}

export class TestCluster implements AsyncDisposable {
  readonly nodes: readonly TestNode[];
  readonly #simulation: Simulation;
  readonly #time: LiveTime;
  readonly #clock = new NodeClock();
  /** The keys are node ids. */
  readonly #running = new Map<number, RunningNode>();
  readonly #brokers: ReadonlySet<number>;
  readonly #realPorts: RealPorts | undefined;
  readonly #hasApiPorts: boolean;
  readonly #clients = new Set<OdradekClient>();
  readonly #activity: ClientActivity;
  /**
   * Endpoints of the nodes after the first start. If a test creates a client while all nodes are down, the client
   * connects to these endpoints later.
   */
  #endpointsAtFirst: readonly string[] = [];
  #problem: Error | undefined;
  #isStarting = true;
  #isClosed = false;
  #closing: Promise<void> | undefined;
  #machines = 0;

  constructor(options: ClusterOptions, realPorts: RealPorts | undefined) {
    this.#realPorts = realPorts;
    this.#hasApiPorts = options.ports === true;
    const configs = configsOf(options);
    this.#brokers = new Set(configs.flatMap(({ nodeId, roles }) => (roles.includes('broker') ? [nodeId] : [])));
    this.#simulation = new Simulation({ seed: options.seed ?? new NodeRandom().integerBelow(2 ** 32) });
    this.#simulation.network.links.setConditions(instantLinks);
    const { world } = this.#simulation;
    this.#activity = new ClientActivity(this.#clock, options.keepAliveMs);
    const clock = new NodeClock({ keepsRunning: false });
    this.#time = new LiveTime({ world, clock, onProblem: (problem) => this.#onProblem(problem) });
    this.nodes = configs.map((config) => this.#addNode(config));
  }

  /** API endpoints of the running nodes. */
  get endpoints(): readonly string[] {
    return this.nodes.flatMap(({ endpoint }) => (endpoint === undefined ? [] : [endpoint]));
  }

  /** Kafka endpoints of the running brokers. The list is empty if the option `kafka` is not set. */
  get kafkaEndpoints(): readonly string[] {
    return this.nodes.flatMap(({ kafkaEndpoint }) => (kafkaEndpoint === undefined ? [] : [kafkaEndpoint]));
  }

  async start(): Promise<void> {
    try {
      await this.#start();
      this.#endpointsAtFirst = this.endpoints;
    } catch (problem) {
      await this.close();
      throw problem;
    } finally {
      this.#isStarting = false;
    }
  }

  /** Returns a client for this cluster. When the test closes the cluster, the cluster closes the client first. */
  async connect(options: Partial<ClientOptions> = {}): Promise<OdradekClient> {
    const ports = await this.openMachine();
    const { endpoints } = this;
    const brokers = endpoints.length > 0 ? endpoints : this.#endpointsAtFirst;
    const client = await OdradekClient.connect(ports, { brokers, ...options });
    this.#clients.add(client);
    return client;
  }

  /** Adds a simulated machine, and returns its clock, network and disk, for example for a client. */
  openMachine(): Promise<ProcessPorts> {
    this.#mustBeOpen();
    this.#activity.renew();
    this.#machines += 1;
    return new Promise((resolve) => {
      const boot = (ports: ProcessPorts): void => resolve(this.#portsOf(ports));
      this.#simulation.addProcess(`client-${this.#machines}`, boot).start();
    });
  }

  /** Closes the clients, then stops all nodes immediately. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(): Promise<void> {
    // Nodes with real ports need real time to start, so the code does not fast-forward the virtual time.
    if (this.#realPorts !== undefined) {
      await Promise.all(this.nodes.map((node) => node.start()));
      return;
    }
    const areUp = (): boolean => this.nodes.every(({ nodeId }) => this.#takesPart(nodeId));
    if (await this.#time.fastForwardUntil(areUp, startMsMax)) return;
    throw this.#problem ?? new FaultError('the test cluster did not start', this.#latest());
  }

  async #close(): Promise<void> {
    this.#activity.renew();
    if (this.#problem === undefined)
      await Promise.all([...this.#clients].map((client) => client.close({ timeoutMs: clientsCloseMsMax })));
    this.#isClosed = true;
    this.#activity.stop();
    this.#time.stop();
    await this.#realPorts?.close();
  }

  #addNode(config: NodeConfig): TestNode {
    const { nodeId } = config;
    const machine: SimulatedProcess = this.#simulation.addProcess(nodeName(nodeId), (ports) =>
      this.#boot(this.#portsOf(ports, machine, this.#hasApiPorts ? config.apiListen : undefined), config),
    );
    machine.disk.knobs = instantDisk;
    machine.stores.knobs = instantStore;
    machine.onEnd = () => {
      this.#running.delete(nodeId);
      void this.#realPorts?.closeOf(machine);
    };
    machine.start();
    return new TestNode({
      nodeId,
      process: machine,
      running: () => this.#running.get(nodeId),
      waitUntilUp: () => this.#waitUntilUp(nodeId, machine),
    });
  }

  async #boot(ports: ProcessPorts, config: NodeConfig): Promise<void> {
    const node = await startWholeNode({
      ports,
      config,
      descriptorSet: !this.#hasApiPorts ? () => new Uint8Array(0) : apiDescriptorSet,
      onFatal: (fault) => {
        if (fault instanceof FaultError) ports.exit(fault);
        else
          this.#simulation.world.fail({
            what: 'a node must not have an internal error',
            facts: { node: config.nodeId },
            cause: fault,
          });
      },
    });
    this.#running.set(config.nodeId, node);
  }

  #portsOf(ports: ProcessPorts, machine?: SimulatedProcess, api?: string): ProcessPorts {
    const network = this.#realPorts?.networkOf(machine, ports.network, api) ?? ports.network;
    return {
      ...ports,
      clock: this.#time.clockOf(ports),
      network: machine === undefined ? this.#activity.observe(network) : network,
    };
  }

  #takesPart(nodeId: number): boolean {
    const running = this.#running.get(nodeId);
    return running !== undefined && (running.isServing || !this.#brokers.has(nodeId));
  }

  async #waitUntilUp(nodeId: number, machine: SimulatedProcess): Promise<void> {
    while (!this.#takesPart(nodeId)) {
      this.#mustBeOpen();
      if (machine.state === 'down')
        throw new FaultError('the node stopped while it was starting', { nodeId, ...this.#latest() });
      await delay(this.#clock, pollMs);
    }
  }

  #mustBeOpen(): void {
    if (this.#problem !== undefined) throw this.#problem;
    if (this.#isClosed) throw new FaultError('the test cluster is closed', {});
  }

  #latest(): Readonly<Record<string, unknown>> {
    return { latest: this.#simulation.world.trace.lastLines() };
  }

  /**
   * Reports a bug that the simulation has found. If the cluster is still starting, `startCluster` throws an error.
   * Otherwise the bug causes an uncaught error. The test fails in both cases.
   */
  #onProblem({ what, facts, cause }: SimulationProblem): void {
    const problem = new FaultError(`the test cluster found a bug: ${what}`, { ...facts, ...this.#latest() }, cause);
    this.#problem = problem;
    if (this.#isStarting) return;
    this.#clock.callSoon(() => {
      throw problem;
    });
  }
}
