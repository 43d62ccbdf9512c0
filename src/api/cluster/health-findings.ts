/**
 * Finds problems of the cluster and of this node, and tells the user how to solve them.
 *
 * Programs depend on the codes of the findings, so the code of a problem never changes.
 */
import type { BrokerId, NodeId } from '../../base/ids.ts';
import { hasMetadataLevel, replicaIdentityLevel } from '../../metadata/features.ts';
import type { MetadataImage, PartitionImage, TopicImage } from '../../metadata/image.ts';
import { findUnmovablePartitions } from '../../metadata/move-scheduler.ts';
import { hasReplica, inSyncNeeded, isActive, originalReplicas } from '../../metadata/leader-election.ts';
import type { Vitals } from '../../ports/vitals.ts';
import type { QuorumDescription } from '../../quorum/client.ts';
import type { HealthFinding, HealthSeverityName } from '../../wire/api/cluster.ts';

interface PartitionCounts {
  readonly leaderless: number;
  readonly underReplicated: number;
}

/**
 * Cached results of `countPartitions`. A new metadata image reuses the objects of unchanged topics, so their results
 * stay in the cache.
 */
const countsOfTopic = new WeakMap<TopicImage, PartitionCounts>();
const countsOfImage = new WeakMap<MetadataImage, PartitionCounts>();

export function countPartitions(topic: TopicImage): PartitionCounts {
  const known = countsOfTopic.get(topic);
  if (known !== undefined) return known;
  const counts = {
    leaderless: topic.partitions.filter(isLeaderless).length,
    underReplicated: topic.partitions.filter(isUnderReplicated).length,
  };
  countsOfTopic.set(topic, counts);
  return counts;
}

export function countAllPartitions(image: MetadataImage): PartitionCounts {
  const known = countsOfImage.get(image);
  if (known !== undefined) return known;
  let leaderless = 0;
  let underReplicated = 0;
  for (const topic of image.topics.values()) {
    const counts = countPartitions(topic);
    leaderless += counts.leaderless;
    underReplicated += counts.underReplicated;
  }
  const counts = { leaderless, underReplicated };
  countsOfImage.set(image, counts);
  return counts;
}

function isLeaderless({ leader }: PartitionImage): boolean {
  return leader === undefined;
}

/** Returns true if a replica is not in sync. The function ignores replicas that are being added by a reassignment. */
function isUnderReplicated(partition: PartitionImage): boolean {
  return originalReplicas(partition).some(({ brokerId }) => !partition.inSync.includes(brokerId));
}

const subjectsShownMax = 10;

const severities: Readonly<Record<HealthSeverityName, number>> = { critical: 2, warning: 1, notice: 0 };

interface HealthInputs {
  readonly quorum: QuorumDescription;
  readonly image: MetadataImage;
  /** Voters and brokers that do not respond (`silent-nodes.ts`). */
  readonly silentNodes: ReadonlySet<NodeId>;
  readonly ofMachine: readonly HealthFinding[];
}

/** Critical findings come first. */
export function healthFindings(inputs: HealthInputs): readonly HealthFinding[] {
  const { image, ofMachine } = inputs;
  const findings = [
    ...quorumFindings(inputs),
    ...brokerFindings(inputs),
    ...kafkaListenerFindings(image),
    ...silentLeaderFindings(inputs),
    ...partitionFindings(image),
    ...drainFindings(image),
    ...ofMachine,
  ];
  return findings.sort((left, right) => severities[right.severity] - severities[left.severity]);
}

const withoutLeader =
  'clients cannot change the metadata, and the counts of leaderless and under-replicated partitions can be outdated';

