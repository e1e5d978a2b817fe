/**
 * Encodes and decodes invitation codes. Each has 128 random bits, a cluster tag and a checksum, so that a typo or a
 * code for another cluster can be distinguished from a rejected code.
 *
 * Older codes are sent to the cluster as they are. The newer kind, called *proven*, is never sent: the joining host
 * derives a key pair from it and proves possession with a signature. The checksum differs between the two kinds, so a
 * peer cannot trick a host into revealing a proven code.
 */
import { timingSafeEqual } from 'node:crypto';
import { hex, type ClusterId } from '../../crdt/ids.ts';
import { systemCrypto } from '../base/crypto.ts';
import type { KeyPair } from '../base/ports.ts';
import { base32, unbase32 } from './base32.ts';

export const codeBytes = 16;
const tagBytes = 2;
const checkBytes = 2;
/** Input longer than this is rejected without being parsed. */
const codeCharsMax = 200;

export type CodeError = 'malformed' | 'mistyped' | 'foreign';

/** Formats an invitation code as eight groups of four characters. */
export function writeCode(clusterId: ClusterId, code: Uint8Array, isProven = false): string {
  const body = Buffer.concat([clusterTag(clusterId), code]);
  return base32(Buffer.concat([body, checksum(body, isProven)]));
}

/**
 * Returns the hex-encoded public key derived from an invitation code, which is sent in place of the code. Returns null
 * for the older kind of code, which must be sent as it is.
 */
export function provenKeyOf(text: string): string | null {
  const bytes = decodeCode(text);
  if (bytes === null || !isOfKind(bytes, true)) return null;
  const code = bytes.subarray(tagBytes, tagBytes + codeBytes);
  return hex(deriveCodeKeys(code, 'host').publicKey);
}

export function readCode(clusterId: ClusterId, text: string): Uint8Array | CodeError {
  const bytes = decodeCode(text);
  if (bytes === null) return 'malformed';
  const body = bytes.subarray(0, tagBytes + codeBytes);
  if (!isOfKind(bytes, false) && !isOfKind(bytes, true)) return 'mistyped';
  if (!timingSafeEqual(clusterTag(clusterId), body.subarray(0, tagBytes))) return 'foreign';
  return body.slice(tagBytes);
}

/**
 * Derives a key pair from an invitation code. The same code gives different key pairs for inviting a host and for
 * inviting an operator.
 */
export function deriveCodeKeys(code: Uint8Array, use: 'host' | 'operator'): KeyPair {
  const seed = systemCrypto.sha256(Buffer.concat([Buffer.from(`trellis-code ${use}\n`), code]));
  return systemCrypto.keyPair(seed);
}

function clusterTag(clusterId: ClusterId): Buffer {
  return Buffer.from(clusterId.slice(0, 2 * tagBytes), 'hex');
}

function decodeCode(text: string): Uint8Array | null {
  if (text.length > codeCharsMax) return null;
  return unbase32(text, tagBytes + codeBytes + checkBytes);
}

function isOfKind(bytes: Uint8Array, isProven: boolean): boolean {
  const end = tagBytes + codeBytes;
  return timingSafeEqual(checksum(bytes.subarray(0, end), isProven), bytes.subarray(end));
}

function checksum(body: Uint8Array, isProven: boolean): Uint8Array {
  const checked = isProven ? Buffer.concat([Buffer.from('proven\n'), body]) : body;
  return systemCrypto.sha256(checked).slice(0, checkBytes);
}
