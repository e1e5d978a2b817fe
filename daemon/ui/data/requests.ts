/** Hooks for requests that a component makes itself, such as submitting a form. Failed requests are not retried. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { ApiError, call } from './api.ts';

/** An effect whose signal is aborted when the inputs change or the component is removed. */
export function useAbortable(work: (signal: AbortSignal) => unknown, inputs: unknown[]): void {
  useEffect(() => {
    const ending = new AbortController();
    void work(ending.signal);
    return () => ending.abort();
  }, inputs);
}

/** `attempt` runs a request and keeps the API's error message in `problem` until another attempt succeeds. */
export function useRequest() {
  const problem = useSignal<string | null>(null);
  const isBusy = useSignal(false);
  const attempt = async (work: () => Promise<unknown>, signal?: AbortSignal): Promise<void> => {
    isBusy.value = true;
    try {
      await work();
      problem.value = null;
    } catch (error) {
      if (signal?.aborted === true) return;
      if (!(error instanceof ApiError)) throw error;
      problem.value = error.message;
    } finally {
      isBusy.value = false;
    }
  };
  return { problem, isBusy, attempt };
}

/** Loads a list, and reloads it when `because` changes and after each change that is made through `change`. */
export function useEditableList<List>(name: string, because: string | null = null) {
  const list = useSignal<List | null>(null);
  const { problem, attempt } = useRequest();
  const change = (work: () => Promise<unknown>): void =>
    void attempt(async () => {
      await work();
      list.value = await call<List>(name);
    });
  useEffect(() => change(() => Promise.resolve()), [because]);
  return { list: list.value, problem: problem.value, change };
}