function quorumFindings({ quorum: { leaderId, voters }, silentNodes }: HealthInputs): HealthFinding[] {
  const findings: HealthFinding[] = [];
  const silent = voters.filter(({ voterId }) => silentNodes.has(voterId));
  const aboutSilent = about(silent.map(({ voterId }) => `voter ${voterId}`));
  const neededCount = Math.floor(voters.length / 2) + 1;
  const hasMajority = voters.length - silent.length >= neededCount;
  if (leaderId === undefined && !hasMajority)
    findings.push({
      code: 'NO_LEADER',
      severity: 'critical',
      summary: `the quorum has no leader, because ${silent.length} of ${of(voters.length, 'voter')} ${doNotRespond(silent.length)}; ${withoutLeader}`,
      remedy: `start the voters that do not respond, because the quorum needs ${neededCount} of ${of(voters.length, 'voter')}`,
      ...aboutSilent,
    });
  else if (leaderId === undefined)
    findings.push({
      code: 'NO_LEADER',
      severity: 'critical',
      summary: `the quorum has no leader, so ${withoutLeader}`,
      remedy:
        'wait some seconds until the voters have elected a leader. If the quorum still has no leader, check that each ' +
        'voter can connect to the peer endpoints of the other voters: odradek quorum status',
      ...about([]),
    });
  if (silent.length > 0 && (leaderId !== undefined || hasMajority))
    findings.push({
      code: 'VOTER_SILENT',
      severity: 'warning',
      summary: `${silent.length} of ${of(voters.length, 'voter')} ${doNotRespond(silent.length)}`,
      remedy:
        'start the voter, or check that the leader can connect to the peer endpoint of the voter. If the data folder ' +
        'of the voter was deleted or replaced, run odradek quorum remove, and then odradek quorum add with the new ' +
        'directory id from the log messages of the voter',
      ...aboutSilent,
    });
  if (voters.length > 0 && voters.length < 3)
    findings.push({
      code: 'QUORUM_FRAGILE',
      severity: 'notice',
      summary: `a quorum with ${of(voters.length, 'voter')} stops when one voter fails`,
      remedy:
        'in production, add voters until the quorum has 3 voters: odradek quorum add; ' +
        'a development cluster needs no change',
      ...about([]),
    });
  return findings;
}

function doNotRespond(count: number): string {
  return count === 1 ? 'does not respond' : 'do not respond';
}

function brokerFindings({ quorum, image: { brokers, topics }, silentNodes }: HealthInputs): HealthFinding[] {
  if (brokers.size === 0)
    return [
      {
        code: 'NO_BROKERS',
        severity: topics.size === 0 ? 'notice' : 'critical',
        summary: 'the cluster has no broker, so no topic can be created',
        remedy: 'add the broker role to a node: node.roles=quorum,broker. Or start another node with this role',
        ...about([]),
      },
    ];
  // If the quorum has no leader, the broker states in the metadata are outdated. In that case, the finding counts the
  // brokers that do not respond.
  const hasLeader = quorum.leaderId !== undefined;
  const lost = [...brokers.values()].filter(({ brokerId, state }) =>
    hasLeader ? state === 'fenced' : silentNodes.has(brokerId),
  );
  if (lost.length === 0) return [];
  const problem = hasLeader
    ? `${lost.length === 1 ? 'is' : 'are'} fenced; a fenced broker has stopped, cannot reach the controller, or is still starting`
    : doNotRespond(lost.length);
  // The metadata does not show whether a broker was a voter earlier.
  const voterIds = new Set<NodeId>(quorum.voters.map(({ voterId }) => voterId));
  const ifRemoved = lost.every(({ brokerId }) => voterIds.has(brokerId))
    ? ''
    : '. If the node was a voter and was removed from the quorum, add the voter again: odradek quorum add';
  return [
    {
      code: 'BROKER_FENCED',
      severity: 'warning',
      summary: `${lost.length} of ${of(brokers.size, 'broker')} ${problem}`,
      remedy: `start the broker if it has stopped, or check that the broker can connect to the voters${ifRemoved}`,
      ...about(lost.map(({ brokerId }) => `broker ${brokerId}`)),
    },
  ];
}

/**
 * Reports active brokers without a Kafka listener. Fenced brokers are ignored, because a broker's Kafka endpoint is
 * stored in the metadata only when the broker becomes active.
 */
function kafkaListenerFindings(image: MetadataImage): HealthFinding[] {
  const brokers = [...image.brokers.values()];
  if (brokers.every(({ endpoints }) => endpoints.kafka === undefined)) return [];
  const missing = brokers.filter(({ state, endpoints }) => state === 'active' && endpoints.kafka === undefined);
  if (missing.length === 0) return [];
  return [
    {
      code: 'KAFKA_LISTENER_MISSING',
      severity: 'warning',
      summary: `${missing.length} of ${of(brokers.length, 'broker')} ${missing.length === 1 ? 'has' : 'have'} no Kafka listener; Kafka clients cannot write or read the partitions that such a broker leads`,
      remedy: 'restart the broker with the setting kafka.listen=HOST:PORT',
      ...about(missing.map(({ brokerId }) => `broker ${brokerId}`)),
    },
  ];
}

