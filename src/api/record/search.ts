/**
 * RecordService/Search: reads a topic like RecordService/Read, and returns the records that match a filter. After each
 * step, a search pauses for four times the duration of the step. It therefore uses at most a fifth of the node's
 * processor time.
 */
import { ClientShares } from '../../base/client-shares.ts';
import { ComputationLimiter } from '../../base/semaphore.ts';
import type { Clock } from '../../ports/clock.ts';
import type { RecordCursor } from '../../record/cursor.ts';
import { searchRequestCodec, searchResponseCodec, type RecordFilter } from '../../wire/api/records.ts';
import { serverStreamMethod } from '../server/methods.ts';
import type { ApiProblem } from '../server/problems.ts';
import { hostOfCaller } from '../server/request-context.ts';
import type { Method } from '../server/services.ts';
import type { RecordServiceContext } from './publish.ts';
import { beginReading, type RecordQuery } from './read.ts';

/**
 * Maximum number of searches that run on a node at the same time. Clients with the same IP address can use about half
 * of this limit. Clients on the node's own machine can use the whole limit.
 */
const searchesMax = 8;
const progressMs = 250;

export function searchRecords(options: RecordServiceContext): Method {
  const limiter = new ComputationLimiter(options.clock);
  const byAddress = new ClientShares();
  let running = 0;
  return serverStreamMethod(searchRequestCodec, (call) => {
    const address = hostOfCaller(call.context);
    if (!byAddress.hasRoomForAddress(address, searchesMax - running)) {
      call.refuse(tooManySearches);
      return undefined;
    }
    running += 1;
    byAddress.take(address, 1);
    const { read: request, filter } = call.request;
    const query: RecordQuery = {
      request,
      limiter,
      matches: matcherOf(filter),
      encode: progressEncoder(options.clock),
      onEnd() {
        running -= 1;
        byAddress.release(address, 1);
      },
    };
    return beginReading(options, query, call);
  });
}

const tooManySearches: ApiProblem = {
  error: 'limit-reached',
  message: `too many searches are running on this node (searchesMax=${searchesMax}); stop a search, retry later, or call another node`,
  metadata: { limit: 'searchesMax', value: String(searchesMax) },
  retryAfterMs: 1000,
};

/** As long as no record matches, the client gets a progress report every `progressMs` milliseconds. */
function progressEncoder(clock: Clock): RecordQuery['encode'] {
  let sentAtMs = clock.monotonicMs();
  return (page, findProgress, isLast) => {
    const nowMs = clock.monotonicMs();
    const isEmpty = page.records.length + page.unreadable.length === 0;
    if (isEmpty && !isLast && nowMs - sentAtMs < progressMs) return undefined;
    sentAtMs = nowMs;
    return searchResponseCodec.encode({ ...findProgress(), ...page });
  };
}

export function matcherOf({ text, key, header }: RecordFilter): (cursor: RecordCursor) => boolean {
  const conditions: ((cursor: RecordCursor) => boolean)[] = [];
  if (key !== undefined) {
    const wanted = Buffer.from(key);
    conditions.push(({ borrowedKey }) => borrowedKey !== null && wanted.equals(borrowedKey));
  }
  if (header !== undefined) {
    const name = Buffer.from(header.name);
    const value = header.value === null ? undefined : Buffer.from(header.value);
    conditions.push((cursor) =>
      cursor
        .borrowedHeaders()
        .some((each) => name.equals(each.name) && (value === undefined || value.equals(each.value ?? nothing))),
    );
  }
  if (text !== '') {
    const wanted = Buffer.from(text);
    const isIn = (bytes: Uint8Array | null): boolean =>
      bytes !== null && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(wanted);
    conditions.push(
      (cursor) =>
        isIn(cursor.borrowedValue) ||
        isIn(cursor.borrowedKey) ||
        (cursor.headerCount > 0 && cursor.borrowedHeaders().some(({ value }) => isIn(value))),
    );
  }
  return (cursor) => conditions.every((condition) => condition(cursor));
}

const nothing = new Uint8Array(0);
