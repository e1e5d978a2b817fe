/**
 * Tests sites on two load balancers, backed by three web hosts and an exclusive database. An external client sends
 * requests during updates and failures.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { SiteDetails, SiteRow } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { Load } from '../testbed/load.ts';
import type { LoadResult } from '../testbed/load.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { siteImage } from '../testbed/site-image.ts';

let cluster: TestCluster;
let outside: ExternalMachine;
let balancers: readonly LocalHost[];
const web = [2, 3, 4];
const soon = { withinMs: 90_000, everyMs: 200 };

const file = (version: string, more = ''): string => `apiVersion: trellis/v1
roles: { lb: {}, web: {} }
services:
  shop:
    role: web
    image: demo/site:${version}
    count: 2
    ports: [{ name: http, container: 80 }]
    health: { http: /, interval: 1s }
    update: { watch: 1s }
    stopGrace: 1s
  db: { role: web, image: "demo/site:1", exclusive: true, ports: [{ name: sql, container: 80 }], stopGrace: 1s }
sites:
  shop.test: { service: shop, tls: off, aliases: [www.shop.test] }
  shop.test/admin: { service: shop, allow: [192.0.2.0/24] }
  db.test: { service: db, tls: off }
  ":5432": { service: db, allow: [${outside.host.ip}] }
${more}`;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 5,
    roles: [['lb'], ['lb'], ['web'], ['web'], ['web']],
  });
  balancers = cluster.bed.hosts.slice(0, 2);
  outside = await ExternalMachine.beside(cluster);
  for (const name of ['shop.test', 'www.shop.test', 'db.test'])
    await outside.point(name, balancers);
  for (const version of ['1', '2'])
    await siteImage(balancers[0]!, `demo/site:${version}`, { version });
  await cluster.mustApply(0, file('1'));
}, 600_000);

afterAll(() => cluster?.destroy());

/**
 * Runs `act` under load through each load balancer: 50 new connections per second, one keep-alive connection, and a 20
 * s request.
 */
async function visited(
  what: string,
  act: () => Promise<unknown>,
  isSlowAsked = true,
): Promise<LoadResult[]> {
  const loads = await Promise.all(
    balancers.map((at) =>
      Load.on([outside.host], { url: `http://${at.ip}/`, domain: 'shop.test', isSlowAsked }),
    ),
  );
  let results: LoadResult[];
  try {
    await act();
  } finally {
    results = await Promise.all(loads.map((load) => load.stop()));
  }
  console.log(
    `${what}: ${results.map(({ ok, failed }) => `${failed} of ${ok + failed} lost`).join(', ')}`,
  );
  return results;
}

const complaints = (results: readonly LoadResult[]): string[] =>
  results.flatMap((one) => one.complaints);
const worker = async (at: LocalHost): Promise<string> =>
  (await at.mustExec('pgrep -n -x haproxy')).trim();
const shopHosts = async (): Promise<number[]> =>
  (await cluster.ps(0, 'shop'))
    .filter(({ condition }) => condition === 'running')
    .map(({ host }) => Number(host.slice(1)) - 1);
const database = async (at: LocalHost): Promise<string> =>
  (await outside.visit(`http://${at.ip}:5432/`, undefined, ['-m', '2'])).body;

