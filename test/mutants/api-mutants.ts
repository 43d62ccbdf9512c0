/**
 * Planted bugs of the administrative services. `breaks` matches the name of a test.
 */
import type { Mutant } from './mutant.ts';

type Plan = Pick<Mutant, 'id' | 'bug' | 'file' | 'find' | 'replace' | 'breaks'>;

const page = 'src/api/server/list-page.ts';
const watch = 'src/api/metadata/watch.ts';
const history = 'src/api/metadata/watch.ts';
const metadataClient = 'src/api/metadata/client.ts';

const plans: readonly Plan[] = [
  {
    id: 'A01',
    bug: 'a page of a list starts with the last row of the page before',
    file: page,
    find: 'if (key === after) continue;',
    replace: '',
    breaks: /is on exactly one page/,
  },
  {
    id: 'A02',
    bug: 'a full page loses the row that did not fit',
    file: page,
    find: 'nextPageToken: pageTokenOf(String(last)) };',
    replace: 'nextPageToken: pageTokenOf(String(key)) };',
    breaks: /is on exactly one page/,
  },
  {
    id: 'A03',
    bug: 'a watcher misses changes that happen while it receives the initial state',
    file: watch,
    find: 'for (const topicId of topics) if',
    replace: 'if (this.#whole === undefined) for (const topicId of topics) if',
    breaks: /changes during the initial metadata/,
  },
  {
    id: 'A04',
    bug: 'a watcher keeps an object that was deleted',
    file: watch,
    find: 'const isRestart = !whole.isBegun;',
    replace: 'const isRestart = false;',
    breaks: /knows the metadata|a watcher that has caught up|sends all metadata/,
  },
  {
    id: 'A05',
    bug: 'a watcher that reconnects misses the first change after its last revision',
    file: history,
    find: 'if (change === undefined || change.revision <= revision) break;',
    replace: 'if (change === undefined || change.revision <= revision + 1) break;',
    breaks: /continues at the revision of a watcher|knows the metadata|a watcher that has caught up/,
  },
  {
    id: 'A06',
    bug: 'a watcher that reconnects too late gets only the changes that are still in memory',
    file: history,
    find: 'if (revision < this.#completeAfter) return undefined;',
    replace: '',
    breaks: /sends all metadata again after a long/,
  },
  {
    id: 'A07',
    bug: 'a fenced broker is listed as available for records',
    file: watch,
    find: "if (broker === undefined || broker.state === 'fenced') removedBrokerIds.push(brokerId);",
    replace: 'if (broker === undefined) removedBrokerIds.push(brokerId);',
    breaks: /sends all metadata first, and then|knows the metadata|a watcher that has caught up/,
  },
  {
    id: 'A08',
    bug: 'a read does not wait for changes that were acknowledged before it',
    file: metadataClient,
    find: 'wanted = current.value;',
    replace: '{}',
    breaks: /a linearizable read waits for changes/,
  },
  {
    id: 'A09',
    bug: 'each attempt of a request has a new request id',
    file: metadataClient,
    find: 'const id = requestId ?? uniqueIdFromBytes(this.#random.bytes(16));',
    replace: 'const id = uniqueIdFromBytes(this.#random.bytes(16));',
    breaks: /a repeated request with the same|a topic is created once when several/,
  },
  {
    id: 'A10',
    bug: 'a node answers with older metadata than the client has seen',
    file: metadataClient,
    find: 'let wanted = logIndex(metadataRevision ?? 0);',
    replace: 'let wanted = logIndex((metadataRevision ?? 0) * 0);',
    breaks: /a caller never gets older metadata|has seen more than this node has|a watcher with a newer revision/,
  },
  {
    id: 'A11',
    bug: 'an unknown enum value is read as the first value',
    file: 'src/wire/request-fields.ts',
    find: "names.get(wire ?? 0) ?? failField(field, wire ?? 0, `must be one of ${[...names.values()].join(', ')}`),",
    replace: '(names.get(wire ?? 0) ?? [...names.values()][0]) as Name,',
    breaks: /consistency/,
  },
  {
    id: 'A12',
    bug: 'the memory of a sent snapshot is not released',
    file: 'src/api/quorum/streams.ts',
    find: 'open -= 1;',
    replace: '',
    breaks: /the snapshot of every node is the complete/,
  },
];

