/** A token and a repository that are limited to the project shop work there, and reach neither the hosts nor the project blog. */
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { NewToken } from '../../plugins/tokens/commands.ts';
import { eventually } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { browserOn, openPage } from '../testbed/browser.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { limitedCommands } from '../testbed/expected-access.ts';
import {
  fileWith,
  foreignReferences,
  type ForeignReference,
} from '../testbed/foreign-references.ts';
import { forgeLogin, startForge, type Forge } from '../testbed/forge.ts';
import { GuideShell } from '../testbed/guide-shell.ts';
import { httpsClient, type Send } from '../testbed/https-client.ts';
import { webImage } from '../testbed/image.ts';
import { clientId, clientSecret } from '../testbed/oidc-issuer.mjs';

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
  forge.host.mustExec(`mkdir -p /root/shop; cd /root/shop; ${line} 2>&1`, {
    env: { TRELLIS_TOKEN: token, TRELLIS_HOST: '10.44.0.1' },
    timeoutMs: 120_000,
  });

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
  web: { image: blog-web, environment: { NOTE: ${mark}, API_TOKEN: ${mark}-token }, volumes: ['data:/data', './note:/note:ro'] }
  tool: { image: '${forge.registry}/unpublished:1' }
  base: { image: '${image}' }
volumes: { data: }`,
  );
  host.writeFile('/root/blog/note', mark);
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

const configuration = (host: number) => cluster.ask(host, 'desired/export', { format: 'json' });
const onHost = (line: string, index = 0) =>
  cluster.bed.host(index).mustExec(`${line} 2>&1`, { timeoutMs: 120_000 });

describe("a reference to another project's resource", { timeout: 600_000 }, () => {
  let samples: ForeignReference[];
  let token: NewToken;
  let before: unknown;

  beforeAll(async () => {
    await onHost(`set -e; trellis project grant shop --domain '*.example.test'
      echo 'apiVersion: trellis/v1
files: { blog.ini: { content: ${mark} } }' >/root/files.yaml; trellis apply -f /root/files.yaml
      openssl req -x509 -newkey rsa:2048 -nodes -keyout /root/key -out /root/chain -subj /CN=blog -addext 'subjectAltName=DNS:*.example.test'
      trellis cert put blog-cert /root/chain /root/key
      for name in blog old; do trellis site add $name.example.test --service blog-web --port 80 --tls off --no-wait --yes; done
      trellis site rm old.example.test --yes`);
    const owners = await cluster.ask<{ kind: string; name: string; owner: string }[]>(
      0,
      'project/owners',
    );
    expect(owners).toContainEqual({
      kind: 'domain',
      name: 'old.example.test',
      owner: 'blog',
      isUsed: false,
    });
    samples = foreignReferences(
      owners.find((one) => one.kind === 'uploaded file' && one.owner === 'blog')!.name,
    );
    token = await create('second --project shop');
    before = await configuration(0);
    await eventually(
      async () => JSON.stringify(await configuration(1)) === JSON.stringify(before),
      { withinMs: 30_000 },
    );
  }, 120_000);

  const refusalOf = ({ refusal, applyRefusal }: ForeignReference) =>
    new RegExp(applyRefusal ?? `is not allowed to .*${refusal}`, 'i');
  const expectUnchanged = async () =>
    expect([await configuration(0), await configuration(1)]).toEqual([before, before]);

  test('is refused through a token, on every host', async () => {
    const info = await cluster.ask<{ caPem: string; clusterName: string }>(0, 'cluster/info');
    const other = await httpsClient(cluster.bed.host(1), info.caPem, info.clusterName);
    for (const sample of samples)
      for (const to of [send, other]) {
        const params = { source: 'shop', text: fileWith(sample, image), overwrite: true };
        const { body } = await to(
          'POST /api/v1/desired/apply',
          { authorization: `Bearer ${token.token}` },
          params,
        );
        expect.soft(JSON.parse(body).error.message, sample.field).toMatch(refusalOf(sample));
      }
    await expectUnchanged();
  });

  test('is refused in a commit', async () => {
    for (const { field, compose, refusal, composeRefusal = refusal } of samples)
      if (compose) expect.soft(await sync(file(...compose)), field).toContain(composeRefusal);
    await expectUnchanged();
  });

  test('is refused in the web UI, for someone who has logged in with single sign-on', async () => {
    const [host, origin] = [cluster.bed.host(1), `https://${cluster.bed.host(1).ip}:8443`];
    const options = {
      people: { bob: { preferred_username: 'bob', groups: ['shop-team'] } },
      redirectUris: [`${origin}/ui/login`],
      address: forge.host.ip,
      port: 9443,
      tls: {
        key: forge.host.readFile('/etc/forge/tls.key'),
        cert: forge.host.readFile('/etc/forge/tls.crt'),
      },
    };
    const program = path.join(import.meta.dirname, '../testbed/oidc-issuer.mjs');
    const issuer = await forge.host.spawn([process.execPath, program, JSON.stringify(options)], {
      label: 'issuer',
    });
    await eventually(() => issuer.log().includes(':9443'), { withinMs: 30_000 });
    cluster.bed.host(0).writeFile('/root/issuer.crt', options.tls.cert);
    const set = `echo outdated | trellis oidc set https://${forge.host.ip}:9443/ --client-id ${clientId} --client-secret-file -`;
    await expect(onHost(set)).rejects.toThrow('certificate is not trusted');
    expect(await onHost(`${set} --ca-file /root/issuer.crt`)).toContain(`${origin}/ui/login`);
    const guide = new GuideShell('single-sign-on', cluster.bed.host(0));
    guide.values['https://auth.example.com'] = `https://${forge.host.ip}:9443`;
    guide.save('secret.txt', `\ufeff${clientSecret}\r\n`);
    expect(await guide.through('shop-team')).toContain('oidc-prod-shop-team');
    before = await configuration(0);
    await eventually(
      async () => JSON.stringify(await cluster.ask(1, 'oidc/show')).includes('shop-team'),
      { withinMs: 30_000 },
    );

    const browser = await browserOn(cluster.bed, forge.host, [host]);
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
    const press = (name: string | RegExp) => page.getByRole('button', { name }).last().click();
    await page.goto(`${origin}/ui/services/new?by=file`);
    await press(/^Continue with/);
    await page.getByLabel('User').fill('bob');
    await press('Sign in');
    const [problem, apply] = [
      page.getByRole('alert').filter({ hasText: /\w/ }),
      page.getByRole('button', { name: /^Apply \d/ }),
    ];
    // The daemon decides, and the test with a token has every sample.
    const step = testSize({ quick: 6, full: 1 });
    for (const sample of samples.filter((_, index) => index % step === 0)) {
      // A desired-state file belongs to the project that it is named after.
      await page
        .locator('input[type=file]')
        .first()
        .setInputFiles({
          name: 'shop',
          mimeType: 'text/plain',
          buffer: Buffer.from(fileWith(sample, image)),
        });
      await page
        .locator('.cm-content')
        .getByText(sample.fields.slice(0, 40) || sample.name!)
        .first()
        .waitFor();
      await press('Show plan');
      await problem.or(apply).first().waitFor();
      if (await apply.isVisible()) await apply.click();
      expect.soft(await problem.first().innerText(), sample.field).toMatch(refusalOf(sample));
      await page.reload();
    }
    await expectUnchanged();

    await onHost('trellis oidc unmap shop-team');
    await page.getByRole('heading', { name: /Session ended|Log in to/ }).waitFor();
  });
});

