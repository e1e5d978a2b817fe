/** Reads and writes /etc/hosts, which Trellis shares with other programs. */
import { constants, existsSync } from 'node:fs';
import { chown, open, readFile, realpath, stat } from 'node:fs/promises';
import { selinuxDir } from '../../shared/selinux.ts';
import { runTool } from '../../shared/tools.ts';
import { writeDurably } from '../../shared/atomic-file.ts';
import { orNull, isCode } from '../../shared/system-calls.ts';

/** Other programs may write /etc/hosts in any encoding. Latin-1 preserves every byte, and the Trellis lines are ASCII. */
const sharedEncoding = 'latin1';

/** Reads a shared file in the encoding that `replaceShared` writes, or returns null if it does not exist. */
export function readShared(path: string): Promise<string | null> {
  return orNull(readFile(path, sharedEncoding));
}

/**
 * Replaces a shared file, keeping its mode, owner and label, atomically if possible. In a container, /etc/hosts is a bind
 * mount that cannot be renamed over (EBUSY), so it is rewritten in place.
 */
export async function replaceShared(path: string, text: string): Promise<void> {
  // Replace the target of a symbolic link, not the link itself.
  const real = (await orNull(realpath(path))) ?? path;
  const old = await stat(real).catch(() => null);
  const mode = (old?.mode ?? 0o644) & 0o7777;
  const bytes = Buffer.from(text, sharedEncoding);
  try {
    await writeDurably(real, bytes, mode, async (temporary) => {
      if (old) await chown(temporary, old.uid, old.gid);
      if (existsSync(`${selinuxDir}/enforce`))
        await runTool('chcon', ['--reference', real, temporary]);
    });
  } catch (error) {
    if (old === null || !isCode(error, 'EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS')) throw error;
    await using file = await open(real, constants.O_WRONLY);
    await file.write(bytes, 0, bytes.length, 0);
    await file.truncate(bytes.length);
    await file.sync();
  }
}
