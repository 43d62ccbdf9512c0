/**
 * Reads arguments and option values. The functions throw a usage error if a value is invalid. The parameter `what` is
 * the name of the argument or option, and appears in the error message.
 */
import { parseBrokerId, type BrokerId } from '../base/ids.ts';
import type { Result } from '../base/result.ts';
import type { ConfigsToSet } from '../client/admin/calls.ts';
import type { ConfigChange } from '../metadata/commands.ts';
import { findConfigDefinition } from '../metadata/configs.ts';
import { kafkaConfigs } from '../metadata/kafka-configs.ts';
import { CliError, usageError } from './errors.ts';
import { byteSize, duration } from './setting-types.ts';
import type { Terminal } from './terminal.ts';

export function readWholeNumber(what: string, written: string): number {
  const value = /^\d+$/.test(written) ? Number(written) : Number.NaN;
  if (Number.isSafeInteger(value)) return value;
  throw usageError(`${what} is ${JSON.stringify(written)}, which is not a whole number`);
}

export function readOptionalNumber(what: string, written: string | undefined): number | undefined {
  return written === undefined ? undefined : readWholeNumber(what, written);
}

/** Reads a count, which the API represents as a 32-bit number. */
export function readOptionalCount(what: string, written: string | undefined): number | undefined {
  const count = readOptionalNumber(what, written);
  if (count === undefined || count < 2 ** 31) return count;
  throw usageError(`${what} is ${written}, which is larger than 2147483647`);
}

export function readId<Id>(what: string, written: string, parse: (value: unknown) => Result<Id, unknown>): Id {
  const id = parse(readWholeNumber(what, written));
  if (id.ok) return id.value;
  throw usageError(`${what} is ${written}, which is not a number from 1 to 2147483647`);
}

export function readBrokerId(what: string, written: string): BrokerId {
  return readId(what, written, parseBrokerId);
}

/** Reads `name=value`. The value can be empty, and can itself contain equals signs. */
export function readNameAndValue(what: string, written: string): ConfigChange & { readonly value: string } {
  const at = written.indexOf('=');
  if (at > 0) return { name: written.slice(0, at), value: written.slice(at + 1) };
  throw usageError(`${what} is ${JSON.stringify(written)}, which is not name=value`);
}

/**
 * Reads a config in the form `name=value`. The function converts a duration such as 7d to milliseconds, and a size such
 * as 512MiB to bytes.
 */
export function readConfig(what: string, written: string): ConfigChange & { readonly value: string } {
  const { name, value } = readNameAndValue(what, written);
  const type = findConfigDefinition(name)?.type;
  if ((type?.type !== 'duration-ms' && type?.type !== 'bytes') || /^-?\d+$/.test(value)) return { name, value };
  const bounds = { about: '', default: '', min: Math.max(0, type.min), max: type.max };
  const [setting, number] =
    type.type === 'bytes' ? [byteSize(bounds), 'a number of bytes'] : [duration(bounds), 'a number of milliseconds'];
  const converted = setting.read(value);
  if (converted.ok) return { name, value: String(converted.value) };
  throw usageError(
    `${name} is ${JSON.stringify(value)}, which ${converted.problem}`,
    `you can also write ${number}${type.min < 0 ? ', or -1 for no limit' : ''}`,
  );
}

export function configsToSet(changes: readonly ConfigChange[]): ConfigsToSet {
  const configs = new Map<string, string | null>();
  for (const { name, value = null } of changes) {
    if (configs.has(name)) throw usageError(`the command contains the config ${name} twice`);
    configs.set(name, value);
  }
  return Object.fromEntries(configs);
}

/** Warns about Kafka configs that have no effect. The cluster stores them only because Kafka tools read them back. */
export function warnIgnoredConfigs(terminal: Terminal, configs: ConfigsToSet): void {
  for (const [name, value] of Object.entries(configs))
    if (value !== null && kafkaConfigs.has(name)) terminal.err(`the Kafka config ${name} has no effect in Odradek\n`);
}

/** Reads the broker ids of the replicas of a partition, such as `3,1,2`. The first broker is the preferred leader. */
export function readAssignment(written: string): readonly BrokerId[] {
  return written.split(',').map((each) => readBrokerId('--assignment', each.trim()));
}

interface Confirmation<Reply> {
  /** The change that the user must confirm, for example "delete topic orders". */
  readonly action: string;
  /** Name that the user must type to confirm the change. */
  readonly name: string;
  readonly options: { readonly yes?: boolean; readonly dryRun?: boolean };
  readonly change: (validateOnly: boolean) => Promise<Reply>;
  /**
   * Returns true if the change would have an effect. `reply` is the reply to the dry run. If `hasEffect` returns false,
   * the command does not ask for a confirmation. If `hasEffect` is undefined, the command always asks.
   */
  readonly hasEffect?: (reply: Reply) => boolean;
}

/**
 * Asks the user for a confirmation before a change that can lose data. The function first makes a dry run, so the user
 * is never asked about a change that the cluster would reject. If a script runs the command, the function makes the
 * change without asking.
 */
export async function confirmChange<Reply>(terminal: Terminal, confirmation: Confirmation<Reply>): Promise<Reply> {
  const { action, name, options, change, hasEffect = () => true } = confirmation;
  const { yes = false, dryRun = false } = options;
  if (yes || dryRun || !terminal.canAsk) return change(dryRun);
  const expected = await change(true);
  if (!hasEffect(expected)) return expected;
  await confirmByName(terminal, action, name);
  return change(false);
}

async function confirmByName(terminal: Terminal, action: string, name: string): Promise<void> {
  const typed = await terminal.readLine(`To ${action}, type ${name}: `);
  if (typed?.toString().trim() === name) return;
  throw new CliError({
    exit: 'failed',
    message: `the command changed nothing, because you did not type ${name}`,
    hint: 'use --yes to skip this question',
  });
}
