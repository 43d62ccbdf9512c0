/**
 * Defines the options of a consumer and their defaults, and validates the options.
 */
import { parseGroupId, type GroupId } from '../../base/ids.ts';
import type { ConsumerSpec } from '../../wire/api/group-members.ts';
import { describeValue, OdradekError } from '../errors.ts';
import { checkOffset, isLogBoundary, type LogBoundary, type PartitionName, type Position } from '../topic-partition.ts';
import { isTypedTopic, type TypedTopic } from '../topic.ts';
import type { ConsumedRecord } from './record.ts';

type AssignorName = NonNullable<ConsumerSpec['assignor']>;

interface GroupOptions {
  /**
   * Name of a consumer group. The consumers of a group share the partitions of their topics, and continue at the
   * committed offsets.
   */
  readonly group?: string;
  /**
   * Name that identifies this member after a restart. The member keeps its partitions if it restarts within
   * `sessionMs`.
   */
  readonly instanceId?: string;
  /**
   * Session timeout. If no heartbeat arrives in time, the group assigns the consumer's partitions to other consumers.
   * Default: 10 s.
   */
  readonly sessionMs?: number;
  /**
   * Time between two automatic commits. Default: 5 s. With `false`, the consumer commits in only three cases: when the
   * program calls `commit()`, before the consumer loses partitions, and when the consumer is closed.
   */
  readonly commitEveryMs?: number | false;
  /**
   * Strategy that assigns partitions to members. If members with different strategies join the group, the group uses
   * the strategy of the member that joined last. A member without this option does not change the strategy.
   */
  readonly assignor?: AssignorName;
  /** The consumer calls this function after it has received new partitions. */
  readonly onAssigned?: (partitions: readonly PartitionName[]) => void;
  /**
   * The consumer calls this function before its partitions go to other consumers. The consumer commits the finished
   * records after this callback has ended.
   */
  readonly onRevoked?: (partitions: readonly PartitionName[]) => void | Promise<void>;
  /**
   * The consumer calls this function for partitions that it has lost unexpectedly. After `sessionMs` without
   * heartbeats, the group can reassign the partitions. After the reassignment, the group rejects this consumer's
   * commits for these partitions. The consumer also calls this function after a failed transaction, but then soon gets
   * the partitions back.
   */
  readonly onLost?: (partitions: readonly PartitionName[]) => void;
}

export interface GroupSettings {
  readonly group: GroupId;
  readonly instanceId: string | undefined;
  readonly sessionMs: number;
  readonly commitEveryMs: number | false;
  readonly assignor: AssignorName | undefined;
  readonly callbacks: Pick<GroupOptions, 'onAssigned' | 'onRevoked' | 'onLost'>;
}

const groupOptionNames = [
  'group',
  'instanceId',
  'sessionMs',
  'commitEveryMs',
  'assignor',
  'onAssigned',
  'onRevoked',
  'onLost',
] as const satisfies readonly (keyof GroupOptions)[];

/** Returns the validated options for a consumer in a group, or undefined for a consumer without a group. */
export function groupSettings(options: GroupOptions): GroupSettings | undefined {
  const { group, instanceId, sessionMs = 10_000, commitEveryMs = 5_000, assignor } = options;
  if (group === undefined) {
    const unused = groupOptionNames.find((name) => options[name] !== undefined);
    if (unused === undefined) return undefined;
    throw invalid(`the option ${unused} needs a consumer group; set the option group`);
  }
  const id = parseGroupId(group);
  if (!id.ok) throw invalid(`group is ${JSON.stringify(id.problem.value)}; use 1 to 255 printable characters`);
  if (!(sessionMs >= 3_000 && sessionMs <= 1_800_000))
    throw invalid(`sessionMs is ${sessionMs}; use a number from 3000 to 1800000`);
  if (commitEveryMs !== false && !(commitEveryMs >= 10 && commitEveryMs < Infinity))
    throw invalid(`commitEveryMs is ${String(commitEveryMs)}; use at least 10 milliseconds, or false`);
  return { group: id.value, instanceId, sessionMs, commitEveryMs, assignor, callbacks: options };
}

