/**
 * Tests commands that change the cluster: their requests, their questions and their errors.
 */
import { describe, expect, test } from 'vitest';
import { withCommandNames } from '../../src/base/caller-names.ts';
import type { CommandContext } from '../../src/cli/cluster-client.ts';
import { CliError } from '../../src/cli/errors.ts';
import { drainBroker } from '../../src/cli/cluster/brokers.ts';
import { clusterHealth } from '../../src/cli/cluster/cluster.ts';
import { setConfigs, showConfigs, unsetConfigs } from '../../src/cli/cluster/configs.ts';
import { removeVoter } from '../../src/cli/cluster/quorum.ts';
import { runShell } from '../../src/cli/tools/shell.ts';
import { alterTopic } from '../../src/cli/topic/alter.ts';
import { electPartitionLeaders } from '../../src/cli/topic/partitions.ts';
import { createTopic, deleteTopic, describeTopic } from '../../src/cli/topic/topics.ts';
import { topicNamed } from '../api/admin-server.ts';
import { SimulatedCluster, smallCluster, type CommandResult } from './simulated-cluster.ts';

function failureOf({ failure }: CommandResult): CliError['failure'] {
  if (failure instanceof CliError) return failure.failure;
  throw new Error('the command failed as commands do', { cause: failure });
}

function topicNames({ controller }: SimulatedCluster): string[] {
  return [...controller.image.topicIdsByName.keys()];
}