describe('sites', { timeout: 600_000 }, () => {
  it('are served by every load balancer once apply returns, and by no other host', async () => {
    for (const at of balancers) {
      expect(await outside.visit('http://shop.test/', at)).toMatchObject({
        status: 200,
        body: expect.stringMatching(/^1 shop-/),
      });
      expect(await database(at)).toMatch(/^1 db-/);
      expect((await outside.visit('http://other.test/', at)).status).toBe(404);
      expect((await outside.visit('http://shop.test/admin/x', at)).status).toBe(403);
      const moved = await outside.visit('http://www.shop.test/a?b', at, ['-I']);
      expect([moved.status, /^location: (.*)$/m.exec(moved.body)?.[1]?.trim()]).toEqual([
        308,
        'http://shop.test/a?b',
      ]);
    }
    const other = cluster.bed.host(2);
    expect((await outside.visit('http://shop.test/', other)).status).toBe(0);
    expect(
      (await other.exec(['curl', '-s', '-m', '2', `http://${balancers[0]!.ip}:5432/`])).stdout,
    ).toBe('');
    const shown = await cluster.json<SiteDetails>(0, ['site', 'show', 'shop.test']);
    expect(shown).toMatchObject({
      state: 'serving',
      balancers: ['h1', 'h2'],
      names: [{ isRight: true }, { isRight: true }],
    });
    expect(shown.hosts.map(({ count }) => count?.requests)).toEqual([1, 1]);
  });

  it('are reachable by domain from inside the cluster without a DNS server', async () => {
    const inside = cluster.bed.host((await shopHosts())[0]!);
    await outside.point('shop.test', []);
    expect(await inside.mustExec('curl -s -m 5 http://shop.test/')).toMatch(/^1 shop-/);
    const container = '$(docker ps -q --filter label=trellis.service=shop | head -1)';
    expect(await inside.mustExec(`docker exec ${container} wget -qO- http://shop.test/`)).toMatch(
      /^1 shop-/,
    );
  });

  it('lose no request during an update, which needs no haproxy reload', async () => {
    const before = await Promise.all(balancers.map(worker));
    const results = await visited('update', () => cluster.mustApply(0, file('2')));
    expect(complaints(results)).toEqual([]);
    expect(await Promise.all(balancers.map(worker))).toEqual(before);
    // The keep-alive connection must have moved to the new version, rather than staying on the old instance until that
    // was killed.
    for (const { samples } of results)
      expect(samples.findLast(({ kind }) => kind === 'kept')?.answer).toMatch(/^2 /);
  });

  it('lose no request when a site is added or removed, or a host is drained', async () => {
    const drained = cluster.bed.host((await shopHosts())[0]!).name;
    const results = await visited('reloads and drain', async () => {
      await cluster.json(0, [
        'site',
        'add',
        'more.test',
        '--service',
        'shop',
        '--tls',
        'off',
        '--yes',
      ]);
      expect((await outside.visit('http://more.test/', balancers[1])).status).toBe(200);
      await cluster.json(0, ['site', 'rm', 'more.test', '--yes', '--wait']);
      expect((await outside.visit('http://more.test/', balancers[1])).status).toBe(404);
      await cluster.json(0, ['host', 'drain', drained, '--wait', '--yes']);
    });
    expect(complaints(results)).toEqual([]);
    await cluster.json(0, ['host', 'undrain', drained]);
  });

  it('reject custom lines that haproxy does not accept, and quote them', async () => {
    const bad = '  bad.test: { service: shop, tls: off, include: "http-request fly-away" }\n';
    const { code, stdout } = await cluster.apply(0, file('2', bad));
    expect([code, stdout]).toEqual([2, expect.stringContaining('`http-request fly-away`')]);
    expect((await cluster.ask<SiteRow[]>(0, 'site/ls')).map(({ name }) => name)).not.toContain(
      'bad.test',
    );
  });

  it('follow a lease without a reload, and close connections to the previous holder', async () => {
    const [holder] = await cluster.holders('service db');
    const before = await Promise.all(balancers.map(worker));
    const open = await outside.host.spawn(['curl', '-sN', `http://${balancers[0]!.ip}:5432/slow`]);
    await eventually(() => open.log().includes('.'), soon);
    const next = cluster.bed.host(web.find((index) => index !== holder!.index)!);
    await cluster.json(0, ['lease', 'switch', 'db', '--to', next.name, '--yes']);
    for (const at of balancers)
      await eventually(async () => (await database(at)).startsWith('1 db-'), soon);
    expect(await open.exited).not.toBe(0);
    expect(await Promise.all(balancers.map(worker))).toEqual(before);
  });

  it('return 503 only for a stopped service, even after haproxy is killed', async () => {
    await cluster.json(0, ['service', 'stop', 'db', '--wait', '--yes']);
    const [at] = balancers;
    const before = await worker(at!);
    await at!.mustExec('pkill -KILL -x haproxy');
    await eventually(
      async () => (await outside.visit('http://shop.test/', at)).status === 200,
      soon,
    );
    expect(await worker(at!)).not.toBe(before);
    expect((await outside.visit('http://db.test/', at)).status).toBe(503);
    await eventually(async () => {
      const rows = await cluster.ask<SiteRow[]>(0, 'site/ls');
      expect(rows.find(({ name }) => name === 'db.test')).toMatchObject({
        state: 'down',
        reason: 'db is stopped',
      });
      return true;
    }, soon);
    await cluster.json(0, ['service', 'start', 'db', '--wait']);
  });

  it('follow a host to its new address', async () => {
    const [holder] = await cluster.holders('service db');
    const moved = cluster.bed.host(holder!.index);
    await moved.changeAddress(moved.ip.replace(/\d+$/, '77'));
    for (const at of balancers) {
      await eventually(
        async () => (await at.mustExec('wg show all endpoints')).includes(`${moved.ip}:7442`),
        soon,
      );
      await eventually(async () => (await database(at)).startsWith('1 db-'), soon);
    }
    await cluster.waitAsDesired(0, 120_000);
  });

  it('keep working when a web host loses power', async () => {
    const dying = cluster.bed.host((await shopHosts())[0]!);
    const results = await visited(
      'power cut',
      async () => {
        await dying.powerCut();
        await eventually(
          async () => (await shopHosts()).filter((index) => index !== dying.index).length === 2,
          soon,
        );
      },
      false,
    );
    // Requests that the host had already accepted may be lost with it. New requests go to other hosts.
    for (const { failed } of results) expect(failed).toBeLessThanOrEqual(3);
    await cluster.powerOn(dying.index);
    await cluster.waitAsDesired(0, 120_000);
  });

  it('keep working when all daemons and then all engines are killed', async () => {
    const members = cluster.bed.hosts.slice(0, 5);
    const results = await visited('no daemon, no engine', async () => {
      await Promise.all(members.map(({ index }) => cluster.signalDaemon(index, 'KILL')));
      await Promise.all(members.map((host) => host.stopEngine('kill')));
      for (const at of balancers)
        for (let round = 0; round < 20; round++) expect(await database(at)).toMatch(/^1 db-/);
    });
    expect(complaints(results)).toEqual([]);
    await balancers[0]!.mustExec('pkill -KILL -x haproxy');
    await eventually(
      async () => (await outside.visit('http://shop.test/', balancers[0])).status === 200,
      soon,
    );
  });
});
