/** Derives a libp2p key without WebCrypto. The simulated libp2p needs only the public key. */
import { publicKeyFromRaw } from '@libp2p/crypto/keys';
import { keyPairFromSeed } from './signatures.ts';

export async function generateKeyPairFromSeed(_type: string, seed: Uint8Array): Promise<object> {
  return { publicKey: publicKeyFromRaw(keyPairFromSeed(seed).publicKey) };
}
