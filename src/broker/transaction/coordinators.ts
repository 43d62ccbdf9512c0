/**
 * The coordinators of transactional producers on this broker. Each partition of the internal topic `__transactions` has
 * one coordinator, which runs on the leader of the partition. `src/transaction/README.md` describes the protocol.
 */
import { topicIdPartitionText, type BrokerId, type ClusterId, type TopicIdPartition } from '../../base/ids.ts';
import type { LeaderEpoch } from '../../base/positions.ts';
import type { MetricsPage } from '../../base/metrics.ts';
import { Semaphore } from '../../base/semaphore.ts';
import type { EventTime } from '../../base/state-machine.ts';
import type { CommitInTransaction } from '../../group/commands.ts';
import { findTopicByName, transactionsTopic } from '../../metadata/image.ts';
import { delay, type Clock } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import type { Network, StreamAcceptor } from '../../ports/stream.ts';
import { encodeMarker } from '../../record/marker.ts';
import type {
  CheckedTransaction,
  CheckTransaction,
  SendOutcomeEffect,
  TransactionCallOutcome,
  TransactionCommand,
  TransactionEffect,
  TransactionEvent,
  TransactionParticipant,
} from '../../transaction/commands.ts';
import {
  afterUncleanElection,
  TransactionCoordinator,
  transactionTickMs,
  type TransactionalProducers,
} from '../../transaction/coordinator.ts';
import type { ApplyOutcomeRequest, ApplyOutcomeResponse, TransactionStart } from '../../transaction/messages.ts';
import type { TransactionLogEntry } from '../../transaction/records.ts';
import {
  findCoordinatorOfProducer,
  findCoordinatorPartition,
  findTransactionCoordinator,
  type CoordinatorPartition,
} from '../coordinator/find-coordinator.ts';
import type { GroupCoordinators, GroupOutcome } from '../coordinator/groups.ts';
import { CoordinatorLog, type LogEntryCodec } from '../coordinator/log.ts';
import {
  CoordinatorShard,
  CoordinatorShards,
  type CoordinatorEvents,
  type ShardActions,
  type ShardOutcome,
} from '../coordinator/shard.ts';
import { findPartition, type BrokerQuorum } from '../metadata.ts';
import type { PartitionHandles, ProduceOutcome } from '../partition-handles.ts';
import type { ReplicaDriver } from '../replication/replica-driver.ts';
import { HangingTransactions } from './hanging.ts';
import { transactionCallMsMax, TransactionPeers, type TransactionCodecs } from './peers.ts';

export interface TransactionCoordinatorServiceOptions {
  readonly brokerId: BrokerId;
  readonly clusterId: ClusterId;
  readonly quorum: Pick<BrokerQuorum, 'image' | 'onChange'>;
  readonly partitionHandles: PartitionHandles;
  readonly drivers: () => Iterable<Pick<ReplicaDriver, 'key' | 'view'>>;
  readonly groups: GroupCoordinators;
  readonly network: Pick<Network, 'channel'>;
  readonly logCodec: LogEntryCodec<TransactionLogEntry>;
  readonly codecs: TransactionCodecs;
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly onFatal: (fault: unknown) => void;
}

export type TransactionOutcomes = TransactionCallOutcome | ShardOutcome;

type OwnerClaim = Pick<CheckTransaction, 'producerId' | 'participant' | 'transactionalId'>;

export interface TransactionCoordinators {
  request(transactionalId: string, command: TransactionCommand): Promise<TransactionOutcomes>;
  list(partition: number): Promise<TransactionOutcomes>;
  /**
   * Asks the coordinator of the producer for the state of the transaction. Returns undefined if the coordinator does
   * not respond.
   */
  check(request: Omit<CheckTransaction, 'type' | 'openSince'>): Promise<CheckedTransaction | undefined>;
  /** Returns true if an earlier `check` for this participant has shown that the transactional id owns the producer id. */
  isVerifiedOwner(claim: OwnerClaim): boolean;
  /**
   * Adds offsets of a group to the open transaction of a producer. This broker must be the coordinator of the group.
   */
  commitOffsets(command: CommitInTransaction, cancelled?: AbortSignal): Promise<GroupOutcome>;
  /**
   * Resolves when all partitions and groups of the producer's last transaction have received its outcome. After that,
   * consumers can read the records of a committed transaction. The method waits for at most one second.
   */
  waitUntilApplied(transactionalId: string): Promise<void>;
}

type TransactionShard = CoordinatorShard<
  TransactionCommand,
  TransactionCallOutcome,
  TransactionEvent,
  TransactionEffect
