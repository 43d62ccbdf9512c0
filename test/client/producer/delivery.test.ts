import { expect, test } from 'vitest';
import { SimulatedRandom } from '../../../src/simulation/random.ts';
import { DeliveryModel } from './delivery-model.ts';

const seeds = Number(process.env['DELIVERY_SEEDS'] ?? 300);

test('a producer reports the correct outcome of its batches after any failures, in order and without duplicates', () => {
  const reached = { written: 0, unknown: 0, unwritten: 0, renewals: 0 };
  for (let seed = 1; seed <= seeds; seed += 1) {
    const model = new DeliveryModel(new SimulatedRandom(seed));
    model.run(600);
    const numbers = model.log.flatMap(({ number }) => number ?? []);
    const where = `seed ${seed}`;
    reached.renewals += model.renewals;
    expect(model.isIdle, `C1, ${where}: all batches are settled`).toBe(true);
    expect(model.outcomes.size, `C1, ${where}`).toBe(model.sealed);
    expect(new Set(numbers).size, `C3, ${where}: no batch is written twice`).toBe(numbers.length);
    expect(numbers, `C2, ${where}: order is kept`).toEqual([...numbers].sort((a, b) => a - b));
    for (const [number, outcome] of model.outcomes) {
      const isInLog = numbers.includes(number);
      if (outcome.type === 'written') {
        reached.written += 1;
        expect(isInLog, `C4, ${where}: batch ${number} was acknowledged`).toBe(true);
      } else if (outcome.mayBeWritten) reached.unknown += 1;
      else {
        reached.unwritten += 1;
        expect(isInLog, `C4, ${where}: batch ${number} was reported as not written`).toBe(false);
      }
    }
  }
  for (const [what, count] of Object.entries(reached)) expect(count, what).toBeGreaterThan(0);
});
