/**
 * Tests the transaction coordinator of one broker. The partition of `__transactions` is a list in memory. The topic
 * `orders` has one partition without a leader, one on this broker, and one on a broker that never responds.
 */
import { expect, test } from 'vitest';
import { brokerId, clusterId, groupId, producerId } from '../../../src/base/ids.ts';
import { MetricsPage } from '../../../src/base/metrics.ts';
import { leaderEpoch, offset, type Offset } from '../../../src/base/positions.ts';
import { CoordinatorLog } from '../../../src/broker/coordinator/log.ts';
import type { GroupCoordinators, PendingOffsets } from '../../../src/broker/coordinator/groups.ts';
import type { PartitionHandle } from '../../../src/broker/partition-handles.ts';
import {
  TransactionCoordinatorService,
  type TransactionCoordinatorServiceOptions,
} from '../../../src/broker/transaction/coordinators.ts';
import type { GroupCommand } from '../../../src/group/commands.ts';
import { transactionsTopic } from '../../../src/metadata/image.ts';
import { assignOffsets, newBatch } from '../../../src/partition/batch.ts';
import type { OpenTransaction } from '../../../src/partition/transactions.ts';
import type { Channel } from '../../../src/ports/stream.ts';
import type { TransactionParticipant } from '../../../src/transaction/commands.ts';
import type { TransactionalProducer } from '../../../src/transaction/records.ts';
import { transactionLogCodec, transactionServiceCodecs } from '../../../src/wire/internal/transactions.ts';
import { ManualClock } from '../../api/memory-call.ts';
import { silentLog } from '../../conformance/stream-grpc-fixture.ts';
import {
  created,
  imageAfter,
  partitionChanged,
  partitionCreated,
  partitionOn,
  registered,
  topicOf,
} from '../../metadata/image-fixture.ts';

const image = imageAfter([
  [
    registered(1),
    registered(2),
    created(1, transactionsTopic),
    partitionCreated(1, partitionOn(1)),
    created(2, 'orders'),
  ],
  [{ ...partitionOn(1), leader: undefined }, partitionOn(1), partitionOn(2)].map((one) => partitionCreated(2, one)),
]);
const afterUncleanElection = imageAfter(
  [[partitionChanged(1, [1, 1], { leader: brokerId(1), recovery: 'recovering' })]],
  image,
);
const billing = groupId('billing');
const [withoutLeader, onThisBroker, onSilentBroker] = [0, 1, 2].map((partition) => ({
  topicId: topicOf(2),
  partition,
}));
const silentChannel = { open: () => ({ send() {}, end() {} }), close() {} } as object as Channel;

function memoryLog(): PartitionHandle {
  const batches: Uint8Array[] = [];
  const logStartOffset = offset(0);
  const facts = { leaderEpoch: leaderEpoch(0), timestampMs: undefined, highWatermark: undefined, logStartOffset };
  const handle: Partial<PartitionHandle> = {
    produce({ ownedBatch, leaderEpoch: epoch = leaderEpoch(0) }, onOutcome) {
      const at = offset(batches.length);
      batches.push(assignOffsets(newBatch(ownedBatch), at, epoch).ownedBytes);
      onOutcome({ type: 'done', baseOffset: at, logStartOffset });
    },
    listOffset: ({ spec }) =>
      Promise.resolve({ type: 'found', offset: offset(spec.type === 'earliest' ? 0 : batches.length), ...facts }),
    fetch({ from }) {
      const ownedBytes = batches[from] ?? new Uint8Array(0);
      const read = { type: 'read', ownedBytes, next: offset(from + 1), lastStableOffset: undefined, ...facts } as const;
      return { outcome: Promise.resolve(read), cancel() {} };
    },
  };
  return handle as PartitionHandle;
}

