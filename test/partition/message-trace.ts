/**
 * Writes a readable trace of replication: one line per event of a replica, and below it its effects. Ticks without an
 * effect are omitted.
 */
import type { AssignedBatch } from '../../src/partition/batch.ts';
import type { PartitionEffect, PartitionEvent } from '../../src/partition/events.ts';
import type { PartitionMessage } from '../../src/partition/messages.ts';
import { MessageTrace } from '../message-trace.ts';
import { textOf } from './batch-fixture.ts';
import type { TestReplica } from './test-replica.ts';

export class PartitionMessageTrace extends MessageTrace {
  /** Records the steps of a test cluster. */
  readonly observe = (replica: TestReplica, event: PartitionEvent, effects: readonly PartitionEffect[]): void => {
    const traced = effects.filter(({ type }) => type !== 'wake');
    if ((event.type === 'tick' || event.type === 'pushed') && traced.length === 0) return;
    this.addStep(replica.brokerId, describeEvent(event), traced.map(describeEffect));
  };
}

function describeEvent(event: PartitionEvent): string {
  switch (event.type) {
    case 'tick':
      return 'time passes';
    case 'message':
      return `<- ${event.from} ${describeMessage(event.message)}`;
    case 'metadata': {
      const { leader, leaderEpoch, inSync, partitionEpoch } = event.metadata;
      return `new metadata: leader ${leader ?? 'none'} e${leaderEpoch}, in sync ${inSync.join('+')} p${partitionEpoch}`;
    }
    case 'produce':
      return `is asked to append ${textOf(event.batch.ownedBytes)}, acks ${event.acks}`;
    case 'fetch':
      return `is asked for ${event.from}..`;
    case 'log-moved':
      return `log: written ${event.written}, durable ${event.durable}`;
    case 'log-truncated':
      return `log: cut, generation ${event.generation}`;
    case 'pushed':
      return `handed over up to ${event.next}`;
    case 'in-sync-proposal-ended':
      return `outcome of the proposal: ${event.outcome}`;
    default:
      return event.type;
  }
}

function describeEffect(effect: PartitionEffect): string {
  switch (effect.type) {
    case 'append':
      return `append ${describeBatches(effect.batches)}`;
    case 'truncate':
      return `cut the log to ${effect.end}`;
    case 'send':
      return `-> ${effect.to} ${describeMessage(effect.message)}`;
    case 'push':
      return `read from ${effect.from} for ${effect.to}`;
    case 'propose-in-sync': {
      const { partitionEpoch, members } = effect.proposal;
      return `propose in sync ${members.map(({ brokerId }) => brokerId).join('+')} at p${partitionEpoch}`;
    }
    case 'produce-done':
      return `answer: appended at ${effect.baseOffset}`;
    case 'produce-refused':
      return `answer: refused, ${effect.problem.type}`;
    case 'produce-outcome-unknown':
      return `answer: outcome unknown, ${effect.why}`;
    case 'fetch-ready':
      return `answer: ${effect.from}..${effect.upTo}, watermark ${effect.highWatermark ?? 'not known yet'}`;
    case 'became-leader':
      return `! leads in e${effect.leaderEpoch} from ${effect.logEndOffset} on`;
    case 'became-follower':
      return `! follows ${effect.leader} in e${effect.leaderEpoch}`;
    case 'leadership-established':
      return `! e${effect.leaderEpoch} is established, watermark ${effect.highWatermark}`;
    default:
      return effect.type;
  }
}

function describeMessage(message: PartitionMessage): string {
  const head = `${message.type} e${message.leaderEpoch} s${message.session}`;
  switch (message.type) {
    case 'attach':
      return `${head}: my log ends at ${message.logEndOffset}, in epoch ${message.lastEpoch ?? 'none'}`;
    case 'diverged':
      return `${head}: epoch ${message.epoch} ends at ${message.end} here`;
    case 'reset':
      return `${head}: begin at ${message.logStartOffset}`;
    case 'push':
      return `${head}: at ${message.from} ${describeBatches(message.batches)}; watermark ${message.highWatermark}`;
    case 'progress':
      return `${head}: next ${message.written}, durable ${message.durable}, knows watermark ${message.highWatermark}`;
  }
}

function describeBatches(batches: readonly AssignedBatch[]): string {
  if (batches.length === 0) return 'nothing';
  return batches
    .map(({ baseOffset, leaderEpoch, ownedBytes }) => `${baseOffset}/e${leaderEpoch} ${textOf(ownedBytes)}`)
    .join(', ');
}