describe('a token that deploys', { timeout: 240_000 }, () => {
  let token: NewToken;
  const deploy = (service: string, flags = '--watch 0s') => {
    forge.host.writeFile('/root/lab/compose.yaml', `services: { ${service} }\nvolumes: { data: }`);
    return job(`cd ../lab; trellis apply --yes --prune ${flags}`, token);
  };
  const subpath = (name: string, part: string, more = '') =>
    `${name}: { image: '${image}', volumes: [{ type: volume, source: data, target: /x, volume: { subpath: ${part} } }], ${more} }`;
  const whole = (more = '') => `app: { image: '${image}', volumes: ['data:/data'], ${more} }`;
  const reported = (text: string) =>
    eventually(async () => (await onHost('trellis ps --json')).includes(text), {
      withinMs: 60_000,
    });

  beforeAll(async () => void (token = await create('lab --project lab')));

  test("cannot read another project's data through a link in its own volume", async () => {
    await deploy(whole(), '--init-on h1 --watch 0s');
    await job('trellis exec lab-app -- ln -s /srv/trellis/blog /data/link', token);
    await deploy(subpath('app', 'link'), '');
    await reported('resolves to /srv/trellis/blog, which is outside its storage');
    await deploy(whole(), '--overwrite --watch 0s');
  });

  test('splits a shared volume into directories only while the project is stopped', async () => {
    await deploy(
      `${whole()}, next: { image: '${image}', volumes: ['data:/data'] }`,
      '--overwrite --watch 0s',
    );
    const split = `${subpath('app', 'one')}, ${subpath('next', 'two', 'depends_on: [app]')}`;
    await expect(deploy(split)).rejects.toThrow('stop the project first');
    await job('trellis project stop lab --wait', token);
    await deploy(split);
    await job('trellis project start lab --watch 0s', token);
  });

  test('cannot mount a volume while a version that was rolled back mounts a directory in it', async () => {
    const failing = `next: { image: '${image}', command: ['false'] }`;
    await expect(deploy(`${subpath('app', 'one')}, ${failing}`, '--watch 3s')).rejects.toThrow(
      'previous version',
    );
    await deploy(`${whole()}, ${failing}`, '--overwrite');
    await reported('because one could replace the other with a link');
    await job('trellis project stop lab', token);
  });

  test('cannot run an image that only the engine has, or that an admin has pushed', async () => {
    for (const name of ['in-engine:1', 'pushed:1']) await webImage(cluster.bed.host(0), name, mark);
    await onHost('trellis image push pushed:1');
    for (const name of ['in-engine', 'pushed'])
      await expect(deploy(`app: { image: '${name}:1' }`)).rejects.toThrow(
        `trellis project grant lab --image ${name}`,
      );
  });

  test("cannot use the hash of another project's image, or of a file that it no longer mounts", async () => {
    const images = await cluster.ask<{ reference: string; manifest: string }[]>(0, 'image/ls');
    const { manifest } = images.find(({ reference }) => reference === 'blog-web')!;
    expect((await call('image/push', { image: 'lab-copy', manifest }, token)).body).toContain(
      'was not uploaded',
    );
    const probe = await call('image/store', { hash: manifest, hasContent: false }, token);
    expect(probe.body).toContain('"isStored":false');
    const [, hash] = /uploaded file +(\w+) +blog/.exec(await onHost('trellis project owners'))!;
    await onHost('echo changed >/root/blog/note; trellis apply -f /root/blog --watch 0s');
    const text = `apiVersion: trellis/v1\nservices: { lab-x: { role: main, image: '${image}', carries: { /x: '${hash}' } } }`;
    expect((await call('desired/apply', { source: 'lab', text }, token)).body).toContain(
      'without uploading it',
    );
  });
});
