/** Arithmetic on IPv4 subnets and ranges. */
import { octetsOf } from '../../../crdt/addresses/networks.ts';
import { prefixLengthOf } from '../../../crdt/addresses/tunnel-address.ts';

/** The first and the last address, as numbers. */
export type AddressSpan = readonly [number, number];

/** Returns NaN for anything but an IPv4 address. */
export function addressNumber(address: string): number {
  return octetsOf(address)?.reduce((sum, octet) => sum * 256 + octet) ?? Number.NaN;
}

export function subnetSpan(subnet: string): AddressSpan {
  const network = addressNumber(subnet.split('/')[0]!);
  return [network + 1, network + 2 ** (32 - prefixLengthOf(subnet)) - 2];
}

/** Parses '10.0.0.200-249' or '10.0.0.200-10.0.1.50'. */
export function rangeSpan(range: string): AddressSpan {
  const [, first = '', last = ''] = /^([\d.]+) *- *([\d.]+)$/.exec(range) ?? [];
  return [
    addressNumber(first),
    addressNumber(last.includes('.') ? last : first.replace(/\d+$/, last)),
  ];
}

export function isInSpan([first, last]: AddressSpan, address: string): boolean {
  return first <= addressNumber(address) && addressNumber(address) <= last;
}
