/**
 * Measurements of the machine and the process. Only metrics, health reports and descriptions of
 * storage directories use these values.
 */
export interface Vitals {
  /** Free space and size of the disk; undefined if the system does not report them. */
  readonly disk: { readonly freeBytes: number; readonly sizeBytes: number } | undefined;
  /** Longest time by which a timer fired late within the last minute. */
  readonly eventLoopDelayMsMax: number;
  /** Largest jump of the wall clock within the last minute; negative if the clock was set back. */
  readonly clockSetMs: number;
}
