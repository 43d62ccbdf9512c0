/**
 * Calls the API of the node that has served the page.
 */
import { encodeFrame, FrameReader, withoutMethodHint, type CallError } from './connect.ts';

/** The error message names the problem and the remedy. */
export class ApiError extends Error {
  /** Code of the Connect protocol, such as `not_found`; `no_response` if the node has not answered. */
  readonly code: string;

  constructor({ code = 'unknown', message = '' }: CallError) {
    super(message === '' ? `The node rejected the request with the code ${code}.` : withoutMethodHint(message));
    this.code = code;
  }
}

export function isPermissionDenied(error: Error | undefined): error is ApiError {
  return error instanceof ApiError && error.code === 'permission_denied';
}

const responseMsMax = 20_000;

/**
 * Calls a method of the API, and returns the response. `method` is a service and a method of `odradek.v1`, such as
 * `TopicService/GetTopic`.
 */
export function call<Response>(method: string, request: object = {}, signal?: AbortSignal): Promise<Response> {
  return callWith(method, request, { signal });
}

/**
 * Like `call`, but for long polls: sends the page's timeout to the node. Without a timeout, the node ends a long poll
 * after at most 9 s.
 */
export function callDelayed<Response>(method: string, request: object, signal: AbortSignal): Promise<Response> {
  return callWith(method, request, { signal, headers: { 'connect-timeout-ms': `${responseMsMax}` } });
}

async function callWith<Response>(
  method: string,
  request: object,
  { signal, headers = {} }: { readonly signal: AbortSignal | undefined; readonly headers?: object },
): Promise<Response> {
  const tooLate = AbortSignal.timeout(responseMsMax);
  const response = await post(method, {
    type: 'application/json',
    headers: { ...revisionHeader(), ...headers },
    body: JSON.stringify(request),
    signal: signal === undefined ? tooLate : AbortSignal.any([signal, tooLate]),
  });
  if (!response.ok) throw await errorOf(response);
  const message = (await response.json()) as Response & { readonly metadataRevision?: string };
  const revision = Number(message.metadataRevision ?? 0);
  if (revision > newest.revision) newest = { revision, seenMs: performance.now() };
  return message;
}

/** The highest metadata revision in a response, and the time of that response. */
let newest = { revision: 0, seenMs: Number.NEGATIVE_INFINITY };
const revisionWaitMs = 5_000;

/**
 * The node may apply a change shortly after it has reported the change as committed. With the returned header, the node
 * answers only after it has applied the change. The page sends the header only for some seconds, because a new cluster
 * at the same address starts with lower revisions.
 */
function revisionHeader(): object {
  const isRecent = performance.now() - newest.seenMs < revisionWaitMs;
  return isRecent ? { 'odradek-metadata-revision': String(newest.revision) } : {};
}

/**
 * Yields the messages of a response stream. To end the stream, the caller aborts `signal`, or leaves its `for await`
 * loop.
 */
export async function* stream<Response>(
  method: string,
  request: object,
  signal: AbortSignal,
): AsyncGenerator<Response, void, undefined> {
  const response = await post(method, { type: 'application/connect+json', body: encodeFrame(request), signal });
  if (!response.ok || response.body === null) throw await errorOf(response);
  const reader = response.body.getReader();
  const frames = new FrameReader();
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      for (const { isLast, text } of frames.read(part.value)) {
        const message = JSON.parse(text) as unknown;
        if (!isLast) {
          yield message as Response;
          continue;
        }
        const { error } = message as { error?: CallError };
        if (error !== undefined) throw new ApiError(error);
        return;
      }
    }
    throw noResponse();
  } finally {
    reader.cancel().catch(() => undefined);
  }
}

interface PostOptions {
  readonly type: string;
  readonly headers?: object;
  readonly body: BodyInit;
  readonly signal: AbortSignal;
}

async function post(method: string, { type, body, signal, ...options }: PostOptions): Promise<Response> {
  const headers = { ...options.headers, 'content-type': type, 'connect-protocol-version': '1' };
  try {
    return await fetch(`/odradek.v1.${method}`, { method: 'POST', headers, body, signal });
  } catch (error) {
    if (signal.aborted && !isTimeout(signal.reason)) throw error;
    throw noResponse();
  }
}

function isTimeout(reason: unknown): boolean {
  return reason instanceof DOMException && reason.name === 'TimeoutError';
}

function noResponse(): ApiError {
  const message = `The node at ${location.host} does not respond. Start the node, or open the console of another node.`;
  return new ApiError({ code: 'no_response', message });
}

async function errorOf(response: Response): Promise<ApiError> {
  const text = await response.text();
  try {
    return new ApiError(JSON.parse(text) as CallError);
  } catch {
    return new ApiError({ message: `The node answered with HTTP status ${response.status}: ${text.slice(0, 500)}` });
  }
}

/** Loads all pages of a list. */
export async function listAll<Page extends { readonly nextPageToken?: string }>(
  method: string,
  signal: AbortSignal,
  request: object = {},
): Promise<Page[]> {
  const pages: Page[] = [];
  let pageToken = '';
  do {
    const page = await call<Page>(method, { ...request, pageSize: 1000, pageToken, ...localRead(method) }, signal);
    pages.push(page);
    pageToken = page.nextPageToken ?? '';
  } while (pageToken !== '');
  return pages;
}

/** Pages read the metadata of the node that they call, so that they also work without a quorum. */
export const local = { consistency: 'CONSISTENCY_LOCAL' } as const;

/**
 * Returns the field `consistency` if the request supports it. Group and transaction requests do not support the field,
 * because they go to the coordinators.
 */
function localRead(method: string): object {
  return /^(?:Group|Transaction)Service/.test(method) ? {} : local;
}
