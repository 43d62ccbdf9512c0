/**
 * Pages of the lists that the API returns. A page token contains the last key of a page. The next page begins after
 * this key. So if a row exists during the whole listing, it appears on exactly one page.
 */
import type { OrderedKey, OrderedMap } from '../../base/ordered-map.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { findRowOf, pageSizeDefault, pageSizeMax, pageTokenOf, type PageRequest } from '../../wire/request-fields.ts';
import type { ApiProblem } from './problems.ts';

export interface Page<Row> {
  readonly rows: readonly Row[];
  /** The token with which the client requests the next page; empty on the last page. */
  readonly nextPageToken: string;
}

/** Maximum sum of the weights of the rows on a page, so that the page fits into one gRPC message. */
const pageWeightMax = 20_000;

/**
 * Returns one page of a map whose keys are names. `weigh` returns the weight of a row, for example the number of
 * partitions of a topic.
 */
export function pageOfNames<Value>(
  map: OrderedMap<string, Value>,
  page: PageRequest,
  weigh?: (value: Value) => number,
): Page<Value> {
  return pageAfter(map, findRowOf(page.token), page, weigh);
}

export function pageOfNumbers<Key extends number, Value>(
  map: OrderedMap<Key, Value>,
  page: PageRequest,
): Result<Page<Value>, ApiProblem> {
  const row = findRowOf(page.token);
  const after = row === undefined ? undefined : Number(row);
  if (after !== undefined && String(after) !== row) return refused(otherToken);
  return ok(pageAfter(map, after as Key | undefined, page));
}

/** Returns one page of a list whose rows are sorted by name. */
export function pageOfFixed<Row extends { readonly name: string }>(
  rows: readonly Row[],
  { size = pageSizeDefault, token }: PageRequest,
): Page<Row> {
  const after = findRowOf(token);
  const remaining = after === undefined ? rows : rows.filter(({ name }) => name > after);
  const shown = remaining.slice(0, Math.min(size, pageSizeMax));
  const last = shown.at(-1);
  return {
    rows: shown,
    nextPageToken: last === undefined || shown.length === remaining.length ? '' : pageTokenOf(last.name),
  };
}

function pageAfter<Key extends OrderedKey, Value>(
  map: OrderedMap<Key, Value>,
  after: Key | undefined,
  { size = pageSizeDefault }: PageRequest,
  weigh: (value: Value) => number = () => 1,
): Page<Value> {
  const rowsMax = Math.min(size, pageSizeMax);
  const rows: Value[] = [];
  let weight = 0;
  let last: Key | undefined;
  for (const [key, value] of map.entries(after)) {
    if (key === after) continue;
    if (rows.length === rowsMax || weight >= pageWeightMax) return { rows, nextPageToken: pageTokenOf(String(last)) };
    rows.push(value);
    weight += weigh(value);
    last = key;
  }
  return { rows, nextPageToken: '' };
}

const otherToken: ApiProblem = {
  error: 'invalid-request',
  message:
    'the page_token belongs to another list; omit the token for the first page, then use the next_page_token of each page',
  violations: [{ field: 'page_token', description: 'the page token belongs to another list' }],
};
