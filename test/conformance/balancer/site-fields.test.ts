/**
 * Tests a site's protocol, password and prefix stripping, and the reporting of sites that only return errors, with a
 * real HAProxy.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { Agent } from 'node:http';
import {
  connect,
  createSecureServer,
  createServer,
  type Http2ServerRequest,
  type Http2ServerResponse,
  type ServerHttp2Stream,
} from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import { expect, onTestFinished, test } from 'vitest';
import { hashPassword } from '../../../plugins/sites/operations/site.ts';
import { backendStats, readCheckResults, ErrorStreaks } from '../../../plugins/sites/host/stats.ts';
import { runProbe } from '../../../plugins/docker/status/health.ts';
import { desiredSite } from '../../../plugins/sites/plan/render-balancer.ts';
import { resolveSites } from '../../../plugins/sites/schema/resolve.ts';
import { eventually } from '../../await.ts';
import { candidate, freePort, site, startHaproxy, thumbprint } from './haproxy.ts';
import { listen, routes, selfSigned, serve } from './instances.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

type Request = Pick<Http2ServerRequest, 'headers'>;

/** Behaves like a web framework in production mode, which accepts only its own domain and requires HTTPS. */
function production(
  { headers }: Request,
  response: Pick<Http2ServerResponse, 'statusCode'> & { end(): unknown },
): void {
  const isOwn = (headers[':authority'] ?? headers.host) === 'a.test';
  const isCheck = headers['user-agent'] === 'trellis-health';
  response.statusCode = isOwn && (!isCheck || headers['x-forwarded-proto'] === 'https') ? 200 : 400;
  response.end();
}

test.each([
  ['HTTP/1.1', 'http', (port: number) => serve(1, port, production)],
  ['HTTP/2 without TLS', 'h2c', (port: number) => listen(createServer(production), 1, port)],
  [
    'HTTP/1.1 with TLS',
    'https',
    (port: number) => listen(createHttpsServer(selfSigned(), production), 1, port),
  ],
  [
    'HTTP/2 with TLS',
    'https',
    (port: number) => listen(createSecureServer(selfSigned(), production), 1, port),
  ],
] as const)(
  'passes both health checks and serves a service that accepts only %s for its own domain',
  async (_, protocol, start) => {
    const port = await freePort();
    await start(port);
    const request = { host: 'a.test', scheme: 'https', protocol } as const;
    const check = {
      kind: 'http',
      path: '/up',
      intervalMs: 1_000,
      timeoutMs: 20_000,
      retries: 1,
      startPeriodMs: 0,
    } as const;
    const target = { containerId: '', address: '127.0.0.1', port, check, startedMs: 0 };
    const timers = new Timers(systemClock);
    expect(await runProbe(target, timers)).not.toBeNull();
    expect(await runProbe({ ...target, site: request }, timers)).toBeNull();
    const balancer = routes(
      port,
      [candidate(1)],
      { protocol },
      { check: { ...check, site: request } },
    );
    await using haproxy = await startHaproxy(balancer);
    await eventually(
      async () => (await readCheckResults(haproxy.control, balancer.pools)).empty.length === 0,
      { withinMs: 30_000 },
    );
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    onTestFinished(() => agent.destroy());
    for (const method of ['GET', 'POST', 'GET'])
      expect((await haproxy.ask('a.test', { agent, method })).status).toBe(200);
  },
);

test('streams a gRPC call in both directions and forwards its trailers', async () => {
  const port = await freePort();
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () =>
      stream.sendTrailers({ 'grpc-status': '0', 'x-te': headers['te'] }),
    );
    stream.pipe(stream);
  });
  await listen(server, 1, port);
  await using haproxy = await startHaproxy(routes(port, [candidate(1)], { protocol: 'h2c' }));
  const session = connect(`http://127.0.0.1:${haproxy.port}`);
  const call = session.request({
    ':authority': 'a.test',
    ':method': 'POST',
    ':path': '/Echo/Chat',
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  const trailers = once(call, 'trailers');
  for (const message of ['one', 'two']) {
    call.write(message);
    expect(String(await once(call, 'data'))).toBe(message);
  }
  call.end();
  expect((await trailers)[0]).toMatchObject({ 'grpc-status': '0', 'x-te': 'trailers' });
  session.destroy();
});

