/**
 * Example requests for `odradek rpc METHOD --example`. Each example in proto/README.md must match the example for the
 * same method in this list. The list omits methods whose request needs no fields.
 */
import type { JsonObject } from '@bufbuild/protobuf';
import { featureDefinitions } from '../../metadata/features.ts';

export const requestExamples: Readonly<Record<string, JsonObject>> = {
  'odradek.v1.ClusterService/AlterPartitionReassignments': {
    name: 'orders',
    partitions: [{ partition: 0, brokerIds: [2, 3, 1] }],
  },
  'odradek.v1.ClusterService/DrainBroker': {
    brokerId: 3,
    validateOnly: true,
  },
  'odradek.v1.ClusterService/ElectLeaders': {
    kind: 'LEADER_ELECTION_KIND_PREFERRED',
  },
  'odradek.v1.ClusterService/GetBroker': {
    brokerId: 1,
  },
  'odradek.v1.ClusterService/GetConfigs': {
    resource: {
      scope: 'CONFIG_SCOPE_TOPIC',
      name: 'orders',
    },
    names: ['retention.ms'],
  },
  'odradek.v1.ClusterService/ListBrokers': {
    pageSize: 10,
  },
  'odradek.v1.ClusterService/ListConfigDefinitions': {
    scope: 'CONFIG_SCOPE_TOPIC',
    pageSize: 3,
  },
  'odradek.v1.ClusterService/RemoveBroker': {
    brokerId: 9,
    ifExists: true,
  },
  'odradek.v1.ClusterService/SetLogLevel': {
    nodeId: 2,
    level: 'LOG_LEVEL_DEBUG',
    component: 'broker',
  },
  'odradek.v1.ClusterService/UpdateConfigs': {
    resource: {
      scope: 'CONFIG_SCOPE_CLUSTER',
    },
    setConfigs: {
      'retention.ms': '172800000',
    },
  },
  'odradek.v1.ClusterService/UpdateFeatures': {
    updates: featureDefinitions.map(({ name, levelMax }) => ({ name, level: levelMax })),
    validateOnly: true,
  },
  'odradek.v1.GroupService/CommitOffsets': {
    group: 'billing',
    offsets: [
      {
        topic: 'orders',
        partition: 0,
        offset: 1,
      },
    ],
  },
  'odradek.v1.GroupService/DeleteGroup': {
    group: 'billing',
  },
  'odradek.v1.GroupService/DeleteOffsets': {
    group: 'billing',
    partitions: [
      {
        topic: 'orders',
        partitions: [0],
      },
    ],
  },
  'odradek.v1.GroupService/FetchOffsets': {
    group: 'billing',
  },
  'odradek.v1.GroupService/FindCoordinator': {
    groups: ['billing'],
  },
  'odradek.v1.GroupService/GetGroup': {
    group: 'billing',
  },
  'odradek.v1.GroupService/GroupHeartbeat': {
    group: 'billing',
    memberId: 'till-1',
    member: {
      topics: ['orders', 'audit.*'],
    },
  },
  'odradek.v1.GroupService/LeaveGroup': {
    group: 'billing',
    memberId: 'till-1',
  },
  'odradek.v1.GroupService/ResetOffsets': {
    group: 'billing',
    partitions: [
      {
        topic: 'orders',
      },
    ],
    toTimestamp: '2026-01-01T00:00:00Z',
    validateOnly: true,
  },
  'odradek.v1.GroupService/WatchGroup': {
    group: 'billing',
    intervalMs: 500,
  },
  'odradek.v1.LogService/DeleteRecords': {
    timeoutMs: 5000,
    partitions: [
      {
        topicId: '<id of orders>',
        partition: 0,
        beforeOffset: 0,
      },
    ],
  },
  'odradek.v1.LogService/Fetch': {
    maxWaitMs: 100,
    partitions: [
      {
        topicId: '<id of orders>',
        partition: 0,
        offset: 0,
      },
    ],
  },
  'odradek.v1.LogService/FetchStream': {
    subscribe: [
      {
        subscription: 1,
        partition: {
          topicId: '<id of orders>',
          partition: 0,
          offset: 0,
        },
      },
    ],
  },
  'odradek.v1.LogService/GetEpochEndOffset': {
    partitions: [
      {
        topicId: '<id of orders>',
        partition: 0,
        epoch: 0,
      },
    ],
  },
  'odradek.v1.LogService/ListOffsets': {
    partitions: [
      {
        topicId: '<id of orders>',
        partition: 0,
        latest: true,
      },
    ],
  },
  'odradek.v1.LogService/Produce': {
    acks: 'ACKS_ALL',
    timeoutMs: 5000,
    partitions: [
      {
        topicId: '<id of orders>',
        partition: 0,
        batch: 'AAAAAAAAAAAAAAA9/////wIy4pM4AAAAAAAAAAABm3baqAAAAAGbdtqoAP//////////////////AAAAARYAAAABCmhlbGxvAA==',
      },
    ],
  },
  'odradek.v1.LogService/ProduceStream': {
    requestNumber: 1,
    partitions: [
      {
        topicId: '<id of orders>',
        partition: 0,
        batch: 'AAAAAAAAAAAAAAA9/////wIy4pM4AAAAAAAAAAABm3baqAAAAAGbdtqoAP//////////////////AAAAARYAAAABCmhlbGxvAA==',
      },
    ],
  },
  'odradek.v1.MetadataService/GetMetadata': {
    allTopics: true,
  },
  'odradek.v1.QuorumService/AddVoter': {
    nodeId: 4,
    directoryId: '0123456789abcdef0123456789abcdef',
    peerEndpoint: '127.0.0.1:7184',
    apiEndpoint: '127.0.0.1:7084',
    validateOnly: true,
  },
  'odradek.v1.QuorumService/GetMetadataRecords': {
    limit: 3,
  },
  'odradek.v1.QuorumService/RemoveVoter': {
    nodeId: 3,
    directoryId: '<directory of voter 3>',
    validateOnly: true,
  },
  'odradek.v1.QuorumService/TransferLeadership': {
    targetNodeId: 2,
  },
  'odradek.v1.RecordService/Publish': {
    topic: 'orders',
    records: [
      {
        key: 'k1',
        text: 'hello',
      },
      {
        key: 'k2',
        json: {
          total: 9.5,
        },
        headers: [
          {
            name: 'from',
            text: 'me',
          },
        ],
      },
    ],
  },
  'odradek.v1.RecordService/Read': {
    topic: 'orders',
    limit: 10,
    rendering: 'RECORD_RENDERING_JSON',
  },
  'odradek.v1.RecordService/Search': {
    read: {
      topic: 'orders',
      limit: 10,
    },
    filter: {
      text: 'hello',
    },
  },
  'odradek.v1.SecurityService/DeletePassword': {
    user: 'alice',
  },
  'odradek.v1.SecurityService/SetPassword': {
    user: 'alice',
    password: 'a-long-password',
  },
  'odradek.v1.SecurityService/SetQuota': {
    quota: {
      user: 'alice',
      produceBytesPerSecond: '10485760',
    },
  },
  'odradek.v1.SecurityService/UpdateAcls': {
    added: [
      {
        user: 'alice',
        permission: 'ACL_PERMISSION_ALLOW',
        operation: 'ACL_OPERATION_READ',
        resource: 'ACL_RESOURCE_TOPIC',
        pattern: 'shop-*',
      },
    ],
  },
  'odradek.v1.TopicService/CreateTopic': {
    topic: {
      name: 'orders',
      partitionCount: 3,
      configs: {
        'retention.ms': '86400000',
      },
    },
  },
  'odradek.v1.TopicService/DeleteTopic': {
    name: 'orders',
  },
  'odradek.v1.TopicService/GetTopic': {
    name: 'orders',
  },
  'odradek.v1.TopicService/ListTopics': {
    pageSize: 10,
    consistency: 'CONSISTENCY_LOCAL',
  },
  'odradek.v1.TopicService/UpdateTopic': {
    name: 'orders',
    partitionCount: 6,
    setConfigs: {
      'retention.bytes': '1073741824',
    },
    resetConfigs: ['retention.ms'],
  },
  'odradek.v1.TransactionService/AbortTransaction': {
    transactionalId: 'payments',
  },
  'odradek.v1.TransactionService/GetTransaction': {
    transactionalId: 'payments',
  },
  'odradek.v1.TransactionService/Transact': {
    transactionalId: 'billing-1',
    requestNumber: 1,
    batches: [
      {
        topicId: '<id of orders>',
        partition: 0,
        batch: 'AAAAAAAAAAAAAAA9/////wIy4pM4AAAAAAAAAAABm3baqAAAAAGbdtqoAP//////////////////AAAAARYAAAABCmhlbGxvAA==',
      },
    ],
    offsets: [
      {
        group: 'invoices',
        offsets: [
          {
            topic: 'orders',
            partition: 0,
            offset: 1,
          },
        ],
      },
    ],
  },
};
