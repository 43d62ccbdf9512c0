/**
 * Tests `odradek quorum status` with simulated nodes: its output and its errors.
 */
import { expect, test } from 'vitest';
import { clusterId, directoryId, nodeId, voterId } from '../../../src/base/ids.ts';
import { logIndex, term } from '../../../src/base/positions.ts';
import { ok, refused, type Result } from '../../../src/base/result.ts';
import { CallMetrics, serviceTable } from '../../../src/api/server/services.ts';
import { unaryMethod } from '../../../src/api/server/methods.ts';
import type { ApiProblem } from '../../../src/api/server/problems.ts';
import { quorumService } from '../../../src/api/quorum/service.ts';
import type { CliError } from '../../../src/cli/errors.ts';
import { printQuorumStatus } from '../../../src/cli/cluster/quorum.ts';
import type { QuorumDescription } from '../../../src/quorum/client.ts';
import { Simulation } from '../../../src/simulation/simulation.ts';
import { getHealthRequestCodec, getHealthResponseCodec } from '../../../src/wire/api/cluster.ts';
import { RecordedTerminal } from '../recorded-terminal.ts';
import { openHooks } from '../../api/service-fixture.ts';

const quorum: QuorumDescription = {
  clusterId: clusterId('0123456789abcdef0123456789abcdef'),
  voterId: voterId(2),
  leaderId: voterId(2),
  term: term(4),
  role: 'leader',
  firstIndex: logIndex(1),
  lastIndex: logIndex(120),
  commitIndex: logIndex(118),
  committedChain: 0x0badcafe,
  voters: [
    {
      voterId: voterId(1),
      directoryId: undefined,
      peerEndpoint: '127.0.0.1:7181',
      apiEndpoint: '127.0.0.1:7081',
      matchedIndex: logIndex(100),
      lastContactMs: 2500,
    },
    {
      voterId: voterId(2),
      directoryId: directoryId('ab'.repeat(16)),
      peerEndpoint: '127.0.0.1:7182',
      apiEndpoint: '127.0.0.1:7082',
      matchedIndex: logIndex(120),
      lastContactMs: 0,
    },
  ],
};

interface Ran {
  readonly stdout: string;
  readonly failure: unknown;
}

interface Scenario {
  readonly describe?: () => Result<QuorumDescription, ApiProblem>;
  readonly silentNodes?: readonly number[];
  readonly brokers?: readonly string[];
  readonly output?: 'table' | 'json';
  readonly watch?: string;
  readonly forMs?: number;
}

/** Node n1 responds on port 7081, and the command runs on another machine. */
async function run(scenario: Scenario): Promise<Ran> {
  const { describe = () => ok(quorum), silentNodes = [], brokers = ['n1:7081'] } = scenario;
  const { output = 'table', watch, forMs } = scenario;
  const simulation = new Simulation({ seed: 7 });
  const terminal = new RecordedTerminal();
  let failure: unknown;
  simulation
    .addProcess('n1', async ({ network, clock, eventLog }) => {
      const host = {
        clock,
        eventLog,
        hooks: openHooks,
        listener: 'api',
        onBug: () => {},
        callsOpenMax: 8,
        metrics: new CallMetrics(),
      };
      await network.listen({
        endpoint: 'n1:7081',
        methods: serviceTable(
          [
            quorumService({
              describe,
              request: () => expect.unreachable(),
              records: () => expect.unreachable(),
              image: () => expect.unreachable(),
            }),
            {
              name: 'odradek.v1.ClusterService',
              methods: {
                GetHealth: unaryMethod(getHealthRequestCodec, getHealthResponseCodec, () =>
                  ok({ findings: [], silentNodeIds: silentNodes.map(nodeId), revision: logIndex(1) }),
                ),
              },
            },
          ],
          host,
        ),
      });
    })
    .start();
  await simulation.run({ untilMs: 10 });
  simulation
    .addProcess('cli', async ({ network, clock, random }) => {
      const options = { brokers, output, timeoutMs: 5000, progressTimeoutMs: 60_000 };
      await printQuorumStatus(
        { terminal, network, clock, random, options },
        watch === undefined ? {} : { watch },
      ).catch((error: unknown) => {
        failure = error;
      });
    })
    .start();
  await simulation.run({ untilMs: forMs ?? 60_000 });
  return { stdout: terminal.stdout, failure };
}

