/** Builds a readable error message for a user-specified file that cannot be read. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { ClusterError, reasonOf } from '../base/errors.ts';
import { suggest } from '../base/suggest.ts';
import { unlessFailing } from '../base/system-calls.ts';

const siblingFilesMax = 1_000;

export function unreadable(file: string, error: unknown): ClusterError {
  return new ClusterError('INVALID', { reason: describeReadError(file, error) }, error);
}

function describeReadError(file: string, error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'EACCES' || code === 'EPERM') return `cannot read ${file}: permission denied`;
  if (code === 'EISDIR') return `${file} is a directory, not a file`;
  if (code !== 'ENOENT' && code !== 'ENOTDIR') return `cannot read ${file}: ${reasonOf(error)}`;
  const near = suggest(path.basename(file), siblingFiles(path.dirname(file)));
  const hint = near === null ? '' : `; did you mean ${path.join(path.dirname(file), near)}?`;
  return `file ${file} does not exist${hint}`;
}

function siblingFiles(directory: string): string[] {
  // The directory does not exist either, so there are no similar names to suggest.
  return unlessFailing(() => readdirSync(directory).slice(0, siblingFilesMax), []);
}
