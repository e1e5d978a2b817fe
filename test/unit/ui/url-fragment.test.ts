/** Tests what a link can change without the user's consent. */
import { afterAll, beforeEach, expect, test } from 'vitest';
import { FakeStorage } from './fake-storage.ts';

const location = { pathname: '/ui/', search: '', hash: '' };
const provide = (name: string, value: unknown) =>
  Object.defineProperty(globalThis, name, { value, configurable: true });
for (const name of ['sessionStorage', 'localStorage']) provide(name, new FakeStorage());
provide('location', location);
provide('history', { replaceState: () => undefined });
provide('addEventListener', () => undefined);
const { discard, draft } = await import('../../../daemon/ui/data/drafts.ts');
const { begin, session } = await import('../../../daemon/ui/data/session.ts');
const { followFragment } = await import('../../../daemon/ui/data/url-fragment.ts');

// Other test files share these modules.
beforeEach(() => {
  discard('');
  session.value = null;
});

afterAll(() => {
  for (const name of ['history', 'addEventListener', 'confirm'])
    Reflect.deleteProperty(globalThis, name);
});

function open(hash: string, isConfirmed: boolean): void {
  location.hash = hash;
  provide('confirm', () => isConfirmed);
  followFragment();
}

test('a link fills in a form only after a confirmation', () => {
  open('#drafts=[["file","text"]]', false);
  expect(draft('file').value).toBe('');
  open('#drafts=[["file","text"]]', true);
  expect(draft('file').value).toBe('text');
});

test("a display link needs a confirmation only to replace an operator's session", () => {
  open('#display=hall', false);
  expect(session.value?.token).toBe('hall');
  begin({ token: 'own', operator: 'anna', session: 'own', expiresAt: '' });
  open('#display=junk', false);
  expect(session.value?.token).toBe('own');
  open('#display=hall', true);
  expect(session.value?.token).toBe('hall');
});
