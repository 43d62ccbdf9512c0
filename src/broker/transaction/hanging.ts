/**
 * Ends transactions whose marker is missing (T9). An unclean election can remove the marker of a transaction that the
 * coordinator has already completed. As a result, the transaction is open again in the log of the partition leader, and
 * consumers would wait forever for it to end. The leader therefore asks the coordinator about every transaction that
 * has been open for a long time. A group coordinator does the same for offsets that wait for the end of a transaction.
 */
import { topicIdPartitionText, type ClusterId } from '../../base/ids.ts';
import { leaderEpoch as toLeaderEpoch, offset, type Offset } from '../../base/positions.ts';
import type { OpenTransaction } from '../../partition/transactions.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import type { CheckedTransaction, TransactionParticipant } from '../../transaction/commands.ts';
import type { ApplyOutcomeRequest, ApplyOutcomeResponse } from '../../transaction/messages.ts';
import type { GroupCoordinators, PendingOffsets } from '../coordinator/groups.ts';
import type { ReplicaDriver } from '../replication/replica-driver.ts';

export interface HangingTransactionsOptions {
  readonly clusterId: ClusterId;
  readonly drivers: () => Iterable<Pick<ReplicaDriver, 'key' | 'view'>>;
  readonly groups: Pick<GroupCoordinators, 'pendingOffsets' | 'request'>;
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly check: (request: {
    readonly producerId: OpenTransaction['producerId'];
    readonly producerEpoch: number;
    readonly participant: TransactionParticipant;
    readonly openSince: Offset;
  }) => Promise<CheckedTransaction | undefined>;
  readonly applyOutcome: (request: ApplyOutcomeRequest) => Promise<ApplyOutcomeResponse | undefined>;
  readonly onFatal: (fault: unknown) => void;
}

const checkIntervalMs = 10_000;
/**
 * When a transaction has been open for this duration, the leader asks the coordinator about it. The leader repeats the
 * request at this interval while the transaction stays open.
 */
const hangingMs = 60_000;

export class HangingTransactions {
  readonly #options: HangingTransactionsOptions;
  /** For each open transaction, the time at which the leader first saw it, or last asked the coordinator about it. */
  #seenMs = new Map<string, number>();
  #timer: Timer | undefined;
  #isOver = false;

  constructor(options: HangingTransactionsOptions) {
    this.#options = options;
  }

  /** Has no effect if the checks have already started. */
  start(): void {
    if (this.#timer === undefined) this.#schedule();
  }

  stop(): void {
    this.#isOver = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    const { clock, onFatal } = this.#options;
    if (this.#isOver) return;
    this.#timer = clock.callAfterMs(checkIntervalMs, () => {
      this.#checkAll().then(() => this.#schedule(), onFatal);
    });
  }

  async #checkAll(): Promise<void> {
    const { drivers, groups, clock } = this.#options;
    const before = this.#seenMs;
    const nowMs = clock.monotonicMs();
    const due: (() => Promise<void>)[] = [];
    this.#seenMs = new Map();
    const observe = (key: string, resolve: () => Promise<void>): void => {
      const seenMs = before.get(key) ?? nowMs;
      const isDue = nowMs - seenMs >= hangingMs;
      this.#seenMs.set(key, isDue ? nowMs : seenMs);
      if (isDue) due.push(resolve);
    };
    for (const driver of drivers())
      for (const open of driver.view.role === 'leader' ? driver.view.transactions.openTransactions : []) {
        const key = `${topicIdPartitionText(driver.key)}/${open.producerId}/${open.firstOffset}`;
        observe(key, () => this.#resolve(driver, open));
      }
    for (const pending of groups.pendingOffsets())
      observe(`group ${pending.groupId}/${pending.producerId}/${pending.transaction}`, () =>
        this.#resolveOffsets(pending),
      );
    for (const resolve of due) await resolve();
  }

  /**
   * Discards a group's pending offsets if their transaction is no longer open. The transaction coordinator does not
   * store the groups of an ended transaction, so it cannot send the outcome again.
   */
  async #resolveOffsets(pending: PendingOffsets): Promise<void> {
    const { check, groups, eventLog } = this.#options;
    const { groupId, producerId, producerEpoch, transaction } = pending;
    // The offsets may belong to an earlier producer epoch, and the outcome of their transaction may still arrive.
    // Without `openSince`, the coordinator would answer only `fenced` for an earlier epoch.
    const checked = await check({ producerId, producerEpoch, participant: groupId, openSince: offset(0) });
    if ((checked?.state !== 'none' && checked?.state !== 'unknown') || this.#isOver) return;
    eventLog.emit('warn', 'discarding the offsets of a transaction that is no longer open', { ...pending });
    // T4: this abort has no effect if the group has received the transaction's outcome since the check.
    await groups.request(groupId, { type: 'end-transaction', groupId, producerId, transaction, outcome: 'abort' });
  }

  async #resolve({ key, view }: Pick<ReplicaDriver, 'key' | 'view'>, open: OpenTransaction): Promise<void> {
    const { clusterId, check, applyOutcome, eventLog } = this.#options;
    const { producerId, producerEpoch, firstOffset } = open;
    const checked = await check({ producerId, producerEpoch, participant: key, openSince: firstOffset });
    const { leaderEpoch } = view;
    // If the coordinator knows the producer, only the coordinator may end the transaction.
    if (checked?.state !== 'unknown' || leaderEpoch === undefined || this.#isOver) return;
    eventLog.emit('warn', 'aborted a transaction, because its producer no longer exists', { ...key, ...open });
    // No coordinator knows the producer, so the new marker reuses the latest coordinator epoch that this partition has
    // stored for the producer id.
    const coordinatorEpoch = toLeaderEpoch(view.transactions.coordinatorEpochOf(producerId));
    const producer = { producerId, producerEpoch, transaction: 0, coordinatorEpoch };
    await applyOutcome({
      clusterId,
      participant: key,
      outcome: 'abort',
      start: { leaderEpoch, firstOffset },
      ...producer,
    });
  }
}
