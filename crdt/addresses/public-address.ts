/** Tells public addresses from private ones. */
import { isAddress } from '../facts/fact-fields.ts';
import { readNetwork } from './networks.ts';

/** The host metadata key for the public address of the router or cloud NAT in front of a host. */
export const publicAddressKey = 'public-address';

const privateNetworks = [
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.168.0.0/16',
];

export function isPrivateAddress(address: string): boolean {
  if (address.includes(':')) return !/^[23]/.test(address);
  return privateNetworks.some((one) => readNetwork(`${address}/${one.split('/')[1]}`) === one);
}

export function publicAddressesOf({
  meta,
}: {
  readonly meta: Readonly<Record<string, string>>;
}): readonly string[] {
  return splitAddresses(meta[publicAddressKey] ?? '').filter(isAddress);
}

export function isAddressList(text: string): boolean {
  return splitAddresses(text).every(isAddress);
}

function splitAddresses(text: string): readonly string[] {
  return text.match(/[^\s,]+/g) ?? [];
}
