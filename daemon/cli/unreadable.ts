/** Builds a readable error message for a user-specified file that cannot be read. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { ClusterError, reasonOf } from '../errors.ts';
import { suggest } from './suggest.ts';

const siblingFilesMax = 1_000;

export function unreadable(file: string, error: unknown): ClusterError {
  const { code } = error as NodeJS.ErrnoException;
  return new ClusterError(
    'INVALID',
    { reason: describeReadError(file, code) ?? other(file, error) },
    error,
  );
}

function describeReadError(file: string, code: string | undefined): string | null {
  if (code === 'EACCES' || code === 'EPERM') return `cannot read ${file}: permission denied`;
  if (code === 'EISDIR') return `${file} is a directory, not a file`;
  if (code !== 'ENOENT' && code !== 'ENOTDIR') return null;
  const near = suggest(path.basename(file), siblingFiles(path.dirname(file)));
  const hint = near === null ? '' : `; did you mean ${path.join(path.dirname(file), near)}?`;
  return `file ${file} does not exist${hint}`;
}

function other(file: string, error: unknown): string {
  return `cannot read ${file}: ${reasonOf(error)}`;
}

function siblingFiles(directory: string): string[] {
  try {
    return readdirSync(directory).slice(0, siblingFilesMax);
  } catch {
    // The directory does not exist either, so there are no similar names to suggest.
    return [];
  }
}
