/** Runs the guides that need installed hosts with systemd. The tests share the hosts and run in order. */
import { copyFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { gatewayAddress } from '../../bootstrap/local-cluster/lan-switch.ts';
import { BundleVariants } from '../testbed/bundle-variants.ts';
import { GuideShell } from '../testbed/guide-shell.ts';
import { networkPackages, spawnOnLan } from '../testbed/network-cluster.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

vi.setConfig({ testTimeout: 600_000 });

let variants: BundleVariants;
let cluster: SystemdCluster;

const open = (name: string, index = 0) => new GuideShell(name, cluster.host(index));

beforeAll(async () => {
  variants = await BundleVariants.build();
  cluster = await SystemdCluster.install({
    hosts: 1,
    spareHosts: 2,
    bundle: await variants.make('1.0.1'),
    packages: [...networkPackages.packages, 'openssh-server', 'openssh-client', 'sudo'],
    cached: networkPackages.cached,
  });
}, 20 * 60_000);

afterAll(async () => {
  await cluster?.destroy();
  variants?.remove();
});

test('install', async ({ task }) => {
  const guide = open(task.name);
  const [join] = /^\(c=.*/m.exec(await guide.through('invite'))!;
  for (const index of [1, 2]) await guide.type(join, { on: cluster.host(index) });
  await guide.through('host ls', { until: /h3 +ready/ });
  await guide.through('uninstall', { on: cluster.host(2) });
  expect(cluster.host(2).exists('/var/lib/trellis')).toBe(false);
  await cluster.host(2).powerCut();
  await cluster.login(1);
  await guide.type('trellis role add web --host h2');
});

test('ssh-access', async ({ task }) => {
  const guide = open(task.name);
  guide.host.writeFile(
    '/root/.ssh/config',
    'IdentityFile /root/shop/anna\nStrictHostKeyChecking accept-new\nBatchMode yes\n',
  );
  await guide.type("ssh-keygen -q -t ed25519 -N '' -C anna@laptop -f anna");
  guide.answers['anna@h2'] = 'exit';
  expect(await guide.through('systemctl status')).toContain('active (running)');
  await guide.through('rm anna --wait');
  await guide.type('trellis ssh anna@h2 -- true', { exit: 255 });
});

test('without-containers', async ({ task }) => {
  const [guide, h2] = [open(task.name), cluster.host(1)];
  h2.writeFile('/srv/legacy/index.html', 'still here');
  h2.writeFile(
    '/etc/systemd/system/legacy.service',
    '[Service]\nExecStart=busybox httpd -f -p 8081 -h /srv/legacy\n',
  );
  guide.save('legacy.yaml', guide.block('systemd://'));
  await guide.through('service restart');
  expect(await guide.type(`curl -sS ${h2.ip}:8081`)).toBe('still here');
});

test('static-address', async ({ task }) => {
  const guide = open(task.name, 1);
  Object.assign(guide.values, {
    '192.0.2.7': '10.44.0.52',
    '192.0.2.1': gatewayAddress,
    '192.0.2.53': gatewayAddress,
  });
  // Only a host that has no reachable peer needs `--keep`.
  await cluster.host(0).mustExec('systemctl stop trellis');
  await guide.through('--keep');
  expect(await guide.type('ip -4 address show eth0')).toContain('10.44.0.52');
  await cluster.host(0).mustExec('systemctl start trellis');
  await cluster.waitReady(2);
  await cluster.login(0);
  await guide.through('--revert');
  expect(await guide.type('ip -4 address show eth0')).toContain(guide.host.ip);
  await cluster.waitReady(2);
});

test('upgrade', async ({ task }) => {
  const guide = open(task.name);
  const versions = async () => (await cluster.hosts(0)).map(({ version }) => version);
  copyFileSync(await variants.make('1.0.2'), `${guide.host.rootPath}/root/new.tar.gz`);
  guide.values['trellis-0.4.0-linux-x64.tar.gz'] = '/root/new.tar.gz --observe 1s';
  await guide.through('upgrade status');
  expect(await versions()).toEqual(['1.0.2', '1.0.2']);
  await guide.through('upgrade rollback');
  expect(await versions()).toEqual(['1.0.1', '1.0.1']);
  await guide.through('rollback h2');
  await guide.type('tar -xzf /root/new.tar.gz');
  await guide.through('restart trellis-guard');
  await guide.type('trellis host ls', { until: /h1 +ready.*1\.0\.2/ });
  await guide.through('level 10');
});

test('floating-address', async ({ task }) => {
  const guide = open(task.name);
  guide.values['192.0.2.10'] = '10.44.0.100';
  const table = await guide.through('address ls');
  const holder = cluster.host(Number(/h(\d) +holding/.exec(table)![1]) - 1);
  for (const index of [0, 1])
    cluster
      .host(index)
      .writeFile('/usr/local/bin/claim-address', '#!/bin/sh\necho "$1" >/run/claimed\n', 0o755);
  await guide.through('--hook');
  expect(await guide.type('cat /run/claimed', { on: holder, until: /\d/ })).toBe('10.44.0.100\n');
});

test('dns-time-and-mail', async ({ task }) => {
  const guide = open(task.name);
  await cluster.onLan(['ip', 'address', 'add', '192.0.2.53', 'dev', 'lo']);
  await using _names = spawnOnLan(cluster, 'name-server.mjs', '192.0.2.53', '192.0.2.53');
  await using _servers = spawnOnLan(cluster, 'upstream-servers.mjs', '192.0.2.53');
  await guide.through('server ls');
  expect(await guide.type(`dig +short @${cluster.host(1).ip} ntp.example.com`)).toContain(
    '192.0.2.53',
  );
});
