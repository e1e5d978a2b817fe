/**
 * Detects whether a volume contains data that did not come from its image. A service whose volumes have no such data
 * can start on any host; otherwise it is tied to this one.
 *
 * The engine fills an empty volume from the image when it creates a container. That content is recorded before the
 * container starts, so a later scan can tell whether anything has been written since. An unreadable volume counts as
 * having data.
 */
import { createHash } from 'node:crypto';
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { PluginContext } from '../../api.ts';
import { reasonOf } from '../engine/errors.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { recordOf, type Parsed } from '../../../crdt/shapes.ts';

/**
 * The maximum number of files and directories scanned per volume. A volume with more is assumed to contain data that
 * did not come from its image.
 */
const entriesMax = 5_000;
/**
 * The maximum number of volumes whose initial content is recorded. The oldest records are dropped first, and those
 * volumes count as having data.
 */
const initialContentsMax = 1_000;

/** A fingerprint of a volume's files. Empty directories do not count as content. */
const contentShape = z.object({
  files: z.number(),
  /** A hash of the files' names, sizes and modification times. */
  hash: z.string(),
});

type Content = Parsed<typeof contentShape>;

const nothing: Content = { files: 0, hash: createHash('sha256').digest('hex') };

/** Without its record, a volume with any file counts as having data. */
const contentsState = defineState({
  name: 'volume-beginnings.json',
  shape: z.object({ v: formatVersion, beginnings: recordOf(contentShape) }),
  empty: { v: 1, beginnings: {} },
  ifDamaged: 'recompute',
});

export class VolumeData {
  readonly #log: PluginContext['log'];
  readonly #file: StateFile<typeof contentsState.empty>;
  readonly #initialContents: Map<string, Content>;
  /** Volumes that were empty just before their container was created. */
  readonly #empty = new Set<string>();
  /** Volumes that are known to contain data and are not scanned again. */
  readonly #full = new Set<string>();

  constructor({ log, stateDir }: Pick<PluginContext, 'log' | 'stateDir'>) {
    this.#log = log;
    this.#file = new StateFile(contentsState, { stateDir });
    this.#initialContents = new Map(Object.entries(this.#file.now.beginnings));
  }

  /** Call this before creating a container with the volume. `directory` is null if the volume does not exist yet. */
  async expect(name: string, directory: string | null): Promise<void> {
    const isEmpty = directory === null || (await this.#contentOf(directory, 0)) !== null;
    if (!isEmpty) return;
    if (directory === null) this.forget([name]);
    this.#empty.add(name);
  }

  isExpected(name: string): boolean {
    return this.#empty.has(name);
  }

  /** Records a volume's initial content. Call this after the container is created and before it starts. */
  async begin(name: string, directory: string): Promise<void> {
    this.#empty.delete(name);
    const content = await this.#contentOf(directory, entriesMax);
    if (content === null) return;
    // A scan since the container's creation may have mistaken the image's files for data.
    this.forget([name]);
    this.#initialContents.set(name, content);
    const [oldest] = this.#initialContents.keys();
    if (this.#initialContents.size > initialContentsMax && oldest !== undefined)
      this.#initialContents.delete(oldest);
    await this.#file.save({ beginnings: Object.fromEntries(this.#initialContents) });
  }

  async holdsData(name: string, directory: string): Promise<boolean> {
    if (this.#full.has(name)) return true;
    const initial = this.#initialContents.get(name);
    const { files, hash } = initial ?? nothing;
    const now = await this.#contentOf(directory, files);
    // Scan again if the initial content was recorded in the meantime.
    if (this.#initialContents.get(name) !== initial) return await this.holdsData(name, directory);
    if (now?.hash === hash) return false;
    this.#full.add(name);
    return true;
  }

  /** Call this after deleting volumes, so that a new volume with the same name starts fresh. */
  forget(names: readonly string[]): void {
    for (const name of names) {
      this.#full.delete(name);
      this.#initialContents.delete(name);
    }
  }

  /** Fingerprints a directory. Returns null if it has more than `filesMax` files or cannot be read. */
  #contentOf(directory: string, filesMax: number): Promise<Content | null> {
    return contentOf(directory, filesMax).catch((error: unknown) => {
      this.#log.debug('docker.volume-not-read', { directory, reason: reasonOf(error) });
      return null;
    });
  }
}

async function contentOf(directory: string, filesMax: number): Promise<Content | null> {
  const hash = createHash('sha256');
  const left = [''];
  let [files, entries] = [0, 0];
  for (let at = left.pop(); at !== undefined; at = left.pop()) {
    const found = await readdir(join(directory, at), { withFileTypes: true });
    for (const entry of found.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      if (++entries > entriesMax) return null;
      const path = join(at, entry.name);
      if (entry.isDirectory()) {
        left.push(path);
      } else if (!entry.isSocket() && !entry.isFIFO()) {
        if (++files > filesMax) return null;
        const { size, mtimeMs } = await lstat(join(directory, path));
        hash.update(`${JSON.stringify(path)} ${size} ${mtimeMs}\n`);
      }
    }
  }
  return { files, hash: hash.digest('hex') };
}