>;

interface ActiveCoordinator extends Pick<
  ShardActions<TransactionCallOutcome, TransactionEvent>,
  'isCurrent' | 'submit'
> {
  readonly leaderEpoch: LeaderEpoch;
}

const transactionEvents: CoordinatorEvents<TransactionCommand, TransactionEvent> = {
  call: (moment, callId, command) => ({ type: 'call', callId, command, ...moment }),
  callerGone: (moment, callId) => ({ type: 'caller-gone', callId, ...moment }),
  tick: (moment) => ({ type: 'tick', ...moment }),
  written: (moment) => ({ type: 'written', ...moment }),
  writeRefused: (moment) => ({ type: 'write-refused', ...moment }),
  lostLeadership: (moment) => ({ type: 'lost-leadership', ...moment }),
};

const retryMs = 20;
const retryMsMax = 1_000;
const verificationsMax = 4;
/**
 * Maximum time for which a request waits for the markers of a transaction. The limit is needed because a partition
 * without a leader cannot write its marker.
 */
const appliedWaitMsMax = 1_000;
/** Maximum number of concurrent requests that this broker sends to one other broker to end transactions. */
const endingMax = 256;
const ownersMax = 50_000;

function participantKey({ producerId, participant }: OwnerClaim): string {
  return `${producerId}/${typeof participant === 'string' ? participant : topicIdPartitionText(participant)}`;
}

export class TransactionCoordinatorService implements TransactionCoordinators {
  readonly #options: TransactionCoordinatorServiceOptions;
  readonly #peers: TransactionPeers;
  readonly #shards: CoordinatorShards<TransactionShard>;
  readonly #hanging: HangingTransactions;
  /** Transactions whose outcome this broker is sending to the participants. The keys are transactional ids. */
  readonly #applying = new Map<string, Promise<void>>();
  /** Unanswered requests for the state of a transaction. The keys contain the producer and the participant. */
  readonly #checks = new Map<string, Promise<CheckedTransaction | undefined>>();
  /**
   * Transactional ids that a coordinator has confirmed as the owner of a producer id. The keys contain the producer and
   * the participant. Without the participant in the key, a confirmation for one partition would apply to all
   * partitions. A batch could then skip its check, and overtake an earlier batch that still waits for its own check.
   */
  readonly #owners = new Map<string, string>();
  /** One semaphore for each destination, so that a broker that does not respond delays only its own partitions. */
  readonly #ending = new Map<BrokerId, Semaphore>();
  readonly #unsubscribe: () => void;
  #isOver = false;

