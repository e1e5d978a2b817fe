/** A hook that loads a value once and reports any error. */
import { useSignal } from '@preact/signals';
import { useAbortable } from '../data/requests.ts';

interface Loaded<T> {
  /** The value, or null until it has loaded. */
  readonly value: T | null;
  readonly problem: string | null;
}

/**
 * Loads a value, and reloads it whenever the key `of` changes. If `load` resolves to null, the `missing` text is
 * reported as the error.
 */
export function useLoaded<T>(
  of: string,
  missing: string,
  load: (signal: AbortSignal) => Promise<T | null>,
): Loaded<T> {
  const found = useSignal<Loaded<T>>({ value: null, problem: null });
  const reload = async (signal: AbortSignal): Promise<void> => {
    try {
      const value = await load(signal);
      found.value = { value, problem: value === null ? missing : null };
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof Error && 'code' in error)) throw error;
      found.value = { value: null, problem: error.message };
    }
  };
  useAbortable(reload, [of]);
  return found.value;
}