const streamPlans: readonly Plan[] = [
  {
    id: 'A13',
    bug: 'a fetch stream reads more than the credit of its client',
    file: 'src/api/log/fetch-stream.ts',
    find: '...this.#options }), creditBytes)',
    replace: '...this.#options }))',
    breaks: /a blocked reader delays only/,
  },
  {
    id: 'A14',
    bug: 'records of a closed subscription are still sent',
    file: 'src/api/log/fetch-stream.ts',
    find: `    this.#removeSubscription(subscription);
    this.#replies = this.#replies.filter((reply) => reply.subscription !== subscription);`,
    replace: '    this.#subscriptions.delete(nameOf(subscription.partition));',
    breaks: /a new subscription continues/,
  },
  {
    id: 'A15',
    bug: 'a produce stream that the client has half-closed ends before its requests are answered',
    file: 'src/api/log/produce-stream.ts',
    find: 'if (this.#isClosed || !this.#hasEnded || this.#waiting > 0) return;',
    replace: 'if (this.#isClosed || !this.#hasEnded) return;',
    breaks: /requests in flight are answered/,
  },
  {
    id: 'A16',
    bug: 'record streams stay open while their node stops',
    file: 'src/node/node.ts',
    find: '    this.#streams.close();\n',
    replace: '',
    breaks: /the end of a leadership is reported|a leader that transfers leadership names/,
  },
];

export const apiMutants: readonly Mutant[] = [
  ...plans.map((plan) => ({
    ...plan,
    tests: ['test/api', 'test/wire/api/admin-messages.test.ts', 'test/node/admin-services.test.ts'],
  })),
  {
    id: 'A30',
    bug: 'one connection may use all calls that a node can serve',
    file: 'src/api/server/services.ts',
    find: 'if (ofConnection >= Math.max(callsPerConnectionMin, free / connectionPart))',
    replace: 'if (ofConnection >= free)',
    breaks: /connections with the maximum/,
    tests: ['test/api/server/service-table.test.ts'],
  },
  {
    id: 'A31',
    bug: 'clients may use the calls that are reserved for health checks and other nodes',
    file: 'src/api/server/services.ts',
    find: 'const reserved = mayUseReserve ? 0 : Math.floor(this.#openMax / reservedPart);',
    replace: 'const reserved = 0;',
    breaks: /when clients use all calls, health/,
    tests: ['test/api/server/service-table.test.ts'],
  },
  ...streamPlans.map((plan) => ({ ...plan, tests: ['test/node/log-streams.test.ts'] })),
  {
    id: 'A17',
    bug: 'the node setting for automatic topic creation overrides the cluster config',
    file: 'src/api/metadata/auto-create.ts',
    find: ' && !configsSetOn(image, cluster).has(configName)',
    replace: '',
    tests: ['test/node/dynamic-configs.test.ts'],
    breaks: /auto\.create\.topics\.enable/,
  },
  {
    id: 'A18',
    bug: 'a node with the data folder of a voter also starts a broker',
    file: 'src/node/start.ts',
    find: "if (names.includes(brokerFolder)) roles.push('broker');",
    replace: "roles.push('broker');",
    tests: ['test/node/config.test.ts'],
    breaks: /a node without the roles setting/,
  },
  {
    id: 'A32',
    bug: 'without a quorum leader, cluster health reports the brokers that were fenced before the outage',
    file: 'src/api/cluster/health-findings.ts',
    find: "hasLeader ? state === 'fenced' : silentNodes.has(brokerId),",
    replace: "state === 'fenced',",
    tests: ['test/api/cluster/service.test.ts'],
    breaks: /without a quorum, names the stopped voters and brokers/,
  },
  {
    id: 'A33',
    bug: 'cluster health does not report a broker without a Kafka listener',
    file: 'src/api/cluster/health-findings.ts',
    find: 'brokers.every(({ endpoints }) => endpoints.kafka === undefined)',
    replace: 'brokers.some(({ endpoints }) => endpoints.kafka === undefined)',
    tests: ['test/api/cluster/service.test.ts'],
    breaks: /names the active brokers without a Kafka listener/,
  },
  {
    id: 'A39',
    bug: 'the first group cannot start while one of three brokers is stopped',
    file: 'src/api/group/coordinator-topics.ts',
    find: 'const activeBrokersMin = 2;',
    replace: 'const activeBrokersMin = 3;',
    tests: ['test/client/first-coordinator.test.ts'],
    breaks: /start while one of three brokers is stopped/,
  },
];
