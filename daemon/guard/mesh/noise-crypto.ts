/**
 * Implements the Noise primitives with node:crypto only. The library's default uses WebAssembly for short messages,
 * which saves a few microseconds per frame but permanently costs 5 MB of memory.
 */
import {
  createCipheriv,
  createDecipheriv,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  diffieHellman,
  hash,
  hkdfSync,
  randomBytes,
  type KeyObject,
} from 'node:crypto';
import type { ICryptoInterface } from '@libp2p/noise';
import { memoized } from '../../../crdt/memoized.ts';

type Bytes = Uint8Array | { subarray(): Uint8Array };

const cipher = 'chacha20-poly1305';
const tagBytes = 16;
/** The DER prefixes for raw X25519 keys (RFC 8410): PKCS #8 for private keys and SPKI for public keys. */
const pkcs8Prefix = Buffer.from('302e020100300506032b656e04220420', 'hex');
const spkiPrefix = Buffer.from('302a300506032b656e032100', 'hex');

/** Given raw bytes, Node.js throws and catches two exceptions for every message to detect the type of the key. */
const keyObjectOf = memoized((key: Uint8Array) => createSecretKey(key));

export const noiseCrypto: ICryptoInterface = {
  hashSHA256: (data) => hash('sha256', toBytes(data), 'buffer'),
  // Derives three 32-byte keys. Noise uses the HKDF of RFC 5869, with the chaining key as salt and no context.
  getHKDF: (chainingKey, material) => {
    const keys = new Uint8Array(hkdfSync('sha256', material, chainingKey, '', 96));
    return [keys.subarray(0, 32), keys.subarray(32, 64), keys.subarray(64, 96)];
  },
  generateX25519KeyPair: () => x25519KeyPair(randomBytes(32)),
  generateX25519KeyPairFromSeed: x25519KeyPair,
  generateX25519SharedKey: (privateKey, publicKey) =>
    diffieHellman({
      privateKey: privateKeyObject(toBytes(privateKey)),
      publicKey: createPublicKey({
        key: Buffer.concat([spkiPrefix, toBytes(publicKey)]),
        format: 'der',
        type: 'spki',
      }),
    }),
  chaCha20Poly1305Encrypt: (plaintext, nonce, ad, key) => {
    const encryption = createCipheriv(cipher, keyObjectOf(key), nonce, { authTagLength: tagBytes });
    const bytes = toBytes(plaintext);
    encryption.setAAD(ad, { plaintextLength: bytes.length });
    // ChaCha20 is a stream cipher, so `final` produces no more output.
    const sealed = encryption.update(bytes);
    encryption.final();
    return Buffer.concat([sealed, encryption.getAuthTag()]);
  },
  chaCha20Poly1305Decrypt: (ciphertext, nonce, ad, key) => {
    const bytes = toBytes(ciphertext);
    const length = bytes.length - tagBytes;
    if (length < 0) throw new Error('the message is shorter than its authentication tag');
    const decryption = createDecipheriv(cipher, keyObjectOf(key), nonce, {
      authTagLength: tagBytes,
    });
    decryption.setAAD(ad, { plaintextLength: length });
    decryption.setAuthTag(bytes.subarray(length));
    const plaintext = decryption.update(bytes.subarray(0, length));
    // Throws if the message fails authentication.
    decryption.final();
    return plaintext;
  },
};

function x25519KeyPair(seed: Uint8Array): { publicKey: Uint8Array; privateKey: Uint8Array } {
  const spki = createPublicKey(privateKeyObject(seed)).export({ format: 'der', type: 'spki' });
  return { publicKey: new Uint8Array(spki.subarray(spkiPrefix.length)), privateKey: seed };
}

function privateKeyObject(raw: Uint8Array): KeyObject {
  return createPrivateKey({
    key: Buffer.concat([pkcs8Prefix, raw]),
    format: 'der',
    type: 'pkcs8',
  });
}

/** Returns the bytes as one contiguous array. */
function toBytes(bytes: Bytes): Uint8Array {
  return bytes instanceof Uint8Array ? bytes : bytes.subarray();
}
