/**
 * Follows a file that is rotated to FILE.1, FILE.2 and so on, or truncated. Unread files stay open, so their lines
 * outlive their deletion. A position is an offset and the bytes before it, which end with a timestamp and thus identify
 * the file.
 */
import { closeSync, fstatSync, openSync, read, statSync } from 'node:fs';
import { promisify } from 'node:util';
import { unlessGone } from '../../../daemon/base/system-calls.ts';

/** Larger than any entry of the engine: 16 KiB, with each byte escaped. */
const chunkBytes = 128 << 10;
const markBytes = 24;
const filesMax = 32;
const lineFeed = 0x0a;

interface OpenFile {
  readonly fd: number;
  readonly inode: number;
  /** Whether files between the previous one and this one may have been deleted unseen. */
  followsGap: boolean;
}

export class RotatedFile {
  /** Set when lines may have been lost. The reader resets it. */
  hasGap = false;
  readonly #path: string;
  /** Oldest first. The position is in the first one. */
  readonly #files: OpenFile[] = [];
  #offset = 0;
  #mark = Buffer.alloc(0);
  #isInLine = false;
  #isResuming: boolean;

  constructor(path: string, position: string | undefined) {
    this.#path = path;
    this.#isResuming = position !== undefined;
    const [offset = 0, mark = ''] = position?.split(' ') ?? [];
    [this.#offset, this.#mark] = [Number(offset), Buffer.from(mark, 'base64')];
  }

  get position(): string {
    return `${this.#offset} ${this.#mark.toString('base64')}`;
  }

  get isOpen(): boolean {
    return this.#files.length > 0;
  }

  /** Whether the position is in an older file. */
  get isRotated(): boolean {
    return this.#files.length > 1;
  }

  /** Opens new files, and returns the number of unread bytes. It is at least 1 if the position must be checked. */
  refresh(): number {
    const current = statSync(this.#path, { throwIfNoEntry: false });
    if (current !== undefined && current.ino !== this.#files.at(-1)?.inode) this.#openNewFiles();
    if (!this.isOpen) return 0;
    const sizes = this.#files.map(({ fd, inode }) =>
      inode === current?.ino ? current.size : fstatSync(fd).size,
    );
    const unread = sizes.reduce((sum, size) => sum + size) - this.#offset;
    return unread === 0 && !this.#isResuming ? 0 : Math.max(1, unread);
  }

  /** Returns the next complete lines, or null if there are none. */
  async next(): Promise<readonly string[] | null> {
    if (this.#isResuming) await this.#resume();
    for (let file = this.#files[0]; file !== undefined; file = this.#files[0]) {
      const isLast = this.#files.length === 1;
      const data = await this.#readAtPosition(file);
      if (data === null) {
        this.hasGap = true;
        this.#seek(0, 0);
        continue;
      }
      // A power failure can leave a long run of zeros without a line feed.
      const end = data.lastIndexOf(lineFeed) + 1 || (data.length === chunkBytes ? chunkBytes : 0);
      if (end > 0) {
        const start = this.#isInLine ? data.indexOf(lineFeed) + 1 : 0;
        this.#seek(0, this.#offset + end);
        this.#mark = Buffer.from(data.subarray(Math.max(0, end - markBytes), end));
        return data.toString('utf8', start, end).split('\n').slice(0, -1);
      }
      if (isLast) break;
      this.#seek(1, 0);
      this.hasGap ||= this.#files[0]!.followsGap;
    }
    return null;
  }

  /** Skips all but the last `bytes` of the newest file. */
  skipToEnd(bytes: number): void {
    const offset = Math.max(0, fstatSync(this.#files.at(-1)!.fd).size - bytes);
    if (this.#files.length === 1 && offset <= this.#offset) return;
    this.#seek(this.#files.length - 1, offset);
    [this.#isInLine, this.#isResuming] = [offset > 0, false];
  }

  close(): void {
    this.#seek(this.#files.length, 0);
  }

  #seek(fileIndex: number, offset: number): void {
    for (const { fd } of this.#files.splice(0, fileIndex)) closeSync(fd);
    [this.#offset, this.#mark, this.#isInLine] = [offset, Buffer.alloc(0), false];
  }

  /** Finds the file of a stored position. If it is gone, the next read reports the gap. */
  async #resume(): Promise<void> {
    this.#isResuming = false;
    for (const [index, file] of this.#files.entries()) {
      if ((await this.#readAtPosition(file)) === null) continue;
      for (const { fd } of this.#files.splice(0, index)) closeSync(fd);
      return;
    }
  }

  /** Returns null if the file does not have the mark at the position. */
  async #readAtPosition({ fd }: OpenFile): Promise<Buffer | null> {
    const { length } = this.#mark;
    const unread = fstatSync(fd).size - this.#offset;
    if (unread < 0) return null;
    const buffer = Buffer.allocUnsafe(length + Math.min(chunkBytes, unread));
    const position = this.#offset - length;
    const { bytesRead } = await promisify(read)(fd, buffer, 0, buffer.length, position);
    const isSame = bytesRead >= length && this.#mark.equals(buffer.subarray(0, length));
    return isSame ? buffer.subarray(length, bytesRead) : null;
  }

  /** Goes from new to old, as the files move, so that a concurrent rotation hides none. It may leave one number unused. */
  #openNewFiles(): void {
    const found: OpenFile[] = [];
    let isJoined = false;
    for (let index = 0, missing = 0; !isJoined && missing < 2 && index < filesMax; index++) {
      const path = index === 0 ? this.#path : `${this.#path}.${index}`;
      const fd = unlessGone(() => openSync(path, 'r'), null);
      missing = fd === null ? missing + 1 : 0;
      if (fd === null) continue;
      const inode = fstatSync(fd).ino;
      isJoined = this.#files.some((file) => file.inode === inode);
      if (isJoined || found.some((file) => file.inode === inode)) closeSync(fd);
      else found.unshift({ fd, inode, followsGap: false });
    }
    if (found[0] !== undefined) found[0].followsGap = !isJoined;
    // Without a position, a file that has already been rotated may have lost its beginning.
    this.hasGap ||= !this.isOpen && !this.#isResuming && found.length > 1;
    this.#files.push(...found);
    if (this.#files.length <= filesMax) return;
    for (const { fd } of this.#files.splice(1, this.#files.length - filesMax)) closeSync(fd);
    this.#files[1]!.followsGap = true;
  }
}
