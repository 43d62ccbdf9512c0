/**
 * `make chaos KIND=churn`: creates and deletes topics with the same name, on real brokers, while clients write to that
 * name. A reader of the current topic must get all acknowledged records of this topic and no record of an earlier
 * topic. At the end, no file and no file handle of a deleted topic may be left.
 */
import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorCodes } from '../../src/base/errors.ts';
import { clientErrorCodes, OdradekError } from '../../src/client/errors.ts';
import { connect, type OdradekClient } from '../../src/index.ts';
import { residentBytes } from '../speed/process-usage.ts';
import type { FaultWorkloadOptions } from './fault-workload.ts';
import { onFreshQuorum, type LocalQuorum, type QuorumMember } from './local-quorum.ts';

const name = 'churn';
const writerCount = 4;
const roundMs = 300;
/** Maximum time until all files are deleted. A broker deletes the files of a topic one minute after the topic. */
const removalMsMax = 90_000;
const lookMs = 2000;
/**
 * Tolerance for file handles of a process, because connections open and close. A leak of one file handle per topic
 * would exceed the tolerance.
 */
const moreHandlesMax = 20;

/** Returns the problems that the run found. The result is empty if all checks passed. */
export function runTopicChurn(options: Pick<FaultWorkloadOptions, 'durationMs' | 'print'>): Promise<readonly string[]> {
  return onFreshQuorum(options.print, (quorum) => churnOn(quorum, options), { roles: 'quorum,broker' });
}

async function churnOn(
  quorum: LocalQuorum,
  { durationMs, print }: Pick<FaultWorkloadOptions, 'durationMs' | 'print'>,
): Promise<readonly string[]> {
  const brokers = quorum.members.map(({ calls }) => calls.addresses.api);
  const admin = await connect({ brokers });
  const { topics } = admin.admin();
  const makeTopic = (): Promise<true> =>
    topics.create('stays', { partitions: 2, replicationFactor: 3, ifNotExists: true }).then(() => true);
  await quorum.until('a topic is created on three brokers', () => makeTopic().catch(() => undefined));
  const before = quorum.members.map(leftOf);
  const used = quorum.members.map(usageOf);
  const problems: string[] = [];
  const writers = Array.from({ length: writerCount }, (_, at) => new ChurnWriter(at + 1));
  const untilMs = performance.now() + durationMs;
  const writing = writers.map((writer) => writer.run(brokers, () => performance.now() >= untilMs));
  let rounds = 0;
  for (; performance.now() < untilMs; rounds += 1) problems.push(...(await oneRound(admin, writers)));
  await Promise.all(writing);
  await admin.close();
  const written = writers.reduce((sum, { acknowledged }) => sum + acknowledged.size, 0);
  const errors = new Map<string, number>();
  for (const writer of writers)
    for (const [code, count] of writer.errors) errors.set(code, (errors.get(code) ?? 0) + count);
  print(`${rounds} topics of one name, ${written} records; errors: ${JSON.stringify(Object.fromEntries(errors))}`);
  for (const code of errors.keys())
    if (!(code in errorCodes) && !(code in clientErrorCodes)) problems.push(`the error table has no code ${code}`);
  if (written === 0) problems.push('nothing was written');
  for (const [at, member] of quorum.members.entries())
    problems.push(
      ...(await whatStays(member, before[at] ?? [])).map((what) => `${what} of voter ${at + 1} was not deleted`),
    );
  for (const [at, { handles, megabytes }] of quorum.members.map(usageOf).entries()) {
    const then = used[at] ?? { handles: 0, megabytes: 0 };
    print(
      `voter ${at + 1}: ${then.handles} file handles at the start, then ${handles}; ${then.megabytes} MB, then ${megabytes}`,
    );
    if (handles > then.handles + moreHandlesMax) problems.push(`voter ${at + 1} has ${handles} open file handles`);
  }
  return problems;
}

function usageOf({ process: { pid } }: QuorumMember): { readonly handles: number; readonly megabytes: number } {
  return {
    handles: readdirSync(`/proc/${pid}/fd`).length,
    megabytes: Math.round(residentBytes(pid) / 1024 ** 2),
  };
}

/** Creates one topic, writes to it and deletes it. */
async function oneRound(admin: OdradekClient, writers: readonly ChurnWriter[]): Promise<readonly string[]> {
  const { topics } = admin.admin();
  // The response belongs to an earlier topic with the same name.
  const old = new Set(writers.flatMap(({ acknowledged }) => [...acknowledged]));
  await topics.create(name, { partitions: 2, replicationFactor: 3 });
  const sentBefore = writers.map(({ sent }) => sent);
  await delay(roundMs);
  const expected = writers.flatMap((writer, at) => writer.acknowledgedAfter(sentBefore[at] ?? 0));
  const problems: string[] = [];
  const seen = new Set<string>();
  for await (const { value } of admin.consumer({ topics: [name], until: 'end' })) {
    const text = String(value);
    if (old.has(text)) problems.push(`${text} was written to an earlier topic of that name`);
    if (seen.has(text)) problems.push(`${text} was read twice`);
    seen.add(text);
  }
  for (const text of expected) if (!seen.has(text)) problems.push(`${text} was acknowledged but is missing`);
  await topics.delete(name);
  return problems;
}

class ChurnWriter {
  readonly #number: number;
  readonly acknowledged = new Set<string>();
  readonly errors = new Map<string, number>();
  sent = 0;

  constructor(number: number) {
    this.#number = number;
  }

  async run(brokers: readonly string[], isOver: () => boolean): Promise<void> {
    await using client = await connect({ brokers, clientId: `churn-${this.#number}` });
    const producer = client.producer({ deliveryTimeoutMs: 5000 });
    while (!isOver()) {
      this.sent += 1;
      const value = this.#valueOf(this.sent);
      try {
        await producer.send(name, { value });
        this.acknowledged.add(value);
      } catch (problem) {
        if (!(problem instanceof OdradekError)) throw problem;
        this.errors.set(problem.code, (this.errors.get(problem.code) ?? 0) + 1);
        await delay(10);
      }
    }
  }

  acknowledgedAfter(sentBefore: number): readonly string[] {
    const values: string[] = [];
    for (let at = sentBefore + 1; at <= this.sent; at += 1) values.push(this.#valueOf(at));
    return values.filter((value) => this.acknowledged.has(value));
  }

  #valueOf(at: number): string {
    return `w${this.#number}-${at}`;
  }
}

/** Returns log folders that exist, or that contain an open file of the process. */
function leftOf({ process: { pid, dataFolder } }: QuorumMember): readonly string[] {
  const partitions = join(dataFolder, 'broker/partitions/');
  const open = readdirSync(`/proc/${pid}/fd`).flatMap((descriptor) => {
    try {
      return [readlinkSync(`/proc/${pid}/fd/${descriptor}`)];
    } catch {
      // The process has closed the file during the check.
      return [];
    }
  });
  const ofLogs = open.filter((path) => path.startsWith(partitions));
  const names = [
    ...readdirSync(partitions),
    ...ofLogs.map((path) => path.slice(partitions.length).replace(/\/.*/, '')),
  ];
  // The parent folder also contains a file that describes all logs.
  return names.filter((name) => /^[0-9a-f]{32}-/.test(name));
}

async function whatStays(member: QuorumMember, before: readonly string[]): Promise<readonly string[]> {
  const untilMs = performance.now() + removalMsMax;
  for (;;) {
    const more = leftOf(member).filter((left) => !before.includes(left));
    if (more.length === 0 || performance.now() > untilMs) return more;
    await delay(lookMs);
  }
}
