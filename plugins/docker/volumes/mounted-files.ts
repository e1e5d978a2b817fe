/**
 * Manages the configuration files (the `files` section) that are mounted into containers. Each version of an instance
 * has its own directory, so an old container keeps its content while its replacement is being verified. A record next
 * to the files tracks which content the process has loaded. Mounts that contain secrets are in memory instead.
 */
import { chmod, link, mkdir, rm } from 'node:fs/promises';
import { dirname, join, basename } from 'node:path';
import type { DesiredInstance, DesiredMount, PluginContext } from '../../api.ts';
import type { MountedFile } from '../../files-api.ts';
import {
  Verified,
  driftOf,
  statOf,
  writableOf,
  writeByRename,
  writeInPlace,
  type Writable,
} from '../../shared/managed-file.ts';
import { writeFileAtomic } from '../../../daemon/system/atomic-file.ts';
import { conflict } from '../engine/errors.ts';
import { KeyedQueue } from '../queues.ts';
import type { MountSource } from './mount-source.ts';
import type { SecretRef } from '../../../crdt/files/secrets.ts';
import { namesIn } from '../state-files.ts';
import { z } from 'zod';
import { defineState, readState } from '../../../daemon/system/state.ts';

export type InstanceSpecKey = Pick<DesiredInstance, 'instance' | 'spec'>;

export interface LoadedFiles {
  readonly files: readonly MountedFile[];
  /** The hash of the files. See `ContainerFiles`. */
  readonly hash: string;
  readonly revision?: string | undefined;
  /**
   * Set while the container is reloading with new file content that has not been verified yet, or if the daemon exited
   * during such a reload. `files` is then the last known good content.
   */
  readonly isTrying?: true;
}

const usedFields = z.object({
  files: z.array(z.object({ mount: z.string(), content: z.object({}) })),
});

const loadedState = defineState({
  name: 'taken.json',
  shape: z.custom<LoadedFiles | null>((value) => usedFields.safeParse(value).success),
  empty: null,
  ifDamaged: {
    refuse:
      'copy any edited files out of the container, because they will be overwritten, and then delete this file',
  },
});

type Context = Pick<PluginContext, 'stateDir' | 'blobs' | 'secrets'>;

export class MountedFiles implements MountSource {
  readonly #context: Context;
  readonly #dir: string;
  readonly #taken = new Map<string, LoadedFiles | null>();
  readonly #verified = new Verified();
  /** Keyed by directory. */
  readonly #work = new KeyedQueue();

  constructor(context: Context) {
    this.#context = context;
    this.#dir = join(context.stateDir, 'given');
  }

  #dirOf({ instance, spec }: InstanceSpecKey): string {
    return join(this.#dir, `${instance}.${spec}`);
  }

