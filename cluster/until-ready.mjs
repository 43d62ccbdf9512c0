/**
 * Waits until all nodes of the local cluster are ready. local.mjs calls this module.
 */

/**
 * The start fails if no node changes its state for this time. The whole start can take longer, for example on a busy
 * machine, or when large logs are recovered after a crash.
 */
const unchangedMsMax = 60_000;
/** If all nodes are ready within this time, `untilReady` prints nothing. */
const reportAfterMs = 3_000;
const reportIntervalMs = 2_000;
const pollMs = 200;

/**
 * `findReasons` returns a sentence for each node that is not ready, such as "voter 2: it is starting". `untilReady`
 * returns undefined if all nodes are ready. If the sentences have not changed for a minute, `untilReady` gives up and
 * returns them.
 */
export async function untilReady({ findReasons, print, now, sleep }) {
  let latest = '';
  let printed = '';
  let changedMs = now();
  let nextReportMs = now() + reportAfterMs;
  for (;;) {
    const reasons = (await findReasons()).join('\n  ');
    if (reasons === '') return undefined;
    const nowMs = now();
    if (reasons !== latest) changedMs = nowMs;
    latest = reasons;
    if (nowMs - changedMs >= unchangedMsMax) return reasons;
    if (nowMs >= nextReportMs && reasons !== printed) {
      print(`waiting until all nodes are ready:\n  ${reasons}`);
      printed = reasons;
      nextReportMs = nowMs + reportIntervalMs;
    }
    await sleep(pollMs);
  }
}
