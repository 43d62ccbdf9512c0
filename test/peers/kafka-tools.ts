/**
 * The load programs of Apache Kafka. They measure Kafka and Odradek with the same settings.
 */
import { fileURLToPath } from 'node:url';
import { figureOf, type Figure } from '../speed/row.ts';
import { toolFigures } from './tool-figures.ts';

/** A cluster that Kafka's programs can use. */
export interface KafkaTarget {
  /** Class path of Apache Kafka. */
  readonly classes: string;
  readonly endpoints: readonly string[];
}

export interface ProducerRun extends KafkaTarget {
  readonly topic: string;
  readonly seconds: number;
  /** Settings of the producer, in addition to acks=all. */
  readonly settings: readonly string[];
}

/** The programs never send this number of records, because the time limit ends the program first. */
const recordsMax = 1_000_000_000;
/** Java compiles the programs and Kafka during this time. */
const warmUpSeconds = 5;
/** Time in which a program starts and connects. */
const startSeconds = 2;
/** Java compiles a method after thousands of calls, and the load of transactions has few requests per second. */
const transactionWarmUpSeconds = 60;
/** Maximum time until a new cluster has committed its first transaction. */
const firstTransactionSecondsMax = 60;
/** A rate that all measured clusters reach. */
export const pacedRecordsPerSecond = 20_000;
const storedRecords = 2_000_000;
const consumerRuns = 3;

/** Returns the highest rate of kafka-producer-perf-test with records of 100 bytes. */
export async function producerRates({ seconds, ...run }: ProducerRun): Promise<readonly number[]> {
  const options = ['--num-records', recordsMax, '--throughput', -1, '--reporting-interval', 1000];
  const pattern = /([\d.]+) records\/sec/g;
  const rates = await runProducer({ ...run, options, pattern, secondsMax: startSeconds + warmUpSeconds + seconds });
  return rates.slice(warmUpSeconds);
}

/** Returns the p99 latency of kafka-producer-perf-test at `pacedRecordsPerSecond`. */
export async function producerLatency({ seconds, ...run }: ProducerRun): Promise<Figure> {
  const warmUp = warmUpSeconds * pacedRecordsPerSecond;
  const records = warmUp + seconds * pacedRecordsPerSecond;
  const options = ['--num-records', records, '--throughput', pacedRecordsPerSecond, '--warmup-records', warmUp];
  const secondsMax = 3 * (startSeconds + warmUpSeconds + seconds);
  // The last line of the program describes the records after the warm-up.
  const pattern = /([\d.]+) ms 99th/g;
  const found = await runProducer({ ...run, options, pattern, secondsMax });
  return figureOf('ms', found.slice(-1));
}

/** Returns the rate of kafka-consumer-perf-test with records of 100 bytes. */
export async function consumerRate(target: KafkaTarget, topic: string): Promise<Figure> {
  const { classes, endpoints } = target;
  const options = ['--num-records', storedRecords, '--throughput', -1];
  const secondsMax = 60;
  await runProducer({ ...target, topic, settings: [], options, pattern: /([\d.]+) records\/sec/g, secondsMax });
  const rates: number[] = [];
  for (let run = 0; run < consumerRuns; run += 1) {
    const from = ['--bootstrap-server', endpoints.join(','), '--topic', topic, '--num-records', String(storedRecords)];
    const words = ['-cp', classes, 'org.apache.kafka.tools.ConsumerPerformance', ...from, '--hide-header'];
    // The last column is the rate without the time of the first assignment.
    rates.push(
      ...(await toolFigures({ command: 'java', words, pattern: /, ([\d.]+)$/gm, lastsMsMax: secondsMax * 1000 })),
    );
  }
  return figureOf('records/s', rates);
}

/** Returns the number of transactions per second that this number of Kafka producers commits together. */
export async function transactionRate(
  { classes, endpoints, topic, seconds }: Omit<ProducerRun, 'settings'>,
  producers: number,
): Promise<Figure> {
  const program = fileURLToPath(new URL('TransactionLoad.java', import.meta.url));
  const load = [endpoints.join(','), topic, producers, transactionWarmUpSeconds + seconds].map(String);
  const lastsMsMax = 1000 * (firstTransactionSecondsMax + transactionWarmUpSeconds + seconds);
  const pattern = /([\d.]+) transactions\/sec/g;
  const rates = await toolFigures({ command: 'java', words: ['-cp', classes, program, ...load], pattern, lastsMsMax });
  return figureOf('transactions/s', rates.slice(transactionWarmUpSeconds));
}

interface ProducerCall extends Omit<ProducerRun, 'seconds'> {
  readonly options: readonly (string | number)[];
  readonly pattern: RegExp;
  readonly secondsMax: number;
}

function runProducer(call: ProducerCall): Promise<readonly number[]> {
  const { classes, endpoints, topic, settings, options, pattern, secondsMax } = call;
  const load = ['--topic', topic, '--record-size', '100', ...options.map(String)];
  const properties = ['--command-property', `bootstrap.servers=${endpoints.join(',')}`, 'acks=all', ...settings];
  const words = ['-cp', classes, 'org.apache.kafka.tools.ProducerPerformance', ...load, ...properties];
  return toolFigures({ command: 'java', words, pattern, lastsMsMax: secondsMax * 1000 });
}
