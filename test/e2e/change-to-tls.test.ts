/**
 * Changes a running cluster from plaintext to TLS, and then replaces its CA and all certificates, while clients write
 * records. cluster/README.md describes the same steps.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { connect, type ConnectOptions, type OdradekClient } from '../../src/index.ts';
import { readAdmin } from '../adapters/certificates.ts';
import { LocalQuorum } from '../chaos/local-quorum.ts';

/** Writes records until `end`. The promise of `end` rejects if a record was not written. */
class Writer {
  readonly client: OdradekClient;
  readonly #written: Promise<readonly string[]>;
  #isOver = false;

  constructor(client: OdradekClient, name: string) {
    this.client = client;
    this.#written = this.#write(name);
    // `end` reports the error.
    this.#written.catch(() => {});
  }

  async #write(name: string): Promise<readonly string[]> {
    const producer = this.client.producer();
    const values: string[] = [];
    while (!this.#isOver) {
      const value = `${name} ${values.length}`;
      await producer.send('orders', { value, partition: 0 });
      values.push(value);
      await delay(5);
    }
    return values;
  }

  async end(): Promise<readonly string[]> {
    this.#isOver = true;
    const values = await this.#written;
    await this.client.close();
    return values;
  }
}

/** Waits until each broker has all records, so that another broker can restart. */
async function untilInSync({ client }: Writer): Promise<void> {
  const count = async (): Promise<number> => {
    const { partitions } = await client.admin().topics.get('orders');
    return partitions[0]?.inSync.length ?? 0;
  };
  await expect.poll(count).toBe(3);
}

test('a cluster changes to TLS and replaces its CA while clients write records', { timeout: 300_000 }, async () => {
  const quorum = await LocalQuorum.start(3, { roles: 'quorum,broker' });
  const brokers = quorum.members.map(({ process: { addresses } }) => addresses.api);
  const connectWith = (tls?: ConnectOptions['tls']) => connect({ brokers, ...(tls && { tls }), timeoutMs: 20_000 });
  const restartAll = async (writer: Writer, settings: readonly string[]): Promise<void> => {
    for (const member of quorum.members) {
      await untilInSync(writer);
      await member.process.stop();
      member.process.moreSettings = [`security.path=${quorum.securityFolderOf(member.process.voterId)}`, ...settings];
      member.process.start();
    }
    await untilInSync(writer);
  };
  const countReloads = () => quorum.members.map(({ process: node }) => node.countLogLines('uses changed certificates'));
  /** Waits until each node has read its changed certificates. A node can read them twice while a command writes them. */
  const untilReloaded = async (before: readonly number[]): Promise<void> => {
    const areReloaded = () => countReloads().every((count, at) => count > (before[at] ?? 0));
    await expect.poll(areReloaded).toBe(true);
  };
  const written: string[] = [];
  try {
    const first = await connectWith();
    const create = () => first.admin().topics.create('orders', { partitions: 1, replicationFactor: 3 });
    await quorum.until('the topic has three replicas', () =>
      create().then(
        () => true,
        () => undefined,
      ),
    );
    const plain = new Writer(first, 'plain');
    quorum.createCertificates(3);
    await restartAll(plain, ['security.accept_plaintext=true']);

    const oldCertificate = readAdmin(quorum.securityFolder);
    const secure = new Writer(await connectWith(oldCertificate), 'secure');
    written.push(...(await plain.end()));
    await restartAll(secure, []);
    await expect(connect({ brokers, timeoutMs: 1_000 })).rejects.toThrow();

    const beforeReplacement = countReloads();
    quorum.runSecurity('replace-ca');
    quorum.createCertificates(3);
    await untilReloaded(beforeReplacement);
    const renewed = new Writer(await connectWith(readAdmin(quorum.securityFolder)), 'renewed');
    written.push(...(await secure.end()));
    const beforeRemoval = countReloads();
    for (const { process: node } of quorum.members)
      quorum.runSecurity('remove-old-ca', '--folder', quorum.securityFolderOf(node.voterId));
    await untilReloaded(beforeRemoval);
    await untilInSync(renewed);
    await expect(connect({ brokers, timeoutMs: 1_000, tls: oldCertificate })).rejects.toThrow();

    const read: string[] = [];
    const reader = await connectWith(readAdmin(quorum.securityFolder));
    written.push(...(await renewed.end()));
    for await (const { valueBytes } of reader.consumer({ topics: ['orders'], until: 'end' }))
      read.push(Buffer.from(valueBytes ?? []).toString());
    await reader.close();
    expect(read.toSorted()).toEqual(written.toSorted());
  } finally {
    await quorum.end({ keepData: false });
  }
});
