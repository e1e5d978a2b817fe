/** A btrfs file system in an image file, and its subvolumes. A snapshot shares the buffers of its source's files. */
import { Inode } from '../file-system.ts';
import { current, systemError } from '../kernel.ts';

const [topId, firstId, rootIno] = [5, 256, 256];
/** A snapshot has an empty directory with this inode number in place of a nested subvolume. */
const placeholderIno = 2;
/** The space that an empty file system reserves for metadata. */
const metadataBytes = 16 << 20;

const fileSystems = new WeakMap<Inode, Btrfs>();

export class Btrfs {
  readonly image: Inode;
  /** Distinguishes the file systems of one machine. */
  readonly number: number;
  readonly top: Subvolume;
  sizeBytes: number;
  /** The open transaction. Taking a snapshot commits it. */
  transaction = 1;
  nextId = firstId;

  private constructor(image: Inode) {
    this.image = image;
    this.number = image.ino;
    this.sizeBytes = image.size;
    this.top = new Subvolume(this, topId);
  }

  static format(image: Inode): void {
    fileSystems.set(image, new Btrfs(image));
  }

  static in(image: Inode): Btrfs | undefined {
    return fileSystems.get(image);
  }

  get freeBytes(): number {
    const [shared, sizes] = [new Set<Buffer>(), [metadataBytes]];
    const add = ({ entries }: Inode): void => {
      for (const inode of entries.values()) {
        if (inode.kind === 'directory') add(inode);
        else if (inode.allocatedBytes > 0 || !shared.has(inode.data)) sizes.push(inode.size);
        shared.add(inode.data);
      }
    };
    add(this.top.root);
    return Math.max(0, this.sizeBytes - sizes.reduce((sum, bytes) => sum + bytes));
  }

  /** Returns the subvolumes below the top level in the order of their IDs, with their paths. */
  list(): readonly (readonly [string, Subvolume])[] {
    const found = this.#below().flatMap(([path, inode]) =>
      inode === inode.subvolume?.root ? [[path, inode.subvolume] as const] : [],
    );
    return [...found].toSorted(([, a], [, b]) => a.id - b.id);
  }

  pathOf(inode: Inode): string {
    return `/${this.#below().find(([, one]) => one === inode)?.[0] ?? ''}`;
  }

  #below(directory = this.top.root, prefix = ''): IteratorObject<readonly [string, Inode]> {
    return directory.entries
      .entries()
      .flatMap(([name, inode]) => [
        [prefix + name, inode] as const,
        ...this.#below(inode, `${prefix}${name}/`),
      ]);
  }
}

export class Subvolume {
  readonly btrfs: Btrfs;
  readonly id: number;
  readonly uuid: string;
  readonly root: Inode;
  /** The subvolume of which this one is a snapshot. */
  readonly parentUuid: string | null;
  /** The transaction that created the subvolume. */
  readonly created: number;
  /** The transaction that last changed it. */
  generation: number;
  /** The subvolume on another file system from which this one was received. */
  receivedUuid: string | null = null;
  isReadOnly = false;
  nextIno = rootIno + 1;

  /** With a source, creates a writable snapshot of it. */
  constructor(btrfs: Btrfs, id: number, source?: Subvolume) {
    this.btrfs = btrfs;
    this.id = id;
    this.uuid = `${current().machine.name}-${btrfs.number}-${id}`;
    this.parentUuid = source?.uuid ?? null;
    this.created = this.generation = btrfs.transaction++;
    if (source === undefined) {
      this.root = new Inode('directory', rootIno, current().kernel.wallMs, false);
      this.root.subvolume = this;
      return;
    }
    this.nextIno = source.nextIno;
    this.root = this.#copy(source.root, source);
  }

  /** Each subvolume has a device number of its own. */
  get device(): number {
    return this.btrfs.number * 1_000_000 + this.id;
  }

  /** Records a change that is about to be made, or throws if it is not possible. */
  change(addedBytes = 0): void {
    if (this.isReadOnly) throw systemError('EROFS', 'Read-only file system');
    if (addedBytes > 0 && addedBytes > this.btrfs.freeBytes)
      throw systemError('ENOSPC', 'No space left on device');
    this.generation = this.btrfs.transaction;
  }

  #copy(inode: Inode, source: Subvolume): Inode {
    const isNested = inode.subvolume !== source;
    const { kind, birthMs, data, allocatedBytes, mode, uid, gid, mtimeMs, ctimeMs } = inode;
    const copy = new Inode(kind, isNested ? placeholderIno : inode.ino, birthMs, false);
    Object.assign(copy, {
      subvolume: this,
      data,
      allocatedBytes,
      mode,
      uid,
      gid,
      mtimeMs,
      ctimeMs,
    });
    if (!isNested)
      for (const [name, child] of inode.entries) copy.entries.set(name, this.#copy(child, source));
    return copy;
  }
}
