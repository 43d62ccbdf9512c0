/**
 * Sends a command until a voter responds: first to the last known leader, and then to the next voter, always with the
 * same request id. The request id ensures that the cluster applies the write only once.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { brokerEpoch, type LogIndex } from '../../src/base/positions.ts';
import type { ClusterId, VoterId } from '../../src/base/ids.ts';
import type { ControlReply } from '../../src/metadata/controller-events.ts';
import type { MetadataRequest } from '../../src/metadata/commands.ts';
import type { LeaderReply, LeaderRequest } from '../../src/raft/leader-request.ts';
import {
  controlCall,
  controlReply,
  countOne,
  countReply,
  registerCounter,
  type CountReply,
} from '../quorum/producer-id-counter.ts';
import type { VoterCalls } from './voter-calls.ts';

/** Timeout of one attempt. */
const attemptMsMax = 400;
/**
 * Delay between attempts. The delay doubles after each attempt up to the maximum, so that voters have time for an
 * election.
 */
const retryMsMin = 10;
const retryMsMax = 160;
const giveUpMs = 30_000;

export interface CompletedWrite<Reply> {
  readonly reply: Reply;
  /** Log index of the entry that the write created. */
  readonly index: LogIndex;
  readonly attempts: number;
  /** Start of the successful attempt. Earlier attempts may have failed because of a fault. */
  readonly sentMs: number;
  readonly answeredMs: number;
}

export class RetryingWriter {
  readonly #clusterId: ClusterId;
  readonly #voters: () => readonly VoterCalls[];
  #leader: VoterId | undefined;
  #turn = 0;
  #registration: Promise<CompletedWrite<ControlReply> | undefined> | undefined;

  constructor(clusterId: ClusterId, voters: () => readonly VoterCalls[]) {
    this.#clusterId = clusterId;
    this.#voters = voters;
  }

  /** Adds one to the counter. Returns undefined if no voter responded within the time limit. */
  async count(requestId: string): Promise<CompletedWrite<CountReply> | undefined> {
    const registered = await this.#registered();
    if (registered === undefined) return undefined;
    const answered = await this.write(countOne(requestId, brokerEpoch(registered.index)));
    return answered === undefined ? undefined : { ...answered, reply: countReply(answered.reply) };
  }

  /**
   * Returns undefined if no voter responded within the time limit. Without a response, the outcome of the write is
   * unknown.
   */
  async write(request: MetadataRequest): Promise<CompletedWrite<ControlReply> | undefined> {
    const call = controlCall(request);
    const endMs = performance.now() + giveUpMs;
    for (let attempts = 1; performance.now() < endMs; attempts += 1) {
      const sentMs = performance.now();
      const answer = await this.#attempt(call);
      if (answer?.type === 'done') {
        const { index } = answer;
        return { reply: controlReply(answer.reply), index, attempts, sentMs, answeredMs: performance.now() };
      }
      await delay(Math.min(retryMsMin * 2 ** (attempts - 1), retryMsMax));
    }
    return undefined;
  }

  #registered(): Promise<CompletedWrite<ControlReply> | undefined> {
    this.#registration ??= this.write(registerCounter(this.#clusterId));
    return this.#registration;
  }

  async #attempt(call: LeaderRequest): Promise<LeaderReply | undefined> {
    const voters = this.#voters();
    const knownLeader = voters.find(({ addresses }) => addresses.voterId === this.#leader);
    const asked = knownLeader ?? voters[this.#turn++ % voters.length];
    if (asked === undefined) return undefined;
    const answer = await asked.ask(this.#clusterId, call, attemptMsMax);
    this.#learn(asked.addresses.voterId, answer.ok ? answer.value : undefined);
    return answer.ok ? answer.value : undefined;
  }

  #learn(asked: VoterId, answer: LeaderReply | undefined): void {
    if (answer?.type === 'done') this.#leader = asked;
    else if (answer?.type === 'refused' && answer.problem.type === 'not-leader') {
      const { leader } = answer.problem;
      this.#leader = leader === asked ? undefined : leader;
    } else if (this.#leader === asked) this.#leader = undefined;
  }
}
