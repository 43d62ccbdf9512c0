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
  readonly stage: StorageHarness;
  readonly logMessages: string[] = [];
  readonly faults: unknown[] = [];
  /** Failure reports that reached the controller. */
  readonly failureReports: string[] = [];
  image: MetadataImage = emptyImage;
  manager: ReplicaManager | undefined;
  readonly #listeners = new Set<(delta: MetadataDelta) => void>();

  constructor(seed = 1) {
    this.stage = new StorageHarness(seed);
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
    const { clock } = this.stage;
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
    const manager = await this.stage.waitFor(
      ReplicaManager.start({
        brokerId: broker.brokerId,
        brokerEpoch: brokerEpoch(broker.brokerEpoch),
        directory,
        disk: this.stage.ports.disk,
        folder,
        random: this.stage.random,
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
    return this.stage.waitFor(new Promise<void>((resolve) => this.stage.clock.callAfterMs(ms, resolve)));
  }

  async stop(): Promise<void> {
    if (this.manager !== undefined) await this.stage.waitFor(this.manager.stop());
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
    return this.stage.waitFor(new Promise((resolve) => this.handle(topic).produce(request, resolve)));
  }

  folders(): Promise<readonly string[]> {
    return this.stage.waitFor(this.stage.ports.disk.list(folder));
  }
}

const nameOf = (topic: number, partition = 0): string => topicIdPartitionText({ topicId: topicOf(topic), partition });

test('a broker serves the partitions assigned to it, and reports others as not on this broker', async () => {
  const stage = new ReplicaManagerHarness();
  stage.commit(registered(2));
  stage.commit(created(7, 'before'), partitionCreated(7, partitionOn(2)));
  await stage.start();
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)), partitionCreated(8, partitionOn(2)));
  expect(stage.find(8)).toEqual({ type: 'opening' });
  await stage.pass(100);
  expect(await stage.produce(8, 'a')).toMatchObject({ type: 'done', baseOffset: 0 });
  expect([stage.find(8, 1), stage.find(7), stage.find(9), stage.find(8, 2)]).toEqual([
    { type: 'not-hosted' },
    { type: 'not-hosted' },
    { type: 'no-such-partition' },
    { type: 'no-such-partition' },
  ]);
  expect(stage.faults).toEqual([]);
});

test('partition records survive a clean restart and a power failure of the broker', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await stage.pass(100);
  for (const text of ['a', 'b', 'c']) await stage.produce(8, text);
  await stage.stop();
  expect(await stage.folders()).toContain('stopped-cleanly');
  await stage.start();
  await stage.pass(100);
  expect(await stage.folders()).not.toContain('stopped-cleanly');
  expect(await stage.produce(8, 'd')).toMatchObject({ baseOffset: 3 });
  stage.manager = undefined;
  stage.stage.powerFailure();
  await stage.start();
  await stage.pass(100);
  expect(await stage.produce(8, 'e')).toMatchObject({ baseOffset: 4 });
  expect(stage.faults).toEqual([]);
});

test('committed offsets survive two short broker runs, even if one run did not open the log', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await stage.pass(100);
  await stage.produce(8, 'a');
  await stage.stop();
  const { disk } = stage.stage;
  const quick = disk.knobs;
  await stage.start();
  disk.knobs = { ...quick, latency: { ...quick.latency, read: { msMin: 2000, msMean: 2000 } } };
  stage.commit(created(9, 'new'), partitionCreated(9, partitionOn(1)));
  await stage.pass(1000);
  expect([stage.find(8), stage.find(9)]).toEqual([
    { type: 'opening' },
    expect.not.objectContaining({ type: 'opening' }),
  ]);
  disk.knobs = quick;
  stage.stage.kill();
  const checkpoint = await stage.stage.waitFor(BrokerCheckpoint.open(stage.stage.ports.disk, folder));
  expect([...checkpoint.highWatermarks]).toContainEqual([nameOf(8), 1]);
});

test('P15: records written after a power failure are readable, even if all earlier records were deleted', async () => {
  const resource = { scope: 'topic', topicId: topicOf(8) } as const;
  for (let seed = 1; seed <= 6; seed += 1) {
    const stage = new ReplicaManagerHarness(seed);
    await stage.start();
    const unflushed = { type: 'config-set', resource, name: 'durability', value: 'replicated' } as const;
    stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)), unflushed);
    await stage.pass(100);
    for (const text of ['a', 'b', 'c']) await stage.produce(8, text);
    const deleting = stage.handle(8).deleteRecords({ before: undefined, leaderEpoch: undefined, deadlineMs: 1e9 });
    expect(await stage.stage.waitFor(deleting)).toEqual({ type: 'done', logStartOffset: 3 });
    stage.manager = undefined;
    stage.stage.powerFailure();
    await stage.start();
    await stage.pass(100);
    expect(await stage.produce(8, 'd'), `seed ${seed}`).toEqual({ type: 'done', baseOffset: 3, logStartOffset: 3 });
    expect(stage.faults).toEqual([]);
  }
});

