/**
 * Random operations of the owner of a log, many of them concurrent, and the checks of their results. The owner never
 * runs these operations together: two changes of the log start offset, or an append and a truncation.
 */
import { assert } from '../../../src/base/assert.ts';
import { leaderEpoch, offset, type Offset } from '../../../src/base/positions.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { ReadRequest } from '../../../src/storage/log/reader.ts';
import { retentionStart, type RetentionRule } from '../../../src/storage/log/settings.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';
import { drawSettings } from './random-log.ts';
import { checkEpochEnd, checkRead, checkTimestampLookup, readStart } from './check-read.ts';
import type { LogUnderTest } from './log-under-test.ts';

const appendsMax = 30;
const readsMax = 10;

export class LogWorkload {
  readonly #subject: LogUnderTest;
  readonly #random: SimulatedRandom;
  /** Operations on the open log. Operations on this log do not affect the next log. */
  #log: PartitionLog | undefined;
  #appends = 0;
  #reads = 0;
  #isMoving = false;

  constructor(subject: LogUnderTest, random: SimulatedRandom) {
    this.#subject = subject;
    this.#random = random;
  }

  /** Starts one more operation. */
  step(log: PartitionLog): void {
    if (this.#log !== log) {
      this.#log = log;
      this.#appends = 0;
      this.#reads = 0;
      this.#isMoving = false;
    }
    const share = this.#random.fraction();
    if (share < 0.42) this.append(log);
    else if (share < 0.52) this.#flush(log);
    else if (share < 0.7) this.#read(log);
    else if (share < 0.73) this.#lookUp(log);
    else if (share < 0.76) this.#keepProducers(log);
    else if (share < 0.78) this.#findProducers(log);
    else if (share < 0.8) this.#askEpoch(log);
    else if (share < 0.84) this.#roll(log);
    else if (share < 0.87) this.#truncate(log);
    else if (share < 0.885) this.#restart(log);
    else if (share < 0.95) this.#move(log);
    else if (share < 0.96) this.#changeSettings(log);
    else if (share < 0.965) this.#subject.freeDiskSpace();
    else if (share < 0.975) this.#subject.startAgain();
    else this.#flipBit();
  }

