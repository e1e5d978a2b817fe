/**
 * Stores small, critical files twice, as `<name>` and `<name>.copy`, each with its own checksum. A damaged file is
 * restored from the other copy, and its value is never guessed.
 */
import { rmSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { writeFileDurablySync, readIfExists } from './durable.ts';

export type Found<T> =
  | { readonly kind: 'found'; readonly value: T }
  /** Neither the file nor its backup copy exists. */
  | { readonly kind: 'absent' }
  /** The file or its backup copy exists, but neither is valid. */
  | { readonly kind: 'damaged' };

export function copyPathOf(path: string): string {
  return `${path}.copy`;
}

/** Writes both copies, or throws. The old copy is deleted first, so that it can never replace a newer value. */
export function writeMirrored(path: string, bytes: Uint8Array): void {
  rmSync(copyPathOf(path), { force: true, recursive: true });
  writeFileDurablySync(path, bytes);
  writeFileDurablySync(copyPathOf(path), bytes);
}

/**
 * Reads a file and repairs it from its copy if necessary. `parse` must return null for corrupt content. A missing or
 * outdated copy is silently rewritten; if the main file had to be restored, its name is added to `repaired`.
 */
export function readMirrored<T>(
  path: string,
  parse: (bytes: Buffer) => T | null,
  repaired: string[],
): Found<T> {
  const errors: unknown[] = [];
  const [own = null, copy = null] = [path, copyPathOf(path)].map((one) => {
    try {
      return readIfExists(one);
    } catch (error) {
      errors.push(error);
      return null;
    }
  });
  const value = own === null ? null : parse(own);
  if (own !== null && value !== null) {
    if (copy === null || !copy.equals(own)) repair(copyPathOf(path), own);
    return { kind: 'found', value };
  }
  const fromCopy = copy === null ? null : parse(copy);
  if (copy !== null && fromCopy !== null) {
    repair(path, copy);
    repaired.push(basename(path));
    return { kind: 'found', value: fromCopy };
  }
  if (errors.length > 0) throw errors[0];
  return { kind: own === null && copy === null ? 'absent' : 'damaged' };
}

/** A directory cannot be replaced atomically, and a missing file may mean that the host has left its cluster. */
function repair(path: string, bytes: Buffer): void {
  if (!statSync(path, { throwIfNoEntry: false })?.isDirectory()) writeFileDurablySync(path, bytes);
}
