/** Monitors the disks that contain this host's storage: their free space, and whether they are writable. */
import { constants } from 'node:fs';
import { access, stat, statfs } from 'node:fs/promises';
import type { WrittenDirectory } from '../../plan/data/written-paths.ts';
import type { Clock } from '../../base/ports.ts';
import { isCode } from '../../base/system-calls.ts';

export interface DataDisk {
  /** The writable data directories on this disk, sorted. */
  readonly paths: readonly string[];
  /** The names of the services that write to this disk, sorted. */
  readonly writers: readonly string[];
  readonly freeBytes: number;
  readonly totalBytes: number;
  readonly isReadOnly: boolean;
  /** Whether the file system has run out of inodes, so that no file can be created even if space is free. */
  readonly isOutOfFiles: boolean;
  /** Whether the daemon's state directory is on the same disk. */
  readonly hasState: boolean;
}

const scanIntervalMs = 3_000;
/** The maximum number of directories to check. A typical host has a few dozen. */
const placesMax = 1_000;

export interface DataDisksOptions {
  readonly stateDir: string;
  readonly clock: Clock;
  places(): readonly WrittenDirectory[];
}

export class DataDisks {
  readonly #options: DataDisksOptions;
  #known: readonly DataDisk[] = [];
  #lookedMs = Number.NEGATIVE_INFINITY;
  /** The scan in progress. Only one runs at a time, so that scans do not pile up on a hung disk. */
  #pendingScan: Promise<readonly DataDisk[]> | null = null;

  constructor(options: DataDisksOptions) {
    this.#options = options;
  }

  /** Returns the result of the last scan, and starts a new scan if that is more than a few seconds old. */
  current(): readonly DataDisk[] {
    const isOld = this.#options.clock.monotonicMs() - this.#lookedMs >= scanIntervalMs;
    if (isOld) void this.look();
    return this.#known;
  }

  /** Scans the disks now. The promise never rejects. */
  look(): Promise<readonly DataDisk[]> {
    const { stateDir, clock } = this.#options;
    const scan = async (): Promise<readonly DataDisk[]> => {
      this.#known = await readDataDisks(this.#options.places(), stateDir);
      this.#lookedMs = clock.monotonicMs();
      return this.#known;
    };
    this.#pendingScan ??= scan().finally(() => (this.#pendingScan = null));
    return this.#pendingScan;
  }
}

/**
 * Reads the state of the disks, sorted by their first path. Inaccessible directories are skipped, because the storage
 * plugin reports them.
 */
export async function readDataDisks(
  places: readonly WrittenDirectory[],
  stateDir: string,
): Promise<readonly DataDisk[]> {
  const devices = new Map<number, WrittenDirectory[]>();
  for (const place of places.slice(0, placesMax)) {
    const device = await deviceOf(place.path);
    if (device !== null) devices.set(device, [...(devices.get(device) ?? []), place]);
  }
  const ofState = await deviceOf(stateDir);
  const disks = [...devices].map(([device, own]) => readDisk(own, device === ofState));
  return (await Promise.all(disks))
    .flatMap((disk) => disk ?? [])
    .toSorted((a, b) => ((a.paths[0] ?? '') < (b.paths[0] ?? '') ? -1 : 1));
}

async function deviceOf(path: string): Promise<number | null> {
  // The directory may have been removed, or not created yet.
  return (await stat(path).catch(() => null))?.dev ?? null;
}

async function readDisk(
  places: readonly WrittenDirectory[],
  hasState: boolean,
): Promise<DataDisk | null> {
  const paths = places.map(({ path }) => path).toSorted();
  const [first = ''] = paths;
  try {
    const { bavail, blocks, bsize, files, ffree } = await statfs(first);
    return {
      paths,
      writers: [...new Set(places.flatMap(({ writers }) => writers))].toSorted(),
      freeBytes: bavail * bsize,
      totalBytes: blocks * bsize,
      isReadOnly: await isReadOnly(first),
      // Some file systems, including btrfs, report an inode count of zero.
      isOutOfFiles: files > 0 && ffree === 0,
      hasState,
    };
  } catch {
    // The directory was removed after its device number was read.
    return null;
  }
}

async function isReadOnly(path: string): Promise<boolean> {
  // Only EROFS means that the disk is read-only. Other errors concern the daemon's permissions.
  return isCode(await access(path, constants.W_OK).catch((error: unknown) => error), 'EROFS');
}
