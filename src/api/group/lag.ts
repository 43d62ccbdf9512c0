/**
 * Adds the lag to the description of a group and to a list of groups. The lag consists of two values: the number of
 * records after the committed offset, and the age of the first of those records.
 */
import type { BrokerId, TopicId } from '../../base/ids.ts';
import { offset as toOffset, type Offset } from '../../base/positions.ts';
import { partitionsIn, type PartitionSet } from '../../group/topics.ts';
import type { BrokerImage, MetadataImage } from '../../metadata/image.ts';
import { AbortedBatches } from '../../record/aborted-batches.ts';
import { BatchHeader } from '../../record/header.ts';
import type {
  GroupDescription,
  GroupListing,
  GroupPartitionDescription,
  GroupPositions,
} from '../../wire/api/group-admin.ts';
import { partitionsPerRequestMax, type OffsetSpec, type PartitionRef } from '../../wire/api/log-values.ts';
import { fetchBatches, listOffset, listOffsetsMethod, type LeaderReads } from '../log/leader-client.ts';

const concurrentCallsMax = 32;
/** The search for the next record of a group skips at most this number of transaction markers and aborted batches. */
const skippedBatchesMax = 16;

export async function withLag(reads: LeaderReads, group: GroupDescription, wallMs: number): Promise<GroupDescription> {
  const partitions = await mapConcurrently(group.partitions, (partition) => lagOf(reads, partition, wallMs));
  return { ...group, partitions, totalLag: partitions.reduce((total, { lag = 0 }) => total + lag, 0) };
}

/** Calls `work` for several items at the same time. Returns the values in the order of the items. */
export async function mapConcurrently<Item, Value>(
  items: readonly Item[],
  work: (item: Item) => Promise<Value>,
): Promise<Value[]> {
  const values: Value[] = [];
  const remaining = items.entries();
  const worker = async (): Promise<void> => {
    for (const [at, item] of remaining) values[at] = await work(item);
  };
  await Promise.all(Array.from({ length: Math.min(concurrentCallsMax, items.length) }, worker));
  return values;
}

/**
 * Asks the leader of a partition for an offset. Returns undefined if the leader does not respond in time, or if all
 * records of the partition are older than the requested timestamp.
 */
export async function findOffset(
  reads: LeaderReads,
  partition: PartitionRef,
  wanted: OffsetSpec,
): Promise<Offset | undefined> {
  const found = await listOffset(reads, partition, wanted);
  return found.ok ? found.value.offset : undefined;
}

async function lagOf(
  reads: LeaderReads,
  partition: GroupPartitionDescription,
  wallMs: number,
): Promise<GroupPartitionDescription> {
  const end = await findOffset(reads, partition, { type: 'latest' });
  if (end === undefined) return partition;
  const from = partition.offset ?? (await findOffset(reads, partition, { type: 'earliest' }));
  if (from === undefined) return { ...partition, end };
  const next = await findNextRecord(reads, partition, { from, end });
  const lag = Math.max(0, end - next.offset);
  const sinceMs = lag === 0 ? wallMs : next.timestampMs;
  return { ...partition, end, lag, lagMs: sinceMs && Math.max(0, Math.floor(wallMs - sinceMs)) };
}

/**
 * Skips the transaction markers and aborted batches at the offset `from`. Many consumers commit the offset after their
 * last record, and a marker can be at this offset. If the marker counted as a record, a group would show a lag even
 * after it has processed all records.
 */
async function findNextRecord(
  reads: LeaderReads,
  partition: PartitionRef,
  { from, end }: { readonly from: Offset; readonly end: Offset },
): Promise<{ readonly offset: Offset; readonly timestampMs?: number }> {
  let next = from;
  for (let skipped = 0; next < end && skipped < skippedBatchesMax; skipped += 1) {
    const read = await fetchBatches(reads, partition, { from: next, bytesMax: 1, maxWaitMs: 0 });
    if (!read.ok || read.value.ownedBatches.length === 0) break;
    const header = new BatchHeader(read.value.ownedBatches);
    if (!header.isControl && !new AbortedBatches(read.value.aborted).includes(header))
      return { offset: next, timestampMs: header.baseTimestampMs };
    next = toOffset(header.nextOffset);
  }
  return { offset: next };
}

