/**
 * Finds cycles of dependencies between operations. If a log returns only committed values, no operation can depend on
 * itself, directly or through other operations.
 *
 * The graph has an edge from a first operation to a second operation (as in Adya's model and in Elle) in these cases:
 *
 *   wr the first operation sent a value that the second operation polled
 *   ww a value of the second operation directly follows a value of the first operation in the log
 *   rw a value of the second operation directly follows the last value that the first operation polled
 *   rt the first operation ended before the second operation began
 *
 * Direct `rt` edges would connect almost every pair of operations. To need fewer edges, the graph has an extra node for
 * the end time of each operation. Such a node is called a moment. Each operation has an edge to its own moment, and
 * each moment has an edge to the next moment. Each operation also has an incoming edge from the last moment before its
 * start.
 */
import { assert } from '../../base/assert.ts';
import { quote, type AnomalyReport, type LogAnomalyName } from './anomaly.ts';
import type { LogOperation, ObservedLog, ObservedValue } from './observed-log.ts';
import type { VersionOrder } from './version-order.ts';

export const dependencies = { wr: 1, ww: 2, rw: 4, rt: 8 } as const;

export interface DependencyEdge {
  readonly from: number;
  readonly to: number;
  /** One of the constants in `dependencies`. */
  readonly kind: number;
  /** The polled value. If the dependency comes from the order of two values, this field contains the later value. */
  readonly via: ObservedValue | undefined;
}

export class DependencyGraph {
  readonly #edges: DependencyEdge[];
  /** The edges of node n are at the positions from starts[n] to starts[n + 1]. */
  readonly #starts: Int32Array;
  readonly #order: Int32Array;
  readonly nodes: number;

  constructor(nodes: number, edges: DependencyEdge[]) {
    this.nodes = nodes;
    this.#edges = edges;
    this.#starts = new Int32Array(nodes + 1);
    this.#order = new Int32Array(edges.length);
    for (const { from } of edges) this.#starts[from + 1] = (this.#starts[from + 1] as number) + 1;
    for (let node = 0; node < nodes; node += 1)
      this.#starts[node + 1] = (this.#starts[node + 1] as number) + (this.#starts[node] as number);
    const free = this.#starts.slice();
    for (const [at, { from }] of edges.entries()) {
      this.#order[free[from] as number] = at;
      free[from] = (free[from] as number) + 1;
    }
  }

  get edges(): readonly DependencyEdge[] {
    return this.#edges;
  }

  /** Returns the position of the first edge that begins at the node. `edgeAt` returns the edge at this position. */
  firstEdgeOf(node: number): number {
    return this.#starts[node] as number;
  }

  edgeAt(position: number): DependencyEdge {
    const edge = this.#edges[this.#order[position] as number];
    assert(edge !== undefined, 'the position of an edge must be valid', () => ({ position }));
    return edge;
  }
}

/**
 * Returns the graph of the dependencies. The first nodes are the operations. The remaining nodes are moments, which
 * represent the ends of operations.
 */
export function dependencyGraph(
  operations: readonly LogOperation[],
  orders: ReadonlyMap<ObservedLog, VersionOrder>,
): DependencyGraph {
  const edges: DependencyEdge[] = [];
  const successors = new Map([...orders].map(([log, order]) => [log, new Successors(order)]));
  for (const { neighbours } of successors.values()) linkNeighbours(neighbours, edges);
  for (const operation of operations) if (operation.outcome === 'ok') linkReads(operation, successors, edges);
  const moments = linkMoments(operations, edges);
  return new DependencyGraph(operations.length + moments, edges);
}

/** Returns true if the operation succeeded, or if its outcome is unknown and a client polled one of its values. */
function tookEffect({ outcome, sends }: LogOperation): boolean {
  return outcome === 'ok' || (outcome === 'unknown' && sends.some(({ isPolled }) => isPolled));
}

