/**
 * Tests the DNS, time and mail roles and the outgoing restrictions on Debian hosts with systemd. h1 and h2 install and
 * run the servers, and h3 uses them. The hosts lack CAP_SYS_TIME, and the LAN has no route to other networks.
 */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { FirewallAnswer } from '../../plugins/firewall/host/report-types.ts';
import { eventually } from '../await.ts';
import { makeImage } from '../testbed/image.ts';
import {
  networkPackages,
  settledPair,
  soleHolder,
  spawnOnLan,
  type LanProcess,
} from '../testbed/network-cluster.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

vi.setConfig({ testTimeout: 300_000 });

const [address, upstream] = ['10.44.0.100', '203.0.113.1'];
const soon = { withinMs: 90_000, everyMs: 500 };
const file = `apiVersion: trellis/v1
roles:
  infra: { address: ${address} }
services:
  web: { role: infra, image: demo/web:1, count: 2, ports: [{ name: http, container: 80, host: 20080 }] }
sites:
  shop.test: { service: web, lb: infra, tls: "off" }
  "*.apps.test": { service: web, lb: infra, tls: "off" }
`;
const processes = new AsyncDisposableStack();

let cluster: SystemdCluster;
let sink: LanProcess;
let zone: string;

const run = (index: number, script: string): Promise<string> =>
  cluster.host(index).mustExec(script, { timeoutMs: 120_000 });
const set = (key: string, value: string): Promise<unknown> =>
  cluster.json(2, ['env', 'set', key, value, '--wait']);
const prints = (index: number, script: string, pattern: string | RegExp): Promise<unknown> =>
  eventually(async () => {
    expect(await run(index, script)).toMatch(pattern);
    return true;
  }, soon);
const asStranger = (script: string) =>
  cluster.onLan(['chroot', cluster.host(2).rootPath, 'sh', '-c', script]);
const swaks = (body: string, to = 'ann'): string =>
  `swaks --server ${address} --helo client --from app@shop.test --to ${to}@example.test --body ${body}`;
const arrives = (text: string): Promise<unknown> =>
  eventually(() => sink.output().includes(text), { ...soon, what: text });

async function deny(kinds: string): Promise<void> {
  await set('outgoing.deny', kinds);
  for (const index of [0, 1, 2])
    await eventually(async () => {
      const { state, outgoing } = await cluster.ask<FirewallAnswer>(index, 'firewall/show');
      return state === 'in-force' && outgoing?.deny.join() === kinds;
    }, soon);
}

beforeAll(async () => {
  cluster = await SystemdCluster.install({ hosts: 3, ...networkPackages });
  await cluster.onLan(['ip', 'address', 'add', upstream, 'dev', 'lo']);
  processes.use(spawnOnLan(cluster, 'name-server.mjs', upstream, '198.51.100.7'));
  sink = processes.use(spawnOnLan(cluster, 'upstream-servers.mjs', upstream));
  for (const host of cluster.bed.hosts) {
    await makeImage(host, 'demo/web:1', {
      command: ['sh', '-c', 'trap exit TERM; httpd -f -h /etc & wait'],
    });
    // The package's own unit would use Debian's pool.
    await host.mustExec('systemctl mask chrony; docker run -d --name box demo/web:1');
  }
  await cluster.json(0, ['role', 'add', 'infra', '--host', 'h1', '--host', 'h2']);
  await cluster.mustApply(0, file);
  zone = `${(await cluster.ask<{ name: string }>(0, 'env/show')).name}.internal`;
}, 20 * 60_000);

afterAll(async () => {
  await processes.disposeAsync();
  await cluster?.destroy();
});

test('DNS answers members for hosts and sites, and forwards once it has an upstream', async () => {
  await set('dns.role', 'infra');
  await prints(2, `dig +short @${address} shop.test`, address);
  await prints(2, `dig +short +tcp @${address} dns.server.${zone}`, address);
  await prints(2, `dig +short @${address} h2.host.${zone}`, cluster.host(1).ip);
  await prints(2, `getent hosts dns.server.${zone}`, address);
  await prints(2, 'getent hosts wiki.apps.test', address);
  expect(await run(2, `dig @${address} example.test`)).toContain('REFUSED');
  await set('dns.upstream', upstream);
  for (const index of [0, 1, 2]) await prints(index, 'dig +short example.test', '198.51.100.7');
  await prints(0, 'docker run --rm demo/web:1 nslookup -type=a example.test', '198.51.100.7');
  expect((await asStranger(`dig +time=1 +tries=1 @${address} shop.test`)).stdout).toContain(
    'timed out',
  );
});

test('DNS answers for every name below a wildcard site, and forwards the domain itself', async () => {
  for (const name of ['blog.apps.test', 'a.b.apps.test'])
    expect((await run(2, `dig +short @${address} ${name}`)).trim()).toBe(address);
  for (const name of ['apps.test', 'otherapps.test'])
    expect((await run(2, `dig +short @${address} ${name}`)).trim()).toBe('198.51.100.7');
  await prints(2, 'curl -fsS -o /dev/null -w %{http_code} http://blog.apps.test/hostname', '200');
  const hostsFiles = await run(
    0,
    'cat /etc/hosts; docker exec $(docker ps -q -f name=web) cat /etc/hosts',
  );
  expect(hostsFiles.match(/shop\.test/g)).toHaveLength(2);
  expect(hostsFiles).not.toContain('apps.test');
});

