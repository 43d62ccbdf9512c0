/**
 * Creation of a cluster: the listed voters agree on the first voter set of the cluster. The listed voters are the
 * voters in the node configuration.
 *
 * The listed voter with the lowest id is the founder. If its directory is wiped, this voter gets a new directory id but
 * remains the founder. The founder requests the directory ids of all other voters, in two rounds. A voter replies
 * `fresh` if it belongs to no cluster. If all voters reply `fresh` with the same directory ids in both rounds, the
 * founder stores the first voter set. The other voters adopt the first voter set from any voter that has it, because
 * such a voter sends the set in every reply.
 *
 * Invariants: (B1) A directory has at most one first voter set in its lifetime. (B2) When a first voter set is created,
 * none of its directories belongs to another first voter set. None of these directories adopts another set later.
 * Therefore, two clusters with different first voter sets can never both have a majority. (B3) A directory that is not
 * in the first voter set becomes a voter only after AddVoter has added it.
 *
 * Reason for the second round: assume that the founder created a first voter set, and that the founder's directory was
 * wiped later. The founder then starts again as a new founder. In the first round, voter B can reply `fresh` to the new
 * founder, restart, and then adopt the old set from voter C. If the directory of C is wiped before C replies to the new
 * founder, C also replies `fresh`. With only one round, the founder would now create a second cluster. The second round
 * starts after all listed voters have replied. From that moment, no voter can adopt a set from a wiped directory. In
 * the second round, B therefore replies with the old set, and the new founder adopts this set.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import { clusterId, type ClusterId, type DirectoryId, type VoterId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { StateMachine } from '../base/state-machine.ts';
import type { Voter } from './entry.ts';

export interface FoundingSet {
  readonly clusterId: ClusterId;
  /** The founding voters, sorted by voter id and without duplicates. The list is never empty. */
  readonly voters: readonly Voter[];
}

interface InvalidFoundingSet {
  readonly type: 'invalid-founding-set';
  readonly why: string;
}
/** Maximum number of voters in the first voter set. With more voters, commits would be slower. */
export const foundingVotersMax = 9;

export function foundingSet(voters: readonly Voter[]): FoundingSet {
  const sorted = voters.toSorted((left, right) => left.voterId - right.voterId);
  const problem = findFoundingSetProblem(sorted);
  assert(problem === undefined, 'a first voter set must be valid', () => ({ problem, voters }));
  return { clusterId: clusterIdOf(sorted), voters: sorted };
}

export function checkFoundingSet(set: FoundingSet): Result<FoundingSet, InvalidFoundingSet> {
  const isHashValid = clusterIdOf(set.voters) === set.clusterId;
  const why =
    findFoundingSetProblem(set.voters) ?? (isHashValid ? undefined : 'the cluster id is not the hash of the voters');
  return why === undefined ? ok(set) : refused({ type: 'invalid-founding-set', why });
}

function directoryOf(set: FoundingSet, voterId: VoterId): DirectoryId | undefined {
  return set.voters.find((voter) => voter.voterId === voterId)?.directoryId;
}

function findFoundingSetProblem(voters: readonly Voter[]): string | undefined {
  if (voters.length === 0) return 'the first voter set has no voter';
  if (voters.length > foundingVotersMax) return `the first voter set has more than ${foundingVotersMax} voters`;
  const directories = new Set(voters.map((voter) => voter.directoryId));
  if (directories.size !== voters.length) return 'two voters have the same directory id';
  const isAscending = voters.every(({ voterId }, at) => at === 0 || (voters[at - 1]?.voterId ?? voterId) < voterId);
  return isAscending ? undefined : 'the voters of the first voter set are not in ascending order of id';
}

const offsetBasis = 0x6c62272e07bb014262b821756295c58dn;
const prime = 0x0000000001000000000000000000013bn;
const mask = (1n << 128n) - 1n;

/**
 * The cluster id is a hash of the voter set. The hash detects a damaged set. It is not cryptographic, so it does not
 * protect against a malicious voter.
 */
