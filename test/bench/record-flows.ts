/**
 * The loads of a benchmark client on streams: concurrent requests for a fixed time, one read of all records, and single
 * records from a producer to a waiting reader.
 */
import { offset, type Offset } from '../../src/base/positions.ts';
import type { TopicId } from '../../src/base/ids.ts';
import type { Channel, OpenedStream, OwnedParts } from '../../src/ports/stream.ts';
import {
  fetchStreamRequestCodec,
  fetchStreamResponseCodec,
  produceStreamResponseCodec,
  produceFrameBefore,
} from '../../src/wire/api/log.ts';
import type { FetchStreamResponse } from '../../src/wire/api/log-values.ts';
import { answerPath } from './echo-process.ts';

export interface BenchTopic {
  readonly topicId: TopicId;
  /** The default is 0. */
  readonly partition?: number;
  /** Creates a connection to the leader of the partition. Each call returns a new connection. */
  readonly channel: () => Channel;
}

/** Sends one request per call, and resolves with the response. */
export interface Requests {
  readonly bytes: number;
  send(): Promise<void>;
  close(): void;
}

export interface Flow {
  readonly megabytesPerSecond: number;
  readonly latenciesMs: readonly number[];
}

export async function keepInFlight(requests: Requests, count: number, lastsMs: number): Promise<Flow> {
  const latenciesMs: number[] = [];
  const startMs = performance.now();
  const worker = async (): Promise<void> => {
    for (let beforeMs = startMs; beforeMs - startMs < lastsMs;) {
      await requests.send();
      const nowMs = performance.now();
      latenciesMs.push(nowMs - beforeMs);
      beforeMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: count }, worker));
  const seconds = (performance.now() - startMs) / 1000;
  return rateOf(latenciesMs.length * requests.bytes, seconds, latenciesMs);
}

function rateOf(bytes: number, seconds: number, latenciesMs: readonly number[]): Flow {
  return { megabytesPerSecond: bytes / 1e6 / seconds, latenciesMs };
}

/** The other process answers the requests in order with empty messages. */
export function rawRequests(channel: Channel, ownedMessage: Uint8Array): Requests {
  const waiting: (() => void)[] = [];
  const stream = open(channel, answerPath, () => waiting.shift()?.());
  return {
    bytes: ownedMessage.length,
    send: () =>
      new Promise((resolve) => {
        waiting.push(resolve);
        stream.send([ownedMessage]);
      }),
    close: () => channel.close(),
  };
}

export function produceRequests(
  { topicId, partition = 0, channel: connect }: BenchTopic,
  ownedBatch: Uint8Array,
): Requests {
  const waiting = new Map<number, () => void>();
  let number = 0;
  const channel = connect();
  const stream = open(channel, 'odradek.v1.LogService/ProduceStream', (ownedMessage) => {
    const answer = produceStreamResponseCodec.decode(ownedMessage);
    if (!answer.ok || answer.value.results[0]?.problem !== undefined) throw new Error('a batch was rejected');
    waiting.get(answer.value.number)?.();
    waiting.delete(answer.value.number);
  });
  return {
    bytes: ownedBatch.length,
    send: () =>
      new Promise((resolve) => {
        number += 1;
        waiting.set(number, resolve);
        const place = { topicId, partition, leaderEpoch: undefined };
        const asked = { number, acks: 'all', timeoutMs: 0, batchBytes: ownedBatch.length } as const;
        // The request has the same format as a request of the client library.
        stream.send([produceFrameBefore({ ...place, ...asked }), ownedBatch]);
      }),
    close: () => channel.close(),
  };
}

/** Reads from the first record to the last readable record. */
export function fetchAll(topic: BenchTopic): Promise<Flow> {
  const startMs = performance.now();
  return new Promise((resolve) => {
    let bytes = 0;
    const channel = read(topic, offset(0), ({ result }) => {
      if (result.problem !== undefined) throw new Error(result.problem.message);
      bytes += result.ownedBatches.length;
      if (result.next < (result.highWatermark ?? Infinity)) return;
      channel.close();
      const seconds = (performance.now() - startMs) / 1000;
      resolve(rateOf(bytes, seconds, []));
    });
  });
}

/** Returns the time between the acknowledgement of a record and its arrival at a waiting reader. */
export async function deliveryMs(
  topic: BenchTopic,
  ownedBatch: Uint8Array,
  rounds: number,
): Promise<readonly number[]> {
  const late: number[] = [];
  const producing = produceRequests(topic, ownedBatch);
  let onRead = (): void => {};
  const channel = read(topic, offset(0), () => onRead());
  for (let round = 0; round < rounds; round += 1) {
    let readAtMs: number | undefined;
    const isRead = new Promise<void>((resolve) => {
      onRead = () => {
        readAtMs = performance.now();
        resolve();
      };
    });
    await producing.send();
    const ackedAtMs = performance.now();
    await isRead;
    late.push(Math.max(0, (readAtMs ?? 0) - ackedAtMs));
  }
  producing.close();
  channel.close();
  return late;
}

function read(
  { topicId, channel: connect }: BenchTopic,
  from: Offset,
  onReply: (reply: FetchStreamResponse) => void,
): Channel {
  const channel = connect();
  const stream = open(channel, 'odradek.v1.LogService/FetchStream', (ownedMessage) => {
    const reply = fetchStreamResponseCodec.decode(ownedMessage);
    if (!reply.ok) throw new Error(reply.problem.why);
    onReply(reply.value);
  });
  const place = { topicId, partition: 0, leaderEpoch: undefined };
  const subscribe = [{ ...place, subscription: 1, mayFollow: false, from, bytesMax: undefined }];
  stream.send([fetchStreamRequestCodec.encode({ subscribe, unsubscribe: [] })]);
  return channel;
}

/** Sends messages immediately while the stream has credit, and sends the other messages when new credit arrives. */
function open(channel: Channel, method: string, onMessage: (ownedMessage: Uint8Array) => void): Sender {
  const unsent: OwnedParts[] = [];
  const sendUnsent = (): void => {
    while (unsent.length > 0 && stream.creditBytes > 0) stream.send(unsent.shift() ?? []);
  };
  const stream: OpenedStream = channel.open(
    method,
    { deadlineMs: undefined, headers: {} },
    {
      onMessage(ownedMessage) {
        stream.release(ownedMessage.length);
        onMessage(ownedMessage);
      },
      onCredit: sendUnsent,
      onEnd() {},
      // Without an error, a caller would wait for a response forever.
      onClose({ name, message }) {
        if (name === 'ok' || name === 'cancelled') return;
        console.error(`${method} ended: ${message}`);
        process.exit(1);
      },
    },
  );
  return {
    send(ownedParts) {
      unsent.push(ownedParts);
      sendUnsent();
    },
  };
}

interface Sender {
  send(ownedParts: OwnedParts): void;
}
