/** `node:fs` on the current machine's files. The repository itself is readable, as an installed release would be. */
import * as real from 'node:fs';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import type { FileSystem, Inode } from '../file-system.ts';
import { current, systemError, type SimProcess } from '../kernel.ts';
import { repository } from '../module-hooks.ts';

export const { constants } = real;

export type Path = string | Buffer | URL;
type Encoding = BufferEncoding | { readonly encoding?: BufferEncoding | null } | undefined;
type WriteOptions = string | { readonly flag?: string; readonly mode?: number };

interface OpenFile {
  readonly inode: Inode;
  readonly isAppending: boolean;
  position: number;
}

const repositoryPath = fileURLToPath(repository);
const descriptors = new WeakMap<SimProcess, Map<number, OpenFile>>();
const typeBits = { file: 0o100000, directory: 0o040000, link: 0o120000 };
const [blockBytes, diskBlocks] = [4_096, 10_000_000];
const [tmpfsType, ext4Type, btrfsType] = [0x01021994, 0xef53, 0x9123683e];
let nextDescriptor = 3;

function files(): FileSystem {
  return current().machine.files;
}

function openFiles(): Map<number, OpenFile> {
  if (!descriptors.has(current())) descriptors.set(current(), new Map());
  return descriptors.get(current())!;
}

function nameOf(path: Path): string {
  return path instanceof URL ? fileURLToPath(path) : resolve('/', path.toString());
}

function isInstalled(path: Path | number): boolean {
  return typeof path !== 'number' && nameOf(path).startsWith(repositoryPath);
}

function opened(descriptor: number): OpenFile {
  const file = openFiles().get(descriptor);
  if (file === undefined) throw systemError('EBADF', 'bad file descriptor');
  return file;
}

export function inodeOf(path: Path | number): Inode {
  return typeof path === 'number' ? opened(path).inode : files().get(nameOf(path));
}

function contentOf({ data, kind, isUnreadable }: Inode): Buffer {
  if (kind === 'directory') throw systemError('EISDIR', 'is a directory');
  if (isUnreadable) throw systemError('EIO', 'i/o error, read');
  return data;
}

class Entry {
  readonly #kind: Inode['kind'];

  constructor({ kind }: Inode) {
    this.#kind = kind;
  }

  isFile(): boolean {
    return this.#kind === 'file';
  }

  isDirectory(): boolean {
    return this.#kind === 'directory';
  }

  isSymbolicLink(): boolean {
    return this.#kind === 'link';
  }
}

function statsOf(inode: Inode, options?: { readonly bigint?: boolean }): Entry {
  const number = options?.bigint === true ? BigInt : Number;
  const nanoseconds = (ms: number): bigint => BigInt(Math.floor(ms * 1_000)) * 1_000n;
  const { ino, uid, gid, mtimeMs, ctimeMs, birthMs, size } = inode;
  return Object.assign(new Entry(inode), {
    dev: number(inode.subvolume?.device ?? 1),
    ino: number(ino),
    nlink: number(1),
    mode: number(typeBits[inode.kind] | inode.mode),
    uid: number(uid),
    gid: number(gid),
    size: number(size),
    blocks: number(Math.ceil(size / 512)),
    mtimeMs,
    ctimeMs,
    birthtimeMs: birthMs,
    mtime: new Date(mtimeMs),
    ctime: new Date(ctimeMs),
    mtimeNs: nanoseconds(mtimeMs),
    ctimeNs: nanoseconds(ctimeMs),
    birthtimeNs: nanoseconds(birthMs),
  });
}

type StatOptions = { readonly bigint?: boolean; readonly throwIfNoEntry?: boolean };

export function statSync(path: Path | number, options?: StatOptions): object | undefined {
  if (isInstalled(path)) return real.statSync(path as Path, options);
  if (options?.throwIfNoEntry === false && !existsSync(path as Path)) return undefined;
  return statsOf(inodeOf(path), options);
}

export function lstatSync(path: Path, options?: StatOptions): object | undefined {
  if (options?.throwIfNoEntry === false && !existsSync(path)) return undefined;
  return statsOf(files().get(nameOf(path), false), options);
}

