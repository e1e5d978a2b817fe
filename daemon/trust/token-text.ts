/** The text of an access token: a random secret, followed by the fingerprint of the cluster's CA certificate. */
import { createHash, randomBytes } from 'node:crypto';

export const tokenPrefix = 'trellistoken_';

export function fingerprintOf(certificateDer: Uint8Array): string {
  return createHash('sha256').update(certificateDer).digest('hex').slice(0, 32);
}

export function newToken(caDer: Uint8Array): string {
  return tokenPrefix + randomBytes(32).toString('hex') + fingerprintOf(caDer);
}

/** Returns the private key's seed and the fingerprint, or null if the text is no token. */
export function parseToken(text: string): { seed: Uint8Array; fingerprint: string } | null {
  const [, secret, fingerprint = ''] =
    /^trellistoken_([0-9a-f]{64})([0-9a-f]{32})$/.exec(text) ?? [];
  return secret === undefined ? null : { seed: Buffer.from(secret, 'hex'), fingerprint };
}
