/**
 * Hooks that several pages use: the URL of the page, data that is loaded again at an interval, and actions.
 */
import { createContext } from 'preact';
import { useCallback, useContext, useEffect, useRef, useState } from 'preact/hooks';
import { isPermissionDenied } from './api.ts';
import type { Health } from './api-types.ts';
import { addressOf, parseAddress, type PageAddress } from './location.ts';

export interface ConsoleState {
  readonly health: Loaded<Health>;
  /** Reason why the user cannot make changes; undefined if the user can make changes. */
  readonly readOnlyReason: string | undefined;
  /** Shows the result of an action, also to users of a screen reader. */
  readonly notify: (text: string, kind?: 'error') => void;
}

const initialState: ConsoleState = {
  health: { value: undefined, error: undefined, reload: () => undefined },
  readOnlyReason: undefined,
  notify: () => undefined,
};

export const ConsoleContext = createContext(initialState);

export function useConsole(): ConsoleState {
  return useContext(ConsoleContext);
}

/** Returns the ids of the nodes that do not respond. */
export function useSilentNodes(): readonly number[] {
  return useConsole().health.value?.silentNodeIds ?? [];
}

/** Interval between two requests for metadata if the page does not know when the metadata changes. */
export const withoutRevisionMs = 10_000;

/**
 * Returns the metadata revision from the latest health response. Returns undefined if no response has arrived yet, or
 * if the health request is denied.
 */
export function useMetadataRevision(): string | undefined {
  const { value, error } = useConsole().health;
  return isPermissionDenied(error) ? undefined : value?.metadataRevision;
}

/** `history.replaceState` causes no event, so `setQuery` dispatches this custom event. */
const addressChanged = 'addresschanged';

export function useAddress(): PageAddress {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const update = (): void => setHash(location.hash);
    addEventListener('hashchange', update);
    addEventListener(addressChanged, update);
    // This effect runs after the first paint, so the URL may already have changed.
    update();
    return () => {
      removeEventListener('hashchange', update);
      removeEventListener(addressChanged, update);
    };
  }, []);
  return parseAddress(hash);
}

/** Changes query parameters of the URL without adding an entry to the browser history. */
export function setQuery(changes: Readonly<Record<string, string | undefined>>): void {
  const { path, query } = parseAddress(location.hash);
  history.replaceState(null, '', addressOf(path, { ...query, ...changes }));
  dispatchEvent(new Event(addressChanged));
}

export interface Loaded<Value> {
  readonly value: Value | undefined;
  /**
   * Error of the last attempt; undefined if this attempt succeeded. After an error, `value` still contains the data of
   * the last successful attempt.
   */
  readonly error: Error | undefined;
  readonly reload: () => void;
}

interface LoadOptions<Value> {
  /** The data is loaded again when the key changes. */
  readonly key: string;
  /**
   * Interval between two requests. The interval is longer if the node answers slowly, or if the user is idle. Without
   * this option, the data is loaded once.
   */
  readonly everyMs?: number | ((value: Value) => number);
  /**
   * True if the node delays its response until the data has changed. In that case, the pause after a response does not
   * depend on the duration of the request or on the activity of the user.
   */
  readonly isDelayed?: boolean;
  /**
   * The data is also loaded again when this value changes. The page shows the old data until the new data has arrived.
   */
  readonly reloadOn?: string;
}

/** The minimum pause after a response is the duration of the request multiplied by `pauseFactor`. */
const pauseFactor = 5;

/** After an error, the data is loaded again within this time. */
const retryMs = 5000;

/** Time without mouse, keyboard or touch input after which the user counts as idle. */
const idleAfterMs = 30_000;
/** While the user is idle, the intervals are `idleFactor` times as long, but do not grow beyond `idleIntervalMsMax`. */
const idleFactor = 4;
const idleIntervalMsMax = 120_000;
/** This event fires when an idle user becomes active again. */
const userReturned = 'userreturned';
let lastInputMs = 0;

function isUserIdle(): boolean {
  return performance.now() - lastInputMs > idleAfterMs;
}

