/**
 * `odradek group reset`, `export` and `import`: set and print the committed offsets of a consumer group.
 */
import { suggestion } from '../../base/nearest-name.ts';
import { parseOffset } from '../../base/positions.ts';
import type { ResetOffsetsOptions, ResetTarget, TopicPartitions } from '../../client/admin/groups.ts';
import type { Position } from '../../client/topic-partition.ts';
import type { OffsetResetResult } from '../../wire/api/group-admin.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { CliError, usageError } from '../errors.ts';
import { counted, orDash, printListing, type ListColumn } from '../output.ts';
import { parsePosition } from '../record/offset-range.ts';
import { fetchGroup, readGroup, readPartitions } from './groups.ts';

interface ImportOptions {
  readonly force?: boolean;
  readonly dryRun?: boolean;
}

interface ResetOptions extends ImportOptions {
  readonly to?: string;
  readonly shift?: string;
  readonly like?: string;
  readonly topic?: readonly string[];
}

export async function resetGroup(context: CommandContext, name: string, options: ResetOptions): Promise<void> {
  const partitions = (options.topic ?? []).map(readPartitions);
  const target = readTarget(options, context.clock.wallMs());
  const note = partitions.length === 0 ? '' : await missingGroupNote(context, name, options);
  try {
    if (typeof target === 'object' && 'beforeEnd' in target) {
      const positions = await positionsBeforeEnd(context, name, partitions, target.beforeEnd);
      await printReset(context, name, { positions }, options);
    } else await printReset(context, name, target, { ...options, partitions });
  } catch (error) {
    // Without --topic, the group must exist. If the group does not exist, `fetchGroup` throws an error that suggests a
    // similar group name.
    const reason = error instanceof CliError ? error.failure.reason : undefined;
    if (partitions.length === 0 && (reason === 'INVALID_REQUEST' || reason === 'GROUP_NOT_FOUND'))
      await fetchGroup(context, name);
    throw error;
  }
  context.terminal.err(note);
}

/**
 * Returns a note if the group does not exist. With --topic, a reset creates the group, even if the name is mistyped.
 */
async function missingGroupNote(context: CommandContext, name: string, { dryRun }: ImportOptions): Promise<string> {
  // Errors are ignored here: listing the groups needs all coordinators, so it can fail even if the reset succeeds.
  const groups = await listAll(context, (admin) => admin.groups.list()).catch(() => undefined);
  const names = groups?.map(({ group }): string => group);
  if (names === undefined || names.includes(name)) return '';
  const effect =
    dryRun === true ? 'does not exist, so the reset would create it' : 'did not exist, so the reset created it';
  return `group ${name} ${effect}${suggestion(name, names)}\n`;
}

/**
 * Returns the positions that are `count` records before the end of each partition. To find the start and the end of
 * each partition, the function makes two dry runs of a reset.
 */
async function positionsBeforeEnd(
  context: CommandContext,
  name: string,
  partitions: readonly TopicPartitions[],
  count: number,
): Promise<readonly Position[]> {
  const find = async (target: 'earliest' | 'latest'): Promise<readonly OffsetResetResult[]> => {
    const options = { partitions, force: true, validateOnly: true };
    return (await callCluster(context, ({ groups }) => groups.resetOffsets(readGroup(name), target, options))).results;
  };
  const [starts, ends] = [await find('earliest'), await find('latest')];
  return ends.map(({ topic, partition, after: end }) => {
    const start = starts.find((each) => each.topic === topic && each.partition === partition)?.after ?? 0;
    return { topic, partition, offset: Math.max(start, end - count) };
  });
}

export async function exportGroup(context: CommandContext, name: string): Promise<void> {
  const committed = await callCluster(context, ({ groups }) => groups.offsets(readGroup(name)));
  // The export omits the offsets of deleted topics. The cluster returns these offsets without a topic name.
  const rows = committed.filter(({ topic }) => topic !== '').sort((left, right) => left.partition - right.partition);
  rows.sort((left, right) => (left.topic === right.topic ? 0 : left.topic < right.topic ? -1 : 1));
  if (rows.length === 0) context.terminal.err(`group ${name} has no committed offsets\n`);
  for (const { topic, partition, offset, leaderEpoch, note } of rows)
    context.terminal.out(`${JSON.stringify({ topic, partition, offset, leaderEpoch: leaderEpoch ?? null, note })}\n`);
}

