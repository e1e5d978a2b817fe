/**
 * Files of the section `files` as containers have them. Each description of an instance has a directory of its own, so that an old
 * container keeps its content while the next one proves itself. A record beside the files says which content the program has taken.
 */
import { chmod, link, mkdir, readdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PluginError } from '../api.ts';
import type { DesiredInstance, DesiredMount, PluginContext } from '../api.ts';
import type { MountedFile } from '../files-api.ts';
import {
  Verified,
  driftOf,
  statOf,
  writableOf,
  writeByRename,
  writeInPlace,
} from '../shared/placed-file.ts';
import type { Writable } from '../shared/placed-file.ts';
import { readJson, writeFileAtomic } from './files.ts';

export type Described = Pick<DesiredInstance, 'instance' | 'spec'>;

export interface Taken {
  readonly files: readonly MountedFile[];
  /** See `ContainerFiles`. */
  readonly hash: string;
  readonly revision?: string | undefined;
  /** Other content is being tried, or was when the daemon ended; `files` is the last that was good. */
  readonly isTrying?: true;
}

export class GivenFiles {
  readonly #blobs: PluginContext['blobs'];
  readonly #dir: string;
  readonly #taken = new Map<string, Taken | null>();
  readonly #verified = new Verified();
  /** The last piece of work in each directory. */
  readonly #work = new Map<string, Promise<unknown>>();

  constructor({ stateDir, blobs }: Pick<PluginContext, 'stateDir' | 'blobs'>) {
    this.#blobs = blobs;
    this.#dir = join(stateDir, 'given');
  }

  #dirOf({ instance, spec }: Described): string {
    return join(this.#dir, `${instance}.${spec}`);
  }

  /** Null: nothing was written for a container of this description. */
  takenBy(of: Described): Taken | null {
    const dir = this.#dirOf(of);
    if (!this.#taken.has(dir)) {
      const found = readJson(join(dir, 'taken.json')) as Taken | null;
      this.#taken.set(dir, Array.isArray(found?.files) ? found : null);
    }
    return this.#taken.get(dir) ?? null;
  }

  /** Has the container of this description other content than is wanted? */
  isDue(instance: DesiredInstance): boolean {
    if (instance.files === undefined) return false;
    const taken = this.takenBy(instance);
    return taken?.hash !== instance.files.hash || taken.isTrying === true;
  }