describe('topic', () => {
  test('create uses the given options', async () => {
    const cluster = await smallCluster();
    const options = {
      partitions: '2',
      config: ['retention.ms=1000', 'cleanup.policy=compact'],
      assignment: ['1,2', '2,1'],
    };
    const { stdout, failure } = await cluster.run((context) => createTopic(context, 'carts', options));
    expect([stdout, failure]).toEqual(['topic carts was created: 2 partitions, 2 replicas each\n', undefined]);
    expect(cluster.controller.requests.at(-1)?.command).toMatchObject({
      name: 'carts',
      partitionCount: 2,
      assignments: [
        [1, 2],
        [2, 1],
      ],
      configs: [
        { name: 'cleanup.policy', value: 'compact' },
        { name: 'retention.ms', value: '1000' },
      ],
    });
  });

  test("create and alter accept Kafka's spelling of config values, and store the spelling of Odradek", async () => {
    const cluster = await smallCluster();
    const storedAfter = async (command: typeof alterTopic, ...config: string[]): Promise<unknown> => {
      expect((await cluster.run((context) => command(context, 'carts', { config }))).failure).toBe(undefined);
      const { stdout } = await cluster.run((context) => describeTopic(context, 'carts'), { output: 'json' });
      return (JSON.parse(stdout) as { configs: unknown }).configs;
    };
    expect(await storedAfter(createTopic, 'message.timestamp.type=LogAppendTime')).toEqual({
      'message.timestamp.type': 'log-append-time',
    });
    const changes = [
      'message.timestamp.type=CreateTime',
      'cleanup.policy=compact, delete',
      'retention.ms=9223372036854775807',
    ];
    expect(await storedAfter(alterTopic, ...changes)).toEqual({
      'message.timestamp.type': 'create-time',
      'cleanup.policy': 'compact,delete',
      'retention.ms': '9007199254740991',
    });
  });

  test('create and alter print a note if min.insync.replicas is larger than the number of replicas', async () => {
    const cluster = await smallCluster();
    const noteOf = async (command: typeof alterTopic, options: Parameters<typeof alterTopic>[2]): Promise<string> => {
      const { stderr, failure } = await cluster.run((context) => command(context, 'carts', options));
      expect(failure).toBe(undefined);
      return stderr;
    };
    expect(await noteOf(createTopic, { replicas: '3', config: ['min.insync.replicas=5'] })).toBe(
      'min.insync.replicas is 5, but the topic has only 3 replicas, so the effective value is 3\n',
    );
    expect(await noteOf(alterTopic, { config: ['min.insync.replicas=4'] })).toContain('is 4, but');
    expect(await noteOf(alterTopic, { config: ['min.insync.replicas=3'] })).toBe('');
    expect(await noteOf(alterTopic, { replicas: '2', dryRun: true })).toContain('the effective value is 2');
    expect(await noteOf(alterTopic, { replicas: '2', reset: ['min.insync.replicas'], dryRun: true })).toBe('');
  });

  test('alter prints the new number of replicas, and says that they must copy the log first', async () => {
    const cluster = await smallCluster();
    await cluster.run((context) => createTopic(context, 'carts', { partitions: '2', replicas: '1' }));
    const { stdout, stderr } = await cluster.run((context) => alterTopic(context, 'carts', { replicas: '2' }));
    expect(stderr).toContain('odradek partition moves');
    expect(stdout).toContain('topic carts was changed: 2 partitions, 2 replicas each');
  });

  test('alter prints the configs that it has set or reset', async () => {
    const cluster = await smallCluster();
    const options = { config: ['retention.ms=1d', 'retention.bytes=1GiB'], reset: ['cleanup.policy'] };
    const { stdout } = await cluster.run((context) => alterTopic(context, 'clicks', options));
    expect(stdout).toContain('changed: 1 partition; set retention.ms, retention.bytes; reset cleanup.policy');
  });

  test('the JSON output of alter contains the number of replicas only if the command sets it', async () => {
    const cluster = await smallCluster();
    const jsonOf = async (options: Parameters<typeof alterTopic>[2]): Promise<unknown> =>
      JSON.parse((await cluster.run((context) => alterTopic(context, 'orders', options), { output: 'json' })).stdout);
    expect(await jsonOf({ partitions: '4', dryRun: true })).not.toHaveProperty('replicationFactor');
    expect(await jsonOf({ replicas: '2', dryRun: true })).toHaveProperty('replicationFactor', 2);
  });

  test('commands say that a Kafka config has no effect', async () => {
    const cluster = await smallCluster();
    const config = ['compression.type=zstd'];
    const note = 'the Kafka config compression.type has no effect in Odradek\n';
    const options = { topic: 'carts' };
    expect((await cluster.run((context) => createTopic(context, 'carts', { config }))).stderr).toBe(note);
    expect((await cluster.run((context) => alterTopic(context, 'carts', { config }))).stderr).toBe(note);
    expect((await cluster.run((context) => setConfigs(context, config, options))).stderr).toBe(note);
    const shown = await cluster.run((context) => showConfigs(context, ['compression.type'], options));
    expect(failureOf(shown).message).toContain('has no effect in Odradek');
    const wrong = await cluster.run((context) => setConfigs(context, ['compression.type=zip'], options));
    expect(failureOf(wrong).message).toContain('must be one of uncompressed, zstd');
  });

  test('create with too few brokers names the option for fewer replicas', async () => {
    const cluster = await smallCluster();
    const ran = await cluster.run((context) => createTopic(context, 'carts', { replicas: '9' }));
    expect(withCommandNames(failureOf(ran).message)).toContain('lower the replication factor (--replicas');
  });

  test('create without brokers fails with a conflict, and says what to do next', async () => {
    const cluster = new SimulatedCluster();
    await cluster.start();
    const failure = failureOf(await cluster.run((context) => createTopic(context, 'carts', {})));
    expect(failure).toMatchObject({ exit: 'conflict', reason: 'INVALID_REPLICATION_FACTOR' });
    expect(failure.message).toContain('add the broker role to a node');
  });

  test('a misspelled topic name is answered with the most similar one', async () => {
    const cluster = await smallCluster();
    const failure = failureOf(await cluster.run((context) => describeTopic(context, 'odrers')));
    expect(failure).toMatchObject({ exit: 'not-found', reason: 'UNKNOWN_TOPIC', hint: 'did you mean orders?' });
  });

  test('alter without a change is rejected', async () => {
    const cluster = await smallCluster();
    expect(failureOf(await cluster.run((context) => alterTopic(context, 'orders', {}))).exit).toBe('usage');
  });

  test('alter is rejected when the topic has changed since it was read', async () => {
    const cluster = await smallCluster();
    const options = { partitions: '6', expectRevision: '1' };
    const failure = failureOf(await cluster.run((context) => alterTopic(context, 'orders', options)));
    expect(failure).toMatchObject({ exit: 'conflict', reason: 'REVISION_CONFLICT' });
  });

  test('delete asks for the topic name on a terminal, and accepts nothing else', async () => {
    const cluster = await smallCluster();
    const refused = await cluster.run((context) => deleteTopic(context, 'orders', {}), { typed: ['yes'] });
    expect(failureOf(refused)).toMatchObject({ exit: 'failed', hint: 'use --yes to skip this question' });
    expect(refused.prompts).toEqual(['To delete topic orders, type orders: ']);
    expect(topicNames(cluster)).toEqual(['clicks', 'orders']);
    await cluster.run((context) => deleteTopic(context, 'orders', {}), { typed: ['orders'] });
    expect(topicNames(cluster)).toEqual(['clicks']);
  });

  test('delete fails before the question if the topic does not exist', async () => {
    const cluster = await smallCluster();
    const missing = await cluster.run((context) => deleteTopic(context, 'odrers', {}), { typed: ['odrers'] });
    expect(failureOf(missing)).toMatchObject({ exit: 'not-found', hint: 'did you mean orders?' });
    const ignored = await cluster.run((context) => deleteTopic(context, 'odrers', { ifExists: true }), { typed: [] });
    expect(ignored.stdout).toBe('topic odrers does not exist\n');
    expect([...missing.prompts, ...ignored.prompts]).toEqual([]);
  });

  test('an unclean election asks only if it can elect a leader', async () => {
    const cluster = await smallCluster();
    const elect = (context: CommandContext) => electPartitionLeaders(context, 'orders', { unclean: true });
    const { stdout, prompts } = await cluster.run(elect, { typed: [] });
    expect(stdout).toContain('0 partitions got a new leader\n');
    expect(prompts).toEqual([]);
  });

  test('a config that is set and removed at the same time is named', async () => {
    const cluster = await smallCluster();
    const options = { config: ['retention.ms=1'], reset: ['retention.ms'] };
    const failure = failureOf(await cluster.run((context) => alterTopic(context, 'orders', options)));
    expect(failure.message).toBe('the command contains the config retention.ms twice');
  });

  test('a node that rejects a topic name causes a usage error', async () => {
    const cluster = await smallCluster();
    expect(failureOf(await cluster.run((context) => createTopic(context, 'bad name', {})))).toMatchObject({
      exit: 'usage',
      reason: 'INVALID_TOPIC',
    });
  });

  test('delete does not ask without a terminal, with --yes, or with --dry-run', async () => {
    const cluster = await smallCluster();
    for (const [options, typed] of [
      [{ dryRun: true }, []],
      [{ yes: true }, []],
    ] as const)
      expect((await cluster.run((context) => deleteTopic(context, 'orders', options), { typed })).prompts).toEqual([]);
    expect(topicNames(cluster)).toEqual(['clicks']);
    const { stdout } = await cluster.run((context) => deleteTopic(context, 'clicks', {}));
    expect(stdout).toBe('topic clicks was deleted\n');
  });

  test.each([
    [{ partitions: 'many' }, '--partitions is "many"'],
    [{ replicationFactor: '-1' }, '--replicas is "-1"'],
    [{ config: ['retention.ms'] }, '--config is "retention.ms", which is not name=value'],
    [{ assignment: ['1,x'] }, '--assignment is "x"'],
    [{ assignment: ['0'] }, '--assignment is 0'],
  ])('create with %j is a usage error, and no node is called', async (options, message) => {
    const cluster = await smallCluster();
    const failure = failureOf(await cluster.run((context) => createTopic(context, 'carts', options)));
    expect(failure.exit).toBe('usage');
    expect(failure.message).toContain(message);
    expect(cluster.controller.requests).toEqual([]);
  });

  test('a change uses the same request id for every node that is tried', async () => {
    const cluster = await smallCluster();
    const brokers = ['n1:9999', 'n1:7081'];
    const ran = await cluster.run((context) => createTopic(context, 'carts', {}), { brokers });
    expect(ran.failure).toBeUndefined();
    expect(cluster.controller.requests.at(-1)?.requestId).toMatch(/^[0-9a-f]{32}$/);
  });
});

