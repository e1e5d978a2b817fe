/**
 * Caches cipher keys as `KeyObject`s. The Noise encryption library passes its key to `createCipheriv` as raw bytes for
 * every message, and Node.js internally throws and catches two exceptions to detect the key's type. This took a sixth
 * of the CPU time of a large transfer.
 */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { memoized } from '../../crdt/memoized.ts';

type Cipher = (
  text: { readonly byteLength: number },
  nonce: Uint8Array,
  associatedData: Uint8Array,
  key: Uint8Array | KeyObject,
  ...rest: unknown[]
) => unknown;

/**
 * The size from which the Noise library uses Node.js's native ciphers. It encrypts shorter messages in WebAssembly,
 * which needs the key as raw bytes.
 */
const nativeBytesMin = 1_200;
const keyObjectOf = memoized((key: Uint8Array) => createSecretKey(key));

/**
 * Patches a Noise encrypter to use cached key objects, and returns it. The library does not export its native ciphers,
 * so they are wrapped in place.
 */
export function cacheCipherKeys<T extends object>(noise: T): T {
  const { crypto } = noise as { crypto: Record<'encrypt' | 'decrypt', Cipher> };
  for (const direction of ['encrypt', 'decrypt'] as const) {
    const cipher = crypto[direction];
    crypto[direction] = (text, nonce, associatedData, key, ...rest) => {
      const isNative = text.byteLength >= nativeBytesMin && key instanceof Uint8Array;
      return cipher(text, nonce, associatedData, isNative ? keyObjectOf(key) : key, ...rest);
    };
  }
  return noise;
}
