/**
 * The JSON form of the API messages that the pages use; `proto/odradek/v1` explains the fields. JSON omits fields with
 * default values, and represents 64-bit integers as strings.
 */

type Int64 = string;

export interface HealthFinding {
  readonly code: string;
  readonly severity: 'HEALTH_SEVERITY_NOTICE' | 'HEALTH_SEVERITY_WARNING' | 'HEALTH_SEVERITY_CRITICAL';
  readonly summary: string;
  readonly remedy: string;
  readonly subjects?: readonly string[];
  readonly subjectCount?: number;
}

export interface Health {
  readonly findings?: readonly HealthFinding[];
  readonly silentNodeIds?: readonly number[];
  readonly metadataRevision?: Int64;
}

export interface ServerInfo {
  readonly version?: string;
  readonly clusterId?: string;
  readonly nodeId?: number;
}

export interface Cluster {
  readonly clusterId?: string;
  readonly voterCount?: number;
  readonly brokerCount?: number;
  readonly fencedBrokerCount?: number;
  readonly topicCount?: number;
  readonly partitionCount?: number;
  readonly leaderlessPartitionCount?: number;
  readonly underReplicatedPartitionCount?: number;
}

export interface Broker {
  readonly brokerId?: number;
  readonly state?: 'BROKER_STATE_ACTIVE' | 'BROKER_STATE_FENCED' | 'BROKER_STATE_SHUTTING_DOWN';
  readonly rack?: string;
  readonly apiEndpoint?: string;
  readonly peerEndpoint?: string;
  readonly kafkaEndpoint?: string;
  readonly leaderCount?: number;
  readonly replicaCount?: number;
  readonly isDraining?: boolean;
}

export interface BrokerPage {
  readonly brokers?: readonly Broker[];
  readonly nextPageToken?: string;
}

export interface QuorumVoter {
  readonly nodeId?: number;
  readonly directoryId?: string;
  readonly peerEndpoint?: string;
  readonly apiEndpoint?: string;
  readonly matchedIndex?: Int64;
  readonly lastContactMs?: Int64;
}

export interface Quorum {
  readonly nodeId?: number;
  readonly leaderId?: number;
  readonly term?: Int64;
  readonly commitIndex?: Int64;
  readonly firstIndex?: Int64;
  readonly lastIndex?: Int64;
  readonly voters?: readonly QuorumVoter[];
}

export interface TopicSummary {
  readonly name: string;
  readonly partitionCount?: number;
  readonly replicationFactor?: number;
  readonly leaderlessCount?: number;
  readonly underReplicatedCount?: number;
}

export interface TopicPage {
  readonly topics?: readonly TopicSummary[];
  readonly nextPageToken?: string;
}

export interface Partition {
  readonly partition?: number;
  readonly leaderId?: number;
  readonly leaderEpoch?: number;
  readonly replicas?: readonly { readonly brokerId?: number }[];
  readonly inSyncIds?: readonly number[];
  readonly asideIds?: readonly number[];
  readonly targetIds?: readonly number[];
  readonly isRecovering?: boolean;
}

export interface Topic {
  readonly name: string;
  readonly topicId?: string;
  readonly partitions?: readonly Partition[];
  readonly configs?: Readonly<Record<string, string>>;
}

export interface PartitionLog {
  readonly topic?: string;
  readonly partition?: number;
  readonly sizeBytes?: Int64;
  readonly segmentCount?: number;
  readonly startOffset?: Int64;
  readonly endOffset?: Int64;
  readonly isLeader?: boolean;
}

export interface BrokerLogDirs {
  readonly brokerId?: number;
  readonly message?: string;
  readonly traffic?: { readonly recordsIn?: Int64; readonly bytesIn?: Int64; readonly bytesOut?: Int64 };
  readonly logDirs?: readonly {
    readonly directoryId?: string;
    readonly sizeBytes?: Int64;
    readonly freeBytes?: Int64;
    readonly logs?: readonly PartitionLog[];
  }[];
}

