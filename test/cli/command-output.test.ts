/**
 * Compares the output of every remote command in every format with a recorded file, because scripts depend on the
 * output.
 */
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { describeBroker, drainBroker, listBrokers } from '../../src/cli/cluster/brokers.ts';
import { clusterHealth, clusterInfo, listFeatures, setFeatureLevel } from '../../src/cli/cluster/cluster.ts';
import { runCheck } from '../../src/cli/tools/check.ts';
import type { CommandContext } from '../../src/cli/cluster-client.ts';
import { outputFormats } from '../../src/cli/options.ts';
import { explainConfigs, setConfigs, showConfigs, unsetConfigs } from '../../src/cli/cluster/configs.ts';
import { listLogDirs, setLogLevel } from '../../src/cli/cluster/logs.ts';
import { balancePartitions } from '../../src/cli/topic/balance.ts';
import { electPartitionLeaders, listPartitions, movePartitions } from '../../src/cli/topic/partitions.ts';
import { addVoter, printQuorumStatus, removeVoter, transferLeadership } from '../../src/cli/cluster/quorum.ts';
import { callMethod } from '../../src/cli/tools/rpc.ts';
import { runShell } from '../../src/cli/tools/shell.ts';
import { alterTopic } from '../../src/cli/topic/alter.ts';
import { createTopic, deleteTopic, describeTopic, listTopics } from '../../src/cli/topic/topics.ts';
// The commands load this module on demand, but virtual time does not wait for the real disk, so the test loads it
// first.
import '../../src/cli/yaml-text.ts';
import { smallCluster } from './simulated-cluster.ts';

type Run = (context: CommandContext) => Promise<void>;

const dryRun = true;
const newVoter = { directory: 'd'.repeat(32), peer: 'n4:7181', api: 'n4:7081' };

/** Each command sees the changes of the commands before it. */
const commands: readonly (readonly [words: string, run: Run])[] = [
  ['topic list', (context) => listTopics(context)],
  ['topic describe orders', (context) => describeTopic(context, 'orders')],
  ['topic describe clicks', (context) => describeTopic(context, 'clicks')],
  [
    'topic create carts --partitions 2 --dry-run',
    (context) => createTopic(context, 'carts', { partitions: '2', dryRun }),
  ],
  [
    'topic alter orders --partitions 4 --dry-run',
    (context) => alterTopic(context, 'orders', { partitions: '4', dryRun }),
  ],
  ['topic delete orders --dry-run', (context) => deleteTopic(context, 'orders', { dryRun })],
  ['topic delete carts --if-exists --yes', (context) => deleteTopic(context, 'carts', { ifExists: true, yes: true })],
  ['broker list', (context) => listBrokers(context)],
  ['broker describe 3', (context) => describeBroker(context, '3')],
  ['broker drain 3 --dry-run', (context) => drainBroker(context, '3', { dryRun })],
  ['broker drain 1 --plan', (context) => drainBroker(context, '1', { plan: true })],
  ['broker log-dirs 1', (context) => listLogDirs(context, '1', {})],
  ['broker log-level 1 debug --component api', (context) => setLogLevel(context, '1', 'debug', { component: 'api' })],
  ['partition list --under-replicated', (context) => listPartitions(context, { underReplicated: true })],
  ['partition elect orders', (context) => electPartitionLeaders(context, 'orders', {})],
  [
    'partition move orders --partition 0 --to 2,1 --dry-run',
    (context) => movePartitions(context, 'orders', { partition: ['0'], to: '2,1', dryRun }),
  ],
  ['partition balance --plan', (context) => balancePartitions(context, { plan: true })],
  ['partition balance', (context) => balancePartitions(context, {})],
  ['cluster info', (context) => clusterInfo(context)],
  ['cluster health', (context) => clusterHealth(context)],
  ['cluster config list --topic orders', (context) => showConfigs(context, [], { topic: 'orders' })],
  ['cluster config get retention.ms', (context) => showConfigs(context, ['retention.ms'], {})],
  [
    'cluster config set retention.ms=1000 --dry-run',
    (context) => setConfigs(context, ['retention.ms=1000'], { dryRun }),
  ],
  ['cluster config unset retention.ms --dry-run', (context) => unsetConfigs(context, ['retention.ms'], { dryRun })],
  ['cluster config explain retention', (context) => explainConfigs(context, 'retention')],
  ['cluster features list', (context) => listFeatures(context)],
  [
    'cluster features upgrade metadata 11 --dry-run',
    (context) => setFeatureLevel(context, 'upgrade', 'metadata', '11', { dryRun }),
  ],
  ['quorum status', (context) => printQuorumStatus(context)],
  [`quorum add 4 ...`, (context) => addVoter(context, '4', newVoter)],
  ['quorum remove 3 --yes', (context) => removeVoter(context, '3', { yes: true })],
  ['quorum transfer', (context) => transferLeadership(context, undefined)],
  ['check quorum', (context) => runCheck(context, 'quorum')],
  ['rpc TopicService/ListTopics', (context) => callMethod(context, 'TopicService/ListTopics', '{}')],
  ['quorum shell ls /topics', (context) => runShell(context, ['ls', '/topics'])],
  ['quorum shell cat /topics/orders/0', (context) => runShell(context, ['cat', '/topics/orders/0'])],
];

