/**
 * Branded ID types. They cost nothing at run time and let the compiler reject, for example, a host ID passed as a node
 * ID.
 */
type Brand<T, B extends string> = T & { readonly __brand: B };

/** Identifies a daemon on the network: its host's Ed25519 public key, as 64 lowercase hex digits. */
export type NodeId = Brand<string, 'NodeId'>;
/**
 * Identifies a host in the configuration: 32 lowercase hex digits, stored in a separate file so that the ID survives a
 * key change.
 */
export type HostId = Brand<string, 'HostId'>;
/** Identifies a cluster: the first 32 hex digits of the SHA-256 of its certificate authority's public key. */
export type ClusterId = Brand<string, 'ClusterId'>;
/**
 * Identifies a session (the temporary key that signs an operator's changes): a hash of its public key, as 32 hex
 * digits. It is also the Automerge actor ID.
 */
export type SessionId = Brand<string, 'SessionId'>;
/** Identifies a configuration object: 16 hex digits, never reused. */
export type ObjectId = Brand<string, 'ObjectId'>;
/** A SHA-256 hash, as 64 hex digits. It identifies signed records, configuration changes, uploaded data and plans. */
export type Hash = Brand<string, 'Hash'>;

const digitCodes = Uint8Array.from('0123456789abcdef', (digit) => digit.charCodeAt(0));
const piece = new Uint8Array(128);

/**
 * Encodes bytes as hex, converting many bytes at a time. If the string were built digit by digit, the JavaScript engine
 * would keep about thirty intermediate strings in memory for as long as the result exists.
 */
export function hex(bytes: Uint8Array): string {
  let out = '';
  for (let start = 0; start < bytes.length; start += piece.length / 2) {
    const count = Math.min(piece.length / 2, bytes.length - start);
    for (let i = 0; i < count; i++) {
      const byte = bytes[start + i] ?? 0;
      piece[2 * i] = digitCodes[byte >> 4] ?? 0;
      piece[2 * i + 1] = digitCodes[byte & 15] ?? 0;
    }
    const codes = 2 * count === piece.length ? piece : piece.subarray(0, 2 * count);
    const text = String.fromCharCode.apply(null, codes as unknown as number[]);
    out = start === 0 ? text : out + text;
  }
  return out;
}

/** Decodes hex. Returns null unless `text` is an even number of lowercase hex digits. */
export function unhex(text: string): Uint8Array | null {
  if (text.length % 2 !== 0 || !/^[0-9a-f]*$/.test(text)) return null;
  const out = new Uint8Array(text.length / 2);
  for (let i = 0; i < out.length; i++) out[i] = Number.parseInt(text.slice(2 * i, 2 * i + 2), 16);
  return out;
}
