/** A hook that creates and runs the `LogFeed` that loads the lines of a log view. */
import { computed } from '@preact/signals';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { ApiError } from '../data/api.ts';
import { isPageActive } from '../data/visibility.ts';
import { nowMs } from '../data/clock.ts';
import { streamError } from '../data/live.ts';
import { store } from '../data/store.ts';
import { LogFeed, type FeedOptions } from './feed.ts';
import { sourceOf, type LogChoice } from './source.ts';
import { sleep } from '../data/requests.ts';

const isConnected = computed(() => streamError.value === null);

export const inBrowser: Omit<FeedOptions, 'source'> = {
  onDraw: (draw) => void requestAnimationFrame(draw),
  wait: sleep,
  nowMs: () => nowMs.peek(),
  wordsOf: (error) => (error instanceof ApiError ? error.message : null),
};

/**
 * Returns a `LogFeed` that loads lines while the log is visible. Selecting another service, instance or container run
 * creates a new feed, but following a link to an already loaded line does not.
 */
export function useFeed(choice: LogChoice, instances: number, at: string | null): LogFeed {
  const { service, instance, attempt } = choice;
  const opened = useRef(at);
  const last = useRef<LogFeed | null>(null);
  const isHere = last.current?.blocks.peek().some(({ rows }) => rows.some((row) => row.at === at));
  if (at !== null && isHere !== true) opened.current = at;
  const feed = useMemo(
    () => new LogFeed({ ...inBrowser, source: sourceOf(choice, instances) }, opened.current),
    [service, instance, attempt, opened.current],
  );
  last.current = feed;
  const isActive = isPageActive.value;
  // Restart the log stream whenever the connection drops or recovers, because the old stream may hang.
  useEffect(() => {
    if (isActive) void feed.start();
    return () => feed.stop();
  }, [feed, isActive, isConnected.value]);
  const { condition, marks } = store.services.row(service) ?? {};
  useEffect(() => void feed.retry(), [feed, condition, JSON.stringify(marks)]);
  return feed;
}
