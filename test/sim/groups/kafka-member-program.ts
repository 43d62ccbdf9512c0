/**
 * A consumer with Kafka's classic protocol, which sends its own frames. It gives up its partitions before it joins
 * again, and when it gets no response for a session.
 */
import { assert } from '../../../src/base/assert.ts';
import type { TopicId } from '../../../src/base/ids.ts';
import { offset } from '../../../src/base/positions.ts';
import {
  findCoordinatorApi,
  heartbeatApi,
  joinGroupApi,
  leaveGroupApi,
  offsetCommitApi,
  offsetFetchApi,
  syncGroupApi,
} from '../../../src/kafka/messages/groups.ts';
import type { Api, Decoded, Encodable, Fields } from '../../../src/kafka/schema.ts';
import { delay } from '../../../src/ports/clock.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import { KafkaTestClient } from '../../kafka/kafka-client.ts';
import { fetchOnce } from '../client/log-reader.ts';
import { threeBrokers, threeKafkaListeners } from '../three-nodes.ts';
import type { PartitionOwnership } from './group-history.ts';
import { group, topic, type MemberWorld } from './member-program.ts';

const sessionMs = 6_000;
/** At least one session, so that a member without a response has stopped when the coordinator removes it. */
export const rebalanceMs = 7_000;
const heartbeatMs = 500;
const responseMsMax = 1_500;
const retryMs = 100;

interface Generation {
  readonly memberId: string;
  readonly generationId: number;
}

/** A partition of the member, with the next offset to process. */
interface Position {
  readonly ownership: PartitionOwnership;
  next: number;
  committed: number;
  /** Number of reads at a node that did not lead the partition. The number selects the next node. */
  misses: number;
}

export class KafkaMemberProgram {
  readonly #world: MemberWorld;
  readonly #ports: ProcessPorts;
  readonly #topicId: TopicId;
  readonly #partitionCount: number;
  /** Connection to the coordinator. */
  #client: KafkaTestClient | undefined;
  #memberId = '';
  #groupInstanceId: string | null = null;
  /** Every request to join has other metadata, so that it starts a new generation. Earlier commits are then rejected. */
  #joins = 0;
  /** Time at which the last accepted heartbeat was sent. */
  #lastContactMs = 0;
  #turn = 0;

  constructor(world: MemberWorld, ports: ProcessPorts, place: { topicId: TopicId; partitionCount: number }) {
    this.#world = world;
    this.#ports = ports;
    this.#topicId = place.topicId;
    this.#partitionCount = place.partitionCount;
  }

