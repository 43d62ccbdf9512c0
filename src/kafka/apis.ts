/**
 * The APIs that Kafka clients can use, with their versions. On a listener with TLS, the response to ApiVersions
 * contains all of these APIs. On a listener without TLS, it does not contain the APIs for logins.
 */
import { methodAccess } from '../api/server/access.ts';
import { assert } from '../base/assert.ts';
import { errorCodes } from '../base/errors.ts';
import { encodeResponse, type RequestStart } from './codec.ts';
import { clusterApis } from './cluster-handlers.ts';
import { configApis } from './config-handlers.ts';
import { dataApis } from './data-handlers.ts';
import { kafkaErrors } from './errors.ts';
import { describeFeatures, featureApis } from './feature-handlers.ts';
import { groupAdminApis } from './group-admin-handlers.ts';
import { groupApis } from './group-handlers.ts';
import { handle, methodOf, type ApiReply, type ServedApi } from './handler.ts';
import { produceApi } from './messages/data.ts';
import { apiVersionsApi } from './messages/metadata.ts';
import { metadataApis } from './metadata-handlers.ts';
import { offsetApis } from './offset-handlers.ts';
import { reassignmentApis } from './reassignment-handlers.ts';
import { aclApis, loginApis } from './security-handlers.ts';
import { topicApis } from './topic-handlers.ts';
import { transactionApis } from './transaction-handlers.ts';

/** Starting with this version of ApiVersions, clients send the name and the version of their software. */
const softwareFrom = 3;
const softwareFormat = /^[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?$/;

const apiVersions = handle(apiVersionsApi, async (call, { clientSoftwareName, clientSoftwareVersion }) => {
  const isValid = [clientSoftwareName, clientSoftwareVersion].every((text) => softwareFormat.test(text));
  if (call.version >= softwareFrom && !isValid) return { errorCode: errorCodes['invalid-request'].code, apiKeys: [] };
  return {
    errorCode: kafkaErrors.none,
    apiKeys: call.context.identity === undefined ? keysWithoutLogin : apiKeys,
    ...describeFeatures(call),
  };
});

export const servedApis: ReadonlyMap<number, ServedApi> = new Map(
  [
    apiVersions,
    ...metadataApis,
    ...dataApis,
    ...groupApis,
    ...offsetApis,
    ...transactionApis,
    ...groupAdminApis,
    ...topicApis,
    ...reassignmentApis,
    ...configApis,
    ...clusterApis,
    ...featureApis,
    ...aclApis,
    ...loginApis,
  ].map((served) => {
    const method = methodOf(served);
    assert(methodAccess.has(method), 'each API must define the permission that clients need', { method });
    return [served.api.key, served];
  }),
);

/**
 * librdkafka compresses batches only if the ApiVersions response contains version 0 of Produce, although librdkafka
 * never uses this version.
 */
const listedVersionMin = new Map([[produceApi.key, 0]]);

const apiKeys = [...servedApis.values()]
  .map(({ api: { key: apiKey }, versions: [lowest, maxVersion] }) => {
    return { apiKey, minVersion: listedVersionMin.get(apiKey) ?? lowest, maxVersion };
  })
  .sort((one, other) => one.apiKey - other.apiKey);

/**
 * The APIs on a listener without TLS: all APIs except `loginApis`, because clients cannot log in on such a listener.
 */
const keysWithoutLogin = apiKeys.filter(({ apiKey }) => !loginApis.some(({ api }) => api.key === apiKey));

/** Returns the reply to a request with an unsupported version, or undefined if the version is supported. */
export function refuseVersion(
  { api, versions }: ServedApi,
  { version, correlationId }: RequestStart,
): ApiReply | undefined {
  const [lowest, highest] = versions;
  if (version >= lowest && version <= highest) return undefined;
  if (api.key === apiVersionsApi.key) {
    // Every client can read version 0 of the ApiVersions response. The client chooses a supported version from the list
    // in this response, and sends the request again.
    const response = { errorCode: kafkaErrors.unsupportedVersion, apiKeys: keysWithoutLogin };
    return { type: 'response', ownedParts: encodeResponse(apiVersionsApi, { version: 0, correlationId }, response) };
  }
  const why = `${api.name} version ${version} is not supported; the supported versions are ${lowest} to ${highest}`;
  return { type: 'invalid', why };
}
