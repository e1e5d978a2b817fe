/**
 * Shows the number of unacknowledged problems in the browser tab's title, and their severity in the tab's icon. The
 * icon is gray while live updates are paused or disconnected.
 */
import { effect } from '@preact/signals';
import type { Finding } from '../answers/finding.ts';
import { isPageActive } from './data/visibility.ts';
import { streamError } from './data/live.ts';
import { page } from './data/base-path.ts';
import { cluster, openFindings } from './data/store.ts';
import bad from './tab-bad.svg';
import ok from './tab-ok.svg';
import unknown from './tab-unknown.svg';
import warn from './tab-warn.svg';

effect(() => {
  const open = openFindings();
  const name = cluster()?.name ?? 'Trellis';
  document.title = open.length === 0 ? name : `(${open.length}) ${name}`;
  const isConnected = isPageActive.value && streamError.value === null && cluster() !== undefined;
  const icon = isConnected ? iconOf(open) : unknown;
  document
    .querySelector('link[rel=icon]')
    ?.setAttribute('href', `${page}${icon.split('/').at(-1)}`);
});

function iconOf(open: readonly Finding[]): string {
  if (open.length === 0) return ok;
  return open.some(({ severity }) => severity === 'bad') ? bad : warn;
}
