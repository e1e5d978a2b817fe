/** The private network between three hosts on one switch, starting from a cluster without it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import {
  capture,
  fetchFrom,
  inService,
  marker,
  quietImage,
  quietService,
  soon,
  waitForPaths,
} from '../testbed/private-network.ts';
import { longTimeoutMs, requestLoop } from '../testbed/request-loop.ts';

const direct = { 'h1 h2': 'direct', 'h1 h3': 'direct', 'h2 h3': 'direct' };
const http = 'ports: [{ name: http, container: 80 }]';
const desired = (more = '') => `apiVersion: trellis/v1
roles: { front: {}, back: { service: web } }
services:${quietService('client', 'front', 'dependsOn: [{ service: db }]')}${quietService('web', 'back', `count: { perRole: { min: 2, max: 2 } }, ${http}`)}${quietService('db', 'back', `exclusive: true, ${http}`)}${more}
`;
const dropIncoming = (rule: string) =>
  `nft 'add table inet test; add chain inet test in { type filter hook prerouting priority -500; }; add rule inet test in iifname eth0 ${rule} drop'`;

let cluster: TestCluster;
const host = (index: number) => cluster.bed.host(index);
const get = (url: string) => fetchFrom(host(0), 'client', url);
const set = (...words: string[]) => cluster.trellis(0, ['env', 'set', ...words]);
const mustSet = (...words: string[]) => cluster.json(0, ['env', 'set', ...words]);
const output = async (...words: string[]) => (await cluster.trellis(0, words)).stdout;
const download = () =>
  host(0).mustExec(`${inService('client')} timeout 20 wget -qO- web:8000/large | wc -c`);
const leftovers = async (index: number) =>
  (
    await host(index).exec(
      "(ip link; ip route; iptables-save) | grep -E 'trellis-[0-9a-f]{7}\\b|proto 214'",
    )
  ).stdout;

/** Opens a connection from the client's container that stays idle, and returns a test of whether it is still open. */
async function hold(port: number) {
  await host(0).spawn([
    'sh',
    '-c',
    `${inService('client')} sh -c '(echo GET / HTTP/1.1; while sleep 30; do echo A: b; done) | nc db ${port}'`,
  ]);
  const isOpen = async () =>
    new RegExp(`:${port} +ESTABLISHED`).test(
      await host(0).mustExec(`${inService('client')} netstat -tn`),
    );
  await eventually(isOpen, soon);
  return isOpen;
}

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 3,
    roles: [['front'], ['back'], ['back']],
    isPlain: true,
  });
  await quietImage(host(0));
  await cluster.waitVoters(3);
  await cluster.mustApply(0, desired());
}, 300_000);

afterAll(() => cluster?.destroy());

