/**
 * The places of this host's storage: where each lies, who ran on it last, what was set aside beside it. What is found here
 * decides whether anything is made, copied or started at a path at all.
 */
import { mkdir } from 'node:fs/promises';
import type { StorageFact } from '../../crdt/facts/storage-fact.ts';
import type { DesiredStorage, DesiredView, PluginContext } from '../api.ts';
import { bytesIn, hasEntries } from './files.ts';
import { survey, type Spot } from './ground.ts';
import { Layout } from './layout.ts';
import { Places, type AsideOf } from './places.ts';
import type { StoragePorts } from './ports.ts';
import { epochElsewhere } from './standing.ts';
import { isExclusiveUse, isUsed, nextUse } from './uses.ts';

/** Part of the fact's row that speaks of files under the path. */
export type FilesRow = Pick<StorageFact['storage'][number], 'use' | 'hasFiles'>;

/** Listed in the fact; of more, the newest. */
const asidesMax = 256;
/** Likewise, the first. */
const leftMax = 256;

/**
 * `same`: what was there before, or nothing ever was. `own-disk`: likewise, and it may be late after a boot. `wrong`: what lies there
 * is not what was there. `unknown`: not looked at yet, or changed since this process was started.
 */
export type Ground = 'same' | 'own-disk' | 'wrong' | 'unknown';

export interface GroundsOptions {
  readonly file: string;
  readonly context: PluginContext;
  readonly ports: StoragePorts;
}

export class Grounds {
  readonly #options: GroundsOptions;
  readonly #places: Places;
  #spots: ReadonlyMap<string, Spot> = new Map();
  /** Nothing was wrong with these at some look of this process. */
  readonly #wasRight = new Set<string>();
  #used: ReadonlySet<string> = new Set();
  readonly #rows = new Map<string, FilesRow>();
  #asides: NonNullable<StorageFact['asides']> = [];
  #left: NonNullable<StorageFact['left']> = [];
  /** Of what was set aside, which does not change any more; null while it is counted. */
  readonly #bytes = new Map<string, number | null>();

  private constructor(options: GroundsOptions, places: Places) {
    this.#options = options;
    this.#places = places;
  }

  static async open(options: GroundsOptions): Promise<Grounds> {
    return new Grounds(options, await Places.open(options.file));
  }

  /**
   * Looks where everything lies now, before anything is done there. `isElsewhere`: has another host all that is at a place
   * which this one has no more use for?
   */
  async look(
    wanted: readonly DesiredStorage[],
    isElsewhere: (place: { readonly path: string; readonly id: string }) => Promise<boolean>,
  ): Promise<void> {
    const { context } = this.#options;
    this.#spots = await this.#survey(wanted);
    for (const [id, { problem }] of this.#spots) if (problem === null) this.#wasRight.add(id);
    const found = wanted.flatMap(({ id }) => {
      const { path, disk, problem } = this.#spots.get(id) ?? {};
      return path === undefined || disk == null || problem !== null ? [] : [{ path, id, disk }];
    });
    const ids = new Set(found.map(({ id }) => id as string));
    const lost = new Set(wanted.map(({ id }) => id as string).filter((id) => !ids.has(id)));
    try {
      await this.#places.use(found, lost, context.clock.wallMs(), isElsewhere);
    } catch (error) {
      // A disk that is full keeps nobody from going on: it is tried again, and at worst a copy is left over.
      context.log.warn('storage.places-unwritten', { reason: String(error) });
    }
  }

  /** Has something changed about what nothing can be done with? A disk that was late is there. */
  async isMended(wanted: readonly DesiredStorage[]): Promise<boolean> {
    const isBroken = ({ id }: DesiredStorage): boolean => this.#spots.get(id)?.problem != null;
    if (!wanted.some(isBroken)) return false;
    const now = await this.#survey(wanted);
    return wanted.some((one) => isBroken(one) && now.get(one.id)?.problem === null);
  }

  #survey(wanted: readonly DesiredStorage[]): Promise<ReadonlyMap<string, Spot>> {
    return survey({
      wanted,
      reserved: this.#options.ports.reserved,
      known: (path, id) => this.#places.ground(path, id),
      isMissed: async (one, path) => {
        const elsewhere = epochElsewhere(one, this.#options.context.self.hostId);
        return one.driver === 'local' ? null : new Layout(path, one.id).hasOriginal(elsewhere);
      },
      isHere: async ({ id }, path) => {
        const spot = this.#spots.get(id);
        const wasHere = spot?.problem === null && spot.path === path;
        return wasHere || (await Layout.find(path, id)) !== null;
      },
    });
  }

  /** Undefined: this host has no such storage. */
  pathOf(id: string): string | undefined {
    return this.#spots.get(id)?.path;
  }

  /** Why nothing may be done with it, for people; null: all is well. */
  problemOf({ id, path }: Pick<DesiredStorage, 'id' | 'path'>): string | null {
    const problem = this.#spots.get(id)?.problem ?? null;
    return problem === null ? null : `path ${path} ${problem}`;
  }

  /** By identifier; storage that is not listed was not looked at yet. */
  all(): Readonly<Record<string, Ground>> {
    return Object.fromEntries(
      [...this.#spots].map(([id, { problem, disk, usesSnapshots }]) => {
        const isOnRoot = disk?.point === '/' && usesSnapshots !== true;
        if (problem === null) return [id, isOnRoot ? 'same' : 'own-disk'];
        // Work that began on the right files goes on, whatever lies under the path by now.
        return [id, this.#wasRight.has(id) ? 'unknown' : 'wrong'];
      }),
    );
  }

  /** Notes on what something runs here now, and under which path there are files. */
  async note(wanted: readonly DesiredStorage[], view: Pick<DesiredView, 'instances'>) {
    const used = new Set<string>();
    for (const one of wanted) {
      const spot = this.#spots.get(one.id);
      if (spot?.problem !== null) continue;
      if (isUsed(one, view.instances)) used.add(one.id);
      await this.#noteUse(one, spot.path, view.instances, used.has(one.id));
    }
    this.#used = used;
  }

  async #noteUse(
    one: DesiredStorage,
    path: string,
    instances: DesiredView['instances'],
    isNow: boolean,
  ): Promise<void> {
    const { ports, context } = this.#options;
    const own = this.#places.useOf(path);
    const named = one.begin?.host === context.self.hostId ? one.begin.use : 0;
    const use = nextUse({
      own: Math.max(own, isNow ? named : 0),
      others: ports.usedElsewhere(one.id),
      isUsed: isNow,
      wasUsed: this.#used.has(one.id),
      isExclusive: isExclusiveUse(one, instances),
    });
    if (use !== own) await this.#places.setUse(path, use);
  }

