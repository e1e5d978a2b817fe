/**
 * Provides the web UI's files, either from the bundle or built on demand in a source checkout. The previous release's
 * files are kept too, because a browser tab that stays open across an upgrade may load parts of the UI lazily.
 */
import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rm, stat, utimes } from 'node:fs/promises';
import path from 'node:path';
import { reasonOf } from '../../daemon/base/errors.ts';
import type { Log } from '../../daemon/base/ports.ts';
import { contentHash } from '../release/archive.ts';

export interface PageSourceOptions {
  /** Directory for the copies of this and the previous release's files. No other daemon may use it. */
  readonly keptDir: string;
  readonly log: Pick<Log, 'warn'>;
  /** Directory of the bundled web UI. Defaults to `ui` next to this program, which does not exist in a source checkout. */
  readonly bundled?: string;
}

export class PageSource {
  readonly #keptDir: string;
  readonly #bundled: string;
  readonly #log: PageSourceOptions['log'];
  #previous: Promise<string | null> | null = null;
  #built: {
    readonly changedMs: number;
    readonly files: Promise<ReadonlyMap<string, Uint8Array>>;
  } | null = null;

  constructor({ keptDir, log, bundled }: PageSourceOptions) {
    this.#keptDir = keptDir;
    this.#log = log;
    this.#bundled = bundled ?? path.join(import.meta.dirname, 'ui');
  }

  /** Returns a file of the web UI, or null if there is none. `name` must be a base name without a path. */
  async file(name: string): Promise<Uint8Array | null> {
    if (!existsSync(this.#bundled)) return (await this.#build(name)).get(name) ?? null;
    this.#previous ??= this.#keep();
    const own = path.join(this.#bundled, name);
    if (existsSync(own)) return readFile(own);
    const previous = await this.#previous;
    const kept = previous === null ? null : path.join(previous, name);
    return kept !== null && existsSync(kept) ? readFile(kept) : null;
  }

  /**
   * Saves a copy of this release's web UI files, so that they can still be served after the next upgrade. Returns the
   * directory of the previous release's copy, or null. Never rejects, because the web UI works without the copies and
   * must stay available when the disk is full.
   */
  async #keep(): Promise<string | null> {
    let previous: string | null = null;
    try {
      await mkdir(this.#keptDir, { recursive: true });
      const own = path.join(this.#keptDir, await nameOf(this.#bundled));
      const whole = await intactCopiesIn(this.#keptDir);
      previous = whole.find((dir) => dir !== own) ?? null;
      for (const name of await readdir(this.#keptDir)) {
        const dir = path.join(this.#keptDir, name);
        if (dir !== previous && !(dir === own && whole.includes(own)))
          await rm(dir, { recursive: true, force: true });
      }
      if (!whole.includes(own)) await copy(this.#bundled, own);
      const now = new Date();
      await utimes(own, now, now);
    } catch (error) {
      this.#log.warn('page.not-kept', { reason: reasonOf(error) });
    }
    return previous;
  }

  /**
   * Builds the web UI, and rebuilds it whenever its sources have changed, so that developers only need to reload the
   * page. Only a request for the page itself checks the sources.
   */
  async #build(name: string): Promise<ReadonlyMap<string, Uint8Array>> {
    if (this.#built !== null && name !== 'index.html') return this.#built.files;
    const dirs = ['../../daemon/ui', '../../plugins'].map((dir) =>
      path.join(import.meta.dirname, dir),
    );
    const changedMs = Math.max(...(await Promise.all(dirs.map(newestChange))));
    if (this.#built?.changedMs !== changedMs) {
      const files = import('./page-build.ts').then(
        async ({ buildPage }) => (await buildPage()).files,
      );
      const built = { changedMs, files };
      this.#built = built;
      files.catch(() => {
        if (this.#built === built) this.#built = null;
      });
    }
    return this.#built.files;
  }
}

/**
 * Returns the directory name for a saved copy of the web UI. The name is a hash of the contents, so an incomplete or
 * damaged copy can be detected.
 */
async function nameOf(dir: string): Promise<string> {
  return (await contentHash(dir)).slice(0, 16);
}

/** Lists the undamaged saved copies of the web UI, most recently used first. */
async function intactCopiesIn(keptDir: string): Promise<readonly string[]> {
  const found: { readonly dir: string; readonly usedMs: number }[] = [];
  for (const name of await readdir(keptDir)) {
    const dir = path.join(keptDir, name);
    if ((await nameOf(dir)) === name) found.push({ dir, usedMs: (await stat(dir)).mtimeMs });
  }
  return found.toSorted((a, b) => b.usedMs - a.usedMs).map(({ dir }) => dir);
}

async function copy(from: string, to: string): Promise<void> {
  try {
    await cp(from, to, { recursive: true });
  } catch (error) {
    // Remove the partial copy, which would only waste space on a disk that is probably full.
    await rm(to, { recursive: true, force: true });
    throw error;
  }
}

async function newestChange(dir: string): Promise<number> {
  const names = await readdir(dir, { recursive: true });
  const times = await Promise.all(
    names.map(async (name) => (await stat(path.join(dir, name))).mtimeMs),
  );
  return Math.max(...times);
}
