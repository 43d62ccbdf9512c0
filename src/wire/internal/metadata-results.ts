/**
 * Results of metadata commands: `odradek.internal.v1.MetadataAnswer` and `MetadataRefusal`. The metadata log also
 * stores these answers, because a retry gets the same answer as the original request.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { parseClusterId, parseIncarnationId, parseTopicId, type BrokerId, type TopicId } from '../../base/ids.ts';
import { parseBrokerEpoch, parseLogIndex } from '../../base/positions.ts';
import type { MetadataRefusal } from '../../metadata/commands.ts';
import type { ConfigScope, InSyncChangeOutcome, MetadataAnswer } from '../../metadata/image.ts';
import { failField, failUnknown, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count } from '../request-fields.ts';
import { referenceFromWire, referenceToWire } from './metadata-commands.ts';
import { brokerFrom } from './metadata-records.ts';

type WireAnswer = odradek.internal.v1.MetadataAnswer.$Properties;

export function answerToWire(answer: MetadataAnswer): WireAnswer {
  switch (answer.type) {
    case 'topic-created':
      return { topicCreated: answer };
    case 'topic-updated':
      return { topicUpdated: answer };
    case 'topic-deleted':
      return { topicDeleted: { topicId: answer.topicId ?? null, name: answer.name ?? null } };
    case 'configs-updated':
      return { configsUpdated: {} };
    case 'features-updated':
      return { featuresUpdated: {} };
    case 'broker-registered':
      return { brokerRegistered: answer };
    case 'broker-shutting-down':
      return { brokerShuttingDown: answer };
    case 'producer-ids-allocated':
      return { producerIdsAllocated: answer };
    case 'in-sync-changed':
      return { inSyncChanged: { outcomes: answer.outcomes.map((outcome) => outcomes[outcome]) } };
    case 'replica-failure-reported':
      return { steppedAside: answer };
    case 'leaders-elected':
      return { leadersElected: answer };
    case 'reassignments-altered':
      return { reassignmentsAltered: answer };
    case 'broker-changed':
      return { brokerChanged: answer };
    case 'access-updated':
      return { accessUpdated: {} };
    default:
      return assertUnreachable(answer);
  }
}

export function answerFromWire(message: WireAnswer): MetadataAnswer {
  if (message.topicCreated) {
    const { topicId, name, partitionCount, replicationFactor, existedBefore } = message.topicCreated;
    return {
      type: 'topic-created',
      topicId: topicFrom(topicId),
      name: name ?? '',
      partitionCount: count('partition_count', partitionCount),
      replicationFactor: count('replication_factor', replicationFactor),
      existedBefore: existedBefore ?? false,
    };
  }
  if (message.topicUpdated) {
    const { topicId, name, partitionCount } = message.topicUpdated;
    const counted = count('partition_count', partitionCount);
    return { type: 'topic-updated', topicId: topicFrom(topicId), name: name ?? '', partitionCount: counted };
  }
  if (message.topicDeleted) {
    const { topicId, name } = message.topicDeleted;
    const id = typeof topicId === 'string' ? topicFrom(topicId) : undefined;
    return { type: 'topic-deleted', topicId: id, name: name ?? undefined };
  }
  if (message.configsUpdated) return { type: 'configs-updated' };
  if (message.featuresUpdated) return { type: 'features-updated' };
  return brokerAnswerFromWire(message);
}

function brokerAnswerFromWire(message: WireAnswer): MetadataAnswer {
  if (message.brokerRegistered) {
    const { brokerId, incarnation } = message.brokerRegistered;
    const id = valueOrFail('incarnation', parseIncarnationId(incarnation ?? ''));
    return { type: 'broker-registered', brokerId: brokerFrom(brokerId), incarnation: id };
  }
  if (message.brokerShuttingDown) {
    const { brokerId, leadershipsKept } = message.brokerShuttingDown;
    const kept = count('leaderships_kept', leadershipsKept);
    return { type: 'broker-shutting-down', brokerId: brokerFrom(brokerId), leadershipsKept: kept };
  }
  if (message.producerIdsAllocated) {
    const { firstProducerId, count: size } = message.producerIdsAllocated;
    const first = count('first_producer_id', firstProducerId);
    return { type: 'producer-ids-allocated', firstProducerId: first, count: count('count', size) };
  }
  if (message.inSyncChanged) return { type: 'in-sync-changed', outcomes: outcomesFrom(message.inSyncChanged) };
  if (message.steppedAside)
    return { type: 'replica-failure-reported', brokerId: brokerFrom(message.steppedAside.brokerId) };
  if (message.leadersElected) {
    const { electedCount, leftCount } = message.leadersElected;
    const elected = count('elected_count', electedCount);
    return { type: 'leaders-elected', electedCount: elected, leftCount: count('left_count', leftCount) };
  }
  if (message.reassignmentsAltered) {
    const { topicId, name } = message.reassignmentsAltered;
    return { type: 'reassignments-altered', topicId: topicFrom(topicId), name: name ?? '' };
  }
  if (message.brokerChanged) return { type: 'broker-changed', brokerId: brokerFrom(message.brokerChanged.brokerId) };
  if (message.accessUpdated) return { type: 'access-updated' };
  return failUnknown('answer');
}

const { InSyncOutcome } = odradek.internal.v1;

const outcomes = {
  accepted: InSyncOutcome.IN_SYNC_OUTCOME_ACCEPTED,
  refused: InSyncOutcome.IN_SYNC_OUTCOME_REFUSED,
  stale: InSyncOutcome.IN_SYNC_OUTCOME_STALE,
} as const satisfies Record<InSyncChangeOutcome, odradek.internal.v1.InSyncOutcome>;

const outcomeNames = new Map(
  Object.entries(outcomes).map(([name, outcome]) => [outcome as number, name as InSyncChangeOutcome]),
);

function outcomesFrom(message: odradek.internal.v1.InSyncChangedAnswer.$Properties): readonly InSyncChangeOutcome[] {
  return (message.outcomes ?? []).map((outcome) => {
    return outcomeNames.get(outcome) ?? failUnknown('outcomes', outcome);
  });
}

function topicFrom(value: string | null | undefined): TopicId {
  return valueOrFail('topic_id', parseTopicId(value ?? ''));
}

const Type = odradek.internal.v1.MetadataRefusalType;
type WireRefusal = odradek.internal.v1.MetadataRefusal.$Properties;

export function refusalToWire(refusal: MetadataRefusal): WireRefusal {
  return { type: types[refusal.type], ...fieldsToWire(refusal) };
}

export function refusalFromWire(message: WireRefusal): MetadataRefusal {
  const type = typeNames.get(message.type ?? 0);
  return type === undefined ? failUnknown('type', message.type) : read(type, message);
}

const types = {
  invalid: Type.METADATA_REFUSAL_TYPE_INVALID,
  'invalid-topic-name': Type.METADATA_REFUSAL_TYPE_INVALID_TOPIC_NAME,
  'topic-exists': Type.METADATA_REFUSAL_TYPE_TOPIC_EXISTS,
  'topic-not-found': Type.METADATA_REFUSAL_TYPE_TOPIC_NOT_FOUND,
  'topic-id-mismatch': Type.METADATA_REFUSAL_TYPE_TOPIC_ID_MISMATCH,
  'topic-changed': Type.METADATA_REFUSAL_TYPE_TOPIC_CHANGED,
  'invalid-partition-count': Type.METADATA_REFUSAL_TYPE_INVALID_PARTITION_COUNT,
  'invalid-replication-factor': Type.METADATA_REFUSAL_TYPE_INVALID_REPLICATION_FACTOR,
  'too-few-brokers': Type.METADATA_REFUSAL_TYPE_TOO_FEW_BROKERS,
  'invalid-assignment': Type.METADATA_REFUSAL_TYPE_INVALID_ASSIGNMENT,
  'unknown-config': Type.METADATA_REFUSAL_TYPE_UNKNOWN_CONFIG,
  'config-not-settable': Type.METADATA_REFUSAL_TYPE_CONFIG_NOT_SETTABLE,
  'invalid-config': Type.METADATA_REFUSAL_TYPE_INVALID_CONFIG,
  'unknown-feature': Type.METADATA_REFUSAL_TYPE_UNKNOWN_FEATURE,
  'unsupported-feature-level': Type.METADATA_REFUSAL_TYPE_UNSUPPORTED_FEATURE_LEVEL,
  'downgrade-not-allowed': Type.METADATA_REFUSAL_TYPE_DOWNGRADE_NOT_ALLOWED,
  'broker-not-found': Type.METADATA_REFUSAL_TYPE_BROKER_NOT_FOUND,
  'stale-broker-epoch': Type.METADATA_REFUSAL_TYPE_STALE_BROKER_EPOCH,
  'cluster-id-mismatch': Type.METADATA_REFUSAL_TYPE_CLUSTER_ID_MISMATCH,
  'broker-id-in-use': Type.METADATA_REFUSAL_TYPE_BROKER_ID_IN_USE,
  'request-id-reused': Type.METADATA_REFUSAL_TYPE_REQUEST_ID_REUSED,
  'limit-reached': Type.METADATA_REFUSAL_TYPE_LIMIT_REACHED,
  'no-reassignment': Type.METADATA_REFUSAL_TYPE_NO_REASSIGNMENT,
  'feature-level-too-low': Type.METADATA_REFUSAL_TYPE_FEATURE_LEVEL_TOO_LOW,
  'broker-not-empty': Type.METADATA_REFUSAL_TYPE_BROKER_NOT_EMPTY,
} as const satisfies Record<MetadataRefusal['type'], odradek.internal.v1.MetadataRefusalType>;

const typeNames = new Map(
  Object.entries(types).map(([name, type]) => [type as number, name as MetadataRefusal['type']]),
);

function fieldsToWire(refusal: MetadataRefusal): WireRefusal {
  switch (refusal.type) {
    case 'invalid':
      return { name: refusal.field, why: refusal.why };
    case 'invalid-topic-name':
      return { name: refusal.name, why: refusal.why };
    case 'topic-exists':
      return { name: refusal.name, currentId: refusal.topicId };
    case 'topic-not-found':
      return { topic: referenceToWire(refusal.topic) };
    case 'topic-id-mismatch':
      return { name: refusal.name, namedId: refusal.named, currentId: refusal.current };
    case 'topic-changed':
      return { name: refusal.name, wanted: refusal.expected, current: refusal.changedRevision };
    case 'invalid-partition-count':
      return { wanted: refusal.wanted, min: refusal.min, max: refusal.max };
    case 'invalid-replication-factor':
      return { wanted: refusal.wanted, max: refusal.max };
    case 'too-few-brokers':
      return { wanted: refusal.wanted, current: refusal.available };
    case 'invalid-assignment':
      return { partition: refusal.partition, why: refusal.why };
    case 'unknown-config':
    case 'unknown-feature':
      return { name: refusal.name };
    case 'config-not-settable':
      return { name: refusal.name, scopes: [...refusal.scopes] };
    case 'invalid-config':
      return { name: refusal.name, value: refusal.value, why: refusal.why };
    case 'unsupported-feature-level':
      return {
        name: refusal.name,
        wanted: refusal.level,
        min: refusal.levelMin,
        max: refusal.levelMax,
        brokerId: refusal.brokerId ?? null,
      };
    case 'no-reassignment':
      return { name: refusal.name, partition: refusal.partition };
    case 'feature-level-too-low':
    case 'downgrade-not-allowed':
      return { name: refusal.name, wanted: refusal.level, current: refusal.current };
    case 'broker-not-found':
      return { brokerId: refusal.brokerId };
    case 'broker-not-empty':
      return { brokerId: refusal.brokerId, current: refusal.replicaCount };
    case 'stale-broker-epoch':
      return { brokerId: refusal.brokerId, current: refusal.current };
    case 'cluster-id-mismatch':
      return { namedId: refusal.named, currentId: refusal.ours };
    case 'broker-id-in-use':
      return { brokerId: refusal.brokerId, currentId: refusal.incarnation };
    case 'request-id-reused':
      return { name: refusal.requestId };
    case 'limit-reached':
      return { name: refusal.limit, max: refusal.max };
    default:
      return assertUnreachable(refusal);
  }
}

function read(type: MetadataRefusal['type'], message: WireRefusal): MetadataRefusal {
  const { name: absentName, why: absentWhy, wanted: absentWanted } = message;
  const name = absentName ?? '';
  const why = absentWhy ?? '';
  const wanted = absentWanted ?? 0;
  const [min, max, current] = [whole(message.min), whole(message.max), whole(message.current)];
  switch (type) {
    case 'invalid':
      return { type, field: name, why };
    case 'invalid-topic-name':
      return { type, name, why };
    case 'topic-exists':
      return { type, name, topicId: topicFrom(message.currentId) };
    case 'topic-not-found':
      return { type, topic: referenceFromWire(message.topic) };
    case 'topic-id-mismatch':
      return { type, name, named: topicFrom(message.namedId), current: topicFrom(message.currentId) };
    case 'topic-changed': {
      const expected = valueOrFail('wanted', parseLogIndex(wanted));
      return { type, name, expected, changedRevision: valueOrFail('current', parseLogIndex(current)) };
    }
    case 'invalid-partition-count':
      return { type, wanted, min, max };
    case 'invalid-replication-factor':
      return { type, wanted, max };
    case 'too-few-brokers':
      return { type, wanted, available: current };
    case 'invalid-assignment':
      return { type, partition: whole(message.partition), why };
    case 'unknown-config':
    case 'unknown-feature':
      return { type, name };
    case 'config-not-settable':
      return { type, name, scopes: (message.scopes ?? []).map(scopeFrom) };
    case 'invalid-config':
      return { type, name, value: message.value ?? '', why };
    case 'unsupported-feature-level':
      return { type, name, level: wanted, levelMin: min, levelMax: max, brokerId: optionalBroker(message.brokerId) };
    case 'no-reassignment':
      return { type, name, partition: whole(message.partition) };
    case 'feature-level-too-low':
    case 'downgrade-not-allowed':
      return { type, name, level: wanted, current };
    case 'broker-not-found':
      return { type, brokerId: brokerFrom(message.brokerId) };
    case 'broker-not-empty':
      return { type, brokerId: brokerFrom(message.brokerId), replicaCount: current };
    case 'stale-broker-epoch': {
      const epoch = valueOrFail('current', parseBrokerEpoch(current));
      return { type, brokerId: brokerFrom(message.brokerId), current: epoch };
    }
    case 'cluster-id-mismatch':
      return { type, named: clusterFrom(message.namedId), ours: clusterFrom(message.currentId) };
    case 'broker-id-in-use': {
      const incarnation = valueOrFail('current_id', parseIncarnationId(message.currentId ?? ''));
      return { type, brokerId: brokerFrom(message.brokerId), incarnation };
    }
    case 'request-id-reused':
      return { type, requestId: name };
    case 'limit-reached':
      return { type, limit: name, max };
    default:
      return assertUnreachable(type);
  }
}

function clusterFrom(id: string | null | undefined) {
  return valueOrFail('cluster id', parseClusterId(id ?? ''));
}

function optionalBroker(id: number | null | undefined): BrokerId | undefined {
  return typeof id === 'number' ? brokerFrom(id) : undefined;
}

function scopeFrom(scope: string): ConfigScope {
  return scope === 'cluster' || scope === 'broker' || scope === 'topic' || scope === 'group'
    ? scope
    : failField('scopes', scope, 'must be cluster, broker, topic or group');
}

function whole(value: number | null | undefined): number {
  return Number.isSafeInteger(value ?? 0) ? (value ?? 0) : failField('number', value, 'must be a whole number');
}
