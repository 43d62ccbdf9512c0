/**
 * Handles errors that stream handlers throw. After an InvariantError, the process stops, because its state may be
 * wrong. After any other error, only the stream ends.
 */
import { InvariantError } from '../../base/assert.ts';
import { statusOf, type Status } from '../../base/status.ts';
import type { GrpcNetworkOptions } from './options.ts';

export interface HandlerFacts {
  readonly method: string;
  readonly peer: string;
}

export class HandlerFaults {
  readonly #options: Pick<GrpcNetworkOptions, 'eventLog' | 'onFatal'>;

  constructor(options: Pick<GrpcNetworkOptions, 'eventLog' | 'onFatal'>) {
    this.#options = options;
  }

  /** Returns the status for the caller. The status does not contain the details of the error. */
  handlerThrew(fault: unknown, facts: HandlerFacts): Status {
    if (fault instanceof InvariantError) this.#options.onFatal(fault);
    else
      this.#options.eventLog.emit('error', 'a stream handler threw an error, so the node closes the stream', {
        ...facts,
        fault,
      });
    return statusOf('internal', `${facts.method} failed because of an internal error; see the log of this node`);
  }
}
