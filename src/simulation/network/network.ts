/**
 * The network between simulated machines, and its faults. Each side of a stream detects a lost connection separately,
 * after a random time. If a side never detects the loss, that side stays open until the deadline of the stream.
 */
import { assert } from '../../base/assert.ts';
import type { Identity } from '../../base/identity.ts';
import { statusOf, type Status } from '../../base/status.ts';
import {
  streamLimitsDefault,
  type IncomingStream,
  type StreamAcceptor,
  type StreamHandlers,
  type StreamLimits,
} from '../../ports/stream.ts';
import type { Ending, Incarnation } from '../incarnation.ts';
import { SimulatedLinks, type SimulatedLink } from './links.ts';
import type { SimulatedRandom } from '../random.ts';
import type { ScheduledAction } from '../scheduler.ts';
import type { SimulatedWorld } from '../world.ts';
import { StreamSide } from './stream.ts';
import { StreamPipe, type StreamFrame } from './pipe.ts';

export interface NetworkBehavior {
  readonly silenceNoticedMsMin: number;
  readonly silenceNoticedMsMax: number;
  readonly silenceUnnoticedChance: number;
  readonly connectTimeoutMs: number;
  readonly lostOnResetChance: number;
}

export const networkBehaviorDefault: NetworkBehavior = {
  silenceNoticedMsMin: 1_000,
  silenceNoticedMsMax: 10_000,
  silenceUnnoticedChance: 0.1,
  connectTimeoutMs: 3_000,
  lostOnResetChance: 0.5,
};

export interface ListeningPort {
  readonly incarnation: Incarnation;
  /** Returns the function that accepts streams of this method, or undefined if the port does not serve the method. */
  readonly acceptorOf: (method: string) => StreamAcceptor | undefined;
  readonly open: Set<StreamSide>;
  readonly onStreamOver: () => void;
}

export interface StreamRequest {
  readonly incarnation: Incarnation;
  readonly machine: string;
  readonly port: number;
  readonly incoming: IncomingStream;
  readonly onOver: (side: StreamSide) => void;
}

interface Machine {
  incarnation: Incarnation | undefined;
  hasPower: boolean;
  readonly ports: Map<number, ListeningPort>;
}

interface Connection {
  readonly name: string;
  readonly request: StreamRequest;
  readonly opener: StreamSide;
  readonly forward: StreamPipe;
  readonly backward: StreamPipe;
  target: Incarnation | undefined;
  acceptor: StreamSide | undefined;
  connectTimeout: ScheduledAction | undefined;
}

const connectionsMax = 100_000;
const unavailable = (why: string): Status => statusOf('unavailable', why);
const unconnected = (why: string): Status => ({ ...unavailable(why), isUnsent: true });
const portClosed = (why: string): Status => ({ ...unconnected(why), isPortClosed: true });

export class SimulatedNetwork {
  readonly links: SimulatedLinks;
  readonly limits: StreamLimits;
  behavior: NetworkBehavior = networkBehaviorDefault;
  /** Returns the verified identity of a machine. By default, the network has no TLS, so no identity is verified. */
  identityOf: (machine: string) => Identity | undefined = () => undefined;
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #machines = new Map<string, Machine>();
  readonly #connections = new Set<Connection>();
  #connectionsSoFar = 0;

