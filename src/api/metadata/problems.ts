/**
 * Errors for metadata commands that the controller refused.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { TopicId } from '../../base/ids.ts';
import { suggestion } from '../../base/nearest-name.ts';
import { quoted, shortened } from '../../base/status.ts';
import { configDefinitions } from '../../metadata/configs.ts';
import { checkMetadataLevel, type LevelTooLow } from '../../metadata/decide-configs.ts';
import { canLower, featureDefinitions } from '../../metadata/features.ts';
import type { MetadataRefusal, TopicRef } from '../../metadata/commands.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { kafkaConfigs } from '../../metadata/kafka-configs.ts';
import type { MetadataReply } from '../../quorum/metadata-quorum.ts';
import type { ApiProblem } from '../server/problems.ts';
import { refusalProblem } from '../quorum/problems.ts';

export interface FieldPaths {
  readonly name: string;
  readonly partitionCount: string;
  readonly replicationFactor: string;
  readonly assignments: string;
  readonly configs: string;
}

export function metadataProblem(reply: Exclude<MetadataReply, { type: 'done' }>, paths: FieldPaths): ApiProblem {
  switch (reply.type) {
    case 'refused':
      return commandProblem(reply.problem, paths);
    case 'not-served':
      return refusalProblem(reply.problem);
    case 'outcome-unknown':
      return {
        error: 'outcome-unknown',
        message:
          'the controller did not respond, and the outcome of the change is unknown; ' +
          'check the current state, or repeat the request with the same request id',
      };
    default:
      return assertUnreachable(reply);
  }
}

function commandProblem(problem: MetadataRefusal, paths: FieldPaths): ApiProblem {
  switch (problem.type) {
    case 'invalid':
      return atField('invalid-request', pathOf(problem.field, paths), problem.why);
    case 'invalid-topic-name':
      return {
        ...atField('invalid-topic', paths.name, `${quoted(problem.name)} ${problem.why}`),
        message: `the topic name ${quoted(problem.name)} ${problem.why}; choose another name`,
      };
    case 'topic-exists':
      return {
        error: 'topic-already-exists',
        message: `topic ${problem.name} already exists (id ${problem.topicId}); choose another name, or set if_not_exists`,
        metadata: { topic: problem.name, topic_id: problem.topicId },
      };
    case 'topic-not-found':
      return unknownTopic(problem.topic);
    case 'topic-id-mismatch':
      return otherTopic(problem);
    case 'topic-changed':
      return {
        error: 'revision-conflict',
        message:
          `topic ${problem.name} was changed at revision ${problem.changedRevision}, after the expected revision ` +
          `${problem.expected}; read the topic again, then repeat the change`,
        metadata: { topic: problem.name, changed_revision: String(problem.changedRevision) },
      };
    case 'invalid-partition-count':
      return atField(
        'invalid-partitions',
        paths.partitionCount,
        problem.wanted > 0 && problem.wanted < problem.min
          ? `the topic has ${problem.min} partitions, and this number cannot decrease to ${problem.wanted}`
          : `the number of partitions is ${problem.wanted}, but only ${problem.min} to ${problem.max} are allowed`,
      );
    case 'invalid-replication-factor':
      return atField(
        'invalid-request',
        paths.replicationFactor,
        `the replication factor is ${problem.wanted}, but only 1 to ${problem.max} are allowed`,
      );
    case 'too-few-brokers':
      return tooFewBrokers(problem);
    case 'invalid-assignment':
      return {
        ...atField('invalid-replica-assignment', `${paths.assignments}[${problem.partition}]`, problem.why),
        message: `the replicas of partition ${problem.partition} cannot be assigned to these brokers: ${problem.why}`,
      };
    case 'no-reassignment':
      return noReassignment(problem);
    case 'limit-reached':
      return limitReached(problem.limit, problem.max);
    case 'request-id-reused':
      return requestIdReused(problem.requestId);
    case 'unknown-config':
    case 'config-not-settable':
    case 'invalid-config':
      return configProblem(problem, paths);
    case 'unknown-feature':
    case 'unsupported-feature-level':
    case 'feature-level-too-low':
    case 'downgrade-not-allowed':
      return featureProblem(problem);
    default:
      return brokerProblem(problem);
  }
}

function noReassignment({ name, partition }: { name: string; partition: number }): ApiProblem {
  return {
    error: 'no-reassignment-in-progress',
    message: `partition ${name}-${partition} has no reassignment in progress`,
    metadata: { topic: name, partition: String(partition) },
  };
}

function tooFewBrokers({ wanted, available }: { wanted: number; available: number }): ApiProblem {
  const remedy =
    available === 0
      ? 'if the brokers are starting, wait until ListBrokers shows them as active; if ListBrokers shows no brokers, add the broker role to a node: node.roles=quorum,broker'
      : 'start more brokers, and wait until ListBrokers shows them as active, or use a lower replication factor';
  return {
    error: 'invalid-replication-factor',
    message: `each partition needs ${wanted} active brokers, and the cluster has ${available}; ${remedy}`,
    metadata: { wanted: String(wanted), available: String(available) },
  };
}

type ConfigRefusal = Extract<MetadataRefusal, { type: 'unknown-config' | 'config-not-settable' | 'invalid-config' }>;

function configProblem(problem: ConfigRefusal, paths: FieldPaths): ApiProblem {
  switch (problem.type) {
    case 'unknown-config':
      return unknownConfig(problem.name, paths.configs);
    case 'config-not-settable':
      return atField(
        'invalid-config',
        `${paths.configs}[${problem.name}]`,
        `the config ${problem.name} can only be set for a ${problem.scopes.join(' or ')}`,
      );
    case 'invalid-config':
      return atField(
        'invalid-config',
        `${paths.configs}[${problem.name}]`,
        `the config ${problem.name} has the value ${quoted(problem.value)}, but must be ${problem.why}`,
      );
    default:
      return assertUnreachable(problem);
  }
}

/**
 * Returns an error if the feature `metadata` is below `level`. The parameter `what` names the method, field or change
 * that needs this level.
 */
