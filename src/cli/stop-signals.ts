/**
 * Handles SIGTERM and SIGINT in commands that run until a signal stops them. After the first signal, the command
 * finishes its work and ends. If the command is still starting, it ends immediately. After a second signal, the process
 * always ends immediately.
 */

const signalNumbers = { SIGINT: 2, SIGTERM: 15 } as const;
export type StopSignal = keyof typeof signalNumbers;

/**
 * Installs the signal handlers immediately. In a container, the main process has PID 1, and Linux ignores a signal to
 * PID 1 if that process has no handler for it.
 */
export class StopSignals {
  readonly #first: Promise<StopSignal>;
  #resolve: ((signal: StopSignal) => void) | undefined;
  #isAwaited = false;

  constructor() {
    this.#first = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    for (const name of ['SIGTERM', 'SIGINT']) process.on(name, this.#onSignal);
  }

  close(): void {
    for (const name of ['SIGTERM', 'SIGINT']) process.off(name, this.#onSignal);
  }

  waitUntilFirst(): Promise<StopSignal> {
    this.#isAwaited = true;
    return this.#first;
  }

  readonly #onSignal = (signal: StopSignal): void => {
    const resolve = this.#resolve;
    this.#resolve = undefined;
    if (resolve === undefined || !this.#isAwaited) process.exit(128 + signalNumbers[signal]);
    resolve(signal);
  };
}
