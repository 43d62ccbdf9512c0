/**
 * `odradek errors`: explains the errors of the API and of the client library, and what a client must do after an error.
 * The command does not call a node.
 */
import { errorCodes, type ErrorAction } from '../../base/errors.ts';
import { suggestion } from '../../base/nearest-name.ts';
import type { StatusName } from '../../base/status.ts';
import { clientErrorCodes } from '../../client/errors.ts';
import { CliError } from '../errors.ts';
import type { OutputOptions } from '../options.ts';
import { factLines, orDash, printDetails, printListing } from '../output.ts';
import type { Terminal } from '../terminal.ts';

const nextSteps: Readonly<Record<ErrorAction, string>> = {
  'retry-same': 'wait a moment, and send the same request to the same node again',
  'refresh-metadata': 'fetch the metadata again, and send the request to the leader or coordinator in the new metadata',
  'rejoin-group': 'send a heartbeat to the group; if the coordinator rejects the heartbeat, join the group again',
  'fix-request': 'correct the request; without a change, the request will fail again',
  'resolve-outcome':
    'the request may have succeeded; check whether the change was applied, or retry if the request is safe to repeat',
  report: 'report the error to the operator of the cluster',
};

interface ErrorRow {
  /** The error number. Undefined for errors that occur only in the client library. */
  readonly code?: number;
  readonly status?: StatusName;
  readonly action: ErrorAction;
  readonly meaning: string;
}

const rows = Object.entries<ErrorRow>({ ...errorCodes, ...clientErrorCodes })
  .map(([name, row]) => ({ name, reason: name.toUpperCase().replaceAll('-', '_'), ...row }))
  .sort((left, right) => (left.code ?? Infinity) - (right.code ?? Infinity));

type Row = (typeof rows)[number];

/**
 * Explains one error, or lists all errors. `written` is the number or the name of the error. A name can be in upper or
 * lower case, with dashes or underscores.
 */
export function printErrors(terminal: Terminal, options: OutputOptions, written: string | undefined): Promise<void> {
  if (written !== undefined) return printError(terminal, options, written);
  return printListing(
    { terminal, options },
    {
      rows,
      columns: [
        { title: 'CODE', align: 'right', cell: ({ code }) => orDash(code) },
        { title: 'REASON', cell: ({ reason }) => reason },
        { title: 'ACTION', cell: ({ action }) => action },
        { title: 'STATUS', isWide: true, cell: ({ status }) => orDash(status) },
        { title: 'MEANING', cell: ({ meaning }) => meaning },
      ],
      nameOf: ({ reason }) => reason,
      plain: plainRow,
      whenEmpty: 'there are no errors',
    },
  );
}

function printError(terminal: Terminal, options: OutputOptions, written: string): Promise<void> {
  const name = written.toLowerCase().replaceAll('_', '-');
  const row = rows.find((each) => each.name === name || String(each.code) === written);
  if (row === undefined)
    throw new CliError({
      exit: 'not-found',
      message: `there is no error ${written}${suggestion(
        name,
        rows.map((each) => each.name),
      )}`,
      hint: 'list all errors with: odradek errors\nhealth problems, such as NO_LEADER, are explained in the output of `odradek cluster health`',
    });
  const text = (): string =>
    factLines([
      ['reason', row.code === undefined ? `${row.reason} (only in the client library)` : `${row.reason} (${row.code})`],
      ['meaning', row.meaning],
      ['next', nextSteps[row.action]],
      ['gRPC status', orDash(row.status?.toUpperCase().replaceAll('-', '_'))],
    ]);
  return printDetails({ terminal, options }, { name: row.reason, plain: plainRow(row), text });
}

function plainRow({ reason, code, status, action, meaning }: Row): object {
  return { reason, code, status, action, meaning, next: nextSteps[action] };
}
