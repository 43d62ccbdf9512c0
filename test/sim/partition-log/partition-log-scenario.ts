/**
 * One process with some partition logs on one disk, and all faults of disks and processes. After each fault, all
 * reported batches must exist unchanged, and no other batches may exist.
 *
 * Some seeds also flip bits. After a flipped bit, the log must report lost batches and return only correct batches.
 */
import { faultCounter, faultKinds, type FaultKind, type FaultScope } from '../../../src/simulation/fault-plan.ts';
import type { Scenario, ScenarioRun } from '../../../src/simulation/scenario.ts';
import { diskFaults } from '../../../src/simulation/storage/faults.ts';
import type { ProcessPorts, SimulatedProcess } from '../../../src/simulation/process.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import { LogDisk, type LogDiskLimits, removeDeletedLogs } from '../../../src/storage/log/disk.ts';
import { drawDiskLimits } from './random-log.ts';
import { logCoverageCounters } from './coverage.ts';
import { logsFolder, LogUnderTest } from './log-under-test.ts';
import { LogWorkload } from './workload.ts';

/**
 * The scenario has no network. The scenario flips bits without the fault injector, because it must know the affected
 * logs.
 */
const without: readonly FaultKind[] = [
  'rough weather',
  'link clogged',
  'link cut',
  'link cut one way',
  'partition',
  'stream reset',
  'stream stalled',
  'bit rot',
];

/** These events occur about once in a thousand seeds, so a campaign may miss them. */
const rareEvents: readonly string[] = ['log: start found it removed', 'log: bit flipped in an index'];

export const partitionLogScenario: Scenario = {
  name: 'partition-log',
  mustReach: [
    ...logCoverageCounters.filter((counter) => !rareEvents.includes(counter)),
    ...diskFaults,
    ...faultKinds.filter((kind) => !without.includes(kind)).map(faultCounter),
    'process exited on a fault',
  ],
  mustReachWithinSeeds: 200,
  planLimits: { safetyMsMin: 100, safetyMsMax: 1_500 },
  build: (simulation, random) => new PartitionLogRun(simulation, random),
};

const machine = 'b1';
const stepsMax = 150;

interface Subject {
  readonly log: LogUnderTest;
  readonly work: LogWorkload;
  isFinishing: boolean;
  isFinished: boolean;
}

class PartitionLogRun implements ScenarioRun {
  readonly scope: FaultScope = { machines: [machine], storageMachines: [machine], damagedMachinesMax: 0, without };
  readonly stepMsMean: number;
  readonly convergenceMsMax = 30_000;
  readonly #random: SimulatedRandom;
  readonly #process: SimulatedProcess;
  readonly #subjects: readonly Subject[];
  readonly #limits: LogDiskLimits;
  #steps = 0;
  #isCoreHealed = false;

  constructor(simulation: Simulation, random: SimulatedRandom) {
    this.#random = random;
    this.stepMsMean = random.acrossMagnitudes(0.5, 10);
    this.#limits = drawDiskLimits(random);
    const exitsOnFault = random.chance(0.3);
    const mayRot = random.chance(0.3);
    const { world } = simulation;
    this.#process = simulation.addProcess(machine, (ports) => this.#boot(ports));
    const flip = mayRot
      ? (path: string) => this.#process.disk.flipBits(1, (other) => other.startsWith(`${path}/`))
      : undefined;
    this.#subjects = Array.from({ length: random.pick([1, 1, 2, 3]) }, (_, at) => {
      const name = `log-${at + 1}`;
      const log = new LogUnderTest({ name, world, random: random.fork(name), exitsOnFault, flip });
      return { log, work: new LogWorkload(log, random.fork(`work on ${name}`)), isFinishing: false, isFinished: false };
    });
    this.#process.start();
  }

  step(): void {
    if (this.#process.state !== 'running') return;
    if (this.#isCoreHealed) return this.#finish();
    if (this.#steps >= stepsMax) return;
    const { log: subject, work } = this.#random.pick(this.#subjects);
    const { log } = subject;
    if (log === undefined) return;
    this.#steps += 1;
    this.#process.run(() => work.step(log));
  }

  check(): undefined {}

  checkDeeply(): undefined {}

  chooseCore(): readonly string[] {
    return [machine];
  }

  onCoreHealed(): void {
    this.#isCoreHealed = true;
  }

  hasConverged(): boolean {
    return this.#isCoreHealed && this.#subjects.every(({ isFinished }) => isFinished);
  }

  #boot(ports: ProcessPorts): void {
    const { starts, lastEnding } = this.#process;
    const isAlive = (): boolean => this.#process.starts === starts && this.#process.state !== 'down';
    const home = { ports, on: new LogDisk(ports.disk, this.#limits), isAlive };
    for (const subject of this.#subjects) {
      subject.isFinishing = false;
      if (lastEnding !== undefined)
        subject.log.expected.processEnded(lastEnding === 'power-cut' ? 'lost power' : 'crashed');
      void subject.log.start(home);
    }
    const { clock, eventLog } = ports;
    // The folder of all logs is created with the first log.
    void removeDeletedLogs({ on: home.on, clock, eventLog, delayMs: 10 }, logsFolder).catch(() => {});
  }

  /**
   * After the end of the faults, each log must accept a batch, make the batch durable, and contain all expected
   * batches.
   */
  #finish(): void {
    for (const subject of this.#subjects) {
      const { log } = subject.log;
      if (log === undefined || subject.isFinishing || subject.isFinished) continue;
      if (log.failure !== undefined) {
        subject.log.startAgain();
        continue;
      }
      subject.isFinishing = true;
      this.#process.run(() => {
        subject.work.append(log);
        subject.log.whenHeard(
          log.flush().then(() => subject.log.readAll(log)),
          () => {
            subject.isFinished = true;
          },
          () => {
            subject.isFinishing = false;
          },
        );
      });
    }
  }
}
