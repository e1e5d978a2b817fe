/** Tests `trellis host static-ip` on two Debian hosts with systemd-networkd. Only the address of h2 changes. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { gatewayAddress } from '../../bootstrap/local-cluster/lan-switch.ts';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import { eventually } from '../await.ts';
import { networkPackages } from '../testbed/network-cluster.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

vi.setConfig({ testTimeout: 240_000 });

const [original, fresh, isolated] = ['10.44.0.2', '10.44.0.52', '10.45.0.2'];
const soon = { withinMs: 60_000, everyMs: 250 };
const savedFile = '/etc/systemd/network/01-trellis-eth0.network';
const toFresh = `${fresh}/24 --gateway ${gatewayAddress}`;
const toIsolated = `${isolated}/24 --gateway 10.45.0.1`;

let cluster: SystemdCluster;

const run = (script: string): Promise<string> =>
  cluster.host(1).mustExec(script, { timeoutMs: 120_000 });
const staticIp = (args: string): Promise<string> => run(`trellis host static-ip --yes ${args}`);
const addresses = async (): Promise<string> =>
  (await run('ip -4 -o address show eth0')).match(/(?<=inet )[\d.]+/g)?.join() ?? '';
const hasAddress = (address: string): Promise<unknown> =>
  eventually(async () => (await addresses()) === address, { ...soon, what: address });

async function isMemberAt(address: string): Promise<void> {
  await hasAddress(address);
  await eventually(async () => {
    expect(await cluster.hosts(0)).toMatchObject([
      { state: 'ready' },
      { state: 'ready', addresses: [address] },
    ]);
    return true;
  }, soon);
}

/** Starts the command, and kills it as soon as the address has changed. */
async function startAndKill(args: string, address: string): Promise<void> {
  await run(`systemd-run --collect --unit=login trellis host static-ip --yes ${args}`);
  await hasAddress(address);
  await run('systemctl kill --signal KILL login');
}

beforeAll(async () => {
  cluster = await SystemdCluster.install({ hosts: 2, ...networkPackages });
}, 20 * 60_000);

afterAll(() => cluster?.destroy());

test.each([
  [`10.44.0.1/24 --gateway ${gatewayAddress}`, 'another machine uses 10.44.0.1'],
  [`${fresh}/24`, 'would lose its default route'],
  ['--revert', 'nothing to revert'],
  ['--keep', 'no address change is in progress'],
])('refuses %s', async (args, message) => {
  await expect(staticIp(args)).rejects.toThrow(message);
  expect(await addresses()).toBe(original);
});

test('refuses an interface that systemd-networkd does not manage', async () => {
  await run('systemctl stop systemd-networkd.socket systemd-networkd');
  await expect(staticIp(toFresh)).rejects.toThrow('eth0 is not managed by systemd-networkd');
  await run('systemctl start systemd-networkd');
  await isMemberAt(original);
});

test('a working address is kept, with the other settings of the interface, and survives a reboot', async () => {
  await run(
    "cd /etc/systemd/network; mkdir eth0.network.d; printf '[Network]\\nDomains=lan.test\\n' >eth0.network.d/a.conf",
  );
  expect(await staticIp(`${toFresh} --dry-run`)).toContain('reaches another host within 1m');
  expect(await addresses()).toBe(original);
  expect(await staticIp(`${toFresh} --dns 10.44.0.53`)).toContain('--revert');
  await isMemberAt(fresh);
  expect(await run('systemctl list-timers --all')).not.toContain('static-ip');
  await cluster.reboot(1);
  await isMemberAt(fresh);
  expect(await run('ip route show default; resolvectl dns eth0; resolvectl domain eth0')).toMatch(
    /via 10\.44\.0\.254.*10\.44\.0\.53.*lan\.test/s,
  );
});

