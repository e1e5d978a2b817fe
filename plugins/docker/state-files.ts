/** Helpers for the files in the plugin's state directory. */
import { readdir } from 'node:fs/promises';
import { z } from 'zod';

/** The `v` field of a state file, which readers do not check. */
export const formatVersion = z.literal(1).catch(1);

/** Lists a directory, which counts as empty if it does not exist. */
export function namesIn(dir: string): Promise<string[]> {
  return readdir(dir).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
}
