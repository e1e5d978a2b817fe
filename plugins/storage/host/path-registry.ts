/**
 * Records every path at which this host has had storage, including storage that was removed, even while the daemon was
 * down. A leftover replica is deleted if another host confirms at that moment that it has the data. A primary's data, quarantined data, and a replica
 * that may be the last one are kept until an operator deletes them, because a role or cluster may be removed while the
 * primary's host is gone.
 */
import type { Disk } from '../../shared/disks.ts';
import { writeDurably } from '../../../daemon/system/atomic-file.ts';
import { Layout } from './layout.ts';
import { z } from 'zod';
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { projectsDir } from '../../../crdt/compose/project-name.ts';
import type { Parsed } from '../../../crdt/shapes.ts';
import { defineState, readState } from '../../../daemon/system/state.ts';
import type { StatePlace } from '../../api.ts';
import type { Leftover, StorageFact } from '../../../crdt/facts/storage-fact.ts';
import { primaryIncludes } from '../includes-version.ts';
import { hasEntries } from './files.ts';
import { versionOf } from './state.ts';
import type { StoragePorts } from './ports.ts';
import { permanentSnapshotsIn } from './btrfs/snapshots.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';

interface Owned {
  /** The path, with symbolic links resolved. */
  readonly path: string;
  /** The ID of the last storage at the path. Leftovers of other storage are cleaned up when it is opened. */
  readonly id: string;
}

const recordShape = z.object({
  path: z.string(),
  id: z.string(),
  /** The wall-clock time at which a leftover replica is cleaned up, or null while the path is in use. */
  dueMs: z.number().nullable(),
  /** Only earlier releases use this, after a downgrade. */
  isSpare: z.boolean().optional(),
  /** The disk that the path was on when it was first checked, or when an operator accepted it. */
  disk: z.object({ point: z.string(), id: z.string() }).optional(),
  /**
   * The sequence number of this host's last use of the path, which shows which host used it most recently (see
   * `uses.ts`). It is kept if the storage is renamed. Omitted if no service has used the path on this host.
   */
  use: z.number().optional(),
});
type PathRecord = Parsed<typeof recordShape>;

const pathsState = defineState({
  name: 'places.json',
  shape: recordShape.array(),
  empty: [],
  ifDamaged: {
    report:
      'this host forgot which disk each storage was on, and no longer lists the data that it kept of removed storage; check that its data disks are mounted, and look for such data before you remove the host',
  },
});

const dayMs = 86_400_000;
/** How long a leftover replica is kept. That is enough time to restore a role that was removed by mistake. */
const spareMs = dayMs;
/** How long a leftover replica is kept before it is quarantined, if no other host confirms that it has the data. */
const lastReplicaMs = 7 * dayMs;
/** How long the replica of a standby that was replaced is kept. A competing plan may still list this host. */
const replacedMs = 600_000;
const askAgainMs = 3_600_000;

export class PathRegistry {
  readonly #file: string;
  #all: readonly PathRecord[];
  #written: string;
  /** When the other hosts were last asked about each leftover replica, by path. */
  readonly #askedMs = new Map<string, number>();

