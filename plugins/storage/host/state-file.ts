/**
 * Writes a storage's state even if its disk is full, because every new version must be recorded before it is replicated,
 * and a full disk is a common reason to move a storage. A spare file keeps the blocks for that. On a full disk it is
 * overwritten in place and swapped with the state file, which allocates nothing and frees nothing for others to take.
 */
import { existsSync } from 'node:fs';
import { link, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { writeDurably } from '../../../daemon/system/atomic-file.ts';
import { diskFullCodes, exists } from './files.ts';
import { orNull, isCode } from '../../../daemon/base/system-calls.ts';

export async function writeStateFile(path: string, text: string): Promise<void> {
  const spare = spareOf(path);
  try {
    await writeDurably(path, text);
  } catch (error) {
    if (!isCode(error, ...diskFullCodes) || !(await exists(spare))) throw error;
    return await writeThroughSpare(path, spare, text);
  }
  await reserveSpare(path, text);
}

/** Creates the spare file if it is missing. If there is no space for it now, the next write creates it. */
export async function reserveSpare(path: string, text: string): Promise<void> {
  const spare = spareOf(path);
  if (!existsSync(spare)) await orNull(writeDurably(spare, text), diskFullCodes);
}

function spareOf(path: string): string {
  return `${path}.spare`;
}

async function writeThroughSpare(path: string, spare: string, text: string): Promise<void> {
  await using file = await open(spare, 'r+');
  await file.writeFile(text);
  await file.truncate(Buffer.byteLength(text));
  await file.sync();
  const previous = `${path}.previous`;
  await rm(previous, { force: true });
  await link(path, previous);
  await rename(spare, path);
  await rename(previous, spare);
  await using directory = await open(dirname(path), 'r');
  await directory.sync();
}
