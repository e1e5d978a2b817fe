/** Helpers that split long work into steps and yield to the event loop, so that the daemon stays responsive. */

/**
 * The number of configuration fields to process before yielding to the event loop. That many take a few milliseconds on
 * a slow CPU.
 */
const fieldsPerTick = 1_000;
/** The fixed cost of processing one configuration change, expressed as an equivalent number of fields. */
const fieldsPerEdit = 5;

/**
 * Returns a function to call with the number of fields just processed. It yields to the event loop when enough work has
 * accumulated.
 */
export function createYielder(): (fields: number) => Promise<void> {
  let left = fieldsPerTick;
  return async (fields) => {
    left -= fields + fieldsPerEdit;
    if (left > 0) return;
    await yieldToEventLoop();
    left = fieldsPerTick;
  };
}

/** Yields to the event loop, so that the daemon can handle other requests during long work. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
