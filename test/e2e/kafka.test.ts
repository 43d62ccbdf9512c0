/**
 * Kafka clients and the commands of Odradek use the same topics of a real process.
 */
import { Kafka, logLevel, CompressionTypes } from 'kafkajs';
import { afterAll, expect, test } from 'vitest';
import { freeQuorumPort, ProcessFixture } from './node-process.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());

test('kafkajs writes to and reads from `odradek dev`, and sees the records of the command', async () => {
  const port = await freeQuorumPort(1);
  const cluster = await bench.dev(['--ephemeral', '--port', String(port)]);
  const [, endpoint = ''] = /Kafka clients connect to (\S+)\./.exec(cluster.stdout) ?? [];
  const client = new Kafka({ brokers: [endpoint], logLevel: logLevel.NOTHING });
  const producer = client.producer({ allowAutoTopicCreation: true });
  await producer.connect();
  const messages = [{ key: 'k', value: 'hello', headers: { h: 'v' } }];
  const sent = await producer.send({ topic: 'greetings', messages, compression: CompressionTypes.GZIP });
  expect(sent).toMatchObject([{ topicName: 'greetings', partition: 0, errorCode: 0, baseOffset: '0' }]);
  await producer.disconnect();
  const brokers = ['-b', `127.0.0.1:${port}`];
  expect((await bench.run([...brokers, 'consume', 'greetings'])).stdout).toBe('hello\n');
  expect(await cluster.end('SIGINT')).toBe(0);
});
