import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { ok, refused } from '../../../src/base/result.ts';
import { LatestEventQueue } from '../../../src/broker/replication/replica-driver.ts';
import type { PartitionEvent } from '../../../src/partition/events.ts';
import { emptyProducerTable } from '../../../src/partition/producer-state.ts';

test('damage found after a repair is reported after that repair, even if both reports had to wait', () => {
  const soon: (() => void)[] = [];
  const delivered: PartitionEvent[] = [];
  let isFull = true;
  const queue = new LatestEventQueue({ callSoon: (action) => void soon.push(action) }, (event) => {
    if (isFull) return refused('queue-full');
    delivered.push(event);
    return ok(undefined);
  });
  queue.submit({ type: 'damage-found', from: offset(1), to: offset(2) });
  queue.submit({ type: 'repaired', epochs: [], producers: emptyProducerTable });
  queue.submit({ type: 'damage-found', from: offset(5), to: offset(6) });
  soon.shift()?.();
  isFull = false;
  soon.shift()?.();
  expect(delivered.map(({ type }) => type)).toEqual(['repaired', 'damage-found']);
  expect(delivered.at(-1)).toMatchObject({ from: 5 });
});
