/**
 * Manages single files that are deployed with a service and that its containers may write to. Such a file is kept in
 * storage, and is only replaced when the service provides different content, its seed. The current seed is saved next to
 * it, so that after a failover the new host can also tell whether the seed has changed.
 *
 * A replaced file is kept under the hash of its seed, and returns with that seed. At every step, the mounted path is
 * either missing or holds the file of the recorded seed, so any seed may be deployed after a crash.
 */
import { hash, randomBytes } from 'node:crypto';
import { chmod, chown, lstat, open, readFile, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { PluginContext } from '../../api.ts';
import { reasonOf } from '../engine/errors.ts';
import { type Writable, writeByRename } from '../../shared/managed-file.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';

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
  const applyNewPermissions = async (path: string): Promise<void> => {
    if (last === null || isGiven) return;
    await chown(path, next.uid, next.gid).catch(onOwnerError);
    await chmod(path, next.mode);
  };
  // Keep the existing file if nothing new was deployed. A file with no deployment record was put there manually and is
  // kept too.
  if (own !== null && (isOld || last === null)) {
    await applyNewPermissions(to);
    if (!isOld || !isGiven) await place(brought);
    return;
  }
  const incoming = await savedPath(to, from);
  if ((await statFile(incoming)) !== null) await applyNewPermissions(incoming);
  // Keep an owner or mode that the container or an operator has set, unless a new one was deployed.
  else await place(incoming, isGiven && own !== null ? own : next);
  if (own !== null) await setAside(to, from, log);
  await syncDirectoryOf(to);
  await place(brought);
  await syncDirectoryOf(to);
  await rename(incoming, to);
}

/** Frees the mounted path for the seed `from`. The file is deleted only if it is an unmodified seed. */
async function setAside(to: string, from: string, log: PluginContext['log']): Promise<void> {
  const brought = siblingPath(to, 'brought');
  const saved = await savedPath(to, brought);
  // This happens if a host of 0.3.0 has deployed the seed again, or if a replica has only a part of a replacement.
  const isTaken = (await statFile(saved)) !== null;
  if ((await isSame(to, brought)) || (isTaken && (await isSame(to, from)))) return await rm(to);
  if (isTaken) await rename(saved, `${saved}.${randomBytes(4).toString('hex')}`);
  await rename(to, saved);
  log.info('docker.file-replaced', { file: to, former: saved });
}

/** Returns where the file that belongs to a seed is kept while another seed is deployed. */
async function savedPath(to: string, seed: string): Promise<string> {
  return `${siblingPath(to, 'replaced')}.${hash('sha256', await readFile(seed)).slice(0, 12)}`;
}

async function syncDirectoryOf(path: string): Promise<void> {
  await using directory = await open(dirname(path));
  // Some network file systems cannot sync a directory.
  await orNull(directory.sync(), ['EINVAL']);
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
