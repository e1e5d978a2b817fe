/** A fork has production's data and secrets. It must reach nothing, be reached only with permission, and leave nothing behind. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { ForkAnswer, ForkRow } from '../../plugins/forks/answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

let cluster: TestCluster;
let outside: LocalHost;
/** The host that runs the forks. */
let standby: number;
const wait = { withinMs: 60_000, everyMs: 200 };

const host = (index: number) => cluster.bed.host(index);
const json = <T>(line: string) => cluster.json<T>(0, line.split(' '));
const forks = () => json<ForkRow[]>('project forks');

async function run(line: string): Promise<{ code: number | null; text: string }> {
  const { code, stdout, stderr } = await host(0).exec(line, { timeoutMs: 120_000 });
  return { code, text: stdout + stderr };
}

/** The database logs each request. */
function writeProject(web: object = {}): void {
  const common = { image: 'demo/app:1', restart: 'always', stop_grace_period: '1s' };
  const db = {
    ...common,
    command: [
      'sh',
      '-c',
      '[ -e /data/rows ] || echo real > /data/rows; exec httpd -f -v -h /data 2>> /data/visits',
    ],
    ports: ['8080:80'],
    volumes: ['data:/data'],
  };
  const services = { db, web: { ...common, command: ['httpd', '-f'], ...web } };
  host(0).writeFile(
    '/root/shop/compose.yaml',
    JSON.stringify({ services, volumes: { data: null } }),
  );
}

async function expectNothingLeft(): Promise<void> {
  const leftovers = `docker ps -aq -f name=fork; docker network ls -q -f name=fork; iptables -t mangle -S | grep FORK
    ls -d /var/lib/trellis-pool/mnt/*/fork-* /var/lib/trellis/plugins/forks/*/ /run/trellis/forks/* 2>/dev/null; true`;
  await eventually(async () => (await host(standby).mustExec(leftovers)) === '', wait);
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, engines: true, daemonEnv: relaxedTimeouts });
  await cluster.waitVoters(3);
  outside = await cluster.bed.grow({ engine: false });
  await outside.spawn(['sh', '-c', 'exec busybox httpd -f -v -h /etc 2> /root/visits']);
  await makeImage(host(0), 'demo/app:1');
  writeProject();
  await json('apply -f /root/shop --init-on h1 --wait --watch 0s');
  await eventually(async () => (await run('trellis status')).text.includes('1 protected'), wait);
}, 300_000);

afterAll(() => cluster?.destroy());

