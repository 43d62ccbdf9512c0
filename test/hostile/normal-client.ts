/**
 * A normal client in its own process. The normal client writes a small batch 100 times per second and reports the
 * latencies.
 */
import type { TopicId } from '../../src/base/ids.ts';
import { readAdmin } from '../adapters/certificates.ts';
import { BrokerClient } from '../e2e/broker-client.ts';
import { testBatch } from '../partition/batch-fixture.ts';

/** Latencies since the last report. */
export interface NormalClientReport {
  readonly tookMs: readonly number[];
  readonly failed: number;
}

const everyMs = 10;
/** `certificates` is a folder with the certificate of an administrator, or undefined without TLS. */
const [endpoint = '', topicId = '', partition = '0', certificates] = process.argv.slice(2);
const client = new BrokerClient(endpoint, certificates === undefined ? undefined : readAdmin(certificates));
let tookMs: number[] = [];
let failed = 0;

process.on('message', () => {
  const report: NormalClientReport = { tookMs, failed };
  process.send?.(report);
  tookMs = [];
  failed = 0;
});
process.once('disconnect', () => process.exit());

setInterval(() => {
  const beganMs = performance.now();
  void client.findProduced(topicId as TopicId, Number(partition), testBatch('normal').ownedBytes).then((result) => {
    tookMs.push(performance.now() - beganMs);
    if (result === undefined || result.problem !== undefined) failed += 1;
  });
}, everyMs);
