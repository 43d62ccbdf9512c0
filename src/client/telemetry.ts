/**
 * OpenTelemetry traces without a dependency on OpenTelemetry: the program passes the package @opentelemetry/api to
 * `connect({ telemetry })`. The headers of a sent record contain the sender's trace context (`traceparent`), and the
 * consumer continues this trace.
 */
import type { ConsumedRecord } from './consumer/record.ts';
import { requestedPartition } from './producer/options.ts';
import { headerList, mapEach, type AnyIterable, type RecordToSend } from './topic.ts';

/** The functions of the package @opentelemetry/api that this library uses. */
export interface Telemetry {
  readonly trace: {
    getTracer(name: string): TelemetryTracer;
    setSpan(context: never, span: never): unknown;
  };
  readonly context: {
    active(): unknown;
    with(context: never, work: () => unknown): unknown;
  };
  readonly propagation: {
    inject(context: never, carrier: Record<string, string>): void;
    extract(context: never, carrier: Record<string, string>): unknown;
  };
}

interface TelemetryTracer {
  startSpan(name: string, options: object, context: never): TelemetrySpan;
}

interface TelemetrySpan {
  setAttribute(name: string, value: number): unknown;
  setStatus(status: { code: number; message: string }): unknown;
  end(): void;
}

/** Values of SpanKind and SpanStatusCode in @opentelemetry/api. */
const [producerKind, consumerKind, errorStatus] = [3, 4, 2];

interface SpanOptions {
  readonly topic: string;
  readonly operation: 'send' | 'process';
  readonly attributes?: Readonly<Record<string, string | number>>;
}

/** Creates a span for the record, and writes the span's trace context into the headers of the record. */
export function tracedSend<Written>(
  telemetry: Telemetry,
  topic: string,
  record: RecordToSend,
  send: (record: RecordToSend) => Promise<Written>,
): Promise<Written> {
  const parent = telemetry.context.active();
  return inSpan(telemetry, { topic, operation: 'send' }, parent, (context) =>
    send(traceHeaders(telemetry, context)(record)),
  );
}

/**
 * Creates one span for all records, because a separate span for each record would take longer than sending the record.
 */
export function tracedSendMany(
  telemetry: Telemetry,
  topic: string,
  records: AnyIterable<RecordToSend>,
  send: (records: AnyIterable<RecordToSend>) => Promise<number>,
): Promise<number> {
  const parent = telemetry.context.active();
  return inSpan(telemetry, { topic, operation: 'send' }, parent, async (context, span) => {
    const count = await send(mapEach(records, traceHeaders(telemetry, context)));
    span.setAttribute('messaging.batch.message_count', count);
    return count;
  });
}

function traceHeaders(telemetry: Telemetry, context: unknown): (record: RecordToSend) => RecordToSend {
  const carrier: Record<string, string> = {};
  telemetry.propagation.inject(context as never, carrier);
  const added = headerList(carrier);
  // The fields of a consumed record are getters, so the spread syntax (`...`) would not copy them.
  return (record) => {
    const { key, value, headers = [], timestampMs } = record;
    return {
      key,
      value,
      headers: [...headerList(headers), ...added],
      timestampMs,
      partition: requestedPartition(record),
    };
  };
}

/** Calls `work` in a span that continues the trace from the record's headers. */
export function tracedProcess<Value>(
  telemetry: Telemetry,
  record: ConsumedRecord,
  work: () => Value | Promise<Value>,
): Promise<Value> {
  const carrier: Record<string, string> = {};
  for (const { name, value } of record.headers) carrier[name] = Buffer.from(value ?? []).toString();
  const parent = telemetry.propagation.extract(telemetry.context.active() as never, carrier);
  const { topic, partition, offset } = record;
  const attributes = { 'messaging.destination.partition.id': String(partition), 'messaging.odradek.offset': offset };
  return inSpan(telemetry, { topic, operation: 'process', attributes }, parent, async () => work());
}

async function inSpan<Value>(
  { trace, context }: Telemetry,
  { topic, operation, attributes }: SpanOptions,
  parent: unknown,
  work: (context: unknown, span: TelemetrySpan) => Promise<Value>,
): Promise<Value> {
  const options = {
    kind: operation === 'send' ? producerKind : consumerKind,
    attributes: {
      'messaging.system': 'odradek',
      'messaging.operation.name': operation,
      'messaging.destination.name': topic,
      ...attributes,
    },
  };
  const span = trace.getTracer('odradek').startSpan(`${operation} ${topic}`, options, parent as never);
  const within = trace.setSpan(parent as never, span as never);
  try {
    return await (context.with(within as never, () => work(within, span)) as Promise<Value>);
  } catch (error) {
    span.setStatus({ code: errorStatus, message: error instanceof Error ? error.message : String(error) });
    throw error;
  } finally {
    span.end();
  }
}
