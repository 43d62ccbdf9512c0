/**
 * Records of the metadata log: `odradek.internal.v1.MetadataLogRecord`. The metadata log stores these records on disk,
 * so every release must be able to read old records.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { parsePosition } from '../../base/result.ts';
import {
  indexZero,
  parseBrokerEpoch,
  parseLeaderEpoch,
  parseLogIndex,
  parsePartitionEpoch,
  type LeaderEpoch,
} from '../../base/positions.ts';
import {
  parseBrokerId,
  parseDirectoryId,
  parseGroupId,
  parseIncarnationId,
  parseTopicId,
  type BrokerId,
  type TopicId,
} from '../../base/ids.ts';
import type {
  BrokerState,
  ConfigResource,
  FeatureRange,
  Reassignment,
  RecoveryState,
  ReplicaRole,
} from '../../metadata/image.ts';
import type {
  BrokerRegistered,
  MetadataRecord,
  PartitionChanged,
  PartitionCreated,
  PlacedReplica,
} from '../../metadata/records.ts';
import { failUnknown, uniqueIdFromBytes, uniqueIdToBytes, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  aclFromWire,
  aclToWire,
  credentialFromWire,
  credentialToWire,
  mechanismFrom,
  quotaFromWire,
  quotaToWire,
} from './access.ts';

const { BrokerStateName, PartitionRecovery, ReplicaRole: WireRole } = odradek.internal.v1;
type Wire = odradek.internal.v1.MetadataLogRecord.$Properties;
type WireFeature = odradek.internal.v1.FeatureLevels.$Properties;
type WireReplica = odradek.internal.v1.ReplicaPlace.$Properties;

/**
 * From this level on, the log stores the level of the feature `metadata` as a `MetadataLevelSetRecord`. A node of an
 * earlier release does not know this record type, and stops. This is intended: the node must not continue with metadata
 * that it cannot read.
 */
const metadataLevelSetMin = 3;

export function recordToWire(record: MetadataRecord): Wire {
  switch (record.type) {
    case 'broker-registered':
      return { brokerRegistered: registrationToWire(record) };
    case 'broker-state-changed':
      return { brokerStateChanged: { brokerId: record.brokerId, state: brokerStates[record.state] } };
    case 'broker-draining-set':
      return { brokerDrainingSet: { brokerId: record.brokerId, isDraining: record.isDraining } };
    case 'broker-removed':
      return { brokerRemoved: { brokerId: record.brokerId } };
    case 'kafka-endpoint-set':
      return { kafkaEndpointSet: { brokerId: record.brokerId, endpoint: record.endpoint } };
    case 'topic-created': {
      const { topicId, name, changedRevision } = record;
      return {
        topicCreated: { topicId: uniqueIdToBytes(topicId), name, changedRevision: changedRevision ?? null },
      };
    }
    case 'topic-deleted':
      return { topicDeleted: { topicId: uniqueIdToBytes(record.topicId) } };
    case 'partition-created':
      return { partitionCreated: partitionToWire(record.topicId, record.partition) };
    case 'partition-changed':
      return { partitionChanged: changeToWire(record) };
    case 'config-set': {
      const { resource, name, value } = record;
      return { configSet: { ...resourceToWire(resource), name, value: value ?? null } };
    }
    case 'feature-level-set': {
      const { name, level } = record;
      const isMetadata = name === 'metadata' && level >= metadataLevelSetMin;
      return isMetadata ? { metadataLevelSet: { level } } : { featureLevelSet: { name, level } };
    }
    case 'producer-ids-allocated':
      return { producerIdsAllocated: { nextProducerId: record.nextProducerId } };
    case 'acl-set':
      return { aclSet: { acl: aclToWire(record.acl), isPresent: record.isPresent } };
    case 'credential-set':
      return { credentialSet: { credential: credentialToWire(record.credential) } };
    case 'quota-set':
      return { quotaSet: { quota: quotaToWire(record.quota) } };
    case 'credential-removed':
      return { credentialRemoved: { user: record.user, mechanism: record.mechanism } };
    default:
      return assertUnreachable(record);
  }
}

