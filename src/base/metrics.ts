/**
 * Defines all metrics, and writes them in the text format of Prometheus. Each label must have only a few possible
 * values, because Prometheus stores a separate time series for each combination of values.
 */

export type MetricType = 'counter' | 'gauge' | 'histogram';

interface MetricRow {
  readonly type: MetricType;
  readonly labels: readonly string[];
  readonly about: string;
}

export const metricTable = {
  odradek_build_info: { type: 'gauge', labels: ['version', 'node', 'roles'], about: 'Always 1.' },
  odradek_ready: { type: 'gauge', labels: [], about: 'Whether the node is ready, as reported by /readyz.' },

  odradek_calls_total: { type: 'counter', labels: ['method', 'status'], about: 'Completed API calls.' },
  odradek_call_duration_seconds: {
    type: 'histogram',
    labels: ['method'],
    about: 'Duration of API calls. For a stream, the duration from its start to its end.',
  },

  odradek_topic_records_in_total: {
    type: 'counter',
    labels: ['topic'],
    about: 'Records that this broker acknowledged.',
  },
  odradek_topic_bytes_in_total: { type: 'counter', labels: ['topic'], about: 'Bytes of the acknowledged batches.' },
  odradek_topic_bytes_out_total: {
    type: 'counter',
    labels: ['topic'],
    about: 'Bytes of batches that were sent to consumers.',
  },
  odradek_produce_duration_seconds: {
    type: 'histogram',
    labels: [],
    about: 'Duration of produce requests, through any API.',
  },
  odradek_partition_refusals_total: {
    type: 'counter',
    labels: ['call', 'error'],
    about: 'Number of partitions that got an error in a response, by request type and ErrorCode.',
  },

  odradek_partitions: { type: 'gauge', labels: ['role'], about: 'Replicas on this broker, by role.' },
  odradek_partitions_under_replicated: {
    type: 'gauge',
    labels: [],
    about: 'Partitions that this broker leads and that have at least one replica outside the ISR.',
  },
  odradek_partitions_under_min_isr: {
    type: 'gauge',
    labels: [],
    about:
      'Partitions that this broker leads and whose ISR is smaller than min.insync.replicas. These partitions reject writes with acks=all.',
  },
  odradek_partitions_offline: {
    type: 'gauge',
    labels: [],
    about: "Partitions in the cluster that have no leader, according to this node's metadata.",
  },
  odradek_requests_waiting: {
    type: 'gauge',
    labels: ['call'],
    about:
      'Delayed requests: produce requests whose batches are not committed yet, and fetch requests that wait for new records.',
  },
  odradek_transactions_open: {
    type: 'gauge',
    labels: [],
    about:
      'Open transactions that this broker coordinates. A transaction is open until all its partitions know the outcome.',
  },
  odradek_transaction_age_seconds: {
    type: 'gauge',
    labels: [],
    about: 'Age of the oldest open transaction that this broker coordinates; 0 if no transaction is open.',
  },
  odradek_partition_high_watermark: {
    type: 'gauge',
    labels: ['topic', 'partition'],
    about:
      'High watermark of the partition. The node exports per-partition metrics only if metrics.partitions is true.',
  },
  odradek_partition_log_start: {
    type: 'gauge',
    labels: ['topic', 'partition'],
    about: 'Log start offset of the partition.',
  },
  odradek_partition_log_end: {
    type: 'gauge',
    labels: ['topic', 'partition'],
    about: 'Log end offset: the offset of the next record.',
  },
  odradek_partition_size_bytes: {
    type: 'gauge',
    labels: ['topic', 'partition'],
    about: "Size of the partition's log on this broker.",
  },
  odradek_partition_dirty_ratio: {
    type: 'gauge',
    labels: ['topic', 'partition'],
    about: 'For compacted topics, the fraction of the log that is ready for compaction.',
  },
  odradek_partition_compacted_timestamp_seconds: {
    type: 'gauge',
    labels: ['topic', 'partition'],
    about: 'Time of the last compaction of the log on this broker, in seconds since 1970.',
  },
  odradek_partition_in_sync_replicas: {
    type: 'gauge',
    labels: ['topic', 'partition'],
    about: 'Number of in-sync replicas. Only the leader reports this metric.',
  },
  odradek_replica_lag_records: {
    type: 'gauge',
    labels: ['topic', 'partition', 'broker'],
    about: 'Records that a follower has not stored durably yet. Only the leader reports this metric.',
  },

  odradek_raft_term: { type: 'gauge', labels: [], about: 'Raft term of the quorum.' },
  odradek_raft_leader: { type: 'gauge', labels: [], about: "Node id of the quorum's leader. 0: unknown." },
  odradek_raft_is_leader: { type: 'gauge', labels: [], about: 'Whether this node leads the quorum.' },
  odradek_raft_commit_index: {
    type: 'gauge',
    labels: [],
    about: 'Index of the last committed entry of the metadata log.',
  },
  odradek_raft_last_index: { type: 'gauge', labels: [], about: 'Index of the last entry of the metadata log.' },
  odradek_raft_voter_lag_entries: {
    type: 'gauge',
    labels: ['voter'],
    about: 'Entries of the metadata log that a voter has not stored yet. Only the leader reports this metric.',
  },
  odradek_metadata_revision: {
    type: 'gauge',
    labels: [],
    about: 'Index of the last metadata entry that this node has applied.',
  },

  odradek_limit_used: {
    type: 'gauge',
    labels: ['limit', 'listener'],
    about: 'Current number of calls, connections or bytes, by limit and listener.',
  },
  odradek_limit_max: {
    type: 'gauge',
    labels: ['limit', 'listener'],
    about: 'Maximum usage that the node allows, by limit and listener.',
  },
  odradek_limit_reached_total: {
    type: 'counter',
    labels: ['limit', 'listener'],
    about: 'Number of requests that the node rejected because a limit was reached, by limit and listener.',
  },

  odradek_disk_flush_duration_seconds: { type: 'histogram', labels: [], about: 'Duration of file flushes.' },
  odradek_disk_full: {
    type: 'gauge',
    labels: [],
    about: 'Whether the broker rejects records because less than broker.disk_reserve is free.',
  },
  odradek_disk_free_bytes: { type: 'gauge', labels: [], about: 'Free space on the disk of data.path.' },
  odradek_disk_size_bytes: { type: 'gauge', labels: [], about: 'Size of the disk of data.path.' },
  odradek_event_loop_delay_seconds: { type: 'histogram', labels: [], about: 'Delay of timers in the event loop.' },
  process_cpu_seconds_total: { type: 'counter', labels: [], about: 'CPU time used by the process.' },
  process_resident_memory_bytes: { type: 'gauge', labels: [], about: 'Resident memory of the process.' },
  process_start_time_seconds: { type: 'gauge', labels: [], about: 'Start time of the process, in seconds since 1970.' },
  nodejs_heap_size_used_bytes: { type: 'gauge', labels: [], about: 'Memory used by JavaScript objects.' },
  nodejs_external_memory_bytes: {
    type: 'gauge',
    labels: [],
    about: 'Memory used by buffers outside of the JavaScript heap.',
  },
} as const satisfies Record<string, MetricRow>;