  /** Returns the host path of a mount. Mounts are numbered, so that no user input becomes part of the path. */
  #sourceOf(dir: string, { mount }: MountedFile, all: readonly MountedFile[]): string {
    const isSecret = secretsIn(all.filter((one) => one.mount === mount)).length > 0;
    const parent = isSecret ? this.#context.secrets!.directoryOf(basename(dir)) : dir;
    return join(parent, `mount-${all.findIndex((one) => one.mount === mount)}`);
  }

  #pathOf(dir: string, file: MountedFile, all: readonly MountedFile[]): string {
    const source = this.#sourceOf(dir, file, all);
    return isInDirectory(file) ? join(source, file.name) : source;
  }

  missingSecrets({ secrets = [] }: Pick<DesiredInstance, 'secrets'>): readonly string[] {
    return this.#context.secrets?.missing(secrets) ?? [];
  }

  /** Returns the record of which configuration files a container has loaded, or null if no files were written for it. */
  takenBy(of: InstanceSpecKey): LoadedFiles | null {
    const dir = this.#dirOf(of);
    try {
      if (!this.#taken.has(dir)) this.#taken.set(dir, readState(loadedState, { stateDir: dir }));
      return this.#taken.get(dir) ?? null;
    } catch {
      // The files are written again. `write` refuses if that could overwrite an edit.
      return null;
    }
  }

  /** Whether the configuration files in the instance's container differ from the desired content. */
  isDue(instance: DesiredInstance): boolean {
    if (instance.files === undefined) return false;
    const taken = this.takenBy(instance);
    return taken?.hash !== instance.files.hash || taken.isTrying === true;
  }

  isUsedBy({ files }: DesiredInstance): boolean {
    return files !== undefined;
  }

  async provide(instance: DesiredInstance): Promise<readonly DesiredMount[]> {
    await this.beforeStart(instance);
    return this.mounts(instance);
  }

  /**
   * Writes the instance's files, unless a reload with new content is in progress. That reload decides which content to
   * keep, even if the container exits.
   */
  async beforeStart(instance: DesiredInstance): Promise<void> {
    if (this.isUsedBy(instance) && this.takenBy(instance)?.isTrying !== true)
      await this.give(instance);
  }

  mounts(instance: DesiredInstance): readonly DesiredMount[] {
    const files = instance.files?.files ?? [];
    return files
      .filter((file, index) => files.findIndex(({ mount }) => mount === file.mount) === index)
      .map((file) => ({
        source: this.#sourceOf(this.#dirOf(instance), file, files),
        target: file.mount.replace(/\/$/, ''),
        isReadOnly: isInDirectory(file) || !file.isKept,
      }));
  }

  /** Downloads all file content to this host without writing the files. Rejects with CONFLICT or BLOB_UNAVAILABLE. */
  async fetch({ files }: DesiredInstance): Promise<void> {
    if (files?.fault !== undefined)
      throw conflict(files.fault, "fix the file or the host's metadata");
    for (const { content } of files?.files ?? []) {
      if ('blob' in content) await this.#context.blobs.fetch(content.blob, {});
      if ('secrets' in content) this.#context.secrets!.contentOf(content);
    }
  }

  /** Writes the files for a stopped container, which reads them when it starts. */
  async give(instance: DesiredInstance): Promise<void> {
    if (instance.files === undefined) return;
    await this.fetch(instance);
    const { files, hash } = instance.files;
    await this.write(instance, files, this.takenBy(instance)?.files ?? []);
    await this.note(instance, { files, hash, revision: instance.revision });
  }

  /** Records which file content a container has loaded. The record is on disk when the promise resolves. */
  note(of: InstanceSpecKey, taken: LoadedFiles): Promise<void> {
    const dir = this.#dirOf(of);
    return this.#work.run(dir, async () => {
      const text = JSON.stringify(taken);
      if (text === JSON.stringify(this.takenBy(of))) return;
      await writeFileAtomic(join(dir, loadedState.name), text);
      this.#taken.set(dir, taken);
    });
  }

  /**
   * Writes a container's configuration files. A file that is allowed to be edited (`isKept`) is only overwritten if its
   * desired content has changed since `before`.
   */
  write(
    of: InstanceSpecKey,
    files: readonly MountedFile[],
    before: readonly MountedFile[],
  ): Promise<void> {
    const dir = this.#dirOf(of);
    return this.#work.run(dir, async () => {
      for (const [index, file] of files.entries()) {
        const path = this.#pathOf(dir, file, files);
        if (file.isKept && (await statOf(path))?.isFile() === true) {
          if (before[index]?.hash === file.hash) continue;
          // Throws if `before` is empty only because the record is damaged.
          if (before.length === 0) readState(loadedState, { stateDir: dir });
        }
        await this.#repair(path, file);
      }
      const secrets = secretsIn(files);
      if (secrets.length > 0 && !secrets.some(({ isVolatile }) => isVolatile))
        await this.#context.secrets!.saveForBoot(basename(dir));
    });
  }

  /** Reverts manual changes to the files, and returns a message for each. */
  restore(of: InstanceSpecKey): Promise<readonly string[]> {
    const dir = this.#dirOf(of);
    return this.#work.run(dir, async () => {
      const { files = [], isTrying } = this.takenBy(of) ?? {};
      const messages: string[] = [];
      const isComplete = this.missingSecrets({ secrets: secretsIn(files) }).length === 0;
      // After a reboot, files with volatile secrets are written when the container starts.
      for (const file of isTrying === true || !isComplete ? [] : files) {
        const drift = file.isKept ? null : await this.#repair(this.#pathOf(dir, file, files), file);
        if (drift !== null)
          messages.push(`restored file ${file.name} of ${of.instance}: it ${drift}`);
      }
      return messages;
    });
  }

  /** Repairs a file and returns how it differed, or null if it was intact. */
  #repair(path: string, file: MountedFile): Promise<string | null> {
    return this.#verified.drift(path, file.hash, async () => {
      const wanted = await writableOf(file, this.#context);
      if (!isInDirectory(file)) return await repairSingleFile(path, wanted);
      const drift = await driftOf(path, wanted);
      if (drift === null) return null;
      await mkdir(dirname(dirname(path)), { recursive: true, mode: 0o700 });
      await mkdir(dirname(path), { recursive: true });
      // The directory must be readable by whichever user the image runs as, regardless of the daemon's umask.
      await chmod(dirname(path), 0o755);
      if ((await statOf(path))?.isDirectory() === true) await rm(path, { recursive: true });
      await writeByRename(path, wanted);
      return drift;
    });
  }

  /** Removes the mounted files of instance versions that are no longer desired and have no container. */
  async keepOnly(needed: readonly InstanceSpecKey[]): Promise<void> {
    const kept = new Set(needed.map((one) => this.#dirOf(one)));
    for (const dir of this.#taken.keys()) if (!kept.has(dir)) this.#taken.delete(dir);
    for (const name of await namesIn(this.#dir)) {
      const dir = join(this.#dir, name);
      if (kept.has(dir) || this.#work.isBusy(dir)) continue;
      this.#verified.forget(dir);
      this.#verified.forget(this.#context.secrets?.directoryOf(name) ?? dir);
      await this.#work.run(dir, async () => {
        await this.#context.secrets?.remove(name);
        await rm(dir, { recursive: true, force: true });
      });
    }
  }

  async purge(): Promise<void> {
    await this.#work.settled();
    await rm(this.#dir, { recursive: true, force: true });
    this.#taken.clear();
  }
}

function isInDirectory({ mount }: MountedFile): boolean {
  return mount.endsWith('/');
}

function secretsIn(files: readonly MountedFile[]): readonly SecretRef[] {
  return files.flatMap(({ content }) => ('secrets' in content ? content.secrets : []));
}

/**
 * Repairs a single mounted file. An editor on the host replaces the file with a new inode, while the container keeps
 * the original. A hard link to the original inode lets new content still reach the container.
 */
async function repairSingleFile(path: string, wanted: Writable): Promise<string | null> {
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
