import { describe, expect, test } from 'vitest';
import { OrderedMap } from '../../src/base/ordered-map.ts';
import { AccessRules, aclKey, type Acl, type ScramCredential } from '../../src/metadata/access.ts';
import type { UpdateAcls } from '../../src/metadata/commands.ts';
import { DecisionHarness } from './decide-fixture.ts';

/** Parses `allow alice read topic orders*`. */
function aclOf(written: string): Acl {
  const [permission, user, operation, resource, pattern] = written.split(' ') as [never, string, never, never, string];
  return { permission, user, operation, resource, pattern };
}

function rulesOf(...written: readonly string[]): AccessRules {
  const acls = OrderedMap.empty<string, Acl>().edit();
  for (const acl of written.map(aclOf)) acls.set(aclKey(acl), acl);
  return new AccessRules(acls.finish());
}

function reads(rules: AccessRules, user: string, name: string): boolean {
  return rules.allows(user, { operation: 'read', resource: 'topic', name });
}

describe('ACLs', () => {
  test('nothing is allowed without an ACL', () => {
    expect(reads(rulesOf(), 'alice', 'orders')).toBe(false);
    const other = rulesOf(
      'allow bob read topic orders',
      'allow alice read group orders',
      'allow alice write topic orders',
    );
    expect(reads(other, 'alice', 'orders')).toBe(false);
  });

  test('a pattern is a whole name, or the start of a name before a star', () => {
    const rules = rulesOf('allow alice read topic orders', 'allow alice read topic shop-*');
    expect(
      ['orders', 'orders2', 'order', 'shop-', 'shop-a', 'shop'].filter((name) => reads(rules, 'alice', name)),
    ).toEqual(['orders', 'shop-', 'shop-a']);
  });

  test('an ACL for all users applies to each user', () => {
    expect(reads(rulesOf('allow * read topic *'), 'alice', 'orders')).toBe(true);
  });

  test('an ACL that denies an operation takes precedence', () => {
    const rules = rulesOf('allow alice all topic *', 'deny * read topic secret-*');
    expect(reads(rules, 'alice', 'orders')).toBe(true);
    expect(reads(rules, 'alice', 'secret-plans')).toBe(false);
  });

  test('a user has access to all topics only if no ACL denies the access to some topics', () => {
    const allowed = rulesOf('allow alice describe topic *', 'allow bob describe topic o*');
    expect(allowed.allowsAll('alice', 'describe', 'topic')).toBe(true);
    expect(allowed.allowsAll('bob', 'describe', 'topic')).toBe(false);
    const denied = rulesOf('allow alice describe topic *', 'deny * all topic secret-*');
    expect(denied.allowsAll('alice', 'describe', 'topic')).toBe(false);
  });

  test('a client that reads or writes a topic can describe the topic, and not the other way round', () => {
    const describeOrders = { operation: 'describe', resource: 'topic', name: 'orders' } as const;
    expect(rulesOf('allow alice read topic orders').allows('alice', describeOrders)).toBe(true);
    expect(reads(rulesOf('allow alice describe topic orders'), 'alice', 'orders')).toBe(false);
  });
});

function update(added: readonly string[], removed: readonly string[] = []): UpdateAcls {
  return { type: 'update-acls', added: added.map(aclOf), removed: removed.map(aclOf), validateOnly: false };
}

const credential: ScramCredential = {
  user: 'alice',
  mechanism: 'SCRAM-SHA-256',
  salt: new Uint8Array(8),
  iterations: 4096,
  storedKey: new Uint8Array(32),
  serverKey: new Uint8Array(32),
};

function harnessAt(level: number): DecisionHarness {
  const harness = new DecisionHarness();
  harness.replay([{ type: 'feature-level-set', name: 'metadata', level }]);
  return harness;
}

