/**
 * Two simulated machines for the stream suite. The suite calls the ports of two processes from outside, between the
 * turns.
 */
import { normalLinkConditions, type LinkConditions } from '../../../src/simulation/network/links.ts';
import { Simulation } from '../../../src/simulation/simulation.ts';
import type { Network, StreamLimits } from '../../../src/ports/stream.ts';
import type { StreamFixture } from '../../conformance/stream.ts';

export interface FixtureOptions {
  readonly seed: number;
  readonly linkConditions: LinkConditions;
}

const startEventsMax = 1_000;

export function simulatedStreamFixture(
  streamLimits: StreamLimits,
  { seed, linkConditions }: FixtureOptions = { seed: 1, linkConditions: normalLinkConditions },
): StreamFixture {
  const simulation = new Simulation({ seed, streamLimits });
  simulation.network.links.setConditions(linkConditions);
  const networks = new Map<string, Network>();
  const network = (name: string): Network => {
    const known = networks.get(name);
    if (known !== undefined) return known;
    simulation.addProcess(name, (ports) => void networks.set(name, ports.network)).start();
    // The suite has no ports before the program runs. Events of other processes can come first.
    for (let events = 0; events < startEventsMax; events += 1) {
      simulation.world.scheduler.runNext();
      const made = networks.get(name);
      if (made !== undefined) return made;
    }
    throw new Error(`the program of ${name} does not run`);
  };
  const settleMs = 1_000;
  return {
    network,
    endpoint: (name) => `${name}:0`,
    silentEndpoint: () => 'acceptor:9',
    async until(what, condition) {
      const untilMs = simulation.world.nowMs + 600_000;
      const end = await simulation.run({ untilMs, until: condition });
      if (simulation.world.problem !== undefined) throw new Error(JSON.stringify(simulation.world.problem));
      if (!condition()) throw new Error(`${what}: the condition never became true (${end})`);
    },
    async settle() {
      await simulation.run({ untilMs: simulation.world.nowMs + settleMs });
    },
    transportBytesMax: 0,
    async close() {},
  };
}
