/**
 * Computes the new committed offsets when a client resets the offsets of a group. The coordinator of the group writes
 * the offsets.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { GroupId } from '../../base/ids.ts';
import { offset, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { partitionsIn } from '../../group/topics.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { OffsetResetResult, ResetOffsetsRequest, ResetTo } from '../../wire/api/group-admin.ts';
import type { CommittedOffsetResult } from '../../wire/api/group-members.ts';
import type { OffsetToSet } from '../../wire/api/group-values.ts';
import type { PartitionRef } from '../../wire/api/log-values.ts';
import type { ApiProblem } from '../server/problems.ts';
import { findOffsets, findPartitions, partitionExists, topicName } from './requests.ts';
import type { LeaderReads } from '../log/leader-client.ts';
import { findOffset, mapConcurrently } from './lag.ts';
import { noSuchPartition } from './problems.ts';

interface ResetContext extends LeaderReads {
  readonly image: MetadataImage;
  readonly wallMs: number;
  readonly offsetsOf: (group: GroupId) => Promise<Result<readonly CommittedOffsetResult[], ApiProblem>>;
}

interface PlannedReset extends OffsetResetResult {
  readonly note: string;
}

export async function planReset(
  context: ResetContext,
  { group, partitions, to }: ResetOffsetsRequest,
): Promise<Result<readonly PlannedReset[], ApiProblem>> {
  const { image, offsetsOf } = context;
  const committed = await offsetsOf(group);
  if (!committed.ok) return committed;
  const before = new Map(committed.value.map((one) => [keyOf(one), one.offset]));
  if (to.type === 'offsets') return planOffsets(image, before, to.offsets);
  const source = to.type === 'like-group' ? await offsetsOf(to.group) : committed;
  if (!source.ok) return source;
  // A group keeps the offsets of a deleted topic until the next check for expired offsets.
  const existing = source.value.filter((place) => partitionExists(image, place));
  const selected = partitions.length > 0 ? findPlaces(image, partitions) : ok(existing);
  if (!selected.ok) return selected;
  if (selected.value.length === 0) return refused(noPartitionsSelected(group));
  const sourceOffsets = new Map(source.value.map((one) => [keyOf(one), one.offset]));
  const planned: PlannedReset[] = [];
  const targets = await mapConcurrently(selected.value, async (place) => {
    const key = keyOf(place);
    return to.type === 'like-group' ? sourceOffsets.get(key) : findTarget(context, place, to, before.get(key));
  });
  for (const [at, place] of selected.value.entries()) {
    const { topicId, partition } = place;
    const after = targets[at];
    if (after !== undefined)
      planned.push({
        topicId,
        topic: topicName(image, topicId),
        partition,
        before: before.get(keyOf(place)),
        after,
        note: '',
      });
    else if (to.type !== 'like-group') return refused(leaderNotResponding(image, place));
  }
  return ok(planned.sort(byPlace));
}

/** Returns the new committed offset of a partition, or undefined if the leader of the partition does not respond. */
async function findTarget(
  context: ResetContext,
  place: PartitionRef,
  to: Exclude<ResetTo, { type: 'like-group' | 'offsets' }>,
  committed: Offset | undefined,
): Promise<Offset | undefined> {
  const first = await findOffset(context, place, { type: 'earliest' });
  const end = await findOffset(context, place, { type: 'latest' });
  if (first === undefined || end === undefined) return undefined;
  const within = (wanted: number): Offset => offset(Math.min(Math.max(wanted, first), end));
  switch (to.type) {
    case 'earliest':
      return first;
    case 'latest':
      return end;
    case 'offset':
      return within(to.offset);
    case 'shift':
      // If the group has no committed offset, the function adds `to.by` to the first offset of the partition. The group
      // would start reading at that offset.
      return within((committed ?? first) + to.by);
    case 'at-time':
      return (await findOffset(context, place, { type: 'at-time', timestampMs: to.wallMs })) ?? end;
    case 'back': {
      const timestampMs = Math.max(0, Math.floor(context.wallMs - to.ms));
      return (await findOffset(context, place, { type: 'at-time', timestampMs })) ?? end;
    }
    default:
      return assertUnreachable(to);
  }
}

function planOffsets(
  image: MetadataImage,
  before: ReadonlyMap<string, Offset>,
  offsets: readonly OffsetToSet[],
): Result<readonly PlannedReset[], ApiProblem> {
  const found = findOffsets(image, offsets);
  if (!found.ok) return found;
  const planned = found.value.map(({ topicId, partition, offset: after, note }): PlannedReset => {
    const topic = topicName(image, topicId);
    return { topicId, topic, partition, before: before.get(keyOf({ topicId, partition })), after, note };
  });
  const missing = planned.find((place) => !partitionExists(image, place));
  return missing === undefined ? ok(planned.sort(byPlace)) : refused(noSuchPartition(missing));
}

function findPlaces(
  image: MetadataImage,
  named: ResetOffsetsRequest['partitions'],
): Result<readonly PartitionRef[], ApiProblem> {
  const selected = findPartitions(image, named, (topicId) => image.topics.get(topicId)?.partitions.keys() ?? []);
  if (!selected.ok) return selected;
  const places = Array.from(partitionsIn(selected.value), ([topicId, partition]) => ({ topicId, partition }));
  const missing = places.find((place) => !partitionExists(image, place));
  if (missing !== undefined) return refused(noSuchPartition({ ...missing, topic: topicName(image, missing.topicId) }));
  return ok(places);
}

function keyOf({ topicId, partition }: PartitionRef): string {
  return `${topicId}-${partition}`;
}

function byPlace(left: PlannedReset, right: PlannedReset): number {
  if (left.topic === right.topic) return left.partition - right.partition;
  return left.topic < right.topic ? -1 : 1;
}

function noPartitionsSelected(group: GroupId): ApiProblem {
  return {
    error: 'invalid-request',
    message: `group ${JSON.stringify(group)} has no committed offsets; name the topics in the field partitions`,
    violations: [
      { field: 'partitions', description: 'the "partitions" field is empty, and the group has no committed offsets' },
    ],
  };
}

function leaderNotResponding(image: MetadataImage, { topicId, partition }: PartitionRef): ApiProblem {
  return {
    error: 'leader-not-available',
    message: `the leader of partition ${partition} of topic ${topicName(image, topicId)} does not respond; no offset was reset; retry`,
  };
}
