/**
 * Admin calls that list partitions, elect their leaders, and move their replicas to other brokers.
 */
import { getMetadataRequestCodec, getMetadataResponseCodec, type PartitionLocation } from '../../wire/api/metadata.ts';
import type { GetMetadataResponse } from '../../wire/api/metadata.ts';
import * as topicsApi from '../../wire/api/topics.ts';
import type { ClusterCalls } from '../cluster-calls.ts';
import type { CallOptions } from '../deadline.ts';
import type { PartitionName } from '../topic-partition.ts';
import { change, checkBrokerId, current, list, topicByName, type ChangeOptions } from './calls.ts';

export interface ElectLeadersOptions extends ChangeOptions {
  /** The topic for which leaders are elected. The default is all topics, but an unclean election needs a topic. */
  readonly topic?: string | undefined;
  /** The partitions for which leaders are elected. The default is all partitions of the topic. */
  readonly partitions?: readonly number[];
  /**
   * By default, the preferred replica of each partition becomes the leader. If this option is true, a partition without
   * a leader can also get an out-of-sync replica as its leader, which may lose records.
   */
  readonly unclean?: boolean;
}

export interface PartitionToMove {
  readonly partition: number;
  /**
   * The brokers that will host the replicas. The first broker is the preferred leader. If `brokers` is undefined, the
   * call cancels the current move of the partition.
   */
  readonly brokers: readonly number[] | undefined;
}

const service = 'odradek.v1.ClusterService';

export class AdminPartitions {
  readonly #caller: ClusterCalls;

  constructor(caller: ClusterCalls) {
    this.#caller = caller;
  }

  /** Returns the partitions of all topics, with their leaders and replicas. */
  list(options: CallOptions = {}): AsyncIterableIterator<PartitionLocation & PartitionName> {
    const request = { topics: [], allTopics: true, createMissing: false, ...current };
    const codecs = [getMetadataRequestCodec, getMetadataResponseCodec] as const;
    const rows = ({ topics }: GetMetadataResponse): readonly (PartitionLocation & PartitionName)[] =>
      topics.flatMap((topic) =>
        topic.isKnown
          ? topic.partitions.map((location, partition) => ({ ...location, topic: topic.name, partition }))
          : [],
      );
    const method = 'odradek.v1.MetadataService/GetMetadata';
    return list(this.#caller, { method, request, codecs, purpose: 'list the partitions', rows }, options);
  }

  async electLeaders(options: ElectLeadersOptions = {}): Promise<topicsApi.ElectLeadersResponse> {
    const { topic, partitions = [], unclean = false, validateOnly = false } = options;
    const command = {
      type: 'elect-leaders',
      election: unclean ? 'unclean' : 'preferred',
      topic: topic === undefined ? undefined : topicByName(topic),
      partitions,
      validateOnly,
    } as const;
    const codecs = [topicsApi.electLeadersRequestCodec, topicsApi.electLeadersResponseCodec] as const;
    const call = { method: `${service}/ElectLeaders`, request: { command }, codecs, purpose: 'elect leaders' };
    return change(this.#caller, call, options);
  }

  /** Moves replicas to other brokers. The call does not wait until the brokers have copied the records. */
  async move(
    topic: string,
    partitions: readonly PartitionToMove[],
    options: ChangeOptions = {},
  ): Promise<{ readonly revision: number }> {
    const { validateOnly = false } = options;
    const command = {
      type: 'alter-reassignments',
      topic: topicByName(topic),
      partitions: partitions.map(({ partition, brokers }) => ({ partition, brokerIds: brokers?.map(checkBrokerId) })),
      validateOnly,
    } as const;
    const codecs = [topicsApi.alterReassignmentsRequestCodec, topicsApi.alterReassignmentsResponseCodec] as const;
    const method = `${service}/AlterPartitionReassignments`;
    const call = { method, request: { command }, codecs, purpose: `move partitions of the topic ${topic}` };
    return change(this.#caller, call, options);
  }

  /** Lists the partitions whose replicas are currently moving to other brokers. */
  moves(options: CallOptions = {}): AsyncIterableIterator<topicsApi.OngoingReassignment> {
    const codecs = [topicsApi.listReassignmentsRequestCodec, topicsApi.listReassignmentsResponseCodec] as const;
    const rows = ({ reassignments }: topicsApi.ListReassignmentsResponse) => reassignments;
    const method = `${service}/ListPartitionReassignments`;
    return list(this.#caller, { method, request: current, codecs, purpose: 'list the moves', rows }, options);
  }
}
