/**
 * Detects when a primary's directory, or one that a container mounts, has been recreated. Other hosts are then told
 * that their replicas are of different data, and quarantine them before replicating again.
 */
import type { PluginContext } from '../../api.ts';
import { CopyError, copyFailed } from './copy-error.ts';
import type { Layout } from './layout.ts';
import type { StoragePorts } from './ports.ts';
import { hasReplacedRoot, rootsOf, withoutRoot, type Roots } from './roots.ts';
import type { StorageStatus } from './storage-status.ts';

export const lostCode = 'STORAGE_LOST';
/** Limits how often a directory may be recreated, because each time every other host quarantines another replica. */
const recreationsPerHourMax = 5;
const hourMs = 3_600_000;
/** The key of the storage's own directory in the stored `Roots`. */
const storageRoot = '';

interface Parts {
  readonly context: PluginContext;
  readonly ports: Pick<StoragePorts, 'restart'>;
  readonly layout: Layout;
  readonly status: StorageStatus;
}

export class DirectoryIdentity {
  readonly #parts: Parts;
  readonly #path: string;
  /** The paths within the storage that this host's containers mount. */
  #mounted: readonly string[] = [];
  #ignoresMounted = false;
  /**
   * True if the path's disk has been checked since the directory's identity was last verified. Only then can a
   * different directory be taken as recreated, rather than as a missing disk.
   */
  #isDiskChecked = true;
  /** The times at which the directory was found to be recreated, on the monotonic clock. */
  #recreatedMs: readonly number[] = [];

  /** `path` is the directory with the primary's data. */
  constructor(parts: Parts, path: string) {
    this.#path = path;
    this.#parts = parts;
  }

  /** True until `verify` has run after the last `recordDiskCheck`. */
  get isDiskChecked(): boolean {
    return this.#isDiskChecked;
  }

  /** Records that the path's disk has just been checked, and which paths within the storage containers mount. */
  recordDiskCheck(mounted: readonly string[]): void {
    this.#mounted = mounted;
    this.#isDiskChecked = true;
  }

  /** Forgets the mounted directories until `work`, which replaces some of them on purpose, has ended. */
  async withoutMounted(work: () => Promise<void>): Promise<void> {
    this.#ignoresMounted = true;
    try {
      await this.verify();
      await work();
    } finally {
      this.#ignoresMounted = false;
    }
  }

  /** Whether a recorded directory is now missing or has been replaced. Changes nothing. */
  async isReplaced(): Promise<boolean> {
    const { roots = {} } = this.#parts.status.state;
    return hasReplacedRoot(roots, await rootsOf(this.#path, Object.keys(roots)));
  }

  /**
   * Verifies that the storage's directory has not been deleted or replaced, before anything in it is scanned or
   * replicated, and saves the creation times of its directories. Rejects with a CopyError while the
   * directory's identity is uncertain.
   */
  async verify(): Promise<void> {
    const mounted = this.#ignoresMounted ? [] : this.#mounted;
    const { roots: saved = {} } = this.#parts.status.state;
    // Ignore directories that no container mounts anymore, because they may be deleted.
    const expected = Object.fromEntries(
      Object.entries(saved).filter(([path]) => path === storageRoot || mounted.includes(path)),
    );
    const current = await rootsOf(this.#path, mounted);
    if (current[storageRoot] === undefined) {
      await this.recordMissing();
      this.#parts.context.requestReconcile("a storage's directory is missing");
      throw new CopyError(lostCode, `${this.#path} no longer exists`);
    }
    if (hasReplacedRoot(expected, current)) return await this.#handleRecreation(current);
    this.#isDiskChecked = false;
    if (JSON.stringify(current) !== JSON.stringify(saved)) await this.#saveRoots(current);
  }

  /** Records that the storage's directory is missing, so that one created later counts as a different directory. */
  async recordMissing(): Promise<void> {
    const before = this.#parts.status.state.roots;
    const roots = withoutRoot(before);
    if (roots !== before) await this.#saveRoots(roots);
  }

  async #saveRoots(roots: Roots): Promise<void> {
    const { status, layout } = this.#parts;
    status.state = { ...status.state, roots };
    await layout.write(status.state);
  }

  async #handleRecreation(roots: Roots): Promise<void> {
    const { context, ports, status, layout } = this.#parts;
    const { path } = layout;
    if (!this.#isDiskChecked) {
      context.requestReconcile('a directory in a storage was replaced');
      throw copyFailed(`a directory in ${path} was replaced`);
    }
    const nowMs = context.clock.monotonicMs();
    this.#recreatedMs = this.#recreatedMs.filter((atMs) => nowMs - atMs < hourMs);
    if (this.#recreatedMs.length >= recreationsPerHourMax) {
      const why = `directories in ${path} were replaced ${recreationsPerHourMax} times within an hour: replication is paused`;
      throw copyFailed(why);
    }
    this.#recreatedMs = [...this.#recreatedMs, nowMs];
    await layout.write(status.markRecreated(roots));
    context.log.warn('storage.begun-anew', { storage: status.desired.name });
    ports.restart(status.desired.id);
  }
}
