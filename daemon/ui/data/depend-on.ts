import type { ReadonlySignal } from '@preact/signals';

/** Reads a signal, so that the current component or effect runs again when it changes. */
export function dependOn(signal: ReadonlySignal<unknown>): unknown {
  return signal.value;
}
