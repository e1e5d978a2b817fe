/**
 * Tests certificates from a real ACME server (Pebble) for sites on two load balancers, alongside an administrator's own
 * certificates and haproxy configuration.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import type { CertificateRow, SiteAddAnswer } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { siteImage } from '../testbed/site-image.ts';

let cluster: TestCluster;
let outside: ExternalMachine;
let [h1, h2, h3]: LocalHost[] = [];
const soon = { withinMs: 120_000, everyMs: 250 };
const keys = '/var/lib/trellis/plugins/certificates';

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 3,
    roles: [['web'], ['web'], []],
    daemonEnv: relaxedTimeouts,
  });
  [h1, h2, h3] = cluster.bed.hosts;
  outside = await ExternalMachine.beside(cluster);
  await siteImage(h1!, 'demo/site:1', { version: '1' });
  await cluster.json(0, ['env', 'set', 'acme.directory', await outside.startAuthority(86_400)]);
}, 600_000);

afterAll(() => cluster?.destroy());

const add = (...words: string[]): Promise<SiteAddAnswer> =>
  cluster.json(0, ['site', 'add', ...words, '--yes']);
const row = async (name: string): Promise<CertificateRow | undefined> =>
  (await cluster.ask<CertificateRow[]>(0, 'cert/ls')).find((one) => one.name === name);
const alertWith = (words: string): Promise<AlertRow> =>
  eventually(
    async () =>
      (await cluster.ask<AlertRow[]>(0, 'alert/ls')).find(({ text }) => text.includes(words)),
    { ...soon, what: `an alert with '${words}'` },
  );
const isServed = async (url: string, at?: LocalHost, flags?: string[]): Promise<boolean> =>
  (await outside.visit(url, at, flags)).body.startsWith('1 shop-');
const worker = (at: LocalHost): Promise<string> => at.mustExec('pgrep -n -x haproxy');

describe('a site that is added with a domain and an image', { timeout: 400_000 }, () => {
  it('shows a plan with the DNS records to set, and is not added without confirmation', async () => {
    const { code, stderr } = await cluster.trellis(0, [
      'site',
      'add',
      '--domain',
      'shop.test',
      '--image',
      'demo/site:1',
    ]);
    expect(code).toBe(3);
    expect(stderr).toContain(
      'shop.test: new service shop, port 80 (the only one that the image exposes)',
    );
    expect(stderr).toMatch(/h1 h2 +run shop +one per host, role web/);
    expect(stderr).toContain(
      `shop.test does not resolve yet. Set these DNS records: A ${h1!.ip}, A ${h2!.ip}`,
    );
    expect(await cluster.ask(0, 'service/ls')).toEqual([]);
  });

  it('refuses plain HTTP, and orders no certificate until its domain resolves', async () => {
    const { site } = await add('--domain', 'shop.test', '--image', 'demo/site:1');
    expect(site).toMatchObject({
      state: 'serving',
      certificate: { state: 'waiting', reason: 'shop.test has no DNS address record yet' },
    });
    for (const at of [h1, h2])
      expect(await outside.visit('http://shop.test/', at)).toMatchObject({
        status: 503,
        body: expect.stringContaining('no certificate'),
      });
    expect(outside.issued).toBe(0);
  });

  it('gets one certificate for all load balancers without a reload, even if a different host receives the ACME challenge', async () => {
    const before = await worker(h2!);
    await outside.point('shop.test', [h2!]);
    for (const at of [h1, h2]) await eventually(() => isServed('https://shop.test/', at), soon);
    await eventually(
      async () => (await outside.visit('http://shop.test/', h2)).status === 308,
      soon,
    );
    const asked = ['curl', '-sI', '-H', 'Host: shop.test:80', `http://${h2!.ip}/a%20b?x=1`];
    expect(await outside.host.mustExec(asked)).toContain('location: https://shop.test/a%20b?x=1');
    expect([outside.issued, await worker(h2!)]).toEqual([1, before]);
    expect(await outside.serial('shop.test', h1!)).toBe(await outside.serial('shop.test', h2!));
  });

  it('stores its keys only on load balancers, readable only by root', async () => {
    expect((await h1!.mustExec(`stat -c %a ${keys}/*.pem`)).trim().split('\n')).toEqual([
      '600',
      '600',
    ]);
    const secret = h1!
      .readFile(`${keys}/acme.shop.test.pem`)
      .split('PRIVATE KEY-----\n')[1]!
      .split('\n')[1]!;
    expect(
      (await h3!.exec(['grep', '-rlF', secret, '/var/lib/trellis', '/run/trellis'])).stdout,
    ).toBe('');
    for (const { index } of [h1!, h2!, h3!]) expect(cluster.log(index)).not.toContain(secret);
  });

  it('reuses its certificate when the load balancers change or the site is added again', async () => {
    const serial = await outside.serial('shop.test', h1!);
    await cluster.json(0, ['role', 'add', 'lb', '--host', 'h3']);
    await eventually(() => isServed('https://shop.test/', h3), soon);
    await eventually(
      async () =>
        !h1!.exists(`${keys}/acme.shop.test.pem`) &&
        (await outside.visit('http://shop.test/', h1)).status === 0,
      soon,
    );
    await cluster.json(0, ['role', 'rm', 'lb', '--host', 'h3']);
    await eventually(() => isServed('https://shop.test/', h1), soon);
    await cluster.json(0, ['site', 'rm', 'shop.test', '--yes', '--wait']);
    expect((await add('shop.test', '--service', 'shop')).site?.certificate?.state).toBe('valid');
    expect([outside.issued, await outside.serial('shop.test', h2!)]).toEqual([1, serial]);
  });

  it('keeps serving when its certificate file is corrupted, and raises an alert that names the file', async () => {
    h2!.writeFile(`${keys}/acme.shop.test.pem`, 'rubbish');
    await outside.point('two.test', [h1!, h2!]);
    expect((await add('two.test', '--service', 'shop')).site?.url).toBe('https://two.test');
    for (const name of ['shop.test', 'two.test'])
      expect(await isServed(`https://${name}/`, h2)).toBe(true);
    await alertWith(`${keys}/acme.shop.test.pem`);
    expect(h2!.readFile(`${keys}/acme.shop.test.pem`)).toContain('PRIVATE KEY');
  });
});

describe('wildcard and uploaded certificates', { timeout: 400_000 }, () => {
  it('rejects a wildcard domain without a DNS hook, and validates it by DNS with one', async () => {
    const refused = await cluster.trellis(0, [
      'site',
      'add',
      '*.tenants.test',
      '--service',
      'shop',
      '--yes',
    ]);
    expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('acme.dnsHook')]);
    for (const at of [h1!, h2!]) at.writeFile('/usr/local/bin/dns-hook', outside.hook, 0o755);
    await cluster.json(0, ['env', 'set', 'acme.dnsHook', '/usr/local/bin/dns-hook']);
    await add('*.tenants.test', '--service', 'shop');
    await eventually(() => isServed('https://anna.tenants.test/', h2), soon);
    await cluster.json(0, ['site', 'rm', '*.tenants.test', '--yes']);
    await cluster.json(0, ['env', 'set', 'acme.dnsHook', 'off']);
  });

  it('distributes a certificate uploaded on any host to the load balancers, and replaces it there', async () => {
    await cluster.login(2);
    const upload = async (name: string): Promise<{ code: number; stderr: string }> => {
      await h3!.mustExec(
        `cd /run && openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=${name} -addext subjectAltName=DNS:${name} -keyout key.pem -out chain.pem 2>&1`,
      );
      return cluster.trellis(2, ['cert', 'put', 'office', '/run/chain.pem', '/run/key.pem']);
    };
    const isShown = (at: LocalHost): Promise<boolean> => {
      outside.host.writeFile('/run/office.pem', h3!.readFile('/run/chain.pem'));
      return isServed('https://admin.test/', at, ['--cacert', '/run/office.pem']);
    };
    expect((await upload('admin.test')).code).toBe(0);
    await add('admin.test', '--service', 'shop', '--tls', 'office');
    expect(await isShown(h1!)).toBe(true);
    expect((await upload('admin.test')).code).toBe(0);
    expect([await isShown(h1!), await isShown(h2!)]).toEqual([true, true]);
    expect((await upload('wrong.test')).stderr).toContain(
      'is used for admin.test, but the new one covers only wrong.test',
    );
    await eventually(() => !h3!.exists(`${keys}/own.office.pem`), soon);
    await h3!.mustExec(
      'cd /run && openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=other -addext subjectAltName=DNS:admin.test -keyout key.pem -out chain.pem 2>&1',
    );
    await cluster.json(2, ['cert', 'put', 'other', '/run/chain.pem', '/run/key.pem']);
    await add('admin.test', '--tls', 'other');
    expect([await isShown(h1!), await isShown(h2!)]).toEqual([true, true]);
  });
});

describe('certificates that are valid for one minute', { timeout: 400_000 }, () => {
  it('are renewed automatically, and an alert quotes the certificate authority if a domain points elsewhere', async () => {
    await outside.stopAuthority();
    const directory = await outside.startAuthority(60);
    await cluster.json(0, [
      'env',
      'set',
      'acme.directory',
      `${directory.replace('/dir', '')}/./dir`,
    ]);
    for (const name of ['shop.test', 'two.test'])
      await eventually(() => isServed(`https://${name}/`, h2), soon);
    const serial = await outside.serial('two.test', h2!);
    await outside.point('shop.test', [h3!]);
    const alert = await alertWith('the certificate for shop.test');
    expect(alert.text).toMatch(
      /could not be renewed: the certificate authority reported: .*connection refused/,
    );
    await eventually(async () => (await outside.serial('two.test', h2!)) !== serial, soon);
    expect(await isServed('https://two.test/', h2)).toBe(true);
    await outside.point('shop.test', [h1!]);
    await cluster.json(0, ['cert', 'renew', 'shop.test']);
    expect(await row('shop.test')).toMatchObject({ state: 'valid', reason: null });
  });
});

describe("an administrator's own haproxy", { timeout: 400_000 }, () => {
  const path = '/etc/haproxy/haproxy.cfg';
  const own = (text: string): string => `global
  crt-base /etc/ssl/private
defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
frontend www
  bind *:80
  default_backend old
backend old
  http-request return status 200 content-type text/plain string ${text}
`;

  it('is reported if it uses the port, and both its sites and ours are served after it is adopted', async () => {
    h3!.writeFile(path, own('mine'));
    const theirs = await h3!.spawn(['haproxy', '-db', '-f', path]);
    await cluster.json(0, ['role', 'add', 'edge', '--host', 'h3']);
    await eventually(
      async () => (await outside.visit('http://old.test/', h3)).body === 'mine',
      soon,
    );
    const words = ['edge.test', '--service', 'shop', '--tls', 'off', '--lb', 'edge'];
    const refused = await cluster.trellis(0, ['site', 'add', ...words, '--yes']);
    expect(refused.stderr).toMatch(/port 80 is in use by haproxy .*trellis lb adopt --host h3/);
    const adopted = await cluster.trellis(0, ['lb', 'adopt', '--host', 'h3', '--yes']);
    expect(adopted.code).toBe(0);
    expect(adopted.stdout + adopted.stderr).toContain('port 80 for IPv4 only');
    await theirs.exited;
    await add(...words);
    expect(await isServed('http://edge.test/', h3)).toBe(true);
    expect((await outside.visit('http://old.test/', h3)).body).toBe('mine');
    expect(h3!.readFile(path)).toBe(own('mine'));
    const upload = async (): Promise<boolean> => {
      await h3!.mustExec(
        'cd /run && openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=edge -addext subjectAltName=DNS:safe.test -keyout key.pem -out chain.pem 2>&1',
      );
      await cluster.json(2, ['cert', 'put', 'edge', '/run/key.pem', '/run/chain.pem']);
      await add('safe.test', '--service', 'shop', '--tls', 'edge', '--lb', 'edge');
      outside.host.writeFile('/run/edge.pem', h3!.readFile('/run/chain.pem'));
      return isServed('https://safe.test/', h3, ['--cacert', '/run/edge.pem']);
    };
    // The first certificate is loaded by a reload, and the second is added to the running haproxy.
    expect([await upload(), await upload()]).toEqual([true, true]);
    await cluster.json(0, ['site', 'rm', 'safe.test', '--yes']);
  });

  it('is reloaded when its configuration is edited, and keeps the previous configuration if the edit is invalid', async () => {
    h3!.writeFile(path, own('edited'));
    await eventually(
      async () => (await outside.visit('http://old.test/', h3)).body === 'edited',
      soon,
    );
    h3!.writeFile(path, `${own('wrong')}  no-such-word\n`);
    expect((await alertWith(path)).text).toMatch(/line 13: .*no-such-word/);
    expect((await outside.visit('http://old.test/', h3)).body).toBe('edited');
    expect(await isServed('http://edge.test/', h3)).toBe(true);
    h3!.writeFile(path, '');
    await eventually(
      async () =>
        /was rejected, .*: the file is empty/.test(
          (await cluster.trellis(0, ['lb', 'show'])).stdout,
        ),
      soon,
    );
    expect((await outside.visit('http://old.test/', h3)).body).toBe('edited');
  });

  it('is removed, with all other load balancer state, when the host leaves the cluster', async () => {
    await cluster.json(2, ['leave', '--yes']);
    await eventually(
      async () => (await h3!.exec('pgrep -f "[h]aproxy|[t]rellis-lb"')).code === 1,
      soon,
    );
    expect([h3!.exists(keys), h3!.exists('/run/trellis/lb'), h3!.exists(path)]).toEqual([
      false,
      false,
      true,
    ]);
  });
});
