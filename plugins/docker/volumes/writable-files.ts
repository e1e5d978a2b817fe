/**
 * Manages single files that are deployed with a service and that its containers may write to. Such a file is kept in
 * storage, and is only replaced when the service provides different content. The last deployed version is saved next to
 * it, so that after a failover the new host can also tell whether the deployed content has changed.
 */
import { chmod, chown, lstat, readFile, rename } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { PluginContext } from '../../api.ts';
import { reasonOf } from '../engine/errors.ts';
import { type Writable, writeByRename } from '../../shared/managed-file.ts';
import { orNull } from '../../shared/system-calls.ts';

type Permissions = Pick<Writable, 'uid' | 'gid' | 'mode'>;

/** Installs or updates the file right before a container starts. Safe to repeat after a crash. */
export async function deployWritableFile(
  from: string,
  to: string,
  log: PluginContext['log'],
): Promise<void> {
  const brought = siblingPath(to, 'brought');
  const [next, last, own] = [await statFile(from), await statFile(brought), await statFile(to)];
  if (next === null) throw new Error(`${from} is missing`);
  // Some file systems do not support ownership.
  const onOwnerError = (error: unknown): void =>
    log.warn('docker.owner-not-set', { directory: to, reason: reasonOf(error) });
  const place = async (path: string, permissions: Permissions = next): Promise<void> =>
    await writeByRename(path, { ...permissions, bytes: await readFile(from), onOwnerError });
  const isOld = last !== null && (await isSame(from, brought));
  const isGiven = last !== null && hasSamePermissions(next, last);
  // Keep the existing file if nothing new was deployed. A file with no deployment record was put there manually and is
  // kept too.
  if (own !== null && (isOld || last === null || (await isSame(from, to)))) {
    if (last !== null && !isGiven) {
      await chown(to, next.uid, next.gid).catch(onOwnerError);
      await chmod(to, next.mode);
    }
    if (!isOld || !isGiven) await place(brought);
    return;
  }
  if (own !== null && !(await isSame(to, brought))) {
    const replaced = siblingPath(to, 'replaced');
    await rename(to, replaced);
    log.info('docker.file-replaced', { file: to, former: replaced });
  }
  // Keep an owner or mode that the container or an operator has set, unless a new one was deployed.
  await place(to, isGiven && own !== null ? own : next);
  await place(brought);
}

/**
 * Returns the path of a bookkeeping file next to `path`. Its name prefix is reserved, so it cannot collide with storage
 * contents.
 */
function siblingPath(path: string, purpose: string): string {
  return join(dirname(path), `.trellis-${purpose}-${basename(path)}`);
}

/** Returns a file's owner, mode and size, or null if it does not exist. */
async function statFile(path: string): Promise<(Permissions & { size: number }) | null> {
  const found = await orNull(lstat(path));
  if (found === null) return null;
  if (!found.isFile()) throw new Error(`${path} exists but is not a regular file`);
  const { uid, gid, mode, size } = found;
  return { uid, gid, mode: mode & 0o7777, size };
}

/**
 * Whether two files have the same content. Sizes are compared first, because the deployed file is small but the other
 * may be a database that has grown.
 */
async function isSame(a: string, b: string): Promise<boolean> {
  const [first, second] = [await statFile(a), await statFile(b)];
  if (first === null || first.size !== second?.size) return false;
  return (await readFile(a)).equals(await readFile(b));
}

function hasSamePermissions(a: Permissions, b: Permissions): boolean {
  return a.uid === b.uid && a.gid === b.gid && a.mode === b.mode;
}
