/**
 * Synchronous Ed25519 and SHA-256 using node:crypto, which produces the same signatures as WebCrypto in 21 µs instead
 * of 71 µs. A daemon's libp2p identity is derived from the same 32-byte seed (`net/peer-ids.ts`).
 */
import { createPrivateKey, createPublicKey, hash, sign, verify, type KeyObject } from 'node:crypto';
import type { Crypto, KeyPair } from './ports.ts';
import { unlessFailing } from './system-calls.ts';

/** DER prefixes that wrap a raw Ed25519 seed as PKCS #8 (RFC 8410) and a raw public key as SPKI. */
const pkcs8Prefix = Buffer.from('302e020100300506032b657004220420', 'hex');
const spkiPrefix = Buffer.from('302a300506032b6570032100', 'hex');

/**
 * Size of the cache of parsed public keys, which evicts the oldest first. Parsing a key costs half as much as a
 * verification.
 */
const keysMax = 1_000;
const keys = new Map<string, KeyObject>();

export const systemCrypto: Crypto = {
  sha256: (bytes) => new Uint8Array(hash('sha256', bytes, 'buffer')),
  keyPair: keyPairFromSeed,
  verify: (publicKey, bytes, signature) => {
    if (publicKey.length !== 32 || signature.length !== 64) return false;
    // Peers can send malformed keys, so treat one as a failed verification.
    return unlessFailing(() => verify(null, bytes, publicKeyObject(publicKey), signature), false);
  },
};

export function keyPairFromSeed(seed: Uint8Array): KeyPair {
  const privateKey = createPrivateKey({
    key: Buffer.concat([pkcs8Prefix, seed]),
    format: 'der',
    type: 'pkcs8',
  });
  const spki = createPublicKey(privateKey).export({ format: 'der', type: 'spki' });
  return {
    publicKey: new Uint8Array(spki.subarray(spki.length - 32)),
    sign: (bytes) => new Uint8Array(sign(null, bytes, privateKey)),
  };
}

function publicKeyObject(publicKey: Uint8Array): KeyObject {
  const name = Buffer.from(publicKey).toString('latin1');
  const known = keys.get(name);
  if (known !== undefined) return known;
  const made = createPublicKey({
    key: Buffer.concat([spkiPrefix, publicKey]),
    format: 'der',
    type: 'spki',
  });
  if (keys.size >= keysMax) keys.delete(keys.keys().next().value!);
  keys.set(name, made);
  return made;
}
