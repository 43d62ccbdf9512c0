/**
 * A client of Odradek that uses the published library with its default options.
 */
import { connect, type ConsumedRecord, type Consumer, type ProducerOptions } from '../../src/index.ts';
import { readAdmin } from '../adapters/certificates.ts';
import type { ClientPlan, LogClient, OnRecords } from './log-client.ts';

type Value = { readonly key?: string; readonly value: string };

/** The reader reports records in groups of this size, because one clock read per record would be most of the work. */
const recordsPerReport = 1000;

export async function openLogClient({ endpoints, topic, options }: ClientPlan): Promise<LogClient<readonly Value[]>> {
  const { certificates } = options;
  const tls = certificates === undefined ? undefined : readAdmin(String(certificates));
  const client = await connect({ brokers: endpoints, ...(tls && { tls }) });
  const producer = client.producer({ acks: (options['acks'] ?? 'all') as NonNullable<ProducerOptions['acks']> });
  const hand = options['oneByOne'] === true ? consumeOneByOne : consumeBatches;
  return {
    prepare: (values) =>
      values.map((value, at) => (options['keyed'] === true ? { key: `user-${at}`, value } : { value })),
    send(records) {
      const [first] = records;
      return records.length === 1 && first !== undefined
        ? producer.send(topic, first)
        : producer.sendMany(topic, records);
    },
    async read(from, onRecords, isOver) {
      if (from === 'latest') {
        await using consumer = client.consumer({ topics: [topic], from });
        // After this call, the consumer knows its position.
        await consumer.positions();
        onRecords(0, () => '');
        await hand(consumer, onRecords, isOver);
        return;
      }
      while (!isOver()) {
        await using consumer = client.consumer({ topics: [topic], until: 'end' });
        await hand(consumer, onRecords, isOver);
      }
    },
    close: () => client.close(),
  };
}

async function consumeBatches(consumer: Consumer, onRecords: OnRecords, isOver: () => boolean): Promise<void> {
  for await (const records of consumer.batches()) {
    let bytes = 0;
    for (const { valueBytes } of records) bytes += valueBytes?.length ?? 0;
    if (bytes > 0) onRecords(records.length, () => textOf(records[0]));
    if (isOver()) return;
  }
}

async function consumeOneByOne(consumer: Consumer, onRecords: OnRecords, isOver: () => boolean): Promise<void> {
  let count = 0;
  let bytes = 0;
  for await (const record of consumer) {
    bytes += record.valueBytes?.length ?? 0;
    count += 1;
    if (count < recordsPerReport) continue;
    if (bytes > 0) onRecords(count, () => textOf(record));
    count = 0;
    if (isOver()) return;
  }
}

function textOf(record: ConsumedRecord | undefined): string {
  return Buffer.from(record?.valueBytes ?? []).toString('latin1');
}