  constructor(world: SimulatedWorld, limits: StreamLimits = streamLimitsDefault) {
    this.#world = world;
    this.limits = limits;
    this.#random = world.random.fork('network');
    this.links = new SimulatedLinks(world.scheduler, this.#random.fork('links'));
  }

  /** Adds a started process to the network. The machine has the same name as the process. */
  attach(incarnation: Incarnation): void {
    const machine = this.#machines.get(incarnation.processName) ?? {
      incarnation: undefined,
      hasPower: true,
      ports: new Map<number, ListeningPort>(),
    };
    assert(machine.incarnation === undefined, 'a machine must not run two processes at the same time', {
      machine: incarnation.processName,
    });
    machine.incarnation = incarnation;
    this.#machines.set(incarnation.processName, machine);
    incarnation.onDeath((ending) => this.#onDeath(machine, incarnation, ending));
    if (machine.hasPower) return;
    machine.hasPower = true;
    // After a power failure, the restarted machine resets the streams that other machines still have open.
    for (const { opener, acceptor } of this.#connections)
      for (const side of [opener, acceptor])
        if (side?.isOver === true && side.incarnation.processName === incarnation.processName)
          side.outgoing.send({ type: 'over', status: unavailable('the machine has restarted') });
  }

  portsOf(incarnation: Incarnation): Map<number, ListeningPort> {
    const machine = this.#machines.get(incarnation.processName);
    assert(machine?.incarnation === incarnation, 'only the running process may use the ports of its machine');
    return machine.ports;
  }

  /** Opens a stream. If the connection fails, the method does not throw. It calls the `onClose` handler later. */
  connect(request: StreamRequest, handlers: StreamHandlers): StreamSide {
    const { incarnation, machine: to, incoming, onOver } = request;
    const from = incarnation.processName;
    assert(this.#connections.size < connectionsMax, 'the number of open streams must not exceed its limit', {
      connectionsMax,
    });
    this.#connectionsSoFar += 1;
    const name = `#${this.#connectionsSoFar} ${incoming.method}`;
    const pipe = (link: SimulatedLink, deliver: (frames: readonly StreamFrame[]) => void): StreamPipe =>
      new StreamPipe({ link, scheduler: this.#world.scheduler, random: this.#random }, deliver);
    const forward = pipe(this.links.link(from, to), (frames) => this.#deliverForward(connection, frames));
    const backward = pipe(this.links.link(to, from), (frames) => {
      incarnation.enter(() => connection.opener.receive(frames));
    });
    const opener = new StreamSide({
      incarnation,
      name,
      role: 'opener',
      limits: this.limits,
      deadlineMs: incoming.deadlineMs,
      outgoing: forward,
      onOver: (side) => {
        connection.connectTimeout?.cancel();
        this.#settle(connection);
        onOver(side);
      },
    });
    const connection: Connection = {
      name,
      request,
      opener,
      forward,
      backward,
      target: undefined,
      acceptor: undefined,
      connectTimeout: undefined,
    };
    this.#connections.add(connection);
    this.#world.trace.record(from, `open ${name} to ${to}`);
    opener.bind(handlers);
    if (!this.#machines.has(to)) {
      const nowhere = unconnected(`there is no machine with the name ${to}`);
      opener.breakOff(nowhere, nowhere);
      return opener;
    }
    forward.send({ type: 'open' });
    this.#noticeCuts(opener, connection);
    connection.connectTimeout = this.#world.scheduler.after(this.behavior.connectTimeoutMs, () => {
      this.#breakOff(opener, 'the machine did not answer');
    });
    return opener;
  }

  cut(from: string, to: string): void {
    const link = this.links.link(from, to);
    if (link.isCut) return;
    link.cut();
    this.#world.trace.record('network', `cut ${from} > ${to}`);
    const { cutNumber } = link;
    for (const connection of this.#connections)
      if (connection.forward.link === link || connection.backward.link === link)
        for (const side of sidesOf(connection)) this.#noticeSilence(side, () => link.cutNumber === cutNumber);
  }

  heal(from: string, to: string): void {
    const link = this.links.link(from, to);
    if (link.isCut) this.#world.trace.record('network', `heal ${from} > ${to}`);
    link.heal();
  }

  /** Repairs the links between these machines. Their stalled streams then continue to deliver messages. */
  healAmong(machines: ReadonlySet<string>): void {
    for (const from of machines) for (const to of machines) this.heal(from, to);
    for (const { forward, backward } of this.#connections) {
      if (!machines.has(forward.link.from) || !machines.has(forward.link.to)) continue;
      forward.unstall();
      backward.unstall();
    }
  }

  /** Resets the connection of a random stream. Returns false if no stream is open. */
  resetOne(random: SimulatedRandom): boolean {
    const connection = this.#pickConnection(random);
    if (connection === undefined) return false;
    this.#world.trace.record('network', `reset ${connection.name}`);
    connection.forward.loseAll();
    connection.backward.loseAll();
    for (const side of sidesOf(connection)) this.#breakOff(side, 'the connection was reset');
    return true;
  }

  /** Stalls a random stream until the network is healed. Returns false if no stream is open. */
  stallOne(random: SimulatedRandom): boolean {
    const connection = this.#pickConnection(random);
    if (connection === undefined) return false;
    const pipe = random.chance(0.5) ? connection.forward : connection.backward;
    this.#world.trace.record('network', `stall ${connection.name} from ${pipe.link.from}`);
    pipe.stall();
    return true;
  }

  /**
   * Called when a process is paused. The paused process does not answer, so the other sides of its streams may detect a
   * lost connection.
   */
  noticePause(incarnation: Incarnation, isStillPaused: () => boolean): void {
    for (const connection of this.#connections)
      for (const side of sidesOf(connection))
        if (otherSide(connection, side)?.incarnation === incarnation) this.#noticeSilence(side, isStillPaused);
  }

  #deliverForward(connection: Connection, frames: readonly StreamFrame[]): void {
    const machine = this.#machines.get(connection.request.machine);
    if (connection.target === undefined) {
      if (machine?.hasPower !== true || frames[0]?.type !== 'open') return;
      connection.connectTimeout?.cancel();
      if (machine.incarnation === undefined) {
        this.#refuse(connection, portClosed('the connection was refused: the process is not running'));
        return;
      }
      connection.target = machine.incarnation;
    }
    const { target } = connection;
    target.enter(() => {
      if (frames[0]?.type === 'open') this.#accept(connection, target);
      connection.acceptor?.receive(frames);
    });
  }

  #accept(connection: Connection, target: Incarnation): void {
    const { incoming, port } = connection.request;
    const listening = this.portsOf(target).get(port);
    const acceptor = listening?.acceptorOf(incoming.method);
    if (listening === undefined || acceptor === undefined) {
      const why =
        listening === undefined
          ? portClosed(`no process listens on port ${port}`)
          : statusOf('unimplemented', `there is no method ${incoming.method}`);
      this.#refuse(connection, why);
      return;
    }
    const side = new StreamSide({
      incarnation: target,
      name: connection.name,
      role: 'acceptor',
      limits: this.limits,
      deadlineMs: incoming.deadlineMs,
      outgoing: connection.backward,
      onOver: (over) => {
        listening.open.delete(over);
        listening.onStreamOver();
        this.#settle(connection);
      },
    });
    connection.acceptor = side;
    this.#connections.add(connection);
    listening.open.add(side);
    this.#world.trace.record(target.processName, `accept ${connection.name}`);
    side.bind(acceptor(incoming, side));
    this.#noticeCuts(side, connection);
  }

  #refuse({ backward }: Connection, status: Status): void {
    backward.send({ type: 'over', status });
  }

  #onDeath(machine: Machine, incarnation: Incarnation, ending: Ending): void {
    machine.incarnation = undefined;
    machine.hasPower = ending !== 'power-cut';
    machine.ports.clear();
    for (const connection of this.#connections)
      for (const side of sidesOf(connection)) {
        if (side.incarnation !== incarnation || side.isOver) continue;
        side.forget();
        this.#settle(connection);
        if (!machine.hasPower || this.#random.chance(this.behavior.lostOnResetChance)) side.outgoing.loseAll();
        if (machine.hasPower)
          side.outgoing.send({ type: 'over', status: unavailable('the connection was reset by the other machine') });
        else this.#noticeSilence(otherSide(connection, side), () => true);
      }
  }

  #noticeCuts(side: StreamSide, { forward, backward }: Connection): void {
    for (const { link } of [forward, backward]) {
      const { cutNumber } = link;
      if (link.isCut) this.#noticeSilence(side, () => link.cutNumber === cutNumber);
    }
  }

  #noticeSilence(side: StreamSide | undefined, isStillSilent: () => boolean): void {
    const { silenceNoticedMsMin: min, silenceNoticedMsMax: max, silenceUnnoticedChance } = this.behavior;
    if (side === undefined || side.isOver || this.#random.chance(silenceUnnoticedChance)) return;
    this.#world.scheduler.after(this.#random.integerBetween(min, max), () => {
      if (isStillSilent()) this.#breakOff(side, 'the other machine does not answer');
    });
  }

  #breakOff(side: StreamSide, why: string): void {
    const status = unavailable(why);
    side.incarnation.enter(() => side.breakOff(status, status));
  }

  #pickConnection(random: SimulatedRandom): Connection | undefined {
    return this.#connections.size === 0 ? undefined : random.pick([...this.#connections]);
  }

  #settle(connection: Connection): void {
    if (sidesOf(connection).every((side) => side.isOver)) this.#connections.delete(connection);
  }
}

function sidesOf({ opener, acceptor }: Connection): readonly StreamSide[] {
  return acceptor === undefined ? [opener] : [opener, acceptor];
}

function otherSide({ opener, acceptor }: Connection, side: StreamSide): StreamSide | undefined {
  return side === opener ? acceptor : opener;
}
