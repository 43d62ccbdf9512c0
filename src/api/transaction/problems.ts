/**
 * Errors for requests that a transaction coordinator refused.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { quoted } from '../../base/status.ts';
import type { TransactionOutcomes } from '../../broker/transaction/coordinators.ts';
import type { TransactionRefusal } from '../../transaction/commands.ts';
import type { ApiProblem } from '../server/problems.ts';

const retryMs = 100;

export function unknownId(transactionalId: string): ApiProblem {
  return {
    error: 'not-found',
    message: `no producer uses the transactional id ${quoted(transactionalId)}; ListTransactions lists all ids`,
  };
}

export function transactionProblem(transactionalId: string, outcome: TransactionOutcomes): ApiProblem {
  if (outcome.type === 'refused') return refusalProblem(transactionalId, outcome.problem);
  if (outcome.type === 'loading' || outcome.type === 'not-written' || outcome.type === 'overloaded')
    return {
      error: 'coordinator-not-available',
      message: 'the transaction coordinator is starting, or cannot store changes at the moment; retry',
      retryAfterMs: retryMs,
    };
  if (outcome.type === 'not-coordinator')
    return { error: 'not-coordinator', message: 'another broker coordinates this transactional id; retry' };
  return {
    error: 'outcome-unknown',
    message: 'the transaction coordinator did not respond; call GetTransaction to read the state of the transaction',
  };
}

function refusalProblem(transactionalId: string, problem: TransactionRefusal): ApiProblem {
  switch (problem.type) {
    case 'unknown-producer':
      return unknownId(transactionalId);
    case 'older-request':
      return {
        error: 'fenced-producer-epoch',
        message: `the latest request with this transactional id has the request_number ${problem.latest}; use a higher request_number`,
      };
    case 'concurrent-transaction':
    case 'needs-producer-id':
      return {
        error: 'coordinator-not-available',
        message: 'the previous transaction of this transactional id is still ending; retry',
        retryAfterMs: retryMs,
      };
    case 'limit-reached':
      return {
        error: 'limit-reached',
        message: `the transaction coordinator has reached the limit ${problem.limit}, which is ${problem.max}`,
        metadata: { limit: problem.limit, value: String(problem.max) },
      };
    case 'invalid-timeout':
    case 'producer-fenced':
    case 'invalid-state':
      return {
        error: 'invalid-transaction-state',
        message: 'the transaction was aborted; send the transaction again with a higher request_number',
      };
    default:
      return assertUnreachable(problem);
  }
}
