/**
 * The context of a request: the client, its deadline and its headers. The node has verified the identity of the client,
 * but a client can send any value in a header.
 */
import type { Identity } from '../../base/identity.ts';
import { parsePosition, ok, refused, type Result } from '../../base/result.ts';
import type { Clock } from '../../ports/clock.ts';
import type { IncomingStream } from '../../ports/stream.ts';
import type { AuditLog } from './audit.ts';
import type { ApiProblem } from './problems.ts';

export interface RequestContext {
  /** Name of the called method, in the form `package.Service/Method`. */
  readonly method: string;
  /** The verified identity of the client; undefined if the listener has no TLS. */
  readonly identity: Identity | undefined;
  readonly audit?: AuditLog | undefined;
  /** The client id, which the client chooses itself; empty if the client sent no id. */
  readonly clientId: string;
  readonly listener: string;
  readonly rack: string | undefined;
  readonly peer: string;
  /** Address of the client that sent a forwarded request; undefined if no node forwarded the request. */
  readonly originalPeer: string | undefined;
  /** Host and port to which the client connected. */
  readonly authority: string;
  /** Deadline on the monotonic clock of this node; undefined if the client set no deadline. */
  readonly deadlineAtMs: number | undefined;
  /** Aborts when the client cancels the call, or when the connection of the client is lost. */
  readonly cancelled: AbortSignal;
  /** Value of the header `odradek-metadata-revision`; undefined if the client did not send this header. */
  readonly metadataRevision: number | undefined;
}

export const clientIdHeader = 'odradek-client-id';
export const rackHeader = 'odradek-rack';
export const metadataRevisionHeader = 'odradek-metadata-revision';
export const originalPeerHeader = 'odradek-asked-for';

const headerLengthMax = 255;

interface ContextSource {
  readonly incoming: IncomingStream;
  readonly listener: string;
  readonly clock: Clock;
  /** Creates the signal only when a handler needs it, because most handlers need no signal. */
  readonly cancelled: () => AbortSignal;
  readonly audit: AuditLog | undefined;
}

export function requestContextOf({
  incoming,
  listener,
  clock,
  cancelled,
  audit,
}: ContextSource): Result<RequestContext, ApiProblem> {
  const { method, headers, peer, identity, authority, deadlineMs } = incoming;
  for (const name of [clientIdHeader, rackHeader, metadataRevisionHeader, originalPeerHeader]) {
    if ((headers[name]?.length ?? 0) > headerLengthMax)
      return refused(badHeader(name, `must have at most ${headerLengthMax} characters`));
  }
  const revision = revisionOf(headers[metadataRevisionHeader]);
  if (!revision.ok) return revision;
  return ok({
    method,
    identity,
    audit,
    clientId: headers[clientIdHeader] ?? '',
    listener,
    rack: headers[rackHeader],
    peer,
    originalPeer: mayForward(identity) ? headers[originalPeerHeader] : undefined,
    authority,
    deadlineAtMs: deadlineMs === undefined ? undefined : clock.monotonicMs() + deadlineMs,
    get cancelled() {
      return cancelled();
    },
    metadataRevision: revision.value,
  });
}

/**
 * Returns true if the caller may forward requests of clients. A listener without TLS cannot recognise nodes, so it lets
 * every caller forward requests.
 */
export function mayForward(identity: Identity | undefined): boolean {
  return identity === undefined || identity.type === 'node';
}

/** Returns the address of the client without the port, because each connection of a client has a different port. */
export function hostOfCaller({ peer, originalPeer }: Pick<RequestContext, 'peer' | 'originalPeer'>): string {
  return (originalPeer ?? peer).replace(/:\d+$/, '');
}

/**
 * Returns the headers that describe the client of a forwarded request. Kafka clients and HTTP clients can send any
 * text, but gRPC headers allow only printable ASCII, so the function converts the values.
 */
export function forwardedHeaders({
  clientId,
  rack,
  peer,
  originalPeer,
}: RequestContext): Readonly<Record<string, string>> {
  return {
    [originalPeerHeader]: headerValue(originalPeer ?? peer),
    ...(clientId === '' ? {} : { [clientIdHeader]: headerValue(clientId) }),
    ...(rack === undefined ? {} : { [rackHeader]: headerValue(rack) }),
  };
}

function headerValue(text: string): string {
  return text.slice(0, headerLengthMax).replaceAll(/[^\x20-\x7e]/g, '?');
}

function revisionOf(text: string | undefined): Result<number | undefined, ApiProblem> {
  if (text === undefined) return ok(undefined);
  const revision = parsePosition<number>('metadata revision', /^\d{1,16}$/.test(text) ? Number(text) : text);
  return revision.ok ? revision : refused(badHeader(metadataRevisionHeader, 'must be a whole number from 0 to 2^53-1'));
}

function badHeader(name: string, why: string): ApiProblem {
  return {
    error: 'invalid-request',
    message: `the header ${name} ${why}; correct the header or omit it`,
    metadata: { header: name },
  };
}
