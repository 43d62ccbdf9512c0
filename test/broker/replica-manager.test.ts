/**
 * Tests that the replicas of a broker follow the metadata. Tests of a single replica are in
 * test/broker/replication/replica-driver.test.ts.
 */
import { expect, test } from 'vitest';
import { brokerEpoch, partitionEpoch, leaderEpoch, offset, nextIndex } from '../../src/base/positions.ts';
import { brokerId, topicIdPartitionText } from '../../src/base/ids.ts';
import { BrokerCheckpoint } from '../../src/broker/checkpoint.ts';
import type { PartitionHandle, ProduceOutcome } from '../../src/broker/partition-handles.ts';
import { ReplicaManager } from '../../src/broker/replica-manager.ts';
import {
  configKey,
  emptyImage,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
} from '../../src/metadata/image.ts';
import type { MetadataRecord } from '../../src/metadata/records.ts';
import { MetadataReplay } from '../../src/metadata/replay.ts';
import type { Clock } from '../../src/ports/clock.ts';
import type { EventLog } from '../../src/ports/event-log.ts';
import {
  unfenced,
  created,
  partitionChanged,
  partitionOn,
  partitionCreated,
  registered,
  topicOf,
} from '../metadata/image-fixture.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { StorageHarness } from '../storage/harness.ts';
import { testCompaction } from './compaction-settings.ts';

const folder = 'broker/partitions';

class ReplicaManagerHarness {
  readonly storage: StorageHarness;
  readonly logMessages: string[] = [];
  readonly faults: unknown[] = [];
  /** Failure reports that reached the controller. */
  readonly failureReports: string[] = [];
  image: MetadataImage = emptyImage;
  manager: ReplicaManager | undefined;
  readonly #listeners = new Set<(delta: MetadataDelta) => void>();

  constructor(seed = 1) {
    this.storage = new StorageHarness(seed);
  }