  constructor(options: TransactionCoordinatorServiceOptions) {
    const { quorum, brokerId, network, codecs, onFatal } = options;
    this.#options = options;
    this.#peers = new TransactionPeers({
      network,
      codecs,
      findEndpoint: (broker) => quorum.image.brokers.get(broker)?.endpoints.peer,
      onCheck: ({ clusterId, ...request }) => this.#onCheck(clusterId, { type: 'check', ...request }),
      onOutcome: (request) => this.#onOutcome(request),
      onFatal,
    });
    this.#shards = new CoordinatorShards(brokerId, (coordinator) => this.#startShard(coordinator));
    this.#hanging = new HangingTransactions({
      ...options,
      check: (request) => this.#check({ type: 'check', ...request }),
      applyOutcome: (request) => this.#onOutcome(request),
    });
    this.#unsubscribe = quorum.onChange(() => this.#update());
    this.#update();
  }

  get methods(): ReadonlyMap<string, StreamAcceptor> {
    return this.#peers.methods;
  }

  request(transactionalId: string, command: TransactionCommand): Promise<TransactionOutcomes> {
    const coordinator = findTransactionCoordinator(this.#options.quorum.image, transactionalId);
    return this.#request(coordinator, command);
  }

  list(partition: number): Promise<TransactionOutcomes> {
    return this.#shards.find(partition)?.request({ type: 'list' }) ?? Promise.resolve({ type: 'not-coordinator' });
  }

  /**
   * Asks the transaction coordinator whether a transaction is open. If several batches of a producer need the answer at
   * the same time, they share one request. With separate requests, a later batch could reach the partition before an
   * earlier batch. A shared request may have been sent before the transaction began. So if a shared answer is not
   * `open`, the method asks again.
   */
  async check(request: Omit<CheckTransaction, 'type' | 'openSince'>): Promise<CheckedTransaction | undefined> {
    const { producerEpoch, transactionalId = '' } = request;
    const key = `${participantKey(request)}/${producerEpoch}/${transactionalId}`;
    const running = this.#checks.get(key);
    const checked = await (running ?? this.#startCheck(key, { type: 'check', openSince: undefined, ...request }));
    if (checked?.state === 'open' && transactionalId !== '') {
      if (this.#owners.size >= ownersMax) this.#owners.clear();
      this.#owners.set(participantKey(request), transactionalId);
    }
    if (running === undefined || checked?.state === 'open') return checked;
    return this.#check({ type: 'check', openSince: undefined, ...request });
  }

  isVerifiedOwner(claim: OwnerClaim): boolean {
    return claim.transactionalId !== undefined && this.#owners.get(participantKey(claim)) === claim.transactionalId;
  }

  /**
   * T5: the group accepts the first offsets of a transaction only after the transaction coordinator has confirmed that
   * the transaction is open.
   */
  async commitOffsets(command: CommitInTransaction, cancelled?: AbortSignal): Promise<GroupOutcome> {
    const { groupId, producerId, producerEpoch, transactionalId, addsGroup: addsParticipant = false } = command;
    let { verified } = command;
    const isOwnerUnverified =
      transactionalId !== undefined && !this.isVerifiedOwner({ producerId, participant: groupId, transactionalId });
    for (let attempts = 1; ; attempts += 1) {
      const outcome = await this.#options.groups.request(
        groupId,
        { ...command, verified, isOwnerUnverified },
        cancelled,
      );
      const isUnverified = outcome.type === 'refused' && outcome.problem.type === 'unverified-transaction';
      // A verification becomes invalid when the previous transaction of the producer ends. In that case, this method
      // verifies the transaction again.
      if (!isUnverified || attempts === verificationsMax) return outcome;
      const producer = { producerId, producerEpoch, transactionalId };
      const checked = await this.check({ ...producer, participant: groupId, addsParticipant });
      if (checked === undefined || (addsParticipant && checked.state === 'ending')) return { type: 'not-written' };
      if (checked.state === 'fenced') return { type: 'refused', problem: { type: 'fenced-producer' } };
      if (checked.state !== 'open') return outcome;
      verified = { verification: outcome.problem.verification, transaction: checked.transaction };
    }
  }

  waitUntilApplied(transactionalId: string): Promise<void> {
    const applying = this.#applying.get(transactionalId);
    if (applying === undefined) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.callAfterMs(appliedWaitMsMax, resolve);
      applying.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  writeMetrics(page: MetricsPage): void {
    const startsMs: number[] = [];
    for (const { core } of this.#shards.all)
      if (core instanceof TransactionCoordinator)
        for (const { startedMs } of core.producers.values()) if (startedMs !== undefined) startsMs.push(startedMs);
    const oldestMs = startsMs.reduce((oldest, startMs) => Math.min(oldest, startMs), Infinity);
    const ageMs = startsMs.length === 0 ? 0 : Math.max(0, this.#options.clock.wallMs() - oldestMs);
    page.write('odradek_transactions_open', {}, startsMs.length);
    page.write('odradek_transaction_age_seconds', {}, ageMs / 1000);
  }

  stop(): void {
    this.#isOver = true;
    this.#unsubscribe();
    this.#hanging.stop();
    this.#shards.stop();
    this.#peers.close();
  }

  #update(): void {
    const topic = findTopicByName(this.#options.quorum.image, transactionsTopic);
    this.#shards.update(topic);
    if (topic !== undefined) this.#hanging.start();
  }

  /**
   * The first request of a transaction usually arrives before the previous transaction has ended in all its
   * participants. The broker lets the request wait. If the broker rejected the request, the client would retry only
   * after a backoff.
   */
  async #request(
    coordinator: CoordinatorPartition | undefined,
    command: TransactionCommand,
  ): Promise<TransactionOutcomes> {
    const mayBegin = command.type === 'add' || (command.type === 'check' && command.addsParticipant === true);
    if (mayBegin && command.transactionalId !== undefined) await this.waitUntilApplied(command.transactionalId);
    const shard = this.#shards.find(coordinator?.key.partition ?? -1);
    return shard?.request(command) ?? { type: 'not-coordinator' };
  }

  #startCheck(key: string, command: CheckTransaction): Promise<CheckedTransaction | undefined> {
    const checking = this.#check(command).finally(() => this.#checks.delete(key));
    this.#checks.set(key, checking);
    return checking;
  }

  async #check(command: CheckTransaction): Promise<CheckedTransaction | undefined> {
    const { quorum, brokerId, clusterId } = this.#options;
    const leader = findCoordinatorOfProducer(quorum.image, command.producerId)?.leader;
    if (leader === undefined) return undefined;
    if (leader === brokerId) return this.#onCheck(clusterId, command);
    const { type: _type, ...request } = command;
    return this.#peers.check(leader, { clusterId, ...request });
  }

  async #onCheck(clusterId: ClusterId, command: CheckTransaction): Promise<CheckedTransaction | undefined> {
    if (clusterId !== this.#options.clusterId) return undefined;
    const coordinator = findCoordinatorOfProducer(this.#options.quorum.image, command.producerId);
    const outcome = await this.#request(coordinator, command);
    return outcome.type === 'done' && outcome.answer.type === 'checked' ? outcome.answer : undefined;
  }

  #startShard(coordinator: CoordinatorPartition): TransactionShard {
    const { clock, onFatal } = this.#options;
    const opened: { log?: CoordinatorLog<TransactionLogEntry> } = {};
    return new CoordinatorShard({
      leaderEpoch: coordinator.leaderEpoch,
      clock,
      tickMs: transactionTickMs,
      events: transactionEvents,
      load: async () => {
        const loaded = await this.#load(coordinator);
        if (loaded !== undefined) opened.log = loaded.log;
        return loaded?.core;
      },
      perform: (effect, actions) => {
        if (effect.type === 'answer') return actions.answer(effect.callId, effect.outcome);
        // The function returns no promise for this effect, so the effect does not count against the driver's limit of
        // running effects. Otherwise, transactions that wait for partitions without a leader could use up this limit.
        if (effect.type === 'send-outcome') {
          const { transactionalId } = effect;
          const applying = this.#sendOutcome({ ...actions, leaderEpoch: coordinator.leaderEpoch }, effect);
          this.#applying.set(transactionalId, applying);
          applying.then(() => {
            if (this.#applying.get(transactionalId) === applying) this.#applying.delete(transactionalId);
          }, onFatal);
          return undefined;
        }
        return actions.awaitWrite(opened.log?.write(effect.records) ?? Promise.resolve('outcome-unknown'));
      },
      onFatal,
    });
  }

  async #load({
    key,
    leaderEpoch,
  }: CoordinatorPartition): Promise<
    { readonly log: CoordinatorLog<TransactionLogEntry>; readonly core: TransactionCoordinator } | undefined
  > {
    const { quorum, partitionHandles, logCodec: codec, clock, eventLog } = this.#options;
    const partitionHandle = partitionHandles.find(key);
    if ('type' in partitionHandle) return undefined;
    const isOnlyReplica = (): boolean => findPartition(quorum.image, key)?.replicas.length === 1;
    const log = new CoordinatorLog({
      partitionHandle,
      leaderEpoch,
      codec,
      clock,
      isOnlyReplica,
      usesDiskReserve: true,
    });
    const producers: TransactionalProducers = new Map();
    const uncleanEpoch = findPartition(quorum.image, key)?.uncleanEpoch ?? 0;
    const loaded = await log.load((entry, { epoch = 0 }) => {
      if (entry.type === 'no-op') return;
      const { transactionalId, value } = entry;
      if (value === undefined) producers.delete(transactionalId);
      else producers.set(transactionalId, epoch < uncleanEpoch ? afterUncleanElection(value) : value);
    });
    if (!loaded.ok) return undefined;
    const { recordCount, unreadableCount } = loaded.value;
    const facts = { partition: topicIdPartitionText(key), producers: producers.size, records: recordCount };
    eventLog.emit('debug', 'loaded the transactional producers of a partition', facts);
    if (unreadableCount > 0)
      eventLog.emit('warn', 'skipped unreadable records of transactional producers', { unreadableCount });
    return { log, core: new TransactionCoordinator(producers) };
  }

  async #sendOutcome(coordinator: ActiveCoordinator, effect: SendOutcomeEffect): Promise<void> {
    const { transactionalId, transaction, hangingIn, partitions, groups } = effect;
    const participants: readonly TransactionParticipant[] = [...partitions, ...groups];
    await Promise.all(participants.map((participant) => this.#sendOutcomeTo(coordinator, effect, participant)));
    const eventAt = (moment: EventTime): TransactionEvent => {
      return { type: 'outcome-applied', transactionalId, transaction, hangingIn, ...moment };
    };
    while (coordinator.isCurrent() && !coordinator.submit(eventAt)) await delay(this.#options.clock, retryMs);
  }

  /**
   * Repeats the request until the participant has ended the transaction. Another coordinator may have ended this
   * transaction already, and the producer may have begun the next one. The method must not end that later transaction
   * (T4).
   */
  async #sendOutcomeTo(
    coordinator: ActiveCoordinator,
    { producerId, producerEpoch, transaction, outcome, openSince }: SendOutcomeEffect,
    participant: TransactionParticipant,
  ): Promise<void> {
    const { clusterId, clock, brokerId } = this.#options;
    const coordinatorEpoch = coordinator.leaderEpoch;
    const request = { clusterId, producerId, producerEpoch, transaction, outcome, coordinatorEpoch, participant };
    let start: TransactionStart | undefined;
    for (let waitMs = retryMs; coordinator.isCurrent();) {
      const found = this.#findLeader(participant);
      if (found === 'deleted') return;
      const sent = { ...request, start };
      const send = async (broker: BrokerId): Promise<ApplyOutcomeResponse | undefined> => {
        // The leader may have changed while the request waited for the semaphore.
        if (this.#findLeader(participant) !== broker) return undefined;
        return broker === brokerId ? this.#onOutcome(sent) : this.#peers.applyOutcome(broker, sent);
      };
      const response = found === undefined ? undefined : await this.#endingBy(found).run(() => send(found));
      if (response !== undefined && response.start === undefined) return;
      start = response?.start;
      if (start !== undefined && openSince !== undefined && start.firstOffset !== openSince) return;
      if (response !== undefined) continue;
      await delay(clock, waitMs);
      waitMs = Math.min(retryMsMax, 2 * waitMs);
    }
  }

  #endingBy(broker: BrokerId): Semaphore {
    const known = this.#ending.get(broker) ?? new Semaphore(endingMax);
    this.#ending.set(broker, known);
    return known;
  }

  #findLeader(participant: TransactionParticipant): BrokerId | 'deleted' | undefined {
    const { image } = this.#options.quorum;
    if (typeof participant === 'string') return findCoordinatorPartition(image, participant)?.leader;
    const partition = findPartition(image, participant);
    return partition === undefined ? 'deleted' : partition.leader;
  }

  async #onOutcome(request: ApplyOutcomeRequest): Promise<ApplyOutcomeResponse | undefined> {
    const { clusterId, participant, producerId, transaction, outcome, start } = request;
    if (clusterId !== this.#options.clusterId || this.#isOver) return undefined;
    if (typeof participant === 'string') {
      const command = { type: 'end-transaction', groupId: participant, producerId, transaction, outcome } as const;
      const ended = await this.#options.groups.request(participant, command);
      return ended.type === 'done' ? { start: undefined } : undefined;
    }
    if (start === undefined) return this.#findStart(participant, request);
    const written = await this.#writeMarker(participant, request, start);
    if (written?.type === 'done') return { start: undefined };
    const isOther = written?.type === 'refused' && written.problem.type === 'other-transaction';
    return isOther ? this.#findStart(participant, request) : undefined;
  }

  /**
   * Returns the first offset of the producer's open transaction in the partition. The coordinator must send this offset
   * in its next request, so that a late marker does not end a later transaction (T4).
   */
  #findStart(participant: TopicIdPartition, { producerId }: ApplyOutcomeRequest): ApplyOutcomeResponse | undefined {
    const { quorum, brokerId, partitionHandles } = this.#options;
    const partition = findPartition(quorum.image, participant);
    const handle = partitionHandles.find(participant);
    if (partition?.leader !== brokerId || 'type' in handle) return undefined;
    const firstOffset = handle.findTransaction(producerId)?.firstOffset;
    return { start: { leaderEpoch: partition.leaderEpoch, firstOffset } };
  }

  #writeMarker(
    participant: TopicIdPartition,
    { producerId, producerEpoch, coordinatorEpoch, outcome }: ApplyOutcomeRequest,
    { leaderEpoch, firstOffset }: TransactionStart,
  ): Promise<ProduceOutcome | undefined> {
    const { partitionHandles, clock } = this.#options;
    const handle = partitionHandles.find(participant);
    if ('type' in handle) return Promise.resolve(undefined);
    const identity = { producerId, producerEpoch, timestampMs: clock.wallMs() };
    const ownedBatch = encodeMarker({ outcome, coordinatorEpoch }, identity);
    const deadlineMs = clock.monotonicMs() + transactionCallMsMax;
    return new Promise((resolve) => {
      const terms = { acks: 'all', ownedBatch, leaderEpoch, deadlineMs, usesDiskReserve: true } as const;
      handle.produce({ ...terms, transactionStart: firstOffset }, resolve);
    });
  }
}
