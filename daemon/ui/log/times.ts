/**
 * Formats log timestamps in the browser's time zone. It avoids `Intl`, which is too slow for thousands of lines at
 * once.
 */
import { msOf } from './rows.ts';

const two = (value: number): string => String(value).padStart(2, '0');

/** Formats a time with milliseconds, such as '14:02:11.034'. */
export function formatTimeWithMs(at: string): string {
  const then = new Date(msOf(at));
  const ms = String(then.getMilliseconds()).padStart(3, '0');
  return `${formatTime(at)}.${ms}`;
}

/** Formats a time with seconds, such as '14:02:11'. */
export function formatTime(at: string): string {
  const then = new Date(msOf(at));
  return `${two(then.getHours())}:${two(then.getMinutes())}:${two(then.getSeconds())}`;
}

/** Returns the local date of a timestamp, for checking whether two timestamps are on the same day. */
export function dayOf(at: string): string {
  const then = new Date(msOf(at));
  return `${then.getFullYear()}-${two(then.getMonth() + 1)}-${two(then.getDate())}`;
}

/** Formats a date for a heading, such as 'Sunday, 20 December'. */
export function formatDay(at: string): string {
  return new Date(msOf(at)).toLocaleDateString('en-GB', {
    weekday: 'long',
    day: 'numeric',
    month: 'long',
  });
}