  commit(...records: readonly MetadataRecord[]): void {
    const replay = new MetadataReplay(this.image);
    replay.addBatch(nextIndex(this.image.revision), { number: this.image.batchCount + 1, requests: [], records });
    const delta = replay.finish();
    this.image = delta.after;
    for (const listener of this.#listeners) listener(delta);
  }

  /** Registers broker 1 and opens the replicas that are assigned to it. */
  async start(): Promise<ReplicaManager> {
    this.commit(registered(1), ...this.#raisedEpochs());
    this.commit(unfenced(1));
    const broker = this.image.brokers.get(brokerId(1));
    const [directory] = broker?.directories ?? [];
    if (broker === undefined || directory === undefined) throw new Error('broker 1 is registered');
    const { clock } = this.storage;
    const countingClock: Clock = {
      ...clock,
      monotonicMs: () => clock.monotonicMs(),
      callAfterMs: (delayMs, action) => clock.callAfterMs(delayMs, action),
      wallMs: () => clock.monotonicMs(),
      callSoon: (action) => void setImmediate(action),
    };
    const eventLog: EventLog = {
      emit: (_level, sentence) => void this.logMessages.push(sentence),
      with: () => eventLog,
    };
    const getImage = (): MetadataImage => this.image;
    const manager = await this.storage.waitFor(
      ReplicaManager.start({
        brokerId: broker.brokerId,
        brokerEpoch: brokerEpoch(broker.brokerEpoch),
        directory,
        disk: this.storage.ports.disk,
        folder,
        random: this.storage.random,
        maintenanceRates: { scrub: { bytesPerSecond: 0, roundMs: 1000 }, compaction: testCompaction },
        quorum: {
          get image() {
            return getImage();
          },
          onChange: (listener) => {
            this.#listeners.add(listener);
            return () => this.#listeners.delete(listener);
          },
        },
        peers: { send: () => {}, push: () => Promise.resolve(false), readBatches: () => Promise.resolve(undefined) },
        controller: {
          proposeInSync: () => Promise.resolve('unknown'),
          reportFailure: ({ reason }) => void this.failureReports.push(reason),
        },
        clock: countingClock,
        eventLog,
        onFatal: (fault) => this.faults.push(fault),
      }),
    );
    this.manager = manager;
    return manager;
  }

  /** The new leader epochs after the registration of the broker. */
  #raisedEpochs(): MetadataRecord[] {
    return [...this.image.topics.values()].flatMap(({ topicId, partitions }) =>
      partitions.flatMap(({ leader, leaderEpoch: led, partitionEpoch: at }, partition): MetadataRecord[] => {
        if (leader !== 1) return [];
        const epochs = { leaderEpoch: leaderEpoch(led + 1), partitionEpoch: partitionEpoch(at + 1) };
        return [{ type: 'partition-changed', topicId, partition, ...epochs }];
      }),
    );
  }

  partition(topic: number): PartitionImage {
    const partition = this.image.topics.get(topicOf(topic))?.partitions[0];
    if (partition === undefined) throw new Error('the topic exists');
    return partition;
  }

  pass(ms: number): Promise<void> {
    return this.storage.waitFor(new Promise<void>((resolve) => this.storage.clock.callAfterMs(ms, resolve)));
  }

  async stop(): Promise<void> {
    if (this.manager !== undefined) await this.storage.waitFor(this.manager.stop());
    this.manager = undefined;
  }

  find(topic: number, partition = 0): ReturnType<ReplicaManager['find']> {
    if (this.manager === undefined) throw new Error('the broker is up');
    return this.manager.find({ topicId: topicOf(topic), partition });
  }

  handle(topic: number, partition = 0): PartitionHandle {
    const partitionHandle = this.find(topic, partition);
    if ('type' in partitionHandle) throw new Error(`the partition is ${partitionHandle.type}`);
    return partitionHandle;
  }

  produce(topic: number, text: string): Promise<ProduceOutcome> {
    const request = {
      acks: 'all',
      ownedBatch: testBatch(text).ownedBytes,
      leaderEpoch: undefined,
      deadlineMs: 1e9,
    } as const;
    return this.storage.waitFor(new Promise((resolve) => this.handle(topic).produce(request, resolve)));
  }

  folders(): Promise<readonly string[]> {
    return this.storage.waitFor(this.storage.ports.disk.list(folder));
  }
}

const nameOf = (topic: number, partition = 0): string => topicIdPartitionText({ topicId: topicOf(topic), partition });

test('a broker serves the partitions assigned to it, and reports others as not on this broker', async () => {
  const harness = new ReplicaManagerHarness();
  harness.commit(registered(2));
  harness.commit(created(7, 'before'), partitionCreated(7, partitionOn(2)));
  await harness.start();
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)), partitionCreated(8, partitionOn(2)));
  expect(harness.find(8)).toEqual({ type: 'opening' });
  await harness.pass(100);
  expect(await harness.produce(8, 'a')).toMatchObject({ type: 'done', baseOffset: 0 });
  expect([harness.find(8, 1), harness.find(7), harness.find(9), harness.find(8, 2)]).toEqual([
    { type: 'not-hosted' },
    { type: 'not-hosted' },
    { type: 'no-such-partition' },
    { type: 'no-such-partition' },
  ]);
  expect(harness.faults).toEqual([]);
});

test('partition records survive a clean restart and a power failure of the broker', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await harness.pass(100);
  for (const text of ['a', 'b', 'c']) await harness.produce(8, text);
  await harness.stop();
  expect(await harness.folders()).toContain('stopped-cleanly');
  await harness.start();
  await harness.pass(100);
  expect(await harness.folders()).not.toContain('stopped-cleanly');
  expect(await harness.produce(8, 'd')).toMatchObject({ baseOffset: 3 });
  harness.manager = undefined;
  harness.storage.powerFailure();
  await harness.start();
  await harness.pass(100);
  expect(await harness.produce(8, 'e')).toMatchObject({ baseOffset: 4 });
  expect(harness.faults).toEqual([]);
});

/** Returns a stopped broker whose replica of topic 8 contains one record. */
async function stoppedWithOneRecord(): Promise<ReplicaManagerHarness> {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await harness.pass(100);
  await harness.produce(8, 'a');
  await harness.stop();
  return harness;
}

