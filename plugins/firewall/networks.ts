/** Networks as the rules name them, and whether an address lies in one. Pure. */
import { groupsOf } from '../../crdt/addresses/host-address.ts';
import { octetsOf, readNetwork } from '../../crdt/addresses/networks.ts';

interface Span {
  readonly network: string;
  readonly first: bigint;
  readonly last: bigint;
}

/** Addresses of IPv6 count from here, so that no span has both kinds. */
const ipv6Base = 1n << 32n;

export function isIpv6(text: string): boolean {
  return text.includes(':');
}

/** In the one way in which it is written; null: it is no single address. */
export function addressOf(text: string): string | null {
  return text.includes('/') ? null : (readNetwork(text)?.split('/')[0] ?? null);
}

/**
 * Sorted, without what is no network, and without those that lie in another: nft refuses such a list. Texts from facts of other hosts
 * come through here before root's tools read them.
 */
export function distinctNetworks(texts: readonly string[]): readonly string[] {
  const networks = texts.flatMap((text) => readNetwork(text) ?? []);
  if (networks.length < 2) return networks;
  const spans = networks.map(spanOf);
  spans.sort((a, b) => Number(a.first - b.first) || Number(b.last - a.last));
  let covered = -1n;
  return spans.flatMap(({ network, last }) => {
    if (last <= covered) return [];
    covered = last;
    return [network];
  });
}

/** `networks`: as `distinctNetworks` writes them. */
export function matcherOf(networks: readonly string[]): (address: string) => boolean {
  const spans = networks.map(spanOf);
  return (address) => {
    const at = numberOf(address);
    return spans.some(({ first, last }) => first <= at && at <= last);
  };
}

/** '255.255.255.0' for the length 24. */
export function maskOf(isV6: boolean, length: number): string {
  const ones = isV6 ? 'ffff:'.repeat(7).concat('ffff') : '255.255.255.255';
  return readNetwork(`${ones}/${length}`)?.split('/')[0] ?? ones;
}

function spanOf(network: string): Span {
  const [address = '', length] = network.split('/');
  const first = numberOf(address);
  const size = 1n << BigInt((isIpv6(address) ? 128 : 32) - Number(length));
  return { network, first, last: first + size - 1n };
}

/** -1: it is no address. */
function numberOf(address: string): bigint {
  const [parts, bits] = isIpv6(address) ? [groupsOf(address), 16n] : [octetsOf(address), 8n];
  if (parts === null) return -1n;
  const value = parts.reduce((sum, part) => (sum << bits) + BigInt(part), 0n);
  return isIpv6(address) ? ipv6Base + value : value;
}
