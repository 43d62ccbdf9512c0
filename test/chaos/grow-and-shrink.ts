/**
 * `make chaos KIND=grow`: changes the quorum from 3 to 5 and back to 3 voters during writes. At the end, only one of
 * the first voters is left.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { checkAfterRestart, describeFinalCheck } from './final-check.ts';
import { onFreshQuorum, type LocalQuorum, type QuorumMember } from './local-quorum.ts';
import { PacedWrites } from './paced-writes.ts';
import { RetryingWriter } from './retrying-writer.ts';
import { Timeline } from './timeline.ts';
import { addVoter, removeVoter, votersOf } from './voter-set-calls.ts';

const writeEveryMs = 20;
const betweenChangesMs = 1000;
const inFlightMax = 16;
const stallMsMax = 2000;

/** Returns the problems that the run found. The result is empty if all checks passed. */
export function runVoterChanges(print: (line: string) => void): Promise<readonly string[]> {
  return onFreshQuorum(print, (quorum) => growAndShrink(quorum, print));
}

async function growAndShrink(quorum: LocalQuorum, print: (line: string) => void): Promise<readonly string[]> {
  const timeline = new Timeline(print);
  const problems: string[] = [];
  const running = (): readonly QuorumMember[] => quorum.members.filter(({ process: each }) => each.isRunning);
  const writer = new RetryingWriter(await quorum.clusterId(), () => running().map(({ calls }) => calls));
  const writes = new PacedWrites({ writer, everyMs: writeEveryMs, inFlightMax });
  const report = async (what: string): Promise<void> => {
    await delay(betweenChangesMs);
    const [reply] = await quorum.waitForLeader();
    if (reply === undefined) throw new Error('a quorum has voters');
    const voters = votersOf(reply).join(', ');
    const facts = `voters ${voters}; voter ${reply.leaderId} leads term ${reply.term}; ${writes.answeredCount} writes`;
    timeline.print(`${what}: ${facts}`);
  };
  await report('founded');
  for (let count = 0; count < 2; count += 1) {
    const joined = await quorum.join();
    await addVoter(quorum, joined, await follower(quorum));
    await report(`added voter ${joined.process.voterId}`);
  }
  // The run removes a follower first, and then the leader.
  for (const leaves of [follower, leader]) {
    const leaving = await leaves(quorum);
    await removeVoter(quorum, leaving, await follower(quorum, leaving));
    await report(`removed voter ${leaving.process.voterId}`);
  }
  await writes.stop();
  if (writes.longestMs >= stallMsMax) problems.push(`a write took ${writes.longestMs.toFixed(0)} ms`);
  const audit = await checkAfterRestart({ quorum, writer, ledger: writes.ledger });
  problems.push(...audit.problems);
  const voters = audit.restarted[0] === undefined ? [] : votersOf(audit.restarted[0]);
  const left = running().map(({ process: each }) => Number(each.voterId));
  if (voters.join() !== left.join())
    problems.push(`the quorum lists the voters ${voters.join()} instead of ${left.join()}`);
  print('');
  print(
    `${writes.answeredCount} writes answered, ${writes.retried} of them after a retry; the slowest took ${writes.longestMs.toFixed(0)} ms`,
  );
  for (const line of describeFinalCheck(audit)) print(line);
  print(timeline.describeMachine());
  return problems;
}

async function leader(quorum: LocalQuorum): Promise<QuorumMember> {
  const [reply] = await quorum.waitForLeader();
  if (reply?.leaderId === undefined) throw new Error('the quorum has a leader');
  return quorum.member(reply.leaderId);
}

async function follower(quorum: LocalQuorum, except?: QuorumMember): Promise<QuorumMember> {
  const leading = await leader(quorum);
  const found = quorum.members.find((member) => member.process.isUp && member !== leading && member !== except);
  if (found === undefined) throw new Error('a quorum of several voters has followers');
  return found;
}