test('every command prints the recorded output, in every format', async () => {
  const cluster = await smallCluster();
  const printed: string[] = [];
  for (const [words, run] of commands) {
    for (const output of outputFormats) {
      const { stdout, stderr, failure } = await cluster.run(run, { output });
      expect(failure, `${words} -o ${output}`).toBeUndefined();
      printed.push(`$ odradek -o ${output} ${words}\n${stdout}${stderr}`);
    }
  }
  await expect(printed.join('\n')).toMatchFileSnapshot('command-output.txt');
});

test.each(commands)('%s has the same data as JSON, as JSON lines, and as YAML', async (_words, run) => {
  const cluster = await smallCluster();
  const asJson = await cluster.run(run, { output: 'json' });
  const data: unknown = JSON.parse(asJson.stdout);
  expect(asJson.stdout.trimEnd().split('\n')).toHaveLength(1);
  const asYaml = await cluster.run(run, { output: 'yaml' });
  const withoutRevisions = (value: unknown): string => JSON.stringify(value).replaceAll(/"metadataRevision":\d+/g, '');
  expect(withoutRevisions(parse(asYaml.stdout))).toBe(withoutRevisions(data));
  const asLines = await cluster.run(run, { output: 'ndjson' });
  const lines = asLines.stdout
    .trimEnd()
    .split('\n')
    .map((line): unknown => JSON.parse(line));
  expect(withoutRevisions(Array.isArray(data) && lines.length > 1 ? lines : lines[0])).toBe(
    withoutRevisions(Array.isArray(data) && lines.length === 1 && !Array.isArray(lines[0]) ? data[0] : data),
  );
});

test('an empty list is an empty array for programs, and a sentence for people', async () => {
  const { SimulatedCluster } = await import('./simulated-cluster.ts');
  const cluster = new SimulatedCluster();
  await cluster.start();
  expect((await cluster.run(listTopics, { output: 'json' })).stdout).toBe('[]\n');
  expect((await cluster.run(listTopics, { output: 'yaml' })).stdout).toBe('[]\n');
  expect((await cluster.run(listTopics, { output: 'ndjson' })).stdout).toBe('');
  const asTable = await cluster.run(listTopics);
  expect([asTable.stdout, asTable.stderr]).toEqual([
    '',
    'there are no topics; create one with: odradek topic create NAME\n',
  ]);
});

test('a check with findings prints one line, and uses the exit codes of monitoring plugins', async () => {
  const cluster = await smallCluster();
  const { stdout, failure } = await cluster.run((context) => runCheck(context, 'health'));
  expect(stdout).toMatch(/^WARNING: .+\n$/);
  expect(failure).toMatchObject({ exitCode: 1 });
  // Broker 3 is fenced. Clients do not use the fenced broker, but the health check reports it.
  const connect = await cluster.run((context) => runCheck(context, 'connect'));
  expect(connect.stdout).toContain('broker 3 does not answer at ');
  const unreachable = await cluster.run((context) => {
    const options = { ...context.options, brokers: ['nowhere:1'] };
    return runCheck({ ...context, options }, 'quorum');
  });
  expect(unreachable.stdout).toMatch(/^UNKNOWN: no node answers at nowhere:1/);
  expect(unreachable.failure).toMatchObject({ exitCode: 3 });
});

test('without a quorum leader, the list of brokers names the stopped brokers, and the command that prints more details', async () => {
  const cluster = await smallCluster();
  cluster.controller.hasNoLeader = true;
  cluster.quorum = { ...cluster.quorum, leaderId: undefined };
  // The controller fenced broker 3 before the outage.
  cluster.silentNodes = [1, 3];
  const { stdout, stderr } = await cluster.run(listBrokers);
  expect(stdout).toMatch(/1 {2}no-response .*\n.*2 {2}active .*\n.*3 {2}no-response .*\n.*4 {2}active/);
  expect(stderr).toMatch(/no response from node 1, node 3; .*\n.*`odradek cluster health`/);
  const { stdout: described } = await cluster.run((context) => describeBroker(context, '3'), { output: 'json' });
  expect(JSON.parse(described)).toMatchObject({ brokerId: 3, state: 'no-response' });
});
