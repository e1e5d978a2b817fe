/**
 * Prepares the subdirectories of a storage ("parts") that containers mount. A missing part is created right before the
 * container starts, because only then is the storage's content present on this host.
 *
 * A new directory is owned by root. While it is empty, it is given to the container's user. Directories that contain
 * files or have another owner are not changed.
 *
 * Like a Docker volume, an empty part can be initialized from the image, including owner and mode, so that non-root
 * processes can write to it. The engine copies the files through a temporary volume bound to the new directory. The
 * directory is renamed into place once it is complete, so a crash never leaves a partial copy.
 */
import { chmod, chown, mkdir, mkdtemp, opendir, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { replicatedName, missingDirectoryMessage } from '../../../crdt/storage-path.ts';
import type { DesiredMount, DesiredStorage, DesiredInstance } from '../../api.ts';
import { deployWritableFile } from './writable-files.ts';
import type { DeployedFiles } from './deployed-files.ts';
import { reasonOf } from '../engine/errors.ts';
import { helperName, createHelper } from '../containers/helper-containers.ts';
import { ImageUsers } from '../images/image-users.ts';
import type { Volumes } from './volumes.ts';
import { volumeParts } from '../../../daemon/system/volume-parts.ts';
import { discardContainer, removeVolume } from '../engine/calls.ts';
import type { MountSource } from './mount-source.ts';
import { namesIn } from '../state-files.ts';
import { hostError } from '../../shared/host-error.ts';
import { findUnsafeMount } from '../containers/host-resources.ts';
import { mustRunTool } from '../../../daemon/system/tools.ts';
import type { EngineParts } from '../engine/engine.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';
import { unpack } from '../../shared/unpack.ts';

const initTimeoutMs = 600_000;

/**
 * Where a mounted storage subdirectory gets its initial content and owner from, unless the content is deployed with the
 * service.
 */
export interface Origin {
  imageId(): Promise<string>;
  /** Returns the directory that contains the instance's existing data for this container path, or null if there is none. */
  formerly(target: string): Promise<string | null>;
  /** The user that the container runs as. If undefined, the image's user applies. */
  readonly user: string | undefined;
}

interface Parts extends EngineParts {
  readonly deployed: DeployedFiles;
  readonly volumes: Pick<Volumes, 'declaredBy' | 'directoryOf'>;
}

export class StorageParts implements MountSource {
  readonly #parts: Parts;
  readonly #users: ImageUsers;
  /**
   * The storage subdirectories that are being prepared. Two containers may mount the same one and start at the same
   * time.
   */
  readonly #making = new Map<string, Promise<void>>();
  /** The names of replicated storage, by path. */
  #copied: ReadonlyMap<string, string | undefined> = new Map();
  /** The mounts, of all instances, of directories that start with uploaded files. */
  #filled: readonly DesiredMount[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#users = new ImageUsers(parts);
  }

  follow(storage: readonly DesiredStorage[], instances: readonly DesiredInstance[] = []): void {
    this.#filled = instances
      .flatMap(({ mounts = [] }) => mounts)
      .filter(({ part }) => typeof part?.begin === 'object' && part.isBrought !== true);
    this.#copied = new Map(storage.map((one) => [one.path, replicatedName(one)]));
  }

  isUsedBy({ mounts = [], imageVolumes }: DesiredInstance): boolean {
    return mounts.length > 0 || imageVolumes !== undefined;
  }

  async provide(instance: DesiredInstance, imageId: string): Promise<DesiredMount[]> {
    return volumeParts(instance, await this.#parts.volumes.declaredBy(imageId));
  }

  beforeStart(instance: DesiredInstance, imageId: () => Promise<string>): Promise<void> {
    return this.prepare(instance.mounts ?? [], {
      imageId,
      user: instance.settings?.user,
      formerly: (path) => this.#parts.volumes.directoryOf(instance.instance, path),
    });
  }

  /** Creates and initializes the storage subdirectories that a container mounts, parent directories first. */
  async prepare(mounts: readonly DesiredMount[], origin: Origin): Promise<void> {
    // Creating a directory inside another service's would make that one look initialized.
    const parents = this.#filled.filter((parent) =>
      mounts.some(({ source }) => source.startsWith(`${parent.source}/`)),
    );
    const parts = [...parents, ...mounts].filter(({ part }) => part !== undefined);
    for (const mount of parts.toSorted((a, b) => a.source.length - b.source.length)) {
      while (this.#making.has(mount.source)) await this.#making.get(mount.source);
      const made = this.#prepareOne(mount, origin).finally(() => this.#making.delete(mount.source));
      this.#making.set(mount.source, made);
      await made;
    }
    for (const mount of mounts) if (!mount.isReadOnly) await this.#giveToUser(mount.source, origin);
  }

  /**
   * Gives a new directory to the container's user. Does not reject if the file system is read-only or has no owners,
   * because the process may work anyway.
   */
  async #giveToUser(directory: string, origin: Origin): Promise<void> {
    if (!(await isEmptyAndRootOwned(directory))) return;
    const ids = await this.#users.idsOf(await origin.imageId(), origin.user);
    if (ids === null) return;
    try {
      await chown(directory, ids.uid, ids.gid);
    } catch (error) {
      this.#parts.context.log.warn('docker.owner-not-set', { directory, reason: reasonOf(error) });
    }
  }

  async #prepareOne(mount: DesiredMount, origin: Origin): Promise<void> {
    const { source, target, part } = mount;
    if (part === undefined) return;
    // Root is about to write there, and initializing a parent directory may have created a link.
    const detour = await findUnsafeMount(this.#parts.context, [mount]);
    if (detour !== null) throw hostError(`the host ${detour}`, 'remove the link');
    const { begin, storage, isBrought } = part;
    if (isBrought === true && typeof begin === 'object') {
      await this.#makeParents(storage, dirname(source));
      const from = await this.#parts.deployed.contentOf(begin.blob);
      return await deployWritableFile(from, source, this.#parts.context.log);
    }
    // Files deployed with the service are copied only if the directory does not exist yet. Files from the image are
    // copied whenever it is empty, as with Docker volumes.
    const isBegun = begin === 'image' ? !(await isEmpty(source)) : await exists(source);
    if (isBegun) return;
    await this.#makeParents(storage, dirname(source));
    const previous = begin === 'image' ? await origin.formerly(target) : null;
    if (previous !== null) return await this.#takeOver(previous, source);
    if (begin === 'nothing') await mkdir(source, { recursive: true, mode: 0o755 });
    else
      await this.#initialize(source, async (directory) =>
        begin === 'image'
          ? await this.#copyFromImage(await origin.imageId(), target, directory)
          : await unpack(this.#parts.context, { blob: begin.blob, directory }),
      );
  }

  /** Creates parent directories inside the storage, but never the storage itself, because its disk may be unmounted. */
  async #makeParents(storage: string, directory: string): Promise<void> {
    if (!(await exists(storage)))
      throw new Error(`${storage} ${missingDirectoryMessage(storage, this.#copied.get(storage))}`);
    if (relative(storage, directory).startsWith('..')) return;
    await mkdir(directory, { recursive: true, mode: 0o755 });
  }

  /**
   * Moves a volume's data into the storage. If the storage is on another file system, the data is copied and the volume
   * keeps its content.
   */
  async #takeOver(previous: string, source: string): Promise<void> {
    try {
      await rename(previous, source);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
      return await this.#initialize(source, async (directory) => {
        const content = join(directory, 'content');
        await mustRunTool('cp', ['-a', '--', previous, content], { timeoutMs: initTimeoutMs });
        return content;
      });
    }
    // Recreate the volume's directory, because the engine expects it to exist.
    await mkdir(previous, { mode: 0o755 });
  }

  /** Fills a storage subdirectory by way of a temporary directory. `fill` writes the content there and returns its path. */
  async #initialize(source: string, fill: (directory: string) => Promise<string>): Promise<void> {
    const directory = await mkdtemp(join(dirname(source), `.trellis-${basename(source)}-`));
    try {
      await chmod(directory, 0o755);
      const content = await fill(directory);
      if (await exists(source)) await moveContentInto(source, content);
      else await rename(content, source);
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }

  async #copyFromImage(imageId: string, target: string, directory: string): Promise<string> {
    const { engine, context } = this.#parts;
    const name = helperName(context.self, 'begin');
    const DriverOpts = { type: 'none', o: 'bind', device: directory };
    await engine.call(`create volume ${name}`, () =>
      engine.docker.createVolume({ Name: name, Driver: 'local', DriverOpts }),
    );
    try {
      const Mounts = [{ Type: 'volume' as const, Source: name, Target: target }];
      const what = `copy ${target} from ${imageId}`;
      await createHelper(engine, what, { name, imageId, Mounts }, { timeoutMs: initTimeoutMs });
      await discardContainer(engine, name);
    } finally {
      await removeVolume(engine, name);
    }
    return directory;
  }
}

/**
 * Moves content into an existing empty directory instead of replacing it, because another container may already have it
 * mounted.
 */
async function moveContentInto(directory: string, from: string): Promise<void> {
  const { uid, gid, mode } = await stat(from);
  for (const name of await readdir(from)) await rename(join(from, name), join(directory, name));
  await chown(directory, uid, gid);
  await chmod(directory, mode & 0o7777);
}

/** Whether a directory is empty and owned by root. The `lost+found` of a freshly formatted disk is ignored. */
async function isEmptyAndRootOwned(directory: string): Promise<boolean> {
  // Skip a missing directory, which the engine will report.
  const found = await stat(directory).catch(() => null);
  if (found === null || !found.isDirectory() || found.uid !== 0) return false;
  for await (const { name } of await opendir(directory)) if (name !== 'lost+found') return false;
  return true;
}

async function isEmpty(directory: string): Promise<boolean> {
  // ENOTDIR means that the path is a mounted single file.
  return (await orNull(namesIn(directory), ['ENOTDIR']))?.length === 0;
}

async function exists(path: string): Promise<boolean> {
  return (await orNull(stat(path))) !== null;
}
