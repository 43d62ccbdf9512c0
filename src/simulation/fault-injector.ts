/**
 * Injects faults into the processes, disks, stores and network of a simulation. The seed chooses the faults.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import { faultCounter, type FaultKind, type FaultPlan, type FaultScope } from './fault-plan.ts';
import type { SimulatedProcess } from './process.ts';
import type { SimulatedRandom } from './random.ts';
import type { Simulation } from './simulation.ts';
import { reliableDisk, reliableStore, type DiskSettings, type StoreSettings } from './storage/faults.ts';

/**
 * Lists the faults, machines and workload steps to omit when a failing seed runs again. With these options, a developer
 * can find the smallest run that still fails. Each fault and each process has its own random numbers, so the rest of
 * the run changes as little as possible.
 */
export interface SeedReduction {
  /** Names of the omitted faults. `SeedReport.faults` of the failed run lists all names. */
  readonly faults: ReadonlySet<string>;
  /** Names of the machines that do not exist in this run. */
  readonly machines: ReadonlySet<string>;
  /**
   * Numbers of the omitted workload steps. Only the steps of the safety phase are numbered, starting at 1. The safety
   * phase is the part of the run in which faults are injected.
   */
  readonly steps: ReadonlySet<number>;
  /** Maximum duration of the safety phase, in virtual time. */
  readonly safetyMsMax: number;
}

export const noReduction: SeedReduction = {
  faults: new Set(),
  machines: new Set(),
  steps: new Set(),
  safetyMsMax: Infinity,
};

// A network partition has one of these shapes. With the shape `bridge`, two groups of machines cannot reach each other,
// but one machine can reach both groups. This makes leader elections difficult. With the one-way shapes, messages are
// lost only in one direction, as after some failures of switches and firewalls.

export const partitionShapes = ['isolate-one', 'halves', 'bridge', 'one-way', 'one-way-isolate'] as const;
export type PartitionShape = (typeof partitionShapes)[number];

export interface CutLink {
  readonly from: string;
  readonly to: string;
}

export interface Partition {
  readonly shape: PartitionShape;
  readonly cuts: readonly CutLink[];
}

export function drawPartition(shape: PartitionShape, machines: readonly string[], random: SimulatedRandom): Partition {
  assert(machines.length >= 2, 'a network partition must separate at least two machines', { machines });
  const shuffled = random.shuffled(machines);
  const [first, ...others] = shuffled;
  assert(first !== undefined, 'the list of machines must not be empty');
  return { shape, cuts: cutsOf(shape, { first, others, random }) };
}

interface Draw {
  readonly first: string;
  readonly others: readonly string[];
  readonly random: SimulatedRandom;
}

function cutsOf(shape: PartitionShape, { first, others, random }: Draw): readonly CutLink[] {
  switch (shape) {
    case 'isolate-one':
      return bothWays([first], others);
    case 'halves': {
      const size = random.integerBelow(others.length);
      return bothWays([first, ...others.slice(0, size)], others.slice(size));
    }
    case 'bridge': {
      const middle = Math.max(1, Math.floor(others.length / 2));
      return bothWays(others.slice(0, middle), others.slice(middle));
    }
    case 'one-way':
      return [{ from: first, to: random.pick(others) }];
    case 'one-way-isolate':
      return random.chance(0.5) ? oneWay([first], others) : oneWay(others, [first]);
    default:
      return assertUnreachable(shape);
  }
}

function oneWay(fromSide: readonly string[], toSide: readonly string[]): readonly CutLink[] {
  return fromSide.flatMap((from) => toSide.map((to) => ({ from, to })));
}

function bothWays(oneSide: readonly string[], otherSide: readonly string[]): readonly CutLink[] {
  return [...oneWay(oneSide, otherSide), ...oneWay(otherSide, oneSide)];
}

// Every machine in `machines` can have disk errors or a full disk. Durable data is damaged only on the machines that
// the fault plan has selected. The other machines keep their data, so a correct system can recover.

export type StorageFaultKind = 'disk stuck' | 'disk full' | 'disk error' | 'sync failure' | 'bit rot';

