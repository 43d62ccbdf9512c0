/**
 * Measures transactions of the client library on three real brokers: how much longer a transaction in one partition
 * takes than a plain `send`, and how many transactions per second write 100 records to three partitions and commit the
 * offsets of a consumer group.
 *
 * The client library sends a transaction with one batch as a produce request. The program therefore also measures the
 * method `Transact`: the library uses this method if the transaction has an expected end offset.
 *
 * Run: node --import tsx test/bench/transactions.ts
 */
import { OdradekCluster } from '../speed/odradek-cluster.ts';
import { at, median } from './percentile.ts';

const rounds = 20;
const callsPerRound = 50;
const largeMs = 5_000;
const value = Buffer.alloc(100, 'x').toString();

const cluster = await OdradekCluster.start(3);
try {
  const { client } = cluster;
  await cluster.makeTopic('single', { replicas: 3, partitions: 1 });
  await cluster.makeTopic('expected', { replicas: 3, partitions: 1 });
  const producer = client.producer();
  let endOffset = 0;
  const calls = {
    send: () => producer.send('single', { value }),
    transaction: () => client.transaction((transaction) => transaction.send('single', { value })),
    Transact: () =>
      client.transaction((transaction) => {
        transaction.send('expected', { value });
        transaction.expectEnd({ topic: 'expected', partition: 0 }, endOffset);
        // The record and the marker have one offset each.
        endOffset += 2;
      }),
  };
  const names = ['send', 'transaction', 'Transact'] as const;
  const ratios = { transaction: [] as number[], Transact: [] as number[] };
  const latencies = { send: [] as number[], transaction: [] as number[], Transact: [] as number[] };
  // The first round is slower, because it creates connections and compiles the code.
  for (let round = 0; round <= rounds; round += 1) {
    const medians = { send: 0, transaction: 0, Transact: 0 };
    for (const name of names) {
      const ofRound: number[] = [];
      for (let call = 0; call < callsPerRound; call += 1) {
        const startMs = performance.now();
        await calls[name]();
        ofRound.push(performance.now() - startMs);
      }
      medians[name] = median(ofRound);
      if (round > 0) latencies[name].push(...ofRound);
    }
    if (round === 0) continue;
    ratios.transaction.push(medians.transaction / medians.send);
    ratios.Transact.push(medians.Transact / medians.send);
  }
  for (const name of names)
    console.log(
      `${name}: ${median(latencies[name]).toFixed(2)} ms (median), ${at(latencies[name], 0.99).toFixed(2)} ms (p99)`,
    );
  for (const [name, ofName] of Object.entries(ratios))
    console.log(
      `${name} with one record takes ${median(ofName).toFixed(2)} times as long as a plain send ` +
        `(${at(ofName, 0.1).toFixed(2)} to ${at(ofName, 0.9).toFixed(2)})`,
    );

  await cluster.makeTopic('input', { replicas: 3, partitions: 1 });
  await cluster.makeTopic('output', { replicas: 3, partitions: 3 });
  await producer.sendMany(
    'input',
    Array.from({ length: 20_000 }, () => ({ value })),
  );
  const consumer = client.consumer({ group: 'copiers', topics: ['input'] });
  let committed = 0;
  let copied = 0;
  let startedMs = 0;
  for await (const records of consumer.batches({ recordsMax: 100 })) {
    await client.transaction((transaction) => {
      transaction.commit(consumer, records);
      for (const [number, record] of records.entries())
        transaction.send('output', { value: record.valueBytes, partition: number % 3 });
    });
    if (startedMs === 0) startedMs = performance.now();
    else {
      committed += 1;
      copied += records.length;
    }
    if (performance.now() - startedMs >= largeMs || committed === 190) break;
  }
  const perSecond = (committed * 1000) / (performance.now() - startedMs);
  console.log(
    `${perSecond.toFixed(0)} transactions per second, with an offset and ${(copied / committed).toFixed(0)} records in three partitions`,
  );
} finally {
  await cluster.end();
}