test('committed offsets survive two short broker runs, even if one run did not open the log', async () => {
  const harness = await stoppedWithOneRecord();
  const { disk } = harness.storage;
  const quick = disk.knobs;
  await harness.start();
  disk.knobs = { ...quick, latency: { ...quick.latency, read: { msMin: 2000, msMean: 2000 } } };
  harness.commit(created(9, 'new'), partitionCreated(9, partitionOn(1)));
  await harness.pass(1000);
  expect([harness.find(8), harness.find(9)]).toEqual([
    { type: 'opening' },
    expect.not.objectContaining({ type: 'opening' }),
  ]);
  disk.knobs = quick;
  harness.storage.kill();
  const checkpoint = await harness.storage.waitFor(BrokerCheckpoint.open(harness.storage.ports.disk, folder));
  expect([...checkpoint.highWatermarks]).toContainEqual([nameOf(8), 1]);
});

test('P15: records written after a power failure are readable, even if all earlier records were deleted', async () => {
  const resource = { scope: 'topic', topicId: topicOf(8) } as const;
  for (let seed = 1; seed <= 6; seed += 1) {
    const harness = new ReplicaManagerHarness(seed);
    await harness.start();
    const unflushed = { type: 'config-set', resource, name: 'durability', value: 'replicated' } as const;
    harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)), unflushed);
    await harness.pass(100);
    for (const text of ['a', 'b', 'c']) await harness.produce(8, text);
    const deleting = harness.handle(8).deleteRecords({ before: undefined, leaderEpoch: undefined, deadlineMs: 1e9 });
    expect(await harness.storage.waitFor(deleting)).toEqual({ type: 'done', logStartOffset: 3 });
    harness.manager = undefined;
    harness.storage.powerFailure();
    await harness.start();
    await harness.pass(100);
    expect(await harness.produce(8, 'd'), `seed ${seed}`).toEqual({ type: 'done', baseOffset: 3, logStartOffset: 3 });
    expect(harness.faults).toEqual([]);
  }
});

test('a deleted topic is removed from disk, also when the broker was down during the deletion', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(
    created(8, 'here'),
    partitionCreated(8, partitionOn(1)),
    created(9, 'there'),
    partitionCreated(9, partitionOn(1)),
  );
  await harness.pass(100);
  await harness.produce(8, 'a');
  harness.commit({ type: 'topic-deleted', topicId: topicOf(8) });
  expect(harness.find(8)).toEqual({ type: 'no-such-partition' });
  await harness.pass(100);
  expect(await harness.folders()).not.toContain(nameOf(8));
  await harness.stop();
  harness.commit({ type: 'topic-deleted', topicId: topicOf(9) });
  expect(await harness.folders()).toContain(nameOf(9));
  await harness.start();
  await harness.pass(200_000);
  const remaining = (await harness.folders()).filter((name) => name.includes('-0'));
  expect(remaining).toEqual([]);
  expect(harness.faults).toEqual([]);
});

/** Places the replica of topic 8 again, on the same broker and the same disk. */
function placeAgain(harness: ReplicaManagerHarness): string {
  const { replicas, leaderEpoch: led, partitionEpoch: at } = harness.partition(8);
  const placed = replicas.map((replica) => ({ ...replica, placedAt: undefined }));
  harness.commit(partitionChanged(8, [led + 1, at + 1], { leader: brokerId(1), replicas: placed }));
  return `${nameOf(8)}-${harness.image.revision}`;
}