test('the time servers agree without an upstream, and follow one when it is set', async () => {
  await set('time.role', 'infra');
  await eventually(async () => {
    const strata = await Promise.all(
      [0, 1].map((index) => run(index, 'chronyc -c tracking | cut -d, -f3')),
    );
    expect(strata.map(Number).toSorted((a, b) => a - b)).toEqual([10, 11]);
    return true;
  }, soon);
  await set('time.upstream', upstream);
  for (const index of [0, 1]) await prints(index, 'chronyc -c tracking', `,${upstream},3,`);
  await prints(2, 'systemd-analyze cat-config systemd/timesyncd.conf', `\nNTP=${address}\n`);
  await prints(
    0,
    `chronyd -Q -x 'server ${cluster.host(1).ip} iburst maxsamples 1' 'pidfile /run/query.pid' 2>&1`,
    'System clock wrong by',
  );
});

test('another mail server is left alone', async () => {
  cluster.host(1).writeFile('/usr/local/sbin/sendmail', '', 0o755);
  await expect(set('mail.role', 'infra')).rejects.toThrow(
    'on h2, another mail server is installed',
  );
  expect(cluster.host(1).exists('/usr/sbin/exim4')).toBe(false);
  await soleHolder(cluster, address, 1);
  await run(1, 'rm /usr/local/sbin/sendmail');
});

test('the relay queues mail until it has an upstream, and bounces what that rejects', async () => {
  await run(2, swaks('queued-message'));
  await set('mail.upstream', `${upstream}:587`);
  await arrives('queued-message');
  await run(2, swaks('rejected-message', 'unknown'));
  await arrives('RCPT TO:<app@shop.test>');
  const inBox = 'nsenter -n -t $(docker inspect -f {{.State.Pid}} box)';
  for (const index of [0, 2]) {
    await run(index, `${inBox} ${swaks(`container-${index}`)}`);
    await arrives(`container-${index}`);
  }
});

test('a non-member cannot relay mail, even without the firewall', async () => {
  await set('firewall', 'off');
  await eventually(
    async () =>
      (await asStranger(`${swaks('spam')} --timeout 2`)).stdout.includes(
        '550 This relay accepts mail only',
      ),
    soon,
  );
  await set('firewall', 'own');
});

test.each([
  ['dns', [false, true, true]],
  ['mail', [true, false, true]],
  ['all', [false, false, false]],
])(
  'denying %s isolates hosts and containers, while the cluster keeps working',
  async (kind, expected) => {
    await deny(kind);
    const probes = [
      `timeout 3 busybox nslookup -type=a example.test ${upstream}`,
      ...[25, 8025].map((port) => `echo QUIT | busybox nc ${upstream} ${port}`),
    ];
    for (const prefix of [[], ['docker', 'exec', 'box']]) {
      const results = await Promise.all(
        probes.map((probe) => cluster.host(2).exec([...prefix, 'sh', '-c', probe])),
      );
      expect(results.map(({ code }) => code === 0)).toEqual(expected);
    }
    expect(await run(2, `dig +short ${kind}.example.test`)).toContain('198.51.100.7');
    await run(2, `${swaks(`despite-${kind}`)} && curl -fsS http://shop.test/hostname`);
    await run(2, `curl -fsS http://web.${zone}:20080/hostname`);
    await arrives(`despite-${kind}`);
    await cluster.waitReady(3);
  },
);

test('the servers fail over, and start at boot with the restrictions but without the daemon', async () => {
  const [holder] = await settledPair(cluster, address);
  await run(holder, 'systemctl disable trellis');
  await cluster.host(holder).powerCut();
  await prints(2, `dig +short +time=1 @${address} later.example.test`, '198.51.100.7');
  await run(2, swaks('after-failover'));
  await arrives('after-failover');
  await cluster.host(holder).boot();
  await prints(2, `dig +short @${cluster.host(holder).ip} shop.test`, address);
  await prints(holder, 'chronyc -c tracking', `,${upstream},3,`);
  await expect(run(holder, `echo QUIT | busybox nc ${upstream} 8025`)).rejects.toThrow('refused');
  await run(holder, 'systemctl enable --now trellis');
  await cluster.waitReady(3);
});

test('clearing the settings removes the servers, the drop-ins and the restrictions', async () => {
  for (const key of ['outgoing.deny', 'dns.role', 'time.role', 'mail.role']) await set(key, 'off');
  const leftovers =
    "find /etc/systemd /etc/chrony | grep -E 'trellis(-dns|-time|-mail|.sources)|(resolved|syncd).*trellis'; pgrep -l 'dnsmasq|chronyd|exim'; echo none";
  for (const index of [0, 1, 2]) await prints(index, leftovers, /^none/);
  await prints(2, `echo QUIT | busybox nc ${upstream} 25`, '220');
});
