/** The system clock. `monotonicMs` counts from an arbitrary origin and is not affected by changes to the wall clock. */
import type { Clock } from './ports.ts';

/** The longest delay that Node timers support. A longer one would fire immediately. */
const delayMsMax = 0x7fff_ffff;

export const systemClock: Clock = {
  monotonicMs: () => Number(process.hrtime.bigint() / 1000n) / 1000,
  wallMs: () => Date.now(),
  setTimer: (delayMs, fire) => {
    // Node timers can fire up to 1 ms early relative to hrtime, so round up to guarantee that they never do.
    const timeout = setTimeout(fire, Math.min(Math.max(0, Math.ceil(delayMs) + 1), delayMsMax));
    return { cancel: () => clearTimeout(timeout), unref: () => timeout.unref() };
  },
};
