/**
 * The activity view, which lists events and configuration changes from all hosts, newest first. If the URL contains a
 * time, only that minute is shown.
 */
import { useComputed, useSignal, useSignalEffect } from '@preact/signals';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { ActivityFeed, entriesMax } from '../activity/activity-feed.ts';
import { ActivityRows, fetchActivity, noMatches } from '../activity/activity-panel.tsx';
import { MinuteList, UnreachableHosts } from '../activity/minute-list.tsx';
import { matchesFilter, type ActivityFilter } from '../activity/minutes.ts';
import { nowMs } from '../data/clock.ts';
import { useLifetime, useLoaded, useRequest } from '../data/requests.ts';
import { cluster, store } from '../data/store.ts';
import { isPageActive } from '../data/visibility.ts';
import { formatDay, formatTime } from '../log/times.ts';
import { Problem } from '../parts/status.tsx';
import { at as addressOf, route, validTime, setQuery } from '../route.ts';
import { ButtonLink } from '../parts/links.tsx';
import { Button } from '../parts/buttons.tsx';
import { Filter, NameChoice } from '../parts/filters.tsx';
import { Check } from '../parts/forms.tsx';
import { PageHead } from '../parts/page.tsx';

export default function Activity() {
  const { query } = route.value;
  const at = validTime(query.get('at'));
  const until = validTime(query.get('until'));
  if (at !== null) return <SingleMinute at={at} />;
  return <List key={until} until={until} />;
}

function SingleMinute({ at }: { readonly at: string }) {
  const { query } = route.value;
  const filter = filterIn(query);
  // Keep the filters when moving to another minute.
  const step = (minutes: number): string =>
    addressOf(['activity'], {
      ...Object.fromEntries(query),
      at: new Date(Date.parse(at) + minutes * 60_000).toISOString(),
    });
  return (
    <>
      <PageHead title={`Activity around ${formatTime(at)}`}>
        <span class="muted">{formatDay(at)}</span>
        <div class="buttons">
          <ButtonLink href={step(-1)}>Previous minute</ButtonLink>
          <ButtonLink href={step(1)}>Next minute</ButtonLink>
          <ButtonLink href={addressOf(['activity'])}>All activity</ButtonLink>
        </div>
      </PageHead>
      <ActivityFilters filter={filter} />
      <section class="card activity">
        <MinuteActivity key={at} at={at} filter={filter} />
      </section>
    </>
  );
}

function MinuteActivity({ at, filter }: { readonly at: string; readonly filter: ActivityFilter }) {
  const loaded = useLoaded((signal) => fetchActivity({ at }, signal), []);
  return <ActivityRows {...loaded} filter={filter} />;
}

function List({ until }: { readonly until: string | null }) {
  const feed = useMemo(
    () => new ActivityFeed({ load: fetchActivity, nowMs: () => nowMs.peek(), until }),
    [],
  );
  const { problem, attempt } = useRequest();
  const signal = useLifetime();
  const older = (): void => void attempt(() => feed.older(signal), signal);
  useActivityUpdates(() => void attempt(() => feed.newer(signal), signal));
  const filter = filterIn(route.value.query);
  const rows = feed.rows.value.filter((row) => matchesFilter(row, filter));
  return (
    <>
      <PageHead title="Activity">
        {until !== null && (
          <span class="muted">
            Up to {formatTime(until)}, {formatDay(until)}
          </span>
        )}
        {until !== null && <a href={addressOf(['activity'])}>Jump to latest</a>}
      </PageHead>
      <ActivityFilters filter={filter} />
      <section class="card activity">
        <UnreachableHosts hosts={feed.unheard.value} />
        <MinuteList rows={rows} />
        <Problem text={problem.value} />
        <End feed={feed} count={rows.length} isFailed={problem.value !== null} onMore={older} />
      </section>
    </>
  );
}

/**
 * Calls the callback when there may be new activity: an event, a change in a service's status, or a configuration
 * change.
 */
function useActivityUpdates(onUpdate: () => void): void {
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  useSignalEffect(() => {
    // These calls subscribe the effect to the data.
    store.events.all();
    store.services.all();
    cluster();
    if (!isPageActive.value) return;
    timer.current ??= setTimeout(() => {
      timer.current = undefined;
      onUpdate();
    }, refreshMsMin);
  });
  useEffect(() => () => clearTimeout(timer.current), []);
}

/** The minimum time between refreshes, because each refresh queries every host. */
const refreshMsMin = 3_000;

interface EndProps {
  readonly feed: ActivityFeed;
  readonly count: number;
  readonly isFailed: boolean;
  readonly onMore: () => void;
}

/** The end of the activity list. It loads older entries when it scrolls into view, unless the last request failed. */
function End({ feed, count, isFailed, onMore }: EndProps) {
  const element = useRef<HTMLDivElement>(null);
  const isSeen = useSignal(false);
  const isWanted = useComputed(
    () => isSeen.value && feed.hasOlder.value && !feed.isLoading.value && isPageActive.value,
  ).value;
  useEffect(() => {
    const observer = new IntersectionObserver(
      (entries) => (isSeen.value = entries.some((entry) => entry.isIntersecting)),
      { rootMargin: '600px' },
    );
    if (element.current !== null) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    if (isWanted && !isFailed) onMore();
  }, [isWanted, isFailed]);
  const all = feed.rows.value;
  return (
    <div ref={element} class="activity-end muted">
      {feed.isLoading.value && 'Loading activity…'}
      {isFailed && <Button onClick={onMore}>Retry</Button>}
      {!feed.hasOlder.value && all.length < entriesMax && endOfListMessage(all.length, count)}
      {!feed.hasOlder.value && all.length >= entriesMax && (
        <a href={addressOf(['activity'], { until: all.at(-1)?.at ?? '' })}>
          {all.length.toLocaleString('en-GB')} entries shown. Continue from{' '}
          {formatTime(all.at(-1)?.at ?? '')}
        </a>
      )}
    </div>
  );
}

function endOfListMessage(all: number, shown: number): string {
  if (all === 0) return 'No activity yet.';
  return shown === 0 ? noMatches : 'No older activity.';
}

/** The filter controls of the activity list. Their values are stored in the URL. */
function filterIn(query: URLSearchParams): ActivityFilter {
  return {
    words: query.get('find') ?? '',
    host: query.get('host') ?? '',
    service: query.get('service') ?? '',
    isPeople: query.has('people'),
  };
}

function ActivityFilters({ filter }: { readonly filter: ActivityFilter }) {
  return (
    <search class="filters">
      <Filter label="Search activity" hint="text, operator, value" />
      <NameChoice of="host" />
      <NameChoice of="service" />
      <Check
        word="Operator changes only"
        isOn={filter.isPeople}
        onChange={(isOn) => setQuery({ people: isOn ? '1' : null })}
      />
    </search>
  );
}