export interface StorageFaultsOptions {
  readonly machines: readonly SimulatedProcess[];
  readonly plan: FaultPlan;
  /** Runs `action` after `delayMs`, but only if the safety phase has not ended by then. */
  readonly later: (delayMs: number, action: () => void) => void;
}

const bitsFlippedMax = 3;

export class StorageFaults {
  readonly damaged = new Set<string>();
  readonly #machines: readonly SimulatedProcess[];
  readonly #plan: FaultPlan;
  readonly #later: StorageFaultsOptions['later'];
  readonly #diskKnobs: DiskSettings;
  readonly #storeKnobs: StoreSettings;

  constructor({ machines, plan, later }: StorageFaultsOptions) {
    this.#machines = machines;
    this.#plan = plan;
    this.#later = later;
    const { changeSurvives, writeTears, failedSyncDrops, syncMsMean } = plan;
    const sync = { msMin: syncMsMean / 2, msMean: syncMsMean / 2 };
    this.#diskKnobs = {
      ...reliableDisk,
      latency: { ...reliableDisk.latency, sync },
      failedSyncDrops,
      powerCut: { changeSurvives, writeTears, entrySurvives: changeSurvives },
    };
    this.#storeKnobs = {
      ...reliableStore,
      latency: { ...reliableStore.latency, sync },
      powerCutKeepsBatch: changeSurvives,
    };
  }

  start(): void {
    for (const { disk, stores } of this.#machines) {
      disk.knobs = this.#diskKnobs;
      stores.knobs = this.#storeKnobs;
    }
  }

  /** Causes a fault on a random machine. Returns true if the fault had an effect. */
  inject(kind: StorageFaultKind, random: SimulatedRandom): boolean {
    if (kind === 'bit rot') return this.#rot(random);
    if (this.#machines.length === 0) return false;
    const { disk, stores } = random.pick(this.#machines);
    switch (kind) {
      case 'disk stuck': {
        const forMs = this.#lastsMs(random);
        disk.stickFor(forMs);
        stores.stickFor(forMs);
        return true;
      }
      case 'disk full':
        disk.knobs = { ...disk.knobs, capacityBytes: 0 };
        this.#later(this.#lastsMs(random), () => {
          disk.knobs = this.#diskKnobs;
        });
        return true;
      case 'disk error':
        disk.failNext(random.pick(['read', 'write', 'folder']));
        stores.failNext(random.pick(['read', 'write']));
        return true;
      case 'sync failure':
        disk.failNext('sync');
        stores.failNext('sync');
        return true;
      default:
        return assertUnreachable(kind);
    }
  }

  /** Ends the faults of the disk and the stores, but does not restore data that a fault has destroyed. */
  heal({ disk, stores }: SimulatedProcess): void {
    disk.knobs = this.#diskKnobs;
    stores.knobs = this.#storeKnobs;
    disk.unstick();
    stores.unstick();
    disk.forgetFailures();
    stores.forgetFailures();
  }

  #rot(random: SimulatedRandom): boolean {
    const victims = this.#machines.filter(({ name }) => this.#plan.machinesToDamage.includes(name));
    if (victims.length === 0) return false;
    const { name, disk, stores } = random.pick(victims);
    this.damaged.add(name);
    let flipped = disk.flipBits(1 + random.integerBelow(bitsFlippedMax)).length;
    for (const path of stores.paths()) {
      const hit = random.chance(0.5) ? stores.flipBit(path) : stores.damageLog(path);
      if (hit) flipped += 1;
    }
    return flipped > 0;
  }

  #lastsMs(random: SimulatedRandom): number {
    return random.exponential(this.#plan.lastsMsMean);
  }
}

// Executes a fault plan. `freezeExcept` ends the safety phase: it heals all faults on one group of machines (the core),
// and leaves all other machines in their current state.

export interface FaultInjectorOptions {
  readonly simulation: Simulation;
  readonly plan: FaultPlan;
  readonly scope: FaultScope;
  readonly random: SimulatedRandom;
  readonly cuts: SeedReduction;
}

/**
 * Maximum number of operations before a delayed crash. Half of the crashes are delayed by a random number of
 * operations, so they can happen in the middle of a turn.
 */
const operationsUntilCrashMax = 30;
const coreDownMs = 20;
const wallJumpMsMax = 10 * 365 * 86_400_000;