/**
 * Finds the successor of a value in a partition. The class ignores a value unless it has exactly one proven offset,
 * because otherwise its place in the log is unknown.
 */
class Successors {
  readonly neighbours: readonly ObservedValue[];
  readonly #positions: ReadonlyMap<ObservedValue, number>;

  constructor(order: VersionOrder) {
    this.neighbours = order.places
      .filter(({ value, offset }) => value.places.length === 1 && !order.isConflicted(offset))
      .map(({ value }) => value)
      .filter(({ writer }) => writer !== undefined && tookEffect(writer));
    this.#positions = new Map(this.neighbours.map((value, at) => [value, at]));
  }

  after(value: ObservedValue): ObservedValue | undefined {
    const at = this.#positions.get(value);
    return at === undefined ? undefined : this.neighbours[at + 1];
  }
}

function linkNeighbours(neighbours: readonly ObservedValue[], edges: DependencyEdge[]): void {
  for (const [at, via] of neighbours.entries()) {
    const from = neighbours[at - 1]?.writer?.number;
    const to = via.writer?.number;
    if (from !== undefined && to !== undefined && from !== to) edges.push({ from, to, kind: dependencies.ww, via });
  }
}

function linkReads(
  operation: LogOperation,
  successors: ReadonlyMap<ObservedLog, Successors>,
  edges: DependencyEdge[],
): void {
  const { number, reads } = operation;
  for (const { log, values } of reads) {
    let last: LogOperation | undefined;
    for (const via of values) {
      const { writer } = via;
      if (writer !== undefined && writer !== last && writer !== operation && writer.outcome !== 'fail')
        edges.push({ from: writer.number, to: number, kind: dependencies.wr, via });
      last = writer;
    }
    // An `rw` edge leads to the operation whose value directly follows the last polled value in the partition.
    const end = reads.findLast((read) => read.log === log)?.values.at(-1);
    const next = end !== undefined && end === values.at(-1) ? successors.get(log)?.after(end) : undefined;
    const to = next?.writer?.number;
    // If `end` and `next` belong to the same transaction, the checker reports the anomaly `intermediate-read` instead.
    if (to !== undefined && to !== number && to !== end?.writer?.number)
      edges.push({ from: number, to, kind: dependencies.rw, via: next });
  }
}

/** Adds the edges of the kind `rt`, which connect operations and moments. Returns the number of moments. */
function linkMoments(operations: readonly LogOperation[], edges: DependencyEdge[]): number {
  const ended = operations
    .filter(({ outcome }) => outcome === 'ok')
    .sort((left, right) => (left.completedLine ?? 0) - (right.completedLine ?? 0));
  const rt = { kind: dependencies.rt, via: undefined };
  for (const [at, { number }] of ended.entries()) {
    const moment = operations.length + at;
    edges.push({ from: number, to: moment, ...rt });
    if (at > 0) edges.push({ from: moment - 1, to: moment, ...rt });
  }
  let past = 0;
  for (const operation of operations) {
    while (past < ended.length && (ended[past]?.completedLine ?? 0) < operation.invokedLine) past += 1;
    if (past > 0 && tookEffect(operation))
      edges.push({ from: operations.length + past - 1, to: operation.number, ...rt });
  }
  return ended.length;
}

