import { capitalize } from './sentence.ts';

/**
 * Removes the instance and host from the start of a status message when the table row already shows them. For example,
 * 'mail-1 on h2 exited 3 times' becomes 'Exited 3 times'.
 */
export function shortenCause(
  cause: string,
  { instance, host }: { instance: string; host: string },
): string {
  for (const begin of [`${instance} on ${host} `, `${instance} `])
    if (cause.startsWith(begin)) return capitalize(cause.slice(begin.length));
  return cause;
}
