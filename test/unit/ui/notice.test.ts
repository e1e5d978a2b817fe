import { afterEach, expect, test } from 'vitest';
import {
  notifyFailure,
  actionNotice,
  isUndoable,
  scheduleDismissal,
  type Later,
} from '../../../daemon/ui/actions/action.ts';

afterEach(() => void (actionNotice.value = null));

const good = { text: 'mail is being restarted', hash: null };

/** Returns a fake timer that the test advances manually. */
function time(): { readonly wait: Later; readonly pass: (ms: number) => void } {
  let nowMs = 0;
  let due: { readonly atMs: number; readonly act: () => void }[] = [];
  return {
    wait: (ms, act) => {
      const one = { atMs: nowMs + ms, act };
      due.push(one);
      return () => void (due = due.filter((other) => other !== one));
    },
    pass: (ms) => {
      const untilMs = nowMs + ms;
      for (;;) {
        const next = due.toSorted((a, b) => a.atMs - b.atMs)[0];
        if (next === undefined || next.atMs > untilMs) break;
        due = due.filter((other) => other !== next);
        nowMs = next.atMs;
        next.act();
      }
      nowMs = untilMs;
    },
  };
}

test('dismisses a success notification automatically, but not while the pointer is over it', () => {
  const { wait, pass } = time();
  actionNotice.value = good;
  let isHeld = true;
  scheduleDismissal(good, () => isHeld, wait);
  pass(60_000);
  expect(actionNotice.value).toBe(good);
  isHeld = false;
  pass(5_000);
  expect(actionNotice.value).toBeNull();
});

test('keeps an error notification open, even when the timer of an earlier notification fires', () => {
  const { wait, pass } = time();
  actionNotice.value = good;
  scheduleDismissal(good, () => false, wait);
  notifyFailure('Restart mail', 'no room on h1');
  const failed = actionNotice.value;
  if (failed !== null) scheduleDismissal(failed, () => false, wait);
  pass(600_000);
  expect(actionNotice.value).toMatchObject({ isProblem: true });
});

test('offers undo only for changes that the host can undo', () => {
  expect(isUndoable({ standing: 1, isUndoable: false })).toBe(false);
  expect(isUndoable({ standing: 1, isUndoable: true })).toBe(true);
  // Older hosts omit `isUndoable`.
  const before = [{ standing: 1 }, { standing: 0 }, {}];
  expect(before.map(isUndoable)).toEqual([true, false, false]);
});
