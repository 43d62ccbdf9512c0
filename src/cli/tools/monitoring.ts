/**
 * `odradek monitoring`: prints alert rules for Prometheus and a dashboard for Grafana. All metrics in the rules and in
 * the dashboard are from `metricTable`. The dashboard shows every metric of this table.
 */
import { metricTable, type MetricName, type MetricType } from '../../base/metrics.ts';
import { yamlPrinter } from '../output.ts';
import type { Terminal } from '../terminal.ts';

interface Alert {
  readonly name: string;
  readonly expression: string;
  /** Prometheus sends the alert after the expression has been true for this duration. */
  readonly after: string;
  readonly severity: 'critical' | 'warning';
  readonly summary: string;
}

export const alerts: readonly Alert[] = [
  {
    name: 'OdradekNodeNotReady',
    expression: 'odradek_ready == 0',
    after: '2m',
    severity: 'warning',
    summary: 'Node {{ $labels.instance }} cannot perform all its roles.',
  },
  {
    name: 'OdradekQuorumWithoutLeader',
    expression: 'odradek_raft_leader == 0',
    after: '1m',
    severity: 'critical',
    summary: 'Node {{ $labels.instance }} does not know of a quorum leader, so clients cannot change the metadata.',
  },
  {
    name: 'OdradekPartitionsOffline',
    expression: 'max by (job) (odradek_partitions_offline) > 0',
    after: '1m',
    severity: 'critical',
    summary: '{{ $value }} partitions have no leader, so clients can neither read nor write them.',
  },
  {
    name: 'OdradekPartitionsUnderMinIsr',
    expression: 'sum by (job) (odradek_partitions_under_min_isr) > 0',
    after: '1m',
    severity: 'critical',
    summary: '{{ $value }} partitions reject acks=all, because too few replicas are in sync.',
  },
  {
    name: 'OdradekPartitionsUnderReplicated',
    expression: 'sum by (job) (odradek_partitions_under_replicated) > 0',
    after: '15m',
    severity: 'warning',
    summary: '{{ $value }} partitions have replicas that are not in sync.',
  },
  {
    name: 'OdradekTransactionOpen',
    expression: 'max by (job) (odradek_transaction_age_seconds) > 900',
    after: '0m',
    severity: 'warning',
    summary:
      'A transaction has been open for {{ $value }} seconds, and consumers are waiting for it to end. Find the transaction with `odradek transaction list`.',
  },
  {
    name: 'OdradekDiskFull',
    expression: 'odradek_disk_full == 1',
    after: '0m',
    severity: 'critical',
    summary: 'Broker {{ $labels.instance }} rejects records, because its disk is full.',
  },
  {
    name: 'OdradekDiskNearlyFull',
    expression: 'odradek_disk_free_bytes / odradek_disk_size_bytes < 0.1',
    after: '5m',
    severity: 'warning',
    summary: 'The disk of node {{ $labels.instance }} has less than 10 % free space.',
  },
  {
    name: 'OdradekLimitReached',
    expression: 'increase(odradek_limit_reached_total[5m]) > 0',
    after: '0m',
    severity: 'warning',
    summary: 'Node {{ $labels.instance }} rejected requests because of the limit {{ $labels.limit }}.',
  },
];

export async function printAlerts(terminal: Terminal): Promise<void> {
  const rules = alerts.map(({ name, expression, after, severity, summary }) => ({
    alert: name,
    expr: expression,
    for: after,
    labels: { severity },
    annotations: { summary, description: 'The command `odradek cluster health` explains the problem.' },
  }));
  const yamlOf = await yamlPrinter();
  terminal.out(yamlOf({ groups: [{ name: 'odradek', rules }] }));
}

interface Row {
  readonly title: string;
  readonly metrics: RegExp;
  /** Grafana loads the data of a collapsed row only when the user expands the row. */
  readonly isCollapsed?: boolean;
}

