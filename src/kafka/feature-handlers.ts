/**
 * The features of the cluster. A feature is a format that the cluster uses only when all nodes support it.
 */
import { updatePaths } from '../api/metadata/topic-service.ts';
import { featureDefinitions, transactionVersion2Level } from '../metadata/features.ts';
import { adminErrorCode, kafkaErrors, messageForKafka } from './errors.ts';
import { contextWithin, handle, type KafkaCall, type ServedApi } from './handler.ts';
import { updateFeaturesApi } from './messages/cluster.ts';
import type { apiVersionsApi } from './messages/metadata.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

/**
 * Starting with this version of UpdateFeatures, requests contain the field `upgradeType` instead of `allowDowngrade`.
 */
const upgradeTypeFrom = 1;
const upgrade = 1;
/** Up to this version of UpdateFeatures, the response has a result for each feature. */
const resultsUntil = 1;

type Features = Pick<
  ResponseOf<typeof apiVersionsApi>,
  'supportedFeatures' | 'finalizedFeatures' | 'finalizedFeaturesEpoch'
>;

/** A feature of Kafka. In Odradek, its level is derived from the level of the feature `metadata`. */
const transactionVersion = 'transaction.version';
/**
 * The minimum version of each feature must be at least 1. With ApiVersions v3, some clients reject a response in which
 * the minimum is 0.
 */
const supportedFeatures = [
  ...featureDefinitions.map(({ name, levelMin, levelMax }) => ({ name, minVersion: levelMin, maxVersion: levelMax })),
  { name: transactionVersion, minVersion: 1, maxVersion: 2 },
];

/** Returns the features for the response to ApiVersions. */
export function describeFeatures({ metadata }: KafkaCall): Features {
  const known = metadata.find();
  const features = known.ok ? [...known.value.image.features.entries()] : [];
  const metadataLevel = new Map(features).get('metadata') ?? 0;
  const transactionLevel = metadataLevel >= transactionVersion2Level ? 2 : 1;
  return {
    supportedFeatures,
    finalizedFeatures: [...features, [transactionVersion, transactionLevel] as const].map(([name, level]) => {
      return { name, minVersionLevel: level, maxVersionLevel: level };
    }),
    // Clients use the features from the response with the highest epoch. The level of `metadata` can serve as the
    // epoch, because this level never decreases.
    finalizedFeaturesEpoch: metadataLevel,
  };
}

async function updateFeatures(
  call: KafkaCall,
  { featureUpdates, timeoutMs, validateOnly }: RequestOf<typeof updateFeaturesApi>,
): Promise<ResponseOf<typeof updateFeaturesApi>> {
  const updates = featureUpdates.map(({ feature, maxVersionLevel, allowDowngrade, upgradeType }) => ({
    name: feature,
    level: Math.max(0, maxVersionLevel),
    allowDowngrade: call.version < upgradeTypeFrom ? allowDowngrade : upgradeType !== upgrade,
  }));
  const command = { type: 'update-features', updates, validateOnly } as const;
  const context = contextWithin(call, timeoutMs);
  const made = await call.metadata.change(context, 'features-updated', {
    command,
    requestId: undefined,
    paths: updatePaths,
  });
  if (!made.ok) {
    const { error, message } = made.problem;
    const errorCode = error === 'feature-update-failed' ? kafkaErrors.invalidUpdateVersion : adminErrorCode({ error });
    return { errorCode, errorMessage: messageForKafka(message), results: [] };
  }
  // This node waits until its copy of the metadata contains the change, so that the client's next request sees it.
  await call.metadata.read({ ...context, metadataRevision: made.value.revision }, 'local');
  const results = call.version > resultsUntil ? [] : featureUpdates.map(({ feature }) => ({ feature, ...succeeded }));
  return { ...succeeded, results };
}

const succeeded = { errorCode: kafkaErrors.none, errorMessage: null } as const;

export const featureApis: readonly ServedApi[] = [handle(updateFeaturesApi, updateFeatures, { needsController: true })];
