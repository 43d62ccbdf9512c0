/**
 * Waits until the leaders of a new topic accept records, so that the first requests for the topic succeed.
 */
import type { TopicId } from '../../base/ids.ts';
import type { BrokerImage, MetadataImage, TopicImage } from '../../metadata/image.ts';
import { delay, type Clock } from '../../ports/clock.ts';
import { partitionsPerRequestMax } from '../../wire/api/log-values.ts';
import { replyDeadlineMs } from '../server/call-timeout.ts';
import { listOffsetsMethod, type LeaderClient } from '../log/leader-client.ts';
import type { MetadataClient } from './client.ts';
import type { RequestContext } from '../server/request-context.ts';

interface ServedTopicsContext {
  readonly metadata: MetadataClient;
  readonly leaders: LeaderClient;
  readonly clock: Clock;
}

const waitMsMax = 5000;
const pollMs = 20;

/**
 * Returns true when the leaders of all partitions accept records. Returns false after a timeout, if the client cancels
 * the call, or if the topic is deleted.
 */
export async function waitUntilServed(
  { metadata, leaders, clock }: ServedTopicsContext,
  clientContext: RequestContext,
  topicId: TopicId,
): Promise<boolean> {
  // The calls to the leaders skip the ACL checks, because the client may be allowed to create the topic but not to
  // describe it.
  const context = { ...clientContext, identity: undefined };
  const deadlineMs = Math.min(replyDeadlineMs(context.deadlineAtMs, clock), clock.monotonicMs() + waitMsMax);
  let waiting: readonly number[] | undefined;
  for (;;) {
    const found = metadata.find();
    const topic = found.ok ? found.value.image.topics.get(topicId) : undefined;
    if (!found.ok || topic === undefined) return false;
    const groups = groupByLeader(found.value.image, topic, waiting ?? [...topic.partitions.keys()]);
    const notReady = await Promise.all(
      groups.map(async ({ leader, partitions }) => {
        if (leader === undefined) return partitions;
        const latest = partitions.map((partition) => {
          return { topicId, partition, leaderEpoch: undefined, wanted: { type: 'latest' } as const };
        });
        const call = { context, deadlineMs, makeRequest: () => ({ partitions: latest }) };
        const response = await leaders.callBroker(listOffsetsMethod, leader, call);
        const results = response.ok ? response.value : [];
        return partitions.filter((_, at) => results[at] === undefined || results[at].problem !== undefined);
      }),
    );
    waiting = notReady.flat();
    if (waiting.length === 0) return true;
    if (clock.monotonicMs() + pollMs >= deadlineMs || context.cancelled.aborted) return false;
    await delay(clock, pollMs);
  }
}

interface PartitionsOfLeader {
  /** The broker that leads the partitions; undefined if the partitions have no leader. */
  readonly leader: BrokerImage | undefined;
  readonly partitions: number[];
}

/**
 * Returns one entry for each request to a leader. If a leader has too many partitions for one request, the result
 * contains several entries for this leader.
 */
function groupByLeader(
  { brokers }: MetadataImage,
  { partitions }: TopicImage,
  selected: readonly number[],
): readonly PartitionsOfLeader[] {
  const groups: PartitionsOfLeader[] = [];
  const open = new Map<BrokerImage | undefined, PartitionsOfLeader>();
  for (const partition of selected) {
    const leaderId = partitions[partition]?.leader;
    const leader = leaderId === undefined ? undefined : brokers.get(leaderId);
    let group = open.get(leader);
    if (group === undefined || group.partitions.length >= partitionsPerRequestMax) {
      group = { leader, partitions: [] };
      open.set(leader, group);
      groups.push(group);
    }
    group.partitions.push(partition);
  }
  return groups;
}