test('a change that the client must not repeat goes to the next node if the first node is unreachable', async () => {
  const cluster = await smallCluster();
  const brokers = ['nowhere:1', 'n1:9999', 'n1:7081'];
  const { stdout, failure } = await cluster.run((context) => removeVoter(context, '3', { yes: true }), { brokers });
  expect([stdout, failure]).toEqual([
    'voter 3 was removed from the quorum (record 77 of the metadata log)\n',
    undefined,
  ]);
});

describe('cluster', () => {
  test('config set and unset change the value, and get shows its source', async () => {
    const cluster = await smallCluster();
    const retention = async (): Promise<unknown> => {
      const { stdout } = await cluster.run((context) => showConfigs(context, ['retention.ms'], {}), { output: 'json' });
      return JSON.parse(stdout);
    };
    const set = await cluster.run((context) => setConfigs(context, ['retention.ms=1000'], {}));
    expect(set.stdout).toBe('cluster: set retention.ms=1000\n');
    expect(await retention()).toMatchObject([{ value: '1000', source: 'cluster' }]);
    await cluster.run((context) => unsetConfigs(context, ['retention.ms'], {}));
    expect(await retention()).toMatchObject([{ source: 'default' }]);
  });

  test('config with two resources is rejected', async () => {
    const cluster = await smallCluster();
    const failure = failureOf(await cluster.run((context) => showConfigs(context, [], { topic: 'a', broker: '1' })));
    expect(failure.exit).toBe('usage');
  });

  test('drain, its dry run, its plan and health say that no other broker can receive the replicas', async () => {
    const cluster = new SimulatedCluster();
    cluster.controller.addBrokers(3);
    cluster.controller.requestOrFail(topicNamed('orders', { partitionCount: 2, replicationFactor: 3 }));
    await cluster.start();
    const problem = '2 replicas of broker 3 cannot move to another broker';
    const dryRun = await cluster.run((context) => drainBroker(context, '3', { dryRun: true }));
    expect(dryRun.stdout).toContain(`broker 3 would drain: 0 replicas to move to other brokers\n${problem}`);
    const plan = await cluster.run((context) => drainBroker(context, '3', { plan: true }));
    expect(plan.stdout).toContain(`no replica would move\n${problem}`);
    const drain = await cluster.run((context) => drainBroker(context, '3', {}));
    expect(drain.stdout).toContain(`broker 3 is draining: 0 replicas to move to other brokers\n${problem}`);
    const health = await cluster.run((context) => clusterHealth(context));
    for (const { stdout } of [dryRun, plan, drain, health]) {
      expect(stdout).toContain(problem);
      expect(stdout).toContain('next: start or add another broker, or lower the replication factor');
    }
  });

  test('health prints its findings and fails when there is a problem', async () => {
    const cluster = await smallCluster();
    const well = await cluster.run((context) => clusterHealth(context));
    expect(well.failure).toBeUndefined();
    expect(well.stdout).toContain('WARNING BROKER_FENCED');
    cluster.quorum = { ...cluster.quorum, leaderId: undefined };
    const unhealthy = await cluster.run((context) => clusterHealth(context));
    expect(failureOf(unhealthy).exit).toBe('failed');
    expect(unhealthy.stdout).toContain('CRITICAL NO_LEADER');
    expect(unhealthy.stdout).toContain('next: ');
  });
});