/**
 * Reports partitions whose leader does not respond. While the quorum has no leader, the metadata still lists a stopped
 * broker as a partition leader.
 */
function silentLeaderFindings({ quorum, image, silentNodes }: HealthInputs): HealthFinding[] {
  if (quorum.leaderId !== undefined) return [];
  const unavailable = [...image.topics.values()].flatMap(({ name, partitions }) =>
    partitions.flatMap(({ leader }, number) =>
      leader !== undefined && silentNodes.has(leader) ? [`${name}-${number}`] : [],
    ),
  );
  if (unavailable.length === 0) return [];
  return [
    {
      code: 'PARTITION_LEADER_SILENT',
      severity: 'critical',
      summary: `${of(unavailable.length, 'partition')} cannot be written or read, because ${unavailable.length === 1 ? 'its leader' : 'their leaders'} ${doNotRespond(unavailable.length)}`,
      remedy: 'start the nodes that do not respond; partitions get new leaders only while the quorum has a leader',
      ...about(unavailable),
    },
  ];
}

interface PartitionsWithProblems {
  /** Partitions that have no in-sync replica and no eligible leader replica (ELR) on a running broker. */
  readonly stopped: string[];
  /** Leaderless partitions that have a failed in-sync replica on a running broker. */
  readonly failed: string[];
  /**
   * Partitions in which the disks of all in-sync replicas and eligible leader replicas (ELR) were replaced. At least
   * one other replica still has its disk, but may lack the latest records.
   */
  readonly lastDiskReplaced: string[];
  /** Partitions in which the disks of all replicas were replaced, so no replica has records. */
  readonly allDisksReplaced: string[];
  readonly underMinInSync: string[];
  /**
   * Partitions in which, after a disk replacement, fewer than `min.insync.replicas` replicas still have data. These
   * partitions reject writes with `acks=all` even if all brokers are running.
   */
  readonly tooFewWithData: string[];
  readonly underReplicated: string[];
  /**
   * Replicas that have lost their data, because the disk of their broker was replaced. At feature level
   * `replicaIdentityLevel` or higher, the list is empty, because the records are copied to the new disk automatically.
   */
  readonly disksReplaced: string[];
}

function findPartitionsWithProblems(image: MetadataImage): PartitionsWithProblems {
  const found: PartitionsWithProblems = {
    stopped: [],
    failed: [],
    lastDiskReplaced: [],
    allDisksReplaced: [],
    underMinInSync: [],
    tooFewWithData: [],
    underReplicated: [],
    disksReplaced: [],
  };
  const counts = countAllPartitions(image);
  if (counts.leaderless === 0 && counts.underReplicated === 0) return found;
  const arePlacedAgain = hasMetadataLevel(image, replicaIdentityLevel);
  for (const topic of image.topics.values()) {
    const { leaderless, underReplicated } = countPartitions(topic);
    if (leaderless === 0 && underReplicated === 0) continue;
    topic.partitions.forEach((partition, number) => {
      const name = `${topic.name}-${number}`;
      const hasData = (brokerId: BrokerId): boolean => arePlacedAgain || hasReplica(image, partition, brokerId);
      const brokerIds = originalReplicas(partition).map(({ brokerId }) => brokerId);
      const withDataCount = brokerIds.filter(hasData).length;
      const inSyncCount = partition.inSync.filter((member) => brokerIds.includes(member) && hasData(member)).length;
      const inSyncMin = inSyncNeeded(image, topic.topicId, partition);
      if (isLeaderless(partition)) found[leaderlessReason(image, partition)].push(name);
      if (partition.inSync.length < inSyncMin)
        found[withDataCount < inSyncMin ? 'tooFewWithData' : 'underMinInSync'].push(name);
      if (inSyncCount < withDataCount) found.underReplicated.push(name);
      for (const brokerId of brokerIds)
        if (!hasData(brokerId)) found.disksReplaced.push(`${name} on broker ${brokerId}`);
    });
  }
  return found;
}

