/**
 * `make chaos KIND=upgrade`: upgrades a cluster from an earlier release to the current one, back to the earlier
 * release, and to the current release again, during writes. The nodes run on three hosts, from installed npm packages.
 * The command `odradek cluster upgrade` names the next node, and each node is stopped normally. Then the command
 * finishes the upgrade, and a node of the earlier release must stop.
 *
 * Until the upgrade is finished, the earlier release must be able to read everything that the current release writes. A
 * change of format that it cannot read needs a feature level (`src/metadata/features.ts`).
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { assert } from '../../src/base/assert.ts';
import { voterId } from '../../src/base/ids.ts';
import type { UpgradeStep } from '../../src/cli/cluster/upgrade.ts';
import { builtProgram } from '../e2e/built-program.ts';
import type { OneFault, FaultWorkloadOptions } from './fault-workload.ts';
import { earlierVersion } from './installed-release.ts';
import type { QuorumMember } from './local-quorum.ts';
import { withHosts } from './network-hosts.ts';
import { recordsWritableMsMax, runRecordsDuring } from './record-workload.ts';

/** The paths of `main.js` in the installed packages. */
interface InstalledReleases {
  readonly earlier: string;
  readonly present: string;
}

const nodes = 3;
/** Upgrade, rollback, and upgrade again. */
const replacedNodes = 3 * nodes;
export const upgradeSteps = replacedNodes + 2;

export function runRollingUpgrade(
  releases: InstalledReleases,
  options: FaultWorkloadOptions,
): Promise<readonly string[]> {
  const perform = (step: OneFault): Promise<number> => {
    const isRollback = Math.ceil(step.fault / nodes) === 2;
    if (step.fault <= replacedNodes) return replaceNext(step, releases, isRollback);
    return step.fault === replacedNodes + 1 ? finishUpgrade(step, releases) : startEarlier(step, releases);
  };
  const faults = { ...options, faults: upgradeSteps, slowestMsMax: recordsWritableMsMax };
  return withHosts((hostOf) =>
    runRecordsDuring(perform, faults, { roles: 'quorum,broker', program: releases.earlier, hostOf }),
  );
}

/** Runs `odradek cluster upgrade` of the current release. */
async function runUpgrade<Output>({ quorum }: OneFault, { present }: InstalledReleases, options: string[]) {
  const brokers = quorum.members.map(({ process: { addresses } }) => addresses.api).join(',');
  const words = [present, '-b', brokers, '-o', 'json', 'cluster', 'upgrade', ...options];
  return JSON.parse((await promisify(execFile)(process.execPath, words)).stdout) as Output;
}

/** Installs the other release on the node that the command names. */
async function replaceNext(step: OneFault, releases: InstalledReleases, isRollback: boolean): Promise<number> {
  const options = isRollback ? ['--to', earlierVersion] : [];
  const nodeId = await step.quorum.until('the command names the next node', async () => {
    const { next } = await runUpgrade<{ readonly next: UpgradeStep }>(step, releases, options);
    return next.type === 'install' ? next.nodeId : undefined;
  });
  const next = isRollback
    ? { name: 'the earlier release', program: releases.earlier }
    : { name: 'this release', program: releases.present };
  return restart(step, step.quorum.member(voterId(nodeId)), next);
}

async function finishUpgrade(step: OneFault, releases: InstalledReleases): Promise<number> {
  const writable = step.untilWritable();
  const { raised } = await step.quorum.until('the upgrade can be finished', () =>
    runUpgrade<{ readonly raised: object }>(step, releases, ['--finish']).catch(() => undefined),
  );
  const tookMs = await writable;
  const levels = JSON.stringify(raised);
  step.timeline.print(`raised ${levels}; all partitions accepted records within ${tookMs.toFixed(0)} ms`);
  return tookMs;
}

/** The earlier release would skip new fields of the metadata, so a node that runs it must stop with an error. */
async function startEarlier(
  { quorum, untilWritable, timeline }: OneFault,
  releases: InstalledReleases,
): Promise<number> {
  const { process: node } = quorum.member(voterId(1));
  const writable = untilWritable();
  await node.stop();
  node.start(releases.earlier);
  await quorum.until('the earlier release stops', () => Promise.resolve(node.isRunning ? undefined : true));
  const log = node.lastLogLines(20);
  // The first releases say `start a newer one`.
  assert(/newer (release|one)/.test(log), 'the earlier release states why it stops', () => ({ log }));
  node.start(releases.present);
  timeline.print(`node ${node.voterId} runs this release again: the earlier release has stopped with an error`);
  return writable;
}

/** `make chaos KIND=restarts`: restarts the nodes of one build in turn. */
export function runRollingRestarts(options: FaultWorkloadOptions): Promise<readonly string[]> {
  const present = { name: 'again', program: builtProgram() };
  const restartNext = (step: OneFault): Promise<number> => {
    const member = step.quorum.members[(step.fault - 1) % nodes];
    assert(member !== undefined, 'there are as many nodes as were started');
    return restart(step, member, present);
  };
  const faults = { ...options, slowestMsMax: recordsWritableMsMax };
  return runRecordsDuring(restartNext, faults, { roles: 'quorum,broker' });
}

interface Build {
  readonly name: string;
  readonly program: string;
}

async function restart(
  { untilWritable, timeline }: OneFault,
  { process: node }: QuorumMember,
  { name, program }: Build,
): Promise<number> {
  const writable = untilWritable();
  const beganMs = timeline.nowMs;
  await node.stop();
  const stoppedMs = timeline.nowMs - beganMs;
  node.start(program);
  const tookMs = await writable;
  const times = `stopped after ${stoppedMs.toFixed(0)} ms, all partitions accepted records within ${tookMs.toFixed(0)} ms`;
  timeline.print(`node ${node.voterId} runs ${name}: ${times}`);
  return tookMs;
}
