/**
 * `odradek partition moves`: lists the replica moves that are in progress, with their copy rates.
 */
import { delay } from '../../ports/clock.ts';
import type { OngoingReassignment } from '../../wire/api/topics.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { replicaLocations, sizeText, warnUnavailableBrokers, type ReplicaLocation } from '../cluster/logs.ts';
import { orDash, printListing, type ListColumn } from '../output.ts';

export interface MoveProgress {
  /** Size of the leader's log, multiplied by the number of brokers that receive a new replica. */
  readonly totalBytes: number;
  readonly copiedBytes: number;
  readonly bytesPerSecond: number;
  /**
   * Expected time until the copy is complete. It is undefined if nothing was copied while the command measured the
   * rate.
   */
  readonly secondsLeft: number | undefined;
}

type LogSize = Pick<ReplicaLocation, 'brokerId' | 'topic' | 'partition' | 'sizeBytes' | 'isLeader'>;

type Move = OngoingReassignment & MoveProgress;

const measuredMs = 1_000;

const columns: readonly ListColumn<Move>[] = [
  { title: 'PARTITION', cell: ({ topic, partition }) => `${topic}-${partition}` },
  { title: 'TO', cell: ({ target }) => target.join(',') },
  { title: 'ADDING', cell: ({ adding }) => orDash(adding.join(',')) },
  { title: 'REMOVING', cell: ({ removing }) => orDash(removing.join(',')) },
  { title: 'COPIED', cell: ({ copiedBytes, totalBytes }) => `${sizeText(copiedBytes)} of ${sizeText(totalBytes)}` },
  { title: 'RATE', align: 'right', cell: ({ bytesPerSecond }) => `${sizeText(bytesPerSecond)}/s` },
  { title: 'LEFT', align: 'right', cell: ({ secondsLeft }) => (secondsLeft === undefined ? '-' : `${secondsLeft} s`) },
  { title: 'WAITING FOR', cell: ({ waitingFor }) => waitingFor },
];

export async function listMoves(context: CommandContext): Promise<void> {
  const moves = await listAll(context, ({ partitions }) => partitions.moves());
  await printListing(context, {
    rows: moves.length === 0 ? [] : await measure(context, moves),
    columns,
    nameOf: ({ topic, partition }) => `${topic}-${partition}`,
    plain: ({ target, adding, removing, ...move }) => {
      return { ...move, targetIds: target, addingIds: adding, removingIds: removing };
    },
    whenEmpty: 'no replicas are moving',
  });
}

async function measure(context: CommandContext, moves: readonly OngoingReassignment[]): Promise<readonly Move[]> {
  const startMs = context.clock.monotonicMs();
  const before = replicaLocations(await callCluster(context, ({ cluster }) => cluster.logDirs()));
  await delay(context.clock, measuredMs);
  const brokers = await callCluster(context, ({ cluster }) => cluster.logDirs());
  warnUnavailableBrokers(context, brokers);
  const seconds = (context.clock.monotonicMs() - startMs) / 1000;
  const after = replicaLocations(brokers);
  return moves.map((move) => ({ ...move, ...progressOf(move, before, after, seconds) }));
}

export function progressOf(
  { topic, partition, adding }: Pick<OngoingReassignment, 'topic' | 'partition' | 'adding'>,
  before: readonly LogSize[],
  after: readonly LogSize[],
  seconds: number,
): MoveProgress {
  const copiedIn = (logs: readonly LogSize[]) => {
    const own = logs.filter((log) => log.topic === topic && log.partition === partition);
    const leaderBytes = own.find(({ isLeader }) => isLeader)?.sizeBytes ?? 0;
    const copies = own.filter(({ brokerId }) => adding.some((id) => id === brokerId));
    const copiedBytes = copies.reduce((sum, { sizeBytes }) => sum + Math.min(sizeBytes, leaderBytes), 0);
    return { totalBytes: leaderBytes * adding.length, copiedBytes };
  };
  const { totalBytes, copiedBytes } = copiedIn(after);
  const bytesPerSecond = Math.max(0, Math.round((copiedBytes - copiedIn(before).copiedBytes) / seconds));
  const secondsLeft = bytesPerSecond === 0 ? undefined : Math.ceil((totalBytes - copiedBytes) / bytesPerSecond);
  return { totalBytes, copiedBytes, bytesPerSecond, secondsLeft };
}
