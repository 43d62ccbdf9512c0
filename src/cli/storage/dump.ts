/**
 * `odradek storage dump`: prints the contents of partition log files. The command needs no running node.
 */
import { basename } from 'node:path';
import { CliError, usageError } from '../errors.ts';
import type { OutputFormat } from '../options.ts';
import type { Terminal } from '../terminal.ts';
import {
  dumpCheckpoint,
  dumpHeaderChecksums,
  dumpIndex,
  dumpSegment,
  withFileBytes,
  type FileBytes,
} from './dump-files.ts';
import { dumpLine, type DumpEntry } from './dump-format.ts';

interface DumpOptions {
  readonly paths: readonly string[];
  readonly isDeep: boolean;
  readonly output: OutputFormat;
}

interface FileKind {
  readonly ending: string;
  readonly is: string;
  readonly dump: (file: FileBytes, isDeep: boolean) => Iterable<DumpEntry>;
}

const fileKinds: readonly FileKind[] = [
  { ending: '.log', is: 'segment', dump: dumpSegment },
  { ending: '.stamps', is: 'header checksums of a segment', dump: dumpHeaderChecksums },
  { ending: '.index', is: 'offset index', dump: dumpIndex('index') },
  { ending: '.timeindex', is: 'time index', dump: dumpIndex('timeindex') },
  { ending: 'checkpoint', is: 'checkpoint of a log', dump: dumpCheckpoint },
  { ending: 'checkpoint.copy', is: 'checkpoint of a log', dump: dumpCheckpoint },
];

/** Prints all files, and then fails if one of them is damaged. */
export async function dumpStorageFiles(terminal: Terminal, { paths, isDeep, output }: DumpOptions): Promise<void> {
  const files = paths.map((path) => ({ path, ...findKind(path) }));
  const printer = entryPrinter(terminal, output);
  const damaged = new Set<string>();
  for (const { path, is, dump } of files)
    await withFileBytes(path, async (file) => {
      printer.print({ kind: 'file', path, is, sizeBytes: file.sizeBytes });
      for (const entry of dump(file, isDeep)) {
        if (printer.print(entry)) await terminal.drain();
        if (entry.kind === 'damage' || entry.kind === 'unreadable-records') damaged.add(path);
      }
    });
  printer.end();
  if (damaged.size > 0)
    throw new CliError({ exit: 'failed', message: `these files are damaged: ${[...damaged].join(', ')}` });
}

function findKind(path: string): FileKind {
  // The suffix `.deleted` marks a file that the broker will delete. The suffix `.partial` marks an incomplete file.
  const name = basename(path).replace(/\.deleted$|\.partial$/, '');
  // The name of a LevelDB file has 6 digits, and the name of a segment has 20 digits.
  if (/^\d{6}\.(?:log|ldb)$/.test(name))
    throw usageError(
      `${path} contains no record batches: it is a LevelDB file of the metadata log`,
      'print the metadata with: odradek quorum shell',
    );
  const kind = fileKinds.find(({ ending }) => name.endsWith(ending));
  if (kind !== undefined) return kind;
  const endings = fileKinds.map(({ ending }) => ending).join(', ');
  throw usageError(`${path} is not a file of a partition log; the file name must end with ${endings}`);
}

interface EntryPrinter {
  print(entry: DumpEntry): boolean;
  end(): void;
}

/**
 * The command collects lines up to this length before it writes them, because a separate write for each line would be
 * much slower.
 */
const textLengthMax = 64 * 1024;

function entryPrinter(terminal: Terminal, output: OutputFormat): EntryPrinter {
  if (output === 'yaml' || output === 'name')
    throw usageError(`--output is ${output}, which is not one of table, wide, json, ndjson`);
  let text = output === 'json' ? '[' : '';
  let separator = '\n';
  return {
    print: (entry) => {
      if (output === 'json') text += separator + JSON.stringify(entry);
      else text += `${output === 'ndjson' ? JSON.stringify(entry) : dumpLine(entry)}\n`;
      separator = ',\n';
      if (text.length < textLengthMax) return false;
      terminal.out(text);
      text = '';
      return true;
    },
    end: () => terminal.out(output === 'json' ? `${text}\n]\n` : text),
  };
}