/** Returns the component number of each node. Uses an iterative version of Tarjan's algorithm. */
export function componentsOf(graph: DependencyGraph, kinds: number): Int32Array {
  const { nodes } = graph;
  const component = new Int32Array(nodes).fill(-1);
  const index = new Int32Array(nodes).fill(-1);
  const low = new Int32Array(nodes);
  const cursor = new Int32Array(nodes);
  const open: number[] = [];
  const path: number[] = [];
  let visited = 0;
  let components = 0;

  const enter = (node: number): void => {
    index[node] = low[node] = visited;
    visited += 1;
    cursor[node] = graph.firstEdgeOf(node);
    open.push(node);
    path.push(node);
  };
  const leave = (node: number): void => {
    path.pop();
    const parent = path.at(-1);
    if (parent !== undefined) low[parent] = Math.min(low[parent] as number, low[node] as number);
    if (low[node] !== index[node]) return;
    for (let member = open.pop(); member !== undefined; member = open.pop()) {
      component[member] = components;
      if (member === node) break;
    }
    components += 1;
  };

  for (let root = 0; root < nodes; root += 1) {
    if (index[root] !== -1) continue;
    enter(root);
    for (let node = path.at(-1); node !== undefined; node = path.at(-1)) {
      const position = cursor[node] as number;
      if (position === graph.firstEdgeOf(node + 1)) {
        leave(node);
        continue;
      }
      cursor[node] = position + 1;
      const { to, kind } = graph.edgeAt(position);
      if ((kind & kinds) === 0) continue;
      if (index[to] === -1) enter(to);
      else if (component[to] === -1) low[node] = Math.min(low[node] as number, index[to] as number);
    }
  }
  assert(open.length === 0 && visited === nodes, 'every node must be in a strongly connected component', {
    visited,
    nodes,
  });
  return component;
}

/** Returns a cycle that contains the given edge. Both nodes of this edge must be in the same component. */
export function cycleThrough(
  graph: DependencyGraph,
  { edge, kinds, component }: { edge: DependencyEdge; kinds: number; component: Int32Array },
): readonly DependencyEdge[] {
  const incomingEdges = new Map<number, DependencyEdge>();
  const queue = [edge.to];
  for (let at = 0; at < queue.length && !incomingEdges.has(edge.from); at += 1) {
    const node = queue[at] as number;
    for (let position = graph.firstEdgeOf(node); position < graph.firstEdgeOf(node + 1); position += 1) {
      const next = graph.edgeAt(position);
      const isInside = (next.kind & kinds) !== 0 && component[next.to] === component[edge.to];
      if (!isInside || next.to === edge.to || incomingEdges.has(next.to)) continue;
      incomingEdges.set(next.to, next);
      queue.push(next.to);
    }
  }
  const returnPath: DependencyEdge[] = [];
  for (let node = edge.from; node !== edge.to;) {
    const step = incomingEdges.get(node);
    assert(step !== undefined, 'the nodes of a strongly connected component must reach each other', { node });
    returnPath.push(step);
    node = step.from;
  }
  return [edge, ...returnPath.toReversed()];
}

interface CycleClass {
  readonly name: LogAnomalyName;
  /**
   * Kinds of edges that the cycle may contain. The field `through` is the kind of the cycle's first edge. The optional
   * field `also` is another kind that must occur in the cycle.
   */
  readonly kinds: number;
  readonly through: number;
  readonly also?: number;
  /** True if a cycle of this class requires operations with several sends or polls. */
  readonly needsTransactions: boolean;
}

const { wr, ww, rw, rt } = dependencies;

const classes: readonly CycleClass[] = [
  { name: 'G1c', kinds: wr, through: wr, needsTransactions: true },
  { name: 'G1c-realtime', kinds: wr | rt, through: rt, also: wr, needsTransactions: false },
  { name: 'G1c-with-writes', kinds: wr | ww, through: wr, also: ww, needsTransactions: true },
  { name: 'G0', kinds: ww, through: ww, needsTransactions: true },
  { name: 'G2', kinds: wr | ww | rw, through: rw, needsTransactions: true },
];

/**
 * Returns false if the history cannot contain a cycle. Without transactions, a cycle is possible only if a client
 * polled a value before the send of this value began.
 */
function mayHaveCycles(operations: readonly LogOperation[]): boolean {
  return operations.some(
    ({ f, sends, invokedLine }) => f === 'txn' || sends.some((sent) => isSeenBefore(sent, invokedLine)),
  );
}

function isSeenBefore({ places }: ObservedValue, line: number): boolean {
  return places.some(({ polledLine }) => polledLine !== undefined && polledLine < line);
}

