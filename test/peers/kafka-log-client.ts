/**
 * A client of Kafka: the fastest client that is written only in JavaScript.
 */
import type { ClientPlan, LogClient } from '../speed/log-client.ts';
import { importPeer } from './peer-packages.ts';

interface Message {
  readonly topic: string;
  readonly value: string;
}

interface Producer {
  send(options: { readonly messages: readonly Message[]; readonly acks: number }): Promise<unknown>;
  close(force?: boolean): Promise<void>;
}

interface Consumer {
  consume(options: object): Promise<AsyncIterable<{ readonly value: Buffer }> & { close(): Promise<void> }>;
  close(force?: boolean): Promise<void>;
}

interface Admin {
  createTopics(options: object): Promise<unknown>;
  close(): Promise<void>;
}

interface Exports {
  readonly Producer: new (options: object) => Producer;
  readonly Consumer: new (options: object) => Consumer;
  readonly Admin: new (options: object) => Admin;
  readonly stringSerializers: object;
}

const acksAll = -1;
const recordsPerReport = 1000;

export async function makeTopic({ endpoints, topic, options }: ClientPlan): Promise<void> {
  const { Admin } = await importPeer<Exports>('@platformatic/kafka');
  const admin = new Admin({ clientId: 'bench', bootstrapBrokers: endpoints });
  const { replicas, ...configs } = options;
  const named = Object.entries(configs).map(([name, value]) => ({ name, value: String(value) }));
  await admin.createTopics({
    topics: [topic],
    partitions: Number(replicas),
    replicas: Number(replicas),
    configs: named,
  });
  await admin.close();
}

export async function openLogClient({ endpoints, topic, options }: ClientPlan): Promise<LogClient<readonly Message[]>> {
  const kafka = await importPeer<Exports>('@platformatic/kafka');
  const common = { clientId: 'bench', bootstrapBrokers: endpoints };
  const producer = new kafka.Producer({ ...common, serializers: kafka.stringSerializers });
  const consumers: Consumer[] = [];
  return {
    prepare: (values) => values.map((value) => ({ topic, value })),
    send: (messages) => producer.send({ messages, acks: acksAll }),
    async read(_from, onRecords, isOver) {
      const consumer = new kafka.Consumer({ ...common, groupId: `bench-${process.pid}-${Date.now()}` });
      consumers.push(consumer);
      while (!isOver()) {
        const offsets = [{ topic, partition: 0, offset: 0n }];
        const large = { maxBytes: 1024 * 1024, highWaterMark: 10_000, maxWaitTime: 50 };
        const stream = await consumer.consume({
          topics: [topic],
          mode: 'manual',
          offsets,
          autocommit: false,
          ...large,
        });
        let read = 0;
        for await (const { value } of stream) {
          read += 1;
          if (read % recordsPerReport === 0) onRecords(recordsPerReport, () => value.toString());
          if (read === options['stored'] || (read % recordsPerReport === 0 && isOver())) break;
        }
        await stream.close();
      }
    },
    async close() {
      await Promise.all([producer.close(true), ...consumers.map((consumer) => consumer.close(true))]);
    },
  };
}
