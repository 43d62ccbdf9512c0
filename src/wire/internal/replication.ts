/**
 * Messages between the replicas of two brokers: `odradek.internal.v1.ReplicateRequest` and `ReadBatchesRequest`.
 * ReverseWriter encodes the two most frequent messages, `push` and `progress`, so that the batches do not have to be
 * copied. The codec does not validate the batches.
 */
import { mergeAdjacentParts } from '../../base/adjacent-parts.ts';
import { assertUnreachable } from '../../base/assert.ts';
import type { ErrorName } from '../../base/errors.ts';
import {
  parseBrokerId,
  parseClusterId,
  parseDirectoryId,
  parseProducerId,
  parseTopicId,
  transactionPartitions,
} from '../../base/ids.ts';
import { parseBrokerEpoch, parseLeaderEpoch, parseLogIndex, parseOffset } from '../../base/positions.ts';
import { isPosition, parsePosition } from '../../base/result.ts';
import type { Status } from '../../base/status.ts';
import type {
  AttachMessage,
  ControlMessage,
  DivergedMessage,
  PartitionMessage,
  PartitionMessageFrame,
  PartitionNumber,
  ProgressMessage,
  PushMessage,
  ReadBatchesRequest,
  ReadBatchesResponse,
  ReplicaFrame,
  ReplicaHello,
  ReplicaHelloProblem,
  ReplicaLane,
  ReplicationSession,
  ResetMessage,
  UncheckedPush,
} from '../../partition/messages.ts';
import type { ProducerState, ProducerTable, RecentBatch } from '../../partition/producer-state.ts';
import type { Codec } from '../../ports/codec.ts';
import type { OwnedParts } from '../../ports/stream.ts';
import { epochFrom, offsetFrom } from '../api/log-values.ts';
import { statusOfError } from '../error-details.ts';
import {
  decodeMessage,
  failField,
  failUnknown,
  messageCodec,
  uniqueIdFromBytes,
  uniqueIdToBytes,
  valueOrFail,
} from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count } from '../request-fields.ts';
import { ReverseWriter } from '../reverse-writer.ts';

const { ReplicaLane: WireLane } = odradek.internal.v1;

const wireLanes = {
  control: WireLane.REPLICA_LANE_CONTROL,
  tail: WireLane.REPLICA_LANE_TAIL,
  'catch-up': WireLane.REPLICA_LANE_CATCH_UP,
} as const satisfies Record<ReplicaLane, odradek.internal.v1.ReplicaLane>;

const lanesByNumber = new Map(
  Object.entries(wireLanes).map(([lane, number]) => [number as number, lane as ReplicaLane]),
);

export function replicaHelloToWire(hello: ReplicaHello): odradek.internal.v1.ReplicaHello.$Properties {
  return {
    clusterId: hello.clusterId,
    fromBrokerId: hello.from,
    fromBrokerEpoch: hello.fromEpoch,
    toBrokerId: hello.to,
    toBrokerEpoch: hello.toEpoch,
    lane: wireLanes[hello.lane],
  };
}

export function replicaHelloFromWire(message: odradek.internal.v1.ReplicaHello.$Properties): ReplicaHello {
  return {
    clusterId: valueOrFail('cluster_id', parseClusterId(message.clusterId ?? '')),
    from: valueOrFail('from_broker_id', parseBrokerId(message.fromBrokerId)),
    fromEpoch: valueOrFail('from_broker_epoch', parseBrokerEpoch(message.fromBrokerEpoch ?? 0)),
    to: valueOrFail('to_broker_id', parseBrokerId(message.toBrokerId)),
    toEpoch: valueOrFail('to_broker_epoch', parseBrokerEpoch(message.toBrokerEpoch ?? 0)),
    lane: lanesByNumber.get(message.lane ?? 0) ?? failUnknown('lane', message.lane),
  };
}

