/**
 * ClusterService with the real controller: state, health, brokers, configs and features.
 */
import { describe, expect, test } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { brokerId } from '../../../src/base/ids.ts';
import { healthFindings } from '../../../src/api/cluster/health-findings.ts';
import { configDefinitions } from '../../../src/metadata/configs.ts';
import { featureDefinitions, replicaIdentityLevel } from '../../../src/metadata/features.ts';
import {
  drainBrokerRequestCodec,
  drainBrokerResponseCodec,
  getBrokerResponseCodec,
  getBrokerRequestCodec,
  getClusterResponseCodec,
  getClusterRequestCodec,
  getHealthResponseCodec,
  getHealthRequestCodec,
  type GetHealthResponse,
  type HealthFinding,
} from '../../../src/wire/api/cluster.ts';
import {
  getConfigsResponseCodec,
  getConfigsRequestCodec,
  listConfigDefinitionsResponseCodec,
  listConfigDefinitionsRequestCodec,
  updateConfigsRequestCodec,
  listFeaturesResponseCodec,
  listFeaturesRequestCodec,
  updateFeaturesRequestCodec,
  updateConfigsResponseCodec,
  updateFeaturesResponseCodec,
  type NamedResource,
  type UpdateConfigsRequest,
} from '../../../src/wire/api/configs.ts';
import { electLeadersResponseCodec, electLeadersRequestCodec } from '../../../src/wire/api/topics.ts';
import { AdminServer, singleVoterQuorum, topicNamed } from '../admin-server.ts';

const linearizable = 'linearizable' as const;
const wholeList = { page: { size: undefined, token: '' }, consistency: linearizable };
const getConfigs = [getConfigsRequestCodec, getConfigsResponseCodec] as const;
const updateConfigs = [updateConfigsRequestCodec, updateConfigsResponseCodec] as const;
const getHealth = [getHealthRequestCodec, getHealthResponseCodec] as const;

test('the cluster description contains the correct counts', async () => {
  const server = new AdminServer({ brokers: 3 });
  server.controller.requestOrFail(topicNamed('orders', { partitionCount: 5 }));
  server.controller.requestOrFail(topicNamed('clicks', { partitionCount: 2, replicationFactor: 1 }));
  server.fence(3);
  const codecs = [getClusterRequestCodec, getClusterResponseCodec] as const;
  const cluster = await server.call('ClusterService/GetCluster', codecs, { consistency: linearizable });
  expect(cluster).toMatchObject({
    clusterId: 'c'.repeat(32),
    controllerId: 1,
    voterCount: 3,
    brokerCount: 3,
    fencedBrokerCount: 1,
    topicCount: 2,
    partitionCount: 7,
    underReplicatedPartitionCount: 5,
  });
});

test('a broker is described with its replicas, and an unregistered broker is rejected', async () => {
  const server = new AdminServer({ brokers: 2 });
  server.controller.requestOrFail(topicNamed('orders', { partitionCount: 4, replicationFactor: 2 }));
  const codecs = [getBrokerRequestCodec, getBrokerResponseCodec] as const;
  const ask = { brokerId: brokerId(1), consistency: linearizable };
  const { broker } = await server.call('ClusterService/GetBroker', codecs, ask);
  expect(broker).toMatchObject({ brokerId: 1, state: 'active', replicaCount: 4, endpoints: { api: 'b1:7091' } });
  const refusal = await server.refusal('ClusterService/GetBroker', codecs[0], { ...ask, brokerId: brokerId(9) });
  expect(refusal).toMatchObject({ reason: 'BROKER_NOT_REGISTERED', metadata: { broker_id: '9' } });
});

/** Returns the findings of a cluster that an earlier release has created. */
function findingsBeforeUpgrade({ quorum, controller }: AdminServer): readonly HealthFinding[] {
  const features = controller.image.features.edit();
  features.set('metadata', replicaIdentityLevel - 1);
  const image = { ...controller.image, features: features.finish() };
  return healthFindings({ quorum, image, silentNodes: new Set(), ofMachine: [] });
}

