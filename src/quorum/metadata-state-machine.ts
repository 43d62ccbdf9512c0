/**
 * The metadata state machine of a voter or an observer: applies committed entries and snapshots to the metadata image.
 */
import { FaultError } from '../base/assert.ts';
import type { LogIndex } from '../base/positions.ts';
import { featureDefinitions, includesLevel, rangeOf } from '../metadata/features.ts';
import { emptyImage, type FeatureRange, type MetadataDelta, type MetadataImage } from '../metadata/image.ts';
import { metadataLimits } from '../metadata/limits.ts';
import type { MetadataBatch } from '../metadata/records.ts';
import { MetadataReplay, type RequestCacheLimits } from '../metadata/replay.ts';
import { imageOf, snapshotOf, type MetadataSnapshot } from '../metadata/snapshot.ts';
import type { Codec } from '../ports/codec.ts';
import type { CommittedCommand, QuorumStateMachine } from './snapshots.ts';

export interface MetadataLogCodecs {
  readonly batch: Codec<MetadataBatch>;
  readonly snapshot: Codec<MetadataSnapshot>;
}

/** The reply to a batch tells the controller whether the state machine applied or ignored the batch. */
export const ignoredBatchReply = Uint8Array.of(0);
const appliedBatchReply = Uint8Array.of(1);

export class MetadataStateMachine implements QuorumStateMachine {
  readonly remember: RequestCacheLimits = metadataLimits;
  readonly #codecs: MetadataLogCodecs;
  readonly #features: readonly FeatureRange[];
  readonly #listeners = new Set<(delta: MetadataDelta) => void>();
  #image: MetadataImage = emptyImage;

  constructor(codecs: MetadataLogCodecs, features: readonly FeatureRange[] = featureDefinitions) {
    this.#codecs = codecs;
    this.#features = features;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  /** The listener must not throw an error. The returned function removes the listener. */
  onChange(listener: (delta: MetadataDelta) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  apply(commands: readonly CommittedCommand[], upTo: LogIndex): readonly Uint8Array[] {
    const replay = new MetadataReplay(this.#image, this.remember);
    const replies = commands.map(({ index, bytes }) => {
      return replay.addBatch(index, this.#decode(index, bytes)) ? appliedBatchReply : ignoredBatchReply;
    });
    if (upTo > replay.revision) replay.advanceTo(upTo);
    this.#changeTo(replay.finish());
    return replies;
  }

  snapshot(): Uint8Array {
    return this.#codecs.snapshot.encode(snapshotOf(this.#image));
  }

  restore(ownedSnapshot: Uint8Array): void {
    const snapshot = this.#codecs.snapshot.decode(ownedSnapshot);
    if (!snapshot.ok)
      throw new FaultError('this release cannot read a metadata snapshot; a newer release may have written it', {
        why: snapshot.problem.why,
      });
    const after = imageOf(snapshot.value, this.remember);
    const none = new Set<never>();
    const lists = { brokers: none, topicsCreated: none, topicsDeleted: none, configs: none, features: none };
    this.#changeTo({ before: this.#image, after, isFromSnapshot: true, ...lists, partitions: new Map() });
  }

  #changeTo(delta: MetadataDelta): void {
    if (delta.isFromSnapshot || delta.features.size > 0) this.#checkFeatures(delta.after);
    this.#image = delta.after;
    for (const listener of this.#listeners) listener(delta);
  }

  /**
   * A node stops if the metadata has a feature level that the node does not support. If the node continued, its image
   * would differ from the images of other nodes.
   */
  #checkFeatures({ features }: MetadataImage): void {
    for (const [name, level] of features.entries()) {
      const range = rangeOf(this.#features, name);
      if (includesLevel(range, level)) continue;
      const { levelMin, levelMax } = range;
      throw new FaultError(
        `the cluster uses level ${level} of the feature ${name}, and this release supports ${levelMin} to ${levelMax}; ` +
          'start a newer release',
        { name, level },
      );
    }
  }

  #decode(index: LogIndex, bytes: Uint8Array): MetadataBatch {
    const batch = this.#codecs.batch.decode(bytes);
    if (batch.ok) return batch.value;
    throw new FaultError('this release cannot read an entry of the metadata log; start a newer release', {
      index,
      why: batch.problem.why,
    });
  }
}
