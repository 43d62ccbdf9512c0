/**
 * Measures the processor time of the producer, and the throughput of a producer and a consumer with a broker.
 *
 * The first part measures the processor time per record of 100 bytes with a simulated broker. For comparison, it
 * measures the encoder alone and the encoders of other clients (kafkajs; platformatic.ts). The second part runs each
 * load for some seconds with one real broker on this machine, including flushes.
 *
 * Run: node --import tsx test/bench/client-producer.ts [alone]
 */
import { NodeClock } from '../../src/adapters/clock.ts';
import { NodeRandom } from '../../src/adapters/random.ts';
import { silentLog } from '../../src/adapters/client-network.ts';
import { OdradekClient } from '../../src/client/client.ts';
import type { Producer } from '../../src/client/producer/producer.ts';
import { connect } from '../../src/index.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { LocalQuorum } from '../chaos/local-quorum.ts';
import { RecordPartitions } from '../chaos/record-partitions.ts';
import { encodeByKafkajs } from '../record/kafkajs-batch.ts';
import { encodingByPlatformatic } from './platformatic.ts';
import { silentEndpoint, silentNetwork, silentTopic } from './silent-broker.ts';

const recordBytes = 100;
const recordsPerRound = 200_000;
const rounds = 12;
const timeMs = 1_700_000_000_000;
const throughBrokerMs = 8_000;
/**
 * Number of concurrent calls of `send`. The number is sufficient for a million records per second if a response takes 5
 * ms. Four times as many calls cost twice as much processor time per call, because the garbage collector copies the
 * waiting calls.
 */
const awaiting = 5_000;

const bytes = Buffer.alloc(recordBytes, 'x');
// The value is a flat string, like most strings of a program; V8 would flatten a string from `repeat` in each call.
const value = bytes.toString();
const records = Array.from({ length: recordsPerRound }, () => ({ value }));

/** Returns the nanoseconds of processor time per record, which other processes on this machine do not change. */
async function costOf(action: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await action();
  const { user, system } = process.cpuUsage(before);
  return ((user + system) * 1000) / recordsPerRound;
}

function encodeRaw(): void {
  const encoder = new BatchEncoder({ batchBytesTarget: 256 * 1024, batchBytesMax: 1024 * 1024 });
  for (const each of records) {
    const record = { key: null, value: each.value, timestampMs: timeMs };
    if (encoder.append(record) === 'appended') continue;
    encoder.finishBorrowed();
    encoder.append(record);
  }
}

/** Each batch has the same number of records as a batch of Odradek. */
const perBatch = 2_400;

async function encodeKafkajs(): Promise<void> {
  const count = perBatch;
  const batch = Array.from({ length: count }, (_, at) => {
    return { key: null, value: bytes, headers: {}, offsetDelta: at, timestampDelta: 0 };
  });
  const identity = { producerId: 1, producerEpoch: 0, firstSequence: 0, transactional: false, partitionLeaderEpoch: 0 };
  const times = { firstTimestamp: timeMs, maxTimestamp: timeMs, lastOffsetDelta: count - 1 };
  for (let done = 0; done < recordsPerRound; done += count)
    await encodeByKafkajs({ ...identity, ...times }, batch, 'none');
}

async function sendEach(producer: Producer, topic: string, until: () => boolean): Promise<number> {
  let sent = 0;
  const worker = async (): Promise<void> => {
    while (!until()) {
      await producer.send(topic, { value });
      sent += 1;
    }
  };
  await Promise.all(Array.from({ length: awaiting }, worker));
  return sent;
}

async function measureAlone(): Promise<void> {
  const ports = { clock: new NodeClock(), random: new NodeRandom(), network: silentNetwork(), eventLog: silentLog };
  const client = await OdradekClient.connect(ports, { brokers: [silentEndpoint] });
  const producer = client.producer();
  const connections = {
    'raw encoder': encodeRaw,
    sendMany: () => producer.sendMany(silentTopic, records),
    'awaited send': () => {
      let left = recordsPerRound;
      return sendEach(producer, silentTopic, () => (left -= 1) < 0);
    },
    'kafkajs, encoding alone': encodeKafkajs,
    ...encodingByPlatformatic({ value: bytes, count: perBatch, times: recordsPerRound / perBatch }),
  };
  const best = new Map<string, number>();
  for (let round = 0; round < rounds; round += 1)
    for (const [name, connection] of Object.entries(connections))
      best.set(name, Math.min(best.get(name) ?? Infinity, await costOf(connection)));
  const raw = best.get('raw encoder') ?? 1;
  console.log(`the client alone, records of ${recordBytes} B: ns of processor per record, times the raw encoder`);
  for (const [name, ns] of best)
    console.log(`  ${name.padEnd(38)}${ns.toFixed(0).padStart(8)}${(ns / raw).toFixed(1).padStart(8)}`);
  await client.close();
}

async function measureThroughBroker(): Promise<void> {
  const quorum = await LocalQuorum.start(1, { roles: 'quorum,broker' });
  try {
    const brokers = quorum.members.map(({ process: each }) => each.addresses.api);
    const places = new RecordPartitions(brokers, 'bench');
    await quorum.until('the topic is created', async () => ((await places.createTopic(1, 1)) ? true : undefined));
    places.close();
    const client = await connect({ brokers });
    const producer = client.producer();
    const many = async (until: () => boolean): Promise<number> => {
      let sent = 0;
      while (!until()) sent += await producer.sendMany('bench', records);
      return sent;
    };
    const inBatches = async (until: () => boolean): Promise<number> => {
      await using consumer = client.consumer({ topics: ['bench'], until: 'end' });
      let read = 0;
      for await (const batch of consumer.batches()) {
        read += batch.length;
        if (until()) break;
      }
      return read;
    };
    const oneByOne = async (until: () => boolean): Promise<number> => {
      await using consumer = client.consumer({ topics: ['bench'], until: 'end' });
      let read = 0;
      for await (const _ of consumer) {
        read += 1;
        if (read % 1_000 === 0 && until()) break;
      }
      return read;
    };
    const connections = {
      sendMany: many,
      'awaited send': (until: () => boolean) => sendEach(producer, 'bench', until),
      'read in batches': inBatches,
      'read by for await': oneByOne,
    };
    console.log('through one broker, flushed: records/s, and the part of a core that the client took');
    for (const [name, connection] of Object.entries(connections)) {
      const startMs = performance.now();
      const before = process.cpuUsage();
      const sent = await connection(() => performance.now() - startMs > throughBrokerMs);
      const seconds = (performance.now() - startMs) / 1000;
      const { user, system } = process.cpuUsage(before);
      const share = ((user + system) / 1e6 / seconds).toFixed(2);
      console.log(
        `  ${name.padEnd(28)}${Math.round(sent / seconds)
          .toLocaleString('en')
          .padStart(12)}${share.padStart(8)}`,
      );
    }
    await client.close();
  } finally {
    await quorum.end({ keepData: false });
  }
}

await measureAlone();
if (process.argv[2] !== 'alone') await measureThroughBroker();
