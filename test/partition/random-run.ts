/**
 * A random run of one partition, controlled by a seed. It includes crashes, power failures, slow disks, failed logs,
 * lost, repeated and reordered messages, late metadata, lost responses, fencing, leadership transfers, unclean
 * elections, replaced disks, replicas that are placed again, deleted records and transactions. The seed also decides which
 * of these faults occur, and how often.
 *
 * The run checks the invariants of `src/partition/README.md` after every step. At the end of the run, the faults stop.
 * Then all replicas must have the same log and be in sync (PL3), every request must be answered (PL1), and the log must
 * contain each batch of an idempotent producer once and in order (I1, P18).
 */
import { assert, type Facts } from '../../src/base/assert.ts';
import { offset } from '../../src/base/positions.ts';
import type { PartitionEffect, PartitionEvent } from '../../src/partition/events.ts';
import type { PartitionLimits } from '../../src/partition/options.ts';
import { randomBelow } from '../raft/random-run.ts';
import { RandomProducers } from './random-producers.ts';
import { RandomTransactions } from './random-transactions.ts';
import { TestCluster, type TestClusterOptions } from './test-cluster.ts';
import type { TestReplica } from './test-replica.ts';

/** Small limits, so that a run reaches them within a few steps. */
const tightLimits: Partial<PartitionLimits> = {
  pushBytesMax: 300,
  followerWindowBytes: 600,
  progressTimeoutMs: 100,
  attachRetryMs: 150,
  replicaLagMsMax: 400,
  unreachableMsMax: 150,
  inSyncRetryMs: 120,
  recoveryWaitMs: 200,
  producesWaitingMax: 12,
  fetchesWaitingMax: 6,
  deletesWaitingMax: 2,
  unwrittenBytesMax: 1500,
  producersMax: 6,
};

export interface RandomRunResult {
  readonly steps: number;
  /** Number of times each event happened. A fault that never happens is not tested. */
  readonly reached: ReadonlyMap<string, number>;
}

/** `observe` is called after every step. */
export function runRandomly(seed: number, actionsMax: number, observe?: Observe): RandomRunResult {
  const run = new RandomRun(seed, observe);
  for (let action = 0; action < actionsMax; action += 1) run.act();
  run.finishWithoutFaults();
  return { steps: run.steps, reached: run.reached };
}

type Action = () => void;
type Observe = TestClusterOptions['observe'];

class RandomRun {
  readonly reached = new Map<string, number>();
  steps = 0;
  readonly #below: (bound: number) => number;
  readonly #cluster: TestCluster;
  readonly #producers: RandomProducers;
  readonly #transactions: RandomTransactions;
  readonly #actions: readonly (readonly [number, Action])[];
  readonly #weightSum: number;
  readonly #isReordering: boolean;
  readonly #isReplicated: boolean;
  /**
   * Replicas that lost power although their records need not be flushed. The guarantees of the topic do not cover such
   * power failures.
   */
  readonly #unclean = new Set<TestReplica>();
  /** Only after such a loss may the partition have no leader. */
  #hasLost = false;
  #hasReplacedDisk = false;
  #plain = 0;

