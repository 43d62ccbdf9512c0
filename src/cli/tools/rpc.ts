/**
 * `odradek rpc`: calls any method of the API with a request in the JSON format of Protocol Buffers. The command knows
 * only the methods of its own release.
 */
import { create, toJson, type JsonObject, type JsonValue } from '@bufbuild/protobuf';
import { apiDescriptorSet } from '../../adapters/api-descriptor-set.ts';
import { ApiDescriptors, jsonCodec, type ApiMethod } from '../../adapters/http/json-methods.ts';
import { suggestion } from '../../base/nearest-name.ts';
import type { Codec } from '../../ports/codec.ts';
import { callCluster, type CommandContext } from '../cluster-client.ts';
import { CliError, usageError } from '../errors.ts';
import { asJson, printDetails, printListing, type Printing } from '../output.ts';
import { requestExamples } from './request-examples.ts';

export interface RpcOptions {
  readonly data: string;
  readonly example?: boolean;
}

function apiMethods(): readonly ApiMethod[] {
  return new ApiDescriptors(apiDescriptorSet()).methods();
}

function isStreaming({ descriptor }: ApiMethod): boolean {
  return descriptor.methodKind !== 'unary';
}

export async function callMethod(context: CommandContext, name: string, data: string): Promise<void> {
  const method = findMethod(name);
  const requestCodec = jsonCodec(method.descriptor.input);
  const call = {
    method: method.name,
    request: parseRequest(method.name, requestCodec, data),
    codecs: [requestCodec, jsonCodec(method.descriptor.output)],
    effect: 'once',
    purpose: `call ${method.name}`,
  } as const;
  if (!isStreaming(method)) return printJson(context, await callCluster(context, (_, { caller }) => caller.call(call)));
  const print = (reply: JsonValue): void => context.terminal.out(asJson(reply));
  return callCluster(context, (_, { caller }) => caller.receive(call, print));
}

export function listMethods(printing: Printing): Promise<void> {
  return printListing(printing, {
    rows: apiMethods(),
    columns: [
      { title: 'METHOD', cell: ({ name }) => name },
      { title: 'RESPONSES', cell: (method) => (isStreaming(method) ? 'stream' : 'one') },
    ],
    nameOf: ({ name }) => name,
    plain: (method) => ({ name: method.name, streams: isStreaming(method) }),
    whenEmpty: 'the API has no methods',
  });
}

/**
 * Prints an example request for the method, with all request fields. A field without an example value has its default
 * value.
 */
export function printExample(printing: Printing, name: string): Promise<void> {
  const method = findMethod(name);
  const { input } = method.descriptor;
  const defaults = toJson(input, create(input), { alwaysEmitImplicit: true }) as JsonObject;
  return printJson(printing, { ...defaults, ...requestExamples[method.name] });
}

function printJson(printing: Printing, plain: JsonValue): Promise<void> {
  const text = (): string => `${JSON.stringify(plain, undefined, 2)}\n`;
  return printDetails(printing, { name: asJson(plain).trim(), plain, text });
}

/** Finds a method by its full name, or by the end of its name, such as GetTopic. */
function findMethod(written: string): ApiMethod {
  const methods = apiMethods();
  const ending = written.replace(/\.(?=\w+$)/, '/');
  const found = methods.filter(
    ({ name }) => name === ending || name.endsWith(`.${ending}`) || name.endsWith(`/${ending}`),
  );
  const [method] = found;
  if (method !== undefined && found.length === 1) return method;
  if (found.length > 1)
    throw usageError(`several methods are named ${written}`, `use one of ${found.map(({ name }) => name).join(', ')}`);
  const names = methods.flatMap(({ name }) => [name, name.slice(name.lastIndexOf('/') + 1)]);
  throw new CliError({
    exit: 'not-found',
    message: `the API has no method ${written}${suggestion(ending, names)}`,
    hint: 'list all methods with: odradek rpc',
  });
}

function parseRequest(method: string, codec: Codec<JsonValue>, data: string): JsonValue {
  const hint = `print an example with all fields: odradek rpc ${method} --example`;
  let request: JsonValue;
  try {
    request = JSON.parse(data) as JsonValue;
  } catch (error) {
    throw usageError(`--data is not JSON: ${error instanceof Error ? error.message : String(error)}`, hint);
  }
  try {
    codec.encode(request);
  } catch (error) {
    throw usageError(`--data is not a valid request: ${error instanceof Error ? error.message : String(error)}`, hint);
  }
  return request;
}
