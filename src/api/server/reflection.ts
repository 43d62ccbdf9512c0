/**
 * The services grpc.reflection v1 and v1alpha. Both services return the descriptors of the public API exactly as the
 * compiler created them, including comments.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import { RingQueue } from '../../base/queue.ts';
import { statusCodes, statusOk, type Status } from '../../base/status.ts';
import type { StreamHandlers } from '../../ports/stream.ts';
import {
  encodeReflectionResponse,
  reflectionRequestCodec,
  type ReflectionAnswer,
  type ReflectionQuestion,
} from '../../wire/api/grpc-services.ts';
import { readDescriptorSet, type DescriptorFile } from '../../wire/file-descriptors.ts';
import { undecodable } from './methods.ts';
import { statusOfProblem, type ApiProblem } from './problems.ts';
import type { AdmittedCall, Service } from './services.ts';

const hiddenPackages = 'odradek.internal';

/**
 * Finds the descriptors of the public API by file name, symbol or extension. Packages that only nodes use are not part
 * of the public API.
 */
class DescriptorIndex {
  readonly #byName = new Map<string, DescriptorFile>();
  readonly #bySymbol = new Map<string, DescriptorFile>();
  /** The outer key is the name of the extended message. The inner key is the field number. */
  readonly #extensions = new Map<string, Map<number, DescriptorFile>>();

  constructor(descriptorSet: Uint8Array) {
    for (const file of readDescriptorSet(descriptorSet)) if (!isHidden(file)) this.#add(file);
    for (const file of this.#byName.values()) {
      for (const name of file.imports)
        assert(this.#byName.has(name), 'a public proto file must import only public files', { file: file.name, name });
    }
  }

  find(question: Exclude<ReflectionQuestion, { type: 'list-services' }>): ReflectionAnswer {
    switch (question.type) {
      case 'file-by-name':
        return this.#withImports(this.#byName.get(question.name), `file ${JSON.stringify(question.name)}`);
      case 'file-by-symbol':
        return this.#withImports(this.#bySymbol.get(question.symbol), `symbol ${JSON.stringify(question.symbol)}`);
      case 'file-by-extension': {
        const { extendee, number } = question;
        const name = `extension ${number} of ${JSON.stringify(extendee)}`;
        return this.#withImports(this.#extensions.get(extendee)?.get(number), name);
      }
      case 'extension-numbers': {
        const { extendee } = question;
        if (!this.#bySymbol.has(extendee)) return notFound(`message ${JSON.stringify(extendee)}`);
        const numbers = [...(this.#extensions.get(extendee)?.keys() ?? [])].sort((left, right) => left - right);
        return { type: 'extension-numbers', extendee, numbers };
      }
      case 'unknown':
        return {
          type: 'problem',
          statusCode: statusCodes['invalid-argument'],
          message:
            'the reflection request has no field that this node supports; set one of the fields of message_request',
        };
      default:
        return assertUnreachable(question);
    }
  }

  #add(file: DescriptorFile): void {
    this.#byName.set(file.name, file);
    for (const symbol of file.symbols) this.#bySymbol.set(symbol, file);
    for (const { extendee, number } of file.extensions) {
      const numbers = this.#extensions.get(extendee) ?? new Map<number, DescriptorFile>();
      this.#extensions.set(extendee, numbers.set(number, file));
    }
  }

  /**
   * Returns a proto file together with all files that it imports, because tools cannot use a file without its imports.
   */
  #withImports(file: DescriptorFile | undefined, name: string): ReflectionAnswer {
    if (file === undefined) return notFound(name);
    const files = new Set([file]);
    for (const { imports } of files) {
      for (const importedName of imports) {
        const imported = this.#byName.get(importedName);
        if (imported !== undefined) files.add(imported);
      }
    }
    return { type: 'files', files: Array.from(files, ({ bytes }) => bytes) };
  }
}

function isHidden(file: DescriptorFile): boolean {
  return file.packageName === hiddenPackages || file.packageName.startsWith(`${hiddenPackages}.`);
}

function notFound(what: string): ReflectionAnswer {
  return {
    type: 'problem',
    statusCode: statusCodes['not-found'],
    message: `the public API of this node has no ${what}; to get the service names, send a list_services request`,
  };
}
export const reflectionServiceNames = [
  'grpc.reflection.v1.ServerReflection',
  'grpc.reflection.v1alpha.ServerReflection',
] as const;

const questionsWaitingMax = 64;

interface ReflectionOptions {
  /**
   * Returns a google.protobuf.FileDescriptorSet. To start faster, the node calls this function only when a client first
   * requests a descriptor.
   */
  readonly descriptorSet: () => Uint8Array;
  readonly services: readonly string[];
}

export function reflectionServices({ descriptorSet, services }: ReflectionOptions): readonly Service[] {
  let index: DescriptorIndex | undefined;
  const answer = (question: ReflectionQuestion): ReflectionAnswer => {
    if (question.type === 'list-services') return { type: 'services', names: services };
    index ??= new DescriptorIndex(descriptorSet());
    return index.find(question);
  };
  return reflectionServiceNames.map((name) => ({
    name,
    methods: { ServerReflectionInfo: (call) => new ReflectionCall(call, answer) },
  }));
}

/**
 * Gives back the flow-control credit of a request only after the response is sent. So if a client does not read the
 * responses, it can send only a limited number of requests.
 */
class ReflectionCall implements StreamHandlers {
  readonly #call: AdmittedCall;
  readonly #answer: (question: ReflectionQuestion) => ReflectionAnswer;
  readonly #waiting = new RingQueue<Uint8Array>(questionsWaitingMax);
  #ended = false;
  #open = true;

  constructor(call: AdmittedCall, answer: (question: ReflectionQuestion) => ReflectionAnswer) {
    this.#call = call;
    this.#answer = answer;
  }

  onMessage(ownedMessage: Uint8Array): void {
    if (!this.#open) return this.#call.stream.release(ownedMessage.length);
    if (!this.#waiting.push(ownedMessage).ok) return this.#refuse(tooManyQuestions());
    this.#answerWhileCredit();
  }

  onCredit(): void {
    this.#answerWhileCredit();
  }

  onEnd(): void {
    this.#ended = true;
    this.#answerWhileCredit();
  }

  onClose(): void {
    this.#open = false;
    this.#waiting.clear();
  }

  #answerWhileCredit(): void {
    const { stream, context } = this.#call;
    while (this.#open && stream.creditBytes > 0) {
      const ownedMessage = this.#waiting.shift();
      if (ownedMessage === undefined) break;
      const request = reflectionRequestCodec.decode(ownedMessage);
      if (!request.ok) return this.#refuse(undecodable(context.method, request.problem));
      const answer = this.#answer(request.value.question);
      stream.send([encodeReflectionResponse({ request: request.value, answer })]);
      stream.release(ownedMessage.length);
    }
    if (this.#ended && this.#waiting.length === 0) this.#close(statusOk);
  }

  #refuse(problem: ApiProblem): void {
    this.#waiting.clear();
    this.#close(statusOfProblem(problem));
  }

  #close(status: Status): void {
    if (!this.#open) return;
    this.#open = false;
    this.#call.stream.close(status);
  }
}

function tooManyQuestions(): ApiProblem {
  return {
    error: 'limit-reached',
    message: `${questionsWaitingMax} reflection requests are already waiting for a response (questionsWaitingMax); read the responses before you send more requests`,
    metadata: { limit: 'questionsWaitingMax', value: String(questionsWaitingMax) },
  };
}
