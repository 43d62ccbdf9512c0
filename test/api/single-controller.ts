/**
 * A quorum with the real controller and one voter, but without a log: each batch is committed as soon as it is
 * proposed.
 */
import { assert } from '../../src/base/assert.ts';
import { clusterId, directoryId, incarnationId, type BrokerId } from '../../src/base/ids.ts';
import { logIndex, nextIndex, type LogIndex } from '../../src/base/positions.ts';
import { ok, refused, type Result } from '../../src/base/result.ts';
import type { ControllerEffect, ControllerEvent, RequestOutcome } from '../../src/metadata/controller-events.ts';
import { featureDefinitions } from '../../src/metadata/features.ts';
import type { MetadataCommand, MetadataRequest } from '../../src/metadata/commands.ts';
import { MetadataController } from '../../src/metadata/controller.ts';
import { emptyImage, type MetadataDelta, type MetadataImage } from '../../src/metadata/image.ts';
import { metadataLimits } from '../../src/metadata/limits.ts';
import { MetadataReplay } from '../../src/metadata/replay.ts';
import type { MetadataQuorum, MetadataReply, RevisionProblem } from '../../src/quorum/metadata-quorum.ts';
import { idOf, registered } from '../metadata/image-fixture.ts';

export const testClusterId = clusterId('c'.repeat(32));

export class SingleController implements MetadataQuorum {
  image: MetadataImage = emptyImage;
  /** If set, the next request gets this reply. */
  nextReply: MetadataReply | undefined;
  /** If set, the next linearizable read fails with this problem. */
  hasNoLeader = false;
  /** Number of committed entries that this node does not have yet. */
  behindBy = 0;
  readonly requests: MetadataRequest[] = [];
  readonly #controller: MetadataController;
  readonly #listeners = new Set<(delta: MetadataDelta) => void>();
  readonly #ends = new Map<number, RequestOutcome>();
  #lastId = 0;

  constructor() {
    this.#controller = new MetadataController({
      clusterId: testClusterId,
      uniqueId: () => idOf(this.#nextId()),
      integerBelow: () => 0,
      features: featureDefinitions,
      peerMetadataLevels: () => new Map(),
      sessionMs: 1500,
      pendingMax: 1000,
      proposedMax: 1,
      remember: metadataLimits,
    });
    this.#step({ type: 'leads' });
  }

  request(request: MetadataRequest): Promise<MetadataReply> {
    this.requests.push(request);
    const forced = this.nextReply;
    this.nextReply = undefined;
    return Promise.resolve(forced ?? this.decide(request));
  }

  /** Decides a command synchronously, to prepare a test. */
  decide(request: MetadataRequest): MetadataReply {
    const callId = this.#nextId();
    this.#step({ type: 'request', callId, request });
    const end = this.#ends.get(callId);
    assert(end !== undefined, 'a lone controller answers at once', { request });
    if (end.type === 'done' || end.type === 'refused' || end.type === 'outcome-unknown') return end;
    return { type: 'not-served', problem: { type: 'not-leader', leader: undefined } };
  }

  /** Decides a command that must succeed. */
  requestOrFail(command: MetadataCommand): void {
    const reply = this.decide({ requestId: idOf(this.#nextId()), command });
    assert(reply.type === 'done', 'the scene can be prepared', { command, reply });
  }

  /** Registers the brokers 1 to `count`, and makes them active. */
  addBrokers(count: number): void {
    for (let number = 1; number <= count; number += 1) this.addBroker(number);
  }

  /** Each disk has its own directory id. */
  addBroker(number: number, disk = 1): void {
    const { brokerEpoch: _epoch, ...registration } = registered(number);
    const isFirst = disk === 1;
    this.requestOrFail({
      ...registration,
      type: 'register-broker',
      clusterId: testClusterId,
      incarnation: isFirst ? registration.incarnation : incarnationId(idOf(this.#nextId())),
      directories: isFirst ? registration.directories : [directoryId(idOf(this.#nextId()))],
      features: featureDefinitions.map(({ name, levelMin, levelMax }) => ({ name, levelMin, levelMax })),
    });
    this.hear(registration.brokerId, false);
  }

  /** Sends a heartbeat of a broker with the latest metadata. */
  hear(brokerId: BrokerId, isLeaving: boolean, kafkaEndpoint?: string): void {
    const broker = this.image.brokers.get(brokerId);
    assert(broker !== undefined, 'a registered broker is heard', { brokerId });
    const { revision } = this.image;
    const heartbeat = { brokerId, brokerEpoch: broker.brokerEpoch, revision, isLeaving, kafkaEndpoint };
    this.#step({ type: 'heartbeat', callId: this.#nextId(), heartbeat });
  }

  waitUntilRevision(revision: LogIndex): Promise<Result<MetadataImage, RevisionProblem>> {
    const isThere = this.image.revision >= revision;
    return Promise.resolve(isThere ? ok(this.image) : refused({ type: 'behind', revision: this.image.revision }));
  }

  currentRevision(): ReturnType<MetadataQuorum['currentRevision']> {
    return Promise.resolve(
      this.hasNoLeader
        ? refused({ type: 'not-leader', leader: undefined })
        : ok(logIndex(this.image.revision + this.behindBy)),
    );
  }

  onChange(listener: (delta: MetadataDelta) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Reports a change as after a snapshot, when all metadata may be different. */
  replaceImage(image: MetadataImage): void {
    const before = this.image;
    this.image = image;
    const none = { brokers: new Set<never>(), topicsCreated: new Set<never>(), topicsDeleted: new Set<never>() };
    const nothing = { ...none, partitions: new Map(), configs: new Set<never>(), features: new Set<never>() };
    for (const listener of this.#listeners) listener({ before, after: image, isFromSnapshot: true, ...nothing });
  }

  #nextId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }

  #step(event: ControllerEvent): void {
    for (const effect of this.#controller.step({ event, nowMs: 0, committed: this.image })) this.#perform(effect);
  }

  #perform(effect: ControllerEffect): void {
    if (effect.type === 'answer') this.#ends.set(effect.callId, effect.end);
    else if (effect.type === 'schedule-batch') this.#step({ type: 'batch-due' });
    else if (effect.type === 'confirm') this.#step({ type: 'confirmed', callId: effect.callId, isLeader: true });
    else if (effect.type === 'propose') {
      const index = nextIndex(this.image.revision);
      const replay = new MetadataReplay(this.image);
      const isVoid = !replay.addBatch(index, effect.batch);
      const delta = replay.finish();
      this.image = delta.after;
      for (const listener of this.#listeners) listener(delta);
      this.#step({ type: 'batch-ended', batchId: effect.batchId, end: { type: 'committed', index, isVoid } });
    }
  }
}