test('P20: a replica that is placed again starts with an empty log, also after a crash at any point', async () => {
  for (let delayMs = 0; delayMs < 12; delayMs += 1) {
    const harness = new ReplicaManagerHarness(delayMs + 1);
    await harness.start();
    harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
    await harness.pass(100);
    for (const text of ['a', 'b']) await harness.produce(8, text);
    const names = [placeAgain(harness)];
    await harness.pass(delayMs);
    harness.manager = undefined;
    harness.storage.powerFailure();
    await harness.start();
    await harness.pass(100);
    expect(await harness.produce(8, 'c'), `crash after ${delayMs} ms`).toMatchObject({ baseOffset: 0 });
    names.push(placeAgain(harness));
    await harness.pass(100);
    expect(await harness.produce(8, 'd')).toMatchObject({ baseOffset: 0 });
    const logs = (await harness.folders()).filter((name) => name.startsWith(nameOf(8)) && !name.endsWith('.deleted'));
    expect(logs).toEqual(names.slice(1));
    await harness.stop();
    await harness.start();
    await harness.pass(100);
    expect(await harness.produce(8, 'e')).toMatchObject({ baseOffset: 1 });
    expect(harness.faults).toEqual([]);
  }
});

test('a replica that is placed again while its broker starts does not exist twice', async () => {
  for (let delayMs = 0; delayMs < 130; delayMs += 5) {
    const harness = await stoppedWithOneRecord();
    const { disk } = harness.storage;
    disk.knobs = { ...disk.knobs, latency: { ...disk.knobs.latency, folder: { msMin: 10, msMean: 1 } } };
    harness.storage.clock.callAfterMs(delayMs, () => placeAgain(harness));
    await harness.start();
    await harness.pass(5000);
    expect(await harness.produce(8, 'b'), `placed after ${delayMs} ms`).toMatchObject({ baseOffset: 0 });
    expect(harness.faults).toEqual([]);
  }
});

test('P20: a log is not deleted by metadata that is older than the log', async () => {
  const harness = new ReplicaManagerHarness();
  const name = `${nameOf(8)}-1000`;
  await harness.storage.waitFor(harness.storage.ports.disk.makeFolder(`${folder}/${name}`));
  await harness.start();
  await harness.pass(100);
  expect(await harness.folders()).toContain(name);
  expect(harness.faults.map(String)).toEqual([
    'FaultError: a log is newer than the metadata; restore the newest metadata',
  ]);
});

test('a broker does not choose between two logs of the same replica', async () => {
  const harness = new ReplicaManagerHarness();
  for (const name of [nameOf(8), `${nameOf(8)}-1`])
    await harness.storage.waitFor(harness.storage.ports.disk.makeFolder(`${folder}/${name}`));
  await expect(harness.start()).rejects.toThrow('two folders contain logs of the same replica');
});

test('a folder that is not a partition is left unchanged', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.storage.waitFor(harness.storage.ports.disk.makeFolder(`${folder}/notes of the operator`));
  await harness.start();
  await harness.pass(100_000);
  expect(await harness.folders()).toContain('notes of the operator');
});

test('configs apply without a restart: old records expire, and segments get the configured size', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await harness.pass(100);
  for (let at = 0; at < 20; at += 1) await harness.produce(8, `text ${at}`.padEnd(60_000, 'x'));
  const [driver] = harness.manager?.drivers() ?? [];
  expect(driver?.log.segments.length).toBe(1);
  const resource = { scope: 'topic', topicId: topicOf(8) } as const;
  harness.commit(
    { type: 'config-set', resource, name: 'segment.bytes', value: String(1024 * 1024) },
    { type: 'config-set', resource, name: 'retention.ms', value: '1000' },
  );
  expect(harness.image.configs.get(configKey(resource))?.size).toBe(2);
  for (let at = 0; at < 20; at += 1) await harness.produce(8, `more ${at}`.padEnd(60_000, 'x'));
  expect(driver?.log.segments.length).toBeGreaterThan(1);
  await harness.pass(25_000);
  expect(driver?.view.logStartOffset).toBeGreaterThanOrEqual(17);
  expect(driver?.log.localLogStartOffset).toBe(driver?.view.logStartOffset);
  const request = {
    from: offset(0),
    bytesMin: 1,
    bytesMax: 1,
    allowFollower: false,
    leaderEpoch: undefined,
    deadlineMs: 0,
  };
  expect(await harness.storage.waitFor(harness.handle(8).fetch(request).outcome)).toMatchObject({
    problem: { type: 'offset-out-of-range' },
  });
  expect(harness.faults).toEqual([]);
});

