/** Signs with the simulator's cheap signatures. The public keys are real, because the vault encrypts to them. */
import * as real from '../../../../daemon/base/crypto.ts';
import type { Crypto, KeyPair } from '../../../../daemon/base/ports.ts';
import { signature, SimCrypto } from '../../sim-crypto.ts';

const cheap = new SimCrypto();
const publicKeysMax = 10_000;
const publicKeys = new Map<string, Uint8Array>();

export function keyPairFromSeed(seed: Uint8Array): KeyPair {
  if (publicKeys.size > publicKeysMax) publicKeys.clear();
  const name = Buffer.from(seed).toString('hex');
  const publicKey = publicKeys.get(name) ?? real.keyPairFromSeed(seed).publicKey;
  publicKeys.set(name, publicKey);
  return { publicKey: publicKey.slice(), sign: (bytes) => signature(publicKey, bytes) };
}

export const systemCrypto: Crypto = {
  sha256: (bytes) => cheap.sha256(bytes),
  keyPair: keyPairFromSeed,
  verify: (publicKey, bytes, claimed) => cheap.verify(publicKey, bytes, claimed),
};
