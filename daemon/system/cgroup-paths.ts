/**
 * Finds the cgroups of containers. The path depends on the engine's cgroup driver and settings, so it is found by
 * searching for the container ID, starting with the paths that worked for other containers.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as breathe } from 'node:timers/promises';
import { unlessGone } from '../base/system-calls.ts';

export interface Cgroup {
  readonly isV2: boolean;
  /** Returns the container's directory for a controller. With cgroup v2, all controllers share one. */
  readonly dirOf: (controller: string) => string;
}

/** The maximum number of directories searched for one container's cgroup. */
const dirsMax = 5_000;
const depthMax = 6;
const placesMax = 8;
/** The maximum number of containers whose cgroup path is cached. */
const knownMax = 1_000;
/** If a container's cgroup was not found, skip this many lookups before searching again. */
const hiddenReads = 20;

export class CgroupPaths {
  readonly #root: string;
  /** Cgroup path templates with an '{id}' placeholder, most recently successful first. */
  #places: readonly string[] = ['docker/{id}', 'system.slice/docker-{id}.scope'];
  /**
   * For each container ID, its cgroup path or, if none was found, the number of lookups to skip before searching
   * again.
   */
  readonly #known = new Map<string, string | number>();

  constructor(root = '/sys/fs/cgroup') {
    this.#root = root;
  }

  /** Returns null if the container's cgroup is not visible, as when the daemon itself runs in a container. */
  async find(id: string): Promise<Cgroup | null> {
    const isV2 = existsSync(join(this.#root, 'cgroup.controllers'));
    const rootOf = (controller: string): string => join(this.#root, isV2 ? '' : controller);
    const known = this.#known.get(id) ?? 0;
    if (typeof known === 'number' && known > 0) {
      this.#known.set(id, known - 1);
      return null;
    }
    const path = typeof known === 'string' ? known : await this.#search(rootOf('cpuacct'), id);
    if (path !== known) this.#remember(id, path);
    return path === null ? null : { isV2, dirOf: (controller) => join(rootOf(controller), path) };
  }

  #remember(id: string, path: string | null): void {
    const [oldest] = this.#known.keys();
    if (this.#known.size >= knownMax && oldest !== undefined) this.#known.delete(oldest);
    this.#known.set(id, path ?? hiddenReads);
    if (path === null) return;
    const place = path.replace(id, '{id}');
    this.#places = [place, ...this.#places.filter((one) => one !== place)].slice(0, placesMax);
  }

  async #search(root: string, id: string): Promise<string | null> {
    const near = this.#places
      .map((place) => place.replace('{id}', id))
      .find((path) => existsSync(join(root, path)));
    if (near !== undefined) return near;
    let level = [''];
    let looked = 0;
    for (let depth = 0; depth < depthMax && level.length > 0; depth++) {
      const below: string[] = [];
      for (const dir of level) {
        if (++looked > dirsMax) return null;
        const names = directoriesIn(join(root, dir));
        await breathe();
        const found = names.find((name) => name.includes(id));
        if (found !== undefined) return join(dir, found);
        below.push(...names.map((name) => join(dir, name)));
      }
      level = below;
    }
    return null;
  }
}

function directoriesIn(dir: string): readonly string[] {
  const entries = unlessGone(() => readdirSync(dir, { withFileTypes: true }), []);
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}
