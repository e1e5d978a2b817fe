/**
 * File operations that survive a power failure: each file is fsynced and renamed into place, and its directory is
 * fsynced too. Disk errors are reported as DISK_FULL, the only cause that a caller can act on.
 */
import {
  closeSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  unlinkSync,
  writeFileSync,
  readFileSync,
} from 'node:fs';
import { open, rename, rm, type FileHandle } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ClusterError, reasonOf } from '../base/errors.ts';

export const privateDirMode = 0o700;
export const privateFileMode = 0o600;

/** The maximum number of damaged copies kept per file. The oldest is deleted first. */
const damagedFilesMax = 4;

/** Atomically replaces a file. On failure, throws DISK_FULL and leaves the file unchanged. */
export function writeFileDurablySync(
  path: string,
  bytes: Uint8Array,
  { temporary = `${path}.tmp`, flags = 'w' } = {},
): void {
  try {
    withFileSync(temporary, flags, (fd) => {
      writeFileSync(fd, bytes);
      fsyncSync(fd);
    });
    renameSync(temporary, path);
    syncDirectorySync(dirname(path));
  } catch (error) {
    rmSync(temporary, { force: true });
    throw diskError(path, error);
  }
}

/** Throws DISK_FULL if no file can be written in the directory. */
export function assertWritable(dir: string): void {
  const path = join(dir, 'write-test');
  writeFileDurablySync(path, new Uint8Array(1));
  rmSync(path);
}

/**
 * Overwrites a file in place, for when the file system is too full for a temporary copy. The write is neither atomic
 * nor synced, so use it only for short, existing files that are reread soon. Throws file system errors unchanged.
 */
export function overwriteSync(path: string, text: string): void {
  const bytes = Buffer.from(text);
  withFileSync(path, 'r+', (fd) => {
    writeFileSync(fd, bytes);
    ftruncateSync(fd, bytes.length);
  });
}

export function truncateDurablySync(path: string, sizeBytes: number): void {
  withFileSync(path, 'r+', (fd) => {
    ftruncateSync(fd, sizeBytes);
    fsyncSync(fd);
  });
}

/** The asynchronous version of `writeFileDurablySync`. Calls for the same path must not overlap. */
export async function writeFileDurably(path: string, chunks: readonly Uint8Array[]): Promise<void> {
  const temporary = `${path}.tmp`;
  try {
    await withFile(temporary, 'w', async (file) => {
      for (const chunk of chunks) await file.writeFile(chunk);
      await file.sync();
    });
    await rename(temporary, path);
    await syncDirectory(dirname(path));
  } catch (error) {
    await rm(temporary, { force: true });
    throw diskError(path, error);
  }
}

/** Makes a rename, creation or removal in `directory` durable. */
export function syncDirectory(directory: string): Promise<void> {
  return withFile(directory, 'r', (handle) => handle.sync());
}

export function syncDirectorySync(directory: string): void {
  withFileSync(directory, 'r', fsyncSync);
}

/** Opens a file for the duration of `use`. If the file is created, only its owner can access it. */
export async function withFile(
  path: string,
  flags: string,
  use: (file: FileHandle) => Promise<void>,
): Promise<void> {
  await using file = await open(path, flags, privateFileMode);
  await use(file);
}

function withFileSync(path: string, flags: string, use: (fd: number) => void): void {
  const fd = openSync(path, flags, privateFileMode);
  try {
    use(fd);
  } finally {
    closeSync(fd);
  }
}

/** Renames a damaged file to `<name>.damaged-<n>` and returns the new path. */
export function quarantineFile(path: string): string {
  const numbers = damagedNumbers(path);
  const next = (numbers.at(-1) ?? 0) + 1;
  const target = `${path}.damaged-${next}`;
  renameSync(path, target);
  for (const old of numbers.slice(0, Math.max(0, numbers.length + 1 - damagedFilesMax))) {
    unlinkSync(`${path}.damaged-${old}`);
  }
  syncDirectorySync(dirname(path));
  return target;
}

function damagedNumbers(path: string): number[] {
  const prefix = `${basename(path)}.damaged-`;
  return readdirSync(dirname(path))
    .filter((name) => name.startsWith(prefix))
    .map((name) => Number(name.slice(prefix.length)))
    .filter((number) => Number.isSafeInteger(number))
    .toSorted((a, b) => a - b);
}

/** Encodes an arbitrary name as a single file name. For example, 'env/prod' becomes 'env%2Fprod'. */
export function fileNameOf(directory: string, name: string, suffix = ''): string {
  return join(directory, encodeURIComponent(name).replaceAll('.', '%2E') + suffix);
}

export function diskError(path: string, error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  return new ClusterError('DISK_FULL', { dir: dirname(path), reason: reasonOf(error) }, error);
}

/** Reads a file. Every error names it, which Node.js omits once the file is open. */
export function readBytes(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    if (error instanceof Error && !('path' in error)) error.message += ` '${path}'`;
    throw error;
  }
}

/** Reads a file, or returns null if it does not exist. */
export function readIfExists(path: string): Buffer | null {
  try {
    return readBytes(path);
  } catch (error) {
    if (isNotFound(error)) return null;
    throw error;
  }
}

export function isNotFound(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT';
}

/** Writes all bytes at `position`, or at the file's current position if that is null. */
export async function writeAll(
  file: FileHandle,
  bytes: Uint8Array,
  position: number | null,
): Promise<void> {
  let done = 0;
  while (done < bytes.length) {
    const at = position === null ? null : position + done;
    done += (await file.write(bytes, done, bytes.length - done, at)).bytesWritten;
  }
}
