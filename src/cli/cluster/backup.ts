/**
 * `odradek backup create` and `odradek backup restore`: copies the topics, the committed offsets of consumer groups, the
 * configs, the ACLs, the quotas and the password hashes of a cluster to a folder, and from the folder to another cluster.
 *
 * `create` reads the committed offsets, then finds the end of every partition, and then copies the records up to these
 * ends. The backup therefore contains every record that a group has processed, and the results that the group wrote to
 * other topics before it committed. The restored partitions begin at offset 0, so the backup stores each committed offset
 * as the number of copied records before this offset.
 *
 *   backup.json             all data except the records; written last, so a backup without this file is incomplete. Only
 *                           the owner can read the file, because it contains password hashes
 *   topics/NAME.ndjson.gz   the records of a topic, in the format of `odradek consume -o ndjson`
 */
import { createReadStream, createWriteStream, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import type { Admin } from '../../client/admin/admin.ts';
import type { PartitionOffsets } from '../../client/admin/offsets.ts';
import type { OdradekClient } from '../../client/client.ts';
import type { ConsumedRecord } from '../../client/consumer/record.ts';
import { OdradekError } from '../../client/errors.ts';
import { recordBytesLimit } from '../../client/producer/options.ts';
import type { RecordToSend } from '../../client/topic.ts';
import type { Acl, Quota, ScramMechanism } from '../../metadata/access.ts';
import { batchBytesLimit } from '../../metadata/configs.ts';
import { isInternalTopic } from '../../metadata/image.ts';
import type { CodecName } from '../../record/compression/codecs.ts';
import type { UserWithPassword } from '../../wire/api/security.ts';
import type { TopicSummary } from '../../wire/api/topics.ts';
import { allOf, outageLog, outageMsMaxOf, withClient, type CommandContext } from '../cluster-client.ts';
import { CliError, usageError } from '../errors.ts';
import { readOptionalNumber } from '../input.ts';
import { counted, printDetails, recordProgress, type RecordProgress } from '../output.ts';
import { BulkWriter } from '../record/bulk-writer.ts';
import { parseRecordLine, plainRecord } from '../record/format.ts';
import { readCodec } from '../record/produce.ts';
import { updateAllAcls } from '../security/access.ts';
import { pipedLines } from '../terminal.ts';

const formatVersion = 1;
const backupFile = 'backup.json';

interface GroupPosition {
  readonly group: string;
  readonly topic: string;
  readonly partition: number;
  readonly note: string;
  /** Committed offset in the original cluster. */
  readonly offset: number;
  /** Committed offset in the restored cluster. */
  copiedBefore: number;
}

interface TopicBackup {
  readonly name: string;
  readonly replicationFactor: number;
  readonly configs: Readonly<Record<string, string>>;
  /** Number of copied records of each partition. */
  readonly records: readonly number[];
}

interface UserBackup {
  readonly name: string;
  readonly passwordHashes: readonly {
    readonly mechanism: ScramMechanism;
    readonly iterations: number;
    /** `salt`, `storedKey` and `serverKey` contain base64 text. */
    readonly salt: string;
    readonly storedKey: string;
    readonly serverKey: string;
  }[];
}

interface Backup {
  readonly formatVersion: number;
  readonly createdAt: string;
  readonly configs: Readonly<Record<string, string>>;
  readonly acls: readonly Acl[];
  readonly quotas: readonly Quota[];
  /** Users with their password hashes. The field is undefined if an old release created the backup. */
  readonly users?: readonly UserBackup[];
  readonly topics: readonly TopicBackup[];
  readonly groups: readonly GroupPosition[];
}

const recordsFile = (folder: string, topic: string): string => join(folder, 'topics', `${topic}.ndjson.gz`);

export async function createBackup(context: CommandContext, folder: string): Promise<void> {
  if (existsSync(folder))
    throw usageError(
      `${folder} already exists`,
      'use the name of a new folder for each backup, such as backup-2026-01-31',
    );
  await withBackup(context, folder, async (client) => {
    mkdirSync(join(folder, 'topics'), { recursive: true, mode: 0o700 });
    const admin = client.admin();
    const groups = await fetchPositions(admin);
    const summaries = await fetchUserTopics(admin);
    const ends = await Promise.all(summaries.map(({ name }) => admin.offsets.get(name)));
    const clusterConfigs = await admin.cluster.configs('cluster');
    const [acls, quotas] = [await allOf(admin.security.acls()), await allOf(admin.security.quotas())];
    const users = await allOf(admin.security.users({ withPasswordHashes: true }));
    const topics: TopicBackup[] = [];
    const progress = recordProgress(context.terminal, context.clock, 'read');
    for (const [at, { name, replicationFactor }] of summaries.entries()) {
      const { configs } = await admin.topics.get(name);
      const copy = new TopicReader({ context, client, progress, partitions: ends[at] ?? [], groups });
      const file = createWriteStream(recordsFile(folder, name), { flush: true, mode: 0o600 });
      await pipeline(copy.lines(), createGzip({ level: 1 }), file);
      const { records } = copy;
      topics.push({ name, replicationFactor, configs: Object.fromEntries(configs), records });
    }
    progress.end();
    const configs = clusterConfigs.filter(({ source }) => source === 'cluster').map(({ name, value }) => [name, value]);
    const backup: Backup = {
      formatVersion,
      createdAt: new Date(context.clock.wallMs()).toISOString(),
      configs: Object.fromEntries(configs) as Backup['configs'],
      acls,
      quotas,
      users: users.map(userBackup),
      topics,
      // The backup omits the committed offsets of deleted topics.
      groups: groups.filter(({ topic }) => topics.some(({ name }) => name === topic)),
    };
    writeFileSync(join(folder, backupFile), `${JSON.stringify(backup, undefined, 2)}\n`, { flush: true, mode: 0o600 });
    return backup;
  });
}

function userBackup({ name, passwordHashes }: UserWithPassword): UserBackup {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
  return {
    name,
    passwordHashes: passwordHashes.map(({ mechanism, iterations, salt, storedKey, serverKey }) => {
      return { mechanism, iterations, salt: text(salt), storedKey: text(storedKey), serverKey: text(serverKey) };
    }),
  };
}

async function restoreUser(admin: Admin, { name, passwordHashes }: UserBackup): Promise<void> {
  const bytes = (text: string): Uint8Array => Buffer.from(text, 'base64');
  // The backup contains no password hashes if the original cluster ran an old release.
  if (passwordHashes.length === 0) return;
  const hashes = passwordHashes.map(({ mechanism, iterations, salt, storedKey, serverKey }) => {
    return { mechanism, iterations, salt: bytes(salt), storedKey: bytes(storedKey), serverKey: bytes(serverKey) };
  });
  await admin.security.setPasswordHashes(name, hashes);
}

/** Prints the result of `work`. If a file of the backup cannot be read or written, the error names the folder. */
async function withBackup(
  context: CommandContext,
  folder: string,
  work: (client: OdradekClient) => Promise<Backup>,
): Promise<void> {
  try {
    await withClient(
      context,
      async (client) => {
        const { topics, groups, acls, users = [] } = await work(client);
        const records = topics.flatMap((topic) => topic.records).reduce((sum, count) => sum + count, 0);
        const groupCount = new Set(groups.map(({ group }) => group)).size;
        const copied = [
          counted(topics.length, 'topic'),
          counted(records, 'record'),
          counted(groupCount, 'consumer group'),
          counted(users.length, 'user'),
          counted(acls.length, 'ACL'),
        ];
        await printDetails(context, {
          name: folder,
          plain: {
            folder,
            topics: topics.length,
            records,
            groups: groupCount,
            users: users.length,
            acls: acls.length,
          },
          text: () => `copied ${copied.join(', ')}\n`,
        });
      },
      outageLog(context.terminal),
    );
  } catch (error) {
    // Backup files can cause two kinds of errors. Damaged JSON causes a SyntaxError. A disk problem or a damaged
    // compressed file causes an error with the property `code`.
    const isOfFile = error instanceof SyntaxError || (error instanceof Error && 'code' in error);
    if (!isOfFile || error instanceof OdradekError) throw error;
    throw new CliError({ exit: 'failed', message: `cannot use the folder ${folder}: ${error.message}` }, error);
  }
}

/** Returns all topics except the internal topics, because each cluster creates its own internal topics. */
async function fetchUserTopics(admin: Admin): Promise<readonly TopicSummary[]> {
  return (await allOf(admin.topics.list())).filter(({ name }) => !isInternalTopic(name));
}

async function fetchPositions(admin: Admin): Promise<readonly GroupPosition[]> {
  const positions: GroupPosition[] = [];
  for await (const { group } of admin.groups.list())
    for (const { topic, partition, offset, note } of await admin.groups.offsets(group))
      positions.push({ group, topic, partition, note, offset, copiedBefore: 0 });
  return positions;
}

interface TopicSource {
  readonly context: CommandContext;
  readonly client: OdradekClient;
  readonly progress: RecordProgress;
  readonly partitions: readonly PartitionOffsets[];
  readonly groups: readonly GroupPosition[];
}

const recordsAtOnceMax = 10_000;

/**
 * Reads the records of a topic up to the end offsets in `source`, and counts the records before each committed offset.
 */
class TopicReader {
  readonly #source: TopicSource;
  readonly #positions: readonly (readonly GroupPosition[])[];
  /** Number of records that were read from each partition. */
  readonly records: number[];

  constructor(source: TopicSource) {
    this.#source = source;
    this.records = source.partitions.map(() => 0);
    this.#positions = source.partitions.map(({ topic, partition }) =>
      source.groups.filter((position) => position.topic === topic && position.partition === partition),
    );
  }

  async *lines(): AsyncGenerator<string, void> {
    const { context, client, partitions, progress } = this.#source;
    const consumer = client.consumer({
      topics: [...new Set(partitions.map(({ topic }) => topic))],
      partitions,
      until: 'end',
      outageMsMax: outageMsMaxOf(context, false),
      // If retention deletes records before the command has copied them, the command prints a message and continues.
      onMissing: ({ message }) => context.terminal.err(`${message}\n`),
    });
    for await (const records of consumer.batches({ recordsMax: recordsAtOnceMax })) {
      yield records.map((record) => this.#lineOf(record)).join('');
      progress.show(
        this.records.reduce((sum, count) => sum + count, 0),
        undefined,
      );
    }
  }

  #lineOf(record: ConsumedRecord): string {
    const { partition, offset: at } = record;
    // The backup ends at the end offset that the command read earlier, and omits newer records.
    if (at >= (this.#source.partitions[partition]?.end ?? 0)) return '';
    this.records[partition] = (this.records[partition] ?? 0) + 1;
    for (const position of this.#positions[partition] ?? []) if (at < position.offset) position.copiedBefore += 1;
    return `${JSON.stringify(plainRecord(record))}\n`;
  }
}

interface RestoreOptions {
  readonly replicas?: string;
  /** The same option as `replicas`, with the name that Kafka uses. */
  readonly replicationFactor?: string;
  readonly compression: string;
}

/**
 * Configs of a topic while the command writes its records. The original configs, which may be inherited from the
 * cluster, could reject old records, replace their timestamps, or delete records before the groups are restored.
 */
const temporaryConfigs = {
  'cleanup.policy': 'none',
  'max.message.bytes': batchBytesLimit,
  'message.timestamp.after.max.ms': Number.MAX_SAFE_INTEGER,
  'message.timestamp.before.max.ms': Number.MAX_SAFE_INTEGER,
  'message.timestamp.type': 'create-time',
};

export async function restoreBackup(context: CommandContext, folder: string, options: RestoreOptions): Promise<void> {
  const compression = readCodec(options.compression);
  const replicas = readOptionalNumber('--replicas', options.replicas ?? options.replicationFactor);
  let isIncomplete = false;
  await withBackup(context, folder, async (client) => {
    const backup = readBackup(folder);
    const admin = client.admin();
    await checkEmpty(admin);
    const { brokerCount, fencedBrokerCount } = await admin.cluster.get();
    if (Object.keys(backup.configs).length > 0) await admin.cluster.setConfigs('cluster', backup.configs);
    // A signal ends the process without an error message, so the command prints this warning in advance.
    context.terminal.err(
      'the topics have temporary configs until the restore is complete; if you stop the command, delete the topics and restore the backup again\n',
    );
    isIncomplete = true;
    for (const { name, records, configs, replicationFactor } of backup.topics) {
      const size = { partitions: records.length, replicationFactor: replicas ?? replicationFactor };
      await admin.topics.create(name, { ...size, configs: { ...configs, ...temporaryConfigs } });
      await restoreRecords({ context, client, compression }, recordsFile(folder, name), name);
      await checkEnds(admin, name, records);
    }
    for (const group of new Set(backup.groups.map((each) => each.group))) {
      const ofGroup = backup.groups.filter((each) => each.group === group);
      const positions = ofGroup.map(({ copiedBefore, ...position }) => ({ ...position, offset: copiedBefore }));
      await admin.groups.resetOffsets(group, { positions });
    }
    for (const topic of backup.topics) await restoreTopicConfigs(admin, topic);
    await restoreAccess(admin, backup);
    isIncomplete = false;
    if (replicas === undefined) warnFewReplicas(context, backup.topics, brokerCount - fencedBrokerCount);
    if ((backup.users ?? []).length > 0)
      context.terminal.err(
        'all users in the backup can log in with the passwords from the backup; if a user must no longer have access, run: odradek user delete NAME\n',
      );
    return backup;
  }).catch((error: unknown) => {
    throw isIncomplete && error instanceof CliError ? incompleteRestoreError(error) : error;
  });
}

/** The notice recommends at most this many replicas, even if the cluster has more brokers. */
const recommendedReplicasMax = 3;

function warnFewReplicas({ terminal }: CommandContext, topics: readonly TopicBackup[], brokerCount: number): void {
  const recommended = Math.min(brokerCount, recommendedReplicasMax);
  const { length: count } = topics.filter(({ replicationFactor }) => replicationFactor < recommended);
  if (count === 0) return;
  terminal.err(
    `restored ${counted(count, 'topic')} with fewer than ${recommended} replicas, as in the backup, but the cluster has ${brokerCount} active brokers; to add replicas, run: odradek topic alter NAME --replicas ${recommended}\n`,
  );
}

/** Sets each temporary config to its original value, or removes the config if the original topic did not set it. */
async function restoreTopicConfigs(admin: Admin, { name, configs }: TopicBackup): Promise<void> {
  const original = Object.keys(temporaryConfigs).map((config) => [config, configs[config] ?? null] as const);
  await admin.topics.update(name, { configs: Object.fromEntries(original) });
}

function incompleteRestoreError(error: CliError): CliError {
  const { message, hint } = error.failure;
  const hints = [
    ...(hint === undefined ? [] : [hint]),
    'do not use the restored topics: they may lack records, and may have temporary configs that disable retention and compaction',
    'restore the backup again into a new cluster, or first delete all topics (odradek topic delete NAME), consumer groups and users',
  ];
  return new CliError(
    { ...error.failure, message: `the restore is incomplete: ${message}`, hint: hints.join('\n') },
    error,
  );
}

/** Throws an error if the cluster has topics or users. A restore would replace the passwords of existing users. */
async function checkEmpty(admin: Admin): Promise<void> {
  const [topics, users] = [await fetchUserTopics(admin), await allOf(admin.security.users())];
  if (topics.length === 0 && users.length === 0) return;
  throw new CliError({
    exit: 'conflict',
    message: `the cluster has ${counted(topics.length, 'topic')} and ${counted(users.length, 'user')}, but a backup can only be restored into an empty cluster`,
    hint: 'create a new cluster, or delete all topics, consumer groups and users',
  });
}

/**
 * Restores the ACLs, the quotas and, last, the users. Users with a password therefore cannot log in until everything
 * else is restored. If an earlier step fails, no users are created.
 */
async function restoreAccess(admin: Admin, { acls, quotas, users = [] }: Backup): Promise<void> {
  // Users with a certificate or a token can already connect, so no rule may allow access before all denials exist.
  const denials = acls.filter(({ permission }) => permission === 'deny');
  await updateAllAcls(admin.security, 'add', [...denials, ...acls.filter(({ permission }) => permission !== 'deny')]);
  for (const quota of quotas) await admin.security.setQuota(quota);
  for (const user of users) await restoreUser(admin, user);
}

function readBackup(folder: string): Backup {
  const path = join(folder, backupFile);
  if (!existsSync(path))
    throw new CliError({ exit: 'not-found', message: `${folder} contains no complete backup: ${path} does not exist` });
  const backup = JSON.parse(readFileSync(path, 'utf8')) as Backup;
  if (backup.formatVersion === formatVersion) return backup;
  throw new CliError({
    exit: 'failed',
    message: `${path} has format version ${backup.formatVersion}, but this release reads only version ${formatVersion}`,
  });
}

interface RestoreTarget {
  readonly context: CommandContext;
  readonly client: OdradekClient;
  readonly compression: CodecName;
}

/**
 * Size of the decompressed data that the command passes to the producer at a time. The Node.js default of 16 KiB holds
 * only a few records.
 */
const decompressedChunkBytes = 1024 * 1024;

async function restoreRecords({ compression, ...target }: RestoreTarget, path: string, topic: string): Promise<void> {
  const settings = { compression, recordBytesMax: recordBytesLimit };
  const writer = new BulkWriter({ ...target, topic, settings, inputFraction: () => undefined, isTyped: false });
  const decompress = createGunzip({ chunkSize: decompressedChunkBytes });
  try {
    await pipeline(createReadStream(path), decompress, async () => {
      // If the loop destroyed the stream, `pipeline` would report an AbortError instead of the error of the loop.
      const chunks: AsyncIterable<Buffer> = decompress.iterator({ destroyOnReturn: false });
      for await (const lines of pipedLines(chunks)) await writer.write(lines.map((line) => recordOf(line, topic)));
    });
    await writer.end();
  } catch (error) {
    if (!(error instanceof CliError && error.cause instanceof OdradekError)) throw error;
    // The hint of the writer counts only the records of this topic, so the hint is wrong for the whole restore.
    const { hint: _hint, message, ...failure } = error.failure;
    throw new CliError({ ...failure, message: `cannot write to topic ${topic}: ${message}` }, error);
  }
}

function recordOf(line: string | Buffer, topic: string): RecordToSend {
  const parsed = parseRecordLine(line.toString(), 0);
  if (parsed.ok) return { ...parsed.value.record, partition: parsed.value.partition };
  throw new CliError({ exit: 'damaged', message: `the backup of topic ${topic} is damaged: a line ${parsed.problem}` });
}

/**
 * Throws an error if a restored partition does not contain the same number of records as the backup. With a different
 * number, the committed offsets of the groups would be wrong.
 */
async function checkEnds(admin: Admin, topic: string, records: readonly number[]): Promise<void> {
  for (const { partition, end } of await admin.offsets.get(topic))
    if (end !== records[partition])
      throw new CliError({
        exit: 'failed',
        message: `partition ${partition} of ${topic} ends at offset ${end} instead of ${records[partition]}`,
        hint: 'another program may be writing to the topic; stop that program',
      });
}
