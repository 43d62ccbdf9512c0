/**
 * Decisions about configs and feature levels.
 */
import { brokerId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type {
  ConfigChange,
  DecideContext,
  DecisionResult,
  FeatureUpdate,
  MetadataRefusal,
  UpdateConfigs,
  UpdateFeatures,
} from './commands.ts';
import { checkConfigValue, configsSetOn, findConfigDefinition } from './configs.ts';
import {
  canLower,
  groupConfigsLevel,
  hasMetadataLevel,
  includesLevel,
  rangeOf,
  type FeatureDefinition,
} from './features.ts';
import {
  configKey,
  groupsWithConfigs,
  type BrokerImage,
  type ConfigResource,
  type ConfigScope,
  type FeatureRange,
  type MetadataImage,
} from './image.ts';
import { kafkaConfigs, kafkaTypeTexts } from './kafka-configs.ts';
import { storedSpelling } from './kafka-spelling.ts';
import { clearEligible } from './leader-election.ts';
import { metadataLimits } from './limits.ts';
import type { MetadataRecord } from './records.ts';

export function decideUpdateConfigs(image: MetadataImage, { resource, configs }: UpdateConfigs): DecisionResult {
  if (resource.scope === 'broker' && !image.brokers.has(resource.brokerId))
    return refused({ type: 'broker-not-found', brokerId: resource.brokerId });
  const problem = resource.scope === 'group' ? findGroupProblem(image, resource) : undefined;
  if (problem !== undefined) return refused(problem);
  if (configs.length === 0)
    return refused({ type: 'invalid', field: 'configs', why: 'the request contains no configs' });
  const checked = checkConfigChanges(configs, resource.scope);
  if (!checked.ok) return checked;
  const records = configRecords(image, resource, configs);
  const cleared = changesInSyncMin(records) ? clearEligible(image, () => true) : [];
  return ok({ answer: { type: 'configs-updated' }, records: [...records, ...cleared] });
}

function findGroupProblem(image: MetadataImage, group: ConfigResource): MetadataRefusal | undefined {
  const level = checkMetadataLevel(image, groupConfigsLevel);
  if (!level.ok) return level.problem;
  const { groupsWithConfigsMax: max } = metadataLimits;
  const isNew = !image.configs.has(configKey(group));
  return isNew && groupsWithConfigs(image).length >= max
    ? { type: 'limit-reached', limit: 'groupsWithConfigsMax', max }
    : undefined;
}

export function checkConfigChanges(
  changes: readonly ConfigChange[],
  scope: ConfigScope,
  partitionCount = 1,
): Result<void, MetadataRefusal> {
  const { configValueLengthMax, configValueLengthPerPartitionMax } = metadataLimits;
  const lengthMax = Math.min(configValueLengthMax, configValueLengthPerPartitionMax * Math.max(1, partitionCount));
  const names = new Set<string>();
  for (const { name, value } of changes) {
    if (names.has(name))
      return refused({ type: 'invalid', field: 'configs', why: `the request contains the config ${name} twice` });
    names.add(name);
    const kafkaConfig = kafkaConfigs.get(name);
    const definition = findConfigDefinition(name);
    const scopes = (definition ?? kafkaConfig)?.scopes;
    if (scopes === undefined) return refused({ type: 'unknown-config', name });
    if (!scopes.includes(scope)) return refused({ type: 'config-not-settable', name, scopes });
    if (value !== undefined && value.length > lengthMax) {
      const why = `the value of the config ${name} has ${value.length} characters, but only ${lengthMax} are allowed`;
      return refused({ type: 'invalid', field: 'configs', why });
    }
    if (kafkaConfig?.format.test(value ?? kafkaConfig.defaultValue) === false)
      return refused({ type: 'invalid-config', name, value: value ?? '', why: kafkaTypeTexts[kafkaConfig.type] });
    if (definition === undefined) continue;
    const fits = value === undefined ? ok(undefined) : checkConfigValue(definition, storedSpelling(definition, value));
    if (!fits.ok) return refused({ type: 'invalid-config', name, value: value ?? '', why: fits.problem });
  }
  return ok(undefined);
}

export function changesInSyncMin(records: readonly MetadataRecord[]): boolean {
  return records.some((record) => record.type === 'config-set' && record.name === 'min.insync.replicas');
}

/** Returns the records for config changes that the caller has already validated. */
export function configRecords(
  image: MetadataImage,
  resource: ConfigResource,
  changes: readonly ConfigChange[],
): readonly MetadataRecord[] {
  const own = configsSetOn(image, resource);
  return changes
    .map(withStoredSpelling)
    .filter(({ name, value }) => own.get(name) !== value)
    .map(({ name, value }) => ({ type: 'config-set', resource, name, value }));
}

function withStoredSpelling({ name, value }: ConfigChange): ConfigChange {
  const definition = findConfigDefinition(name);
  return { name, value: definition === undefined || value === undefined ? value : storedSpelling(definition, value) };
}

/**
 * Returns the records that set the feature levels of a new cluster. A new cluster starts at the highest levels that
 * this release supports.
 */
export function decideFirstFeatures(features: readonly FeatureDefinition[]): readonly MetadataRecord[] {
  return features.map(({ name, levelMax }) => ({ type: 'feature-level-set', name, level: levelMax }));
}

export function decideUpdateFeatures(
  image: MetadataImage,
  command: UpdateFeatures,
  context: DecideContext,
): DecisionResult {
  const records: MetadataRecord[] = [];
  const names = new Set<string>();
  for (const update of command.updates) {
    if (names.has(update.name))
      return refused({
        type: 'invalid',
        field: 'updates',
        why: `the request contains the feature ${update.name} twice`,
      });
    names.add(update.name);
    const problem = findProblem(image, update, context);
    if (problem !== undefined) return refused(problem);
    const { name, level } = update;
    if (levelOf(image, name) !== level) records.push({ type: 'feature-level-set', name, level });
  }
  if (names.size === 0) return refused({ type: 'invalid', field: 'updates', why: 'the request contains no features' });
  return ok({ answer: { type: 'features-updated' }, records });
}

export type LevelTooLow = Extract<MetadataRefusal, { type: 'feature-level-too-low' }>;

export function checkMetadataLevel(image: MetadataImage, level: number): Result<void, LevelTooLow> {
  if (hasMetadataLevel(image, level)) return ok(undefined);
  const current = image.features.get('metadata') ?? 0;
  return refused({ type: 'feature-level-too-low', name: 'metadata', level, current });
}

export function checkBrokerFeatures(
  image: MetadataImage,
  { brokerId, features }: Pick<BrokerImage, 'brokerId' | 'features'>,
): Result<void, MetadataRefusal> {
  for (const [name, level] of image.features.entries()) {
    const range = rangeOf(features, name);
    if (!includesLevel(range, level)) return refused(unsupported(range, { level, brokerId }));
  }
  return ok(undefined);
}

function findProblem(
  image: MetadataImage,
  { name, level, allowDowngrade }: FeatureUpdate,
  { features: definitions, peerMetadataLevels }: DecideContext,
): MetadataRefusal | undefined {
  const definition = definitions.find((candidate) => candidate.name === name);
  if (definition === undefined) return { type: 'unknown-feature', name };
  if (!includesLevel(definition, level)) return unsupported(definition, { level, brokerId: undefined });
  const current = levelOf(image, name);
  if (level < current && !(allowDowngrade && canLower(definition, current)))
    return { type: 'downgrade-not-allowed', name, level, current };
  for (const { brokerId, features } of image.brokers.values()) {
    const range = rangeOf(features, name);
    if (!includesLevel(range, level)) return unsupported(range, { level, brokerId });
  }
  if (name !== 'metadata') return undefined;
  for (const [voterId, levelMax] of peerMetadataLevels())
    if (level > levelMax) return unsupported({ ...definition, levelMax }, { level, brokerId: brokerId(voterId) });
  return undefined;
}

function unsupported(
  { name, levelMin, levelMax }: FeatureRange,
  { level, brokerId }: { level: number; brokerId: BrokerImage['brokerId'] | undefined },
): MetadataRefusal {
  return { type: 'unsupported-feature-level', name, level, levelMin, levelMax, brokerId };
}

function levelOf(image: MetadataImage, name: string): number {
  return image.features.get(name) ?? 0;
}
