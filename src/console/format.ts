/**
 * Converts numbers, times and contents of records to text for the pages.
 */

const counts = new Intl.NumberFormat('en');

export function formatCount(count: number): string {
  return counts.format(count);
}

const byteUnits = ['B', 'KB', 'MB', 'GB', 'TB', 'PB'];

export function formatBytes(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 999.5 && unit < byteUnits.length - 1) {
    value /= 1000;
    unit += 1;
  }
  const digits = unit === 0 || value >= 99.95 ? 0 : 1;
  return `${value.toFixed(digits)} ${byteUnits[unit] ?? ''}`;
}

const binaryUnits = [
  { name: 'GiB', bytes: 1024 ** 3 },
  { name: 'MiB', bytes: 1024 ** 2 },
  { name: 'KiB', bytes: 1024 },
];

/**
 * Returns the value of a config with a unit, such as `7 d` for `retention.ms`. Returns undefined if the value needs no
 * unit, or if it is not a number.
 */
export function formatConfig(name: string, value: string): string | undefined {
  const amount = Number(value);
  if (!/^\d{4,}$/.test(value)) return undefined;
  if (amount >= Number.MAX_SAFE_INTEGER) return 'no limit';
  if (name.endsWith('.ms')) return formatDuration(amount);
  if (!name.endsWith('.bytes')) return undefined;
  const unit = binaryUnits.find(({ bytes }) => amount % bytes === 0);
  return unit === undefined ? formatBytes(amount) : `${formatCount(amount / unit.bytes)} ${unit.name}`;
}

const durationUnits = [
  { name: 'd', lengthMs: 86_400_000 },
  { name: 'h', lengthMs: 3_600_000 },
  { name: 'min', lengthMs: 60_000 },
  { name: 's', lengthMs: 1000 },
];

/** Formats a duration with at most two units, such as `2 h 5 min`. */
export function formatDuration(durationMs: number): string {
  const at = durationUnits.findIndex(({ lengthMs }) => durationMs >= lengthMs);
  const unit = durationUnits[at];
  if (unit === undefined) return `${Math.round(durationMs)} ms`;
  const whole = Math.floor(durationMs / unit.lengthMs);
  const smaller = durationUnits[at + 1];
  const rest = smaller === undefined ? 0 : Math.floor((durationMs % unit.lengthMs) / smaller.lengthMs);
  return smaller === undefined || rest === 0
    ? `${whole} ${unit.name}`
    : `${whole} ${unit.name} ${rest} ${smaller.name}`;
}

/** Returns the local time, such as `2026-01-31 12:00:00.250`. */
export function formatTime(timeMs: number): string {
  if (!Number.isFinite(timeMs) || Math.abs(timeMs) > 8.64e15) return 'invalid time';
  const local = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000);
  return local.toISOString().replace('T', ' ').replace('Z', '');
}

/** Returns the UTC offset of the local time zone at `timeMs`, such as `UTC+01:00`. */
export function formatTimeZone(timeMs: number): string {
  const minutes = -new Date(timeMs).getTimezoneOffset();
  if (Number.isNaN(minutes)) return '';
  if (minutes === 0) return 'UTC';
  return `UTC${minutes < 0 ? '-' : '+'}${new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)}`;
}

/**
 * Control characters, invisible characters, and characters that change the text direction. They could make the text of
 * a record look like a different text.
 */
const hiddenCharacters =
  // oxlint-disable-next-line no-control-regex
  /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u00ad\u061c\u180e\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/g;

/** Replaces hidden characters by their codes, such as `\u202e`. Line breaks and tabs remain. */
export function showHiddenCharacters(text: string): string {
  return text.replace(hiddenCharacters, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

const jsonTokens = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g;
const indentedDepthMax = 20;

/**
 * Returns JSON text with indentation, or undefined if the text is not a JSON object or array. The function copies all
 * numbers unchanged, because JSON.parse would round large numbers.
 */
export function indentJson(text: string): string | undefined {
  if (!/^\s*[{[]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  const tokens = text.match(jsonTokens) ?? [];
  const parts: string[] = [];
  let depth = 0;
  const lineBreak = (): string => `\n${'  '.repeat(Math.min(depth, indentedDepthMax))}`;
  for (const [at, token] of tokens.entries()) {
    const isEmpty = /^[{[]$/.test(tokens[at - 1] ?? '');
    if (token === '}' || token === ']') {
      depth -= 1;
      parts.push(isEmpty ? '' : lineBreak(), token);
    } else {
      if (isEmpty) parts.push(lineBreak());
      parts.push(token);
      if (token === '{' || token === '[') depth += 1;
      else if (token === ',') parts.push(lineBreak());
      else if (token === ':') parts.push(' ');
    }
  }
  return parts.join('');
}

const bytesPerLine = 16;

/** Returns lines with an offset, sixteen bytes in hexadecimal, and the same bytes as ASCII text. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += bytesPerLine) {
    const line = [...bytes.subarray(at, at + bytesPerLine)];
    const hex = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const ascii = line.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('');
    lines.push(`${at.toString(16).padStart(8, '0')}  ${hex.padEnd(bytesPerLine * 3)} ${ascii}`);
  }
  return lines.join('\n');
}

/** Returns the text as one word for a POSIX shell, with quotes if necessary. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/**
 * Replaces the program name `odradek` by `name`, such as `npx odradek`. `text` is a command, or a sentence that
 * contains commands. If `text` is a command, its arguments stay unchanged, even if one of them is `odradek`.
 */
export function withCommandName(text: string, name: string): string {
  if (text.startsWith('odradek ')) return text.replace('odradek', () => name);
  return text.replaceAll(/(?<![\w./-])odradek(?= [a-z-])/g, () => name);
}

/** Returns a number with its noun, for example `1 broker` or `3 brokers`. */
export function countOf(count: number, singular: string, plural = `${singular}s`): string {
  return `${formatCount(count)} ${count === 1 ? singular : plural}`;
}
