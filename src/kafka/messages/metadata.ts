/** Messages that tell a client the versions, brokers, topics and partitions of the cluster. */
import { array, bool, defineApi, int16, int32, int32s, int64, int8, string, struct, topicUuid } from '../schema.ts';

/** The value of a field such as `topicAuthorizedOperations` if the client did not request that field. */
const notRequested = -(2 ** 31);

export const apiVersionsApi = defineApi({
  key: 18,
  name: 'ApiVersions',
  versions: [0, 4],
  flexibleFrom: 3,
  request: {
    clientSoftwareName: string('3+'),
    clientSoftwareVersion: string('3+'),
  },
  response: {
    errorCode: int16('0+'),
    apiKeys: array('0+', {
      apiKey: int16('0+'),
      minVersion: int16('0+'),
      maxVersion: int16('0+'),
    }),
    throttleTimeMs: int32('1+').default(0),
    supportedFeatures: array('3+', {
      name: string('3+'),
      minVersion: int16('3+'),
      maxVersion: int16('3+'),
    }).tag(0),
    finalizedFeaturesEpoch: int64('3+').default(-1).tag(1),
    finalizedFeatures: array('3+', {
      name: string('3+'),
      maxVersionLevel: int16('3+'),
      minVersionLevel: int16('3+'),
    }).tag(2),
    zkMigrationReady: bool('3+').default(false).tag(3),
  },
});

export const metadataApi = defineApi({
  key: 3,
  name: 'Metadata',
  versions: [0, 13],
  flexibleFrom: 9,
  request: {
    topics: array('0+', {
      topicId: topicUuid('10+'),
      name: string('0+').nullable('10+'),
    }).nullable('1+'),
    allowAutoTopicCreation: bool('4+').default(true),
    includeClusterAuthorizedOperations: bool('8-10'),
    includeTopicAuthorizedOperations: bool('8+'),
  },
  response: {
    throttleTimeMs: int32('3+').default(0),
    brokers: array('0+', {
      nodeId: int32('0+'),
      host: string('0+'),
      port: int32('0+'),
      rack: string('1+').nullable('1+').default(null),
    }),
    clusterId: string('2+').nullable('2+').default(null),
    controllerId: int32('1+').default(-1),
    topics: array('0+', {
      errorCode: int16('0+'),
      name: string('0+').nullable('12+'),
      topicId: topicUuid('10+'),
      isInternal: bool('1+').default(false),
      partitions: array('0+', {
        errorCode: int16('0+'),
        partitionIndex: int32('0+'),
        leaderId: int32('0+'),
        leaderEpoch: int32('7+').default(-1),
        replicaNodes: int32s('0+'),
        isrNodes: int32s('0+'),
        offlineReplicas: int32s('5+'),
      }),
      topicAuthorizedOperations: int32('8+').default(notRequested),
    }),
    clusterAuthorizedOperations: int32('8-10').default(notRequested),
    errorCode: int16('13+').default(0),
  },
});

export const describeClusterApi = defineApi({
  key: 60,
  name: 'DescribeCluster',
  versions: [0, 2],
  flexibleFrom: 0,
  request: {
    includeClusterAuthorizedOperations: bool('0+'),
    endpointType: int8('1+').default(1),
    includeFencedBrokers: bool('2+'),
  },
  response: {
    throttleTimeMs: int32('0+').default(0),
    errorCode: int16('0+'),
    errorMessage: string('0+').nullable('0+').default(null),
    endpointType: int8('1+').default(1),
    clusterId: string('0+'),
    controllerId: int32('0+').default(-1),
    brokers: array('0+', {
      brokerId: int32('0+'),
      host: string('0+'),
      port: int32('0+'),
      rack: string('0+').nullable('0+').default(null),
      isFenced: bool('2+'),
    }),
    clusterAuthorizedOperations: int32('0+').default(notRequested),
  },
});

export const describeTopicPartitionsApi = defineApi({
  key: 75,
  name: 'DescribeTopicPartitions',
  versions: [0, 0],
  flexibleFrom: 0,
  request: {
    topics: array('0+', {
      name: string('0+'),
    }),
    responsePartitionLimit: int32('0+').default(2000),
    cursor: struct('0+', {
      topicName: string('0+'),
      partitionIndex: int32('0+'),
    })
      .nullable('0+')
      .default(null),
  },
  response: {
    throttleTimeMs: int32('0+').default(0),
    topics: array('0+', {
      errorCode: int16('0+'),
      name: string('0+').nullable('0+'),
      topicId: topicUuid('0+'),
      isInternal: bool('0+').default(false),
      partitions: array('0+', {
        errorCode: int16('0+'),
        partitionIndex: int32('0+'),
        leaderId: int32('0+'),
        leaderEpoch: int32('0+').default(-1),
        replicaNodes: int32s('0+'),
        isrNodes: int32s('0+'),
        eligibleLeaderReplicas: int32s('0+').nullable('0+').default(null),
        lastKnownElr: int32s('0+').nullable('0+').default(null),
        offlineReplicas: int32s('0+'),
      }),
      topicAuthorizedOperations: int32('0+').default(notRequested),
    }),
    nextCursor: struct('0+', {
      topicName: string('0+'),
      partitionIndex: int32('0+'),
    })
      .nullable('0+')
      .default(null),
  },
});
