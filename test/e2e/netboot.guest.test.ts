/**
 * Tests building, the mirror, DHCP and admission with real mmdebstrap, dnsmasq and daemons. A testbed host sends the
 * requests of a booting machine; metal.guest.test.ts has real firmware. Both need the packages of guest tests.
 */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { ClusterId } from '../../crdt/ids.ts';
import { provenKeyOf, writeCode } from '../../daemon/trust/codes.ts';
import type { OtherServers } from '../../plugins/metal/answers.ts';
import { machineIdOf } from '../../plugins/metal/machine-id.ts';
import type { Instruction } from '../../plugins/metal/records.ts';
import { onDemandPackages } from '../../plugins/metal/systems/contents.ts';
import { eventually } from '../await.ts';
import { debianClone, MetalLan, minutes } from '../testbed/metal-lan.ts';
import { sampleReport } from '../unit/metal/samples.ts';

const [soon, slow] = [{ withinMs: 90_000, everyMs: 300 }, { timeout: minutes(15) }];
const [mac, unknownMac, router, both] = [
  '02:54:00:00:00:04',
  '02:00:00:00:00:99',
  ['10.44.0.3'],
  ['10.44.0.1', '10.44.0.2'],
];
const probe = import.meta.resolve('../../plugins/metal/netboot/probe.ts');
let lan: MetalLan;
let client: LocalHost;
const host = (index: number) => lan.cluster.bed.host(index);
const refused = (line: string, text: string) => expect(lan.trellis(line)).rejects.toThrow(text);

async function offersTo(address: string): Promise<OtherServers> {
  const timers = '{ pause: timers.promises.setTimeout }';
  const script = `import timers from 'node:timers'; console.log(JSON.stringify(await (await import('${probe}')).findDhcpServers({ address: '${client.ip}', mac: '${address}' }, ${timers})))`;
  return JSON.parse(await client.mustExec(['node', '--input-type=module', '-e', script]));
}

const post = (body: string, link = 'eth0') =>
  client.mustExec(['curl', '-sk', '--interface', link, '-d@-', 'https://10.44.0.1:8443/netboot'], {
    input: body,
  });

/** Reports as a newly booted live system does. */
async function boot(contents?: string[], [link, address] = ['eth0', mac]) {
  const { clusterId } = await lan.cluster.ask<{ clusterId: ClusterId }>(0, 'cluster/info');
  const code = writeCode(clusterId, randomBytes(16), true);
  const id = machineIdOf(provenKeyOf(code)!);
  const report = async (): Promise<Instruction> =>
    JSON.parse(
      await post(JSON.stringify(sampleReport(provenKeyOf(code)!, address, contents)), link),
    );
  await eventually(
    async () => (await report()) && (await lan.machines()).some((one) => one.id === id),
    soon,
  );
  return { id, code, report };
}

beforeAll(async () => {
  lan = await MetalLan.create(2, 1);
  client = await lan.cluster.bed.grow({ engine: true });
  await lan.trellis('role add provisioner --host h1 --host h2');
}, minutes(15));

afterAll(() => lan?.cluster.destroy());

describe('a system', slow, () => {
  test('is refused with the name of a missing package or file', async () => {
    await lan.define('packages: [no-such-package]');
    await refused('system build', 'the build failed: Unable to locate package no-such-package');
    await lan.define('packages: [./agent.deb], available: [hello]');
    await refused('system build', 'no file /root/agent.deb');
  });

  test('is built by the first `hw open`, and the mirror holds exactly what apt needs', async () => {
    host(0).writeFile(
      '/root/agent/DEBIAN/control',
      'Package: agent\nVersion: 1.0\nArchitecture: all\nMaintainer: test\nDescription: test\n',
    );
    await host(0).mustExec('dpkg-deb -b /root/agent');
    await refused('hw open', 'build system default');
    expect(await lan.trellis(`hw open --mac ${mac.replaceAll(':', '-')} --yes`)).toContain(
      '10.44.0.3 keeps assigning addresses',
    );
    const installed = (await lan.cluster.json<{ name: string }[]>(0, ['system', 'diff'])).map(
      ({ name }) => name,
    );
    const blob = (text: string) =>
      `$(find /var/lib/trellis -path '*sha256*' -type f -size -2000k | xargs grep -lI '^${text}')`;
    const clone = await debianClone();
    const wanted = await host(0).mustExec(
      `for one in hello ${onDemandPackages.join(' ')}; do
      apt-get -qq -oDir::State=${clone}/apt -oDir::State::status=${blob('Status: ')} -oDir::Cache::pkgcache=test -oDir::Etc::sourcelist=${clone}/apt/list -oDir::Etc::sourceparts=- install --no-install-recommends --print-uris $one
      done | cut -d' ' -f2 | cut -d_ -f1`,
      { timeoutMs: minutes(3) },
    );
    // The second provisioner fetches its copy in the background.
    const mirrored = await eventually(
      async () => (await host(1).mustExec(`sed -n 's/^Package: //p' ${blob('SHA256: ')}`)) || null,
      { withinMs: minutes(3), everyMs: 2_000 },
    );
    expect(installed).toContain('agent');
    expect(new Set(mirrored.trim().split('\n'))).toEqual(
      new Set([...installed, ...wanted.trim().split('\n')]),
    );
  });

  test('gets a damaged package back from another host, and reports one that is lost', async () => {
    await lan.trellis('mirror check');
    const [hash] = (await host(0).mustExec('sha256sum /root/agent.deb')).split(' ');
    const damage = (index: number) =>
      host(index).mustExec(`echo x >>$(find /var/lib/trellis -name ${hash})`);
    await damage(0);
    expect(await lan.trellis('mirror check')).toMatch(/h1 .* fetched again: agent/);
    await Promise.all([0, 1].map(damage));
    await refused('mirror check', 'missing: agent');
  });
});

