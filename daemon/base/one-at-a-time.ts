/** Returns a function that runs tasks one after another. */
export function oneAtATime(): <T>(work: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const done = last.then(work);
    // The caller handles the failure. The queue only needs to continue.
    last = done.catch(() => undefined);
    return done;
  };
}
