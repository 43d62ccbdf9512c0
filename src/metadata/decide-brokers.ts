/**
 * Decisions about brokers: registration, fencing, controlled shutdown, and producer ids.
 *
 * After a registration, the broker stays fenced until it has applied its own registration record. Each registration
 * also starts a new leader epoch for the partitions that the broker led (M3). Without a new leader epoch, the logs of
 * the replicas could diverge. After a restart, the leader may have lost the unflushed end of its log. The leader would
 * then write new records at these offsets, while its followers still have the old records.
 */
import type { BrokerId } from '../base/ids.ts';
import type { BrokerEpoch } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type {
  AllocateProducerIds,
  DecideContext,
  DecisionResult,
  MetadataRefusal,
  RegisterBroker,
  RemoveBroker,
  SetBrokerDraining,
  ShutDownBroker,
} from './commands.ts';
import type { BrokerHeartbeat } from './controller-events.ts';
import { checkBrokerFeatures, checkMetadataLevel } from './decide-configs.ts';
import { hasMetadataLevel, listenerAddressesLevel, reassignmentLevel } from './features.ts';
import type { BrokerImage, MetadataImage } from './image.ts';
import { changesOnDeparture, changesOnReturn } from './leader-election.ts';
import { metadataLimits } from './limits.ts';
import type { MetadataRecord } from './records.ts';

export const producerIdBlockSize = 1000;

export function decideRegisterBroker(
  image: MetadataImage,
  command: RegisterBroker,
  context: DecideContext,
): DecisionResult {
  const { type: _type, clusterId, ...registration } = command;
  const { brokerId, incarnation } = registration;
  const answer = { type: 'broker-registered', brokerId, incarnation } as const;
  if (clusterId !== context.clusterId)
    return refused({ type: 'cluster-id-mismatch', named: clusterId, ours: context.clusterId });
  const problem = findRegistrationProblem(command);
  if (problem !== undefined) return refused(problem);
  const features = checkBrokerFeatures(image, command);
  if (!features.ok) return features;
  const before = image.brokers.get(brokerId);
  if (before === undefined) {
    const { brokersMax } = metadataLimits;
    if (image.brokers.size >= brokersMax)
      return refused({ type: 'limit-reached', limit: 'brokersMax', max: brokersMax });
  } else if (before.incarnation === incarnation) return ok({ answer, records: [] });
  else if (context.hasSession(brokerId))
    return refused({ type: 'broker-id-in-use', brokerId, incarnation: before.incarnation });
  const registered: MetadataRecord = { type: 'broker-registered', ...registration, brokerEpoch: undefined };
  const changed = before === undefined ? image : withDirectories(image, before, registration.directories);
  return ok({ answer, records: [...changesOnDeparture(changed, brokerId, 'restarts'), registered] });
}

/** Returns the image with the new directories of the broker. Replicas in other directories cannot be elected (M17). */
function withDirectories(
  image: MetadataImage,
  broker: BrokerImage,
  directories: BrokerImage['directories'],
): MetadataImage {
  const brokers = image.brokers.edit();
  brokers.set(broker.brokerId, { ...broker, directories });
  return { ...image, brokers: brokers.finish() };
}

export function decideShutDownBroker(image: MetadataImage, command: ShutDownBroker): DecisionResult {
  const broker = checkBrokerEpoch(image, command);
  if (!broker.ok) return broker;
  const { brokerId, state, leaderCount } = broker.value;
  const changes = state === 'active' ? changesOnDeparture(image, brokerId, 'shuts-down') : [];
  const leadershipsKept = leaderCount - changes.filter(({ leader }) => leader !== undefined).length;
  const records: MetadataRecord[] = [...changes];
  if (state === 'active') records.push({ type: 'broker-state-changed', brokerId, state: 'shutting-down' });
  return ok({ answer: { type: 'broker-shutting-down', brokerId, leadershipsKept }, records });
}

export function decideSetBrokerDraining(image: MetadataImage, command: SetBrokerDraining): DecisionResult {
  const { brokerId, isDraining } = command;
  const level = checkMetadataLevel(image, reassignmentLevel);
  if (!level.ok) return level;
  const broker = image.brokers.get(brokerId);
  if (broker === undefined) return refused({ type: 'broker-not-found', brokerId });
  const isChanged = broker.isDraining !== isDraining;
  return ok({
    answer: { type: 'broker-changed', brokerId },
    records: isChanged ? [{ type: 'broker-draining-set', brokerId, isDraining }] : [],
  });
}

export function decideRemoveBroker(image: MetadataImage, { brokerId, ifExists }: RemoveBroker): DecisionResult {
  const level = checkMetadataLevel(image, reassignmentLevel);
  if (!level.ok) return level;
  const answer = { type: 'broker-changed', brokerId } as const;
  const broker = image.brokers.get(brokerId);
  if (broker === undefined)
    return ifExists ? ok({ answer, records: [] }) : refused({ type: 'broker-not-found', brokerId });
  const { replicaCount } = broker;
  if (replicaCount > 0) return refused({ type: 'broker-not-empty', brokerId, replicaCount });
  return ok({ answer, records: [{ type: 'broker-removed', brokerId }] });
}