  mounts(instance: DesiredInstance): readonly DesiredMount[] {
    const files = instance.files?.files ?? [];
    return files
      .filter((file, index) => files.findIndex(({ mount }) => mount === file.mount) === index)
      .map((file) => ({
        source: sourceOf(this.#dirOf(instance), file, files),
        target: file.mount.replace(/\/$/, ''),
        isReadOnly: isInDirectory(file) || !file.isKept,
      }));
  }

  /** Gets all content to this host and writes nothing. Rejects CONFLICT, BLOB_UNAVAILABLE. */
  async fetch({ files }: DesiredInstance): Promise<void> {
    if (files?.fault !== undefined) {
      const details = {
        reason: files.fault,
        todo: 'correct the file, or the metadata of the host',
      };
      throw new PluginError('CONFLICT', details, files.fault);
    }
    for (const { content } of files?.files ?? [])
      if ('blob' in content) await this.#blobs.fetch(content.blob, {});
  }

  /** For a container that does not run: it reads its files when it starts. */
  async give(instance: DesiredInstance): Promise<void> {
    if (instance.files === undefined) return;
    await this.fetch(instance);
    const { files, hash } = instance.files;
    await this.write(instance, files, this.takenBy(instance)?.files ?? []);
    await this.note(instance, { files, hash, revision: instance.revision });
  }

  /** On disk when it resolves. */
  note(of: Described, taken: Taken): Promise<void> {
    const dir = this.#dirOf(of);
    return this.#inTurn(dir, async () => {
      const text = JSON.stringify(taken);
      if (text === JSON.stringify(this.takenBy(of))) return;
      await writeFileAtomic(join(dir, 'taken.json'), text);
      this.#taken.set(dir, taken);
    });
  }

  /** Changes by hand to a file that is kept stay, unless it has other content than in `before`. */
  write(
    of: Described,
    files: readonly MountedFile[],
    before: readonly MountedFile[],
  ): Promise<void> {
    const dir = this.#dirOf(of);
    return this.#inTurn(dir, async () => {
      for (const [index, file] of files.entries()) {
        const path = pathOf(dir, file, files);
        const isSame = before[index]?.hash === file.hash;
        if (file.isKept && isSame && (await statOf(path))?.isFile() === true) continue;
        await this.#mend(path, file);
      }
    });
  }

  /** Undoes changes by hand; returns a sentence for each. */
  restore(of: Described): Promise<readonly string[]> {
    const dir = this.#dirOf(of);
    return this.#inTurn(dir, async () => {
      const { files = [], isTrying } = this.takenBy(of) ?? {};
      const told: string[] = [];
      for (const file of isTrying === true ? [] : files) {
        const drift = file.isKept ? null : await this.#mend(pathOf(dir, file, files), file);
        if (drift !== null) told.push(`restored file ${file.name} of ${of.instance}: it ${drift}`);
      }
      return told;
    });
  }

  /** Returns how the file differed; null: it did not. */
  #mend(path: string, file: MountedFile): Promise<string | null> {
    return this.#verified.drift(path, file.hash, async () => {
      const wanted = await writableOf(file, this.#blobs);
      if (!isInDirectory(file)) return await mendSingle(path, wanted);
      const drift = await driftOf(path, wanted);
      if (drift === null) return null;
      await mkdir(dirname(dirname(path)), { recursive: true, mode: 0o700 });
      await mkdir(dirname(path), { recursive: true });
      // Read inside by users that the image chooses, whatever the daemon's umask is.
      await chmod(dirname(path), 0o755);
      if ((await statOf(path))?.isDirectory() === true) await rm(path, { recursive: true });
      await writeByRename(path, wanted);
      return drift;
    });
  }

  /** Removes the files of descriptions that are not wanted and have no container. */
  async keepOnly(needed: readonly Described[]): Promise<void> {
    const kept = new Set(needed.map((one) => this.#dirOf(one)));
    for (const dir of this.#taken.keys()) if (!kept.has(dir)) this.#taken.delete(dir);
    if ((await statOf(this.#dir)) === null) return;
    for (const name of await readdir(this.#dir)) {
      const dir = join(this.#dir, name);
      if (kept.has(dir) || this.#work.has(dir)) continue;
      this.#verified.forget(dir);
      await this.#inTurn(dir, () => rm(dir, { recursive: true, force: true }));
    }
  }

  async purge(): Promise<void> {
    await Promise.allSettled(this.#work.values());
    await rm(this.#dir, { recursive: true, force: true });
    this.#taken.clear();
  }

  #inTurn<T>(dir: string, work: () => Promise<T>): Promise<T> {
    const done = (this.#work.get(dir) ?? Promise.resolve()).then(work, work);
    const over = (): void => {
      if (this.#work.get(dir) === done) this.#work.delete(dir);
    };
    this.#work.set(dir, done);
    done.then(over, over);
    return done;
  }
}

function isInDirectory({ mount }: MountedFile): boolean {
  return mount.endsWith('/');
}

/** By number: no text of a user becomes a part of it. */
function sourceOf(dir: string, { mount }: MountedFile, all: readonly MountedFile[]): string {
  return join(dir, `mount-${all.findIndex((one) => one.mount === mount)}`);
}

function pathOf(dir: string, file: MountedFile, all: readonly MountedFile[]): string {
  const source = sourceOf(dir, file, all);
  return isInDirectory(file) ? join(source, file.name) : source;
}

/**
 * An editor on the host replaces a file by another one, and the container keeps the first. A second name holds on to that inode, so
 * that new content still arrives inside.
 */
async function mendSingle(path: string, wanted: Writable): Promise<string | null> {
  const held = `${path}.inode`;
  const [found, first] = await Promise.all([statOf(path), statOf(held)]);
  const isFirst = first !== null && found?.ino === first.ino;
  const drift = (await driftOf(path, wanted)) ?? (isFirst ? null : 'was replaced');
  if (drift === null) return null;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  if (first === null && found?.isFile() === true) await link(path, held);
  else if (first === null) await writeByRename(held, wanted);
  await writeInPlace(held, wanted);
  if ((await statOf(path))?.ino !== (await statOf(held))?.ino) {
    await rm(path, { recursive: true, force: true });
    await link(held, path);
  }
  return drift;
}
