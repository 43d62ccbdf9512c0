/**
 * The replicas of one partition with real logs on simulated disks, a model of the controller, and connections that a
 * test can cut. The harness checks the invariants of src/partition/README.md after each step of each core.
 */
import { brokerId, topicId, type BrokerId, type TopicIdPartition } from '../../../src/base/ids.ts';
import { offset, type Offset } from '../../../src/base/positions.ts';
import type { ControllerClient } from '../../../src/broker/controller-client.ts';
import type { FetchOutcome, PartitionHandle, ProduceOutcome } from '../../../src/broker/partition-handles.ts';
import { ReplicaDriver, type ReplicaDriverOptions } from '../../../src/broker/replication/replica-driver.ts';
import { AppendStats } from '../../../src/broker/replication/replica-pushes.ts';
import type { PushLane, ReplicaPeers } from '../../../src/broker/replication/protocol.ts';
import type { NewBatch } from '../../../src/partition/batch.ts';
import { PartitionClusterInvariants } from '../../../src/partition/invariants.ts';
import type { PartitionEffect, Acks, PartitionEvent } from '../../../src/partition/events.ts';
import type { PartitionMessage, PushMessage } from '../../../src/partition/messages.ts';
import { defaultPartitionLimits, type PartitionLimits } from '../../../src/partition/options.ts';
import type { Clock } from '../../../src/ports/clock.ts';
import type { EventLog } from '../../../src/ports/event-log.ts';
import { splitBatches } from '../../../src/record/decompress.ts';
import { LogDisk } from '../../../src/storage/log/disk.ts';
import { Semaphore } from '../../../src/base/semaphore.ts';
import { logSettingsDefault, type LogSettings } from '../../../src/storage/log/settings.ts';
import { ModelController } from '../../partition/model-controller.ts';
import { testBatch, textOf } from '../../partition/batch-fixture.ts';
import { testDirectory } from '../../partition/test-cluster.ts';
import { StorageHarness } from '../../storage/harness.ts';

export const testPartition: TopicIdPartition = { topicId: topicId('ab'.repeat(16)), partition: 0 };

export interface ReplicaHarnessOptions {
  readonly replicas: number;
  readonly seed?: number;
  readonly inSyncMin?: number;
  readonly settings?: Partial<LogSettings>;
  readonly limits?: Partial<PartitionLimits>;
}

interface Machine {
  readonly brokerId: BrokerId;
  driver: ReplicaDriver | undefined;
  knownWatermark: Offset;
  isCut: boolean;
  /** True if the broker receives messages, but its own messages are lost. */
  isSilent: boolean;
  /** Pushes that wait for flow control. The list is undefined if pushes are not blocked. */
  blockedPushes: (() => void)[] | undefined;
  readonly events: PartitionEvent[];
  readonly logMessages: string[];
}

const linkMs = 0.2;
const settings: LogSettings = {
  ...logSettingsDefault,
  segmentBytesMax: 4000,
  indexEveryBytes: 500,
  recoverBytesMax: 2000,
  writeBytesMax: 2000,
  removalDelayMs: 50,
};

export class ReplicaHarness {
  readonly storage: StorageHarness;
  readonly controller: ModelController;
  readonly invariants = new PartitionClusterInvariants();
  readonly bugs: unknown[] = [];
  /** Number of messages between brokers, by type. */
  readonly sent = new Map<string, number>();
  /** The longest time that a push occupied a lane. */
  pushQueueHeldMs = 0;
  /** Number of created timers. */
  timersCreated = 0;
  readonly #options: ReplicaHarnessOptions;
  readonly #machines = new Map<BrokerId, Machine>();
  readonly #clock: Clock;

