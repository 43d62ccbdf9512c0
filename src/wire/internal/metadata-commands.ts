/**
 * Commands for the controller: `odradek.internal.v1.MetadataRequest`. The codecs reject a value only if a command
 * cannot represent it. The controller does all other validation.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { parseClusterId, parseDirectoryId, parseGroupId, parseIncarnationId, parseTopicId } from '../../base/ids.ts';
import {
  parseBrokerEpoch,
  parseLeaderEpoch,
  parseLogIndex,
  parsePartitionEpoch,
  type LogIndex,
} from '../../base/positions.ts';
import type {
  AlterReassignments,
  Assignment,
  ChangeInSync,
  ConfigChange,
  CreateTopic,
  ElectLeaders,
  FailedReplica,
  InSyncChange,
  MetadataCommand,
  MetadataRequest,
  RegisterBroker,
  ReportReplicaFailure,
  TopicRef,
  UpdateConfigs,
  UpdateTopic,
} from '../../metadata/commands.ts';
import { failField, failUnknown, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count, enumNames, optionalFrom } from '../request-fields.ts';
import {
  credentialToWire,
  quotaFromWire,
  quotaToWire,
  updateAclsFromWire,
  updateAclsToWire,
  updateCredentialsFromWire,
} from './access.ts';
import { brokerFrom, brokersFrom, featuresFromWire, recoveryFrom, recoveryToWire } from './metadata-records.ts';

type WireReference = odradek.internal.v1.TopicReference.$Properties;

export function referenceToWire(topic: TopicRef): WireReference {
  return { name: topic.by === 'name' ? topic.name : null, topicId: topic.topicId ?? null };
}

export function referenceFromWire(message: WireReference | null | undefined): TopicRef {
  const { name, topicId } = message ?? {};
  const id = typeof topicId === 'string' ? valueOrFail('topic_id', parseTopicId(topicId)) : undefined;
  if (typeof name === 'string') return { by: 'name', name, topicId: id };
  return id === undefined ? failField('topic', undefined, 'must have a name or an id') : { by: 'id', topicId: id };
}

const { LeaderElection } = odradek.internal.v1;

const elections = enumNames<ElectLeaders['election']>({
  preferred: LeaderElection.LEADER_ELECTION_PREFERRED,
  unclean: LeaderElection.LEADER_ELECTION_UNCLEAN,
});

export function electLeadersToWire(command: ElectLeaders): odradek.internal.v1.ElectLeadersCommand.$Properties {
  const { election, topic, partitions, validateOnly } = command;
  return {
    election: elections.toWire(election),
    topic: topic === undefined ? null : referenceToWire(topic),
    partitions: [...partitions],
    validateOnly,
  };
}

export function electLeadersFromWire(message: odradek.internal.v1.ElectLeadersCommand.$Properties): ElectLeaders {
  return {
    type: 'elect-leaders',
    election: elections.fromWire('election', message.election),
    topic: optionalFrom(message.topic, referenceFromWire),
    partitions: (message.partitions ?? []).map((partition) => count('partitions', partition)),
    validateOnly: message.validateOnly ?? false,
  };
}

function reassignmentsToWire(command: AlterReassignments): odradek.internal.v1.AlterReassignmentsCommand.$Properties {
  const { topic, partitions, validateOnly } = command;
  return {
    topic: referenceToWire(topic),
    partitions: partitions.map(({ partition, brokerIds }) => {
      return { partition, target: brokerIds === undefined ? null : { brokerIds: [...brokerIds] } };
    }),
    validateOnly,
  };
}

function reassignmentsFromWire(message: odradek.internal.v1.AlterReassignmentsCommand.$Properties): AlterReassignments {
  return {
    type: 'alter-reassignments',
    topic: referenceFromWire(message.topic),
    partitions: (message.partitions ?? []).map(({ partition, target }) => {
      return {
        partition: count('partitions', partition),
        brokerIds: target ? brokersFrom(target.brokerIds) : undefined,
      };
    }),
    validateOnly: message.validateOnly ?? false,
  };
}

type WireInSyncChange = odradek.internal.v1.InSyncChange.$Properties;
type WireFailedReplica = odradek.internal.v1.AsidePartition.$Properties;

export function changeInSyncToWire(command: ChangeInSync): odradek.internal.v1.ChangeInSyncCommand.$Properties {
  const { brokerId, brokerEpoch, changes } = command;
  return {
    brokerId,
    brokerEpoch,
    changes: changes.map((change): WireInSyncChange => {
      return { ...change, members: [...change.members], recovery: recoveryToWire(change.recovery) };
    }),
  };
}

export function changeInSyncFromWire(
  message: odradek.internal.v1.ChangeInSyncCommand.$Properties,
): Pick<ChangeInSync, 'type' | 'changes'> {
  return { type: 'change-in-sync', changes: (message.changes ?? []).map(changeFromWire) };
}

export function replicaFailureToWire(command: ReportReplicaFailure): odradek.internal.v1.StepAsideCommand.$Properties {
  const { brokerId, brokerEpoch, partitions } = command;
  return { brokerId, brokerEpoch, partitions: [...partitions] };
}

export function replicaFailureFromWire(
  message: odradek.internal.v1.StepAsideCommand.$Properties,
): Pick<ReportReplicaFailure, 'type' | 'partitions'> {
  return { type: 'report-replica-failure', partitions: (message.partitions ?? []).map(failedReplicaFromWire) };
}

function changeFromWire(message: WireInSyncChange): InSyncChange {
  return {
    ...placeFrom(message),
    partitionEpoch: valueOrFail('partition_epoch', parsePartitionEpoch(message.partitionEpoch ?? 0)),
    members: (message.members ?? []).map(({ brokerId, brokerEpoch, placedAt }) => ({
      brokerId: brokerFrom(brokerId),
      brokerEpoch: valueOrFail('members.broker_epoch', parseBrokerEpoch(brokerEpoch ?? 0)),
      placedAt: valueOrFail('members.placed_at', parseLogIndex(placedAt ?? 0)),
    })),
    recovery: recoveryFrom(message.recovery),
  };
}

function failedReplicaFromWire(message: WireFailedReplica): FailedReplica {
  return { ...placeFrom(message), hasLost: message.hasLost ?? false, isBack: message.isBack ?? false };
}

function placeFrom(message: WireFailedReplica): Pick<FailedReplica, 'topicId' | 'partition' | 'leaderEpoch'> {
  return {
    topicId: valueOrFail('topic_id', parseTopicId(message.topicId ?? '')),
    partition: message.partition ?? 0,
    leaderEpoch: valueOrFail('leader_epoch', parseLeaderEpoch(message.leaderEpoch ?? 0)),
  };
}

type Wire = odradek.internal.v1.MetadataRequest.$Properties;
type WireConfigChange = odradek.internal.v1.ConfigChangeValue.$Properties;
type WireAssignment = odradek.internal.v1.AssignedBrokers.$Properties;

export function commandToWire({ requestId, command }: MetadataRequest): Wire {
  return { requestId, ...bodyToWire(command) };
}

export function commandFromWire(message: Wire | null | undefined): MetadataRequest {
  return { requestId: message?.requestId ?? '', command: bodyFromWire(message ?? {}) };
}

function bodyToWire(command: MetadataCommand): Omit<Wire, 'requestId'> {
  switch (command.type) {
    case 'create-topic': {
      const { name, partitionCount = null, replicationFactor = null, ifNotExists, validateOnly } = command;
      const { assignments, configs } = listsToWire(command);
      return {
        createTopic: { name, partitionCount, replicationFactor, assignments, configs, ifNotExists, validateOnly },
      };
    }
    case 'update-topic': {
      const { partitionCount = null, replicationFactor = null, expectedRevision = null, validateOnly } = command;
      const topic = referenceToWire(command.topic);
      const counts = { partitionCount, replicationFactor };
      return { updateTopic: { topic, ...counts, ...listsToWire(command), expectedRevision, validateOnly } };
    }
    case 'delete-topic': {
      const { ifExists, expectedRevision = null, validateOnly } = command;
      return { deleteTopic: { topic: referenceToWire(command.topic), ifExists, expectedRevision, validateOnly } };
    }
    case 'update-configs': {
      const { resource, validateOnly } = command;
      const brokerId = resource.scope === 'broker' ? resource.brokerId : null;
      const groupId = resource.scope === 'group' ? resource.groupId : null;
      return { updateConfigs: { brokerId, groupId, configs: changesToWire(command.configs), validateOnly } };
    }
    case 'update-features':
      return { updateFeatures: { updates: [...command.updates], validateOnly: command.validateOnly } };
    case 'register-broker':
      return { registerBroker: registrationToWire(command) };
    case 'shut-down-broker':
      return { shutDownBroker: command };
    case 'allocate-producer-ids':
      return { allocateProducerIds: command };
    case 'change-in-sync':
      return { changeInSync: changeInSyncToWire(command) };
    case 'report-replica-failure':
      return { stepAside: replicaFailureToWire(command) };
    case 'elect-leaders':
      return { electLeaders: electLeadersToWire(command) };
    case 'alter-reassignments':
      return { alterReassignments: reassignmentsToWire(command) };
    case 'set-broker-draining':
      return { setBrokerDraining: command };
    case 'remove-broker':
      return { removeBroker: command };
    case 'update-acls':
      return { updateAcls: updateAclsToWire(command) };
    case 'set-quota':
      return { setQuota: { quota: quotaToWire(command.quota) } };
    case 'update-credentials': {
      const { credentials, removed } = command;
      return { updateCredentials: { credentials: credentials.map(credentialToWire), removed: [...removed] } };
    }
    default:
      return assertUnreachable(command);
  }
}

function bodyFromWire(message: Wire): MetadataCommand {
  if (message.createTopic) return createFromWire(message.createTopic);
  if (message.updateTopic) return updateFromWire(message.updateTopic);
  if (message.deleteTopic) {
    const { topic, ifExists, expectedRevision, validateOnly } = message.deleteTopic;
    return {
      type: 'delete-topic',
      topic: referenceFromWire(topic),
      ifExists: ifExists ?? false,
      expectedRevision: optionalRevision(expectedRevision),
      validateOnly: validateOnly ?? false,
    };
  }
  if (message.updateConfigs) {
    const { configs, validateOnly } = message.updateConfigs;
    return {
      type: 'update-configs',
      resource: configOwnerFromWire(message.updateConfigs),
      configs: changesFromWire(configs),
      validateOnly: validateOnly ?? false,
    };
  }
  if (message.updateFeatures) {
    const updates = (message.updateFeatures.updates ?? []).map(({ name, level, allowDowngrade }) => {
      return { name: name ?? '', level: level ?? 0, allowDowngrade: allowDowngrade ?? false };
    });
    return { type: 'update-features', updates, validateOnly: message.updateFeatures.validateOnly ?? false };
  }
  return brokerCommandFromWire(message);
}

function configOwnerFromWire({
  brokerId,
  groupId,
}: Pick<odradek.internal.v1.UpdateConfigsCommand.$Properties, 'brokerId' | 'groupId'>): UpdateConfigs['resource'] {
  if (typeof groupId === 'string') return { scope: 'group', groupId: valueOrFail('group_id', parseGroupId(groupId)) };
  return typeof brokerId === 'number' ? { scope: 'broker', brokerId: brokerFrom(brokerId) } : { scope: 'cluster' };
}

function brokerCommandFromWire(message: Wire): MetadataCommand {
  if (message.registerBroker) return registrationFromWire(message.registerBroker);
  if (message.shutDownBroker) return { type: 'shut-down-broker', ...brokerEpochFrom(message.shutDownBroker) };
  if (message.allocateProducerIds)
    return {
      type: 'allocate-producer-ids',
      ...brokerEpochFrom(message.allocateProducerIds),
      firstIdMin: count('first_id_min', message.allocateProducerIds.firstIdMin),
    };
  if (message.changeInSync)
    return { ...changeInSyncFromWire(message.changeInSync), ...brokerEpochFrom(message.changeInSync) };
  if (message.stepAside) return { ...replicaFailureFromWire(message.stepAside), ...brokerEpochFrom(message.stepAside) };
  if (message.electLeaders) return electLeadersFromWire(message.electLeaders);
  if (message.alterReassignments) return reassignmentsFromWire(message.alterReassignments);
  if (message.setBrokerDraining) {
    const { brokerId, isDraining, validateOnly } = message.setBrokerDraining;
    const [drains, validates] = [isDraining ?? false, validateOnly ?? false];
    return { type: 'set-broker-draining', brokerId: brokerFrom(brokerId), isDraining: drains, validateOnly: validates };
  }
  if (message.removeBroker) {
    const { brokerId, ifExists, validateOnly } = message.removeBroker;
    const [mayBeMissing, validates] = [ifExists ?? false, validateOnly ?? false];
    return { type: 'remove-broker', brokerId: brokerFrom(brokerId), ifExists: mayBeMissing, validateOnly: validates };
  }
  if (message.updateAcls) return updateAclsFromWire(message.updateAcls);
  if (message.setQuota) return { type: 'set-quota', quota: quotaFromWire(message.setQuota.quota) };
  if (message.updateCredentials) return updateCredentialsFromWire(message.updateCredentials);
  return failUnknown('command');
}

function createFromWire(message: odradek.internal.v1.CreateTopicCommand.$Properties): CreateTopic {
  return {
    type: 'create-topic',
    name: message.name ?? '',
    partitionCount: message.partitionCount ?? undefined,
    replicationFactor: message.replicationFactor ?? undefined,
    assignments: assignmentsFromWire(message.assignments),
    configs: changesFromWire(message.configs),
    ifNotExists: message.ifNotExists ?? false,
    validateOnly: message.validateOnly ?? false,
  };
}

function updateFromWire(message: odradek.internal.v1.UpdateTopicCommand.$Properties): UpdateTopic {
  return {
    type: 'update-topic',
    topic: referenceFromWire(message.topic),
    partitionCount: message.partitionCount ?? undefined,
    replicationFactor: message.replicationFactor ?? undefined,
    assignments: assignmentsFromWire(message.assignments),
    configs: changesFromWire(message.configs),
    expectedRevision: optionalRevision(message.expectedRevision),
    validateOnly: message.validateOnly ?? false,
  };
}

function registrationToWire(command: RegisterBroker): odradek.internal.v1.RegisterBrokerCommand.$Properties {
  const { brokerId, clusterId, incarnation, directories, rack = null, endpoints, features } = command;
  const addresses = { apiEndpoint: endpoints.api, peerEndpoint: endpoints.peer };
  return {
    brokerId,
    clusterId,
    incarnation,
    directories: [...directories],
    rack,
    ...addresses,
    features: [...features],
  };
}

function registrationFromWire(message: odradek.internal.v1.RegisterBrokerCommand.$Properties): RegisterBroker {
  return {
    type: 'register-broker',
    brokerId: brokerFrom(message.brokerId),
    clusterId: valueOrFail('cluster_id', parseClusterId(message.clusterId ?? '')),
    incarnation: valueOrFail('incarnation', parseIncarnationId(message.incarnation ?? '')),
    directories: (message.directories ?? []).map((id) => valueOrFail('directories', parseDirectoryId(id))),
    rack: message.rack ?? undefined,
    endpoints: { api: message.apiEndpoint ?? '', peer: message.peerEndpoint ?? '' },
    features: featuresFromWire(message.features),
  };
}

function brokerEpochFrom({ brokerId, brokerEpoch }: odradek.internal.v1.ShutDownBrokerCommand.$Properties) {
  const epoch = valueOrFail('broker_epoch', parseBrokerEpoch(brokerEpoch ?? 0));
  return { brokerId: brokerFrom(brokerId), brokerEpoch: epoch };
}

function listsToWire({ assignments, configs }: Pick<UpdateTopic, 'assignments' | 'configs'>) {
  return {
    assignments: assignments.map((brokerIds): WireAssignment => ({ brokerIds: [...brokerIds] })),
    configs: changesToWire(configs),
  };
}

function assignmentsFromWire(messages: readonly WireAssignment[] | null | undefined): readonly Assignment[] {
  return (messages ?? []).map(({ brokerIds }) => brokersFrom(brokerIds));
}

function changesToWire(changes: readonly ConfigChange[]): WireConfigChange[] {
  return changes.map(({ name, value }) => ({ name, value: value ?? null }));
}

function changesFromWire(messages: readonly WireConfigChange[] | null | undefined): readonly ConfigChange[] {
  return (messages ?? []).map(({ name, value }) => ({ name: name ?? '', value: value ?? undefined }));
}

function optionalRevision(value: number | null | undefined): LogIndex | undefined {
  return typeof value === 'number' ? valueOrFail('expected_revision', parseLogIndex(value)) : undefined;
}