test('an address without contact is rolled back, and the command reports it', async () => {
  await expect(staticIp(`${toIsolated} --confirm-timeout 10s`)).rejects.toThrow(
    'the previous settings were restored',
  );
  await isMemberAt(fresh);
});

test('the rollback needs neither the command nor the daemon', async () => {
  await startAndKill(`${toIsolated} --confirm-timeout 20s`, isolated);
  await expect(staticIp(toFresh)).rejects.toThrow('another address change is in progress');
  await run('systemctl stop trellis');
  expect(await addresses()).toBe(isolated);
  await hasAddress(fresh);
  await run('systemctl start trellis');
  await isMemberAt(fresh);
});

test('a working address is kept although the command was killed', async () => {
  // Delay the contact until the command is dead.
  await run(
    'nft "add table ip delay; add chain ip delay out { type filter hook output priority 0; }; add rule ip delay out ip saddr 10.44.0.53 drop"',
  );
  await startAndKill(`10.44.0.53/24 --gateway ${gatewayAddress}`, '10.44.0.53');
  expect(cluster.host(1).readFile(savedFile)).toContain(fresh);
  await run('nft delete table ip delay');
  await eventually(() => cluster.host(1).readFile(savedFile).includes('Address=10.44.0.53'), soon);
  await isMemberAt('10.44.0.53');
});

test("--revert returns to the host's own settings", async () => {
  await staticIp('--revert');
  await isMemberAt(original);
  expect(cluster.host(1).exists(savedFile)).toBe(false);
});

test('a host with DHCP gets a static address only with --dns, and can return to DHCP', async () => {
  const leased = '10.44.0.70';
  await cluster.json(0, ['env', 'set', 'firewall', 'off', '--wait']);
  const server = 'DHCPServer=yes\n[DHCPServer]\nPoolOffset=70\nPoolSize=1\nEmitRouter=no';
  await cluster
    .host(0)
    .mustExec(`echo '${server}' >>/etc/systemd/network/eth0.network; networkctl reload`);
  await run(
    "sed -i '/^Gateway/d; s/^Address.*/DHCP=ipv4/' /etc/systemd/network/eth0.network; networkctl reload",
  );
  await isMemberAt(leased);
  await expect(staticIp(toFresh)).rejects.toThrow('would lose the DNS servers from DHCP');
  await staticIp(`${leased}/24 --dns 10.44.0.53`);
  await isMemberAt(leased);
  expect(await run('ip -4 address show eth0')).not.toContain('dynamic');
  await staticIp('--revert');
  await eventually(async () => (await run('ip -4 address show eth0')).includes('dynamic'), soon);
  await isMemberAt(leased);
  await staticIp(`${original}/24 --dns 10.44.0.53`);
  await isMemberAt(original);
});

test('a host outside a cluster keeps its address only with --keep, and doctor reports a stale --advertise', async () => {
  const restartWith = (flags: string): Promise<string> =>
    run(
      `echo 'TRELLIS_DAEMON_FLAGS="${flags}"' >/etc/trellis/daemon.env; systemctl restart trellis`,
    );
  await run('trellis leave --yes --force');
  await restartWith(`--advertise ${original}`);
  await expect(staticIp(toFresh)).rejects.toThrow(`runs with --advertise ${original}`);
  await restartWith('');
  expect(await staticIp(`${toFresh} --confirm-timeout 10s`)).toContain('--keep');
  await hasAddress(fresh);
  await hasAddress(original);
  await staticIp(toFresh);
  await staticIp('--keep');
  await hasAddress(fresh);
  expect(cluster.host(1).readFile(savedFile)).toContain(fresh);

  await restartWith(`--advertise ${original}`);
  const { checks } = await cluster.ask<DoctorAnswer>(1, 'cluster/doctor');
  expect(checks.find(({ name }) => name === 'address')).toMatchObject({
    result: 'warn',
    detail: expect.stringContaining(`${original}, but its network interfaces have ${fresh}`),
  });
});