/** Maximum number of cycles that the checker examines for each anomaly in each strongly connected component. */
const triesPerComponentMax = 50;

export function findCycles(
  operations: readonly LogOperation[],
  orders: ReadonlyMap<ObservedLog, VersionOrder>,
  report: AnomalyReport,
): void {
  if (!mayHaveCycles(operations)) return;
  const graph = dependencyGraph(operations, orders);
  const hasTransactions = operations.some(({ f }) => f === 'txn');
  for (const one of classes) {
    if (one.needsTransactions && !hasTransactions) continue;
    for (const cycle of cyclesOf(graph, one)) reportCycle(one.name, { cycle, operations }, report);
  }
}

/** Yields at most one cycle from each strongly connected component. */
function* cyclesOf(graph: DependencyGraph, { kinds, through, also }: CycleClass): Iterable<readonly DependencyEdge[]> {
  const component = componentsOf(graph, kinds);
  const triesOf = new Map<number, number>();
  for (const edge of graph.edges) {
    const own = component[edge.from] as number;
    if (edge.kind !== through || own !== component[edge.to]) continue;
    const tries = triesOf.get(own) ?? 0;
    if (tries >= triesPerComponentMax) continue;
    const cycle = cycleThrough(graph, { edge, kinds, component });
    const fits = also === undefined || cycle.some(({ kind }) => kind === also);
    triesOf.set(own, fits ? triesPerComponentMax : tries + 1);
    if (fits) yield cycle;
  }
}

function reportCycle(
  name: LogAnomalyName,
  { cycle, operations }: { cycle: readonly DependencyEdge[]; operations: readonly LogOperation[] },
  report: AnomalyReport,
): void {
  report.add(name, () => {
    const steps = withoutMoments(cycle, operations.length);
    const members = steps.map(({ from }) => operations[from] as LogOperation);
    const logs = new Set(steps.flatMap(({ via }) => via?.log ?? []));
    const [only] = logs;
    return {
      ...(only !== undefined && logs.size === 1 ? { log: only } : {}),
      values: steps.flatMap(({ via }) => via?.value ?? []),
      offsets: steps.flatMap(({ via }) => via?.places[0]?.offset ?? []),
      lines: members.flatMap(({ invokedLine, completedLine }) => [invokedLine, completedLine]),
      explanation: `These operations depend on each other in a cycle: ${steps.map((step) => describeStep(step, operations)).join('; ')}.`,
    };
  });
}

/**
 * Removes the moments (nodes for the ends of operations) from the cycle, so that every step connects two operations.
 */
function withoutMoments(cycle: readonly DependencyEdge[], operations: number): readonly DependencyEdge[] {
  const start = cycle.findIndex(({ from }) => from < operations);
  assert(start >= 0, 'a cycle must contain an operation');
  const steps: DependencyEdge[] = [];
  for (const edge of [...cycle.slice(start), ...cycle.slice(0, start)]) {
    const last = steps.at(-1);
    if (last === undefined || last.to < operations) steps.push(edge);
    else steps[steps.length - 1] = { ...last, to: edge.to };
  }
  return steps;
}

function describeStep({ from, to, kind, via }: DependencyEdge, operations: readonly LogOperation[]): string {
  const earlier = operations[from];
  const later = operations[to];
  assert(earlier !== undefined && later !== undefined, 'a step must connect two operations');
  const what = via === undefined ? '' : `${quote([via.value])} of ${via.log.name}`;
  const begun = (operation: LogOperation): string => `the operation of line ${operation.invokedLine}`;
  if (kind === wr) return `${begun(later)} polled ${what}, which ${begun(earlier)} sent`;
  if (kind === ww) return `${begun(later)} sent ${what}, directly after a value of ${begun(earlier)}`;
  if (kind === rw) return `${begun(later)} sent ${what}, directly after the last value that ${begun(earlier)} polled`;
  return `${begun(earlier)} ended in line ${earlier.completedLine}, before ${begun(later)} began`;
}
