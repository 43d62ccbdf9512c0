/**
 * Reads the compiled descriptors of the API for server reflection. The code uses the field numbers from
 * `google/protobuf/descriptor.proto`. Reflection must return the original bytes, because a descriptor loses comments
 * and options when it is decoded and encoded again.
 */
import { assert } from '../base/assert.ts';
import { Reader, Writer } from './protobuf-runtime.ts';

export interface DescriptorFile {
  readonly name: string;
  readonly packageName: string;
  readonly imports: readonly string[];
  /** Full names of all declarations in the file, including fields, oneofs, enum values, methods and extensions. */
  readonly symbols: readonly string[];
  readonly services: readonly string[];
  readonly extensions: readonly { readonly extendee: string; readonly number: number }[];
  readonly bytes: Uint8Array;
}

/**
 * Returns the files of a descriptor set. Throws on invalid data, which is a bug because the descriptors are part of the
 * build.
 */
export function readDescriptorSet(descriptorSet: Uint8Array): readonly DescriptorFile[] {
  const files = fieldsOf(descriptorSet)
    .filter((field) => field.number === 1)
    .map((field) => readFile(field.bytes));
  assert(files.length > 0, 'a descriptor set must contain at least one file', { bytes: descriptorSet.length });
  return files;
}

/** Protobuf tag of field 1 of the descriptor set. This field contains the files. */
const fileTag = 10;
const sourceInfoField = 9;

/**
 * Returns the descriptor set without comments and source positions, which make up most of its bytes. Without the
 * comments, other code can decode the descriptors in a third of the time.
 */
export function withoutComments(descriptorSet: Uint8Array): Uint8Array {
  const smaller = Writer.create();
  for (const { bytes } of fieldsOf(descriptorSet)) {
    const reader = Reader.create(bytes);
    const kept: Uint8Array[] = [];
    while (reader.pos < reader.len) {
      const start = reader.pos;
      const tag = reader.uint32();
      reader.skipType(tag & 7);
      if (tag >>> 3 !== sourceInfoField) kept.push(bytes.subarray(start, reader.pos));
    }
    smaller.uint32(fileTag).bytes(Buffer.concat(kept));
  }
  return smaller.finish();
}

interface Field {
  readonly number: number;
  /** Contents of a length-delimited field; empty for all other fields. */
  readonly bytes: Uint8Array;
  /** Value of a varint field; 0 for all other fields. */
  readonly varint: number;
}

const none = new Uint8Array(0);

function fieldsOf(bytes: Uint8Array): readonly Field[] {
  const reader = Reader.create(bytes);
  const fields: Field[] = [];
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const number = tag >>> 3;
    const wireType = tag & 7;
    if (wireType === 2) fields.push({ number, bytes: reader.bytes(), varint: 0 });
    else if (wireType === 0) fields.push({ number, bytes: none, varint: reader.int32() });
    else reader.skipType(wireType);
  }
  return fields;
}

const utf8 = new TextDecoder();

function texts(fields: readonly Field[], number: number): readonly string[] {
  return fields.filter((field) => field.number === number).map((field) => utf8.decode(field.bytes));
}

/** Returns the full name of a declaration. The field `name` has the number 1 in every descriptor message. */
function nameIn(scope: string, bytes: Uint8Array): string {
  const [name] = texts(fieldsOf(bytes), 1);
  assert(name !== undefined, 'every object in a descriptor must have a name', { scope });
  return scope === '' ? name : `${scope}.${name}`;
}

class Names {
  readonly symbols: string[] = [];
  readonly services: string[] = [];
  readonly extensions: { extendee: string; number: number }[] = [];

  addMessage(scope: string, bytes: Uint8Array): void {
    const fullName = nameIn(scope, bytes);
    this.symbols.push(fullName);
    for (const field of fieldsOf(bytes)) {
      if (field.number === 2 || field.number === 8) this.symbols.push(nameIn(fullName, field.bytes));
      if (field.number === 3) this.addMessage(fullName, field.bytes);
      if (field.number === 4) this.addEnum(fullName, field.bytes);
      if (field.number === 6) this.addExtension(fullName, field.bytes);
    }
  }

  /** The full name of an enum value contains the scope in which the enum is declared, but not the name of the enum. */
  addEnum(scope: string, bytes: Uint8Array): void {
    this.symbols.push(nameIn(scope, bytes));
    for (const field of fieldsOf(bytes)) if (field.number === 2) this.symbols.push(nameIn(scope, field.bytes));
  }

  addService(scope: string, bytes: Uint8Array): void {
    const fullName = nameIn(scope, bytes);
    this.symbols.push(fullName);
    this.services.push(fullName);
    for (const field of fieldsOf(bytes)) if (field.number === 2) this.symbols.push(nameIn(fullName, field.bytes));
  }

  addExtension(scope: string, bytes: Uint8Array): void {
    const fields = fieldsOf(bytes);
    this.symbols.push(nameIn(scope, bytes));
    const extendee = texts(fields, 2)[0] ?? '';
    const number = fields.find((field) => field.number === 3)?.varint ?? 0;
    // In a descriptor, the name of the extended message starts with a dot.
    this.extensions.push({ extendee: extendee.replace(/^\./, ''), number });
  }
}

function readFile(bytes: Uint8Array): DescriptorFile {
  const fields = fieldsOf(bytes);
  const packageName = texts(fields, 2)[0] ?? '';
  const names = new Names();
  for (const field of fields) {
    if (field.number === 4) names.addMessage(packageName, field.bytes);
    if (field.number === 5) names.addEnum(packageName, field.bytes);
    if (field.number === 6) names.addService(packageName, field.bytes);
    if (field.number === 7) names.addExtension(packageName, field.bytes);
  }
  return {
    name: nameIn('', bytes),
    packageName,
    imports: texts(fields, 3),
    symbols: names.symbols,
    services: names.services,
    extensions: names.extensions,
    bytes,
  };
}
