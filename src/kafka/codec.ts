/**
 * Converts requests and responses between frames and the objects that `schema.ts` describes.
 *
 * Each version of a message has its own read and write functions. The codec creates them when the version is first
 * used. The frames have no length prefix, because the network adapter adds and removes the prefix.
 */
import { ok, refused, type Result } from '../base/result.ts';
import { MalformedMessage, MessageReader, MessageWriter } from './message-bytes.ts';
import {
  hasVersion,
  type Api,
  type Decoded,
  type Encodable,
  type Field,
  type Fields,
  type FieldType,
  type ScalarType,
} from './schema.ts';

/** The first fields of a request, which have the same format in every version of every API. */
export interface RequestStart {
  readonly apiKey: number;
  readonly version: number;
  readonly correlationId: number;
}

export interface RequestHeader extends RequestStart {
  readonly clientId: string | null;
}

export interface MalformedFrame {
  readonly type: 'malformed-frame';
  /**
   * Error text: the name of the Kafka message, the name of the invalid field, and the reason why the field is invalid.
   */
  readonly message: string;
}

const requestStartBytes = 8;
/**
 * The header of the ApiVersions response has no tagged fields in any version. A client must be able to read this header
 * before it knows the versions of the server.
 */
const apiVersionsKey = 18;

/** Reads the API key, the version and the correlation id of a request. Returns undefined if the frame is too short. */
export function readRequestStart(frame: Uint8Array): RequestStart | undefined {
  if (frame.length < requestStartBytes) return undefined;
  const reader = new MessageReader(frame);
  return { apiKey: reader.int16(), version: reader.int16(), correlationId: reader.int32() };
}

/**
 * Decodes a request. The caller must first call `readRequestStart`, and verify that the frame contains a request of
 * `api` in a supported version.
 */
export function decodeRequest<Request extends Fields>(
  api: Api<Request>,
  frame: Uint8Array,
): Result<{ readonly header: RequestHeader; readonly request: Decoded<Request> }, MalformedFrame> {
  return decode(`${api.name} request`, frame, (reader) => {
    const start = { apiKey: reader.int16(), version: reader.int16(), correlationId: reader.int32() };
    const isFlexible = start.version >= api.flexibleFrom;
    reader.field = 'client id';
    const clientId = clientIdCodec.read(reader) as string | null;
    if (isFlexible) readTags(reader, [], {});
    const request = codecOf(api.request, start.version, isFlexible).read(reader) as Decoded<Request>;
    return { header: { ...start, clientId }, request };
  });
}

export function encodeRequest<Request extends Fields>(
  api: Api<Request>,
  { version, correlationId, clientId }: Omit<RequestHeader, 'apiKey'>,
  request: Encodable<Request>,
): readonly Uint8Array[] {
  const writer = new MessageWriter();
  writer.int16(api.key);
  writer.int16(version);
  writer.int32(correlationId);
  clientIdCodec.write(writer, clientId);
  const isFlexible = version >= api.flexibleFrom;
  if (isFlexible) writeTags(writer, [], {});
  codecOf(api.request, version, isFlexible).write(writer, request);
  return writer.finish();
}

export function decodeResponse<Response extends Fields>(
  api: Api<Fields, Response>,
  version: number,
  frame: Uint8Array,
): Result<{ readonly correlationId: number; readonly response: Decoded<Response> }, MalformedFrame> {
  return decode(`${api.name} response`, frame, (reader) => {
    const correlationId = reader.int32();
    const isFlexible = version >= api.flexibleFrom;
    if (isFlexible && api.key !== apiVersionsKey) readTags(reader, [], {});
    return { correlationId, response: codecOf(api.response, version, isFlexible).read(reader) as Decoded<Response> };
  });
}

/**
 * Returns the parts of the encoded frame. Record batches are separate parts, so that the encoder does not copy them.
 */
