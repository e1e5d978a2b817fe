/** `node:dns/promises` on a network without names. */
import { isIP } from 'node:net';
import { systemError } from '../kernel.ts';

export async function lookup(address: string): Promise<object> {
  if (isIP(address) === 0) throw systemError('ENOTFOUND', address);
  return { address, family: isIP(address) };
}

export class Resolver {
  readonly resolve4 = (name: string): Promise<never> =>
    Promise.reject(systemError('ENOTFOUND', name));
  readonly resolve6 = this.resolve4;

  setServers(): void {
    // No server knows any name.
  }
}
