/**
 * A client of one cluster. The producers, consumers and admin calls of a client share its connections and its metadata.
 * The network and the clock are interfaces, so the same code runs in a simulated cluster.
 */
import { isDialable } from '../base/endpoint.ts';
import { Admin } from './admin/admin.ts';
import { ClusterCalls } from './cluster-calls.ts';
import { ClusterView } from './cluster-view.ts';
import { ManualAssignment } from './consumer/assignment.ts';
import { Consumer } from './consumer/consumer.ts';
import { Fetcher } from './consumer/fetcher.ts';
import { GroupAssignment } from './consumer/group.ts';
import { MaterializedTopic } from './consumer/materialized-topic.ts';
import { consumerSettings, groupSettings, type ConsumerOptions, type RecordOf } from './consumer/options.ts';
import type { ClientContext, ClientPorts, CloseOptions } from './context.ts';
import { Deadline, type CallOptions } from './deadline.ts';
import { connectHint, describeValue, OdradekError } from './errors.ts';
import { MetadataWatcher } from './metadata-watch.ts';
import { NodeChannels, NodeSelector } from './nodes.ts';
import type { ProducerOptions } from './producer/options.ts';
import { Producer } from './producer/producer.ts';
import type { Telemetry } from './telemetry.ts';
import { isTypedTopic, type TypedTopic } from './topic.ts';
import { TransactionSender, type Transaction } from './transaction.ts';

export interface ClientOptions extends CallOptions {
  /**
   * Addresses of one or more nodes, each as host:port. The client discovers the rest of the cluster through these
   * nodes.
   */
  readonly brokers: readonly string[];
  /** Name of the program. The brokers use this name in their logs, and show it as the client id of group members. */
  readonly clientId?: string;
  /**
   * The rack in which the program runs. If this option is set, consumers read from a replica in the same rack where
   * possible.
   */
  readonly rack?: string;
  /** The OpenTelemetry API, to trace records: `import * as telemetry from '@opentelemetry/api'`. */
  readonly telemetry?: Telemetry;
}

/**
 * Creates the objects that all producers and consumers of a client share, but opens no connection. The client connects
 * when it first calls a node.
 */
export function createContext(
  ports: ClientPorts,
  options: ClientOptions & Pick<ClientContext, 'commandTimeoutMs' | 'onOldMetadata'>,
): ClientContext {
  const { brokers, rack, telemetry, commandTimeoutMs, onOldMetadata } = options;
  checkBrokers(brokers);
  const channels = new NodeChannels(ports.network, headersOf(options));
  const view = new ClusterView();
  // A client first calls a random node, so that clients are spread over the nodes. The `odradek` command calls the
  // nodes in the order in which its user has listed them.
  const first = commandTimeoutMs === undefined ? ports.random.integerBelow(brokers.length) : 0;
  const nodes = new NodeSelector(brokers, () => view.endpoints, first);
  const shared = { ...ports, channels, nodes, commandTimeoutMs, onOldMetadata };
  const caller = new ClusterCalls(shared);
  const metadata = new MetadataWatcher({ ...shared, caller, view });
  return { ...shared, rack, caller, metadata, members: new Set(), telemetry };
}

export function closeConnections({ metadata, caller, channels }: ClientContext): void {
  metadata.close();
  caller.close();
  channels.close();
}

const clientIdDefault = 'odradek-js';
/**
 * Default timeout of `connect`. This time is long enough for a cluster to start, and short enough that the user soon
 * learns about a wrong address.
 */
const connectTimeoutMsDefault = 10_000;

export class OdradekClient implements AsyncDisposable {
  readonly #context: ClientContext;
  readonly #clientId: string;
  #transactions: TransactionSender | undefined;
  #closing: Promise<void> | undefined;

  private constructor(context: ClientContext, { clientId = clientIdDefault }: ClientOptions) {
    this.#context = context;
    this.#clientId = clientId;
  }

  /** Connects to the cluster. The promise resolves when a node has sent the cluster metadata. */
  static async connect(ports: ClientPorts, options: ClientOptions): Promise<OdradekClient> {
    const context = createContext(ports, options);
    const { brokers, timeoutMs = connectTimeoutMsDefault, signal } = options;
    const time = new Deadline(ports.clock, { timeoutMs, signal }, `connect to ${brokers.join(', ')}`);
    const client = new OdradekClient(context, options);
    try {
      await context.metadata.waitUntilKnown(time);
    } catch (problem) {
      await client.close();
      throw connectError(problem, brokers);
    }
    return client;
  }