export function encodeResponse<Response extends Fields>(
  api: Api<Fields, Response>,
  { version, correlationId }: Pick<RequestHeader, 'version' | 'correlationId'>,
  response: Encodable<Response>,
): readonly Uint8Array[] {
  const writer = new MessageWriter();
  writer.int32(correlationId);
  const isFlexible = version >= api.flexibleFrom;
  if (isFlexible && api.key !== apiVersionsKey) writeTags(writer, [], {});
  codecOf(api.response, version, isFlexible).write(writer, response);
  return writer.finish();
}

function decode<Message>(
  name: string,
  frame: Uint8Array,
  read: (reader: MessageReader) => Message,
): Result<Message, MalformedFrame> {
  const reader = new MessageReader(frame);
  reader.field = 'header';
  try {
    return ok(read(reader));
  } catch (error) {
    if (!(error instanceof MalformedMessage)) throw error;
    return refused({ type: 'malformed-frame', message: `${name}: ${error.message}` });
  }
}

/** Reads and writes the values of one type, in the format of one version of the API. */
interface Codec {
  /** Minimum size of a value in a message. */
  readonly bytesMin: number;
  readonly read: (reader: MessageReader) => unknown;
  readonly write: (writer: MessageWriter, value: unknown) => void;
}

interface FieldContext {
  readonly version: number;
  readonly isFlexible: boolean;
  /** Error messages show this path. It contains the names of the enclosing structs, and the name of the field. */
  readonly path: string;
}

type Struct = Readonly<Record<string, unknown>>;

interface FieldCodec extends Codec {
  readonly name: string;
  readonly path: string;
  /** The value that the encoder writes for an omitted field. */
  readonly omittedValue: unknown;
}

interface TaggedFieldCodec extends FieldCodec {
  readonly tagNumber: number;
  readonly type: FieldType;
}

const structCodecs = new WeakMap<Fields, Codec[]>();

function codecOf(fields: Fields, version: number, isFlexible: boolean): Codec {
  const codecs = structCodecs.get(fields) ?? [];
  structCodecs.set(fields, codecs);
  return (codecs[version] ??= structCodec(fields, { version, isFlexible, path: '' }));
}

function structCodec(fields: Fields, context: FieldContext): Codec {
  const positional: FieldCodec[] = [];
  const tagged: TaggedFieldCodec[] = [];
  for (const [name, field] of Object.entries(fields)) {
    if (!hasVersion(field.versions, context.version)) continue;
    const codec = fieldCodec(name, field, context);
    if (field.tagNumber === undefined) positional.push(codec);
    else tagged.push({ ...codec, tagNumber: field.tagNumber, type: field.type });
  }
  tagged.sort((one, other) => one.tagNumber - other.tagNumber);
  const absentValues = absentValuesOf(fields);
  return {
    bytesMin: positional.reduce((sum, { bytesMin }) => sum + bytesMin, context.isFlexible ? 1 : 0),
    read: (reader) => {
      const struct = { ...absentValues };
      for (const { name, path, read } of positional) {
        reader.field = path;
        struct[name] = read(reader);
      }
      if (context.isFlexible) readTags(reader, tagged, struct);
      return struct;
    },
    write: (writer, value) => {
      const struct = value as Struct;
      for (const { name, omittedValue, write } of positional) {
        const given = struct[name];
        write(writer, given === undefined ? omittedValue : given);
      }
      if (context.isFlexible) writeTags(writer, tagged, struct);
    },
  };
}

function fieldCodec(name: string, field: Field, structContext: FieldContext): FieldCodec {
  const { type, nullableVersions, defaultValue } = field;
  const context = { ...structContext, path: structContext.path === '' ? name : `${structContext.path}.${name}` };
  const isNullable = nullableVersions !== undefined && hasVersion(nullableVersions, context.version);
  const { bytesMin, read, write } = typeCodec(type, context, isNullable);
  // If the field cannot be null in this version, the encoder writes this empty value instead of null.
  const emptyValue = emptyValueOf(type);
  return {
    name,
    path: context.path,
    omittedValue: defaultValue,
    bytesMin,
    read,
    write: isNullable ? write : (writer, value) => write(writer, value === null ? emptyValue : value),
  };
}

