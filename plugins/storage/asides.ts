/**
 * Content that was set aside beside one path, because it was in the way or nobody else may have it. People decide what becomes
 * of it: nothing here is deleted, replaced or used without being asked, but for copies whose every byte the original began with.
 */
import { lstat, readdir, readlink, rename, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { InheritedVersion, StorageVersion } from '../../crdt/facts/storage-fact.ts';
import { deleteSubvolumes } from './btrfs/commands.ts';
import { Pool } from './btrfs/pool.ts';
import { hasEntries, isThere, removeIfEmpty } from './files.ts';
import { isIn } from './state.ts';

const prefix = 'aside-';

export interface Aside {
  /** Of its directory. */
  readonly name: string;
  readonly path: string;
  /** When it was set aside, on the wall clock of this host. */
  readonly atMs: number;
}

export class Asides {
  readonly #work: string;

  /** `work`: the directory in which they lie. */
  constructor(work: string) {
    this.#work = work;
  }

  /** Moves a directory of the same file system there. Resolves to its new path. */
  async add(from: string, name: string): Promise<string> {
    const path = join(this.#work, await this.#freeName(name));
    await rename(from, path);
    return path;
  }

  /** Links to a subvolume that the caller then creates in `directory`. Resolves to the subvolume's path. */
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

  /** Rejects if there is none of that name. */
  async get(name: string): Promise<Aside> {
    const aside = (await this.list()).find((one) => one.name === name);
    if (aside === undefined)
      throw new Error(`there is no ${name} beside the storage, in ${this.#work}`);
    return aside;
  }

  /** Newest first; [] when there is none. */
  async list(): Promise<readonly Aside[]> {
    const names = (await isThere(this.#work)) ? await readdir(this.#work) : [];
    const found = await Promise.all(
      names.filter(isAside).map(async (name) => {
        const path = join(this.#work, name);
        try {
          return [{ name, path, atMs: Math.round((await lstat(path)).ctimeMs) }];
        } catch (error) {
          // Discarded or restored since the directory was read.
          if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
          throw error;
        }
      }),
    );
    return found.flat().toSorted((a, b) => b.atMs - a.atMs);
  }

  /** Deletes copies of other storage of which all is in what `inherited` says. Resolves to their names. */
  async dropInherited(inherited: readonly InheritedVersion[]): Promise<readonly string[]> {
    const dropped: string[] = [];
    for (const { name } of await this.list()) {
      const [, id, epoch, version] = /^aside-copy-([^-]{8})-(\d+)-(\d+)$/.exec(name) ?? [];
      if (id === undefined) continue;
      const isKept = inherited.some(
        (one) =>
          one.storage.slice(0, 8) === id &&
          isIn({ epoch: Number(epoch), version: Number(version) }, one),
      );
      if (isKept && (await this.remove(name))) dropped.push(name);
    }
    return dropped;
  }

  /** Somebody asked for it. False: there is none of that name. */
  async remove(name: string): Promise<boolean> {
    const aside = (await this.list()).find((one) => one.name === name);
    if (aside === undefined) return false;
    if ((await lstat(aside.path)).isSymbolicLink()) {
      const target = await readlink(aside.path);
      await deleteSubvolumes([target]);
      await removeIfEmpty(dirname(target));
      await Pool.holding(dirname(target))?.removeIfEmpty();
    }
    await rm(aside.path, { recursive: true, force: true });
    return true;
  }
}

/** Of a copy of other storage that had the path before; says what it is a copy of. */
export function formerCopyName(id: string, { epoch, version }: StorageVersion): string {
  return `copy-${id.slice(0, 8)}-${epoch}-${version}`;
}

export function isAside(name: string): boolean {
  return name.startsWith(prefix);
}
