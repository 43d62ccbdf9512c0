/**
 * `make chaos`: faults on real voters and brokers with real disks. The exit code is 1 if a check failed.
 *
 *   make chaos [SEED=n] [WRITES=500] [SECONDS=66] [FAULTS=22]   writes while random voters are killed and paused
 *   make chaos KIND=topics [SEED=n] [SECONDS=66] [FAULTS=22]    changes of topics during the same faults
 *   make chaos KIND=records [SEED=n] [SECONDS=120] [FAULTS=22]  producers and consumers during the same faults
 *   make chaos KIND=groups [SEED=n] [SECONDS=120]               kills members of a consumer group and their coordinator
 *   make chaos KIND=kafka [SEED=n] [SECONDS=90] [FAULTS=10]     Kafka's own test programs during the same faults; needs Java
 *   make chaos KIND=streams [SEED=n] [SECONDS=60] [FAULTS=6]    Kafka Streams with exactly-once processing; needs Java
 *   make chaos KIND=churn [SECONDS=120]                         creates and deletes topics with the same name
 *   make chaos KIND=rot [SEED=n] [SECONDS=60] [FAULTS=10]       flips bits on the disks of brokers, which repair them
 *   make chaos KIND=quiet [SEED=n] [MINUTES=10]                 pauses brokers for half a second at full load: no broker
 *                                                              may be fenced and no leader elected
 *   make chaos KIND=cuts [SEED=n] [SECONDS=120] [FAULTS=12]     disconnects hosts; needs Linux and root
 *   make chaos KIND=full [SEED=n] [SECONDS=90] [FAULTS=8]       fills the disks of nodes; needs Linux and root
 *   make chaos KIND=clocks [SEED=n] [SECONDS=60] [FAULTS=15]    changes the clocks of nodes
 *   make chaos KIND=restarts [SECONDS=60] [FAULTS=9]            restarts one node after the other
 *   make chaos KIND=upgrade [FROM=commit] [SECONDS=90]          upgrades three hosts with `odradek cluster upgrade`, and
 *                                                              rolls them back, during writes; needs Linux and root
 *   make chaos KIND=replace [GB=1] [FAULTS=1]                   deletes the data folders of brokers, which fill them again
 *   make chaos KIND=elastic [GB=1] [RUNS=5] [SECONDS=20]        brokers join, are drained and removed, and one loses its
 *                                                              data folder, during writes
 *   make chaos KIND=grow                                        changes from 3 to 5 and back to 3 voters during writes
 *   make chaos KIND=calm [MINUTES=10]                           pauses voters shortly at full load: no election may start
 */
import { SimulatedRandom } from '../../src/simulation/random.ts';
import { findJars, findKafka } from '../peers/peer-packages.ts';
import { runShortPauses } from './short-pauses.ts';
import { runTopicChurn } from './topic-churn-workload.ts';
import { runFaultWorkload, type FaultWorkloadOptions } from './fault-workload.ts';
import { runElasticCluster } from './elastic-cluster.ts';
import { runFullDisks } from './full-disks.ts';
import { runVoterChanges } from './grow-and-shrink.ts';
import { runGroupWorkload } from './group-workload.ts';
import { runKafkaWorkload } from './kafka-workload.ts';
import { earlierCommit, installEarlierRelease, installPresentRelease } from './installed-release.ts';
import { runNetworkFaults } from './network-faults.ts';
import { enterOwnNetwork } from './network-hosts.ts';
import { enterNamespace } from './linux-namespace.ts';
import { runRecordPauses } from './record-pauses.ts';
import { runDiskCorruption } from './disk-corruption.ts';
import { runReplacedDisks } from './replaced-disks.ts';
import { runRecordWorkload } from './record-workload.ts';
import { upgradeSteps, runRollingRestarts, runRollingUpgrade } from './rolling-upgrade.ts';
import { runStreamsWorkload } from './streams-workload.ts';
import { runTopicWorkload } from './topic-workload.ts';
import { runWrongClocks } from './wrong-clocks.ts';

