/**
 * Compares committed writes of three voters with one process that writes each entry in a synced LevelDB batch. The
 * benchmark measures writes per second and latencies, in turn in the same run.
 *
 * Goals: more than twice the rate of plain writes with 64 concurrent writes, because of the group commit, and a median
 * latency below 3 ms with one write at a time. Each write is a metadata command that the controller decides: the
 * allocation of producer ids. The client is a separate process that shares the cores with the voters. The voters have
 * the longest warm-up, because V8 compiles their code completely only after tens of thousands of writes.
 *
 * Run: node --import tsx test/bench/quorum-writes.ts
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LevelKeyValueStores } from '../../src/adapters/leveldb/stores.ts';
import { NodeClock } from '../../src/adapters/clock.ts';
import { uniqueIdFromBytes, type ClusterId } from '../../src/base/ids.ts';
import { clientNetwork } from '../../src/adapters/client-network.ts';
import { brokerEpoch, type BrokerEpoch } from '../../src/base/positions.ts';
import { CommandStream } from '../../src/quorum/observer.ts';
import { metadataBatchCodec } from '../../src/wire/internal/metadata-log.ts';
import { metadataQuorumCodecs } from '../../src/wire/internal/quorum.ts';
import { controlCall, countOne, registerCounter } from '../quorum/producer-id-counter.ts';
import { LocalQuorum } from '../chaos/local-quorum.ts';
import type { VoterCalls } from '../chaos/voter-calls.ts';
import { at } from './percentile.ts';

const inFlightCounts = [1, 16, 64];
const rounds = 3;
const roundMs = 700;
const warmUpMs = 500;
const votersWarmUpMs = 10_000;
const deadlineMs = 10_000;

/** Ids of this run: 24 hexadecimal digits, to which each command adds 8 digits. */
const run = uniqueIdFromBytes(randomBytes(16)).slice(0, 24);
let nextCommand = 1;

const ratioGoal = 2;
const medianMsGoal = 3;

type Write = () => Promise<void>;

interface Measured {
  readonly perSecond: number;
  readonly latenciesMs: readonly number[];
}

interface Case {
  readonly name: string;
  readonly write: Write;
  readonly inFlight: number;
  readonly rounds: Measured[];
}

