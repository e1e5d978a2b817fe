/**
 * Reads the CPU time and memory usage of containers directly from their cgroup files. This takes a few small reads,
 * whereas the engine's stats API takes a second per container.
 *
 * A container's cgroup path depends on the engine's cgroup driver and settings, so it is found by searching for the
 * container ID, starting with the paths that worked for other containers.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as breathe } from 'node:timers/promises';
import { containerCounters } from './io-counters.ts';
import type { Usage } from './usage.ts';
import { unlessGone } from '../../plugins/shared/system-calls.ts';

export interface ContainerUsage {
  /** CPU time used since the container started. */
  readonly cpuMs: number;
  /** Memory usage as `docker stats` reports it, excluding inactive page cache. */
  readonly memoryBytes: number;
  /** Bytes transferred since the container started. */
  readonly io?: Usage;
}

/** The maximum number of directories searched for one container's cgroup. */
const dirsMax = 5_000;
const depthMax = 6;
const placesMax = 8;
/** The maximum number of containers whose cgroup path is cached. */
const knownMax = 1_000;
/** If a container's cgroup was not found, skip this many readings of its usage before searching again. */
const hiddenReads = 20;

export class ContainerUsages {
  readonly #root: string;
  /** Cgroup path templates with an '{id}' placeholder, most recently successful first. */
  #places: readonly string[] = ['docker/{id}', 'system.slice/docker-{id}.scope'];
  /**
   * For each container ID, its cgroup path or, if none was found, the number of readings to skip before searching
   * again.
   */
  readonly #known = new Map<string, string | number>();

  constructor(root = '/sys/fs/cgroup') {
    this.#root = root;
  }

  /**
   * Returns the container's usage, or null if it is not running or its cgroup is not visible, as when the daemon itself
   * runs in a container.
   */
  async read(id: string): Promise<ContainerUsage | null> {
    const isV2 = existsSync(join(this.#root, 'cgroup.controllers'));
    const cpu = isV2 ? this.#root : join(this.#root, 'cpuacct');
    const memory = isV2 ? this.#root : join(this.#root, 'memory');
    const known = this.#known.get(id) ?? 0;
    if (typeof known === 'number' && known > 0) {
      this.#known.set(id, known - 1);
      return null;
    }
    const path = typeof known === 'string' ? known : await this.#find(cpu, id);
    if (path !== known) this.#remember(id, path);
    if (path === null) return null;
    return unlessGone(() => usageOf(join(cpu, path), join(memory, path), isV2), null);
  }

  #remember(id: string, path: string | null): void {
    const [oldest] = this.#known.keys();
    if (this.#known.size >= knownMax && oldest !== undefined) this.#known.delete(oldest);
    this.#known.set(id, path ?? hiddenReads);
    if (path === null) return;
    const place = path.replace(id, '{id}');
    this.#places = [place, ...this.#places.filter((one) => one !== place)].slice(0, placesMax);
  }

  async #find(root: string, id: string): Promise<string | null> {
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

function usageOf(cpuDir: string, memoryDir: string, isV2: boolean): ContainerUsage {
  const number = (dir: string, file: string): number =>
    Number(readFileSync(join(dir, file), 'latin1'));
  const field = (dir: string, file: string, name: string): number =>
    Number(
      new RegExp(`^${name} (\\d+)$`, 'm').exec(readFileSync(join(dir, file), 'latin1'))?.[1] ?? 0,
    );
  const cpuMs = isV2
    ? field(cpuDir, 'cpu.stat', 'usage_usec') / 1e3
    : number(cpuDir, 'cpuacct.usage') / 1e6;
  const all = number(memoryDir, isV2 ? 'memory.current' : 'memory.usage_in_bytes');
  const idle = field(memoryDir, 'memory.stat', isV2 ? 'inactive_file' : 'total_inactive_file');
  return { cpuMs, memoryBytes: Math.max(0, all - idle), io: containerCounters(cpuDir) };
}