test('the text output shows the leader, the log end, and the state of each voter', async () => {
  const { stdout } = await run({});
  expect(stdout).toBe(
    [
      'cluster      0123456789abcdef0123456789abcdef',
      'leader       2 at 127.0.0.1:7082',
      'term         4',
      'committed    118 (the log contains entries 1 to 120)',
      'checksum     0badcafe',
      'answered by  voter 2 (leader) at n1:7081',
      '',
      'VOTER  ROLE    API             PEER            LAST ENTRY  LAG  LAST CONTACT  DIRECTORY ID',
      '    1  voter   127.0.0.1:7081  127.0.0.1:7181         100   20    2500ms ago  -',
      `    2  leader  127.0.0.1:7082  127.0.0.1:7182         120    0       0ms ago  ${'ab'.repeat(16)}`,
      '',
    ].join('\n'),
  );
});

test('the JSON output has the same keys for every state of the quorum', async () => {
  const { stdout } = await run({ output: 'json' });
  expect(JSON.parse(stdout)).toMatchObject({ leaderId: 2, term: 4, voters: [{ directoryId: null }, {}] });
  const leaderless = { ...quorum, leaderId: undefined, clusterId: undefined };
  const other = await run({ output: 'json', describe: () => ok(leaderless) });
  expect(JSON.parse(other.stdout)).toMatchObject({ leaderId: null, clusterId: null });
  expect(Object.keys(JSON.parse(other.stdout) as object)).toEqual(Object.keys(JSON.parse(stdout) as object));
});

test('a quorum without a leader is reported as such', async () => {
  const { stdout } = await run({ describe: () => ok({ ...quorum, leaderId: undefined, role: 'candidate' }) });
  expect(stdout).toContain('leader       none');
  expect(stdout).toMatch(/2 {2}candidate/);
});

test('the status names the voters that do not respond', async () => {
  const describe = () => ok({ ...quorum, leaderId: undefined, role: 'candidate' } as const);
  const { stdout } = await run({ describe, silentNodes: [1] });
  expect(stdout).toMatch(/1 {2}no-response .*\n.*2 {2}candidate/);
  expect(stdout).toMatch(/no response from node 1; .* stopped, .* deleted or replaced\n.*`odradek cluster health`/);
});

test('a voter that waits for other voters reports it', async () => {
  const { stdout } = await run({ describe: () => ok({ ...quorum, clusterId: undefined, voters: [] }) });
  expect(stdout).toContain('cluster      no id yet');
  expect(stdout).toContain('The voters have not formed a quorum yet');
});

test('the command calls the next node when one does not answer', async () => {
  const { stdout, failure } = await run({ brokers: ['n1:9999', 'n1:7081'] });
  expect(failure).toBeUndefined();
  expect(stdout).toContain('answered by  voter 2 (leader) at n1:7081');
});

test('when no node answers the error comes at once, and lists all of them and what to type next', async () => {
  const { failure } = await run({ brokers: ['n1:9998', 'n1:9999'], forMs: 1_000 });
  expect((failure as CliError).failure).toMatchObject({ exit: 'unavailable' });
  expect((failure as CliError).message).toContain('no node answers at n1:9998, n1:9999');
  expect((failure as CliError).failure.hint).toContain('odradek server');
});

test('an error from a node keeps its reason and details', async () => {
  const describe = () =>
    refused({ error: 'node-starting', message: 'this node is starting', metadata: { since: '3ms' } } as const);
  const { failure } = await run({ describe });
  expect((failure as CliError).failure).toMatchObject({
    exit: 'unavailable',
    reason: 'NODE_STARTING',
    facts: { since: '3ms' },
  });
});

test('watch prints the status repeatedly until it is interrupted', async () => {
  const { stdout } = await run({ watch: '1s', forMs: 3500, output: 'json' });
  expect(stdout.trim().split('\n').length).toBeGreaterThanOrEqual(3);
});
