/**
 * Breaks services in many ways, some of which no code knows about. Within a minute, each must fail `status`, raise an
 * alert, and show as down in the web UI.
 */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { stringify } from 'yaml';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import type { SiteRow } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { browserOn, openPage } from '../testbed/browser.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';
import { untilReplicated } from '../testbed/replicas.ts';

const image = 'demo/fragile:1';
const serve = `#!/bin/sh
test -e /crash && exit 7
httpd -p 80 -h /www
trap exit TERM
while :; do sleep 1000 & wait $!; done`;
const app = { image, restart: 'always', stop_grace_period: '1s' };
const test = ['CMD', 'wget', '-q', '-O', '/dev/null', 'http://127.0.0.1/'];
const checked = { ...app, healthcheck: { test, interval: '5s', timeout: '4s', retries: 2 } };
/** A whole project would recover by moving to a host with an intact container. */
const spread = { ...app, 'x-trellis': { spread: true } };
const withData = { ...app, volumes: ['data:/data'] };

/** Scripts that break a running service on its host. `$c` is the container, `$pid` its process and `$ip` its address. */
const breaks = {
  crash: [spread, 'docker exec $c touch /crash; kill -9 $pid'],
  program: [spread, 'docker exec $c rm /bin/serve; kill -9 $pid'],
  exit: [{ ...app, restart: 'no' }, 'kill -9 $pid'],
  files: [checked, 'docker exec $c rm /www/index.html'],
  hang: [checked, 'docker exec $c killall -STOP httpd'],
} as const;

/** Only a request from outside can notice these, so their services have a site. */
const hiddenBreaks = {
  firewall: 'nsenter -t $pid -n iptables -I INPUT -p tcp --dport 80 -j DROP',
  route: 'ip route add blackhole $ip/32',
  link: 'nsenter -t $pid -n ip link del eth0',
  address: 'nsenter -t $pid -n ip addr flush scope global',
  listener: 'docker exec $c killall httpd',
};

/** Projects that never start. */
const broken = {
  image: { app: { ...withData, image: '127.0.0.1:5999/missing:1' } },
  user: { app: { ...app, user: 'missing' } },
  device: { app: { ...app, devices: ['/dev/missing'] } },
  migration: {
    app: { ...app, depends_on: { job: { condition: 'service_completed_successfully' } } },
    job: { image, command: 'false' },
  },
};

let cluster: TestCluster;
let browser: Browser;
let page: Page;
const urlOf = (path: string): string => `https://${cluster.bed.host(0).ip}:8443/ui/${path}`;

async function apply(name: string, services: object, more = {}, flags = ['--wait']): Promise<void> {
  const file = stringify({ services, volumes: { data: null }, 'x-trellis': more });
  cluster.bed.host(0).writeFile(`/root/${name}/compose.yaml`, file);
  await cluster.json(0, ['apply', '-f', `/root/${name}`, '--role', 'main', '--yes', ...flags]);
}

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 3,
    roles: [['main', 'lb'], ['main'], ['main']],
  });
  const h1 = cluster.bed.host(0);
  await makeImage(h1, image, {
    files: { '/bin/serve': serve, '/www/index.html': 'hello' },
    command: ['/bin/serve'],
    changes: ['EXPOSE 80'],
  });
  await cluster.waitVoters(3);
  const laptop = await cluster.bed.grow({ engine: false, hasTrellis: false });
  browser = await browserOn(cluster.bed, laptop, [h1]);
  ({ page } = await openPage(browser));
  await page.goto(urlOf(''));
  await page.getByLabel('Passphrase').fill(cluster.passphrase);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByText('3 of 3 hosts reachable').waitFor();
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await cluster?.destroy();
});

async function onContainer(service: string, script: string): Promise<void> {
  const row = (await cluster.ps(0, service)).find(({ state }) => state === 'running')!;
  await cluster.bed.hosts.find(({ name }) => name === row.host)!.mustExec(`
    c=${row.containerId}; pid=$(docker inspect -f '{{.State.Pid}}' $c)
    ip=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{println .IPAddress}}{{end}}' $c)
    for ip in $ip; do ${script}; ${script.includes('$ip') ? ':' : 'break'}; done`);
}

