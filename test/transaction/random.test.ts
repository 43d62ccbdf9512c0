/**
 * Random histories of one transaction coordinator and its successors: lost responses, rejected writes, and participants that
 * end their transactions late. A model contains the outcome of each transaction.
 */
import { expect, test } from 'vitest';
import { producerId } from '../../src/base/ids.ts';
import { offset } from '../../src/base/positions.ts';
import type { TransactionCallOutcome, TransactionCommand } from '../../src/transaction/commands.ts';
import type { TransactionLogEntry } from '../../src/transaction/records.ts';
import { randomBelow } from '../raft/random-run.ts';
import { firstId, group, partitionOf, TestCoordinator, TestTransactions } from './coordinator-harness.ts';

const names = ['left', 'right'];
/** The producers with this transactional id use version 2 of the protocol: each transaction has its own epoch. */
const withNewEpochs = 'right';

interface Instance {
  readonly name: string;
  id: number;
  epoch: number;
}

class RandomTransactionRun {
  readonly reached = new Set<string>();
  readonly #below: (bound: number) => number;
  readonly #log: TransactionLogEntry[] = [];
  readonly #time = { nowMs: 0 };
  readonly #instances: readonly Instance[];
  /** Outcomes that producers or participants have seen, by transaction. */
  readonly #outcomes = new Map<string, string>();
  /** Outcomes that the producers with an own epoch for each transaction have seen. */
  readonly #outcomesByEpoch = new Map<string, string>();
  readonly #waiting = new Map<number, { readonly instance: Instance; readonly command: TransactionCommand }>();
  #coordinator: TestCoordinator;
  #ids = 100;

  constructor(seed: number) {
    this.#below = randomBelow(seed);
    // Two instances of each program run at the same time.
    this.#instances = [...names, ...names].map((name) => ({ name, id: -1, epoch: -1 }));
    this.#coordinator = new TestCoordinator(this.#log, this.#time);
  }