type PartitionOffsets = ReadonlyMap<TopicId, ReadonlyMap<number, Offset>>;

/**
 * Computes the total lag of each group from its committed offsets. The function sends only a few requests to each
 * broker, for all groups together. `image` contains only the topics that the client can see.
 */
export async function withTotalLag(
  reads: LeaderReads,
  image: MetadataImage,
  groups: readonly GroupListing[],
): Promise<readonly GroupListing[]> {
  const [ends, starts] = await Promise.all([
    findAllOffsets(reads, image, { type: 'latest', partitions: partitionsOf(groups, () => true) }),
    findAllOffsets(reads, image, {
      type: 'earliest',
      partitions: partitionsOf(groups, (committed) => committed === undefined),
    }),
  ]);
  return groups.map(({ positions = [], ...group }) => ({ ...group, totalLag: totalLagOf(positions, ends, starts) }));
}

function partitionsOf(
  groups: readonly GroupListing[],
  isSelected: (committed: Offset | undefined) => boolean,
): PartitionSet {
  const set = new Map<TopicId, Set<number>>();
  for (const { topicId, offsets } of groups.flatMap(({ positions = [] }) => positions)) {
    const numbers = set.get(topicId) ?? new Set();
    set.set(topicId, numbers);
    for (const [partition, committed] of offsets) if (isSelected(committed)) numbers.add(partition);
  }
  return set;
}

/** Returns the sum of the lags of all partitions, or undefined if no lag is known. */
function totalLagOf(
  positions: readonly GroupPositions[],
  ends: PartitionOffsets,
  starts: PartitionOffsets,
): number | undefined {
  let total: number | undefined;
  for (const { topicId, offsets } of positions)
    for (const [partition, committed] of offsets) {
      const end = ends.get(topicId)?.get(partition);
      const from = committed ?? starts.get(topicId)?.get(partition);
      if (end !== undefined && from !== undefined) total = (total ?? 0) + Math.max(0, end - from);
    }
  return total;
}

/**
 * Returns the earliest or the latest offset of each partition. If a leader does not respond in time, the result omits
 * its partitions.
 */
async function findAllOffsets(
  { leaders, ...call }: LeaderReads,
  image: MetadataImage,
  { type, partitions }: { readonly type: 'earliest' | 'latest'; readonly partitions: PartitionSet },
): Promise<PartitionOffsets> {
  const requests: { readonly broker: BrokerImage; readonly partitions: PartitionRef[] }[] = [];
  const openRequests = new Map<BrokerId, PartitionRef[]>();
  for (const [topicId, partition] of partitionsIn(partitions)) {
    const leader = image.topics.get(topicId)?.partitions[partition]?.leader;
    const broker = leader === undefined ? undefined : image.brokers.get(leader);
    if (broker === undefined) continue;
    let request = openRequests.get(broker.brokerId);
    if (request === undefined || request.length === partitionsPerRequestMax) {
      request = [];
      requests.push({ broker, partitions: request });
      openRequests.set(broker.brokerId, request);
    }
    request.push({ topicId, partition });
  }
  const found = new Map<TopicId, Map<number, Offset>>();
  await mapConcurrently(requests, async ({ broker, partitions: ofBroker }) => {
    const queries = ofBroker.map((partition) => ({ ...partition, leaderEpoch: undefined, wanted: { type } }));
    const makeRequest = () => ({ isolation: undefined, partitions: queries });
    const results = await leaders.callBroker(listOffsetsMethod, broker, { ...call, makeRequest });
    for (const { topicId, partition, offset } of results.ok ? results.value : []) {
      if (offset === undefined) continue;
      const ofTopic = found.get(topicId) ?? new Map<number, Offset>();
      found.set(topicId, ofTopic.set(partition, offset));
    }
  });
  return found;
}
