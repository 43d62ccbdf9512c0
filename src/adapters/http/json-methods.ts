/**
 * The methods of the public API, and the conversion of their messages to the JSON format of Protocol Buffers. The
 * functions read the methods and the message types from the compiled proto files.
 */
import {
  createFileRegistry,
  fromBinary,
  fromJson,
  toBinary,
  toJson,
  type DescMessage,
  type DescMethod,
  type JsonObject,
  type JsonValue,
} from '@bufbuild/protobuf';
import { FileDescriptorSetSchema, MethodOptions_IdempotencyLevel } from '@bufbuild/protobuf/wkt';
import { ok, refused } from '../../base/result.ts';
import type { Codec } from '../../ports/codec.ts';
import { withoutComments } from '../../wire/file-descriptors.ts';

export interface ApiMethod {
  /** Name of the method with its service, for example odradek.v1.QuorumService/GetQuorum. */
  readonly name: string;
  readonly descriptor: DescMethod;
}

const publicPackage = 'odradek.v1.';
const typePrefix = 'type.googleapis.com/';

export class ApiDescriptors {
  readonly #registry: ReturnType<typeof createFileRegistry>;

  constructor(descriptorSet: Uint8Array) {
    this.#registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, withoutComments(descriptorSet)));
  }

  /** Returns all methods that clients can call, in the order of their names. */
  methods(): readonly ApiMethod[] {
    const methods: ApiMethod[] = [];
    for (const each of this.#registry) {
      if (each.kind !== 'service' || each.typeName.startsWith('odradek.internal.')) continue;
      for (const descriptor of each.methods) methods.push({ name: `${each.typeName}/${descriptor.name}`, descriptor });
    }
    return methods.sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  /** Returns the methods of the package `odradek.v1`, but not the methods for gRPC tools, such as reflection. */
  ownMethods(): readonly ApiMethod[] {
    return this.methods().filter(({ name }) => name.startsWith(publicPackage));
  }

  /**
   * Returns the details of an error in the format of the Connect protocol. `status` is an encoded `google.rpc.Status`.
   * Returns no details if they cannot be decoded. For example, protobufjs encodes a lone surrogate as invalid UTF-8.
   */
  errorDetails(status: Uint8Array): readonly JsonObject[] {
    const schema = this.#registry.getMessage('google.rpc.Status');
    if (schema === undefined) return [];
    try {
      const { details = [] } = fromBinary(schema, status) as unknown as {
        details?: { typeUrl: string; value: Uint8Array }[];
      };
      return details.map(({ typeUrl, value }) => {
        const type = typeUrl.replace(typePrefix, '');
        const message = this.#registry.getMessage(type);
        const encoded = Buffer.from(value).toString('base64').replaceAll('=', '');
        return { type, value: encoded, ...(message && { debug: toJson(message, fromBinary(message, value)) }) };
      });
    } catch {
      return [];
    }
  }
}

/** In the proto files, methods that change nothing have the option `idempotency_level = NO_SIDE_EFFECTS`. */
export function isReadOnly({ idempotency }: DescMethod): boolean {
  return idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS;
}

/**
 * Returns a codec that converts JSON to an encoded message and back. `encode` throws an error if the JSON value is not
 * a valid message.
 */
export function jsonCodec(message: DescMessage): Codec<JsonValue> {
  return {
    encode: (value) => toBinary(message, fromJson(message, value)),
    decode(ownedBytes) {
      try {
        return ok(toJson(message, fromBinary(message, ownedBytes)));
      } catch (error) {
        return refused({ type: 'undecodable', why: String(error) });
      }
    },
  };
}
