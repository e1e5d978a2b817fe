/** A token and a repository that are limited to the project shop work there, and reach neither the hosts nor the project blog. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { NewToken } from '../../plugins/tokens/commands.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { limitedCommands } from '../testbed/expected-access.ts';
import { forgeLogin, startForge, type Forge } from '../testbed/forge.ts';
import { httpsClient, type Send } from '../testbed/https-client.ts';
import { webImage } from '../testbed/image.ts';

const mark = 'private-to-the-neighbor';
let cluster: TestCluster;
let forge: Forge;
let send: Send;
let made: NewToken;
let image: string;

const create = (flags: string) => cluster.json<NewToken>(0, `token create ${flags}`.split(' '));
const call = (name: string, params: object = {}, { token } = made) =>
  send(`POST /api/v1/${name}`, { authorization: `Bearer ${token}` }, params);
/** Runs a command on a machine outside the cluster, which has only the two variables. */
const job = (line: string, { token } = made) =>
  forge.host.mustExec(`cd /root/shop; ${line} 2>&1`, {
    env: { TRELLIS_TOKEN: token, TRELLIS_HOST: '10.44.0.1' },
    timeoutMs: 120_000,
  });

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, engines: true, daemonEnv: relaxedTimeouts });
  forge = await startForge(cluster.bed);
  const host = cluster.bed.host(0);
  image = `${forge.registry}/base:1`;
  for (const name of [image, 'blog-web', `${forge.registry}/unpublished:1`])
    await webImage(host, name, name === image ? 'base' : mark);
  await host.mustExec(`docker push ${image}`);
  for (const one of cluster.bed.hosts) one.writeFile('/root/host.env', `VALUE=${mark}\n`);
  host.writeFile(
    '/root/blog/compose.yaml',
    `services:
  web: { image: blog-web, environment: { NOTE: ${mark}, API_TOKEN: ${mark}-token }, volumes: ['data:/data'] }
  tool: { image: '${forge.registry}/unpublished:1' }
  base: { image: '${image}' }
volumes: { data: }`,
  );
  await cluster.json(0, ['apply', '-f', '/root/blog', '--watch', '0s']);
  const info = await cluster.ask<{ caPem: string; clusterName: string }>(0, 'cluster/info');
  send = await httpsClient(host, info.caPem, info.clusterName);
  made = await create('ci --project shop');
}, 300_000);

afterAll(() => cluster?.destroy());

