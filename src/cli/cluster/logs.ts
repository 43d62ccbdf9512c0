/**
 * `odradek broker log-dirs` and `odradek broker log-level`. The node that receives these requests forwards them to the
 * selected broker.
 */
import { parseNodeId } from '../../base/ids.ts';
import { eventComponents, type EventLevel } from '../../ports/event-log.ts';
import type { BrokerLogDirs, CompactionOnDisk, LogOnDisk } from '../../wire/api/node-admin.ts';
import { callCluster, type CommandContext } from '../cluster-client.ts';
import { readBrokerId, readId } from '../input.ts';
import { readChoice } from '../options.ts';
import { printDetails, printListing, type ListColumn } from '../output.ts';

export interface ReplicaLocation extends LogOnDisk {
  readonly brokerId: number;
  readonly directoryId: string;
}

const columns: readonly ListColumn<ReplicaLocation>[] = [
  { title: 'BROKER', align: 'right', cell: ({ brokerId }) => String(brokerId) },
  { title: 'PARTITION', cell: ({ topic, partition }) => `${topic}-${partition}` },
  { title: 'ROLE', cell: ({ isLeader }) => (isLeader ? 'leader' : 'follower') },
  { title: 'SIZE', align: 'right', cell: ({ sizeBytes }) => sizeText(sizeBytes) },
  { title: 'SEGMENTS', align: 'right', cell: ({ segmentCount }) => String(segmentCount) },
  { title: 'OFFSETS', cell: ({ startOffset, endOffset }) => `${startOffset} to ${endOffset}` },
  { title: 'DIRTY', align: 'right', isWide: true, cell: ({ compaction }) => dirtyRatioText(compaction) },
  { title: 'COMPACTED', isWide: true, cell: ({ compaction }) => compactionTimeText(compaction) },
  { title: 'DIRECTORY', isWide: true, cell: ({ directoryId }) => directoryId },
];

export async function listLogDirs(
  context: CommandContext,
  id: string | undefined,
  { topic = '' }: { readonly topic?: string },
): Promise<void> {
  const broker = id === undefined ? undefined : readBrokerId('the broker id', id);
  const brokers = await callCluster(context, ({ cluster }) => cluster.logDirs({ broker, topic }));
  await printListing(context, {
    rows: replicaLocations(brokers),
    columns,
    nameOf: ({ topic: name, partition }) => `${name}-${partition}`,
    plain: (log) => log,
    whenEmpty: 'there are no partition logs',
  });
  warnUnavailableBrokers(context, brokers);
}

export function replicaLocations(brokers: readonly BrokerLogDirs[]): readonly ReplicaLocation[] {
  return brokers.flatMap(({ brokerId, logDirs }) =>
    logDirs.flatMap(({ directoryId, logs }) => logs.map((log) => ({ ...log, brokerId, directoryId }))),
  );
}

export function warnUnavailableBrokers({ terminal }: CommandContext, brokers: readonly BrokerLogDirs[]): void {
  for (const { brokerId, problem } of brokers)
    if (problem !== undefined) terminal.err(`broker ${brokerId} did not answer: ${problem.message}\n`);
}

export function dirtyRatioText(compaction: CompactionOnDisk | undefined): string {
  return compaction === undefined ? '-' : `${Math.round(100 * compaction.dirtyRatio)}%`;
}

export function compactionTimeText(compaction: CompactionOnDisk | undefined): string {
  if (compaction === undefined) return '-';
  return compaction.compactedAtMs === undefined ? 'never' : new Date(compaction.compactedAtMs).toISOString();
}

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const;

export function sizeText(bytes: number): string {
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${power === 0 ? bytes : (bytes / 2 ** (10 * power)).toFixed(1)} ${units[power] ?? 'B'}`;
}

const levels: readonly EventLevel[] = ['debug', 'info', 'warn', 'error'];

export async function setLogLevel(
  context: CommandContext,
  id: string,
  writtenLevel: string,
  options: { readonly component?: string },
): Promise<void> {
  const nodeId = readId('the node id', id, parseNodeId);
  const level = readChoice('the level', writtenLevel, levels);
  const component =
    options.component === undefined ? undefined : readChoice('--component', options.component, eventComponents);
  await callCluster(context, ({ cluster }) => cluster.setLogLevel(nodeId, level, { component }));
  await printDetails(context, {
    name: id,
    plain: { nodeId, level, component },
    text: () =>
      `log level of node ${id}${component === undefined ? '' : `, ${component}`}: ${level}, until the node restarts\n`,
  });
}
