/**
 * A simulated machine with one process. At every start, the program gets new objects for the clock, the network and the
 * disk. The disk, the stores and the wall clock of the machine survive when the process ends.
 */
import { assert, type FaultError } from '../base/assert.ts';
import type { Clock } from '../ports/clock.ts';
import type { Disk } from '../ports/disk.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { KeyValueStores } from '../ports/key-value-store.ts';
import type { Random } from '../ports/random.ts';
import type { Network } from '../ports/stream.ts';
import { Incarnation, type Ending } from './incarnation.ts';
import { SimulatedNetworkPort } from './network/port.ts';
import { SimulatedClock, SimulatedWallClock } from './clock.ts';
import type { DeviceOptions } from './storage/device.ts';
import { SimulatedDisk } from './storage/disk.ts';
import { SimulatedEventLog } from './event-log.ts';
import { SimulatedKeyValueStores } from './storage/key-value-stores.ts';
import type { SimulatedNetwork } from './network/network.ts';
import type { SimulatedRandom } from './random.ts';
import type { SimulatedWorld } from './world.ts';

/** The objects through which a process uses the clock, the network, the disk and other parts of its environment. */
export interface ProcessPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly disk: Disk;
  readonly stores: KeyValueStores;
  readonly eventLog: EventLog;
  /** Ends the process immediately, as `main.ts` does after a fault. */
  readonly exit: (fault: FaultError) => void;
}

/**
 * The program of a process. If the returned promise rejects, the simulation handles the error as an uncaught error of
 * the process.
 */
export type Boot = (ports: ProcessPorts) => void | Promise<void>;

export type ProcessState = 'running' | 'paused' | 'down';

export class SimulatedProcess {
  readonly name: string;
  readonly disk: SimulatedDisk;
  readonly stores: SimulatedKeyValueStores;
  /** The simulation calls this function when the process has ended. A supervisor may start the process again later. */
  onEnd: ((ending: Ending) => void) | undefined;
  readonly #wallClock = new SimulatedWallClock(0);
  readonly #world: SimulatedWorld;
  readonly #network: SimulatedNetwork;
  readonly #boot: Boot;
  readonly #random: SimulatedRandom;
  #incarnation: Incarnation | undefined;
  #starts = 0;
  #pauses = 0;
  #lastEnding: Ending | undefined;

  constructor({
    name,
    world,
    network,
    boot,
  }: {
    name: string;
    world: SimulatedWorld;
    network: SimulatedNetwork;
    boot: Boot;
  }) {
    this.name = name;
    this.#world = world;
    this.#network = network;
    this.#boot = boot;
    this.#random = world.random.fork(`process ${name}`);
    const device = <Fault extends string>(label: string): DeviceOptions<Fault> => ({
      clock: world.clock,
      random: this.#random.fork(label),
      onFault: (fault) => {
        world.reached.count(fault);
        world.trace.record(name, fault);
      },
    });
    this.disk = new SimulatedDisk(device('disk'));
    this.stores = new SimulatedKeyValueStores(device('stores'));
  }

  get state(): ProcessState {
    if (this.#incarnation === undefined) return 'down';
    return this.#incarnation.isPaused ? 'paused' : 'running';
  }

  get starts(): number {
    return this.#starts;
  }

  /** How the last run of the process ended. The value is undefined if the process has never ended. */
  get lastEnding(): Ending | undefined {
    return this.#lastEnding;
  }

  start(): void {
    assert(this.#incarnation === undefined, 'a process must not be started while it is alive', { process: this.name });
    this.#starts += 1;
    const number = this.#starts;
    const incarnation = new Incarnation(this.#world, this.name, number, (fault) => this.#exit(incarnation, fault));
    this.#incarnation = incarnation;
    this.#network.attach(incarnation);
    this.#world.trace.record(this.name, `start ${number}`);
    const ports = this.#portsOf(incarnation, this.#random.fork(`start ${number}`));
    this.#world.scheduler.soon(() =>
      incarnation.enter(() => {
        const booted = this.#boot(ports);
        if (booted instanceof Promise) booted.catch((fault: unknown) => incarnation.onUncaught(fault));
      }),
    );
  }

  /** Ends the process like `kill -9`. */
  crash(): void {
    this.#end('crash', 'crash');
  }

  /** Ends the process just before its nth operation, counted from now. */
  dieAtOperation(nthOperation: number, ending: 'crash' | 'power-cut'): void {
    const incarnation = this.#mustRun();
    this.#world.trace.record(this.name, `${ending} at operation ${nthOperation}`);
    incarnation.crashAt(nthOperation, () => (ending === 'crash' ? this.crash() : this.powerCut()));
  }

  /** Cancels the effect of `dieAtOperation`. */
  spare(): void {
    this.#incarnation?.spare();
  }

  powerCut(): void {
    this.#end('power-cut', 'power cut');
  }

  /** Pauses the process like SIGSTOP. Timers and messages of the process wait until `resume` is called. */
  pause(): void {
    const incarnation = this.#mustRun();
    this.#world.trace.record(this.name, 'pause');
    incarnation.pause();
    this.#pauses += 1;
    const pause = this.#pauses;
    this.#network.noticePause(incarnation, () => incarnation.isPaused && this.#pauses === pause);
  }

  resume(): void {
    this.#world.trace.record(this.name, 'resume');
    this.#mustRun().resume();
  }

  jumpWallClock(byMs: number): void {
    this.#world.trace.record(this.name, `wall clock jumps by ${byMs} ms`);
    this.#wallClock.jump(byMs);
  }

  driftWallClock(gainPerMs: number): void {
    this.#world.trace.record(this.name, `wall clock drifts by ${gainPerMs} ms per ms`);
    this.#wallClock.drift(this.#world.nowMs, gainPerMs);
  }

  /**
   * Runs `action` as code of the process. If the process is paused, the action waits until it resumes. If the process
   * has ended, the action never runs.
   */
  run(action: () => void): void {
    this.#incarnation?.enter(action);
  }

  #exit(incarnation: Incarnation, fault: FaultError): void {
    // The process may report the same fault again while it is ending. This method ignores the second report.
    if (this.#incarnation !== incarnation) return;
    this.#world.reached.count('process exited on a fault');
    this.#end('exit', `exit: ${fault.message}`);
  }

  #end(ending: Ending, line: string): void {
    const incarnation = this.#mustRun();
    this.#world.trace.record(this.name, line);
    this.#incarnation = undefined;
    this.#lastEnding = ending;
    incarnation.end(ending);
    if (ending === 'power-cut') {
      this.disk.powerCut();
      this.stores.powerCut();
    }
    this.onEnd?.(ending);
  }

  #portsOf(incarnation: Incarnation, random: SimulatedRandom): ProcessPorts {
    const monotonicStartMs = random.integerBelow(2 ** 40);
    const disk = this.disk.incarnation(incarnation);
    const stores = this.stores.incarnation(incarnation);
    incarnation.onDeath(() => {
      disk.kill();
      stores.kill();
    });
    return {
      clock: new SimulatedClock(incarnation, this.#wallClock, monotonicStartMs),
      random,
      network: new SimulatedNetworkPort(this.#network, incarnation),
      disk: disk.disk,
      stores: stores.stores,
      eventLog: new SimulatedEventLog(incarnation, {}),
      exit: (fault) => this.#exit(incarnation, fault),
    };
  }

  #mustRun(): Incarnation {
    assert(this.#incarnation !== undefined, 'the process must be running', {
      process: this.name,
    });
    return this.#incarnation;
  }
}
