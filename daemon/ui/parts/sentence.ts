/** Formats API messages, which start in lowercase and have no final period, for display. */
import { untracked } from '@preact/signals';
import { afterName } from '../../../crdt/reason.ts';
import { store } from '../data/store.ts';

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

/** Capitalizes a message and adds a final period. */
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
