/**
 * Crockford's Base32, which omits I, L, O and U so that codes can be read aloud or typed from paper without mistakes.
 * Output is lowercase and grouped. Input may use any case and omit the separators; I and L are read as 1, and O as 0.
 */
const alphabet = '0123456789abcdefghjkmnpqrstvwxyz';

/** Encodes bytes as groups of `group` characters separated by '-'. The last character is padded with zero bits. */
export function base32(bytes: Uint8Array, group = 4): string {
  let text = '';
  let bits = 0;
  let value = 0;
  for (const byte of bytes) {
    value = (value << 8) | byte;
    bits += 8;
    while (bits >= 5) {
      bits -= 5;
      text += alphabet[(value >> bits) & 31];
    }
    value &= 31;
  }
  if (bits > 0) text += alphabet[(value << (5 - bits)) & 31];
  return (text.match(new RegExp(`.{1,${group}}`, 'g')) ?? []).join('-');
}

/** Decodes Base32 text. Returns null unless it encodes exactly `length` bytes. */
export function unbase32(text: string, length: number): Uint8Array | null {
  const plain = canonical(text);
  if (plain === null || plain.length !== Math.ceil((length * 8) / 5)) return null;
  const out = new Uint8Array(length);
  let bits = 0;
  let value = 0;
  let at = 0;
  for (const character of plain) {
    value = ((value << 5) | alphabet.indexOf(character)) & 0xfff;
    bits += 5;
    if (bits >= 8 && at < length) {
      bits -= 8;
      out[at++] = (value >> bits) & 0xff;
    }
  }
  // Reject nonzero padding, so that each value has one encoding and a typo in the last character cannot go unnoticed.
  if ((value & ((1 << bits) - 1)) !== 0) return null;
  return out;
}

/**
 * Normalizes Base32 text: converts it to lowercase, removes separators and replaces look-alike characters. Returns null
 * if it contains an invalid character.
 */
export function canonical(text: string): string | null {
  const plain = text
    .toLowerCase()
    .replaceAll(/[\s-]/g, '')
    .replaceAll(/[il]/g, '1')
    .replaceAll('o', '0');
  return /^[0-9a-hjkmnp-tv-z]*$/.test(plain) ? plain : null;
}