test('a deleted topic is removed from disk, also when the broker was down during the deletion', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(
    created(8, 'here'),
    partitionCreated(8, partitionOn(1)),
    created(9, 'there'),
    partitionCreated(9, partitionOn(1)),
  );
  await stage.pass(100);
  await stage.produce(8, 'a');
  stage.commit({ type: 'topic-deleted', topicId: topicOf(8) });
  expect(stage.find(8)).toEqual({ type: 'no-such-partition' });
  await stage.pass(100);
  expect(await stage.folders()).not.toContain(nameOf(8));
  await stage.stop();
  stage.commit({ type: 'topic-deleted', topicId: topicOf(9) });
  expect(await stage.folders()).toContain(nameOf(9));
  await stage.start();
  await stage.pass(200_000);
  const remaining = (await stage.folders()).filter((name) => name.includes('-0'));
  expect(remaining).toEqual([]);
  expect(stage.faults).toEqual([]);
});

/** Places the replica of topic 8 again, on the same broker and the same disk. */
function placeAgain(stage: ReplicaManagerHarness): string {
  const { replicas, leaderEpoch: led, partitionEpoch: at } = stage.partition(8);
  const placed = replicas.map((replica) => ({ ...replica, placedAt: undefined }));
  stage.commit(partitionChanged(8, [led + 1, at + 1], { leader: brokerId(1), replicas: placed }));
  return `${nameOf(8)}-${stage.image.revision}`;
}

test('P20: a replica that is placed again starts with an empty log, also after a crash at any point', async () => {
  for (let delayMs = 0; delayMs < 12; delayMs += 1) {
    const stage = new ReplicaManagerHarness(delayMs + 1);
    await stage.start();
    stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
    await stage.pass(100);
    for (const text of ['a', 'b']) await stage.produce(8, text);
    const names = [placeAgain(stage)];
    await stage.pass(delayMs);
    stage.manager = undefined;
    stage.stage.powerFailure();
    await stage.start();
    await stage.pass(100);
    expect(await stage.produce(8, 'c'), `crash after ${delayMs} ms`).toMatchObject({ baseOffset: 0 });
    names.push(placeAgain(stage));
    await stage.pass(100);
    expect(await stage.produce(8, 'd')).toMatchObject({ baseOffset: 0 });
    const logs = (await stage.folders()).filter((name) => name.startsWith(nameOf(8)) && !name.endsWith('.deleted'));
    expect(logs).toEqual(names.slice(1));
    await stage.stop();
    await stage.start();
    await stage.pass(100);
    expect(await stage.produce(8, 'e')).toMatchObject({ baseOffset: 1 });
    expect(stage.faults).toEqual([]);
  }
});

test('a replica that is placed again while its broker starts does not exist twice', async () => {
  for (let delayMs = 0; delayMs < 130; delayMs += 5) {
    const stage = new ReplicaManagerHarness();
    await stage.start();
    stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
    await stage.pass(100);
    await stage.produce(8, 'a');
    await stage.stop();
    const { disk } = stage.stage;
    disk.knobs = { ...disk.knobs, latency: { ...disk.knobs.latency, folder: { msMin: 10, msMean: 1 } } };
    stage.stage.clock.callAfterMs(delayMs, () => placeAgain(stage));
    await stage.start();
    await stage.pass(5000);
    expect(await stage.produce(8, 'b'), `placed after ${delayMs} ms`).toMatchObject({ baseOffset: 0 });
    expect(stage.faults).toEqual([]);
  }
});

test('P20: a log is not deleted by metadata that is older than the log', async () => {
  const stage = new ReplicaManagerHarness();
  const name = `${nameOf(8)}-1000`;
  await stage.stage.waitFor(stage.stage.ports.disk.makeFolder(`${folder}/${name}`));
  await stage.start();
  await stage.pass(100);
  expect(await stage.folders()).toContain(name);
  expect(stage.faults.map(String)).toEqual([
    'FaultError: a log is newer than the metadata; restore the newest metadata',
  ]);
});

test('a broker does not choose between two logs of the same replica', async () => {
  const stage = new ReplicaManagerHarness();
  for (const name of [nameOf(8), `${nameOf(8)}-1`])
    await stage.stage.waitFor(stage.stage.ports.disk.makeFolder(`${folder}/${name}`));
  await expect(stage.start()).rejects.toThrow('two folders contain logs of the same replica');
});

test('a folder that is not a partition is left unchanged', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.stage.waitFor(stage.stage.ports.disk.makeFolder(`${folder}/notes of the operator`));
  await stage.start();
  await stage.pass(100_000);
  expect(await stage.folders()).toContain('notes of the operator');
});

