/**
 * A small version of `make hostile ONLY=logins`: clients with unfinished TLS handshakes and clients with wrong passwords
 * attack the leader of a quorum, while another client writes records.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readAdmin } from '../adapters/certificates.ts';
import { badLogins } from '../hostile/bad-logins.ts';
import { leaderChanged, SecureQuorum } from '../hostile/secure-quorum.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { residentBytes } from '../speed/process-usage.ts';
import { BrokerClient } from './broker-client.ts';

const attackMs = 3000;
/** The number of attempts depends on the speed of the machine. */
const attemptsMin = 200;
const grownBytesMax = 128 * 1024 * 1024;

let quorum: SecureQuorum;

beforeAll(async () => {
  quorum = await SecureQuorum.start();
});

afterAll(async () => {
  // On a busy machine, the leader can also change without an attack. `make hostile` tests that it does not change.
  expect((await quorum.end()).filter((problem) => problem !== leaderChanged)).toEqual([]);
});

test.each(['logins with half a TLS handshake', 'logins with wrong passwords'])(
  'a client continues to write during %s, and the node needs little memory',
  async (name) => {
    const { api, certificates, topicId, partition, pid } = quorum.target;
    const client = new BrokerClient(api, readAdmin(certificates));
    await client.untilWritten(topicId, Number(partition), () => testBatch('first').ownedBytes);
    const bytesBefore = residentBytes(pid);
    const untilMs = performance.now() + attackMs;
    const attack = { isOver: false };
    const act = badLogins(quorum.target)[name];
    const attempts = act?.(() => performance.now() >= untilMs).finally(() => (attack.isOver = true));
    while (!attack.isOver) {
      const { problem } = await client.produce(topicId, Number(partition), testBatch('normal').ownedBytes);
      expect(problem).toBeUndefined();
    }
    expect(await attempts).toBeGreaterThan(attemptsMin);
    expect(residentBytes(pid) - bytesBefore).toBeLessThan(grownBytesMax);
    client.close();
  },
);
