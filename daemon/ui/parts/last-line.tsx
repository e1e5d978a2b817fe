/**
 * Shows the last log line of a failing service, so that the cause is visible without a click. The line is reloaded when
 * the reported problem changes.
 */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { ApiError } from '../data/api.ts';
import { store } from '../data/store.ts';
import { isEnd } from '../log/rows.ts';
import { readPast } from '../log/source.ts';
import { lastLineBeforeExit } from './line-before-exit.ts';
import { toneOfWork } from './tone.ts';

/** Fetch several lines, because the last one may be empty. */
const linesAsked = 5;

export function LastLine({ service, of }: { readonly service: string; readonly of: string }) {
  const line = useSignal<string | null>(null);
  useEffect(() => {
    const ending = new AbortController();
    void lastLineOf(service, ending.signal).then((found) => {
      if (!ending.signal.aborted) line.value = found;
    });
    return () => ending.abort();
  }, [service, of]);
  return line.value === null ? null : <p class="output">{line.value}</p>;
}

/** Returns the last log line of the failing instance, or null if there is no output or the log is unavailable. */
async function lastLineOf(service: string, signal: AbortSignal): Promise<string | null> {
  const { marks = [] } = store.services.row(service) ?? {};
  const tones = marks.map(({ condition }) => toneOfWork(condition));
  const failing = marks.find(
    ({ host }, i) => host !== null && ['bad', 'warn'].includes(tones[i] ?? ''),
  );
  // If only healthy instances are running, for example because the missing one could not be placed on any host, their
  // output does not explain the problem.
  if (failing === undefined && tones.includes('ok')) return null;
  const choice = { service, instance: failing?.slot ?? null };
  const read = async (attempt: number | null) =>
    (await readPast({ ...choice, attempt }, { tail: linesAsked }, signal)).rows;
  try {
    const newest = await read(null);
    // An instance in a crash loop may have written more lines since its restart, so read the log of its previous run
    // instead.
    const hasRestarted =
      failing !== undefined && toneOfWork(failing.condition) === 'bad' && !newest.some(isEnd);
    return (hasRestarted ? lastLineBeforeExit(await read(1)) : null) ?? lastLineBeforeExit(newest);
  } catch (error) {
    // Ignore API errors here. The service's page explains why the log is unavailable.
    if (signal.aborted || error instanceof ApiError) return null;
    throw error;
  }
}
