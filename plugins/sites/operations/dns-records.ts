/**
 * Computes the DNS records that point a site's names at its load balancers, and looks up where those names currently
 * resolve.
 */
import type { HostView } from '../../../crdt/model.ts';
import { domainsOf, type ResolvedSite } from '../schema/resolve.ts';
import { isAddressName } from '../../../crdt/addresses/site-name.ts';
import { isAddress } from '../../../crdt/facts/fact-fields.ts';
import { addressesOf } from '../certificates/domain-check.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { hostFactOf } from '../../../daemon/operations/hosts/host-rows.ts';
import type { DnsRecordRow, NameInDns } from './site-answers.ts';
import { readNetwork } from '../../../crdt/addresses/networks.ts';

/** The host metadata key for the public address of the router or cloud NAT in front of a host. */
const publicAddressKey = 'public-address';

const privateNetworks = [
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.168.0.0/16',
];

function isPrivate(address: string): boolean {
  if (address.includes(':')) return !/^[23]/.test(address);
  return privateNetworks.some((one) => readNetwork(`${address}/${one.split('/')[1]}`) === one);
}

export async function namesInDns(
  node: NodeApi,
  one: Pick<ResolvedSite, 'place' | 'site' | 'role'>,
  balancers: readonly HostView[],
): Promise<readonly NameInDns[]> {
  const floating = node.envView().roles.get(one.role)?.address;
  const records: readonly DnsRecordRow[] =
    floating === undefined
      ? balancers.flatMap((host) => recordsOf(node, host))
      : [
          {
            type: floating.includes(':') ? 'AAAA' : 'A',
            value: floating,
            host: `role ${one.role}`,
            isPrivate: isPrivate(floating),
          },
        ];
  const own = new Set([
    ...records.map(({ value }) => value),
    ...balancers.flatMap((host) => addressesOfHost(node, host)),
  ]);
  const names = domainsOf(one).filter((name) => !isAddressName(name));
  return await Promise.all(
    names.map(async (name) => {
      const leadsTo = await addressesOf(name.replace('*', 'any-name'));
      const isRight =
        leadsTo !== null && leadsTo.length > 0 && leadsTo.every((address) => own.has(address));
      return { name, leadsTo, isRight, records };
    }),
  );
}

function addressesOfHost(node: NodeApi, host: HostView): readonly string[] {
  const declared = (host.meta[publicAddressKey] ?? '').split(/[\s,]+/).filter(isAddress);
  return [
    ...declared,
    ...(host.address === null ? [] : [host.address]),
    ...(hostFactOf(node, host)?.addresses ?? []),
  ];
}

/**
 * Returns the A and AAAA records for a host's public addresses. If the host has no public IPv4 address, the A record
 * uses the address at which other members reach it.
 */
function recordsOf(node: NodeApi, host: HostView): readonly DnsRecordRow[] {
  const all = addressesOfHost(node, host);
  const [v4, v6] = [false, true].map((isV6) =>
    all.filter((address) => address.includes(':') === isV6),
  );
  const a = v4!.find((address) => !isPrivate(address)) ?? v4![0];
  const aaaa = v6!.find((address) => !isPrivate(address));
  return [
    ...(a === undefined
      ? []
      : [{ type: 'A' as const, value: a, host: host.name, isPrivate: isPrivate(a) }]),
    ...(aaaa === undefined
      ? []
      : [{ type: 'AAAA' as const, value: aaaa, host: host.name, isPrivate: false }]),
  ];
}
