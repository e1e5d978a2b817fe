/**
 * Manages quarantined data next to a storage path: content that was in the way or that may exist on no other host. It
 * is never deleted, replaced or used without an operator's request, except for replicas that the primary is known to
 * contain completely.
 */
import { lstat, readdir, readlink, rename, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { InheritedVersion, StorageVersion } from '../../../crdt/facts/storage-fact.ts';
import { deleteSubvolumes } from './btrfs/commands.ts';
import { Pool } from './btrfs/pool.ts';
import { hasEntries, exists, removeIfEmpty } from './files.ts';
import { isIn } from './state.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';

const prefix = 'aside-';

export interface QuarantinedData {
  readonly name: string;
  readonly path: string;
  /** When the data was quarantined, by this host's wall clock. */
  readonly atMs: number;
}

export class Quarantine {
  readonly #work: string;

  constructor(work: string) {
    this.#work = work;
  }

  /** Quarantines a directory on the same file system by moving it, and resolves to its new path. */
  async add(from: string, name: string): Promise<string> {
    const path = join(this.#work, await this.#freeName(name));
    await rename(from, path);
    return path;
  }

  /**
   * Adds a quarantine link to a subvolume that the caller then creates in `directory`. Resolves to the subvolume's
   * path.
   */
  async addLink(directory: string, name: string): Promise<string> {
    const target = join(directory, await this.#freeName(name, directory));
    await symlink(target, join(this.#work, basename(target)));
    return target;
  }

  async #freeName(name: string, alsoIn = this.#work): Promise<string> {
    const taken = new Set([...(await readdir(this.#work)), ...(await readdir(alsoIn))]);
    let free = `${prefix}${name}`;
    for (let number = 2; taken.has(free); number++) free = `${prefix}${name}.${number}`;
    return free;
  }

  /** Undoes the latest `add` of `path` under `name`, if the path is empty now. */
  async putBack(name: string, path: string): Promise<void> {
    const [latest] = await this.list();
    if (latest?.name.startsWith(`${prefix}${name}`) === true && !(await hasEntries(path)))
      await rename(latest.path, path);
  }

  /** Returns the quarantined data with this name, or rejects if there is none. */
  async get(name: string): Promise<QuarantinedData> {
    const quarantined = (await this.list()).find((one) => one.name === name);
    if (quarantined === undefined)
      throw new Error(`quarantined data ${name} not found in ${this.#work}`);
    return quarantined;
  }

  /** Lists the quarantined data, newest first. */
  async list(): Promise<readonly QuarantinedData[]> {
    const names = (await exists(this.#work)) ? await readdir(this.#work) : [];
    const found = await Promise.all(
      names.filter(isQuarantineName).map(async (name) => {
        const path = join(this.#work, name);
        // The entry may have been discarded or restored after the directory was listed.
        const entry = await orNull(lstat(path));
        return entry === null ? [] : [{ name, path, atMs: Math.round(entry.ctimeMs) }];
      }),
    );
    return found.flat().toSorted((a, b) => b.atMs - a.atMs);
  }

  /**
   * Deletes the quarantined replicas of a removed storage whose data is fully included in one of the `inherited`
   * versions, which the new storage started from. Resolves to their names.
   */
  async dropInherited(inherited: readonly InheritedVersion[]): Promise<readonly string[]> {
    const dropped: string[] = [];
    for (const { name } of await this.list()) {
      const [, id, epoch, version] = /^aside-copy-([^-]{8})-(\d+)-(\d+)$/.exec(name) ?? [];
      if (id === undefined) continue;
      const copy = { epoch: Number(epoch), version: Number(version) };
      const isKept = inherited.some((one) => one.storage.slice(0, 8) === id && isIn(copy, one));
      if (isKept && (await this.remove(name))) dropped.push(name);
    }
    return dropped;
  }

  /** Deletes quarantined data. Returns false if there is none with this name. */
  async remove(name: string): Promise<boolean> {
    const quarantined = (await this.list()).find((one) => one.name === name);
    if (quarantined === undefined) return false;
    if ((await lstat(quarantined.path)).isSymbolicLink()) {
      const target = await readlink(quarantined.path);
      await deleteSubvolumes([target]);
      await removeIfEmpty(dirname(target));
      await Pool.holding(dirname(target))?.removeIfEmpty();
    }
    await rm(quarantined.path, { recursive: true, force: true });
    return true;
  }
}

/**
 * Returns the quarantine name for a replica of the storage that previously had this path. The name encodes its storage
 * ID and version.
 */
export function previousReplicaName(id: string, { epoch, version }: StorageVersion): string {
  return `copy-${id.slice(0, 8)}-${epoch}-${version}`;
}

export function isQuarantineName(name: string): boolean {
  return name.startsWith(prefix);
}
