/**
 * Manages files that are deployed with services. Each is distributed as a tar archive with one file or directory named
 * `content`, and is unpacked once per host in the plugin's state directory. Unpacked files are never modified, so all
 * containers see the same content.
 */
import { lstat, mkdir, mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { secretMountBlobs } from '../../../crdt/containers/carried-blobs.ts';
import type { DesiredInstance, DesiredMount, PluginContext } from '../../api.ts';
import { namesIn } from '../state-files.ts';
import type { MountSource } from './mount-source.ts';
import { existsSync } from 'node:fs';
import { KeyedQueue } from '../queues.ts';
import { unpack } from '../../shared/unpack.ts';

export class DeployedFiles implements MountSource {
  readonly #context: PluginContext;
  readonly #dir: string;
  readonly #unpacking = new KeyedQueue();

  constructor(context: PluginContext) {
    this.#context = context;
    this.#dir = join(context.stateDir, 'carried');
  }

  isUsedBy({ settings }: DesiredInstance): boolean {
    return settings?.carries !== undefined;
  }

  /** Unpacks an instance's deployed files if necessary. Those that have a writable copy in a storage get no mount here. */
  async provide({ settings, mounts = [] }: DesiredInstance): Promise<DesiredMount[]> {
    const all = await Promise.all(
      Object.entries(settings?.carries ?? {}).map(async ([target, hash]) => ({
        source: await this.contentOf(hash),
        target,
        isReadOnly: true,
      })),
    );
    return all.filter(({ target }) => !mounts.some((one) => one.target === target));
  }

  async contentOf(hash: string): Promise<string> {
    await this.#unpacking.share(hash, () => this.#unpackOnce(hash));
    return join(this.#dir, hash, 'content');
  }

  /** Reads a deployed text file. Rejects anything but a regular file, because a link could point to a file on the host. */
  async textOf(hash: string): Promise<string> {
    const path = await this.contentOf(hash);
    if (!(await lstat(path)).isFile()) throw new Error(`packed file ${hash} is not a regular file`);
    return await readFile(path, 'utf8');
  }

  /**
   * Removes unpacked files that no instance or container uses. `paths` lists the host paths that containers have
   * mounted.
   */
  async keepOnly(instances: readonly DesiredInstance[], paths: readonly string[]): Promise<void> {
    const wanted = new Set(
      instances.flatMap(({ settings }) => [
        ...Object.values(settings?.carries ?? {}),
        ...secretMountBlobs(settings),
      ]),
    );
    const isSeen = (name: string): boolean =>
      paths.some((path) => path.startsWith(`${join(this.#dir, name)}/`));
    const isBusy = (name: string): boolean =>
      this.#unpacking.isBusy(name) || name.startsWith('new-');
    for (const name of await namesIn(this.#dir))
      if (!wanted.has(name) && !isSeen(name) && !isBusy(name))
        await rm(join(this.#dir, name), { recursive: true, force: true });
  }

  async #unpackOnce(hash: string): Promise<void> {
    const place = join(this.#dir, hash);
    if (existsSync(join(place, 'content'))) return;
    // The directory must be traversable by whichever user the image runs as.
    await mkdir(this.#dir, { recursive: true, mode: 0o711 });
    const made = await mkdtemp(join(this.#dir, 'new-'));
    try {
      await unpack(this.#context, { blob: hash, directory: made });
      await rm(place, { recursive: true, force: true });
      await rename(made, place);
    } finally {
      await rm(made, { recursive: true, force: true });
    }
  }
}
