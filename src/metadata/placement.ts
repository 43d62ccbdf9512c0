/**
 * Chooses the brokers for the replicas of a partition. A new replica goes to the broker with the fewest replicas. If
 * possible, this broker is on a rack that the partition does not use yet. The choice between equally suitable brokers
 * is random. Without this randomness, all topics with few partitions would use the same broker.
 */
import { assert } from '../base/assert.ts';
import type { BrokerId } from '../base/ids.ts';
import type { Assignment } from './commands.ts';
import type { BrokerImage } from './image.ts';

interface PlacementRequest {
  /** The number of candidates is at least `replicationFactor`. */
  readonly candidates: readonly BrokerImage[];
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly integerBelow: (bound: number) => number;
}

/**
 * A broker that can receive replicas. `replicas` and `leaders` also count the replicas that the functions in this file
 * have just placed on the broker.
 */
export interface Candidate {
  readonly brokerId: BrokerId;
  readonly rack: string | undefined;
  replicas: number;
  leaders: number;
}

export function placePartitions(request: PlacementRequest): readonly Assignment[] {
  const { candidates, partitionCount, replicationFactor, integerBelow } = request;
  const brokers = candidatesOf(candidates, integerBelow);
  return Array.from({ length: partitionCount }, () => placeOne(brokers, replicationFactor));
}

export function candidatesOf(
  brokers: readonly BrokerImage[],
  integerBelow: (bound: number) => number,
): readonly Candidate[] {
  return shuffled(brokers, integerBelow).map(({ brokerId, rack, replicaCount, leaderCount }) => {
    return { brokerId, rack, replicas: replicaCount, leaders: leaderCount };
  });
}

function placeOne(brokers: readonly Candidate[], replicationFactor: number): Assignment {
  const chosen = addReplicas(brokers, [], replicationFactor);
  const leader = chosen.reduce((least, broker) => (broker.leaders < least.leaders ? broker : least));
  leader.leaders += 1;
  return [leader, ...chosen.filter((broker) => broker !== leader)].map(({ brokerId }) => brokerId);
}

export function addReplicas(
  brokers: readonly Candidate[],
  current: readonly Candidate[],
  replicationFactor: number,
): readonly Candidate[] {
  const chosen = [...current];
  while (chosen.length < replicationFactor) {
    const next = pickNext(brokers, chosen);
    next.replicas += 1;
    chosen.push(next);
  }
  return chosen;
}

/**
 * Chooses the broker for the next replica of a partition. A broker without a configured rack counts as a separate rack.
 */
function pickNext(brokers: readonly Candidate[], chosen: readonly Candidate[]): Candidate {
  const racks = new Set(chosen.map(({ rack }) => rack));
  const ids = new Set(chosen.map(({ brokerId }) => brokerId));
  let best: Candidate | undefined;
  let isBestOnNewRack = false;
  for (const broker of brokers) {
    if (ids.has(broker.brokerId)) continue;
    const isOnNewRack = broker.rack === undefined || !racks.has(broker.rack);
    const isBetter =
      best === undefined || (isOnNewRack === isBestOnNewRack ? broker.replicas < best.replicas : isOnNewRack);
    if (!isBetter) continue;
    best = broker;
    isBestOnNewRack = isOnNewRack;
  }
  assert(best !== undefined, 'there must be a broker for each replica of a partition', { brokers: brokers.length });
  return best;
}

function shuffled<Item>(items: readonly Item[], integerBelow: (bound: number) => number): readonly Item[] {
  const remaining = [...items];
  return items.map(() => remaining.splice(integerBelow(remaining.length), 1)[0] as Item);
}
