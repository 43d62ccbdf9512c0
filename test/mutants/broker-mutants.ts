/**
 * Planted bugs of the broker lifecycle, of log repair and of lost partition logs. `breaks` matches the name of a test.
 */
import type { Mutant } from './mutant.ts';

const life = 'src/broker/lifecycle.ts';

type Plan = Pick<Mutant, 'id' | 'bug' | 'find' | 'replace' | 'breaks'>;

const plans: readonly Plan[] = [
  {
    id: 'L01',
    bug: 'a broker treats the registration of its previous process as its own',
    find: 'const isOwn = registration?.incarnation === this.#options.incarnation;',
    replace: 'const isOwn = registration !== undefined;',
    breaks: /treats a registration from an earlier start/,
  },
  {
    id: 'L02',
    bug: 'a broker continues when another process has registered its id',
    find: "return this.#fail({ type: 'replaced', incarnation, brokerEpoch });",
    replace: 'return undefined;',
    breaks: /M5: stops when another process/,
  },
  {
    id: 'L03',
    bug: 'a broker sends new heartbeats before the controller has answered the earlier ones',
    find: 'if (this.#isHeartbeatPending || this.#nowMs < this.#heartbeatDueMs || this.#registration === undefined) return;',
    replace: 'if (this.#nowMs < this.#heartbeatDueMs || this.#registration === undefined) return;',
    breaks: /sends heartbeats in time with its metadata revision, one at a time/,
  },
  {
    id: 'L04',
    bug: 'a broker stops before it has seen that other brokers lead its partitions',
    find: 'const isDone = doneAt !== undefined && this.#revision !== undefined && this.#revision >= doneAt;',
    replace: 'const isDone = doneAt !== undefined;',
    breaks: /moves its leaderships away, waits for the metadata/,
  },
  {
    id: 'L05',
    bug: 'each attempt of a registration has a new request id',
    find: 'requestId: `${this.#options.incarnation}-register`',
    replace: 'requestId: `${this.#options.incarnation}-${this.#nowMs}`',
    breaks: /one attempt at a time and one request id/,
  },
  {
    id: 'L06',
    bug: 'a broker gives up while the session of its earlier registration is still valid',
    find: 'if (isTemporaryRefusal(refusal)) this.#effects',
    replace: "if (refusal.type === 'limit-reached') this.#effects",
    breaks: /waits until the session of its earlier/,
  },
  {
    id: 'L07',
    bug: 'a stopping broker treats an earlier heartbeat response as the response to its final heartbeat',
    find: "if (this.#phase.name === 'leaving' && this.#phase.hasSentLeaving) this.#finishShutdown();",
    replace: "if (this.#phase.name === 'leaving') this.#finishShutdown();",
    breaks: /sends the final heartbeat only after/,
  },
];

const repairPlans: readonly (Plan & Pick<Mutant, 'file'>)[] = [
  {
    id: 'L08',
    bug: 'a broker serves records without verifying their checksum',
    file: 'src/broker/replication/replica-requests.ts',
    find: "below: upTo, check: 'whole', into: waiting.into",
    replace: "below: upTo, check: 'stamps', into: waiting.into",
    breaks: /a leader that finds damage lets/,
  },
  {
    id: 'L09',
    bug: 'producer state is rebuilt from damaged batches',
    file: 'src/broker/replication/open-replica.ts',
    find: "bytesMax: replayBytes, check: 'whole'",
    replace: "bytesMax: replayBytes, check: 'stamps'",
    breaks: /I3: a log start ignores the producer/,
  },
  {
    id: 'L10',
    bug: 'a repaired replica is not reported as recovered',
    file: 'src/partition/partition.ts',
    find: `core.emit({ type: 'replica-recovered' });
  updateRole(core);`,
    replace: 'updateRole(core);',
    breaks: /the last in-sync replica leads/,
  },
  {
    id: 'L11',
    bug: 'a damaged replica requests missing records only from the leader',
    file: 'src/broker/maintenance/repair.ts',
    find: 'filter((id) => id !== brokerId);',
    replace: 'filter((id) => id !== brokerId && id === leader);',
    breaks: /the last in-sync replica leads/,
  },
  {
    id: 'L12',
    bug: 'records that no consumer reads are never verified',
    file: 'src/broker/replica-manager.ts',
    find: 'manager.#scrubber.start();',
    replace: '',
    breaks: /flipped bits on a follower are found/,
  },
  {
    id: 'L13',
    bug: 'a damaged record that no other replica has is never truncated, so the replica stays failed',
    file: 'src/partition/partition.ts',
    find: "core.emit({ type: 'truncate', generation: log.generation, end: from });",
    replace: '',
    breaks: /P9: a damaged log end is truncated/,
  },
  {
    id: 'L14',
    bug: 'committed records are truncated where they are damaged',
    file: 'src/partition/partition.ts',
    find: 'if (from < core.highWatermark || from < log.localLogStartOffset || from >= log.logEndOffset) return;',
    replace: 'if (from < log.localLogStartOffset || from >= log.logEndOffset) return;',
    breaks: /P9: a damaged range that no/,
  },
  {
    id: 'L16',
    bug: 'a consumer fails on damaged records although another replica can lead',
    file: 'src/broker/replication/replica-requests.ts',
    find: 'metadata !== undefined && canOtherReplicaLead(metadata, brokerId);',
    replace: 'false;',
    breaks: /a consumer reads all records without an error/,
  },
  {
    id: 'L17',
    bug: 'a consumer retries on damaged records although no other replica can lead',
    file: 'src/partition/metadata.ts',
    find: 'brokerId !== broker && isActive',
    replace: 'isActive',
    breaks: /gets records-damaged if/,
  },
];

export const brokerMutants: readonly Mutant[] = [
  {
    id: 'L15',
    bug: 'a broker registers with the old directory id after the loss of its partition logs',
    file: 'src/node/broker.ts',
    find: 'const logFolder = await directory.openLogFolder(partitionsFolder);',
    replace: "const logFolder: 'unchanged' | 'lost' = 'unchanged';",
    tests: ['test/node/replaced-disk.test.ts'],
    breaks: /M17: without its folder of partition logs/,
  },
  ...plans.map((plan) => ({ ...plan, file: life, tests: ['test/broker'] })),
  ...repairPlans.map((plan) => ({
    ...plan,
    tests: [
      'test/node/repair.test.ts',
      'test/broker/replication/open-replica.test.ts',
      'test/partition/recovery.test.ts',
    ],
  })),
];