function clusterIdOf(voters: readonly Voter[]): ClusterId {
  const text = voters
    .map((voter) => [voter.voterId, voter.directoryId, voter.peerEndpoint, voter.apiEndpoint].join(' '))
    .join('\n');
  let hash = offsetBasis;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    hash = ((hash ^ BigInt(unit & 0xff)) * prime) & mask;
    hash = ((hash ^ BigInt(unit >> 8)) * prime) & mask;
  }
  return clusterId(hash.toString(16).padStart(32, '0'));
}

export interface ListedVoter {
  readonly voterId: VoterId;
  readonly peerEndpoint: string;
}

/** Asks a voter for its directory id, or for the cluster that it already belongs to. */
export interface IntroduceRequest {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId;
  /** Ids of the voters in the configuration of the sender. Two voters with different lists do not create a cluster. */
  readonly listed: readonly VoterId[];
}

export type IntroduceReply =
  /**
   * The voter belongs to no cluster yet. It promises to reject any first voter set that lists the founder with an
   * earlier directory id.
   */
  | { readonly type: 'fresh'; readonly directoryId: DirectoryId; readonly apiEndpoint: string }
  /** The voter already belongs to a cluster. `founding` is the first voter set of this cluster. */
  | { readonly type: 'member'; readonly founding: FoundingSet }
  /** The voter cannot answer yet, so the founder must send the request again later. */
  | { readonly type: 'wait' }
  | { readonly type: 'lists-differ'; readonly listed: readonly VoterId[] };

export type BootstrapEvent =
  /** The driver sends this event every `bootstrapRetryMs` until the voter has joined a cluster. */
  | { readonly type: 'retry-due' }
  | { readonly type: 'request-received'; readonly callId: number; readonly request: IntroduceRequest }
  /** Another voter has answered a request of this voter. If a request fails, the driver passes no event to the core. */
  | {
      readonly type: 'reply-received';
      readonly from: VoterId;
      readonly round: number;
      readonly reply: IntroduceReply;
    }
  | { readonly type: 'persisted' };

export type BootstrapEffect =
  | { readonly type: 'request'; readonly to: VoterId; readonly round: number; readonly request: IntroduceRequest }
  | { readonly type: 'reply'; readonly callId: number; readonly reply: IntroduceReply }
  /** Stores the first voter set durably, at most once in the lifetime of a directory. */
  | { readonly type: 'persist'; readonly founding: FoundingSet }
  /** The voter has joined the cluster, and starts Raft with this first voter set. */
  | { readonly type: 'joined'; readonly founding: FoundingSet; readonly role: FoundingRole }
  /** Reports a problem that an operator must solve, once per problem and voter. */
  | { readonly type: 'report'; readonly problem: BootstrapProblem };

/**
 * The role is `founder` if the directory is in the first voter set. A founder votes. The role is `outsider` for a new
 * node or a replaced disk. An outsider votes only after AddVoter has added it to the voter set.
 */
export type FoundingRole = 'founder' | 'outsider';

export type BootstrapProblem =
  | { readonly type: 'invalid-set'; readonly from: VoterId; readonly why: string }
  | {
      readonly type: 'lists-differ';
      readonly with: VoterId;
      readonly ours: readonly VoterId[];
      readonly theirs: readonly VoterId[];
    }
  | {
      readonly type: 'directory-replaced';
      readonly founding: FoundingSet;
      readonly known: DirectoryId;
      readonly ours: DirectoryId;
    }
  | { readonly type: 'not-a-founder'; readonly founding: FoundingSet; readonly ours: DirectoryId }
  /**
   * This voter created the first voter set, but its disk no longer contains the set. The disk has therefore lost a
   * flushed write.
   */
  | { readonly type: 'founding-lost'; readonly founding: FoundingSet };

