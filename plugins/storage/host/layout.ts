/**
 * Defines the files of one storage and the moves between them. Everything is in one directory next to the storage's
 * path, so each move is a rename within one file system. For /srv/db, which is what services see and is empty on a
 * standby, /srv/.db.trellis contains:
 *
 * - `state.json`: what this host has (see `StorageState`). `state.json.spare` is for a full disk (see `state-file.ts`).
 * - `copy`: the last complete replica.
 * - `next`: a replica being transferred.
 * - `whole`: a finished transfer that is about to become the replica. `old` is the previous one.
 * - `snapshot`: on the primary, a consistent copy of constantly changing data (see `plugins/storage/host/rsync/staging.ts`).
 * - `backup`: hard links to the files that a running backup reads. `restore`: a backup that is being downloaded.
 * - `verify`: the files of a running verification. `verify.json`: the result of the last one.
 * - `btrfs`: with snapshots, replaces the directories above (see `plugins/storage/host/btrfs/subvolumes.ts`).
 * - `aside-…`: quarantined data that a new primary does not include, or that was in the way.
 */
import { lstat, mkdir, readFile, readdir, rename, rm, rmdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { InheritedVersion, StorageVersion } from '../../../crdt/facts/storage-fact.ts';
import { missingDirectoryMessage } from '../../../crdt/storage-path.ts';
import { Quarantine, previousReplicaName, isQuarantineName } from './quarantine.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import {
  bootId,
  hasEntries,
  exists,
  makeMovable,
  removeBareDirectories,
  workDirectory,
} from './files.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { hasReplacedRoot, rootsOf, withoutRoot, type Roots } from './roots.ts';
import type { Basis } from './rsync/copy.ts';
import { scanTree } from './rsync/scan.ts';
import { reserveSpare, writeStateFile } from './state-file.ts';
import {
  copied,
  freshState,
  inheritedFrom,
  parseState,
  promoted,
  withKnownVersion,
  type StorageState,
} from './state.ts';
import { existsSync } from 'node:fs';
import { jsonOrNull } from '../../../crdt/json.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

export interface Lost {
  readonly elsewhere: number;
  /** The name of the replicated storage, from `replicatedName`. */
  readonly copied?: string | undefined;
}

export class Layout {
  readonly path: string;
  readonly quarantined: Quarantine;
  readonly copy: string;
  readonly next: string;
  readonly snapshot: string;
  readonly backup: string;
  readonly restored: string;
  readonly verify: string;
  readonly #work: string;
  readonly #stateFile: string;
  readonly #whole: string;
  readonly #old: string;
  readonly #id: string;
  /**
   * A switch to a new replica that was interrupted, for example by a full disk. It is completed before the replica is
   * used again.
   */
  #adopting: StorageState | null = null;
  /**
   * True once an rsync pass has copied everything to the `next` directory, so that files there with unchanged
   * timestamps need not be copied again.
   */
  #isNextProven = false;
  /** Serializes state writes, so that an older state never overwrites a newer one. */
  readonly #serialized = oneAtATime();

