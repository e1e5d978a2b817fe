/**
 * Runs every capability that listens on one Debian host, and compares its sockets with the table in SECURITY.md.
 *
 * All listeners are real. Three things around them are left to the guest tests:
 * - No iSCSI volume is attached, because that needs an initiator in the kernel, which the hosts share with this machine.
 * - The system for network boot consists of placeholder files, because building Debian takes minutes.
 * - The host was not installed by network boot, which needs a VM. It only has the file that marks such a host.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { dockerLogin, domain, publishApi } from '../testbed/api-site.ts';
import { webImage } from '../testbed/image.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

interface Listener {
  /** The port as the table writes it, such as '744/tcp on loopback'. */
  readonly port: string;
  readonly line: string;
}

const soon = { withinMs: 45_000, everyMs: 500 };
const floatingAddress = '10.44.0.100';
const chosen = { tcp: 8080, udp: 8081, site: 8082 };
const temporaryPorts = ['68/udp', 'random/udp'];
/** These listen on a Debian host without Trellis too. */
const systemPrograms = /"(systemd-resolve|containerd)"/;

const file = `apiVersion: trellis/v1
roles:
  lb: { address: ${floatingAddress} }
storage:
  files: { role: data, path: /srv/files, exclusive: true }
services:
  writer: { role: data, image: demo/web:1, count: 1, exclusive: true, follows: files, mounts: { /data: data } }
  web:
    role: lb
    image: demo/web:1
    count: 1
    ports:
      - { name: http, container: 80 }
      - { name: datagrams, container: 81, protocol: udp }
      - { name: public-tcp, container: 82, host: ${chosen.tcp}, expose: public }
      - { name: public-udp, container: 83, host: ${chosen.udp}, expose: public, protocol: udp }
sites:
  ":${chosen.site}": { service: web, port: http }
`;

const placeholderBuild = `#!/bin/sh
mkdir -p root/etc root/var
for name in vmlinuz initrd root.squashfs undionly.kpxe snponly.efi installed; do echo $name >out/$name; done
`;

let cluster: SystemdCluster;
let host: LocalHost;
let sampler: HostProcess;
let firstRandomPort: number;

const trellis = (line: string): Promise<unknown> =>
  cluster.json(0, [...line.split(' '), '--yes'], 90_000);

function documentedPorts(): string[] {
  const page = readFileSync(new URL('../../SECURITY.md', import.meta.url), 'utf8');
  const section = page.split(/^#+ /m).find((text) => text.startsWith('Listeners\n')) ?? '';
  const rows = /(^\|.*\n)+/m.exec(section)?.[0].trim().split('\n').slice(2) ?? [];
  return rows.flatMap((row) => row.split('|')[1]!.trim().toLowerCase().split(', '));
}

function portName(port: number): string {
  if (Object.values(chosen).includes(port)) return 'chosen';
  return port >= firstRandomPort ? 'random' : String(port);
}

function parseListeners(output: string): Listener[] {
  const lines = new Set(output.replaceAll(/ +/g, ' ').split('\n').slice(0, -1));
  return [...lines]
    .filter((line) => !systemPrograms.test(line))
    .map((line) => {
      const [protocol, , , , address = ''] = line.split(' ');
      const scope = /^(127\.|\[::1\])/.test(address) ? ' on loopback' : '';
      return { port: `${portName(Number(address.split(':').at(-1)))}/${protocol}${scope}`, line };
    });
}

async function startServers(): Promise<void> {
  // The package's own unit would use Debian's pool.
  await host.mustExec('systemctl mask chrony');
  for (const kind of ['dns', 'time', 'mail', 'syslog']) await trellis(`env set ${kind}.role lb`);
  await trellis('pool add h1 --path /srv/pool --size 1Gi');
}

async function startServices(): Promise<void> {
  await webImage(host, 'demo/web:1', 'hello');
  await cluster.mustApply(0, file, ['--yes']);
  await publishApi(cluster);
  await dockerLogin(cluster, host);
  await host.mustExec(`docker tag demo/web:1 ${domain}/web:1 && docker push ${domain}/web:1`);
}

async function openNetworkBoot(): Promise<void> {
  for (const program of ['mmdebstrap', 'mksquashfs'])
    host.writeFile(`/usr/local/bin/${program}`, placeholderBuild, 0o755);
  await trellis('hw open --mac 52:54:00:00:00:01');
  await cluster.ask(0, 'hw/probe', { addresses: [cluster.host(1).ip] });
}

beforeAll(async () => {
  const cached = ['keepalived', 'dnsmasq-base', 'chrony', 'exim4-daemon-light', 'tgt'];
  cluster = await SystemdCluster.install({ hosts: 2, cached });
  host = cluster.host(0);
  firstRandomPort = Number(await host.mustExec('cut -f1 /proc/sys/net/ipv4/ip_local_port_range'));
  // Sampling also finds the listeners that exist only while something is being set up.
  sampler = await host.spawn(['sh', '-c', 'while ss -Hlntup; do sleep 0.25; done']);
  await host.mustExec('touch /run/trellis-slot; systemctl restart trellis');
  await cluster.waitReady(2);
  await trellis('role add lb --host h1');
  await trellis('role add data --host h1 --host h2');
}, 20 * 60_000);

afterAll(() => cluster?.destroy());

describe('a host with every capability', () => {
  test('takes the DNS, time, mail and syslog roles, and an iSCSI pool', startServers);
  test('serves sites, published ports and the registry', startServices);
  test('answers network boots', openNetworkBoot);

  test('holds a floating address and replicates storage, which need no ports', async () => {
    await eventually(async () => {
      expect(await host.mustExec('ip -brief address')).toContain(floatingAddress);
      const [storage] = await cluster.ask<StorageRow[]>(0, 'storage/ls');
      expect(storage?.hosts).toMatchObject([{ isInSync: true }, { isInSync: true }]);
      return true;
    }, soon);
  });

  test('listens on every port in SECURITY.md', async () => {
    await eventually(
      () => {
        const seen = new Set(parseListeners(sampler.log()).map(({ port }) => port));
        expect(
          documentedPorts()
            .filter((port) => !seen.has(port))
            .join(', '),
        ).toBe('');
        return true;
      },
      { ...soon, withinMs: 10_000 },
    );
  });

  test('has never listened on another port', () => {
    // A port that is documented as open to the network may also be open on loopback.
    const allowed = new Set(documentedPorts().flatMap((port) => [port, `${port} on loopback`]));
    expect(parseListeners(sampler.log()).filter(({ port }) => !allowed.has(port))).toEqual([]);
  });

  test('closes its temporary ports, and keeps only one random port', async () => {
    await eventually(
      async () => {
        const ports = parseListeners(await host.mustExec('ss -Hlntup')).map(({ port }) => port);
        const left = ports.filter(
          (port) => temporaryPorts.includes(port) || port.startsWith('random'),
        );
        expect(left).toEqual(['random/tcp on loopback']);
        return true;
      },
      { ...soon, withinMs: 10_000 },
    );
  });
});