/** Checks that the services, which have just been broken, are reported within a minute. */
async function expectReported(services: readonly string[]): Promise<void> {
  const beganMs = performance.now();
  const pending = new Set(services);
  const areReported = async (): Promise<boolean> => {
    const { ok, findings = [] } = await cluster.ask<StatusAnswer>(0, 'cluster/status');
    for (const { down = [], severity, objects } of findings)
      if (!ok && severity === 'bad' && objects.some(({ kind }) => kind === 'alert'))
        for (const name of down.filter((one) => pending.delete(one)))
          console.log(`${name} was reported after ${Math.round(performance.now() - beganMs)} ms`);
    expect([...pending].join()).toBe('');
    return true;
  };
  try {
    await eventually(areReported, { withinMs: 60_000, everyMs: 1_000 });
  } finally {
    const { code, stdout } = await cluster.trellis(0, ['status']);
    console.log(stdout);
    expect(code).toBe(1);
  }
  for (const name of services) {
    await page.goto(urlOf(`services/${name}`));
    await page
      .locator('.over-list .state')
      .filter({ hasText: /Down|Failing/ })
      .waitFor({ timeout: 10_000 });
  }
}

async function remove(projects: readonly string[]): Promise<void> {
  await Promise.all(projects.map((name) => cluster.json(0, ['down', name, '--yes'])));
}

it('reports running services that break, also in ways that only a site notices', async () => {
  const hidden = Object.keys(hiddenBreaks);
  const siteOf = (service: string) => [`${service}.test`, { service, port: 80, tls: 'off' }];
  const sites = Object.fromEntries(hidden.map(siteOf));
  await apply('hidden', Object.fromEntries(hidden.map((name) => [name, { ...app }])), { sites });
  for (const [name, [service]] of Object.entries(breaks))
    await apply(name, { app: service }, {}, []);
  await cluster.waitAsDesired(0);
  const rows = await cluster.ask<SiteRow[]>(0, 'site/ls');
  expect(rows.map(({ state }) => state)).toEqual(hidden.map(() => 'serving'));
  const scripts = new Map([
    ...Object.entries(breaks).map(([name, [, script]]) => [`${name}-app`, script] as const),
    ...Object.entries(hiddenBreaks).map(([name, script]) => [`hidden-${name}`, script] as const),
  ]);
  await Promise.all([...scripts].map(([service, script]) => onContainer(service, script)));
  await expectReported([...scripts.keys()]);
  await remove(['hidden', ...Object.keys(breaks)]);
}, 400_000);

it('reports services that never start', async () => {
  await Promise.all(
    Object.entries(broken).map(([name, services]) => apply(name, services, {}, [])),
  );
  const service = `homeless: { role: nobody, image: ${image} }`;
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1\nroles: { nobody: {} }\nservices: { ${service} }`,
    [],
  );
  await expectReported(['homeless', ...Object.keys(broken).map((name) => `${name}-app`)]);
  await remove(Object.keys(broken));
}, 300_000);

it('reports services that cannot fail over, and a lost quorum', async () => {
  for (const name of ['parked', 'frozen', 'quorum']) await apply(name, { app: withData }, {}, []);
  const pinned = (host: string) => ({
    role: 'main',
    image,
    exclusive: true,
    placement: { policy: 'pinned', hosts: [host] },
  });
  const services = { pinned: pinned('h3'), engine: pinned('h2') };
  await cluster.mustApply(0, stringify({ apiVersion: 'trellis/v1', services }), [
    '--wait',
    '--prune',
    '--yes',
  ]);
  await untilReplicated(cluster, 0);
  for (const [name, host] of Object.entries({ parked: 'h3', frozen: 'h3', quorum: 'h1' }))
    await cluster.json(0, ['project', 'move', name, host, '--yes']);
  await cluster.json(0, ['lease', 'park', 'parked']);
  await cluster.json(0, ['lease', 'freeze', 'frozen']);
  await cluster.bed.host(1).stopEngine();
  await cluster.bed.host(2).powerCut();
  await expectReported(['parked-app', 'frozen-app', 'pinned', 'engine']);
  await cluster.bed.host(1).powerCut();
  await expectReported(['quorum-app']);
}, 400_000);