export interface ConsumerOptions<Topic extends string | TypedTopic = string | TypedTopic> extends GroupOptions {
  /** Topics to read: names of topics, or typed topics. The consumer also reads partitions that are added later. */
  readonly topics: readonly Topic[];
  /** Partitions to read. Default: all partitions of the topics. */
  readonly partitions?: readonly PartitionName[];
  /**
   * Position at which reading starts: the first record, the next new record, or the first record at or after a given
   * timestamp. Default: `earliest`. A consumer of a group uses `from` only for partitions without a committed offset.
   */
  readonly from?: LogBoundary | Date;
  /**
   * Offsets at which reading starts, for example the offsets that another consumer has returned from `positions()`. The
   * consumer ignores `from` for the partitions in this list.
   */
  readonly positions?: readonly Position[];
  /**
   * If set to `end`, a `for await` loop over the consumer ends after the last existing record. This option cannot be
   * used with `group`.
   */
  readonly until?: 'end';
  /**
   * Decides what happens if records were deleted or lost before the consumer read them. The consumer can fail with an
   * error, skip the records, or call a function and skip the records. Default: `fail`.
   */
  readonly onMissing?: 'fail' | 'skip' | ((problem: OdradekError) => void);
  /**
   * Decides what happens if a record is damaged, or if its key or value does not match the type that the topic defines.
   * The consumer can fail with an error, skip the record, or call a function and skip the record. Default: `fail`.
   */
  readonly onUndecodable?: 'fail' | 'skip' | ((problem: OdradekError) => void);
  /** Maximum total size of the records that are received but not yet read. Default: 32 MiB. */
  readonly bufferBytes?: number;
  /**
   * How long a partition or the group's coordinator may be unavailable before reading fails. For the coordinator, this
   * time starts after the first failed heartbeat. A heartbeat times out after half of `sessionMs`. Default: 2 minutes.
   */
  readonly outageMsMax?: number;
}

export type ConsumerSettings = Required<
  Omit<ConsumerOptions, 'partitions' | 'positions' | 'until' | keyof GroupOptions>
> &
  Pick<ConsumerOptions, 'partitions' | 'positions' | 'until'>;

/** Type of the records that a consumer of these topics returns. */
export type RecordOf<Topic extends string | TypedTopic> =
  Topic extends TypedTopic<infer Key, infer Value>
    ? ConsumedRecord<Key, Value>
    : ConsumedRecord<Buffer | null, Buffer | null>;

const consumerDefaults = {
  from: 'earliest',
  onMissing: 'fail',
  onUndecodable: 'fail',
  bufferBytes: 32 * 1024 * 1024,
  outageMsMax: 120_000,
} as const satisfies Partial<ConsumerOptions>;

const optionNames = [
  'topics',
  'partitions',
  'positions',
  'until',
  ...Object.keys(consumerDefaults),
  ...groupOptionNames,
];

export function consumerSettings(options: ConsumerOptions): ConsumerSettings {
  const given = Object.entries<unknown>({ ...options }).filter(([, value]) => value !== undefined);
  const unknown = given.find(([name]) => !optionNames.includes(name));
  if (unknown !== undefined)
    throw invalid(`there is no option ${unknown[0]}; the options are ${optionNames.join(', ')}`);
  const settings = { ...consumerDefaults, ...Object.fromEntries(given) } as ConsumerSettings;
  // Programs in JavaScript can pass values of any type.
  const { topics, from, until }: Partial<Record<string, unknown>> = settings;
  const { partitions = [], positions = [] } = settings;
  if (!Array.isArray(topics) || topics.length === 0)
    throw invalid(
      `topics is ${Array.isArray(topics) ? 'empty' : describeValue(topics)}; use a list, such as ['orders']`,
    );
  const names = topics.map((topic: unknown) => {
    if (typeof topic === 'string') return topic;
    if (isTypedTopic(topic)) return topic.name;
    throw invalid(`topics contains ${describeValue(topic)}; use topic names or typed topics`);
  });
  const other = [...partitions, ...positions].find(({ topic }) => !names.includes(topic));
  if (other !== undefined)
    throw invalid(
      `partition ${other.partition} of ${other.topic} belongs to a topic that is not in the option topics: ${names.join(', ')}`,
    );
  for (const position of positions) checkOffset(position.offset);
  if (!isLogBoundary(from) && !(from instanceof Date && from.getTime() >= 0))
    throw invalid(`from is ${String(from)}; use earliest, latest, or a Date after 1970`);
  const manual = (['partitions', 'positions', 'until'] as const).find((name) => settings[name] !== undefined);
  if (options.group !== undefined && manual !== undefined)
    throw invalid(`${manual} cannot be used with a consumer group; the group ${options.group} assigns the partitions`);
  if (until !== undefined && until !== 'end') throw invalid('the option until accepts only the value "end"');
  checkMinimum('bufferBytes', settings.bufferBytes, 64 * 1024);
  checkMinimum('outageMsMax', settings.outageMsMax, 1);
  return settings;
}

function checkMinimum(name: string, value: unknown, min: number): void {
  if (typeof value === 'number' && value >= min && value <= 2 ** 40) return;
  throw invalid(`${name} is ${String(value)}; use a number of at least ${min}`);
}

function invalid(message: string): OdradekError {
  return new OdradekError({ code: 'invalid-request', message: `consumer: ${message}` });
}
