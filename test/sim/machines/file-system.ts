/** A machine's files, in memory. Every write is durable at once; `../sim-storage.ts` simulates torn and lost writes. */
import { basename, dirname } from 'node:path';
import type { Subvolume } from './btrfs/subvolume.ts';
import { systemError } from './kernel.ts';

const empty = Buffer.alloc(0);
const noCovers: readonly Inode[] = [];
const linksMax = 16;
const noSpace = (): Error => systemError('ENOSPC', 'no space left on device');
const busy = (path: string): Error => systemError('EBUSY', `resource busy or locked, '${path}'`);

export class Inode {
  readonly kind: 'file' | 'directory' | 'link';
  readonly ino: number;
  /** Whether the file is in memory, so that a full disk does not affect it. */
  isVolatile: boolean;
  /** The btrfs subvolume that contains the file, or null if it is not on btrfs. */
  subvolume: Subvolume | null = null;
  /** The directories that are mounted on this one. The last one is visible. */
  covers: readonly Inode[] = noCovers;
  readonly birthMs: number;
  readonly entries = new Map<string, Inode>();
  /** A file's content or a link's target. */
  data: Buffer = empty;
  /** The size that `fallocate` has given the file, without storing its zeros. */
  allocatedBytes = 0;
  /** Whether reading fails, as on a bad sector, until the file is emptied or replaced. */
  isUnreadable = false;
  mode: number;
  uid = 0;
  gid = 0;
  mtimeMs: number;
  ctimeMs: number;

  constructor(kind: Inode['kind'], ino: number, nowMs: number, isVolatile: boolean) {
    this.kind = kind;
    this.ino = ino;
    this.isVolatile = isVolatile;
    this.mode = kind === 'file' ? 0o644 : 0o755;
    this.birthMs = this.mtimeMs = this.ctimeMs = nowMs;
  }

  /** Whether the file takes space from the machine's disk. A btrfs image file has reserved its own. */
  get isOnDisk(): boolean {
    return !this.isVolatile && this.subvolume === null;
  }

  get size(): number {
    return Math.max(this.data.length, this.allocatedBytes);
  }
}

