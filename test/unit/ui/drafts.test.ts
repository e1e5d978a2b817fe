import { afterAll, beforeEach, expect, test } from 'vitest';
import { withoutSecrets } from '../../../daemon/ui/add/secrets.ts';
import { FakeStorage } from './fake-storage.ts';

function resetStorage() {
  Object.defineProperty(globalThis, 'sessionStorage', {
    value: new FakeStorage(),
    configurable: true,
  });
}

// The module reads the storage when it is loaded.
resetStorage();
const { discard, draft, exportDrafts, importDrafts } =
  await import('../../../daemon/ui/data/drafts.ts');

beforeEach(() => {
  resetStorage();
  discard('');
});

afterAll(() => Reflect.deleteProperty(globalThis, 'sessionStorage'));

test('keeps secrets in memory but never stores or exports them', () => {
  const env = draft('env', '', withoutSecrets);
  env.value = 'LEVEL=info\nDB_PASSWORD=hunter2';
  expect(draft('env').value).toContain('hunter2');
  const left = exportDrafts().text;
  expect(left).toContain('LEVEL=info');
  expect(left).not.toContain('hunter2');
  expect(JSON.stringify(sessionStorage)).not.toContain('hunter2');
});

test('removes a value from the stored draft as soon as the user names it as a secret', () => {
  const names = draft('names');
  const text = draft('text', '', (typed) => withoutSecrets(typed, [names.value]));
  text.value = 'LICENSE: hunter2';
  expect(exportDrafts().text).toContain('hunter2');
  names.value = 'LICENSE';
  expect(exportDrafts().text).not.toContain('hunter2');
});

test('exports a draft to another host, and removes it when it is discarded', () => {
  draft('new.name').value = 'mail';
  const left = exportDrafts().text;
  discard('new.');
  expect([draft('new.name').value, exportDrafts().text]).toEqual(['', null]);
  discard('new.');
  importDrafts(left);
  expect(draft('new.name').value).toBe('mail');
});

test('updates an open field from imported drafts, and ignores malformed ones', () => {
  const field = draft('new.name');
  importDrafts('[["new.name","mail"],["new.role"],7]');
  expect([field.value, draft('new.role').value]).toEqual(['mail', '']);
  importDrafts('[["new.na');
  expect(field.value).toBe('mail');
});

test('keeps a draft in memory if it does not fit in browser storage, and preserves the last stored version', () => {
  const field = draft('file');
  field.value = 'short';
  const long = 'x'.repeat(FakeStorage.charsMax + 1);
  field.value = long;
  expect(field.value).toBe(long);
  expect(exportDrafts()).toEqual({ text: '[["file","short"]]', areTooLong: false });
  field.value = 'x'.repeat(100_000);
  expect(exportDrafts()).toEqual({ text: null, areTooLong: true });
});