  /** True during a truncation. Truncations run alone, as during a change of roles. */
  get #isCut(): boolean {
    const { truncatingTo, restartingAt } = this.#subject.expected;
    return truncatingTo !== undefined || restartingAt !== undefined;
  }

  append(log: PartitionLog): void {
    const { expected, maker } = this.#subject;
    if (log.failure !== undefined || this.#isCut || this.#appends >= appendsMax) return;
    const batches: StoredBatch[] = [];
    let end = log.logEndOffset;
    let epoch: number | undefined = log.latestEpoch;
    for (let count = this.#random.integerBetween(1, 3); count > 0; count -= 1) {
      const batch = maker.after(end, epoch);
      if (batch.baseOffset > end) this.#subject.countEvent('log: left a gap');
      if (batch.leaderEpoch !== epoch) this.#subject.countEvent('log: opened an epoch');
      batches.push(batch);
      end = batch.nextOffset;
      epoch = batch.leaderEpoch;
    }
    const segments = log.segments.length;
    this.#subject.trace(`append ${batches[0]?.baseOffset} to ${end}`);
    const appended = log.append(batches, this.#random.pick(['durable', 'written', 'more']));
    expected.batches.push(...batches);
    assert(log.logEndOffset === end, 'an appended batch is assigned at once', { end, logEnd: log.logEndOffset });
    this.#appends += 1;
    this.#subject.whenHeard(appended, () => {
      this.#appends -= 1;
      this.#subject.countEvent('log: appended');
      if (log.segments.length > segments) this.#subject.countEvent('log: rolled by itself');
      assert(log.position.written >= end, 'S7: an append resolves when the batch is written', { end, ...log.position });
    });
  }

  #flush(log: PartitionLog): void {
    const { logEndOffset } = log;
    const { generation } = log.position;
    this.#subject.trace(`flush ${logEndOffset}`);
    this.#subject.whenHeard(log.flush(), () => {
      this.#subject.countEvent('log: flushed');
      const { durable } = log.position;
      const isCut = log.position.generation !== generation;
      assert(isCut || durable >= logEndOffset, 'S7: a flush resolves when all batches are durable', {
        logEnd: logEndOffset,
        durable,
      });
    });
  }

  #read(log: PartitionLog): void {
    if (this.#reads >= readsMax) return;
    const { expected } = this.#subject;
    const request = this.#drawRead(log);
    const start = readStart(expected, log);
    const hadFailed = log.failure !== undefined;
    const { generation, written, durable } = log.position;
    this.#reads += 1;
    this.#subject.whenHeard(
      log.read(request),
      (answer) => {
        this.#reads -= 1;
        const next = checkRead({ expected, log, start }, request, answer);
        this.#subject.countEvent(
          answer.ok
            ? 'log: read'
            : answer.problem.type === 'damaged'
              ? 'log: read found damage'
              : 'log: read out of range',
        );
        if (!answer.ok) return;
        const { length } = answer.value.ownedBytes;
        if (length === 0) this.#subject.countEvent('log: read nothing');
        else if (next < log.logEndOffset) this.#subject.countEvent('log: read to its budget');
        if (log.position.generation !== generation) this.#subject.countEvent('log: truncated while it was read');
        if (!hadFailed) return;
        this.#subject.countEvent('log: read while it had failed');
        const trusted = this.#subject.failedOnSync ? durable : written;
        assert(length === 0 || next <= trusted, 'S6: after a failed flush, only durable batches are served', {
          next,
          trusted,
        });
      },
      () => {
        this.#reads -= 1;
      },
    );
  }

  #drawRead({ localLogStartOffset, logEndOffset }: PartitionLog): ReadRequest {
    const random = this.#random;
    const from = offset(
      random.chance(0.05)
        ? logEndOffset + random.integerBelow(3)
        : random.integerBetween(Math.max(0, localLogStartOffset - 2), logEndOffset),
    );
    const bytesMax = random.pick([1, 200, 1000, 100_000]);
    const check = random.pick(['whole', 'stamps'] as const);
    const below = random.chance(0.2)
      ? { below: offset(random.integerBetween(from, Math.max(from, logEndOffset))) }
      : {};
    return { from, bytesMax, check, ...below };
  }

  #lookUp(log: PartitionLog): void {
    const { expected, maker } = this.#subject;
    const start = readStart(expected, log);
    const timestampMs = Math.max(0, maker.nowMs - this.#random.integerBelow(600));
    const moved = log.localLogStartOffset;
    this.#subject.whenHeard(log.findByTime(timestampMs), (answer) => {
      this.#subject.countEvent('log: looked up a time');
      if (answer.ok && answer.value !== undefined) this.#subject.countEvent('log: found a time');
      if (log.localLogStartOffset === moved) checkTimestampLookup({ expected, log, start }, timestampMs, answer);
    });
  }

  #askEpoch(log: PartitionLog): void {
    const { expected } = this.#subject;
    checkEpochEnd({ expected, log }, leaderEpoch(this.#random.integerBetween(0, (log.latestEpoch ?? 0) + 2)));
  }

  #roll(log: PartitionLog): void {
    this.#subject.trace('roll');
    const { logEndOffset } = log;
    const { generation } = log.position;
    this.#subject.whenHeard(log.roll(), () => {
      this.#subject.countEvent('log: rolled by its owner');
      const isCut = log.position.generation !== generation;
      assert(isCut || log.position.durable >= logEndOffset, 'S7: a segment is durable before the next one starts', {
        logEnd: logEndOffset,
      });
    });
  }

  #truncate(log: PartitionLog, backMax = this.#random.chance(0.7) ? 8 : 60): void {
    const { expected } = this.#subject;
    if (this.#isCut) return;
    const to = offset(Math.max(log.localLogStartOffset, log.logEndOffset - this.#random.integerBelow(backMax)));
    const segments = log.segments.length;
    this.#subject.trace(`truncate to ${to}`);
    expected.truncatingTo = to;
    this.#subject.whenHeard(log.truncate(to), (end) => {
      const kept = expected.keptBelow(expected.isDamaged ? end : to);
      const facts = () => ({ to, end, logEnd: log.logEndOffset, kept: kept.at(-1)?.nextOffset });
      assert(end === log.logEndOffset, 'a truncation resolves with the end of the log', facts);
      const isRight = end === Math.max(kept.at(-1)?.nextOffset ?? 0, log.localLogStartOffset);
      assert(isRight || expected.isDamaged, 'S4: a truncation removes exactly the batches after its end', facts);
      expected.truncated(kept);
      this.#subject.countEvent('log: truncated');
      if (log.segments.length < segments) this.#subject.countEvent('log: truncated across segments');
      if (end > to) this.#subject.countEvent('log: truncated below its start');
    });
  }

  /** Resets the log, like a follower whose leader no longer has the next batch. */
  #restart(log: PartitionLog): void {
    const { expected } = this.#subject;
    if (this.#isCut || this.#isMoving || log.failure !== undefined) return;
    // A reset to the end of the log would change nothing.
    const start = offset(
      log.logEndOffset + this.#random.integerBetween(log.logEndOffset > log.localLogStartOffset ? 1 : 0, 20),
    );
    this.#subject.trace(`reset the log to ${start}`);
    expected.restartingAt = start;
    this.#subject.whenHeard(log.resetTo(start, Buffer.from(`${start} nothing`)), () => {
      expected.restarted(start);
      assert(
        log.logEndOffset === start && log.localLogStartOffset === start,
        'a reset log starts at the requested offset',
        {
          start,
          logEnd: log.logEndOffset,
        },
      );
      this.#subject.countEvent('log: reset to a higher offset');
    });
  }

  #keepProducers(log: PartitionLog): void {
    const { expected } = this.#subject;
    if (log.failure !== undefined || this.#isCut) return;
    let keptAt = log.logEndOffset;
    const { generation } = log.position;
    this.#subject.trace('keep producers');
    const encode = (): Uint8Array => {
      keptAt = log.logEndOffset;
      return Buffer.from(expected.producersAt(keptAt));
    };
    this.#subject.whenHeard(log.saveProducerSnapshot(encode), () => {
      this.#subject.countEvent('log: producers kept');
      if (log.position.generation !== generation) return;
      assert(log.position.durable >= keptAt, 'S7: a producer snapshot must not cover batches that are not durable', {
        keptAt,
      });
      if (keptAt > (expected.producersKeptAt ?? 0)) expected.producersKeptAt = keptAt;
    });
  }

  #findProducers(log: PartitionLog): void {
    const { expected } = this.#subject;
    const { generation } = log.position;
    const keptAt = expected.producersKeptAt;
    if (this.#isCut) return;
    this.#subject.whenHeard(log.findProducerSnapshot(), (state) => {
      // The owner reads the state before the operation.
      // If a truncation ran during the operation, the result is outdated.
      if (log.position.generation !== generation || this.#isCut || keptAt !== expected.producersKeptAt) return;
      if (state !== undefined) this.#subject.countEvent('log: producers found');
      expected.checkProducers(log, state);
    });
  }

  #move(log: PartitionLog): void {
    const { expected } = this.#subject;
    if (this.#isMoving || expected.restartingAt !== undefined || log.failure !== undefined) return;
    this.#isMoving = true;
    const below = log.position.durable;
    const wanted = offset(this.#random.integerBetween(0, below));
    const most = { local: expected.localStart, partition: expected.partitionStart };
    const how = this.#random.pick(['partition', 'local', 'retention'] as const);
    const rule = this.#drawRule(below);
    expected.startsAtMost =
      how === 'partition'
        ? { ...most, partition: larger(wanted, most.partition) }
        : { ...most, local: larger(how === 'local' ? wanted : below, most.local) };
    this.#subject.trace(`move start by ${how}: ${how === 'retention' ? JSON.stringify(rule) : wanted}`);
    const held = log.segments;
    // A running truncation removes bytes that retention has counted.
    const checksRetention = how === 'retention' && !this.#isCut;
    const moved =
      how === 'partition'
        ? log.advanceLogStart(wanted)
        : how === 'local'
          ? log.advanceLocalLogStart(wanted)
          : log.advanceLocalLogStart(retentionStart(rule, log));
    this.#subject.whenHeard<unknown>(moved, () => {
      this.#isMoving = false;
      const { localLogStartOffset, logStartOffset } = log;
      const facts = () => ({
        how,
        wanted,
        rule,
        localStart: localLogStartOffset,
        partitionStart: logStartOffset,
        most,
        held,
      });
      const known = { local: expected.localStart, partition: expected.partitionStart };
      assert(
        localLogStartOffset <= (expected.startsAtMost?.local ?? 0),
        'S3: a log deletes no more than requested',
        facts,
      );
      assert(
        localLogStartOffset >= known.local && logStartOffset >= known.partition,
        'S13: log start offsets never decrease',
        facts,
      );
      if (how === 'partition')
        assert(logStartOffset === larger(wanted, known.partition), 'the log start offset is the requested one', facts);
      if (checksRetention && localLogStartOffset > known.local) this.#checkRetention(rule, localLogStartOffset);
      if (localLogStartOffset > known.local)
        this.#subject.countEvent(how === 'local' ? 'log: local start moved' : 'log: segments deleted by retention');
      if (logStartOffset > known.partition) this.#subject.countEvent('log: partition start moved');
      expected.localStart = localLogStartOffset;
      expected.partitionStart = logStartOffset;
      expected.startsAtMost = undefined;
    });
    // Retention does not know the high watermark of the leader.
    if (this.#random.chance(0.2)) this.#truncate(log, 1000);
  }

  /** Retention by size keeps the configured size, and retention by age keeps all newer records. */
  #checkRetention({ bytesMax, keepFromMs }: RetentionRule, localLogStartOffset: Offset): void {
    const { expected } = this.#subject;
    const kept = expected.batches.filter(({ baseOffset }) => baseOffset >= localLogStartOffset);
    const bytes = kept.reduce((sum, { ownedBytes }) => sum + ownedBytes.length, 0);
    const gone = expected.batches.filter(
      ({ baseOffset }) => baseOffset < localLogStartOffset && baseOffset >= expected.localStart,
    );
    const newestMs = Math.max(-1, ...gone.map(({ maxTimestampMs }) => maxTimestampMs));
    const isMuch = bytesMax !== undefined && bytes >= bytesMax;
    const isOld = keepFromMs !== undefined && newestMs < keepFromMs;
    const isRight = isMuch || isOld || (bytesMax !== undefined && keepFromMs !== undefined) || expected.isDamaged;
    assert(isRight, 'retention deletes only old segments and segments above the size limit', {
      bytes,
      bytesMax,
      newestMs,
      keepFromMs,
    });
  }

  #drawRule(below: Offset): RetentionRule {
    const random = this.#random;
    const byBytes = random.chance(0.6);
    return {
      bytesMax: byBytes ? random.integerBetween(300, 6000) : undefined,
      keepFromMs: byBytes && random.chance(0.7) ? undefined : this.#subject.maker.nowMs - random.integerBelow(400),
      below,
    };
  }

  #changeSettings(log: PartitionLog): void {
    this.#subject.countEvent('log: settings changed');
    log.changeSettings(drawSettings(this.#random));
  }

  #flipBit(): void {
    this.#subject.flipBit();
  }
}

function larger(one: Offset, other: Offset): Offset {
  return one > other ? one : other;
}
