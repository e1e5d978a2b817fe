/**
 * Sends requests through a real HAProxy to real servers. Tests routing, client headers, and that replacing an instance
 * loses no request.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Agent } from 'node:http';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { entryCommands, writtenEntries } from '../../../plugins/sites/host/entries.ts';
import { readCheckResults } from '../../../plugins/sites/host/stats.ts';
import { eventually } from '../../await.ts';
import { testSize } from '../../run/test-size.ts';
import { candidate, freePort, site, startHaproxy } from './haproxy.ts';
import type { Routes } from './haproxy.ts';
import { routes, serve } from './instances.ts';

const soon = { withinMs: 30_000 };

test('loses no request when instances are replaced under load, and closes all connections to the old instance', async () => {
  const port = await freePort();
  // A connection stays with the version that the host's forwarding rule pointed to when it was opened.
  let version = 0;
  const versions = new Map<object, number>();
  const server = await serve(1, port, (request, response) =>
    response.end(String(versions.get(request.socket))),
  );
  server.on('connection', (socket) =>
    versions.set(
      socket.on('close', () => versions.delete(socket)),
      version,
    ),
  );
  const at = (leads: number): Routes => routes(port, [candidate(1, { leads: String(leads) })]);
  await using haproxy = await startHaproxy(at(0));
  let entries = writtenEntries(at(0));
  const agent = new Agent({ keepAlive: true, maxSockets: 8 });
  const statuses: number[] = [];
  let isOver = false;
  const visitors = Array.from({ length: 8 }, async (_, index) => {
    while (!isOver)
      statuses.push(
        (await haproxy.ask('a.test', { agent, method: index === 0 ? 'POST' : 'GET' })).status,
      );
  });
  const swaps = testSize({ quick: 2, full: 5, soak: 20 });
  while (version < swaps) {
    await eventually(() => statuses.length >= 500 * (version + 1), soon);
    const next = entryCommands(at(++version), entries, 0);
    expect((await haproxy.control.send(next.commands)).trim()).toBe('');
    entries = next.entries;
    await eventually(() => [...versions.values()].every((one) => one === version), {
      withinMs: 60_000,
      what: 'all connections to the old instance are closed',
    });
  }
  isOver = true;
  await Promise.all(visitors);
  agent.destroy();
  expect(statuses.filter((status) => status !== 200)).toEqual([]);
}, 900_000);

test("never reuses an old instance's connection after a long request, however many replacements happened meanwhile", async () => {
  const port = await freePort();
  const long = Promise.withResolvers<() => void>();
  let old: Socket | null = null;
  const sockets = new Set<Socket>();
  await serve(1, port, ({ url, socket }, response) => {
    sockets.add(socket);
    if (url !== '/long') return void response.end(socket === old ? 'old' : 'new');
    old = socket;
    long.resolve(() => response.end());
  });
  const at = (leads: string): Routes => routes(port, [candidate(1, { leads })]);
  await using haproxy = await startHaproxy(at('first'));
  let entries = writtenEntries(at('first'));
  const follow = async (leads: string, nowMs: number): Promise<void> => {
    const next = entryCommands(at(leads), entries, nowMs);
    await haproxy.control.send(next.commands);
    entries = next.entries;
  };
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const answer = haproxy.ask('a.test', { agent, path: '/long' });
  const end = await long.promise;
  await follow('second', 0);
  await follow('third', 1_000);
  end();
  await answer;
  for (const nowMs of [1_000, 3_000, 5_000, 31_000, 46_000, 48_000]) {
    await follow('third', nowMs);
    expect((await haproxy.ask('a.test', { agent })).body).toBe('new');
  }
  // The first server entry is active again, and it reuses its connections.
  const before = sockets.size;
  for (let round = 0; round < 10; round++) await haproxy.ask('a.test', { agent });
  expect(sockets.size - before).toBeLessThan(5);
  agent.destroy();
});

test('automatically falls back to a disabled host when no other host responds', async () => {
  const port = await freePort();
  const first = await serve(1, port, (_, response) => response.end('h1'));
  await serve(2, port, (_, response) => response.end('h2'));
  await using haproxy = await startHaproxy(
    routes(port, [candidate(1), candidate(2, { serving: 0 })]),
  );
  for (let round = 0; round < 4; round++) expect((await haproxy.ask('a.test')).body).toBe('h1');
  first.close().closeAllConnections();
  await eventually(async () => (await haproxy.ask('a.test')).body === 'h2', soon);
});

test('weights hosts by their instance count, and keeps a sticky client on its host until that host is disabled', async () => {
  const port = await freePort();
  for (const host of [1, 2]) await serve(host, port, (_, response) => response.end(`h${host}`));
  const at = (serving: number): Routes =>
    routes(port, [candidate(1, { serving }), candidate(2)], { isSticky: true });
  await using haproxy = await startHaproxy(at(3));
  const answers = [];
  for (let round = 0; round < 8; round++) answers.push(await haproxy.ask('a.test'));
  expect(answers.filter(({ body }) => body === 'h1')).toHaveLength(6);
  const cookie = String(answers.find(({ body }) => body === 'h1')!.headers['set-cookie']).split(
    ';',
  )[0]!;
  const again = async (): Promise<string> =>
    (await haproxy.ask('a.test', { headers: { cookie } })).body;
  for (let round = 0; round < 8; round++) expect(await again()).toBe('h1');
  await haproxy.control.send(entryCommands(at(0), writtenEntries(at(3)), 0).commands);
  expect(await again()).toBe('h2');
});

test('retries a GET on another instance when its instance dies, but never a POST', async () => {
  const port = await freePort();
  const seen: string[] = [];
  await serve(1, port, (request) => request.socket.destroy());
  await serve(2, port, (request, response) =>
    response.end(String(seen.push(request.method ?? ''))),
  );
  await using haproxy = await startHaproxy(routes(port, [candidate(1), candidate(2)]));
  const statuses = async (method: string): Promise<number[]> => {
    const all = [];
    for (let round = 0; round < 4; round++)
      all.push((await haproxy.ask('a.test', { method })).status);
    return all.toSorted((a, b) => a - b);
  };
  expect(await statuses('POST')).toEqual([200, 200, 502, 502]);
  expect(await statuses('GET')).toEqual([200, 200, 200, 200]);
  expect(seen.filter((method) => method === 'POST')).toHaveLength(2);
});

test('ignores forwarding headers from clients and honors those from a trusted proxy', async () => {
  const port = await freePort();
  await serve(1, port, ({ headers }, response) =>
    response.end(
      JSON.stringify(
        ['x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-user', 'forwarded'].map(
          (name) => headers[name],
        ),
      ),
    ),
  );
  const allow = ['127.0.0.5/32', '198.51.100.0/24'];
  await using haproxy = await startHaproxy({
    ...routes(port, [candidate(1)], { allow }),
    trust: ['127.0.0.7/32'],
  });
  const headers = {
    'x-forwarded-for': '1.1.1.1, 198.51.100.9',
    'x-forwarded-proto': 'https',
    'x-forwarded-user': 'root',
    forwarded: 'for=1.1.1.1',
  };
  const from = (address: string) => haproxy.ask('a.test', { from: address, headers });
  expect(JSON.parse((await from('127.0.0.5')).body)).toEqual(['127.0.0.5', 'http', null, null]);
  expect((await from('127.0.0.6')).status).toBe(403);
  expect(JSON.parse((await from('127.0.0.7')).body)).toEqual([
    '198.51.100.9',
    'https',
    'root',
    'for=1.1.1.1',
  ]);
});

test('skips trusted proxies in X-Forwarded-For from the right', async () => {
  const port = await freePort();
  await serve(1, port, ({ headers }, response) => response.end(headers['x-forwarded-for']));
  const trust = ['127.0.0.7/32', '198.51.100.0/24', '2001:db8::/32'];
  await using haproxy = await startHaproxy({ ...routes(port, [candidate(1)]), trust });
  const clients = {
    '203.0.113.9, 198.51.100.7': '203.0.113.9',
    '192.0.2.1, 203.0.113.9, 2001:db8::1,198.51.100.7': '203.0.113.9',
    '198.51.100.8, 203.0.113.9': '203.0.113.9',
    '198.51.100.8, 198.51.100.7': '198.51.100.8',
    '192.0.2.1, 192.0.2.2, unknown, 198.51.100.7': '198.51.100.7',
    '': '127.0.0.7',
  };
  for (const [list, client] of Object.entries(clients)) {
    const asked = { from: '127.0.0.7', headers: { 'x-forwarded-for': list } };
    expect((await haproxy.ask('a.test', asked)).body, list).toBe(client);
  }
});

test('uses a separate cookie for each sticky site of a domain', async () => {
  const port = await freePort();
  await serve(1, port, (_, response) => response.end());
  const sites = ['a.test', 'a.test/x', 'a.test/y'].map((name) =>
    site(name, { pool: 'web/http', isSticky: true }),
  );
  await using haproxy = await startHaproxy({ ...routes(port, [candidate(1)]), sites });
  const names = new Set<string>();
  for (const path of ['/', '/x', '/y'])
    names.add(String((await haproxy.ask('a.test', { path })).headers['set-cookie']).split('=')[0]!);
  expect(names.size).toBe(3);
  expect(names).toContain('trellis-host');
});

test('blocks every alternative spelling of a restricted path, and serves ordinary paths', async () => {
  const open = { include: ['http-request return status 200'] };
  const closed = { ...open, allow: ['192.0.2.0/24'] };
  const sites = [
    site('a.test', open),
    site('a.test/admin', closed),
    site('b.test', closed),
    site('b.test/public', open),
    site('*.c.test', closed),
    site('x.c.test/public', open),
  ];
  await using haproxy = await startHaproxy({ sites, pools: [], trust: [] });
  const served = async (host: string, paths: readonly string[]): Promise<readonly string[]> => {
    const answers = await Promise.all(paths.map((path) => haproxy.ask(host, { path })));
    return paths.filter((_, at) => ![400, 403].includes(answers[at]!.status));
  };
  const admin = String.raw`/admin /admin/ //admin /%61dmin/x /x/../admin /./admin /admin%2fx /admin?a /admin/%zz /admin;x
    /;%2fx/admin /;%2Fx/admin /;%5cx/admin /;x/admin /x/..;/admin /x/%2e%2e/admin /x/%252e%252e/admin /admin%3bx /%2561dmin
    /\admin /admin\x /x\..\admin /x%5c..%5cadmin //x/admin /\x/admin /ADMIN /admin%20 /ad%09min /admin%00 /admin%3fx /admin%23x`;
  expect(await served('a.test', admin.split(/\s+/))).toEqual([]);
  const ordinary = String.raw`/ /administration /x/admin //x /x;jsessionid=1 /@scope%2fname /100%25 /caf%C3%A9 /a%20b /.well-known/x /x?y=/../admin`;
  expect(await served('a.test', ordinary.split(' '))).toEqual(ordinary.split(' '));
  const escapes = String.raw`/public/../x /public/..;/x /public/%2e%2e/x /public/..\x /public%2fx //public/x /%70ublic`;
  for (const host of ['b.test', 'x.c.test'])
    expect(await served(host, [...escapes.split(' '), '/public/x'])).toEqual(['/public/x']);
});

test('returns 503 for the first request to a stopped exclusive service whose host is unresponsive', async () => {
  const port = await freePort();
  // This server never accepts connections, so new ones hang once its backlog is full.
  const program = `net.createServer().listen({ port: ${port}, host: '127.0.0.1', backlog: 1 }, () => {
    fs.writeSync(1, 'there');
    process.kill(process.pid, 'SIGSTOP');
  })`;
  const deaf = spawn(process.execPath, ['-e', program]);
  const queued: Socket[] = [];
  onTestFinished(() => {
    for (const socket of queued) socket.destroy();
    deaf.kill('SIGKILL');
  });
  await once(deaf.stdout, 'data');
  queued.push(connect(port, '127.0.0.1'), connect(port, '127.0.0.1'));
  await Promise.all(queued.map((socket) => once(socket, 'connect')));
  const stopped = routes(port, [candidate(1, { serving: 0 })], {}, { isExclusive: true });
  await using haproxy = await startHaproxy(stopped);
  expect((await haproxy.ask('a.test')).status).toBe(503);
});

test("sends no requests to a host that fails the service's health check, and reports the response", async () => {
  const port = await freePort();
  await serve(1, port, ({ url }, response) => response.writeHead(url === '/up' ? 500 : 200).end());
  const balancer = routes(
    port,
    [candidate(1), candidate(2, { serving: 0 })],
    {},
    { check: { path: '/up', timeoutMs: 1_000 } },
  );
  await using haproxy = await startHaproxy(balancer);
  await eventually(async () => {
    expect(await readCheckResults(haproxy.control, balancer.pools)).toEqual({
      empty: ['web/http'],
      down: [{ pool: 'web/http', host: 'h1', answer: 'status 500' }],
    });
    return true;
  }, soon);
  expect((await haproxy.ask('a.test')).status).toBe(503);
});

test("keeps an administrator's rules and headers for all domains that Trellis does not manage", async () => {
  const own = `defaults
  mode http
  timeout connect 1s
  timeout client 5s
  timeout server 5s
frontend www # theirs
  bind *:80
  use_backend blog if { hdr(host) -i blog.test }
  default_backend rest
backend blog
  http-request return status 200 content-type text/plain lf-string "blog %[req.hdr(x-forwarded-for)]"
backend rest
  http-request return status 200 content-type text/plain string rest
`;
  const ours = site('a.test', {
    include: ['http-request return status 200 content-type text/plain string ours'],
  });
  const sites = [ours, site('secure.test', { tls: 'acme' })];
  await using haproxy = await startHaproxy({ sites, pools: [], trust: [] }, own);
  const body = async (host: string, path = '/'): Promise<string> =>
    (await haproxy.ask(host, { path, headers: { 'x-forwarded-for': 'kept' } })).body;
  expect([
    await body('a.test'),
    await body('blog.test'),
    await body('c.test', '/.well-known/acme-challenge/x'),
    await body('secure.test'),
  ]).toEqual(['ours', 'blog kept', 'rest', expect.stringContaining('no certificate')]);
});
