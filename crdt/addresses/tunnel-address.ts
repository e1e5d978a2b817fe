/** The addresses and ports of the private network between hosts. See ADR 34. */
import { octetsOf, readNetwork } from './networks.ts';
import { freeNumber } from './numbers.ts';

export const tunnelPort = 7442;
/** A UDP port on which nothing listens. The kernel's refusal shows that a packet arrived, even if the daemon is down. */
export const probePort = 7440;

/** Container networks use 10.213.0.0/16, and those of Compose projects 10.214.0.0/16. */
export const defaultRange = '10.212.0.0/16';
/** Reserved addresses, which stand for one service on one host inside the tunnel. */
export const aliasNetwork = '240.0.0.0/4';
/** The last 12 bits of a host's address select its /16 of `aliasNetwork`. */
const blockCount = 4_096;

export function tunnelInterfaceOf(hostId: string): string {
  return `trellis-${hostId.slice(0, 7)}`;
}

/** Returns an address in `range` that is not in `taken`, or null if there is none. */
export function freeTunnelAddress(
  range: string,
  hostId: string,
  taken: ReadonlySet<string>,
): string | null {
  const [a, b, c] = octetsOf(range.split('/')[0]!)!;
  const addressAt = (index: number): string => `${a}.${b}.${c! + (index >> 8)}.${index & 255}`;
  const count = Math.min(2 ** (32 - prefixLengthOf(range)), blockCount) - 2;
  const index = freeNumber(hostId, { has: (one) => taken.has(addressAt(one)) }, { min: 1, count });
  return index === null ? null : addressAt(index);
}

/** Returns the address at which the host with `tunnelAddress` accepts every port of a service. */
export function aliasOf(tunnelAddress: string, serviceAddress: string): string {
  const [, , high, low] = octetsOf(tunnelAddress)!;
  return [240 + (high! & 15), low, ...serviceAddress.split('.').slice(2)].join('.');
}

export function aliasBlockOf(tunnelAddress: string): string {
  return `${aliasOf(tunnelAddress, '0.0.0.0')}/16`;
}

export function prefixLengthOf(network: string): number {
  return Number(network.split('/')[1] ?? 32);
}

export function overlaps(a: string, b: string): boolean {
  const length = Math.min(prefixLengthOf(a), prefixLengthOf(b));
  const widened = (one: string): string | null => readNetwork(`${one.split('/')[0]}/${length}`);
  return widened(a) === widened(b);
}
