/**
 * Admin calls that create, list, change and delete topics.
 */
import type { TopicId } from '../../base/ids.ts';
import { parseLogIndex, type LogIndex } from '../../base/positions.ts';
import * as topicsApi from '../../wire/api/topics.ts';
import type { ClientContext } from '../context.ts';
import type { CallOptions, Deadline } from '../deadline.ts';
import { OdradekError } from '../errors.ts';
import {
  change,
  checkArgument,
  checkBrokerId,
  configChanges,
  current,
  list,
  read,
  topicByName,
  type ChangeOptions,
  type ConfigsToSet,
} from './calls.ts';

interface TopicOptions extends ChangeOptions {
  readonly configs?: ConfigsToSet;
  /**
   * For each new partition, the ids of the brokers that get a replica. The first broker is the preferred leader. By
   * default, the cluster chooses the brokers.
   */
  readonly assignments?: readonly (readonly number[])[];
  /**
   * If false, the promise resolves even if some partitions have no leader yet. The field `isReady` of the result tells
   * whether all partitions have a leader. The default is true.
   */
  readonly waitForLeaders?: boolean;
}

export interface CreateTopicOptions extends TopicOptions {
  /** Number of partitions. The default is the cluster config `num.partitions`. */
  readonly partitions?: number | undefined;
  /** Number of replicas of each partition. The default is the cluster config `default.replication.factor`. */
  readonly replicationFactor?: number | undefined;
  /**
   * If true, the call succeeds even if a topic with this name already exists. The call does not change the existing
   * topic.
   */
  readonly ifNotExists?: boolean;
}

export interface UpdateTopicOptions extends TopicOptions {
  /** New total number of partitions. The number of partitions cannot be reduced. */
  readonly partitions?: number | undefined;
  /** New number of replicas of each partition. The call does not wait until the brokers have copied the records. */
  readonly replicationFactor?: number | undefined;
  /** The `changedRevision` that `get` returned. The call fails if the topic has changed after this revision. */
  readonly expectedRevision?: number | undefined;
}

export interface DeleteTopicOptions extends ChangeOptions {
  /** If true, the call succeeds even if no topic has this name. */
  readonly ifExists?: boolean;
}

interface ChangedTopic {
  readonly name: string;
  readonly topicId: TopicId;
  readonly partitionCount: number;
}

const service = 'odradek.v1.TopicService';

export class AdminTopics {
  readonly #context: ClientContext;

  constructor(context: ClientContext) {
    this.#context = context;
  }

