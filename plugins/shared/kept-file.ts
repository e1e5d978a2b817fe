/** Small files of a plugin that must be whole after a crash. */
import { mkdir, open, readFile, rename } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Null when there is none. */
export async function readText(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

/** Temporary file, fsync, rename. False: the file has this text already. */
export async function keepFile(path: string, text: string, mode: number): Promise<boolean> {
  if ((await readText(path)) === text) return false;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  {
    await using file = await open(`${path}.new`, 'w', mode);
    await file.writeFile(text);
    await file.sync();
  }
  await rename(`${path}.new`, path);
  return true;
}
