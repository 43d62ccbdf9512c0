/**
 * `odradek consume`: prints the records of a topic, or of the partitions that a consumer group assigns to this command.
 */
import type { AdminOffsets, PartitionOffsets } from '../../client/admin/offsets.ts';
import type { OdradekClient } from '../../client/client.ts';
import type { ConsumedRecord } from '../../client/consumer/record.ts';
import type { PartitionName } from '../../client/topic-partition.ts';
import { delay } from '../../ports/clock.ts';
import { outageLog, outageMsMaxOf, withClient, type CommandContext } from '../cluster-client.ts';
import { CliError, usageError } from '../errors.ts';
import { readOptionalNumber } from '../input.ts';
import { recordProgress, waitLine, type RecordProgress } from '../output.ts';
import { duration } from '../setting-types.ts';
import { StopSignals } from '../stop-signals.ts';
import type { Terminal } from '../terminal.ts';
import { lookUpTopic, type FoundTopic, type TopicLookup } from '../topic/topics.ts';
import { recordPrinter, type RecordPrinter } from './format.ts';
import { parseOffsetRange, parsePosition, positionHint, type OffsetRange, type OffsetSpec } from './offset-range.ts';

interface ConsumeOptions {
  /** Position of the first record to print. The default is `start`. */
  readonly from?: string;
  readonly limit?: string;
  readonly partition?: string;
  readonly follow?: boolean;
}

interface GroupOptions {
  /** Position at which the group starts to read partitions without a committed offset. The default is `start`. */
  readonly from?: string;
  readonly limit?: string;
  readonly partition?: string;
  readonly follow?: boolean;
  readonly group: string;
  readonly session: string;
}

export function consume(
  context: CommandContext,
  topic: string,
  options: ConsumeOptions & Omit<GroupOptions, 'group'> & { readonly group?: string },
): Promise<void> {
  const { group } = options;
  return group === undefined
    ? consumeRecords(context, topic, options)
    : consumeAsGroup(context, topic, { ...options, group });
}

