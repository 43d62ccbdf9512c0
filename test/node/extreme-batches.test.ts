/**
 * Produces batches with a valid checksum and an extreme value in one field of the header. The broker can accept or
 * reject each batch, but it must continue to run, also during compaction and after a restart.
 */
import { expect, test } from 'vitest';
import { position } from '../../src/record/header.ts';
import { batchOf, someTimeMs, withNewChecksum } from '../record/batch-fixture.ts';
import { LogCluster, produceCodecs } from './log-cluster.ts';

const headerBytes = 61;
const powers = [0n, 7n, 15n, 31n, 32n, 53n, 63n].map((bits) => 2n ** bits);
const extremes = powers.flatMap((power) => [power, power - 1n, power - 2n, -power]);
const records = ['a', 'b'].map((key) => ({ key, value: 'x', timestampMs: someTimeMs }));

function* extremeBatches(): Generator<Uint8Array> {
  const starts = [...Object.values(position), headerBytes];
  const garbage = batchOf(records).fill(0xff, headerBytes);
  for (const valid of [batchOf(records), batchOf(records, {}, 'gzip'), garbage])
    for (const [at, start] of starts.slice(0, -1).entries())
      for (const value of extremes) {
        const bytes = Buffer.alloc(8);
        bytes.writeBigUInt64BE(BigInt.asUintN(64, value));
        const batch = Uint8Array.from(valid);
        batch.set(bytes.subarray(8 - ((starts[at + 1] ?? headerBytes) - start)), start);
        yield withNewChecksum(batch);
      }
}

test.each(['delete', 'compact'])(
  'extreme header fields do not stop a broker with cleanup.policy=%s',
  async (policy) => {
    const configs = { 'cleanup.policy': policy, 'segment.ms': '1000' };
    const log = await new LogCluster(2, [[1, 2]], { configs }).start();
    const errors = new Set<string | undefined>();
    for (const ownedBatch of extremeBatches()) {
      const partitions = [{ ...log.topicPartition(0), ownedBatch }];
      const request = { acks: 'all', timeoutMs: undefined, partitions } as const;
      const [result] = await log.cluster.call(1, 'LogService/Produce', produceCodecs, request);
      errors.add(result?.problem?.error);
    }
    expect(errors).toContain(undefined);
    expect(errors.size).toBeGreaterThan(3);
    await log.cluster.run(60_000);
    for (const node of log.cluster.nodes) node.crash();
    for (const node of log.cluster.nodes) node.start();
    await log.cluster.run(30_000);
    expect(log.cluster.simulation.world.problem).toBeUndefined();
    expect(log.cluster.running.map((node) => node?.isServing)).toEqual([true, true, true]);
  },
);
