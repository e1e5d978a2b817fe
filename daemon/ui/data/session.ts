/**
 * The login session. The token is stored per browser tab and sent in a header. A cookie is not used, because browsers
 * would send it to every port of the host, including ports served by containers.
 */
import { signal } from '@preact/signals';
import { saveToStorage } from './browser-storage.ts';
import type { LoginAnswer } from '../../answers/operator.ts';

export interface Session extends Required<LoginAnswer> {
  /** Set if the person has no passphrase here, and so cannot approve. */
  readonly isSingleSignOn?: true;
}

const place = 'trellis.session';
const displayPlace = 'trellis.display';
const namePlace = 'trellis.operator';

export const session = signal(
  JSON.parse(sessionStorage.getItem(place) ?? 'null') as Session | null,
);
/** Whether the session ended while the page was open. Form input is preserved while the user logs in again. */
export const hasEnded = signal(false);

/**
 * Starts the session of a wall display, a read-only status screen that needs no login. `given` is the token from the
 * URL, or null to use the stored token after a browser restart.
 */
export function beginDisplay(given: string | null): void {
  const token = given ?? localStorage.getItem(displayPlace);
  if (token === null) return;
  saveToStorage(localStorage, displayPlace, token);
  session.value = { token, operator: '', session: '', expiresAt: '' };
  hasEnded.value = false;
}

export function begin(login: LoginAnswer & Pick<Session, 'isSingleSignOn'>): void {
  const next = { token: '', ...login };
  saveToStorage(sessionStorage, place, JSON.stringify(next));
  if (!next.isSingleSignOn) saveToStorage(localStorage, namePlace, next.operator);
  session.value = next;
  hasEnded.value = false;
}

/**
 * Marks a session as ended. Does nothing if `ended` is no longer the current session, because a late response can
 * arrive after the user has logged in again.
 */
export function end(ended: Session | null): void {
  if (session.peek() !== ended) return;
  if (ended?.token === localStorage.getItem(displayPlace)) localStorage.removeItem(displayPlace);
  sessionStorage.removeItem(place);
  hasEnded.value = session.value !== null;
}

/** Clears the session and all drafts, and reloads the page so that no secrets remain in memory. */
export function forget(): void {
  sessionStorage.clear();
  session.value = null;
  hasEnded.value = false;
  location.reload();
}

export function lastOperator(): string {
  return localStorage.getItem(namePlace) ?? '';
}
