/**
 * Finds the file system that a path is on, and what is mounted below it. A disk that is mounted late or not at all
 * leaves an empty directory, and a service started on that would reinitialize its data.
 */
import { readFile, readdir, readlink, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { isCode, orNull } from '../../daemon/base/system-calls.ts';

/** Identifies a mounted file system. It stays the same across reboots as long as the disk does. */
export interface Disk {
  readonly point: string;
  /** The file system's type, its UUID or source, and the mounted subtree. Parts that cannot be determined are empty. */
  readonly id: string;
}

export interface PathLocation {
  /** The path with symbolic links resolved. */
  readonly path: string;
  readonly isThere: boolean;
  readonly disk: Disk;
  /** A mount point below the path, or null if there is none. */
  readonly below: string | null;
  /** Why the path is not on a data disk, as a phrase that completes 'path …', or null if it is on one. */
  readonly diskProblem: string | null;
}

/** File systems whose contents may not survive a reboot. */
const volatileTypes = ['tmpfs', 'ramfs', 'overlay'];

const identifiers = '/dev/disk/by-uuid';

export class Disks {
  /** The mounts in order. A later mount hides an earlier one at the same mount point. */
  readonly #mounts: readonly Mount[];
  readonly #uuids: ReadonlyMap<string, string>;

  private constructor(mounts: readonly Mount[], uuids: ReadonlyMap<string, string>) {
    this.#mounts = mounts;
    this.#uuids = uuids;
  }

  static async look(): Promise<Disks> {
    return new Disks(await mountsOf('self'), await uuidsByDevice());
  }

  /** Locates a path. If it cannot be resolved, rejects with a message that completes 'path …'. */
  async find(path: string, isOwnMount?: (real: string) => Promise<boolean>): Promise<PathLocation> {
    const real = await withoutLinks(path);
    // If Trellis mounts a subvolume at the path, use the disk underneath that mount.
    const isOwn = (await isOwnMount?.(real)) === true;
    const on = this.#mounts.filter(
      ({ point }) => isBelow(real, point) && !(isOwn && point === real),
    );
    const longest = Math.max(...on.map(({ point }) => point.length));
    const mount = on.findLast(({ point }) => point.length === longest);
    const below = this.#mounts.find(({ point }) => point.startsWith(slashed(real)));
    return {
      path: real,
      isThere: isOwn || (await orNull(stat(real))) !== null,
      disk: mount === undefined ? { point: '/', id: '' } : diskOf(mount, this.#uuids),
      below: below?.point ?? null,
      diskProblem: this.#diskProblem(mount),
    };
  }

  #diskProblem(mount: Mount | undefined): string | null {
    // Compare devices, because a bind mount or a btrfs subvolume of the root file system has its own mount point.
    const root = this.#mounts.findLast(({ point }) => point === '/');
    if (mount === undefined || mount.device === root?.device) return 'is on the root file system';
    return volatileTypes.includes(mount.type) ? `is on ${mount.type}` : null;
  }

  /** Describes how a path's disk has changed, as a phrase that completes 'path …'. Returns null if it is the same disk. */
  differenceFrom(before: Disk, now: Disk): string | null {
    if (now.point !== before.point) {
      const isMounted = this.#mounts.some(({ point }) => point === before.point);
      return isMounted
        ? `was on the file system at ${before.point}, but is now on ${now.point}`
        : `was on the disk at ${before.point}, which is not mounted`;
    }
    // Do not compare the identity of the root file system. It also holds the Trellis state, so if it has changed, the
    // data was migrated together with that state.
    const isSame = before.point === '/' || before.id === now.id;
    return isSame ? null : `was on a different disk than the one now mounted at ${now.point}`;
  }
}

interface Mount {
  /** The file system's device number, as 'MAJOR:MINOR'. */
  readonly device: string;
  /** The directory within the file system that is mounted. */
  readonly root: string;
  readonly point: string;
  readonly type: string;
  readonly source: string;
}

