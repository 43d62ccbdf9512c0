/**
 * LogService/ProduceStream: handles produce requests concurrently, and sends each response as soon as the request is
 * done.
 *
 * Batches reach their partitions in the order of their arrival, so the sequence numbers of a producer stay in order.
 */
import { RingQueue } from '../../base/queue.ts';
import { statusOk } from '../../base/status.ts';
import type { AcceptedStream, StreamHandlers } from '../../ports/stream.ts';
import { produceStreamRequestCodec, produceStreamResponseCodec } from '../../wire/api/log.ts';
import { statusOfProblem, type ApiProblem } from '../server/problems.ts';
import type { OpenStream } from '../server/open-streams.ts';
import { produce, type LogServiceContext } from './requests.ts';
import type { AdmittedCall, Method, ServiceHost } from '../server/services.ts';
import { requestFieldsMax, undecodable } from '../server/methods.ts';

const requestsWaitingMax = 4096;
/**
 * The node normally gives back the flow-control credit as soon as a request arrives. The client can then send its next
 * request without waiting for the response. If the total size of the unanswered requests exceeds this limit, the node
 * keeps the credit until it has sent responses. The client library never has to wait for credit, because its bytes in
 * flight stay below the sum of this limit and the flow-control window.
 */
export const aheadBytesMax = 2 * 1024 * 1024;

export class RequestCredit {
  readonly #stream: Pick<AcceptedStream, 'release'>;
  #waitingBytes = 0;
  #heldBytes = 0;

  constructor(stream: Pick<AcceptedStream, 'release'>) {
    this.#stream = stream;
  }

  onRequest(requestBytes: number): void {
    this.#waitingBytes += requestBytes;
    this.#heldBytes += requestBytes;
    this.#returnCredit();
  }

  onResponse(requestBytes: number): void {
    this.#waitingBytes -= requestBytes;
    this.#returnCredit();
  }

  #returnCredit(): void {
    const heldBytes = Math.max(0, this.#waitingBytes - aheadBytesMax);
    if (heldBytes >= this.#heldBytes) return;
    this.#stream.release(this.#heldBytes - heldBytes);
    this.#heldBytes = heldBytes;
  }
}

export function produceStream(options: LogServiceContext): Method {
  return (call, host) => {
    const stream = new ProduceStream(options, call, host);
    options.streams.add(stream);
    return stream;
  };
}

interface Response {
  readonly ownedReply: Uint8Array;
  readonly requestBytes: number;
}

class ProduceStream implements StreamHandlers, OpenStream {
  readonly #options: LogServiceContext;
  readonly #call: AdmittedCall;
  readonly #host: ServiceHost;
  /** Responses that cannot be sent until the client grants flow-control credit. */
  readonly #responses = new RingQueue<Response>(requestsWaitingMax);
  readonly #credit: RequestCredit;
  #waiting = 0;
  #hasEnded = false;
  #isClosed = false;

  constructor(options: LogServiceContext, call: AdmittedCall, host: ServiceHost) {
    this.#options = options;
    this.#call = call;
    this.#host = host;
    this.#credit = new RequestCredit(call.stream);
  }

  onMessage(ownedMessage: Uint8Array): void {
    if (this.#isClosed) return;
    const { context } = this.#call;
    const call = produceStreamRequestCodec.decode(ownedMessage, requestFieldsMax);
    if (!call.ok) return this.refuse(undecodable(context.method, call.problem));
    const host = this.#options.find();
    if (!host.ok) return this.refuse(host.problem);
    if (this.#waiting >= requestsWaitingMax) return this.refuse(tooManyRequests);
    this.#waiting += 1;
    this.#credit.onRequest(ownedMessage.length);
    const { number } = call.value;
    produce({ host: host.value, context, ...this.#options }, call.value).then((results) => {
      const ownedReply = produceStreamResponseCodec.encode({ number, results });
      this.#responses.push({ ownedReply, requestBytes: ownedMessage.length });
      this.#flush();
    }, this.#host.onBug);
  }

  onCredit(): void {
    this.#flush();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.#flush();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#responses.clear();
    this.#options.streams.delete(this);
  }

  /**
   * Closes the stream with an error. The broker may still write the batches of unanswered requests, but the client gets
   * no response to these requests.
   */
  refuse(problem: ApiProblem): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#call.stream.close(statusOfProblem(problem));
  }

  #flush(): void {
    const { stream } = this.#call;
    while (!this.#isClosed && stream.creditBytes > 0) {
      const response = this.#responses.shift();
      if (response === undefined) break;
      this.#waiting -= 1;
      stream.send([response.ownedReply]);
      this.#credit.onResponse(response.requestBytes);
    }
    if (this.#isClosed || !this.#hasEnded || this.#waiting > 0) return;
    this.#isClosed = true;
    stream.close(statusOk);
  }
}

const tooManyRequests: ApiProblem = {
  error: 'limit-reached',
  message: `${requestsWaitingMax} requests on this stream are already waiting for a response (requestsWaitingMax); put more records into each request`,
  metadata: { limit: 'requestsWaitingMax', value: String(requestsWaitingMax) },
};
