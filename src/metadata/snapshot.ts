/**
 * Converts an image to a snapshot and back. A snapshot consists of records, so the same code replays logs and snapshots
 * (M1).
 */
import { assert } from '../base/assert.ts';
import { brokerId, groupId, topicId } from '../base/ids.ts';
import type { LogIndex } from '../base/positions.ts';
import { emptyImage, type ConfigResource, type MetadataImage } from './image.ts';
import type { AnsweredRequest, MetadataRecord } from './records.ts';
import { MetadataReplay, type RequestCacheLimits } from './replay.ts';

export interface MetadataSnapshot {
  readonly revision: LogIndex;
  readonly batchCount: number;
  readonly records: Iterable<MetadataRecord>;
  /** The stored requests with their responses, from the oldest to the newest. */
  readonly requests: Iterable<AnsweredRequest & { readonly index: LogIndex }>;
}

export function snapshotOf(image: MetadataImage): MetadataSnapshot {
  const { revision, batchCount } = image;
  return { revision, batchCount, records: recordsOf(image), requests: requestsOf(image) };
}

export function imageOf(
  { revision, batchCount, records, requests }: MetadataSnapshot,
  limits?: RequestCacheLimits,
): MetadataImage {
  const replay = new MetadataReplay(emptyImage, limits);
  replay.setPosition({ revision, batchCount });
  for (const record of records) replay.addRecord(record);
  for (const [index, answered] of byEntry(requests)) replay.remember(index, answered);
  return replay.finish().after;
}

function* recordsOf(image: MetadataImage): Iterable<MetadataRecord> {
  for (const [name, level] of image.features.entries()) yield { type: 'feature-level-set', name, level };
  for (const broker of image.brokers.values()) {
    const { state, isDraining, endpoints, replicaCount: _replicas, leaderCount: _leaders, ...registration } = broker;
    const { brokerId: id } = broker;
    const { kafka, ...registered } = endpoints;
    yield { type: 'broker-registered', ...registration, endpoints: registered };
    if (isDraining) yield { type: 'broker-draining-set', brokerId: id, isDraining };
    if (kafka !== undefined) yield { type: 'kafka-endpoint-set', brokerId: id, endpoint: kafka };
    if (state !== 'fenced') yield { type: 'broker-state-changed', brokerId: id, state };
  }
  for (const topic of image.topics.values()) {
    const { topicId: id, name, changedRevision } = topic;
    yield { type: 'topic-created', topicId: id, name, changedRevision };
    for (const partition of topic.partitions) yield { type: 'partition-created', topicId: topic.topicId, partition };
  }
  for (const [key, values] of image.configs.entries()) {
    const resource = resourceOf(key);
    for (const [name, value] of values) yield { type: 'config-set', resource, name, value };
  }
  for (const acl of image.acls.values()) yield { type: 'acl-set', acl, isPresent: true };
  for (const credential of image.credentials.values()) yield { type: 'credential-set', credential };
  for (const quota of image.quotas.values()) yield { type: 'quota-set', quota };
  const { nextProducerId } = image;
  if (nextProducerId > 0) yield { type: 'producer-ids-allocated', nextProducerId };
}

function* requestsOf({ requests: { byId, idsByIndex } }: MetadataImage): MetadataSnapshot['requests'] {
  for (const ids of idsByIndex.values()) {
    for (const requestId of ids) {
      const cached = byId.get(requestId);
      assert(cached !== undefined, 'M10: a cached request must be in both indexes of the request cache', { requestId });
      yield { requestId, ...cached };
    }
  }
}

function byEntry(requests: MetadataSnapshot['requests']): ReadonlyMap<LogIndex, readonly AnsweredRequest[]> {
  const entries = new Map<LogIndex, AnsweredRequest[]>();
  for (const request of requests) {
    const others = entries.get(request.index);
    if (others === undefined) entries.set(request.index, [request]);
    else others.push(request);
  }
  return entries;
}

function resourceOf(key: string): ConfigResource {
  const [scope = '', id] = key.split('/');
  if (id === undefined) return { scope: 'cluster' };
  // The group name is all text after the first slash, because the name itself can contain slashes.
  if (scope === 'group') return { scope, groupId: groupId(key.slice(scope.length + 1)) };
  return scope === 'broker'
    ? { scope: 'broker', brokerId: brokerId(Number(id)) }
    : { scope: 'topic', topicId: topicId(id) };
}
