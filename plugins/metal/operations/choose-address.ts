/** Chooses the static address of a new host. */
import { prefixLengthOf } from '../../../crdt/addresses/tunnel-address.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { type KnownMachine, type ProvisionerPlace, provisionersOf } from '../netboot/machines.ts';
import type { MachineApproval } from '../records.ts';
import { isInSpan, rangeSpan, subnetSpan } from '../schema/addresses.ts';
import { probeFrom } from './common.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { formatIpv4 } from '../../../crdt/addresses/networks.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export function provisionerOf(node: NodeApi, { sighting }: KnownMachine): ProvisionerPlace {
  return (
    provisionersOf(node).find(
      ({ netboot, host }) =>
        host.liveness === 'alive' && isInSpan(subnetSpan(netboot.subnet), sighting!.address),
    ) ?? refuse('no provisioner is online', 'check `trellis host ls`')
  );
}

/** Returns a static address that nothing else uses, or undefined if the host is to use DHCP. */
export async function networkFor(
  context: OperationContext,
  machine: KnownMachine,
  wanted: string | undefined,
  others: readonly Pick<MachineApproval, 'network'>[],
): Promise<MachineApproval['network']> {
  const node = nodeOf(context);
  const place = provisionerOf(node, machine);
  const { sighting } = machine;
  const { subnet, range } = place.netboot;
  if (wanted === undefined && range === undefined) return undefined;
  const [span, suffix] = [subnetSpan(subnet), `/${prefixLengthOf(subnet)}`];
  const taken = new Set([
    ...node.allHosts().map(({ address }) => address),
    ...provisionersOf(node).map(({ address }) => address),
    ...[...node.envView().roles.values()].map(({ address }) => address),
    ...others.map(({ network }) => network?.address.split('/')[0]),
  ]);
  // The first address is left to a router.
  const all = wanted
    ? [wanted.replace(suffix, '')]
    : Array.from({ length: Math.min(4_096, span[1] - span[0]) }, (_, index) =>
        formatIpv4(span[0] + 1 + index),
      );
  const free = all.filter(
    (one) => isInSpan(span, one) && !isInSpan(rangeSpan(range ?? ''), one) && !taken.has(one),
  );
  while (free.length > 0) {
    const some = free.splice(0, 32);
    const { used, gateways, dns } = await probeFrom(context, place, some);
    const [gateway] = gateways;
    const address = some.find(
      (one) => one !== gateway && (!used.includes(one) || one === sighting?.address),
    );
    if (address !== undefined) return { address: address + suffix, gateway, dns: [...dns] };
  }
  return refuse(
    `${wanted ? `${wanted} is not a` : 'there is no'} free address in ${subnet}${range ? ` outside ${range}` : ''}`,
    'choose an unused one with --address',
  );
}
