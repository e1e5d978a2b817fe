/** Tests with a real HAProxy that routing and forward authentication see the same site. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { candidate, freePort, startHaproxy } from './haproxy.ts';
import type { RunningHaproxy } from './haproxy.ts';
import { routes, serve } from './instances.ts';

/** Serves a.test behind an authentication service that allows everything, and records the headers that it gets. */
async function start(asked: object[], adopted: string | null = null): Promise<RunningHaproxy> {
  const port = await freePort();
  await serve(1, port, ({ url, headers }, response) => {
    if (url === '/verify') asked.push(headers);
    response.end();
  });
  const auth = { pool: 'web/http', path: '/verify', headers: [] };
  return await startHaproxy(routes(port, [candidate(1)], { auth }), adopted);
}

async function statusOf({ port }: RunningHaproxy, lines: string, target = '/x'): Promise<number> {
  const socket = connect(port, '127.0.0.1');
  socket.write(`GET ${target} HTTP/1.0\r\n${lines}\r\n\r\n`);
  return Number((await text(socket)).split(' ')[1]);
}

const ambiguous = [
  'a.test:@b.test',
  'a.test:1@b.test',
  'a.test:80/.b.test',
  'a.test:80#b',
  'a.test:80:80',
  'b.test,a.test',
  'b.test/, a.test',
];

test('refuses a Host that is not a name with an optional port', async () => {
  const asked: object[] = [];
  await using haproxy = await start(asked);
  for (const host of [...ambiguous, 'a.test/x', 'a.test\r\nHost: b.test'])
    expect(await statusOf(haproxy, `Host: ${host}`), host).toBe(400);
  expect(await statusOf(haproxy, 'Host: a.test', 'http://b.test/x')).toBe(400);
  const session = connectHttp2(`http://127.0.0.1:${haproxy.port}`);
  const stream = session.request({ ':authority': 'a.test:1@b.test' });
  expect((await once(stream, 'response'))[0][':status']).toBe(400);
  session.destroy();
  expect(asked).toEqual([]);
  for (const line of ['Host: [2001:db8::1]:80', 'Host: 192.0.2.1', 'Host: my_pc', 'Accept: */*'])
    expect(await statusOf(haproxy, line), line).toBe(404);
});

test("in an administrator's frontend, refuses only the requests that would reach a site", async () => {
  const adopted = `defaults\n mode http\n timeout client 9s\nfrontend own\n bind *:80\n default_backend own
backend own\n http-request return status 204\n`;
  await using haproxy = await start([], adopted);
  for (const host of ambiguous) expect(await statusOf(haproxy, `Host: ${host}`), host).toBe(400);
  expect(await statusOf(haproxy, 'Host: b.test:x')).toBe(204);
});

test('tells the authentication service the name of the site, whatever the client claims', async () => {
  const asked: object[] = [];
  await using haproxy = await start(asked);
  const claims =
    'X-Forwarded-Host X_Forwarded_Host X-Forwarded-Uri X_Forwarded_Uri X-Original-URL X_Original_URL X-Original-URI X-Original-Host X_Real_IP';
  const lines = claims.split(' ').map((name) => `\r\n${name}: b.test`);
  const names = { 'a.test': 'a.test', 'A.Test.': 'a.test', 'a.test.:8080': 'a.test:8080' };
  for (const [sent, host] of Object.entries(names)) {
    expect(await statusOf(haproxy, `Host: ${sent}${lines.join('')}\r\nApi_Key: k`)).toBe(200);
    expect(JSON.stringify(asked)).not.toContain('b.test');
    expect(asked.pop()).toMatchObject({
      host,
      'x-forwarded-host': host,
      'x-original-url': `http://${host}/x`,
      'x-real-ip': '127.0.0.1',
      api_key: 'k',
    });
  }
});

test('asks the authentication service again after a denial on the same connection', async () => {
  const port = await freePort();
  await serve(1, port, (_, response) => response.writeHead(403).end('no'));
  const auth = { pool: 'web/http', path: '/verify', headers: [] };
  await using haproxy = await startHaproxy(routes(port, [candidate(1)], { auth }), null);
  const url = `http://127.0.0.1:${haproxy.port}/x`;
  const args = [
    '-s',
    '-H',
    'Host: a.test',
    '-w',
    ' %{http_code} %{num_connects}\n',
    '-d',
    'x',
    url,
    url,
  ];
  expect((await promisify(execFile)('curl', args)).stdout).toBe('no 403 1\nno 403 0\n');
});