function statusOfReplicaHelloProblem(problem: ReplicaHelloProblem): Status {
  const [error, message] = describeHelloProblem(problem);
  const { type, ...facts } = problem;
  return statusOfError(error, message, { problem: type, ...facts });
}

function describeHelloProblem(problem: ReplicaHelloProblem): [ErrorName, string] {
  switch (problem.type) {
    case 'other-cluster':
      return [
        'cluster-id-mismatch',
        `the request is for cluster ${problem.named}, but this broker belongs to cluster ${problem.ours}: correct the endpoints of the brokers`,
      ];
    case 'other-broker':
      return [
        'broker-not-registered',
        `the request is for broker ${problem.named}, but this broker has the id ${problem.ours}: correct the endpoints of the brokers`,
      ];
    case 'unknown-sender':
      return ['broker-not-registered', `broker ${problem.from} is not registered in the metadata of this broker`];
    case 'other-broker-epoch':
      return [
        'stale-broker-epoch',
        `the request is for broker epoch ${problem.named}, but this broker has epoch ${problem.ours}: retry with the latest metadata`,
      ];
    case 'stale-broker-epoch':
      return [
        'stale-broker-epoch',
        `broker ${problem.from} has registered again with epoch ${problem.newest}: epoch ${problem.named} is fenced`,
      ];
    case 'future-broker-epoch':
      return [
        'stale-broker-epoch',
        `this broker knows only epoch ${problem.newest} of broker ${problem.from}, not epoch ${problem.named}: retry later`,
      ];
    default:
      return assertUnreachable(problem);
  }
}

type Wire = typeof odradek.internal.v1;
type Properties<Name extends keyof Wire> = Wire[Name] extends { encode(message: infer Message): unknown }
  ? Message
  : never;

const sequenceMax = 2 ** 31 - 1;
const producerEpochMax = 2 ** 15 - 1;
const nothing = new Uint8Array(0);

export function attachToWire(message: AttachMessage): Properties<'ReplicaAttach'> {
  const { directory, lastEpoch, logEndOffset, creditBytes } = message;
  return {
    directoryId: uniqueIdToBytes(directory),
    lastEpoch: lastEpoch ?? null,
    logEnd: logEndOffset,
    grantedBytes: creditBytes,
  };
}

export function divergedToWire({ epoch, end }: DivergedMessage): Properties<'ReplicaDiverged'> {
  return { epoch, end };
}

export function resetToWire({ logStartOffset, producers }: ResetMessage): Properties<'ReplicaReset'> {
  return {
    start: logStartOffset,
    producers: producers.producers.map(({ batches, ...producer }) => ({ ...producer, batches: [...batches] })),
    evictedProducerIdMax: producers.evictedIdMax ?? null,
    evictedProducerEpochMax: producers.evictedEpochMax,
    coordinatorEpochs: [...(producers.transactions?.coordinatorEpochs ?? [])],
  };
}

export function partitionMessageFromWire(
  partitionMessage: Properties<'PartitionSaying'>,
): ControlMessage | UncheckedPush {
  const conversation: ReplicationSession = {
    leaderEpoch: epochFrom('leader_epoch', partitionMessage.leaderEpoch),
    brokerEpoch: valueOrFail('broker_epoch', parseBrokerEpoch(partitionMessage.brokerEpoch ?? 0)),
    placedAt: valueOrFail('placed_at', parseLogIndex(partitionMessage.placedAt ?? 0)),
    session: count('session', partitionMessage.session),
  };
  if (partitionMessage.push) return pushFromWire(conversation, partitionMessage.push);
  if (partitionMessage.progress) return progressFromWire(conversation, partitionMessage.progress);
  if (partitionMessage.attach) return attachFromWire(conversation, partitionMessage.attach);
  if (partitionMessage.diverged) {
    const { epoch, end } = partitionMessage.diverged;
    return { type: 'diverged', ...conversation, epoch: epochFrom('epoch', epoch), end: offsetFrom('end', end) };
  }
  if (partitionMessage.reset) {
    const { start: logStartOffset, producers } = partitionMessage.reset;
    const { evictedProducerIdMax: evicted, evictedProducerEpochMax: evictedEpoch } = partitionMessage.reset;
    const table = {
      producers: (producers ?? []).map(producerFromWire),
      evictedIdMax:
        evicted === undefined || evicted === null
          ? undefined
          : valueOrFail('evicted_producer_id_max', parseProducerId(evicted)),
      evictedEpochMax: smallOf('evicted_producer_epoch_max', evictedEpoch, producerEpochMax),
      ...transactionsFromWire(partitionMessage.reset.coordinatorEpochs ?? []),
    };
    return { type: 'reset', ...conversation, logStartOffset: offsetFrom('start', logStartOffset), producers: table };
  }
  return failUnknown('body');
}

