/**
 * Keeps what is under the path of an original now from being taken for what was copied from there. Where its directory, or one that a
 * container mounts, was made anew, other hosts are told that their copies are of something else, and set them aside before they copy again.
 */
import type { PluginContext } from '../api.ts';
import { CopyError } from './copy-error.ts';
import type { Layout } from './layout.ts';
import type { StoragePorts } from './ports.ts';
import { isAnother, rootsOf, withoutRoot, type Roots } from './roots.ts';
import type { Standing } from './standing.ts';

/** The directory of the original is gone. */
export const lostCode = 'STORAGE_LOST';
/** Each time all other hosts keep one more copy. */
const anewPerHourMax = 5;
const hourMs = 3_600_000;

interface Parts {
  readonly context: PluginContext;
  readonly ports: Pick<StoragePorts, 'restart'>;
  readonly layout: Layout;
  readonly standing: Standing;
}

export class Recognition {
  readonly #options: Parts;
  readonly #path: string;
  /** Places in the storage that containers of this host mount. */
  #parts: readonly string[] = [];
  /** The disk of the path is right, and was looked at after the directory was known last. */
  #isSurveyed = true;
  /** When its files were other ones, on the monotonic clock. */
  #anewMs: readonly number[] = [];

  /** `path`: the directory with the primary's data. */
  constructor(options: Parts, path: string) {
    this.#path = path;
    this.#options = options;
  }

  surveyed(parts: readonly string[]): void {
    this.#parts = parts;
    this.#isSurveyed = true;
  }

  async isAnother(): Promise<boolean> {
    const { roots = {} } = this.#options.standing.state;
    return isAnother(roots, await rootsOf(this.#path, Object.keys(roots)));
  }

  /** Before anything under the path is counted or copied. Rejects CopyError while nobody knows whether it may be. */
  async look(): Promise<void> {
    const path = this.#path;
    const { roots: before = {} } = this.#options.standing.state;
    // Parts that no container mounts any more may be deleted.
    const known = Object.fromEntries(
      Object.entries(before).filter(([place]) => place === '' || this.#parts.includes(place)),
    );
    const roots = await rootsOf(path, this.#parts);
    if (roots[''] === undefined) {
      await this.miss();
      this.#options.context.requestReconcile('the directory of a storage is gone');
      throw new CopyError(lostCode, `${path} is gone`);
    }
    if (isAnother(known, roots)) return await this.#beginAnew(roots);
    this.#isSurveyed = false;
    if (JSON.stringify(roots) !== JSON.stringify(before)) await this.#keep(roots);
  }

  /** The path is not there. */
  async miss(): Promise<void> {
    const before = this.#options.standing.state.roots;
    const roots = withoutRoot(before);
    if (roots !== before) await this.#keep(roots);
  }

  async #keep(roots: Roots): Promise<void> {
    const { standing, layout } = this.#options;
    standing.state = { ...standing.state, roots };
    await layout.write(standing.state);
  }

  async #beginAnew(roots: Roots): Promise<void> {
    const { context, ports, standing, layout } = this.#options;
    const { path } = layout;
    if (!this.#isSurveyed) {
      context.requestReconcile('a directory in a storage is another one');
      throw new CopyError('STORAGE_COPY_FAILED', `a directory in ${path} is another one`);
    }
    const nowMs = context.clock.monotonicMs();
    this.#anewMs = this.#anewMs.filter((atMs) => nowMs - atMs < hourMs);
    if (this.#anewMs.length >= anewPerHourMax) {
      const why = `directories in ${path} were replaced ${anewPerHourMax} times within an hour: copies wait`;
      throw new CopyError('STORAGE_COPY_FAILED', why);
    }
    this.#anewMs = [...this.#anewMs, nowMs];
    await layout.write(standing.beginAnew(roots));
    context.log.warn('storage.begun-anew', { storage: standing.desired.name });
    ports.restart(standing.desired.id);
  }
}