  constructor(options: ReplicaHarnessOptions) {
    this.#options = options;
    this.storage = new StorageHarness(options.seed ?? 1);
    const { clock } = this.storage;
    this.#clock = {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.monotonicMs(),
      callAfterMs: (delayMs, action) => {
        this.timersCreated += 1;
        return clock.callAfterMs(delayMs, action);
      },
      callSoon: (action) => void setImmediate(action),
    };
    const brokerIds = Array.from({ length: options.replicas }, (_, at) => brokerId(at + 1));
    const { inSyncMin = Math.min(2, options.replicas) } = options;
    const durability = options.settings?.flush?.type === 'never' ? 'replicated' : 'flushed';
    this.controller = new ModelController(brokerIds, { inSyncMin, durability });
    for (const id of brokerIds)
      this.#machines.set(id, {
        brokerId: id,
        driver: undefined,
        knownWatermark: offset(0),
        isCut: false,
        isSilent: false,
        blockedPushes: undefined,
        events: [],
        logMessages: [],
      });
  }

  /** Opens all replicas and publishes the metadata. */
  async start(): Promise<this> {
    for (const machine of this.#machines.values()) await this.open(machine.brokerId);
    this.publishMetadata();
    return this;
  }

  machine(id: number): Machine {
    const machine = this.#machines.get(brokerId(id));
    if (machine === undefined) throw new Error(`broker ${id} has no replica`);
    return machine;
  }

  replica(id: number): ReplicaDriver {
    const { driver } = this.machine(id);
    if (driver === undefined) throw new Error(`broker ${id} is down`);
    return driver;
  }

  handle(id: number): PartitionHandle {
    return this.replica(id).requests;
  }

  get leader(): number {
    return this.controller.current.leader ?? -1;
  }

  async open(id: number, more: Partial<ReplicaDriverOptions> = {}): Promise<void> {
    const machine = this.machine(id);
    const { placedAt, brokerEpoch } = this.controller.broker(machine.brokerId);
    const opened = await this.storage.waitFor(
      ReplicaDriver.open({
        key: testPartition,
        brokerId: machine.brokerId,
        brokerEpoch,
        directory: testDirectory(id),
        placedAt,
        limits: { ...defaultPartitionLimits, ...this.#options.limits },
        checkpointedHighWatermark: machine.knownWatermark,
        areUnflushedWritesKept: true,
        disk: new LogDisk(this.storage.ports.disk),
        repairLimit: new Semaphore(1),
        appendStats: new AppendStats(),
        reopenState: undefined,
        path: `broker-${id}/orders-0`,
        settings: { ...settings, ...this.#options.settings },
        clock: this.#clock,
        eventLog: eventLogOf(machine.logMessages),
        peers: this.#peersOf(machine),
        controller: this.#controllerOf(machine),
        watch: this.#watchOf(machine),
        onLogFailed: () => machine.logMessages.push('the log failed'),
        onBug: (bug) => this.bugs.push(bug),
        ...more,
      }),
    );
    if (!opened.ok) throw new Error(`the log is refused: ${JSON.stringify(opened.problem)}`);
    machine.driver = opened.value;
  }

  async stop(id: number): Promise<void> {
    const machine = this.machine(id);
    const { driver } = machine;
    if (driver === undefined) return;
    machine.knownWatermark = driver.view.highWatermark;
    machine.driver = undefined;
    await this.storage.waitFor(driver.stop());
    this.#dropConnections(machine.brokerId);
  }

  /** Registers the broker again with the same disk. */
  async restart(id: number): Promise<void> {
    const { brokerId: broker } = this.machine(id);
    this.controller.register(broker);
    await this.open(id);
    this.controller.unfence(broker);
    this.publishMetadata();
  }

  /** Sends the newest metadata to all replicas. */
  publishMetadata(): void {
    this.invariants.onController(this.controller.committed);
    for (const { driver } of this.#machines.values()) driver?.onMetadata(this.controller.current);
  }

  /**
   * Cuts or restores the connections of a broker. With `isNoticed = false`, the broker does not get a report about the
   * loss.
   */
  setDisconnected(id: number, isCut: boolean, isNoticed = true): void {
    const machine = this.machine(id);
    machine.isCut = isCut;
    if (isNoticed || isCut) this.#dropConnections(machine.brokerId);
    if (!isNoticed) return;
    for (const other of this.#machines.keys())
      if (other !== machine.brokerId) machine.driver?.submit({ type: 'link-lost', broker: other });
  }

  /** Blocks or unblocks pushes to the broker. */
  setPushesBlocked(id: number, isHeld: boolean): void {
    const machine = this.machine(id);
    const { blockedPushes } = machine;
    machine.blockedPushes = isHeld ? [] : undefined;
    for (const resume of blockedPushes ?? []) resume();
  }

  async advance(ms: number): Promise<void> {
    await this.storage.waitFor(new Promise<void>((resolve) => this.storage.clock.callAfterMs(ms, resolve)));
  }

  async produce(
    id: number,
    batch: NewBatch | string,
    { acks = 'all', waitMs = 2000 }: { acks?: Acks; waitMs?: number } = {},
  ): Promise<ProduceOutcome> {
    const owned = typeof batch === 'string' ? testBatch(batch) : batch;
    const deadlineMs = this.storage.clock.monotonicMs() + waitMs;
    return this.storage.waitFor(
      new Promise<ProduceOutcome>((resolve) => {
        const { ownedBytes: ownedBatch } = owned;
        this.handle(id).produce({ acks, ownedBatch, leaderEpoch: undefined, deadlineMs }, resolve);
      }),
    );
  }

  async fetch(id: number, from: number, waitMs = 0, bytesMax = 1_000_000): Promise<FetchOutcome> {
    const deadlineMs = this.storage.clock.monotonicMs() + waitMs;
    const request = {
      from: offset(from),
      bytesMin: 1,
      bytesMax,
      allowFollower: true,
      leaderEpoch: undefined,
      deadlineMs,
    };
    return this.storage.waitFor(this.handle(id).fetch(request).outcome);
  }

  /** Reads all records of a replica as a consumer. */
  async recordTexts(id: number): Promise<readonly string[]> {
    const texts: string[] = [];
    for (let from = 0; ;) {
      const end = await this.fetch(id, from, 0, 300);
      if (end.type !== 'read') throw new Error(`a fetch ended ${JSON.stringify(end)}`);
      if (end.ownedBytes.length === 0) return texts;
      texts.push(...splitBatches(end.ownedBytes).map(textOf));
      from = end.next;
    }
  }

  #dropConnections(id: BrokerId): void {
    for (const other of this.#machines.values())
      if (other.brokerId !== id) other.driver?.submit({ type: 'link-lost', broker: id });
  }

  #peersOf(from: Machine): ReplicaPeers {
    const deliver = (to: BrokerId, message: PartitionMessage): boolean => {
      const target = this.machine(to);
      if (from.isCut || target.isCut || target.driver === undefined) return false;
      if (from.isSilent) return true;
      this.sent.set(message.type, (this.sent.get(message.type) ?? 0) + 1);
      const { driver } = target;
      this.storage.clock.callAfterMs(linkMs, () => {
        if (target.driver === driver && !from.isCut && !target.isCut)
          driver.submit({ type: 'message', from: from.brokerId, message });
      });
      return true;
    };
    return {
      send: (to, _key, message) => void deliver(to, message),
      push: async (to, _key, _lane: PushLane, read: () => Promise<PushMessage | undefined>) => {
        const { blockedPushes } = this.machine(to);
        if (blockedPushes !== undefined) await new Promise<void>((resolve) => blockedPushes.push(resolve));
        const beganMs = this.storage.clock.monotonicMs();
        const message = await read();
        this.pushQueueHeldMs = Math.max(this.pushQueueHeldMs, this.storage.clock.monotonicMs() - beganMs);
        return message === undefined || deliver(to, message);
      },
      readBatches: async (of, _key, from_) => {
        await new Promise<void>((resolve) => this.storage.clock.callAfterMs(linkMs, resolve));
        const { isCut, driver } = this.machine(of);
        return from.isCut || isCut ? undefined : driver?.repair.readForPeer(from_);
      },
    };
  }

  #controllerOf(machine: Machine): ControllerClient {
    return {
      proposeInSync: async ({ proposal }) => {
        await new Promise<void>((resolve) => this.storage.clock.callAfterMs(1, resolve));
        const outcome = this.controller.propose(machine.brokerId, proposal);
        this.publishMetadata();
        return outcome;
      },
      reportFailure: ({ reason }) => {
        const { brokerEpoch } = this.controller.broker(machine.brokerId);
        this.storage.clock.callAfterMs(1, () => {
          // The message belongs to an earlier registration.
          if (this.controller.broker(machine.brokerId).brokerEpoch !== brokerEpoch) return;
          if (reason === 'repaired') this.controller.reportRecovery(machine.brokerId);
          else if (reason !== 'disk-full') this.controller.reportFailure(machine.brokerId, reason);
          this.publishMetadata();
        });
      },
    };
  }

  #watchOf(machine: Machine): ReplicaDriverOptions['watch'] {
    const { invariants } = this;
    return {
      onStart: (view) => invariants.onStart(view, false),
      onStep: (view, event, effects: readonly PartitionEffect[]) => {
        machine.events.push(event);
        invariants.onStep(view, event, effects);
      },
    };
  }
}

function eventLogOf(logMessages: string[]): EventLog {
  const eventLog: EventLog = { emit: (_level, sentence) => void logMessages.push(sentence), with: () => eventLog };
  return eventLog;
}
