/**
 * `make chaos KIND=cuts`: records on three brokers and three voters, each on a separate host, while the network loses
 * packets. In some faults, a broker loses its connections to all other servers, in one or both directions, or two
 * brokers lose the connection between them. Other faults are packet loss and a slow network. Clients can always reach
 * all brokers, so a disconnected broker must detect that it cannot acknowledge records. Writes must succeed during each
 * fault.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../src/base/assert.ts';
import type { Random } from '../../src/ports/random.ts';
import type { OneFault, FaultWorkloadOptions } from './fault-workload.ts';
import { disconnect, dropPackets, reconnect, withHosts, type LinkFailure, type NetworkHost } from './network-hosts.ts';
import { runRecordsDuring } from './record-workload.ts';

/** Long enough for all servers to detect the fault and to react. */
const cutMsMin = 3_000;
const cutMsMax = 9_000;

interface Shape {
  readonly name: string;
  /** Starts the fault and returns a function that ends it. */
  readonly begin: (victim: NetworkHost, others: readonly NetworkHost[], random: Random) => () => void;
}

type CutsOf = (victim: NetworkHost, others: readonly NetworkHost[]) => readonly LinkFailure[];

const cutOutgoing: CutsOf = (victim, others) => others.map((to) => ({ from: victim, to }));
const cutIncoming: CutsOf = (victim, others) => others.map((from) => ({ from, to: victim }));
const both: CutsOf = (victim, others) => [...cutOutgoing(victim, others), ...cutIncoming(victim, others)];

const shapes: readonly Shape[] = [
  { name: 'cut off', begin: cutCompletely(both) },
  { name: 'cannot send to any server', begin: cutCompletely(cutOutgoing) },
  { name: 'deaf', begin: cutCompletely(cutIncoming) },
  {
    name: 'is disconnected from one other broker',
    begin: cutCompletely((victim, others) => both(victim, others.slice(-1))),
  },
  { name: 'has a link with packet loss', begin: (victim, others, random) => dropPackets(both(victim, others), random) },
  {
    name: 'has a slow link',
    begin: (victim) => {
      victim.slowDown();
      return () => victim.speedUp();
    },
  },
];

function cutCompletely(cutsOf: CutsOf): Shape['begin'] {
  return (victim, others) => {
    const cuts = cutsOf(victim, others);
    cuts.forEach(disconnect);
    return () => cuts.forEach(reconnect);
  };
}

export function runNetworkFaults(options: FaultWorkloadOptions): Promise<readonly string[]> {
  return withHosts((hostOf) =>
    runRecordsDuring((fault) => cutOne(fault, hostOf), options, { roles: 'quorum', separateBrokers: 3, hostOf }),
  );
}

async function cutOne(
  { fault, quorum, untilWritable, random, timeline }: OneFault,
  hostOf: (number: number) => NetworkHost,
): Promise<number> {
  const shape = shapes[(fault - 1) % shapes.length];
  const victim = quorum.brokers[random.integerBelow(quorum.brokers.length)]?.process.voterId;
  assert(shape !== undefined && victim !== undefined, 'there are brokers and network faults');
  const others = quorum.members.flatMap(({ process: { voterId } }) => (voterId === victim ? [] : [hostOf(voterId)]));
  const writable = untilWritable();
  const end = shape.begin(hostOf(victim), others, random);
  const atMs = timeline.nowMs;
  await Promise.all([
    Promise.race([writable, delay(cutMsMax)]),
    delay(cutMsMin + random.integerBelow(cutMsMax - cutMsMin)),
  ]);
  end();
  const lastedMs = timeline.nowMs - atMs;
  const tookMs = await writable;
  const times = `for ${lastedMs.toFixed(0)} ms; all partitions accepted records within ${tookMs.toFixed(0)} ms`;
  timeline.printAt(atMs, `fault ${String(fault).padStart(2)}: broker ${victim} ${shape.name} ${times}`);
  return tookMs;
}