describe('DHCP', slow, () => {
  test('answers named machines, then all but members, and assigns no address', async () => {
    expect(await offersTo(mac)).toEqual({ addressServers: router, bootServers: both });
    expect((await offersTo(unknownMac)).bootServers).toEqual([]);
    expect(await lan.router.mustExec('curl -sw %{http_code} 10.44.0.1:7443/start')).toBe('403');
    expect(await lan.router.mustExec('curl -fs 10.44.0.1:7443/boot')).toMatch(/^#!ipxe\necho /);
    await lan.trellis('hw open');
    expect(await offersTo(unknownMac)).toEqual({ addressServers: router, bootServers: both });
    expect((await offersTo('02:54:00:00:00:02')).bootServers).toEqual([]);
  });

  test('leaves unknown machines to another boot server', async () => {
    await lan.setRouter(['--dhcp-boot=pxelinux.0']);
    await refused('hw open', '10.44.0.3 already answers network boots');
    await eventually(
      async () => (await offersTo(unknownMac)).bootServers.join() === router.join(),
      soon,
    );
    expect((await offersTo(mac)).bootServers).toEqual([...both, ...router]);
  });

  test('stops when it is closed, and does not share port 67', async () => {
    await lan.setRouter([]);
    await lan.trellis('hw close');
    for (const index of [0, 1])
      await eventually(
        async () =>
          (await host(index).mustExec('ss -Hlntu | grep -cE ":(67|69|7443) " || :')) === '0\n',
        soon,
      );
    const other = await host(1).spawn([
      'dnsmasq',
      '-d',
      '--port=0',
      '--dhcp-range=192.0.2.1,192.0.2.9',
    ]);
    expect(await lan.trellis('hw open')).toContain('can boot from h1 for');
    expect(await lan.trellis('hw ls')).toContain('h2: port 67 is in use by dnsmasq');
    await other.signal('TERM');
  });

  test('leases a range only to booting machines, and only while there is no other server', async () => {
    await refused('hw open --range 10.45.0.200-249 --yes', 'is outside 10.44.0.0/24');
    await refused('hw open --range 10.44.0.200-249 --yes', '10.44.0.3 already assigns addresses');
    expect((await offersTo(unknownMac)).addressServers).toEqual(router);
    await lan.setRouter(null);
    await refused('hw open --range off --yes', '--range 10.44.0.200-10.44.0.249');
    await lan.trellis('hw open --range 10.44.0.200-249 --yes');
    expect((await offersTo(unknownMac)).addressServers).toEqual(both);
    client.writeFile('/root/leased', '#!/bin/sh\necho "router=$router" >&2\n', 0o755);
    const lease = async (vendor: string) =>
      (await client.exec(`busybox udhcpc -fqnB -t3 -T2 -s /root/leased -V ${vendor}`)).stderr;
    expect(await lease('trellis-live')).toMatch(
      /lease of 10\.44\.0\.2[0-3]\d.*router=10\.44\.0\.254/s,
    );
    expect(await lease('laptop')).toContain('no lease');
  });

  test("announces the cluster's syslog and mail servers with a lease", async () => {
    await lan.trellis('env set syslog.role provisioner');
    await lan.trellis('env set mail.local 10.44.0.25');
    client.writeFile('/root/leased', '#!/bin/sh\nenv\n', 0o755);
    const request = 'busybox udhcpc -fqnB -t3 -T2 -s /root/leased -V trellis-live -O 7 -O 69';
    const options = await eventually(async () => {
      const printed = await client.mustExec(request);
      return printed.includes('opt69=0a2c0019') && printed;
    }, soon);
    expect(options).toMatch(/^opt7=(0a2c00010a2c0002|0a2c00020a2c0001)$/m);
  });
});

describe('admission', slow, () => {
  test('rejects invalid reports, and escapes control characters', async () => {
    expect([await post('{"key":1}'), await post('x'.repeat(70_000))]).toEqual([
      'the report is invalid',
      expect.stringContaining('at most 65536'),
    ]);
    const { id } = await boot(['ext4 "\u001B[2Jphotos"']);
    expect(await lan.trellis(`hw show ${id.toUpperCase()}`)).toContain('ext4 "?[2Jphotos"');
    await refused(`hw install ${id} --yes`, '--erase');
    await refused(`hw install ${id} --erase S4EV0 --address 10.44.0.3 --yes`, 'not a free address');
  });

  test('tells a machine to reboot only once', async () => {
    const { id, report } = await boot(['ntfs']);
    await lan.trellis(`hw reboot ${id}`);
    expect([await report(), await report()]).toEqual([{ action: 'reboot' }, { action: 'wait' }]);
  });

  test('--next approves 20 empty machines with one UUID under their own names and addresses, and skips one with data', async () => {
    await client.mustExec(
      'sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0',
    );
    const command = lan.trellis('hw install --next 20 --role rack --yes');
    for (let number = 10; number <= 30; number++) {
      const [link, address] = [`m${number}`, `02:00:00:00:00:${number}`];
      await client.mustExec(
        `ip link add ${link} link eth0 address ${address} up type macvlan; ip address add 10.44.0.1${number}/24 dev ${link}`,
      );
      await boot(number === 10 ? ['empty', 'ntfs'] : undefined, [link, address]);
      if (number > 10) await lan.machine(address, 'installing');
    }
    await command;
    const approved = (await lan.machines()).filter(({ name }) => name !== '');
    expect(approved.map((one) => [one.name, one.mac.slice(-2), one.address])).toEqual(
      Array.from({ length: 20 }, (_, index) => [
        `rack-${String(index + 1).padStart(3, '0')}`,
        String(index + 11),
        `10.44.0.${index + 5}`,
      ]),
    );
  });

  test('lets only the approved boot join, and only once', async () => {
    await lan.cluster.startDaemon(client.index);
    const ticket = await lan.cluster.json<{ code: string }>(0, ['invite']);
    const join = (code: string) => {
      client.writeFile(
        '/run/ticket',
        JSON.stringify({ ok: true, data: ticket }).replaceAll(ticket.code, code),
        0o600,
      );
      return lan.cluster.json(client.index, ['join', '--code-file', '/run/ticket']);
    };
    const first = await boot();
    await lan.trellis(`hw install ${first.id} --yes`);
    await eventually(async () => (await first.report()).approval, soon);
    const second = await boot();
    expect(await second.report()).toEqual({ action: 'wait' });
    await expect(join(second.code)).rejects.toThrow('unknown');
    await lan.trellis(`hw forget ${first.id}`);
    await expect(join(first.code)).rejects.toThrow('revoked');
    const third = await boot();
    await lan.trellis(`hw install ${mac} --role web --yes`);
    await join(third.code);
    expect(await lan.machine(mac, 'member')).toMatchObject({ id: third.id, name: 'web-001' });
    await lan.trellis('role add dr --host web-001 --wait');
    // A host that has just joined may still be reconnecting.
    const report = await eventually(
      async () => {
        const result = await lan.cluster.trellis(0, ['mirror', 'check']);
        return !result.stderr.includes('HOST_UNREACHABLE') && result;
      },
      { withinMs: minutes(3), everyMs: 1_000 },
    );
    expect(report.code).not.toBe(0);
    expect(report.stdout + report.stderr).toMatch(/web-001 .*missing: agent/);
    await refused(`hw install ${(await boot()).id} --yes`, 'running host web-001');
    await lan.cluster.json(client.index, ['leave', '--yes']);
    await expect(join(third.code)).rejects.toThrow('maximum number of uses');
  });
});
