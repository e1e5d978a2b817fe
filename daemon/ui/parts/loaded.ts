/** A hook that loads a value once and reports any error. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';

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
  useEffect(() => {
    const ending = new AbortController();
    load(ending.signal).then(
      (value) => (found.value = { value, problem: value === null ? missing : null }),
      (error: unknown) => {
        if (ending.signal.aborted) return;
        if (!(error instanceof Error && 'code' in error)) throw error;
        found.value = { value: null, problem: error.message };
      },
    );
    return () => ending.abort();
  }, [of]);
  return found.value;
}
