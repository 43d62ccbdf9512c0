/**
 * Streams that stay open until the client or the node ends them. When the node stops, it ends all of these streams.
 */
import type { ApiProblem } from './problems.ts';

export interface OpenStream {
  refuse(problem: ApiProblem): void;
}

export class OpenStreams {
  readonly #open = new Set<OpenStream>();
  #isClosed = false;

  add(stream: OpenStream): void {
    if (this.#isClosed) stream.refuse(stopping);
    else this.#open.add(stream);
  }

  delete(stream: OpenStream): void {
    this.#open.delete(stream);
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of this.#open) stream.refuse(stopping);
  }
}

const stopping: ApiProblem = {
  error: 'node-stopping',
  message: 'this node is stopping; refresh the metadata and connect to the new leader',
};