export class FaultInjector {
  readonly #simulation: Simulation;
  readonly #plan: FaultPlan;
  readonly #scope: FaultScope;
  readonly #random: SimulatedRandom;
  readonly #storage: StorageFaults;
  readonly #cuts: SeedReduction;
  readonly #injected: string[] = [];
  #isFrozen = false;

  constructor({ simulation, plan, scope, random, cuts }: FaultInjectorOptions) {
    this.#cuts = cuts;
    this.#simulation = simulation;
    this.#plan = plan;
    this.#scope = scope;
    this.#random = random;
    this.#storage = new StorageFaults({
      machines: scope.storageMachines.map((name) => simulation.mustFindProcess(name)),
      plan,
      later: (delayMs, action) => this.#later(delayMs, action),
    });
  }

  /**
   * Machines that have damaged durable data or that the run omits. They must not be in the `core` of `freezeExcept`.
   */
  get damaged(): ReadonlySet<string> {
    return new Set([...this.#storage.damaged, ...this.#cuts.machines]);
  }

  /** Names of the faults that had an effect. A name consists of the kind and the number of the fault. */
  get injected(): readonly string[] {
    return this.#injected;
  }

  start(): void {
    const { network } = this.#simulation;
    network.behavior = this.#plan.behavior;
    network.links.setConditions(this.#plan.linkConditions);
    this.#storage.start();
    for (const machine of this.#processes())
      if (this.#cuts.machines.has(machine.name)) machine.crash();
      else this.#supervise(machine);
    for (const [kind, meanMs] of this.#plan.intervalMsMean) this.#repeat(kind, meanMs, 1);
  }

  /**
   * Ends all faults of the machines in `core`, and starts their processes if necessary. All other machines stay in
   * their current state.
   */
  freezeExcept(core: readonly string[]): void {
    this.#isFrozen = true;
    const { network } = this.#simulation;
    network.healAmong(new Set(core));
    network.links.setConditions(this.#plan.linkConditions);
    for (const name of core) {
      const machine = this.#simulation.mustFindProcess(name);
      machine.spare();
      this.#storage.heal(machine);
      if (machine.state === 'paused') machine.resume();
      if (machine.state === 'down') machine.start();
      machine.onEnd = () => {
        this.#simulation.world.scheduler.after(coreDownMs, () => startIfDown(machine));
      };
    }
  }

  /**
   * Causes faults of one kind at random intervals. Each fault has its own random numbers, so omitting one fault does
   * not change the random choices of the other faults.
   */
  #repeat(kind: FaultKind, meanMs: number, number: number): void {
    const name = `${kind} ${number}`;
    const random = this.#random.fork(name);
    this.#later(random.exponential(meanMs), () => {
      if (!this.#cuts.faults.has(name) && this.#inject(kind, random)) {
        this.#simulation.world.reached.count(faultCounter(kind));
        this.#injected.push(name);
      }
      this.#repeat(kind, meanMs, number + 1);
    });
  }

  #inject(kind: FaultKind, random: SimulatedRandom): boolean {
    switch (kind) {
      case 'rough weather':
        return this.#degradeLinks(random);
      case 'link clogged':
      case 'link cut':
      case 'link cut one way':
      case 'partition':
        return this.#cut(kind, random);
      case 'stream reset':
        return this.#simulation.network.resetOne(random);
      case 'stream stalled':
        return this.#simulation.network.stallOne(random);
      case 'crash':
        return this.#crash(random);
      case 'power cut':
        return this.#powerCut(random);
      case 'pause':
        return this.#pause(random);
      case 'clock jump':
      case 'clock drift':
        return this.#disturbClock(kind, random);
      case 'disk stuck':
      case 'disk full':
      case 'disk error':
      case 'sync failure':
      case 'bit rot':
        return this.#storage.inject(kind, random);
      default:
        return assertUnreachable(kind);
    }
  }

  #degradeLinks(random: SimulatedRandom): boolean {
    const { links } = this.#simulation.network;
    links.setConditions(this.#plan.degradedLinkConditions);
    this.#later(this.#lastsMs(random), () => links.setConditions(this.#plan.linkConditions));
    return true;
  }

  #cut(kind: 'link clogged' | 'link cut' | 'link cut one way' | 'partition', random: SimulatedRandom): boolean {
    const { network, world } = this.#simulation;
    const { machines } = this.#scope;
    if (machines.length < 2) return false;
    const [from, to] = random.shuffled(machines);
    assert(from !== undefined && to !== undefined, 'a link must connect two different machines');
    switch (kind) {
      case 'link clogged':
        network.links.link(from, to).clog(this.#lastsMs(random));
        return true;
      case 'link cut':
        this.#cutFor(
          [
            { from, to },
            { from: to, to: from },
          ],
          this.#lastsMs(random),
        );
        return true;
      case 'link cut one way':
        this.#cutFor([{ from, to }], this.#lastsMs(random));
        return true;
      case 'partition': {
        const { shape, cuts } = drawPartition(random.pick(partitionShapes), machines, random);
        world.trace.record('network', `partition: ${shape}`);
        world.reached.count(`partition: ${shape}`);
        this.#cutFor(cuts, this.#lastsMs(random));
        return true;
      }
      default:
        return assertUnreachable(kind);
    }
  }

  #cutFor(cuts: readonly { readonly from: string; readonly to: string }[], lastsMs: number): void {
    const { network } = this.#simulation;
    for (const { from, to } of cuts) network.cut(from, to);
    this.#later(lastsMs, () => {
      for (const { from, to } of cuts) network.heal(from, to);
    });
  }

  #crash(random: SimulatedRandom): boolean {
    const victim = this.#pickRunning(random);
    if (victim === undefined) return false;
    if (random.chance(0.5)) victim.crash();
    else victim.dieAtOperation(random.integerBetween(1, operationsUntilCrashMax), 'crash');
    return true;
  }

  /**
   * Cuts the power of a random machine, or sometimes of all machines. A single machine loses power either immediately
   * or between two later operations of its process.
   */
  #powerCut(random: SimulatedRandom): boolean {
    const dying = random.chance(0.5) ? this.#pickRunning(random) : undefined;
    if (dying !== undefined) {
      dying.dieAtOperation(random.integerBetween(1, operationsUntilCrashMax), 'power-cut');
      return true;
    }
    const running = this.#processes().filter(({ state }) => state !== 'down');
    const victims = random.chance(0.2) || running.length === 0 ? running : [random.pick(running)];
    for (const victim of victims) victim.powerCut();
    return victims.length > 0;
  }

  #pause(random: SimulatedRandom): boolean {
    const victim = this.#pickRunning(random);
    if (victim === undefined) return false;
    victim.pause();
    const { starts } = victim;
    this.#later(this.#lastsMs(random), () => {
      if (victim.starts === starts && victim.state === 'paused') victim.resume();
    });
    return true;
  }

  #disturbClock(kind: 'clock jump' | 'clock drift', random: SimulatedRandom): boolean {
    const victim = random.pick(this.#processes());
    const sign = random.chance(0.5) ? 1 : -1;
    if (kind === 'clock jump') victim.jumpWallClock(sign * Math.floor(random.acrossMagnitudes(1, wallJumpMsMax)));
    else victim.driftWallClock((sign * random.integerBelow(1_000)) / 10_000);
    return true;
  }

  #supervise(machine: SimulatedProcess): void {
    machine.onEnd = () => {
      const random = this.#random.fork(`${machine.name} down ${machine.starts}`);
      this.#later(random.exponential(this.#plan.downMsMean), () => startIfDown(machine));
    };
  }

  #later(delayMs: number, action: () => void): void {
    this.#simulation.world.scheduler.after(delayMs, () => {
      if (!this.#isFrozen) action();
    });
  }

  #lastsMs(random: SimulatedRandom): number {
    return random.exponential(this.#plan.lastsMsMean);
  }

  #processes(): readonly SimulatedProcess[] {
    return this.#scope.machines.map((name) => this.#simulation.mustFindProcess(name));
  }

  #pickRunning(random: SimulatedRandom): SimulatedProcess | undefined {
    const running = this.#processes().filter(({ state }) => state === 'running');
    return running.length === 0 ? undefined : random.pick(running);
  }
}

function startIfDown(machine: SimulatedProcess): void {
  if (machine.state === 'down') machine.start();
}
