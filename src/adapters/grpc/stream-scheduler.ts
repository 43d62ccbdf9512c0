/**
 * Limits the number of incoming calls that a grpc-js server starts in one iteration of the event loop. The connections
 * take turns. The limit is needed because one packet can open and reset hundreds of streams. Each stream costs grpc-js
 * about a millisecond.
 */
import type { Http2Server, Http2Session, ServerHttp2Stream } from 'node:http2';
import { FairQueue } from '../../base/semaphore.ts';

export const callsPerTurnMax = 16;
export const newConnectionsPerTurnMax = 2;

interface Arrived {
  readonly stream: ServerHttp2Stream;
  readonly begin: () => void;
}

/** All other handlers of the event `stream` must already be registered. */
export function scheduleStreamsFairly(http2Server: Http2Server): void {
  const begins = http2Server.listeners('stream');
  http2Server.removeAllListeners('stream');
  const turns = new StreamScheduler();
  http2Server.on('stream', (stream, ...rest) => {
    // An unhandled error ends the process, so the stream needs this handler until grpc-js takes over.
    stream.on('error', () => {});
    turns.add({ stream, begin: () => begins.forEach((begin) => void begin.call(http2Server, stream, ...rest)) });
  });
}

type Line = FairQueue<Http2Session | undefined, Arrived>;

class StreamScheduler {
  readonly #knownConnections: Line = new FairQueue();
  readonly #newConnections: Line = new FairQueue();
  readonly #haveTakenAnswers = new WeakSet<Http2Session>();
  #begun = 0;
  #newcomersBegun = 0;
  #isRunScheduled = false;

  add(arrived: Arrived): void {
    const { session } = arrived.stream;
    // If a connection already has calls in `#newConnections`, its next call goes there too. This keeps its calls in
    // order.
    const isKnown = session !== undefined && this.#haveTakenAnswers.has(session) && !this.#newConnections.has(session);
    (isKnown ? this.#knownConnections : this.#newConnections).add(session, arrived);
    this.#beginSome();
  }

  #beginSome(): void {
    while (this.#begun < callsPerTurnMax && this.#beginNext(this.#knownConnections)) this.#begun += 1;
    while (this.#newcomersBegun < newConnectionsPerTurnMax && this.#beginNext(this.#newConnections))
      this.#newcomersBegun += 1;
    if (this.#isRunScheduled || this.#begun + this.#newcomersBegun === 0) return;
    this.#isRunScheduled = true;
    setImmediate(() => {
      this.#isRunScheduled = false;
      this.#begun = 0;
      this.#newcomersBegun = 0;
      this.#beginSome();
    });
  }

  /** Starts the next open call of the queue. Returns false if the queue contains no open call. */
  #beginNext(line: Line): boolean {
    for (let next = line.takeNext(); next !== undefined; next = line.takeNext()) {
      const { owner: session, item: arrived } = next;
      if (arrived.stream.closed || arrived.stream.destroyed) continue;
      this.#begin(arrived, session);
      return true;
    }
    return false;
  }

  #begin({ stream, begin }: Arrived, session: Http2Session | undefined): void {
    if (session !== undefined && !this.#haveTakenAnswers.has(session))
      stream.once('close', () => {
        if (stream.writableFinished) this.#haveTakenAnswers.add(session);
      });
    begin();
  }
}
