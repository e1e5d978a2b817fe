/** Helpers for the files in the plugin's state directory. */
import { readdir } from 'node:fs/promises';
import { z } from 'zod';
import { orNull } from '../../daemon/base/system-calls.ts';

/** The `v` field of a state file, which readers do not check. */
export const formatVersion = z.literal(1).catch(1);

/** Lists a directory, which counts as empty if it does not exist. */
export async function namesIn(dir: string): Promise<string[]> {
  return (await orNull(readdir(dir))) ?? [];
}