function transactionsFromWire(epochs: readonly number[]): Pick<ProducerTable, 'transactions'> {
  if (epochs.length === 0) return {};
  if (epochs.length !== transactionPartitions)
    failField('coordinator_epochs', epochs.length, `must have ${transactionPartitions} elements`);
  const coordinatorEpochs = epochs.map((epoch) => epochFrom('coordinator_epochs', epoch));
  return { transactions: { coordinatorEpochs, open: [], ended: [], aborted: [] } };
}

function pushFromWire(conversation: ReplicationSession, push: Properties<'ReplicaPush'>): UncheckedPush {
  const from = offsetFrom('from', push.from);
  const next = offsetFrom('next', push.next);
  if (next < from) failField('next', next, 'must not be lower than the first offset of the batches');
  return {
    type: 'push',
    ...conversation,
    from,
    nextOffset: next,
    highWatermark: offsetFrom('watermark', push.watermark),
    proposedLogStart: offsetFrom('start_wanted', push.startWanted),
    logStartOffset: offsetFrom('start', push.start),
    ownedBatches: push.batches ?? nothing,
  };
}

function progressFromWire(conversation: ReplicationSession, progress: Properties<'ReplicaProgress'>): ProgressMessage {
  const next = offsetFrom('next', progress.next);
  const durable = offsetFrom('durable', progress.durable);
  if (durable > next) failField('durable', durable, 'must not be higher than the log end offset');
  return {
    type: 'progress',
    ...conversation,
    written: next,
    durable,
    highWatermark: offsetFrom('watermark', progress.watermark),
    logStartOffset: offsetFrom('start', progress.start),
    creditBytes: count('granted_bytes', progress.grantedBytes),
  };
}

function attachFromWire(conversation: ReplicationSession, attach: Properties<'ReplicaAttach'>): AttachMessage {
  const { lastEpoch, logEnd: logEndOffset, grantedBytes: creditBytes } = attach;
  return {
    type: 'attach',
    ...conversation,
    directory: uniqueIdFromBytes('directory_id', attach.directoryId, parseDirectoryId),
    lastEpoch: lastEpoch === undefined || lastEpoch === null ? undefined : epochFrom('last_epoch', lastEpoch),
    logEndOffset: offsetFrom('log_end', logEndOffset),
    creditBytes: count('granted_bytes', creditBytes),
  };
}

/** Maximum number of recent batches in the state of one producer. A producer snapshot stores the count in one byte. */
const storedBatchesMax = 255;

function producerFromWire(producer: Properties<'ReplicaProducer'>): ProducerState {
  const batches = (producer.batches ?? []).map(recentBatchFromWire);
  if (batches.length === 0) failField('batches', 'empty', 'must contain at least one batch');
  if (batches.length > storedBatchesMax)
    failField('batches', String(batches.length), `must contain at most ${storedBatchesMax} batches`);
  return {
    producerId: valueOrFail('producer_id', parseProducerId(producer.producerId ?? 0)),
    producerEpoch: smallOf('producer_epoch', producer.producerEpoch, producerEpochMax),
    batches,
  };
}

