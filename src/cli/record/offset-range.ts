/**
 * Positions and ranges in a partition, as users type them:
 *
 *   start  end  700  -10 (the last ten offsets)  @2026-01-31T12:00  @1767225600000  @-1h (one hour ago)  FROM:UNTIL
 *
 * The names `earliest` and `latest` also work, because users of Kafka know them.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import { usageError } from '../errors.ts';

export type OffsetSpec =
  | { readonly type: 'start' }
  | { readonly type: 'end' }
  | { readonly type: 'offset'; readonly offset: number }
  | { readonly type: 'before-end'; readonly count: number }
  | { readonly type: 'time'; readonly timestampMs: number };

export interface OffsetRange {
  readonly from: OffsetSpec;
  /** End of the range, or undefined if the user typed a single position. */
  readonly until: OffsetSpec | undefined;
}

const singlePositionHint = 'use one of: start, end, 700, -10, @2026-01-31T12:00, @-1h';
export const positionHint = `${singlePositionHint}; or a range FROM:UNTIL, such as @-2h:@-1h`;

/** Reads an option that accepts a single position, but no range. */
export function parsePosition(option: string, written: string, nowMs: number): OffsetSpec {
  const position = parseOffsetSpec(written, nowMs);
  if (position.ok) return position.value;
  throw usageError(
    `${option} is ${JSON.stringify(written)}, which is not a single position in a partition`,
    singlePositionHint,
  );
}

export function parseOffsetRange(option: string, written: string, nowMs: number): OffsetRange {
  const single = parseOffsetSpec(written, nowMs);
  if (single.ok) return { from: single.value, until: undefined };
  // Timestamps also contain colons, so the loop tries each colon as the separator.
  for (let at = written.indexOf(':'); at >= 0; at = written.indexOf(':', at + 1)) {
    const from = parseOffsetSpec(written.slice(0, at) || 'start', nowMs);
    const until = parseOffsetSpec(written.slice(at + 1) || 'end', nowMs);
    if (from.ok && until.ok) return { from: from.value, until: until.value };
  }
  throw usageError(`${option} is ${JSON.stringify(written)}, which is not a position in a partition`, positionHint);
}

const unitMs = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

function parseOffsetSpec(written: string, nowMs: number): Result<OffsetSpec, 'not-a-position'> {
  if (written === 'start' || written === 'earliest') return ok({ type: 'start' });
  if (written === 'end' || written === 'latest') return ok({ type: 'end' });
  if (/^\d{1,15}$/.test(written)) return ok({ type: 'offset', offset: Number(written) });
  if (/^-\d{1,15}$/.test(written)) return ok({ type: 'before-end', count: -Number(written) });
  const timestampMs = written.startsWith('@') ? parseTime(written.slice(1), nowMs) : Number.NaN;
  return Number.isSafeInteger(timestampMs) && timestampMs >= 0
    ? ok({ type: 'time', timestampMs })
    : refused('not-a-position');
}

/** Returns the time in milliseconds since 1970, or NaN if the time is invalid. A time without a time zone is UTC. */
function parseTime(written: string, nowMs: number): number {
  if (/^\d{9,15}$/.test(written)) return Number(written);
  const [, count = '', unit = ''] = /^-(\d{1,9})(ms|s|m|h|d)$/.exec(written) ?? [];
  if (count !== '') return nowMs - Number(count) * unitMs[unit as keyof typeof unitMs];
  const [, date = '', time = 'T00:00', zone = 'Z'] =
    /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?)?(Z|[+-]\d\d:\d\d)?$/.exec(written) ?? [];
  return date === '' ? Number.NaN : Date.parse(`${date}${time}${zone}`);
}
