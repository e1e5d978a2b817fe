/**
 * Encrypts with age for Ed25519 keys, which are converted to X25519 as age does for SSH keys. Operators, hosts and the
 * recovery key therefore need no additional keys. Import this file only when it is needed, because it uses memory.
 */
import { ed25519 } from '@noble/curves/ed25519.js';
import { bech32 } from '@scure/base';
import { Decrypter, Encrypter } from 'age-encryption';

function encrypterFor(publicKeys: readonly Uint8Array[]): Encrypter {
  const encrypter = new Encrypter();
  for (const key of publicKeys)
    encrypter.addRecipient(bech32.encodeFromBytes('age', ed25519.utils.toMontgomery(key)));
  return encrypter;
}

export function encrypt(data: Uint8Array, publicKeys: readonly Uint8Array[]): Promise<Uint8Array> {
  return encrypterFor(publicKeys).encrypt(data);
}

/** Also returns the file's key, with which a host that is not a recipient can verify what it wrote. */
export async function encryptStream(
  data: ReadableStream<Uint8Array>,
  publicKeys: readonly Uint8Array[],
): Promise<{ readonly stream: ReadableStream<Uint8Array>; readonly fileKey: Uint8Array }> {
  const encrypter = encrypterFor(publicKeys);
  let fileKey: Uint8Array = new Uint8Array();
  encrypter.addRecipient({
    wrapFileKey: (key) => {
      fileKey = key;
      return [];
    },
  });
  return { stream: await encrypter.encrypt(data), fileKey };
}

type Key = { readonly seed: Uint8Array } | { readonly fileKey: Uint8Array };

function decrypterFor(key: Key): Decrypter {
  const decrypter = new Decrypter();
  if ('seed' in key) {
    const secret = ed25519.utils.toMontgomerySecret(key.seed);
    decrypter.addIdentity(bech32.encodeFromBytes('AGE-SECRET-KEY-', secret).toUpperCase());
  } else decrypter.addIdentity({ unwrapFileKey: () => key.fileKey });
  return decrypter;
}

export function decryptStream(
  file: ReadableStream<Uint8Array>,
  key: Key,
): Promise<ReadableStream<Uint8Array>> {
  return decrypterFor(key).decrypt(file);
}

/** Rejects if the file is damaged or was not encrypted for this key. */
export function decrypt(file: Uint8Array, seed: Uint8Array): Promise<Uint8Array> {
  return decrypterFor({ seed }).decrypt(file);
}

/** Returns the part of a file that lists its recipients. It is useless without the rest of the file. */
export function headerOf(file: Uint8Array): Uint8Array {
  const end = /\n--- .*\n/.exec(Buffer.from(file).toString('latin1'));
  if (end === null) throw new Error('the file has no complete header');
  return file.subarray(0, end.index + end[0].length);
}

/** Returns the key that decrypts one file. Rejects if the file was not encrypted for this seed. */
export function fileKeyOf(header: Uint8Array, seed: Uint8Array): Promise<Uint8Array> {
  return decrypterFor({ seed }).decryptHeader(header);
}

export function decryptWithFileKey(file: Uint8Array, fileKey: Uint8Array): Promise<Uint8Array> {
  return decrypterFor({ fileKey }).decrypt(file);
}