test('configs apply without a restart: old records expire, and segments get the configured size', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await stage.pass(100);
  for (let at = 0; at < 20; at += 1) await stage.produce(8, `text ${at}`.padEnd(60_000, 'x'));
  const [driver] = stage.manager?.drivers() ?? [];
  expect(driver?.log.segments.length).toBe(1);
  const resource = { scope: 'topic', topicId: topicOf(8) } as const;
  stage.commit(
    { type: 'config-set', resource, name: 'segment.bytes', value: String(1024 * 1024) },
    { type: 'config-set', resource, name: 'retention.ms', value: '1000' },
  );
  expect(stage.image.configs.get(configKey(resource))?.size).toBe(2);
  for (let at = 0; at < 20; at += 1) await stage.produce(8, `more ${at}`.padEnd(60_000, 'x'));
  expect(driver?.log.segments.length).toBeGreaterThan(1);
  await stage.pass(25_000);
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
  expect(await stage.stage.waitFor(stage.handle(8).fetch(request).outcome)).toMatchObject({
    problem: { type: 'offset-out-of-range' },
  });
  expect(stage.faults).toEqual([]);
});

test('a failed log stops the broker, with the partition and the reason', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await stage.pass(100);
  const { disk } = stage.stage;
  disk.knobs = { ...disk.knobs, fails: { ...disk.knobs.fails, sync: 1 } };
  expect(await stage.produce(8, 'a')).toEqual({ type: 'outcome-unknown', why: 'log-failed' });
  await stage.pass(100);
  expect(stage.faults.map(String)).toEqual(['FaultError: the log of a partition has failed']);
});

test('a broker without space for a new partition lets another replica lead until it has space', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(registered(2), unfenced(2));
  const { disk } = stage.stage;
  const roomy = disk.knobs;
  disk.knobs = { ...roomy, capacityBytes: disk.usedBytes };
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1, 2)));
  await stage.pass(100);
  expect([stage.find(8), stage.failureReports]).toEqual([{ type: 'disk-full' }, ['log-failed']]);
  stage.commit(partitionChanged(8, [1, 1], { leader: brokerId(2), inSync: [brokerId(2)], failed: [brokerId(1)] }));
  disk.knobs = roomy;
  await stage.pass(2000);
  expect(stage.failureReports).toEqual(['log-failed', 'repaired']);
  expect(stage.faults).toEqual([]);
});

test('a disk that does not answer one read costs neither the broker nor the log', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await stage.pass(100);
  await stage.produce(8, 'a');
  const { disk } = stage.stage;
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
  expect(await stage.stage.waitFor(stage.handle(8).fetch(request).outcome)).toEqual({ type: 'gone' });
  disk.knobs = normalSettings;
  expect(await stage.produce(8, 'b')).toMatchObject({ type: 'done' });
  expect(await stage.stage.waitFor(stage.handle(8).fetch(request).outcome)).toMatchObject({ type: 'read', next: 1 });
  expect(stage.faults).toEqual([]);
});

test('a log that its disk cannot open at broker start affects no other log, and recovers with the disk', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  stage.commit(
    created(8, 'here'),
    partitionCreated(8, partitionOn(1)),
    created(9, 'beside'),
    partitionCreated(9, partitionOn(1)),
  );
  await stage.pass(100);
  for (const topic of [8, 9]) expect(await stage.produce(topic, 'a')).toMatchObject({ type: 'done' });
  const { disk } = stage.stage;
  // After a power failure, the start reads the end of the log and the producer snapshot.
  for (const file of ['.log', '.producers']) {
    if (file === '.log') stage.stage.powerFailure();
    else await stage.stop();
    disk.failNext('read', (path) => path.includes(nameOf(8)) && path.endsWith(file));
    stage.logMessages.length = 0;
    await stage.start();
    await stage.pass(100);
    expect(stage.logMessages).toContain('could not read a log: the log stays closed until the disk can read it');
    expect([stage.find(8), stage.failureReports.at(-1)]).toEqual([{ type: 'opening' }, 'log-failed']);
    expect(await stage.produce(9, 'b')).toMatchObject({ type: 'done' });
    await stage.pass(10_000);
    expect(stage.failureReports.at(-1)).toBe('repaired');
    expect(await stage.produce(8, 'b')).toMatchObject({ type: 'done' });
  }
  expect(stage.faults).toEqual([]);
});

test('a log that cannot be opened stops the broker and is not retried forever', async () => {
  const stage = new ReplicaManagerHarness();
  await stage.start();
  const { disk } = stage.stage;
  disk.knobs = { ...disk.knobs, fails: { ...disk.knobs.fails, folder: 1 } };
  stage.commit(created(8, 'here'), partitionCreated(8, partitionOn(1)));
  await stage.pass(1000);
  expect(stage.faults.length).toBe(1);
  expect(stage.find(8)).toEqual({ type: 'opening' });
});