  /** Creates a producer, which sends records. One producer is enough for a program. */
  producer(options: ProducerOptions = {}): Producer {
    this.#checkOpen();
    const producer = new Producer(this.#context, options);
    this.#context.members.add(producer);
    return producer;
  }

  /**
   * Creates a consumer, which reads records. The consumer starts fetching only when the program first reads from it.
   */
  consumer<const Topic extends string | TypedTopic>(options: ConsumerOptions<Topic>): Consumer<RecordOf<Topic>> {
    this.#checkOpen();
    const settings = consumerSettings(options);
    const fetcher = new Fetcher(this.#context, settings);
    const group = groupSettings(options);
    const assignment =
      group === undefined
        ? new ManualAssignment(this.#context, settings)
        : new GroupAssignment({ client: this.#context, settings, group, fetcher });
    const consumer = new Consumer<RecordOf<Topic>>(this.#context, assignment, fetcher);
    this.#context.members.add(consumer);
    return consumer;
  }

  /**
   * Writes records to several partitions and commits consumer offsets in one transaction. The function `work` adds the
   * records and offsets to the transaction. The promise resolves to the result of `work` when the transaction is
   * committed. If `work` or the transaction fails, the transaction has no effect.
   */
  transaction<Value>(
    work: (transaction: Transaction) => Value | Promise<Value>,
    options: CallOptions = {},
  ): Promise<Value> {
    this.#checkOpen();
    this.#transactions ??= new TransactionSender(this.#context, this.#clientId);
    this.#context.members.add(this.#transactions);
    return this.#transactions.run(work, options);
  }

  /**
   * Returns a map with the latest value of each key of a topic. The client updates the map with each new record. The
   * promise resolves when the map contains all existing records of the topic.
   */
  materialize<Key, Value, LookupKey>(
    topic: TypedTopic<Key, Value, LookupKey, never>,
    options: CallOptions = {},
  ): Promise<MaterializedTopic<Key, Value, LookupKey>> {
    if (!isTypedTopic(topic))
      throw new OdradekError({
        code: 'invalid-request',
        message: `materialize: the topic is ${describeValue(topic)}; use topic('prices', { key: string(), value: json() })`,
      });
    const { clock, members } = this.#context;
    const consume = (consumerOptions: ConsumerOptions<string>) => this.consumer(consumerOptions);
    return MaterializedTopic.open({ clock, members, consume }, topic, options);
  }

  /** Returns an admin client, which manages topics, offsets and the cluster. */
  admin(): Admin {
    return new Admin(this.#context);
  }

  /**
   * Closes the producers and consumers of this client, and then its connections. `close` always ends within
   * `timeoutMs`.
   */
  close(options: CloseOptions = {}): Promise<void> {
    this.#closing ??= this.#close(options);
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #checkOpen(): void {
    if (this.#closing === undefined) return;
    throw new OdradekError({ code: 'closed', message: 'the client was closed; create a new client with connect()' });
  }

  async #close(options: CloseOptions): Promise<void> {
    await Promise.all([...this.#context.members].map((member) => member.close(options)));
    closeConnections(this.#context);
  }
}

/**
 * Adds the broker addresses and a hint to a `cannot-connect` error. The new error has no `cause`, so Node.js prints
 * only a few lines if the program does not catch the error.
 */
function connectError(problem: unknown, brokers: readonly string[]): unknown {
  if (!(problem instanceof OdradekError) || problem.code !== 'cannot-connect') return problem;
  const { code, facts } = problem;
  const reason = String(facts['reason']);
  const message = `no node answers at ${brokers.join(', ')} (${reason}); ${connectHint(brokers, reason)}`;
  return new OdradekError({ code, message, facts });
}

function checkBrokers(brokers: unknown): void {
  const endpoints: readonly unknown[] = Array.isArray(brokers) ? brokers : [];
  const invalid = endpoints.find((endpoint) => typeof endpoint !== 'string' || !isDialable(endpoint));
  if (endpoints.length > 0 && invalid === undefined) return;
  const problem = invalid === undefined ? `is ${describeBrokers(brokers)}` : `contains ${describeValue(invalid)}`;
  throw new OdradekError({
    code: 'invalid-request',
    message: `connect: brokers ${problem}; use a list of addresses as host:port, such as brokers: ['localhost:7091']`,
  });
}

function describeBrokers(brokers: unknown): string {
  return Array.isArray(brokers) ? 'empty' : describeValue(brokers);
}

function headersOf({ clientId = clientIdDefault, rack }: ClientOptions): Readonly<Record<string, string>> {
  for (const [option, value] of Object.entries({ clientId, rack }))
    if (value !== undefined && !/^[\x20-\x7e]{0,255}$/.test(value))
      throw new OdradekError({
        code: 'invalid-request',
        message: `${option} is ${JSON.stringify(value)}; use up to 255 printable ASCII characters`,
      });
  return { 'odradek-client-id': clientId, ...(rack !== undefined && { 'odradek-rack': rack }) };
}
