/**
 * Checks the ground under the paths of this host's storage before anything is made, copied or started there: whose directory it
 * is, and whether the disk is there that it was on.
 */
import { escapesThroughLink } from '../../crdt/privileges/host-paths.ts';
import { resolveLinks } from '../shared/resolve-links.ts';
import { compareText } from '../../crdt/codec.ts';
import {
  copiedName,
  goneWords,
  pathsOverlap,
  reservedPathProblem,
  storagePathProblem,
} from '../../crdt/storage-path.ts';
import type { DesiredStorage } from '../api.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { Disks, type Disk } from './disks.ts';
import { reasonOf } from '../shared/reason.ts';

export interface Spot {
  /** Without links, where that could be found out. */
  readonly path: string;
  /** Null: it could not be found out. */
  readonly disk: Disk | null;
  /** Why nothing may be done there; completes 'path …'. Null: all is well. */
  readonly problem: string | null;
  /** The path is the mount point of a subvolume, or will be on the primary. */
  readonly usesSnapshots?: boolean;
}

/** Memory of a path between two starts. */
export interface KnownGround {
  /** On which it was when it was used last. */
  readonly disk?: Disk;
  /** A workload has used it on this host as this very storage. */
  readonly isUsed: boolean;
}

export interface SurveyOptions {
  readonly wanted: readonly DesiredStorage[];
  /** No storage may be in these, or hold them. */
  readonly reserved: readonly string[];
  /** By path without links. `id`: of the storage that is to lie there. */
  readonly known: (path: string, id: string) => KnownGround;
  /** Whether files are missed when there is nothing at the path; null: they are if a workload has used it. */
  readonly isMissed: (storage: DesiredStorage, path: string) => Promise<boolean | null>;
  /** Whether the storage was at the path first, and so keeps it. */
  readonly isHere: (storage: DesiredStorage, path: string) => Promise<boolean>;
}

/** By identifier of the storage. */
export async function survey(options: SurveyOptions): Promise<ReadonlyMap<string, Spot>> {
  const disks = await Disks.look();
  const spots = new Map<string, Spot>();
  for (const one of options.wanted) spots.set(one.id, await look(one, disks, options));
  for (const [id, problem] of await clashes(spots, options)) {
    const spot = spots.get(id);
    if (spot?.problem === null) spots.set(id, { ...spot, problem });
  }
  return spots;
}

async function look(
  one: DesiredStorage,
  disks: Disks,
  { reserved, known, isMissed }: SurveyOptions,
): Promise<Spot> {
  const { id, path, driver } = one;
  const wrong = storagePathProblem(path, reserved);
  if (wrong !== null) return { path, disk: null, problem: wrong };
  try {
    let usesSnapshots = false;
    const place = await disks.find(
      path,
      async (real) => (usesSnapshots = (await Subvolumes.find(real)) !== null),
    );
    const before = known(place.path, id);
    const isGone = !place.isThere && ((await isMissed(one, place.path)) ?? before.isUsed);
    const isEscape = place.path !== path && (await escapesThroughLink(path, resolveLinks));
    const problem =
      reservedPathProblem(place.path, reserved) ??
      (isEscape ? `leads to ${place.path}, a system directory, through a link` : null) ??
      (before.disk === undefined ? null : disks.differenceFrom(before.disk, place.disk)) ??
      (isGone ? goneWords(place.path, copiedName(one)) : null) ??
      (driver === 'sync' ? mountProblem(place) : null);
    return { path: place.path, disk: place.disk, problem, usesSnapshots };
  } catch (error) {
    return { path, disk: null, problem: reasonOf(error) };
  }
}

/** Copies take its place by a rename, which the kernel refuses there. */
function mountProblem(place: Awaited<ReturnType<Disks['find']>>): string | null {
  if (place.disk.point === place.path)
    return 'is a mount point: use a directory of its own below it';
  if (place.below === null) return null;
  return `has ${place.below} mounted below it: copies cannot take its place`;
}

/**
 * Storage of two roles may have one path, but not on a host that has both: each would set aside what the other has. Who was
 * here first keeps it.
 */
async function clashes(
  spots: ReadonlyMap<string, Spot>,
  { wanted, isHere }: SurveyOptions,
): Promise<ReadonlyMap<string, string>> {
  const ranked = await Promise.all(
    wanted.map(async (one) => {
      const path = spots.get(one.id)?.path ?? one.path;
      return { one, path, isHere: await isHere(one, path) };
    }),
  );
  ranked.sort((a, b) => Number(b.isHere) - Number(a.isHere) || compareText(a.one.id, b.one.id));
  const taken: typeof ranked = [];
  const found = new Map<string, string>();
  for (const candidate of ranked) {
    const other = taken.find(({ path }) => pathsOverlap(path, candidate.path));
    if (other === undefined) taken.push(candidate);
    else
      found.set(
        candidate.one.id,
        `overlaps ${other.one.path} of storage ${other.one.name}, also on this host`,
      );
  }
  return found;
}
