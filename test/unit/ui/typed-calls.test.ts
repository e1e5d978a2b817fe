/** Tests that the web UI's calls match the command definitions. The type checker verifies each expected error. */
import { registerHooks } from 'node:module';
import { afterAll, beforeEach, expect, expectTypeOf, test } from 'vitest';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import type { SendInput } from '../../../daemon/ui/data/api.ts';
import type * as Requests from '../../../daemon/ui/data/requests.ts';
import { FakeStorage } from './fake-storage.ts';

// Stub the browser globals before importing, because the modules read the selected environment when they load.
const real = { fetch };
for (const name of ['sessionStorage', 'localStorage'])
  Object.defineProperty(globalThis, name, { value: new FakeStorage(), configurable: true });
Object.defineProperty(globalThis, 'location', { value: { pathname: '/ui/' }, configurable: true });
sessionStorage.setItem('trellis.environment', 'staging');
// Other test files in this process load the same modules without an environment, so this one needs its own copies.
const copies = registerHooks({
  resolve: (specifier, context, next) => {
    const found = next(specifier, context);
    return found.url.includes('/daemon/ui/') ? { ...found, url: `${found.url}?staging` } : found;
  },
});
const { callApi } = await import('../../../daemon/ui/data/api.ts');
const { sourceOf } = await import('../../../daemon/ui/log/source.ts');
copies.deregister();

const sent = new Map<string, unknown>();

async function host(path: string, { body }: { body: string }): Promise<Response> {
  sent.set(path.slice('/api/v1/'.length), JSON.parse(body));
  if (path !== '/api/v1/calls') return Response.json({});
  const headers = { 'content-type': 'application/x-ndjson' };
  return new Response('{"type":"call","call":"7"}\n{"type":"result","data":{}}\n', { headers });
}

beforeEach(() => {
  Object.assign(globalThis, { fetch: host });
  sent.clear();
});
afterAll(() => {
  Object.assign(globalThis, real);
  for (const name of ['sessionStorage', 'localStorage', 'location'])
    Reflect.deleteProperty(globalThis, name);
});

test('sends the selected environment, except for logins', async () => {
  await callApi('host/ls', {});
  await callApi('operator/whoami', {});
  expect(Object.fromEntries(sent)).toEqual({
    'host/ls': { env: 'staging' },
    'operator/whoami': {},
  });
});

test('a bidirectional call has the environment in its parameters, and not in its input', async () => {
  const opened = Promise.withResolvers<SendInput>();
  const params = { service: 'mail', cmd: ['sh'] };
  await callApi('service/exec', params, { onOpen: opened.resolve });
  const [send, input] = [await opened.promise, { seq: 0, lines: [{ type: 'end' }] }] as const;
  await send(input);
  expect(sent.get('calls')).toEqual({
    group: 'service',
    command: 'exec',
    params: { ...params, env: 'staging' },
  });
  expect(sent.get('calls/7/input')).toEqual(input);
});

test('follows a log in the selected environment', async () => {
  let begun = 0;
  const hooks = {
    onBegin: () => {
      begun++;
    },
    onRow: () => undefined,
    onGap: () => undefined,
  };
  const source = sourceOf({ service: 'mail', instance: null, attempt: null }, 1);
  await source.follow?.(new Map(), hooks, new AbortController().signal);
  expect(sent.get('calls')).toEqual({
    group: 'service',
    command: 'logs',
    params: expect.objectContaining({ env: 'staging' }),
  });
  expect(begun).toBe(1);
});

test('a wrong call does not compile', () => {
  expectTypeOf(async () => {
    const misspelled = { service: 'mail', tial: 5 };
    // @ts-expect-error The operation does not exist.
    await callApi('host/list', {});
    // @ts-expect-error The operation is defined `withoutEnv`.
    await callApi('instance/logs', { instance: 'mail-1' });
    // @ts-expect-error The operation takes no parameters at all.
    await callApi('link/identify', {});
    // @ts-expect-error A required parameter is missing.
    await callApi('service/show', {});
    // @ts-expect-error The parameter has another type.
    await callApi('service/show', { service: 1 });
    // @ts-expect-error The parameter does not exist.
    await callApi('service/logs', misspelled);
    // @ts-expect-error The answer has no such field.
    expectTypeOf((await callApi('plan/show', {})).stepz);
    // @ts-expect-error The messages have no such field.
    await callApi('cluster/live', {}, { onData: (message) => expectTypeOf(message.marc) });
  }).toBeFunction();
});

test('a wrong hook does not compile', () => {
  expectTypeOf(({ useAnswer, usePolled }: typeof Requests) => {
    // @ts-expect-error The operation does not exist.
    useAnswer('host/list', {});
    // @ts-expect-error The parameter does not exist.
    usePolled('host/ls', { hots: 'h1' }, 1_000);
    // @ts-expect-error The answer has no such field.
    expectTypeOf(useAnswer('plan/show', {}).answer.value?.stepz);
    // @ts-expect-error The answer has no such field.
    expectTypeOf(usePolled('plan/show', {}, 1_000).data?.stepz);
  }).toBeFunction();
});

test('a wrong action does not compile', () => {
  const labels = { title: '', word: '', done: '' };
  expectTypeOf<Action[]>([
    { ...labels, call: 'host/drain', params: { host: 'h1' }, onDone: (answer) => answer.hash },
    // @ts-expect-error The operation does not exist.
    { ...labels, call: 'host/empty', params: { host: 'h1' } },
    // @ts-expect-error The parameter belongs to another operation.
    { ...labels, call: 'host/drain', params: { host: 'h1', service: 'mail' } },
    // @ts-expect-error The answer has no such field.
    { ...labels, call: 'host/drain', params: { host: 'h1' }, onDone: (answer) => answer.hsah },
    // @ts-expect-error The operation has no dry run, so the action needs `hasNoPlan`.
    { ...labels, call: 'job/run', params: { job: 'report' } },
  ]).not.toBeAny();
});