export async function importGroup(context: CommandContext, name: string, options: ImportOptions): Promise<void> {
  const { terminal } = context;
  const positions: NotedPosition[] = [];
  for (let line = await terminal.readLine(''); line !== undefined; line = await terminal.readLine(''))
    if (line.toString().trim() !== '') positions.push(readPositionLine(line.toString(), positions.length + 1));
  if (positions.length === 0)
    throw usageError('the input contains no offsets', `odradek group export OTHER | odradek group import ${name}`);
  await printReset(context, name, { positions }, options);
}

const resetColumns: readonly ListColumn<OffsetResetResult>[] = [
  { title: 'TOPIC', cell: ({ topic }) => topic },
  { title: 'PARTITION', align: 'right', cell: ({ partition }) => String(partition) },
  { title: 'OLD OFFSET', align: 'right', cell: ({ before }) => orDash(before) },
  { title: 'NEW OFFSET', align: 'right', cell: ({ after }) => String(after) },
];

async function printReset(
  context: CommandContext,
  name: string,
  target: ResetTarget,
  { partitions = [], force = false, dryRun = false }: ImportOptions & Pick<ResetOffsetsOptions, 'partitions'>,
): Promise<void> {
  const options = { partitions, force, validateOnly: dryRun };
  const { results, membersFenced } = await callCluster(context, ({ groups }) =>
    groups.resetOffsets(readGroup(name), target, options),
  );
  await printListing(context, {
    rows: results,
    columns: resetColumns,
    nameOf: ({ topic, partition }) => `${topic}:${partition}`,
    plain: (result) => result,
    whenEmpty: 'no partition matches',
  });
  if (typeof target === 'object' && 'offset' in target) context.terminal.err(outOfRangeNotes(target.offset, results));
  const members = membersFenced === 0 ? '' : `; ${counted(membersFenced, 'member')} will join again`;
  context.terminal.err(
    dryRun ? 'dry run: the offsets did not change\n' : `the offsets of group ${name} were reset${members}\n`,
  );
}

/**
 * Returns notes for the user if the offset `wanted` is out of range. The cluster then uses the start or the end of the
 * partition instead.
 */
function outOfRangeNotes(wanted: number, results: readonly OffsetResetResult[]): string {
  const note = (count: number, side: string, boundary: string): string =>
    count === 0
      ? ''
      : `offset ${wanted} is ${side} the ${boundary} of ${counted(count, 'partition')}, so the reset uses the ${boundary} offset instead\n`;
  return (
    note(results.filter(({ after }) => after < wanted).length, 'after', 'end') +
    note(results.filter(({ after }) => after > wanted).length, 'before', 'start')
  );
}

function readTarget({ to, shift, like }: ResetOptions, nowMs: number): ResetTarget | { readonly beforeEnd: number } {
  if ([to, shift, like].filter((each) => each !== undefined).length !== 1)
    throw usageError(
      'use exactly one of --to, --shift and --like',
      'for example: odradek group reset billing --to start --dry-run',
    );
  if (like !== undefined) return { group: readGroup(like) };
  if (shift !== undefined) {
    if (/^[+-]?\d{1,15}$/.test(shift)) return { shift: Number(shift) };
    throw usageError(`--shift is ${JSON.stringify(shift)}, which is not a whole number, such as 100 or -100`);
  }
  const position = parsePosition('--to', to ?? '', nowMs);
  if (position.type === 'before-end') return { beforeEnd: position.count };
  if (position.type === 'time') return new Date(position.timestampMs);
  if (position.type === 'offset') return { offset: position.offset };
  return position.type;
}

type NotedPosition = Position & { readonly note: string };

function readPositionLine(line: string, lineNumber: number): NotedPosition {
  const invalid = (problem: string): Error =>
    usageError(
      `line ${lineNumber} ${problem}`,
      'each line must look like {"topic": "orders", "partition": 0, "offset": 42}, as in the output of odradek group export',
    );
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    throw invalid('is not JSON');
  }
  if (typeof value !== 'object' || value === null) throw invalid('is not a JSON object');
  const { topic, partition, offset, note } = value as Readonly<Record<string, unknown>>;
  const parsed = parseOffset(offset);
  if (typeof topic !== 'string' || topic === '') throw invalid('has no topic');
  if (!Number.isSafeInteger(partition) || (partition as number) < 0) throw invalid('has no valid partition');
  if (!parsed.ok) throw invalid('has no valid offset');
  return { topic, partition: partition as number, offset: parsed.value, note: typeof note === 'string' ? note : '' };
}
