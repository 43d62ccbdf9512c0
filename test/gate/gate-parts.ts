/**
 * The parts of the two gates: what each part tests, its command, and the line of its output that summarizes the result.
 * `gate-quick` runs a selection that takes about ten minutes on two cores.
 *
 * The whole gate takes about two hours. A part takes at most about ten minutes, because an interrupted part must run
 * again.
 */
export interface GatePart {
  readonly name: string;
  readonly tested: string;
  /** Arguments of `make`. */
  readonly make: readonly string[];
  /** The last matching line is shown in the table. */
  readonly resultLine: RegExp;
  /** Duration on two idle cores. */
  readonly minutes: number;
}

const seedsResultLine = /^scenario .+ seeds.*$/;
const sweepResultLine = /^\d+ .* wrong.*$/;
const testsResultLine = /^\s*Tests .*$/;
const chaosResultLine = /^(?:\d+ (?:writes|records|commands|topics) .*|\d+ faults.*|skipped: .*)$/;

interface SeedsOf {
  readonly scenario: string;
  readonly tested: string;
  readonly quick: number;
  /** Number of seeds in each part of the whole gate. */
  readonly whole: number;
  readonly parts?: number;
  readonly perMinute: number;
}

const simulated: readonly SeedsOf[] = [
  {
    scenario: 'raft',
    tested: 'voters that crash, lose power, lose connections and change',
    quick: 300,
    whole: 4_000,
    perMinute: 900,
  },
  {
    scenario: 'metadata',
    tested: 'topics and brokers, on every node',
    quick: 20,
    whole: 800,
    perMinute: 170,
  },
  {
    scenario: 'cluster',
    tested: 'records in whole clusters with all kinds of faults',
    quick: 40,
    whole: 300,
    parts: 2,
    perMinute: 55,
  },
  {
    scenario: 'compacted',
    tested: 'compacted topics with replicas in different stages',
    quick: 10,
    whole: 150,
    perMinute: 30,
  },
  {
    scenario: 'reassignment',
    tested: 'replicas that move to other brokers, with all kinds of faults',
    quick: 10,
    whole: 150,
    perMinute: 30,
  },
  {
    scenario: 'partition-log',
    tested: 'partition logs with power failures and disk errors',
    quick: 1_000,
    whole: 25_000,
    perMinute: 8_000,
  },
  { scenario: 'client', tested: 'producers of the client library', quick: 10, whole: 150, perMinute: 35 },
  { scenario: 'kafka', tested: 'producers and consumers of the Kafka protocol', quick: 10, whole: 150, perMinute: 35 },
  { scenario: 'consumer', tested: 'consumers of the client library', quick: 10, whole: 150, perMinute: 50 },
  {
    scenario: 'groups',
    tested: 'consumer groups, their members and coordinators',
    quick: 10,
    whole: 150,
    perMinute: 30,
  },
  {
    scenario: 'kafka-groups',
    tested: "groups of Kafka's classic protocol, their members and coordinators",
    quick: 10,
    whole: 150,
    perMinute: 30,
  },
  {
    scenario: 'transactions',
    tested: 'transactional producers and their coordinators',
    quick: 10,
    whole: 150,
    perMinute: 10,
  },
];

function seedsOf({ scenario, tested, perMinute }: SeedsOf, seeds: number, part = 0): GatePart {
  const make = ['sim', `SCENARIO=${scenario}`, `SEEDS=${seeds}`, ...(part === 0 ? [] : [`FROM=${part * seeds + 1}`])];
  const name = `sim ${scenario}${part === 0 ? '' : ` ${part + 1}`}`;
  return { name, tested, make, resultLine: seedsResultLine, minutes: seeds / perMinute };
}

function twice(scenario: string, seeds: number, minutes: number): GatePart {
  const make = ['sim', `SCENARIO=${scenario}`, `SEEDS=${seeds}`, 'TWICE=1'];
  const tested = 'determinism: each seed runs in two processes';
  return { name: `sim ${scenario} twice`, tested, make, resultLine: seedsResultLine, minutes };
}

