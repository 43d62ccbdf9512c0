/** Messages of group members, and of programs that inspect and change groups and their offsets. */
import {
  array,
  bool,
  bytes,
  defineApi,
  int16,
  int32,
  int32s,
  int64,
  int8,
  string,
  strings,
  struct,
  topicUuid,
} from '../schema.ts';

/** The value of `authorizedOperations` if the client did not request that field. */
const notRequested = -(2 ** 31);

const assignment = {
  topicPartitions: array('0+', {
    topicId: topicUuid('0+'),
    topicName: string('0+'),
    partitions: int32s('0+'),
  }),
};

export const findCoordinatorApi = defineApi({
  key: 10,
  name: 'FindCoordinator',
  versions: [0, 5],
  flexibleFrom: 3,
  request: {
    key: string('0-3'),
    keyType: int8('1+').default(0),
    coordinatorKeys: strings('4+'),
  },
  response: {
    throttleTimeMs: int32('1+').default(0),
    errorCode: int16('0-3'),
    errorMessage: string('1-3').nullable('1-3'),
    nodeId: int32('0-3'),
    host: string('0-3'),
    port: int32('0-3'),
    coordinators: array('4+', {
      key: string('4+'),
      nodeId: int32('4+'),
      host: string('4+'),
      port: int32('4+'),
      errorCode: int16('4+'),
      errorMessage: string('4+').nullable('4+'),
    }),
  },
});

export const joinGroupApi = defineApi({
  key: 11,
  name: 'JoinGroup',
  versions: [0, 9],
  flexibleFrom: 6,
  request: {
    groupId: string('0+'),
    sessionTimeoutMs: int32('0+'),
    rebalanceTimeoutMs: int32('1+').default(-1),
    memberId: string('0+'),
    groupInstanceId: string('5+').nullable('5+').default(null),
    protocolType: string('0+'),
    protocols: array('0+', {
      name: string('0+'),
      metadata: bytes('0+'),
    }),
    reason: string('8+').nullable('8+').default(null),
  },
  response: {
    throttleTimeMs: int32('2+').default(0),
    errorCode: int16('0+'),
    generationId: int32('0+').default(-1),
    protocolType: string('7+').nullable('7+').default(null),
    protocolName: string('0+').nullable('7+'),
    leader: string('0+'),
    skipAssignment: bool('9+').default(false),
    memberId: string('0+'),
    members: array('0+', {
      memberId: string('0+'),
      groupInstanceId: string('5+').nullable('5+').default(null),
      metadata: bytes('0+'),
    }),
  },
});

export const syncGroupApi = defineApi({
  key: 14,
  name: 'SyncGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: {
    groupId: string('0+'),
    generationId: int32('0+'),
    memberId: string('0+'),
    groupInstanceId: string('3+').nullable('3+').default(null),
    protocolType: string('5+').nullable('5+').default(null),
    protocolName: string('5+').nullable('5+').default(null),
    assignments: array('0+', {
      memberId: string('0+'),
      assignment: bytes('0+'),
    }),
  },
  response: {
    throttleTimeMs: int32('1+').default(0),
    errorCode: int16('0+'),
    protocolType: string('5+').nullable('5+').default(null),
    protocolName: string('5+').nullable('5+').default(null),
    assignment: bytes('0+'),
  },
});

export const heartbeatApi = defineApi({
  key: 12,
  name: 'Heartbeat',
  versions: [0, 4],
  flexibleFrom: 4,
  request: {
    groupId: string('0+'),
    generationId: int32('0+'),
    memberId: string('0+'),
    groupInstanceId: string('3+').nullable('3+').default(null),
  },
  response: {
    throttleTimeMs: int32('1+').default(0),
    errorCode: int16('0+'),
  },
});

export const leaveGroupApi = defineApi({
  key: 13,
  name: 'LeaveGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: {
    groupId: string('0+'),
    memberId: string('0-2'),
    members: array('3+', {
      memberId: string('3+'),
      groupInstanceId: string('3+').nullable('3+').default(null),
      reason: string('5+').nullable('5+').default(null),
    }),
  },
  response: {
    throttleTimeMs: int32('1+').default(0),
    errorCode: int16('0+'),
    members: array('3+', {
      memberId: string('3+'),
      groupInstanceId: string('3+').nullable('3+'),
      errorCode: int16('3+'),
    }),
  },
});

