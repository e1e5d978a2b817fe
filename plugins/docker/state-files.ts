/** Helpers for the files in the plugin's state directory. */
import { readdir } from 'node:fs/promises';
import { z } from 'zod';

/** The `v` field of a state file, which readers do not check. */
export const formatVersion = z.literal(1).catch(1);

/** Lists a directory, which counts as empty if it does not exist. */
export async function namesIn(dir: string): Promise<string[]> {
  return (await unlessAbsent(readdir(dir))) ?? [];
}

/** Resolves to null if the file does not exist. */
export function unlessAbsent<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
}