  /**
   * Creates a topic. The promise resolves when each partition has a leader, so the program can use the topic at once.
   */
  async create(name: string, options: CreateTopicOptions = {}): Promise<topicsApi.CreateTopicResponse> {
    const { partitions, replicationFactor, assignments = [], configs, ifNotExists = false } = options;
    const { validateOnly = false, waitForLeaders = !validateOnly } = options;
    const purpose = `create the topic ${topicByName(name).name}`;
    const time = this.#context.caller.deadline(options, purpose);
    const command = {
      type: 'create-topic',
      name,
      partitionCount: checkCount('partitions', partitions),
      replicationFactor: checkCount('replicationFactor', replicationFactor),
      assignments: assignments.map((brokers) => brokers.map(checkBrokerId)),
      configs: configChanges(configs),
      ifNotExists,
      validateOnly,
    } as const;
    const codecs = [topicsApi.createTopicRequestCodec, topicsApi.createTopicResponseCodec] as const;
    const creation = { method: `${service}/CreateTopic`, request: { command }, codecs, purpose };
    const reply = await change(this.#context.caller, creation, time.remainingOptions);
    const { topicId, partitionCount } = reply;
    if (topicId !== undefined && waitForLeaders) await this.#waitForLeaders({ name, topicId, partitionCount }, time);
    return reply;
  }

  /** Returns the description of a topic, and the metadata revision at which it was read. */
  async get(
    name: string,
    options: CallOptions = {},
  ): Promise<topicsApi.TopicDescription & { readonly revision: LogIndex }> {
    const request = { topic: topicByName(name), ...current };
    const codecs = [topicsApi.getTopicRequestCodec, topicsApi.getTopicResponseCodec] as const;
    const call = { method: `${service}/GetTopic`, request, codecs, purpose: `read the topic ${name}` };
    const { topic, revision } = await read(this.#context.caller, call, options);
    return { ...topic, revision };
  }

  /** Returns all topics in the order of their names. */
  list(options: CallOptions = {}): AsyncIterableIterator<topicsApi.TopicSummary> {
    const codecs = [topicsApi.listTopicsRequestCodec, topicsApi.listTopicsResponseCodec] as const;
    const rows = ({ topics }: topicsApi.ListTopicsResponse): readonly topicsApi.TopicSummary[] => topics;
    const call = { method: `${service}/ListTopics`, request: current, codecs, purpose: 'list the topics', rows };
    return list(this.#context.caller, call, options);
  }

  /** Changes a topic. If partitions are added, the promise resolves when all new partitions have leaders. */
  async update(name: string, options: UpdateTopicOptions): Promise<topicsApi.UpdateTopicResponse> {
    const { partitions, validateOnly = false, waitForLeaders = partitions !== undefined && !validateOnly } = options;
    const purpose = `change the topic ${name}`;
    const time = this.#context.caller.deadline(options, purpose);
    const codecs = [topicsApi.updateTopicRequestCodec, topicsApi.updateTopicResponseCodec] as const;
    const request = { command: updateTopicCommand(name, options) };
    const update = { method: `${service}/UpdateTopic`, request, codecs, purpose };
    const reply = await change(this.#context.caller, update, time.remainingOptions);
    if (waitForLeaders) await this.#waitForLeaders(reply, time);
    return reply;
  }

  /** Deletes a topic with all of its records. */
  async delete(name: string, options: DeleteTopicOptions = {}): Promise<topicsApi.DeleteTopicResponse> {
    const { ifExists = false, validateOnly = false } = options;
    const topic = topicByName(name);
    const command = { type: 'delete-topic', topic, ifExists, expectedRevision: undefined, validateOnly } as const;
    const codecs = [topicsApi.deleteTopicRequestCodec, topicsApi.deleteTopicResponseCodec] as const;
    const purpose = `delete the topic ${name}`;
    const deletion = { method: `${service}/DeleteTopic`, request: { command }, codecs, purpose };
    return change(this.#context.caller, deletion, options);
  }

  async #waitForLeaders({ name, topicId, partitionCount }: ChangedTopic, time: Deadline): Promise<void> {
    const { metadata } = this.#context;
    const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);
    try {
      await metadata.findTopic(name, time, { topicId });
      await Promise.all(partitions.map((partition) => metadata.waitForLeader({ topicId, partition }, time)));
    } catch (cause) {
      if (!(cause instanceof OdradekError)) throw cause;
      const { code, facts } = cause;
      const message = `${cause.message}; the topic was changed, but some partitions have no known leader yet`;
      throw new OdradekError({ code, message, mayHaveHappened: true, facts, cause });
    }
  }
}

export function updateTopicCommand(name: string, options: UpdateTopicOptions): topicsApi.UpdateTopicRequest['command'] {
  const { partitions, replicationFactor, assignments = [], configs, expectedRevision, validateOnly = false } = options;
  return {
    type: 'update-topic',
    topic: topicByName(name),
    partitionCount: checkCount('partitions', partitions),
    replicationFactor: checkCount('replicationFactor', replicationFactor),
    assignments: assignments.map((brokers) => brokers.map(checkBrokerId)),
    configs: configChanges(configs),
    expectedRevision:
      expectedRevision === undefined
        ? undefined
        : checkArgument(expectedRevision, 'a revision; use the field `changedRevision` of the topic', parseLogIndex),
    validateOnly,
  };
}

/**
 * Throws an error if the wire format cannot represent the number exactly. The function does not check the allowed
 * maximum, because the cluster does that.
 */
function checkCount(name: string, value: number | undefined): number | undefined {
  if (value === undefined || (value | 0) === value) return value;
  throw new OdradekError({ code: 'invalid-request', message: `${name} is ${value}; use a whole number of at least 1` });
}
