/**
 * Tests the firewall on two real hosts with container engines, and a third host that is an outsider until it joins.
 * Each test builds on the previous one.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';
import type { FirewallAnswer } from '../../plugins/firewall/host/report-types.ts';
import type { NameRow } from '../../daemon/answers/service.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { webImage } from '../testbed/image.ts';

const desired = (allow: string): string => `
apiVersion: trellis/v1
roles: { web: {}, data: {} }
services:
  db:
    role: data
    image: demo/site:1
    ports: [ { name: http, container: 80 } ]
    networks: { back: [] }
    stopGrace: 1s
  shop:
    role: web
    image: demo/site:1
    dependsOn: [ { service: db } ]
    health: { exec: [ timeout, '2', wget, -q, -O, /dev/null, 'http://db/' ], interval: 1s, timeout: 3s }
    ports: [ { name: http, container: 80, host: 8080, expose: public } ]
    allow: [ ${allow} ]
    stopGrace: 1s
  blog:
    role: web
    image: demo/site:1
    ports:
      - { name: http, container: 80, host: 8081, reach: cluster, expose: public }
      - { name: game, container: 80, host: 25565 }
    stopGrace: 1s
`;

let cluster: TestCluster;
let [h1, h2, out] = [] as unknown as [LocalHost, LocalHost, LocalHost];
let dbNumber: number;

const soon = { withinMs: 60_000, everyMs: 250 };
/**
 * The exit code of curl for a timeout. A port with no listener refuses the connection immediately, which gives a
 * different code.
 */
const timedOut = 28;

/** `within` is a command prefix that enters a container's network namespace. */
const curl = (from: LocalHost, at: string, within: readonly string[] = []) =>
  from.exec([...within, 'curl', '-s', '--connect-timeout', '2', `http://${at}/`]);
const reaches = (from: LocalHost, at: string, within?: readonly string[]) =>
  eventually(async () => (await curl(from, at, within)).stdout.trim() === 'site', {
    ...soon,
    what: `${at} is reached from ${from.name}`,
  });
const isKeptFrom = (from: LocalHost, at: string, within?: readonly string[]) =>
  eventually(async () => (await curl(from, at, within)).code === timedOut, {
    ...soon,
    what: `${at} is closed to ${from.name}`,
  });
const show = (index: number) => cluster.ask<FirewallAnswer>(index, 'firewall/show');
const tables = (host: LocalHost) => host.mustExec('nft list tables');

async function inside(host: LocalHost, service: string): Promise<readonly string[]> {
  const id = await host.mustExec(`docker ps -q --filter label=trellis.service=${service}`);
  const pid = await host.mustExec(['docker', 'inspect', '-f', '{{.State.Pid}}', id.trim()]);
  return ['nsenter', '-t', pid.trim(), '-n'];
}

async function serve(host: LocalHost, port: number): Promise<void> {
  await host.mustExec('mkdir -p /run/www && echo site >/run/www/index.html');
  await host.spawn(['busybox', 'httpd', '-f', '-p', String(port), '-h', '/run/www'], {
    label: `httpd-${port}`,
  });
  await reaches(host, `127.0.0.1:${port}`);
}

async function dbRow(): Promise<NameRow> {
  return (await cluster.ask<NameRow[]>(0, 'names/show')).find(({ service }) => service === 'db')!;
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, roles: [['web'], ['data']] });
  [h1, h2, out] = [
    cluster.bed.host(0),
    cluster.bed.host(1),
    await cluster.bed.grow({ engine: false }),
  ];
  await webImage(h1, 'demo/site:1', 'site');
}, 300_000);

afterAll(() => cluster?.destroy());

