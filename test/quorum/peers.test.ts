/**
 * Tests connections between voters: accepted and rejected voters, and voters that are stopped, slow or unreachable.
 */
import { expect, test } from 'vitest';
import { clusterId, directoryId, voterId } from '../../src/base/ids.ts';
import { logIndex, term } from '../../src/base/positions.ts';
import {
  PeerAcceptor,
  PeerConnections,
  peerStreamLimitsDefault,
  type PeerStreamLimits,
} from '../../src/quorum/peers.ts';
import { peerMethods } from '../../src/quorum/codecs.ts';
import type { LocalVoter, RaftMessage } from '../../src/raft/messages.ts';
import type { Voter } from '../../src/raft/entry.ts';
import { Simulation } from '../../src/simulation/simulation.ts';
import { raftQuorumCodecs } from '../../src/wire/internal/quorum.ts';
import { ManualClock, MemoryCall, RecordedEvents } from '../api/memory-call.ts';

const cluster = clusterId('c'.repeat(32));
const directoryOf = (number: number): Voter['directoryId'] => directoryId(String(number).repeat(32));

function peer(number: number): Voter {
  return {
    voterId: voterId(number),
    directoryId: directoryOf(number),
    peerEndpoint: `v${number}:7181`,
    apiEndpoint: `v${number}:7081`,
  };
}

function heartbeat(round: number): RaftMessage {
  const previous = { index: logIndex(0), term: term(0) };
  return { type: 'append-request', term: term(1), previous, entries: [], commitIndex: logIndex(0), round };
}

function chunk(round: number, bytes: number): RaftMessage {
  const snapshot = { lastIndex: logIndex(9), lastTerm: term(1), voters: [], committedChain: 0 };
  const content = new Uint8Array(bytes);
  return { type: 'snapshot-chunk-request', term: term(1), round, snapshot, offset: 0, bytes: content, isLast: false };
}

/** Two connected machines. The second machine records the messages that it receives. */
class Pair {
  readonly simulation = new Simulation({ seed: 1 });
  readonly received: string[] = [];
  links: PeerConnections | undefined;
  other: PeerConnections | undefined;

  constructor(limits: Partial<PeerStreamLimits> = {}, receiver: Partial<LocalVoter> = {}) {
    const self = (number: number): LocalVoter => ({
      clusterId: cluster,
      voterId: voterId(number),
      directoryId: directoryOf(number),
    });
    this.simulation.addProcess('v1', (ports) => {
      this.links = new PeerConnections({
        ...ports,
        codecs: raftQuorumCodecs,
        limits: { ...peerStreamLimitsDefault, ...limits },
        self: () => self(1),
        configuredEndpoint: () => undefined,
        onMessage: (sender, message) => this.received.push(`back from ${sender.voterId}: ${message.type}`),
      });
      this.links.setPeers([peer(2)]);
    });
    this.simulation.addProcess('v2', async (ports) => {
      this.other = new PeerConnections({
        ...ports,
        codecs: raftQuorumCodecs,
        limits: peerStreamLimitsDefault,
        self: () => ({ ...self(2), ...receiver }),
        configuredEndpoint: () => undefined,
        onMessage: (sender, message) => {
          const round = 'round' in message ? ` ${message.round}` : '';
          this.received.push(`${sender.voterId}@${sender.directoryId.slice(0, 2)}: ${message.type}${round}`);
        },
      });
      const methods = new Map([[peerMethods.converse, this.other.acceptor.accept]]);
      await ports.network.listen({ endpoint: 'v2:7181', methods });
    });
    for (const process of this.simulation.processes) process.start();
  }

  send(message: RaftMessage): void {
    this.simulation.mustFindProcess('v1').run(() => this.links?.send(voterId(2), message));
  }

  async pass(ms: number): Promise<void> {
    await this.simulation.run({ untilMs: this.simulation.world.nowMs + ms });
    expect(this.simulation.world.problem).toBeUndefined();
  }

  logCount(sentence: string): number {
    return this.simulation.world.reached.get(`logged: ${sentence}`);
  }
}

test('messages arrive in order with the id and the directory of their sender', async () => {
  const pair = new Pair();
  await pair.pass(10);
  for (const round of [1, 2, 3]) pair.send(heartbeat(round));
  await pair.pass(100);
  expect(pair.received).toEqual(['1@11: append-request 1', '1@11: append-request 2', '1@11: append-request 3']);
});