describe('a token', { timeout: 240_000 }, () => {
  test('deploys and manages its project on another host', async () => {
    forge.host.writeFile('/root/shop/page.html', 'hello');
    forge.host.writeFile(
      '/root/shop/compose.yaml',
      `services:
  app:
    image: ${image}
    command: [sh, -c, 'echo started; exec serve']
    environment: { DB_PASSWORD: first-password, LEAK: '\${TRELLIS_TOKEN:-none}' }
    volumes: ['data:/data', './page.html:/www/index.html:ro', '/etc/localtime:/etc/localtime:ro']
volumes: { data: }`,
    );
    expect(await job('trellis apply --init-on h2 --watch 1s')).not.toMatch(/not allowed|blog/);
    expect(await job("trellis exec app -- sh -c 'echo $LEAK'")).toBe('none\n');
    expect(await job('trellis logs app')).toContain('started');
    await job('echo second-password | trellis secret put shop.app.DB_PASSWORD --watch 0s');
    await job('trellis service rollback shop-app --watch 0s');
    expect(await job("trellis exec app -- sh -c 'echo $DB_PASSWORD'")).toBe('first-password\n');
    await job('trellis project restart shop --watch 0s');
    expect(await job('trellis history')).toMatch(/ ci .* apply shop/);
    await eventually(async () => (await job('trellis logs app --stored')).includes('started'), {
      withinMs: 60_000,
    });
    expect(await cluster.ask(1, 'token/ls')).toMatchObject([
      { name: 'ci', lastUsedAt: expect.any(String) },
    ]);
    expect(JSON.stringify(await cluster.ask(1, 'events/ls'))).not.toContain('forbidden');
  });

  test('reads the data for the usage charts of its own services', async () => {
    const service = 'shop-app';
    expect((await call('service/load', { service })).body).toContain('"unheard":[]');
    expect((await call('service/load', { service, sinceMs: 900_000 })).body).toContain(
      '"unread":[]',
    );
    expect((await call('history/ls', { object: `service ${service}` })).body).toContain(
      'apply shop',
    );
  });

  test('gets nothing about another project from any command that it may call', async () => {
    const before = await cluster.ask<{ hash: string; message: string }[]>(0, 'history/ls');
    const { hash } = before.find(({ message }) => message.startsWith('apply blog'))!;
    const text =
      'apiVersion: trellis/v1\nservices: { blog-web: { role: main, image: x, env: { NOTE: guess } } }';
    const attempts = [
      ...['blog-web', 'web', 'blog-web-0'].flatMap((service) => [
        { service },
        { service, cmd: ['env'] },
        { service, count: 0 },
        { job: service },
      ]),
      { instance: 'blog-web-0' },
      { instance: 'blog-web-0', cmd: ['env'] },
      { service: 'shop-app', instance: 'blog-web-0' },
      { project: 'blog' },
      { source: 'blog' },
      { name: 'blog' },
      { storage: 'blog' },
      { name: 'blog', as: 'shop' },
      { image: 'blog-web' },
      { name: 'blog.web.API_TOKEN', secretValue: 'x' },
      { names: ['blog.web.API_TOKEN'] },
      { secrets: { 'blog.x': 'x' } },
      { source: 'shop', text },
      { source: 'shop', was: text, text: 'apiVersion: trellis/v1' },
      ...['shop', 'blog'].map((source) => ({
        source,
        variables: [{ service: 'blog-web', name: 'NOTE', value: 'x' }],
      })),
      { source: 'blog', text: 'apiVersion: trellis/v1', prune: true },
      { hash },
      { values: true },
      {},
    ];
    // The live stream never ends, and has its own test.
    for (const name of limitedCommands.filter((one) => one !== 'cluster/live'))
      for (const params of attempts) {
        // Without a name, this rolls back the token's own last rollout.
        if (name === 'service/rollback' && !('service' in params)) continue;
        const { body, code } = await call(name, params);
        expect
          .soft(body, `${name} ${JSON.stringify(params)}`)
          .not.toMatch(code === '' ? /blog|neighbor/ : /neighbor|INTERNAL/);
      }
    expect((await call('project/ground', { project: 'shop' })).body).not.toContain('blog');
    expect(await cluster.ask(0, 'history/ls')).toEqual(before);
  });

  test('gets only its project from the live stream', async () => {
    const first = await job(
      `curl -skN https://10.44.0.1:8443/api/v1/cluster/live -H "authorization: Bearer $TRELLIS_TOKEN" \\
        -H 'accept: application/x-ndjson' -H 'content-type: application/json' -d '{"service":"blog-web"}' | grep -m 1 isWhole`,
    );
    expect(first).toContain('shop-app');
    expect(first).not.toContain('blog');
  });

  test('does not deploy what another operator has only saved', async () => {
    await cluster.ask(0, 'service/stop', { service: 'blog-tool', noPlan: true });
    expect((await call('project/restart', { project: 'shop' })).body).toContain(
      'saved but not deployed',
    );
    await cluster.json(0, ['service', 'start', 'blog-tool']);
  });

  test('is refused when it has expired, is revoked, or belongs to another cluster', async () => {
    const brief = await create('brief --expires 1s');
    await eventually(async () => (await call('project/ls', {}, brief)).status === 401, {
      withinMs: 10_000,
    });
    await expect(job('trellis apply', brief)).rejects.toThrow('brief expired at');
    await expect(
      job('trellis ps', { ...made, token: made.token.slice(0, -8) + '0'.repeat(8) }),
    ).rejects.toThrow("not from the token's cluster");
    await expect(job('trellis ps', { ...made, token: '' })).rejects.toThrow(
      'TRELLIS_TOKEN is empty',
    );
    await cluster.json(0, ['token', 'rm', 'ci']);
    await expect(job('trellis ps')).rejects.toThrow('it was revoked');
    // Tokens do not make the only operator's name necessary.
    await cluster.login(1);
  });
});