export const offsetCommitApi = defineApi({
  key: 8,
  name: 'OffsetCommit',
  versions: [2, 10],
  flexibleFrom: 8,
  request: {
    groupId: string('0+'),
    generationIdOrMemberEpoch: int32('0+').default(-1),
    memberId: string('0+'),
    groupInstanceId: string('7+').nullable('7+').default(null),
    retentionTimeMs: int64('0-4').default(-1),
    topics: array('0+', {
      name: string('0-9'),
      topicId: topicUuid('10+'),
      partitions: array('0+', {
        partitionIndex: int32('0+'),
        committedOffset: int64('0+'),
        committedLeaderEpoch: int32('6+').default(-1),
        committedMetadata: string('0+').nullable('0+'),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32('3+').default(0),
    topics: array('0+', {
      name: string('0-9'),
      topicId: topicUuid('10+'),
      partitions: array('0+', {
        partitionIndex: int32('0+'),
        errorCode: int16('0+'),
      }),
    }),
  },
});

export const offsetFetchApi = defineApi({
  key: 9,
  name: 'OffsetFetch',
  versions: [1, 10],
  flexibleFrom: 6,
  request: {
    groupId: string('0-7'),
    topics: array('0-7', {
      name: string('0-7'),
      partitionIndexes: int32s('0-7'),
    }).nullable('2-7'),
    groups: array('8+', {
      groupId: string('8+'),
      memberId: string('9+').nullable('9+').default(null),
      memberEpoch: int32('9+').default(-1),
      topics: array('8+', {
        name: string('8-9'),
        topicId: topicUuid('10+'),
        partitionIndexes: int32s('8+'),
      }).nullable('8+'),
    }),
    requireStable: bool('7+').default(false),
  },
  response: {
    throttleTimeMs: int32('3+').default(0),
    topics: array('0-7', {
      name: string('0-7'),
      partitions: array('0-7', {
        partitionIndex: int32('0-7'),
        committedOffset: int64('0-7'),
        committedLeaderEpoch: int32('5-7').default(-1),
        metadata: string('0-7').nullable('0-7'),
        errorCode: int16('0-7'),
      }),
    }),
    errorCode: int16('2-7').default(0),
    groups: array('8+', {
      groupId: string('8+'),
      topics: array('8+', {
        name: string('8-9'),
        topicId: topicUuid('10+'),
        partitions: array('8+', {
          partitionIndex: int32('8+'),
          committedOffset: int64('8+'),
          committedLeaderEpoch: int32('8+').default(-1),
          metadata: string('8+').nullable('8+'),
          errorCode: int16('8+'),
        }),
      }),
      errorCode: int16('8+').default(0),
    }),
  },
});

export const offsetDeleteApi = defineApi({
  key: 47,
  name: 'OffsetDelete',
  versions: [0, 0],
  flexibleFrom: Infinity,
  request: {
    groupId: string('0+'),
    topics: array('0+', {
      name: string('0+'),
      partitions: array('0+', {
        partitionIndex: int32('0+'),
      }),
    }),
  },
  response: {
    errorCode: int16('0+'),
    throttleTimeMs: int32('0+').default(0),
    topics: array('0+', {
      name: string('0+'),
      partitions: array('0+', {
        partitionIndex: int32('0+'),
        errorCode: int16('0+'),
      }),
    }),
  },
});

export const listGroupsApi = defineApi({
  key: 16,
  name: 'ListGroups',
  versions: [0, 5],
  flexibleFrom: 3,
  request: {
    statesFilter: strings('4+'),
    typesFilter: strings('5+'),
  },
  response: {
    throttleTimeMs: int32('1+').default(0),
    errorCode: int16('0+'),
    groups: array('0+', {
      groupId: string('0+'),
      protocolType: string('0+'),
      groupState: string('4+'),
      groupType: string('5+'),
    }),
  },
});

export const describeGroupsApi = defineApi({
  key: 15,
  name: 'DescribeGroups',
  versions: [0, 6],
  flexibleFrom: 5,
  request: {
    groups: strings('0+'),
    includeAuthorizedOperations: bool('3+'),
  },
  response: {
    throttleTimeMs: int32('1+').default(0),
    groups: array('0+', {
      errorCode: int16('0+'),
      errorMessage: string('6+').nullable('6+').default(null),
      groupId: string('0+'),
      groupState: string('0+'),
      protocolType: string('0+'),
      protocolData: string('0+'),
      members: array('0+', {
        memberId: string('0+'),
        groupInstanceId: string('4+').nullable('4+').default(null),
        clientId: string('0+'),
        clientHost: string('0+'),
        memberMetadata: bytes('0+'),
        memberAssignment: bytes('0+'),
      }),
      authorizedOperations: int32('3+').default(notRequested),
    }),
  },
});

export const deleteGroupsApi = defineApi({
  key: 42,
  name: 'DeleteGroups',
  versions: [0, 3],
  flexibleFrom: 2,
  request: {
    groupsNames: strings('0+'),
  },
  response: {
    throttleTimeMs: int32('0+').default(0),
    results: array('0+', {
      groupId: string('0+'),
      errorCode: int16('0+'),
      errorMessage: string('3+').nullable('3+').default(null),
    }),
  },
});

export const consumerGroupHeartbeatApi = defineApi({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: [0, 1],
  flexibleFrom: 0,
  request: {
    groupId: string('0+'),
    memberId: string('0+'),
    memberEpoch: int32('0+'),
    instanceId: string('0+').nullable('0+').default(null),
    rackId: string('0+').nullable('0+').default(null),
    rebalanceTimeoutMs: int32('0+').default(-1),
    subscribedTopicNames: strings('0+').nullable('0+').default(null),
    subscribedTopicRegex: string('1+').nullable('1+').default(null),
    serverAssignor: string('0+').nullable('0+').default(null),
    topicPartitions: array('0+', {
      topicId: topicUuid('0+'),
      partitions: int32s('0+'),
    })
      .nullable('0+')
      .default(null),
  },
  response: {
    throttleTimeMs: int32('0+').default(0),
    errorCode: int16('0+'),
    errorMessage: string('0+').nullable('0+').default(null),
    memberId: string('0+').nullable('0+').default(null),
    memberEpoch: int32('0+'),
    heartbeatIntervalMs: int32('0+'),
    assignment: struct('0+', {
      topicPartitions: array('0+', {
        topicId: topicUuid('0+'),
        partitions: int32s('0+'),
      }),
    })
      .nullable('0+')
      .default(null),
  },
});

export const consumerGroupDescribeApi = defineApi({
  key: 69,
  name: 'ConsumerGroupDescribe',
  versions: [0, 1],
  flexibleFrom: 0,
  request: {
    groupIds: strings('0+'),
    includeAuthorizedOperations: bool('0+'),
  },
  response: {
    throttleTimeMs: int32('0+').default(0),
    groups: array('0+', {
      errorCode: int16('0+'),
      errorMessage: string('0+').nullable('0+').default(null),
      groupId: string('0+'),
      groupState: string('0+'),
      groupEpoch: int32('0+'),
      assignmentEpoch: int32('0+'),
      assignorName: string('0+'),
      members: array('0+', {
        memberId: string('0+'),
        instanceId: string('0+').nullable('0+').default(null),
        rackId: string('0+').nullable('0+').default(null),
        memberEpoch: int32('0+'),
        clientId: string('0+'),
        clientHost: string('0+'),
        subscribedTopicNames: strings('0+'),
        subscribedTopicRegex: string('0+').nullable('0+').default(null),
        assignment: struct('0+', assignment),
        targetAssignment: struct('0+', assignment),
        memberType: int8('1+').default(-1),
      }),
      authorizedOperations: int32('0+').default(notRequested),
    }),
  },
});