function chaosOf(kind: string, tested: string, seconds: number, faults: number): GatePart {
  const make = ['chaos', `KIND=${kind}`, `SECONDS=${seconds}`, `FAULTS=${faults}`];
  return { name: `chaos ${kind}`, tested, make, resultLine: chaosResultLine, minutes: seconds / 60 + 0.3 };
}

function hostileFor(seconds: number, minutes: number): GatePart {
  const make = ['hostile', `SECONDS=${seconds}`];
  const tested = 'a broker with hostile clients';
  return { name: 'hostile', tested, make, resultLine: /^(?:ok|BAD) .*$/, minutes };
}

export const quickGate: readonly GatePart[] = [
  {
    name: 'check',
    tested: 'types, layers, sizes, the protocol',
    make: ['check'],
    resultLine: testsResultLine,
    minutes: 0.5,
  },
  ...simulated.map((each) => seedsOf(each, each.quick)),
  chaosOf('records', 'records while nodes are killed and paused', 40, 8),
  chaosOf('groups', 'groups while members and coordinators are killed', 30, 4),
  hostileFor(3, 0.5),
];

const mutantShares = 3;

export const wholeGate: readonly GatePart[] = [
  {
    name: 'test',
    tested: 'all tests',
    make: ['test', 'PROPERTY_SEED=random'],
    resultLine: testsResultLine,
    minutes: 9,
  },
  ...simulated.flatMap((each) => Array.from({ length: each.parts ?? 1 }, (_, part) => seedsOf(each, each.whole, part))),
  twice('raft', 2_000, 4.5),
  twice('cluster', 50, 2),
  { name: 'sweep', tested: 'every bit of a raft store', make: ['sweep'], resultLine: sweepResultLine, minutes: 10 },
  {
    name: 'sweep-log',
    tested: 'every bit of a partition log',
    make: ['sweep-log'],
    resultLine: sweepResultLine,
    minutes: 3.5,
  },
  chaosOf('storm', 'the quorum while voters are killed and paused', 120, 40),
  chaosOf('topics', 'topics while voters are killed and paused', 120, 40),
  chaosOf('records', 'records while nodes are killed and paused', 360, 60),
  chaosOf('groups', 'groups while members and coordinators are killed', 240, 40),
  chaosOf('kafka', "Kafka's test programs while nodes and members of groups are killed", 120, 15),
  chaosOf('churn', 'records of deleted topics whose name is used again', 90, 1),
  chaosOf('cuts', 'records while connections fail or are slow', 240, 24),
  chaosOf('rot', 'records on disks with flipped bits', 180, 30),
  chaosOf('full', 'records on full disks', 120, 10),
  chaosOf('clocks', 'records on nodes with wrong clocks', 60, 15),
  chaosOf('restarts', 'records while nodes restart', 90, 15),
  chaosOf('upgrade', 'records during upgrades and downgrades', 120, 11),
  {
    name: 'chaos replace',
    tested: 'records while data folders of brokers are deleted',
    make: ['chaos', 'KIND=replace', 'GB=0.5', 'FAULTS=3'],
    resultLine: chaosResultLine,
    minutes: 4,
  },
  {
    name: 'chaos grow',
    tested: '3 -> 5 -> 3 voters',
    make: ['chaos', 'KIND=grow'],
    resultLine: chaosResultLine,
    minutes: 1,
  },
  {
    name: 'chaos quiet',
    tested: 'no elections with full load and short pauses',
    make: ['chaos', 'KIND=quiet', 'MINUTES=3'],
    resultLine: chaosResultLine,
    minutes: 3.5,
  },
  hostileFor(15, 3),
  ...Array.from({ length: mutantShares }, (_, share) => ({
    name: `mutants ${share + 1}`,
    tested: 'planted bugs',
    make: ['mutants', `SHARE=${share + 1}/${mutantShares}`],
    resultLine: /^\d+ of \d+ planted bugs killed$/,
    minutes: 6,
  })),
];