test('a voter with a wrong cluster, id or directory is rejected, and the log reports it once', async () => {
  const others: Partial<LocalVoter>[] = [
    { clusterId: clusterId('d'.repeat(32)) },
    { voterId: voterId(3) },
    { directoryId: directoryOf(9) },
  ];
  for (const other of others) {
    const pair = new Pair({}, other);
    await pair.pass(10);
    for (let round = 0; round < 100; round += 1) {
      pair.send(heartbeat(round));
      await pair.pass(100);
    }
    expect(pair.received).toEqual([]);
    expect(pair.logCount('refused a stream of a peer')).toBe(1);
    expect(pair.logCount('a peer refuses the connection')).toBe(1);
  }
});

test('a voter that knows only the old directory of a peer replies to the new directory, but sends it no request', async () => {
  const pair = new Pair();
  await pair.pass(10);
  const receiver = pair.simulation.mustFindProcess('v2');
  receiver.run(() => pair.other?.setPeers([{ ...peer(1), directoryId: directoryOf(9) }]));
  pair.send(heartbeat(1));
  await pair.pass(100);
  receiver.run(() => {
    pair.other?.send(voterId(1), heartbeat(2));
    pair.other?.send(voterId(1), { type: 'vote-reply', term: term(1), granted: true });
  });
  await pair.pass(100);
  expect(pair.received).toEqual(['1@11: append-request 1', 'back from 2: vote-reply']);
});

test('a vote for one directory of a peer does not reach another directory of that peer', async () => {
  const pair = new Pair();
  await pair.pass(10);
  pair.send(heartbeat(1));
  await pair.pass(100);
  const vote = { type: 'vote-reply', term: term(1), granted: true } as const;
  pair.simulation.mustFindProcess('v2').run(() => {
    for (const number of [9, 1]) pair.other?.send(voterId(1), vote, directoryOf(number));
  });
  await pair.pass(100);
  expect(pair.received).toEqual(['1@11: append-request 1', 'back from 2: vote-reply']);
});

test('a heartbeat does not wait behind a snapshot that the follower reads slowly', async () => {
  const pair = new Pair();
  await pair.pass(10);
  // Two messages use up the credit of a stream. Further messages wait until the receiver has released the credit.
  for (const round of [1, 2, 3, 4]) pair.send(chunk(round, 900_000));
  pair.send(heartbeat(5));
  await pair.pass(500);
  const at = (wanted: string): number => pair.received.findIndex((line) => line.endsWith(wanted));
  expect(pair.received).toHaveLength(5);
  expect(at('append-request 5')).toBeLessThan(at('snapshot-chunk-request 3'));
});

test('messages to a stopped peer are dropped, and the peer gets messages again soon after its restart', async () => {
  const pair = new Pair();
  await pair.pass(10);
  pair.simulation.mustFindProcess('v2').crash();
  for (let round = 1; round <= 50; round += 1) {
    pair.send(heartbeat(round));
    await pair.pass(100);
  }
  pair.simulation.mustFindProcess('v2').start();
  await pair.pass(10);
  for (let round = 51; round <= 60; round += 1) {
    pair.send(heartbeat(round));
    await pair.pass(100);
  }
  const rounds = pair.received.map((line) => Number(line.split(' ').at(-1)));
  expect(rounds.at(-1)).toBe(60);
  expect(Math.min(...rounds)).toBeGreaterThan(50);
  expect(Math.min(...rounds)).toBeLessThanOrEqual(56);
});

test('the queue for a blocked peer is limited in bytes and in messages', async () => {
  const pair = new Pair({ waitingMessagesMax: 3, waitingBytesMax: 2_000_000, ackTimeoutMs: 100_000 });
  await pair.pass(10);
  pair.send(heartbeat(0));
  await pair.pass(50);
  pair.simulation.mustFindProcess('v2').pause();
  for (let round = 1; round <= 20; round += 1) pair.send(chunk(round, 600_000));
  await pair.pass(1000);
  pair.simulation.mustFindProcess('v2').resume();
  await pair.pass(1000);
  const chunks = pair.received.filter((line) => line.includes('chunk')).length;
  expect(chunks).toBeGreaterThanOrEqual(3);
  expect(chunks).toBeLessThanOrEqual(2 + 3);
});

