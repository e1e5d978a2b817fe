/** Keeps passwords out of the YAML syntax errors of a Compose file, which quote the text that they are about. */
import type { FileError } from '../../file/file-tree.ts';
import { secretPartsOf } from './guess.ts';

const entry = /(?<![\w.-])([\w.-]+)["']?\s*[:=]\s*/g;
const lineCharsMax = 2_000;
/** A message quotes a value if they have this many consecutive characters in common. */
const quotedCharsMin = 4;

const message =
  'this line seems to contain a password and is not valid YAML; put the value in single quotes, and a space after the colon';

export function withoutPasswords(errors: readonly FileError[], text: string): readonly FileError[] {
  const lines = errors.length === 0 ? [] : text.split(/\r\n?|\n/);
  return errors.map((error) => {
    // An error with a path is about a key.
    const line = error.path === '' ? (lines[error.line - 1] ?? '').slice(0, lineCharsMax) : '';
    const parts = [...line.matchAll(entry)].flatMap(({ 0: head, 1: name = '', index }) =>
      secretPartsOf(name, line.slice(index + head.length).trimEnd()),
    );
    return parts.some((part) => quotes(error.message, part)) ? { ...error, message } : error;
  });
}

function quotes(words: string, value: string): boolean {
  const length = Math.min(quotedCharsMin, value.length);
  for (let at = 0; length > 0 && at + length <= value.length; at++)
    if (words.includes(value.slice(at, at + length))) return true;
  return false;
}
