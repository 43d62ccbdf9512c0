/**
 * Changes the clock of one process. Node.js loads this module before the program (`--import`, with `?ms=OFFSET`). The
 * signal SIGUSR2 reverses the offset. The module does not affect timers, like a real change of the system clock.
 */
const RealDate = Date;
let offsetMs = Number(new URL(import.meta.url).searchParams.get('ms'));

process.on('SIGUSR2', () => {
  offsetMs = -offsetMs;
});

globalThis.Date = class extends RealDate {
  constructor(...words) {
    super(...(words.length === 0 ? [RealDate.now() + offsetMs] : words));
  }

  static now() {
    return RealDate.now() + offsetMs;
  }
};