test('a peer that does not answer is connected again', async () => {
  const pair = new Pair({ ackTimeoutMs: 500 });
  pair.simulation.network.behavior = { ...pair.simulation.network.behavior, silenceUnnoticedChance: 1 };
  await pair.pass(10);
  pair.send(heartbeat(0));
  await pair.pass(100);
  pair.simulation.network.cut('v1', 'v2');
  for (let round = 1; round <= 20; round += 1) {
    pair.send(heartbeat(round));
    await pair.pass(100);
  }
  pair.simulation.network.heal('v1', 'v2');
  for (let round = 21; round <= 40; round += 1) {
    pair.send(heartbeat(round));
    await pair.pass(100);
  }
  expect(pair.received.at(-1)).toBe('1@11: append-request 40');
});

test('a stream is replaced after a power failure of its peer, even if the peer already sends on another stream', async () => {
  const pair = new Pair();
  const { network } = pair.simulation;
  network.behavior = { ...network.behavior, silenceUnnoticedChance: 1 };
  await pair.pass(10);
  pair.send(heartbeat(1));
  await pair.pass(100);
  pair.simulation.mustFindProcess('v2').powerCut();
  await pair.pass(10);
  pair.simulation.mustFindProcess('v2').start();
  for (let round = 2; round <= 40; round += 1) {
    pair.send(heartbeat(round));
    await pair.pass(100);
  }
  expect(pair.received.at(-1)).toBe('1@11: append-request 40');
});

test('a voter without an own connection answers on the stream of the request', async () => {
  const pair = new Pair();
  await pair.pass(10);
  pair.send({ type: 'vote-request', term: term(2), last: { index: logIndex(0), term: term(0) }, isTransfer: false });
  await pair.pass(50);
  pair.simulation
    .mustFindProcess('v2')
    .run(() => pair.other?.send(voterId(1), { type: 'vote-reply', term: term(2), granted: true }));
  await pair.pass(50);
  expect(pair.received).toEqual(['1@11: vote-request', 'back from 2: vote-reply']);
});

test('a peer that connects again and again has only its latest streams open', () => {
  const acceptor = new PeerAcceptor({
    clock: new ManualClock(),
    codecs: raftQuorumCodecs,
    eventLog: new RecordedEvents(),
    self: () => ({ clusterId: cluster, voterId: voterId(2), directoryId: directoryOf(2) }),
    onMessage() {},
  });
  const hello = (from: number): Uint8Array => {
    const to = { to: voterId(2), toDirectory: directoryOf(2) };
    const sender = { from: voterId(from), fromDirectory: directoryOf(from) };
    return raftQuorumCodecs.frame.encode({ type: 'hello', hello: { clusterId: cluster, ...sender, ...to } });
  };
  const dial = (from: number): MemoryCall => new MemoryCall(acceptor.accept).message(hello(from));
  const calls = [1, 1, 3, 1, 1, 1, 1].map(dial);
  expect(calls.map(({ status }) => status?.name)).toEqual(['aborted', 'aborted', ...new Array<undefined>(5)]);
});

test('invalid data from many ports of one address does not suppress log lines about other peers', () => {
  const eventLog = new RecordedEvents();
  const acceptor = new PeerAcceptor({
    clock: new ManualClock(),
    codecs: raftQuorumCodecs,
    eventLog,
    self: () => ({ clusterId: cluster, voterId: voterId(2), directoryId: directoryOf(2) }),
    onMessage() {},
  });
  for (let port = 1; port <= 200; port += 1) {
    new MemoryCall(acceptor.accept, { peer: `10.0.0.9:${port}` }).message(new Uint8Array(port).fill(255));
  }
  expect(eventLog.events).toHaveLength(1);
  const stray = { clusterId: clusterId('d'.repeat(32)), from: voterId(3), fromDirectory: directoryOf(3) };
  const hello = { ...stray, to: voterId(2), toDirectory: directoryOf(2) };
  new MemoryCall(acceptor.accept).message(raftQuorumCodecs.frame.encode({ type: 'hello', hello }));
  expect(eventLog.events).toHaveLength(2);
});

test('a connection without a hello is closed after a timeout', () => {
  const clock = new ManualClock();
  const acceptor = new PeerAcceptor({
    clock,
    codecs: raftQuorumCodecs,
    eventLog: new RecordedEvents(),
    self: () => ({ clusterId: cluster, voterId: voterId(2), directoryId: directoryOf(2) }),
    onMessage() {},
  });
  const call = new MemoryCall(acceptor.accept);
  clock.advance(4_999);
  expect(call.status).toBeUndefined();
  clock.advance(1);
  expect([call.status?.name, call.status?.message]).toEqual([
    'invalid-argument',
    'invalid stream between voters: the peer did not send the hello message in time',
  ]);
  expect(clock.waitingCount).toBe(0);
});