export function findLevelProblem(image: MetadataImage, level: number, what: string): ApiProblem | undefined {
  const checked = checkMetadataLevel(image, level);
  return checked.ok ? undefined : levelTooLow(what, checked.problem);
}

function levelTooLow(what: string, { name, level, current }: LevelTooLow): ApiProblem {
  return {
    error: 'invalid-request',
    message:
      `${what} needs level ${level} of the feature ${name}, but the cluster has level ${current}; ` +
      'upgrade all nodes, then raise the level with UpdateFeatures',
    metadata: { feature: name, level: String(level) },
  };
}

type FeatureRefusal = Extract<
  MetadataRefusal,
  { type: 'unknown-feature' | 'unsupported-feature-level' | 'feature-level-too-low' | 'downgrade-not-allowed' }
>;

function featureProblem(problem: FeatureRefusal): ApiProblem {
  const { name } = problem;
  switch (problem.type) {
    case 'unknown-feature':
      return {
        error: 'feature-update-failed',
        message: `the feature ${quoted(name)} does not exist; ListFeatures lists all features`,
        metadata: { feature: shortened(name) },
        violations: [{ field: 'updates.name', description: `the feature ${quoted(name)} does not exist` }],
      };
    case 'unsupported-feature-level': {
      const node = problem.brokerId === undefined ? 'this release' : `node ${problem.brokerId}`;
      return {
        error: 'feature-update-failed',
        message:
          `the feature ${name} cannot be set to level ${problem.level}: ${node} supports the levels ` +
          `${problem.levelMin} to ${problem.levelMax}; upgrade the nodes first`,
        metadata: { feature: name, level_min: String(problem.levelMin), level_max: String(problem.levelMax) },
      };
    }
    case 'feature-level-too-low':
      return levelTooLow('this change', problem);
    case 'downgrade-not-allowed': {
      const definition = featureDefinitions.find((feature) => feature.name === name);
      return {
        error: 'feature-update-failed',
        message: canLower(definition, problem.current)
          ? `the feature ${name} is at level ${problem.current}, and a change to level ${problem.level} requires ` +
            'allow_downgrade'
          : `the feature ${name} is at level ${problem.current} and cannot return to level ${problem.level}, because ` +
            'earlier releases cannot read the current metadata',
        metadata: { feature: name, level: String(problem.current) },
      };
    }
    default:
      return assertUnreachable(problem);
  }
}

type BrokerRefusal = Extract<
  MetadataRefusal,
  { type: 'broker-not-found' | 'broker-not-empty' | 'stale-broker-epoch' | 'cluster-id-mismatch' | 'broker-id-in-use' }
>;

