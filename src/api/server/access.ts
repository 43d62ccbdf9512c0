/**
 * Decides which client can send which request. Administrators can send every request. Clients need an ACL for each
 * topic, group or cluster operation. The ACLs are checked on the node that the client has called. If that node forwards
 * the request, the other nodes do not check the ACLs again.
 */
import { describeIdentity, type Identity } from '../../base/identity.ts';
import type { TopicId } from '../../base/ids.ts';
import { OrderedMap } from '../../base/ordered-map.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { quoted } from '../../base/status.ts';
import { AccessRules, everyName, type Access, type AclOperation } from '../../metadata/access.ts';
import type { UpdateConfigs } from '../../metadata/commands.ts';
import { isInternalTopic, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import type { ApiProblem } from './problems.ts';
import type { RequestContext } from './request-context.ts';

/**
 * With `anyone`, the client needs no credentials. With `user`, the client must prove its identity. With `named`, the
 * handler checks the permissions, because they depend on the content of the request. With `describe` or `alter`, the
 * client needs the permission for this operation on the cluster.
 */
export type MethodAccess = 'anyone' | 'user' | 'named' | Extract<AclOperation, 'describe' | 'alter'>;

/** The keys have the form `package.Service/Method` or `kafka/Api`. */
export const methodAccess: ReadonlyMap<string, MethodAccess> = new Map(
  Object.entries({
    'grpc.health.v1.Health/Check': 'user',
    'grpc.health.v1.Health/Watch': 'user',
    'grpc.reflection.v1.ServerReflection/ServerReflectionInfo': 'user',
    'grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': 'user',
    'odradek.v1.ClusterService/AlterPartitionReassignments': 'named',
    'odradek.v1.ClusterService/DescribeLogDirs': 'describe',
    'odradek.v1.ClusterService/DrainBroker': 'named',
    'odradek.v1.ClusterService/ElectLeaders': 'named',
    'odradek.v1.ClusterService/GetBroker': 'user',
    'odradek.v1.ClusterService/GetCluster': 'user',
    'odradek.v1.ClusterService/GetConfigs': 'named',
    'odradek.v1.ClusterService/GetHealth': 'describe',
    'odradek.v1.ClusterService/ListBrokers': 'user',
    'odradek.v1.ClusterService/ListConfigDefinitions': 'user',
    'odradek.v1.ClusterService/ListFeatures': 'user',
    'odradek.v1.ClusterService/ListPartitionReassignments': 'user',
    'odradek.v1.ClusterService/RemoveBroker': 'named',
    'odradek.v1.ClusterService/SetLogLevel': 'alter',
    'odradek.v1.ClusterService/UpdateConfigs': 'named',
    'odradek.v1.ClusterService/UpdateFeatures': 'named',
    'odradek.v1.GroupService/CommitOffsets': 'named',
    'odradek.v1.GroupService/DeleteGroup': 'named',
    'odradek.v1.GroupService/DeleteOffsets': 'named',
    'odradek.v1.GroupService/FetchOffsets': 'named',
    'odradek.v1.GroupService/FindCoordinator': 'user',
    'odradek.v1.GroupService/GetGroup': 'named',
    'odradek.v1.GroupService/GroupHeartbeat': 'named',
    'odradek.v1.GroupService/LeaveGroup': 'named',
    'odradek.v1.GroupService/ListGroups': 'user',
    'odradek.v1.GroupService/ResetOffsets': 'named',
    'odradek.v1.GroupService/WatchGroup': 'named',
    'odradek.v1.LogService/DeleteRecords': 'named',
    'odradek.v1.LogService/Fetch': 'named',
    'odradek.v1.LogService/FetchStream': 'named',
    'odradek.v1.LogService/GetEpochEndOffset': 'named',
    'odradek.v1.LogService/InitProducer': 'user',
    'odradek.v1.LogService/ListOffsets': 'named',
    'odradek.v1.LogService/Produce': 'named',
    'odradek.v1.LogService/ProduceStream': 'named',
    'odradek.v1.MetadataService/GetMetadata': 'user',
    'odradek.v1.MetadataService/GetServerInfo': 'user',
    'odradek.v1.MetadataService/WatchMetadata': 'user',
    'odradek.v1.QuorumService/AddVoter': 'alter',
    'odradek.v1.QuorumService/GetMetadataRecords': 'describe',
    'odradek.v1.QuorumService/GetQuorum': 'user',
    'odradek.v1.QuorumService/RemoveVoter': 'alter',
    'odradek.v1.QuorumService/Snapshot': 'describe',
    'odradek.v1.QuorumService/TransferLeadership': 'alter',
    'odradek.v1.RecordService/Publish': 'named',
    'odradek.v1.RecordService/Read': 'named',
    'odradek.v1.RecordService/Search': 'named',
    'odradek.v1.SecurityService/DeletePassword': 'named',
    'odradek.v1.SecurityService/ListAcls': 'describe',
    'odradek.v1.SecurityService/ListQuotas': 'describe',
    'odradek.v1.SecurityService/ListUsers': 'describe',
    'odradek.v1.SecurityService/SetPassword': 'alter',
    'odradek.v1.SecurityService/SetQuota': 'named',
    'odradek.v1.SecurityService/UpdateAcls': 'named',
    'odradek.v1.TopicService/CreateTopic': 'named',
    'odradek.v1.TopicService/DeleteTopic': 'named',
    'odradek.v1.TopicService/GetTopic': 'named',
    'odradek.v1.TopicService/ListTopics': 'user',
    'odradek.v1.TopicService/UpdateTopic': 'named',
    'odradek.v1.TransactionService/AbortTransaction': 'named',
    'odradek.v1.TransactionService/GetTransaction': 'named',
    'odradek.v1.TransactionService/ListTransactions': 'describe',
    'odradek.v1.TransactionService/Transact': 'named',
    'kafka/AddOffsetsToTxn': 'named',
    'kafka/AddPartitionsToTxn': 'named',
    'kafka/AlterClientQuotas': 'named',
    'kafka/AlterConfigs': 'named',
    'kafka/AlterPartitionReassignments': 'named',
    'kafka/AlterReplicaLogDirs': 'named',
    'kafka/AlterUserScramCredentials': 'named',
    'kafka/ApiVersions': 'anyone',
    'kafka/ConsumerGroupDescribe': 'named',
    'kafka/ConsumerGroupHeartbeat': 'named',
    'kafka/CreateAcls': 'named',
    'kafka/CreatePartitions': 'named',
    'kafka/CreateTopics': 'named',
    'kafka/DeleteAcls': 'named',
    'kafka/DeleteGroups': 'named',
    'kafka/DeleteRecords': 'named',
    'kafka/DeleteTopics': 'named',
    'kafka/DescribeAcls': 'named',
    'kafka/DescribeClientQuotas': 'named',
    'kafka/DescribeCluster': 'user',
    'kafka/DescribeConfigs': 'named',
    'kafka/DescribeGroups': 'named',
    'kafka/DescribeLogDirs': 'named',
    'kafka/DescribeProducers': 'named',
    'kafka/DescribeQuorum': 'named',
    'kafka/DescribeTopicPartitions': 'user',
    'kafka/DescribeTransactions': 'named',
    'kafka/DescribeUserScramCredentials': 'named',
    'kafka/ElectLeaders': 'named',
    'kafka/EndTxn': 'named',
    'kafka/Fetch': 'named',
    'kafka/FindCoordinator': 'user',
    'kafka/Heartbeat': 'named',
    'kafka/IncrementalAlterConfigs': 'named',
    'kafka/InitProducerId': 'named',
    'kafka/JoinGroup': 'named',
    'kafka/LeaveGroup': 'named',
    'kafka/ListConfigResources': 'user',
    'kafka/ListGroups': 'user',
    'kafka/ListOffsets': 'named',
    'kafka/ListPartitionReassignments': 'user',
    'kafka/ListTransactions': 'user',
    'kafka/Metadata': 'user',
    'kafka/OffsetCommit': 'named',
    'kafka/OffsetDelete': 'named',
    'kafka/OffsetFetch': 'named',
    'kafka/OffsetForLeaderEpoch': 'named',
    'kafka/Produce': 'named',
    'kafka/SaslAuthenticate': 'anyone',
    'kafka/SaslHandshake': 'anyone',
    'kafka/SyncGroup': 'named',
    'kafka/TxnOffsetCommit': 'named',
    'kafka/UpdateFeatures': 'named',
  } satisfies Record<string, MethodAccess>),
);

type Requester = Pick<RequestContext, 'identity' | 'peer' | 'audit'>;

/** Checks the identity of the client, and its permission for operations on the cluster. */
export function checkMethod(
  requester: Requester,
  method: string,
  findImage: () => Result<MetadataImage, ApiProblem>,
): Result<void, ApiProblem> {
  const { identity } = requester;
  if (identity === undefined) return ok(undefined);
  const operation = methodAccess.get(method) ?? 'alter';
  if (operation === 'anyone') return ok(undefined);
  if (identity.type === 'anonymous') return refused(notAuthenticated);
  if (identity.type !== 'client' || operation === 'user' || operation === 'named') return ok(undefined);
  const image = findImage();
  return image.ok ? checkAccess(requester, image.value, clusterAccess(operation)) : image;
}

export function clusterAccess(operation: AclOperation): Access {
  return { operation, resource: 'cluster', name: '' };
}

/** Returns the permission that a client needs for the configs of the cluster, a broker or a group. */
export function configAccess(
  owner: UpdateConfigs['resource'],
  operation: 'describe-configs' | 'alter-configs',
): Access {
  return owner.scope === 'group' ? { operation, resource: 'group', name: owner.groupId } : clusterAccess(operation);
}

const notAuthenticated: ApiProblem = {
  error: 'authentication-failed',
  message:
    'this node accepts only clients with valid credentials; connect with a certificate from `odradek security`, or ' +
    'with a user name and its password',
};

const rulesOfAcls = new WeakMap<MetadataImage['acls'], AccessRules>();

function rulesOf({ acls }: MetadataImage): AccessRules {
  let rules = rulesOfAcls.get(acls);
  if (rules === undefined) {
    rules = new AccessRules(acls);
    rulesOfAcls.set(acls, rules);
  }
  return rules;
}

/**
 * Returns true if the ACLs allow the access. If `identity` is undefined, the client has full access. For example,
 * `identity` is undefined on nodes without certificates.
 */
export function isAllowed(identity: Identity | undefined, image: MetadataImage, access: Access): boolean {
  if (identity === undefined) return true;
  if (identity.type === 'client') return rulesOf(image).allows(identity.name, access);
  return identity.type !== 'anonymous';
}

export function canDescribeTopic(identity: Identity | undefined, image: MetadataImage, name: string): boolean {
  return isAllowed(identity, image, { operation: 'describe', resource: 'topic', name });
}

export function canDescribeConfigs(identity: Identity | undefined, image: MetadataImage, topic: string): boolean {
  return isAllowed(identity, image, { operation: 'describe-configs', resource: 'topic', name: topic });
}

export function checkAccess(requester: Requester, image: MetadataImage, access: Access): Result<void, ApiProblem> {
  const { identity, audit } = requester;
  if (identity === undefined || isAllowed(identity, image, access)) return ok(undefined);
  audit?.onDenied(requester, access);
  return refused(deniedProblem(identity, access));
}

/**
 * Checks whether the client has the permission for all resources of one type (such as all topics), including resources
 * that do not exist yet.
 */
export function checkAllNames(
  requester: Requester,
  image: MetadataImage,
  { operation, resource }: Omit<Access, 'name'>,
): Result<void, ApiProblem> {
  const { identity, audit } = requester;
  if (identity?.type !== 'client' || rulesOf(image).allowsAll(identity.name, operation, resource)) return ok(undefined);
  const access = { operation, resource, name: everyName };
  audit?.onDenied(requester, access);
  return refused(deniedProblem(identity, access));
}

function deniedProblem(identity: Identity, { operation, resource, name }: Access): ApiProblem {
  const object = resource === 'cluster' ? 'the cluster' : `${resource} ${quoted(name)}`;
  return {
    error: `${resource}-authorization-failed`,
    message: `${describeIdentity(identity)} has no permission for the operation ${operation} on ${object}; ask an administrator to add an ACL`,
    metadata: { operation, resource },
  };
}

/** Returns an error if the client has no permission for the operation on the topic. */
export function findTopicProblem(
  requester: Requester,
  image: MetadataImage,
  { operation, topicId }: { readonly operation: AclOperation; readonly topicId: TopicId },
): ApiProblem | undefined {
  if (requester.identity?.type !== 'client') return undefined;
  const name = image.topics.get(topicId)?.name;
  if (name === undefined)
    return { error: 'unknown-topic', message: `there is no topic with the id ${topicId}; refresh the metadata` };
  const checked = checkAccess(requester, image, { operation, resource: 'topic', name });
  if (checked.ok) return undefined;
  return canDescribeTopic(requester.identity, image, name)
    ? checked.problem
    : deniedProblem(requester.identity, { operation, resource: 'topic', name: topicId });
}

/** For each metadata image, `visibleTo` caches results for at most this many users. */
const viewsMax = 100;
const visibleImages = new WeakMap<MetadataImage, Map<string, MetadataImage>>();

/** Returns the metadata without the topics that the client cannot describe. */
export function visibleTo(identity: Identity | undefined, image: MetadataImage): MetadataImage {
  if (identity?.type !== 'client') return image;
  const ofImage = visibleImages.get(image) ?? new Map<string, MetadataImage>();
  visibleImages.set(image, ofImage);
  let visible = ofImage.get(identity.name);
  if (visible === undefined) {
    visible = withoutHiddenTopics(identity, image);
    if (ofImage.size >= viewsMax) ofImage.clear();
    ofImage.set(identity.name, visible);
  }
  return visible;
}

function withoutHiddenTopics(client: Identity, image: MetadataImage): MetadataImage {
  const topics = OrderedMap.empty<TopicId, TopicImage>().edit();
  const topicIdsByName = OrderedMap.empty<string, TopicId>().edit();
  let partitionCount = 0;
  for (const topic of image.topics.values()) {
    const { name, topicId, partitions } = topic;
    // The result always contains the internal topics, because the node needs them to find the coordinators of groups.
    const isVisible = isInternalTopic(name) || canDescribeTopic(client, image, name);
    if (!isVisible) continue;
    topics.set(topicId, topic);
    topicIdsByName.set(name, topicId);
    partitionCount += partitions.length;
  }
  if (topics.size === image.topics.size) return image;
  return { ...image, topics: topics.finish(), topicIdsByName: topicIdsByName.finish(), partitionCount };
}