function leaderlessReason(
  image: MetadataImage,
  partition: PartitionImage,
): 'stopped' | 'failed' | 'lastDiskReplaced' | 'allDisksReplaced' {
  const { inSync, eligible, failed, replicas } = partition;
  if (!replicas.some(({ brokerId }) => hasReplica(image, partition, brokerId))) return 'allDisksReplaced';
  if (![...inSync, ...eligible].some((member) => hasReplica(image, partition, member))) return 'lastDiskReplaced';
  return inSync.some((member) => failed.includes(member) && isActive(image, member)) ? 'failed' : 'stopped';
}

function partitionFindings(image: MetadataImage): HealthFinding[] {
  const found = findPartitionsWithProblems(image);
  const findings: HealthFinding[] = [
    {
      code: 'PARTITION_LEADERLESS',
      severity: 'critical',
      summary: `${of(found.stopped.length, 'partition')} cannot be written or read, because no in-sync broker is running`,
      remedy: 'start the brokers with the in-sync replicas; GetTopic lists the in-sync replicas',
      ...about(found.stopped),
    },
    {
      code: 'PARTITION_LEADERLESS',
      severity: 'critical',
      summary: `${of(found.failed.length, 'partition')} cannot be written or read, because an in-sync replica has failed and no other replica can become the leader`,
      remedy:
        'find the reason in the log messages of the broker that has the failed replica: lost records, an unfinished repair, or a full disk. ' +
        'If the records cannot be recovered, elect a leader without these records: ' +
        'odradek partition elect TOPIC --unclean',
      ...about(found.failed),
    },
    {
      code: 'PARTITION_LEADERLESS',
      severity: 'critical',
      summary: `${of(found.lastDiskReplaced.length, 'partition')} cannot be written or read, because the disks of all in-sync replicas were replaced`,
      remedy:
        'if an old data folder still exists, start its broker with this folder. Otherwise the latest records may be ' +
        'lost. To accept this loss, start the other brokers of the partition and run: odradek partition elect TOPIC --unclean',
      ...about(found.lastDiskReplaced),
    },
    {
      code: 'PARTITION_LEADERLESS',
      severity: 'critical',
      summary: `${of(found.allDisksReplaced.length, 'partition')} cannot be written or read, because the disks of all replicas were replaced`,
      remedy:
        'if an old data folder still exists, start its broker with this folder. Otherwise all records of the partition ' +
        'are lost. To accept this loss and continue with an empty partition, run: odradek partition elect TOPIC --unclean',
      ...about(found.allDisksReplaced),
    },
    {
      code: 'PARTITION_UNDER_MIN_ISR',
      severity: 'critical',
      summary: `${of(found.underMinInSync.length, 'partition')} cannot be written with acks=all, because fewer replicas are in sync than min.insync.replicas requires`,
      remedy:
        'start the missing brokers and wait until they have caught up, or lower min.insync.replicas and accept fewer copies ' +
        'of new records',
      ...about(found.underMinInSync),
    },
    {
      code: 'PARTITION_UNDER_MIN_ISR',
      severity: 'critical',
      summary: `${of(found.tooFewWithData.length, 'partition')} cannot be written with acks=all, because disks were replaced and the number of replicas with data is below min.insync.replicas`,
      remedy:
        'if an old data folder still exists, start its broker with this folder. ' +
        'Otherwise lower min.insync.replicas of the topic to the number of replicas that have data',
      ...about(found.tooFewWithData),
    },
    ...replicaFindings(found),
  ];
  return findings.filter(({ subjectCount }) => subjectCount > 0);
}

function replicaFindings({ disksReplaced, underReplicated }: PartitionsWithProblems): HealthFinding[] {
  return [
    {
      code: 'REPLICA_DISK_REPLACED',
      severity: 'warning',
      summary: `a disk was replaced, and the data of ${of(disksReplaced.length, 'replica')} was lost`,
      remedy:
        'if the old data folder still exists, start the broker with this folder. Otherwise raise the feature level, so ' +
        `that the controller copies the records to the new disk: odradek cluster features upgrade metadata ${replicaIdentityLevel}`,
      ...about(disksReplaced),
    },
    {
      code: 'PARTITION_UNDER_REPLICATED',
      severity: 'warning',
      summary: `not all replicas are in sync in ${of(underReplicated.length, 'partition')}`,
      remedy: 'start the missing brokers, or wait until they have caught up',
      ...about(underReplicated),
    },
  ];
}

