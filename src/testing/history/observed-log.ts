/**
 * The content of one partition, as far as the history shows it. The offset of a value is *proven* if all in-sync
 * replicas acknowledged the value, or if a client polled the value at this offset. A `Place` is a value with a proven
 * offset.
 */
import { assert } from '../../base/assert.ts';
import type { HistoryValue, SendTerms } from './history.ts';

export interface PartitionRead {
  readonly log: ObservedLog;
  /** Offsets of the polled values, in the order in which the poll returned the values. */
  readonly offsets: readonly number[];
  readonly values: readonly ObservedValue[];
}

/** The records that a consumer group processed in a transaction. */
export interface TransactionInput {
  readonly log: ObservedLog;
  readonly group: string;
  readonly from: number;
  readonly to: number;
}

export interface LogOperation {
  /** The operations are numbered in the order of their `invoke` lines. */
  readonly number: number;
  readonly f: 'send' | 'poll' | 'txn';
  readonly process: number;
  readonly incarnation: number;
  readonly invokedLine: number;
  completedLine: number | undefined;
  outcome: 'ok' | 'fail' | 'unknown';
  sends: readonly ObservedValue[];
  reads: readonly PartitionRead[];
  inputs: readonly TransactionInput[];
}

export interface Place {
  readonly value: ObservedValue;
  readonly offset: number;
  ackedLine: number | undefined;
  polledLine: number | undefined;
}

export interface ObservedValue {
  readonly log: ObservedLog;
  readonly value: HistoryValue;
  /** The operation that sent the value; undefined if the value was polled but never sent. */
  writer: LogOperation | undefined;
  terms: KnownTerms;
  /** Proven offsets of the value. More than one proven offset is an anomaly. */
  readonly places: Place[];
  acknowledgedOffset: number | undefined;
  isPolled: boolean;
  /** The highest proven offset of the partition at the time when the send began. The value must get a higher offset. */
  floor: number;
  floorLine: number;
}

/** All values with default options use the same object, to save memory. */
type KnownTerms = { readonly [Term in keyof SendTerms]-?: SendTerms[Term] | undefined };

const usualTerms: KnownTerms = { key: undefined, acks: undefined, idempotent: undefined, tombstone: undefined };

export class ObservedLog {
  readonly topic: string;
  readonly partition: number;
  readonly values = new Map<HistoryValue, ObservedValue>();
  #highest = -1;
  #highestLine = 0;

  constructor(topic: string, partition: number) {
    this.topic = topic;
    this.partition = partition;
  }

  get name(): string {
    return `${this.topic}-${this.partition}`;
  }

  /** Returns the highest proven offset of the partition, or -1 if the partition has no proven offset. */
  get highestOffset(): number {
    return this.#highest;
  }

  valueOf(value: HistoryValue): ObservedValue {
    const known = this.values.get(value);
    if (known !== undefined) return known;
    const observed: ObservedValue = {
      log: this,
      value,
      writer: undefined,
      terms: usualTerms,
      places: [],
      acknowledgedOffset: undefined,
      isPolled: false,
      floor: -1,
      floorLine: 0,
    };
    this.values.set(value, observed);
    return observed;
  }

  /**
   * Stores which operation sent the value, and with which options. The method copies the options, so that the garbage
   * collector can free the history line.
   */
  sent(observed: ObservedValue, writer: LogOperation, { key, acks, idempotent, tombstone }: SendTerms): void {
    assert(observed.writer === undefined && observed.log === this, 'a value must not be sent twice');
    observed.writer = writer;
    const isUsual = key === undefined && (acks ?? 'all') === 'all' && idempotent !== false && tombstone !== true;
    if (!isUsual) observed.terms = { key, acks, idempotent, tombstone };
    observed.floor = this.#highest;
    observed.floorLine = this.#highestLine;
  }

  acknowledged(observed: ObservedValue, { offset, line }: { offset: number; line: number }): void {
    this.#placeOf(observed, offset).ackedLine ??= line;
    this.#raise(offset, line);
  }

  polled(observed: ObservedValue, { offset, line }: { offset: number; line: number }): void {
    this.#placeOf(observed, offset).polledLine ??= line;
    observed.isPolled = true;
    this.#raise(offset, line);
  }

  #placeOf(value: ObservedValue, offset: number): Place {
    const known = value.places.find((place) => place.offset === offset);
    if (known !== undefined) return known;
    const place: Place = { value, offset, ackedLine: undefined, polledLine: undefined };
    value.places.push(place);
    return place;
  }

  #raise(offset: number, line: number): void {
    if (offset <= this.#highest) return;
    this.#highest = offset;
    this.#highestLine = line;
  }
}

export function lineOfPlace({ ackedLine, polledLine }: Place): number {
  const line = Math.min(ackedLine ?? Infinity, polledLine ?? Infinity);
  assert(line < Infinity, 'each observed offset must come from an acknowledgement or a poll');
  return line;
}

/** Returns the proven offset of a value, or undefined if the value has no proven offset or several of them. */
export function onlyOffset({ places }: ObservedValue): number | undefined {
  return places.length === 1 ? places[0]?.offset : undefined;
}

export function highestOffsetOf(value: ObservedValue): number | undefined {
  if (value.places.length <= 1) return onlyOffset(value);
  return Math.max(...value.places.map(({ offset }) => offset));
}
