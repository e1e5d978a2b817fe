import type { Clock } from './ports.ts';

/** Calls `act` every `ms` milliseconds, starting after `firstMs`, and returns a function that stops it. */
export function every(clock: Clock, ms: number, act: () => void, firstMs = ms): () => void {
  let timer = clock.setTimer(firstMs, fire);
  function fire(): void {
    timer = clock.setTimer(ms, fire);
    act();
  }
  return () => timer.cancel();
}
