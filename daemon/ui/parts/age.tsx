/** Shows the time elapsed since a timestamp, with the exact time as a tooltip. */
import { nowMs } from '../data/clock.ts';
import { duration } from './format.ts';

export function Age({ of }: { readonly of: string }) {
  const { value } = nowMs;
  return (
    <time dateTime={of} title={new Date(of).toLocaleString()}>
      {duration(value - Date.parse(of))}
    </time>
  );
}

/** Shows a time such as '14:02', and includes the date if it is not today. */
export function Clock({ of }: { readonly of: string }) {
  const then = new Date(of);
  const isToday = then.toDateString() === new Date(nowMs.peek()).toDateString();
  const time = timeOfDay(then);
  return (
    <time dateTime={of} title={then.toLocaleString()}>
      {isToday
        ? time
        : `${then.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })} ${time}`}
    </time>
  );
}

export function timeOfDay(date: Date): string {
  return date.toLocaleTimeString('en-GB', { hour: '2-digit', minute: '2-digit' });
}

/** A phrase such as 'Last seen 5 min ago'. Returns null if there is no time. */
export function ago(what: string, at: string | null | undefined) {
  return at ? [`${what} `, <Age of={at} />, ' ago'] : null;
}