describe('the firewall', { timeout: 300_000 }, () => {
  it('can be closed and reopened in a cluster where nothing has been applied', async () => {
    await cluster.json(0, ['env', 'set', 'firewall', 'closed']);
    await isKeptFrom(out, `${h2.ip}:9`);
    await cluster.json(0, ['env', 'set', 'firewall', 'own']);
    await eventually(async () => !(await tables(h2)).includes('trellis_fw_'), soon);
  });

  it('own: limits cluster ports to members and `allow` ports to their networks, and leaves published and unmanaged ports open', async () => {
    await cluster.mustApply(0, desired('192.0.2.0/24'));
    dbNumber = (await dbRow()).number!;
    await h2.mustExec('docker run -d -p 9090:80 demo/site:1');
    for (const at of [`${h1.ip}:8081`, `${h2.ip}:8081`, `${h1.ip}:25565`, `${h2.ip}:9090`])
      await reaches(out, at);
    await reaches(h1, `h2.host.prod.internal:${dbNumber}`);
    await reaches(h2, `${h1.ip}:8080`);
    await isKeptFrom(out, `${h2.ip}:${dbNumber}`);
    await isKeptFrom(out, `${h1.ip}:8080`);
    const { ownAddress = '' } = await dbRow();
    await out.mustExec(`ip route add ${ownAddress} via ${h2.ip}`);
    await isKeptFrom(out, ownAddress);
    // Simulate the state after `nft flush ruleset`, where no Docker rule keeps a neighboring machine away from the
    // containers.
    const addresses = await h2.mustExec(
      `docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}' $(docker ps -q --filter label=trellis.service=db)`,
    );
    expect(addresses.trim().split(' ')).toHaveLength(2);
    await h2.mustExec('iptables -I FORWARD -j ACCEPT');
    for (const container of addresses.trim().split(' ')) {
      await out.mustExec(`ip route add ${container} via ${h2.ip}`);
      await reaches(h2, container);
      expect((await curl(out, container)).code).toBe(timedOut);
    }
    await h2.mustExec('iptables -D FORWARD -j ACCEPT');
    await h2.mustExec(
      `docker run --rm demo/site:1 timeout 20 wget -q -O /dev/null http://${ownAddress}/`,
    );
    const { stdout } = await cluster.trellis(0, ['firewall', 'show', '--host', h2.name]);
    expect(stdout).toMatch(
      new RegExp(
        `${dbNumber}/tcp at 10.212.[\\d.]+ +members +db/http .*refused, last from ${out.ip}`,
      ),
    );
    expect(stdout).toMatch(/9090\/tcp +everybody +not managed by Trellis/);
  });

  it('still applies when the container is recreated, and follows changes to `allow`', async () => {
    await cluster.json(0, ['service', 'restart', 'shop', '--wait']);
    await reaches(h2, `${h1.ip}:8080`);
    expect((await curl(out, `${h1.ip}:8080`)).code).toBe(timedOut);
    await h1.mustExec('ip addr add fd44::1/64 dev eth0 nodad');
    await out.mustExec('ip addr add fd44::9/64 dev eth0 nodad');
    await reaches(out, '[fd44::1]:8081');
    expect((await curl(out, '[fd44::1]:8080')).code).toBe(timedOut);
    await cluster.mustApply(0, desired(`${out.ip}, "fd44::9"`));
    await reaches(out, `${h1.ip}:8080`);
    await reaches(out, '[fd44::1]:8080');
    await h1.mustExec('ip addr del fd44::1/64 dev eth0');
    await out.mustExec('ip addr del fd44::9/64 dev eth0');
  });

  it('declared: warns about traffic that it would block, then allows only declared callers, including new instances during a rollout', async () => {
    const db = (await dbRow()).ownAddress!;
    await reaches(h1, db, await inside(h1, 'blog'));
    const { warnings } = await cluster.json<EditAnswer>(0, [
      'env',
      'set',
      'firewall',
      'declared',
      '--dry-run',
    ]);
    // The other host may also warn about the unmanaged container that connected to db.
    expect(warnings?.[0]).toMatch(/^h1 .* would block: blog to db\/http;/);
    await cluster.json(0, ['env', 'set', 'firewall', 'declared']);
    await isKeptFrom(h1, db, await inside(h1, 'blog'));
    await isKeptFrom(h1, `h2.host.prod.internal:${dbNumber}`, await inside(h1, 'blog'));
    await reaches(h1, db, await inside(h1, 'shop'));
    await reaches(out, `${h2.ip}:8081`);
    expect((await show(0)).refused).toMatchObject([{ from: 'blog', to: 'db/http' }]);
    // Without a published port, the new container starts next to the old one, and is healthy only if it can reach db.
    await cluster.mustApply(
      0,
      desired(out.ip)
        .replace(', host: 8080, expose: public', '')
        .replace('stopGrace: 1s\n  blog', 'env: { ROUND: two }\n    stopGrace: 1s\n  blog'),
    );
    await cluster.waitAsDesired(0);
  });

  it('closed: is confirmed automatically, keeps listening ports open, and lets one host join and another change its address', async () => {
    await serve(h2, 3000);
    const { warnings } = await cluster.json<EditAnswer>(0, ['env', 'set', 'firewall', 'closed']);
    expect(warnings?.join()).toMatch(
      /will leave these listening ports open: 3000\/tcp \(busybox\), 9090\/tcp/,
    );
    for (const index of [0, 1])
      await eventually(async () => {
        const { state, rows } = await show(index);
        return (
          state === 'in-force' && (index === 0 || rows.some(({ kind }) => kind === 'taken-over'))
        );
      }, soon);
    await serve(h2, 3001);
    await isKeptFrom(out, `${h2.ip}:3001`);
    for (const port of [3000, 9090, 8081]) await reaches(out, `${h2.ip}:${port}`);
    await cluster.json(0, ['firewall', 'strike', '9090']);
    await cluster.json(0, ['firewall', 'allow', '3001', '--from', out.ip, '--role', 'data']);
    await isKeptFrom(out, `${h2.ip}:9090`);
    await reaches(out, `${h2.ip}:3001`);
    await isKeptFrom(h1, `${h2.ip}:3001`);
    await cluster.join(2);
    await cluster.waitReady(3);
    await isKeptFrom(out, `${h2.ip}:${dbNumber}`);
    await h1.changeAddress('10.44.0.77');
    await reaches(h1, `h2.host.prod.internal:${dbNumber}`);
    await cluster.waitReady(3);
  });

  it('also closes the host that has joined', async () => {
    await eventually(async () => {
      expect({ ...(await show(2)), rows: [] }).toMatchObject({ state: 'in-force' });
      return true;
    }, soon);
    await isKeptFrom(h1, `${out.ip}:9`);
  });

  it('is restored after the ruleset is flushed', async () => {
    await h2.mustExec('nft flush ruleset');
    await eventually(async () => (await tables(h2)).includes('trellis_fw_'), soon);
    await isKeptFrom(out, `${h2.ip}:9`);
  });

  it('is active after a boot without the daemon', async () => {
    await eventually(async () => (await show(1)).state === 'in-force', soon);
    h2.bootCommands.push('/var/lib/trellis/plugins/names/restore.sh');
    await h2.powerCut();
    await h2.boot();
    await h2.startEngine();
    await reaches(h1, `h2.host.prod.internal:${dbNumber}`);
    await isKeptFrom(out, `${h2.ip}:${dbNumber}`);
    await isKeptFrom(out, `${h2.ip}:9090`);
    await cluster.startDaemon(1);
    await cluster.waitReady(3);
  });

  it('is removed with its monitor from a host that leaves, and from all hosts when it is turned off', async () => {
    await cluster.json(2, ['leave', '--yes']);
    expect(await tables(out)).not.toContain('trellis_fw_');
    await eventually(async () => (await out.exec(['pgrep', '-x', 'nft'])).code === 1, soon);
    await cluster.json(0, ['env', 'set', 'firewall', 'off']);
    await reaches(out, `${h2.ip}:${dbNumber}`);
    expect(await tables(h2)).not.toContain('trellis_fw_');
  });
});
