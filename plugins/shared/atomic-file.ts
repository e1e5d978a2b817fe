/** Reads and writes small plugin files that must stay intact after a crash. */
import { mkdir, open, readFile, rename } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Reads a text file, or returns null if it does not exist. */
export async function readText(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

/** Writes a file atomically, through a temporary file, fsync and rename. Returns false if it already has this content. */
export async function writeIfChanged(path: string, text: string, mode: number): Promise<boolean> {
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
