/** `btrfs send` and `btrfs receive`. The stream is one line of JSON. */
import { join } from 'node:path';
import type { Inode } from '../file-system.ts';
import { current, systemError } from '../kernel.ts';
import { Subvolume } from './subvolume.ts';

interface Change extends Pick<Inode, 'kind' | 'mode' | 'uid' | 'gid' | 'mtimeMs'> {
  readonly path: string;
  /** How much of the parent's file stays, so that a wrong parent gives wrong data, as it does in btrfs. */
  readonly keptBytes: number;
  readonly added: string;
  /** Whether only the modification time differs from the parent. */
  readonly isTimeOnly: boolean;
}

export interface Stream {
  readonly name: string;
  readonly uuid: string;
  readonly parentUuid: string | null;
  readonly removed: readonly string[];
  readonly changes: readonly Change[];
}

export function makeStream(name: string, snapshot: Subvolume, parent: Subvolume | null): Stream {
  if (!snapshot.isReadOnly || parent?.isReadOnly === false)
    throw systemError('ERROR', 'subvolume is not read-only');
  const [before, after] = [filesOf(parent), filesOf(snapshot)];
  const isKept = (path: string): boolean => before.get(path)?.ino === after.get(path)?.ino;
  // A copy is known by the UUID of its original, so that it can be sent back or passed on.
  const uuidOf = ({ receivedUuid, uuid }: Subvolume): string => receivedUuid ?? uuid;
  const removed = [...before.keys()].filter((path) => !isKept(path));
  const isReplaced = (path: string): boolean => removed.some((one) => path.startsWith(`${one}/`));
  return {
    name,
    uuid: uuidOf(snapshot),
    parentUuid: parent === null ? null : uuidOf(parent),
    removed,
    changes: [...after].flatMap(([path, inode]) =>
      changeOf(path, inode, isKept(path) && !isReplaced(path) ? before.get(path) : undefined),
    ),
  };
}

/** Creates the stream's snapshot in a directory. */
export function applyStream(
  { name, uuid, parentUuid, removed, changes }: Stream,
  into: string,
): void {
  const [{ files }, root] = [current().machine, join(into, name)];
  const btrfs = files.directory(into).subvolume?.btrfs;
  if (btrfs === undefined) throw systemError('ERROR', `${into} is not on btrfs`);
  const all = btrfs.list().map(([, one]) => one);
  const parent =
    parentUuid === null
      ? undefined
      : (all.find((one) => one.receivedUuid === parentUuid) ??
        all.find((one) => one.uuid === parentUuid));
  if (parentUuid !== null && parent === undefined)
    throw systemError('ERROR', 'cannot find parent subvolume');
  if (files.find(root) !== null) throw systemError('ERROR', `creating ${name} failed: File exists`);
  const received = new Subvolume(btrfs, btrfs.nextId++, parent);
  files.link(root, received.root);
  for (const path of removed) files.remove(join(root, path));
  for (const { path, kind, keptBytes, added, mode, uid, gid, mtimeMs } of changes) {
    const inode = files.find(join(root, path), false) ?? files.create(join(root, path), kind);
    const parts = [inode.data.subarray(0, keptBytes), Buffer.from(added, 'latin1')];
    if (keptBytes !== inode.data.length || added !== '') files.write(inode, Buffer.concat(parts));
    files.setAttributes(inode, { mode, uid, gid, mtimeMs });
  }
  Object.assign(received, { receivedUuid: uuid, isReadOnly: true });
}

function filesOf(subvolume: Subvolume | null): ReadonlyMap<string, Inode> {
  if (subvolume === null) return new Map();
  return new Map([['', subvolume.root], ...current().machine.files.below(subvolume.root)]);
}

function changeOf(path: string, inode: Inode, old: Inode | undefined): readonly Change[] {
  const { kind, data, mode, uid, gid, mtimeMs } = inode;
  // A file that was written again has other blocks, even if its content is the same.
  const isTimeOnly = old?.data === data && old.mode === mode && old.uid === uid && old.gid === gid;
  if (isTimeOnly && old.mtimeMs === mtimeMs) return [];
  const isAppended = old?.data.equals(data.subarray(0, old.data.length)) === true;
  const keptBytes = isAppended ? old.data.length : 0;
  const added = data.toString('latin1', keptBytes);
  return [{ path, kind, mode, uid, gid, mtimeMs, keptBytes, added, isTimeOnly }];
}
