/**
 * Unary calls that only the leader of a partition can handle, such as a search for an offset. The client retries a
 * failed call until the deadline of the call, and sends each attempt to the current leader.
 */
import type { LeaderEpoch } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { statusOf } from '../base/status.ts';
import type { IsolationLevel } from '../base/transactions.ts';
import {
  epochEndRequestCodec,
  epochEndResponseCodec,
  listOffsetsRequestCodec,
  listOffsetsResponseCodec,
} from '../wire/api/log.ts';
import type {
  EpochEndResult,
  PartitionWithLeaderEpoch,
  OffsetSpec,
  OffsetResult,
  PartitionResult,
} from '../wire/api/log-values.ts';
import { attemptMsMax } from './cluster-calls.ts';
import type { ClientContext } from './context.ts';
import type { Deadline } from './deadline.ts';
import { errorOfPartition, errorOfStatus, unreadableReply, type OdradekError } from './errors.ts';
import type { MethodCodecs } from './nodes.ts';
import type { TopicPartition } from './topic-partition.ts';

interface LeaderCall<Request, Value> {
  readonly method: string;
  readonly request: (partition: PartitionWithLeaderEpoch) => Request;
  readonly codecs: MethodCodecs<Request, readonly PartitionResult<Value>[]>;
  /**
   * True if the call changes data. The client does not repeat such a call after a lost reply, because the leader may
   * have made the change.
   */
  readonly isChange?: boolean;
}

type LeaderCallContext = Pick<ClientContext, 'caller' | 'channels' | 'metadata'>;

export function callLeader<Request, Value>(
  { caller, channels, metadata }: LeaderCallContext,
  place: TopicPartition,
  { method: name, request, codecs, isChange = false }: LeaderCall<Request, Value>,
  time: Deadline,
): Promise<Value> {
  const { topicId, partition } = place;
  const attempt = async (): Promise<Result<Value, OdradekError>> => {
    const { endpoint } = await metadata.waitForLeader(place, time);
    const call = { method: `odradek.v1.LogService/${name}`, endpoint, isChange };
    const timeoutMs = Math.min(time.remainingMs, attemptMsMax);
    const result = await time.race(
      channels.call({ ...call, request: request({ topicId, partition, leaderEpoch: undefined }), codecs, timeoutMs }),
    );
    if (result === undefined) return refused(errorOfStatus(noReply, call));
    if (!result.ok) {
      metadata.refresh();
      return result;
    }
    const [part] = result.value;
    if (part === undefined) return refused(unreadableReply('the reply contains no partition', call));
    if (part.problem === undefined) return ok(part);
    metadata.onLeaderHint(place, part.problem.leader);
    return refused(errorOfPartition(part.problem, place));
  };
  return caller.repeat({ attempt, isRetriable: ({ retriable }) => retriable, nodeCount: () => 1 }, time);
}

const noReply = statusOf('deadline-exceeded', 'no reply before the deadline');

export function findOffset(
  context: LeaderCallContext,
  place: TopicPartition,
  wanted: OffsetSpec,
  time: Deadline,
  isolation: IsolationLevel = 'read-committed',
): Promise<OffsetResult> {
  const request = (partition: PartitionWithLeaderEpoch) => ({ isolation, partitions: [{ ...partition, wanted }] });
  const codecs = [listOffsetsRequestCodec, listOffsetsResponseCodec] as const;
  return callLeader(context, place, { method: 'ListOffsets', request, codecs }, time);
}

export function findEpochEnd(
  context: LeaderCallContext,
  place: TopicPartition,
  epoch: LeaderEpoch,
  time: Deadline,
): Promise<EpochEndResult> {
  const request = (partition: PartitionWithLeaderEpoch) => ({ partitions: [{ ...partition, epoch }] });
  const codecs = [epochEndRequestCodec, epochEndResponseCodec] as const;
  return callLeader(context, place, { method: 'GetEpochEndOffset', request, codecs }, time);
}
