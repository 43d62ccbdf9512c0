/**
 * Selects a voter endpoint for brokers and observers, and regularly requests a description of the quorum.
 */
import { assert } from '../base/assert.ts';
import type { ClusterId } from '../base/ids.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Codec } from '../ports/codec.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Random } from '../ports/random.ts';
import type { Channel, Network } from '../ports/stream.ts';
import { callUnary } from '../ports/unary.ts';
import type { QuorumDescription } from './client.ts';
import { controlMethods } from './control-service.ts';

/**
 * Maximum number of endpoints that a node learns from the voters, in addition to the configured endpoints. The limit is
 * low because the node tries one endpoint after the other. With many dead endpoints, a broker's session could time out
 * before the broker reaches a voter.
 */
const learnedMax = 16;

/**
 * Selects the voter to which this node sends its requests. Every voter forwards requests to the leader. Each node
 * starts with a random voter, so that the load is spread over all voters.
 */
export class VoterSelector {
  readonly #network: Network;
  readonly #endpoints: string[];
  /** Number of configured endpoints. They are the first elements of `#endpoints`, and are never removed. */
  readonly #givenCount: number;
  readonly #channels = new Map<string, Channel>();
  #at: number;

  constructor({ network, random, endpoints }: { network: Network; random: Random; endpoints: readonly string[] }) {
    assert(endpoints.length > 0, 'at least one voter endpoint must be configured');
    this.#network = network;
    this.#endpoints = [...endpoints];
    this.#givenCount = endpoints.length;
    this.#at = random.integerBelow(endpoints.length);
  }

  get current(): Channel {
    const endpoint = this.#endpoints[this.#at];
    assert(endpoint !== undefined, 'the selected voter must be in the list', { at: this.#at });
    const open = this.#channels.get(endpoint);
    if (open !== undefined) return open;
    const channel = this.#network.channel(endpoint);
    this.#channels.set(endpoint, channel);
    return channel;
  }

  /**
   * Adds the endpoints that the list does not contain yet. If the node has already learned `learnedMax` endpoints, a
   * new endpoint replaces the endpoint of a former voter.
   */
  update(endpoints: readonly string[]): void {
    for (const endpoint of endpoints) {
      if (endpoint === '' || this.#endpoints.includes(endpoint)) continue;
      if (this.#endpoints.length - this.#givenCount >= learnedMax) this.#removeOneExcept(endpoints);
      this.#endpoints.push(endpoint);
    }
  }

  /**
   * Selects the next endpoint after a call has failed. If another caller has already selected the next endpoint, the
   * method does nothing.
   */
  switchFrom(failed: Channel): void {
    if (this.#endpoints[this.#at] !== failed.endpoint) return;
    this.#at = (this.#at + 1) % this.#endpoints.length;
  }

  #removeOneExcept(endpoints: readonly string[]): void {
    const oldest = this.#endpoints.findIndex(
      (endpoint, at) => at >= this.#givenCount && at !== this.#at && !endpoints.includes(endpoint),
    );
    const removed = this.#endpoints[oldest];
    if (removed === undefined) return;
    this.#endpoints.splice(oldest, 1);
    if (this.#at > oldest) this.#at -= 1;
    this.#channels.get(removed)?.close();
    this.#channels.delete(removed);
  }

  close(): void {
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }
}

export interface QuorumMonitorOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly eventLog: EventLog;
  /** Configured peer endpoints of voters. The endpoint of one voter is enough. */
  readonly voters: readonly string[];
  readonly codec: Pick<Codec<QuorumDescription>, 'decode'>;
  readonly onVoters: (endpoints: readonly string[]) => void;
}

const describeIntervalMs = 1000;
const retryIntervalMs = 100;
const describeTimeoutMs = 1000;
const staleMsMin = 3000;
const reportAfterMs = 3000;

/**
 * Regularly requests a description of the quorum from a voter. The description contains the endpoints of all voters, so
 * the configuration needs only one correct endpoint. If no voter has answered recently, the monitor reports the leader
 * as unknown, because the leader may have changed.
 */
export class QuorumMonitor {
  readonly #options: QuorumMonitorOptions;
  readonly #voters: VoterSelector;
  readonly #onKnown: ((clusterId: ClusterId) => void)[] = [];
  readonly #startedMs: number;
  #lastDescription: QuorumDescription | undefined;
  #describedAtMs = 0;
  #isReported = false;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: QuorumMonitorOptions) {
    this.#options = options;
    this.#voters = new VoterSelector({ ...options, endpoints: options.voters });
    this.#startedMs = options.clock.monotonicMs();
  }

  /** Latest description of the quorum; undefined until a voter that belongs to a cluster has answered. */
  get description(): QuorumDescription | undefined {
    if (this.#lastDescription === undefined) return undefined;
    const isStale = this.#options.clock.monotonicMs() - this.#describedAtMs > staleMsMin;
    return isStale ? { ...this.#lastDescription, leaderId: undefined } : this.#lastDescription;
  }

  start(): void {
    void this.#describe();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#voters.close();
  }

  waitUntilKnown(): Promise<ClusterId> {
    const { clusterId } = this.#lastDescription ?? {};
    if (clusterId !== undefined) return Promise.resolve(clusterId);
    return new Promise((resolve) => {
      this.#onKnown.push(resolve);
    });
  }

  async #describe(): Promise<void> {
    const { clock, codec } = this.#options;
    const channel = this.#voters.current;
    const options = { deadlineMs: describeTimeoutMs, headers: {} };
    const reply = await callUnary(channel, { method: controlMethods.describe, request: [new Uint8Array(0)], options });
    if (this.#isStopped) return;
    const quorum = reply.ok ? codec.decode(reply.value) : undefined;
    const isAnswer = quorum?.ok === true && quorum.value.clusterId !== undefined;
    if (isAnswer) this.#onDescription(quorum.value);
    else {
      this.#voters.switchFrom(channel);
      this.#reportNoResponse(channel.endpoint);
    }
    this.#timer = clock.callAfterMs(isAnswer ? describeIntervalMs : retryIntervalMs, () => void this.#describe());
  }

  #onDescription(quorum: QuorumDescription): void {
    const endpoints = quorum.voters.map(({ peerEndpoint }) => peerEndpoint);
    this.#lastDescription = quorum;
    this.#describedAtMs = this.#options.clock.monotonicMs();
    this.#voters.update(endpoints);
    this.#options.onVoters(endpoints);
    if (quorum.clusterId !== undefined) for (const resolve of this.#onKnown.splice(0)) resolve(quorum.clusterId);
  }

  #reportNoResponse(voter: string): void {
    const { clock, eventLog, voters } = this.#options;
    const isEarly = clock.monotonicMs() - this.#startedMs < reportAfterMs;
    if (this.#lastDescription !== undefined || this.#isReported || isEarly) return;
    this.#isReported = true;
    eventLog.emit('warn', 'no voter has answered with a cluster id yet', {
      asked: voters,
      last: voter,
      remedy: 'start the voters, or correct their peer endpoints in quorum.voters',
    });
  }
}
