/** A side panel next to the log that shows the activity on all hosts around a given time. */
import { useEffect, useRef } from 'preact/hooks';
import { callApi } from '../data/api.ts';
import { formatTime } from '../log/times.ts';
import { Problem } from '../parts/status.tsx';
import { at as addressOf } from '../route.ts';
import type { ActivityPage, ActivityQuery } from './entry.ts';
import { MinuteList, UnreachableHosts } from './minute-list.tsx';
import { CloseButton } from '../parts/buttons.tsx';
import { matchesFilter, type ActivityFilter } from './minutes.ts';
import { useLoaded, type Loaded } from '../data/requests.ts';

interface ActivityPanelProps {
  readonly at: string;
  readonly onClose: () => void;
}

export function ActivityPanel({ at, onClose }: ActivityPanelProps) {
  const loaded = useLoaded((signal) => fetchActivity({ at }, signal), [at]);
  const place = useRef<HTMLElement>(null);
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus({ preventScroll: true }), [at]);
  // Scroll the panel into view. On small screens it appears below the log, and it grows when its content loads.
  useEffect(() => place.current?.scrollIntoView({ block: 'nearest' }), [loaded]);
  return (
    <aside ref={place} class="moment" aria-label={`Activity around ${formatTime(at)}`}>
      <div class="title">
        <h3 ref={heading} tabIndex={-1}>
          Activity around {formatTime(at)}, on all hosts
        </h3>
        <CloseButton onClick={onClose} />
      </div>
      <ActivityRows {...loaded} />
      <a href={addressOf(['activity'], { at })}>View in Activity</a>
    </aside>
  );
}

/** The message to show when the filters hide all entries. */
export const noMatches = 'No activity matches the filters.';

export function ActivityRows(props: Loaded<ActivityPage> & { readonly filter?: ActivityFilter }) {
  const { data: found, problem, filter } = props;
  if (problem !== null) return <Problem text={problem} />;
  if (found === null) return <p class="muted">Loading activity…</p>;
  const rows = found.rows.filter((row) => filter === undefined || matchesFilter(row, filter));
  const none = found.rows.length === 0 ? 'No activity was recorded in this minute.' : noMatches;
  return (
    <>
      {rows.length === 0 && <p class="muted">{none}</p>}
      <MinuteList rows={rows} />
      {found.leftOut > 0 && <p class="muted">{found.leftOut} more entries are not shown</p>}
      <UnreachableHosts hosts={found.unheard} />
    </>
  );
}

/** The maximum number of configuration changes whose values are fetched in one request. */
const changesWithValuesMax = 500;

export async function fetchActivity(
  asked: ActivityQuery,
  signal: AbortSignal,
): Promise<ActivityPage> {
  const moment = await callApi('cluster/moment', asked, { signal });
  const edits = moment.rows.filter(({ what }) => what === 'edit').length;
  const valued = { values: true, before: moment.until, max: Math.min(edits, changesWithValuesMax) };
  const history = edits === 0 ? [] : await callApi('history/ls', valued, { signal });
  const byHash = new Map(history.map((row) => [row.hash, row]));
  const rows = moment.rows.map((row) => ({ ...row, edit: byHash.get(row.hash ?? '') ?? null }));
  return { ...moment, rows: rows.toReversed() };
}
