/**
 * Table of all API errors. The names and numbers must be the same as in `odradek.v1.ErrorCode`. If Kafka has the same
 * error, the number is the same as in Kafka.
 */
import type { StatusName } from './status.ts';

export type ErrorAction =
  | 'retry-same' // send the same request to the same node again, after a delay
  | 'refresh-metadata' // refresh the metadata, then retry on the responsible node
  | 'rejoin-group' // send a heartbeat to the group; if the group rejects it, join again
  | 'fix-request' // correct the request
  | 'resolve-outcome' // the outcome is unknown: check the result, or repeat an idempotent request
  | 'report'; // report the error to an operator

interface ErrorRow {
  readonly code: number;
  readonly status: Exclude<StatusName, 'ok'>;
  readonly action: ErrorAction;
  readonly meaning: string;
}

export const errorCodes = {
  'offset-out-of-range': {
    code: 1,
    status: 'out-of-range',
    action: 'fix-request',
    meaning: 'The log does not contain this offset, or the record with this offset was deleted.',
  },
  'corrupt-batch': {
    code: 2,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'The field `batch` must contain exactly one undamaged RecordBatch v2.',
  },
  'unknown-topic': {
    code: 3,
    status: 'not-found',
    action: 'refresh-metadata',
    meaning: 'There is no topic with this name or id.',
  },
  'leader-not-available': {
    code: 5,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'The partition has no leader, or its leader cannot serve requests yet.',
  },
  'not-leader': {
    code: 6,
    status: 'failed-precondition',
    action: 'refresh-metadata',
    meaning: 'This broker does not lead the partition. Nothing was written.',
  },
  'request-timed-out': {
    code: 7,
    status: 'deadline-exceeded',
    action: 'resolve-outcome',
    meaning: 'The request exceeded its deadline. The outcome of the request is unknown.',
  },
  'message-too-large': {
    code: 10,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'The batch is larger than the topic allows.',
  },
  'coordinator-loading': {
    code: 14,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'The group coordinator is still loading the state of the group.',
  },
  'coordinator-not-available': {
    code: 15,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'No broker can coordinate the group at the moment.',
  },
  'not-coordinator': {
    code: 16,
    status: 'failed-precondition',
    action: 'refresh-metadata',
    meaning: 'This broker does not coordinate the group.',
  },
  'invalid-topic': {
    code: 17,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'The topic name is empty, too long, or contains an invalid character.',
  },
  'not-enough-replicas': {
    code: 19,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'Fewer replicas are in sync than `min.insync.replicas` requires. Nothing was written.',
  },
  'inconsistent-group-protocol': {
    code: 23,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The request and the members of the group use different group protocols.',
  },
  'unknown-member': {
    code: 25,
    status: 'failed-precondition',
    action: 'rejoin-group',
    meaning: 'The member is unknown to the group, or was removed from the group.',
  },
  'topic-authorization-failed': {
    code: 29,
    status: 'permission-denied',
    action: 'report',
    meaning: 'The client has no permission for this operation on the topic.',
  },
  'group-authorization-failed': {
    code: 30,
    status: 'permission-denied',
    action: 'report',
    meaning: 'The client has no permission for this operation on the group.',
  },
  'cluster-authorization-failed': {
    code: 31,
    status: 'permission-denied',
    action: 'report',
    meaning: 'The client has no permission for this request.',
  },
  'invalid-timestamp': {
    code: 32,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: "The timestamps of the batch differ too much from the broker's clock.",
  },
  'topic-already-exists': {
    code: 36,
    status: 'already-exists',
    action: 'fix-request',
    meaning: 'A topic with this name exists.',
  },
  'invalid-partitions': {
    code: 37,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'The topic cannot have this number of partitions.',
  },
  'invalid-replication-factor': {
    code: 38,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'There are not enough brokers for this number of replicas.',
  },
  'invalid-replica-assignment': {
    code: 39,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The list of brokers for a partition is invalid.',
  },
  'invalid-config': {
    code: 40,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'The config does not exist, does not allow this value, or cannot be set for this kind of object.',
  },
  'not-controller': {
    code: 41,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'This node does not lead the metadata quorum, and does not know a leader that can handle the request.',
  },
  'invalid-request': {
    code: 42,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'A field of the request has an invalid value.',
  },
  'out-of-order-sequence': {
    code: 45,
    status: 'failed-precondition',
    action: 'report',
    meaning: 'The sequence number of the batch does not follow the last sequence number of its producer.',
  },
  'duplicate-sequence': {
    code: 46,
    status: 'already-exists',
    action: 'resolve-outcome',
    meaning: 'The log already contains this batch, but the broker no longer knows the offset of the batch.',
  },
  'fenced-producer-epoch': {
    code: 47,
    status: 'failed-precondition',
    action: 'report',
    meaning: 'The producer epoch in the request is older than the current epoch of the producer.',
  },
  'invalid-transaction-state': {
    code: 48,
    status: 'failed-precondition',
    action: 'report',
    meaning: 'The transaction of the producer is not open, or does not include this partition.',
  },
  'transactional-id-authorization-failed': {
    code: 53,
    status: 'permission-denied',
    action: 'report',
    meaning: 'The client has no permission for this operation on the transactional id.',
  },
  'storage-error': {
    code: 56,
    status: 'unavailable',
    action: 'refresh-metadata',
    meaning: 'The disk of this replica failed.',
  },
  'authentication-failed': {
    code: 58,
    status: 'unauthenticated',
    action: 'report',
    meaning: 'The client did not prove its identity.',
  },
  'unknown-producer': {
    code: 59,
    status: 'failed-precondition',
    action: 'report',
    meaning: 'The partition has no producer state for this producer id.',
  },
  'group-not-empty': {
    code: 68,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The group has members, and the request requires an empty group.',
  },
  'group-not-found': {
    code: 69,
    status: 'not-found',
    action: 'fix-request',
    meaning: 'There is no group with this name.',
  },
  'fenced-leader-epoch': {
    code: 74,
    status: 'failed-precondition',
    action: 'refresh-metadata',
    meaning: 'The leader epoch of the request is older than the current leader epoch.',
  },
  'unknown-leader-epoch': {
    code: 75,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'The leader epoch of the request is newer than the leader epoch that this broker knows.',
  },
  'unsupported-compression': {
    code: 76,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'The compression codec of the batch is not supported.',
  },
  'stale-broker-epoch': {
    code: 77,
    status: 'failed-precondition',
    action: 'refresh-metadata',
    meaning: 'The broker epoch in the request is not the latest epoch of the broker. The broker must register again.',
  },
  'fenced-instance-id': {
    code: 82,
    status: 'failed-precondition',
    action: 'report',
    meaning: 'Another process joined the group with the same instance id.',
  },
  'no-reassignment-in-progress': {
    code: 85,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The partition has no reassignment in progress, so there is nothing to cancel.',
  },
  'invalid-record': {
    code: 87,
    status: 'invalid-argument',
    action: 'fix-request',
    meaning: 'A field of the batch has a value that producers may not set.',
  },
  'unstable-offset-commit': {
    code: 88,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'An open transaction has pending offset commits for the group, so the committed offsets can still change.',
  },
  'feature-update-failed': {
    code: 96,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The feature does not exist, or cannot change to this level.',
  },
  'duplicate-broker-registration': {
    code: 101,
    status: 'already-exists',
    action: 'fix-request',
    meaning: 'A live broker has the same broker id.',
  },
  'broker-not-registered': {
    code: 102,
    status: 'not-found',
    action: 'fix-request',
    meaning: 'No broker with this id is registered.',
  },
  'inconsistent-topic-id': {
    code: 103,
    status: 'failed-precondition',
    action: 'refresh-metadata',
    meaning: 'The topic id in the request is not the id of the topic with this name.',
  },
  'cluster-id-mismatch': {
    code: 104,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The request is for another cluster.',
  },
  'fenced-member-epoch': {
    code: 110,
    status: 'failed-precondition',
    action: 'rejoin-group',
    meaning: 'The member epoch in the request is not the current epoch of the member.',
  },
  'stale-member-epoch': {
    code: 113,
    status: 'failed-precondition',
    action: 'rejoin-group',
    meaning: 'The partition was never assigned to this member, or is no longer assigned to this member.',
  },
  'invalid-voter-key': {
    code: 125,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The node id or directory id in the request does not match the voter that received the request.',
  },
  'duplicate-voter': {
    code: 126,
    status: 'already-exists',
    action: 'fix-request',
    meaning: 'The voter is a member of the quorum already.',
  },
  'voter-not-found': {
    code: 127,
    status: 'not-found',
    action: 'fix-request',
    meaning: 'The quorum has no voter with this node id and directory id.',
  },
  'node-starting': {
    code: 1000,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'The node is starting and cannot answer this request yet.',
  },
  'node-stopping': {
    code: 1001,
    status: 'unavailable',
    action: 'refresh-metadata',
    meaning: 'The node is stopping and accepts no new requests.',
  },
  'limit-reached': {
    code: 1002,
    status: 'resource-exhausted',
    action: 'retry-same',
    meaning: 'The node has reached a limit. The error message names the limit.',
  },
  internal: {
    code: 1003,
    status: 'internal',
    action: 'report',
    meaning: 'The request failed because of an internal error of the node.',
  },
  'not-found': {
    code: 1004,
    status: 'not-found',
    action: 'fix-request',
    meaning: 'The service, method or object does not exist.',
  },
  'voter-change-refused': {
    code: 1005,
    status: 'failed-precondition',
    action: 'retry-same',
    meaning: 'The quorum cannot change its voters at the moment. The error message gives the reason.',
  },
  'transfer-failed': {
    code: 1006,
    status: 'aborted',
    action: 'retry-same',
    meaning: 'The quorum leadership was not transferred. The old leader is still the leader.',
  },
  'outcome-unknown': {
    code: 1007,
    status: 'unavailable',
    action: 'resolve-outcome',
    meaning: 'The outcome of the change is unknown. Check the current state, or repeat the same request.',
  },
  'request-id-reused': {
    code: 1008,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The request id was already used for a different request.',
  },
  'metadata-behind': {
    code: 1009,
    status: 'unavailable',
    action: 'retry-same',
    meaning: 'The metadata of the node is not recent enough for this request yet.',
  },
  'revision-conflict': {
    code: 1010,
    status: 'aborted',
    action: 'refresh-metadata',
    meaning: 'The object has changed since the revision that the request expects.',
  },
  'offset-not-here': {
    code: 1011,
    status: 'unavailable',
    action: 'refresh-metadata',
    meaning: 'This replica does not have the record with this offset, but another replica has the record.',
  },
  'records-damaged': {
    code: 1012,
    status: 'data-loss',
    action: 'report',
    meaning: 'Records are damaged on this replica. Other replicas may have undamaged records.',
  },
  'disk-full': {
    code: 1013,
    status: 'resource-exhausted',
    action: 'refresh-metadata',
    meaning: "The broker's disk has no space for records. Nothing was written.",
  },
  'end-offset-conflict': {
    code: 1014,
    status: 'failed-precondition',
    action: 'fix-request',
    meaning: 'The end offset of the partition is not the expected end offset. Nothing was written.',
  },
} as const satisfies Record<string, ErrorRow>;

export type ErrorName = keyof typeof errorCodes;
