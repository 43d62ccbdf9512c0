/**
 * Errors for requests that the quorum refused.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { QuorumReply, QuorumRefusal } from '../../quorum/client.ts';
import type { ApiProblem } from '../server/problems.ts';

export const retryMs = 200;

export const notFounded: ApiProblem = {
  error: 'node-starting',
  message: 'the cluster does not exist yet, because this voter has not found the other voters; start the other voters',
  retryAfterMs: retryMs,
};

/** Returns the error for the client, or undefined if the quorum has executed the request. */
export function quorumProblem(answer: QuorumReply): ApiProblem | undefined {
  switch (answer.type) {
    case 'done':
      return undefined;
    case 'outcome-unknown':
      return {
        error: 'outcome-unknown',
        message:
          'the leader did not respond, and the outcome of the change is unknown; call GetQuorum to check the current state',
      };
    case 'refused':
      return refusalProblem(answer.problem);
    default:
      return assertUnreachable(answer);
  }
}

export function refusalProblem(problem: QuorumRefusal): ApiProblem {
  switch (problem.type) {
    case 'not-leader':
      return { error: 'not-controller', message: 'the quorum has no leader; retry', retryAfterMs: retryMs };
    case 'not-serving':
      return { error: 'node-starting', message: 'the voter is starting or stopping; retry', retryAfterMs: retryMs };
    case 'transfer-in-progress':
      return notNow('a leadership transfer is in progress; retry');
    case 'term-not-committed':
      return notNow('the new leader has not committed an entry of its term yet; retry');
    case 'change-in-progress':
      return notNow('another change of the voter set is in progress; retry when that change has finished');
    case 'last-voter':
      return notNow('the last voter of a quorum cannot be removed; add another voter first');
    case 'catch-up-timed-out':
      return notNow(
        'the new voter did not receive the log in time; check that the new voter is running and reachable, then retry',
      );
    case 'limit-reached':
      return {
        error: 'limit-reached',
        message: `the leader has reached the limit ${problem.limit}; retry later`,
        retryAfterMs: retryMs,
      };
    case 'command-too-large':
      return {
        error: 'invalid-request',
        message: `the command is larger than ${problem.bytesMax} bytes; send smaller commands`,
      };
    case 'already-a-voter':
      return {
        error: 'duplicate-voter',
        message:
          'the quorum already has a voter with this id; if the disk of this voter was replaced, remove the voter first',
      };
    case 'not-a-voter':
      return {
        error: 'voter-not-found',
        message: 'the quorum has no voter with this id and directory id; call GetQuorum for the list of voters',
      };
    case 'transfer-timed-out':
      return {
        error: 'transfer-failed',
        message: 'the new leader was not elected in time, and the old leader is still the leader; retry',
      };
    default:
      return assertUnreachable(problem);
  }
}

function notNow(message: string): ApiProblem {
  return { error: 'voter-change-refused', message, retryAfterMs: retryMs };
}
