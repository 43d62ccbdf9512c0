/**
 * Consumer groups with members of the client library and whole nodes, with crashes, power failures, pauses, lost
 * connections and network partitions. Some members are paused for longer than their session timeout and then continue.
 *
 * The scenario also reads the log of the coordinators, so that it checks every state of the group, not only the
 * responses to members.
 */
import { groupId, type TopicId } from '../../../src/base/ids.ts';
import type { OdradekClient } from '../../../src/client/client.ts';
import { OdradekError } from '../../../src/client/errors.ts';
import { groupsTopic } from '../../../src/metadata/image.ts';
import { delay } from '../../../src/ports/clock.ts';
import { partitionOfKey } from '../../../src/record/key-hash.ts';
import { faultCounter, type FaultScope } from '../../../src/simulation/fault-plan.ts';
import { sentenceCounter } from '../../../src/simulation/trace.ts';
import type { Finding, Scenario, ScenarioRun } from '../../../src/simulation/scenario.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import { connectClient, faultScopeWith, startThreeNodes, threeBrokers } from '../three-nodes.ts';
import { StoppedMembersCheck } from './stopped-members-check.ts';
import { GroupHistory } from './group-history.ts';
import { GroupLogCheck } from './group-log-check.ts';
import { KafkaMemberProgram, rebalanceMs } from './kafka-member-program.ts';
import { group, MemberProgram, sessionMsMax, topic, type MemberWorld } from './member-program.ts';

const faults = ['crash', 'power cut', 'partition', 'pause', 'stream reset'] as const;
const common = [
  'assigned',
  'revoked',
  'closed',
  'committed',
  'handled again',
  'zombie woke',
  'member was cut off',
  'member had gone',
  'judged',
];

/** The members of a group, which all use one protocol. */
interface MemberKind {
  readonly run: (
    member: MemberWorld,
    ports: ProcessPorts,
    place: { readonly topicId: TopicId; readonly partitionCount: number },
  ) => Promise<void>;
  /** Maximum time for which a stopped member can stay in its group, beside the tolerance. */
  readonly keptMsMax: number;
  /** True if the members use the Kafka listener. */
  readonly hasKafka: boolean;
}

const libraryMembers: MemberKind = {
  run: (member, ports) => new MemberProgram(member, ports).run(),
  keptMsMax: sessionMsMax,
  hasKafka: false,
};
/** If a member stops while it waits for a rebalance, its session starts when the rebalance ends. */
const kafkaMembers: MemberKind = {
  run: (member, ports, place) => new KafkaMemberProgram(member, ports, place).run(),
  keptMsMax: sessionMsMax + rebalanceMs,
  hasKafka: true,
};

function scenarioOf(name: string, kind: MemberKind, counters: readonly string[]): Scenario {
  return {
    name,
    mustReach: [
      ...faults.map(faultCounter),
      ...[...common, ...counters].map((what) => `groups: ${what}`),
      sentenceCounter('loaded the consumer groups of a partition'),
    ],
    mustReachWithinSeeds: 50,
    planLimits: { safetyMsMin: 20_000, safetyMsMax: 40_000 },
    build: (simulation, random) => new GroupsRun(simulation, random, kind),
  };
}

export const groupsScenario = scenarioOf('groups', libraryMembers, ['lost']);
/** Members with Kafka's classic protocol, through the Kafka listener. */
export const kafkaGroupsScenario = scenarioOf('kafka-groups', kafkaMembers, [
  'a static member returned',
  'session over',
  'error 27',
]);

const sendsMax = 1_500;
const sendPauseMs = 60;
const aloneMsMin = 3_000;
const aloneMsMax = 12_000;
/**
 * Additional time for a coordinator that stopped before it detected the failure, for the next coordinator, and for
 * other delays.
 */
const goneSpareMs = 2_500;

