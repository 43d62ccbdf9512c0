/**
 * The permissions that clients need for each method of the public API, and a valid request for each method.
 */
import type { Acl } from '../../src/metadata/access.ts';
import { validRequests } from './invalid-requests.ts';

/** The ACL that a user needs for each method. For a method without an entry, the user needs only credentials. */
export const neededAcls: Readonly<Record<string, `${Acl['operation']} ${Acl['resource']}`>> = {
  'ClusterService/AlterPartitionReassignments': 'alter cluster',
  'ClusterService/DescribeLogDirs': 'describe cluster',
  'ClusterService/DrainBroker': 'alter cluster',
  'ClusterService/ElectLeaders': 'alter cluster',
  'ClusterService/GetConfigs': 'describe-configs topic',
  'ClusterService/GetHealth': 'describe cluster',
  'ClusterService/RemoveBroker': 'alter cluster',
  'ClusterService/SetLogLevel': 'alter cluster',
  'ClusterService/UpdateConfigs': 'alter-configs topic',
  'ClusterService/UpdateFeatures': 'alter cluster',
  'GroupService/DeleteGroup': 'delete group',
  'GroupService/FetchOffsets': 'describe group',
  'GroupService/GetGroup': 'describe group',
  'GroupService/LeaveGroup': 'read group',
  'GroupService/ResetOffsets': 'read group',
  'GroupService/WatchGroup': 'describe group',
  'LogService/DeleteRecords': 'delete topic',
  'LogService/Fetch': 'read topic',
  'LogService/FetchStream': 'read topic',
  'LogService/GetEpochEndOffset': 'describe topic',
  'LogService/ListOffsets': 'describe topic',
  'LogService/Produce': 'write topic',
  'LogService/ProduceStream': 'write topic',
  'MetadataService/GetMetadata': 'describe topic',
  'QuorumService/AddVoter': 'alter cluster',
  'QuorumService/GetMetadataRecords': 'describe cluster',
  'QuorumService/RemoveVoter': 'alter cluster',
  'QuorumService/Snapshot': 'describe cluster',
  'QuorumService/TransferLeadership': 'alter cluster',
  'RecordService/Publish': 'write topic',
  'RecordService/Read': 'read topic',
  'RecordService/Search': 'read topic',
  'SecurityService/DeletePassword': 'alter cluster',
  'SecurityService/ListAcls': 'describe cluster',
  'SecurityService/ListQuotas': 'describe cluster',
  'SecurityService/ListUsers': 'describe cluster',
  'SecurityService/SetPassword': 'alter cluster',
  'SecurityService/SetQuota': 'alter cluster',
  'SecurityService/UpdateAcls': 'alter cluster',
  'TopicService/CreateTopic': 'create topic',
  'TopicService/DeleteTopic': 'delete topic',
  'TopicService/GetTopic': 'describe topic',
  'TopicService/UpdateTopic': 'alter-configs topic',
  'TransactionService/AbortTransaction': 'write transactional-id',
  'TransactionService/GetTransaction': 'describe transactional-id',
  'TransactionService/ListTransactions': 'describe cluster',
  'TransactionService/Transact': 'write transactional-id',
};
/** These methods need this ACL for the group, and an ACL for each topic. */
export const withSeveralAcls: Readonly<Record<string, string>> = {
  'GroupService/CommitOffsets': 'read group',
  'GroupService/DeleteOffsets': 'delete group',
  'GroupService/GroupHeartbeat': 'read group',
};

/** Part of the error if a client has no permission. */
export const denied = 'has no permission';

/** Returns a valid request. The topic `orders` must have the id `topicId`. */
export function requestFor(method: string, topicId: string): object {
  const path = method.replace('odradek.v1.', '');
  const partition = { topicId, partition: 0 };
  const ofLogs: Readonly<Record<string, object>> = {
    'LogService/DeleteRecords': { partitions: [{ ...partition, beforeOffset: 0 }] },
    'LogService/Fetch': { partitions: [partition] },
    'LogService/FetchStream': { subscribe: [{ subscription: 1, partition }] },
    'LogService/GetEpochEndOffset': { partitions: [partition] },
    'LogService/ListOffsets': { partitions: [{ ...partition, latest: true }] },
    'LogService/Produce': { acks: 1, partitions: [{ ...partition, batch: Buffer.from('?') }] },
    'LogService/ProduceStream': { requestNumber: 1, partitions: [{ ...partition, batch: Buffer.from('?') }] },
    'RecordService/Publish': { topic: 'orders', records: [{ text: 'x' }] },
    'ClusterService/RemoveBroker': { brokerId: 9, ifExists: true, validateOnly: true },
    'QuorumService/TransferLeadership': { targetNodeId: 7 },
    'TransactionService/AbortTransaction': { transactionalId: 'app' },
    'TransactionService/GetTransaction': { transactionalId: 'app' },
    'TransactionService/Transact': { transactionalId: 'app', requestNumber: 1 },
  };
  return ofLogs[path] ?? validRequests[path] ?? {};
}