  constructor(path: string, id: string) {
    this.path = path;
    this.#work = workDirectory(path);
    this.#stateFile = join(this.#work, 'state.json');
    this.copy = join(this.#work, 'copy');
    this.next = join(this.#work, 'next');
    this.#whole = join(this.#work, 'whole');
    this.#old = join(this.#work, 'old');
    this.snapshot = join(this.#work, 'snapshot');
    this.backup = join(this.#work, 'backup');
    this.restored = join(this.#work, 'restore');
    this.verify = join(this.#work, 'verify');
    this.quarantined = new Quarantine(this.#work);
    this.#id = id;
  }

  /** Reads this storage's state at a path. Returns null if another storage has the path or the state is unreadable. */
  static async find(path: string, id: string): Promise<StorageState | null> {
    const state = await new Layout(path, id).#peek();
    return state?.id === id ? state : null;
  }

  /**
   * Whether the saved state at a path says that this host is the primary, with this lease epoch or a later one. Also
   * accepts the file format of a newer release.
   */
  static async isActive(path: string, id: string, epoch: number): Promise<boolean> {
    // A missing or unreadable state does not show that this host is the primary.
    const text = await readFile(new Layout(path, id).#stateFile, 'utf8').catch(() => null);
    const stored = jsonOrNull(text) as Partial<StorageState> | null;
    return stored?.id === id && stored.role === 'active' && Number(stored.epoch) >= epoch;
  }

  /**
   * Creates missing directories and completes moves that a crash interrupted. Rejects instead of recreating the missing
   * directory of a primary, unless another host has taken over since. `lost.elsewhere` is that host's lease epoch, or 0
   * if there is none.
   */
  async open(lost: Lost = { elsewhere: 0 }): Promise<StorageState> {
    const found = withKnownVersion(await this.#read(), null);
    await mkdir(this.#work, { recursive: true, mode: 0o700 });
    // A primary from an earlier release has no spare file, and may not write its state before the disk is full.
    if (found.role === 'active') await reserveSpare(this.#stateFile, JSON.stringify(found));
    if ((await Subvolumes.find(this.path)) !== null) return found;
    const state = found.role === 'adopting' ? await this.#finishAdoption(found) : found;
    if (state.epoch >= lost.elsewhere) await this.#assertThere(state, lost.copied);
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    if (state.role !== 'active' && (await readdir(this.path)).length === 0)
      await makeMovable(this.path, join(this.#work, 'probe'));
    // Discard interrupted transfers, which may contain half-written files that cannot be identified.
    for (const half of [this.next, this.snapshot, this.#whole, this.#old, this.verify])
      await rm(half, { recursive: true, force: true });
    return await this.#finishDemotion(state);
  }

  async #assertThere(state: StorageState, copied?: string): Promise<void> {
    if (state.role !== 'active' || (await exists(this.path))) return;
    await this.#miss(state);
    throw new Error(`${this.path} ${missingDirectoryMessage(this.path, copied)}`);
  }

  async #miss(state: StorageState): Promise<void> {
    const roots = withoutRoot(state.roots);
    if (roots !== state.roots) await this.write({ ...state, roots });
  }

  /**
   * Whether this host has the only up-to-date data, so that recreating a missing path would lose it. Null if there is
   * no saved state. `elsewhere` is the lease epoch of another host that is the primary, or 0.
   */
  async hasOriginal(elsewhere: number): Promise<boolean | null> {
    const state = await this.#peek();
    if (state === null) return null;
    // An interrupted promotion to primary does not count, because `open` completes it and thereby restores the path.
    return state.id === this.#id && state.role === 'active' && state.epoch >= elsewhere;
  }

  /** Records that the path is missing, so that a directory created there later is not mistaken for the primary's data. */
  async miss(): Promise<void> {
    const state = await this.#peek();
    if (state?.id !== this.#id || state.role !== 'active' || (await exists(this.path))) return;
    await this.#miss(state);
  }

  /** Whether the path is missing although its disk is mounted, as shown by the state file next to it. */
  async hasLostPath(): Promise<boolean> {
    return !(await exists(this.path)) && (await exists(this.#stateFile));
  }

  /**
   * Cleans up after a previous storage at this path. A primary's data becomes the new storage's initial content. A
   * replica is quarantined, because it may be the last one.
   */
  async clearOther(): Promise<void> {
    const found = await this.#peek();
    if (found === null || found.id === this.#id || !isSpare(found)) return;
    // After a crash, the finished replica may still be under its temporary name, so complete that rename first.
    const state = found.role === 'adopting' ? await this.#finishAdoption(found) : found;
    const name =
      state.role === 'copy' ? previousReplicaName(state.id, state) : `copy-${state.id.slice(0, 8)}`;
    if (await hasEntries(this.copy)) await this.quarantined.add(this.copy, name);
    const subvolumes = await Subvolumes.find(this.path);
    if (subvolumes === null) return await this.purge({ isSpare: true });
    // Keep the snapshots, as history and as bases for the new storage's first transfer.
    await this.#setReplicaAside(subvolumes, state, name);
    await rm(this.#stateFile);
  }

  async #setReplicaAside(subvolumes: Subvolumes, state: StorageState, name: string): Promise<void> {
    if (state.role !== 'copy' || state.snapshot === undefined) return;
    if ((await subvolumes.pool?.isMissing()) === true) return;
    await subvolumes.recover(state.snapshot);
    const files = subvolumes.filesOf(state.snapshot);
    if (await hasEntries(files)) await subvolumes.setAside(files, name);
  }

  /**
   * Releases a removed storage whose path is empty. A primary whose files were deleted must not replicate its empty
   * directory if the storage is recreated. One that had no files anyway still has the latest data, and records that.
   */
  async releaseIfEmptied(state: StorageState | null): Promise<void> {
    const wasEmpty = state?.role === 'active' && (await this.isSavedVersionEmpty(state));
    const subvolumes = await Subvolumes.find(this.path);
    if (subvolumes !== null && (await subvolumes.unmountIfEmpty()))
      await this.purge({ isSpare: true });
    if (state?.role !== 'active' || (await Subvolumes.find(this.path)) !== null) return;
    await this.purge({ isSpare: false });
    if (!wasEmpty) return;
    const { epoch, version } = state;
    await mkdir(this.#work, { recursive: true, mode: 0o700 });
    await this.write({ ...freshState(state.id), epoch, version, emptyEpoch: epoch });
  }

  /** Whether the replica, or the last version of a primary whose path is empty now, is known to contain no files. */
  async isSavedVersionEmpty({ role, snapshot, fingerprint }: StorageState): Promise<boolean> {
    const subvolumes = await Subvolumes.find(this.path);
    if (subvolumes === null && role === 'active')
      return (await scanTree(this.path)).fingerprint === fingerprint;
    const files = subvolumes === null ? this.copy : snapshot && subvolumes.filesOf(snapshot);
    return files !== undefined && (await exists(files)) && !(await hasEntries(files));
  }

  /** Returns when the state was last saved, by the wall clock. */
  async savedAtMs(): Promise<number> {
    return Math.round((await lstat(this.#stateFile)).mtimeMs);
  }

  /**
   * Records that this host uses the path without replication (the `local` driver), under this lease epoch. If
   * replication is enabled later, this host is then the primary, and no older replica replaces its data.
   */
  async claim(epoch: number): Promise<void> {
    const state = await this.#peek();
    if (state?.id !== this.#id || (state.role === 'active' && state.epoch >= epoch)) return;
    // Record that this data descends from no earlier version. A previous primary then quarantines its own data instead
    // of assuming that this host has it.
    const from = { epoch: 0, version: 0 };
    const boot = await bootOfActive(state);
    const claimed = { ...promoted(state, epoch), from, past: [from], boot };
    await this.write({ ...claimed, role: 'active' });
  }

  /** Saves a state and returns it. */
  async write(state: StorageState): Promise<StorageState> {
    await this.#serialized(() => writeStateFile(this.#stateFile, `${JSON.stringify(state)}\n`));
    return state;
  }

  /**
   * Makes this host the primary under the given lease epoch. Any other files that are in the way at the path are
   * quarantined.
   */
  async promote(before: StorageState, epoch: number): Promise<StorageState> {
    await this.#assertThere(before);
    const adopted = await this.#adopt();
    const state: StorageState =
      adopted === null
        ? await this.#finishDemotion(before)
        : { ...before, role: 'copy', epoch: adopted.epoch, version: adopted.version, boot: null };
    const parts = Object.keys(state.roots ?? {});
    const roots = await rootsOf(this.path, parts);
    const isRecreated = state.role === 'active' && hasReplacedRoot(state.roots ?? {}, roots);
    const known: StorageState = isRecreated ? { ...state, role: 'none' } : state;
    const after = { ...promoted(known, epoch), boot: await bootOfActive(state) };
    if (state.role !== 'copy') {
      const inherited = state.epoch === 0 ? await this.#inherited() : [];
      return await this.write({
        ...after,
        role: 'active',
        roots,
        ...(inherited.length > 0 && { inherited }),
      });
    }
    return await this.#finishPromotion(await this.write({ ...after, role: 'promoting' }));
  }

  /**
   * If a removed storage left its data at this path, returns the versions of that storage that the data includes. Empty
   * if any of the data has been deleted or replaced since, so that the old replicas are kept in case a user wants it
   * back.
   */
  async #inherited(): Promise<readonly InheritedVersion[]> {
    const before = await this.#peek();
    if (before === null || before.id === this.#id || before.role !== 'active') return [];
    if (!(await hasEntries(this.path))) return [];
    if (before.snapshot !== undefined) {
      // Standbys keep their snapshots of the removed storage in any case, so their replicas only need to be preserved
      // if the directory was recreated.
      const roots = await rootsOf(this.path, Object.keys(before.roots ?? {}));
      return hasReplacedRoot(before.roots ?? {}, roots) ? [] : inheritedFrom(before);
    }
    if (before.fingerprint === '') return [];
    const { fingerprint } = await scanTree(this.path);
    return fingerprint === before.fingerprint ? inheritedFrom(before) : [];
  }

  /**
   * Assigns a version number to the last writes that services made to a removed storage. `endedMs` is the wall-clock
   * time at which those services stopped. If files have changed since then, a user changed them, and no version is
   * assigned.
   */
  async rest(endedMs: number): Promise<void> {
    const state = await this.#peek();
    if (state?.id !== this.#id || state.role !== 'active' || !(await hasEntries(this.path))) return;
    if (state.snapshot !== undefined) return;
    const { fingerprint, isSettled } = await scanTree(this.path, endedMs);
    if (!isSettled || fingerprint === state.fingerprint) return;
    await this.write({ ...state, fingerprint, version: state.version + 1 });
  }

  async #finishPromotion(state: StorageState): Promise<StorageState> {
    if (await exists(this.copy)) {
      await removeBareDirectories(this.path);
      await this.setAside(`before-${state.epoch}`);
      await rm(this.path, { recursive: true, force: true });
      await rename(this.copy, this.path);
    }
    const roots = await rootsOf(this.path, []);
    return await this.write({ ...state, role: 'active', roots });
  }

  /**
   * Gives up the primary role because another host has it. This must run before `demote` moves anything, so that the
   * state never claims an empty path as the primary's data.
   */
  async leave(active: StorageState): Promise<StorageState> {
    // Drop any transfer from before the promotion, which may share files with the live data.
    await this.dropNext();
    // Delete the old replica first. A `copy` directory that is found after a crash, while the saved role is `none`, can
    // then only be the former primary's data.
    await this.#retireCopy();
    await rm(this.#old, { recursive: true, force: true });
    return await this.write({ ...active, role: 'none' });
  }

  /**
   * Moves the previous primary's data away from the path. If the new primary includes all of it (`isTakenOver`), it
   * becomes the first replica. Otherwise it may be unique and is quarantined.
   */
  async demote(left: StorageState, isTakenOver: boolean): Promise<StorageState> {
    if (!isTakenOver) {
      await this.setAside(String(left.epoch));
      return left;
    }
    await rename(this.path, this.copy);
    return await this.#finishDemotion(left);
  }

  /** Completes a demotion. The demoted data counts as a replica as soon as it has been renamed to `copy`. */
  async #finishDemotion(state: StorageState): Promise<StorageState> {
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    const isGivenUp = state.role === 'none' && state.epoch > 0 && (await exists(this.copy));
    if (!isGivenUp || (await readdir(this.path)).length > 0) return state;
    return await this.write({ ...state, role: 'copy' });
  }

  /** Discards a partial transfer. */
  async dropNext(): Promise<void> {
    await rm(this.next, { recursive: true, force: true });
    this.#isNextProven = false;
  }

  /** Quarantines a replica that contains data that the new primary does not have. */
  async giveUpCopy(
    state: StorageState,
    name = `copy-${state.epoch}-${state.version}`,
  ): Promise<StorageState> {
    // The partial transfer may share files with the replica that is being quarantined.
    await this.dropNext();
    // Write the state first. After a crash before the move, the data becomes a replica again on the next start.
    const left = await this.write({ ...state, role: 'none' });
    if (await hasEntries(this.copy)) await this.quarantined.add(this.copy, name);
    else await rm(this.copy, { recursive: true, force: true });
    return left;
  }

  /** Completes the switch to a finished replica that a full disk interrupted, if there is one. */
  async settle(state: StorageState): Promise<StorageState> {
    return (await this.#adopt()) ?? state;
  }

  /**
   * Makes the finished and flushed `next` the replica. After any crash there is still one complete replica, and the
   * state says which. `next` is first renamed to `whole`, because a new transfer may reuse its name after a failure.
   */
  async adoptNext(
    state: StorageState,
    of: StorageVersion & { readonly past: readonly StorageVersion[] },
  ): Promise<StorageState> {
    await this.#adopt();
    await rename(this.next, this.#whole);
    this.#isNextProven = false;
    this.#adopting = { ...copied(state, of), role: 'adopting' };
    return (await this.#adopt()) ?? state;
  }

  async #adopt(): Promise<StorageState | null> {
    if (this.#adopting === null) return null;
    await this.write(this.#adopting);
    const after = await this.#finishAdoption(this.#adopting);
    this.#adopting = null;
    return after;
  }

  async #finishAdoption(state: StorageState): Promise<StorageState> {
    // If `whole` is gone, it has already been renamed to the replica.
    if (await exists(this.#whole)) {
      await this.#retireCopy();
      await rename(this.#whole, this.copy);
    }
    const after = await this.write({ ...state, role: 'copy' });
    await rm(this.#old, { recursive: true, force: true });
    return after;
  }

  /** Renames the replica before it is deleted, so that the `copy` directory is never partially deleted. */
  async #retireCopy(): Promise<void> {
    await rm(this.#old, { recursive: true, force: true });
    if (await exists(this.copy)) await rename(this.copy, this.#old);
  }

  /**
   * Returns the directory from which the next rsync pass can reuse unchanged files, or null if there is none. If its
   * timestamps cannot be trusted, the first pass compares all file content.
   */
  async basis(state: StorageState): Promise<Basis | null> {
    const hasCopy = await exists(this.copy);
    if (hasCopy && (await isProven(state)))
      return { path: this.copy, isOurs: true, isProven: true };
    const path = hasCopy ? this.copy : (await this.quarantined.list())[0]?.path;
    return path === undefined || this.#isNextProven
      ? null
      : { path, isOurs: hasCopy, isProven: false };
  }

  /** Records that an rsync pass has finished, even if the data changed during it. */
  passed(): void {
    this.#isNextProven = true;
  }

  async writtenBack(state: StorageState): Promise<StorageState> {
    if (!(await isProven(state))) return state;
    return await this.write({ ...state, boot: null });
  }

  /** Quarantines the path's content, if it has any, and leaves an empty directory. */
  async setAside(name: string): Promise<void> {
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    if ((await readdir(this.path)).length === 0) return;
    await this.quarantined.add(this.path, name);
    await mkdir(this.path, { recursive: true, mode: 0o700 });
  }

  /** Swaps the path's content with quarantined data. Rejects if there is none with this name. */
  async restore(name: string): Promise<Roots> {
    const quarantined = await this.quarantined.get(name);
    if ((await lstat(quarantined.path)).isSymbolicLink())
      throw new Error(`${name} is a btrfs snapshot: convert the storage to snapshots first`);
    await this.setAside('replaced');
    await rmdir(this.path);
    await rename(quarantined.path, this.path);
    return await rootsOf(this.path, []);
  }

  /** Whether there is a state file that this release cannot read, so that the path may have any data. */
  async hasUnknownState(): Promise<boolean> {
    return (await this.#peek()) === null && existsSync(this.#stateFile);
  }

  /** Whether the path has only a replica of another host's data. Rejects if that cannot be determined. */
  async isSpare(): Promise<boolean> {
    const state = await this.#load();
    return state !== null && isSpare(state);
  }

  /**
   * Removes the state and snapshots, and leaves the storage's own content and quarantined data in place. A replica is
   * deleted if another host has its data (`isSpare`), and quarantined otherwise.
   */
  async purge({ isSpare: isCopySpare }: { readonly isSpare: boolean }): Promise<void> {
    const state = await this.#peek();
    const names = (await exists(this.#work)) ? await readdir(this.#work) : [];
    // A replica that is being promoted is the primary's data, and is never deleted.
    if (!isCopySpare || state === null || state.role === 'promoting')
      for (const whole of [this.copy, this.#whole])
        if (names.includes(basename(whole)))
          await this.quarantined.add(whole, `copy-${state?.epoch ?? 0}-${state?.version ?? 0}`);
    const subvolumes = await Subvolumes.find(this.path);
    // Only the state says which snapshot is the replica, so keep them all.
    if (subvolumes !== null && (await this.hasUnknownState())) return;
    if (subvolumes !== null && state !== null && !isCopySpare)
      await this.#setReplicaAside(subvolumes, state, `copy-${state.epoch}-${state.version}`);
    // Remove the state first, so that it never refers to a half-deleted replica.
    await rm(this.#stateFile, { force: true });
    await subvolumes?.release();
    const left = (await exists(this.#work)) ? await readdir(this.#work) : [];
    const isData = (name: string): boolean =>
      isQuarantineName(name) || ['btrfs', 'subvolumes'].includes(name);
    const gone = left.filter((name) => !isData(name)).map((name) => join(this.#work, name));
    for (const path of left.some(isData) ? gone : [this.#work])
      await rm(path, { recursive: true, force: true });
  }

  /** Reads the state, or returns null if it is missing or unreadable. `open` handles that case more carefully. */
  #peek(): Promise<StorageState | null> {
    return readFile(this.#stateFile, 'utf8').then(parseState, () => null);
  }

  /** Reads the state, or returns null if the file exists but cannot be parsed. */
  async #load(): Promise<StorageState | null> {
    const text = await orNull(readFile(this.#stateFile, 'utf8')).catch((error: unknown) => {
      throw new Error(`cannot read ${this.#stateFile}: ${reasonOf(error)}`, { cause: error });
    });
    return text === null ? freshState(this.#id) : parseState(text);
  }

  async #read(): Promise<StorageState> {
    const found = await this.#load();
    // Leave everything untouched: a later release may have written the state, and a database may be running on the
    // data.
    if (found === null)
      throw new Error(
        `cannot parse ${this.#stateFile}: the storage's files are left unchanged; it may have been written by a newer release`,
      );
    const state = found.role === 'promoting' ? await this.#finishPromotion(found) : found;
    if (state.id === this.#id) return state;
    // A new storage at an old path starts with whatever is there: the previous primary's data, or files that users
    // added since.
    await this.clearOther();
    return freshState(this.#id);
  }
}

function isSpare({ role }: StorageState): boolean {
  return role !== 'active' && role !== 'promoting';
}

/** Whether equal timestamps imply equal content, which is not the case if a reboot may have lost unflushed writes. */
async function isProven({ boot }: StorageState): Promise<boolean> {
  return boot === null || boot === (await bootId());
}

/**
 * Returns the ID of the host boot during which the primary's data may have unflushed writes. If an earlier boot may
 * already have lost writes, returns that boot's ID, so that the data stays marked as unverified.
 */
async function bootOfActive(before: StorageState): Promise<string | null> {
  return (await isProven(before)) ? await bootId() : before.boot;
}
