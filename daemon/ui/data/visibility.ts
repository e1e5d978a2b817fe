/**
 * Tracks whether the browser tab is visible. Streams pause shortly after the tab is hidden and resume when it is shown
 * again.
 */
import { computed, signal } from '@preact/signals';
import { hasEnded, session } from './session.ts';

const hiddenMsMax = 30_000;

const isHidden = signal(document.hidden);
let hidden: ReturnType<typeof setTimeout> | undefined;
document.addEventListener('visibilitychange', () => {
  clearTimeout(hidden);
  if (!document.hidden) isHidden.value = false;
  else hidden = setTimeout(() => (isHidden.value = true), hiddenMsMax);
});

/** Whether streams should run, which requires a valid session and a visible tab. */
export const isPageActive = computed(
  () => session.value !== null && !hasEnded.value && !isHidden.value,
);
