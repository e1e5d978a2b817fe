import type { FileError, Place } from '../file/file-tree.ts';

/** A warning about a setting that is accepted but does not behave exactly as written. */
export interface ComposeWarning extends Pick<FileError, 'line' | 'path' | 'message'> {
  /** The file that the warning refers to. Omitted for the first Compose file. */
  readonly file?: string;
  /** The unset variable that this is about, or null if its name may be part of a password. */
  readonly unset?: string | null;
}

export function warnAt(
  warnings: ComposeWarning[],
  { line, file }: Pick<Place, 'line' | 'file'>,
  path: string,
  message: string,
  more: Pick<ComposeWarning, 'unset'> = {},
): void {
  warnings.push({ ...(file === undefined ? {} : { file }), line, path, message, ...more });
}
