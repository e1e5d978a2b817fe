import { createHash } from 'node:crypto';
import { base32 } from '../../daemon/trust/base32.ts';

/** Derives the ID on a machine's screen from the public key of its invitation code. */
export function machineIdOf(key: string): string {
  return base32(createHash('sha256').update(key).digest().subarray(0, 5));
}
