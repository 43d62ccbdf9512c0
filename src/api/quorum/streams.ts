/**
 * Streams of QuorumService: the committed records of the metadata log, and a snapshot of all metadata.
 */
import { logIndex, nextIndex, type LogIndex } from '../../base/positions.ts';
import type { Result } from '../../base/result.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { snapshotOf } from '../../metadata/snapshot.ts';
import type { CommittedLog } from '../../quorum/committed-log.ts';
import { crc32c } from '../../record/crc32c.ts';
import {
  metadataRecordsRequestCodec,
  metadataRecordsResponseCodec,
  type MetadataRecordsRequest,
} from '../../wire/api/metadata-records.ts';
import { snapshotRequestCodec, snapshotResponseCodec } from '../../wire/api/quorum.ts';
import { hidePasswords, metadataSnapshotCodec, withoutPasswords } from '../../wire/internal/metadata-log.ts';
import { serverStreamMethod, type ResponseSender, type StreamedCall } from '../server/methods.ts';
import { checkMethod } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { Method } from '../server/services.ts';

const messageBytesMax = 64 * 1024;

export function metadataRecordStream(
  find: () => Result<CommittedLog, ApiProblem>,
  findImage: () => Result<MetadataImage, ApiProblem>,
): Method {
  return serverStreamMethod(metadataRecordsRequestCodec, (call) => {
    const records = find();
    if (records.ok) return new MetadataRecordSender(call, records.value, findImage);
    call.refuse(records.problem);
    return undefined;
  });
}

/** Reads the records for one message at a time, so that a slow client uses little memory. */
class MetadataRecordSender implements ResponseSender {
  readonly #call: StreamedCall<MetadataRecordsRequest>;
  readonly #records: CommittedLog;
  readonly #findImage: () => Result<MetadataImage, ApiProblem>;
  readonly #unsubscribe: () => void;
  #next: LogIndex;
  #remaining: number;
  #isReading = false;

  constructor(
    call: StreamedCall<MetadataRecordsRequest>,
    records: CommittedLog,
    findImage: () => Result<MetadataImage, ApiProblem>,
  ) {
    const { fromIndex, limit, follow } = call.request;
    this.#call = call;
    this.#records = records;
    this.#findImage = findImage;
    this.#next = logIndex(fromIndex === 0 ? records.firstIndex : fromIndex);
    this.#remaining = limit === 0 ? Number.POSITIVE_INFINITY : limit;
    this.#unsubscribe = follow ? records.onAppended(() => this.onRoom()) : () => {};
  }

  onRoom(): void {
    const { canReply, context, request, onFault } = this.#call;
    if (this.#isReading) return;
    if (this.#records.isClosed) return this.#call.refuse(stopping);
    if (!canReply) return;
    // The stream checks the permission regularly, because the ACL of the client can be deleted while the stream is
    // open.
    const allowed = checkMethod(context, context.method, this.#findImage);
    if (!allowed.ok) return this.#call.refuse(allowed.problem);
    const isAtEnd = this.#next > this.#records.lastIndex;
    if (this.#remaining === 0 || (isAtEnd && !request.follow)) return this.#call.finish();
    if (isAtEnd) return;
    this.#isReading = true;
    this.#sendNext()
      .then(() => {
        this.#isReading = false;
        this.onRoom();
      })
      .catch(onFault);
  }

  onEnd(): void {
    this.#unsubscribe();
  }

  async #sendNext(): Promise<void> {
    const read = await this.#records.read(this.#next, messageBytesMax);
    if (!read.ok) return this.#call.refuse(replacedBySnapshot(this.#next, read.problem.firstIndex));
    const records = read.value.slice(0, this.#remaining);
    const last = records.at(-1);
    if (last === undefined) return;
    this.#call.reply(metadataRecordsResponseCodec.encode(records.map(withoutPasswords)));
    this.#next = nextIndex(last.index);
    this.#remaining -= records.length;
  }
}

const stopping: ApiProblem = {
  error: 'node-stopping',
  message: 'this node is stopping; read the log on another node of the cluster',
};

function replacedBySnapshot(wanted: LogIndex, firstIndex: LogIndex): ApiProblem {
  return {
    error: 'offset-out-of-range',
    message: `a snapshot has replaced record ${wanted}; get the snapshot, or start at record ${firstIndex}`,
    metadata: { first_index: String(firstIndex) },
  };
}

/** Maximum number of snapshots that the node sends at the same time. Each of them needs memory for all metadata. */
const snapshotsMax = 4;

export function snapshotStream(find: () => Result<MetadataImage, ApiProblem>): Method {
  let open = 0;
  return serverStreamMethod(snapshotRequestCodec, (call) => {
    const image = find();
    if (!image.ok || open >= snapshotsMax) {
      call.refuse(image.ok ? tooMany : image.problem);
      return undefined;
    }
    open += 1;
    return new SnapshotSender(call, image.value, () => {
      open -= 1;
    });
  });
}

class SnapshotSender implements ResponseSender {
  readonly #call: StreamedCall<undefined>;
  readonly #bytes: Uint8Array;
  readonly #revision: MetadataImage['revision'];
  readonly onEnd: () => void;
  #sentBytes = 0;

  constructor(call: StreamedCall<undefined>, image: MetadataImage, onEnd: () => void) {
    this.#call = call;
    this.#revision = image.revision;
    const snapshot = snapshotOf(image);
    this.#bytes = metadataSnapshotCodec.encode({ ...snapshot, records: hidePasswords(snapshot.records) });
    this.onEnd = onEnd;
  }

  onRoom(): void {
    while (this.#call.canReply) {
      const end = Math.min(this.#sentBytes + messageBytesMax, this.#bytes.length);
      const isLast = end === this.#bytes.length;
      const reply = snapshotResponseCodec.encode({
        revision: this.#revision,
        piece: this.#bytes.subarray(this.#sentBytes, end),
        totalBytes: this.#bytes.length,
        checksum: isLast ? crc32c(this.#bytes) : undefined,
      });
      this.#sentBytes = end;
      this.#call.reply(reply);
      if (isLast) this.#call.finish();
    }
  }
}

const tooMany: ApiProblem = {
  error: 'limit-reached',
  message: `this node is already sending ${snapshotsMax} snapshots (snapshotsMax); retry later, or call another node`,
  metadata: { limit: 'snapshotsMax', value: String(snapshotsMax) },
  retryAfterMs: 1000,
};
