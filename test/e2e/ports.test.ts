/**
 * Tests published ports on real container engines. Trellis's own rules route them to containers, despite address
 * changes, daemon and engine restarts, and firewall flushes.
 */
import { resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { HostProcess } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { installCompose } from '../testbed/docker-compose.ts';
import { echoImage, probeEcho } from '../testbed/echo-server.ts';
import { makeImage, webImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';

/** A cluster whose daemons lack the capability to write firewall rules, as in a container without NET_ADMIN. */
class PoorCluster extends TestCluster {
  isPoor = true;

  override async startDaemon(index: number): Promise<HostProcess> {
    if (!this.isPoor) return super.startDaemon(index);
    const host = this.bed.host(index);
    const drop = ['setpriv', '--bounding-set=-net_admin', '--inh-caps=-net_admin'];
    const daemon = await host.spawn([...drop, 'trellis', 'daemon'], { label: 'trellis' });
    this.keepDaemon(host, daemon);
    await eventually(() => this.ask(index, 'cluster/info'), { withinMs: 30_000 });
    return daemon;
  }
}

const desired = `
apiVersion: trellis/v1
roles: { web: {} }
services:
  wiki:
    role: web
    image: demo/site:1
    relocatable: yes
    ports: [ { name: http, container: 80, host: 8080, expose: public, reach: cluster } ]
    stopGrace: 1s
  open:
    role: web
    image: demo/site:1
    count: { perHost: 1 }
    ports:
      - { name: http, container: 80, host: 8081, expose: public }
      - { name: near, container: 80, host: 8082, reach: loopback }
      # A typical game server port, which lies within the range of cluster ports.
      - { name: far, container: 80, host: 25565 }
    stopGrace: 1s
`;

const echo = (allow?: string): string => `  echo:
    role: web
    image: demo/echo:1
    relocatable: yes
    ports:
      - { name: tcp, container: 7, host: 7007, expose: public, reach: cluster }
      - { name: udp, container: 7, host: 7007, expose: public, reach: cluster, protocol: udp }
      - { name: one-tcp, container: 7, host: 7008, reach: 'fd44::11' }
      - { name: one-udp, container: 7, host: 7008, reach: 'fd44::11', protocol: udp }
    ${allow === undefined ? '' : `allow: ['${allow}']`}
    stopGrace: 1s
`;
const echoed = { connections: 1, afterHalfClose: 'bbye', udp: 'c' };

let cluster: PoorCluster;
let h1: LocalHost;
let h2: LocalHost;

const get = async (from: LocalHost, at: string): Promise<string> =>
  (await from.exec(['curl', '-s', '-m', '3', `http://${at}/`])).stdout.trim();
/** Returns the responses from the three ports of the `open` service at an address. */
const openAt = async (from: LocalHost, address: string): Promise<string[]> =>
  Promise.all([8081, 8082, 25565].map((port) => get(from, `${address}:${port}`)));
const reached = (from: LocalHost, at: string, withinMs = 30_000) =>
  eventually(async () => (await get(from, at)) === 'site', {
    withinMs,
    everyMs: 250,
    what: `${at} from ${from.name}`,
  });
const echoes = (from: LocalHost, address: string, port = 7007, enter: readonly string[] = []) =>
  eventually(async () => expect(await probeEcho(from, address, port, 1, enter)).toEqual(echoed), {
    withinMs: 30_000,
    everyMs: 500,
  });
/** Returns the process IDs of the programs that listen on a port over IPv6, on both hosts. */
const proxiesOf = async (port: number): Promise<readonly string[]> => {
  const lists = [h1, h2].map((host) => host.mustExec(`ss -6Hlnptu sport = ${port}`));
  return ((await Promise.all(lists)).join().match(/pid=\d+/g) ?? []).toSorted();
};
const containerOf = async (host: LocalHost, service: string): Promise<string> =>
  (await host.mustExec(`docker ps -q --no-trunc --filter label=trellis.service=${service}`)).trim();
const inNetworkOf = async (host: LocalHost, service: string): Promise<string> => {
  const format = '{{.State.Pid}}';
  const id = await containerOf(host, service);
  const pid = await host.mustExec(['docker', 'inspect', '-f', format, id]);
  return `nsenter -t ${pid.trim()} -n`;
};

beforeAll(async () => {
  cluster = new PoorCluster(await Testbed.create({ hosts: 2 }));
  [h1, h2] = [cluster.bed.host(0), cluster.bed.host(1)];
  await cluster.found(['web']);
  await cluster.join(1, ['web']);
  await cluster.waitReady(2);
  await webImage(h1, 'demo/site:1', 'site');
  await cluster.mustApply(0, desired);
}, 240_000);

afterAll(() => cluster?.destroy());

describe('published ports', { timeout: 240_000 }, () => {
  it('are published by Docker if the daemon cannot write firewall rules', async () => {
    expect((await h1.docker(['port', await containerOf(h1, 'open')])).stdout).toContain(':8081');
    await reached(h2, `${h1.ip}:8081`);
    expect(await openAt(h1, '127.0.0.1')).toEqual(['site', 'site', '']);
  });

  it('keep working in the same container once the daemon can write rules, even after an address change', async () => {
    const before = await containerOf(h1, 'open');
    cluster.isPoor = false;
    for (const index of [0, 1]) {
      await cluster.signalDaemon(index, 'TERM');
      await cluster.startDaemon(index);
    }
    await cluster.waitReady(2);
    await h1.changeAddress('10.44.0.77');
    await reached(h2, `${h1.ip}:25565`, 60_000);
    expect(await containerOf(h1, 'open')).toBe(before);
    await cluster.login(0);
    // For containers created from now on, Trellis publishes the ports instead of Docker.
    await cluster.json(0, ['service', 'restart', 'open', '--wait']);
    await cluster.json(0, ['service', 'restart', 'wiki', '--wait']);
    for (const host of [h1, h2])
      expect((await host.docker(['port', await containerOf(host, 'open')])).stdout).toBe('');
    await reached(h2, `${h1.ip}:8081`);
    await reached(h1, '127.0.0.1:8082');
    expect(await openAt(h1, h1.ip)).toEqual(['site', '', 'site']);
    expect(await openAt(h2, h1.ip)).toEqual(['site', '', 'site']);
    expect(await openAt(h1, '127.0.0.1')).toEqual(['site', 'site', '']);
  });

  it('bound to one address are served only by the host with that address, wherever the service runs', async () => {
    const [address, v6] = ['10.44.0.99', 'fd44::99'];
    const bound = `
    ports:
      - '${address}:8090:80'
      - '[${v6}]:8090:80'
    stopGrace: 1s
`;
    const service = `  bound:\n    role: web\n    image: demo/site:1${bound}`;
    await cluster.mustApply(0, `${desired}${service}`);
    for (const host of [h1, h2]) {
      await host.mustExec(`ip addr add ${address}/24 dev eth0`);
      await reached(host, `${address}:8090`);
      expect(await get(host, `${host.ip}:8090`)).toBe('');
      expect(await get(host, '127.0.0.1:8090')).toBe('');
      await host.mustExec(`ip -6 addr add ${v6}/64 dev eth0 nodad`);
      await reached(host, `[${v6}]:8090`);
      // Move the address to the other host, like a floating IP.
      await host.mustExec(`ip addr del ${address}/24 dev eth0`);
      await host.mustExec(`ip -6 addr del ${v6}/64 dev eth0`);
      expect(await get(host, `${address}:8090`)).toBe('');
    }
  });

  it('bound to one host take precedence over cluster-wide ports on that host only', async () => {
    await webImage(h1, 'demo/cloud:1', 'cloud');
    const cloud = `  cloud:
    role: web
    image: demo/cloud:1
    ports: ['127.0.0.1:8080:80']
    stopGrace: 1s
`;
    await cluster.mustApply(0, `${desired}${cloud}`);
    const [row] = await cluster.ps(0, 'cloud');
    const [home, other] = row?.host === 'h1' ? [h1, h2] : [h2, h1];
    const near = (): Promise<string> => get(home, '127.0.0.1:8080');
    const leadsTo = (name: string) =>
      eventually(async () => (await near()) === name, {
        withinMs: 30_000,
        everyMs: 250,
        what: name,
      });
    await leadsTo('cloud');
    for (const at of [`${home.ip}:8080`, `${other.ip}:8080`]) {
      expect(await get(home, at)).toBe('site');
      expect(await get(other, at)).toBe('site');
    }
    expect(await get(other, '127.0.0.1:8080')).toBe('site');
    await cluster.json(0, ['service', 'stop', 'cloud', '--wait']);
    await leadsTo('site');
  });

  it('cannot be bound by another process', async () => {
    const program = await h1.exec(['busybox', 'httpd', '-f', '-p', '8081']);
    expect([program.code, program.stderr]).toEqual([1, expect.stringMatching(/in use/i)]);
  });

  it('are blocked by rules that an operator adds to DOCKER-USER', async () => {
    const rule = 'DOCKER-USER -p tcp -m conntrack --ctorigdstport 8081 -j REJECT';
    await h1.mustExec(`iptables -I ${rule}`);
    expect(await openAt(h2, h1.ip)).toEqual(['', '', 'site']);
    await h1.mustExec(`iptables -D ${rule}`);
    expect(await openAt(h2, h1.ip)).toEqual(['site', '', 'site']);
  });

  it('that are cluster-wide are served by every host wherever the service runs, even with the daemon stopped', async () => {
    const everywhere = async () => {
      for (const host of [h1, h2])
        for (const at of [h1.ip, h2.ip, '127.0.0.1']) await reached(host, `${at}:8080`);
    };
    await everywhere();
    const [home] = await cluster.ps(0, 'wiki');
    await cluster.json(0, ['host', 'drain', home?.host ?? '', '--wait']);
    await eventually(
      async () => {
        const rows = await cluster.ps(0, 'wiki');
        return rows.length === 1 && rows[0]?.host !== home?.host && rows[0]?.state === 'running';
      },
      { withinMs: 60_000, everyMs: 250, what: 'wiki on the other host' },
    );
    await everywhere();
    const other = home?.host === 'h1' ? 0 : 1;
    await cluster.signalDaemon(other, 'TERM');
    await reached(h1, `${cluster.bed.host(other).ip}:8080`);
    await reached(h2, `${cluster.bed.host(other).ip}:8080`);
    await cluster.startDaemon(other);
    await cluster.login(0);
    await cluster.json(0, ['host', 'undrain', home?.host ?? '', '--wait']);
    await cluster.waitReady(2);
    for (const host of [h1, h2])
      await eventually(async () => (await containerOf(host, 'open')) !== '', {
        withinMs: 60_000,
        everyMs: 250,
        what: `open on ${host.name} again`,
      });
  });

  it('behave over IPv6 as under Docker Compose, through every host, after a move and without daemons', async () => {
    for (const [index, host] of [h1, h2].entries())
      await host.mustExec(`ip addr add fd44::${index + 1}/64 dev eth0 nodad`);
    await echoImage(h1, 'demo/echo:1');
    await installCompose(h1);
    const [compose, file] = [['docker', 'compose', '-f'], '/root/echo/compose.yaml'] as const;
    const ports = `ports: ['7007:7', '7007:7/udp'], stop_grace_period: 0s`;
    h1.writeFile(file, `services: { echo: { image: 'demo/echo:1', ${ports} } }`);
    await h1.mustExec([...compose, file, 'up', '-d']);
    const expected = await probeEcho(h2, 'fd44::1', 7007, 2_000);
    expect(expected).toEqual({ connections: 2_000, afterHalfClose: 'bbye', udp: 'c' });
    await h1.mustExec([...compose, file, 'down']);

    await cluster.mustApply(0, `${desired}${echo()}`);
    const everywhere = async (): Promise<void> => {
      expect(await probeEcho(h2, 'fd44::1', 7007, 2_000)).toEqual(expected);
      expect(await probeEcho(h1, 'fd44::2', 7007, 2_000)).toEqual(expected);
    };
    await everywhere();
    const before = await proxiesOf(7007);
    expect(before).toHaveLength(4);
    const [home] = await cluster.ps(0, 'echo');
    await cluster.json(0, ['host', 'drain', home?.host ?? '', '--wait']);
    await echoes(h2, 'fd44::1');
    await echoes(h1, 'fd44::2');
    await cluster.json(0, ['host', 'undrain', home?.host ?? '', '--wait']);
    for (const index of [0, 1]) await cluster.signalDaemon(index, 'TERM');
    await everywhere();
    for (const host of [h1, h2]) expect(await probeEcho(host, '::1', 7007)).toEqual(echoed);
    for (const index of [0, 1]) await cluster.startDaemon(index);
    await cluster.waitReady(2);
    await cluster.login(0);
    await everywhere();
    expect(await proxiesOf(7007)).toEqual(before);
  });

  it('reply over IPv6 from the address that was asked, obey `allow`, and close with their service', async () => {
    await h1.mustExec('ip addr add fd44::11/64 dev eth0 nodad');
    for (const address of ['fd44::1', 'fd44::11']) await echoes(h2, address);
    await echoes(h2, 'fd44::11', 7008);
    const refused = { connections: 0, afterHalfClose: 'ECONNREFUSED', udp: 'ECONNREFUSED' };
    expect(await probeEcho(h2, 'fd44::1', 7008)).toEqual(refused);
    // Cluster members are always allowed, so the client is a network namespace of its own.
    await h1.mustExec(`
      ip netns add client && ip link add client type veth peer eth0 netns client
      ip addr add fd55::1/64 dev client nodad && ip link set client up
      ip -n client addr add fd55::9/64 dev eth0 nodad && ip -n client link set eth0 up`);
    const client = ['nsenter', '--net=/run/netns/client'];
    await echoes(h1, 'fd55::1', 7007, client);
    await cluster.mustApply(0, `${desired}${echo('fd66::/64')}`);
    const dropped = { connections: 0, afterHalfClose: 'ABORT_ERR', udp: 'ABORT_ERR' };
    await eventually(
      async () => expect(await probeEcho(h1, 'fd55::1', 7007, 1, client)).toEqual(dropped),
      { withinMs: 45_000 },
    );
    await cluster.mustApply(0, `${desired}${echo('fd55::/64')}`);
    await echoes(h1, 'fd55::1', 7007, client);
    await cluster.json(0, ['service', 'stop', 'echo', '--wait']);
    await eventually(async () => (await proxiesOf(7007)).length === 0, { withinMs: 30_000 });
    await h1.mustExec('ip netns del client; ip addr del fd44::11/64 dev eth0');
  });

  it('are not needed for a site that names the port, which also passes large cookies', async () => {
    const cookies = `#!/bin/sh
      for one in $(seq $QUERY_STRING); do printf 'Set-Cookie: c%s=%04000d\\r\\n' $one 0; done
      printf '\\r\\nset'`;
    const files = { '/bin/cookies': cookies, '/www/index.html': 'site' };
    const serve = 'mkdir /www/cgi-bin; cp /bin/cookies /www/cgi-bin; exec httpd -f -h /www';
    await makeImage(h1, 'demo/bare:1', { files, command: ['sh', '-c', serve] });
    const bare = "  bare: { role: web, image: 'demo/bare:1', stopGrace: 1s }\n";
    await cluster.mustApply(0, `${desired}${bare}`);
    const containers = () => Promise.all([h1, h2].map((host) => containerOf(host, 'bare')));
    const before = await containers();
    await cluster.json(0, `site add ${h1.ip} --service bare --port 80 --tls off --yes`.split(' '));
    const visit = (host: LocalHost, path: string): Promise<string> =>
      h2.mustExec(['curl', '-sm5', '-H', `Host: ${h1.ip}`, `http://${host.ip}${path}`]);
    for (const host of [h1, h2]) expect(await visit(host, '/cgi-bin/cookies?4')).toBe('set');
    expect(await containers()).toEqual(before);
    expect(await visit(h2, '/cgi-bin/cookies?30')).toContain('exceed 64 kB');
    const { stdout } = await cluster.trellis(0, ['site', 'show', h1.ip]);
    expect(stdout).toMatch(/status 502 +a response was rejected .* its headers exceed 64 kB/);
    await cluster.json(0, ['site', 'rm', h1.ip, '--yes']);
  });

  it('work again after all rules are flushed, and so does outbound traffic from containers', async () => {
    await h2.spawn(['busybox', 'httpd', '-f', '-p', '7777', '-h', '/etc']);
    const out = `${await inNetworkOf(h1, 'open')} curl -s -m 2 http://${h2.ip}:7777/hostname`;
    const isOut = async () => (await h1.exec(out)).stdout.trim() !== '';
    await eventually(isOut, { withinMs: 20_000, what: 'outbound traffic works' });
    await h1.mustExec('nft flush ruleset');
    await eventually(isOut, { withinMs: 20_000, what: 'outbound traffic works again' });
    await reached(h2, `${h1.ip}:8081`, 20_000);
    await reached(h1, '127.0.0.1:8082', 20_000);
  });

  it("do not stop containers from picking up the host's new DNS servers within a minute", async () => {
    const serve = (host: LocalHost, address: string, answer: string) =>
      host.spawn([process.execPath, resolve('test/testbed/name-server.mjs'), address, answer]);
    const first = await serve(h2, h2.ip, '10.1.1.1');
    h1.writeFile('/etc/resolv.conf', `nameserver ${h2.ip}\n`);
    await cluster.json(0, ['service', 'restart', 'open', '--wait']);
    const ask = `const r = new (require('dns').promises.Resolver)({ timeout: 500, tries: 1 });
      r.setServers(['127.0.0.11']); r.resolve4('a.example.org').then(([a]) => console.log(a), () => 0)`;
    const enter = await inNetworkOf(h1, 'open');
    const answer = async () =>
      (await h1.exec(`${enter} ${process.execPath} -e "${ask}"`)).stdout.trim();
    await eventually(async () => (await answer()) === '10.1.1.1', {
      withinMs: 60_000,
      what: 'the first DNS server',
    });
    await first.signal('KILL');
    await h2.mustExec('ip addr add 10.44.0.53/24 dev eth0');
    await serve(h2, '10.44.0.53', '10.2.2.2');
    h1.writeFile('/etc/resolv.conf', 'nameserver 10.44.0.53\n');
    await eventually(async () => (await answer()) === '10.2.2.2', {
      withinMs: 60_000,
      what: "the host's new DNS server",
    });
  });

  it('work again when Docker is killed right after their service was restarted', async () => {
    await cluster.json(0, ['service', 'restart', 'open', '--wait']);
    await h1.stopEngine('kill');
    await h1.startEngine();
    await reached(h2, `${h1.ip}:8081`, 90_000);
  });

  it('work after a boot without the daemon, even before the host has its address', async () => {
    h1.bootCommands.push('/var/lib/trellis/plugins/names/restore.sh', 'ip addr flush dev eth0');
    await h1.powerCut();
    await h1.boot();
    await h1.startEngine();
    await h1.changeAddress(h1.ip);
    await reached(h2, `${h1.ip}:25565`, 60_000);
    await reached(h2, `${h1.ip}:8081`);
    await reached(h1, '127.0.0.1:8082');
  });
});