export interface BootstrapOptions {
  readonly voterId: VoterId;
  /** The directory id must be durable before the core is created, because the core sends it to other voters. */
  readonly directoryId: DirectoryId;
  readonly peerEndpoint: string;
  readonly apiEndpoint: string;
  /**
   * The voters in the configuration of this node. If the node joins a running cluster, the node itself may be missing
   * from the list.
   */
  readonly listed: readonly ListedVoter[];
  /** First voter set of the cluster; undefined if the voter has not joined a cluster yet. */
  readonly founding: FoundingSet | undefined;
}

interface Introduction {
  readonly directoryId: DirectoryId;
  readonly apiEndpoint: string;
}

type BootstrapState =
  | {
      readonly name: 'founding';
      readonly replies: Map<VoterId, Introduction>;
      /** All replies of the previous round, which is complete; undefined in the first round. */
      readonly previousReplies: ReadonlyMap<VoterId, Introduction> | undefined;
    }
  | {
      readonly name: 'waiting-for-founder';
      /** The founder's directory id, taken from its reply to this voter in the current round. */
      confirmed: DirectoryId | undefined;
      /** The founder's directory id, taken from the request that started the current round. */
      introducedBy: DirectoryId | undefined;
      /**
       * Directory id that the founder had when this voter last replied `fresh` to it. The voter adopts a first voter
       * set only if the set contains this directory id.
       */
      promised: DirectoryId | undefined;
    }
  | { readonly name: 'persisting'; readonly founding: FoundingSet }
  | { readonly name: 'joined'; readonly founding: FoundingSet };

export class RaftBootstrap implements StateMachine<BootstrapEvent, BootstrapEffect> {
  readonly #self: BootstrapOptions;
  readonly #listedIds: readonly VoterId[];
  readonly #others: readonly VoterId[];
  readonly #founderId: VoterId;
  readonly #reported = new Set<string>();
  #state: BootstrapState;
  /** Number of the current round. The founder ignores replies from earlier rounds, because they may be outdated. */
  #round = 1;
  #effects: BootstrapEffect[] = [];

  constructor(options: BootstrapOptions) {
    this.#self = options;
    this.#listedIds = options.listed.map((voter) => voter.voterId).toSorted((left, right) => left - right);
    assert(new Set(this.#listedIds).size === this.#listedIds.length, 'each voter must be listed once', {
      listed: this.#listedIds,
    });
    const [founderId] = this.#listedIds;
    assert(founderId !== undefined, 'the list of voters must not be empty');
    this.#founderId = founderId;
    this.#others = this.#listedIds.filter((voter) => voter !== options.voterId);
    if (options.founding !== undefined) this.#state = { name: 'joined', founding: options.founding };
    else if (founderId === options.voterId)
      this.#state = { name: 'founding', replies: new Map(), previousReplies: undefined };
    else
      this.#state = { name: 'waiting-for-founder', confirmed: undefined, introducedBy: undefined, promised: undefined };
  }

  /** Listed voters that have not replied in this round; empty unless this voter is the founder. */
  get missingVoters(): readonly VoterId[] {
    const state = this.#state;
    return state.name === 'founding' ? this.#others.filter((voter) => !state.replies.has(voter)) : [];
  }

  step(event: BootstrapEvent): readonly BootstrapEffect[] {
    this.#effects = [];
    switch (event.type) {
      case 'retry-due':
        this.#onRetryDue();
        break;
      case 'request-received':
        this.#effects.push({ type: 'reply', callId: event.callId, reply: this.#replyTo(event.request) });
        break;
      case 'reply-received':
        this.#onReply(event);
        break;
      case 'persisted':
        this.#onPersisted();
        break;
      default:
        assertUnreachable(event);
    }
    return this.#effects;
  }