class CoordinatorHarness {
  readonly clock = new ManualClock();
  readonly faults: unknown[] = [];
  readonly markers: Uint8Array[] = [];
  readonly groupCommands: GroupCommand[] = [];
  pendingOffsets: readonly PendingOffsets[] = [];
  image = image;
  /** If false, the partitions of `orders` reject markers. */
  acceptsMarkers = true;
  /** First offset of the open transaction in each partition of `orders`. */
  openSince: Offset | undefined;
  readonly #log = memoryLog();
  readonly #orders: Partial<PartitionHandle> = {
    findTransaction: (producer) =>
      this.openSince === undefined
        ? undefined
        : { producerId: producer, producerEpoch: 0, firstOffset: this.openSince },
    produce: ({ ownedBatch }, onOutcome) => {
      if (!this.acceptsMarkers) return onOutcome({ type: 'refused', problem: { type: 'recovering' } });
      this.markers.push(ownedBatch);
      onOutcome({ type: 'done', baseOffset: offset(0), logStartOffset: offset(0) });
    },
  };

  /** Starts the coordinator with one transaction for each participant. */
  async start(
    phase: TransactionalProducer['phase'],
    participants: readonly (TransactionParticipant | undefined)[],
    drivers?: TransactionCoordinatorServiceOptions['drivers'],
  ): Promise<TransactionCoordinatorService> {
    const { clock } = this;
    const producer = { producerEpoch: 0, replacedEpoch: undefined, timeoutMs: 600_000, transaction: 1, phase };
    const times = { startedMs: phase === 'ongoing' ? clock.wallMs() : undefined, changedMs: clock.wallMs() };
    const entries = participants.map((participant, at) => {
      const partitions = typeof participant === 'object' ? [participant] : [];
      const groups = typeof participant === 'string' ? [participant] : [];
      const value = { producerId: producerId(12 * (at + 1)), ...producer, ...times, partitions, groups };
      return { type: 'producer', transactionalId: `app-${at}`, value } as const;
    });
    const written = { partitionHandle: this.#log, leaderEpoch: leaderEpoch(0), isOnlyReplica: () => true };
    await new CoordinatorLog({ ...written, codec: transactionLogCodec, clock }).write(entries);
    return this.load(drivers);
  }

  /** Starts a coordinator with the existing log. */
  load(drivers: TransactionCoordinatorServiceOptions['drivers'] = () => []): TransactionCoordinatorService {
    const groups: Partial<GroupCoordinators> = {
      pendingOffsets: () => this.pendingOffsets,
      request: (_group, command) => {
        this.groupCommands.push(command);
        return Promise.resolve({ type: 'done', answer: { type: 'transaction-ended' } });
      },
    };
    return new TransactionCoordinatorService({
      brokerId: brokerId(1),
      clusterId: clusterId('c'.repeat(32)),
      quorum: { image: this.image, onChange: () => () => {} },
      partitionHandles: {
        logs: () => [],
        find: ({ topicId }) => (topicId === topicOf(2) ? (this.#orders as PartitionHandle) : this.#log),
      },
      drivers,
      groups: groups as GroupCoordinators,
      network: { channel: () => silentChannel },
      logCodec: transactionLogCodec,
      codecs: transactionServiceCodecs,
      clock: this.clock,
      eventLog: silentLog,
      onFatal: (fault) => this.faults.push(fault),
    });
  }
}

test('the coordinator responds while thousands of transactions wait for a partition without a leader', async () => {
  const harness = new CoordinatorHarness();
  const service = await harness.start(
    'prepare-abort',
    Array.from({ length: 3_000 }, () => withoutLeader),
  );
  const describe = () => service.request('app-0', { type: 'describe', transactionalId: 'app-0' });
  await expect.poll(describe).toMatchObject({ type: 'done' });
  expect(harness.faults).toEqual([]);
  service.stop();
});

test('the metrics contain the number of open transactions and the age of the oldest one', async () => {
  const harness = new CoordinatorHarness();
  const service = await harness.start('ongoing', [onThisBroker, onThisBroker]);
  await expect.poll(() => service.list(0)).toMatchObject({ type: 'done' });
  harness.clock.advance(5_000);
  const page = new MetricsPage();
  service.writeMetrics(page);
  expect(page.text()).toContain('\nodradek_transactions_open 2\n');
  expect(page.text()).toContain('\nodradek_transaction_age_seconds 5\n');
  service.stop();
});

test('a broker that does not respond delays only the transactions in its own partitions', async () => {
  const harness = new CoordinatorHarness();
  const silent = Array.from({ length: 1_000 }, () => onSilentBroker);
  const service = await harness.start('prepare-commit', [...silent, onThisBroker]);
  await expect.poll(() => harness.markers).toHaveLength(1);
  service.stop();
});

test.each([
  ['writes the missing marker of a transaction', 5, 1],
  ['T4: writes no marker if the partition already has a later transaction', 9, 0],
])('the coordinator %s', async (_does, openSince, markers) => {
  const harness = new CoordinatorHarness();
  const open: OpenTransaction = { producerId: producerId(12), producerEpoch: 0, firstOffset: offset(5) };
  const view = { role: 'leader', leaderEpoch: leaderEpoch(0), transactions: { openTransactions: [open] } };
  const drivers = () =>
    [{ key: onThisBroker, view }] as object as ReturnType<TransactionCoordinatorServiceOptions['drivers']>;
  const service = await harness.start('complete-commit', [onThisBroker], drivers);
  harness.openSince = offset(openSince);
  const add = () => {
    const producer = { transactionalId: 'app-0', producerId: producerId(12), producerEpoch: 0 };
    return service.request('app-0', { type: 'add', ...producer, partitions: [], groups: [] });
  };
  for (let checks = 0; checks < 8; checks += 1) {
    harness.clock.advance(10_000);
    await expect.poll(() => service.list(0)).toMatchObject({ type: 'done' });
  }
  await expect.poll(add).toMatchObject({ type: 'done' });
  expect(harness.markers).toHaveLength(markers);
  service.stop();
});

test.each([
  ['version 1', { type: 'add', partitions: [], groups: [billing] }, { type: 'added' }],
  [
    'version 2',
    { type: 'check', participant: billing, openSince: undefined, addsParticipant: true },
    { state: 'open' },
  ],
] as const)(
  'the next transaction begins without a retry when the markers are written (%s)',
  async (_name, command, answer) => {
    const harness = new CoordinatorHarness();
    harness.acceptsMarkers = false;
    const service = await harness.start('prepare-commit', [onThisBroker]);
    await expect.poll(() => service.list(0)).toMatchObject({ type: 'done' });
    const producer = { transactionalId: 'app-0', producerId: producerId(12), producerEpoch: 0 };
    const begun = service.request('app-0', { ...command, ...producer });
    await service.list(0);
    harness.acceptsMarkers = true;
    harness.clock.advance(20);
    expect(await begun).toMatchObject({ answer });
    service.stop();
  },
);

test('T6: after an unclean election, the coordinator fences its producers and assigns new producer ids', async () => {
  const harness = new CoordinatorHarness();
  harness.image = afterUncleanElection;
  // The log contains epoch 0. The previous coordinator has also assigned epoch 1, but this record is lost.
  const service = await harness.start('ongoing', [onThisBroker]);
  const transactionalId = 'app-0';
  const ofEpoch = (id: number, producerEpoch: number) =>
    ({ type: 'add', transactionalId, producerId: producerId(id), producerEpoch, partitions: [], groups: [] }) as const;
  for (const epoch of [0, 1])
    await expect
      .poll(() => service.request(transactionalId, ofEpoch(12, epoch)))
      .toMatchObject({ problem: { type: 'producer-fenced' } });
  await expect.poll(() => harness.markers).toHaveLength(1);
  const init = { type: 'init-producer', transactionalId, timeoutMs: 1_000, current: undefined } as const;
  await expect
    .poll(() => service.request(transactionalId, { ...init, newProducerId: producerId(24) }))
    .toMatchObject({ answer: { producerId: 24, producerEpoch: 0 } });
  service.stop();
  // The new producer id is still valid for the next coordinator.
  const next = harness.load();
  await expect.poll(() => next.request(transactionalId, ofEpoch(24, 0))).toMatchObject({ type: 'done' });
  next.stop();
});

test.each([
  ['discards the offsets of a transaction that has ended', 'complete-commit', 12, 1],
  ['discards the offsets of an unknown producer', 'ongoing', 24, 1],
  ['keeps the offsets of an open transaction', 'ongoing', 12, 0],
] as const)('T9: after a minute, a group %s', async (_does, phase, id, aborts) => {
  const harness = new CoordinatorHarness();
  const pending = { groupId: billing, producerId: producerId(id), transaction: 1 };
  harness.pendingOffsets = [{ ...pending, producerEpoch: 0 }];
  const service = await harness.start(phase, [phase === 'ongoing' ? billing : undefined]);
  for (let checks = 0; checks < 8; checks += 1) {
    harness.clock.advance(10_000);
    await expect.poll(() => service.list(0)).toMatchObject({ type: 'done' });
  }
  const abort = { type: 'end-transaction', ...pending, outcome: 'abort' };
  expect(harness.groupCommands).toEqual(Array.from({ length: aborts }, () => abort));
  service.stop();
});
