/**
 * The programs that use `client.transaction`. One program writes numbers to the input topic. The other programs are
 * members of a consumer group, and copy these numbers to all partitions of the output topic.
 */
import type { OdradekClient } from '../../../src/client/client.ts';
import { OdradekError } from '../../../src/client/errors.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { PolledPartition, TransactionCommit } from '../../../src/testing/history/history.ts';
import { topic } from '../client/sending-client.ts';
import { numberOf, textOf, type Outcome, type TransactionHistory } from './transaction-history.ts';

/** Name of the input topic, and of the group that reads it. */
export const input = 'numbers';
export const inputPartitions = 2;
export const inputCount = 150;
export const inputWaitMs = 180_000;
const numbersPerBatch = 15;

export async function writeInput(client: OdradekClient, history: TransactionHistory): Promise<void> {
  const process = history.addProcess();
  await client.admin().topics.create(input, { partitions: inputPartitions, ifNotExists: true, timeoutMs: inputWaitMs });
  // Each of these transactions has only one batch, so the client does not use a transaction coordinator.
  for (let from = 0; from < inputCount; from += numbersPerBatch)
    for (let partition = 0; partition < inputPartitions; partition += 1) {
      const values = Array.from({ length: numbersPerBatch }, (_, at) => String(from + at));
      const end = process.beginTransaction(values.map((value) => ({ f: 'send', topic: input, partition, value })));
      await client.transaction(
        (transaction) => {
          for (const value of values) transaction.send(input, { value, partition });
        },
        { timeoutMs: inputWaitMs },
      );
      end('committed');
    }
}

interface LibraryWorld {
  readonly partitionCount: number;
  readonly random: SimulatedRandom;
  readonly history: TransactionHistory;
  readonly count: (what: string) => void;
}

export async function copyWithLibrary(client: OdradekClient, world: LibraryWorld): Promise<void> {
  const { partitionCount, random, history, count } = world;
  const process = history.addProcess();
  const consumer = client.consumer({ group: input, topics: [input], sessionMs: 3_000 });
  process.subscribe(input);
  // The poll is not a part of the transaction, so that the history contains its records also after a crash.
  process.beginPoll();
  for await (const records of consumer.batches({ recordsMax: random.integerBetween(1, 10) })) {
    const polled = Array.from({ length: inputPartitions }, (_, partition) => {
      const ofPartition = records.filter((record) => record.partition === partition);
      const value = ofPartition.map(({ offset, valueBytes }) => [offset, textOf(valueBytes)] as const);
      return { topic: input, partition, value };
    });
    process.endPoll(polled);
    const sends = records.flatMap(({ partition: from, valueBytes }) => {
      const record = { key: `${input}-${from}`, value: history.uniqueValue(numberOf(textOf(valueBytes))) };
      return Array.from({ length: partitionCount }, (_, partition) => ({
        f: 'send' as const,
        topic,
        partition,
        ...record,
      }));
    });
    const end = process.beginTransaction([...sends, ...polled.flatMap(commitsOf)]);
    const copied = client.transaction(
      (transaction) => {
        transaction.commit(consumer, records);
        for (const { key, value, partition } of sends) transaction.send(topic, { key, value, partition });
        if (random.chance(0.1)) throw new Error('the program fails');
      },
      { timeoutMs: random.pick([1_000, 10_000]) },
    );
    const outcome = await copied.then((): Outcome => 'committed', outcomeOf);
    end(outcome);
    count(outcome === 'committed' ? 'copied with the library' : 'failed with the library');
    if (outcome === 'unknown') count('unknown outcome');
    process.beginPoll();
  }
}

function commitsOf({ value, ...partition }: PolledPartition): TransactionCommit[] {
  const [first, last] = [value[0], value.at(-1)];
  if (first === undefined || last === undefined) return [];
  return [{ f: 'commit', group: input, ...partition, from: first[0], offset: last[0] + 1 }];
}

function outcomeOf(error: unknown): Outcome {
  return error instanceof OdradekError && error.mayHaveHappened ? 'unknown' : 'aborted';
}