  async run(): Promise<void> {
    const { random, name, count, faultsAreOver } = this.#world;
    if (random.chance(0.5)) this.#groupInstanceId = name;
    for (;;) {
      const generation = await this.#join();
      const partitions = generation && (await this.#sync(generation));
      if (generation === undefined || partitions === undefined) {
        await delay(this.#ports.clock, retryMs);
        continue;
      }
      const positions = await this.#begin(generation, partitions);
      if (positions !== undefined) await this.#process(generation, positions);
      for (const { ownership } of positions ?? []) ownership.isOver = true;
      count('revoked');
      if (!faultsAreOver() && random.chance(0.2)) await this.#leave();
      // A program that starts again with its instance id gets its partitions back.
      else if (this.#groupInstanceId !== null && random.chance(0.3)) this.#memberId = '';
    }
  }

  async #join(): Promise<(Generation & { readonly members: readonly string[] }) | undefined> {
    this.#joins += 1;
    const joined = await this.#call(joinGroupApi, 9, rebalanceMs + responseMsMax, {
      groupId: group,
      sessionTimeoutMs: sessionMs,
      rebalanceTimeoutMs: rebalanceMs,
      memberId: this.#memberId,
      groupInstanceId: this.#groupInstanceId,
      protocolType: 'simulation',
      protocols: [{ name: 'in turn', metadata: Buffer.from(String(this.#joins)) }],
    });
    if (joined?.errorCode === 79) {
      this.#memberId = joined.memberId;
      return this.#join();
    }
    if (joined === undefined || !this.#isAccepted(joined.errorCode)) return undefined;
    const { memberId, generationId, members, skipAssignment } = joined;
    this.#memberId = memberId;
    if (skipAssignment) this.#world.count('a static member returned');
    return { memberId, generationId, members: skipAssignment ? [] : members.map((member) => member.memberId) };
  }

  /** The leader assigns the partitions in turn. One byte of an assignment is one partition. */
  async #sync({ memberId, generationId, members }: Generation & { readonly members: readonly string[] }) {
    const numbers = Array.from({ length: this.#partitionCount }, (_, partition) => partition);
    const assignments = members.map((member, at) => {
      const assignment = new Uint8Array(numbers.filter((partition) => partition % members.length === at));
      return { memberId: member, assignment };
    });
    const protocol = { protocolType: 'simulation', protocolName: 'in turn' };
    const member = { generationId, memberId, groupInstanceId: this.#groupInstanceId };
    const request = { groupId: group, ...member, ...protocol, assignments };
    const synced = await this.#call(syncGroupApi, 5, rebalanceMs + responseMsMax, request);
    return synced === undefined || !this.#isAccepted(synced.errorCode) ? undefined : [...synced.assignment];
  }

  /** Finds the committed offsets. The member has waited for the assignment, so it first renews its session. */
  async #begin(generation: Generation, partitions: readonly number[]): Promise<Position[] | undefined> {
    if (!(await this.#heartbeat(generation, this.#ports.clock.monotonicMs() + sessionMs))) return undefined;
    const { ledger, name } = this.#world;
    const owned = partitions.map((partition) => ledger.onAssigned(name, partition));
    for (;;) {
      const topics = [{ name: topic, partitionIndexes: partitions }];
      const fetched = await this.#call(offsetFetchApi, 5, responseMsMax, { groupId: group, topics, groups: [] });
      const rows = fetched?.errorCode === 0 ? fetched.topics[0]?.partitions : undefined;
      if (partitions.length === 0) return [];
      if (rows !== undefined)
        return owned.map((ownership) => {
          const row = rows.find(({ partitionIndex }) => partitionIndex === ownership.partition);
          const next = Math.max(0, row?.committedOffset ?? 0);
          return { ownership, next, committed: next, misses: 0 };
        });
      if (!(await this.#heartbeat(generation))) return undefined;
    }
  }

  async #process(generation: Generation, positions: readonly Position[]): Promise<void> {
    const { random, faultsAreOver, count } = this.#world;
    const { clock } = this.#ports;
    let heartbeatAtMs = clock.monotonicMs() + heartbeatMs;
    for (let rounds = random.integerBetween(5, 100); rounds > 0 || faultsAreOver(); rounds -= 1) {
      for (const position of positions) await this.#read(position);
      if (!this.#hasSession) {
        // A member that was paused may still commit, and the coordinator has to reject this commit.
        count('session over');
        await this.#commit(generation, positions);
        return;
      }
      if (random.chance(0.3) && !(await this.#commit(generation, positions))) return;
      if (clock.monotonicMs() >= heartbeatAtMs) {
        if (!(await this.#heartbeat(generation))) return;
        heartbeatAtMs = clock.monotonicMs() + heartbeatMs;
      }
      await delay(clock, random.exponential(50));
    }
  }

  async #read(position: Position): Promise<void> {
    const { ledger, awakeSinceMs } = this.#world;
    const { partition } = position.ownership;
    const endpoint = threeBrokers[position.misses % threeBrokers.length];
    assert(endpoint !== undefined, 'there are nodes to read from');
    const from = offset(position.next);
    const read = await fetchOnce(this.#ports.network.channel(endpoint), { topicId: this.#topicId, partition, from });
    // Another node leads the partition.
    if (read === undefined) position.misses += 1;
    const end = read?.next ?? from;
    for (; position.next < end && this.#hasSession; position.next += 1) {
      ledger.onDelivered(position.ownership, position.next, awakeSinceMs());
      ledger.onHandled(partition, position.next);
    }
  }

  get #hasSession(): boolean {
    return this.#ports.clock.monotonicMs() - this.#lastContactMs < sessionMs;
  }

  /** Returns false if the member has to join again. After a lost response, the commit may still arrive later. */
  async #commit({ memberId, generationId }: Generation, positions: readonly Position[]): Promise<boolean> {
    const { ledger, count } = this.#world;
    const commits = positions
      .filter(({ next, committed }) => next > committed)
      .map((position) => {
        const { ownership, next } = position;
        return { position, next, latest: ledger.latestNumber(ownership.partition) ?? 0 };
      });
    if (commits.length === 0) return true;
    const partitions = commits.map(({ position, next }) => {
      return { partitionIndex: position.ownership.partition, committedOffset: next, committedMetadata: '' };
    });
    const committed = await this.#call(offsetCommitApi, 8, responseMsMax, {
      groupId: group,
      generationIdOrMemberEpoch: generationId,
      memberId,
      groupInstanceId: this.#groupInstanceId,
      topics: [{ name: topic, topicId: this.#topicId, partitions }],
    });
    const errorCode = committed?.topics[0]?.partitions[0]?.errorCode;
    if (errorCode !== 0) {
      count(`commit refused: ${errorCode ?? 'no response'}`);
      return false;
    }
    for (const { position, next, latest } of commits) {
      ledger.onAcknowledged(position.ownership, next, latest);
      position.committed = next;
    }
    return true;
  }

  /** Returns false if the member has to join again. */
  async #heartbeat(
    { memberId, generationId }: Generation,
    untilMs = this.#lastContactMs + sessionMs,
  ): Promise<boolean> {
    const { clock } = this.#ports;
    while (clock.monotonicMs() < untilMs) {
      const sentMs = clock.monotonicMs();
      const request = { groupId: group, generationId, memberId, groupInstanceId: this.#groupInstanceId };
      const alive = await this.#call(heartbeatApi, 4, responseMsMax, request);
      if (alive?.errorCode === 0) {
        this.#lastContactMs = sentMs;
        return true;
      }
      // The member looks for its coordinator until its session is over.
      if (alive !== undefined && !isOfCoordinator(alive.errorCode)) return this.#isAccepted(alive.errorCode);
      await delay(clock, retryMs);
    }
    return false;
  }

  async #leave(): Promise<void> {
    const members = [{ memberId: this.#memberId, groupInstanceId: this.#groupInstanceId }];
    const left = await this.#call(leaveGroupApi, 5, responseMsMax, { groupId: group, memberId: '', members });
    if (left?.errorCode === 0) this.#world.count('closed');
    this.#memberId = '';
    await delay(this.#ports.clock, this.#world.random.exponential(1_000));
  }

  #isAccepted(errorCode: number): boolean {
    if (errorCode === 0) return true;
    this.#world.count(`error ${errorCode}`);
    // The member keeps its id only if it has to join again because of a rebalance or a new coordinator.
    if (errorCode !== 27 && !isOfCoordinator(errorCode)) this.#memberId = '';
    return false;
  }

  /** Returns undefined if there is no coordinator or no response. The next call then looks for the coordinator again. */
  async #call<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    version: number,
    waitMs: number,
    request: Encodable<Request>,
  ): Promise<Decoded<Response> | undefined> {
    this.#client ??= await this.#findCoordinator();
    const client = this.#client;
    if (client === undefined) return undefined;
    const response = await this.#withDeadline(waitMs, client.call(api, version, request));
    const { errorCode = 0 } = (response ?? {}) as { readonly errorCode?: number };
    if (response !== undefined && !isOfCoordinator(errorCode)) return response;
    client.close();
    this.#client = undefined;
    return response;
  }

  async #findCoordinator(): Promise<KafkaTestClient | undefined> {
    const { network } = this.#ports;
    this.#turn += 1;
    const endpoint = threeKafkaListeners[this.#turn % threeKafkaListeners.length] ?? '';
    const first = new KafkaTestClient(network, endpoint);
    const request = { key: group, coordinatorKeys: [] };
    const found = await this.#withDeadline(responseMsMax, first.call(findCoordinatorApi, 1, request));
    first.close();
    if (found?.errorCode !== 0) return undefined;
    return new KafkaTestClient(network, `${found.host}:${found.port}`, this.#world.clientId);
  }

  /** A call without a response is rejected when its connection ends. */
  #withDeadline<Response>(waitMs: number, call: Promise<Response>): Promise<Response | undefined> {
    return Promise.race([call.catch(() => undefined), delay(this.#ports.clock, waitMs).then(() => undefined)]);
  }
}

/** The group is loading, or another broker coordinates it. */
function isOfCoordinator(errorCode: number): boolean {
  return [14, 15, 16].includes(errorCode);
}
