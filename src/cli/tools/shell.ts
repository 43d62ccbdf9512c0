/**
 * `odradek quorum shell`: shows the metadata as a tree of folders and files, with the commands ls, cat, cd and pwd.
 *
 * The shell fetches each part of the metadata when the user opens it, and keeps no metadata in memory.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { parseBrokerId } from '../../base/ids.ts';
import { suggestion } from '../../base/nearest-name.ts';
import { logIndex, type LogIndex } from '../../base/positions.ts';
import type { ConfigOwner } from '../../client/admin/cluster.ts';
import type { Entry } from '../../raft/entry.ts';
import { metadataRecordsRequestCodec, metadataRecordsResponseCodec } from '../../wire/api/metadata-records.ts';
import { metadataBatchCodec } from '../../wire/internal/metadata-log.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { fetchBroker, plainBroker } from '../cluster/brokers.ts';
import { plainCluster } from '../cluster/cluster.ts';
import { fetchConfigs } from '../cluster/configs.ts';
import { CliError, renderFailure, usageError } from '../errors.ts';
import { asJson, orNull, printDetails } from '../output.ts';
import { plainPartition, plainTopic } from '../topic/topics.ts';

/**
 * A folder or a file of the shell. A folder has the functions `list` and `enter`. A file has `cat`. A topic has all
 * three functions.
 */
interface ShellNode {
  readonly cat?: () => Promise<unknown>;
  readonly list?: () => Promise<readonly string[]>;
  /** Returns the folder or file with this name, or undefined if the folder does not contain the name. */
  readonly enter?: (name: string) => Promise<ShellNode | undefined>;
}

function shellRoot(context: CommandContext): ShellNode {
  const listBrokers = async () =>
    (await listAll(context, ({ cluster }) => cluster.brokers())).map(({ brokerId }) => String(brokerId));
  const listTopics = async () => (await listAll(context, ({ topics }) => topics.list())).map(({ name }) => name);
  const features = () => listAll(context, ({ cluster }) => cluster.features());
  const configs = (owner: ConfigOwner) => () => fetchConfigs(context, owner);
  return folder({
    brokers: {
      list: listBrokers,
      enter: async (name) =>
        parseBrokerId(Number(name)).ok
          ? existingFile(async () => plainBroker(await fetchBroker(context, name)))
          : undefined,
    },
    cluster: { cat: async () => plainCluster(await callCluster(context, (admin) => admin.cluster.get())) },
    configs: folder({
      brokers: {
        list: listBrokers,
        enter: async (name) => {
          const id = parseBrokerId(Number(name));
          return id.ok ? existingFile(configs({ broker: id.value })) : undefined;
        },
      },
      cluster: { cat: configs('cluster') },
      topics: { list: listTopics, enter: (name) => existingFile(configs({ topic: name })) },
    }),
    features: {
      list: async () => (await features()).map(({ name }) => name),
      enter: async (name) => {
        const feature = (await features()).find((each) => each.name === name);
        return feature && file(feature);
      },
    },
    quorum: { cat: () => callCluster(context, ({ cluster }) => cluster.quorum()) },
    records: {
      list: () => recordIndexes(context),
      enter: async (name) =>
        /^[1-9]\d{0,15}$/.test(name) ? { cat: () => fetchRecord(context, logIndex(Number(name))) } : undefined,
    },
    topics: { list: listTopics, enter: (name) => topicFolder(context, name) },
  });
}

function folder(contents: Readonly<Record<string, ShellNode>>): ShellNode {
  return {
    list: () => Promise.resolve(Object.keys(contents)),
    enter: (name) => Promise.resolve(Object.hasOwn(contents, name) ? contents[name] : undefined),
  };
}

function file(contents: unknown): ShellNode {
  return { cat: () => Promise.resolve(contents) };
}

/** Returns a file with the result of `fetch`, or undefined if the broker or topic does not exist. */
async function existingFile(fetch: () => Promise<unknown>): Promise<ShellNode | undefined> {
  const contents = await undefinedIfMissing(fetch);
  return contents === undefined ? undefined : file(contents);
}

async function topicFolder(context: CommandContext, name: string): Promise<ShellNode | undefined> {
  const topic = await undefinedIfMissing(() => callCluster(context, ({ topics }) => topics.get(name)));
  if (topic === undefined) return undefined;
  const partitions = topic.partitions.map((partition, number) => file(plainPartition(partition, number)));
  return { ...folder(Object.fromEntries(partitions.entries())), ...file(plainTopic(topic)) };
}

async function undefinedIfMissing<Value>(fetch: () => Promise<Value>): Promise<Value | undefined> {
  try {
    return await fetch();
  } catch (error) {
    if (error instanceof CliError && error.failure.exit === 'not-found') return undefined;
    throw error;
  }
}

/** `ls` shows only the latest records of the metadata log, up to this number. `cat` can print any record. */
const listedMax = 1000;

