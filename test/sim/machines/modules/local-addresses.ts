/** Returns the current machine's address. The real module has one cache, which all machines would share. */
import type { LocalAddress } from '../../../../daemon/net/local-addresses.ts';
import { current } from '../kernel.ts';

export function localAddresses(): readonly LocalAddress[] {
  return [{ interface: 'eth0', address: current().machine.address, family: 'ip4' }];
}

/** The address never changes. */
export function watchLocalAddresses(): () => void {
  return () => undefined;
}
