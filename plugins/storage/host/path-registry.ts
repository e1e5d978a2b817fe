/**
 * Records every path at which this host has had storage, including storage that was removed, even while the daemon was
 * down. A leftover replica is deleted if another host confirms at that moment that it has the data. A primary's data, quarantined data, and a replica
 * that may be the last one are kept until an operator deletes them, because a role or cluster may be removed while the
 * primary's host is gone.
 */
import type { QuarantinedData } from './quarantine.ts';
import type { Disk } from './disks.ts';
import { writeDurably } from '../../shared/atomic-file.ts';
import { Layout } from './layout.ts';
import { readJson } from '../../shared/atomic-file.ts';

/** A path and the storage that owns it on this host. */
interface Owned {
  /** The path, with symbolic links resolved. */
  readonly path: string;
  /** The ID of the last storage at the path. Leftovers of other storage are cleaned up when it is opened. */
  readonly id: string;
}

interface PathRecord extends Owned {
  /** The wall-clock time at which a leftover replica is cleaned up, or null while the path is in use. */
  readonly dueMs: number | null;
  /** The disk that the path was on when it was first checked, or when an operator accepted it. */
  readonly disk?: Disk;
  /**
   * The sequence number of this host's last use of the path, which shows which host used it most recently (see
   * `uses.ts`). It is kept if the storage is renamed. Omitted if no service has used the path on this host.
   */
  readonly use?: number;
}

/** What is remembered about a path across daemon restarts. */
interface KnownPath {
  /** The disk that the path was on when it was last used. */
  readonly disk?: Disk;
  /** True if a service has used this storage at this path on this host. */
  readonly isUsed: boolean;
}

/** Quarantined data next to the path of a current or removed storage. */
export interface OwnedQuarantinedData extends QuarantinedData {
  readonly of: Owned;
}

const dayMs = 86_400_000;
/** How long a leftover replica is kept. That is enough time to restore a role that was removed by mistake. */
const spareMs = dayMs;
/** How long a leftover replica is kept before it is quarantined, if no other host confirms that it has the data. */
const lastReplicaMs = 7 * dayMs;
const askAgainMs = 3_600_000;

/** Asks the other hosts whether a primary has all the data of the replica at a path. */
export type IsElsewhere = (place: Owned) => Promise<boolean>;

export class PathRegistry {
  readonly #file: string;
  #all: readonly PathRecord[];
  /** The content that was last written to the file. */
  #written: string;
  /** When the other hosts were last asked about each leftover replica, by path. */
  readonly #askedMs = new Map<string, number>();

  constructor(file: string) {
    this.#file = file;
    // If the file is missing or damaged, the paths in use are recorded again.
    this.#all = (readJson(file) ?? []) as readonly PathRecord[];
    this.#written = JSON.stringify(this.#all);
  }

  get all(): readonly Owned[] {
    return this.#all;
  }