interface PartitionRange {
  readonly partition: number;
  next: number;
  until: number;
  /**
   * The command does not print records with a timestamp before `fromMs`. The first batch of the range can contain such
   * records.
   */
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Buffer size of the consumer. It is smaller than the default, because many commands print only a few records. */
const bufferBytes = 4 * 1024 * 1024;

export async function consumeRecords(context: CommandContext, topic: string, options: ConsumeOptions): Promise<void> {
  const limit = readOptionalNumber('--limit', options.limit) ?? Number.POSITIVE_INFINITY;
  const onlyPartition = readOptionalNumber('--partition', options.partition);
  let offsetRange = parseOffsetRange('--from', options.from ?? 'start', context.clock.wallMs());
  const isFollowing = options.follow === true;
  if (isFollowing && context.options.output === 'json')
    throw usageError('--follow does not work with -o json, which prints one array', 'use -o ndjson');
  const endMs = context.clock.monotonicMs() + outageMsMaxOf(context, isFollowing);
  const { partitionCount, wasMissing } = await waitForTopic(context, topic, { isFollowing });
  // The topic was created after the start of this command, so all its records are new records.
  if (wasMissing && offsetRange.from.type === 'end') offsetRange = { ...offsetRange, from: { type: 'start' } };
  if (onlyPartition !== undefined) checkPartition('--partition', onlyPartition, partitionCount);
  const printAll = async (client: OdradekClient): Promise<void> => {
    const { offsets } = client.admin();
    const findRanges = (found: readonly PartitionOffsets[]): Promise<readonly PartitionRange[]> =>
      Promise.all(found.map((each) => findPartitionRange(offsets, each, { offsetRange, isFollowing })));
    const partitions = onlyPartition === undefined ? [...new Array(partitionCount).keys()] : [onlyPartition];
    const { found, unavailable, leftMs } = await findOffsets(context, offsets, {
      topic,
      partitions,
      isFollowing,
      endMs,
    });
    const ranges = await findRanges(found);
    const printer = await recordPrinter(context.terminal, context.options.output);
    const recordCount = ranges.reduce((sum, { next, until }) => sum + until - next, 0);
    const toPrint = Math.min(limit, recordCount);
    const topicPrinter = new TopicPrinter({ context, client, topic, printer, limit, toPrint });
    // The command prints one partition at a time, so that the order of existing records is the same in every run.
    for (const range of ranges) await topicPrinter.print([range], 'end');
    if (isFollowing) await topicPrinter.print(ranges, undefined);
    if (unavailable.length > 0 && topicPrinter.remaining > 0) {
      const late = await offsets.get(topic, { partitions: unavailable, timeoutMs: leftMs });
      for (const range of await findRanges(late)) await topicPrinter.print([range], 'end');
    }
    printer.end();
  };
  await withClient(context, printAll, outageLog(context.terminal));
}

interface OffsetSearch {
  readonly topic: string;
  readonly partitions: readonly number[];
  readonly isFollowing: boolean;
  /** Time at which `--timeout` expires. The timeout limits the total waiting time since the command started. */
  readonly endMs: number;
}

interface FoundOffsets {
  readonly found: readonly PartitionOffsets[];
  readonly unavailable: readonly number[];
  /** How much longer the command can wait for the unavailable partitions. */
  readonly leftMs: number;
}

/** Minimum time to wait for the answer of a broker. It applies even if earlier waits have used the whole timeout. */
const answerMsMin = 500;

/**
 * Returns the offsets of each partition whose broker is reachable. The command prints the records of these partitions
 * first, and the records of the other partitions later. With `--follow`, the function waits for all partitions.
 */
async function findOffsets(
  context: CommandContext,
  offsets: AdminOffsets,
  { topic, partitions, isFollowing, endMs }: OffsetSearch,
): Promise<FoundOffsets> {
  const timeLeftMs = (): number => Math.max(answerMsMin, Math.ceil(endMs - context.clock.monotonicMs()));
  if (isFollowing || partitions.length === 1)
    return { found: await offsets.get(topic, { partitions, timeoutMs: timeLeftMs() }), unavailable: [], leftMs: 0 };
  const timeoutMs = Math.min(context.options.timeoutMs, Math.max(answerMsMin, Math.ceil(timeLeftMs() / 2)));
  const results = await Promise.allSettled(
    partitions.map((partition) => offsets.get(topic, { partitions: [partition], timeoutMs })),
  );
  const found = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  const unavailable = partitions.filter((_, at) => results[at]?.status === 'rejected');
  const leftMs = timeLeftMs();
  if (unavailable.length > 0)
    context.terminal.err(
      `these partitions of ${topic} are not available: ${unavailable.join(', ')}\n` +
        `  the command first prints the other partitions, and then waits for the unavailable partitions; ${Math.round(leftMs / 1000)}s of --timeout are left\n`,
    );
  return { found, unavailable, leftMs };
}

const topicCheckMs = 500;

interface TopicSearch extends TopicLookup {
  /** True if the command waits until another program creates the topic. */
  readonly isFollowing?: boolean;
}

type TopicToRead = FoundTopic & { readonly wasMissing: boolean };

/** Looks up a topic. If the cluster becomes unavailable, the function waits until a node answers again. */
export async function waitForTopic(
  context: CommandContext,
  name: string,
  search: TopicSearch = {},
): Promise<TopicToRead> {
  const limitMs = search.isFollowing === true ? Infinity : context.options.progressTimeoutMs;
  const line = waitLine(context, `the metadata of topic ${name}`, limitMs);
  try {
    return await searchTopic(context, name, { ...search, limitMs });
  } finally {
    line.end();
  }
}

async function searchTopic(
  context: CommandContext,
  name: string,
  { isFollowing = false, limitMs, ...lookup }: TopicSearch & { readonly limitMs: number },
): Promise<TopicToRead> {
  const { clock, terminal } = context;
  const endMs = clock.monotonicMs() + limitMs;
  const reported = new Set<'missing' | 'outage'>();
  let latest: CliError | undefined;
  for (;;) {
    const timeoutMs = Math.min(context.options.timeoutMs, Math.max(1, endMs - clock.monotonicMs()));
    const limited = { ...context, options: { ...context.options, timeoutMs } };
    try {
      const found = await lookUpTopic(limited, name, { ...lookup, retryMsMax: limitMs });
      return { ...found, wasMissing: reported.has('missing') };
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      // If the last attempt was interrupted by the deadline, its error reports only a timeout. The function therefore
      // throws the error of the previous attempt, which contains the reason for the outage.
      if (latest !== undefined && clock.monotonicMs() >= endMs) throw latest;
      latest = error;
      const { exit, reason, message, hint = '' } = error.failure;
      // If no node has ever answered, the endpoints may be wrong. The command fails in that case instead of waiting.
      const mayBeWrong = reason === 'CANNOT_CONNECT' && reported.size === 0;
      const isOutage = exit === 'timeout' || (exit === 'unavailable' && !mayBeWrong);
      const isMissing = exit === 'not-found' && isFollowing;
      if (!(isOutage || isMissing) || clock.monotonicMs() >= endMs) throw error;
      const problem = isMissing ? 'missing' : 'outage';
      const limit = isFollowing ? 'until ctrl-C' : `for up to ${limitMs / 1000}s (--timeout)`;
      const next = isMissing ? 'the command waits until the topic is created' : `the command tries again ${limit}`;
      const why = message.replace(' before the timeout', '').replace(/; retry$/, '');
      if (!reported.has(problem)) terminal.err(`${why}\n${`${next}\n${hint}`.trimEnd().replaceAll(/^/gm, '  ')}\n`);
      reported.add(problem);
    }
    await delay(clock, topicCheckMs);
  }
}

export function checkPartition(what: string, partition: number, partitionCount: number): number {
  if (partition < partitionCount) return partition;
  const existing = partitionCount === 1 ? 'partition 0' : `the partitions 0 to ${partitionCount - 1}`;
  throw usageError(`${what} is ${partition}, but the topic has only ${existing}`);
}

async function findPartitionRange(
  offsets: AdminOffsets,
  { topic, partition, start, end }: PartitionOffsets,
  { offsetRange: { from, until }, isFollowing }: { readonly offsetRange: OffsetRange; readonly isFollowing: boolean },
): Promise<PartitionRange> {
  const find = async (position: OffsetSpec): Promise<number> => {
    if (position.type === 'start') return start;
    if (position.type === 'end') return end;
    if (position.type === 'offset') return position.offset;
    if (position.type === 'before-end') return Math.max(start, end - position.count);
    return (await offsets.at({ topic, partition }, new Date(position.timestampMs))) ?? end;
  };
  const next = await find(from);
  if (next < start || next > end) {
    const contents = start === end ? 'is empty' : `has only the offsets from ${start} to ${end - 1}`;
    throw usageError(
      `--from is ${next}, but partition ${partition} ${contents}; its next record gets the offset ${end}`,
      positionHint,
    );
  }
  const hasLastOffset = until !== undefined && until.type !== 'time';
  // Without `--follow`, the command ignores records that are written after the command has started.
  const endOfRange = isFollowing ? Number.POSITIVE_INFINITY : end;
  return {
    partition,
    next,
    until: hasLastOffset ? await find(until) : endOfRange,
    fromMs: from.type === 'time' ? from.timestampMs : Number.NEGATIVE_INFINITY,
    untilMs: until?.type === 'time' ? until.timestampMs : Number.POSITIVE_INFINITY,
  };
}

interface TopicPrinterOptions {
  readonly context: CommandContext;
  readonly client: OdradekClient;
  readonly topic: string;
  readonly printer: RecordPrinter;
  readonly limit: number;
  /** Number of records to print, calculated from the offsets. It is infinite with `--follow`. */
  readonly toPrint: number;
}

class TopicPrinter {
  readonly #options: TopicPrinterOptions;
  readonly #progress: RecordProgress | undefined;
  #printed = 0;

