/**
 * The current time according to the connected host, updated every second. Relative times such as "5 min ago" use it, so
 * they are correct even if the browser's clock is wrong.
 */
import { signal } from '@preact/signals';

let aheadMs = 0;
export const nowMs = signal(Date.now());

export function syncClock(at: string): void {
  aheadMs = Date.parse(at) - Date.now();
  nowMs.value = Date.parse(at);
}

setInterval(() => {
  if (!document.hidden) nowMs.value = Date.now() + aheadMs;
}, 1_000);
