/** Sends large requests and responses through a real HAProxy. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:http2';
import { expect, onTestFinished, test } from 'vitest';
import { readRejectedResponse } from '../../../plugins/sites/host/header-limits.ts';
import { candidate, filesOf, freePort, startHaproxy } from './haproxy.ts';
import type { RunningHaproxy } from './haproxy.ts';
import { listen, routes } from './instances.ts';

const cookies = (count: number, bytes: number): string[] =>
  Array.from({ length: count }, (_, at) => `c${at}=`.padEnd(bytes, 'x'));

/** Starts a site that sets the cookies that the path /COUNT/BYTES asks for, and returns the size of those it got. */
async function startSite(): Promise<RunningHaproxy> {
  const port = await freePort();
  const server = createServer({ maxHeaderSize: 1 << 20 }, ({ url = '', headers }, response) => {
    const [, count = 0, bytes = 0] = url.split('/').map(Number);
    response.setHeader('set-cookie', cookies(count, bytes)).end(String(headers.cookie?.length));
  });
  await listen(server, 1, port);
  return await startHaproxy(routes(port, [candidate(1)]));
}

test('passes 64 kB and 1,000 lines of headers in both directions', async () => {
  await using haproxy = await startSite();
  for (const [count, bytes] of [
    [4, 4_000],
    [16, 4_080],
    [990, 50],
  ] as const) {
    const cookie = cookies(count, bytes).join('; ');
    const asked = { path: `/${count}/${bytes}`, headers: { cookie } };
    const { status, body, headers } = await haproxy.ask('a.test', asked);
    expect([status, body]).toEqual([200, String(cookie.length)]);
    expect(headers['set-cookie']).toEqual(cookies(count, bytes));
  }
  const lines = Object.fromEntries(Array.from({ length: 990 }, (_, at) => [`x-${at}`, 'a']));
  expect((await haproxy.ask('a.test', { headers: lines })).status).toBe(200);
  expect(await readRejectedResponse(haproxy.control, 'a.test')).toBe(null);
});

test('passes them over HTTP/2, where a POST goes through HAProxy twice', async () => {
  await using haproxy = await startSite();
  const session = connect(`http://127.0.0.1:${haproxy.port}`, {
    maxSendHeaderBlockLength: 1 << 20,
  });
  onTestFinished(() => session.destroy());
  const cookie = cookies(15, 4_000).join('; ');
  const sent = { ':method': 'POST', ':authority': 'a.test', ':path': '/15/4000', cookie };
  const [headers] = await once(session.request(sent).end().resume(), 'response');
  session.destroy();
  expect(headers).toMatchObject({ ':status': 200, 'set-cookie': cookies(15, 4_000) });
});

test('names the limit to the client and the operator if headers exceed it', async () => {
  await using haproxy = await startSite();
  const limit = expect.stringContaining('exceed 64 kB or 1,000 lines');
  const send = (count: number) =>
    haproxy.ask('a.test', { headers: { cookie: cookies(count, 4_000).join('; ') } });
  expect(await send(17)).toMatchObject({ status: 431, body: expect.stringContaining('64 kB') });
  expect([400, 431]).toContain((await send(19)).status);
  const causes = { '/30/4000': 'its headers exceed 64 kB;', '/1100/9': 'exceed 1,000 lines;' };
  for (const [path, cause] of Object.entries(causes)) {
    const beforeMs = Date.now();
    expect(await haproxy.ask('a.test', { path })).toMatchObject({ status: 502, body: limit });
    const rejected = await readRejectedResponse(haproxy.control, 'a.test');
    expect(rejected?.reason).toContain(cause);
    expect(rejected?.atMs).toBeGreaterThan(beforeMs - 60_000);
  }
});

test("leaves the buffer size to an administrator's configuration that sets it", () => {
  const config = filesOf(routes(1, []), '/run/x', 'global\n\ttune.bufsize 262144\n')['haproxy.cfg'];
  expect(config?.match(/tune\..*/g)).toEqual(['tune.bufsize 262144', 'tune.http.maxhdr 1024']);
});
