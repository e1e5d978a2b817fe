/** Simulates rsync as a sender, as a receiver behind the relay script, and for local copies. */
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Inode } from './file-system.ts';
import { current } from './kernel.ts';
import type { Invocation } from './programs.ts';

export interface Entry extends Pick<Inode, 'kind' | 'mode' | 'mtimeMs'> {
  readonly path: string;
  readonly data: string;
}

const [relayIn, relayOut] = [3, 4];
const remoteCommand = 'active rsync --server --sender -lHogDtpAXrSe.iLsfxC --numeric-ids . /';
const [fileErrorExit, streamErrorExit, partialExit] = [11, 12, 23];

export async function rsync(invocation: Invocation): Promise<number | string> {
  const { args } = invocation;
  const [from = '', to = ''] = args.slice(-2);
  if (args.includes('--sender')) {
    const entries = listFiles(to);
    invocation.pipe(1).write(JSON.stringify(entries ?? []));
    return entries === null ? partialExit : 0;
  }
  if (args.includes('--dry-run')) return differences(from, to);
  if (!args.includes('-e')) return updateFiles(to, listFiles(from), args);
  invocation.pipe(relayOut).end(`${remoteCommand.replaceAll(' ', '\n')}\n\n`);
  const received = await text(invocation.pipe(relayIn)).catch(() => '');
  return received === '' ? streamErrorExit : updateFiles(to, JSON.parse(received) as Entry[], args);
}

/** Lists the files that a copy by checksum would change. */
function differences(from: string, to: string): number | string {
  const [wanted, found] = [listFiles(from), listFiles(to) ?? []];
  if (wanted === null) return partialExit;
  const missingIn = (others: readonly Entry[]) => (entry: Entry) =>
    !others.some(({ path, data }) => path === entry.path && data === entry.data);
  const differing = [...wanted.filter(missingIn(found)), ...found.filter(missingIn(wanted))];
  return [...new Set(differing.map(({ path }) => `${path}\n`))].join('');
}

export function listFiles(root: string, { files } = current().machine): readonly Entry[] | null {
  const directory = files.find(root);
  if (directory === null) return null;
  return [...files.below(directory)].map(([path, { kind, mode, mtimeMs, data }]) => ({
    path,
    kind,
    mode,
    mtimeMs,
    data: data.toString('latin1'),
  }));
}

export function updateFiles(
  root: string,
  entries: readonly Entry[] | null,
  args: readonly string[] = [],
): number {
  if (entries === null) return partialExit;
  const { files } = current().machine;
  const trustsTimes = !args.includes('--ignore-times') && !args.includes('--checksum');
  const wanted = new Set(entries.map(({ path }) => path));
  try {
    for (const [path] of files.below(files.makeDirectories(root)))
      if (!wanted.has(path)) files.remove(join(root, path));
    for (const { path, kind, mode, mtimeMs, data } of entries) {
      const inode = files.find(join(root, path), false) ?? files.create(join(root, path), kind);
      const isSame = trustsTimes && inode.mtimeMs === mtimeMs && inode.data.length === data.length;
      if (kind !== 'directory' && !isSame) files.write(inode, Buffer.from(data, 'latin1'));
      Object.assign(inode, { mode, mtimeMs });
    }
    return 0;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return fileErrorExit;
  }
}
