/** Reads a file that the user has named, without ever holding more than a limit in memory. */
import { closeSync, openSync, readSync } from 'node:fs';
import { ClusterError } from '../base/errors.ts';
import { unreadable } from '../system/unreadable.ts';

/** Throws FILE_INVALID if the file is larger than `bytesMax`. It may be a pipe or device, whose size is unknown. */
export function readLimited(file: string, bytesMax: number): Buffer {
  const buffer = Buffer.alloc(bytesMax + 1);
  let length = 0;
  let descriptor: number | undefined;
  try {
    descriptor = openSync(file, 'r');
    while (length < buffer.length) {
      const count = readSync(descriptor, buffer, length, buffer.length - length, null);
      if (count === 0) return buffer.subarray(0, length);
      length += count;
    }
  } catch (error) {
    throw unreadable(file, error);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
  throw new ClusterError('FILE_INVALID', {
    file,
    reason: `it is larger than ${bytesMax >> 20} MiB`,
  });
}