function brokerProblem(problem: BrokerRefusal): ApiProblem {
  switch (problem.type) {
    case 'broker-not-found':
      return unknownBroker(problem.brokerId);
    case 'broker-not-empty':
      return {
        error: 'invalid-request',
        message:
          `broker ${problem.brokerId} still has ${problem.replicaCount} replicas; drain the broker with DrainBroker, ` +
          'and wait until it has no replicas',
        metadata: { broker_id: String(problem.brokerId), replica_count: String(problem.replicaCount) },
      };
    case 'stale-broker-epoch':
      return {
        error: 'stale-broker-epoch',
        message: `broker ${problem.brokerId} has a newer registration with epoch ${problem.current}; register the broker again`,
        metadata: { broker_id: String(problem.brokerId), broker_epoch: String(problem.current) },
      };
    case 'cluster-id-mismatch':
      return {
        error: 'cluster-id-mismatch',
        message: `the broker belongs to cluster ${problem.named}, but the controller belongs to cluster ${problem.ours}; correct the addresses in quorum.voters`,
        metadata: { cluster_id: problem.ours },
      };
    case 'broker-id-in-use':
      return {
        error: 'duplicate-broker-registration',
        message:
          `broker id ${problem.brokerId} is used by a running process (${problem.incarnation}); ` +
          'stop that process, or start this broker with another node.id',
        metadata: { broker_id: String(problem.brokerId), incarnation_id: problem.incarnation },
      };
    default:
      return assertUnreachable(problem);
  }
}

export function unknownTopic(topic: TopicRef): ApiProblem {
  const name = topic.by === 'name' ? `topic ${quoted(topic.name)}` : `the topic with id ${topic.topicId}`;
  return {
    error: 'unknown-topic',
    message: `${name} does not exist; ListTopics lists all topics, and CreateTopic creates a topic`,
    metadata: topic.by === 'name' ? { topic: shortened(topic.name) } : { topic_id: topic.topicId },
  };
}

export function otherTopic({ name, named, current }: { name: string; named: TopicId; current: TopicId }): ApiProblem {
  return {
    error: 'inconsistent-topic-id',
    message: `topic ${name} now has the id ${current} instead of ${named}, because the topic was deleted and created again; use the new id`,
    metadata: { topic: name, topic_id: current },
  };
}

export function unknownBroker(brokerId: number): ApiProblem {
  return {
    error: 'broker-not-registered',
    message: `broker ${brokerId} is not registered; ListBrokers lists all brokers`,
    metadata: { broker_id: String(brokerId) },
  };
}

export function unknownConfig(name: string, field: string): ApiProblem {
  if (kafkaConfigs.has(name))
    return atField('invalid-config', field, `the Kafka config ${name} has no effect in Odradek, so it is not listed`);
  const nearest = suggestion(
    shortened(name),
    configDefinitions.map((definition) => definition.name),
  );
  return {
    ...atField('invalid-config', field, `the config ${quoted(name)} does not exist${nearest}`),
    message: `the config ${quoted(name)} does not exist${nearest || '; ListConfigDefinitions lists all configs'}`,
  };
}

function limitReached(limit: string, max: number): ApiProblem {
  const remedy = limit === 'partitionsMax' ? 'delete unused topics first' : 'send a smaller request';
  return {
    error: 'limit-reached',
    message: `the request would exceed the limit ${limit}, which is ${max}; ${remedy}`,
    metadata: { limit, value: String(max) },
  };
}

export function requestIdReused(requestId: string): ApiProblem {
  return {
    error: 'request-id-reused',
    message: `the request id ${requestId} belongs to another request; use a new id for each request`,
    metadata: { request_id: requestId },
  };
}

/**
 * Returns an error about one request field. `why` must not contain the field name, because the command line shows this
 * message and uses another name for the field.
 */
export function atField(error: ApiProblem['error'], field: string, why: string): ApiProblem {
  return { error, message: why, metadata: { field }, violations: [{ field, description: why }] };
}

/**
 * Converts the name of a field in a metadata command, such as `configs.retention.ms`, to its name in the API request.
 */
function pathOf(field: string, paths: FieldPaths): string {
  const [head = '', ...rest] = field.split('.');
  const path = (paths as unknown as Readonly<Record<string, string>>)[head] ?? snakeCase(head);
  return rest.length === 0 ? path : `${path}[${rest.join('.')}]`;
}

function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
