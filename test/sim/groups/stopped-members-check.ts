/**
 * Requests the members of a group repeatedly, and checks that a stopped member loses its partitions after one session
 * timeout, with any number of coordinator changes. Time without a coordinator does not count.
 */
import { originalPeerHeader } from '../../../src/api/server/request-context.ts';
import type { GroupId } from '../../../src/base/ids.ts';
import { delay, type Clock } from '../../../src/ports/clock.ts';
import type { Codec } from '../../../src/ports/codec.ts';
import type { Channel } from '../../../src/ports/stream.ts';
import { callUnary } from '../../../src/ports/unary.ts';
import type { Finding } from '../../../src/simulation/scenario.ts';
import { getGroupRequestCodec, getGroupResponseCodec } from '../../../src/wire/api/group-admin.ts';
import { fetchOffsetsRequestCodec, fetchOffsetsResponseCodec } from '../../../src/wire/api/group-members.ts';

export interface StoppedMembersOptions {
  readonly clock: Clock;
  readonly channels: readonly Channel[];
  readonly group: GroupId;
  /** Tolerance in addition to the session timeout, during the time with a coordinator. */
  readonly servedMsMax: number;
  readonly onFlaw: (flaw: Finding) => void;
  readonly onGone: () => void;
}

const askEveryMs = 100;
const answerMsMax = 300;
/**
 * Maximum time between two responses. After a longer time without a response, the check assumes that the group had no
 * coordinator.
 */
const servedGapMs = 500;

export class StoppedMembersCheck {
  /** For each client id of a stopped process: the time as a member while a coordinator was available. */
  readonly #servedMs = new Map<string, number>();
  #answeredMs = 0;

  /** Adds the client id of a stopped process. No other process has this client id. */
  add(clientId: string): void {
    this.#servedMs.set(clientId, 0);
  }

  /** Restarts the measured times, because a heartbeat of a stopped process may have arrived recently. */
  restart(): void {
    for (const clientId of this.#servedMs.keys()) this.#servedMs.set(clientId, 0);
  }

  async run(parts: StoppedMembersOptions): Promise<void> {
    for (let turn = 0; ; turn += 1) {
      await delay(parts.clock, askEveryMs);
      const channel = parts.channels[turn % parts.channels.length];
      const clientIds = channel && (await findMembers(channel, parts.group));
      if (clientIds === undefined) continue;
      this.#judge(new Set(clientIds), parts);
      // The responding node coordinates the group, so the next request uses the same node.
      turn -= 1;
    }
  }

  #judge(clientIds: ReadonlySet<string>, { clock, servedMsMax, onFlaw, onGone }: StoppedMembersOptions): void {
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#answeredMs;
    this.#answeredMs = nowMs;
    for (const [clientId, beforeMs] of this.#servedMs) {
      const servedMs = beforeMs + (gapMs > servedGapMs ? 0 : gapMs);
      this.#servedMs.set(clientId, servedMs);
      if (!clientIds.has(clientId)) {
        this.#servedMs.delete(clientId);
        if (servedMs > servedGapMs) onGone();
      } else if (servedMs > servedMsMax)
        onFlaw({
          what: 'G12: a stopped member has no partition after its session timeout',
          facts: { clientId, servedMs },
        });
    }
  }
}

/** Returns undefined if the node does not coordinate the group, or cannot prove that it still coordinates the group. */
async function findMembers(channel: Channel, group: GroupId): Promise<readonly string[] | undefined> {
  const ask = async <Request, Reply>(
    method: string,
    request: Request,
    [requestCodec, replyCodec]: readonly [Codec<Request>, Codec<Reply>],
  ): Promise<Reply | undefined> => {
    const answer = await callUnary(channel, {
      method: `odradek.v1.GroupService/${method}`,
      request: [requestCodec.encode(request)],
      // Only this node may respond, so the header prevents that the node forwards the request.
      options: { deadlineMs: answerMsMax, headers: { [originalPeerHeader]: 'a test' } },
    });
    const reply = answer.ok ? replyCodec.decode(answer.value) : undefined;
    return reply?.ok === true ? reply.value : undefined;
  };
  const offsets = await ask('FetchOffsets', { group, topics: [] }, [
    fetchOffsetsRequestCodec,
    fetchOffsetsResponseCodec,
  ]);
  if (offsets === undefined) return undefined;
  const found = await ask('GetGroup', group, [getGroupRequestCodec, getGroupResponseCodec]);
  return found?.members.map(({ clientId }) => clientId);
}
