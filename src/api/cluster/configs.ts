/**
 * The methods of odradek.v1.ClusterService for configs and features.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import { findTopic, type MetadataCommand } from '../../metadata/commands.ts';
import {
  configDefinitions,
  effectiveConfig,
  effectiveConfigs,
  findConfigDefinition,
  type ConfigDefinition,
  type EffectiveConfig,
} from '../../metadata/configs.ts';
import { featureDefinitions } from '../../metadata/features.ts';
import type { ConfigResource, MetadataImage } from '../../metadata/image.ts';
import {
  getConfigsRequestCodec,
  getConfigsResponseCodec,
  listConfigDefinitionsRequestCodec,
  listConfigDefinitionsResponseCodec,
  listFeaturesRequestCodec,
  listFeaturesResponseCodec,
  updateConfigsRequestCodec,
  updateConfigsResponseCodec,
  updateFeaturesRequestCodec,
  updateFeaturesResponseCodec,
  type ConfigEntry,
  type NamedResource,
  type ShownConfigDefinition,
  type UpdateConfigsRequest,
} from '../../wire/api/configs.ts';
import type { MetadataClient } from '../metadata/client.ts';
import { unknownBroker, unknownConfig, unknownTopic } from '../metadata/problems.ts';
import { updatePaths } from '../metadata/topic-service.ts';
import { checkAccess, configAccess } from '../server/access.ts';
import { pageOfFixed } from '../server/list-page.ts';
import { unaryMethod } from '../server/methods.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';

export function configMethods(metadata: MetadataClient) {
  return {
    GetConfigs: unaryMethod(getConfigsRequestCodec, getConfigsResponseCodec, async (context, request) => {
      const image = await metadata.read(context, request.consistency);
      if (!image.ok) return image;
      const resource = findResource(context, image.value, request.resource);
      if (!resource.ok) return resource;
      const configs = configsOf(image.value, resource.value, request.names);
      return configs.ok ? ok({ configs: configs.value.map(entryOf), revision: image.value.revision }) : configs;
    }),
    UpdateConfigs: unaryMethod(updateConfigsRequestCodec, updateConfigsResponseCodec, async (context, request) => {
      const { requestId, resource } = request;
      const type = resource.scope === 'topic' ? 'topic-updated' : 'configs-updated';
      const paths = { ...updatePaths, name: 'resource.name' };
      const made = await metadata.change(context, type, { command: commandOf(request), requestId, paths });
      return made.ok ? ok({ revision: made.value.revision }) : made;
    }),
    ListConfigDefinitions: unaryMethod(
      listConfigDefinitionsRequestCodec,
      listConfigDefinitionsResponseCodec,
      (_context, { scope, page }) => {
        const selected = configDefinitions.filter(({ scopes }) => scope === undefined || scopes.includes(scope));
        const { rows, nextPageToken } = pageOfFixed(selected, page);
        return ok({ definitions: rows.map(shownDefinition), nextPageToken });
      },
    ),
    ListFeatures: unaryMethod(listFeaturesRequestCodec, listFeaturesResponseCodec, async (context, request) => {
      const image = await metadata.read(context, request.consistency);
      if (!image.ok) return image;
      const { features, revision } = image.value;
      const { rows, nextPageToken } = pageOfFixed(featureDefinitions, request.page);
      const shown = rows.map((feature) => ({ ...feature, level: features.get(feature.name) ?? 0 }));
      return ok({ features: shown, nextPageToken, revision });
    }),
    UpdateFeatures: unaryMethod(updateFeaturesRequestCodec, updateFeaturesResponseCodec, async (context, request) => {
      const { updates, validateOnly, requestId } = request;
      const command = { type: 'update-features', updates, validateOnly } as const;
      const made = await metadata.change(context, 'features-updated', { command, requestId, paths: updatePaths });
      return made.ok ? ok({ revision: made.value.revision }) : made;
    }),
  };
}

/**
 * Returns the command that changes the configs: `update-topic` for a topic, and `update-configs` for all other
 * resources.
 */
export function commandOf({
  resource,
  configs,
  validateOnly,
}: Omit<UpdateConfigsRequest, 'requestId'>): MetadataCommand {
  if (resource.scope !== 'topic') return { type: 'update-configs', resource, configs, validateOnly };
  return {
    type: 'update-topic',
    topic: { by: 'name', name: resource.name, topicId: undefined },
    partitionCount: undefined,
    assignments: [],
    configs,
    expectedRevision: undefined,
    validateOnly,
  };
}

/**
 * Finds the requested resource. Returns an error if the resource does not exist, or if the client has no permission to
 * read its configs.
 */
export function findResource(
  context: RequestContext,
  image: MetadataImage,
  named: NamedResource,
): Result<ConfigResource, ApiProblem> {
  const allowed = checkAccess(
    context,
    image,
    named.scope === 'topic'
      ? { operation: 'describe-configs', resource: 'topic', name: named.name }
      : configAccess(named, 'describe-configs'),
  );
  if (!allowed.ok) return allowed;
  if (named.scope === 'cluster' || named.scope === 'group') return ok(named);
  if (named.scope === 'broker')
    return image.brokers.has(named.brokerId) ? ok(named) : refused(unknownBroker(named.brokerId));
  const ref = { by: 'name', name: named.name, topicId: undefined } as const;
  const topic = findTopic(image, ref);
  return topic === undefined ? refused(unknownTopic(ref)) : ok({ scope: 'topic', topicId: topic.topicId });
}

function configsOf(
  image: MetadataImage,
  resource: ConfigResource,
  names: readonly string[],
): Result<readonly EffectiveConfig[], ApiProblem> {
  if (names.length === 0) return ok(effectiveConfigs(image, resource));
  const configs: EffectiveConfig[] = [];
  for (const name of [...names].sort()) {
    const definition = findConfigDefinition(name);
    if (definition?.scopes.includes(resource.scope) !== true) return refused(unknownConfig(name, 'names'));
    configs.push(effectiveConfig(image, resource, definition));
  }
  return ok(configs);
}

function entryOf({ definition, value, source }: EffectiveConfig): ConfigEntry {
  const { name, doc, isDynamic } = definition;
  return { name, value, source, doc, isDynamic };
}

function shownDefinition(definition: ConfigDefinition): ShownConfigDefinition {
  const { name, type, words, defaultValue, doc, scopes, isDynamic } = definition;
  const choices = [...(type.type === 'choice' ? type.choices : []), ...words];
  const [minimum, maximum] = 'min' in type ? [String(type.min), String(type.max)] : ['', ''];
  return { name, type: type.type, defaultValue, doc, scopes, isDynamic, choices, minimum, maximum };
}