describe('a repository', { timeout: 120_000 }, () => {
  const outside = 'is outside the repository';
  const up = '../'.repeat(12);
  const file = (fields: string, top = '') =>
    `services:\n  app:\n    ${/^(image|build)/.test(fields) ? '' : `image: ${image}\n    `}${fields}\n${top}`;
  const sync = async (text: string, script = ':') => {
    await forge.push(
      'shop',
      { 'compose.yaml': text.replaceAll('REGISTRY', forge.registry), Dockerfile: `FROM ${image}` },
      `rm -f link .env; ${script}`,
    );
    return await cluster
      .ask(0, 'git/sync', { project: 'shop' }, 100_000)
      .then(() => 'deployed', String);
  };

  test('neither sees nor sets the variables of the host', async () => {
    await forge.push('shop', {
      'compose.yaml': file('environment: { SEEN: "[$PATH$HOME${TRELLIS_TOKEN:-}]" }'),
      'prod.env': 'NODE_OPTIONS=--require /root/host.env\nDB_PASSWORD=changeme',
    });
    await cluster.ask(
      0,
      'git/add',
      {
        project: 'shop',
        url: forge.httpUrl('shop'),
        credentials: forgeLogin,
        envFiles: ['prod.env'],
      },
      100_000,
    );
    expect(await cluster.bed.host(0).mustExec("trellis exec shop-app -- sh -c 'echo $SEEN'")).toBe(
      '[]\n',
    );
  });

  test('neither replaces nor deletes a stored password, and is held before it leaves data', async () => {
    await cluster.ask(0, 'secret/put', { name: 'shop.DB_PASSWORD', secretValue: 'stored-value' });
    expect(await sync(file('environment: [DB_PASSWORD]\n    volumes: [/anonymous]'))).toBe(
      'deployed',
    );
    expect(await cluster.bed.host(0).mustExec('trellis exec shop-app -- env')).toContain(
      '=stored-value',
    );
    await cluster.bed
      .host(0)
      .mustExec("trellis exec shop-app -- sh -c 'echo row >/anonymous/rows'");
    expect(await sync(file('init: true'))).toMatch(/is held: \S+ \(\d.*B\) is no longer used/);
    await cluster.ask(0, 'project/confirm-deployment', { project: 'shop' }, 100_000);
    expect(await cluster.bed.host(0).mustExec('trellis exec shop-app -- env')).not.toContain(
      'DB_PASSWORD',
    );
    expect(JSON.stringify(await cluster.ask(0, 'secret/ls'))).toContain('shop.DB_PASSWORD');
    expect(await cluster.bed.host(0).mustExec('trellis git ls')).toMatch(
      /no longer used.*is the stored secret/s,
    );
  });

  test.each<[fields: string, refusal: string, top?: string, script?: string]>([
    ['environment: { X: $API_TOKEN }', 'trellis secret put shop.API_TOKEN'],
    ['env_file: /root/host.env', outside],
    [`env_file: ${up}root/host.env`, outside],
    ['init: true', outside, 'include: [/root/blog/compose.yaml]'],
    ['extends: { file: /root/blog/compose.yaml, service: web }', outside],
    ['secrets: [key]', outside, 'secrets: { key: { file: /root/host.env } }'],
    ['build: /root', outside],
    ['build: { context: ., additional_contexts: { x: /root } }', outside],
    ['build: { context: ., network: host }', 'may not use --network host'],
    [
      'build: { context: ., dockerfile_inline: "FROM REGISTRY/unpublished:1" }',
      'the build of shop-app failed',
    ],
    ['build: .\n    image: REGISTRY/base:1', 'trellis project grant shop --image'],
    [`volumes: ['${up}root:/x:ro']`, outside],
    ["volumes: ['/root:/x']", 'use host path /root'],
    ["volumes: ['/srv/trellis/blog:/x:ro']", 'use host path /srv/trellis/blog'],
    ["volumes: ['/var/run/docker.sock:/x']", 'docker.sock'],
    ['init: true', 'the symbolic link .env', '', 'ln -s /root/host.env .env'],
    ['privileged: true', 'change privileges on hosts'],
    ['image: docker.io/library/blog-web:latest', 'use image blog-web'],
    ['image: REGISTRY/unpublished:1', 'unpublished without'],
    ['environment: { X: "{{secret.blog.web.API_TOKEN}}" }', 'use secret blog.web.API_TOKEN'],
    [
      'networks: [blog_default]',
      'use network blog.default',
      'networks: { blog_default: { external: true } }',
    ],
    ["volumes: ['blog_data:/x']", 'blog_data', 'volumes: { blog_data: { external: true } }'],
    ["ports: ['80:80']", 'use port 80'],
  ])('is refused with %s: %s', async (fields, refusal, top, script) => {
    const before = await cluster.ask(0, 'desired/export', { format: 'json' });
    const result = await sync(file(fields, top), script);
    expect(result).toContain(refusal);
    expect(result).not.toContain(mark);
    expect(await cluster.ask(0, 'desired/export', { format: 'json' })).toEqual(before);
  });
});