export type MetricName = keyof typeof metricTable;
type NamesOf<Type extends MetricType> = {
  [Name in MetricName]: (typeof metricTable)[Name]['type'] extends Type ? Name : never;
}[MetricName];
export type HistogramName = NamesOf<'histogram'>;
export type NumberName = Exclude<MetricName, HistogramName>;
export type MetricLabels<Name extends MetricName> = Readonly<
  Record<(typeof metricTable)[Name]['labels'][number], string | number>
>;

/** The node calls this function only when a scraper requests the metrics. */
export type MetricsSource = (page: MetricsPage) => void;

export const metricsContentType = 'text/plain; version=0.0.4; charset=utf-8';

export class MetricsPage {
  readonly #lines = new Map<MetricName, string[]>();
  #lastLabels: object | undefined;
  #lastFormatted = '';

  write<Name extends NumberName>(name: Name, labels: MetricLabels<Name>, value: number | boolean): void {
    this.#linesOf(name).push(`${name}${this.#formatLabels(labels)} ${Number(value)}`);
  }

  writeHistogram<Name extends HistogramName>(
    name: Name,
    labels: MetricLabels<Name>,
    { counts, sumMs }: DurationHistogram,
  ): void {
    const lines = this.#linesOf(name);
    let below = 0;
    for (const [at, count] of counts.entries()) {
      const boundMs = histogramBoundsMs[at];
      below += count;
      const le = boundMs === undefined ? '+Inf' : String(boundMs / 1000);
      lines.push(`${name}_bucket${formatLabels({ ...labels, le })} ${below}`);
    }
    lines.push(`${name}_sum${formatLabels(labels)} ${sumMs / 1000}`, `${name}_count${formatLabels(labels)} ${below}`);
  }

  writeLimit(
    labels: MetricLabels<'odradek_limit_max'>,
    { used, max, reached }: { readonly used: number; readonly max: number; readonly reached: number },
  ): void {
    this.write('odradek_limit_used', labels, used);
    this.write('odradek_limit_max', labels, max);
    this.write('odradek_limit_reached_total', labels, reached);
  }

  /** Returns the page as text. The lines are grouped by metric, as the Prometheus format requires. */
  text(): string {
    const parts: string[] = [];
    for (const [name, { type, about }] of Object.entries(metricTable)) {
      const lines = this.#lines.get(name as MetricName);
      if (lines !== undefined) parts.push(`# HELP ${name} ${about}`, `# TYPE ${name} ${type}`, ...lines);
    }
    return `${parts.join('\n')}\n`;
  }

  /**
   * Formats the labels of a metric. The function caches the result of the previous call, because a component often
   * writes several metrics with the same labels.
   */
  #formatLabels(labels: Readonly<Record<string, string | number>>): string {
    if (labels !== this.#lastLabels) {
      this.#lastLabels = labels;
      this.#lastFormatted = formatLabels(labels);
    }
    return this.#lastFormatted;
  }

  #linesOf(name: MetricName): string[] {
    const known = this.#lines.get(name);
    if (known !== undefined) return known;
    const lines: string[] = [];
    this.#lines.set(name, lines);
    return lines;
  }
}

function formatLabels(labels: Readonly<Record<string, string | number>>): string {
  let pairs = '';
  for (const name in labels) pairs += `${pairs === '' ? '' : ','}${name}="${escapeLabel(labels[name])}"`;
  return pairs === '' ? '' : `{${pairs}}`;
}

function escapeLabel(value: string | number | undefined): string {
  const text = String(value);
  if (!/["\\\n]/.test(text)) return text;
  return text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}

export const histogramBoundsMs = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 10_000] as const;

export class DurationHistogram {
  /** The last bucket has no upper bound. */
  readonly counts: number[] = Array.from({ length: histogramBoundsMs.length + 1 }, () => 0);
  sumMs = 0;

  observe(durationMs: number): void {
    let at = 0;
    while (durationMs > (histogramBoundsMs[at] ?? Number.POSITIVE_INFINITY)) at += 1;
    this.counts[at] = (this.counts[at] ?? 0) + 1;
    this.sumMs += durationMs;
  }
}
