/**
 * Errors that LogService returns for single partitions of a request.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type {
  FetchOutcome,
  DeleteRecordsOutcome,
  PartitionUnavailable,
  ProduceOutcome,
} from '../../broker/partition-handles.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { KeyProblem, ProduceBatchProblem } from '../../record/validate.ts';
import type { LeaderHint, PartitionError, PartitionRef } from '../../wire/api/log-values.ts';

interface PartitionContext {
  readonly image: MetadataImage;
  readonly place: PartitionRef;
}

type ProduceProblem = Extract<ProduceOutcome, { type: 'refused' }>['problem'];
type FetchProblem = Extract<FetchOutcome, { type: 'refused' }>['problem'];
type DeleteProblem = Extract<DeleteRecordsOutcome, { type: 'refused' }>['problem'];
type NotLeader = Extract<FetchProblem, { type: 'not-leader' }>;
type UnknownOutcome = Extract<ProduceOutcome, { type: 'outcome-unknown' }>['why'];
type AnyProblem = ProduceProblem | FetchProblem | DeleteProblem;

export function partitionProblem({ image, place }: PartitionContext, problem: AnyProblem): PartitionError {
  switch (problem.type) {
    case 'not-leader':
      return notLeader({ image, place }, problem);
    case 'fenced-leader-epoch':
      return {
        error: 'fenced-leader-epoch',
        message: `the request has an old leader epoch; the current leader epoch is ${problem.leaderEpoch}; refresh the metadata`,
      };
    case 'unknown-leader-epoch':
      return {
        error: 'unknown-leader-epoch',
        message: `the request has a newer leader epoch than this broker, which knows only epoch ${problem.leaderEpoch}; retry`,
      };
    case 'recovering':
      return {
        error: 'leader-not-available',
        message: 'the new leader does not know the high watermark of the partition yet; retry',
      };
    case 'limit-reached':
      return { error: 'limit-reached', message: `the partition has reached the limit ${problem.limit}; retry later` };
    case 'offset-out-of-range':
      return {
        error: 'offset-out-of-range',
        message: `the partition has the offsets ${problem.logStartOffset} to ${problem.highWatermark}; choose an offset in this range`,
      };
    case 'not-on-this-replica':
      return {
        error: 'offset-not-here',
        message: `this replica starts at offset ${problem.localLogStartOffset}; read from the leader or another replica`,
      };
    default:
      return produceProblem(problem);
  }
}

function produceProblem(problem: Exclude<ProduceProblem, FetchProblem>): PartitionError {
  switch (problem.type) {
    case 'not-enough-in-sync':
      return {
        error: 'not-enough-replicas',
        message: `only ${problem.inSync} replicas are in sync, and min.insync.replicas is ${problem.needed}; start the missing brokers, then retry`,
      };
    case 'fenced-producer-epoch':
      return {
        error: 'fenced-producer-epoch',
        message: `a newer producer with epoch ${problem.producerEpoch} uses this producer id; stop the older producer`,
      };
    case 'out-of-order-sequence':
      return {
        error: 'out-of-order-sequence',
        message: `the next sequence number of this producer must be ${problem.expected}; a batch is missing or was sent twice`,
      };
    case 'unknown-producer':
      return {
        error: 'unknown-producer',
        message:
          'the partition does not know this producer id, and has not written the batch. ' +
          'If an earlier attempt got no response, its outcome is still unknown; ' +
          'get a new id from InitProducer with newest=true, and start at sequence number 0',
      };
    case 'duplicate-sequence':
      return {
        error: 'duplicate-sequence',
        message: 'the batch was already written, but the partition no longer knows its offset',
      };
    case 'unverified-transaction':
    case 'transaction-ending':
      return {
        error: 'leader-not-available',
        message: 'the previous transaction of the producer has not ended in this partition yet; retry',
      };
    // Only transaction coordinators get the following error, because only they write transaction markers.
    case 'fenced-coordinator':
    case 'other-transaction':
      return {
        error: 'leader-not-available',
        message: 'the transaction marker belongs to another transaction, or comes from a fenced coordinator',
      };
    case 'offsets-exhausted':
      return {
        error: 'limit-reached',
        message: 'the partition has reached the maximum offset; write to another partition',
      };
    case 'end-offset-conflict':
      return {
        error: 'end-offset-conflict',
        message: `the partition ends at offset ${problem.logEndOffset}, which is not the expected end offset; read the new records, then decide whether to write the batch`,
      };
    case 'disk-full':
      return diskFull;
    default:
      return assertUnreachable(problem);
  }
}

const diskFull: PartitionError = {
  error: 'disk-full',
  message:
    'the disk of this broker is full; delete topics or records, or add disk space; the broker then accepts records again',
};

export function unavailableProblem(at: PartitionContext, absence: PartitionUnavailable): PartitionError {
  const { topicId, partition } = at.place;
  switch (absence.type) {
    case 'no-such-partition':
      return {
        error: 'unknown-topic',
        message: `the topic with id ${topicId} has no partition ${partition}; refresh the metadata`,
      };
    case 'not-hosted':
    case 'opening': {
      const found = at.image.topics.get(topicId)?.partitions[partition];
      return notLeader(at, { type: 'not-leader', leader: found?.leader, leaderEpoch: found?.leaderEpoch });
    }
    case 'disk-full':
      return diskFull;
    default:
      return assertUnreachable(absence);
  }
}

function unknownOutcomeProblem(why: UnknownOutcome): PartitionError {
  return {
    error: why === 'timed-out' ? 'request-timed-out' : 'outcome-unknown',
    message: `${unknownOutcomeReasons[why]}, so the outcome of the write is unknown; send the batch again with the same producer id and sequence number`,
  };
}

const unknownOutcomeReasons: Readonly<Record<UnknownOutcome, string>> = {
  'leadership-lost': 'the leader of the partition has changed',
  'timed-out': 'too few replicas acknowledged the batch in time',
  'log-failed': 'the disk of the leader failed',
  'limit-reached': 'too many batches are waiting for acknowledgements',
};

export function outcomeProblem(
  at: PartitionContext,
  end: Exclude<ProduceOutcome | DeleteRecordsOutcome | FetchOutcome, { type: 'done' | 'read' }>,
): PartitionError {
  const { topicId, partition } = at.place;
  // If the topic was deleted, the client gets the error `unknown-topic`, and not an error about an unknown outcome.
  if (at.image.topics.get(topicId)?.partitions[partition] === undefined)
    return { error: 'unknown-topic', message: `the topic with id ${topicId} was deleted during the request` };
  switch (end.type) {
    case 'refused':
      return partitionProblem(at, end.problem);
    case 'outcome-unknown':
      return unknownOutcomeProblem(end.why);
    case 'damaged':
      return damageProblem(end);
    case 'gone':
      return {
        error: 'leader-not-available',
        message: 'the partition was moved away from this broker; refresh the metadata',
      };
    default:
      return assertUnreachable(end);
  }
}

function damageProblem({ from, to, canRetry }: Extract<FetchOutcome, { type: 'damaged' }>): PartitionError {
  const damage = `the offsets ${from} to ${to - 1} are damaged on this replica`;
  // Every Kafka client retries after `not-leader` without passing the error to the application.
  if (canRetry)
    return { error: 'not-leader', message: `${damage}; refresh the metadata, and read from the new leader` };
  return {
    error: 'records-damaged',
    message: `${damage}, and no other replica can lead; see "Repair damaged records" in cluster/README.md`,
  };
}

function notLeader({ image, place }: PartitionContext, { leader, leaderEpoch }: NotLeader): PartitionError {
  const broker = leader === undefined ? undefined : image.brokers.get(leader);
  const hint: LeaderHint = { brokerId: leader, leaderEpoch, endpoint: broker?.endpoints.api ?? '' };
  if (leader === undefined)
    return {
      error: 'leader-not-available',
      message: `partition ${place.partition} has no leader; retry`,
      leader: hint,
    };
  const where = broker === undefined ? '' : ` at ${broker.endpoints.api}`;
  return {
    error: 'not-leader',
    message: `broker ${leader}${where} leads this partition; send the request to that broker`,
    leader: hint,
  };
}

export function batchProblem(refusal: ProduceBatchProblem): PartitionError {
  switch (refusal.type) {
    case 'batch-too-large':
      return {
        error: 'message-too-large',
        message: `the batch has ${refusal.sizeBytes} bytes, and the topic allows ${refusal.batchBytesMax} (max.message.bytes); send smaller batches`,
      };
    case 'batch-cut-short':
    case 'wrong-length':
    case 'checksum-mismatch':
      return {
        error: 'corrupt-batch',
        message: `the batch is incomplete or damaged (${refusal.type}); send the batch again`,
      };
    case 'unknown-magic':
      return {
        error: 'corrupt-batch',
        message: `the batch has magic ${refusal.magic}; use record batches with magic 2`,
      };
    case 'unknown-codec':
      return {
        error: 'unsupported-compression',
        message: `the compression codec ${refusal.codecNumber} is unknown; use none, gzip, snappy, lz4 or zstd`,
      };
    case 'time-out-of-bounds':
      return {
        error: 'invalid-timestamp',
        message: `the batch has the timestamp ${refusal.maxTimestampMs} ms, but the clock of the broker shows ${refusal.nowMs} ms; correct the clock of the producer`,
      };
    case 'wrong-times':
      return {
        error: 'invalid-timestamp',
        message:
          'the timestamps of the batch are invalid: a timestamp is negative or above 2^52, or the first timestamp is later than the last timestamp; correct the timestamps',
      };
    case 'reserved-attributes':
    case 'broker-attributes':
    case 'transaction-not-allowed':
    case 'control-not-allowed':
    case 'wrong-count':
    case 'wrong-producer':
      return {
        error: 'invalid-record',
        message: `the batch header has a value that producers must not set (${refusal.type}); use a Kafka-compatible encoder`,
      };
    default:
      return assertUnreachable(refusal);
  }
}

/** A compacted topic requires a key for each record. */
export function keyProblem(problem: KeyProblem): PartitionError {
  if (problem.type === 'record-without-key')
    return {
      error: 'invalid-record',
      invalidRecords: problem.invalidRecords,
      message: `record ${problem.offset} of the batch has no key; set a key, because a compacted topic keeps the last record of each key`,
    };
  return {
    error: problem.type === 'codec-missing' ? 'unsupported-compression' : 'invalid-record',
    message: `the topic is compacted and requires keys, but the broker cannot read the keys of the records: ${problem.why}`,
  };
}