function typeCodec(type: FieldType, context: FieldContext, isNullable: boolean): Codec {
  if (typeof type === 'object') {
    if ('elements' in type) return arrayCodec(type.elements, context, isNullable);
    return isNullable ? nullableStructCodec(type.fields, context) : structCodec(type.fields, context);
  }
  if (type === 'string') return stringCodec(context.isFlexible, isNullable);
  return type === 'bytes' || type === 'records' ? bytesCodec(context.isFlexible, isNullable) : numberCodecs[type];
}

const numberCodecs: Readonly<Record<Exclude<ScalarType, 'string' | 'bytes' | 'records'>, Codec>> = {
  bool: { bytesMin: 1, read: (reader) => reader.int8() !== 0, write: (writer, value) => writer.int8(value ? 1 : 0) },
  int8: { bytesMin: 1, read: (reader) => reader.int8(), write: (writer, value) => writer.int8(value as number) },
  int16: { bytesMin: 2, read: (reader) => reader.int16(), write: (writer, value) => writer.int16(value as number) },
  uint16: { bytesMin: 2, read: (reader) => reader.uint16(), write: (writer, value) => writer.int16(value as number) },
  int32: { bytesMin: 4, read: (reader) => reader.int32(), write: (writer, value) => writer.int32(value as number) },
  int64: { bytesMin: 8, read: (reader) => reader.int64(), write: (writer, value) => writer.int64(value as number) },
  float64: {
    bytesMin: 8,
    read: (reader) => reader.float64(),
    write: (writer, value) => writer.float64(value as number),
  },
  uuid: { bytesMin: 16, read: (reader) => reader.uuid(), write: (writer, value) => writer.uuid(value as string) },
};

/**
 * Reads the length of an array, a string or a byte sequence. The length -1 means null. In flexible versions, the
 * message contains the length plus one.
 */
function readLength(reader: MessageReader, isFlexible: boolean, isNullable: boolean, isText = false): number {
  const length = isFlexible ? reader.unsignedVarint() - 1 : isText ? reader.int16() : reader.int32();
  if (length < 0 && !(isNullable && length === -1))
    reader.fail(length === -1 ? 'must not be null' : `has the length ${length}`);
  return length;
}

function writeLength(writer: MessageWriter, length: number, isFlexible: boolean): void {
  if (isFlexible) writer.unsignedVarint(length + 1);
  else writer.int32(length);
}

function stringCodec(isFlexible: boolean, isNullable: boolean): Codec {
  return {
    bytesMin: isFlexible ? 1 : 2,
    read: (reader) => {
      const length = readLength(reader, isFlexible, isNullable, true);
      return length < 0 ? null : reader.text(length);
    },
    write: (writer, value) => {
      const writeLength = (length: number): void =>
        isFlexible ? writer.unsignedVarint(length + 1) : writer.int16(length);
      if (value === null) writeLength(-1);
      else writer.text(value as string, writeLength);
    },
  };
}

/** The length of the client id has two bytes in all versions. */
const clientIdCodec = stringCodec(false, true);

function bytesCodec(isFlexible: boolean, isNullable: boolean): Codec {
  return {
    bytesMin: isFlexible ? 1 : 4,
    read: (reader) => {
      const length = readLength(reader, isFlexible, isNullable);
      return length < 0 ? null : reader.bytes(length);
    },
    write: (writer, value) => {
      if (value === null) return writeLength(writer, -1, isFlexible);
      const parts = value instanceof Uint8Array ? [value] : (value as readonly Uint8Array[]);
      writeLength(
        writer,
        parts.reduce((sum, { length }) => sum + length, 0),
        isFlexible,
      );
      for (const part of parts) writer.part(part);
    },
  };
}

