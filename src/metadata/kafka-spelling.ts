/**
 * Translates config values between the spelling of Kafka and the spelling in the metadata. Requests can use both
 * spellings. The metadata never contains Kafka's spelling, because earlier releases cannot read it.
 */
import type { ConfigDefinition } from './configs.ts';

/** The values of `message.timestamp.type` in Odradek, and the names of these values in Kafka. */
const timestampTypes = new Map([
  ['create-time', 'CreateTime'],
  ['log-append-time', 'LogAppendTime'],
]);
/** The value of `cleanup.policy` that Kafka clients read and write as an empty list. */
const noCleanup = 'none';
/**
 * In Kafka, the largest 64-bit number means "no limit". A JavaScript number cannot represent that number exactly, so
 * Odradek stores `Number.MAX_SAFE_INTEGER` instead.
 */
const largestHere = String(Number.MAX_SAFE_INTEGER);
export const largestInKafka = '9223372036854775807';

/**
 * Converts a value in either spelling to the spelling that the metadata stores. The function does not validate the
 * value.
 */
export function storedSpelling({ name, type }: ConfigDefinition, value: string): string {
  const text = type.type === 'boolean' ? value.trim().toLowerCase() : value.trim();
  if (name === 'cleanup.policy') return listOf(text.split(',')) || noCleanup;
  if (/^\d{1,19}$/.test(text) && Number(text) > Number.MAX_SAFE_INTEGER) return largestHere;
  return [...timestampTypes].find(([, named]) => named === text)?.[0] ?? text;
}

export function kafkaSpelling(name: string, stored: string): string {
  if (stored === largestHere) return largestInKafka;
  if (name === 'cleanup.policy' && stored === noCleanup) return '';
  return timestampTypes.get(stored) ?? stored;
}

/**
 * Joins the elements of a list config with commas. The function trims spaces, and drops empty and repeated elements.
 */
export function listOf(elements: readonly string[]): string {
  return [...new Set(elements.map((element) => element.trim()))].filter((element) => element !== '').join(',');
}