describe('commands for ACLs and passwords', () => {
  test('ACLs are added and removed, and a repeated command changes nothing', () => {
    const harness = harnessAt(6);
    const orders = 'allow alice read topic orders';
    expect(harness.request(update([orders, 'deny * all cluster *']))).toEqual({ type: 'access-updated' });
    expect([...harness.image.acls.values()]).toHaveLength(2);
    expect(harness.decide(update([orders]))).toMatchObject({ ok: true, value: { records: [] } });
    harness.request(update([], [orders]));
    expect([...harness.image.acls.values()]).toEqual([aclOf('deny * all cluster *')]);
  });

  test.each([
    'allow al/ice read topic orders',
    'allow alice read topic or*ders',
    'allow alice read topic **',
    'allow alice alter cluster kafka',
  ])('the ACL %s is not valid', (written) => {
    expect(harnessAt(6).request(update([written]))).toMatchObject({ type: 'invalid', field: 'added' });
  });

  test('M18: neither ACLs nor passwords are written below level 6 of the feature metadata', () => {
    const harness = harnessAt(5);
    const refusal = { type: 'feature-level-too-low', name: 'metadata', level: 6, current: 5 };
    expect(harness.request(update(['allow alice read topic orders']))).toEqual(refusal);
    const command = { type: 'update-credentials', credentials: [credential], removed: [] } as const;
    expect(harness.request(command)).toEqual(refusal);
  });

  test('M18: quotas for requests and connections are written only from level 9 of the feature metadata on', () => {
    const quota = { user: 'alice', produceBytesPerSecond: undefined, fetchBytesPerSecond: undefined };
    const limits = [{ requestsPerSecond: 10 }, { connectionsMax: 10 }];
    for (const limit of limits) {
      const command = { type: 'set-quota', quota: { ...quota, ...limit } } as const;
      const refusal = { type: 'feature-level-too-low', name: 'metadata', level: 9, current: 6 };
      expect(harnessAt(6).request(command)).toEqual(refusal);
      const harness = harnessAt(9);
      harness.request(command);
      expect([...harness.image.quotas.values()]).toEqual([command.quota]);
    }
    expect(harnessAt(9).request({ type: 'set-quota', quota: { ...quota, connectionsMax: 0 } })).toMatchObject({
      type: 'invalid',
      field: 'quota',
    });
  });

  test('a password is replaced and removed', () => {
    const harness = harnessAt(6);
    harness.request({ type: 'update-credentials', credentials: [credential], removed: [] });
    const newer = { ...credential, iterations: 8192 };
    harness.request({ type: 'update-credentials', credentials: [newer], removed: [] });
    expect([...harness.image.credentials.values()]).toEqual([newer]);
    harness.request({ type: 'update-credentials', credentials: [], removed: [credential] });
    expect(harness.image.credentials.size).toBe(0);
  });

  test('a quota without limits deletes the quota of the user', () => {
    const harness = harnessAt(6);
    const quota = { user: 'alice', produceBytesPerSecond: 4096, fetchBytesPerSecond: undefined };
    harness.request({ type: 'set-quota', quota });
    expect([...harness.image.quotas.values()]).toEqual([quota]);
    harness.request({ type: 'set-quota', quota: { ...quota, produceBytesPerSecond: undefined } });
    expect(harness.image.quotas.size).toBe(0);
    expect(harness.request({ type: 'set-quota', quota: { ...quota, produceBytesPerSecond: 1 } })).toMatchObject({
      type: 'invalid',
      field: 'quota',
    });
  });

  test('quotas that a record cannot contain are rejected', () => {
    for (const produceBytesPerSecond of [2 ** 53, Number.NaN, Infinity]) {
      const quota = { user: 'alice', produceBytesPerSecond, fetchBytesPerSecond: undefined };
      expect(harnessAt(6).request({ type: 'set-quota', quota })).toMatchObject({ type: 'invalid', field: 'quota' });
    }
  });

  test('a command cannot remove more passwords than a cluster can have', () => {
    const removed = Array.from({ length: 10_001 }, () => credential);
    const refusal = { type: 'limit-reached', limit: 'credentialsMax' };
    expect(harnessAt(6).request({ type: 'update-credentials', credentials: [], removed })).toMatchObject(refusal);
  });

  test('password hashes with few iterations or of a wrong length are rejected', () => {
    const harness = harnessAt(6);
    for (const invalid of [{ iterations: 1 }, { storedKey: new Uint8Array(31) }, { salt: new Uint8Array(0) }])
      expect(
        harness.request({ type: 'update-credentials', credentials: [{ ...credential, ...invalid }], removed: [] }),
      ).toMatchObject({ type: 'invalid' });
  });
});
