/**
 * The key-value stores of a simulated machine. The stores outlive the processes and fail like LevelDB: a power failure
 * can lose the newest unsynced batches. The stores do not report damage. Instead, a read returns a wrong value, or
 * batches are missing after the next `open`.
 */
import { FaultError } from '../../base/assert.ts';
import type { KeyValueStore, KeyValueStores } from '../../ports/key-value-store.ts';
import { SimulatedDevice, singleProcessUser, StorageSession, type DeviceOptions, type StorageUser } from './device.ts';
import { SimulatedKeyValueStore, type StoreOperation } from './key-value-store.ts';
import { SimulatedStoreContents } from './store-contents.ts';
import { reliableStore, type StoreFault, type StoreSettings, type StoreOperationKind } from './faults.ts';

export interface SimulatedStoresOptions extends DeviceOptions<StoreFault> {
  readonly knobs?: StoreSettings;
}

export interface StoresIncarnation {
  readonly stores: KeyValueStores;
  /** Stops all operations in flight. Their promises never settle. */
  kill(): void;
}

interface StoreOnDisk {
  readonly contents: SimulatedStoreContents;
  openedBy: StoresOfIncarnation | undefined;
}

const failureOf = {
  read: 'store read failed',
  write: 'store write failed',
  sync: 'store sync failed',
} as const satisfies Record<StoreOperationKind, StoreFault>;

export class SimulatedKeyValueStores {
  knobs: StoreSettings;
  readonly device: SimulatedDevice<StoreFault>;
  readonly #onDisk = new Map<string, StoreOnDisk>();
  #incarnations: StoresOfIncarnation[] = [];
  #failNext: StoreOperationKind[] = [];

  constructor({ knobs = reliableStore, ...device }: SimulatedStoresOptions) {
    this.knobs = knobs;
    this.device = new SimulatedDevice(device);
  }

  incarnation(user: StorageUser = singleProcessUser): StoresIncarnation {
    const stores = new StoresOfIncarnation(this, user);
    this.#incarnations = [...this.#incarnations.filter(({ isAlive }) => isAlive), stores];
    return { stores, kill: () => stores.kill() };
  }

  /** Simulates a power failure. Each store loses a random number of its newest unsynced batches. */
  powerCut(): void {
    this.#killAll();
    for (const [, { contents }] of this.#inOrder()) contents.powerCut(this.knobs.powerCutKeepsBatch);
  }

  replace(): void {
    this.#killAll();
    this.#onDisk.clear();
  }

  stickFor(durationMs: number): void {
    this.device.onFault('store stuck');
    this.device.stickFor(durationMs);
  }

  unstick(): void {
    this.device.unstick();
  }

  failNext(kind: StoreOperationKind): void {
    this.#failNext.push(kind);
  }

  forgetFailures(): void {
    this.#failNext = [];
  }

  /** Damages batches in the log of a store. The next `open` skips these batches. Returns false if the log is empty. */
  damageLog(path: string): boolean {
    return this.#onDisk.get(path)?.contents.damageLog() === true;
  }

  /** Flips a random bit of a stored value. Returns false if the store has no value with a matching key. */
  flipBit(path: string, concerns: (key: string) => boolean = () => true): boolean {
    return this.#onDisk.get(path)?.contents.flipBit(concerns) === true;
  }

  paths(): readonly string[] {
    return this.#inOrder().map(([path]) => path);
  }

  onDisk(path: string): StoreOnDisk {
    const known = this.#onDisk.get(path);
    if (known !== undefined) return known;
    const fresh: StoreOnDisk = { contents: new SimulatedStoreContents(this.device), openedBy: undefined };
    this.#onDisk.set(path, fresh);
    return fresh;
  }

  release(holder: StoresOfIncarnation): void {
    for (const store of this.#onDisk.values()) if (store.openedBy === holder) store.openedBy = undefined;
  }

  /** Returns true if the operation must fail, because of a call of `failNext` or because of a random fault. */
  mustFail(kind: StoreOperationKind): boolean {
    const { fails, sticks, sticksMsMax } = this.knobs;
    if (this.device.chance(sticks)) this.stickFor(this.device.random.integerBelow(sticksMsMax) + 1);
    const asked = this.#failNext.indexOf(kind);
    if (asked >= 0) this.#failNext.splice(asked, 1);
    else if (!this.device.chance(fails[kind])) return false;
    this.device.onFault(failureOf[kind]);
    return true;
  }

  #inOrder(): readonly (readonly [string, StoreOnDisk])[] {
    return [...this.#onDisk].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  #killAll(): void {
    for (const incarnation of this.#incarnations) incarnation.kill();
    this.#incarnations = [];
  }
}

class StoresOfIncarnation implements KeyValueStores {
  readonly #machine: SimulatedKeyValueStores;
  readonly #session: StorageSession<StoreFault>;

  constructor(machine: SimulatedKeyValueStores, user: StorageUser) {
    this.#machine = machine;
    this.#session = new StorageSession(machine.device, user);
  }

  get isAlive(): boolean {
    return this.#session.isAlive;
  }

  kill(): void {
    if (!this.isAlive) return;
    this.#session.end();
    this.#machine.release(this);
  }

  open(path: string): Promise<KeyValueStore> {
    const machine = this.#machine;
    const work = (): KeyValueStore => {
      const store = machine.onDisk(path);
      if (store.openedBy !== undefined) throw new FaultError('the store is open already', { operation: 'open', path });
      store.openedBy = this;
      store.contents.recover();
      return new SimulatedKeyValueStore({
        path,
        contents: store.contents,
        perform: (operation) => this.#perform(operation),
        chance: (probability) => machine.device.chance(probability),
        readRots: () => machine.knobs.readRots,
        onClose: () => (store.openedBy = undefined),
      });
    };
    return this.#perform({ kind: 'read', name: 'open', work });
  }

  #perform<Value>({ kind, name, work, onFailure, cutShort }: StoreOperation<Value>): Promise<Value> {
    const machine = this.#machine;
    return this.#session.perform({
      name: `${name} on a store`,
      latency: machine.knobs.latency[kind],
      work: () => {
        if (!machine.mustFail(kind)) return work();
        onFailure?.();
        throw new FaultError('the disk of a key-value store failed', { operation: name });
      },
      cutShort,
    });
  }
}