function drainFindings(image: MetadataImage): HealthFinding[] {
  return [...image.brokers.values()].flatMap(({ brokerId, isDraining }) => {
    const partitions = isDraining ? findUnmovablePartitions(image, brokerId) : [];
    if (partitions.length === 0) return [];
    const problem = unmovableReplicas(brokerId, partitions.length);
    return [{ code: 'DRAIN_BLOCKED', severity: 'notice', ...problem, ...about(partitions) }];
  });
}

/**
 * Returns the summary and the remedy for a broker with `count` replicas that cannot move to any other broker.
 * `odradek broker drain` also prints these texts.
 */
export function unmovableReplicas(brokerId: BrokerId, count: number): Pick<HealthFinding, 'summary' | 'remedy'> {
  return {
    summary: `${of(count, 'replica')} of broker ${brokerId} cannot move to another broker, because a broker can have only one replica of a partition`,
    remedy:
      'start or add another broker, or lower the replication factor of the topics: ' +
      'odradek topic alter TOPIC --replicas COUNT',
  };
}

function about(all: readonly string[]): Pick<HealthFinding, 'subjects' | 'subjectCount'> {
  return { subjects: all.slice(0, subjectsShownMax), subjectCount: all.length };
}

function of(count: number, what: string): string {
  return count === 1 ? `1 ${what}` : `${count} ${what}s`;
}

const freeShareMin = 0.1;
/**
 * The node reports a delay of the event loop only above this limit. Shorter delays are common on a busy development
 * machine. They have little effect, because the controller fences a broker only after 1.5 s without a heartbeat.
 */
const eventLoopDelayMsMax = 1_000;
/**
 * The node reports a change of the clock only above this limit, because time synchronization regularly makes small
 * changes.
 */
const clockChangeMsMax = 1000;

type Finding = Omit<HealthFinding, 'subjects' | 'subjectCount'>;

/** `vitals` is undefined if the machine is not monitored. */
export function machineFindings(node: NodeId, vitals: Vitals | undefined, isDiskFull: boolean): HealthFinding[] {
  const findings = vitals === undefined ? [] : vitalFindings(vitals);
  if (isDiskFull)
    findings.push({
      code: 'DISK_FULL',
      severity: 'critical',
      summary: 'the disk has less free space than broker.disk_reserve, so the broker rejects new records',
      remedy: 'delete topics or records, or use a larger disk; the broker then accepts records again',
    });
  return findings.map((finding) => ({ ...finding, subjects: [`node ${node}`], subjectCount: 1 }));
}

function vitalFindings({ disk, eventLoopDelayMsMax: delayMs, clockSetMs }: Vitals): Finding[] {
  const findings: Finding[] = [];
  if (disk !== undefined && disk.freeBytes < freeShareMin * disk.sizeBytes)
    findings.push({
      code: 'DISK_NEARLY_FULL',
      severity: 'warning',
      summary: `the disk of the data folder has ${inMebibytes(disk.freeBytes)} of ${inMebibytes(disk.sizeBytes)} left`,
      remedy: 'delete topics or records, lower retention.ms or retention.bytes, or use a larger disk',
    });
  if (delayMs > eventLoopDelayMsMax)
    findings.push({
      code: 'NODE_LATE',
      severity: 'warning',
      summary: `the node process recently did not respond for ${Math.round(delayMs / 1000)} s`,
      remedy:
        'on a development machine, ignore this problem if other programs are busy, such as a build. On a server, find the ' +
        'program that uses the processor, or move partitions to other brokers: odradek partition move',
    });
  if (Math.abs(clockSetMs) > clockChangeMsMax)
    findings.push({
      code: 'CLOCK_SET',
      severity: 'warning',
      summary: `the clock was set ${clockSetMs > 0 ? 'forward' : 'back'} by ${Math.round(Math.abs(clockSetMs) / 1000)} s within the last minute`,
      remedy: 'use time synchronization such as NTP, because retention and timestamps depend on the clock',
    });
  return findings;
}

function inMebibytes(bytes: number): string {
  return `${Math.floor(bytes / 1024 ** 2)} MiB`;
}
