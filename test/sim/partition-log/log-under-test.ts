/**
 * One partition log with all its restarts. The log is opened, checked completely, used by `workload.ts`, and opened
 * again in the same or in another process.
 */
import { assert, InvariantError, FaultError } from '../../../src/base/assert.ts';
import { offset, type Offset, logIndex } from '../../../src/base/positions.ts';
import { delay } from '../../../src/ports/clock.ts';
import { DiskError, findDiskError } from '../../../src/ports/disk.ts';
import type { FlippedBit } from '../../../src/simulation/storage/disk.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { SimulatedWorld } from '../../../src/simulation/world.ts';
import { type LogDisk, removeLog } from '../../../src/storage/log/disk.ts';
import type { LogPosition } from '../../../src/storage/log/positions.ts';
import { PartitionLog } from '../../../src/storage/log/log.ts';
import { BatchMaker, drawSettings } from './random-log.ts';
import { ExpectedLog } from './expected-log.ts';
import { counterOfFailure, counterOfFlip, countersOfStart, type LogCoverageCounter } from './coverage.ts';
import { checkRead, readStart } from './check-read.ts';

/** Parts of the process that the log uses. */
export interface LogLocation {
  readonly ports: ProcessPorts;
  readonly on: LogDisk;
  /** Returns false when the process has stopped. The log may still run until the end of the turn. */
  readonly isAlive: () => boolean;
}

export interface LogOptions {
  readonly name: string;
  readonly world: SimulatedWorld;
  readonly random: SimulatedRandom;
  /** If true, a failure of the log ends its process. Otherwise the process continues and opens the log again. */
  readonly exitsOnFault: boolean;
  /** Flips a bit in a file below a path. This field is undefined if the scenario flips no bits. */
  readonly flip: ((path: string) => readonly FlippedBit[]) | undefined;
}

interface LogIncarnation {
  readonly home: LogLocation;
  log: PartitionLog | undefined;
  /** True if the log is open and checked. */
  isReady: boolean;
}

/** A failed disk now also delays its responses. */
const againMs = 3;
export const logsFolder = 'partitions';
const readsAgainMax = 200;
const removedChance = 0.15;

export class LogUnderTest {
  readonly path: string;
  expected: ExpectedLog;
  readonly maker: BatchMaker;
  readonly options: LogOptions;
  readonly #startAt: Offset;
  #life: LogIncarnation | undefined;
  #removals = 0;
  /**
   * True if the last failure was a failed flush. After a failed flush, batches may be lost although reads return them.
   */
  failedOnSync = false;

