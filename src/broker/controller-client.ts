/**
 * Sends the replicas' requests to the controller: changes of the in-sync replicas, and reports of failed replicas.
 */
import { topicIdPartitionText, type BrokerId, type TopicIdPartition } from '../base/ids.ts';
import type { BrokerEpoch, LeaderEpoch } from '../base/positions.ts';
import { metadataLimits } from '../metadata/limits.ts';
import type { InSyncProposal, ProposalOutcome, ReplicaFailure } from '../partition/events.ts';
import type { Clock } from '../ports/clock.ts';
import type { BrokerQuorum, ControllerOutcome } from './metadata.ts';

export interface InSyncRequest {
  readonly key: TopicIdPartition;
  readonly proposal: InSyncProposal;
}

export interface ReplicaFailureReport {
  readonly key: TopicIdPartition;
  readonly leaderEpoch: LeaderEpoch;
  /** The reason `repaired` means that the replica works again after a failure. */
  readonly reason: ReplicaFailure | 'disk-full' | 'repaired';
}

export interface ControllerClient {
  /** The promise never rejects. If no response arrives, the outcome of the request is `unknown`. */
  proposeInSync(request: InSyncRequest): Promise<ProposalOutcome>;
  reportFailure(request: ReplicaFailureReport): void;
}

export interface BatchingControllerClientOptions {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly quorum: Pick<BrokerQuorum, 'request'>;
  readonly clock: Pick<Clock, 'callSoon' | 'callAfterMs'>;
  readonly requestId: () => string;
}

interface WaitingProposal extends InSyncRequest {
  readonly resolve: (outcome: ProposalOutcome) => void;
}

const requestWaitMs = 5000;
const reportRetryMs = 500;
/** For each replica, the queue holds at most one failure report and one recovery report. */
const failureReportsMax = 2;

/**
 * Sends the requests of many replicas in one command. Many requests can occur at the same time. For example, a failed
 * broker must be removed from the in-sync replicas of many partitions.
 */
export class BatchingControllerClient implements ControllerClient {
  readonly #options: BatchingControllerClientOptions;
  #proposals: WaitingProposal[] = [];
  /**
   * The report of a failure must arrive before the report of the recovery, because the controller ignores the recovery
   * of a replica that is not marked as failed.
   */
  readonly #failureReports = new Map<string, ReplicaFailureReport[]>();
  #isReporting = false;
  #isOver = false;

  constructor(options: BatchingControllerClientOptions) {
    this.#options = options;
  }

  proposeInSync(request: InSyncRequest): Promise<ProposalOutcome> {
    return new Promise((resolve) => {
      this.#proposals.push({ ...request, resolve });
      if (this.#proposals.length === 1) this.#options.clock.callSoon(() => this.#propose());
    });
  }

  reportFailure(request: ReplicaFailureReport): void {
    const name = topicIdPartitionText(request.key);
    const earlier = this.#failureReports.get(name) ?? [];
    this.#failureReports.set(name, [...earlier, request].slice(-failureReportsMax));
    if (this.#isReporting) return;
    this.#isReporting = true;
    this.#options.clock.callSoon(() => this.#sendFailureReports());
  }

  stop(): void {
    this.#isOver = true;
    this.#failureReports.clear();
    for (const { resolve } of this.#proposals.splice(0)) resolve('unknown');
  }

  #propose(): void {
    const proposals = this.#proposals;
    this.#proposals = [];
    // Each partition has only one proposal in flight, so all proposals of a command are for different partitions.
    for (let at = 0; at < proposals.length; at += metadataLimits.partitionChangesMax)
      void this.#request(proposals.slice(at, at + metadataLimits.partitionChangesMax));
  }

  async #request(proposals: readonly WaitingProposal[]): Promise<void> {
    const { brokerId, brokerEpoch, quorum, requestId } = this.#options;
    const changes = proposals.map(({ key, proposal }) => ({ ...key, ...proposal }));
    const command = { type: 'change-in-sync', brokerId, brokerEpoch, changes } as const;
    const reply = await quorum.request({ requestId: requestId(), command }, requestWaitMs);
    proposals.forEach(({ resolve }, at) => resolve(outcomeOf(reply, at)));
  }

  #sendFailureReports(): void {
    const first = [...this.#failureReports.values()].flatMap(([request]) => request ?? []);
    const reports = first.slice(0, metadataLimits.partitionChangesMax);
    this.#isReporting = !this.#isOver && reports.length > 0;
    if (!this.#isReporting) return;
    void this.#sendReport(reports).then((isReceived) => {
      if (isReceived) this.#removeReport(reports);
      this.#options.clock.callAfterMs(isReceived ? 0 : reportRetryMs, () => this.#sendFailureReports());
    });
  }

  async #sendReport(reports: readonly ReplicaFailureReport[]): Promise<boolean> {
    const { brokerId, brokerEpoch, quorum, requestId } = this.#options;
    const partitions = reports.map(({ key, leaderEpoch, reason }) => {
      return { ...key, leaderEpoch, hasLost: reason === 'lost-records', isBack: reason === 'repaired' };
    });
    const command = { type: 'report-replica-failure', brokerId, brokerEpoch, partitions } as const;
    const { type } = await quorum.request({ requestId: requestId(), command }, requestWaitMs);
    // The controller rejects a report only if the registration of this broker has been replaced.
    // Another attempt would fail in the same way, so the broker does not send the report again.
    return type === 'done' || type === 'refused';
  }

  #removeReport(reports: readonly ReplicaFailureReport[]): void {
    for (const failed of reports) {
      const name = topicIdPartitionText(failed.key);
      const remaining = (this.#failureReports.get(name) ?? []).filter((request) => request !== failed);
      if (remaining.length === 0) this.#failureReports.delete(name);
      else this.#failureReports.set(name, remaining);
    }
  }
}

function outcomeOf(reply: ControllerOutcome, at: number): ProposalOutcome {
  if (reply.type === 'refused' || reply.type === 'not-served') return 'refused';
  // The response comes from another node, so it may have the wrong type or too few results.
  const outcome =
    reply.type === 'done' && reply.answer.type === 'in-sync-changed' ? reply.answer.outcomes[at] : undefined;
  // The outcome `stale` means that the partition has changed since this broker created the request. An earlier attempt
  // of the same request may have caused this change, so the outcome is unknown.
  return outcome === undefined || outcome === 'stale' ? 'unknown' : outcome;
}