/** Additional time for starts, restarts and the final check. */
const spareMs = 300_000;
const pausesPerMinute = 6;
const replaceMsPerGigabyte = 600_000;

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const kinds: Readonly<Record<string, () => Promise<readonly string[]>>> = {
  storm,
  topics,
  records,
  rot,
  quiet,
  groups,
  kafka,
  streams,
  churn,
  cuts,
  full,
  clocks,
  restarts,
  upgrade,
  replace,
  elastic,
  grow,
  shortPauses,
};

const kind = process.env['KIND'] || 'storm';
const run = kinds[kind];
if (run === undefined) {
  print(`there is no KIND=${kind}; the kinds are: ${Object.keys(kinds).join(', ')}`);
  process.exit(2);
}
const problems = await run();
for (const problem of problems.slice(0, 20)) print(`BROKEN: ${problem}`);
print(problems.length === 0 ? 'All checks passed.' : `${problems.length} checks failed.`);
process.exit(problems.length === 0 ? 0 : 1);

function storm(): Promise<readonly string[]> {
  const seed = numberFrom('SEED', Date.now() % 1_000_000);
  const durationMs = 1000 * numberFrom('SECONDS', 66);
  const [writesMin, faults] = [numberFrom('WRITES', 500), numberFrom('FAULTS', 22)];
  print(`seed ${seed}: at least ${writesMin} writes over ${durationMs / 1000} s, ${faults} faults`);
  endAfter(durationMs + spareMs);
  return runFaultWorkload({ random: new SimulatedRandom(seed), writesMin, durationMs, faults, print });
}

function topics(): Promise<readonly string[]> {
  return underFaults('topics', 66, runTopicWorkload);
}

function records(): Promise<readonly string[]> {
  return underFaults('records', 120, runRecordWorkload);
}

function groups(): Promise<readonly string[]> {
  return underFaults('members of a consumer group', 120, runGroupWorkload);
}

async function kafka(): Promise<readonly string[]> {
  const classes = requireJava(await findKafka());
  return underFaults("Kafka's test programs", 90, (options) => runKafkaWorkload(classes, options), 10);
}

async function streams(): Promise<readonly string[]> {
  // Later versions do not contain the test program.
  const streamsPackage = 'org.apache.kafka:kafka-streams:4.1.2';
  const classes = requireJava(await findJars('kafka-streams-test', [streamsPackage, `${streamsPackage}:test`]));
  return underFaults('Kafka Streams', 60, (options) => runStreamsWorkload(classes, options), 6);
}

function requireJava(classes: string | undefined): string {
  if (classes !== undefined) return classes;
  print('skipped: install a JDK of Java 17 or later, and Maven');
  return process.exit(0);
}

function churn(): Promise<readonly string[]> {
  const durationMs = 1000 * numberFrom('SECONDS', 120);
  print(`creating and deleting topics with the same name for ${durationMs / 1000} s`);
  endAfter(durationMs + spareMs);
  return runTopicChurn({ durationMs, print });
}

function rot(): Promise<readonly string[]> {
  return underFaults('records on disks with flipped bits', 60, runDiskCorruption, 10);
}

function quiet(): Promise<readonly string[]> {
  const minutes = numberFrom('MINUTES', 10);
  const seed = numberFrom('SEED', Date.now() % 1_000_000);
  print(`seed ${seed}: records at full load and pauses of brokers for ${minutes} minutes`);
  endAfter(minutes * 60_000 + spareMs);
  const random = new SimulatedRandom(seed);
  return runRecordPauses({ random, durationMs: minutes * 60_000, faults: minutes * pausesPerMinute, print });
}