/** Each metric is shown in the first row whose `metrics` pattern matches the metric name. */
const rows: readonly Row[] = [
  { title: 'Single partitions', metrics: /^odradek_(partition|replica)_(?!refusals)/, isCollapsed: true },
  { title: 'Cluster', metrics: /^odradek_(build|ready|partitions|raft|metadata)/ },
  { title: 'Clients', metrics: /^odradek_(call|topic|produce|partition_refusals|requests|transaction|limit)/ },
  { title: 'Machines', metrics: /./ },
];
const rowOrder = ['Cluster', 'Clients', 'Machines', 'Single partitions'];

const panelWidth = 8;
const panelHeight = 7;
const panelsPerLine = 3;

export function dashboard(): object {
  const names = Object.keys(metricTable) as MetricName[];
  const panels: object[] = [];
  let id = 0;
  let y = 0;
  const panelOf = (name: MetricName, at: number): object => ({
    id: (id += 1),
    type: 'timeseries',
    title: name.replace(/^odradek_/, '').replaceAll('_', ' '),
    description: metricTable[name].about,
    gridPos: {
      x: (at % panelsPerLine) * panelWidth,
      y: y + Math.floor(at / panelsPerLine) * panelHeight,
      w: panelWidth,
      h: panelHeight,
    },
    datasource,
    targets: [{ refId: 'A', datasource, expr: queryOf(name), legendFormat: legendOf(name) }],
    fieldConfig: { defaults: { unit: unitOf(name), min: 0 }, overrides: [] },
  });
  for (const title of rowOrder) {
    const isCollapsed = rows.find((row) => row.title === title)?.isCollapsed === true;
    const row = { id: (id += 1), type: 'row', title, collapsed: isCollapsed, gridPos: { x: 0, y, w: 24, h: 1 } };
    y += 1;
    const ofRow = names.filter((name) => rows.find(({ metrics }) => metrics.test(name))?.title === title).map(panelOf);
    panels.push({ ...row, panels: isCollapsed ? ofRow : [] }, ...(isCollapsed ? [] : ofRow));
    y += Math.ceil(ofRow.length / panelsPerLine) * panelHeight;
  }
  return {
    uid: 'odradek',
    title: 'Odradek',
    schemaVersion: 39,
    editable: true,
    refresh: '30s',
    time: { from: 'now-1h', to: 'now' },
    templating: {
      list: [
        { name: 'datasource', type: 'datasource', query: 'prometheus' },
        {
          name: 'instance',
          type: 'query',
          datasource,
          query: 'label_values(odradek_ready, instance)',
          refresh: 2,
          multi: true,
          includeAll: true,
          allValue: '.*',
          current: { text: 'All', value: '$__all' },
        },
      ],
    },
    panels,
  };
}

/** Users select the data source in the dashboard. */
const datasource = { type: 'prometheus', uid: '${datasource}' };
const selector = '{instance=~"$instance"}';

function queryOf(name: MetricName): string {
  const type: MetricType = metricTable[name].type;
  if (type === 'gauge') return `${name}${selector}`;
  if (type === 'counter') return `rate(${name}${selector}[$__rate_interval])`;
  const labels = ['le', 'instance', ...metricTable[name].labels].join(', ');
  return `histogram_quantile(0.99, sum by (${labels}) (rate(${name}_bucket${selector}[$__rate_interval])))`;
}

function legendOf(name: MetricName): string {
  const percentile = metricTable[name].type === 'histogram' ? ['p99'] : [];
  return [...percentile, ...['instance', ...metricTable[name].labels].map((label) => `{{${label}}}`)].join(' ');
}

function unitOf(name: MetricName): string {
  const isRate = metricTable[name].type === 'counter';
  if (/cpu_seconds/.test(name)) return 'percentunit';
  if (/bytes/.test(name)) return isRate ? 'Bps' : 'bytes';
  if (/(timestamp|time)_seconds$/.test(name)) return 'dateTimeAsIso';
  if (name.endsWith('_seconds')) return 's';
  return isRate ? 'ops' : 'short';
}

export function printDashboard(terminal: Terminal): void {
  terminal.out(`${JSON.stringify(dashboard(), undefined, 2)}\n`);
}