  constructor(place: StatePlace) {
    this.#file = join(place.stateDir, pathsState.name);
    this.#all = readState(pathsState, place);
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

  diskOf(path: string): Disk | undefined {
    return this.#at(path)?.disk;
  }

  /**
   * Whether a service has used this storage at this path. A previous storage's use does not count, because users may
   * have deleted its files. Null if the record may have been in a damaged file that no operator has deleted yet.
   */
  wasUsed(path: string, id: string): boolean | null {
    const record = this.#at(path);
    if (record === undefined && existsSync(`${this.#file}.damaged`)) return null;
    return record?.id === id && (record.use ?? 0) > 0;
  }

  useOf(path: string): number {
    return this.#at(path)?.use ?? 0;
  }

  /** Records the path to which a storage's files are being moved, which takes over the use counter of `from`. */
  async addMoved(from: string, to: Owned & { readonly disk: Disk }): Promise<void> {
    const others = this.#all.filter(({ path }) => path !== to.path);
    await this.#write([{ ...to, dueMs: null, use: this.useOf(from) }, ...others]);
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
   * be the last. `elsewhere` has the IDs of the storage whose copies the plan puts on other hosts.
   */
  async clear(
    nowMs: number,
    askOthers: StoragePorts['askOthers'],
    elsewhere: readonly string[] = [],
  ): Promise<void> {
    for (const place of this.#all) {
      if (place.dueMs === null) continue;
      const leftMs = place.dueMs - spareMs;
      if (nowMs < leftMs + (elsewhere.includes(place.id) ? replacedMs : spareMs)) continue;
      const layout = new Layout(place.path, place.id);
      if (!(await layout.isSpare())) continue;
      if (Math.abs(nowMs - (this.#askedMs.get(place.path) ?? -Infinity)) < askAgainMs) continue;
      this.#askedMs.set(place.path, nowMs);
      const hasReplica = (await Layout.find(place.path, place.id))?.role === 'copy';
      const isSpare = await isReplicaElsewhere(place, askOthers);
      if (hasReplica && !isSpare && nowMs < leftMs + lastReplicaMs) continue;
      await layout.purge({ isSpare });
      // Keep the record for as long as there is quarantined data.
      if ((await layout.quarantined.list()).length > 0) continue;
      await this.#write(this.#all.filter((one) => one !== place));
    }
  }

  /** Cleans up all storage paths when the host leaves the cluster. Replicas are quarantined unless their path is `spare`. */
  async purge(spare: ReadonlySet<string>): Promise<void> {
    for (const { path, id } of this.#all)
      await new Layout(path, id).purge({ isSpare: spare.has(path) });
    await this.#write([]);
  }

  /** Deletes quarantined data. Returns false if there is none with this name. */
  async removeAside(path: string, name: string): Promise<boolean> {
    const place = (await this.withUnrecorded()).find((one) => one.path === path);
    return place !== undefined && (await new Layout(path, place.id).quarantined.remove(name));
  }

  /** Adds the paths of projects from before this host left a cluster, which can still have quarantined data. Their ID is ''. */
  async withUnrecorded(): Promise<readonly Owned[]> {
    const entries = (await orNull(readdir(projectsDir))) ?? [];
    const paths = entries
      .flatMap((entry) => /^\.(.+)\.trellis$/.exec(entry)?.[1] ?? [])
      .map((name) => join(projectsDir, name));
    const recorded = new Set(this.#all.map(({ path }) => basename(path)));
    const others = paths.filter((path) => !recorded.has(basename(path)));
    return [...this.#all, ...others.map((path) => ({ path, id: '' }))];
  }

  #at(path: string): PathRecord | undefined {
    return this.#all.find((place) => place.path === path);
  }

  async update(path: string, changes: Pick<PathRecord, 'disk' | 'use'>): Promise<void> {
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

export type Leftovers = Pick<StorageFact, 'left' | 'replicas'>;

/** Examines the paths of storage that this host no longer has, because users may delete or reuse them. */
export async function findLeftovers(places: PathRegistry['former']): Promise<Leftovers> {
  const left: Leftover[] = [];
  const replicas: Leftover[] = [];
  for (const { path, id, sinceMs } of places) {
    const layout = new Layout(path, id);
    const state = await Layout.find(path, id);
    const isUnknown = state === null && (await layout.hasUnknownState());
    const found = { storage: id, path, atMs: Math.round(sinceMs) };
    const versioned =
      state === null ? found : { ...found, versions: [versionOf(state), ...(state.past ?? [])] };
    // An unreadable directory counts as not empty.
    if (await hasEntries(path).catch(() => true))
      left.push(state?.role === 'active' ? versioned : found);
    else await layout.releaseIfEmptied(state);
    const isEmpty = state?.role === 'copy' && (await layout.isSavedVersionEmpty(state));
    if (!isUnknown && state?.role !== 'copy' && state?.role !== 'adopting') continue;
    const subvolumes = await Subvolumes.find(path);
    const snapshots = (subvolumes && (await orNull(subvolumes.list()))) ?? [];
    replicas.push({
      ...versioned,
      ...(isEmpty && { isEmpty }),
      ...permanentSnapshotsIn(snapshots),
    });
  }
  return { ...(left.length > 0 && { left }), ...(replicas.length > 0 && { replicas }) };
}

/** Whether a path has a replica, and another host confirms now that its primary data includes that replica. */
export async function isReplicaElsewhere(
  { path, id }: Owned,
  askOthers: StoragePorts['askOthers'],
): Promise<boolean> {
  const state = await Layout.find(path, id);
  if (state?.role !== 'copy') return false;
  const { epoch, version } = state;
  return (await askOthers()).some((fact) => primaryIncludes(fact, { storage: id, epoch, version }));
}