function underFaults(
  what: string,
  secondsDefault: number,
  run: (options: FaultWorkloadOptions) => Promise<readonly string[]>,
  faultsDefault = 22,
): Promise<readonly string[]> {
  const seed = numberFrom('SEED', Date.now() % 1_000_000);
  const durationMs = 1000 * numberFrom('SECONDS', secondsDefault);
  const faults = numberFrom('FAULTS', faultsDefault);
  print(`seed ${seed}: ${what} for ${durationMs / 1000} s, ${faults} faults`);
  endAfter(durationMs + spareMs);
  return run({ random: new SimulatedRandom(seed), durationMs, faults, print });
}

function cuts(): Promise<readonly string[]> {
  enterOwnNetwork();
  return underFaults('records while hosts are disconnected', 120, runNetworkFaults, 12);
}

function full(): Promise<readonly string[]> {
  enterNamespace('mount');
  return underFaults('records while disks are full', 90, runFullDisks, 8);
}

function clocks(): Promise<readonly string[]> {
  return underFaults('records while clocks are changed', 60, runWrongClocks, 15);
}

function restarts(): Promise<readonly string[]> {
  return underFaults('records while nodes are restarted', 60, runRollingRestarts, 9);
}

function upgrade(): Promise<readonly string[]> {
  const commit = process.env['FROM'] || earlierCommit;
  const releases = { earlier: installEarlierRelease(commit, print), present: installPresentRelease(print) };
  enterOwnNetwork();
  const storm = (options: FaultWorkloadOptions): Promise<readonly string[]> => runRollingUpgrade(releases, options);
  return underFaults(`from ${commit}, records while nodes are upgraded and rolled back`, 90, storm, upgradeSteps);
}

function replace(): Promise<readonly string[]> {
  const seed = numberFrom('SEED', Date.now() % 1_000_000);
  const [gigabytes, faults] = [numberFrom('GB', 1), numberFrom('FAULTS', 1)];
  print(`seed ${seed}: records while the data folder of a broker is deleted, ${gigabytes} GB, ${faults} faults`);
  endAfter(spareMs + faults * gigabytes * replaceMsPerGigabyte);
  const random = new SimulatedRandom(seed);
  return runReplacedDisks(1024 * gigabytes, { random, durationMs: 1000, faults, print });
}

function elastic(): Promise<readonly string[]> {
  const seed = numberFrom('SEED', Date.now() % 1_000_000);
  const [gigabytes, runs, seconds] = [numberFrom('GB', 1), numberFrom('RUNS', 5), numberFrom('SECONDS', 20)];
  print(`seed ${seed}: records while brokers join and leave, ${gigabytes} GB, ${runs} runs`);
  endAfter((2 * runs + 1) * (spareMs + gigabytes * replaceMsPerGigabyte));
  const random = new SimulatedRandom(seed);
  const load = { mebibytes: 1024 * gigabytes, runs, quietMs: 1000 * seconds };
  return runElasticCluster({ ...load, random, durationMs: 1000, print });
}

function grow(): Promise<readonly string[]> {
  endAfter(spareMs);
  return runVoterChanges(print);
}

function shortPauses(): Promise<readonly string[]> {
  const seed = numberFrom('SEED', Date.now() % 1_000_000);
  const minutes = numberFrom('MINUTES', 10);
  print(`seed ${seed}: full write load and pauses for ${minutes} minutes`);
  endAfter(minutes * 60_000 + spareMs);
  return runShortPauses({ random: new SimulatedRandom(seed), durationMs: minutes * 60_000, print });
}

function numberFrom(name: string, byDefault: number): number {
  const written = process.env[name];
  const value = written === undefined || written === '' ? byDefault : Number(written);
  if (Number.isFinite(value) && value > 0) return value;
  print(`${name} is ${written}; it must be a number above 0`);
  process.exit(2);
}

/** Ends the process with an error after this time, because a run that does not end has failed. */
function endAfter(boundMs: number): void {
  setTimeout(() => {
    print(`FAILED: the run did not end within ${boundMs} ms`);
    process.exit(1);
  }, boundMs).unref();
}
