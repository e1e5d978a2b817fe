/** Tests that the OpenAPI document is complete and accurate, and that scripts and generated clients work with it. */
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { promisify } from 'node:util';
import { fastify } from 'fastify';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sourceStamp, typesFile } from '../../../bootstrap/generate/api-files.ts';
import { runtimeFiles } from '../../../bootstrap/release/build.ts';
import type { ApiContext } from '../../../daemon/api/context.ts';
import { EventFollowers } from '../../../daemon/api/events.ts';
import description from '../../../daemon/api/openapi.json' with { type: 'json' };
import { addRoutes } from '../../../daemon/api/routes.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { eventsOperations } from '../../../daemon/operations/overview/events.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { ApiError, makeApi } from '../../../daemon/ui/client/api.ts';
import { eventually } from '../../await.ts';
import { root } from '../house/repository.ts';
import { newCluster, passphrase } from '../trust/cluster.ts';
import type { TestCluster } from '../trust/cluster.ts';
import { assertDescribed } from './openapi-assertions.ts';
import { overHttps, overSocket, startWorld } from './world.ts';
import type { Answer, Ask, World } from './world.ts';

const run = promisify(execFile);

let cluster: TestCluster;
let world: World;
const https = (ask: Ask): Promise<Answer> => overHttps(world, cluster.founding.caPem, ask);
const errorOf = (answer: Answer) =>
  answer.json<{ error: { code: string; message: string; details: Record<string, unknown> } }>()
    .error;

/** A stub for `service/logs`, which would need a container engine. */
const logs = {
  group: 'service',
  command: 'logs',
  summary: 'two lines',
  access: 'viewer',
  privilege: 'none',
  isMutation: false,
  isStream: true,
  params: { safeParse: (data: unknown) => ({ success: true, data }) },
  run: async ({ io }: OperationContext) => {
    await io?.send({ instances: ['site-0'] });
    for (const text of ['grün', ' Wiese\n'])
      await io?.send({
        host: 'h1',
        instance: 'site-0',
        stream: 'stdout',
        bytes: Buffer.from(text).toString('base64'),
      });
    return { failed: [] };
  },
} as unknown as Operation;

beforeAll(async () => {
  cluster = await newCluster();
  const operations = [...eventsOperations, ...hostOperations({} as HostTools), logs];
  world = await startWorld(cluster, { operations });
});
afterAll(async () => world.stop());

test('the release bundle includes the OpenAPI document', () => {
  const reader = readFileSync(path.join(root, 'daemon/api/description.ts'), 'utf8');
  const [, read] = /new URL\('([^']+)', import\.meta\.url\)/.exec(reader) ?? [];
  expect(runtimeFiles.map((file) => path.basename(file))).toContain(read);
});