  /** Looks again whether there are files. `hasCopy`: of the active host's, beside the path. */
  async lookAt(id: string, hasCopy: boolean): Promise<void> {
    const spot = this.#spots.get(id);
    if (spot?.problem !== null) return;
    const use = this.#places.useOf(spot.path);
    this.#rows.set(id, { hasFiles: hasCopy || (await hasEntries(spot.path)), use });
  }

  rowOf(id: string): FilesRow {
    return this.#rows.get(id) ?? {};
  }

  /** Notes when the last program that used a storage ended, by the wall clock. The storage is one that this host has no more. */
  async rest(id: string, endedMs: number): Promise<void> {
    const place = this.#places.former.find((one) => one.id === id);
    if (place !== undefined) await new Layout(place.path, id).rest(endedMs);
  }

  /** Nothing is at its path, or nothing can be done there: whatever is made there later is not the original. Never rejects. */
  async miss(id: string): Promise<void> {
    const path = this.pathOf(id);
    if (path === undefined) return;
    try {
      await new Layout(path, id).miss();
    } catch (error) {
      this.#options.context.log.warn('storage.not-missed', { storage: id, reason: String(error) });
    }
  }

  /** Accepts the files that are there now, also when there are none. False: this host has no such storage. */
  async accept(id: string): Promise<boolean> {
    const spot = this.#spots.get(id);
    if (spot?.disk == null) return false;
    await this.#places.setDisk(spot.path, spot.disk);
    await mkdir(spot.path, { recursive: true, mode: 0o700 });
    return true;
  }

  // ---- What is left over ------------------------------------------------------------------------------------------

  async clear(): Promise<void> {
    const { context } = this.#options;
    try {
      await this.#places.clear(context.clock.wallMs());
      await this.lookForAsides();
    } catch (error) {
      context.log.warn('storage.not-cleared', { reason: String(error) });
    }
  }

  get inUse(): readonly { readonly path: string; readonly id: string }[] {
    return this.#places.used;
  }

  async purge(isElsewhere: (id: string) => boolean): Promise<void> {
    await this.#places.purge(isElsewhere);
  }

  /** Originals that stay under their paths. */
  left(): NonNullable<StorageFact['left']> {
    return this.#left;
  }

  /** People delete them by hand, or go on with them. */
  async lookForLeft(): Promise<void> {
    const former = this.#places.former.slice(0, leftMax);
    const isFull = await Promise.all(
      // A directory that cannot be read counts as full.
      former.map(({ path }) => hasEntries(path).catch(() => true)),
    );
    for (const [i, { path, id }] of former.entries())
      if (!isFull[i]) await new Layout(path, id).releaseIfEmptied();
    this.#left = former.flatMap(({ id, path }, i) => (isFull[i] ? [{ storage: id, path }] : []));
  }

  asides(): NonNullable<StorageFact['asides']> {
    return this.#asides;
  }

  async lookForAsides(): Promise<void> {
    const found = (await this.#places.asides()).slice(0, asidesMax);
    this.#asides = found.map((aside) => {
      const { of, name, atMs } = aside;
      return { storage: of.id, path: of.path, name, atMs, bytes: this.#sizeOf(aside) };
    });
  }

  /** False: there is none of that name. */
  async removeAside(path: string, name: string): Promise<boolean> {
    const isRemoved = await this.#places.removeAside(path, name);
    await this.lookForAsides();
    return isRemoved;
  }

  /** Null until it is counted, which may take a while. */
  #sizeOf({ path, atMs }: AsideOf): number | null {
    const key = `${path} ${atMs}`;
    const known = this.#bytes.get(key);
    if (known !== undefined) return known;
    this.#bytes.set(key, null);
    void bytesIn(path)
      .then(async (bytes) => {
        this.#bytes.set(key, bytes);
        await this.lookForAsides();
      })
      .catch((error: unknown) =>
        this.#options.context.log.warn('storage.aside-uncounted', { path, reason: String(error) }),
      );
    return null;
  }
}