class GroupsRun implements ScenarioRun {
  readonly scope: FaultScope;
  readonly stepMsMean = 1_000;
  readonly convergenceMsMax = 180_000;
  readonly #simulation: Simulation;
  readonly #kind: MemberKind;
  readonly #random: SimulatedRandom;
  readonly #members: readonly string[];
  readonly #awakeSinceMs = new Map<string, number>();
  readonly #departed = new StoppedMembersCheck();
  /** Processes of the members. */
  readonly #lives = new Map<string, string>();
  /** Stopped processes whose messages may still be in the network. */
  readonly #over = new Map<string, string>();
  #kept: Finding | undefined;
  readonly #ledger: GroupHistory;
  readonly #partitionCount: number;
  #topicId: TopicId | undefined;
  #auditor: GroupLogCheck | undefined;
  #faultsAreOver = false;
  #hasWritten = false;
  /** Number of completed log reads at the time when all records were processed. */
  #whenDone: { readonly ends: number; readonly acknowledged: readonly number[] } | undefined;

  constructor(simulation: Simulation, random: SimulatedRandom, kind: MemberKind) {
    this.#simulation = simulation;
    this.#kind = kind;
    this.#random = random;
    this.#partitionCount = simulation.world.reached.drawn('partitions', random.integerBetween(1, 6));
    const { world } = simulation;
    this.#ledger = new GroupHistory({
      partitionCount: this.#partitionCount,
      nowMs: () => world.nowMs,
      count: (what) => this.#count(what),
    });
    this.#members = Array.from(
      { length: simulation.world.reached.drawn('members', random.integerBetween(2, 4)) },
      (_, at) => `member${at + 1}`,
    );
    startThreeNodes(simulation, { hasKafka: kind.hasKafka });
    simulation.addProcess('writer', (ports) => this.#write(ports)).start();
    simulation.addProcess('auditor', (ports) => this.#audit(ports)).start();
    simulation.addProcess('watcher', (ports) => this.#watch(ports)).start();
    for (const name of this.#members) simulation.addProcess(name, (ports) => this.#consume(name, ports)).start();
    this.scope = faultScopeWith(...this.#members);
  }

  /** Pauses or disconnects a member for longer than its session timeout, from time to time. */
  step(): void {
    const { world, network } = this.#simulation;
    const member = this.#simulation.mustFindProcess(this.#random.pick(this.#members));
    if (this.#faultsAreOver || member.state !== 'running' || !this.#random.chance(0.12)) return;
    const aloneMs = this.#random.integerBetween(aloneMsMin, aloneMsMax);
    if (this.#random.chance(0.5)) {
      for (const node of this.scope.storageMachines) network.cut(member.name, node);
      world.scheduler.after(aloneMs, () => {
        this.#count('member was cut off');
        for (const node of this.scope.storageMachines) network.heal(member.name, node);
      });
      return;
    }
    member.pause();
    const { starts } = member;
    world.scheduler.after(aloneMs, () => {
      if (member.starts !== starts || member.state !== 'paused') return;
      this.#count('zombie woke');
      member.resume();
    });
  }

  check(): Finding | undefined {
    const { nowMs } = this.#simulation.world;
    for (const name of this.#members) {
      const { state } = this.#simulation.mustFindProcess(name);
      if (state !== 'running') this.#awakeSinceMs.set(name, nowMs);
      const life = this.#lives.get(name);
      if (state !== 'down' || life === undefined) continue;
      this.#lives.delete(name);
      this.#over.set(life, name);
    }
    for (const [life, name] of this.#over) {
      if (!this.#isAllDelivered(name)) continue;
      this.#over.delete(life);
      this.#departed.add(life);
    }
    return this.#ledger.problem ?? this.#kept;
  }

  checkDeeply(): Finding | undefined {
    return this.#ledger.problem;
  }

  chooseCore(): readonly string[] {
    return this.scope.machines;
  }

  onCoreHealed(): void {
    this.#faultsAreOver = true;
    this.#departed.restart();
  }

  /**
   * Returns true when all messages of a stopped process have arrived. Messages can be delayed until the links work
   * again.
   */
  #isAllDelivered(name: string): boolean {
    const { storageMachines } = this.scope;
    const { links } = this.#simulation.network;
    return [name, ...storageMachines].every((from) => storageMachines.every((to) => links.link(from, to).isOpen));
  }

  /**
   * Returns true when all records are processed and the reader has then read the log of the coordinators to its end.
   */
  hasConverged(): boolean {
    const ends = this.#auditor?.ends ?? 0;
    if (!this.#hasWritten || !this.#ledger.isDone) return false;
    this.#whenDone ??= { ends, acknowledged: this.#ledger.acknowledged };
    // The current read may have started before the last commit.
    if (ends < this.#whenDone.ends + 2) return false;
    this.#ledger.checkCommitted(this.#whenDone.acknowledged);
    this.#count('judged');
    return true;
  }

  async #consume(name: string, ports: ProcessPorts): Promise<void> {
    const { starts } = this.#simulation.mustFindProcess(name);
    const clientId = `${name} ${starts}`;
    this.#lives.set(name, clientId);
    const member = {
      name,
      clientId,
      random: this.#random.fork(`${name} ${starts}`),
      ledger: this.#ledger,
      awakeSinceMs: () => this.#awakeSinceMs.get(name) ?? 0,
      count: (what: string) => this.#count(what),
      faultsAreOver: () => this.#faultsAreOver,
    };
    while (this.#topicId === undefined) await delay(ports.clock, 100);
    await this.#kind.run(member, ports, { topicId: this.#topicId, partitionCount: this.#partitionCount });
  }

  /** Writes records from a machine without faults, so that members always have records to process. */
  async #write(ports: ProcessPorts): Promise<void> {
    const client = await connectClient(ports);
    this.#topicId = await this.#makeTopic(client);
    const producer = client.producer();
    const sends: Promise<void>[] = [];
    for (let sent = 0; !this.#faultsAreOver && sent < sendsMax; sent += 1) {
      const partition = this.#random.integerBelow(this.#partitionCount);
      const sending = producer.send(topic, { key: `k${sent % 20}`, value: `v${sent}`, partition });
      sends.push(
        sending.then(
          ({ offset }) => this.#ledger.onWritten(partition, offset ?? 0),
          (problem: unknown) => {
            if (!(problem instanceof OdradekError)) throw problem;
            this.#count('not written');
          },
        ),
      );
      if (this.#random.chance(0.5)) await delay(ports.clock, this.#random.exponential(sendPauseMs));
    }
    await Promise.all(sends);
    this.#hasWritten = true;
  }

  async #makeTopic(client: OdradekClient): Promise<TopicId> {
    const shape = { partitions: this.#partitionCount, configs: { 'retention.ms': -1 }, ifNotExists: true };
    for (;;) {
      await client
        .admin()
        .topics.create(topic, shape)
        .catch(() => undefined);
      const made = await client
        .admin()
        .topics.get(topic)
        .catch(() => undefined);
      if (made !== undefined) return made.topicId;
    }
  }

  async #watch({ clock, network }: ProcessPorts): Promise<void> {
    await this.#departed.run({
      clock,
      channels: threeBrokers.map((broker) => network.channel(broker)),
      group: groupId(group),
      servedMsMax: this.#kind.keptMsMax + goneSpareMs,
      onFlaw: (flaw) => (this.#kept ??= flaw),
      onGone: () => this.#count('member had gone'),
    });
  }

  async #audit(ports: ProcessPorts): Promise<void> {
    const client = await connectClient(ports);
    for (;;) {
      await delay(ports.clock, 100);
      // The first member creates the internal topic.
      const found = await client
        .admin()
        .topics.get(groupsTopic)
        .catch(() => undefined);
      if (found === undefined) continue;
      this.#auditor = new GroupLogCheck({
        clock: ports.clock,
        channels: threeBrokers.map((broker) => ports.network.channel(broker)),
        topicId: found.topicId,
        partition: partitionOfKey(Buffer.from(groupId(group)), found.partitions.length),
        onRecord: (record) => this.#ledger.onRecord(record, this.#topicId),
      });
      await this.#auditor.run();
    }
  }

  #count(what: string): void {
    this.#simulation.world.reached.count(`groups: ${what}`);
  }
}
