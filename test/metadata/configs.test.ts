import { describe, expect, test } from 'vitest';
import { groupId } from '../../src/base/ids.ts';
import { checkConfigValue, configDefinitions, configValue, findConfigDefinition } from '../../src/metadata/configs.ts';
import { groupConfigsLevel } from '../../src/metadata/features.ts';
import { groupsWithConfigs } from '../../src/metadata/image.ts';
import { metadataLimits } from '../../src/metadata/limits.ts';
import { imageOf, snapshotOf } from '../../src/metadata/snapshot.ts';
import { DecisionHarness } from './decide-fixture.ts';

test('every config has a valid default, a description of its own, and a place in the order of names', () => {
  const names = configDefinitions.map(({ name }) => name);
  expect(names).toEqual([...new Set(names)].sort());
  for (const definition of configDefinitions) {
    expect(checkConfigValue(definition, definition.defaultValue), definition.name).toEqual({ ok: true });
    expect(definition.doc, definition.name).toMatch(/^[A-Z].{20,}\.$/);
    expect(definition.scopes.length, definition.name).toBeGreaterThan(0);
  }
});

test.each([
  ['retention.ms', ['-1', '0', '1', '9007199254740991'], ['', '-2', '1.5', '01', '1e3', '9007199254740992', ' 1', 'x']],
  ['min.insync.replicas', ['1', '32', 'auto'], ['0', '33', 'Auto', '']],
  ['min.cleanable.dirty.ratio', ['0', '1', '0.5', '0.000001'], ['1.1', '-0.1', '.5', '', '50%', '0.5e-1']],
  ['durability', ['flushed', 'replicated'], ['FLUSHED', '', 'none']],
])('config %s accepts its documented values only', (name, good, bad) => {
  const definition = findConfigDefinition(name);
  if (definition === undefined) throw new Error(`no config ${name}`);
  for (const value of good) expect(checkConfigValue(definition, value), value).toEqual({ ok: true });
  for (const value of bad) expect(checkConfigValue(definition, value), value).toMatchObject({ ok: false });
});

test('an invalid value is rejected with the valid values', () => {
  const definition = findConfigDefinition('min.insync.replicas');
  if (definition === undefined) throw new Error('no such config');
  expect(checkConfigValue(definition, 'many')).toEqual({ ok: false, problem: 'a whole number from 1 to 32 or auto' });
});

describe('the configs of a group', () => {
  const name = 'group.consumer.session.timeout.ms';
  const set = (group: string, value: string | undefined, configName = name) => {
    const resource = { scope: 'group', groupId: groupId(group) } as const;
    return { type: 'update-configs', resource, configs: [{ name: configName, value }], validateOnly: false } as const;
  };

  function harnessAt(level: number): DecisionHarness {
    const harness = new DecisionHarness();
    harness.replay([{ type: 'feature-level-set', name: 'metadata', level }]);
    return harness;
  }

  test('override the configs of the cluster, also after the metadata is restored from a snapshot', () => {
    const harness = harnessAt(groupConfigsLevel);
    const valueOf = (group: string, image = harness.image) =>
      configValue(image, { scope: 'group', groupId: groupId(group) }, name);
    harness.request({ ...set('orders', '50000'), resource: { scope: 'cluster' } });
    expect(harness.request(set('orders/eu', '60000'))).toEqual({ type: 'configs-updated' });
    expect([valueOf('orders/eu'), valueOf('orders')]).toEqual(['60000', '50000']);
    expect(valueOf('orders/eu', imageOf(snapshotOf(harness.image)))).toBe('60000');
    harness.request(set('orders/eu', undefined));
    expect(valueOf('orders/eu')).toBe('50000');
    expect(groupsWithConfigs(harness.image)).toEqual([]);
  });

  test('M18: are written only from level 10 of the feature metadata on', () => {
    const refusal = { type: 'feature-level-too-low', name: 'metadata', level: 10, current: 9 };
    expect(harnessAt(9).request(set('orders', '60000'))).toEqual(refusal);
  });

  test('are limited to configs of groups, and to a number of groups', () => {
    const harness = harnessAt(groupConfigsLevel);
    expect(harness.request(set('orders', '1', 'retention.ms'))).toMatchObject({ type: 'config-not-settable' });
    const max = metadataLimits.groupsWithConfigsMax;
    harness.replay(
      Array.from({ length: max }, (_, at) => {
        const resource = { scope: 'group', groupId: groupId(`group-${at}`) } as const;
        return { type: 'config-set', resource, name, value: '60000' } as const;
      }),
    );
    expect(harness.request(set('orders', '60000'))).toEqual({
      type: 'limit-reached',
      limit: 'groupsWithConfigsMax',
      max,
    });
    expect(harness.request(set('group-1', '50000'))).toEqual({ type: 'configs-updated' });
  });
});
