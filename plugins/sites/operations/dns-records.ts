/**
 * Computes the DNS records that point a site's names at its load balancers, and looks up where those names currently
 * resolve.
 */
import type { HostView } from '../../../crdt/model.ts';
import { domainsOf, type ResolvedSite } from '../schema/resolve.ts';
import { isAddressName } from '../../../crdt/addresses/site-name.ts';
import { addressesOf } from '../certificates/domain-check.ts';
import type { DnsRecordRow, ManagedName, NameInDns } from './site-answers.ts';
import { isPrivateAddress, publicAddressesOf } from '../../../crdt/addresses/public-address.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { managedNames, managesRecords } from '../dns/status.ts';
import { hostFactOf } from '../../../daemon/health/state/host-rows.ts';

export async function namesInDns(
  node: NodeApi,
  one: ResolvedSite,
  balancers: readonly HostView[],
): Promise<readonly NameInDns[]> {
  const floating = node.envView().roles.get(one.role)?.address;
  const records: readonly DnsRecordRow[] =
    floating === undefined
      ? balancers.flatMap((host) => recordsOf(node, host))
      : [recordOf(floating, `role ${one.role}`)];
  const own = new Set([
    ...records.map(({ value }) => value),
    ...balancers.flatMap((host) => addressesOfHost(node, host)),
  ]);
  const names = domainsOf(one).filter((name) => !isAddressName(name));
  return await Promise.all(
    names.map(async (name) => {
      const managed = managedName(node, one, name);
      // The resolver would cache that the name does not exist, which delays its certificate.
      const isEarly = managed?.state === 'waiting' && managed.records.length === 0;
      const leadsTo = isEarly ? null : await addressesOf(name.replace('*', 'any-name'));
      const isRight =
        leadsTo !== null && leadsTo.length > 0 && leadsTo.every((address) => own.has(address));
      return { name, leadsTo, isRight, records, ...(managed && { managed }) };
    }),
  );
}

/** Returns null while `dns.records` is off. The site may not be in the active plan yet. */
function managedName(node: NodeApi, { site }: ResolvedSite, name: string): ManagedName | null {
  if (!managesRecords(node)) return null;
  const known = managedNames(node).find((one) => one.name === name);
  return known ?? { name, site: site.name, state: 'waiting', records: [], reason: '', host: null };
}

function addressesOfHost(node: NodeApi, host: HostView): readonly string[] {
  return [
    ...publicAddressesOf(host),
    ...(host.address === null ? [] : [host.address]),
    ...(hostFactOf(node, host)?.addresses ?? []),
  ];
}

/**
 * Returns the A and AAAA records for a host's public addresses. If the host has no public IPv4 address, the A record
 * uses the address at which other members reach it.
 */
export function recordsOf(node: NodeApi, host: HostView): readonly DnsRecordRow[] {
  const all = addressesOfHost(node, host);
  const [v4, v6] = [false, true].map((isV6) =>
    all.filter((address) => address.includes(':') === isV6),
  );
  const a = v4!.find((address) => !isPrivateAddress(address)) ?? v4![0];
  const aaaa = v6!.find((address) => !isPrivateAddress(address));
  return [a, aaaa].flatMap((value) => (value === undefined ? [] : recordOf(value, host.name)));
}

function recordOf(value: string, host: string): DnsRecordRow {
  const type = value.includes(':') ? 'AAAA' : 'A';
  return { type, value, host, isPrivate: isPrivateAddress(value) };
}
