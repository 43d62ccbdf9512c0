/**
 * `odradek transaction list`, `describe` and `abort`.
 */
import type { TransactionDescription } from '../../wire/api/transactions.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { confirmChange } from '../input.ts';
import { factLines, orDash, printDetails, printListing, type ListColumn } from '../output.ts';

const columns: readonly ListColumn<TransactionDescription>[] = [
  { title: 'TRANSACTIONAL ID', cell: ({ transactionalId }) => transactionalId },
  { title: 'STATE', cell: ({ phase }) => phase },
  { title: 'STARTED', cell: startText },
  { title: 'PRODUCER', align: 'right', isWide: true, cell: ({ producerId }) => String(producerId) },
  { title: 'EPOCH', align: 'right', isWide: true, cell: ({ producerEpoch }) => String(producerEpoch) },
  { title: 'COORDINATOR', align: 'right', isWide: true, cell: ({ coordinatorId }) => String(coordinatorId) },
];

export async function listTransactions(context: CommandContext): Promise<void> {
  await printListing(context, {
    rows: await listAll(context, ({ transactions }) => transactions.list()),
    columns,
    nameOf: ({ transactionalId }) => transactionalId,
    plain: ({ partitions: _partitions, groups: _groups, ...listed }) => listed,
    whenEmpty: 'there are no transactional ids; to create one, start a Kafka producer with the config transactional.id',
  });
}

export async function describeTransaction(context: CommandContext, id: string): Promise<void> {
  await printTransaction(context, await callCluster(context, ({ transactions }) => transactions.get(id)));
}

interface AbortOptions {
  readonly yes?: boolean;
}

export async function abortTransaction(context: CommandContext, id: string, options: AbortOptions): Promise<void> {
  const transaction = await confirmChange(context.terminal, {
    action: `abort the transaction of ${id}`,
    name: id,
    options,
    change: (validateOnly) =>
      callCluster(context, ({ transactions }) => (validateOnly ? transactions.get(id) : transactions.abort(id))),
    hasEffect: ({ phase }) => phase === 'ongoing',
  });
  await printTransaction(context, transaction);
}

async function printTransaction(context: CommandContext, transaction: TransactionDescription): Promise<void> {
  const { transactionalId, phase, producerId, producerEpoch, coordinatorId, timeoutMs } = transaction;
  const { partitions, groups } = transaction;
  await printDetails(context, {
    name: transactionalId,
    plain: transaction,
    text: () =>
      factLines([
        ['transactional id', transactionalId],
        ['state', phase],
        ['started', startText(transaction)],
        ['timeout', `${timeoutMs / 1000} s`],
        ['producer', `${producerId}, epoch ${producerEpoch}`],
        ['coordinator', `broker ${coordinatorId}`],
        ['partitions', orDash(partitions.map(({ topic, partitions: some }) => `${topic}:${some.join(',')}`).join(' '))],
        ['groups', orDash(groups.join(', '))],
      ]),
  });
}

function startText({ startedMs }: TransactionDescription): string {
  return startedMs === undefined ? '-' : new Date(startedMs).toISOString();
}