test('documents exactly the routes that are served (otherwise update bootstrap/generate/api-description/routes.ts)', () => {
  const app = fastify();
  const served = new Set<string>();
  app.addHook('onRoute', ({ method, url }) => {
    for (const one of [method].flat())
      served.add(`${one} ${url.replace('*', '{file}').replaceAll(/:(\w+)/g, '{$1}')}`);
  });
  const context = { clock: systemClock, bus: { find: () => null } } as unknown as ApiContext;
  addRoutes(app, { context, via: 'socket', followers: new EventFollowers(systemClock) });
  const described = Object.entries(description.paths).flatMap(([url, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${url}`),
  );
  const isOperation = (name: string): boolean =>
    /^POST \/api\/v1\/[\w-]+\/[\w-]+$/.test(name) && !name.startsWith('POST /api/v1/join/');
  const routes = [...served].filter(
    (name) => !name.startsWith('HEAD') && !name.includes('{command}') && !isOperation(name),
  );
  expect(described.filter((name) => !isOperation(name)).toSorted()).toEqual(routes.toSorted());
});

test('detects a response that does not match the OpenAPI document', () => {
  const row = { at: 'x', host: 'h1', seq: 1, kind: 'k', severity: 'info', text: 't' };
  assertDescribed('events/ls', null);
  expect(() => assertDescribed('history/ls', [row])).toThrow(/must have required property 'hash'/);
  expect(() => assertDescribed('operator/whoami', { operator: null })).toThrow(/npm run generate/);
  const who = { operator: 'ada', session: 's', expiresAt: 'x', via: 'https' };
  assertDescribed('operator/whoami', who);
  expect(() => assertDescribed('operator/whoami', { ...who, more: 1 })).toThrow(/additional/);
});

test('returns 405 with the allowed methods for a wrong method, and 404 for an unknown path', async () => {
  const ask = async (method: string, url: string) => {
    const answer = await overSocket(world, { method, path: url });
    return [answer.status, answer.headers['allow']];
  };
  expect(await ask('GET', '/api/v1/host/ls')).toEqual([405, 'POST']);
  expect(await ask('DELETE', '/api/v1/events')).toEqual([405, 'GET,HEAD']);
  expect(await ask('GET', '/api/v1/join/check')).toEqual([405, 'POST']);
  expect(await ask('PUT', '/bundle/trellis.tar')).toEqual([405, 'GET,HEAD']);
  expect(await ask('GET', '/api/v1/no/such')).toEqual([404, undefined]);
  expect(await ask('GET', '/nowhere')).toEqual([404, undefined]);
  // Unauthenticated clients get a 405 only for public paths.
  const login = await https({ method: 'GET', path: '/api/v1/operator/login' });
  expect([login.status, errorOf(login).message]).toEqual([
    405,
    '/api/v1/operator/login does not support GET, only POST; see GET /openapi.json',
  ]);
  expect((await https({ method: 'GET', path: '/api/v1/host/ls' })).status).toBe(401);
});

test('rejects a body with a wrong or missing content type with 415 and names the supported type', async () => {
  const form = { 'content-type': 'application/x-www-form-urlencoded' };
  const answer = await overSocket(world, { path: '/api/v1/host/ls', headers: form });
  expect([answer.status, errorOf(answer)]).toMatchObject([
    415,
    {
      code: 'WRONG_TYPE',
      message:
        'content type application/x-www-form-urlencoded is not supported; send JSON with the header `content-type: application/json`',
    },
  ]);
  const bare = await new Promise((resolve, reject) => {
    const to = { socketPath: world.socket, path: '/api/v1/host/ls', method: 'POST' };
    const outgoing = httpRequest(to, (response) => resolve(response.resume().statusCode));
    outgoing.on('error', reject).end('{}');
  });
  expect(bare).toBe(415);
});

test('reports an expired token differently from a missing one', async () => {
  const login = await https({
    path: '/api/v1/operator/login',
    body: { operator: 'ada', passphrase },
  });
  const { token } = login.json<{ token: string }>();
  const authorization = { authorization: `Bearer ${token}` };
  expect((await https({ path: '/api/v1/host/ls', headers: authorization })).status).toBe(200);
  await https({ path: '/api/v1/operator/logout', headers: authorization });
  const ended = await https({ path: '/api/v1/host/ls', headers: authorization });
  const missing = await https({ path: '/api/v1/host/ls' });
  for (const answer of [ended, missing])
    expect([answer.status, errorOf(answer).code]).toEqual([401, 'LOGIN_REQUIRED']);
  expect([errorOf(ended).details['token'], errorOf(missing).details['token']]).toEqual([
    'ended',
    'missing',
  ]);
  expect(errorOf(ended).message).toContain('log in again with POST /api/v1/operator/login');
  expect(errorOf(missing).message).toContain('`authorization: Bearer TOKEN`');
  expect(ended.headers['www-authenticate']).toBe('Bearer error="invalid_token"');
  expect(missing.headers['www-authenticate']).toBe('Bearer');
  const other = { authorization: 'Basic YWRhOng=' };
  const basic = await https({ path: '/api/v1/host/ls', headers: other });
  expect(errorOf(basic).details['token']).toBe('missing');
});

test('adds the host name and ISO time to a streamed event, and keeps its existing fields', async () => {
  const event = { host: 'f'.repeat(32), seq: 9, atWallMs: 1_000, kind: 'k', text: 'followed' };
  world.events.push({ ...event, severity: 'info' });
  const outgoing = httpRequest({ socketPath: world.socket, path: '/api/v1/events' });
  let got = '';
  outgoing.on('response', (response) => response.on('data', (chunk) => (got += String(chunk))));
  outgoing.on('error', () => {});
  outgoing.end();
  const data = await eventually(() => /^data: (.*followed.*)$/m.exec(got)?.[1], {
    withinMs: 5_000,
  });
  outgoing.destroy();
  // The fake node has no hosts, so the host ID is used as the name.
  const names = { hostName: event.host, at: '1970-01-01T00:00:01.000Z' };
  expect(JSON.parse(data)).toEqual({ ...event, severity: 'info', ...names });
});

test('the examples in the API documentation work as written', async () => {
  const text = readFileSync(path.join(root, 'daemon/docs/reference/api.md'), 'utf8');
  const [, script = ''] = /<!-- api[^>]*-->\n```sh\n([\s\S]*?)```\n<!-- \/api -->/.exec(text) ?? [];
  const dir = mkdtempSync(path.join(tmpdir(), 'trellis-examples-'));
  const info = await overSocket(world, { path: '/api/v1/cluster/info' });
  writeFileSync(path.join(dir, 'info.json'), info.text);
  writeFileSync(path.join(dir, 'trellis'), `#!/bin/sh\ncat ${dir}/info.json\n`);
  chmodSync(path.join(dir, 'trellis'), 0o755);
  writeFileSync(path.join(dir, 'passphrase'), `${passphrase}\n`);
  writeFileSync(path.join(dir, '.curlrc'), `connect-to = "::127.0.0.1:${world.port}"\n`);
  const env = { PATH: `${dir}:${process.env['PATH'] ?? ''}`, HOME: dir, CURL_HOME: dir };
  try {
    const { stdout } = await run('sh', ['-euc', script], { cwd: dir, env });
    // The output is the empty host list, the service's logs, and the logout result.
    expect(stdout).toBe('[]grün\n Wiese\n\n{"operators":["ada"]}');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("the web UI's API client handles typed responses, streams, progress and errors", async () => {
  const before = getCACertificates();
  setDefaultCACertificates([...before, cluster.founding.caPem]);
  try {
    let token: string | null = null;
    const api = makeApi({ base: `https://127.0.0.1:${world.port}`, token: () => token });
    const refused = await api.call('host/ls', {}).catch((error: unknown) => error);
    expect(refused).toBeInstanceOf(ApiError);
    expect(refused).toMatchObject({ code: 'LOGIN_REQUIRED', status: 401, details: {} });
    token = (await api.call('operator/login', { operator: 'ada', passphrase })).token ?? null;
    expect(await api.call('host/ls', {})).toEqual([]);
    const texts: string[] = [];
    for await (const message of api.follow('service/logs', { service: 'site' }))
      if ('bytes' in message) texts.push(Buffer.from(message.bytes, 'base64').toString());
    expect(texts.join('')).toBe('grün Wiese\n');
    expect(await api.call('service/logs', { service: 'site' })).toEqual({ failed: [] });
    const ending = new AbortController();
    const events = api.follow('events/ls', { follow: true, max: 0 }, { signal: ending.signal });
    const next = events.next();
    ending.abort(new Error('enough'));
    await expect(next).rejects.toThrow('enough');
    const nobody = makeApi({ base: 'https://127.0.0.1:1', token: () => null });
    await expect(nobody.call('host/ls', {})).rejects.toMatchObject({
      code: 'NO_ANSWER',
      status: 0,
    });
  } finally {
    setDefaultCACertificates(before);
  }
});

test('the generated files count as up to date once they are written, so that builds can be cached', async () => {
  expect(readFileSync(typesFile, 'utf8').split('\n', 1)).toEqual([(await sourceStamp()).trim()]);
});