/** Parses lines such as '36 35 98:0 /root /point options - type source more'. */
async function mountsOf(process: string): Promise<readonly Mount[]> {
  const lines = (await readFile(`/proc/${process}/mountinfo`, 'utf8')).split('\n');
  return lines.flatMap((line) => {
    const [head = '', tail = ''] = line.split(' - ');
    const [, , device = '', root = '', point] = head.split(' ').map(unescaped);
    const [type = '', source] = tail.split(' ').map(unescaped);
    return point === undefined || source === undefined ? [] : { device, root, point, type, source };
  });
}

/** Returns the topmost mount at exactly this path, or null if the path is not a mount point. */
export async function mountAt(path: string): Promise<Mount | null> {
  return (await mountsOf('self')).findLast(({ point }) => point === path) ?? null;
}

/** Describes a process that has a file below `path` open, or a container that mounts part of it. Null if there is none. */
export async function processUsing(path: string): Promise<string | null> {
  const own = await mountsOf('self');
  const mount = own.findLast(({ point }) => isBelow(path, point));
  const root = join(mount?.root ?? '/', relative(mount?.point ?? '/', path));
  // Services with a private mount namespace see a copy of the host's own mounts, which does not count as use.
  const isCopy = (other: Mount): boolean =>
    own.some(({ root: from, point }) => from === other.root && other.point.endsWith(point));
  const isBind = (other: Mount): boolean =>
    other.device === mount?.device && isBelow(other.root, root) && !isCopy(other);
  const namespaces = new Set([await linkOf('/proc/self/ns/mnt')]);
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    try {
      const namespace = await linkOf(`/proc/${pid}/ns/mnt`);
      const hasBind = !namespaces.has(namespace) && (await mountsOf(pid)).some(isBind);
      namespaces.add(namespace);
      const descriptors = await readdir(`/proc/${pid}/fd`);
      const files = await Promise.all(descriptors.map((fd) => linkOf(`/proc/${pid}/fd/${fd}`)));
      if (hasBind || files.some((file) => file?.startsWith(slashed(path)) === true))
        return `${(await readFile(`/proc/${pid}/comm`, 'utf8')).trim()} (PID ${pid})`;
    } catch (error) {
      // The process has exited or is not accessible.
      if (!isCode(error, 'ENOENT', 'ESRCH', 'EINVAL', 'EACCES')) throw error;
    }
  }
  return null;
}

function diskOf({ root, point, type, source }: Mount, uuids: ReadonlyMap<string, string>): Disk {
  // Use the UUID, because device names depend on the order in which disks are detected.
  const name = source.startsWith('/dev/') ? (uuids.get(source) ?? '') : source;
  return { point, id: `${type} ${name} ${root}` };
}

function isBelow(path: string, directory: string): boolean {
  return path === directory || path.startsWith(slashed(directory));
}

async function uuidsByDevice(): Promise<ReadonlyMap<string, string>> {
  const names = (await orNull(readdir(identifiers))) ?? [];
  const found = names.map(async (name) => {
    const device = resolve(identifiers, await readlink(join(identifiers, name)));
    return [device, name] as const;
  });
  return new Map(await Promise.all(found));
}

async function withoutLinks(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT') throw new Error(`cannot be resolved: ${code ?? String(error)}`);
    const target = await linkOf(path);
    if (target !== null) throw new Error(`is a symbolic link to ${target}, which does not exist`);
    return join(await withoutLinks(dirname(path)), basename(path));
  }
}

/** Returns the target of a symbolic link, or null if the path is not one. */
function linkOf(path: string): Promise<string | null> {
  return readlink(path).catch(() => null);
}

function slashed(path: string): string {
  return path.endsWith('/') ? path : `${path}/`;
}

/** Decodes the octal escapes that the kernel uses for spaces and similar characters. */
function unescaped(text: string): string {
  return text.replace(/\\(\d{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}