export function recordFromWire(message: Wire): MetadataRecord {
  if (message.partitionCreated) {
    const partition = message.partitionCreated;
    return {
      type: 'partition-created',
      topicId: topicFrom(partition.topicId),
      partition: partitionFromWire(partition),
    };
  }
  if (message.partitionChanged) return changeFromWire(message.partitionChanged);
  if (message.topicCreated) {
    const { topicId, name, changedRevision } = message.topicCreated;
    const revision = typeof changedRevision === 'number' ? parseLogIndex(changedRevision) : undefined;
    return {
      type: 'topic-created',
      topicId: topicFrom(topicId),
      name: name ?? '',
      changedRevision: revision === undefined ? undefined : valueOrFail('changed_revision', revision),
    };
  }
  if (message.topicDeleted) return { type: 'topic-deleted', topicId: topicFrom(message.topicDeleted.topicId) };
  if (message.brokerRegistered) return registrationFromWire(message.brokerRegistered);
  if (message.brokerStateChanged) {
    const { brokerId, state } = message.brokerStateChanged;
    return { type: 'broker-state-changed', brokerId: brokerFrom(brokerId), state: brokerStateFromWire(state) };
  }
  if (message.brokerDrainingSet) {
    const { brokerId, isDraining } = message.brokerDrainingSet;
    return { type: 'broker-draining-set', brokerId: brokerFrom(brokerId), isDraining: isDraining ?? false };
  }
  if (message.brokerRemoved) return { type: 'broker-removed', brokerId: brokerFrom(message.brokerRemoved.brokerId) };
  if (message.kafkaEndpointSet) {
    const { brokerId, endpoint } = message.kafkaEndpointSet;
    return { type: 'kafka-endpoint-set', brokerId: brokerFrom(brokerId), endpoint: endpoint ?? '' };
  }
  if (message.configSet) {
    const { name, value } = message.configSet;
    const resource = resourceFromWire(message.configSet);
    return { type: 'config-set', resource, name: name ?? '', value: value ?? undefined };
  }
  if (message.featureLevelSet)
    return {
      type: 'feature-level-set',
      name: message.featureLevelSet.name ?? '',
      level: message.featureLevelSet.level ?? 0,
    };
  if (message.metadataLevelSet)
    return { type: 'feature-level-set', name: 'metadata', level: message.metadataLevelSet.level ?? 0 };
  if (message.producerIdsAllocated) {
    const next = parsePosition<number>('producer id', message.producerIdsAllocated.nextProducerId);
    return { type: 'producer-ids-allocated', nextProducerId: valueOrFail('next_producer_id', next) };
  }
  return accessRecordFromWire(message);
}

function accessRecordFromWire({ aclSet, credentialSet, credentialRemoved, quotaSet }: Wire): MetadataRecord {
  if (quotaSet) return { type: 'quota-set', quota: quotaFromWire(quotaSet.quota) };
  if (aclSet) return { type: 'acl-set', acl: aclFromWire(aclSet.acl ?? {}), isPresent: aclSet.isPresent ?? false };
  if (credentialSet) return { type: 'credential-set', credential: credentialFromWire(credentialSet.credential ?? {}) };
  if (credentialRemoved) {
    const { user, mechanism } = credentialRemoved;
    return { type: 'credential-removed', user: user ?? '', mechanism: mechanismFrom(mechanism) };
  }
  return failUnknown('record');
}

export function brokerStateFromWire(state: odradek.internal.v1.BrokerStateName | null | undefined): BrokerState {
  return brokerStateNames.get(state ?? 0) ?? failUnknown('state', state);
}

export const brokerStates = {
  fenced: BrokerStateName.BROKER_STATE_NAME_FENCED,
  active: BrokerStateName.BROKER_STATE_NAME_ACTIVE,
  'shutting-down': BrokerStateName.BROKER_STATE_NAME_SHUTTING_DOWN,
} as const satisfies Record<BrokerState, odradek.internal.v1.BrokerStateName>;

export function featuresFromWire(features: readonly WireFeature[] | null | undefined): readonly FeatureRange[] {
  return (features ?? []).map(({ name, levelMin, levelMax }) => {
    return { name: name ?? '', levelMin: levelMin ?? 0, levelMax: levelMax ?? 0 };
  });
}

export function brokerFrom(value: number | null | undefined): BrokerId {
  return valueOrFail('broker_id', parseBrokerId(value));
}

export function brokersFrom(values: readonly number[] | null | undefined): readonly BrokerId[] {
  return (values ?? []).map(brokerFrom);
}

const brokerStateNames = new Map(
  Object.entries(brokerStates).map(([name, state]) => [state as number, name as BrokerState]),
);

const recoveries = {
  recovered: PartitionRecovery.PARTITION_RECOVERY_RECOVERED,
  recovering: PartitionRecovery.PARTITION_RECOVERY_RECOVERING,
} as const satisfies Record<RecoveryState, odradek.internal.v1.PartitionRecovery>;

export function recoveryToWire(recovery: RecoveryState): odradek.internal.v1.PartitionRecovery {
  return recoveries[recovery];
}

export function recoveryFrom(recovery: odradek.internal.v1.PartitionRecovery | null | undefined): RecoveryState {
  return recoveryFromWire(recovery) ?? failUnknown('recovery', recovery);
}

