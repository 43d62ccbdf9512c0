/**
 * Checks the invariants of README.md in an image, and in the change from one image to the next. The checks read the
 * whole image, so only tests and simulations run them.
 */
import { assert } from '../base/assert.ts';
import type { BrokerId } from '../base/ids.ts';
import { indexZero } from '../base/positions.ts';
import {
  accessControlLevel,
  groupConfigsLevel,
  requestQuotasLevel,
  hasMetadataLevel,
  listenerAddressesLevel,
  reassignmentLevel,
  replicaIdentityLevel,
} from './features.ts';
import {
  configKey,
  groupsWithConfigs,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from './image.ts';
import { hasReplica, inSyncNeeded, originalReplicas } from './leader-election.ts';

export function assertImageInvariants(image: MetadataImage): void {
  const counted = { partitions: 0, replicas: new Map<BrokerId, number>(), leaders: new Map<BrokerId, number>() };
  assert(
    image.topics.size === image.topicIdsByName.size,
    'M6: each topic must have one name, and each name must belong to one topic',
  );
  for (const topic of image.topics.values()) {
    assert(
      image.topicIdsByName.get(topic.name) === topic.topicId,
      'M6: the name index must contain the id of each topic',
      {
        ...topic,
      },
    );
    assert(topic.changedRevision <= image.revision, 'M1: an image must not contain revisions later than its own', {
      topic: topic.name,
    });
    assert(topic.partitions.length > 0, 'M11: a topic must have partitions', { topic: topic.name });
    counted.partitions += topic.partitions.length;
    topic.partitions.forEach((partition, number) => {
      assertPartition(image, topic, number);
      for (const { brokerId } of partition.replicas) countOne(counted.replicas, brokerId);
      if (partition.leader !== undefined) countOne(counted.leaders, partition.leader);
    });
  }
  assert(counted.partitions === image.partitionCount, 'M12: the partition count must be correct', {
    counted: counted.partitions,
  });
  assert(
    image.acls.size + image.credentials.size + image.quotas.size === 0 || hasMetadataLevel(image, accessControlLevel),
    'M18: ACLs, passwords and quotas must be written only after their feature level is finalised',
  );
  const limitsRequests = [...image.quotas.values()].some(
    ({ requestsPerSecond, connectionsMax }) => requestsPerSecond !== undefined || connectionsMax !== undefined,
  );
  assert(
    !limitsRequests || hasMetadataLevel(image, requestQuotasLevel),
    'M18: quotas for requests and connections must be written only after their feature level is finalised',
  );
  for (const broker of image.brokers.values()) {
    const { brokerId, replicaCount, leaderCount, directories, brokerEpoch, endpoints, isDraining } = broker;
    const facts = { brokerId, replicaCount, leaderCount };
    assert(
      endpoints.kafka === undefined || hasMetadataLevel(image, listenerAddressesLevel),
      'M18: Kafka endpoints must be written only after their feature level is finalised',
      facts,
    );
    assert(
      replicaCount === (counted.replicas.get(brokerId) ?? 0),
      'M12: the replica count of a broker must be correct',
      facts,
    );
    assert(
      leaderCount === (counted.leaders.get(brokerId) ?? 0),
      'M12: the leader count of a broker must be correct',
      facts,
    );
    assert(
      !isDraining || hasMetadataLevel(image, reassignmentLevel),
      'M18: a broker must be marked as draining only after the feature level is finalised',
      facts,
    );
    assert(directories.length > 0, 'M11: a broker must have a directory', facts);
    assert(brokerEpoch <= image.revision, 'M5: a broker epoch must be the log index of the registration', facts);
  }
  assertConfigs(image);
  assertRequests(image);
}

export function assertStepInvariants({ before, after }: Pick<MetadataDelta, 'before' | 'after'>): void {
  assert(
    after.revision >= before.revision && after.batchCount >= before.batchCount,
    'M1: revisions must never decrease',
  );
  assert(after.nextProducerId >= before.nextProducerId, 'M8: the next producer id must never decrease');
  for (const broker of before.brokers.values()) {
    const later = after.brokers.get(broker.brokerId);
    if (later === undefined) {
      assert(broker.replicaCount === 0, 'M5: a broker with replicas must not be removed', {
        brokerId: broker.brokerId,
      });
      continue;
    }
    assert(later.brokerEpoch >= broker.brokerEpoch, 'M5: broker epochs must increase', { brokerId: broker.brokerId });
  }
  for (const topic of before.topics.values()) {
    const later = after.topics.get(topic.topicId);
    if (later === undefined || later === topic) continue;
    assert(later.name === topic.name, 'M6: a topic must keep its name', { before: topic.name, after: later.name });
    assert(later.partitions.length >= topic.partitions.length, 'M9: a partition must be deleted only with its topic');
    topic.partitions.forEach((partition, number) => {
      const changed = later.partitions[number] as PartitionImage;
      assertEpochsGrow(partition, changed);
      assertRemovedReplicas([before, after], later, partition, changed);
    });
  }
}

function assertPartition(image: MetadataImage, topic: TopicImage, number: number): void {
  const partition = topic.partitions[number] as PartitionImage;
  const { replicas, inSync, eligible, failed, leader } = partition;
  const facts = () => ({ topic: topic.name, number, partition });
  const ids = replicas.map(({ brokerId }) => brokerId);
  assert(
    ids.length > 0 && new Set(ids).size === ids.length,
    'M11: a partition must have at least one replica, and at most one per broker',
    facts,
  );
  for (const { brokerId, directory, placedAt } of replicas) {
    const broker = image.brokers.get(brokerId);
    assert(broker !== undefined && directory.length > 0, 'M11: a replica must be placed on a registered broker', facts);
    assert(
      placedAt <= image.revision,
      'M19: `placedAt` must be the index of a log entry that the image includes',
      facts,
    );
    const mayHaveIdentity = placedAt === indexZero || hasMetadataLevel(image, replicaIdentityLevel);
    assert(mayHaveIdentity, 'M18: `placedAt` must be written only after its feature level is finalised', facts);
  }
  assert(
    inSync.length > 0 && new Set(inSync).size === inSync.length,
    'M4: the ISR must not be empty or contain duplicates',
    facts,
  );
  const areReplicas = [...inSync, ...eligible, ...failed].every((member) => ids.includes(member));
  assert(areReplicas, 'M4: only replicas of the partition may be in sync, in the ELR or marked as failed', facts);
  assert(new Set(failed).size === failed.length, 'M15: a failed replica must be listed only once', facts);
  assert(
    !eligible.some((member) => inSync.includes(member)),
    'M4: the eligible leader replicas (ELR) must not contain an in-sync replica',
    facts,
  );
  for (const member of [...inSync, ...eligible])
    assert(
      hasReplica(image, partition, member) || (inSync.length === 1 && member === inSync[0] && member !== leader),
      'M17: a replica on a replaced disk must not be the leader or in the ELR; it may stay in the ISR only as the last member',
      facts,
    );
  const needed = inSyncNeeded(image, topic.topicId, partition);
  assert(
    eligible.length === 0 || inSync.length < needed,
    'M13: the ELR must be empty while the ISR satisfies `min.insync.replicas`',
    facts,
  );
  for (const member of inSync) {
    const isFenced = image.brokers.get(member)?.state === 'fenced';
    assert(
      !isFenced || inSync.length === 1,
      'M4: a replica on a fenced broker may stay in the ISR only as the last member',
      facts,
    );
  }
  assertReassignment(image, partition);
  if (leader === undefined) return;
  assert(inSync.includes(leader), 'M4: a leader must be in sync', facts);
  assert(image.brokers.get(leader)?.state !== 'fenced', 'M7: a fenced broker must not lead a partition', facts);
  assert(!failed.includes(leader), 'M15: a failed replica must not lead', facts);
}

function assertReassignment(image: MetadataImage, partition: PartitionImage): void {
  const { replicas, reassignment } = partition;
  if (reassignment === undefined) return;
  const { target, adding } = reassignment;
  const facts = () => ({ partition });
  const isAllowed = hasMetadataLevel(image, reassignmentLevel);
  assert(isAllowed, 'M18: reassignments must be written only after their feature level is finalised', facts);
  const ids = replicas.map(({ brokerId }) => brokerId);
  assert(
    target.length > 0 && new Set(target).size === target.length && target.every((member) => ids.includes(member)),
    'E5: the target of a reassignment must list one or more different brokers, each with a replica of the partition',
    facts,
  );
  assert(
    adding.every((member) => target.includes(member)),
    'E5: added replicas must be in the target of the reassignment',
    facts,
  );
  const originalCount = originalReplicas(partition).length;
  assert(
    originalCount > 0,
    'E3: a partition must keep at least one original replica until its reassignment completes',
    facts,
  );
}

/** E1: checks that enough replicas are still in sync after a reassignment has removed replicas. */
function assertRemovedReplicas(
  images: readonly MetadataImage[],
  topic: TopicImage,
  before: PartitionImage,
  after: PartitionImage,
): void {
  const isRemoved = before.replicas.some(
    ({ brokerId }) => !after.replicas.some((replica) => replica.brokerId === brokerId),
  );
  if (!isRemoved || after.partitionEpoch > before.partitionEpoch + 1) return;
  // The batch that removes the replicas may also change `min.insync.replicas`. The function therefore uses the old or
  // the new value, whichever is lower.
  const needed = Math.min(...images.map((image) => inSyncNeeded(image, topic.topicId, after)));
  assert(
    after.inSync.length >= Math.min(before.inSync.length, needed),
    'E1: a reassignment must not shrink the ISR below the minimum size for writes',
    () => ({ topic: topic.name, before, after }),
  );
}

function assertEpochsGrow(before: PartitionImage, after: PartitionImage): void {
  if (before === after) return;
  const facts = () => ({ before, after });
  assert(after.partitionEpoch > before.partitionEpoch, 'M3: the partition epoch must increase with each change', facts);
  assert(after.leaderEpoch >= before.leaderEpoch, 'M3: the leader epoch must never decrease', facts);
  const isSameLeader = after.leader === before.leader;
  assert(
    isSameLeader || after.leaderEpoch > before.leaderEpoch,
    'M3: a new leader must have a higher leader epoch',
    facts,
  );
  assertElection(before, after);
  assertPlacements(before, after);
}

/**
 * Checks M19: a newly placed replica has an empty log, so it must be neither in sync nor in the ELR. Exception: an
 * unclean election may elect such a replica.
 */
function assertPlacements(before: PartitionImage, after: PartitionImage): void {
  const facts = () => ({ before, after });
  for (const { brokerId, directory, placedAt } of after.replicas) {
    const earlier = before.replicas.find((replica) => replica.brokerId === brokerId);
    if (earlier?.placedAt === placedAt) {
      assert(earlier.directory === directory, 'M19: a replica must keep its directory until it is placed again', facts);
      continue;
    }
    assert(
      placedAt > (earlier?.placedAt ?? 0),
      'M19: a later placement of a replica must have a higher `placedAt`',
      facts,
    );
    // If a batch changes the partition twice, the replica may already be in sync after the second change.
    if (after.partitionEpoch > before.partitionEpoch + 1 || after.uncleanEpoch === after.leaderEpoch) continue;
    const isElectable = [...after.inSync, ...after.eligible].includes(brokerId);
    assert(!isElectable, 'M19: an empty replica must be neither in sync nor in the ELR', facts);
  }
}

/** Checks that a new leader had all acknowledged records, unless the metadata marks the election as unclean (M16). */
function assertElection(before: PartitionImage, after: PartitionImage): void {
  const { leader, leaderEpoch, uncleanEpoch } = after;
  const facts = () => ({ before, after });
  assert(
    (uncleanEpoch ?? 0) >= (before.uncleanEpoch ?? 0),
    'M16: the epoch of the last unclean election must never decrease',
    facts,
  );
  if (leader === undefined || leaderEpoch === before.leaderEpoch || uncleanEpoch === leaderEpoch) return;
  const wasComplete = [...before.inSync, ...before.eligible].includes(leader);
  // If a batch changes the partition twice, the first change may have added the leader to the in-sync replicas.
  const hasTwoChanges = after.partitionEpoch > before.partitionEpoch + 1;
  // The record that completes a reassignment can add a replica to the in-sync replicas and also elect this replica.
  const isReassigned = before.reassignment !== undefined && after.reassignment === undefined;
  assert(wasComplete || hasTwoChanges || isReassigned, 'M16: a new leader must have all acknowledged records', facts);
}

function assertConfigs(image: MetadataImage): void {
  const keys = new Set([configKey({ scope: 'cluster' })]);
  for (const brokerId of image.brokers.keys()) keys.add(configKey({ scope: 'broker', brokerId }));
  for (const topicId of image.topics.keys()) keys.add(configKey({ scope: 'topic', topicId }));
  const groups = groupsWithConfigs(image);
  assert(
    groups.length === 0 || hasMetadataLevel(image, groupConfigsLevel),
    'M18: group configs may be written only after their feature level is finalised',
  );
  for (const groupId of groups) keys.add(configKey({ scope: 'group', groupId }));
  for (const [key, values] of image.configs.entries())
    assert(keys.has(key) && values.size > 0, 'M9: configs must belong to an existing resource', { key });
}

function assertRequests({ requests: { byId, idsByIndex } }: MetadataImage): void {
  let count = 0;
  for (const [index, ids] of idsByIndex.entries())
    for (const requestId of ids) {
      count += 1;
      assert(byId.get(requestId)?.index === index, 'M10: a cached request must have the index of its log entry', {
        requestId,
      });
    }
  assert(byId.size === count, 'M10: both indexes of the request cache must have the same requests');
}

function countOne(counts: Map<BrokerId, number>, brokerId: BrokerId): void {
  counts.set(brokerId, (counts.get(brokerId) ?? 0) + 1);
}
