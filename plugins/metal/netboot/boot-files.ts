/** Generates the configuration of dnsmasq, and the scripts that lead a machine from iPXE to the live system. */
import { isIPv4 } from 'node:net';
import { serverAddresses } from '../../servers/service.ts';
import type { ProvisionerPlace, Admission } from './machines.ts';
import { rangeSpan } from '../schema/addresses.ts';
import { prefixLengthOf } from '../../../crdt/addresses/tunnel-address.ts';
import { bootPort, kernelOptions, liveDir } from '../constants.ts';
import type { SystemVersion } from '../records.ts';
import type { LiveConfig } from '../live/provisioners.ts';
import { formatIpv4 } from '../../../crdt/addresses/networks.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

const netmaskOf = (network: string): string =>
  formatIpv4(2 ** 32 - 2 ** (32 - prefixLengthOf(network)));

/** The segment's router, and the provisioner's own name servers. */
export interface HostNetwork {
  readonly gateways: readonly string[];
  readonly resolvers: readonly string[];
}

/** Returns the router and the cluster's DNS, log, time and mail servers. Without DNS servers, the resolvers are used. */
export function dhcpOptions(
  node: NodeApi,
  { gateways, resolvers }: HostNetwork,
): Record<number, readonly string[]> {
  const { servers = [], syslogRole = '', roles } = node.envView();
  const of = (kind: string): string[] =>
    servers
      .flatMap((one) =>
        one.kind === kind ? serverAddresses(one, [...roles.values()], node.hosts()) : [],
      )
      .filter((one) => isIPv4(one));
  return {
    3: gateways,
    6: of('dns').length > 0 ? of('dns') : resolvers,
    7: node
      .hosts()
      .flatMap((host) =>
        host.roles.includes(syslogRole) && isIPv4(host.address ?? '') ? host.address! : [],
      ),
    42: of('time'),
    69: of('mail'),
  };
}

/** `options` has the addresses for DHCP options by their numbers, and is null unless this provisioner leases addresses. */
export function netbootConfig(
  { netboot, link, index }: ProvisionerPlace,
  settings: {
    readonly dir: string;
    readonly isOpen: boolean;
    readonly options: Readonly<Record<number, readonly string[]>> | null;
  },
): string {
  const { dir, isOpen, options } = settings;
  const netmask = netmaskOf(netboot.subnet);
  const [first, last] = rangeSpan(netboot.range ?? '');
  const third = (number: number): number => first + Math.floor(((last - first + 1) * number) / 3);
  const loaders = { x86PC: 'undionly.kpxe', 'X86-64_EFI': 'snponly.efi', BC_EFI: 'snponly.efi' };
  const mode =
    options === null
      ? [
          `dhcp-range=${netboot.subnet.split('/')[0]},proxy,${netmask}`,
          'pxe-prompt=Trellis,0',
          ...Object.entries(loaders).flatMap(([firmware, file]) => [
            `pxe-service=tag:!ipxe,${firmware},Trellis,${file}`,
            `pxe-service=tag:ipxe,${firmware},Trellis,boot.ipxe`,
          ]),
        ]
      : [
          `dhcp-range=${formatIpv4(third(index))},${formatIpv4(third(index + 1) - 1)},${netmask},10m`,
          'dhcp-ignore-clid',
          'dhcp-boot=tag:ipxe,boot.ipxe',
          'dhcp-boot=tag:!ipxe,tag:bios,undionly.kpxe',
          'dhcp-boot=tag:!ipxe,tag:!bios,snponly.efi',
          ...Object.entries(options).map(
            ([number, addresses]) => `dhcp-option=${[number, ...addresses].join()}`,
          ),
        ];
  return `port=0
interface=${link}
except-interface=lo
bind-interfaces
enable-tftp
tftp-root=${dir}/tftp
dhcp-leasefile=${dir}/leases
dhcp-hostsfile=${dir}/hosts
dhcp-no-override
dhcp-userclass=set:ipxe,iPXE
dhcp-match=set:bios,option:client-arch,0
${[0, 7, 9].map((number) => `dhcp-match=set:boot,option:client-arch,${number}`).join('\n')}
dhcp-vendorclass=set:boot,trellis-live
dhcp-ignore=tag:!boot
dhcp-ignore=tag:ignored
${isOpen ? '' : 'dhcp-ignore=tag:!named,tag:!rescue'}
${mode.join('\n')}
`;
}

export function dhcpHosts({ macs }: Admission): string {
  return [...macs].map(([mac, tag]) => `${mac},set:${tag}\n`).join('');
}

/** Tries each provisioner, and finally lets the firmware continue with its next boot device. */
export function chainScript(addresses: readonly string[]): string {
  const lines = addresses.map(
    (one) => `chain --autofree --timeout 5000 http://${one}:${bootPort}/boot && exit 1 ||\n`,
  );
  return `#!ipxe\n${lines.join('').repeat(3)}exit 1\n`;
}

/** Boots the live system or, given the static address of a diskless host with its prefix length, that host's volume. */
export function kernelScript(
  { files, options }: SystemVersion,
  mac: string,
  addresses: readonly string[],
  diskless?: string,
): string {
  const servers = addresses.map((one) => `${one}:${bootPort}`).join();
  const own = diskless
    ? `trellis.volume=1 trellis.address=${diskless.split('/')[0]} trellis.netmask=${netmaskOf(diskless)}`
    : `apparmor=0 systemd.mask=systemd-timesyncd systemd.mask=systemd-resolved systemd.unit=trellis-live.target trellis.image=${files['root.squashfs']} trellis.address=\${netX/ip} trellis.netmask=\${netX/netmask}`;
  return `#!ipxe
kernel --timeout 10000 --name vmlinuz /files/${files.vmlinuz} initrd=initrd ${[kernelOptions, ...options].join(' ')} trellis.servers=${servers} trellis.mac=${mac} ${own}
initrd --timeout 10000 --name initrd /files/${files.initrd} || imgfree vmlinuz
boot
`;
}

/** Downloads this release's bundle and starts its installer, so that old images work with new releases. */
export function startScript(config: LiveConfig, nowMs: number): string {
  return `set -e
date -s @${(nowMs / 1_000).toFixed(3)}
echo ${Buffer.from(JSON.stringify(config)).toString('base64')} | base64 -d >config.json
echo '${config.ca}' >ca.pem
for one in ${config.servers.map(({ host, port }) => `${host}:${port}`).join(' ')}; do
  curl -fsS -y 120 --connect-timeout 5 --cacert ca.pem --connect-to "::$one" https://${config.servername}/bundle/trellis-linux-x64.tar.gz | tar -xz || continue
  ln -sf ${liveDir}/trellis/bin/trellis /usr/local/bin/
  exec trellis live serve
done
`;
}