  #onRetryDue(): void {
    if (this.#state.name === 'founding' && this.#others.length === 0) this.#found(new Map());
    else if (this.#state.name === 'founding') this.#introduceToAll(this.missingVoters);
    else if (this.#state.name === 'waiting-for-founder') this.#introduceToAll(this.#others);
  }

  #introduceToAll(voters: readonly VoterId[]): void {
    const request = { voterId: this.#self.voterId, directoryId: this.#self.directoryId, listed: this.#listedIds };
    for (const to of voters) this.#effects.push({ type: 'request', to, round: this.#round, request });
  }

  #replyTo(request: IntroduceRequest): IntroduceReply {
    const state = this.#state;
    switch (state.name) {
      case 'joined':
        return { type: 'member', founding: state.founding };
      case 'persisting':
        return { type: 'wait' };
      case 'founding':
        return this.#listProblem(request) ?? this.#introduction();
      case 'waiting-for-founder':
        return this.#listProblem(request) ?? this.#replyAsFresh(state, request);
      default:
        return assertUnreachable(state);
    }
  }

  #introduction(): IntroduceReply {
    return { type: 'fresh', directoryId: this.#self.directoryId, apiEndpoint: this.#self.apiEndpoint };
  }

  #listProblem({ voterId, listed }: IntroduceRequest): IntroduceReply | undefined {
    // Only listed voters create a cluster. A sender that is not listed is joining a running cluster, so its list may
    // differ from the list of this voter.
    if (!this.#listedIds.includes(voterId) || sameIds(listed, this.#listedIds)) return undefined;
    this.#report({ type: 'lists-differ', with: voterId, ours: this.#listedIds, theirs: listed });
    return { type: 'lists-differ', listed: this.#listedIds };
  }

  /**
   * Replies to a request while this voter belongs to no cluster. The founder is the voter that creates the cluster. A
   * request may arrive after the founder's directory was wiped, so this voter asks the founder which directory id the
   * founder has now. The reply is `fresh` only if the request contains that id.
   */
  #replyAsFresh(
    state: Extract<BootstrapState, { name: 'waiting-for-founder' }>,
    { voterId, directoryId }: IntroduceRequest,
  ): IntroduceReply {
    if (voterId !== this.#founderId) return this.#introduction();
    if (state.confirmed === directoryId) {
      state.promised = directoryId;
      return this.#introduction();
    }
    // The first request with a new directory id starts a new round. Further requests with the same id do not start a
    // round, because a new round would make the pending replies outdated.
    if (state.introducedBy !== directoryId) {
      state.introducedBy = directoryId;
      state.confirmed = undefined;
      this.#round += 1;
      this.#introduceToAll([this.#founderId]);
    }
    return { type: 'wait' };
  }

  #onReply({ from, round, reply }: Extract<BootstrapEvent, { type: 'reply-received' }>): void {
    if (this.#state.name === 'persisting' || this.#state.name === 'joined') return;
    switch (reply.type) {
      case 'fresh':
        if (round === this.#round) this.#onFresh(from, reply);
        return;
      case 'member':
        this.#onMember(from, reply.founding);
        return;
      case 'lists-differ':
        this.#report({ type: 'lists-differ', with: from, ours: this.#listedIds, theirs: reply.listed });
        return;
      case 'wait':
        return;
      default:
        assertUnreachable(reply);
    }
  }

  #onFresh(from: VoterId, introduction: Introduction): void {
    if (this.#state.name === 'waiting-for-founder') {
      if (from === this.#founderId) this.#state.confirmed = introduction.directoryId;
      return;
    }
    if (this.#state.name !== 'founding' || !this.#others.includes(from)) return;
    const { replies, previousReplies } = this.#state;
    const known = replies.get(from);
    if (known !== undefined && known.directoryId !== introduction.directoryId) {
      // The other voter has sent two different directory ids, so its directory was wiped during the round. The founder
      // cannot know which id is the current one, and starts a new round.
      this.#beginRound(undefined);
      return;
    }
    const directories = [...replies.values(), this.#self].map((voter) => voter.directoryId);
    if (known === undefined && directories.includes(introduction.directoryId)) {
      const why = 'two voters have the same directory id: give one of these voters an empty data folder';
      this.#report({ type: 'invalid-set', from, why });
      return;
    }
    replies.set(from, introduction);
    if (replies.size < this.#others.length) return;
    if (previousReplies !== undefined && sameDirectories(replies, previousReplies)) this.#found(replies);
    else this.#beginRound(replies);
  }

  #beginRound(previousReplies: ReadonlyMap<VoterId, Introduction> | undefined): void {
    this.#round += 1;
    this.#state = { name: 'founding', replies: new Map(), previousReplies };
    this.#introduceToAll(this.#others);
  }

  #found(replies: ReadonlyMap<VoterId, Introduction>): void {
    assert(replies.size === this.#others.length, 'a cluster may be created only after all listed voters have replied', {
      replies: replies.size,
      listed: this.#listedIds,
    });
    const { voterId, directoryId, apiEndpoint } = this.#self;
    const introductions = new Map([...replies, [voterId, { directoryId, apiEndpoint }] as const]);
    const voters = this.#self.listed.map((listed) => {
      const introduction = introductions.get(listed.voterId);
      assert(introduction !== undefined, 'every founding voter must have replied', { voter: listed.voterId });
      const peerEndpoint = listed.voterId === voterId ? this.#self.peerEndpoint : listed.peerEndpoint;
      return {
        voterId: listed.voterId,
        directoryId: introduction.directoryId,
        peerEndpoint,
        apiEndpoint: introduction.apiEndpoint,
      };
    });
    this.#persist(foundingSet(voters));
  }

  #onMember(from: VoterId, founding: FoundingSet): void {
    const checked = checkFoundingSet(founding);
    if (!checked.ok) {
      this.#report({ type: 'invalid-set', from, why: checked.problem.why });
      return;
    }
    const founder = founding.voters[0];
    assert(founder !== undefined, 'a first voter set must not be empty', { clusterId: founding.clusterId });
    if (founder.directoryId === this.#self.directoryId) {
      // A voter stores the first voter set before it sends the set to another voter. This voter created the set but no
      // longer has it, so its disk has lost a flushed write.
      this.#report({ type: 'founding-lost', founding });
      return;
    }
    const promised = this.#state.name === 'waiting-for-founder' ? this.#state.promised : undefined;
    // This voter must not adopt the set if it has replied `fresh` to a founder with another directory id. Such a set
    // comes from an earlier directory of the founder, which has been wiped.
    if (promised !== undefined && promised !== founder.directoryId) return;
    this.#persist(founding);
  }

