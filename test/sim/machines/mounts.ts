/** A machine's btrfs and bind mounts. They end at a power cut, and a boot restores those in /etc/fstab. */
import { basename, dirname } from 'node:path';
import { Btrfs } from './btrfs/subvolume.ts';
import type { FileSystem, Inode } from './file-system.ts';
import { systemError } from './kernel.ts';

interface Mount {
  readonly point: string;
  /** The directory that the mount covers. */
  readonly hidden: Inode;
  readonly root: Inode;
  /** The path of `root` within its file system. */
  readonly rootPath: string;
}

const rootDisk = { device: '8:1', description: 'ext4 /dev/sda1' };

export class Mounts {
  readonly #files: FileSystem;
  #mounts: readonly Mount[] = [];

  constructor(files: FileSystem) {
    this.#files = files;
  }

  boot(): void {
    this.#publish();
    for (const line of this.#files.find('/etc/fstab')?.data.toString().split('\n') ?? []) {
      const [source = '', point = '', type = '', options = ''] = line.split(' ');
      try {
        this.mount([...(options.startsWith('bind') ? ['--bind'] : ['-t', type]), source, point]);
      } catch (error) {
        // With `nofail`, the boot continues without the mount.
        if (!options.includes('nofail')) throw error;
      }
    }
  }

  clear(): void {
    for (const { hidden } of this.#mounts) hidden.covers = [];
    this.#mounts = [];
  }

  /** Takes the arguments of `mount`. Returns false if they ask for another kind of mount. */
  mount(args: readonly string[]): boolean {
    const isBind = args.includes('--bind');
    if (!isBind && !args.includes('btrfs')) return false;
    const [files, [source = '', target = '']] = [this.#files, args.slice(-2)];
    const root = isBind ? files.get(source) : Btrfs.in(files.get(source))?.top.root;
    if (root === undefined) throw systemError('mount', `${target}: wrong fs type, bad superblock`);
    const point = files.realPath(target);
    const hidden = files.get(dirname(point)).entries.get(basename(point))!;
    const rootPath = root.subvolume?.btrfs.pathOf(root) ?? files.realPath(source);
    hidden.covers = [...hidden.covers, root];
    this.#mounts = [...this.#mounts, { point, hidden, root, rootPath }];
    this.#publish();
    return true;
  }

  /** Returns false if this table has no mount at the path. An open directory stays usable, as after a lazy unmount. */
  unmount(point: string): boolean {
    const found = this.#mounts.findLast((one) => one.point === point);
    if (found === undefined) return false;
    found.hidden.covers = found.hidden.covers.slice(0, -1);
    this.#mounts = this.#mounts.filter((one) => one !== found);
    this.#publish();
    return true;
  }

  #publish(): void {
    const lines = this.#mounts.map(({ point, root, rootPath }, index) => {
      const btrfs = root.subvolume?.btrfs;
      const { device, description } =
        btrfs === undefined
          ? rootDisk
          : { device: `0:${btrfs.top.device}`, description: `btrfs /dev/loop${btrfs.number}` };
      return `${index + 2} 1 ${device} ${rootPath} ${point} rw - ${description} rw\n`;
    });
    const root = `1 0 ${rootDisk.device} / / rw - ${rootDisk.description} rw\n`;
    this.#files.put('/proc/self/mountinfo', [root, ...lines].join(''));
  }
}
