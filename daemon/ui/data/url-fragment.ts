/**
 * Handles the URL fragment, which is never sent to a server or logged. It can contain a one-time login code, a wall
 * display's token, or drafts from another host's web UI. The fragment is removed from the URL before anything else
 * runs.
 */
import { signal } from '@preact/signals';
import { ApiError, callApi } from './api.ts';
import { importDrafts } from './drafts.ts';
import { page } from './base-path.ts';
import { begin, beginDisplay, session } from './session.ts';

const draftsQuestion =
  'This link fills in forms with unsaved input. Accept it only if you have just switched here from another host of this cluster.';
const displayQuestion =
  'This link replaces your session in this tab with a wall display. Continue?';

/** The error message if the login code was rejected, or null. */
export const loginCodeError = signal<string | null>(null);
/** The code from a new operator's invitation link. */
export const enrollmentCode = signal<string | null>(null);
/** True while a login code is being verified. */
export const isRedeemingCode = signal(false);

/** Processes the fragment now and whenever it changes. Opening a login link in an existing tab does not reload the page. */
export function followFragment(): void {
  takeFragment();
  addEventListener('hashchange', takeFragment);
}

function takeFragment(): void {
  const given = new URLSearchParams(location.hash.slice(1));
  if (location.hash !== '') history.replaceState(null, '', location.pathname + location.search);
  const drafts = given.get('drafts');
  if (drafts !== null && confirm(draftsQuestion)) importDrafts(drafts);
  const display = given.get('display');
  const isOnWall = location.pathname === `${page}kiosk` && session.peek() === null;
  const isLoggedIn = (session.peek()?.operator ?? '') !== '';
  if (isOnWall || (display !== null && (!isLoggedIn || confirm(displayQuestion))))
    beginDisplay(display);
  enrollmentCode.value = given.get('enroll');
  const code = given.get('code');
  if (code !== null) void redeem(code);
}

async function redeem(code: string): Promise<void> {
  isRedeemingCode.value = true;
  loginCodeError.value = null;
  try {
    begin(await callApi('operator/redeem', { code }));
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    loginCodeError.value = error.message;
  } finally {
    isRedeemingCode.value = false;
  }
}
