/**
 * Checks the invariants after every step of a voter, and counts events, so that a campaign without important events
 * fails.
 */
import { InvariantError } from '../../../src/base/assert.ts';
import type { RaftWatch } from '../../../src/quorum/raft-driver.ts';
import { RaftClusterInvariants } from '../../../src/raft/invariants.ts';
import type { RaftEffect, RaftEvent } from '../../../src/raft/events.ts';
import type { RaftMessage } from '../../../src/raft/messages.ts';
import type { RaftView } from '../../../src/raft/core.ts';
import type { SimulatedWorld } from '../../../src/simulation/world.ts';

export const raftCoverageCounters = [
  'raft: leader change',
  'raft: truncation',
  'raft: snapshot installed',
  'raft: compaction',
  'raft: voters changed',
  'raft: pre-vote refused',
  'raft: vote refused',
  'raft: append rejected',
  'raft: stale message',
  'raft: outcome unknown',
  'raft: read confirmed',
  'raft: transfer done',
  'raft: entries loaded for a follower',
  'raft: group of entries in one write',
  'raft: restart with a log',
] as const;
type CoverageCounter = (typeof raftCoverageCounters)[number];

export class RaftCoverage implements RaftWatch {
  readonly #world: SimulatedWorld;
  readonly #invariants = new RaftClusterInvariants();
  #leaders = 0;

  constructor(world: SimulatedWorld) {
    this.#world = world;
  }

  onStart(view: RaftView): void {
    this.#guarded(() => {
      this.#invariants.onStart(view);
      if (view.log.last.index > 0) this.#countEvent('raft: restart with a log');
    });
  }

  onStep(view: RaftView, event: RaftEvent, effects: readonly RaftEffect[]): void {
    this.#guarded(() => {
      this.#invariants.onStep(view, event, effects);
      if (event.type === 'compacted') this.#countEvent('raft: compaction');
      if (event.type === 'message') this.#onMessage(view, event.message);
      for (const effect of effects) this.#onEffect(effect);
    });
  }

  #onMessage(view: RaftView, message: RaftMessage): void {
    if (message.term < view.term) this.#countEvent('raft: stale message');
    if (message.type === 'pre-vote-reply' && !message.granted) this.#countEvent('raft: pre-vote refused');
    if (message.type === 'vote-reply' && !message.granted) this.#countEvent('raft: vote refused');
    if (message.type === 'append-rejection') this.#countEvent('raft: append rejected');
  }

  #onEffect(effect: RaftEffect): void {
    switch (effect.type) {
      case 'became-leader':
        this.#leaders += 1;
        if (this.#leaders > 1) this.#countEvent('raft: leader change');
        return;
      case 'persist':
        if (effect.truncateFrom !== undefined) this.#countEvent('raft: truncation');
        if (effect.entries.length > 1) this.#countEvent('raft: group of entries in one write');
        return;
      case 'install-snapshot':
        this.#countEvent('raft: snapshot installed');
        return;
      case 'voters-changed':
        this.#countEvent('raft: voters changed');
        return;
      case 'proposal-outcome-unknown':
        this.#countEvent('raft: outcome unknown');
        return;
      case 'read-ready':
        this.#countEvent('raft: read confirmed');
        return;
      case 'transfer-ended':
        if (effect.outcome === 'done') this.#countEvent('raft: transfer done');
        return;
      case 'load-entries':
        if (effect.purpose.type === 'replicate') this.#countEvent('raft: entries loaded for a follower');
        return;
      default:
    }
  }

  #countEvent(counter: CoverageCounter): void {
    this.#world.reached.count(counter);
  }

  #guarded(look: () => void): void {
    try {
      look();
    } catch (broken) {
      if (!(broken instanceof InvariantError)) throw broken;
      this.#world.fail({ what: broken.message, facts: broken.facts, cause: broken });
    }
  }
}
