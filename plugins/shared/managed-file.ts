/** Writes files that Trellis manages on this host and detects manual changes to them. Symbolic links are never followed. */
import { randomBytes } from 'node:crypto';
import { constants, type Stats } from 'node:fs';
import { lstat, open, readFile, rename, rm, type FileHandle } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { PluginContext } from '../api.ts';
import type { DesiredFile } from '../files-api.ts';
import { hostError } from './host-error.ts';
import { orNull } from '../../daemon/base/system-calls.ts';

/** Everything needed to write a file. It is gathered first, so that a failure leaves the existing file untouched. */
export interface Writable {
  readonly bytes: Uint8Array;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** If set, a file whose owner cannot be changed is still written. */
  readonly onOwnerError?: (error: unknown) => void;
}

type Sources = Pick<PluginContext, 'blobs' | 'secrets'>;

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;

/**
 * Gathers a file's content and owner. Rejects with BLOB_UNAVAILABLE, or with CONFLICT if the owner does not exist on
 * this host or a secret is missing.
 */
export async function writableOf(
  { name, content, mode, owner }: DesiredFile,
  sources: Sources,
): Promise<Writable> {
  const bytes = await bytesOf(content, sources);
  // A daemon that is not root cannot give files to other users.
  const own = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  if (own.uid !== 0) return { bytes, mode, ...own };
  const [user = 'root', group = 'root'] = owner.split(':');
  const [uid, gid] = await Promise.all([idOf(user, 'passwd'), idOf(group, 'group')]);
  if (uid !== null && gid !== null) return { bytes, mode, uid, gid };
  const reason = `the owner ${owner} of file ${name} does not exist on this host`;
  throw hostError(reason, 'create the user, or use a numeric ID');
}

async function bytesOf(
  content: DesiredFile['content'],
  { blobs, secrets }: Sources,
): Promise<Uint8Array> {
  if ('text' in content) return Buffer.from(content.text);
  if ('blob' in content) return await readFile(await blobs.fetch(content.blob, {}));
  return secrets!.contentOf(content);
}

async function idOf(name: string, list: 'passwd' | 'group'): Promise<number | null> {
  if (name === 'root') return 0;
  if (/^\d+$/.test(name)) return Number(name);
  const lines = (await readFile(`/etc/${list}`, 'utf8')).split('\n');
  const id = lines.find((line) => line.startsWith(`${name}:`))?.split(':')[2];
  return id === undefined ? null : Number(id);
}

/** Returns a path's status without following links, or null if it does not exist. */
export async function statOf(path: string): Promise<Stats | null> {
  return await orNull(lstat(path), ['ENOENT', 'ENOTDIR']);
}

/** Writes a file atomically, so that readers see either the old or the new content. */
export async function writeByRename(path: string, wanted: Writable): Promise<void> {
  const temp = join(dirname(path), `.trellis-${randomBytes(6).toString('hex')}`);
  try {
    await fillAndClose(await open(temp, 'wx', 0o600), wanted);
    await rename(temp, path);
  } finally {
    await rm(temp, { force: true });
  }
}

/** Rewrites a file in place. A single-file bind mount needs this, because the container keeps seeing the original inode. */
export async function writeInPlace(path: string, wanted: Writable): Promise<void> {
  await fillAndClose(await open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK), wanted);
}

/** Writes first and truncates afterward, so that readers never see an empty file. */
async function fillAndClose(handle: FileHandle, wanted: Writable): Promise<void> {
  const { bytes, mode, uid, gid, onOwnerError } = wanted;
  await using file = handle;
  await file.chown(uid, gid).catch(onOwnerError);
  await file.chmod(mode);
  for (let at = 0; at < bytes.length;)
    at += (await file.write(bytes, at, bytes.length - at, at)).bytesWritten;
  await file.truncate(bytes.length);
  await file.sync();
}

/** Returns how a file differs from the desired one, as a phrase that completes 'it …', or null if it matches. */
export async function driftOf(path: string, wanted: Writable): Promise<string | null> {
  const found = await statOf(path);
  if (found === null) return 'was removed';
  if (!found.isFile()) return 'was not a regular file';
  if (found.size !== wanted.bytes.length) return 'had different content';
  const bytes = await readFile(path, { flag: O_RDONLY | O_NOFOLLOW | O_NONBLOCK });
  if (!bytes.equals(wanted.bytes)) return 'had different content';
  const mode = found.mode & 0o7777;
  if (mode !== wanted.mode) return `had mode ${mode.toString(8)}`;
  const isOwned = found.uid === wanted.uid && found.gid === wanted.gid;
  return isOwned ? null : `was owned by ${found.uid}:${found.gid}`;
}

/** Caches which files were found intact, so that they are only read again after they are modified. */
export class Verified {
  readonly #marks = new Map<string, string>();

  /** Runs `check`, unless the file is unchanged since `check` last returned null. */
  async drift(
    path: string,
    hash: string,
    check: () => Promise<string | null>,
  ): Promise<string | null> {
    const found = await statOf(path);
    const mark = found === null ? null : `${hash} ${found.ino} ${found.size} ${found.ctimeMs}`;
    if (mark !== null && this.#marks.get(path) === mark) return null;
    const drift = await check();
    if (drift === null && mark !== null) this.#marks.set(path, mark);
    else this.#marks.delete(path);
    return drift;
  }

  forget(path: string): void {
    for (const known of this.#marks.keys())
      if (known === path || known.startsWith(`${path}/`)) this.#marks.delete(known);
  }
}