describe('cluster health', () => {
  const codesOf = ({ findings }: GetHealthResponse): string[] => findings.map(({ code }) => code);
  const healthOf = (server: AdminServer): Promise<GetHealthResponse> =>
    server.call('ClusterService/GetHealth', getHealth, {});

  test('has no finding with three voters, three brokers and their topics', async () => {
    const server = new AdminServer({ brokers: 3 });
    server.controller.requestOrFail(topicNamed('orders'));
    expect(codesOf(await healthOf(server))).toEqual([]);
  });

  test('has one finding for each problem, the most severe first, and each says what to do', async () => {
    const server = new AdminServer({ brokers: 3 });
    server.controller.requestOrFail(topicNamed('orders', { partitionCount: 12 }));
    server.controller.requestOrFail(topicNamed('clicks', { assignments: [[brokerId(3)]] }));
    server.fence(2, 3);
    server.silentNodes = [2];
    server.quorum = { ...singleVoterQuorum, voters: singleVoterQuorum.voters.slice(0, 2) };
    const health = await healthOf(server);
    expect(codesOf(health)).toEqual([
      'PARTITION_LEADERLESS',
      'PARTITION_UNDER_MIN_ISR',
      'VOTER_SILENT',
      'BROKER_FENCED',
      'PARTITION_UNDER_REPLICATED',
      'QUORUM_FRAGILE',
    ]);
    for (const { summary, remedy } of health.findings) expect([summary, remedy]).not.toContain('');
    const find = (code: string) => health.findings.find((each) => each.code === code);
    expect(find('PARTITION_LEADERLESS')).toMatchObject({ subjects: ['clicks-0'], subjectCount: 1 });
    expect(find('PARTITION_UNDER_MIN_ISR')).toMatchObject({ subjects: { length: 10 }, subjectCount: 12 });
    expect(find('BROKER_FENCED')).toMatchObject({ subjects: ['broker 2', 'broker 3'] });
    expect(find('VOTER_SILENT')).toMatchObject({ subjects: ['voter 2'] });
    expect(find('VOTER_SILENT')?.remedy).toContain('odradek quorum remove');
  });

  test('reports a cluster without brokers, as severe only when it has topics', async () => {
    const server = new AdminServer();
    expect((await healthOf(server)).findings).toMatchObject([{ code: 'NO_BROKERS', severity: 'notice' }]);
  });

  test('names the active brokers without a Kafka listener if another broker has one', async () => {
    const server = new AdminServer({ brokers: 3 });
    expect(codesOf(await healthOf(server))).toEqual([]);
    server.controller.hear(brokerId(1), false, 'b1:9092');
    server.fence(3);
    expect((await healthOf(server)).findings).toMatchObject([
      { code: 'BROKER_FENCED', subjects: ['broker 3'] },
      { code: 'KAFKA_LISTENER_MISSING', severity: 'warning', subjects: ['broker 2'] },
    ]);
    server.controller.hear(brokerId(2), false, 'b2:9092');
    expect(codesOf(await healthOf(server))).toEqual(['BROKER_FENCED']);
  });

  test('reports problems of the local machine', async () => {
    const server = new AdminServer({ brokers: 1 });
    const healthy = { disk: { freeBytes: 100, sizeBytes: 1000 }, eventLoopDelayMsMax: 1000, clockSetMs: -1000 };
    server.vitals = healthy;
    expect(codesOf(await healthOf(server))).toEqual([]);
    server.vitals = { disk: { freeBytes: 99, sizeBytes: 1000 }, eventLoopDelayMsMax: 82_455, clockSetMs: -60_000 };
    const { findings } = await healthOf(server);
    expect(findings.map(({ code }) => code)).toEqual(['DISK_NEARLY_FULL', 'NODE_LATE', 'CLOCK_SET']);
    expect(findings[1]?.summary).toBe('the node process recently did not respond for 82 s');
    expect(findings[2]).toMatchObject({ subjects: ['node 1'] });
    expect(findings[2]?.summary).toContain('back by 60 s');
    server.vitals = { ...healthy, disk: undefined };
    expect(codesOf(await healthOf(server))).toEqual([]);
    server.isDiskFull = true;
    expect(codesOf(await healthOf(server))).toEqual(['DISK_FULL']);
  });

  test('names the replicas that cannot leave a draining broker until another broker joins', async () => {
    const server = new AdminServer({ brokers: 3 });
    server.controller.requestOrFail(topicNamed('orders', { partitionCount: 2, replicationFactor: 3 }));
    server.controller.requestOrFail(topicNamed('clicks', { assignments: [[brokerId(3)]] }));
    const drain = { type: 'set-broker-draining', brokerId: brokerId(3), isDraining: true } as const;
    const codecs = [drainBrokerRequestCodec, drainBrokerResponseCodec] as const;
    for (const validateOnly of [true, false]) {
      const request = { command: { ...drain, validateOnly }, requestId: undefined };
      const reply = await server.call('ClusterService/DrainBroker', codecs, request);
      expect(reply).toMatchObject({ replicaCount: 3, unmovableReplicaCount: 2 });
    }
    const [finding, ...others] = (await healthOf(server)).findings;
    expect(others).toEqual([]);
    expect(finding).toMatchObject({ code: 'DRAIN_BLOCKED', subjects: ['orders-0', 'orders-1'] });
    expect(finding?.summary).toContain('2 replicas of broker 3 cannot move to another broker');
    server.controller.addBroker(4);
    expect(codesOf(await healthOf(server))).toEqual([]);
  });

  test('without a quorum, names the stopped voters and brokers, and not the brokers that were fenced before', async () => {
    const server = new AdminServer({ brokers: 3 });
    server.fence(1);
    server.controller.hasNoLeader = true;
    server.quorum = { ...singleVoterQuorum, leaderId: undefined };
    server.silentNodes = [2, 3];
    const { findings, silentNodeIds } = await healthOf(server);
    expect(silentNodeIds).toEqual([2, 3]);
    expect(findings).toMatchObject([
      { code: 'NO_LEADER', subjects: ['voter 2', 'voter 3'] },
      { code: 'BROKER_FENCED', subjects: ['broker 2', 'broker 3'] },
    ]);
    expect(findings[0]?.summary).toContain('2 of 3 voters do not respond');
    expect(findings[0]?.remedy).toContain('the quorum needs 2 of 3 voters');
  });

  test('without a quorum, names the partitions whose leaders do not respond', async () => {
    const server = new AdminServer({ brokers: 3 });
    server.controller.requestOrFail(topicNamed('orders', { assignments: [1, 2, 3].map((id) => [brokerId(id)]) }));
    server.silentNodes = [2, 3];
    expect(codesOf(await healthOf(server))).not.toContain('PARTITION_LEADER_SILENT');
    server.quorum = { ...singleVoterQuorum, leaderId: undefined };
    const [noLeader, partitions] = (await healthOf(server)).findings;
    expect(noLeader?.summary).toContain('partitions can be outdated');
    expect(partitions).toMatchObject({
      code: 'PARTITION_LEADER_SILENT',
      summary: '2 partitions cannot be written or read, because their leaders do not respond',
      subjects: ['orders-1', 'orders-2'],
    });
  });

  test('during an election, names a stopped voter, but not as the reason', async () => {
    const server = new AdminServer({ brokers: 3 });
    server.quorum = { ...singleVoterQuorum, leaderId: undefined };
    server.silentNodes = [2];
    const { findings } = await healthOf(server);
    expect(findings.map(({ code, subjects }) => [code, ...subjects])).toEqual([
      ['NO_LEADER'],
      ['VOTER_SILENT', 'voter 2'],
      ['BROKER_FENCED', 'broker 2'],
    ]);
    expect(findings[0]?.summary).not.toContain('because');
  });

  test('tells a failed last in-sync replica from a stopped broker', async () => {
    const server = new AdminServer({ brokers: 2 });
    server.controller.requestOrFail(topicNamed('orders', { assignments: [[brokerId(1), brokerId(2)]] }));
    server.controller.requestOrFail(topicNamed('clicks', { assignments: [[brokerId(2)]] }));
    server.fence(2);
    const { image } = server.controller;
    const topicId = image.topicIdsByName.get('orders');
    const partition = topicId === undefined ? undefined : image.topics.get(topicId)?.partitions[0];
    const { brokerEpoch } = image.brokers.get(brokerId(1)) ?? {};
    assert(topicId !== undefined && partition !== undefined && brokerEpoch !== undefined, 'the topic is made');
    const place = { topicId, partition: 0, leaderEpoch: partition.leaderEpoch, hasLost: true, isBack: false };
    server.controller.requestOrFail({
      type: 'report-replica-failure',
      brokerId: brokerId(1),
      brokerEpoch,
      partitions: [place],
    });
    const { findings } = await healthOf(server);
    const [gone, there] = findings.filter(({ code }) => code === 'PARTITION_LEADERLESS');
    expect([gone?.subjects, there?.subjects]).toEqual([['clicks-0'], ['orders-0']]);
    expect(gone?.remedy).toContain('start the brokers');
    expect(there?.remedy).toContain('odradek partition elect TOPIC --unclean');
  });

  test('names the partitions that lost records with a replaced disk, and the command that accepts the loss', async () => {
    const server = new AdminServer({ brokers: 3 });
    const configs = [{ name: 'min.insync.replicas', value: '1' }];
    server.controller.requestOrFail(topicNamed('orders', { assignments: [[brokerId(3), brokerId(1)]], configs }));
    server.controller.requestOrFail(topicNamed('clicks', { assignments: [[brokerId(3)]] }));
    server.controller.requestOrFail(topicNamed('pairs', { assignments: [[brokerId(1), brokerId(3)]] }));
    server.fence(1);
    server.controller.hear(brokerId(1), false);
    server.replaceDisk(3);
    const { findings } = await healthOf(server);
    expect(findings.map(({ code, subjects }) => [code, ...subjects])).toEqual([
      ['PARTITION_LEADERLESS', 'orders-0', 'pairs-0'],
      ['PARTITION_LEADERLESS', 'clicks-0'],
      ['PARTITION_UNDER_REPLICATED', 'orders-0', 'pairs-0'],
    ]);
    const [latest, all] = findings;
    expect(latest?.remedy).toContain('the latest records may be lost');
    expect(all?.remedy).toContain('all records of the partition are lost');
    for (const finding of [latest, all]) expect(finding?.remedy).toContain('odradek partition elect TOPIC --unclean');
  });

  test('below feature level 3, names replicas on a replaced disk, and advises not to wait for them', () => {
    const server = new AdminServer({ brokers: 3 });
    const [one, two, three] = [brokerId(1), brokerId(2), brokerId(3)];
    server.controller.requestOrFail(topicNamed('orders', { assignments: [[one, two, three]] }));
    server.controller.requestOrFail(
      topicNamed('pairs', { assignments: [[one, three]], configs: [{ name: 'min.insync.replicas', value: '2' }] }),
    );
    server.controller.requestOrFail(topicNamed('clicks', { assignments: [[three]] }));
    server.replaceDisk(3);
    const findings = findingsBeforeUpgrade(server);
    expect(findings.map(({ code, subjects }) => [code, ...subjects])).toEqual([
      ['PARTITION_LEADERLESS', 'clicks-0'],
      ['PARTITION_UNDER_MIN_ISR', 'pairs-0'],
      ['REPLICA_DISK_REPLACED', 'orders-0 on broker 3', 'pairs-0 on broker 3', 'clicks-0 on broker 3'],
    ]);
    const [leaderless, tooFew, replaced] = findings;
    expect(leaderless?.summary).toContain('the disks of all replicas were replaced');
    expect(tooFew?.remedy).toContain('lower min.insync.replicas');
    expect(replaced?.summary).toContain('a disk was replaced, and the data of 3 replicas was lost');
    expect(replaced?.remedy).toContain('odradek cluster features upgrade metadata 3');
    for (const { remedy } of findings) expect(remedy).not.toContain('wait until');
  });

  test('reports an election that a replaced disk prevents', async () => {
    const server = new AdminServer({ brokers: 2 });
    server.controller.requestOrFail(topicNamed('orders', { assignments: [[brokerId(2), brokerId(1)]] }));
    server.controller.requestOrFail(topicNamed('clicks', { assignments: [[brokerId(2)]] }));
    server.replaceDisk(2);
    const elect = async (election: 'preferred' | 'unclean', name: string): Promise<string | undefined> => {
      const topic = { by: 'name', name, topicId: undefined } as const;
      const command = { type: 'elect-leaders', election, topic, partitions: [], validateOnly: false } as const;
      const codecs = [electLeadersRequestCodec, electLeadersResponseCodec] as const;
      const { impossible } = await server.call('ClusterService/ElectLeaders', codecs, {
        command,
        requestId: undefined,
      });
      return impossible[0]?.message;
    };
    expect(await elect('preferred', 'orders')).toContain('the disk of broker 2 was replaced');
    server.fence(2);
    expect(await elect('unclean', 'clicks')).toContain('the disks of all brokers of the partition were replaced');
  });

  test('has one finding each for a partition with a replaced disk and a stopped broker', () => {
    const server = new AdminServer({ brokers: 3 });
    server.controller.requestOrFail(topicNamed('orders', { assignments: [[brokerId(1), brokerId(2), brokerId(3)]] }));
    server.replaceDisk(3);
    server.fence(2);
    const findings = findingsBeforeUpgrade(server);
    const about = new Map(findings.map(({ code, subjects }) => [code, subjects]));
    expect(about.get('REPLICA_DISK_REPLACED')).toEqual(['orders-0 on broker 3']);
    expect(about.get('PARTITION_UNDER_REPLICATED')).toEqual(['orders-0']);
    expect(findings.find(({ code }) => code === 'PARTITION_UNDER_MIN_ISR')?.remedy).toContain(
      'start the missing brokers',
    );
  });

  test('is good again for a partition after its brokers return', async () => {
    const server = new AdminServer({ brokers: 1 });
    server.controller.requestOrFail(topicNamed('orders'));
    server.fence(1);
    expect(codesOf(await healthOf(server))).toContain('PARTITION_LEADERLESS');
    server.controller.hear(brokerId(1), false);
    expect(codesOf(await healthOf(server))).toEqual([]);
  });
});

