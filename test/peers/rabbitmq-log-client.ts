/**
 * A client of RabbitMQ streams that uses the library for Node.js.
 */
import type { ClientPlan, LogClient } from '../speed/log-client.ts';
import { importPeer } from './peer-packages.ts';

interface Publisher {
  send(message: Buffer): Promise<unknown>;
  on(event: 'publish_confirm', listener: (problem: number | null, ids: readonly bigint[]) => void): void;
}

interface Consumer {
  close(): Promise<void>;
}

interface Client {
  createStream(options: object): Promise<unknown>;
  declarePublisher(options: object): Promise<Publisher>;
  declareConsumer(options: object, onMessage: (message: { readonly content: Buffer }) => void): Promise<Consumer>;
  close(): Promise<void>;
}

interface Exports {
  connect(options: object): Promise<Client>;
  readonly Offset: { first(): unknown };
}

const recordsPerReport = 1000;
/** Maximum number of entries in one message to the broker. The default of 100 is slower. */
const maxChunkLength = 1000;

interface Connection {
  readonly peerProperties: { readonly version?: string };
  exchangeCommandVersions: (this: Connection) => Promise<unknown>;
}

/** Versions of servers that do not know the first request of the client and close the connection. */
const oldVersion = /^3\.(?:9|10)\./;

async function skipUnknownQuestion(): Promise<void> {
  const { Connection } = await importPeer<{
    readonly Connection: { readonly prototype: Connection };
  }>('rabbitmq-stream-js-client/dist/connection.js');
  const { prototype } = Connection;
  const ask = prototype.exchangeCommandVersions;
  prototype.exchangeCommandVersions = async function (this: Connection) {
    return oldVersion.test(this.peerProperties.version ?? '') ? undefined : ask.call(this);
  };
}

async function open([endpoint = '']: readonly string[]): Promise<{
  client: Client;
  exports: Exports;
}> {
  const exports = await importPeer<Exports>('rabbitmq-stream-js-client');
  await skipUnknownQuestion();
  const [hostname, port] = endpoint.split(':');
  const who = { username: 'guest', password: 'guest', vhost: '/' };
  return { client: await exports.connect({ hostname, port: Number(port), ...who }), exports };
}

export async function makeTopic({ endpoints, topic, options }: ClientPlan): Promise<void> {
  const { client } = await open(endpoints);
  const { maxBytes, segmentBytes } = options;
  const bounds = { 'max-length-bytes': maxBytes, 'stream-max-segment-size-bytes': segmentBytes };
  await client.createStream({ stream: topic, arguments: bounds });
  await client.close();
}

export async function openLogClient({ endpoints, topic, options }: ClientPlan): Promise<LogClient<readonly Buffer[]>> {
  const { client, exports } = await open(endpoints);
  const publisher = await client.declarePublisher({ stream: topic, maxChunkLength });
  /** Confirmations have the order of the messages, so the number of confirmations identifies the confirmed messages. */
  const waiting: { readonly upTo: number; readonly resolve: () => void }[] = [];
  let [sent, confirmed] = [0, 0];
  publisher.on('publish_confirm', (_problem, ids) => {
    confirmed += ids.length;
    while ((waiting[0]?.upTo ?? Infinity) <= confirmed) waiting.shift()?.resolve();
  });
  return {
    prepare: (values) => values.map((value) => Buffer.from(value)),
    send(messages) {
      sent += messages.length;
      const done = new Promise<void>((resolve) => waiting.push({ upTo: sent, resolve }));
      for (const message of messages) void publisher.send(message);
      return done;
    },
    async read(_from, onRecords, isOver) {
      while (!isOver()) {
        let [read, end] = [0, (): void => {}];
        const isRead = new Promise<void>((resolve) => (end = resolve));
        const from = { stream: topic, offset: exports.Offset.first() };
        const consumer = await client.declareConsumer(from, ({ content }) => {
          read += 1;
          if (read % recordsPerReport === 0) onRecords(recordsPerReport, () => content.toString());
          if (read === options['stored'] || (read % recordsPerReport === 0 && isOver())) end();
        });
        await isRead;
        await consumer.close();
      }
    },
    close: () => client.close(),
  };
}
