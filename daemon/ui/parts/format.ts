/** Formats durations, sizes and values, and API messages, which start in lowercase and have no final period. */
import { untracked } from '@preact/signals';
import { afterName } from '../../../crdt/reason.ts';
import { store } from '../data/store.ts';
import type { OperatorRow } from '../../answers/operator.ts';

/** Formats a duration, such as '14 s', '2 min', '3 h' or '5 days'. */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 100) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 100) return `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.round(hours / 24)} days`;
}

/** Formats a size in bytes, such as '7.5 GB' or '512 MB'. */
export function size(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 2 ** (10 * power);
  return `${value < 10 && power > 1 ? Number(value.toFixed(1)) : Math.round(value)} ${units[power]}`;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Capitalizes a message, unless it starts with a case-sensitive name, such as that of a service, host or file. */
export function capitalizeMessage(text: string): string {
  const word = /^[a-z]+(?=[,:]? |$)/.exec(text)?.[0];
  if (word === undefined) return text;
  const isName = untracked(() =>
    [store.services, store.hosts].some((table) => table.all().some(({ name }) => name === word)),
  );
  return isName ? text : capitalize(text);
}

export function sentence(text: string): string {
  return `${capitalizeMessage(text)}.`;
}

/**
 * Removes the instance and host from the start of a status message when the table row already shows them. For example,
 * 'mail-1 on h2 exited 3 times' becomes 'Exited 3 times'.
 */
export function shortenCause(
  cause: string,
  { instance, host }: { instance: string; host: string },
): string {
  const rest = afterName(cause, `${instance} on ${host} `) ?? afterName(cause, `${instance} `);
  return rest === null ? cause : capitalize(rest);
}

/** Matches characters of right-to-left scripts, from Hebrew to Arabic, including their presentation forms. */
const fromRight = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/;
/**
 * Unicode isolate characters. The browser determines the direction of the text between them independently of its
 * surroundings.
 */
const [isolate, isolateEnd] = ['\u2068', '\u2069'];

/**
 * Formats a desired-state value for display, using JSON for anything but strings. Right-to-left text is isolated,
 * because it would otherwise reverse the order of `old → new`.
 */
export function formatValue(value: unknown, charsMax = Infinity): string {
  const text = stringify(value);
  const short = text.length > charsMax ? `${text.slice(0, charsMax)}…` : text;
  return fromRight.test(short) ? `${isolate}${short}${isolateEnd}` : short;
}

function stringify(value: unknown): string {
  if (value === null || value === undefined) return '(not set)';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

export function formatRights(rights: OperatorRow['rights']): string {
  return rights
    .map(
      ({ right, project, env }) =>
        `${project === undefined ? right : `project ${project}`} in ${env ?? 'all environments'}`,
    )
    .join(', ');
}
