/**
 * Runs the turns of a simulation, and detects unhandled promise rejections. As in a real process, an unhandled
 * rejection ends the simulated process.
 */
// tidy: ambient: only the real process reports unhandled rejections

/**
 * Passes unhandled promise rejections to `onRejection`. Other listeners, such as those of a test runner, get no
 * rejections until the returned function is called.
 */
export function catchRejections(onRejection: (reason: unknown) => void): () => void {
  const others = process.listeners('unhandledRejection');
  process.removeAllListeners('unhandledRejection');
  process.on('unhandledRejection', onRejection);
  return () => {
    process.off('unhandledRejection', onRejection);
    for (const other of others) process.on('unhandledRejection', other);
  };
}

// Runs the turns of the simulation. All promise callbacks of a turn run before the next turn. Node.js runs all pending
// promise callbacks between two `setImmediate` callbacks, so each turn gets its own `setImmediate`. The code schedules
// many turns together (a batch). Node.js handles no real events within a batch, so the turns run much faster. The last
// callback of a batch only schedules the next batch.

/** Node.js handles real events only between two batches. That happens about once per millisecond. */
const turnsPerBatch = 256;
// tidy: ambient: each turn of the simulation runs in a real `setImmediate` callback
const laterInThisLoop = setImmediate;

export interface RealTurnLoop {
  /**
   * Runs one turn, and must not throw an error. If the result is false, the loop ends after the promise callbacks of
   * this turn.
   */
  turn(): boolean;
  onBatchStart(): void;
  onBatchEnd(): void;
}

export function runTurns(loop: RealTurnLoop): Promise<void> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    let fault: { readonly thrown: unknown } | undefined;

    const runOne = (): void => {
      if (isOver) return;
      try {
        isOver = !loop.turn();
      } catch (thrown) {
        isOver = true;
        fault = { thrown };
      }
    };
    const endBatch = (): void => {
      loop.onBatchEnd();
      if (!isOver) queueBatch();
      else if (fault === undefined) resolve();
      else reject(fault.thrown);
    };
    const queueBatch = (): void => {
      laterInThisLoop(() => {
        loop.onBatchStart();
        runOne();
      });
      for (let turn = 1; turn < turnsPerBatch; turn += 1) laterInThisLoop(runOne);
      laterInThisLoop(endBatch);
    };
    queueBatch();
  });
}