function recoveryFromWire(
  recovery: odradek.internal.v1.PartitionRecovery | null | undefined,
): RecoveryState | undefined {
  switch (recovery ?? PartitionRecovery.PARTITION_RECOVERY_UNSPECIFIED) {
    case PartitionRecovery.PARTITION_RECOVERY_UNSPECIFIED:
      return undefined;
    case PartitionRecovery.PARTITION_RECOVERY_RECOVERED:
      return 'recovered';
    case PartitionRecovery.PARTITION_RECOVERY_RECOVERING:
      return 'recovering';
    default:
      return failUnknown('recovery', recovery);
  }
}

function topicFrom(bytes: Uint8Array | null | undefined): TopicId {
  return uniqueIdFromBytes('topic_id', bytes, parseTopicId);
}

function registrationToWire(record: BrokerRegistered): odradek.internal.v1.BrokerRegistered.$Properties {
  const { brokerId, incarnation, brokerEpoch, directories, rack, endpoints, features } = record;
  return {
    brokerId,
    incarnation: uniqueIdToBytes(incarnation),
    brokerEpoch: brokerEpoch ?? null,
    directories: directories.map(uniqueIdToBytes),
    rack: rack ?? null,
    apiEndpoint: endpoints.api,
    peerEndpoint: endpoints.peer,
    features: [...features],
  };
}

function registrationFromWire(message: odradek.internal.v1.BrokerRegistered.$Properties): BrokerRegistered {
  const { brokerEpoch } = message;
  return {
    type: 'broker-registered',
    brokerId: brokerFrom(message.brokerId),
    incarnation: uniqueIdFromBytes('incarnation', message.incarnation, parseIncarnationId),
    brokerEpoch:
      typeof brokerEpoch === 'number' ? valueOrFail('broker_epoch', parseBrokerEpoch(brokerEpoch)) : undefined,
    directories: (message.directories ?? []).map((bytes) => uniqueIdFromBytes('directory', bytes, parseDirectoryId)),
    rack: message.rack ?? undefined,
    endpoints: { api: message.apiEndpoint ?? '', peer: message.peerEndpoint ?? '' },
    features: featuresFromWire(message.features),
  };
}

const replicaRoles = {
  member: WireRole.REPLICA_ROLE_MEMBER,
  joining: WireRole.REPLICA_ROLE_JOINING,
} as const satisfies Record<ReplicaRole, odradek.internal.v1.ReplicaRole>;

const replicaRoleNames = new Map(
  Object.entries(replicaRoles).map(([name, role]) => [role as number, name as ReplicaRole]),
);

/**
 * Below level 3 of the feature `metadata`, the message has no `role` and no `placedAt`, because earlier releases do not
 * know these fields.
 */
function replicaToWire({ brokerId, directory, placedAt, role }: PlacedReplica): WireReplica {
  const place = { brokerId, directory: uniqueIdToBytes(directory) };
  if (placedAt === indexZero && role === 'member') return place;
  return { ...place, role: replicaRoles[role], placedAt: placedAt ?? null };
}

function replicaFromWire({ brokerId, directory, placedAt, role }: WireReplica): PlacedReplica {
  const place = {
    brokerId: brokerFrom(brokerId),
    directory: uniqueIdFromBytes('directory', directory, parseDirectoryId),
  };
  if ((role ?? WireRole.REPLICA_ROLE_UNSPECIFIED) === WireRole.REPLICA_ROLE_UNSPECIFIED)
    return { ...place, placedAt: indexZero, role: 'member' };
  return {
    ...place,
    placedAt: typeof placedAt === 'number' ? valueOrFail('placed_at', parseLogIndex(placedAt)) : undefined,
    role: replicaRoleNames.get(role ?? 0) ?? failUnknown('role', role),
  };
}

function partitionToWire(
  topicId: TopicId,
  partition: PartitionCreated['partition'],
): odradek.internal.v1.PartitionCreatedRecord.$Properties {
  const { replicas, inSync, eligible, failed, leader, recovery, leaderEpoch, partitionEpoch } = partition;
  return {
    topicId: uniqueIdToBytes(topicId),
    replicas: replicas.map(replicaToWire),
    inSync: [...inSync],
    eligible: [...eligible],
    leader: leader ?? null,
    recovery: recoveries[recovery],
    leaderEpoch,
    partitionEpoch,
    aside: [...failed],
    uncleanEpoch: partition.uncleanEpoch ?? null,
    uncleanEpochBefore: partition.previousUncleanEpoch ?? null,
    reassignment: partition.reassignment === undefined ? null : reassignmentToWire(partition.reassignment),
  };
}

