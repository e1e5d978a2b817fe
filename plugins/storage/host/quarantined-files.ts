/** Reads the files of quarantined data. No path may leave its directory, so symbolic links are never followed. */
import { constants, type Stats } from 'node:fs';
import { lstat, open, opendir, readlink, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { FileEntry } from '../operations/storage-answers.ts';
import { startProgram } from '../../../daemon/system/start-program.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';

const entriesMax = 10_000;
const errorCharsMax = 500;

/** Lists a directory by name, or a single other entry. `root` is the quarantined directory, and `path` is relative to it. */
export async function listFiles(
  root: string,
  path: string,
): Promise<{ readonly entries: readonly FileEntry[]; readonly isCut: boolean }> {
  const { full, stats } = await resolveInside(root, path);
  if (!stats.isDirectory()) return { entries: [await entryOf(Buffer.from(full))], isCut: false };
  const entries: FileEntry[] = [];
  // Latin-1 keeps the bytes of names that are not valid UTF-8.
  for await (const { name } of await opendir(full, { encoding: 'latin1' })) {
    entries.push(
      await entryOf(Buffer.concat([Buffer.from(`${full}/`), Buffer.from(name, 'latin1')])),
    );
    if (entries.length > entriesMax) break;
  }
  const sorted = entries.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return { entries: sorted.slice(0, entriesMax), isCut: entries.length > entriesMax };
}

export async function* readFileIn(root: string, path: string): AsyncIterable<Buffer> {
  const { full, stats } = await resolveInside(root, path);
  if (stats.isSymbolicLink()) throw await linkError(full);
  if (!stats.isFile()) throw new Error('it is not a regular file');
  await using file = await open(full, constants.O_RDONLY | constants.O_NOFOLLOW);
  yield* file.createReadStream({ autoClose: false });
}

/** Yields a tar archive of a directory's contents, or of a single other entry. */
export async function* archiveIn(root: string, path: string): AsyncIterable<Buffer> {
  const { full, stats } = await resolveInside(root, path);
  const from = stats.isDirectory() ? full : dirname(full);
  const member = stats.isDirectory() ? '.' : `./${basename(full)}`;
  const options = ['--create', '--sparse', '--numeric-owner', '--no-unquote', '--file=-'];
  const { child: tar, ended } = startProgram('tar', [...options, member], { cwd: from });
  try {
    yield* tar.stdout;
    const { code, stderr } = await ended;
    if (code !== 0) throw new Error(`tar failed: ${stderr.slice(0, errorCharsMax).trim()}`);
  } finally {
    tar.kill('SIGKILL');
  }
}

async function resolveInside(
  root: string,
  path: string,
): Promise<{ readonly full: string; readonly stats: Stats }> {
  const names = path.split('/').filter((name) => name !== '' && name !== '.');
  if (names.includes('..')) throw new Error('the path must not contain ..');
  // With snapshots, the quarantined directory itself is a link that Trellis made.
  let full = await realpath(root);
  let stats = await lstat(full);
  for (const name of names) {
    if (stats.isSymbolicLink()) throw await linkError(full);
    full = join(full, name);
    const found = await orNull(lstat(full), ['ENOENT', 'ENOTDIR']);
    if (found === null) throw new Error('no such file or directory');
    stats = found;
  }
  return { full, stats };
}

async function linkError(link: string): Promise<Error> {
  const target = await readlink(link);
  return new Error(`${basename(link)} is a symbolic link to ${target}, and links are not followed`);
}

async function entryOf(path: Buffer): Promise<FileEntry> {
  const stats = await lstat(path);
  return {
    name: basename(path.toString()),
    type: typeOf(stats),
    bytes: stats.size,
    mode: (stats.mode & 0o7777).toString(8),
    owner: `${stats.uid}:${stats.gid}`,
    modifiedAt: stats.mtime.toJSON() ?? '',
    ...(stats.isSymbolicLink() && { target: await readlink(path) }),
  };
}

function typeOf(stats: Stats): FileEntry['type'] {
  if (stats.isFile()) return 'file';
  if (stats.isDirectory()) return 'directory';
  return stats.isSymbolicLink() ? 'link' : 'other';
}
