/** The key of the cluster's account with the authority. Its thumbprint is public, and all that a balancer needs to answer a challenge. */
import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import type { AccountClaim } from '../../crdt/facts/certificates-fact.ts';

export interface Account extends AccountClaim {
  /** Secret. */
  readonly pem: string;
}

export function newAccount(nowMs: number): Account {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return accountOf(privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(), nowMs)!;
}

/** Null: the text has no such key. RFC 7638. */
export function accountOf(text: string, sinceMs: number): Account | null {
  try {
    const key = createPrivateKey(text);
    const { crv, kty, x, y } = createPublicKey(key).export({ format: 'jwk' });
    if (crv !== 'P-256') return null;
    const thumbprint = createHash('sha256')
      .update(JSON.stringify({ crv, kty, x, y }))
      .digest('base64url');
    return { pem: key.export({ type: 'pkcs8', format: 'pem' }).toString(), thumbprint, sinceMs };
  } catch {
    return null;
  }
}

/** Two sides of a partition may each have made one: the older stays. */
export function isBetterAccount(one: AccountClaim, other: AccountClaim | null): boolean {
  if (other === null) return true;
  if (one.thumbprint === other.thumbprint) return false;
  return one.sinceMs === other.sinceMs
    ? one.thumbprint < other.thumbprint
    : one.sinceMs < other.sinceMs;
}
