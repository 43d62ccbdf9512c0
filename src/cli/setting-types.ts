/**
 * Types of settings: each type reads a value from the YAML file, the environment or a flag. If the value is invalid,
 * the result contains a reason, such as "is not a duration". The caller completes the error message: "quorum.heartbeat
 * is 5 parsecs, which is not a duration".
 */
import { findHostAndPort, isDialable } from '../base/endpoint.ts';
import { ok, refused, type Result } from '../base/result.ts';

export type SettingText = string | number | boolean | readonly string[];

export interface Setting<Value> {
  /** The comment for this setting in the example YAML file. */
  readonly about: string;
  /** The default value, in the format of the YAML file. */
  readonly written: SettingText;
  /** True if the value must not appear in any output. */
  readonly secret: boolean;
  /** True for a deprecated setting. The setting still works, but the documentation omits it. */
  readonly isFormer: boolean;
  read(written: SettingText): Result<Value, string>;
}

interface Description {
  readonly about: string;
  readonly default: SettingText;
  readonly secret?: boolean;
  readonly isFormer?: boolean;
}

function setting<Value>(description: Description, read: Setting<Value>['read']): Setting<Value> {
  const { about, default: written, secret = false, isFormer = false } = description;
  return { about, written, secret, isFormer, read };
}

export function text(description: Description): Setting<string> {
  return setting(description, (written) => {
    if (typeof written === 'object') return refused('is a list instead of a string');
    // An unset shell variable gives an empty value. Reject it, because an empty path would mean the working directory.
    return written === '' ? refused('is empty') : ok(String(written));
  });
}

/** A setting whose value is a string. By default, the setting is empty, and its value is undefined. */
export function optionalText(description: Pick<Description, 'about'>): Setting<string | undefined> {
  return setting({ ...description, default: '' }, (written) => {
    if (typeof written === 'object') return refused('is a list instead of a string');
    return ok(written === '' ? undefined : String(written));
  });
}

interface Bounds {
  readonly min: number;
  readonly max: number;
}

export function wholeNumber(description: Description & Bounds): Setting<number> {
  const { min, max } = description;
  return setting(description, (written) => {
    const value = typeof written === 'string' && /^\d+$/.test(written) ? Number(written) : written;
    const fits = typeof value === 'number' && Number.isSafeInteger(value) && value >= min && value <= max;
    return fits ? ok(value) : refused(`is not a whole number from ${min} to ${max}`);
  });
}

const durationUnits = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Reads a duration with a unit, such as 5s, and converts it to milliseconds. */
export function duration(description: Description & Bounds): Setting<number> {
  const { min, max } = description;
  return quantity({ description, units: durationUnits, what: 'a duration such as 100ms, 5s, 10m, 2h or 7d', min, max });
}

const byteUnits = { B: 1, KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3, TiB: 1024 ** 4 } as const;

/** Reads a size with a unit, such as 8MiB, and converts it to bytes. */
export function byteSize(description: Description & Bounds): Setting<number> {
  const { min, max } = description;
  return quantity({ description, units: byteUnits, what: 'a size such as 64KiB, 8MiB or 1GiB', min, max });
}

interface QuantityKind extends Bounds {
  readonly description: Description;
  readonly units: Readonly<Record<string, number>>;
  readonly what: string;
}

/** Reads a number with a unit. The unit is required, because 500 could mean seconds or milliseconds. */
function quantity({ description, units, what, min, max }: QuantityKind): Setting<number> {
  return setting(description, (written) => {
    const [, digits = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([A-Za-z]+)$/.exec(String(written)) ?? [];
    const factor = Object.hasOwn(units, unit) ? units[unit] : undefined;
    if (factor === undefined) return refused(`is not ${what}`);
    const product = Number(digits) * factor;
    // The multiplication has rounding errors: for 1.1h, the product is slightly larger than 3 960 000 ms.
    const value = Math.round(product);
    if (!Number.isSafeInteger(value) || Math.abs(product - value) > value * 1e-12)
      return refused(`is not a whole number of ${Object.keys(units)[0] ?? ''}`);
    const within = value >= min && value <= max;
    return within ? ok(value) : refused(`is outside ${writeQuantity(min, units)} to ${writeQuantity(max, units)}`);
  });
}

function writeQuantity(value: number, units: Readonly<Record<string, number>>): string {
  const unit = Object.entries(units).findLast(([, factor]) => value % factor === 0 && value >= factor);
  const [name, factor] = unit ?? Object.entries(units)[0] ?? ['', 1];
  return `${value / factor}${name}`;
}

export function choice<const Name extends string>(
  description: Description & { readonly choices: readonly Name[] },
): Setting<Name> {
  const { choices } = description;
  return setting(description, (written) => {
    const chosen = choices.find((name) => name === written);
    return chosen === undefined ? refused(`is not one of ${choices.join(', ')}`) : ok(chosen);
  });
}

export function yesOrNo(description: Description): Setting<boolean> {
  return setting(description, (written) => {
    if (written === true || written === 'true') return ok(true);
    if (written === false || written === 'false') return ok(false);
    return refused('is not true or false');
  });
}

/** A deprecated setting with the values true and false. The value is undefined if the user has not set the setting. */
export function formerYesOrNo({ about }: Pick<Description, 'about'>): Setting<boolean | undefined> {
  const description = { about, default: '', isFormer: true };
  const written = yesOrNo(description);
  return setting<boolean | undefined>(description, (value) => (value === '' ? ok(undefined) : written.read(value)));
}

/** Reads an endpoint in the form `host:port`. An IPv6 address needs brackets. */
export function endpoint(description: Description): Setting<string> {
  return setting(description, (written) =>
    findHostAndPort(String(written)) !== undefined
      ? ok(String(written))
      : refused('is not host:port, such as 127.0.0.1:7081 or [::1]:7081'),
  );
}

/** Reads an endpoint to which other machines connect. The value of an empty setting is undefined. */
export function optionalEndpoint(description: Omit<Description, 'default'>): Setting<string | undefined> {
  return setting({ ...description, default: '' }, (written) => {
    if (written === '') return ok(undefined);
    return isDialable(String(written)) ? ok(String(written)) : refused('is not host:port, such as node1.example:7081');
  });
}

export function endpointOr(words: readonly string[], description: Description): Setting<string> {
  return setting(description, (written) => {
    const value = String(written);
    return words.includes(value) || findHostAndPort(value) !== undefined
      ? ok(value)
      : refused(`is not ${words.join(', ')} or host:port, such as 127.0.0.1:7281`);
  });
}

/** Reads a YAML list, or a string in which commas separate the items. */
export function listOf<Item>(
  description: Description & { readonly item: (written: string) => Result<Item, string> },
): Setting<readonly Item[]> {
  return setting(description, (written) => {
    const parts = typeof written === 'object' ? written : String(written).split(',');
    const items: Item[] = [];
    for (const part of parts.map((each) => each.trim()).filter((each) => each !== '')) {
      const item = description.item(part);
      if (!item.ok) return refused(`contains ${part}, which ${item.problem}`);
      items.push(item.value);
    }
    return ok(items);
  });
}
