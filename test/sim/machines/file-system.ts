/** A machine's files, in memory. Every write is durable at once; `../sim-storage.ts` simulates torn and lost writes. */
import { basename, dirname } from 'node:path';
import { systemError } from './kernel.ts';

const empty = Buffer.alloc(0);
const linksMax = 16;
const noSpace = (): Error => systemError('ENOSPC', 'no space left on device');

export class Inode {
  readonly kind: 'file' | 'directory' | 'link';
  readonly ino: number;
  /** Whether the file is in memory, so that a full disk does not affect it. */
  isVolatile: boolean;
  readonly birthMs: number;
  readonly entries = new Map<string, Inode>();
  /** A file's content or a link's target. */
  data: Buffer = empty;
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
    if (this.freeBytes === 0 && !parent.isVolatile) throw noSpace();
    const inode = new Inode(kind, this.#nextIno++, this.#wallMs(), parent.isVolatile);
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
    const addedBytes = inode.isVolatile ? 0 : Math.max(0, data.length - inode.data.length);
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

  /** Appends to a file in a directory that a process has open, wherever that directory is now. */
  append(directory: Inode, name: string, text: string): void {
    if (!directory.entries.has(name)) {
      directory.entries.set(
        name,
        new Inode('file', this.#nextIno++, this.#wallMs(), directory.isVolatile),
      );
      this.#touch(directory);
    }
    const file = directory.entries.get(name)!;
    this.write(file, Buffer.concat([file.data, Buffer.from(text)]));
  }

  link(path: string, inode: Inode): void {
    const parent = this.directory(dirname(path));
    parent.entries.set(basename(path), inode);
    this.#touch(parent);
  }

  /** Removes a file, or a directory with all its content. Does nothing if it is missing. */
  remove(path: string): void {
    const parent = this.find(dirname(path));
    if (parent?.entries.delete(basename(path)) === true) this.#touch(parent);
  }

  rename(from: string, to: string): void {
    const inode = this.get(from, false);
    const replaced = this.find(to, false);
    if (replaced === inode) return;
    if (replaced !== null && replaced.entries.size > 0)
      throw systemError('ENOTEMPTY', `directory not empty, '${to}'`);
    if (replaced !== null && (replaced.kind === 'directory') !== (inode.kind === 'directory'))
      throw systemError(inode.kind === 'directory' ? 'ENOTDIR' : 'EISDIR', `rename to '${to}'`);
    this.link(to, inode);
    this.remove(from);
    inode.ctimeMs = this.#wallMs();
  }

  /** Yields everything below a directory, parents first, with paths relative to it. */
  *below(directory: Inode, prefix = ''): Generator<readonly [string, Inode]> {
    for (const [name, inode] of directory.entries) {
      yield [prefix + name, inode];
      if (inode.kind === 'directory') yield* this.below(inode, `${prefix}${name}/`);
    }
  }

  #touch(inode: Inode): void {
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
      inode = next;
    }
    return { inode, names };
  }
}