describe('cluster and topic configs', () => {
  const cluster: NamedResource = { scope: 'cluster' };
  const orders: NamedResource = { scope: 'topic', name: 'orders' };

  function updateOf(resource: NamedResource, configs: UpdateConfigsRequest['configs']): UpdateConfigsRequest {
    return { resource, configs, validateOnly: false, requestId: undefined };
  }

  async function valueOf(server: AdminServer, resource: NamedResource, name: string): Promise<unknown> {
    const ask = { resource, names: [name], consistency: linearizable };
    const { configs } = await server.call('ClusterService/GetConfigs', getConfigs, ask);
    expect(configs).toHaveLength(1);
    return [configs[0]?.value, configs[0]?.source];
  }

  test('a topic inherits the cluster config until it has its own value', async () => {
    const server = new AdminServer({ brokers: 1 });
    server.controller.requestOrFail(topicNamed('orders'));
    const set = (resource: NamedResource, value: string | undefined) =>
      server.call('ClusterService/UpdateConfigs', updateConfigs, updateOf(resource, [{ name: 'retention.ms', value }]));
    expect(await valueOf(server, orders, 'retention.ms')).toEqual([String(7 * 86_400_000), 'default']);
    await set(cluster, '2000');
    expect(await valueOf(server, orders, 'retention.ms')).toEqual(['2000', 'cluster']);
    await set(orders, '3000');
    expect(await valueOf(server, orders, 'retention.ms')).toEqual(['3000', 'topic']);
    await set(orders, undefined);
    expect(await valueOf(server, orders, 'retention.ms')).toEqual(['2000', 'cluster']);
  });

  test('all configs of a resource are listed by name, with descriptions', async () => {
    const server = new AdminServer({ brokers: 1 });
    const ask = { resource: cluster, names: [], consistency: linearizable };
    const { configs } = await server.call('ClusterService/GetConfigs', getConfigs, ask);
    const names = configs.map(({ name }) => name);
    expect(names).toEqual(configDefinitions.filter(({ scopes }) => scopes.includes('cluster')).map(({ name }) => name));
    expect(configs.every(({ doc }) => doc !== '')).toBe(true);
  });

  test('several config changes are applied together or not at all', async () => {
    const server = new AdminServer({ brokers: 1 });
    const before = server.controller.image;
    const changes = [
      { name: 'retention.ms', value: '2000' },
      { name: 'segment.ms', value: 'soon' },
    ];
    const refusal = await server.refusal('ClusterService/UpdateConfigs', updateConfigs[0], updateOf(cluster, changes));
    expect(refusal).toMatchObject({ reason: 'INVALID_CONFIG', violations: [{ field: 'set_configs[segment.ms]' }] });
    expect(refusal.message).toContain('the config segment.ms has the value "soon", but must be milliseconds from ');
    expect(server.controller.image).toBe(before);
  });

  test('configs of a missing resource are rejected', async () => {
    const server = new AdminServer({ brokers: 1 });
    const ask = (resource: NamedResource, names: string[] = []) =>
      server.refusal('ClusterService/GetConfigs', getConfigs[0], { resource, names, consistency: linearizable });
    expect((await ask(orders)).reason).toBe('UNKNOWN_TOPIC');
    expect((await ask({ scope: 'broker', brokerId: brokerId(7) })).reason).toBe('BROKER_NOT_REGISTERED');
    const unknown = await ask(cluster, ['retention.msec']);
    expect(unknown).toMatchObject({ reason: 'INVALID_CONFIG', violations: [{ field: 'names' }] });
    expect(unknown.message).toContain('did you mean retention.ms?');
  });

  test('the config definitions of a scope are listed, with limits and descriptions', async () => {
    const server = new AdminServer();
    const codecs = [listConfigDefinitionsRequestCodec, listConfigDefinitionsResponseCodec] as const;
    const { definitions } = await server.call('ClusterService/ListConfigDefinitions', codecs, {
      scope: 'topic',
      page: wholeList.page,
    });
    expect(definitions.map(({ name }) => name)).not.toContain('num.partitions');
    expect(definitions.find(({ name }) => name === 'min.insync.replicas')).toMatchObject({
      type: 'integer',
      minimum: '1',
      choices: ['auto'],
      defaultValue: 'auto',
    });
  });
});

