/** The text forms of records and secrets in the HTTPS API. */
import { hex } from '../../crdt/ids.ts';
import { systemCrypto } from '../base/crypto.ts';
import { systemRandom } from '../base/random.ts';

export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

export function fromBase64(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'base64'));
}

/** Generates a secret from `bytes` random bytes that can be used in a URL. */
export function randomToken(bytes: number): string {
  return Buffer.from(systemRandom.bytes(bytes)).toString('base64url');
}

export function hashToken(token: string): string {
  return hex(systemCrypto.sha256(Buffer.from(token)));
}
