import { afterAll, expect, test } from 'vitest';
import { FakeStorage } from './fake-storage.ts';

Object.defineProperty(globalThis, 'sessionStorage', {
  value: new FakeStorage(),
  configurable: true,
});
const { add, fields, fileNow, fingerprint } = await import('../../../daemon/ui/add/new-file.ts');
afterAll(() => Reflect.deleteProperty(globalThis, 'sessionStorage'));

const bring = (name: string, text: string): Promise<void> =>
  add(Promise.resolve([[name, new File([text], name)]]));

test('invalidates the plan when a file is replaced by another with the same name and size', async () => {
  fields().text.value =
    'services:\n  web: { image: nginx, volumes: ["./app.conf:/etc/app.conf"] }\n';
  await bring('app.conf', 'port=8080');
  const looked = fingerprint(fileNow());
  expect(fingerprint(fileNow())).toBe(looked);
  await bring('app.conf', 'port=8081');
  expect(fileNow().beside).toHaveLength(1);
  expect(fingerprint(fileNow())).not.toBe(looked);
});
