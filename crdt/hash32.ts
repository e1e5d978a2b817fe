/**
 * A fast 32-bit hash for choices that only need to be evenly distributed and the same on every host, such as allocating
 * a port number or breaking a tie between hosts. It is not secure; use SHA-256 for anything that could be forged.
 *
 * It is FNV-1a over UTF-16 code units followed by the MurmurHash3 finalizer, because FNV alone barely mixes the last
 * bytes, and keys such as 'web/1' and 'web/2' differ only there.
 */
export function hash32(text: string): number {
  let h = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    h = Math.imul(h ^ (unit & 0xff), 0x01000193);
    h = Math.imul(h ^ (unit >>> 8), 0x01000193);
  }
  return mix32(h);
}

/** Returns the weight of a pair for rendezvous hashing (Thaler and Ravishankar 1998), in which the highest weight wins. */
export function pairWeight(a: number, b: number): number {
  return mix32(Math.imul(a, 0x9e3779b1) ^ b);
}

function mix32(value: number): number {
  let h = value;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}
