/** Shows activity grouped by minute. Routine events are collapsed. */
import pencil from 'icon:pencil';
import { dayOf, formatDay, formatTime } from '../log/times.ts';
import { keyOf, type ActivityEntry } from './entry.ts';
import { groupByMinute, type Minute, type MergedEntry } from './minutes.ts';
import { Undo } from '../actions/undo.tsx';
import { Icon } from '../parts/icon.tsx';
import { capitalizeMessage } from '../parts/format.ts';
import { StatusIcon, Warning } from '../parts/status.tsx';
import { count } from '../../../crdt/listed.ts';
import type { UnheardHost } from '../../answers/unheard-host.ts';
import { ChangedFields } from '../parts/edits.tsx';

export function MinuteList({ rows }: { readonly rows: readonly ActivityEntry[] }) {
  const minutes = groupByMinute(rows);
  return minutes.map((minute, i) => (
    <section key={minute.at} class="minute">
      {dayOf(minute.at) !== dayOf(minutes[i - 1]?.at ?? new Date().toISOString()) && (
        <h2 class="day">{formatDay(minute.at)}</h2>
      )}
      <h2>{formatTime(minute.at).slice(0, 5)}</h2>
      <MinuteRows minute={minute} />
    </section>
  ));
}

function MinuteRows({ minute: { told, routine } }: { readonly minute: Minute }) {
  const line = (one: MergedEntry) => <EntryLine key={keyOf(one.row)} told={one} />;
  return (
    <div>
      <ul>{told.map(line)}</ul>
      {routine.length > 0 && (
        <details class="routine">
          <summary>{count(routine.length, 'routine event')} from Trellis</summary>
          <ul>{routine.map(line)}</ul>
        </details>
      )}
    </div>
  );
}

/** One entry in the activity list. A configuration change also shows the old and new values and an Undo button. */
function EntryLine({ told }: { readonly told: MergedEntry }) {
  const { row } = told;
  return (
    <li class={`happening ${row.what}`}>
      <time dateTime={row.at} title={new Date(row.at).toLocaleString()}>
        <span class="minute-part">{formatTime(row.at).slice(0, 5)}</span>
        {formatTime(row.at).slice(5)}
      </time>
      {row.what === 'edit' ? <Edit row={row} /> : <Event {...told} />}
    </li>
  );
}

function Event({ row, hosts, again }: MergedEntry) {
  const { severity, text } = row;
  return (
    <>
      {severity === 'info' && <span class="sign" />}
      {severity === 'warn' && <StatusIcon tone="warn" word="Warning" />}
      {severity === 'alarm' && <StatusIcon tone="bad" word="Critical" />}
      <span class="what">
        {capitalizeMessage(text)}
        {again !== null && (
          <span class="muted">
            {' '}
            · {again.count} times since {formatTime(again.since)}
          </span>
        )}
      </span>
      <span class="muted">{hosts.join(', ')}</span>
    </>
  );
}

function Edit({ row }: { readonly row: ActivityEntry }) {
  const { operator, text, edit } = row;
  return (
    <>
      <span class="sign tone-busy">
        <Icon shapes={pencil} label="Changed" />
      </span>
      <div class="what">
        <b>{operator}</b> {text}
        {edit !== null && <ChangedFields edit={edit} />}
      </div>
      {edit !== null && <Undo edit={edit} />}
    </>
  );
}

/** Warns about hosts that did not respond, so that missing entries are not mistaken for a lack of activity. */
export function UnreachableHosts({ hosts }: { readonly hosts: readonly UnheardHost[] }) {
  if (hosts.length === 0) return null;
  return (
    <Warning tone="unknown" word="Missing">
      {hosts.map(({ host, reason }) => `${host} ${reason}`).join('; ')}. Only the most recent exit
      of each container on these hosts is shown.
    </Warning>
  );
}
