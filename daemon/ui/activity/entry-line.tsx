/** One entry in the activity list. A configuration change also shows the old and new values and an Undo button. */
import pencil from 'icon:pencil';
import { Undo } from '../actions/undo.tsx';
import { formatChanges } from '../parts/format-changes.ts';
import { Icon } from '../parts/icon.tsx';
import { capitalizeMessage } from '../parts/sentence.ts';
import { StatusIcon } from '../parts/status-icon.tsx';
import type { Tone } from '../parts/tone.ts';
import { formatTime } from '../log/times.ts';
import type { ActivityEntry } from './entry.ts';
import type { MergedEntry } from './minutes.ts';

const changesShown = 3;

const tones: Readonly<Record<ActivityEntry['severity'], Tone>> = {
  info: 'idle',
  warn: 'warn',
  alarm: 'bad',
};

export function EntryLine({ told }: { readonly told: MergedEntry }) {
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
      {severity === 'info' ? (
        <span class="sign" />
      ) : (
        <StatusIcon tone={tones[severity]} word={severity === 'alarm' ? 'Critical' : 'Warning'} />
      )}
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
  const words = formatChanges(edit?.changes ?? []);
  const more = Math.max(0, words.length - changesShown) + (edit?.more ?? 0);
  return (
    <>
      <span class="sign tone-busy">
        <Icon shapes={pencil} label="Changed" />
      </span>
      <div class="what">
        <b>{operator}</b> {text}
        {words.slice(0, changesShown).map((change) => (
          <p key={change} class="muted">
            {change}
          </p>
        ))}
        {more > 0 && (
          <p class="muted">
            and {more} more {more === 1 ? 'change' : 'changes'}
          </p>
        )}
      </div>
      {edit !== null && <Undo edit={edit} />}
    </>
  );
}