  /** Paths that this host no longer uses and has not cleaned up yet. */
  get former(): readonly (Owned & { readonly sinceMs: number })[] {
    return this.#all.flatMap(({ path, id, dueMs }) =>
      dueMs === null ? [] : { path, id, sinceMs: dueMs - spareMs },
    );
  }

  /**
   * Returns the disk that a path was last on, and whether this storage has used it. A previous storage's use does not
   * count, because users may have deleted its files.
   */
  ground(path: string, id: string): KnownPath {
    const { disk, use = 0, id: before } = this.#at(path) ?? {};
    return { ...(disk === undefined ? {} : { disk }), isUsed: use > 0 && before === id };
  }

  useOf(path: string): number {
    return this.#at(path)?.use ?? 0;
  }

  async setUse(path: string, use: number): Promise<void> {
    await this.#change(path, { use });
  }

  /** Records the path to which a storage's files are being moved, which takes over the use counter of `from`. */
  async addMoved(from: string, to: Owned & { readonly disk: Disk }): Promise<void> {
    const others = this.#all.filter(({ path }) => path !== to.path);
    await this.#write([{ ...to, dueMs: null, use: this.useOf(from) }, ...others]);
  }

  /** Records that an operator has accepted the path's current disk. */
  async setDisk(path: string, disk: Disk): Promise<void> {
    await this.#change(path, { disk });
  }

  /**
   * Records the storage paths in use, before anything is created at a new one. `used` lists the storage whose path is
   * usable. `lost` lists the storage whose path is not, and whose records stay as they are.
   */
  async use(
    used: readonly (Owned & { readonly disk: Disk })[],
    lost: ReadonlySet<string>,
    nowMs: number,
  ): Promise<void> {
    const paths = new Set(used.map(({ path }) => path));
    const others: PathRecord[] = [];
    for (const place of this.#all) {
      if (paths.has(place.path)) continue;
      const isLeftNow = place.dueMs === null && !lost.has(place.id);
      others.push(isLeftNow ? { ...place, dueMs: nowMs + spareMs } : place);
    }
    const now = used.map(({ path, id, disk }): PathRecord => {
      const before = this.#at(path);
      const use = before?.use === undefined ? {} : { use: before.use };
      return { path, id, dueMs: null, disk: before?.disk ?? disk, ...use };
    });
    await this.#write([...now, ...others]);
  }

  /**
   * Cleans up leftover replicas that are due: deletes those whose data other hosts have, and quarantines any that may
   * be the last.
   */
  async clear(nowMs: number, isElsewhere: IsElsewhere): Promise<void> {
    for (const place of this.#all) {
      if (place.dueMs === null || place.dueMs > nowMs) continue;
      const layout = new Layout(place.path, place.id);
      if (!(await layout.isSpare())) continue;
      if (Math.abs(nowMs - (this.#askedMs.get(place.path) ?? -Infinity)) < askAgainMs) continue;
      this.#askedMs.set(place.path, nowMs);
      const hasReplica = (await Layout.find(place.path, place.id))?.role === 'copy';
      const isSpare = await isElsewhere(place);
      if (hasReplica && !isSpare && nowMs < place.dueMs - spareMs + lastReplicaMs) continue;
      await layout.purge({ isSpare });
      // Keep the record for as long as there is quarantined data.
      if ((await layout.asides.list()).length > 0) continue;
      await this.#write(this.#all.filter((one) => one !== place));
    }
  }

  /** Cleans up all storage paths when the host leaves the cluster. Replicas are quarantined unless their path is `spare`. */
  async purge(spare: ReadonlySet<string>): Promise<void> {
    for (const { path, id } of this.#all)
      await new Layout(path, id).purge({ isSpare: spare.has(path) });
    await this.#write([]);
  }

  /** Lists the quarantined data of all paths, newest first. */
  async asides(): Promise<readonly OwnedQuarantinedData[]> {
    const all = await Promise.all(
      this.#all.map(async ({ path, id }) =>
        (await new Layout(path, id).asides.list()).map((quarantined) => ({
          ...quarantined,
          of: { path, id },
        })),
      ),
    );
    return all.flat().toSorted((a, b) => b.atMs - a.atMs);
  }

  /** Deletes quarantined data. Returns false if there is none with this name. */
  async removeAside(path: string, name: string): Promise<boolean> {
    const place = this.#at(path);
    return place !== undefined && (await new Layout(path, place.id).asides.remove(name));
  }

  #at(path: string): PathRecord | undefined {
    return this.#all.find((place) => place.path === path);
  }

  async #change(path: string, changes: Partial<PathRecord>): Promise<void> {
    await this.#write(this.#all.map((one) => (one.path === path ? { ...one, ...changes } : one)));
  }

  async #write(all: readonly PathRecord[]): Promise<void> {
    this.#all = all;
    const text = JSON.stringify(all);
    if (text === this.#written) return;
    await writeDurably(this.#file, `${text}\n`);
    this.#written = text;
  }
}
