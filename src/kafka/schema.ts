/**
 * Defines the notation of the tables in `messages/`, and derives the TypeScript types of requests and responses from
 * the tables.
 *
 * A table has one line per field: the name, the type, the versions that contain the field, and then special properties:
 *
 *     rack: string('1+').nullable('1+').default(null),
 *     brokers: array('0+', { nodeId: int32('0+'), host: string('0+') }),
 *
 * The notation for versions is `3+`, `0-8` or `4`.
 */
import { assert } from '../base/assert.ts';
import type { DirectoryId, TopicId } from '../base/ids.ts';

/** An inclusive range of versions. */
export interface VersionRange {
  readonly from: number;
  readonly to: number;
}

export type ScalarType =
  | 'bool'
  | 'int8'
  | 'int16'
  | 'uint16'
  | 'int32'
  | 'int64'
  | 'float64'
  | 'uuid'
  | 'string'
  | 'bytes'
  | 'records';

export type FieldType =
  | ScalarType
  | { readonly elements: ScalarType | Fields }
  /** A struct with these fields. */
  | { readonly fields: Fields };

/** Only the compiler uses the properties `decoded`, `encodable` and `optional`; they do not exist at run time. */
export class Field<Decoded = unknown, Encodable = unknown, Optional extends boolean = boolean> {
  declare readonly decoded: Decoded;
  declare readonly encodable: Encodable;
  /** True if the field is optional in an object that is passed to the encoder. */
  declare readonly optional: Optional;
  readonly type: FieldType;
  readonly versions: VersionRange;
  readonly nullableVersions: VersionRange | undefined;
  /** The value to use if the field is omitted, or does not exist in the version of the message. */
  readonly defaultValue: unknown;
  /** Tag of the field; undefined if the field is not a tagged field. */
  readonly tagNumber: number | undefined;

  constructor({ type, versions, nullableVersions, defaultValue, tagNumber }: FieldParts) {
    this.type = type;
    this.versions = versions;
    this.nullableVersions = nullableVersions;
    this.defaultValue = defaultValue;
    this.tagNumber = tagNumber;
  }

  /** Allows `null` as a value of the field in the given versions. */
  nullable(versions: string): Field<Decoded | null, Encodable | null, Optional> {
    return new Field({ ...this.#parts, nullableVersions: parseVersions(versions) });
  }

  /** Sets the default of the field. Without this call, the default is zero, false, or empty. */
  default(defaultValue: Encodable): Field<Decoded, Encodable, true> {
    return new Field({ ...this.#parts, defaultValue });
  }

  /** Makes the field a tagged field. The encoder omits a tagged field that has its default value. */
  tag(tagNumber: number): Field<Decoded, Encodable, true> {
    return new Field({ ...this.#parts, tagNumber });
  }

  get #parts(): FieldParts {
    const { type, versions, nullableVersions, defaultValue, tagNumber } = this;
    return { type, versions, nullableVersions, defaultValue, tagNumber };
  }
}

interface FieldParts {
  readonly type: FieldType;
  readonly versions: VersionRange;
  readonly nullableVersions?: VersionRange | undefined;
  readonly defaultValue: unknown;
  readonly tagNumber?: number | undefined;
}

export type Fields = Readonly<Record<string, Field>>;

/** The object that a decoder returns. The decoded object has every field of the table. */
export type Decoded<Table extends Fields> = { readonly [Name in keyof Table]: Table[Name]['decoded'] };

/** The object that an encoder accepts. The object can omit fields that have a default. */
export type Encodable<Table extends Fields> = {
  readonly [Name in keyof Table as Table[Name]['optional'] extends true ? never : Name]: Table[Name]['encodable'];
} & {
  readonly [Name in keyof Table as Table[Name]['optional'] extends true ? Name : never]?:
    | Table[Name]['encodable']
    | undefined;
};

/** Record batches to send, in one array or in several arrays. The encoder does not copy the arrays. */
type EncodableRecords = Uint8Array | readonly Uint8Array[];

/** A field without an explicit default value. */
type Plain<Value> = Field<Value, Value, false>;

const zeroUuid = '0'.repeat(32);

export const bool = scalar<boolean>('bool', false);
export const int8 = scalar<number>('int8', 0);
export const int16 = scalar<number>('int16', 0);
export const uint16 = scalar<number>('uint16', 0);
export const int32 = scalar<number>('int32', 0);
/** A decoder replaces a number beyond ±2^53 by the nearest safe integer. */
export const int64 = scalar<number>('int64', 0);
export const float64 = scalar<number>('float64', 0);
export const string = scalar<string>('string', '');
/** A byte field. A decoder returns a part of the message without copying it. */
export const bytes = scalar<Uint8Array>('bytes', new Uint8Array(0));
export const topicUuid = uuid<TopicId>();
export const directoryUuid = uuid<DirectoryId>();

export const int8s = list<number>('int8');
export const int32s = list<number>('int32');
export const int64s = list<number>('int64');
export const strings = list<string>('string');

export function records(versions: string): Field<Uint8Array, EncodableRecords, false> {
  return new Field({ type: 'records', versions: parseVersions(versions), defaultValue: new Uint8Array(0) });
}

export function array<const Table extends Fields>(
  versions: string,
  elements: Table,
): Field<readonly Decoded<Table>[], readonly Encodable<Table>[], false> {
  return new Field({ type: { elements }, versions: parseVersions(versions), defaultValue: [] });
}

export function struct<const Table extends Fields>(
  versions: string,
  fields: Table,
): Field<Decoded<Table>, Encodable<Table>, false> {
  return new Field({ type: { fields }, versions: parseVersions(versions), defaultValue: {} });
}

function scalar<Value>(type: ScalarType, defaultValue: unknown): (versions: string) => Plain<Value> {
  return (versions) => new Field({ type, versions: parseVersions(versions), defaultValue });
}

/** A UUID field. The encoder writes zeros for an omitted UUID. */
function uuid<Id extends string>(): (versions: string) => Field<Id, Id, true> {
  return (versions) => new Field({ type: 'uuid', versions: parseVersions(versions), defaultValue: zeroUuid });
}

function list<Value>(elements: ScalarType): (versions: string) => Plain<readonly Value[]> {
  return (versions) => new Field({ type: { elements }, versions: parseVersions(versions), defaultValue: [] });
}

function parseVersions(text: string): VersionRange {
  const match = /^(\d+)(\+|-(\d+))?$/.exec(text);
  assert(match !== null, 'a version range must have a form such as 3+, 0-8 or 4', { text });
  const from = Number(match[1]);
  if (match[2] === '+') return { from, to: Infinity };
  return { from, to: match[3] === undefined ? from : Number(match[3]) };
}

export function hasVersion({ from, to }: VersionRange, version: number): boolean {
  return from <= version && version <= to;
}

/** The messages of one API in all its versions. */
export interface Api<Request extends Fields = Fields, Response extends Fields = Fields> {
  readonly key: number;
  readonly name: string;
  /** The lowest and the highest version that the tables describe. */
  readonly versions: readonly [lowest: number, highest: number];
  /** From this version on, lengths are variable-length numbers, and structs end with tagged fields. */
  readonly flexibleFrom: number;
  readonly request: Request;
  readonly response: Response;
}

/** The request type that a handler receives. */
export type RequestOf<Described extends Api> = Decoded<Described['request']>;
/** The response type that a handler returns. */
export type ResponseOf<Described extends Api> = Encodable<Described['response']>;

export function defineApi<const Request extends Fields, const Response extends Fields>(
  api: Api<Request, Response>,
): Api<Request, Response> {
  return api;
}
