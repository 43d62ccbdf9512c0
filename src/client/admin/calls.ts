/**
 * Functions for the three kinds of admin calls: reads, changes, and paginated lists. Every node can handle admin calls.
 * This file also checks the arguments that programs pass to admin calls.
 */
import { parseBrokerId, type BrokerId } from '../../base/ids.ts';
import type { Result } from '../../base/result.ts';
import { pageSizeMax, type PageRequest } from '../../wire/request-fields.ts';
import type { ClusterCalls, NodeCall } from '../cluster-calls.ts';
import type { CallOptions } from '../deadline.ts';
import { describeValue, OdradekError } from '../errors.ts';

type AdminCall<Request, Reply> = Omit<NodeCall<Request, Reply>, 'effect'>;

export interface ChangeOptions extends CallOptions {
  /** If true, the cluster only checks the request, and changes nothing. */
  readonly validateOnly?: boolean;
}

/**
 * A request that includes this `consistency` value returns the latest metadata. Other requests may return outdated
 * metadata.
 */
export const current = { consistency: 'linearizable' } as const;

export function read<Request, Reply>(
  caller: ClusterCalls,
  call: AdminCall<Request, Reply>,
  options: CallOptions,
): Promise<Reply> {
  return caller.call({ ...call, effect: 'read' }, options);
}

/**
 * Sends a change with a request id. The cluster applies the change only once, even if the client repeats the request.
 */
export function change<Request extends { readonly requestId: string | undefined }, Reply>(
  caller: ClusterCalls,
  call: Omit<AdminCall<Request, Reply>, 'request'> & { readonly request: Omit<Request, 'requestId'> },
  options: CallOptions,
): Promise<Reply> {
  const request = { ...call.request, requestId: caller.newRequestId() } as Request;
  return caller.call({ ...call, request, effect: 'repeatable' }, options);
}

/** Sends a change that has no request id. The client does not repeat the change if its outcome is unknown. */
export function changeOnce<Request, Reply>(
  caller: ClusterCalls,
  call: AdminCall<Request, Reply>,
  options: CallOptions,
): Promise<Reply> {
  return caller.call({ ...call, effect: 'once' }, options);
}

interface ListCall<Request, Reply, Row> extends Omit<AdminCall<Request, Reply>, 'request'> {
  readonly request: Omit<Request, 'page'>;
  readonly rows: (reply: Reply) => readonly Row[];
}

/**
 * Yields the items of a paginated list. The client requests the next page only when the program has read the current
 * page.
 */
export async function* list<
  Request extends { readonly page: PageRequest },
  Reply extends { readonly nextPageToken: string },
  Row,
>(
  caller: ClusterCalls,
  { rows, ...call }: ListCall<Request, Reply, Row>,
  options: CallOptions,
): AsyncGenerator<Row, void, undefined> {
  let token = '';
  do {
    const request = { ...call.request, page: { size: pageSizeMax, token } } as Request;
    const reply = await read(caller, { ...call, request }, options);
    yield* rows(reply);
    token = reply.nextPageToken;
  } while (token !== '');
}

/**
 * Checks an argument that the program has passed. The error message ends with `kind`, for example "a broker id; use a
 * whole number of at least 1".
 */
export function checkArgument<Value>(
  value: unknown,
  kind: string,
  parse: (value: never) => Result<Value, unknown>,
): Value {
  const parsed = parse(value as never);
  if (parsed.ok) return parsed.value;
  throw new OdradekError({ code: 'invalid-request', message: `${describeValue(value)} is not ${kind}` });
}

export function checkBrokerId(id: number): BrokerId {
  return checkArgument(id, 'a broker id; use a whole number of at least 1', parseBrokerId);
}

export function topicByName(name: string): { by: 'name'; name: string; topicId: undefined } {
  if (typeof name === 'string') return { by: 'name', name, topicId: undefined };
  const message = `the name of the topic is ${describeValue(name)}; use a string, such as 'orders'`;
  throw new OdradekError({ code: 'invalid-request', message });
}

/** Values of configs. The value null removes a config, so that the default value applies again. */
export type ConfigsToSet = Readonly<Record<string, string | number | boolean | null>>;

export function configChanges(
  configs: ConfigsToSet = {},
): readonly { readonly name: string; readonly value: string | undefined }[] {
  return Object.entries(configs).map(([name, value]) => ({ name, value: value === null ? undefined : String(value) }));
}
