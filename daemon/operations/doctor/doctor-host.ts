/** Checks of this host's setup: its advertised address, SELinux, and support for btrfs snapshots. */
import type { HostFact } from '../../../crdt/facts/host-fact.ts';
import type { HostTools } from '../tools.ts';
import { bad, good, warn, type CheckResult } from '../../health/check-result.ts';
import { existsSync, readFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { join } from 'node:path';
import { isPrivateAddress } from '../../../crdt/addresses/public-address.ts';
import { localAddresses } from '../../net/local-addresses.ts';
import { selinuxDir } from '../../system/selinux.ts';
import { storageFactOf } from '../../exclusive/storage-facts.ts';
import type { NodeApi } from '../../node-api.ts';

type Addresses = Pick<HostFact, 'advertise' | 'addresses' | 'peerPort'>;

const probeTimeoutMs = 1_500;
const fix =
  'correct --advertise in /etc/trellis/daemon.env and restart the daemon with `systemctl restart trellis`';

/** Checks an `--advertise` address that is on none of this host's interfaces, which is correct only behind NAT. */
export async function addressCheck(
  own: Addresses,
  others: readonly { readonly name: string; readonly addresses: readonly string[] }[],
  tools: Pick<HostTools, 'probe'>,
): Promise<CheckResult> {
  const { advertise, addresses, peerPort } = own;
  const detail = `this host advertises the address ${advertise}, but its network interfaces have ${addresses.join(', ') || 'no address'}`;
  const owner = others.find((host) => host.addresses.includes(advertise));
  if (owner !== undefined) return bad(`${detail}; ${advertise} belongs to ${owner.name}`, fix);
  const ipv4 = addresses.filter((address) => isIPv4(address));
  const hasOnlyPrivate = ipv4.length > 0 && ipv4.every(isPrivateAddress);
  if (hasOnlyPrivate && isIPv4(advertise) && !isPrivateAddress(advertise))
    return good(`assuming that NAT forwards the public address ${advertise} to this host`);
  // A failed probe is only a warning, because not every NAT lets a host reach its own external address.
  return peerPort !== 0 && (await tools.probe(advertise, peerPort, probeTimeoutMs)) === null
    ? good(`${advertise} is not on any interface, but accepts connections on port ${peerPort}`)
    : warn(detail, `unless NAT forwards that address to this host, ${fix}`);
}

/** Returns the addresses of a host that is outside a cluster, and therefore has no open port. */
export function nonMemberAddresses({ advertise }: Pick<HostTools, 'advertise'>): Addresses {
  const addresses = localAddresses().map(({ address }) => address);
  return { advertise: advertise ?? '', addresses, peerPort: 0 };
}

/**
 * Whether the advertised address is on none of the host's interfaces. Returns false for a loopback address, because a
 * host's published address list never includes those.
 */
export function isForeignAddress({ advertise, addresses }: Addresses): boolean {
  return !addresses.includes(advertise) && !/^(?:127\.|::1$|$)/.test(advertise);
}

export function isSelinuxEnforcing(dir: string = selinuxDir): boolean {
  return readFlag(join(dir, 'enforce')) === true;
}

/** Checks that an enforcing SELinux lets haproxy reach services. */
export function selinuxCheck(stateDir: string, dir: string = selinuxDir): CheckResult {
  const hasBalancer = existsSync(join(stateDir, 'plugins', 'balancer', 'start.sh'));
  if (hasBalancer && readFlag(join(dir, 'booleans', 'haproxy_connect_any')) === false)
    return bad(
      'SELinux prevents haproxy from connecting to services',
      'run `setsebool -P haproxy_connect_any 1`',
    );
  return good('SELinux is enforcing, and the required booleans are set');
}

/** Reads an SELinux on/off setting. Returns null if the kernel has no such setting. */
function readFlag(path: string): boolean | null {
  return existsSync(path) ? readFileSync(path, 'utf8').startsWith('1') : null;
}

/** Whether this host can replicate storage with btrfs snapshots. */
export function snapshotsCheck(
  node: NodeApi,
  tools: Pick<HostTools, 'installCommand'>,
): CheckResult {
  const fact = storageFactOf(node, { id: node.self.host, node: node.self.node });
  const rows = (fact?.storage ?? []).filter((row) => row.snapshotProblem !== undefined);
  const problems =
    fact?.snapshotProblem === undefined
      ? rows.map(({ name, snapshotProblem }) => `storage ${name}: ${snapshotProblem}`)
      : [fact.snapshotProblem];
  if (problems.length === 0) return good('no problems found');
  const detail = problems.join('; ');
  const fix = detail.includes('btrfs-progs')
    ? tools.installCommand(['btrfs-progs'])
    : 'use a kernel with btrfs and loop devices, a local disk with free space, and a daemon outside a container';
  const convert = `\`trellis storage convert ${rows[0]?.name ?? 'NAME'}\``;
  return warn(detail, `${fix}; then run ${convert} for storage that uses rsync`);
}