describe('cluster features', () => {
  const [{ levelMax: metadataLevelMax } = { levelMax: 0 }] = featureDefinitions;
  const list = [listFeaturesRequestCodec, listFeaturesResponseCodec] as const;
  const update = [updateFeaturesRequestCodec, updateFeaturesResponseCodec] as const;

  test('each feature is listed with the active level and the levels that this node supports', async () => {
    const server = new AdminServer();
    const { features } = await server.call('ClusterService/ListFeatures', list, wholeList);
    expect(features).toMatchObject([
      { name: 'metadata', level: metadataLevelMax, levelMin: 1, levelMax: metadataLevelMax },
    ]);
  });

  test.each([
    ['warp', 1],
    ['metadata', metadataLevelMax + 1],
    ['metadata', 0],
  ])('feature %s cannot change to level %i, and stays unchanged', async (name, level) => {
    const server = new AdminServer({ brokers: 1 });
    const before = server.controller.image;
    const updates = [{ name, level, allowDowngrade: false }];
    const refusal = await server.refusal('ClusterService/UpdateFeatures', update[0], {
      updates,
      validateOnly: false,
      requestId: undefined,
    });
    expect(refusal.reason).toBe('FEATURE_UPDATE_FAILED');
    expect(server.controller.image).toBe(before);
  });
});