export interface LogDirs {
  readonly brokers?: readonly BrokerLogDirs[];
}

export interface ConfigEntry {
  readonly name: string;
  readonly value?: string;
  readonly source?: string;
  readonly doc?: string;
  readonly dynamic?: boolean;
}

export interface GroupSummary {
  readonly group: string;
  readonly state?: GroupState;
  readonly memberCount?: number;
  readonly partitionCount?: number;
  readonly coordinatorId?: number;
  readonly protocolType?: string;
  readonly totalLag?: Int64;
}

export type GroupState = 'GROUP_STATE_EMPTY' | 'GROUP_STATE_STABLE' | 'GROUP_STATE_REBALANCING';

export interface GroupPage {
  readonly groups?: readonly GroupSummary[];
  readonly nextPageToken?: string;
}

export interface TopicPartitions {
  readonly topic?: string;
  readonly partitions?: readonly number[];
}

export interface GroupMember {
  readonly memberId: string;
  readonly instanceId?: string;
  readonly clientId?: string;
  readonly host?: string;
  readonly rack?: string;
  readonly topics?: readonly string[];
  readonly assigned?: readonly TopicPartitions[];
  readonly isMoving?: boolean;
}

export interface GroupPartition {
  readonly topic: string;
  readonly partition?: number;
  readonly memberId?: string;
  readonly offset?: Int64;
  readonly endOffset?: Int64;
  readonly lag?: Int64;
  readonly lagMs?: Int64;
  readonly committedMs?: Int64;
}

export interface Group {
  readonly group: string;
  readonly state?: GroupState;
  readonly epoch?: Int64;
  readonly assignor?: string;
  readonly coordinatorId?: number;
  readonly members?: readonly GroupMember[];
  readonly partitions?: readonly GroupPartition[];
  readonly totalLag?: Int64;
  readonly protocolType?: string;
  readonly protocol?: string;
}

export interface OffsetReset {
  readonly topic: string;
  readonly partition?: number;
  readonly before?: Int64;
  readonly after?: Int64;
}

export interface ResetOffsetsResponse {
  readonly results?: readonly OffsetReset[];
  readonly membersFenced?: number;
}

export interface RecordHeader {
  readonly name?: string;
  readonly text?: string;
  /** Bytes as base64 text. */
  readonly bytes?: string;
}

export interface ReadRecord {
  readonly partition?: number;
  readonly offset?: Int64;
  readonly timestamp?: string;
  readonly key?: string;
  /** Bytes as base64 text. */
  readonly keyBytes?: string;
  readonly text?: string;
  /** Bytes as base64 text. */
  readonly bytes?: string;
  readonly headers?: readonly RecordHeader[];
  readonly completeBytes?: Int64;
}

export interface ReadResponse {
  readonly records?: readonly ReadRecord[];
  readonly unreadable?: readonly {
    readonly partition?: number;
    readonly firstOffset?: Int64;
    readonly lastOffset?: Int64;
    readonly message?: string;
  }[];
}

export interface SearchResponse extends ReadResponse {
  readonly searchedOffsets?: Int64;
  readonly totalOffsets?: Int64;
}

export interface Reassignment {
  readonly topic?: string;
  readonly partition?: number;
  readonly targetIds?: readonly number[];
  readonly addingIds?: readonly number[];
  readonly removingIds?: readonly number[];
  readonly waitingFor?: string;
}

export interface Transaction {
  readonly transactionalId: string;
  readonly phase?: string;
  readonly producerId?: Int64;
  readonly coordinatorId?: number;
  readonly startTime?: string;
}

export interface TransactionPage {
  readonly transactions?: readonly Transaction[];
  readonly nextPageToken?: string;
}

export interface Feature {
  readonly name: string;
  readonly doc?: string;
  readonly level?: number;
  readonly levelMin?: number;
  readonly levelMax?: number;
}