async function recordIndexes(context: CommandContext): Promise<readonly string[]> {
  const { firstIndex, commitIndex } = await callCluster(context, ({ cluster }) => cluster.quorum());
  const from = Math.max(firstIndex, commitIndex - listedMax + 1);
  return Array.from({ length: Math.max(0, commitIndex - from + 1) }, (_, at) => String(from + at));
}

async function fetchRecord(context: CommandContext, fromIndex: LogIndex): Promise<unknown> {
  const entries: Entry[] = [];
  const call = {
    method: 'odradek.v1.QuorumService/GetMetadataRecords',
    request: { fromIndex, limit: 1, follow: false },
    codecs: [metadataRecordsRequestCodec, metadataRecordsResponseCodec],
    effect: 'read',
    purpose: 'read the metadata log',
  } as const;
  await callCluster(context, (_, { caller }) => caller.receive(call, (received) => void entries.push(...received)));
  const [entry] = entries;
  if (entry !== undefined) return plainEntry(entry);
  throw new CliError({ exit: 'not-found', message: `the metadata log has no record ${fromIndex} yet` });
}

function plainEntry({ index, term, payload }: Entry): object {
  switch (payload.type) {
    case 'no-op':
      return { index, term, type: 'leadership-began' };
    case 'voters':
      return { index, term, type: 'voters', voters: payload.voters };
    case 'command': {
      const batch = metadataBatchCodec.decode(payload.bytes);
      if (batch.ok) return { index, term, type: 'metadata', ...batch.value };
      return { index, term, type: 'unreadable', why: batch.problem.why, bytes: payload.bytes.length };
    }
    default:
      return assertUnreachable(payload);
  }
}

const help = `ls [PATH]     list a folder
cat [PATH]    print a file
cd [PATH]     change the folder; .. is the parent folder, / is the root
pwd           print the current folder
help          print this help
exit          leave the shell
`;

/**
 * Runs the command in `words`. If `words` is empty, the function reads commands from the input until the input ends.
 */
export async function runShell(context: CommandContext, words: readonly string[]): Promise<void> {
  const shell = new Shell(context);
  if (words.length > 0) {
    await shell.run(words);
    return;
  }
  const { terminal, options } = context;
  for (;;) {
    const line = (await terminal.readLine(`odradek ${shell.path}> `))?.toString().trim();
    if (line === undefined || line === 'exit') return;
    try {
      if (line !== '') await shell.run(line.split(/\s+/));
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      terminal.err(renderFailure(error.failure, options.output === 'json' || options.output === 'ndjson'));
    }
  }
}

class Shell {
  readonly #context: CommandContext;
  #folder: readonly string[] = [];

  constructor(context: CommandContext) {
    this.#context = context;
  }

  get path(): string {
    return `/${this.#folder.join('/')}`;
  }

  async run([command = '', argument, ...surplus]: readonly string[]): Promise<void> {
    if (surplus.length > 0) throw usageError(`${command} takes only one path, but got ${surplus.length + 1}`);
    const path = this.#resolve(argument ?? '');
    switch (command) {
      case 'ls': {
        const names = (await (await this.#find(path)).list?.()) ?? [path.at(-1) ?? ''];
        return this.#print(names, names.map((name) => `${name}\n`).join(''));
      }
      case 'cat': {
        const { cat } = await this.#find(path);
        if (cat === undefined) throw usageError(`/${path.join('/')} is a folder`, 'list the folder with ls');
        const contents = await cat();
        return this.#print(contents, `${JSON.stringify(contents, orNull, 2)}\n`);
      }
      case 'cd': {
        const target = argument === undefined ? [] : path;
        await this.#find(target);
        this.#folder = target;
        return undefined;
      }
      case 'pwd':
        return this.#print(this.path, `${this.path}\n`);
      case 'help':
        return this.#context.terminal.outHelp(help);
      default:
        throw usageError(
          `there is no command ${command}${suggestion(command, ['ls', 'cat', 'cd', 'pwd', 'help', 'exit'])}`,
          help.trim(),
        );
    }
  }

  #print(plain: unknown, text: string): Promise<void> {
    const name = typeof plain === 'string' ? plain : asJson(plain).trim();
    return printDetails(this.#context, { name, plain, text: () => text });
  }

  #resolve(path: string): readonly string[] {
    const names = path.startsWith('/') ? [] : [...this.#folder];
    for (const name of path.split('/')) {
      if (name === '..') names.pop();
      else if (name !== '' && name !== '.') names.push(name);
    }
    return names;
  }

  async #find(path: readonly string[]): Promise<ShellNode> {
    let node = shellRoot(this.#context);
    for (const [depth, name] of path.entries()) {
      const child: ShellNode | undefined = await node.enter?.(name);
      if (child === undefined) {
        const names = (await node.list?.()) ?? [];
        const parent = `/${path.slice(0, depth).join('/')}`;
        throw new CliError({
          exit: 'not-found',
          message: `there is no ${name} in ${parent}${suggestion(name, names)}`,
        });
      }
      node = child;
    }
    return node;
  }
}