/** Tracks input to detect an idle user. Call this function once when the console starts. */
export function listenForInput(): void {
  const onInput = (): void => {
    const wasIdle = isUserIdle();
    lastInputMs = performance.now();
    if (wasIdle) dispatchEvent(new Event(userReturned));
  };
  for (const type of ['pointermove', 'pointerdown', 'wheel', 'keydown', 'focusin'])
    addEventListener(type, onInput, { passive: true });
}

function idlePauseMsOf(pauseMs: number): number {
  return Math.max(pauseMs, Math.min(idleFactor * pauseMs, idleIntervalMsMax));
}

/**
 * Calls `load`, and calls it again at an interval while the tab is visible. A hidden tab sends no requests. The
 * argument `isRepeated` of `load` is false if the user expects the newest data, for example after an action.
 */
export function useLoaded<Value>(
  load: (signal: AbortSignal, isRepeated: boolean) => Promise<Value>,
  { key, reloadOn, ...timing }: LoadOptions<Value>,
): Loaded<Value> {
  const [state, setState] = useState<{ key: string; value?: Value; error?: Error }>({ key });
  const latest = useRef({ load, ...timing });
  latest.current = { load, ...timing };
  const reload = useRef(() => undefined as void);
  useEffect(() => {
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isLoading = false;
    // True if the data must be loaded again after the running request, because an action may have changed the data.
    let mustRepeat = false;
    // Time at which the next request is due if the user is not idle. It is undefined if no request is scheduled.
    let dueAtMs: number | undefined;
    const schedule = (pauseMs: number): void => {
      clearTimeout(timer);
      timer = setTimeout(() => void run(true), pauseMs);
    };
    const run = async (isRepeated = false): Promise<void> => {
      clearTimeout(timer);
      dueAtMs = undefined;
      mustRepeat = isLoading;
      if (isLoading || document.hidden) return;
      isLoading = true;
      const startMs = performance.now();
      const { everyMs, isDelayed = false } = latest.current;
      let intervalMs = everyMs === undefined ? undefined : retryMs;
      try {
        const value = await latest.current.load(abort.signal, isRepeated);
        if (!abort.signal.aborted) setState({ key, value });
        intervalMs = typeof everyMs === 'function' ? everyMs(value) : everyMs;
      } catch (error) {
        if (abort.signal.aborted) return;
        const known = error instanceof Error ? error : new Error(String(error));
        setState((before) => ({ ...(before.key === key ? before : { key }), error: known }));
      } finally {
        isLoading = false;
      }
      if (abort.signal.aborted) return;
      if (mustRepeat) return run();
      if (intervalMs === undefined) return undefined;
      if (isDelayed) return schedule(intervalMs);
      const pauseMs = Math.max(intervalMs, pauseFactor * (performance.now() - startMs));
      dueAtMs = performance.now() + pauseMs;
      schedule(isUserIdle() ? idlePauseMsOf(pauseMs) : pauseMs);
    };
    const onUserReturned = (): void => {
      if (dueAtMs !== undefined) schedule(dueAtMs - performance.now());
    };
    const onVisible = (): void => void run();
    reload.current = onVisible;
    void run();
    document.addEventListener('visibilitychange', onVisible);
    addEventListener(userReturned, onUserReturned);
    return () => {
      abort.abort();
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', onVisible);
      removeEventListener(userReturned, onUserReturned);
    };
  }, [key, reloadOn]);
  const current = state.key === key ? state : { key };
  return { value: current.value, error: current.error, reload: useCallback(() => reload.current(), []) };
}

export interface Action {
  readonly isRunning: boolean;
  readonly error: Error | undefined;
  readonly run: (work: () => Promise<void>) => void;
}

/**
 * Runs an action, for example after a click. While the action runs, `run` ignores further actions. `error` is the error
 * of the last action.
 */
export function useAction(): Action {
  const [state, setState] = useState<{ isRunning: boolean; error?: Error }>({ isRunning: false });
  const run = (work: () => Promise<void>): void => {
    if (state.isRunning) return;
    setState({ isRunning: true });
    work().then(
      () => setState({ isRunning: false }),
      (error: unknown) =>
        setState({ isRunning: false, error: error instanceof Error ? error : new Error(String(error)) }),
    );
  };
  return { isRunning: state.isRunning, error: state.error, run };
}