test('reports a site that only returns errors until it responds again', async () => {
  const port = await freePort();
  let isBroken = true;
  await serve(1, port, ({ socket }, response) => (isBroken ? socket.destroy() : response.end()));
  const balancer = routes(port, [candidate(1)]);
  await using haproxy = await startHaproxy(balancer);
  const streaks = new ErrorStreaks();
  const failingAfter = async (requests: number, nowMs = 0): Promise<readonly string[]> => {
    for (let sent = 0; sent < requests; sent++) await haproxy.ask('a.test');
    const rows = await backendStats(haproxy.control);
    return streaks.update(balancer, { pid: 1, rows, empty: [], nowMs });
  };
  expect([await failingAfter(0), await failingAfter(2), await failingAfter(1)]).toEqual([
    [],
    [],
    ['a.test'],
  ]);
  expect([await failingAfter(0, 3_600_000), await failingAfter(3)]).toEqual([[], ['a.test']]);
  isBroken = false;
  expect(await failingAfter(1)).toEqual([]);
});

test("admits only a site's own basicAuth users, and hides the password from the service", async () => {
  const port = await freePort();
  await serve(1, port, ({ headers }, response) => response.end(headers.authorization));
  const sha = execFileSync('openssl', ['passwd', '-6', 'second'], { encoding: 'utf8' }).trim();
  const sites = [
    site('a.test', {
      pool: 'web/http',
      basicAuth: [`ann:${await hashPassword('pä:ss #1')}`, `bob@b.test:${sha}`],
    }),
    site('*.b.test', { pool: 'web/http', basicAuth: [`eve:${sha}`] }),
  ];
  await using haproxy = await startHaproxy({ ...routes(port, [candidate(1)]), sites });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  expect(await haproxy.ask('a.test')).toMatchObject({
    status: 401,
    headers: { 'www-authenticate': 'Basic realm="a.test"' },
  });
  const logins = {
    'ann:pä:ss #1': 200,
    'bob@b.test:second': 200,
    'ann:second': 401,
    'eve:second': 401,
    'ann:': 401,
  };
  for (const [login, status] of Object.entries(logins))
    for (const method of ['GET', 'POST']) {
      const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` };
      const answer = await haproxy.ask('a.test', { agent, method, headers });
      expect(answer, `${method} ${login}`).toMatchObject(
        status === 200 ? { status, body: '' } : { status },
      );
    }
});

test("applies a domain's access rules to its paths, unless they opt out", async () => {
  const port = await freePort();
  await serve(1, port, ({ url }, response) => response.end(url));
  const stored = Object.entries({
    'a.test': {
      allow: ['127.0.0.2/31'],
      basicAuth: [`ann:${await hashPassword('sesame')}`],
      include: 'acl banned src 127.0.0.3\nhttp-request deny deny_status 429 if banned',
    },
    'a.test/api': {},
    'a.test/hooks': { ignoreDomainRules: true },
    // Its authentication service does not exist.
    'b.test': { forwardAuth: 'http://sso:80/' },
    'b.test/api': {},
  }).map(([name, fields]) => ({ name, service: 'web', tls: 'off', ...fields }));
  const services = [{ name: 'web', ports: [{ name: 'http', container: 80, protocol: 'tcp' }] }];
  const sites = resolveSites({ sites: stored, services, hosts: [] } as never).map((one) =>
    desiredSite(one, new Set(['web/http'])),
  );
  await using haproxy = await startHaproxy({ ...routes(port, [candidate(1)]), sites });
  const login = { authorization: `Basic ${btoa('ann:sesame')}` };
  for (const [host, path, from, headers, status] of [
    ['a.test', '/api/x', '127.0.0.2', login, 200],
    ['a.test', '/api/x', '127.0.0.2', {}, 401],
    ['a.test', '/api/x', '127.0.0.9', login, 403],
    ['a.test', '/api/x', '127.0.0.3', login, 429],
    ['a.test', '/hooks/x', '127.0.0.9', {}, 200],
    ['a.test', '/hooks/../api/x', '127.0.0.9', {}, 400],
    ['b.test', '/api/x', '127.0.0.2', {}, 503],
  ] as const)
    expect(await haproxy.ask(host, { path, from, headers }), `${host}${path}`).toMatchObject({
      status,
    });
});

test('answers only ACME challenges over plain HTTP while an HTTPS site has no certificate', async () => {
  const port = await freePort();
  const reached: unknown[] = [];
  await serve(1, port, ({ headers }, response) => response.end(String(reached.push(headers.host))));
  const secure = { pool: 'web/http', tls: 'acme' };
  const sites = [
    site('a.test', { ...secure, basicAuth: [`ann:${await hashPassword('sesame')}`] }),
    site('uploaded.test', { ...secure, tls: 'office' }),
    site('*.b.test', secure),
    site('fork.b.test', { ...secure, wildcard: '*.b.test' }),
    site('plain.test', { pool: 'web/http' }),
  ];
  const trust = ['127.0.0.7/32'];
  await using haproxy = await startHaproxy({ ...routes(port, [candidate(1)]), sites, trust });
  const claim = { 'x-forwarded-proto': 'https' };
  for (const host of ['a.test', 'uploaded.test', 'any.b.test', 'fork.b.test'])
    for (const headers of [{}, claim, { authorization: `Basic ${btoa('ann:sesame')}` }]) {
      const answer = await haproxy.ask(host, { headers });
      expect([answer.status, answer.headers['www-authenticate']], host).toEqual([503, undefined]);
      expect(answer.body).toContain('has no certificate yet');
    }
  const challenge = await haproxy.ask('a.test', { path: '/.well-known/acme-challenge/token' });
  expect(challenge.body).toBe(`token.${thumbprint}`);
  await haproxy.ask('plain.test');
  // A trusted proxy has terminated TLS.
  await haproxy.ask('uploaded.test', { from: '127.0.0.7', headers: claim });
  expect(reached).toEqual(['plain.test', 'uploaded.test']);
});

test("strips the prefix from requests and adds it to the service's redirects", async () => {
  const port = await freePort();
  await serve(1, port, ({ url, headers }, response) => {
    if (headers['x-go'] !== undefined)
      response.writeHead(302, { location: String(headers['x-go']) });
    response.end(`${String(headers['x-forwarded-prefix'])} ${url}`);
  });
  await using haproxy = await startHaproxy(
    routes(port, [candidate(1)], { name: 'a.test/my.tool', isPrefixStripped: true }),
  );
  const get = (path: string, headers = {}) => haproxy.ask('a.test', { path, headers });
  for (const [rest, seen] of Object.entries({
    '': '/',
    '/': '/',
    '?a=b': '/?a=b',
    '/x/%2f?a': '/x/%2f?a',
    '//x': '/x',
    '/my.tool': '/my.tool',
  }))
    expect((await get(`/my.tool${rest}`)).body).toBe(`/my.tool ${seen}`);
  expect((await get('/%6dy.tool/x')).status).toBe(400);
  for (const query of ['', '?a=b'])
    expect((await get(`/my.tool${query}`, { accept: 'text/html,*/*' })).headers['location']).toBe(
      `/my.tool/${query}`,
    );
  const redirects = {
    '/': '/my.tool/',
    '/login?a,b': '/my.tool/login?a,b',
    '/my.tool/x': '/my.tool/x',
    '//b.test/': '//b.test/',
    'https://b.test/': 'https://b.test/',
  };
  for (const [sent, location] of Object.entries(redirects))
    expect((await get('/my.tool/', { 'x-go': sent })).headers['location']).toBe(location);
});
