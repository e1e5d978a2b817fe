/**
 * Fetches data that is not part of the web UI's stream of live updates. Failed requests are retried, because the data
 * would otherwise be missing until the user reloads the page.
 */
import { signal, type ReadonlySignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { ApiError, call } from './api.ts';
import { hasEnded } from './session.ts';
import { useAbortable } from './requests.ts';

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
 * is null.
 */
export function useAnswer<Data>(
  name: string,
  params: object | null,
  because: string | null = null,
): Answered<Data> {
  const question = JSON.stringify(params);
  // Make no requests while the session is expired. Logging in again triggers a new request.
  const isOut = hasEnded.value;
  const { answer, problem } = useMemo(
    () => ({ answer: signal<Data | null>(null), problem: signal<string | null>(null) }),
    [name, question],
  );
  const load = async (ended: AbortSignal): Promise<void> => {
    if (params === null || isOut) return;
    const ask = (): Promise<Data> => call<Data>(name, params, { signal: ended });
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

/** Waits for the given time, or until the signal is aborted. */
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
