/**
 * Chooses the kinds of faults for a seed, and how often each kind of fault happens. Each seed uses only about half of
 * all kinds (swarm testing). Otherwise, some faults would never have an effect. For example, if connections are reset
 * all the time, no stream exists long enough to stall.
 */
import { assert } from '../base/assert.ts';
import { networkBehaviorDefault, type NetworkBehavior } from './network/network.ts';
import type { LinkConditions } from './network/links.ts';
import type { SimulatedRandom } from './random.ts';

export const faultKinds = [
  'rough weather',
  'link clogged',
  'link cut',
  'link cut one way',
  'partition',
  'stream reset',
  'stream stalled',
  'crash',
  'power cut',
  'pause',
  'clock jump',
  'clock drift',
  'disk stuck',
  'disk full',
  'disk error',
  'sync failure',
  'bit rot',
] as const;
export type FaultKind = (typeof faultKinds)[number];

export function faultCounter(kind: FaultKind): string {
  return `fault: ${kind}`;
}

/** Faults that a scenario allows. */
export interface FaultScope {
  /** Machines that may crash, pause, lose power and lose connections. */
  readonly machines: readonly string[];
  /** Machines whose disks and stores may fail. */
  readonly storageMachines: readonly string[];
  /**
   * Maximum number of machines whose durable data the simulation damages. The tested system must be able to recover
   * when this many machines are damaged.
   */
  readonly damagedMachinesMax: number;
  /** Faults that the scenario does not allow. */
  readonly without?: readonly FaultKind[];
}

export interface FaultPlan {
  readonly safetyMs: number;
  /** Mean interval between two faults of the same kind, for each kind of fault that this seed uses. */
  readonly intervalMsMean: ReadonlyMap<FaultKind, number>;
  readonly lastsMsMean: number;
  readonly downMsMean: number;
  readonly linkConditions: LinkConditions;
  readonly degradedLinkConditions: LinkConditions;
  readonly behavior: NetworkBehavior;
  readonly machinesToDamage: readonly string[];
  readonly syncMsMean: number;
  /**
   * `changeSurvives` is the probability that an unsynced change survives a power failure completely. If a write
   * does not survive completely, `writeTears` is the probability that a part of it survives (a torn write).
   */
  readonly changeSurvives: number;
  readonly writeTears: number;
  readonly failedSyncDrops: number;
}

export interface PlanLimits {
  readonly safetyMsMin: number;
  readonly safetyMsMax: number;
  /** Kinds of faults that every seed uses. If the field is undefined, each seed chooses the kinds randomly. */
  readonly kinds?: readonly FaultKind[];
}

export const planLimitsDefault: PlanLimits = { safetyMsMin: 2_000, safetyMsMax: 20_000 };
const kindChance = 0.45;

export function drawFaultPlan(
  random: SimulatedRandom,
  scope: FaultScope,
  limits: PlanLimits = planLimitsDefault,
): FaultPlan {
  assert(
    scope.damagedMachinesMax <= scope.storageMachines.length,
    'damagedMachinesMax must not be larger than the number of storage machines',
  );
  const safetyMs = random.integerBetween(limits.safetyMsMin, limits.safetyMsMax);
  return {
    safetyMs,
    intervalMsMean: drawIntervals(
      random.fork('intervals'),
      limits.kinds ?? drawKinds(random.fork('kinds'), scope),
      safetyMs,
    ),
    lastsMsMean: random.acrossMagnitudes(20, 2_000),
    downMsMean: random.acrossMagnitudes(10, 1_000),
    linkConditions: drawLinkConditions(random, { meanMsMax: 20, tailChance: 0 }),
    degradedLinkConditions: drawLinkConditions(random, { meanMsMax: 100, tailChance: 0.1 }),
    behavior: drawNetworkBehavior(random),
    machinesToDamage: random
      .shuffled(scope.storageMachines)
      .slice(0, random.integerBetween(0, scope.damagedMachinesMax)),
    syncMsMean: random.acrossMagnitudes(0.2, 20),
    changeSurvives: random.pick([0, 0.2, 0.5, 0.9]),
    writeTears: random.pick([0, 0.5, 1]),
    failedSyncDrops: random.pick([0, 0.5, 1]),
  };
}

export function describePlan({ safetyMs, intervalMsMean, machinesToDamage }: FaultPlan): string {
  const kinds = [...intervalMsMean].map(([kind, meanMs]) => `${kind} every ${Math.round(meanMs)} ms`);
  const damage = machinesToDamage.length === 0 ? 'no machine' : machinesToDamage.join(' and ');
  return `plan: ${safetyMs} ms with ${kinds.length === 0 ? 'no faults' : kinds.join(', ')}; faults may damage data on ${damage}`;
}

function drawKinds(random: SimulatedRandom, scope: FaultScope): readonly FaultKind[] {
  return faultKinds.filter((kind) => scope.without?.includes(kind) !== true && random.chance(kindChance));
}

/** Chooses the mean interval of each kind of fault, so that a run has 1 to 40 faults of each kind on average. */
function drawIntervals(
  random: SimulatedRandom,
  kinds: readonly FaultKind[],
  safetyMs: number,
): ReadonlyMap<FaultKind, number> {
  return new Map(kinds.map((kind) => [kind, random.acrossMagnitudes(safetyMs / 40, safetyMs)]));
}

function drawLinkConditions(random: SimulatedRandom, worst: { meanMsMax: number; tailChance: number }): LinkConditions {
  return {
    delayMsMin: random.integerBelow(6),
    delayMsMean: random.acrossMagnitudes(0.1, worst.meanMsMax),
    heavyTailChance: worst.tailChance * random.fraction(),
    heavyTailFactor: random.integerBetween(5, 100),
  };
}

function drawNetworkBehavior(random: SimulatedRandom): NetworkBehavior {
  const silenceNoticedMsMin = random.integerBetween(100, 2_000);
  return {
    ...networkBehaviorDefault,
    silenceNoticedMsMin,
    silenceNoticedMsMax: silenceNoticedMsMin * random.integerBetween(1, 10),
    silenceUnnoticedChance: random.pick([0, 0.1, 0.5]),
    connectTimeoutMs: random.integerBetween(200, 5_000),
    lostOnResetChance: random.pick([0, 0.5, 1]),
  };
}
