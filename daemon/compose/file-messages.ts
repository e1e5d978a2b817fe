/** Formats errors and warnings for a Compose file and related files, with line numbers. */
import type { ComposeWarning } from '../../crdt/compose/warnings.ts';
import type { FileError } from '../../crdt/file/file-tree.ts';
import { ClusterError } from '../base/errors.ts';
import { isOlderPortConflict } from '../../crdt/older-reasons.ts';

export interface FilePlace {
  readonly fileName: string;
  /** The file's directory, or '' if it is unknown. */
  readonly directory: string;
}

/** Combines all errors of a file into one, so that the user can fix them in one pass. */
export function fileError(
  file: string,
  errors: readonly FileError[],
  more: readonly string[] = [],
): ClusterError {
  const lines = errors.map((error) => lineOf(error, file));
  const all = [...(lines.length === 1 ? [] : [`${lines.length} errors`]), ...lines, ...more];
  const isTaken = ({ takenPort, message }: FileError): boolean =>
    takenPort !== undefined || isOlderPortConflict(message);
  const taken = errors.length > 0 && errors.every(isTaken) && { isTaken: true };
  return new ClusterError('FILE_INVALID', { file, reason: all.join('\n  '), errors, ...taken });
}

function lineOf({ file: of, line, message }: ComposeWarning, file: string): string {
  const place = `${of === undefined || of === file ? '' : `${of}, `}line ${line}: `;
  return `${line === 0 ? '' : place}${message}`;
}

/** Lists unset variables along with a file's errors, because an empty value is often their cause. */
export function unsetLines(
  file: FilePlace,
  unset: readonly ComposeWarning[],
  hasDotEnv: boolean,
): readonly string[] {
  if (unset.length === 0) return [];
  const lines = unset.map((one) => lineOf(one, file.fileName));
  return hasDotEnv ? lines : [...lines, noDotEnv(file)];
}

export function noDotEnv({ directory }: Pick<FilePlace, 'directory'>): string {
  return `there is no .env file ${directory === '' ? 'next to it' : `in ${directory}`}`;
}

export function warningNotes(fileName: string, warnings: readonly ComposeWarning[]): string[] {
  return warnings.map(({ file = fileName, line, message }) => `${file}, line ${line}: ${message}`);
}

/** Turns warnings into an error for `--strict`, so that no setting is ignored. */
export function refuseWarnings(fileName: string, warnings: readonly ComposeWarning[]): void {
  if (warnings.length === 0) return;
  const errors = warnings.map(
    ({ file = fileName, line, path, message }) =>
      ({ file, line, path, message, column: 1, code: 'FILE_INVALID' }) as const,
  );
  throw fileError(fileName, errors, ['--strict treats these warnings as errors']);
}