test('a failed log stops the broker, with the partition and the reason', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await harness.pass(100);
  const { disk } = harness.storage;
  disk.knobs = { ...disk.knobs, fails: { ...disk.knobs.fails, sync: 1 } };
  expect(await harness.produce(8, 'a')).toEqual({ type: 'outcome-unknown', why: 'log-failed' });
  await harness.pass(100);
  expect(harness.faults.map(String)).toEqual(['FaultError: the log of a partition has failed']);
});

test('a broker without space for a new partition lets another replica lead until it has space', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(registered(2), unfenced(2));
  const { disk } = harness.storage;
  const roomy = disk.knobs;
  disk.knobs = { ...roomy, capacityBytes: disk.usedBytes };
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1, 2)));
  await harness.pass(100);
  expect([harness.find(8), harness.failureReports]).toEqual([{ type: 'disk-full' }, ['log-failed']]);
  harness.commit(partitionChanged(8, [1, 1], { leader: brokerId(2), inSync: [brokerId(2)], failed: [brokerId(1)] }));
  disk.knobs = roomy;
  await harness.pass(2000);
  expect(harness.failureReports).toEqual(['log-failed', 'repaired']);
  expect(harness.faults).toEqual([]);
});

test('a disk that does not answer one read costs neither the broker nor the log', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await harness.pass(100);
  await harness.produce(8, 'a');
  const { disk } = harness.storage;
  const normalSettings = disk.knobs;
  disk.knobs = { ...normalSettings, fails: { ...normalSettings.fails, read: 1 } };
  const request = {
    from: offset(0),
    bytesMin: 1,
    bytesMax: 1,
    allowFollower: false,
    leaderEpoch: undefined,
    deadlineMs: 0,
  };
  expect(await harness.storage.waitFor(harness.handle(8).fetch(request).outcome)).toEqual({ type: 'gone' });
  disk.knobs = normalSettings;
  expect(await harness.produce(8, 'b')).toMatchObject({ type: 'done' });
  expect(await harness.storage.waitFor(harness.handle(8).fetch(request).outcome)).toMatchObject({
    type: 'read',
    next: 1,
  });
  expect(harness.faults).toEqual([]);
});

test('a log that its disk cannot open at broker start affects no other log, and recovers with the disk', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  harness.commit(
    created(8, 'here'),
    partitionCreated(8, partitionOn(1)),
    created(9, 'beside'),
    partitionCreated(9, partitionOn(1)),
  );
  await harness.pass(100);
  for (const topic of [8, 9]) expect(await harness.produce(topic, 'a')).toMatchObject({ type: 'done' });
  const { disk } = harness.storage;
  // After a power failure, the start reads the end of the log and the producer snapshot.
  for (const file of ['.log', '.producers']) {
    if (file === '.log') harness.storage.powerFailure();
    else await harness.stop();
    disk.failNext('read', (path) => path.includes(nameOf(8)) && path.endsWith(file));
    harness.logMessages.length = 0;
    await harness.start();
    await harness.pass(100);
    expect(harness.logMessages).toContain('could not read a log: the log stays closed until it is readable again');
    expect([harness.find(8), harness.failureReports.at(-1)]).toEqual([{ type: 'opening' }, 'log-failed']);
    expect(await harness.produce(9, 'b')).toMatchObject({ type: 'done' });
    await harness.pass(10_000);
    expect(harness.failureReports.at(-1)).toBe('repaired');
    expect(await harness.produce(8, 'b')).toMatchObject({ type: 'done' });
  }
  expect(harness.faults).toEqual([]);
});

test('a log that cannot be opened stops the broker and is not retried forever', async () => {
  const harness = new ReplicaManagerHarness();
  await harness.start();
  const { disk } = harness.storage;
  disk.knobs = { ...disk.knobs, fails: { ...disk.knobs.fails, folder: 1 } };
  harness.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await harness.pass(1000);
  expect(harness.faults.length).toBe(1);
  expect(harness.find(8)).toEqual({ type: 'opening' });
});