export function statfsSync(path: Path): object {
  const { isVolatile, subvolume } = inodeOf(path);
  if (subvolume !== null) {
    const { sizeBytes, freeBytes } = subvolume.btrfs;
    const [blocks, bavail] = [sizeBytes, freeBytes].map((one) => Math.floor(one / blockBytes));
    return {
      type: btrfsType,
      bsize: blockBytes,
      blocks,
      bfree: bavail,
      bavail,
      files: 0,
      ffree: 0,
    };
  }
  const free = files().isFull && !isVolatile ? 0 : diskBlocks / 2;
  const inodes = { files: diskBlocks, ffree: diskBlocks };
  return {
    type: isVolatile ? tmpfsType : ext4Type,
    bsize: blockBytes,
    blocks: diskBlocks,
    bfree: free,
    bavail: free,
    ...inodes,
  };
}

export function existsSync(path: Path): boolean {
  return isInstalled(path) ? real.existsSync(path) : files().find(nameOf(path)) !== null;
}

export function accessSync(path: Path): void {
  inodeOf(path);
}

export function readFileSync(path: Path | number, options?: Encoding): string | Buffer {
  const encoding = typeof options === 'string' ? options : options?.encoding;
  if (isInstalled(path)) return real.readFileSync(path, { encoding: encoding ?? null });
  const data = contentOf(inodeOf(path));
  return encoding == null ? Buffer.from(data) : data.toString(encoding);
}

export function createReadStream(path: Path, options?: { readonly start?: number }): Readable {
  function* chunks(): Generator<Buffer> {
    yield Buffer.from(readFileSync(path)).subarray(options?.start);
  }
  return Readable.from(chunks(), { objectMode: false });
}

export function writeFileSync(
  path: Path | number,
  data: string | Uint8Array,
  options: WriteOptions = {},
): void {
  if (typeof path === 'number') return void writeSync(path, data);
  const { flag = 'w', mode } = typeof options === 'string' ? {} : options;
  const descriptor = openSync(path, flag, mode);
  try {
    writeSync(descriptor, data);
  } finally {
    closeSync(descriptor);
  }
}

export function appendFileSync(path: Path | number, data: string | Uint8Array): void {
  writeFileSync(path, data, { flag: 'a' });
}

function flagsOf(flags: string | number): number {
  if (typeof flags === 'number') return flags;
  const { O_CREAT, O_TRUNC, O_APPEND, O_EXCL } = real.constants;
  const base = { w: O_CREAT | O_TRUNC, a: O_CREAT | O_APPEND }[flags[0]!] ?? 0;
  return flags.includes('x') ? base | O_EXCL : base;
}

export function openSync(path: Path, flags: string | number = 'r', mode = 0o644): number {
  const has = (flag: number): boolean => (flagsOf(flags) & flag) !== 0;
  const { O_CREAT, O_TRUNC, O_APPEND, O_EXCL } = real.constants;
  const name = nameOf(path);
  if (has(O_EXCL) || (has(O_CREAT) && files().find(name) === null))
    files().create(name, 'file').mode = mode;
  const inode = files().get(name);
  if (has(O_TRUNC)) files().write(inode, Buffer.alloc(0));
  openFiles().set(nextDescriptor, { inode, isAppending: has(O_APPEND), position: 0 });
  return nextDescriptor++;
}

export function closeSync(descriptor: number): void {
  openFiles().delete(descriptor);
}

export function readSync(
  descriptor: number,
  buffer: Uint8Array,
  offset = 0,
  length = buffer.length - offset,
  position: number | null = null,
): number {
  const file = opened(descriptor);
  const start = position ?? file.position;
  const bytes = contentOf(file.inode).subarray(start, start + length);
  buffer.set(bytes, offset);
  if (position === null) file.position += bytes.length;
  return bytes.length;
}

export function writeSync(
  descriptor: number,
  data: string | Uint8Array,
  offset = 0,
  length?: number,
  position: number | null = null,
): number {
  const file = opened(descriptor);
  const end = length === undefined ? undefined : offset + length;
  const bytes = typeof data === 'string' ? Buffer.from(data) : data.subarray(offset, end);
  const before = file.inode.data;
  const start = file.isAppending ? before.length : (position ?? file.position);
  const size = Math.max(before.length, start + bytes.length);
  // Snapshots share the buffers of files.
  const isInPlace = size === before.length && file.inode.subvolume === null;
  files().write(file.inode, isInPlace ? before : Buffer.concat([before], size));
  file.inode.data.set(bytes, start);
  if (position === null) file.position = start + bytes.length;
  return bytes.length;
}

