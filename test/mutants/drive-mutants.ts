/**
 * Planted bugs of the driver and of its queue. `breaks` matches the name of a test.
 */
import type { Mutant } from './mutant.ts';

const driver = 'src/drive/driver.ts';
const queue = 'src/base/queue.ts';

type Plan = Pick<Mutant, 'id' | 'bug' | 'file' | 'find' | 'replace' | 'breaks'>;

const plans: readonly Plan[] = [
  {
    id: 'D01',
    bug: 'an exclusive effect starts while earlier effects run',
    file: driver,
    find: 'if (this.#effectsRunning > 0) return false;',
    replace: '',
    breaks: /a barrier waits for every effect before it/,
  },
  {
    id: 'D02',
    bug: 'effects start while an exclusive effect runs',
    file: driver,
    find: 'if (this.#barrierRunning) return false;',
    replace: '',
    breaks: /no effect starts and no event/,
  },
  {
    id: 'D03',
    bug: 'events are processed while an exclusive effect runs',
    file: driver,
    find: "return !this.#barrierRunning && this.#state === 'open';",
    replace: "return this.#state === 'open';",
    breaks: /no event is stepped while a barrier/,
  },
  {
    id: 'D04',
    bug: 'a lane starts a second effect while the first one runs',
    file: driver,
    find: 'if (this.#start(effect, opened)) this.#lanes.set(name, opened);',
    replace: 'this.#start(effect, opened);',
    breaks: /effects of one lane run one after the other/,
  },
  {
    id: 'D05',
    bug: 'a lane starts all waiting effects when its first one ends',
    file: driver,
    find: 'if (this.#start(effect, lane)) return;',
    replace: 'this.#start(effect, lane);',
    breaks: /a barrier waits for queued effects|in order within its lane/,
  },
  {
    id: 'D06',
    bug: 'submitted events overtake results of effects',
    file: driver,
    find: 'const result = this.#results.shift();',
    replace: 'const result = this.#submitted.shift() ?? this.#results.shift();',
    breaks: /the result of an effect is stepped/,
  },
  {
    id: 'D07',
    bug: 'an event that an effect submits is processed within the same step',
    file: driver,
    find: 'if (!this.#busy) this.#drain();',
    replace: 'this.#drain();',
    breaks: /an event submitted by an effect/,
  },
  {
    id: 'D08',
    bug: 'a core that always produces new events for itself blocks the event loop forever',
    file: driver,
    find: 'if (steps === this.#options.limits.stepsPerTurnMax) {',
    replace: 'if (steps === 1_000_000) {',
    breaks: /a core that always produces new/,
  },
  {
    id: 'D09',
    bug: 'submitted events are accepted without limit while effects are pending',
    file: driver,
    find: 'if (this.effectsInFlight >= this.#options.limits.effectsInFlightMax) return undefined;',
    replace: '',
    breaks: /submitted events wait while the number/,
  },
  {
    id: 'D10',
    bug: 'every fault after the first one is reported too',
    file: driver,
    find: "  #fail(fault: unknown): void {\n    if (this.#state !== 'open') return;",
    replace: '  #fail(fault: unknown): void {',
    breaks: /a rejected effect is reported/,
  },
  {
    id: 'D11',
    bug: 'stop resolves before all effects have ended',
    file: driver,
    find: 'if (this.#effectsRunning === 0) return Promise.resolve();',
    replace: 'if (this.#effectsRunning >= 0) return Promise.resolve();',
    breaks: /an owner that stops its driver|settles when running effects have ended/,
  },
  {
    id: 'D12',
    bug: 'a stopped driver still starts waiting effects',
    file: driver,
    find: 'for (const lane of this.#lanes.values()) lane.waiting?.clear();',
    replace: '',
    breaks: /a driver stopped while a lane/,
  },
  {
    id: 'D13',
    bug: 'a queue accepts one item more than its limit',
    file: queue,
    find: 'if (this.#length === this.#itemsMax)',
    replace: 'if (this.#length > this.#itemsMax)',
    breaks: /a queue returns its items in order/,
  },
  {
    id: 'D14',
    bug: 'a queue that grows while it is wrapped changes the order of its items',
    file: queue,
    find: 'larger[at] = this.#slots[(this.#head + at) % this.#slots.length]',
    replace: 'larger[at] = this.#slots[at]',
    breaks: /grows while its ring is wrapped keeps its order|a queue returns its items in order/,
  },
  {
    id: 'D15',
    bug: 'a queue keeps references to removed items',
    file: queue,
    find: 'this.#slots[this.#head] = undefined;',
    replace: '',
    breaks: /a queue keeps no reference to removed/,
  },
];

export const driveMutants: readonly Mutant[] = plans.map((plan) => ({
  ...plan,
  tests: plan.file === driver ? ['test/drive/driver.test.ts'] : ['test/base/queue.test.ts'],
}));