  act(): void {
    const actions = [
      () => this.#call(),
      () => this.#call(),
      () => this.#finishWrite(),
      () => this.#finishWrite(),
      () => this.#sendOutcome(),
      () => this.#pass(this.#below(400)),
      () => this.#losesMarker(),
      () => this.#below(10) === 0 && this.#replaceCoordinator(),
    ];
    actions[this.#below(actions.length)]?.();
    this.#takeOutcomes();
  }

  /** T9: without faults, every transaction ends. */
  finishWithoutFaults(): void {
    for (let rounds = 0; rounds < 200; rounds += 1) {
      this.#pass(250);
      while (this.#coordinator.write !== undefined) this.#commit();
      while (this.#coordinator.ending.length > 0) this.#sendOutcome();
    }
    for (const { phase } of this.#coordinator.core.producers.values())
      expect(['empty', 'complete-commit', 'complete-abort']).toContain(phase);
  }

  #call(): void {
    const instance = this.#instances[this.#below(this.#instances.length)];
    if (instance === undefined) return;
    const command = this.#commandOf(instance);
    this.#waiting.set(this.#coordinator.call(command), { instance, command });
  }

  #commandOf(instance: Instance): TransactionCommand {
    const { name: transactionalId, id, epoch } = instance;
    if (id < 0 || this.#below(12) === 0) {
      this.#ids += 12;
      const current =
        id >= 0 && this.#below(2) === 0 ? { producerId: producerId(id), producerEpoch: epoch } : undefined;
      return {
        type: 'init-producer',
        transactionalId,
        timeoutMs: 2_000,
        newProducerId: producerId(this.#ids),
        current,
      };
    }
    const producer = { transactionalId, producerId: producerId(id), producerEpoch: epoch };
    const outcome = this.#below(3) === 0 ? 'abort' : 'commit';
    const participant = partitionOf(this.#below(3));
    if (transactionalId === withNewEpochs)
      return this.#below(2) === 0
        ? { type: 'check', ...producer, participant, openSince: undefined, addsParticipant: true }
        : { type: 'end', ...producer, outcome, renewal: { newProducerId: undefined } };
    if (this.#below(2) === 0) return { type: 'add', ...producer, partitions: [participant], groups: [group] };
    return { type: 'end', ...producer, outcome };
  }

  /** A partition has lost the marker of the last transaction, and asks for the outcome. */
  #losesMarker(): void {
    const producers = [...this.#coordinator.core.producers.values()];
    const { producerId: id, producerEpoch, partitions } = producers[this.#below(names.length)] ?? {};
    const participant = partitions?.[0];
    if (id === undefined || producerEpoch === undefined || participant === undefined) return;
    this.#coordinator.call({ type: 'check', producerId: id, producerEpoch, participant, openSince: offset(0) });
  }

  #takeOutcomes(): void {
    for (const [callId, outcome] of this.#coordinator.outcomes) {
      const call = this.#waiting.get(callId);
      this.#waiting.delete(callId);
      this.#coordinator.outcomes.delete(callId);
      if (call !== undefined) this.#onOutcome(call.instance, call.command, outcome);
    }
  }

  #onOutcome(instance: Instance, command: TransactionCommand, outcome: TransactionCallOutcome): void {
    this.reached.add(outcome.type === 'refused' ? outcome.problem.type : `${command.type} ${outcome.type}`);
    if (outcome.type === 'refused' && outcome.problem.type === 'producer-fenced') instance.id = -1;
    if (outcome.type !== 'done') return;
    const { answer } = outcome;
    if (answer.type === 'ended' && command.type === 'end' && command.renewal !== undefined) {
      const key = `${command.producerId} ${command.producerEpoch}`;
      const known = this.#outcomesByEpoch.get(key) ?? command.outcome;
      expect(command.outcome, 'T3: an epoch must have one outcome').toBe(known);
      this.#outcomesByEpoch.set(key, known);
      if (instance.epoch === command.producerEpoch) instance.epoch = answer.producerEpoch;
    }
    if (answer.type === 'producer') {
      // T6: each epoch has one owner, unless the owner itself has repeated its request.
      const isRetry = command.type === 'init-producer' && command.current !== undefined;
      const isUsed = this.#instances.some(
        (other) => other !== instance && other.id === answer.producerId && other.epoch === answer.producerEpoch,
      );
      expect(isUsed && !isRetry, 'T6: two instances must not get the same epoch').toBe(false);
      instance.id = answer.producerId;
      instance.epoch = answer.producerEpoch;
    }
  }

  #finishWrite(): void {
    if (this.#coordinator.write === undefined) return;
    if (this.#below(8) > 0) return this.#commit();
    this.#coordinator.write = undefined;
    this.#coordinator.step({ type: 'write-refused' });
  }

  #commit(): void {
    this.#log.push(...(this.#coordinator.write ?? []));
    this.#coordinator.write = undefined;
    this.#coordinator.step({ type: 'written' });
  }

  #sendOutcome(): void {
    const ending = this.#coordinator.ending.shift();
    if (ending === undefined) return;
    const { transactionalId, transaction, hangingIn, outcome } = ending;
    const key = `${transactionalId} ${transaction}`;
    const known = this.#outcomes.get(key) ?? outcome;
    expect(outcome, 'T3: a transaction must have one outcome').toBe(known);
    this.#outcomes.set(key, outcome);
    this.reached.add(`ended ${outcome}`);
    this.#coordinator.step({ type: 'outcome-applied', transactionalId, transaction, hangingIn });
  }

  #pass(ms: number): void {
    this.#time.nowMs += ms;
    this.#coordinator.step({ type: 'tick' });
  }

  /** The log may contain the write in flight. */
  #replaceCoordinator(): void {
    if (this.#coordinator.write !== undefined && this.#below(2) === 0) this.#log.push(...this.#coordinator.write);
    this.#coordinator.step({ type: 'lost-leadership' });
    this.#takeOutcomes();
    this.#waiting.clear();
    this.#coordinator = new TestCoordinator(this.#log, this.#time);
    this.reached.add('coordinator replaced');
  }
}

test('T3: no random history of coordinators changes the outcome of a transaction or leaves one open', () => {
  const reached = new Set<string>();
  for (let seed = 1; seed <= 200; seed += 1) {
    const run = new RandomTransactionRun(seed);
    for (let action = 0; action < 400; action += 1) run.act();
    run.finishWithoutFaults();
    for (const what of run.reached) reached.add(what);
  }
  expect([...reached].sort()).toEqual(expect.arrayContaining(everything));
});

test('T6: no request is fenced if a transactional id has only one producer, which repeats its requests', () => {
  let renewed = 0;
  for (let seed = 1; seed <= 200; seed += 1) {
    const below = randomBelow(seed);
    const harness = new TestTransactions();
    harness.init('app');
    let epoch = 0;
    /** Number of requests since the end of the last transaction. */
    let added = 0;
    for (let requests = 0; requests < 30; requests += 1) {
      const ends = added > 0 && below(2) === 0;
      const outcome = below(3) === 0 ? 'abort' : 'commit';
      const participant = partitionOf(below(3));
      const send = () => (ends ? harness.endAndRenew(epoch, outcome) : harness.checkAndAdd(epoch, participant));
      let response = send();
      for (; ; response = send()) {
        harness.pass(below(20));
        if (below(3) === 0) harness.applyOutcome();
        const isLost = below(3) === 0;
        if (isLost) harness.replaceCoordinator();
        else if (response !== 'ending') break;
      }
      added = ends ? 0 : added + 1;
      if (!ends) expect(response).toBe('open');
      else {
        epoch += 1;
        renewed += 1;
        const answer = { type: 'ended', producerId: firstId, producerEpoch: epoch };
        expect(response).toEqual({ type: 'done', answer });
      }
    }
  }
  expect(renewed).toBeGreaterThan(1_000);
});

const everything = [
  'check done',
  'add done',
  'add not-written',
  'add outcome-unknown',
  'concurrent-transaction',
  'coordinator replaced',
  'end done',
  'ended abort',
  'ended commit',
  'init-producer done',
  'invalid-state',
  'producer-fenced',
];
