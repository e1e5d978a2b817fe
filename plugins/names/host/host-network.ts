/** Reads this host's interfaces and sockets for the names plugin, and makes the few network changes that it needs. */
import { existsSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { mustRunTool, runTool } from '../../../daemon/system/tools.ts';
import { isLinkLocal } from './usable-routes.ts';
import { readText } from '../../../daemon/system/atomic-file.ts';
import { readNetwork, octetsOf } from '../../../crdt/addresses/networks.ts';
import { readTextOrEmpty, orNull } from '../../../daemon/base/system-calls.ts';
import { listeningSockets } from '../../shared/port-owner.ts';

export interface Interface {
  readonly name: string;
  readonly addresses: readonly { readonly address: string; readonly prefixLength: number }[];
}

/** Lists the interfaces with their IPv4 addresses. Throws a PluginError on failure. */
export async function readInterfaces(signal?: AbortSignal): Promise<Interface[]> {
  const raw = JSON.parse(await mustRunTool('ip', ['-j', '-4', 'addr', 'show'], { signal })) as {
    ifname?: string;
    addr_info?: { local?: string; prefixlen?: number }[];
  }[];
  // iproute2 prints an empty object for every interface that the filter excludes.
  return raw.flatMap(({ ifname: name, addr_info: all = [] }) => {
    const addresses = all.map(({ local = '', prefixlen = 32 }) => ({
      address: local,
      prefixLength: prefixlen,
    }));
    return name === undefined ? [] : { name, addresses };
  });
}

export function addressesIn(interfaces: readonly Interface[]): readonly string[] {
  return interfaces.flatMap((link) => link.addresses.map(({ address }) => address));
}

export function hasAddress(interfaces: readonly Interface[], address: string): boolean {
  return addressesIn(interfaces).includes(address);
}

/** Adds the virtual address to lo with host scope, so that it is never announced or used as the source for other hosts. */
export async function addVirtualAddress(address: string, signal?: AbortSignal): Promise<void> {
  const args = ['addr', 'add', `${address}/32`, 'dev', 'lo', 'scope', 'host'];
  await mustRunTool('ip', args, { signal });
}

export async function removeVirtualAddress(address: string, signal?: AbortSignal): Promise<void> {
  await mustRunTool('ip', ['addr', 'del', `${address}/32`, 'dev', 'lo'], { signal });
}

/**
 * Returns the bridges of local containers with their subnets: interfaces whose subnet contains one of `addresses`, and
 * the bridge named `own`, whose containers may have no ports.
 */
export function bridgesOf(
  interfaces: readonly Interface[],
  addresses: readonly string[],
  own = '',
): { name: string; subnet: string }[] {
  const found: { name: string; subnet: string }[] = [];
  // Skip this host's own addresses, which containers on the host network use.
  const others = addresses.filter((address) => !hasAddress(interfaces, address));
  for (const link of interfaces) {
    for (const { address, prefixLength } of link.addresses) {
      const subnet = subnetOf(address, prefixLength);
      const holds = others.some((other) => subnetOf(other, prefixLength) === subnet);
      if (prefixLength < 32 && (holds || link.name === own))
        found.push({ name: link.name, subnet });
    }
  }
  return found;
}

/** Whether an address is in the subnet of one of this host's bridges, as those of its containers are. */
export function isBehindBridge(interfaces: readonly Interface[], address: string): boolean {
  return bridgesOf(interfaces, [address]).some(({ name }) =>
    existsSync(`/sys/class/net/${name}/bridge`),
  );
}

/** Whether a subnet such as '172.30.1.0/24' contains an address. */
export function contains(subnet: string, address: string): boolean {
  return subnetOf(address, Number(subnet.split('/')[1])) === subnet;
}

export function subnetOf(address: string, prefixLength: number): string {
  return readNetwork(`${address}/${prefixLength}`) ?? '';
}

/**
 * Enables hairpin mode on bridge ports, so that a container can reach itself through its service name. New ports start
 * without it, so this runs on every reconcile. Returns the changed ports, or throws a PluginError.
 *
 * It writes to sysfs, because running a command per port is expensive while many containers start. If sysfs is
 * read-only, as in a container, it uses the `bridge` command.
 */
export async function setHairpin(
  bridges: readonly { readonly name: string }[],
  signal?: AbortSignal,
): Promise<string[]> {
  const changed: string[] = [];
  for (const { name: bridge } of bridges) {
    const dir = `/sys/class/net/${bridge}/brif`;
    // Containers and bridges may disappear during the scan.
    const ports = (await orNull(readdir(dir))) ?? [];
    for (const port of ports) {
      const file = `${dir}/${port}/hairpin_mode`;
      if (readTextOrEmpty(file).trim() !== '0') continue;
      const words = ['link', 'set', 'dev', port, 'hairpin', 'on'];
      // The command fails if the container has stopped in the meantime and its port is gone.
      const byCommand = async () => (await runTool('bridge', words, { signal })).code === 0;
      if (await writeFile(file, '1').then(() => true, byCommand)) changed.push(port);
    }
  }
  return changed;
}

/** Returns the ports, such as 'tcp/20001', that other programs listen on at `advertise` or on all addresses. */
export async function listeners(advertise: string): Promise<Set<string>> {
  const found = new Set<string>();
  for (const protocol of ['tcp', 'udp'] as const) {
    for (const family of ['', '6']) {
      // The IPv6 files do not exist on a kernel without IPv6.
      const text = (await readText(`/proc/self/net/${protocol}${family}`)) ?? '';
      for (const port of parseSockets(text, protocol, advertise)) found.add(`${protocol}/${port}`);
    }
  }
  return found;
}

/** Parses the listening ports from a /proc/net/{tcp,udp}{,6} table. */
export function parseSockets(text: string, protocol: 'tcp' | 'udp', advertise: string): number[] {
  const wanted = new Set([
    '00000000',
    '0'.repeat(32),
    hexOf(advertise),
    `0000000000000000FFFF0000${hexOf(advertise)}`,
  ]);
  const sockets = listeningSockets(text, protocol);
  return sockets.filter(({ address }) => wanted.has(address)).map(({ port }) => port);
}

/** Formats an address as the kernel prints it on a little-endian machine, with the bytes reversed. */
function hexOf(address: string): string {
  const bytes = Buffer.from(octetsOf(address)?.toReversed() ?? []);
  return bytes.toString('hex').toUpperCase();
}

/** Builds the input for `ip -batch`. `source` is the address on lo that host processes connect from. */
export function routeLines(addresses: readonly string[], source: string): string {
  return addresses
    .map((address) => `route replace local ${address}/32 dev lo scope host src ${source}\n`)
    .join('');
}

/**
 * Makes service addresses local to this host, so that its processes can route to them and its rules can forward them.
 * They are added as local routes instead of addresses on lo, so programs that bind every host address do not see them.
 *
 * `former` lists the addresses that Trellis may have added earlier. Returns whether anything changed,
 * or throws a PluginError.
 */
export async function syncServiceAddresses(
  wanted: readonly string[],
  { former, source }: { readonly former: readonly string[]; readonly source: string },
  signal?: AbortSignal,
): Promise<boolean> {
  if (wanted.length === 0 && former.length === 0) return false;
  // Read the kernel's table directly, because running a command is expensive while many containers start.
  const there = linkLocalIn(await readFile('/proc/self/net/fib_trie', 'utf8'));
  const missing = wanted.filter((address) => !there.has(address));
  const gone = former.filter((address) => there.has(address) && !wanted.includes(address));
  if (missing.length === 0 && gone.length === 0) return false;
  const removals = gone.map((address) => `route del local ${address}/32 dev lo\n`).join('');
  const input = removals + routeLines(missing, source);
  await mustRunTool('ip', ['-batch', '-'], { input, signal });
  return true;
}

export function linkLocalIn(table: string): ReadonlySet<string> {
  const all = table.matchAll(/\|-- ([\d.]+)\n +\/32 host LOCAL/g);
  return new Set([...all].map(([, address = '']) => address).filter(isLinkLocal));
}
