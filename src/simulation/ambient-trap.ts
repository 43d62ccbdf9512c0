/**
 * A trap that throws an error when simulated code uses the real clock, timers or random numbers. Simulated code must
 * use the interfaces in `src/ports` instead.
 *
 * The linter checks only the source files of Odradek. This trap also covers dependencies and user code. The simulation
 * enables the trap only while simulated code runs, so a test runner in the same process keeps its timers.
 * `queueMicrotask` and `process.nextTick` are allowed, because their order is deterministic.
 */
// tidy: ambient: this file replaces the global functions
import { assert } from '../base/assert.ts';

export interface AmbientTrap {
  armed: boolean;
  remove(): void;
}

/** The global functions whose results differ from run to run, and the objects that contain them. */
const trapped: readonly (readonly [owner: object, ownerName: string, functionName: string])[] = [
  [globalThis, '', 'setTimeout'],
  [globalThis, '', 'setInterval'],
  [globalThis, '', 'setImmediate'],
  [globalThis, '', 'fetch'],
  [Date, 'Date.', 'now'],
  [Math, 'Math.', 'random'],
  [AbortSignal, 'AbortSignal.', 'timeout'],
  [globalThis.performance, 'performance.', 'now'],
  [globalThis.process.hrtime, 'process.hrtime.', 'bigint'],
  [globalThis.process, 'process.', 'hrtime'],
  [globalThis.crypto, 'crypto.', 'getRandomValues'],
  [globalThis.crypto, 'crypto.', 'randomUUID'],
];

let isSet = false;

/**
 * Replaces the global functions. The new functions call `onTouch` and then throw an error. `onTouch` reports the call
 * even if the simulated code catches the error.
 */
export function setAmbientTrap(onTouch: (what: string) => void): AmbientTrap {
  assert(!isSet, 'only one simulation may run at a time, because the trap replaces global functions');
  isSet = true;
  const trap: AmbientTrap = { armed: false, remove };
  const touch = (what: string): void => {
    if (!trap.armed) return;
    onTouch(what);
    throw new TypeError(
      `simulated code called ${what}; it must use the simulated clock and the simulated random numbers instead`,
    );
  };
  const undo = [
    trapDate(touch),
    ...trapped.map(([owner, ownerName, functionName]) => trapFunction(owner, functionName, ownerName, touch)),
  ];
  return trap;

  function remove(): void {
    for (const putBack of undo) putBack();
    isSet = false;
  }
}

type Undo = () => void;

function trapFunction(owner: object, name: string, ownerName: string, touch: (what: string) => void): Undo {
  const before = Object.getOwnPropertyDescriptor(owner, name);
  const original: unknown = Reflect.get(owner, name);
  assert(typeof original === 'function', 'only functions may be replaced', { name });
  const replacement = new Proxy(original, {
    apply(target, self: unknown, values: unknown[]): unknown {
      touch(`${ownerName}${name}`);
      return Reflect.apply(target, self, values);
    },
  });
  return define(owner, name, before, replacement);
}

/**
 * Replaces `Date`. `new Date(ms)` still works, because it only converts a time. `new Date()` throws an error,
 * because simulated code must not read the real clock.
 */
function trapDate(touch: (what: string) => void): Undo {
  const before = Object.getOwnPropertyDescriptor(globalThis, 'Date');
  const replacement = new Proxy(Date, {
    construct(target, values: unknown[], newTarget): object {
      if (values.length === 0) touch('new Date()');
      return Reflect.construct(target, values, newTarget) as object;
    },
    apply(target, self: unknown, values: unknown[]): unknown {
      touch('Date()');
      return Reflect.apply(target, self, values);
    },
  });
  return define(globalThis, 'Date', before, replacement);
}

function define(owner: object, name: string, before: PropertyDescriptor | undefined, value: unknown): Undo {
  Object.defineProperty(owner, name, { configurable: true, enumerable: true, writable: true, value });
  return () => {
    if (before === undefined) Reflect.deleteProperty(owner, name);
    else Object.defineProperty(owner, name, before);
  };
}