  constructor(options: LogOptions) {
    const { name, random } = options;
    this.options = options;
    this.path = `${logsFolder}/${name}`;
    this.#startAt = offset(random.pick([0, 0, 1000]));
    this.expected = new ExpectedLog(this.#startAt);
    this.maker = new BatchMaker(random.fork('batches'));
  }

  /** The open log. The log is undefined while it is opened or closed. */
  get log(): PartitionLog | undefined {
    const life = this.#life;
    return life !== undefined && life.isReady && life.home.isAlive() ? life.log : undefined;
  }

  countEvent(counter: LogCoverageCounter): void {
    this.options.world.reached.count(counter);
  }

  trace(text: string): void {
    this.options.world.trace.record(this.options.name, text);
  }

  /** Runs the log until the process ends. A fault throws an error, as in production. */
  async start(home: LogLocation): Promise<void> {
    const life: LogIncarnation = { home, log: undefined, isReady: false };
    this.#life = life;
    this.expected.startsBegun += 1;
    const { random } = this.options;
    try {
      const opened = await PartitionLog.open({
        on: home.on,
        path: this.path,
        clock: home.ports.clock,
        startAt: this.#startAt,
        settings: drawSettings(random),
        onProgress: (position) => this.#guard(life, () => this.#hear(position)),
        onFault: (fault) => this.#guard(life, () => this.#onFault(life, fault)),
        onDamage: (range) => this.#guard(life, () => this.trace(`damage ${range.from} to ${range.to}`)),
      });
      if (!this.#isNow(life)) return;
      assert(opened.ok, 'a log without damage can be opened', () => ({ ...opened }));
      life.log = opened.value;
      this.#judgeOpened(opened.value);
      await this.#readThrough(life, opened.value);
      if (this.#isNow(life)) life.isReady = true;
    } catch (fault) {
      this.#guard(life, () => this.#onNotOpened(life, fault));
    }
  }

  /** Closes the log, or abandons a failed log, and opens it again in the same process. */
  startAgain(): void {
    const life = this.#life;
    const log = life?.log;
    if (life === undefined || log === undefined || !life.isReady) return;
    life.isReady = false;
    const hadFailed = log.failure !== undefined;
    void log.close().then(
      () => this.#guard(life, () => this.#onClosed(life, log, hadFailed)),
      (fault: unknown) =>
        this.#guard(life, () => {
          this.checkFault(fault);
          this.#onEnded(life, 'failed');
        }),
    );
  }

  /** Calls back if the same log is still open, and ignores faults of the disk. */
  whenHeard<Value>(
    promise: Promise<Value>,
    act: (value: Value) => void,
    onFault: (fault: unknown) => void = () => {},
  ): void {
    const life = this.#life;
    if (life === undefined) return;
    promise.then(
      (value) => this.#guard(life, () => act(value)),
      (fault: unknown) =>
        this.#guard(life, () => {
          this.checkFault(fault);
          onFault(fault);
        }),
    );
  }

  /** Deletes all files that wait for their deletion, of any log. */
  freeDiskSpace(): void {
    const removals = this.#life?.home.on.removals;
    if (removals === undefined) return;
    this.whenHeard(removals.removeOldest(), (hasRemoved) => {
      if (hasRemoved) this.countEvent('log: freed disk space');
    });
  }

  flipBit(): void {
    for (const { path, position } of this.options.flip?.(this.path) ?? []) {
      this.expected.isDamaged = true;
      this.trace(`a bit flips at ${position} of ${path}`);
      const counter = counterOfFlip(path);
      if (counter !== undefined) this.countEvent(counter);
    }
  }

  /** S5, S6: only a disk failure can end a log. */
  checkFault(fault: unknown): void {
    if (!(fault instanceof FaultError)) throw fault;
    const error = findDiskError(fault);
    const isNotified = error !== undefined || fault.message === 'the log was closed';
    assert(isNotified || this.expected.isDamaged, 'only a disk failure ends a log', () => ({ fault: String(fault) }));
  }

  /** Reads all batches with different byte limits. Resolves when the read has reached the end of the log. */
  async readAll(log: PartitionLog): Promise<void> {
    const { expected } = this;
    const sizes = [1, 300, 4000, 301];
    for (let from: Offset = log.localLogStartOffset, at = 0; from < log.logEndOffset; at += 1) {
      const start = readStart(expected, log);
      const request = {
        from,
        bytesMax: sizes[at % sizes.length] ?? 1,
        check: at % 2 === 0 || expected.isDamaged ? 'whole' : 'stamps',
      } as const;
      const answer = await log.read(request);
      const next = checkRead({ expected, log, start }, request, answer);
      if (!answer.ok && answer.problem.type === 'damaged') this.countEvent('log: read found damage');
      if (next === from) return;
      from = next;
    }
  }

  async #readThrough(life: LogIncarnation, log: PartitionLog): Promise<void> {
    for (let again = 0; ; again += 1) {
      try {
        await this.readAll(log);
        return;
      } catch (fault) {
        if (!this.#isNow(life) || again >= readsAgainMax) throw fault;
        this.checkFault(fault);
        await delay(life.home.ports.clock, againMs);
      }
    }
  }

  #judgeOpened(log: PartitionLog): void {
    // The last start may have created only an empty log after the deletion.
    const isBegun = log.report.rebuilt.includes('checkpoint') && log.logEndOffset === log.localLogStartOffset;
    if (this.expected.isBeingRemoved && (log.report.wasCreated || isBegun)) {
      this.countEvent('log: start found it removed');
      this.expected = new ExpectedLog(this.#startAt);
    }
    this.expected.isBeingRemoved = false;
    const { expected } = this;
    const { report } = log;
    const before = expected.batches.length;
    const { durable } = expected.position;
    const { truncatingTo, restartingAt, truncatedEnd: cutEnd, lastEnd } = expected;
    this.trace(`opened, ${lastEnd}: ${log.localLogStartOffset} to ${log.logEndOffset}, scanned ${report.scannedBytes}`);
    for (const counter of countersOfStart(report, lastEnd)) this.countEvent(counter);
    expected.checkOpened(log);
    if (expected.batches.length < before) this.countEvent('log: start lost unflushed batches');
    if (lastEnd === 'lost power' && log.logEndOffset > durable) this.countEvent('log: start kept unflushed batches');
    if (expected.isDamaged && report.dropped !== undefined) this.countEvent('log: start found a damaged tail');
    if (restartingAt !== undefined && log.localLogStartOffset === restartingAt)
      this.countEvent('log: start finished a reset');
    if (truncatingTo === undefined) return;
    this.countEvent(
      log.logEndOffset <= cutEnd
        ? 'log: start finished a truncation'
        : 'log: start found a truncation that had not begun',
    );
  }

  #onNotOpened({ home }: LogIncarnation, fault: unknown): void {
    this.checkFault(fault);
    this.countEvent('log: start interrupted');
    this.trace(`not opened: ${findDiskError(fault)?.message ?? String(fault)}`);
    if (this.options.exitsOnFault) home.ports.exit(fault as FaultError);
    else void delay(home.ports.clock, againMs).then(() => this.start(home));
  }

  #hear(position: LogPosition): void {
    this.expected.hear(position);
  }

  #onFault(life: LogIncarnation, fault: FaultError): void {
    const log = life.log;
    this.checkFault(fault);
    // A failed start also throws an error. A file that cannot be deleted does not end the log.
    if (log?.failure === undefined) {
      assert(findDiskError(fault)?.problem !== 'missing', 'a deleted log existed', () => fault.facts);
      return;
    }
    this.failedOnSync = findDiskError(fault)?.facts['operation'] === 'sync';
    const counter = counterOfFailure(fault);
    if (counter !== undefined) this.countEvent(counter);
    this.trace(`failed: ${findDiskError(fault)?.message}`);
    const { random, exitsOnFault } = this.options;
    if (exitsOnFault) life.home.ports.exit(fault);
    else
      void delay(life.home.ports.clock, random.integerBelow(20)).then(() => this.#guard(life, () => this.startAgain()));
  }

  #onClosed(life: LogIncarnation, log: PartitionLog, hadFailed: boolean): void {
    if (!hadFailed) {
      const { written, durable } = log.position;
      assert(durable === written, 'all batches are durable when the log is closed', { written, durable });
      this.countEvent('log: closed');
    }
    this.#onEnded(life, hadFailed ? 'failed' : 'closed');
  }

  #onEnded(life: LogIncarnation, how: 'closed' | 'failed'): void {
    this.expected.lastEnd = how;
    this.trace(how);
    const { home } = life;
    const { random } = this.options;
    const isRemoved = how === 'closed' && random.chance(removedChance);
    this.#life = undefined;
    void delay(home.ports.clock, random.integerBelow(10)).then(async () => {
      if (isRemoved) await this.#remove(home);
      if (home.isAlive() && this.#life === undefined) return this.start(home);
      return undefined;
    });
  }

  /** Deletes the topic and creates a new one with the same name. */
  async #remove({ ports, on, isAlive }: LogLocation): Promise<void> {
    const { clock, eventLog } = ports;
    const { random, world } = this.options;
    this.#removals += 1;
    this.expected.isBeingRemoved = true;
    this.trace('remove');
    try {
      const revision = logIndex(this.#removals);
      await removeLog({ on, clock, eventLog, delayMs: random.integerBelow(50) }, this.path, { revision });
      if (!isAlive()) return;
      this.countEvent('log: removed');
      this.expected = new ExpectedLog(this.#startAt);
    } catch (fault) {
      if (!(fault instanceof DiskError))
        world.fail({ what: 'a log is deleted unless its disk fails', facts: { fault: String(fault) }, cause: fault });
    }
  }

  #isNow(life: LogIncarnation): boolean {
    return this.#life === life && life.home.isAlive();
  }

  #guard(life: LogIncarnation, act: () => void): void {
    if (!this.#isNow(life)) return;
    try {
      act();
    } catch (broken) {
      if (!(broken instanceof InvariantError)) throw broken;
      this.options.world.fail({
        what: broken.message,
        facts: { log: this.options.name, ...broken.facts },
        cause: broken,
      });
    }
  }
}
