/**
 * Tracks this host's storage paths: which disk each is on, which host used it last, and what is quarantined next to it.
 * These checks decide whether anything may be created, replicated or started at a path.
 */
import { mkdir } from 'node:fs/promises';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { DesiredStorage, DesiredView, PluginContext, ItemFailure } from '../../api.ts';
import { hasEntries } from './files.ts';
import { Layout } from './layout.ts';
import { planMove, type Move } from './move.ts';
import { PathRegistry } from './path-registry.ts';
import type { StoragePorts } from './ports.ts';
import { epochElsewhere } from './storage-status.ts';
import { kindOfUse } from './uses.ts';
import type { BackingDiskState } from '../../storage-api.ts';
import { escapesThroughLink } from '../../../crdt/privileges/host-paths.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import { compareText } from '../../../crdt/codec.ts';
import {
  replicatedName,
  missingDirectoryMessage,
  pathsOverlap,
  reservedPathProblem,
  storagePathProblem,
  missingDirectoryAdvice,
} from '../../../crdt/storage-path.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { Disks, type Disk, type PathLocation } from '../../shared/disks.ts';
import { bytesIn } from '../../../daemon/system/disk-usage.ts';
import { findLeftovers, isReplicaElsewhere, type Leftovers } from './path-registry.ts';
import { keptDataMax, type ReportedQuarantine } from '../../../crdt/facts/storage-fact.ts';
import type { StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import { relative } from 'node:path';
import type { QuarantinedData } from './quarantine.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

const leftoverRestMsMax = 5_000;

interface PathCheck {
  /** The path, with symbolic links resolved if possible. */
  readonly path: string;
  /** The backing disk, or null if it could not be determined. */
  readonly disk: Disk | null;
  /** Why the path cannot be used, as a phrase that completes 'path …', or null if it can. */
  readonly problem: string | null;
  /** What to do about it, if the problem is that the directory is gone. */
  readonly goneAdvice?: string;
  /** True if the path is the mount point of a subvolume, or will be when this host is the primary. */
  readonly usesSnapshots?: boolean;
  /** Why the path is not on a data disk. Set only if the storage requires or recommends one. */
  readonly diskProblem?: string | null;
}

/** The fields of a storage's published status that describe the files at its path. */
export type FilesRow = Pick<StorageFactRow, 'use' | 'hasFiles' | 'diskProblem'>;

export class StoragePaths {
  #leftoversScannedMs = -Infinity;
  readonly registry: PathRegistry;
  /** The newest quarantined data, as of the last `scanQuarantine`. */
  asides: readonly ReportedQuarantine[] = [];
  /** The files and replicas of storage that this host no longer has, as of the last `scanLeftovers`. */
  leftovers: Leftovers = {};
  readonly #context: PluginContext;
  readonly #ports: StoragePorts;
  #checks: ReadonlyMap<string, PathCheck> = new Map();
  /** The IDs of the storage whose path has been usable at some point since the daemon started. */
  readonly #wasRight = new Set<string>();
  #used: ReadonlySet<string> = new Set();
  readonly #rows = new Map<string, FilesRow>();
  /** Cached sizes of quarantined data, which never changes. Null while a size is being measured. */
  readonly #bytes = new Map<string, number | null>();

  constructor(context: PluginContext, ports: StoragePorts) {
    this.#context = context;
    this.#ports = ports;
    this.registry = new PathRegistry(context);
  }

  /** Checks all storage paths before anything is done with them. */
  async look(wanted: readonly DesiredStorage[]): Promise<void> {
    this.#checks = await this.#survey(wanted);
    for (const [id, { problem }] of this.#checks) if (problem === null) this.#wasRight.add(id);
    const found = wanted.flatMap(({ id }) => {
      const { path, disk, problem } = this.#checks.get(id) ?? {};
      return path === undefined || disk == null || problem !== null ? [] : [{ path, id, disk }];
    });
    const ids = new Set(found.map(({ id }) => id as string));
    const lost = new Set(wanted.map(({ id }) => id as string).filter((id) => !ids.has(id)));
    try {
      await this.registry.use(found, lost, this.#context.clock.wallMs());
    } catch (error) {
      // Only log the error, because a full disk must not block the storage. The write is retried, and at worst an
      // unused replica is not cleaned up.
      this.#context.log.warn('storage.places-unwritten', { reason: String(error) });
    }
  }

  /** Whether a path that was unusable has become usable, for example because its disk was mounted late. */
  async isRepaired(wanted: readonly DesiredStorage[]): Promise<boolean> {
    const isBroken = ({ id }: DesiredStorage): boolean => this.#checks.get(id)?.problem != null;
    if (!wanted.some(isBroken)) return false;
    const now = await this.#survey(wanted);
    return wanted.some((one) => isBroken(one) && now.get(one.id)?.problem === null);
  }

  /** Checks whether each path may be used and whether its disk is still mounted. Returns the results by storage ID. */
  async #survey(wanted: readonly DesiredStorage[]): Promise<ReadonlyMap<string, PathCheck>> {
    const disks = await Disks.look();
    const checks = new Map<string, PathCheck>();
    for (const one of wanted) checks.set(one.id, await this.#check(one, disks));
    for (const [id, problem] of await this.#findOverlaps(wanted, checks)) {
      const check = checks.get(id);
      if (check?.problem === null) checks.set(id, { ...check, problem });
    }
    return checks;
  }

  async #check(one: DesiredStorage, disks: Disks): Promise<PathCheck> {
    const { path, driver, dataDisk } = one;
    const { reserved } = this.#ports;
    const wrong = storagePathProblem(path, reserved);
    if (wrong !== null) return { path, disk: null, problem: wrong };
    try {
      let usesSnapshots = false;
      const place = await disks.find(
        path,
        async (real) => (usesSnapshots = (await Subvolumes.find(real)) !== null),
      );
      const before = this.registry.diskOf(place.path);
      const isGone = !place.isThere && (await this.#isMissed(one, place.path));
      const allowed = this.#context.allowedPaths?.();
      const isEscape =
        place.path !== path && (await escapesThroughLink(path, resolveLinks, allowed));
      const diskProblem = dataDisk === undefined ? null : place.diskProblem;
      const misplaced =
        reservedPathProblem(place.path, reserved) ??
        (isEscape
          ? `resolves to the system directory ${place.path} through a symbolic link`
          : null) ??
        (before === undefined ? null : disks.differenceFrom(before, place.disk)) ??
        (dataDisk === 'required' && diskProblem !== null
          ? `${diskProblem}: mount a data disk there, or remove \`dataDisk: required\``
          : null);
      const problem =
        misplaced ??
        (isGone ? missingDirectoryMessage(place.path, replicatedName(one)) : null) ??
        (driver === 'sync' ? mountProblem(place) : null);
      const gone = misplaced === null &&
        isGone && { goneAdvice: missingDirectoryAdvice(place.path, replicatedName(one)) };
      return { path: place.path, disk: place.disk, problem, usesSnapshots, diskProblem, ...gone };
    } catch (error) {
      return { path, disk: null, problem: reasonOf(error) };
    }
  }

  /** Whether data would be lost if the path is missing. Without a saved state, that is assumed if it was used. */
  async #isMissed(one: DesiredStorage, path: string): Promise<boolean> {
    const elsewhere = epochElsewhere(one, this.#context.self.hostId);
    const isPrimary =
      one.driver === 'local' ? null : await new Layout(path, one.id).hasOriginal(elsewhere);
    return (
      isPrimary ?? this.registry.wasUsed(path, one.id) ?? this.#ports.usedElsewhere(one.id) > 0
    );
  }

  /**
   * Finds overlapping storage paths. Two roles may use the same path, but not on a host that has both, where each would
   * quarantine the other's data. The storage that was there first keeps the path.
   */
  async #findOverlaps(
    wanted: readonly DesiredStorage[],
    checks: ReadonlyMap<string, PathCheck>,
  ): Promise<ReadonlyMap<string, string>> {
    const ranked = await Promise.all(
      wanted.map(async (one) => {
        const path = checks.get(one.id)?.path ?? one.path;
        const before = this.#checks.get(one.id);
        const wasHere = before?.problem === null && before.path === path;
        return { one, path, isHere: wasHere || (await Layout.find(path, one.id)) !== null };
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
          `overlaps ${other.one.path} of storage ${other.one.name}, which is also on this host`,
        );
    }
    return found;
  }

  /** Returns a storage's resolved path, or undefined if this host does not have the storage. */
  pathOf(id: string): string | undefined {
    return this.#checks.get(id)?.path;
  }

  /** Reports the result of `problemOf`. For a missing directory, the details keep the remedy apart. */
  failureOf(desired: DesiredStorage, problem: string): ItemFailure {
    const failure = failureOf(desired, new Error(problem));
    const todo = this.#checks.get(desired.id)?.goneAdvice;
    const gone = todo !== undefined && { reason: `path ${desired.path} is gone`, todo };
    return { ...failure, details: { ...failure.details, ...gone }, isTransient: false };
  }

  /** Returns why a storage's path cannot be used, or null if it can. */
  problemOf({ id, path }: Pick<DesiredStorage, 'id' | 'path'>): string | null {
    const problem = this.#checks.get(id)?.problem ?? null;
    return problem === null ? null : `path ${path} ${problem}`;
  }

  /** Returns the backing disk state by storage ID. Storage that is not listed has not been checked yet. */
  all(): Readonly<Record<string, BackingDiskState>> {
    return Object.fromEntries(
      [...this.#checks].map(([id, { problem, disk, usesSnapshots }]) => {
        const isOnRoot = disk?.point === '/' && usesSnapshots !== true;
        if (problem === null) return [id, isOnRoot ? 'same' : 'own-disk'];
        // If the path was usable earlier, report 'unknown' instead of 'wrong', so that services that started on the
        // right files keep running.
        return [id, this.#wasRight.has(id) ? 'unknown' : 'wrong'];
      }),
    );
  }

  /** Records which storage is currently in use by services on this host. */
  async note(wanted: readonly DesiredStorage[], view: Pick<DesiredView, 'instances'>) {
    const used = new Set<string>();
    for (const one of wanted) {
      const check = this.#checks.get(one.id);
      const use = kindOfUse(one, view.instances);
      if (check?.problem !== null || use === null) continue;
      used.add(one.id);
      await this.#noteUse(one, check.path, use === 'exclusive');
    }
    this.#used = used;
  }

  /** Unless the use is exclusive, each instance has its own files, and all hosts are equally current. */
  async #noteUse(one: DesiredStorage, path: string, isExclusive: boolean): Promise<void> {
    const saved = this.registry.useOf(path);
    const own = Math.max(saved, one.begin?.host === this.#context.self.hostId ? one.begin.use : 0);
    const others = this.#ports.usedElsewhere(one.id);
    const isCurrent = isExclusive ? own > others || this.#used.has(one.id) : own > 0;
    const next = isExclusive ? others + 1 : Math.max(1, others);
    const use = isCurrent ? own : next;
    if (use !== saved) await this.registry.update(path, { use });
  }

  /** Rechecks whether a storage has files. `hasCopy` is true if there is a replica next to the path. */
  async lookAt(id: string, hasCopy: boolean): Promise<void> {
    const check = this.#checks.get(id);
    if (check?.problem !== null) return;
    const use = this.registry.useOf(check.path);
    this.#rows.set(id, { hasFiles: hasCopy || (await hasEntries(check.path)), use });
  }

  rowOf(id: string): FilesRow {
    const { diskProblem = null } = this.#checks.get(id) ?? {};
    return { ...this.#rows.get(id), ...(diskProblem !== null && { diskProblem }) };
  }

  /**
   * Records that a storage's path is missing or unusable, so that a directory created there later is not mistaken for
   * the primary's data. Never rejects.
   */
  async miss(id: string): Promise<void> {
    const path = this.pathOf(id);
    if (path === undefined) return;
    try {
      await new Layout(path, id).miss();
    } catch (error) {
      this.#context.log.warn('storage.not-missed', { storage: id, reason: String(error) });
    }
  }

  /** Accepts whatever is at the path now, even if it is empty. Returns false if this host does not have the storage. */
  async accept(id: string): Promise<boolean> {
    const check = this.#checks.get(id);
    if (check?.disk == null) return false;
    await this.registry.update(check.path, { disk: check.disk });
    await mkdir(check.path, { recursive: true, mode: 0o700 });
    return true;
  }

  planMove(one: DesiredStorage, to: string): Promise<Move> {
    const used = [...this.#checks.values()].map(({ path }) => path);
    return planMove(one, to, [...this.#ports.reserved, ...used]);
  }

  // ---- Leftover data ----

  async clear(elsewhere: readonly string[] | undefined): Promise<void> {
    try {
      await this.registry.clear(
        this.#context.clock.wallMs(),
        () => this.#ports.askOthers(),
        elsewhere,
      );
      await this.scanQuarantine();
    } catch (error) {
      this.#context.log.warn('storage.not-cleared', { reason: String(error) });
    }
  }

  /** Asks the other hosts now, and returns the paths whose replicas may be deleted. */
  async sparePaths(): Promise<ReadonlySet<string>> {
    let facts: Promise<readonly StorageFact[]> | undefined;
    const askOnce = () => (facts ??= this.#ports.askOthers());
    const spare = new Set<string>();
    for (const place of this.registry.all)
      if (await isReplicaElsewhere(place, askOnce)) spare.add(place.path);
    return spare;
  }

  /** The more removed storage a host keeps, the less often it checks whether someone has deleted those files. */
  isLeftoverScanDue(): boolean {
    const restMs = Math.min(leftoverRestMsMax, 1_000 * (this.registry.former.length - 1));
    return this.#context.clock.monotonicMs() >= this.#leftoversScannedMs + restMs;
  }

  async scanLeftovers(): Promise<void> {
    this.#leftoversScannedMs = this.#context.clock.monotonicMs();
    this.leftovers = await findLeftovers(this.registry.former.slice(0, keptDataMax));
  }

  async scanQuarantine(): Promise<void> {
    const lists = (await this.registry.withUnrecorded()).map(async ({ path, id }) => {
      const found = await new Layout(path, id).quarantined.list();
      return found.map((data) => ({ storage: id, path, data }));
    });
    this.asides = (await Promise.all(lists))
      .flat()
      .toSorted((a, b) => b.data.atMs - a.data.atMs)
      .slice(0, keptDataMax)
      .map(({ data, ...of }) => ({
        ...of,
        name: data.name,
        atMs: data.atMs,
        bytes: this.#sizeOf(data),
      }));
  }

  /** Returns the size of quarantined data, or null until the background measurement has finished. */
  #sizeOf({ path, atMs }: QuarantinedData): number | null {
    const key = `${path} ${atMs}`;
    const known = this.#bytes.get(key);
    if (known !== undefined) return known;
    this.#bytes.set(key, null);
    void bytesIn(path)
      .then(async (bytes) => {
        this.#bytes.set(key, bytes);
        await this.scanQuarantine();
      })
      .catch((error: unknown) =>
        this.#context.log.warn('storage.aside-uncounted', { path, reason: String(error) }),
      );
    return null;
  }
}

/** Returns why a path is not on a data disk, or null if it is on one. A link that cannot be resolved is on none. */
export async function diskProblemAt(path: string): Promise<string | null> {
  const disks = await Disks.look();
  return await disks
    .find(path, async (real) => (await Subvolumes.find(real)) !== null)
    .then(({ diskProblem }) => diskProblem, reasonOf);
}

/**
 * Rejects paths that are or contain a mount point. A replica replaces the path by a rename, which the kernel refuses
 * there.
 */
function mountProblem(place: PathLocation): string | null {
  if (place.disk.point === place.path) return 'is a mount point: use a subdirectory of it instead';
  if (place.below === null) return null;
  return `contains the mount point ${place.below}, so a replica cannot replace it`;
}

export function partsOf(
  { path }: Pick<DesiredStorage, 'path'>,
  instances: DesiredView['instances'],
): readonly string[] {
  const mounts = instances.flatMap((one) => one.mounts ?? []);
  return mounts.flatMap(({ source, part }) =>
    part?.storage === path && source !== path ? [relative(path, source)] : [],
  );
}

export function failureOf(desired: DesiredStorage, error: unknown): ItemFailure {
  const reason = reasonOf(error);
  return {
    item: `storage ${desired.name}`,
    code: 'STORAGE_FAILED',
    message: reason,
    details: { storage: desired.name, reason },
    isTransient: true,
  };
}