function partitionFromWire(
  message: odradek.internal.v1.PartitionCreatedRecord.$Properties,
): PartitionCreated['partition'] {
  return {
    replicas: (message.replicas ?? []).map(replicaFromWire),
    inSync: brokersFrom(message.inSync),
    eligible: brokersFrom(message.eligible),
    failed: brokersFrom(message.aside),
    reassignment: message.reassignment ? reassignmentFromWire(message.reassignment) : undefined,
    leader: typeof message.leader === 'number' ? brokerFrom(message.leader) : undefined,
    recovery: recoveryFrom(message.recovery),
    uncleanEpoch: epochOrNone('unclean_epoch', message.uncleanEpoch),
    previousUncleanEpoch: epochOrNone('unclean_epoch_before', message.uncleanEpochBefore),
    leaderEpoch: valueOrFail('leader_epoch', parseLeaderEpoch(message.leaderEpoch)),
    partitionEpoch: valueOrFail('partition_epoch', parsePartitionEpoch(message.partitionEpoch)),
  };
}

type WireReassignment = odradek.internal.v1.ReassignmentState.$Properties;

function reassignmentToWire({ target, adding }: Reassignment): WireReassignment {
  return { target: [...target], adding: [...adding] };
}

function reassignmentFromWire({ target, adding }: WireReassignment): Reassignment {
  return { target: brokersFrom(target), adding: brokersFrom(adding) };
}

function epochOrNone(field: string, epoch: number | null | undefined): LeaderEpoch | undefined {
  return typeof epoch === 'number' ? valueOrFail(field, parseLeaderEpoch(epoch)) : undefined;
}

function changeToWire(record: PartitionChanged): odradek.internal.v1.PartitionChangedRecord.$Properties {
  const { topicId, partition, leaderEpoch, partitionEpoch, leader, inSync, eligible, failed, recovery } = record;
  const { replicas = [], reassignment } = record;
  return {
    topicId: uniqueIdToBytes(topicId),
    partition,
    leaderEpoch,
    partitionEpoch,
    ...(leader === undefined ? {} : { leader: leader === 'none' ? 0 : leader }),
    ...(inSync === undefined ? {} : { inSync: { brokerIds: [...inSync] } }),
    ...(eligible === undefined ? {} : { eligible: { brokerIds: [...eligible] } }),
    ...(failed === undefined ? {} : { aside: { brokerIds: [...failed] } }),
    ...(recovery === undefined ? {} : { recovery: recoveries[recovery] }),
    replicas: replicas.map(replicaToWire),
    ...(reassignment && { reassignment: reassignment === 'none' ? {} : reassignmentToWire(reassignment) }),
  };
}

function changeFromWire(message: odradek.internal.v1.PartitionChangedRecord.$Properties): PartitionChanged {
  const { leader, inSync, eligible, aside: failed, replicas, reassignment } = message;
  const recovery = recoveryFromWire(message.recovery);
  return {
    type: 'partition-changed',
    topicId: topicFrom(message.topicId),
    partition: valueOrFail('partition', parsePosition<number>('partition', message.partition)),
    leaderEpoch: valueOrFail('leader_epoch', parseLeaderEpoch(message.leaderEpoch)),
    partitionEpoch: valueOrFail('partition_epoch', parsePartitionEpoch(message.partitionEpoch)),
    ...(typeof leader === 'number' ? { leader: leader === 0 ? 'none' : brokerFrom(leader) } : {}),
    ...(inSync ? { inSync: brokersFrom(inSync.brokerIds) } : {}),
    ...(eligible ? { eligible: brokersFrom(eligible.brokerIds) } : {}),
    ...(failed ? { failed: brokersFrom(failed.brokerIds) } : {}),
    ...(recovery === undefined ? {} : { recovery }),
    ...(replicas && replicas.length > 0 ? { replicas: replicas.map(replicaFromWire) } : {}),
    ...(reassignment && {
      reassignment: reassignment.target?.length ? reassignmentFromWire(reassignment) : ('none' as const),
    }),
  };
}

function resourceToWire(
  resource: ConfigResource,
): Pick<odradek.internal.v1.ConfigSetRecord.$Properties, 'brokerId' | 'topicId' | 'groupId'> {
  switch (resource.scope) {
    case 'cluster':
      return {};
    case 'broker':
      return { brokerId: resource.brokerId };
    case 'topic':
      return { topicId: uniqueIdToBytes(resource.topicId) };
    case 'group':
      return { groupId: resource.groupId };
    default:
      return assertUnreachable(resource);
  }
}

function resourceFromWire({
  brokerId,
  topicId,
  groupId,
}: odradek.internal.v1.ConfigSetRecord.$Properties): ConfigResource {
  if (typeof groupId === 'string') return { scope: 'group', groupId: valueOrFail('group_id', parseGroupId(groupId)) };
  if (typeof brokerId === 'number') return { scope: 'broker', brokerId: brokerFrom(brokerId) };
  return topicId ? { scope: 'topic', topicId: topicFrom(topicId) } : { scope: 'cluster' };
}
