/**
 * Runs all examples of the API guide and the operations guide on each broker of `make up`.
 *
 * On the first broker, the examples run with the tools that they name, such as grpcurl. The other examples run in this
 * process, because starting a process takes most of the time of an example.
 */
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { join } from 'node:path';
import { publicMethods } from '../node/invalid-requests.ts';
import { root } from './built-program.ts';
import { askingCommand, exampleLines, isAsking, runExample, runHere, type ExampleCommand } from './example-lines.ts';
import { ProcessFixture, freeQuorumPort, type CommandResult } from './node-process.ts';

const bench = new ProcessFixture();
const guides = ['proto/README.md', 'cluster/README.md'] as const;
let port = 0;
let environment: Record<string, string> = {};
let directoryOfVoter3 = '';

const brokers = [11, 12, 13];
const apiOf = (node: number): string => `127.0.0.1:${port + node - 1}`;

/** Distance between the API port and the Kafka port of a node, as in `cluster/local.mjs`. */
const kafkaPortOffset = 300;

const idOfOrders = '<id of orders>';

const watches = [
  ['/WatchMetadata', /"isComplete": *true/],
  ['/WatchGroup', /"totalLag"|"partitions"/],
] as const;

/** Returns the id of the topic `orders`, which the examples create and delete. */
async function idOf(line: string): Promise<string> {
  if (!line.includes(idOfOrders)) return '';
  // FetchStream prints nothing if the partition is empty: the leader may have changed after the examples that write.
  if (line.endsWith('/FetchStream')) {
    const record = JSON.stringify({ topic: 'orders', partition: 0, records: [{ text: 'hello' }] });
    const { exitCode, stderr } = await bench.run(['-b', apiOf(11), 'rpc', 'Publish', '-d', record]);
    expect(exitCode, stderr).toBe(0);
  }
  const described = await bench.run(['-b', apiOf(11), '-o', 'json', 'topic', 'describe', 'orders']);
  return (JSON.parse(described.stdout) as { topicId: string }).topicId;
}

async function local(...words: string[]): Promise<void> {
  const command = { program: process.execPath, words: [join(root, 'cluster/local.mjs'), ...words] };
  const { exitCode, stdout, stderr } = await runExample(command, { environment });
  expect(exitCode, `${stdout}${stderr}`).toBe(0);
}

beforeAll(async () => {
  port = await freeQuorumPort(Math.max(...brokers));
  const { PATH: path = '', HOME: home = '' } = process.env;
  environment = {
    PATH: path,
    HOME: home,
    ODRADEK_LOCAL_DATA: join(bench.folder(), 'data'),
    ODRADEK_LOCAL_PORT: String(port),
    ODRADEK_LOCAL_PROGRAM: bench.program,
  };
  await local('up', String(brokers.length));
  const status = await bench.run(['-b', apiOf(1), '-o', 'json', 'quorum', 'status']);
  const { voters } = JSON.parse(status.stdout) as { voters: { directoryId: string }[] };
  directoryOfVoter3 = voters[2]?.directoryId ?? '';
  await startPayments(`127.0.0.1:${port + (brokers[0] ?? 0) - 1 + kafkaPortOffset}`);
});

/** The examples describe and abort the transaction of this producer. */
async function startPayments(broker: string): Promise<void> {
  const retry = { initialRetryTime: 50, retries: 50 };
  const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING, retry });
  const producer = kafka.producer({ transactionalId: 'payments', idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  // With the first transaction, kafkajs registers its transactional id.
  await (await producer.transaction()).abort();
  await producer.disconnect();
}

afterAll(async () => {
  await local('down');
  await bench.stopAll();
});

/** Replaces placeholders, and the brokers 1 to 3 of `make quorum` by the brokers of this test. */
function filledIn(line: string, { topicId, broker }: { topicId: string; broker: number }): string {
  return line
    .replace('<directory of voter 3>', directoryOfVoter3)
    .replace(idOfOrders, topicId)
    .replace('"brokerId":1', `"brokerId":${broker}`)
    .replace('"brokerIds":[2,3,1]', `"brokerIds":[${brokers.join(',')}]`)
    .replace('--to 2,3', `--to ${brokers.slice(1).join(',')}`)
    .replace('"brokerId":3', '"brokerId":13')
    .replace('broker drain 3', 'broker drain 13')
    .replace(/(broker (?:describe|log-level)|--broker) 1\b/, `$1 ${broker}`);
}

function runTool(line: string, command: ExampleCommand): Promise<CommandResult> {
  // A watch does not end by itself, so the test stops it after the first complete response.
  const untilPrinted = watches.find(([name]) => line.endsWith(name))?.[1];
  return runExample(command, untilPrinted === undefined ? { environment } : { environment, untilPrinted });
}

describe.each(brokers)('on broker %i', (broker) => {
  for (const guide of guides) {
    for (const line of exampleLines(guide).filter(isAsking)) {
      test(`${guide}: ${line}`, async () => {
        const filled = filledIn(line, { topicId: await idOf(line), broker });
        const needsTool = broker === brokers[0] && !line.startsWith('npx ');
        const here = needsTool ? undefined : runHere(filled, apiOf(broker));
        const { exitCode, stdout, stderr } = await (here ??
          runTool(line, askingCommand(filled, apiOf(broker), bench.program)));
        expect(exitCode, `${filled}\n${stdout}${stderr}`).toBe(0);
        // For some results, for example an empty list, a command prints only a message on stderr.
        expect(line.startsWith('grpcurl') ? stdout : stdout + stderr).not.toBe('');
        expect(stderr).not.toMatch(/\n\s+at /);
      });
    }
  }
});

test('the API guide has an example for every call', () => {
  const shown = new Set(exampleLines('proto/README.md').map((line) => /odradek\.v1\.\w+\/\w+/.exec(line)?.[0]));
  expect(
    publicMethods()
      .map(({ path }) => path)
      .filter((path) => !shown.has(path)),
  ).toEqual([]);
});

test('this test runs every example in the guides', () => {
  for (const guide of guides) expect(exampleLines(guide).filter((line) => !isAsking(line))).toEqual([]);
});
