/** Checks which addresses this host currently has, since some move between hosts. */
import { networkInterfaces } from 'node:os';

export function isHere(address: string): boolean {
  return Object.values(networkInterfaces()).some(
    (own) => own?.some((one) => one.address === address) === true,
  );
}