export class FileSystem {
  readonly root: Inode;
  /** Zero when the disk is filled. Deleting a file makes its space available again. */
  freeBytes = Number.POSITIVE_INFINITY;
  readonly #wallMs: () => number;
  #nextIno = 2;

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
    this.root = new Inode('directory', 1, wallMs(), false);
  }

  get isFull(): boolean {
    return Number.isFinite(this.freeBytes);
  }

  set isFull(isFull: boolean) {
    this.freeBytes = isFull ? 0 : Number.POSITIVE_INFINITY;
  }

  /** Returns the file at a path, or null. With `isFollowed`, a symbolic link at the end of the path is resolved. */
  find(path: string, isFollowed = true): Inode | null {
    return this.#walk(path, isFollowed, 0)?.inode ?? null;
  }

  get(path: string, isFollowed = true): Inode {
    const inode = this.find(path, isFollowed);
    if (inode === null) throw systemError('ENOENT', `no such file or directory, '${path}'`);
    return inode;
  }

  realPath(path: string): string {
    this.get(path);
    return `/${this.#walk(path, true, 0)!.names.join('/')}`;
  }

  directory(path: string): Inode {
    const inode = this.get(path);
    if (inode.kind !== 'directory') throw systemError('ENOTDIR', `not a directory, '${path}'`);
    return inode;
  }

  create(path: string, kind: Inode['kind']): Inode {
    const parent = this.directory(dirname(path));
    if (parent.entries.has(basename(path))) throw systemError('EEXIST', `file exists, '${path}'`);
    if (this.freeBytes === 0 && parent.isOnDisk) throw noSpace();
    const inode = this.#newInode(kind, parent);
    this.link(path, inode);
    return inode;
  }

  /** Creates a directory and its parents if they are missing. */
  makeDirectories(path: string): Inode {
    const found = this.find(path);
    if (found?.kind === 'directory') return found;
    if (found === null) this.makeDirectories(dirname(path));
    return this.create(path, 'directory');
  }

  /** Creates or replaces a file, along with its directory. */
  put(path: string, content: string | Uint8Array): Inode {
    this.makeDirectories(dirname(path));
    const inode = this.find(path) ?? this.create(path, 'file');
    this.write(inode, Buffer.from(content));
    return inode;
  }

  symlink(path: string, target: string): void {
    this.makeDirectories(dirname(path));
    this.create(path, 'link').data = Buffer.from(target);
  }

  write(inode: Inode, data: Buffer): void {
    if (inode.kind === 'directory') throw systemError('EISDIR', 'is a directory');
    inode.subvolume?.change(data.length - inode.size);
    const addedBytes = inode.isOnDisk ? Math.max(0, data.length - inode.data.length) : 0;
    if (addedBytes > this.freeBytes) {
      inode.data = Buffer.concat(
        [inode.data, data.subarray(inode.data.length)],
        inode.data.length + this.freeBytes,
      );
      this.freeBytes = 0;
      throw noSpace();
    }
    this.freeBytes -= addedBytes;
    inode.data = data;
    if (data.length === 0) inode.isUnreadable = false;
    this.#touch(inode);
  }

  /** Reserves space for a file, as `fallocate` does. */
  allocate(inode: Inode, bytes: number): void {
    if (bytes <= inode.size) return;
    if (inode.isOnDisk && this.isFull) throw noSpace();
    inode.subvolume?.change(bytes - inode.size);
    inode.allocatedBytes = bytes;
  }

  setAttributes(
    inode: Inode,
    values: Partial<Pick<Inode, 'mode' | 'uid' | 'gid' | 'mtimeMs'>>,
  ): void {
    inode.subvolume?.change();
    Object.assign(inode, values);
  }

  /** Appends to a file in a directory that a process has open, wherever that directory is now. */
  append(directory: Inode, name: string, text: string): void {
    if (!directory.entries.has(name)) {
      this.#touch(directory);
      directory.entries.set(name, this.#newInode('file', directory));
    }
    const file = directory.entries.get(name)!;
    this.write(file, Buffer.concat([file.data, Buffer.from(text)]));
  }

  link(path: string, inode: Inode): void {
    const parent = this.directory(dirname(path));
    this.#touch(parent);
    parent.entries.set(basename(path), inode);
  }

  /** Removes a file, or a directory with all its content. Does nothing if it is missing. */
  remove(path: string): void {
    const parent = this.find(dirname(path));
    if (parent !== null) this.#remove(parent, basename(path));
  }

  /** Whether a file system is mounted at exactly this path. */
  isMountPoint(path: string): boolean {
    return (this.find(dirname(path))?.entries.get(basename(path))?.covers.length ?? 0) > 0;
  }

  rename(from: string, to: string): void {
    const inode = this.get(from, false);
    const replaced = this.find(to, false);
    if (replaced === inode) return;
    const [source, target] = [this.get(dirname(from)), this.get(dirname(to))];
    // Only a whole subvolume can move from one subvolume to another.
    const isMovable =
      inode === inode.subvolume?.root
        ? source.subvolume?.btrfs === target.subvolume?.btrfs
        : source.subvolume === target.subvolume;
    if (this.isMountPoint(from) || this.isMountPoint(to)) throw busy(to);
    if (!isMovable) throw systemError('EXDEV', `cross-device link not permitted, '${to}'`);
    // A directory that gets another parent must be writable.
    if (source !== target && inode.subvolume?.isReadOnly === true)
      throw systemError('EROFS', `read-only file system, rename '${from}'`);
    if (replaced !== null && replaced.entries.size > 0)
      throw systemError('ENOTEMPTY', `directory not empty, '${to}'`);
    if (replaced !== null && (replaced.kind === 'directory') !== (inode.kind === 'directory'))
      throw systemError(inode.kind === 'directory' ? 'ENOTDIR' : 'EISDIR', `rename to '${to}'`);
    this.link(to, inode);
    this.#touch(source);
    source.entries.delete(basename(from));
    inode.ctimeMs = this.#wallMs();
  }

  /** Yields everything below a directory, parents first, with paths relative to it. It does not enter mounts. */
  *below(directory: Inode, prefix = ''): Generator<readonly [string, Inode]> {
    for (const [name, inode] of directory.entries) {
      yield [prefix + name, inode];
      if (inode.kind === 'directory') yield* this.below(inode, `${prefix}${name}/`);
    }
  }

  #newInode(kind: Inode['kind'], { subvolume, isVolatile }: Inode): Inode {
    const ino = subvolume === null ? this.#nextIno++ : subvolume.nextIno++;
    return Object.assign(new Inode(kind, ino, this.#wallMs(), isVolatile), { subvolume });
  }

  /** Like `rm -r`, this empties a mounted file system before it fails at the mount point. */
  #remove(parent: Inode, name: string): void {
    const inode = parent.entries.get(name);
    if (inode === undefined) return;
    const visible = inode.covers.at(-1) ?? inode;
    for (const child of visible.entries.keys()) this.#remove(visible, child);
    if (visible !== inode) throw busy(name);
    this.#touch(parent);
    parent.entries.delete(name);
  }

  #touch(inode: Inode): void {
    inode.subvolume?.change();
    inode.mtimeMs = inode.ctimeMs = this.#wallMs();
  }

  #walk(
    path: string,
    isFollowed: boolean,
    links: number,
  ): { readonly inode: Inode; readonly names: readonly string[] } | null {
    if (links > linksMax) throw systemError('ELOOP', `too many symbolic links, '${path}'`);
    const names = path.split('/').filter((name) => name !== '' && name !== '.');
    let inode = this.root;
    for (let index = 0; index < names.length; index++) {
      const next = inode.entries.get(names[index]!);
      if (next === undefined) return null;
      if (next.kind === 'link' && (isFollowed || index < names.length - 1)) {
        const base = `file:///${names.slice(0, index + 1).join('/')}`;
        const target = new URL(next.data.toString(), base).pathname;
        return this.#walk([target, ...names.slice(index + 1)].join('/'), isFollowed, links + 1);
      }
      inode = next.covers.at(-1) ?? next;
    }
    return { inode, names };
  }
}