  constructor(options: TopicPrinterOptions) {
    const { terminal, clock } = options.context;
    this.#options = options;
    // On a terminal, the printed records already show the progress.
    this.#progress = terminal.isInteractive ? undefined : recordProgress(terminal, clock, 'read');
  }

  get remaining(): number {
    return this.#options.limit - this.#printed;
  }

  /** Prints the records in `ranges`. If `until` is undefined, the method also waits for new records. */
  async print(ranges: readonly PartitionRange[], until: 'end' | undefined): Promise<void> {
    const open = new Map(ranges.filter(isOpen).map((range) => [range.partition, range]));
    if (open.size === 0 || this.remaining === 0) return;
    const { client, topic, context, printer, toPrint } = this.#options;
    const warn = ({ message }: Error): void => context.terminal.err(`${message}\n`);
    const positions = [...open.values()].map(({ partition, next }) => ({ topic, partition, offset: next }));
    const consumer = client.consumer({
      topics: [topic],
      partitions: positions,
      positions,
      ...(until === undefined ? {} : { until }),
      bufferBytes,
      outageMsMax: outageMsMaxOf(context, until === undefined),
      onMissing: warn,
      onUndecodable: warn,
    });
    try {
      for await (const records of consumer.batches()) {
        printer.print(records.filter((record) => this.#accept(open, record)));
        await context.terminal.drain();
        this.#progress?.show(this.#printed, toPrint === Infinity ? undefined : this.#printed / toPrint);
        if (open.size === 0 || this.remaining === 0) return;
      }
    } finally {
      this.#progress?.end();
      await consumer.close();
    }
  }

  /** Advances the read position in the record's partition. Returns true if the command must print the record. */
  #accept(open: Map<number, PartitionRange>, { partition, offset, timestampMs }: ConsumedRecord): boolean {
    const range = open.get(partition);
    if (range === undefined || this.remaining === 0) return false;
    const isEarly = timestampMs < range.fromMs;
    const isLate = offset >= range.until || (!isEarly && timestampMs >= range.untilMs);
    if (isLate) range.until = range.next;
    else range.next = offset + 1;
    if (!isOpen(range)) open.delete(partition);
    if (isEarly || isLate) return false;
    this.#printed += 1;
    return true;
  }
}

function isOpen({ next, until }: PartitionRange): boolean {
  return next < until;
}

const sessionSetting = duration({ about: '', default: '10s', min: 3_000, max: 1_800_000 });

/** Maximum time to commit and to leave the group after stdout has failed, for example because `head` has ended. */
const leaveMsMax = 2_000;

/**
 * Runs until ctrl-C or --limit, and commits the offsets of printed records. Without --follow, the command fails if its
 * coordinator or one of its partitions is unavailable for --timeout.
 */
export async function consumeAsGroup(
  context: CommandContext,
  topic: string,
  { from, limit, partition, group, session, follow = false }: GroupOptions,
): Promise<void> {
  if (partition !== undefined)
    throw usageError('--partition and --group cannot be used together, because the group assigns the partitions');
  const boundary = readGroupStart(context, from);
  const sessionMs = sessionSetting.read(session);
  if (!sessionMs.ok) throw usageError(`--session is ${session}, which ${sessionMs.problem}`);
  let remaining = readOptionalNumber('--limit', limit) ?? Number.POSITIVE_INFINITY;
  const { terminal, options } = context;
  const signals = new StopSignals();
  const printer = await recordPrinter(terminal, options.output);
  await withClient(
    context,
    async (client) => {
      const { wasMissing } = await waitForTopic(context, topic, { isFollowing: true });
      if (from !== undefined) await reportCommittedOffsets(context, client, { group, topic, from });
      const wait = waitLine(context, `partitions of group ${group}`);
      const assignment = new AssignmentPrinter(terminal, group);
      const consumer = client.consumer({
        group,
        topics: [topic],
        // If the topic was created after the start of this command, all its records are new records.
        from: wasMissing ? 'start' : boundary,
        sessionMs: sessionMs.value,
        outageMsMax: outageMsMaxOf(context, follow),
        onAssigned(partitions) {
          wait.end();
          assignment.add(partitions);
        },
        onRevoked: (partitions) => assignment.remove(partitions),
        onLost: (partitions) => assignment.remove(partitions),
      });
      terminal.onOutputError(() => consumer.close({ timeoutMs: leaveMsMax }));
      const stopped = signals.waitUntilFirst().then(() => consumer.close());
      try {
        while (remaining > 0) {
          // Each call of `next` marks the previous record as finished, so the command must print a record before it
          // calls `next` again.
          const record = await consumer.next();
          if (record === undefined) break;
          printer.print([record]);
          await terminal.drain();
          remaining -= 1;
        }
        printer.end();
        if (remaining === 0) await consumer.next({ timeoutMs: 0 });
        else await stopped;
      } finally {
        wait.end();
        await consumer.close();
      }
    },
    outageLog(terminal),
  ).finally(() => signals.close());
}

function readGroupStart(context: CommandContext, from: string | undefined): 'start' | 'end' {
  const { type: boundary } = parsePosition('--from', from ?? 'start', context.clock.wallMs());
  if (boundary !== 'start' && boundary !== 'end')
    throw usageError(
      `--from is ${JSON.stringify(from)}; with --group, --from must be start or end, and applies only to partitions without a committed offset`,
    );
  return boundary;
}

/**
 * Prints the partitions of this group member each time the group changes the assignment. Prints nothing if stderr is
 * not a terminal.
 */
class AssignmentPrinter {
  readonly #terminal: Terminal;
  readonly #group: string;
  readonly #assigned = new Set<number>();

