/** Hooks for the requests of a component, for data that the live stream does not include. */
import { signal, useComputed, useSignal, type ReadonlySignal } from '@preact/signals';
import { useMemo, useEffect } from 'preact/hooks';
import { ApiError, callApi, type Operation, type ExactParams, type Answer } from './api.ts';
import { hasEnded } from './session.ts';
import { nowMs } from './clock.ts';
import { actionNotice } from '../actions/action.ts';

/** The delays between retries. The last one is used for all further attempts. */
const retryDelaysMs = [500, 1_000, 2_000, 5_000, 15_000, 30_000] as const;

export interface Answered<Data> {
  /** The response, or null until it arrives. The previous response is kept during a refresh. */
  readonly answer: ReadonlySignal<Data | null>;
  /** The API's error message if the most recent request failed. */
  readonly problem: ReadonlySignal<string | null>;
}

/**
 * Calls an API operation, and calls it again whenever the `because` argument changes. No request is made while `params`
 * is null. Failed requests are retried, because the data would otherwise be missing until the page is reloaded.
 */
export function useAnswer<Name extends Operation, Given>(
  name: Name,
  params: ExactParams<Name, Given> | null,
  because: string | null = null,
): Answered<Answer<Name>> {
  const question = JSON.stringify(params);
  // Make no requests while the session is expired. Logging in again triggers a new request.
  const isOut = hasEnded.value;
  const { answer, problem } = useMemo(
    () => ({ answer: signal<Answer<Name> | null>(null), problem: signal<string | null>(null) }),
    [name, question],
  );
  const load = async (ended: AbortSignal): Promise<void> => {
    if (params === null || isOut) return;
    const ask = () => callApi<Name, Given>(name, params, { signal: ended });
    const data = await retryUntilSuccess(ask, ended, (text) => (problem.value = text));
    if (data === null) return;
    answer.value = data;
    problem.value = null;
  };
  useAbortable(load, [name, question, because, isOut]);
  return { answer, problem };
}

/**
 * Retries a request until it succeeds, or returns null if it is aborted. API errors are retried, and other errors are
 * thrown.
 */
export async function retryUntilSuccess<Data>(
  ask: () => Promise<Data>,
  ended: AbortSignal,
  onProblem: (text: string) => void = () => undefined,
): Promise<Data | null> {
  for (let attempts = 0; !ended.aborted; attempts++) {
    try {
      return await ask();
    } catch (error) {
      if (ended.aborted) return null;
      if (!(error instanceof ApiError)) throw error;
      onProblem(error.message);
    }
    await sleep(retryDelaysMs[Math.min(attempts, retryDelaysMs.length - 1)] ?? 0, ended);
  }
  return null;
}

export function sleep(ms: number, ended: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(end, ms);
    ended.addEventListener('abort', end, { once: true });
    function end(): void {
      clearTimeout(timer);
      ended.removeEventListener('abort', end);
      resolve();
    }
  });
}

export interface Loaded<Data> {
  /** The response, or null until it arrives. */
  readonly data: Data | null;
  readonly problem: string | null;
}

interface Polled<Data> extends Loaded<Data> {
  /** Changes with every refresh, so that related requests can be repeated at the same time. */
  readonly refresh: string;
}

/** Calls an operation at a fixed interval, after each action, and whenever `because` changes. */
export function usePolled<Name extends Operation, Given>(
  name: Name,
  params: ExactParams<Name, Given> | null,
  intervalMs: number,
  because = '',
): Polled<Answer<Name>> {
  const period = useComputed(() => Math.floor(nowMs.value / intervalMs));
  const refresh = `${period.value} ${actionNotice.value?.hash ?? actionNotice.value?.text} ${because}`;
  const { answer, problem } = useAnswer<Name, Given>(name, params, refresh);
  return { data: answer.value, problem: problem.value, refresh };
}

/** An effect whose signal is aborted when the inputs change or the component is removed. */
export function useAbortable(work: (signal: AbortSignal) => unknown, inputs: unknown[]): void {
  useEffect(() => {
    const ending = new AbortController();
    void work(ending.signal);
    return () => ending.abort();
  }, inputs);
}

/** `attempt` runs a request once and keeps the API's error message in `problem` until another attempt succeeds. */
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
export function useEditableList<List>(load: () => Promise<List>, because: string | null = null) {
  const list = useSignal<List | null>(null);
  const { problem, attempt } = useRequest();
  const change = (work: () => Promise<unknown>): void =>
    void attempt(async () => {
      await work();
      list.value = await load();
    });
  useEffect(() => change(() => Promise.resolve()), [because]);
  return { list: list.value, problem: problem.value, change };
}

/** Loads data without retrying, and again whenever the inputs change. The previous data stays until it is replaced. */
export function useLoaded<T>(load: (signal: AbortSignal) => Promise<T | null>, inputs: unknown[]) {
  const found = useSignal<Loaded<T>>({ data: null, problem: null });
  const reload = async (signal: AbortSignal): Promise<void> => {
    try {
      const data = await load(signal);
      if (!signal.aborted) found.value = { data, problem: null };
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof Error && 'code' in error)) throw error;
      found.value = { ...found.peek(), problem: error.message };
    }
  };
  useAbortable(reload, inputs);
  return found.value;
}

/**
 * Returns a signal that is aborted when the component is removed. It can cancel a long request, or tell that the user
 * has left the page, so that the result must be shown as a notification instead.
 */
export function useLifetime(): AbortSignal {
  const ending = useMemo(() => new AbortController(), []);
  useEffect(() => () => ending.abort(), []);
  return ending.signal;
}
