/**
 * Decodes a file as UTF-8, with or without a byte order mark, or as UTF-16 with one. Legacy code pages cannot be told
 * apart, so such files are rejected with a line number instead of being decoded incorrectly.
 */
export type FileText =
  | { readonly text: string }
  | { readonly fault: { readonly line: number; readonly words: string; readonly isBinary?: true } };

const marks = [
  { bytes: [0xff, 0xfe, 0, 0], label: null },
  { bytes: [0, 0, 0xfe, 0xff], label: null },
  { bytes: [0xef, 0xbb, 0xbf], label: 'utf-8' },
  { bytes: [0xff, 0xfe], label: 'utf-16le' },
  { bytes: [0xfe, 0xff], label: 'utf-16be' },
] as const;

/** How many leading bytes are inspected to detect a binary file. */
const headBytes = 8_192;
/** How many bytes on each side of an invalid byte are used for the hint in the error. */
const guessBytes = 12;
const saveAsUtf8 = 'save the file as UTF-8';

export function decodeFile(bytes: Uint8Array): FileText {
  const mark = marks.find((one) => one.bytes.every((byte, i) => bytes[i] === byte));
  if (mark?.label === null)
    return fault(1, `the file is UTF-32, which is not supported; ${saveAsUtf8}`);
  // In UTF-16, every second byte of ASCII text is zero.
  if (mark === undefined && bytes.length > 1 && (bytes[0] === 0) !== (bytes[1] === 0))
    return fault(1, `line 1 looks like UTF-16 without a byte order mark; ${saveAsUtf8}`);
  const label = mark?.label ?? 'utf-8';
  const text = decode(bytes, label);
  if (text !== null) {
    const zero = text.indexOf('\0');
    if (zero < 0) return { text };
    const line = text.slice(0, zero).split('\n').length;
    return fault(line, `line ${line} contains a NUL byte; ${saveAsUtf8}`);
  }
  if (label !== 'utf-8')
    return fault(1, `the file has a UTF-16 byte order mark but is not valid UTF-16; ${saveAsUtf8}`);
  if (bytes.subarray(0, headBytes).includes(0))
    return {
      fault: {
        line: 1,
        isBinary: true,
        words:
          'the file is not text, but an archive, an executable or other binary data; specify the file that defines your services',
      },
    };
  return invalidUtf8(bytes);
}

/** Decodes a file that may contain invalid UTF-8, for example in a comment. Invalid bytes become U+FFFD. */
export function decodeLeniently(bytes: Uint8Array): string {
  const decoded = decodeFile(bytes);
  return 'text' in decoded ? decoded.text : new TextDecoder().decode(bytes);
}

/** Decodes bytes and strips the byte order mark. Returns null if they are invalid in this encoding. */
function decode(bytes: Uint8Array, label: string): string | null {
  try {
    return new TextDecoder(label, { fatal: true }).decode(bytes);
  } catch {
    // The decoder's error has no useful details.
    return null;
  }
}

/**
 * Finds the first line that is not valid UTF-8. A line feed is never part of a multibyte character, so lines can be
 * checked separately.
 */
function invalidUtf8(bytes: Uint8Array): FileText {
  let line = 1;
  for (let start = 0; start <= bytes.length; line++) {
    const feed = bytes.indexOf(10, start);
    const end = feed < 0 ? bytes.length : feed;
    const part = bytes.subarray(start, end);
    if (decode(part, 'utf-8') === null)
      return fault(line, `line ${line} is not valid UTF-8${guess(part)}; ${saveAsUtf8}`);
    start = end + 1;
  }
  return fault(line, `the file is not valid UTF-8; ${saveAsUtf8}`);
}

/**
 * Shows how the word with the first invalid byte reads in Windows-1252, the likely encoding of a file from Windows or
 * an old editor.
 */
function guess(line: Uint8Array): string {
  const lenient = new TextDecoder('utf-8', { ignoreBOM: true }).decode(line);
  const before = lenient.slice(0, lenient.indexOf('\ufffd'));
  const at = new TextEncoder().encode(before).length;
  const near = line.subarray(Math.max(0, at - guessBytes), at + guessBytes);
  const text = new TextDecoder('windows-1252').decode(near);
  const word = /[\p{L}\p{N}]*[^\0-\x7f][\p{L}\p{N}]*/u.exec(text)?.[0] ?? '';
  return word === '' ? '' : ` (in Windows-1252 it reads ${word})`;
}

function fault(line: number, words: string): FileText {
  return { fault: { line, words } };
}
