/**
 * `make bench-parts`: runs every benchmark of this folder in a separate process, so that the benchmarks do not affect
 * each other.
 */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const programs = [
  { file: 'boot.ts', about: 'boot' },
  { file: 'stream-throughput.ts', about: 'streams over gRPC' },
  { file: 'replica-stream.ts', about: 'replica stream' },
  { file: 'quorum-writes.ts', about: 'quorum writes' },
  { file: 'controller.ts', about: 'controller during moves of replicas' },
  { file: 'driver.ts', about: 'driver' },
  { file: 'many-topics.ts', about: 'many topics' },
  { file: 'raft-store.ts', about: 'raft store' },
  { file: 'flush-strategies.ts', about: 'flush strategies' },
  { file: 'records.ts', about: 'records' },
  { file: 'partition-log.ts', about: 'partition log' },
  { file: 'partition-handle.ts', about: 'partition handle' },
  { file: 'record-throughput.ts', about: 'records through brokers' },
  { file: 'client-consumer.ts', about: 'consumer' },
  { file: 'consumer-groups.ts', about: 'consumer groups' },
  { file: 'compaction.ts', about: 'compaction' },
  { file: 'client-producer.ts', about: 'client producer' },
  { file: 'replica-copy.ts', about: 'copies of partitions to new replicas' },
  { file: 'transactions.ts', about: 'transactions of the client library' },
  { file: 'catch-up.ts', about: 'a restarted broker copies missing records' },
  { file: 'broker-memory.ts', about: 'memory of brokers with low load' },
];

const wanted = (process.env['ONLY'] ?? '').split(',').filter((name) => name !== '');
const names = programs.map(({ file }) => file.replace('.ts', ''));
const unknown = wanted.filter((name) => !names.includes(name));
if (unknown.length > 0) throw new Error(`unknown part: ${unknown.join(', ')}; there are ${names.join(', ')}`);
let failed = 0;
for (const { file, about } of programs) {
  if (wanted.length > 0 && !wanted.includes(file.replace('.ts', ''))) continue;
  console.log(`\n== ${about} (test/bench/${file})`);
  const path = fileURLToPath(new URL(file, import.meta.url));
  const ran = spawnSync(process.execPath, ['--expose-gc', '--import', 'tsx', path], { stdio: 'inherit' });
  if (ran.status !== 0) failed += 1;
}
process.exitCode = failed === 0 ? 0 : 1;