describe('the private network', { timeout: 300_000 }, () => {
  it('is reported as off while traffic is readable', async () => {
    expect(await output('status')).toContain('encryption between hosts is off');
    expect(await capture(host(0), () => get('web'))).toContain(marker);
    await expect(get('web:8000')).rejects.toThrow('refused');
  });

  it("refuses a range that overlaps any host's network before anything changes", async () => {
    await host(2).mustExec('ip route add 10.212.7.0/24 via 10.44.0.254');
    const history = await cluster.ask(0, 'history/ls');
    expect((await set('network.encrypt', 'on')).stderr).toMatch(
      /10.212.7.0\/24 of h3.*network.range 10.215.0.0\/16/s,
    );
    expect((await set('network.range', '10.44.0.0/16')).stderr).toContain('overlaps');
    expect(await cluster.ask(0, 'history/ls')).toEqual(history);
    await mustSet('network.range', '10.215.0.0/16');
  });

  it('refuses the range that Tailscale filters', async () => {
    await host(2).mustExec(
      'ip tuntap add tailscale0 mode tun; ip address add 100.70.0.1/32 dev tailscale0; ip link set tailscale0 up',
    );
    const { stderr } = await set('network.range', '100.96.0.0/16');
    await host(2).mustExec('ip link delete tailscale0');
    expect(stderr).toContain('100.64.0.0/10');
  });

  it('stays off while a host cannot create its interface', async () => {
    const squatter = await host(1).spawn([
      process.execPath,
      '-e',
      "dgram.createSocket('udp4').bind(7442, () => console.log('bound'))",
    ]);
    await eventually(() => squatter.log().includes('bound'), soon);
    expect((await set('network.encrypt', 'on')).stderr).toMatch(
      /stays off.*h2.*another program uses port 7442/s,
    );
    await squatter.signal('TERM');
    for (const index of [0, 1, 2])
      await eventually(async () => (await leftovers(index)) === '', soon);
  });

  it('is switched on, off and on again without losing a request', async () => {
    const address = await host(0).mustExec(
      `${inService('client')} awk '$2 == "web" { printf $1 }' /etc/hosts`,
    );
    const pinned =
      "dependsOn: [{ service: db, onChange: restart }], env: { DB: '{{services.db.address}}' }";
    await cluster.mustApply(0, desired(quietService('pinned', 'front', pinned)));
    const loop = (url: string) => requestLoop(host(0), { url, timeoutMs: longTimeoutMs });
    const loops = [await loop(`http://${address}/`)];
    const isOpen = await hold(80);
    await mustSet('network.encrypt', 'on');
    expect(
      await host(0).mustExec(
        "docker exec $(docker ps -qf name=-pinned- | head -1) sh -c 'echo $DB'",
      ),
    ).toMatch(/^10\.215\./);
    expect(await isOpen()).toBe(true);
    await mustSet('network.encrypt', 'off');
    await cluster.mustApply(0, desired(), ['--prune', '--yes', '--wait']);
    expect(await leftovers(1)).not.toContain('proto 214');
    await cluster.mustApply(0, `${desired()}sites: { ':8080': { service: web, lb: front } }`);
    loops.push(await loop('http://127.0.0.1:8080/'));
    await mustSet('network.encrypt', 'on');
    expect(await capture(host(0), () => get('web'))).not.toContain(marker);
    for (const { ok, lost, answers } of await Promise.all(loops.map((one) => one.stop()))) {
      expect(lost, JSON.stringify(answers)).toBe(0);
      expect(ok).toBeGreaterThan(100);
    }
    expect(await output('status')).not.toContain('encryption');
  });

  it('gives hosts and roles names, and admits cluster ports only through the tunnel', async () => {
    const [, port] = /^(2\d{4})\/tcp at 10\.215.*web\/http/m.exec(
      await output('firewall', 'show', '--host', 'h2'),
    )!;
    expect(await get(`h2.host.prod.internal:${port}`)).toBe('h2');
    expect(await host(0).mustExec(`curl -fsS h3.host.prod.internal:${port}`)).toContain('h3');
    expect((await host(0).exec(`curl -m 2 ${host(1).ip}:${port}`)).code).toBe(28);
    expect(await get('back.role.prod.internal')).toMatch(/h[23]/);
    expect(await host(1).mustExec('curl -fsS front.role.prod.internal:8000')).toContain('h1');
  });

  it('balances undeclared ports across hosts, and applies the declared policy to them', async () => {
    const seen = new Set();
    await eventually(async () => seen.add(await get('web:8000')).size === 2, soon);
    await mustSet('firewall', 'declared');
    await eventually(
      () =>
        get('web:8000').then(
          () => false,
          () => true,
        ),
      soon,
    );
    expect((await host(0).exec('curl -m 2 back.role.prod.internal:8000')).code).toBe(28);
    expect(await get('db:8000')).toMatch(/h[23]/);
    await mustSet('firewall', 'own');
  });

  it('allocates a public port and keeps it', async () => {
    const file = desired(quietService('game', 'back', 'ports: [{ container: 80, host: auto }]'));
    const apply = async () => JSON.stringify(await cluster.apply(0, file, ['--wait', '--yes']));
    expect(await apply()).toContain('no port range');
    await mustSet('ports.range', '30007-30007');
    expect(await apply()).toContain('no host has a public address');
    await cluster.json(0, ['host', 'set', 'h1', 'public-address=10.44.0.1']);
    for (const _ of [1, 2]) await cluster.mustApply(0, file, ['--wait', '--yes']);
    expect(await host(1).mustExec(`curl -fsS ${host(0).ip}:30007`)).toContain(marker);
    expect(await output('firewall', 'show')).toContain('allocated from 30007-30007');
  });

  it('names a blocked port, prefers other replicas, and never falls back to plain text', async () => {
    await host(2).mustExec(dropIncoming('udp dport 7442'));
    await waitForPaths(cluster, { 'h1 h3': 'unreachable', 'h2 h3': 'unreachable' });
    expect(await output('doctor')).toMatch(/tunnel to h3 +unreachable: port 7442\/udp is blocked/);
    await eventually(async () => (await output('alert', 'ls')).includes('7442/udp is blocked'), {
      ...soon,
      everyMs: 2_000,
    });
    expect((await cluster.apply(0, desired(), ['--wait', '--yes'])).stderr).toMatch(
      /warning: services may not reach each other.*7442\/udp is blocked/,
    );
    for (let round = 0; round < 10; round++) expect(await get('web')).toBe('h2');
    await expect(fetchFrom(host(2), 'web', 'client:8000')).rejects.toThrow('wget');
    await host(2).mustExec('nft delete table inet test');
    await waitForPaths(cluster, direct);
  });

  it('restores lost routes at its next poll', async () => {
    const device = 'dev $(wg show interfaces)';
    const routes = () => host(0).mustExec(`ip route show ${device}`);
    const before = await routes();
    // The complete repair, which runs once a minute, could explain only one of the two rounds.
    for (let round = 0; round < 2; round++) {
      await host(0).mustExec(`ip route flush ${device}`);
      await eventually(async () => (await routes()) === before, { ...soon, withinMs: 25_000 });
    }
  });

  it('sends nothing to the default route while its interface is down', async () => {
    await cluster.signalDaemon(0, 'TERM');
    await host(0).mustExec('ip link set $(wg show interfaces) down');
    const packets = await capture(host(0), async () => {
      for (const url of ['web', 'web:8000']) await expect(get(url)).rejects.toThrow('wget');
    });
    expect(packets).not.toMatch(/> (10\.215|2[45]\d)\./);
    await host(0).mustExec('ip link set eth0 mtu 1400');
    await cluster.startDaemon(0);
    await eventually(() => get('web'), soon);
  });

  it('carries large transfers over a 1,400-byte link, and names a hidden smaller MTU', async () => {
    await eventually(async () => (await waitForPaths(cluster, direct)).mtu === 1_320, soon);
    await eventually(async () => (await download()) === '5000000\n', soon);
    await host(0).mustExec(dropIncoming('meta l4proto udp meta length gt 1300'));
    expect(await output('doctor', '--host', 'h2')).toMatch(
      /MTU 1320 is too large.*network.mtu 1200/s,
    );
    await eventually(
      async () => (await waitForPaths(cluster, direct)).pairs[0]!.pathMtu === 1_200,
      soon,
    );
    await mustSet('network.mtu', '1200');
    await eventually(async () => (await download()) === '5000000\n', soon);
  });

  it('fails an undeclared port over, closes its connections, and cuts off a removed host', async () => {
    const { index } = (await cluster.holders('service db'))[0]!;
    const isOpen = await hold(8000);
    await cluster.signalDaemon(index, 'KILL');
    await cluster.bed.switch.cut(index);
    await eventually(async () => (await get('db:8000')) === `h${4 - index}`, soon);
    await eventually(async () => !(await isOpen()), { ...soon, withinMs: 10_000 });
    await cluster.bed.switch.heal(index);
    const call = () => fetchFrom(host(index), 'web', 'client:8000');
    await eventually(call, soon);
    await cluster.json(0, ['host', 'remove', `h${index + 1}`, '--yes', '--force']);
    await eventually(
      async () => (await host(0).mustExec('wg show all peers | wc -l')) === '1\n',
      soon,
    );
    await expect(call()).rejects.toThrow('wget');
  });

  it('is removed from a host that leaves, and from the last one', async () => {
    const { name } = (await cluster.hosts(0)).find(
      (one) => one.name !== 'h1' && one.state !== 'left',
    )!;
    const index = Number(name.slice(1)) - 1;
    await cluster.json(index, ['leave', '--yes', '--force']);
    expect(await leftovers(index)).toBe('');
    await eventually(async () => (await leftovers(0)) === '', soon);
  });
});
