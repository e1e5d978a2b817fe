/** `node:dns/promises` on a network without names. */
import { isIP } from 'node:net';
import { systemError } from '../kernel.ts';

export async function lookup(address: string): Promise<object> {
  if (isIP(address) === 0) throw systemError('ENOTFOUND', address);
  return { address, family: isIP(address) };
}