async function measure(write: Write, inFlight: number, lastsMs: number): Promise<Measured> {
  const latenciesMs: number[] = [];
  const startMs = performance.now();
  const worker = async (): Promise<void> => {
    while (performance.now() - startMs < lastsMs) {
      const beforeMs = performance.now();
      await write();
      latenciesMs.push(performance.now() - beforeMs);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
  return { perSecond: latenciesMs.length / ((performance.now() - startMs) / 1000), latenciesMs };
}

function nextRequestId(): string {
  return `${run}${(nextCommand++).toString(16).padStart(8, '0')}`;
}

/**
 * Sends each write as a separate call to the leader, like a voter that forwards a command. Any result except a
 * committed write ends the benchmark.
 */
function unaryWrite(leader: VoterCalls, clusterId: ClusterId, epoch: BrokerEpoch): Write {
  return async () => {
    const answer = await leader.ask(clusterId, controlCall(countOne(nextRequestId(), epoch)), deadlineMs);
    if (!answer.ok) throw new Error(answer.problem.message);
    if (answer.value.type !== 'done') throw new Error(`a write ended ${JSON.stringify(answer.value)}`);
  };
}

/** Sends the writes like a broker that is not a voter: concurrent writes share one message. */
function streamedWrite(leader: VoterCalls, epoch: BrokerEpoch): { write: Write; close(): void } {
  const channel = clientNetwork().channel(leader.addresses.peer);
  const commands = new CommandStream({ clock: new NodeClock(), channel, codecs: metadataQuorumCodecs.service });
  return {
    async write() {
      const outcome = await commands.request(countOne(nextRequestId(), epoch));
      if (outcome.type !== 'decided' || outcome.outcome.type !== 'done')
        throw new Error(`a write ended ${JSON.stringify(outcome)}`);
    },
    close() {
      commands.close();
      channel.close();
    },
  };
}

/** Returns random bytes with the size of a write's log entry. */
function entryLike(): Uint8Array {
  const answer = { type: 'producer-ids-allocated', firstProducerId: nextCommand * 1000, count: 1000 } as const;
  return metadataBatchCodec.encode({
    number: nextCommand,
    requests: [{ requestId: nextRequestId(), answer }],
    records: [{ type: 'producer-ids-allocated', nextProducerId: nextCommand * 1000 }],
  });
}

/** Registers the broker that sends the writes, and returns its broker epoch. */
async function counterEpoch(leader: VoterCalls, clusterId: ClusterId): Promise<BrokerEpoch> {
  const answer = await leader.ask(clusterId, controlCall(registerCounter(clusterId)), deadlineMs);
  if (!answer.ok || answer.value.type !== 'done') throw new Error('the broker of the writes is not registered');
  return brokerEpoch(answer.value.index);
}

async function plainLevel(folder: string): Promise<{ write: Write; close(): Promise<void> }> {
  const store = await new LevelKeyValueStores(folder).open('plain');
  let next = 1;
  return {
    write: () =>
      store.batch([{ type: 'put', key: `e/${String(next++).padStart(16, '0')}`, value: entryLike() }], { sync: true }),
    close: () => store.close(),
  };
}

function row(name: string, measured: readonly Measured[], plainPerSecond: number): string {
  const perSecond = at(
    measured.map((each) => each.perSecond),
    0.5,
  );
  const latencies = measured.flatMap(({ latenciesMs }) => latenciesMs);
  const figures = [
    perSecond.toFixed(0),
    at(latencies, 0.5).toFixed(2),
    at(latencies, 0.99).toFixed(2),
    (perSecond / plainPerSecond).toFixed(2),
  ];
  return name.padEnd(44) + figures.map((figure) => figure.padStart(11)).join('');
}

const folder = mkdtempSync(join(tmpdir(), 'odradek-bench-'));
const quorum = await LocalQuorum.start(3);
try {
  const plain = await plainLevel(folder);
  const [first] = await quorum.waitForLeader();
  if (first?.leaderId === undefined || first.clusterId === undefined) throw new Error('the quorum has a leader');
  const { clusterId } = first;
  const leader = quorum.member(first.leaderId).calls;
  const epoch = await counterEpoch(leader, clusterId);
  const streamed = streamedWrite(leader, epoch);
  const cases: readonly Case[] = inFlightCounts.flatMap((inFlight) => [
    {
      name: `three voters, ${inFlight} in flight, a call each`,
      write: unaryWrite(leader, clusterId, epoch),
      inFlight,
      rounds: [],
    },
    { name: `three voters, ${inFlight} in flight on one stream`, write: streamed.write, inFlight, rounds: [] },
  ]);
  await measure(plain.write, 1, warmUpMs);
  await measure(streamed.write, 64, votersWarmUpMs);
  for (const { write, inFlight } of cases) await measure(write, inFlight, warmUpMs);

  const plainRounds: Measured[] = [];
  for (let round = 0; round < rounds; round += 1) {
    plainRounds.push(await measure(plain.write, 1, roundMs));
    for (const each of cases) each.rounds.push(await measure(each.write, each.inFlight, roundMs));
  }
  streamed.close();
  await plain.close();

  const plainPerSecond = at(
    plainRounds.map(({ perSecond }) => perSecond),
    0.5,
  );
  console.log(
    `median of ${rounds} rounds`.padEnd(44) +
      ['writes/s', 'p50 ms', 'p99 ms', 'ratio'].map((name) => name.padStart(11)).join(''),
  );
  console.log(row('one process, one entry per synced batch', plainRounds, plainPerSecond));
  for (const each of cases) console.log(row(each.name, each.rounds, plainPerSecond));
  console.log(`goals: ratio above ${ratioGoal} at 64 in flight; p50 below ${medianMsGoal} ms at 1 in flight`);
} finally {
  await quorum.end({ keepData: false });
  rmSync(folder, { recursive: true, force: true });
}
// Idle channels would delay the end of the process. The exit hooks of the quorum still run.
process.exit(0);