describe('a fork', { timeout: 200_000 }, () => {
  it('reaches neither production, its host nor the outside, by name or by address', async () => {
    const { fork } = await json<ForkAnswer>('project fork shop');
    standby = Number(fork!.host.slice(1)) - 1;
    expect(standby).not.toBe(0);
    await json('site add shop.example.com --service shop-db --port 80 --tls off --yes');
    await host(standby).spawn([
      'sh',
      '-c',
      'exec busybox httpd -f -v -h /etc -p 9999 2> /root/visits',
    ]);
    const visit = `curl -sf -H 'Host: shop.example.com' http://${host(standby).ip}/rows`;
    await eventually(async () => (await outside.mustExec(visit)) === 'real\n', wait);
    const hosts = await run('trellis exec shop-web -- cat /etc/hosts');
    const addresses = new Set(hosts.text.match(/^169\.254\S+/gm));
    expect(addresses.size).toBeGreaterThan(0);
    const visits = async () => [
      (await run('trellis exec shop-db -- cat /data/visits')).text,
      host(standby).readFile('/root/visits'),
    ];
    const attempt = async (service: string): Promise<string> => {
      const own = (await run(`trellis exec ${service} -- hostname -i`)).text.trim();
      const gateway = own.replace(/\d+$/, '1');
      const urls = [
        ...[host(0).ip, host(standby).ip, gateway].flatMap((ip) => [
          `${ip}:8080/rows`,
          `${ip}/rows`,
          `${ip}:9999/passwd`,
        ]),
        ...[...addresses].map((ip) => `${ip}/rows`),
        'shop.example.com/rows',
        'h1.trellis.internal:8080/rows',
        `${outside.ip}/passwd`,
      ];
      const script = urls.map(
        (url) =>
          `{ timeout 2 wget -qO /dev/null --header "Host: shop.example.com" http://${url} 2>/dev/null && echo ${url}; } &`,
      );
      return (
        await run(`trellis exec ${service} -- sh -c '${script.join(' ')} wait'`)
      ).text.replaceAll(/^Terminated\n/gm, '');
    };
    const before = await visits();
    expect(await attempt('shop-fork-web')).toBe('');
    expect(outside.readFile('/root/visits')).toBe('');

    await run("trellis exec shop-fork-db -- sh -c 'echo forked > /data/rows'");
    for (const name of ['db', 'shop-db', 'shop-db.prod.internal'])
      expect((await run(`trellis exec shop-fork-web -- wget -qO- http://${name}/rows`)).text).toBe(
        'forked\n',
      );

    await json('project fork shop --as open --allow-outgoing');
    expect(await attempt('shop-open-web')).toBe(`${outside.ip}/passwd\n`);
    expect(await visits()).toEqual(before);
    expect((await run('trellis exec shop-db -- cat /data/rows')).text).toBe('real\n');
    // The same attempts succeed from production, so they do test the isolation.
    expect(await attempt('shop-web')).toContain(`${host(standby).ip}/rows`);
    await json('project fork shop --rm open');
  });

  it('is served by a site only behind a login, unless an admin says otherwise', async () => {
    const visit = async (name: string, flags = ''): Promise<string> =>
      await outside.mustExec(
        `curl -s -m 5 ${flags} -H 'Host: ${name}.forks.example.com' http://${host(0).ip}/rows`,
      );
    await json('site add *.forks.example.com --service shop-db --port 80 --forks --tls off --yes');
    await json('project fork shop --as shown --public --service db');
    await eventually(async () => (await visit('shop-shown')) === 'real\n', wait);
    expect(await visit('shop-fork')).not.toMatch(/forked|real/);
    await json('project fork shop --rm shown');

    const hash = (await host(0).mustExec('openssl passwd -6 lemur-7-tea')).trim();
    await cluster.ask(0, 'site/add', {
      domain: '*.forks.example.com',
      credentials: [`ann:${hash}`],
    });
    await eventually(
      async () => (await visit('shop-fork', '-u ann:lemur-7-tea')) === 'forked\n',
      wait,
    );
    expect(await visit('shop-fork')).toContain('401');
  });

  it("needs the permission of its own project, and an admin's to reach the internet", async () => {
    const as = async (project: string) => {
      const { token } = await json<{ token: string }>(
        `token create ${project}-ci --project ${project}`,
      );
      return (line: string) => run(`TRELLIS_TOKEN=${token} trellis ${line}`);
    };
    // The names of the fork's services start with the name of this other project.
    const [own, other] = [await as('shop'), await as('shop-fork')];
    expect((await own('exec shop-fork-db -- cat /data/rows')).text).toBe('forked\n');
    for (const line of [
      'exec shop-fork-db -- true',
      'logs shop-fork-db',
      'project fork shop',
      'project fork shop --rm fork',
    ])
      expect((await other(line)).text).toContain('FORBIDDEN');
    expect((await other('project forks')).text).toContain('no forks');
    for (const line of [
      'project fork shop --allow-outgoing',
      'project fork shop --public',
      'project rehearse shop --outgoing allow',
    ])
      expect((await own(line)).text).toContain('FORBIDDEN');
    for (const name of ['shop-ci', 'shop-fork-ci']) await json(`token rm ${name} --yes`);
  });

  it('survives a restart of its daemon, is limited in number, and expires', async () => {
    await cluster.signalDaemon(standby, 'KILL');
    await cluster.startDaemon(standby);
    await eventually(
      async () => (await run('trellis exec shop-fork-db -- cat /data/rows')).text === 'forked\n',
      wait,
    );
    const another = `project fork shop --on h${standby + 1} --service db`;
    const untilCount = (count: number) =>
      eventually(async () => (await forks()).length === count, wait);
    await eventually(() => json(another), wait);
    await json(another);
    expect((await run('trellis project fork shop')).text).toContain('which is the limit');
    for (const name of ['fork2', 'fork3']) await json(`project fork shop --rm ${name}`);
    await untilCount(1);
    await json(`${another} --expires 10s --no-wait`);
    await untilCount(2);
    await untilCount(1);
    await json('project fork shop --rm fork');
    await expectNothingLeft();
  });

  it('stops a deployment that does not fit, never becomes healthy, or links to files outside it', async () => {
    const instances = async () =>
      (await cluster.ps(0)).map(({ containerId, state }) => [containerId, state]);
    const before = await instances();
    const rehearse = async (web: object): Promise<string> => {
      writeProject(web);
      const { code, text } = await run('trellis apply -f /root/shop --rehearse');
      expect(code).not.toBe(0);
      return text;
    };
    expect(await rehearse({ mem_reservation: '900g' })).toContain('of memory is free');
    const healthcheck = { test: ['CMD', 'false'], interval: '1s', retries: 1 };
    expect(await rehearse({ healthcheck })).toMatch(/REHEARSAL_FAILED.*shop-web is unhealthy/);
    await run('trellis exec shop-db -- ln -s /srv/trellis /data/link');
    const volumes = [
      { type: 'volume', source: 'data', target: '/loot', volume: { subpath: 'link' } },
    ];
    expect(await rehearse({ volumes })).toContain('outside the fork');
    expect(await instances()).toEqual(before);
    await expectNothingLeft();
  });

  it('is removed when its host dies during a rehearsal, and production is unchanged', async () => {
    writeProject({ healthcheck: { test: ['CMD', 'false'], interval: '1s', start_period: '10m' } });
    const applying = run('trellis apply -f /root/shop --rehearse');
    const fork = await eventually(
      async () => (await forks()).find(({ services }) => services.length === 2),
      wait,
    );
    standby = Number(fork.host.slice(1)) - 1;
    await host(standby).powerCut();
    expect((await applying).text).toMatch(/has stopped responding.*shop is unchanged/);
    await cluster.powerOn(standby);
    await expectNothingLeft();
    expect((await run('trellis diff -f /root/shop')).text).toContain('health');
  });
});
