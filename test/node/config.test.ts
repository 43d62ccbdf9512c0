import { expect, test } from 'vitest';
import { nodeId, voterId } from '../../src/base/ids.ts';
import { checkNodeConfig, type NodeConfig } from '../../src/node/config.ts';
import { rolesOfData } from '../../src/node/start.ts';
import { testCompaction } from '../broker/compaction-settings.ts';

const good: NodeConfig = {
  nodeId: nodeId(1),
  roles: ['quorum'],
  rack: undefined,
  catchUpBytesPerSecond: 32_000_000,
  maintenanceRates: { scrub: { bytesPerSecond: 4_000_000, roundMs: 3_000 }, compaction: testCompaction },
  diskReserveBytes: 0,
  version: '0.1.0',
  apiListen: '127.0.0.1:7081',
  httpListen: undefined,
  metricsByPartition: true,
  peerListen: '[::1]:7181',
  apiAdvertised: undefined,
  peerAdvertised: undefined,
  voters: [
    { voterId: voterId(1), peerEndpoint: '127.0.0.1:7181' },
    { voterId: voterId(2), peerEndpoint: '127.0.0.1:7182' },
  ],
  electionTiming: { heartbeatMs: 100, electionTimeoutMsMin: 300, electionTimeoutMsMax: 600 },
  topicsOnFirstUse: false,
  messageBytesMax: 8 * 1024 * 1024,
  connectionsMax: 4096,
  memory: { connectionBytesMax: 64 * 1024 * 1024, listenerBytesMax: 512 * 1024 * 1024 },
  callsOpenMax: 1024,
  stopGraceMs: 5000,
  insecureNetworkAllowed: false,
};

function problemsOf(change: Partial<NodeConfig>): string {
  const rules = checkNodeConfig({ ...good, ...change });
  return rules.ok ? '' : rules.problem.join('\n');
}

test('a valid configuration is accepted, for a single voter and for one of several', () => {
  expect(problemsOf({})).toBe('');
  expect(problemsOf({ voters: [] })).toBe('');
});

test('a listener on a public address without TLS is rejected unless the insecure setting allows it', () => {
  expect(problemsOf({ apiListen: '0.0.0.0:7081' })).toContain('0.0.0.0:7081 can be reached from other machines');
  expect(problemsOf({ peerListen: 'node1.example:7181' })).toContain('set security.path');
  expect(problemsOf({ apiListen: 'node1.example:7081', insecureNetworkAllowed: true })).toBe('');
  expect(problemsOf({ apiListen: 'node1.example:7081', securityPath: './security' })).toBe('');
});

test('a node that listens on all addresses needs an advertised address', () => {
  const open = { apiListen: '0.0.0.0:7081', peerListen: '[::]:7181', insecureNetworkAllowed: true };
  expect(problemsOf(open)).toBe(
    'other machines cannot connect to 0.0.0.0:7081; set api.advertise to the address of this node',
  );
  expect(problemsOf({ ...open, voters: [] })).toContain('cannot connect to [::]:7181');
  expect(problemsOf({ ...open, apiAdvertised: 'node1.example:7081' })).toBe('');
});

test('a broker without the voter role needs a voter address, and is not a voter itself', () => {
  const brokerOnly = { roles: ['broker'], nodeId: nodeId(3) } as const;
  expect(problemsOf(brokerOnly)).toBe('');
  expect(problemsOf({ ...brokerOnly, voters: [] })).toContain('needs the address of a voter');
  expect(problemsOf({ ...brokerOnly, nodeId: nodeId(2) })).toContain(
    'has only the broker role, but its id is in quorum.voters',
  );
  expect(problemsOf({ roles: [] })).toContain('a node needs a role');
});

test('a voter list without this voter, or with a duplicate voter, is rejected', () => {
  expect(problemsOf({ nodeId: nodeId(3) })).toContain('node 3 is not in quorum.voters, which contains 1, 2');
  expect(problemsOf({ voters: [...good.voters, ...good.voters] })).toContain('contains a node id twice');
});

test('timings that would cause needless elections are rejected', () => {
  const timing = good.electionTiming;
  expect(problemsOf({ electionTiming: { ...timing, heartbeatMs: 200 } })).toContain('less than 2 heartbeats');
  expect(problemsOf({ electionTiming: { ...timing, electionTimeoutMsMax: 300 } })).toContain(
    'start elections at the same time',
  );
});

test('a node without the roles setting keeps the roles of its data folder, and a new one has both', () => {
  expect(rolesOfData([])).toEqual(['quorum', 'broker']);
  expect(rolesOfData(['lost+found'])).toEqual(['quorum', 'broker']);
  expect(rolesOfData(['quorum'])).toEqual(['quorum']);
  expect(rolesOfData(['broker'])).toEqual(['broker']);
  expect(rolesOfData(['broker', 'quorum'])).toEqual(['quorum', 'broker']);
});
