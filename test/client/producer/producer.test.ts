/**
 * Tests of the producer API, with nodes on simulated machines.
 */
import { describe, expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import type { RecordToSend } from '../../../src/client/topic.ts';
import { delay } from '../../../src/ports/clock.ts';
import { codecNames } from '../../../src/record/compression/codecs.ts';
import { partitionOfKey } from '../../../src/record/key-hash.ts';
import { splitBatches } from '../../../src/record/decompress.ts';
import { LogCluster } from '../../node/log-cluster.ts';
import { valuesOf } from '../../testing/history/client.ts';
import { ClientProcess } from '../client-process.ts';

const replicated = [[1, 2, 3]];

async function textsOf(log: LogCluster, partition: number, node = partition + 1): Promise<string[]> {
  const values: string[] = [];
  for (let from = 0; ;) {
    const { ownedBatches = new Uint8Array(0), next = offset(from) } = await log.fetch(node, partition, from);
    values.push(...valuesOf(ownedBatches, offset(from)).map(([, value]) => String(value)));
    if (next === from) return values;
    from = next;
  }
}

const numbered = (count: number): { value: string }[] =>
  Array.from({ length: count }, (_, at) => ({ value: `v${at}` }));

describe('sending records', () => {
  test('an awaited record returns its partition and offset', async () => {
    const log = await new LogCluster(201).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const producer = client.producer();
    const first = await machine.run(() => producer.send('orders', { key: 'k', value: 'a', partition: 1 }));
    const second = await machine.run(() => producer.send('orders', { key: 'k', value: 'b', partition: 1 }));
    expect([first, second]).toEqual([
      { partition: 1, offset: 0 },
      { partition: 1, offset: 1 },
    ]);
    expect(await textsOf(log, 1)).toEqual(['a', 'b']);
    await machine.run(() => client.close());
  });

  test('many records arrive in order, and are counted', async () => {
    const log = await new LogCluster(202, replicated).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const producer = client.producer({ batchBytes: 2_000 });
    expect(await machine.run(() => producer.sendMany('orders', numbered(1_000)))).toBe(1_000);
    expect(await textsOf(log, 0)).toEqual(numbered(1_000).map(({ value }) => value));
    await machine.run(() => client.close());
  });

  test('records without a key go to other partitions when the leader of the current one has stopped', async () => {
    const log = await new LogCluster(212).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect({ brokers: ['n2:7081'] });
    const producer = client.producer();
    await machine.run(() => producer.send('orders', { value: 'first' }));
    log.cluster.nodes[2]?.crash();
    let isLastWritten = false;
    for (let sent = 0; sent < 20; sent += 1) {
      await machine.run(({ clock }) => {
        isLastWritten = false;
        producer.send('orders', { value: `v${sent}` }).then(
          () => (isLastWritten = true),
          () => {},
        );
        return delay(clock, 500);
      });
    }
    await machine.run(({ clock }) => delay(clock, 2_000));
    expect(isLastWritten).toBe(true);
    expect(machine.output).toContain('warn: the producer cannot write to a partition and keeps trying');
  });

  test('with few requests in flight, batches are sent before they are full', async () => {
    const log = await new LogCluster(211, replicated).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const batchBytes = 8_000;
    const producer = client.producer({ batchBytes });
    const letter = { value: 'x'.repeat(100) };
    await machine.run(() => Promise.all(Array.from({ length: 300 }, () => producer.send('orders', letter))));
    const { ownedBatches = new Uint8Array(0) } = await log.fetch(1, 0, 0);
    const shares = splitBatches(ownedBatches).map(({ length }) => Math.round((8 * length) / batchBytes) / 8);
    expect(shares.slice(0, 4)).toEqual([1 / 4, 1 / 4, 1 / 2, 1]);
    await machine.run(() => client.close());
  });

  test('a blocked partition does not delay records for other partitions', async () => {
    const log = await new LogCluster(212).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const producer = client.producer({ batchBytes: 500 });
    const to = (partition: number, count: number) => numbered(count).map((record) => ({ ...record, partition }));
    await machine.run(() => producer.sendMany('orders', [...to(0, 1), ...to(1, 1), ...to(2, 1)]));
    log.cluster.nodes[0]?.crash();
    await machine.run(async () => {
      for (let calls = 0; calls < 5; calls += 1) producer.sendMany('orders', to(0, 1_000)).catch(() => {});
      for (const record of to(1, 40)) await producer.send('orders', record);
      expect(await producer.sendMany('orders', to(2, 1_000))).toBe(1_000);
    }, 5_000);
    await machine.run(() => client.close({ timeoutMs: 100 }));
  });

  test('a leader failure loses no record and keeps the order', async () => {
    const log = await new LogCluster(203, replicated).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const producer = client.producer({ batchBytes: 500 });
    const sent: Promise<unknown>[] = [];
    const sending = machine.run(async ({ clock }) => {
      for (const record of numbered(500)) {
        sent.push(producer.send('orders', record));
        if (sent.length % 5 === 0) await new Promise<void>((resolve) => clock.callAfterMs(10, resolve));
        if (sent.length === 200) log.cluster.nodes[0]?.crash();
      }
      await Promise.all(sent);
    });
    await sending;
    expect(await textsOf(log, 0, 2).then((texts) => (texts.length > 0 ? texts : textsOf(log, 0, 3)))).toEqual(
      numbered(500).map(({ value }) => value),
    );
    await machine.run(() => client.close());
  });
});

describe('choosing partitions', () => {
  test('a key goes to the same partition as in Kafka, and records without a key change partition per batch', async () => {
    const log = await new LogCluster(204).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const send = (producer: ReturnType<typeof client.producer>, key?: string) =>
      machine.run(() => producer.send('orders', { key, value: 'x' }).then(({ partition }) => partition));
    const byKey = client.producer();
    for (const key of ['21', 'foobar', 'abc']) {
      const expected = partitionOfKey(Buffer.from(key), 3);
      expect([await send(byKey, key), await send(byKey, key)]).toEqual([expected, expected]);
    }
    const turns = [await send(byKey), await send(byKey), await send(byKey)];
    expect(new Set(turns)).toEqual(new Set([0, 1, 2]));
    const inTurn = client.producer({ partitioner: 'round-robin' });
    const each = [await send(inTurn, 'a'), await send(inTurn, 'a'), await send(inTurn, 'a')];
    expect(new Set(each)).toEqual(new Set([0, 1, 2]));
    const chosen = client.producer({ partitioner: ({ key }) => Number(key) });
    expect(await send(chosen, '2')).toBe(2);
    await expect(send(chosen, '3')).rejects.toMatchObject({ code: 'invalid-request' });
    await machine.run(() => client.close());
  });

  test('records of every codec are read unchanged', async () => {
    const log = await new LogCluster(205, [[1]]).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    for (const compression of codecNames) {
      const producer = client.producer({ compression });
      await machine.run(() => producer.sendMany('orders', numbered(200)));
    }
    const all = codecNames.flatMap(() => numbered(200).map(({ value }) => value));
    expect(await textsOf(log, 0)).toEqual(all);
    await machine.run(() => client.close());
  });
});

describe('rejected records', () => {
  test('an invalid record is rejected with the reason, and leaves no data behind', async () => {
    const log = await new LogCluster(206, [[1]]).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const producer = client.producer({ recordBytesMax: 1_000 });
    const wrong: [RecordToSend, string][] = [
      [{ value: { a: 1 } as never }, 'object'],
      [{ value: undefined as never }, 'undefined'],
      [{ value: 'x', timestampMs: 1.5 }, 'timestampMs is 1.5'],
      [{ value: 'x', partition: 7 }, 'partition is 7'],
      [{ value: 'x', headers: { a: 1 as never } }, 'header a is number'],
      [{ value: 'x', headers: [{ name: 7 as never, value: 'b' }] }, 'name of one of its headers has the type number'],
      [{ value: 'x'.repeat(2_000) }, 'recordBytesMax'],
    ];
    for (const [record, part] of wrong) {
      const sending = machine.run(() => producer.send('orders', record), 1_000);
      await expect(sending).rejects.toMatchObject({
        message: expect.stringContaining(part) as string,
        mayHaveHappened: false,
      });
    }
    await machine.run(() => producer.flush(), 100);
    expect(await machine.run(() => producer.send('orders', { value: 'y' }))).toMatchObject({ offset: 0 });
    for (const options of [{ acks: 'most' }, { lingerMs: -1 }, { batchBytes: 10 ** 9 }, { linger: 5 }])
      expect(() => client.producer(options as never)).toThrow(/producer: /);
    await machine.run(() => client.close());
    await expect(machine.run(() => producer.send('orders', { value: 'z' }))).rejects.toMatchObject({ code: 'closed' });
  });

  test('a record source is closed when one of its records is rejected', async () => {
    const log = await new LogCluster(209, [[1]]).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    let isClosed = false;
    const source = async function* (): AsyncGenerator<RecordToSend> {
      try {
        yield* [{ value: 'x' }, { value: 7 as never }, { value: 'y' }];
      } finally {
        isClosed = true;
      }
    };
    const sending = machine.run(() => client.producer().sendMany('orders', source()));
    await expect(sending).rejects.toThrow('cannot send a record to orders');
    expect(isClosed).toBe(true);
    await machine.run(() => client.close());
  });

  test('a signal ends sendMany, and the error says which records may be written', async () => {
    const log = await new LogCluster(207, [[1]]).start();
    const machine = new ClientProcess(log.cluster);
    const client = await machine.connect();
    const producer = client.producer();
    const sending = machine.run(async ({ clock }) => {
      const stop = new AbortController();
      const endless = async function* (): AsyncGenerator<RecordToSend> {
        for (;;) {
          await new Promise<void>((resolve) => clock.callAfterMs(1, resolve));
          yield { value: 'x' };
        }
      };
      clock.callAfterMs(100, () => stop.abort());
      await producer.sendMany('orders', endless(), { signal: stop.signal });
    }, 1_000);
    await expect(sending).rejects.toMatchObject({ code: 'aborted', mayHaveHappened: true });
    await machine.run(() => client.close(), 11_000);
  });
});

test('a leader that hangs is replaced by the next one, also when it served the metadata of the client', async () => {
  const log = await new LogCluster(208, [[1, 2, 3]]).start();
  const machine = new ClientProcess(log.cluster);
  const client = await machine.connect({ brokers: ['n1:7081'] });
  const producer = client.producer();
  await machine.run(() => producer.send('orders', { value: 'before' }));
  log.cluster.nodes[0]?.pause();
  // The session of a broker lasts 1.5 s. After the end of the session, other brokers lead the partitions.
  expect(await machine.run(() => producer.send('orders', { value: 'after' }), 5_000)).toMatchObject({ offset: 1 });
  log.cluster.nodes[0]?.resume();
  await machine.run(() => client.close());
});
