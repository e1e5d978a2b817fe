/**
 * Fast cryptography for the simulator: real SHA-256, and a keyed hash instead of Ed25519. Keys and signatures have the
 * same sizes, are deterministic and are about fifty times cheaper. Anyone with the public key could forge a signature,
 * which simulated nodes never try, but modified data is still rejected.
 */
import { hash } from 'node:crypto';
import { equalBytes } from '../../crdt/codec.ts';
import type { Crypto, KeyPair } from '../../daemon/base/ports.ts';

export class SimCrypto implements Crypto {
  sha256(bytes: Uint8Array): Uint8Array {
    return digest('sha256', bytes);
  }

  keyPair(seed: Uint8Array): KeyPair {
    if (seed.length !== 32) throw new Error('a key seed has 32 bytes');
    const publicKey = digest('sha256', joined(keyLabel, seed));
    return { publicKey, sign: (bytes) => signature(publicKey, bytes) };
  }

  verify(publicKey: Uint8Array, bytes: Uint8Array, claimed: Uint8Array): boolean {
    if (publicKey.length !== 32 || claimed.length !== 64) return false;
    return equalBytes(signature(publicKey, bytes), claimed);
  }
}

const keyLabel = new TextEncoder().encode('simulated key');

export function signature(publicKey: Uint8Array, bytes: Uint8Array): Uint8Array {
  return digest('sha512', joined(publicKey, bytes));
}

function digest(algorithm: 'sha256' | 'sha512', bytes: Uint8Array): Uint8Array {
  return new Uint8Array(hash(algorithm, bytes, 'buffer'));
}

function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  const out = Buffer.allocUnsafe(a.length + b.length);
  out.set(a);
  out.set(b, a.length);
  return out;
}
