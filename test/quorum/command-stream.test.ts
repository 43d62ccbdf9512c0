/**
 * Tests a stream that carries several commands per message, and the outcome of its commands when the stream ends.
 */
import { expect, test } from 'vitest';
import { brokerEpoch } from '../../src/base/positions.ts';
import { statusOf } from '../../src/base/status.ts';
import type { Channel, OpenedStream, StreamHandlers } from '../../src/ports/stream.ts';
import { CommandStream, type CommandOutcome } from '../../src/quorum/observer.ts';
import { decideManyReplyCodec, decideManyRequestCodec } from '../../src/wire/internal/control.ts';
import { countOne } from './producer-id-counter.ts';

/** A voter whose replies the test controls. */
class Harness {
  /** Request ids of each message, over all streams. */
  readonly messages: (readonly string[])[] = [];
  readonly outcomes = new Map<string, CommandOutcome['type']>();
  creditBytes = 1_000_000;
  streamCount = 0;
  readonly commands: CommandStream;
  #handlers: StreamHandlers | undefined;
  #soon: (() => void)[] = [];
  #onReplyTimeout: (() => void) | undefined;

  constructor() {
    const channel: Channel = {
      endpoint: 'voter:1',
      open: (_method, _options, handlers) => this.#open(handlers),
      close() {},
    };
    const codecs = { decideManyRequest: decideManyRequestCodec, decideManyReply: decideManyReplyCodec };
    const clock = {
      callSoon: (act: () => void) => void this.#soon.push(act),
      callAfterMs: (_ms: number, act: () => void) => {
        this.#onReplyTimeout = act;
        return { cancel: () => (this.#onReplyTimeout = undefined) };
      },
    };
    this.commands = new CommandStream({ clock, channel, codecs });
  }

  ask(...requestIds: readonly string[]): void {
    for (const requestId of requestIds)
      void this.commands
        .request(countOne(requestId, brokerEpoch(1)))
        .then((outcome) => this.outcomes.set(requestId, outcome.type));
  }

  async endTurn(): Promise<void> {
    for (const act of this.#soon.splice(0)) act();
    await Promise.resolve();
  }

  async answer(...types: readonly ('outcome-unknown' | 'not-served')[]): Promise<void> {
    const problem = { type: 'not-serving' } as const;
    const outcomes = types.map((type) => (type === 'not-served' ? { type, problem } : { type }));
    await this.receive(decideManyReplyCodec.encode(outcomes));
  }

  async receive(message: Uint8Array): Promise<void> {
    this.#handlers?.onMessage(message);
    await Promise.resolve();
  }

  async giveCredit(bytes: number): Promise<void> {
    this.creditBytes = bytes;
    this.#handlers?.onCredit();
    await Promise.resolve();
  }

  /** Lets the reply timeout expire. Returns true if the client was waiting for a reply. */
  async expireReplyTimer(): Promise<boolean> {
    const isExpected = this.#onReplyTimeout !== undefined;
    this.#onReplyTimeout?.();
    await Promise.resolve();
    return isExpected;
  }

  async end(): Promise<void> {
    this.#handlers?.onClose(statusOf('unavailable', 'gone'));
    await Promise.resolve();
  }

  #open(handlers: StreamHandlers): OpenedStream {
    this.#handlers = handlers;
    this.streamCount += 1;
    const creditBytes = (): number => this.creditBytes;
    return {
      get creditBytes() {
        return creditBytes();
      },
      send: ([message = new Uint8Array(0)]) => {
        const requests = decideManyRequestCodec.decode(message);
        if (!requests.ok) throw new Error(requests.problem.why);
        this.messages.push(requests.value.map(({ requestId }) => requestId));
      },
      release() {},
      end() {},
      reset: () => handlers.onClose(statusOf('cancelled', 'reset')),
    };
  }
}

test('commands of one turn share a message, and each gets its own answer', async () => {
  const harness = new Harness();
  harness.ask('a', 'b');
  expect(harness.messages).toEqual([]);
  await harness.endTurn();
  harness.ask('c');
  await harness.endTurn();
  expect(harness.messages).toEqual([['a', 'b'], ['c']]);
  await harness.answer('outcome-unknown', 'not-served');
  expect([...harness.outcomes]).toEqual([
    ['a', 'outcome-unknown'],
    ['b', 'not-served'],
  ]);
});

test('the number of commands per message and the number of messages in flight are limited', async () => {
  const harness = new Harness();
  harness.ask(...Array.from({ length: 300 }, (_, at) => `${at}`));
  await harness.endTurn();
  expect(harness.messages.map(({ length }) => length)).toEqual([256, 44]);
  for (let turn = 0; turn < 20; turn += 1) {
    harness.ask(`turn ${turn}`);
    await harness.endTurn();
  }
  expect(harness.messages).toHaveLength(16);
  await harness.answer('not-served');
  expect(harness.messages.at(-1)).toEqual(['turn 14', 'turn 15', 'turn 16', 'turn 17', 'turn 18', 'turn 19']);
});

test('a command without stream credit waits for it', async () => {
  const harness = new Harness();
  harness.creditBytes = 0;
  harness.ask('a');
  await harness.endTurn();
  expect(harness.messages).toEqual([]);
  await harness.giveCredit(100);
  expect(harness.messages).toEqual([['a']]);
});

test('when the stream ends, sent commands have an unknown outcome, unsent ones had no effect, and a new stream opens', async () => {
  const harness = new Harness();
  harness.ask('sent');
  await harness.endTurn();
  harness.creditBytes = 0;
  harness.ask('waits');
  await harness.endTurn();
  await harness.end();
  expect([...harness.outcomes]).toEqual([
    ['sent', 'outcome-unknown'],
    ['waits', 'not-served'],
  ]);
  harness.creditBytes = 100;
  harness.ask('later');
  await harness.endTurn();
  expect([harness.streamCount, harness.messages]).toEqual([2, [['sent'], ['later']]]);
});

test('a voter that does not answer in time is left, and the next command uses another stream', async () => {
  const harness = new Harness();
  expect(await harness.expireReplyTimer()).toBe(false);
  harness.ask('answered');
  await harness.endTurn();
  await harness.answer('not-served');
  expect(await harness.expireReplyTimer()).toBe(false);
  harness.ask('first');
  await harness.endTurn();
  harness.ask('second');
  await harness.endTurn();
  await harness.answer('not-served');
  expect(await harness.expireReplyTimer()).toBe(true);
  expect(harness.outcomes.get('second')).toBe('outcome-unknown');
  harness.ask('later');
  await harness.endTurn();
  expect(harness.streamCount).toBe(2);
  await harness.answer('not-served');
  expect(harness.outcomes.get('later')).toBe('not-served');
});

test('after an unreadable or incomplete answer, the outcome of the other commands is unknown', async () => {
  const harness = new Harness();
  harness.ask('a', 'b');
  await harness.endTurn();
  await harness.answer('not-served');
  harness.ask('c');
  await harness.endTurn();
  await harness.receive(Uint8Array.of(7, 7, 7));
  expect([...harness.outcomes]).toEqual([
    ['a', 'not-served'],
    ['b', 'outcome-unknown'],
    ['c', 'outcome-unknown'],
  ]);
});