export function decideAllocateProducerIds(image: MetadataImage, command: AllocateProducerIds): DecisionResult {
  const broker = checkBrokerEpoch(image, command);
  if (!broker.ok) return broker;
  const firstProducerId = image.nextProducerId === 0 ? command.firstIdMin : image.nextProducerId;
  const next = firstProducerId + producerIdBlockSize;
  if (!Number.isSafeInteger(next))
    return refused({ type: 'limit-reached', limit: 'producer ids', max: Number.MAX_SAFE_INTEGER });
  return ok({
    answer: { type: 'producer-ids-allocated', firstProducerId, count: producerIdBlockSize },
    records: [{ type: 'producer-ids-allocated', nextProducerId: next }],
  });
}

/**
 * Returns the records that fence the broker. The list is empty if the broker has registered again since `epoch`, or if
 * it is already fenced.
 */
export function decideFencing(image: MetadataImage, brokerId: BrokerId, epoch: BrokerEpoch): readonly MetadataRecord[] {
  const broker = image.brokers.get(brokerId);
  if (broker === undefined || broker.brokerEpoch !== epoch || broker.state === 'fenced') return [];
  const fenced: MetadataRecord = { type: 'broker-state-changed', brokerId, state: 'fenced' };
  return [...changesOnDeparture(image, brokerId, 'loses-leadership'), fenced];
}

/**
 * Returns the records that make a fenced broker active. The list is empty if the broker has registered again since
 * `epoch`, or if it is not fenced.
 */
export function decideUnfencing(
  image: MetadataImage,
  brokerId: BrokerId,
  epoch: BrokerEpoch,
): readonly MetadataRecord[] {
  const broker = image.brokers.get(brokerId);
  if (broker === undefined || broker.brokerEpoch !== epoch || broker.state !== 'fenced') return [];
  const active: MetadataRecord = { type: 'broker-state-changed', brokerId, state: 'active' };
  return [active, ...changesOnReturn(image, brokerId)];
}

/** Returns the record that changes the Kafka endpoint of the broker, or no record if the endpoint is still the same. */
export function decideKafkaEndpoint(
  image: MetadataImage,
  { brokerId, brokerEpoch, kafkaEndpoint: endpoint }: BrokerHeartbeat,
): readonly MetadataRecord[] {
  const broker = image.brokers.get(brokerId);
  if (broker?.brokerEpoch !== brokerEpoch || !hasMetadataLevel(image, listenerAddressesLevel)) return [];
  if (endpoint === undefined || endpoint === broker.endpoints.kafka) return [];
  if (endpoint === '' || endpoint.length > metadataLimits.endpointLengthMax) return [];
  return [{ type: 'kafka-endpoint-set', brokerId, endpoint }];
}

export function checkBrokerEpoch(
  image: MetadataImage,
  { brokerId, brokerEpoch }: Pick<BrokerImage, 'brokerId' | 'brokerEpoch'>,
): Result<BrokerImage, MetadataRefusal> {
  const broker = image.brokers.get(brokerId);
  if (broker === undefined) return refused({ type: 'broker-not-found', brokerId });
  return broker.brokerEpoch === brokerEpoch
    ? ok(broker)
    : refused({ type: 'stale-broker-epoch', brokerId, current: broker.brokerEpoch });
}

function findRegistrationProblem(command: RegisterBroker): MetadataRefusal | undefined {
  const { directories, rack, endpoints, features } = command;
  const { directoriesPerBrokerMax, featuresPerBrokerMax, rackLengthMax, endpointLengthMax } = metadataLimits;
  if (directories.length === 0 || directories.length > directoriesPerBrokerMax)
    return {
      type: 'invalid',
      field: 'directories',
      why: `the broker must have 1 to ${directoriesPerBrokerMax} directories`,
    };
  if (new Set(directories).size < directories.length)
    return { type: 'invalid', field: 'directories', why: 'two directories of the broker have the same id' };
  if (rack !== undefined && (rack === '' || rack.length > rackLengthMax))
    return { type: 'invalid', field: 'rack', why: `the rack must have 1 to ${rackLengthMax} characters` };
  for (const name of ['api', 'peer'] as const) {
    if (endpoints[name] === '' || endpoints[name].length > endpointLengthMax)
      return {
        type: 'invalid',
        field: `endpoints.${name}`,
        why: `the ${name} endpoint must have 1 to ${endpointLengthMax} characters`,
      };
  }
  if (features.length > featuresPerBrokerMax)
    return { type: 'invalid', field: 'features', why: `the broker must have at most ${featuresPerBrokerMax} features` };
  return undefined;
}