describe('quorum', () => {
  test('remove finds the voter by its id, after the user has typed that id', async () => {
    const cluster = await smallCluster();
    const { prompts } = await cluster.run((context) => removeVoter(context, '3', {}), { typed: ['3'] });
    expect(prompts).toEqual(['To remove voter 3 from the quorum, type 3: ']);
    const change = { type: 'remove', voterId: 3, directoryId: '3'.repeat(32) };
    expect(cluster.asked).toEqual([{ type: 'change-voters', change }]);
    const unknown = failureOf(await cluster.run((context) => removeVoter(context, '9', { yes: true })));
    expect(unknown).toMatchObject({ exit: 'not-found', message: 'the quorum has no voter 9; its voters are 1, 2, 3' });
  });

  test.each([{ dryRun: true }, { yes: true }])(
    'remove %o warns if the voter is a broker with replicas',
    async (options) => {
      const cluster = await smallCluster();
      const { stderr, failure } = await cluster.run((context) => removeVoter(context, '2', options));
      expect(failure).toBeUndefined();
      expect(stderr).toMatch(/^warning: node 2 is also a broker with \d replicas.*\n.*`odradek broker drain 2`/);
    },
  );

  test('remove does not warn if the voter is not a broker, or is a broker without replicas', async () => {
    const cluster = new SimulatedCluster();
    cluster.controller.addBrokers(2);
    await cluster.start();
    for (const id of ['2', '3']) {
      const { stderr, failure } = await cluster.run((context) => removeVoter(context, id, { dryRun: true }));
      expect([stderr, failure]).toEqual(['', undefined]);
    }
  });

  test('health suggests quorum add only for a fenced broker that is not a voter', async () => {
    const cluster = await smallCluster();
    expect((await cluster.run(clusterHealth)).stdout).not.toContain('was removed from the quorum');
    cluster.quorum = { ...cluster.quorum, voters: cluster.quorum.voters.filter(({ voterId }) => voterId !== 3) };
    expect((await cluster.run(clusterHealth)).stdout).toMatch(/broker 3\n.* was removed from the quorum.*quorum add/);
  });

  test('shell moves through the tree line by line, and continues after an error', async () => {
    const cluster = await smallCluster();
    const typed = ['ls', 'cd topics', 'ls', 'pwd', 'cat ordres', 'cat orders', 'cd ..', 'lss', '', 'exit', 'ls'];
    const { stdout, stderr, prompts, failure } = await cluster.run((context) => runShell(context, []), { typed });
    expect(failure).toBeUndefined();
    expect(stdout).toContain('brokers\ncluster\nconfigs\nfeatures\nquorum\nrecords\ntopics\n');
    expect(stdout).toContain('clicks\norders\n/topics\n{\n  "name": "orders"');
    expect(stderr).toContain('there is no ordres in /topics; did you mean orders?');
    expect(stderr).toContain('there is no command lss; did you mean ls?');
    expect(prompts.at(-1)).toBe('odradek /> ');
    expect(prompts).toHaveLength(10);
  });

  test.each([
    ['/cluster', 'clusterId'],
    ['/quorum', 'voters'],
    ['/brokers/3', '"state": "fenced"'],
    ['/topics/orders/2', '"partition": 2'],
    ['/configs/cluster', 'retention.ms'],
    ['/configs/topics/orders', '"source": "topic"'],
    ['/features/metadata', '"name": "metadata"'],
  ])('shell cat %s prints the value', async (path, part) => {
    const cluster = await smallCluster();
    const { stdout, failure } = await cluster.run((context) => runShell(context, ['cat', path]));
    expect(failure).toBeUndefined();
    expect(stdout).toContain(part);
  });

  test.each([
    [['cat', '/topics'], 'usage', '/topics is a folder'],
    [['cat', '/topics/nope'], 'not-found', 'there is no nope in /topics'],
    [['ls', '/brokers/99'], 'not-found', 'there is no 99 in /brokers'],
    [['cat', 'a', 'b'], 'usage', 'takes only one path'],
    [['rm', '/topics/orders'], 'usage', 'there is no command rm'],
  ])('shell %j fails once and ends', async (words, exit, message) => {
    const cluster = await smallCluster();
    const failure = failureOf(await cluster.run((context) => runShell(context, words)));
    expect(failure.exit).toBe(exit);
    expect(failure.message).toContain(message);
  });
});
