/**
 * `odradek storage verify`: reads all partition logs in the given folders, and reports damaged files with the affected
 * offsets. The broker can continue to run. However, the command may report records that the broker is still writing as
 * incomplete.
 */
import { readdirSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { NodeDisk } from '../../adapters/disk/disk.ts';
import { LogFolder } from '../../storage/log/folder.ts';
import { isDamaged, verifyLog, type VerifiedLog } from '../../storage/log/verify.ts';
import { FileHandles } from '../../storage/segment/file-handles.ts';
import { findOffsetInName } from '../../storage/segment/segment.ts';
import { CliError } from '../errors.ts';
import type { OutputOptions } from '../options.ts';
import { printListing, type ListColumn } from '../output.ts';
import type { Terminal } from '../terminal.ts';
import { cannotOpen } from './dump-files.ts';

interface VerifiedPath extends VerifiedLog {
  readonly path: string;
}

/** The command searches for logs up to this depth. In the data folder of a node, the logs are at depth 3. */
const depthMax = 5;
const openFilesMax = 64;

const columns: readonly ListColumn<VerifiedPath>[] = [
  { title: 'LOG', cell: ({ path }) => path },
  { title: 'START', cell: ({ start }) => String(start), align: 'right' },
  { title: 'END', cell: ({ end }) => String(end), align: 'right' },
  { title: 'SEGMENTS', cell: ({ segmentCount }) => String(segmentCount), align: 'right' },
  { title: 'BATCHES', cell: ({ batchCount }) => String(batchCount), align: 'right' },
  { title: 'BYTES', cell: ({ scannedBytes }) => String(scannedBytes), align: 'right' },
  {
    title: 'STATE',
    cell: (log) => (isDamaged(log) ? 'damaged' : log.findings.length === 0 ? 'ok' : 'ok, with notes'),
  },
];

export async function verifyStorage(
  terminal: Terminal,
  folders: readonly string[],
  options: OutputOptions,
): Promise<void> {
  const paths = folders.flatMap((folder) => findLogs(folder));
  const logs: VerifiedPath[] = [];
  for (const [at, path] of paths.entries()) {
    if (terminal.isInteractive) terminal.rewriteLine(`${at + 1} of ${paths.length} logs`);
    logs.push(await verifyPath(path));
  }
  if (terminal.isInteractive && paths.length > 0) terminal.rewriteLine('');
  await printListing(
    { terminal, options },
    {
      rows: logs,
      columns,
      nameOf: ({ path }) => path,
      plain: plainLog,
      whenEmpty: 'there are no logs in these folders',
    },
  );
  const { output } = options;
  if (output === 'table' || output === 'wide') terminal.out(logs.map(findingsText).join(''));
  const damaged = logs.filter(isDamaged);
  if (damaged.length === 0) return;
  throw new CliError({
    exit: 'damaged',
    message: `damaged: ${damaged.map(({ path }) => path).join(', ')}`,
    hint: 'if other brokers have replicas of the partition, stop this broker, move the folder of the log away, and start the broker again',
  });
}

async function verifyPath(path: string): Promise<VerifiedPath> {
  const disk = new NodeDisk(resolve(path, '..'));
  const name = basename(resolve(path));
  const handles = new FileHandles(disk, openFilesMax);
  try {
    const verified = await verifyLog(new LogFolder(disk, name, handles));
    if (verified.ok) return { path, ...verified.value };
    const { problem } = verified;
    const why =
      problem.type === 'no-log'
        ? 'the first segment of the log was deleted during the verification; try again'
        : `the log has format ${problem.found}, but this release reads only format ${problem.known}`;
    throw new CliError({ exit: 'failed', message: `cannot verify ${path}: ${why}` });
  } finally {
    await handles.closeBelow(name);
  }
}

function findLogs(folder: string, depth = 0): readonly string[] {
  const entries = readFolder(folder);
  if (entries.some((entry) => entry.isFile() && findOffsetInName(entry.name, '.log') !== undefined)) return [folder];
  if (depth === depthMax) return [];
  return entries
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => join(folder, name))
    .sort()
    .flatMap((path) => findLogs(path, depth + 1));
}

function readFolder(folder: string) {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch (cause) {
    throw cannotOpen(folder, cause, { ENOTDIR: 'name the folder of a log, or a folder that contains logs' });
  }
}

function findingsText({ path, findings }: VerifiedPath): string {
  return findings
    .map(({ file, range, what }) => {
      const offsets = range === undefined ? '' : ` offsets ${range.from} to ${range.to - 1}:`;
      return `${join(path, file)}:${offsets} ${what}\n`;
    })
    .join('');
}

function plainLog(log: VerifiedPath): unknown {
  const findings = log.findings.map(({ range, ...finding }) => ({
    ...finding,
    firstOffset: range?.from ?? null,
    lastOffset: range === undefined ? null : range.to - 1,
  }));
  const { findings: _, ...facts } = log;
  return { ...facts, isDamaged: isDamaged(log), findings };
}
