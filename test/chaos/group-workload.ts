/**
 * `make chaos KIND=groups`: four members of a consumer group, each in a separate process, share 12 partitions with
 * constant writes. Every few seconds, the run kills or closes a member, and every fifteen seconds, it kills the group
 * coordinator.
 *
 * The members must process every record. Only a killed member may cause repeated records, starting at its last commit.
 * Other members must get the partitions of a stopped member in time.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { groupId } from '../../src/base/ids.ts';
import { connect, type OdradekClient } from '../../src/index.ts';
import {
  fetchOffsetsRequestCodec,
  fetchOffsetsResponseCodec,
  findCoordinatorRequestCodec,
  findCoordinatorResponseCodec,
} from '../../src/wire/api/group-members.ts';
import { builtProgram } from '../e2e/built-program.ts';
import type { FaultWorkloadOptions } from './fault-workload.ts';
import { GroupMember } from './group-member.ts';
import { GroupCheck } from './group-check.ts';
import { LocalQuorum, type QuorumMember } from './local-quorum.ts';
import { RecordPartitions } from './record-partitions.ts';
import { Timeline } from './timeline.ts';

const topic = 'orders';
const group = 'tills';
const partitions = 12;
const memberCount = 4;
/**
 * Time between two stops, which is longer than the reassignment after the previous stop. A member that stopped before
 * may still get partitions for one more session timeout.
 */
const memberEndMs = 8_000;
/** One of this many stopped members is closed, and the others are killed. */
const closedOneIn = 3;
const coordinatorKillMs = 15_000;
const coordinatorDownMs = 3_000;
const writeEveryMs = 10;
const watchEveryMs = 100;
const retryMs = 20;
const drainMsMax = 60_000;
/** Time until the first members have their partitions. */
const settleMs = 5_000;

export async function runGroupWorkload(options: FaultWorkloadOptions): Promise<readonly string[]> {
  const quorum = await LocalQuorum.start(3, { roles: 'quorum,broker' });
  const endpoints = quorum.members.map(({ process: each }) => each.addresses.api);
  const client = await connect({ brokers: endpoints, timeoutMs: 30_000 });
  // Brokers register a moment after the quorum has started.
  await quorum.until('a topic is created on three brokers', () =>
    client
      .admin()
      .topics.create(topic, { partitions, replicationFactor: 3, ifNotExists: true })
      .catch(() => undefined),
  );
  const workload = new GroupWorkload({ ...options, client, quorum });
  const problems = await workload.run();
  await client.close();
  await quorum.end({ keepData: problems.length > 0 });
  return problems;
}

interface GroupWorkloadParts extends FaultWorkloadOptions {
  readonly client: OdradekClient;
  readonly quorum: LocalQuorum;
}

class GroupWorkload {
  readonly #has: GroupWorkloadParts;
  readonly #timeline: Timeline;
  readonly #tally = new GroupCheck(partitions);
  readonly #places: RecordPartitions;
  readonly #program = builtProgram();
  #joined = 0;
  #coordinatorKills = 0;

  constructor(has: GroupWorkloadParts) {
    this.#has = has;
    this.#timeline = new Timeline(has.print);
    this.#places = new RecordPartitions(has.quorum.members.map(({ process: each }) => each.addresses.api));
  }

  async run(): Promise<readonly string[]> {
    const members = Array.from({ length: memberCount }, () => this.#join());
    const [written] = await Promise.all([
      this.#write(),
      this.#endMembers(members),
      this.#killCoordinators(),
      this.#watchCoordinator(),
    ]);
    const endMs = this.#timeline.nowMs + drainMsMax;
    while (this.#tally.count < written && this.#timeline.nowMs < endMs) await delay(100);
    const missing = written - this.#tally.count;
    this.#timeline.print(`${this.#joined} members joined, ${this.#coordinatorKills} coordinators killed`);
    this.#has.print(this.#timeline.describeMachine());
    for (const line of this.#tally.describe()) this.#has.print(line);
    for (const member of members) member.kill(this.#timeline.nowMs);
    this.#places.close();
    return [...(missing > 0 ? [`${missing} of ${written} records were never processed`] : []), ...this.#tally.problems];
  }

  get #isOver(): boolean {
    return this.#timeline.nowMs >= this.#has.durationMs;
  }

  #join(): GroupMember {
    this.#joined += 1;
    return new GroupMember({
      program: this.#program,
      endpoints: this.#places.endpoints.join(','),
      topic,
      group,
      onRecord: (record, by) => this.#tally.onRecord(record, { by, atMs: this.#timeline.nowMs }),
    });
  }

  /**
   * Writes to all partitions in turn, so that each partition always has new records. Resolves with the number of
   * acknowledged records.
   */
  async #write(): Promise<number> {
    const producer = this.#has.client.producer();
    const sent: Promise<unknown>[] = [];
    for (let value = 0; !this.#isOver; value += 1) {
      const partition = value % partitions;
      const sending = producer.send(topic, { value: String(value), partition });
      sent.push(sending.then(() => this.#tally.partitions[partition]?.answered(this.#timeline.nowMs)));
      await delay(writeEveryMs);
    }
    await Promise.all(sent);
    return sent.length;
  }

  async #endMembers(members: GroupMember[]): Promise<void> {
    const { random } = this.#has;
    await delay(settleMs);
    for (let turn = 1; !this.#isOver; turn += 1) {
      const at = random.integerBelow(members.length);
      if (turn % closedOneIn === 0) members[at]?.close(this.#timeline.nowMs);
      else members[at]?.kill(this.#timeline.nowMs);
      members[at] = this.#join();
      await delay(memberEndMs);
    }
  }

  async #killCoordinators(): Promise<void> {
    for (;;) {
      await delay(coordinatorKillMs - coordinatorDownMs);
      if (this.#isOver) return;
      const { process: broker } = await this.#findCoordinator();
      this.#tally.onBrokerKilled(this.#timeline.nowMs);
      this.#coordinatorKills += 1;
      await broker.kill();
      await delay(coordinatorDownMs);
      broker.start();
    }
  }

  /** Uses a request that a coordinator answers only after a write. */
  async #watchCoordinator(): Promise<void> {
    const { endpoints } = this.#places;
    for (let turn = 0; !this.#isOver; turn += 1) {
      const answer = await this.#places.call(endpoints[turn % endpoints.length] ?? '', {
        method: 'odradek.v1.GroupService/FetchOffsets',
        request: { group: groupId(group), topics: [topic] },
        requestCodec: fetchOffsetsRequestCodec,
        replyCodec: fetchOffsetsResponseCodec,
        deadlineMs: 500,
      });
      if (answer.ok) this.#tally.coordinator.answered(this.#timeline.nowMs);
      await delay(answer.ok ? watchEveryMs : retryMs);
    }
  }

  #findCoordinator(): Promise<QuorumMember> {
    const { quorum } = this.#has;
    let turn = 0;
    return quorum.until('the group has a coordinator', async () => {
      turn += 1;
      const found = await this.#places.call(this.#places.endpoints[turn % this.#places.endpoints.length] ?? '', {
        method: 'odradek.v1.GroupService/FindCoordinator',
        request: [groupId(group)],
        requestCodec: findCoordinatorRequestCodec,
        replyCodec: findCoordinatorResponseCodec,
        deadlineMs: 1_000,
      });
      const brokerId = found.ok ? found.value[0]?.brokerId : undefined;
      return quorum.members.find(({ process: each }) => Number(each.voterId) === brokerId);
    });
  }
}