function recentBatchFromWire(batch: Properties<'RecentProducerBatch'>): RecentBatch {
  return {
    baseSequence: smallOf('base_sequence', batch.baseSequence, sequenceMax),
    lastSequence: smallOf('last_sequence', batch.lastSequence, sequenceMax),
    baseOffset: offsetFrom('base_offset', batch.baseOffset),
    nextOffset: offsetFrom('next_offset', batch.nextOffset),
  };
}

function smallOf(field: string, value: number | null | undefined, largest: number): number {
  const number = value ?? 0;
  return isPosition(number) && number <= largest
    ? number
    : failField(field, value, `must be a number from 0 to ${largest}`);
}

const wire = odradek.internal.v1;

const readBatchesRequestCodec: Codec<ReadBatchesRequest> = messageCodec(
  wire.ReadBatchesRequest,
  ({ clusterId, key, from }) => ({
    clusterId,
    topicId: uniqueIdToBytes(key.topicId),
    partition: key.partition,
    from,
  }),
  ({ clusterId, topicId, partition, from }) => ({
    clusterId: valueOrFail('cluster_id', parseClusterId(clusterId)),
    key: {
      topicId: uniqueIdFromBytes('topic_id', topicId, parseTopicId),
      partition: valueOrFail('partition', parsePosition<number>('partition', partition)),
    },
    from: valueOrFail('from', parseOffset(from)),
  }),
);

const readBatchesResponseCodec: Codec<ReadBatchesResponse> = messageCodec(
  wire.ReadBatchesResponse,
  ({ ownedBatches, leaderEpoch }) => ({ batches: ownedBatches, leaderEpoch: leaderEpoch ?? null }),
  ({ batches, leaderEpoch }) => ({
    ownedBatches: batches,
    leaderEpoch:
      typeof leaderEpoch === 'number' ? valueOrFail('leader_epoch', parseLeaderEpoch(leaderEpoch)) : undefined,
  }),
);

export const peerBatchesCodecs = {
  readBatchesRequest: readBatchesRequestCodec,
  readBatchesResponse: readBatchesResponseCodec,
} as const;

const frameField = { numbers: 3, sayings: 4 } as const;
const messageField = {
  number: 1,
  leaderEpoch: 2,
  brokerEpoch: 3,
  session: 4,
  attach: 5,
  diverged: 6,
  reset: 7,
  progress: 8,
  push: 9,
  placedAt: 10,
} as const;

export const replicaFrameCodec = {
  encodeHello: (hello: ReplicaHello): OwnedParts => [
    wire.ReplicateRequest.encode({ hello: replicaHelloToWire(hello) }).finish(),
  ],

  encodeControl(
    numbers: readonly PartitionNumber[],
    sayings: readonly PartitionMessageFrame<ControlMessage>[],
  ): OwnedParts {
    const writer = new ReverseWriter();
    for (const partitionMessage of sayings.toReversed()) writeMessage(writer, partitionMessage);
    writeNumbers(writer, numbers);
    return [writer.finishOwned()];
  },

  encodePush(numbers: readonly PartitionNumber[], partitionMessage: PartitionMessageFrame<PushMessage>): OwnedParts {
    const batches = partitionMessage.message.batches.map(({ ownedBytes }) => ownedBytes);
    const writer = new ReverseWriter(batches.reduce((total, { length }) => total + length, 0));
    writeMessage(writer, partitionMessage);
    writeNumbers(writer, numbers);
    return [writer.finishOwned(), ...mergeAdjacentParts(batches)];
  },

  encodeAckRequest: (): OwnedParts => [wire.ReplicateRequest.encode({ asksForSign: true }).finish()],

  encodeLoss: (): OwnedParts => [wire.ReplicateRequest.encode({ hasLost: true }).finish()],

  encodeClose: (): OwnedParts => [wire.ReplicateRequest.encode({ isGoodbye: true }).finish()],

  encodeAck: (): OwnedParts => [wire.ReplicateResponse.encode({}).finish()],

  decode: (ownedBytes: Uint8Array) => decodeMessage(wire.ReplicateRequest, ownedBytes, frameFromWire),

  statusOfHelloProblem: statusOfReplicaHelloProblem,

  ...peerBatchesCodecs,
} as const;

