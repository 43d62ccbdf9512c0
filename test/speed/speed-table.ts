/**
 * Prints the table on the terminal, and as Markdown.
 */
import { textTable, type Column } from '../../src/cli/output.ts';
import { ackMsMax, type Figure, type Row } from './row.ts';

export interface NamedRow extends Row {
  readonly what: string;
}

const columns: readonly Column[] = [
  { title: 'what' },
  { title: 'median', align: 'right' },
  { title: '', align: 'left' },
  { title: '80 % within', align: 'right' },
  { title: 'p50 / p99 ms', align: 'right' },
  { title: 'this machine', align: 'right' },
  { title: 'by its', align: 'left' },
  { title: 'ratio', align: 'right' },
  { title: 'CPU ms/MB', align: 'right' },
  { title: 'broker MB', align: 'right' },
];

export function speedTable(rows: readonly NamedRow[]): string {
  return textTable(columns, rows.map(cellsOf));
}

export function markdownTable(rows: readonly NamedRow[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  const rule = columns.map(({ align }) => (align === 'right' ? '--:' : '---'));
  return [columns.map(({ title }) => title), rule, ...rows.map(cellsOf)].map(line).join('\n') + '\n';
}

function cellsOf(row: NamedRow): readonly string[] {
  const { figure, limit, latencies, cpuMsPerMegabyte: cpu, residentBytes } = row;
  const p99 = latencies?.at(0.99);
  const isTooLate = figure.unit === 'records/s' && (p99 ?? 0) > ackMsMax;
  return [
    row.what,
    isTooLate ? 'invalid' : written(figure, figure.median),
    isTooLate ? 'p99 too long' : figure.unit,
    `${written(figure, figure.low)} - ${written(figure, figure.high)}`,
    p99 === undefined ? '' : `${short(latencies?.at(0.5) ?? NaN)} / ${short(p99)}`,
    limit === undefined ? '' : written(figure, limit.value),
    limit?.name ?? '',
    limit === undefined || isTooLate ? '' : short(figure.median / limit.value),
    cpu === undefined ? '' : `${short(cpu.servers)} + ${short(cpu.clients)}`,
    residentBytes === undefined ? '' : String(Math.round(residentBytes / 1e6)),
  ];
}

function written({ unit }: Figure, value: number): string {
  return unit === 'records/s' ? Math.round(value).toLocaleString('en') : short(value);
}

/** Measurements are not more precise than three digits. */
function short(value: number): string {
  return value >= 100 ? String(Math.round(value)) : value.toPrecision(value >= 0.1 ? 3 : 2);
}