export function truncateSync(path: Path | number, length = 0): void {
  const inode = inodeOf(path);
  const after = Buffer.alloc(length);
  inode.data.copy(after);
  files().write(inode, after);
}

export function ftruncateSync(descriptor: number, length?: number): void {
  truncateSync(descriptor, length);
}

export function fstatSync(descriptor: number, options?: StatOptions): object {
  return statsOf(opened(descriptor).inode, options);
}

export function fsyncSync(descriptor: number): void {
  opened(descriptor);
}

export function fdatasync(_descriptor: number, done: (error: null) => void): void {
  setTimeout(done, 1, null);
}

export function mkdirSync(path: Path, options?: { recursive?: boolean; mode?: number }): void {
  const name = nameOf(path);
  if (options?.recursive === true && files().find(name)?.kind === 'directory') return;
  const made =
    options?.recursive === true ? files().makeDirectories(name) : files().create(name, 'directory');
  made.mode = options?.mode ?? made.mode;
}

export function mkdtempSync(prefix: string): string {
  const path = prefix + current().kernel.random.uint32().toString(36);
  mkdirSync(path);
  return path;
}

export function readdirSync(
  path: Path,
  options?: { withFileTypes?: boolean; encoding?: string; recursive?: boolean },
): unknown[] {
  if (isInstalled(path)) return real.readdirSync(path, options as never);
  const parentPath = nameOf(path);
  const directory = files().directory(parentPath);
  const entries = options?.recursive === true ? files().below(directory) : directory.entries;
  return Array.from(entries, ([text, inode]) => {
    const name = options?.encoding === 'buffer' ? Buffer.from(text) : text;
    if (options?.withFileTypes !== true) return name;
    return Object.assign(new Entry(inode), { name, parentPath });
  });
}

export function renameSync(from: Path, to: Path): void {
  files().rename(nameOf(from), nameOf(to));
}

export function rmSync(path: Path, options?: { force?: boolean; recursive?: boolean }): void {
  const name = nameOf(path);
  if (options?.force === true && files().find(name, false) === null) return;
  if (files().get(name, false).kind === 'directory' && options?.recursive !== true)
    throw systemError('ERR_FS_EISDIR', `is a directory, '${name}'`);
  const { data, isOnDisk } = files().get(name, false);
  if (isOnDisk) files().freeBytes += data.length;
  files().remove(name);
}

export function unlinkSync(path: Path): void {
  rmSync(path);
}

export function rmdirSync(path: Path): void {
  const name = nameOf(path);
  if (files().isMountPoint(name)) throw systemError('EBUSY', `resource busy or locked, '${name}'`);
  if (files().directory(name).entries.size > 0)
    throw systemError('ENOTEMPTY', `directory not empty, '${name}'`);
  files().remove(name);
}

export function linkSync(from: Path, to: Path): void {
  if (existsSync(to)) throw systemError('EEXIST', `file exists, '${nameOf(to)}'`);
  files().link(nameOf(to), inodeOf(from));
}

export function copyFileSync(from: Path, to: Path): void {
  writeFileSync(to, readFileSync(from));
}

export function symlinkSync(target: Path, path: Path): void {
  files().create(nameOf(path), 'link').data = Buffer.from(target.toString());
}

export function readlinkSync(path: Path): string {
  const { kind, data } = files().get(nameOf(path), false);
  if (kind !== 'link') throw systemError('EINVAL', `not a link, '${nameOf(path)}'`);
  return data.toString();
}

export function realpathSync(path: Path): string {
  return isInstalled(path) ? nameOf(path) : files().realPath(nameOf(path));
}

realpathSync.native = realpathSync;

export function chmodSync(path: Path | number, mode: number): void {
  files().setAttributes(inodeOf(path), { mode: mode & 0o7777 });
}

export function chownSync(path: Path | number, uid: number, gid: number): void {
  files().setAttributes(inodeOf(path), { uid, gid });
}

export function utimesSync(path: Path, _accessed: unknown, modified: number | Date): void {
  const mtimeMs = typeof modified === 'number' ? modified * 1_000 : modified.getTime();
  files().setAttributes(inodeOf(path), { mtimeMs });
}
