/** Checks whether this host can keep storage in btrfs subvolumes, and keeps its btrfs image files large enough. */
import { dirname } from 'node:path';
import type { PluginContext } from '../../../api.ts';
import { btrfsProblem } from '../../../shared/btrfs-problem.ts';
import { Disks } from '../../../shared/disks.ts';
import { Pool } from './pool.ts';
import { reasonOf } from '../../../../daemon/base/errors.ts';

/** A btrfs image file is not safe in memory, on the network, or on ZFS, where `fallocate` reserves nothing. */
export const unsuitableTypes = /^(tmpfs|ramfs|nfs|cifs|smb|fuse|9p|virtiofs|vfat|ceph|zfs)/;

/**
 * How often to check whether the btrfs image files need to grow. A fast disk writes a few hundred megabytes in this
 * time.
 */
const growIntervalMs = 250;
/** How often missing snapshot support is rechecked, because the tools may have been installed since. */
const recheckIntervalMs = 15_000;

export class SnapshotSupport {
  /** Why this host cannot use snapshots for any storage, or null if it can. */
  problem: string | null = null;
  readonly #context: PluginContext;
  readonly #mountProblem: string | null;
  #checkedMs = 0;
  #lastFailure = '';

  constructor(context: PluginContext, mountProblem: string | null) {
    this.#context = context;
    this.#mountProblem = mountProblem;
  }

  async start(): Promise<void> {
    await this.check();
    if (this.#mountProblem === null) this.#schedule();
  }

  #schedule(): void {
    const { timers } = this.#context;
    const delayMs = timers.aligned(Pool.known().length > 0 ? growIntervalMs : 1_000);
    timers.after(delayMs, () => this.#tick().then(() => this.#schedule()));
  }

  async check(): Promise<void> {
    const before = this.problem;
    this.#checkedMs = this.#context.clock.monotonicMs();
    this.problem = this.#mountProblem ?? (await btrfsProblem());
    if (before !== null && this.problem === null)
      this.#context.requestReconcile('this host now supports snapshots');
  }

  async #tick(): Promise<void> {
    const { clock, log } = this.#context;
    try {
      if (this.problem !== null && clock.monotonicMs() > this.#checkedMs + recheckIntervalMs)
        await this.check();
      await Promise.all(Pool.known().map((pool) => pool.maintain()));
    } catch (error) {
      const reason = reasonOf(error);
      if (reason !== this.#lastFailure) log.warn('storage.pool-not-grown', { reason });
      this.#lastFailure = reason;
    }
  }
}

/**
 * Returns why the file system that contains `path` can hold neither btrfs subvolumes nor a btrfs image file, or null if
 * it can.
 */
export async function pathProblem(path: string): Promise<string | null> {
  const { type, pool } = await locate(path);
  if (unsuitableTypes.test(type)) return `${path} is on a file system of type ${type}`;
  return pool === null ? null : await pool.problem();
}

/**
 * Returns a path's file system type and the btrfs image file to use for it, which is null if the path is already on
 * btrfs.
 */
export async function locate(path: string): Promise<{ type: string; pool: Pool | null }> {
  const { disk } = await (await Disks.look()).find(dirname(path));
  const [type = ''] = disk.id.split(' ');
  return { type, pool: type === 'btrfs' ? null : await Pool.on(disk.point) };
}
