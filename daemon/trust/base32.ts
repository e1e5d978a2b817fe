/**
 * Crockford's Base32, which omits I, L, O and U so that codes can be read aloud or typed from paper without mistakes.
 * Output is lowercase and grouped. Input may use any case and omit the separators; I and L are read as 1, and O as 0.
 */
import { base32crockford } from '@scure/base';
import { unlessFailing } from '../base/system-calls.ts';

/** Encodes bytes as groups of `group` characters separated by '-'. The last character is padded with zero bits. */
export function base32(bytes: Uint8Array, group = 4): string {
  const text = base32crockford.encode(bytes).toLowerCase();
  return (text.match(new RegExp(`.{1,${group}}`, 'g')) ?? []).join('-');
}

/** Decodes Base32 text. Returns null unless it encodes exactly `length` bytes. */
export function unbase32(text: string, length: number): Uint8Array | null {
  const plain = canonical(text);
  if (plain === null || plain.length !== Math.ceil((length * 8) / 5)) return null;
  // Decoding fails if the padding is not zero, which reveals a typo in the last character.
  return unlessFailing(() => base32crockford.decode(plain), null);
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
