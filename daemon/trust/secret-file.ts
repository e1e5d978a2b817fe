/** Atomically writes files that only the current user may read. */
import { mkdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { diskError, writeFileDurablySync } from '../store/durable.ts';

/** Creates the directory if it is missing. Any file system error is reported as DISK_FULL. */
export function writeSecretFile(path: string, content: string): void {
  const temporary = `${path}.${process.pid}.tmp`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    // Delete any temporary file left by a crash, because it would keep its old mode.
    rmSync(temporary, { force: true });
    writeFileDurablySync(path, Buffer.from(content), { temporary, flags: 'wx' });
  } catch (error) {
    throw diskError(path, error);
  }
}
