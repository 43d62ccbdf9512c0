/**
 * A client of NATS JetStream that uses the official library. Many messages are one fast batch, which servers from
 * version 2.14 on support; a single message is one acknowledged publish.
 */
import type { ClientPlan, LogClient } from '../speed/log-client.ts';
import { importPeer } from './peer-packages.ts';

interface Connection {
  close(): Promise<void>;
}

interface FastIngest {
  add(subject: string, payload: Uint8Array): Promise<unknown>;
  last(subject: string, payload: Uint8Array): Promise<unknown>;
}

/**
 * Internal functions of the library that its documentation does not describe. They are several times faster than the
 * public functions.
 */
interface Internals {
  readonly startFastIngest: (
    connection: Connection,
    subject: string,
    payload: Uint8Array,
    options: { readonly ackInterval: number; readonly allowGaps: boolean },
  ) => Promise<FastIngest>;
}

interface JetStream {
  publish(subject: string, payload: Uint8Array): Promise<unknown>;
  readonly consumers: {
    get(stream: string, options: object): Promise<{ consume(options: object): Promise<Messages> }>;
  };
}

type Messages = AsyncIterable<{ readonly data: Uint8Array }> & { close(): Promise<unknown> };

interface Manager {
  readonly streams: { add(config: object): Promise<unknown> };
}

interface Transport {
  readonly connect: (options: { readonly servers: readonly string[] }) => Promise<Connection>;
}

interface Exports {
  jetstream(connection: Connection): JetStream;
  jetstreamManager(connection: Connection): Promise<Manager>;
}

const recordsPerReport = 1000;
/** The bench tool of NATS uses the same interval. */
const ackInterval = 500;

async function open(endpoints: readonly string[]): Promise<{ connection: Connection; exports: Exports }> {
  const { connect } = await importPeer<Transport>('@nats-io/transport-node');
  return {
    connection: await connect({ servers: endpoints }),
    exports: await importPeer('@nats-io/jetstream'),
  };
}

export async function makeTopic({ endpoints, topic, options }: ClientPlan): Promise<void> {
  const { connection, exports } = await open(endpoints);
  const { streams } = await exports.jetstreamManager(connection);
  const { replicas, maxBytes } = options;
  const bounded = { max_bytes: maxBytes, discard: 'old', allow_batched: true };
  await streams.add({
    name: topic,
    subjects: [topic],
    storage: 'file',
    num_replicas: replicas,
    ...bounded,
  });
  await connection.close();
}

export async function openLogClient({
  endpoints,
  topic,
  options,
}: ClientPlan): Promise<LogClient<readonly Uint8Array[]>> {
  const { connection, exports } = await open(endpoints);
  const client = exports.jetstream(connection);
  const { startFastIngest } = await importPeer<Internals>('@nats-io/jetstream/internal');
  return {
    prepare: (values) => values.map((value) => Buffer.from(value)),
    async send(payloads) {
      const [first = new Uint8Array(0)] = payloads;
      if (payloads.length === 1) return client.publish(topic, first);
      const batch = await startFastIngest(connection, topic, first, { ackInterval, allowGaps: false });
      for (const payload of payloads.slice(1, -1)) await batch.add(topic, payload);
      return batch.last(topic, payloads.at(-1) ?? first);
    },
    async read(_from, onRecords, isOver) {
      while (!isOver()) {
        const consumer = await client.consumers.get(topic, {});
        const messages = await consumer.consume({ max_messages: 10_000 });
        let read = 0;
        for await (const { data } of messages) {
          read += 1;
          if (read % recordsPerReport === 0) onRecords(recordsPerReport, () => Buffer.from(data).toString());
          if (read === options['stored'] || (read % recordsPerReport === 0 && isOver())) break;
        }
        await messages.close();
      }
    },
    close: () => connection.close(),
  };
}
