/**
 * `odradek partition balance`: spreads the replicas evenly over the brokers and racks. The cluster also does this
 * automatically, but only after `auto.replica.rebalance.delay.ms`. The command does not wait for this delay. It starts
 * only a few moves at a time, and chooses them by the same rules as the controller.
 */
import type { MetadataCommand } from '../../metadata/commands.ts';
import type { PlannedMove } from '../../metadata/move-plan.ts';
import { delay } from '../../ports/clock.ts';
import { callCluster, type CommandContext } from '../cluster-client.ts';
import { sizeText } from '../cluster/logs.ts';
import { durationOf, makePlan, printPlan, secondsText, unlessTopicDeleted, waitingText } from '../cluster/move-plan.ts';
import { counted, printDetails, progressLine } from '../output.ts';

/**
 * Sets the delay before a rebalance of replicas to 0. The command applies this change only to the copy of the metadata
 * that it uses for planning. The config of the cluster stays the same.
 */
const withoutDelay: readonly MetadataCommand[] = [
  {
    type: 'update-configs',
    resource: { scope: 'cluster' },
    configs: [{ name: 'auto.replica.rebalance.delay.ms', value: '0' }],
    validateOnly: false,
  },
];
const checkMs = 1_000;

export async function balancePartitions(
  context: CommandContext,
  { plan = false }: { readonly plan?: boolean },
): Promise<void> {
  if (plan) return printPlan(context, withoutDelay);
  const { terminal, clock } = context;
  const progress = progressLine(terminal, clock);
  const bytesOfMoves = new Map<string, number>();
  let waiting = '';
  let before: { readonly bytesLeft: number; readonly atMs: number } | undefined;
  for (;;) {
    const { moves: planned, copiedBytes } = await makePlan(context, withoutDelay);
    const moves = planned.filter(({ endMs }) => endMs !== undefined);
    waiting = waitingText(planned);
    if (moves.length === 0) break;
    for (const { topic, partition, bytes } of moves) bytesOfMoves.set(`${topic}-${partition}`, bytes);
    await startMoves(context, moves);
    const bytesLeft = moves.reduce((sum, { bytes }) => sum + bytes, -copiedBytes);
    const atMs = clock.monotonicMs();
    const bytesPerSecond =
      before === undefined
        ? 0
        : Math.max(0, Math.round((1000 * (before.bytesLeft - bytesLeft)) / (atMs - before.atMs)));
    before = { bytesLeft, atMs };
    progress.show(
      `${counted(moves.length, 'partition')} and ${sizeText(Math.max(0, bytesLeft))} left, ` +
        `${sizeText(bytesPerSecond)}/s, about ${secondsText(durationOf(moves))}`,
    );
    await delay(clock, checkMs);
  }
  progress.end();
  const partitions = bytesOfMoves.size;
  const bytes = [...bytesOfMoves.values()].reduce((sum, each) => sum + each, 0);
  await printDetails(context, {
    name: 'balance',
    plain: { partitions, bytes },
    text: () => {
      if (partitions === 0) return waiting === '' ? 'no replica needs to move\n' : waiting;
      return `${counted(partitions, 'partition')} moved, ${sizeText(bytes)} copied\n${waiting}`;
    },
  });
}

/**
 * Starts each move that balances brokers or racks and can begin now. The controller itself starts all other moves, such
 * as moves away from a draining broker.
 */
async function startMoves(context: CommandContext, moves: readonly PlannedMove[]): Promise<void> {
  const due = moves.filter(({ startMs, reason }) => startMs === 0 && (reason === 'balance' || reason === 'racks'));
  await callCluster(context, async ({ partitions }) => {
    for (const topic of new Set(due.map((move) => move.topic))) {
      const ofTopic = due.filter((move) => move.topic === topic);
      const toMove = ofTopic.map(({ partition, to: brokers }) => ({ partition, brokers }));
      await unlessTopicDeleted(() => partitions.move(topic, toMove));
    }
  });
}