function arrayCodec(type: ScalarType | Fields, context: FieldContext, isNullable: boolean): Codec {
  const element = typeof type === 'object' ? elementCodec(type, context) : typeCodec(type, context, false);
  return {
    bytesMin: context.isFlexible ? 1 : 4,
    read: (reader) => {
      const count = readLength(reader, context.isFlexible, isNullable);
      if (count < 0) return null;
      reader.checkCount(count, element.bytesMin);
      const elements: unknown[] = [];
      for (let index = 0; index < count; index += 1) elements.push(element.read(reader));
      return elements;
    },
    write: (writer, value) => {
      const elements = value as readonly unknown[] | null;
      writeLength(writer, elements?.length ?? -1, context.isFlexible);
      for (const one of elements ?? []) element.write(writer, one);
    },
  };
}

/**
 * Returns the codec for a struct in an array. A struct can contain a name and a list, such as a topic name and its
 * partitions. The decoder passes each string field and the number of list elements to `checkName`, which limits the
 * elements of long names.
 */
function elementCodec(fields: Fields, context: FieldContext): Codec {
  const struct = structCodec(fields, context);
  const textFields = Object.keys(fields).filter((name) => fields[name]?.type === 'string');
  const names = textFields.map((name) => ({ name, path: `${context.path}.${name}` }));
  return {
    ...struct,
    read: (reader) => {
      const countBefore = reader.elementCount;
      const value = struct.read(reader) as Struct;
      const elementCount = reader.elementCount - countBefore;
      if (elementCount === 0) return value;
      for (const { name, path } of names) {
        reader.field = path;
        reader.checkName((value[name] as string | null) ?? '', elementCount);
      }
      return value;
    },
  };
}

/** One byte shows whether the struct exists: 1 means that the struct follows, and -1 means null. */
function nullableStructCodec(fields: Fields, context: FieldContext): Codec {
  const struct = structCodec(fields, context);
  return {
    bytesMin: 1,
    read: (reader) => (reader.int8() < 0 ? null : struct.read(reader)),
    write: (writer, value) => {
      writer.int8(value === null ? -1 : 1);
      if (value !== null) struct.write(writer, value);
    },
  };
}

/** Reads the tagged fields at the end of a struct. The decoder skips unknown tagged fields. */
function readTags(reader: MessageReader, tagged: readonly TaggedFieldCodec[], struct: Record<string, unknown>): void {
  reader.field = 'tagged fields';
  const count = reader.unsignedVarint();
  for (let index = 0; index < count; index += 1) {
    const tagNumber = reader.unsignedVarint();
    const length = reader.unsignedVarint();
    const codec = tagged.find((field) => field.tagNumber === tagNumber);
    if (codec === undefined) {
      reader.skip(length);
      continue;
    }
    reader.field = codec.path;
    struct[codec.name] = reader.sized(length, codec.read);
    reader.field = 'tagged fields';
  }
}

function writeTags(writer: MessageWriter, tagged: readonly TaggedFieldCodec[], struct: Struct): void {
  const changed = tagged.filter(({ name, type, omittedValue }) => !isDefault(struct[name], type, omittedValue));
  writer.unsignedVarint(changed.length);
  for (const { name, tagNumber, write } of changed) {
    const content = new MessageWriter();
    write(content, struct[name]);
    const parts = content.finish();
    writer.unsignedVarint(tagNumber);
    writer.unsignedVarint(parts.reduce((sum, { length }) => sum + length, 0));
    for (const part of parts) writer.bytes(part);
  }
}

function isDefault(value: unknown, type: FieldType, defaultValue: unknown): boolean {
  if (value === undefined || value === defaultValue) return true;
  if (value === null || defaultValue === null || typeof type !== 'object') return false;
  if ('elements' in type) return (value as readonly unknown[]).length === 0;
  const struct = value as Struct;
  return Object.entries(type.fields).every(([name, field]) => isDefault(struct[name], field.type, field.defaultValue));
}

function emptyValueOf(type: FieldType): unknown {
  if (type === 'string') return '';
  return typeof type === 'object' && 'fields' in type ? {} : [];
}

/** Returns the default values of the fields, for a message that does not contain these fields. */
function absentValuesOf(fields: Fields): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, { type, defaultValue }]) => {
      const isStruct = typeof type === 'object' && 'fields' in type && defaultValue !== null;
      return [name, isStruct ? absentValuesOf(type.fields) : defaultValue];
    }),
  );
}
