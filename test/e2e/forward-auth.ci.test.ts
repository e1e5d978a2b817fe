/** Real oauth2-proxy protects a site that comes from Traefik labels. `cp` and `forward` reach its containers from another host. */
import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { condaProgram } from '../testbed/cached-files.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { dynamicLoader, makeImage } from '../testbed/image.ts';

const compose = `x-trellis: { sitesFromLabels: true }
services:
  app:
    image: echo:1
    init: true
    user: '1000'
    labels:
      - traefik.http.routers.app.rule=Host(\`app.test\`)
      - traefik.http.routers.app.entrypoints=web
      - traefik.http.routers.app.middlewares=sso@docker
      - traefik.http.services.app.loadbalancer.server.port=8000
  auth:
    image: oauth2-proxy:7
    command: >-
      --http-address=0.0.0.0:4180 --provider=github --client-id=unused --client-secret=unused --email-domain=*
      --cookie-secret=0123456789abcdef0123456789abcdef --cookie-secure=false --htpasswd-file=/users
      --upstream=static://202 --reverse-proxy --set-xauthrequest
    labels:
      - traefik.http.middlewares.sso.forwardauth.address=http://auth:4180/
      - traefik.http.middlewares.sso.forwardauth.authResponseHeaders=X-Auth-Request-User,X-Team
      - traefik.http.routers.auth.rule=Host(\`app.test\`) && PathPrefix(\`/oauth2\`)
      - traefik.http.routers.auth.entrypoints=web
      - traefik.http.services.auth.loadbalancer.server.port=4180
`;
const echo =
  '#!/bin/sh\necho >>/dev/shm/requests; printf "Content-Type: text/plain\\r\\n\\r\\n"; env; head -c ${CONTENT_LENGTH:-0} | wc -c';
const forged = [
  'X-Auth-Request-User',
  'X_Auth_Request_Email',
  'x-team',
  'X_Team',
  'Remote-User',
  'X-Forwarded-User',
]
  .map((name) => `-H '${name}: forged'`)
  .join(' ');
const url = 'app.test/cgi-bin/echo';
const patience = { withinMs: 60_000, everyMs: 250 };
let cluster: TestCluster;

const run = (line: string) =>
  cluster.bed.host(1).mustExec(`set -e; cd /root; ${line}`, { timeoutMs: 120_000 });
const curl = (flags: string) =>
  run(`curl -sm 20 --path-as-is --resolve app.test:80:127.0.0.1 -w '[%{http_code}]' ${flags}`);
const requests = () => run('trellis exec app -- cat /dev/shm/requests');

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, engines: true, daemonEnv: relaxedTimeouts });
  const [host, program] = [cluster.bed.host(0), await condaProgram('oauth2-proxy')];
  await makeImage(host, 'oauth2-proxy:7', {
    programs: [program, dynamicLoader],
    files: { '/users': `ann:{SHA}${createHash('sha1').update('sesame').digest('base64')}\n` },
    changes: [`ENTRYPOINT ["${program}"]`],
  });
  await makeImage(host, 'echo:1', {
    files: { '/www/cgi-bin/echo': echo },
    command: 'httpd -f -p 8000 -h /www'.split(' '),
  });
  host.writeFile('/root/wiki/compose.yaml', compose);
  await cluster.json(0, 'apply -f /root/wiki --init-on h1 --watch 0s'.split(' '));
  await cluster.login(1);
  await run('head -c 5M /dev/urandom >large');
}, 600_000);

afterAll(() => cluster?.destroy());

describe('a site with forward authentication', { timeout: 120_000 }, () => {
  test('shows the login page, and then passes on only the identity that it has verified', async () => {
    expect(await curl(`${forged} ${url}`)).toMatch(/Sign In.*\[403\]$/s);
    expect(
      await curl("-c cookies -d 'username=ann&password=sesame' app.test/oauth2/sign_in"),
    ).toContain('[302]');
    const seen = await curl(`-b cookies ${forged} ${url}`);
    expect(seen).toMatch(/^HTTP_X_AUTH_REQUEST_USER=ann$/m);
    expect(seen).not.toContain('forged');
    expect(await requests()).toBe('\n');
  });

  test('checks each request of a connection, and keeps its body', async () => {
    const upload = `-H Expect: --data-binary @large ${url} ${url}`;
    expect((await curl(`-b cookies ${upload}`)).match(/^5242880\n\[200\]/gm)).toHaveLength(2);
    expect((await curl(`-d x ${url} ${url}`)).match(/\[403\]/g)).toHaveLength(2);
    expect(await curl('app.test/oauth2/../cgi-bin/echo')).toContain('[400]');
  });

  test('lets no request through while oauth2-proxy is stopped, and is reported as down', async () => {
    const before = await requests();
    await run('trellis service stop wiki-auth --wait');
    for (const flags of ['', '-b cookies', '-b cookies -d x', `-X OPTIONS ${forged}`])
      expect(await curl(`${flags} ${url}`)).toContain('[503]');
    expect(await requests()).toBe(before);
    await eventually(
      async () => (await run('trellis site show app.test')).includes('every request is refused'),
      patience,
    );
    await run('trellis service start wiki-auth');
    await eventually(async () => (await curl(`-b cookies ${url}`)).endsWith('[200]'), patience);
  });
});

describe('a container on another host', { timeout: 120_000 }, () => {
  test('takes and returns files with `cp`', async () => {
    await run(`mkdir -p 'a b/empty' into; cp large 'a b'; ln 'a b/large' 'a b/twin'; ln -s /etc/passwd 'a b/link'; : >'a b/-é'
      trellis cp 'a b' app:/www/files; trellis cp large app:/www; trellis cp 'a b/.' app:/tmp
      trellis cp app:/www/files back; trellis cp app:/tmp/. into; trellis cp app:/www/large one
      diff -r --no-dereference 'a b' back; diff -r --no-dereference 'a b' into; cmp large one`);
    expect(await run('trellis exec app -- stat -c %u /www/large /tmp')).toBe('1000\n0\n');
    await expect(run('trellis cp app:/none one')).rejects.toThrow('has no /none');
    await expect(run('trellis cp large app:/none/')).rejects.toThrow('has no /none/');
    await expect(run('trellis cp into app:/www/large')).rejects.toThrow('the transfer failed');
    await expect(run('trellis cp large app:/dev/shm')).rejects.toThrow('is in memory');
    await run('ln -s /dev/shm cache; trellis cp cache app:/');
    for (const path of ['/cache', '/cache/new'])
      await expect(run(`trellis cp large app:${path}`)).rejects.toThrow('is in memory');
    await run('cmp large one');
  });

  test('answers on a local port with `forward`', async () => {
    await expect(run('trellis forward app 81')).rejects.toThrow('cannot connect to port 81');
    const forward = await cluster.bed
      .host(1)
      .spawn('trellis forward app 9000:8000'.split(' '), { label: 'forward' });
    await eventually(() => forward.log().includes('forwarding'), patience);
    await run(
      "curl -fsSZ '127.0.0.1:9000/large?[1-10]' -o 'got#1'; for file in got*; do cmp large $file; done",
    );
    expect(await curl('-H Expect: --data-binary @large 127.0.0.1:9000/cgi-bin/echo')).toContain(
      '5242880',
    );
    await expect(run('trellis forward app 9000:8000')).rejects.toThrow('choose another local port');
  });
});