function frameFromWire(message: odradek.internal.v1.ReplicateRequest.$Properties): ReplicaFrame {
  if (message.hello) return { type: 'hello', hello: replicaHelloFromWire(message.hello) };
  return {
    type: 'messages',
    requestsAck: message.asksForSign ?? false,
    isFinal: message.isGoodbye ?? false,
    hasConnectionLoss: message.hasLost ?? false,
    numbers: (message.numbers ?? []).map(partitionNumberFromWire),
    messages: (message.sayings ?? []).map((partitionMessage) => ({
      number: partitionMessage.number ?? 0,
      message: partitionMessageFromWire(partitionMessage),
    })),
  };
}

function partitionNumberFromWire(named: odradek.internal.v1.PartitionNumber.$Properties): PartitionNumber {
  const topicId = uniqueIdFromBytes('topic_id', named.topicId, parseTopicId);
  return { number: named.number ?? 0, key: { topicId, partition: named.partition ?? 0 } };
}

function writeNumbers(writer: ReverseWriter, numbers: readonly PartitionNumber[]): void {
  for (const { number, key } of numbers.toReversed()) {
    const lengthBefore = writer.length;
    writer.number(3, key.partition);
    writer.bytes(2, uniqueIdToBytes(key.topicId));
    writer.number(1, number);
    writer.close(frameField.numbers, lengthBefore);
  }
}

function writeMessage(writer: ReverseWriter, { number, message }: PartitionMessageFrame<PartitionMessage>): void {
  // The encoded length of a push must include its batches. `writer.length` already counts these batches
  // (`followingBytes`), so `lengthBefore` must be 0 for a push.
  const lengthBefore = message.type === 'push' ? 0 : writer.length;
  writeBody(writer, message);
  // `placedAt` has the highest field number, but is encoded before the batches of a push. The reason is that the
  // batches must be the last bytes of the message.
  writer.number(messageField.placedAt, message.placedAt);
  writer.number(messageField.session, message.session);
  writer.number(messageField.brokerEpoch, message.brokerEpoch);
  writer.number(messageField.leaderEpoch, message.leaderEpoch);
  writer.number(messageField.number, number);
  writer.close(frameField.sayings, lengthBefore);
}

function writeBody(writer: ReverseWriter, message: PartitionMessage): void {
  const lengthBefore = writer.length;
  switch (message.type) {
    case 'push':
      if (lengthBefore > 0) writer.close(6, 0);
      writeNumbersDown(writer, [
        message.from,
        message.nextOffset,
        message.highWatermark,
        message.proposedLogStart,
        message.logStartOffset,
      ]);
      return writer.close(messageField.push, 0);
    case 'progress':
      writeNumbersDown(writer, [
        message.written,
        message.durable,
        message.highWatermark,
        message.logStartOffset,
        message.creditBytes,
      ]);
      return writer.close(messageField.progress, lengthBefore);
    case 'attach':
      return writer.bytes(messageField.attach, wire.ReplicaAttach.encode(attachToWire(message)).finish());
    case 'diverged':
      return writer.bytes(messageField.diverged, wire.ReplicaDiverged.encode(divergedToWire(message)).finish());
    case 'reset':
      return writer.bytes(messageField.reset, wire.ReplicaReset.encode(resetToWire(message)).finish());
    default:
      return assertUnreachable(message);
  }
}

/** Writes the values as the fields 1, 2, 3 and so on. */
function writeNumbersDown(writer: ReverseWriter, values: readonly number[]): void {
  for (let field = values.length; field >= 1; field -= 1) writer.number(field, values[field - 1] ?? 0);
}
