/**
 * The interface for encoding and decoding messages. `node/` passes the codecs of `wire/` to the drivers, so drivers do
 * not depend on message formats.
 */
import type { Result } from '../base/result.ts';

export interface Undecodable {
  readonly type: 'undecodable';
  readonly why: string;
  /** Name of the invalid field, as spelled in the proto file; undefined if the bytes are not a valid message. */
  readonly field?: string;
}

export interface Codec<Value> {
  encode(value: Value): Uint8Array;
  /**
   * The returned value may refer to the memory of `ownedBytes`, so the caller must not change these bytes. `fieldsMax`
   * limits the number of fields in the message, including the fields of nested messages.
   */
  decode(ownedBytes: Uint8Array, fieldsMax?: number): Result<Value, Undecodable>;
}
