/**
 * Where one storage keeps what, and the moves between those places. Everything lies in one directory beside the storage's
 * own path, so that a move is a rename on one file system:
 *
 *   /srv/db                      what the workload sees; an empty stand-in on a host that only keeps a copy
 *   /srv/.db.trellis/state.json  what this host has, see `StorageState`
 *   /srv/.db.trellis/known.json  the newest that this host has heard of, when that is not what it has
 *   /srv/.db.trellis/copy        the last complete copy of the active host's
 *   /srv/.db.trellis/next        a copy in the making
 *   /srv/.db.trellis/whole       one that is finished, on its way to be the copy; `old` is the one before it
 *   /srv/.db.trellis/snapshot    on the active host: one moment of what never rests, see `rsync/staging.ts`
 *   /srv/.db.trellis/btrfs       with snapshots, in place of the four above: see `btrfs/subvolumes.ts`
 *   /srv/.db.trellis/aside-…     what this host had when another became active without taking it over, and what was in the way
 */
import { lstat, mkdir, readFile, readdir, rename, rm, rmdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { InheritedVersion, StorageVersion } from '../../crdt/facts/storage-fact.ts';
import { goneWords } from '../../crdt/storage-path.ts';
import { Asides, formerCopyName, isAside } from './asides.ts';
import { Subvolumes } from './btrfs/subvolumes.ts';
import { bootId, hasEntries, isThere, makeMovable, oneAtATime } from './files.ts';
import { workDirectory, writeFileAtomic } from './files.ts';
import { isAnother, rootsOf, withoutRoot, type Roots } from './roots.ts';
import type { Basis } from './rsync/copy.ts';
import { scanTree } from './rsync/scan.ts';
import { copied, freshState, inheritedFrom, parseState, promoted, withHeard } from './state.ts';
import type { StorageState } from './state.ts';

/** Whether an original that is gone is missed, and how that is said. */
export interface Lost {
  readonly elsewhere: number;
  /** As of `copiedName`. */
  readonly copied?: string | undefined;
}

export class Layout {
  readonly path: string;
  readonly asides: Asides;
  readonly #work: string;
  readonly #id: string;
  /** Began and did not end: a disk was full, say. It is finished before anything else is done with the copy. */
  #adopting: StorageState | null = null;
  /** `next` had all of the other side at the end of a pass: equal stamps mean equal contents there. */
  #isNextProven = false;
  /** A newer state is never overwritten by an older one. */
  readonly #inTurn = oneAtATime();

  constructor(path: string, id: string) {
    this.path = path;
    this.#work = workDirectory(path);
    this.asides = new Asides(this.#work);
    this.#id = id;
  }

  /** State of this storage at the path; null when another storage has it, or it cannot be read. */
  static async find(path: string, id: string): Promise<StorageState | null> {
    const state = await new Layout(path, id).#peek();
    return state?.id === id ? state : null;
  }

  /** Does what lies there say that it is the original of this epoch or a later one? Also in a form of a later release. */
  static async isActive(path: string, id: string, epoch: number): Promise<boolean> {
    try {
      const text = await readFile(new Layout(path, id).#stateFile, 'utf8');
      const said = JSON.parse(text) as Partial<StorageState> | null;
      return said?.id === id && said.role === 'active' && Number(said.epoch) >= epoch;
    } catch {
      // Nothing says so.
      return false;
    }
  }

  get #stateFile(): string {
    return join(this.#work, 'state.json');
  }

  get copy(): string {
    return join(this.#work, 'copy');
  }

  get next(): string {
    return join(this.#work, 'next');
  }

  get #whole(): string {
    return join(this.#work, 'whole');
  }

  get #old(): string {
    return join(this.#work, 'old');
  }

  get snapshot(): string {
    return join(this.#work, 'snapshot');
  }

  /**
   * Makes what is missing and finishes what a crash left half done, but makes no original anew: `lost.elsewhere` is the epoch under which
   * another host is active, whose files count when that is later; 0: none is.
   */
  async open(lost: Lost = { elsewhere: 0 }): Promise<StorageState> {
    const found = withHeard(await this.#read(), await this.#remembered());
    await mkdir(this.#work, { recursive: true, mode: 0o700 });
    if ((await Subvolumes.find(this.path)) !== null) return found;
    const state = found.role === 'adopting' ? await this.#finishAdoption(found) : found;
    if (state.epoch >= lost.elsewhere) await this.#assertThere(state, lost.copied);
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    if (state.role !== 'active' && (await readdir(this.path)).length === 0)
      await makeMovable(this.path, join(this.#work, 'probe'));
    // A pass that was broken off may have read files half written, and nothing tells which.
    for (const half of [this.next, this.snapshot, this.#whole, this.#old])
      await rm(half, { recursive: true, force: true });
    return await this.#finishDemotion(state);
  }

  async #assertThere(state: StorageState, copied?: string): Promise<void> {
    if (state.role !== 'active' || (await isThere(this.path))) return;
    await this.#miss(state);
    throw new Error(`${this.path} ${goneWords(this.path, copied)}`);
  }

  async #miss(state: StorageState): Promise<void> {
    const roots = withoutRoot(state.roots);
    if (roots !== state.roots) await this.write({ ...state, roots });
  }

  /** Would anything be lost if the path were made anew? `elsewhere`: as of `open`. Null: nothing says so. */
  async hasOriginal(elsewhere: number): Promise<boolean | null> {
    const state = await this.#peek();
    if (state === null) return null;
    // On its way to the path it is finished by `open`.
    return state.id === this.#id && state.role === 'active' && state.epoch >= elsewhere;
  }

  /** Somebody has seen that the path is not there: what is made there later is not the original. */
  async miss(): Promise<void> {
    const state = await this.#peek();
    if (state?.id !== this.#id || state.role !== 'active' || (await isThere(this.path))) return;
    await this.#miss(state);
  }

  /** The path is gone, and its disk is not: what lies beside it is there. */
  async hasLostPath(): Promise<boolean> {
    return !(await isThere(this.path)) && (await isThere(this.#stateFile));
  }

  /**
   * Clears away what another storage had under the path. This one begins with its original; its copy, which may be the last that
   * there is, is set aside.
   */
  async clearOther(): Promise<void> {
    const found = await this.#peek();
    if (found === null || found.id === this.#id || !isSpare(found)) return;
    // A crash may have left the finished copy under another name.
    const state = found.role === 'adopting' ? await this.#finishAdoption(found) : found;
    const name =
      state.role === 'copy' ? formerCopyName(state.id, state) : `copy-${state.id.slice(0, 8)}`;
    if (await isThere(this.copy)) await this.asides.add(this.copy, name);
    const subvolumes = await Subvolumes.find(this.path);
    if (subvolumes === null) return await this.purge({ isSpare: true });
    // The snapshots stay: as history, and as parents for the new storage's first transfer.
    await this.#setReplicaAside(subvolumes, state, name);
    await rm(this.#stateFile);
  }

  async #setReplicaAside(subvolumes: Subvolumes, state: StorageState, name: string): Promise<void> {
    if (state.role !== 'copy' || state.snapshot === undefined) return;
    if ((await subvolumes.pool?.isMissing()) === true) return;
    await subvolumes.recover(state.snapshot);
    const files = subvolumes.filesOf(state.snapshot);
    if (await isThere(files)) await subvolumes.setAside(files, name);
  }

  /** Frees the subvolumes of a removed storage after somebody has deleted its files. */
  async releaseIfEmptied(): Promise<void> {
    const subvolumes = await Subvolumes.find(this.path);
    if (subvolumes !== null && (await subvolumes.unmountIfEmpty()))
      await this.purge({ isSpare: true });
  }

  /** Apart from the state: what is heard is no part of what is done, which goes on meanwhile. */
  async remember(newest: StorageVersion): Promise<void> {
    const text = `${JSON.stringify({ v: 1, id: this.#id, ...newest })}\n`;
    await writeFileAtomic(join(this.#work, 'known.json'), text);
  }

  async #remembered(): Promise<StorageVersion | null> {
    try {
      const text = await readFile(join(this.#work, 'known.json'), 'utf8');
      const { id, epoch, version } = JSON.parse(text) as Record<string, unknown>;
      const isOurs = id === this.#id && [epoch, version].every(Number.isSafeInteger);
      return isOurs ? { epoch: Number(epoch), version: Number(version) } : null;
    } catch {
      // Nothing was written, or it cannot be read: others say it again.
      return null;
    }
  }

  /**
   * The path is used as it is under `epoch`, by a driver that copies nothing. Should copies be made again later, that is the
   * original, and no copy of an earlier time takes its place.
   */
  async claim(epoch: number): Promise<void> {
    const state = await this.#peek();
    if (state?.id !== this.#id || (state.role === 'active' && state.epoch >= epoch)) return;
    // Local storage begins with nothing of another host's: the original there is set aside.
    const from = { epoch: 0, version: 0 };
    const boot = await bootOfActive(state);
    const claimed = { ...promoted(state, epoch), from, past: [from], boot };
    await this.write({ ...claimed, role: 'active' });
  }

  async write(state: StorageState): Promise<void> {
    await this.#inTurn(() => writeFileAtomic(this.#stateFile, `${JSON.stringify(state)}\n`));
  }

  /** The path becomes the original of `epoch`; what was in the way is set aside unless it is an empty stand-in. */
  async promote(before: StorageState, epoch: number): Promise<StorageState> {
    await this.#assertThere(before);
    const adopted = await this.#adopt();
    const state: StorageState =
      adopted === null
        ? await this.#finishDemotion(before)
        : { ...before, role: 'copy', epoch: adopted.epoch, version: adopted.version, boot: null };
    const parts = Object.keys(state.roots ?? {});
    const roots = await rootsOf(this.path, parts);
    const isAnew = state.role === 'active' && isAnother(state.roots ?? {}, roots);
    const known: StorageState = isAnew ? { ...state, role: 'none' } : state;
    const after = { ...promoted(known, epoch), boot: await bootOfActive(state) };
    if (state.role !== 'copy') {
      const inherited = state.epoch === 0 ? await this.#inherited() : [];
      const active: StorageState = {
        ...after,
        role: 'active',
        roots,
        ...(inherited.length > 0 && { inherited }),
      };
      await this.write(active);
      return active;
    }
    const promoting: StorageState = { ...after, role: 'promoting' };
    await this.write(promoting);
    return await this.#finishPromotion(promoting);
  }

  /**
   * Of the storage that was active under the path before: [] unless all is there as it was left. Whoever has deleted or replaced
   * some of it since may want it back from a copy.
   */
  async #inherited(): Promise<readonly InheritedVersion[]> {
    const before = await this.#peek();
    if (before === null || before.id === this.#id || before.role !== 'active') return [];
    if (!(await hasEntries(this.path))) return [];
    if (before.snapshot !== undefined) {
      // Standbys keep the snapshots of the previous storage, so only a recreated directory needs their replicas set aside.
      const roots = await rootsOf(this.path, Object.keys(before.roots ?? {}));
      return isAnother(before.roots ?? {}, roots) ? [] : inheritedFrom(before);
    }
    if (before.fingerprint === '') return [];
    const { fingerprint } = await scanTree(this.path);
    return fingerprint === before.fingerprint ? inheritedFrom(before) : [];
  }

  /**
   * The original is wanted no more, and what used it ended at `endedMs` of the wall clock: what it wrote last is a version too.
   * Files that changed later were changed by people, and count as none.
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
    if (await isThere(this.copy)) {
      await this.setAside(`before-${state.epoch}`);
      await rm(this.path, { recursive: true, force: true });
      await rename(this.copy, this.path);
    }
    const roots = await rootsOf(this.path, []);
    const active: StorageState = { ...state, role: 'active', roots };
    await this.write(active);
    return active;
  }

  /**
   * Another host is active now. Before `demote` moves anything: while there is nothing under the path, no state may call that
   * the original.
   */
  async leave(active: StorageState): Promise<StorageState> {
    // Of a copy in the making when it became active; its files may be the very same ones.
    await this.dropNext();
    // So that a copy beside `none` can only be what was given up.
    await this.#retireCopy();
    await rm(this.#old, { recursive: true, force: true });
    const left: StorageState = { ...active, role: 'none' };
    await this.write(left);
    return left;
  }

  /**
   * `isTakenOver`: the active host has every byte of ours, which makes ours the first copy; otherwise ours may hold what
   * nobody else has, and is set aside.
   */
  async demote(left: StorageState, isTakenOver: boolean): Promise<StorageState> {
    if (!isTakenOver) {
      await this.setAside(String(left.epoch));
      return left;
    }
    await rename(this.path, this.copy);
    return await this.#finishDemotion(left);
  }

  /** An original that was given up is a copy from the moment that it has the copy's name. */
  async #finishDemotion(state: StorageState): Promise<StorageState> {
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    const isGivenUp = state.role === 'none' && state.epoch > 0 && (await isThere(this.copy));
    if (!isGivenUp || (await readdir(this.path)).length > 0) return state;
    const after: StorageState = { ...state, role: 'copy' };
    await this.write(after);
    return after;
  }

  /** A copy in the making is given up. */
  async dropNext(): Promise<void> {
    await rm(this.next, { recursive: true, force: true });
    this.#isNextProven = false;
  }

  /** The copy has what the active host began without: it stays for people, and is none any more. */
  async giveUpCopy(
    state: StorageState,
    name = `copy-${state.epoch}-${state.version}`,
  ): Promise<StorageState> {
    // The next copy may share files with the one that is given up.
    await this.dropNext();
    const left: StorageState = { ...state, role: 'none' };
    // First: a crash before the move leaves what is a copy again at the next start.
    await this.write(left);
    await this.asides.add(this.copy, name);
    return left;
  }

  /** A finished copy that a full disk kept from its place gets there now, if there is any. */
  async settle(state: StorageState): Promise<StorageState> {
    return (await this.#adopt()) ?? state;
  }

  /**
   * The finished `next`, which is on disk, becomes the copy. Whatever the crash, there is a complete one, and `state` says of
   * what. It gets a name first that no copy in the making has: after a failure in the middle `next` may be begun anew.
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
    // Otherwise it is the copy already.
    if (await isThere(this.#whole)) {
      await this.#retireCopy();
      await rename(this.#whole, this.copy);
    }
    const after: StorageState = { ...state, role: 'copy' };
    await this.write(after);
    await rm(this.#old, { recursive: true, force: true });
    return after;
  }

  /** In one step: what has the name of the copy is whole, however long it takes to delete one. */
  async #retireCopy(): Promise<void> {
    await rm(this.#old, { recursive: true, force: true });
    if (await isThere(this.copy)) await rename(this.copy, this.#old);
  }

  /** The directory from which the next pass takes unchanged files. One that is not proven is read in full, which once is enough. */
  async basis(state: StorageState): Promise<Basis | null> {
    const hasCopy = await isThere(this.copy);
    if (hasCopy && (await isProven(state)))
      return { path: this.copy, isOurs: true, isProven: true };
    const path = hasCopy ? this.copy : (await this.asides.list())[0]?.path;
    return path === undefined || this.#isNextProven
      ? null
      : { path, isOurs: hasCopy, isProven: false };
  }

  /** A pass has ended, whether or not what it brought is of one moment. */
  passed(): void {
    this.#isNextProven = true;
  }

  /** All of the copy has been written back. */
  async writtenBack(state: StorageState): Promise<StorageState> {
    if (!(await isProven(state))) return state;
    const after: StorageState = { ...state, boot: null };
    await this.write(after);
    return after;
  }

  /** Moves the path away when there is anything in it; an empty one takes its place. */
  async setAside(name: string): Promise<void> {
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    if ((await readdir(this.path)).length === 0) return;
    await this.asides.add(this.path, name);
    await mkdir(this.path, { recursive: true, mode: 0o700 });
  }

  /** Swaps the path's content with content that was set aside. Rejects when there is none of that name. */
  async restore(name: string): Promise<Roots> {
    const aside = await this.asides.get(name);
    if ((await lstat(aside.path)).isSymbolicLink())
      throw new Error(`${name} is a btrfs snapshot: convert the storage to snapshots first`);
    await this.setAside('replaced');
    await rmdir(this.path);
    await rename(aside.path, this.path);
    return await rootsOf(this.path, []);
  }

  /** Is there nothing but what another host has, or had? Rejects when that is not known. */
  async isSpare(): Promise<boolean> {
    const state = await this.#load();
    return state !== null && isSpare(state);
  }

  /**
   * State and snapshots go; the storage's own content stays where it is, and so does what was set aside. A copy goes when it
   * `isSpare`: another host has what it is of. Else it is set aside, for people.
   */
  async purge({ isSpare: isCopySpare }: { readonly isSpare: boolean }): Promise<void> {
    const state = await this.#peek();
    const names = (await isThere(this.#work)) ? await readdir(this.#work) : [];
    // On its way to the path it is the original.
    if (!isCopySpare || state === null || state.role === 'promoting')
      for (const whole of [this.copy, this.#whole])
        if (names.includes(basename(whole)))
          await this.asides.add(whole, `copy-${state?.epoch ?? 0}-${state?.version ?? 0}`);
    const subvolumes = await Subvolumes.find(this.path);
    if (subvolumes !== null && state !== null && !isCopySpare)
      await this.#setReplicaAside(subvolumes, state, `copy-${state.epoch}-${state.version}`);
    // First, so that it never speaks of a copy of which half is left.
    await rm(this.#stateFile, { force: true });
    await subvolumes?.release();
    const left = (await isThere(this.#work)) ? await readdir(this.#work) : [];
    const isData = (name: string): boolean =>
      isAside(name) || ['btrfs', 'subvolumes'].includes(name);
    const gone = left.filter((name) => !isData(name)).map((name) => join(this.#work, name));
    for (const path of left.some(isData) ? gone : [this.#work])
      await rm(path, { recursive: true, force: true });
  }

  /** Null: there is none that can be read; it is opened with care later. */
  async #peek(): Promise<StorageState | null> {
    try {
      return parseState(await readFile(this.#stateFile, 'utf8'));
    } catch {
      // Not there, or not for us.
      return null;
    }
  }

  /** Null: it is there, but nobody understands it. */
  async #load(): Promise<StorageState | null> {
    try {
      return parseState(await readFile(this.#stateFile, 'utf8'));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      return freshState(this.#id);
    }
  }

  async #read(): Promise<StorageState> {
    const found = await this.#load();
    // A later release may have written it, and a database may be running on what lies there.
    if (found === null)
      throw new Error(
        `${this.#stateFile} cannot be read: its files are left as they are; a newer release may know it`,
      );
    const state = found.role === 'promoting' ? await this.#finishPromotion(found) : found;
    if (state.id === this.#id) return state;
    // A storage made anew under an old path begins with what is there: the old original, or what people have put there since.
    await this.clearOther();
    return freshState(this.#id);
  }
}

function isSpare({ role }: StorageState): boolean {
  return role !== 'active' && role !== 'promoting';
}

/** Do equal stamps mean equal contents? */
async function isProven({ boot }: StorageState): Promise<boolean> {
  return boot === null || boot === (await bootId());
}

/** The boot that the content depends on: new writes are in memory first. Content that an earlier boot may have lost stays so. */
async function bootOfActive(before: StorageState): Promise<string | null> {
  return (await isProven(before)) ? await bootId() : before.boot;
}
