/** Tests which API errors end a session, and how failed streams are handled. */
import { afterAll, beforeEach, expect, test } from 'vitest';
import { FakeStorage } from './fake-storage.ts';

// Stub the browser globals before importing, because the modules read the session when they load.
const real = { fetch };
for (const name of ['sessionStorage', 'localStorage'])
  Object.defineProperty(globalThis, name, { value: new FakeStorage(), configurable: true });
Object.defineProperty(globalThis, 'location', { value: { pathname: '/ui/' }, configurable: true });
const { ApiError, callApi } = await import('../../../daemon/ui/data/api.ts');
const { begin, hasEnded } = await import('../../../daemon/ui/data/session.ts');

let answer: () => Promise<Response>;

beforeEach(() => {
  Object.assign(globalThis, { fetch: () => answer() });
  begin(login('first'));
});
afterAll(() => {
  Object.assign(globalThis, real);
  for (const name of ['sessionStorage', 'localStorage', 'location'])
    Reflect.deleteProperty(globalThis, name);
});

const login = (token: string) => ({ token, operator: 'anna', session: token, expiresAt: '' });
const refusal = (code: string): Response =>
  Response.json({ error: { code, message: code, details: {} } }, { status: 401 });

test('ends the session when its own request is rejected, but not on a late response to an older session', async () => {
  const late = Promise.withResolvers<Response>();
  answer = () => late.promise;
  const asked = callApi('host/ls', {});
  begin(login('second'));
  late.resolve(refusal('LOGIN_REQUIRED'));
  await expect(asked).rejects.toBeInstanceOf(ApiError);
  expect([hasEnded.value, sessionStorage.getItem('trellis.session')]).toEqual([
    false,
    expect.stringContaining('second'),
  ]);
  answer = async () => refusal('LOGIN_REQUIRED');
  await expect(callApi('host/ls', {})).rejects.toBeInstanceOf(ApiError);
  expect([hasEnded.value, sessionStorage.getItem('trellis.session')]).toEqual([true, null]);
});

test('keeps the session when a login link is rejected', async () => {
  answer = async () => refusal('LOGIN_LINK_REFUSED');
  await expect(callApi('operator/redeem', { code: 'x' })).rejects.toBeInstanceOf(ApiError);
  expect(hasEnded.value).toBe(false);
});

test('closes a stream when its handler throws', async () => {
  let isOpen = true;
  const lines = new ReadableStream<Uint8Array>({
    start: (stream) => stream.enqueue(new TextEncoder().encode('{"type":"data","data":1}\n')),
    cancel: () => void (isOpen = false),
  });
  answer = async () => new Response(lines, { headers: { 'content-type': 'application/x-ndjson' } });
  const onData = (): void => {
    throw new RangeError('a fault of the page');
  };
  await expect(callApi('cluster/live', {}, { onData })).rejects.toBeInstanceOf(RangeError);
  expect(isOpen).toBe(false);
});

test('reports a truncated response as NO_ANSWER', async () => {
  answer = async () =>
    new Response('[{"name":', { headers: { 'content-type': 'application/json' } });
  await expect(callApi('host/ls', {})).rejects.toMatchObject({ code: 'NO_ANSWER', status: 200 });
});