  constructor(terminal: Terminal, group: string) {
    this.#terminal = terminal;
    this.#group = group;
  }

  add(partitions: readonly PartitionName[]): void {
    for (const { partition } of partitions) this.#assigned.add(partition);
    this.#print();
  }

  remove(partitions: readonly PartitionName[]): void {
    for (const { partition } of partitions) this.#assigned.delete(partition);
    this.#print();
  }

  #print(): void {
    if (!this.#terminal.showsProgress) return;
    const numbers = [...this.#assigned].toSorted((one, other) => one - other).join(', ');
    const shown = numbers === '' ? 'no partitions to this command' : `these partitions to this command: ${numbers}`;
    this.#terminal.err(`group ${this.#group} has assigned ${shown}\n`);
  }
}

/**
 * Prints a message if the group has committed offsets for the topic. `--from` has no effect on partitions with a
 * committed offset.
 */
async function reportCommittedOffsets(
  { terminal, options: { timeoutMs } }: CommandContext,
  client: OdradekClient,
  { group, topic, from }: { readonly group: string; readonly topic: string; readonly from: string },
): Promise<void> {
  // If this call fails, the command still starts the consumer, which reports the problem or waits.
  const committed = await client
    .admin()
    .groups.offsets(group, { timeoutMs })
    .catch(() => []);
  if (!committed.some((each) => each.topic === topic)) return;
  terminal.err(
    `group ${group} continues at its committed offsets; --from applies only to partitions without a committed offset\n` +
      `  to move the group to the --from position: odradek group reset ${group} --topic ${topic} --to ${from} --force\n`,
  );
}