  constructor(seed: number, observe: Observe) {
    this.#below = randomBelow(seed);
    const below = this.#below;
    this.#transactions = new RandomTransactions(below);
    this.#isReplicated = below(4) === 0;
    const replicas = 1 + below(5);
    this.#cluster = new TestCluster({
      replicas,
      inSyncMin: 1 + below(Math.min(replicas, 3)),
      durability: this.#isReplicated ? 'replicated' : 'flushed',
      // Half of the runs evict producers often.
      limits: { ...tightLimits, producersMax: seed % 2 === 0 ? 2 : 6 },
      observe: (replica, event, effects) => {
        observe?.(replica, event, effects);
        this.#observe(event, effects);
        for (const effect of effects) this.#transactions.onEffect(this.#cluster, replica, effect);
      },
    });
    this.#cluster.isPrompt = false;
    this.#producers = new RandomProducers(3, below);
    this.#isReordering = below(2) === 0;
    for (const replica of this.#cluster.replicas) replica.isFast = below(3) === 0;
    const randomWeight = (weight: number): number => (below(2) === 0 ? 0 : 1 + below(weight));
    this.#actions = [
      [400, () => this.#deliver()],
      [200, () => this.#work()],
      [60, () => this.#tickOne()],
      [20, () => this.#tickAll()],
      [80, () => this.#spread()],
      [30, () => this.#decide()],
      [40, () => this.#produce()],
      [50, () => this.#produceAgain()],
      [randomWeight(40), () => this.#transact()],
      [20, () => this.#fetch()],
      [randomWeight(10), () => this.#delete()],
      [randomWeight(40), () => this.#drop()],
      [randomWeight(40), () => this.#repeat()],
      [randomWeight(8), () => this.#loseLink()],
      [randomWeight(6), () => this.#crash()],
      [14, () => this.#restart()],
      [randomWeight(5), () => this.#fence()],
      [12, () => this.#unfence()],
      [randomWeight(5), () => this.#moveLeader()],
      [randomWeight(3), () => this.#damage()],
      [randomWeight(2), () => this.#failLog()],
      [6, () => this.#repair()],
      [randomWeight(2), () => this.#electUnclean()],
      [randomWeight(2), () => this.#changeInSyncMin()],
      [randomWeight(1), () => this.#replaceDisk()],
      [randomWeight(3), () => this.#placeAgain()],
      [20, () => this.#keepWatermark()],
    ];
    this.#weightSum = this.#actions.reduce((sum, [weight]) => sum + weight, 0);
  }

  act(): void {
    let drawn = this.#below(this.#weightSum);
    for (const [weight, action] of this.#actions) {
      drawn -= weight;
      if (drawn >= 0) continue;
      action();
      return;
    }
  }

  finishWithoutFaults(): void {
    const cluster = this.#cluster;
    const { controller } = cluster;
    cluster.isPrompt = true;
    for (const replica of cluster.replicas) {
      replica.isFast = true;
      if (replica.isUp && replica.view.failure === 'log-failed') this.#reopen(replica);
      if (!replica.isUp) this.#restartNow(replica);
      controller.unfence(replica.brokerId);
      if (!replica.isUp) continue;
      // A repair waits for calls of the log that are in progress.
      replica.performAllEffects();
      if (replica.view.failure === 'damaged') this.#repairNow(replica);
    }
    for (const proposal of cluster.proposals) cluster.decide(proposal);
    cluster.onMetadataChanged();
    cluster.run(4000);
    if (controller.leader !== undefined) this.#startAll();
    const mayWait = this.#hasReplacedDisk || (this.#hasLost && !this.#isReplicated);
    assert(
      mayWait || controller.leader !== undefined,
      'PL2: a replica that lost no acknowledged record needs no operator',
      () => ({
        ...controller.committed,
      }),
    );
    if (controller.leader === undefined) this.#choose(this.#pickCandidate(() => true));
    cluster.run(4000);
    this.#startAll();
    cluster.run(4000);
    const leader = cluster.leader();
    // The limit of delayed requests is small.
    for (let round = 0; round < 4; round += 1) {
      this.#producers.finish(cluster, leader);
      cluster.run(1000);
    }
    this.#transactions.finish(cluster, leader);
    checkRecovered(cluster, leader);
    if (controller.current.uncleanEpoch !== undefined) return;
    checkNothingLost(cluster, leader);
    this.#producers.check(cluster.invariants.history.batches);
  }

  #observe(event: PartitionEvent, effects: readonly PartitionEffect[]): void {
    this.steps += 1;
    this.#reach(event.type === 'message' ? event.message.type : event.type);
    for (const effect of effects) {
      this.#producers.onEffect(effect);
      if (effect.type === 'send') continue;
      this.#reach('problem' in effect ? `${effect.type}: ${effect.problem.type}` : effect.type);
    }
  }

  #reach(what: string): void {
    this.reached.set(what, (this.reached.get(what) ?? 0) + 1);
  }

  #pick(wanted: (replica: TestReplica) => boolean = ({ isUp }) => isUp): TestReplica | undefined {
    const found = this.#cluster.replicas.filter(wanted);
    return found[this.#below(Math.max(1, found.length))];
  }

  /** Usually returns a replica that considers itself the leader. */
  #pickLeader(): TestReplica | undefined {
    if (this.#below(10) === 0) return this.#pick();
    return this.#pick((replica) => replica.isUp && replica.view.role === 'leader');
  }

  #deliver(): void {
    const { letters } = this.#cluster;
    const letter = letters[this.#isReordering ? this.#below(Math.min(3, letters.length || 1)) : 0];
    if (letter !== undefined) this.#cluster.deliver(letter);
  }

  #work(): void {
    this.#pick((replica) => replica.isUp && replica.hasPendingEffects)?.performOneEffect(this.#below(4));
  }

  #tickOne(): void {
    this.#pick()?.tick(this.#below(60));
  }

  #tickAll(): void {
    for (const replica of this.#cluster.replicas) replica.tick(this.#below(120));
  }

  #spread(): void {
    const replica = this.#pick();
    if (replica === undefined) return;
    // A broker may see only the newest image.
    const { length } = this.#cluster.controller.history;
    if (this.#below(5) === 0) replica.revisionsSeen = Math.max(replica.revisionsSeen, length - 1);
    this.#cluster.deliverMetadata(replica, replica.revisionsSeen + 1 + this.#below(3));
  }

  #decide(): void {
    const { proposals } = this.#cluster;
    const proposal = proposals[this.#below(Math.max(1, proposals.length))];
    if (proposal === undefined) return;
    const kind = this.#below(6);
    if (kind === 0 && !proposal.isGivenUp) this.#cluster.dropProposal(proposal);
    else this.#cluster.decide(proposal, kind !== 1);
  }

  #produce(): void {
    const leader = this.#pickLeader();
    if (leader === undefined) return;
    this.#plain += 1;
    const acks = (['none', 'leader', 'all', 'all'] as const)[this.#below(4)] ?? 'all';
    this.#cluster.produce(leader, `plain-${this.#plain}`, { acks, deadlineMs: leader.nowMs + this.#below(2000) });
  }

  #produceAgain(): void {
    const leader = this.#pickLeader();
    if (leader === undefined) return;
    this.#producers.send(this.#cluster, leader, leader.nowMs + this.#below(2000));
  }

  #transact(): void {
    const leader = this.#pickLeader();
    if (leader !== undefined) this.#transactions.act(this.#cluster, leader);
  }

  #fetch(): void {
    const replica = this.#pick();
    if (replica === undefined) return;
    const from = offset(Math.max(0, replica.view.highWatermark - 3 + this.#below(6)));
    const deadlineMs = replica.nowMs + this.#below(300);
    this.#cluster.fetch(replica, from, {
      allowFollower: this.#below(2) === 0,
      deadlineMs,
      bytesMin: 1 + this.#below(200),
      isolation: this.#below(2) === 0 ? 'read-committed' : 'read-uncommitted',
    });
  }

  #delete(): void {
    const leader = this.#pickLeader();
    if (leader === undefined) return;
    const before = offset(this.#below(leader.view.highWatermark + 2));
    if (this.#below(2) === 0) this.#cluster.deleteRecords(leader, before, leader.nowMs + this.#below(500));
    else leader.step({ type: 'retention', before });
  }

  #drop(): void {
    const { letters } = this.#cluster;
    const letter = letters[this.#below(Math.max(1, letters.length))];
    this.#cluster.drop((other) => other === letter);
  }

  #repeat(): void {
    const { letters } = this.#cluster;
    const letter = letters[this.#below(Math.max(1, letters.length))];
    if (letter !== undefined) letters.push({ ...letter });
  }

  #loseLink(): void {
    const one = this.#pick();
    const other = this.#pick();
    if (one === undefined || other === undefined || one === other) return;
    this.#cluster.drop(
      ({ from, to }) => [one.brokerId, other.brokerId].includes(from) && [one.brokerId, other.brokerId].includes(to),
    );
    one.step({ type: 'link-lost', broker: other.brokerId });
    other.step({ type: 'link-lost', broker: one.brokerId });
  }

  #crash(): void {
    const replica = this.#pick();
    if (replica === undefined) return;
    const isPower = this.#below(2) === 0;
    if (isPower && this.#isReplicated) this.#unclean.add(replica);
    this.#cluster.crash(replica, isPower ? 'power' : 'process', this.#below);
    this.#reach(isPower ? 'power cut' : 'crash');
  }

  #restart(): void {
    const replica = this.#pick(({ isUp }) => !isUp);
    if (replica !== undefined) this.#restartNow(replica);
  }

  #restartNow(replica: TestReplica, isUnfenced = this.#below(2) === 0): void {
    const hasLost = this.#unclean.delete(replica);
    this.#hasLost ||= hasLost;
    // The stored metadata revision is old, so the replica applies some revisions again.
    replica.revisionsSeen = this.#below(replica.revisionsSeen + 1);
    this.#cluster.restart(replica, { hasLost, isUnfenced });
  }

  #fence(): void {
    const replica = this.#pick(() => true);
    if (replica !== undefined) this.#cluster.fence(replica);
  }

  #unfence(): void {
    const replica = this.#pick();
    if (replica === undefined) return;
    this.#cluster.controller.unfence(replica.brokerId);
    this.#cluster.onMetadataChanged();
  }

  #moveLeader(): void {
    const replica = this.#pick();
    if (replica !== undefined && this.#cluster.controller.moveLeader(replica.brokerId))
      this.#cluster.onMetadataChanged();
  }

  #damage(): void {
    const replica = this.#pick(({ isUp, log }) => isUp && log.written > 0);
    if (replica?.view.failure !== undefined) return;
    replica?.step({ type: 'damage-found', from: offset(0), to: replica.log.written });
  }

  #failLog(): void {
    const replica = this.#pick();
    if (replica?.view.failure === undefined) replica?.failLog();
  }

  #repair(): void {
    const replica = this.#pick((found) => found.isUp && found.view.failure !== undefined);
    if (replica?.view.failure === 'log-failed') this.#reopen(replica);
    else if (replica?.view.failure === 'damaged') this.#repairNow(replica);
  }

  #repairNow(replica: TestReplica): void {
    if (replica.log.hasCalls) return;
    replica.step(replica.log.repaired());
    this.#cluster.controller.reportRecovery(replica.brokerId);
    this.#cluster.onMetadataChanged();
  }

  /** Opens the log again without a new registration. The log may have lost unflushed records. */
  #reopen(replica: TestReplica): void {
    // With durability=replicated, a log that lost written records needs a new registration of its broker.
    replica.reopen(() => (this.#isReplicated ? undefined : replica.log.powerFailure(this.#below)));
    replica.revisionsSeen = Math.max(0, replica.revisionsSeen - 1);
    this.#cluster.controller.reportRecovery(replica.brokerId);
    this.#cluster.onMetadataChanged();
    this.#reach('reopened');
  }

  #electUnclean(): void {
    if (this.#cluster.controller.leader !== undefined) return;
    const replica = this.#pickCandidate((found) => found.isUp && found.view.failure === undefined);
    if (replica !== undefined && this.#cluster.controller.broker(replica.brokerId).isActive) this.#choose(replica);
  }

  /** An empty replica is elected only if no replica has records. */
  #pickCandidate(wanted: (replica: TestReplica) => boolean): TestReplica | undefined {
    const withRecords = this.#cluster.replicas.filter((replica) => this.#cluster.hasRecords(replica));
    const candidates = withRecords.length === 0 ? this.#cluster.replicas : withRecords.filter(wanted);
    return candidates[this.#below(Math.max(1, candidates.length))];
  }

  #choose(replica: TestReplica | undefined): void {
    if (replica === undefined) return;
    this.#cluster.electUnclean(replica);
    this.#reach('unclean election');
  }

  #changeInSyncMin(): void {
    const { controller, replicas } = this.#cluster;
    controller.changeInSyncMin(1 + this.#below(replicas.length));
    this.#cluster.onMetadataChanged();
  }

  #replaceDisk(): void {
    const replica = this.#pick();
    if (replica === undefined) return;
    this.#cluster.crash(replica);
    this.#cluster.replaceDisk(replica);
    this.#hasReplacedDisk = true;
    this.#reach('replaced disk');
  }

  #placeAgain(): void {
    const replica = this.#pick();
    if (replica !== undefined && this.#cluster.placeAgain(replica)) this.#reach('placed again');
  }

  /** A broker with a replaced disk gets its replica only if the broker is active and another replica leads. */
  #startAll(): void {
    for (const replica of this.#cluster.replicas) if (!replica.isUp) this.#restartNow(replica, true);
    for (const { brokerId } of this.#cluster.replicas) this.#cluster.controller.unfence(brokerId);
    this.#cluster.onMetadataChanged();
  }

  #keepWatermark(): void {
    const replica = this.#pick();
    if (replica !== undefined) replica.log.keptWatermark = replica.view.highWatermark;
  }
}

/** Checks the partition some time after the last fault. */

export function checkRecovered(cluster: TestCluster, leader: TestReplica): void {
  const { controller, replicas } = cluster;
  const facts = (): Facts => ({
    leader: leader.brokerId,
    controller: controller.committed,
    replicas: replicas.map(({ view }) => [
      view.role,
      view.isFollowing,
      view.logEndOffset,
      view.highWatermark,
      view.failure,
    ]),
  });
  assert(leader.view.isEstablished, 'PL2: after healing the partition is led', facts);
  assert(controller.inSync.length === replicas.length, 'PL3: all replicas are in sync again', facts);
  for (const { view, wakeMs, nowMs } of replicas) {
    assert(view.highWatermark === leader.view.logEndOffset, 'PL3: every record reaches all replicas', facts);
    assert(
      view.logStartOffset === leader.view.logStartOffset,
      'P15: all replicas have the same log start offset',
      facts,
    );
    assert(view.delayedProduceCount === 0, 'PL1: every produce request is answered', facts);
    assert(wakeMs === undefined || wakeMs > nowMs, 'an idle partition requests no tick', facts);
  }
}

/** P1: the log contains every committed record, except records that an unclean election gave up. */
export function checkNothingLost({ invariants }: TestCluster, { log }: TestReplica): void {
  for (const batch of invariants.history.acknowledged) {
    const held = log.batches.find(({ baseOffset }) => baseOffset === batch.baseOffset);
    const isInLog = held === undefined ? batch.baseOffset < log.localStart : held.ownedBytes === batch.ownedBytes;
    assert(isInLog, 'P1: acknowledged records are in the log', () => ({ baseOffset: batch.baseOffset }));
  }
}
