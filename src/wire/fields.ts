/**
 * Converts protobuf messages into values and back. Generated code and converters throw errors on invalid data.
 * `decodeMessage` turns these errors into a `Result`, so code in other folders does not have to catch them.
 */
import { ok, refused, type OutOfRange, type Result } from '../base/result.ts';
import { quoted, shortened } from '../base/status.ts';
import type { Codec, Undecodable } from '../ports/codec.ts';
import protobuf from './protobuf-runtime.ts';

interface MessageType<Wire> {
  decode(bytes: Uint8Array): Wire;
}

export interface EncodableType<Properties, Wire> extends MessageType<Wire> {
  encode(message: Properties): { finish(): Uint8Array };
}

/**
 * The error for an invalid field. `decodeMessage` catches this error, so a converter does not have to check a `Result`
 * for each field.
 */
class UnreadableField extends Error {
  override readonly name = 'UnreadableField';
  readonly field: string;

  constructor(field: string, explanation: string) {
    super(`${field} ${explanation}`);
    this.field = field;
  }
}

/** Returns the codec for a message type. `fromWire` reports invalid fields with `valueOrFail` or `failField`. */
export function messageCodec<Properties, Wire, Value>(
  type: EncodableType<Properties, Wire>,
  toWire: (value: Value) => Properties,
  fromWire: (message: Wire) => NoInfer<Value>,
): Codec<Value> {
  return {
    encode: (value) => type.encode(toWire(value)).finish(),
    decode(ownedBytes, fieldsMax = Infinity) {
      // A field has at least two bytes, so a short message cannot have too many fields.
      const mayHaveTooMany = ownedBytes.length > 2 * fieldsMax;
      return decodeMessage(mayHaveTooMany ? withFieldLimit(type, fieldsMax) : type, ownedBytes, fromWire);
    },
  };
}

/**
 * Returns a decoder that throws as soon as it has read more than `fieldsMax` fields. A check after decoding would come
 * too late to save CPU time and memory.
 */
function withFieldLimit<Wire>(type: MessageType<Wire>, fieldsMax: number): MessageType<Wire> {
  return {
    decode(bytes) {
      const reader = protobuf.Reader.create(bytes);
      const readTag = reader.tag.bind(reader);
      let fields = 0;
      reader.tag = () => {
        fields += 1;
        if (fields > fieldsMax) throw new RangeError(`the message has more than ${fieldsMax} fields`);
        return readTag();
      };
      // The generated `decode` also accepts a `Reader`. `MessageType` does not declare this, because users of the
      // package do not have the type definitions of protobufjs.
      return type.decode(reader as object as Uint8Array);
    },
  };
}

export function decodeMessage<Wire, Value>(
  type: MessageType<Wire>,
  ownedBytes: Uint8Array,
  read: (message: Wire) => Value,
): Result<Value, Undecodable> {
  let message: Wire;
  try {
    message = type.decode(ownedBytes);
  } catch (error) {
    return refused({
      type: 'undecodable',
      why: `the ${ownedBytes.length} bytes are not a valid message: ${reason(error)}`,
    });
  }
  try {
    return ok(read(message));
  } catch (error) {
    if (error instanceof UnreadableField)
      return refused({ type: 'undecodable', why: error.message, field: error.field });
    throw error;
  }
}

export function valueOrFail<Value>(field: string, result: Result<Value, OutOfRange>): Value {
  if (result.ok) return result.value;
  const { value, what } = result.problem;
  return failField(field, value, `must be ${/^[aeio]/.test(what) ? 'an' : 'a'} ${what}`);
}

export function decodeOrFail<Wire>(field: string, type: MessageType<Wire>, ownedBytes: Uint8Array): Wire {
  try {
    return type.decode(ownedBytes);
  } catch (error) {
    throw new UnreadableField(field, `does not contain a valid message: ${reason(error)}`);
  }
}

/** Rejects a field. `rule` describes the valid values, for example `must not be empty`. */
export function failField(field: string, value: unknown, rule: string): never {
  throw new UnreadableField(field, `is ${shown(value)}, but ${rule}`);
}

/** Rejects an enum value or a oneof field that this release does not know. */
export function failUnknown(field: string, value?: unknown): never {
  return failField(field, value, 'must have a value that this release supports');
}

export function checkLength(field: string, list: readonly unknown[], max: number): void {
  if (list.length === 0 || list.length > max)
    throw new UnreadableField(field, `has ${list.length} items, but must have 1 to ${max} items`);
}

/** Shortens long values for error messages, because a field can be as large as a message. */
function shown(value: unknown): string {
  return typeof value === 'string' ? quoted(value) : shortened(String(value));
}

function reason(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function uniqueIdToBytes(id: string): Uint8Array {
  return Buffer.from(id, 'hex');
}

export function uniqueIdFromBytes<Id>(
  field: string,
  bytes: Uint8Array | null | undefined,
  make: (id: string) => Result<Id, OutOfRange>,
): Id {
  const { buffer, byteOffset, byteLength } = bytes ?? nothing;
  return valueOrFail(field, make(Buffer.from(buffer, byteOffset, byteLength).toString('hex')));
}

const nothing = new Uint8Array(0);

interface WireTimestamp {
  readonly seconds?: number | null;
  readonly nanos?: number | null;
}

/** End of the year 9999. Protobuf's JSON format supports no later timestamps. */
export const timestampMsMax = 253_402_300_799_999;

export function timestampToWire(wallMs: number): { seconds: number; nanos: number } {
  const seconds = Math.floor(wallMs / 1000);
  return { seconds, nanos: Math.round(wallMs - seconds * 1000) * 1_000_000 };
}

/** Converts a protobuf timestamp to whole milliseconds since 1970. */
export function timestampFromWire(field: string, wire: WireTimestamp | null | undefined): number {
  const wallMs = (wire?.seconds ?? 0) * 1000 + Math.floor((wire?.nanos ?? 0) / 1_000_000);
  return wallMs >= 0 && wallMs <= timestampMsMax
    ? wallMs
    : failField(field, `${wallMs} ms`, 'must be a time from 1970 to 9999');
}

interface EmptyMessageType {
  encode(message: object): { finish(): Uint8Array };
  decode(bytes: Uint8Array): unknown;
}

/**
 * Returns the codec for a message without fields. The codec rejects invalid bytes, and ignores unknown fields from
 * newer clients.
 */
export function emptyMessageCodec(type: EmptyMessageType): Codec<undefined> {
  return messageCodec(
    type,
    () => ({}),
    () => undefined,
  );
}
