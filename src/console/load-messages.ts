/**
 * Loads messages of several partitions, and merges them by time.
 */
import { stream } from './api.ts';
import type { ReadResponse } from './api-types.ts';
import { int } from './connect.ts';
import {
  mergePartitions,
  messageFrom,
  readRequestOf,
  type MergedMessages,
  type Message,
  type MessageView,
} from './messages.ts';

export interface LoadedMessages extends MergedMessages {
  /** Warnings about messages that the broker cannot read. */
  readonly warnings: readonly string[];
}

interface Source {
  readonly topic: string;
  readonly partitionCount: number;
}

export async function loadMessages(
  { topic, partitionCount }: Source,
  view: MessageView,
  signal: AbortSignal,
): Promise<LoadedMessages> {
  const partitions = view.partition === undefined ? [...Array(partitionCount).keys()] : [view.partition];
  const isNewest = view.from === 'newest';
  // If a topic has many partitions, the page loads fewer messages of each partition.
  const countEach = Math.ceil(view.count * Math.min(1, 10 / partitions.length));
  const request = { topic, ...readRequestOf({ ...view, count: countEach }, countEach * partitions.length) };
  // `limit` applies to all partitions of a request together, so each partition needs a separate request. For the newest
  // messages, one request is enough, because `fromLast` applies to each partition.
  const requests = isNewest ? [request] : partitions.map((id) => ({ ...request, partitions: [id], limit: countEach }));
  const messages: Message[] = [];
  const warnings: string[] = [];
  const read = async (each: object): Promise<void> => {
    for await (const { records = [], unreadable = [] } of stream<ReadResponse>('RecordService/Read', each, signal)) {
      messages.push(...records.map(messageFrom));
      for (const { partition, firstOffset, lastOffset, message } of unreadable)
        warnings.push(`Partition ${int(partition)}, offsets ${int(firstOffset)} to ${int(lastOffset)}: ${message}`);
    }
  };
  await Promise.all(requests.map(read));
  return { ...mergePartitions(messages, { countEach, isNewest }), warnings };
}

const completeMsMax = 60_000;

/** Returns the complete message. If fields of `message` were truncated, the function loads the message again. */
export async function loadComplete(topic: string, message: Message): Promise<Message> {
  const { partition, offset, completeBytes } = message;
  if (completeBytes === undefined) return message;
  const request = {
    topic,
    partitions: [partition],
    fromOffset: offset,
    untilOffset: offset + 1,
    rendering: 'RECORD_RENDERING_TEXT',
  };
  const responses = stream<ReadResponse>('RecordService/Read', request, AbortSignal.timeout(completeMsMax));
  for await (const { records = [], unreadable = [] } of responses) {
    const [record] = records;
    if (record !== undefined) return messageFrom(record);
    if (unreadable[0] !== undefined) throw new Error(unreadable[0].message);
  }
  throw new Error(`The record at offset ${offset} of partition ${partition} was deleted.`);
}
