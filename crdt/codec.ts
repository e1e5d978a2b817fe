/**
 * Deterministic CBOR (the RFC 8949 core rules, via cborg). Equal values encode to equal bytes, so hashes and signatures
 * are stable. Received bytes are stored and forwarded without re-encoding, which preserves fields added by newer
 * releases.
 */
import { Tokenizer, decode as cborDecode, encode as cborEncode } from 'cborg';

const decodeOptions = {
  allowIndefinite: false,
  allowUndefined: false,
  allowBigInt: false,
  strict: true,
} as const;

/** Encodes a value as CBOR, omitting `undefined` properties. */
export function encode(value: unknown): Uint8Array {
  return cborEncode(value, { ignoreUndefinedProperties: true });
}

/** Decodes bytes from a peer. Never throws: returns null unless the input is exactly one canonical CBOR item. */
export function decode(bytes: Uint8Array): unknown {
  try {
    return cborDecode(bytes, decodeOptions) as unknown;
  } catch {
    // Malformed input from a peer is expected. The caller counts and drops it.
    return null;
  }
}

/**
 * The maximum number of CBOR items in a network message. A single byte can decode to an object, so a message of a few
 * megabytes could otherwise use a gigabyte of memory. Legitimate messages have far fewer items.
 */
const frameItemsMax = 500_000;

/** Decodes a CBOR network message. Returns null if it is malformed or has too many items. */
export function decodeFrame(frame: Uint8Array): unknown {
  if (frame.length <= frameItemsMax) return decode(frame);
  const tokens = new Tokenizer(frame, decodeOptions);
  try {
    for (let items = 0; !tokens.done(); tokens.next()) if (++items > frameItemsMax) return null;
  } catch {
    // The frame is not valid CBOR.
    return null;
  }
  return decode(frame);
}

/** Compares strings by UTF-16 code unit. Core code always uses this order so that results never depend on the locale. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  for (const part of parts) {
    bytes.set(part, end);
    end += part.length;
  }
  return bytes;
}