  #persist(founding: FoundingSet): void {
    this.#state = { name: 'persisting', founding };
    this.#effects.push({ type: 'persist', founding });
  }

  #onPersisted(): void {
    assert(
      this.#state.name === 'persisting',
      'a write of the first voter set must be in progress when its completion is reported',
      {
        state: this.#state.name,
      },
    );
    const { founding } = this.#state;
    const { voterId, directoryId } = this.#self;
    this.#state = { name: 'joined', founding };
    const role = foundingRoleOf(founding, this.#self);
    const known = directoryOf(founding, voterId);
    if (known === undefined) this.#report({ type: 'not-a-founder', founding, ours: directoryId });
    else if (role === 'outsider') this.#report({ type: 'directory-replaced', founding, known, ours: directoryId });
    this.#effects.push({ type: 'joined', founding, role });
  }

  #report(problem: BootstrapProblem): void {
    const key = problem.type === 'lists-differ' ? `${problem.type} ${problem.with}` : problem.type;
    if (this.#reported.has(key)) return;
    this.#reported.add(key);
    this.#effects.push({ type: 'report', problem });
  }
}

export function foundingRoleOf(
  founding: FoundingSet,
  self: { readonly voterId: VoterId; readonly directoryId: DirectoryId },
): FoundingRole {
  return directoryOf(founding, self.voterId) === self.directoryId ? 'founder' : 'outsider';
}

function sameIds(left: readonly VoterId[], right: readonly VoterId[]): boolean {
  return left.length === right.length && left.every((voter, at) => voter === right[at]);
}

function sameDirectories(left: ReadonlyMap<VoterId, Introduction>, right: ReadonlyMap<VoterId, Introduction>): boolean {
  return (
    left.size === right.size &&
    [...left].every(([voter, { directoryId }]) => right.get(voter)?.directoryId === directoryId)
  );
}
