/**
 * Prepares the resources that a container needs besides the Trellis bridge network: storage directories, image volumes,
 * deployed files and project networks. Does nothing for a container that uses none of them.
 */
import type { DesiredInstance, DesiredMount, DesiredView, ServiceProject } from '../../api.ts';
import { DeployedFiles } from '../volumes/deployed-files.ts';
import { MountedFiles } from '../volumes/mounted-files.ts';
import {
  findExposedPool,
  findUnsafeMount,
  hostMounts,
  missingResourceError,
  provideTodo,
} from './host-resources.ts';
import { NestedMounts } from './nested-mounts.ts';
import type { HostsFiles } from '../network/hosts-files.ts';
import type { Images } from '../images/images.ts';
import { NetworkVolumes } from '../volumes/network-volumes.ts';
import type { SelinuxLabels } from '../volumes/selinux-labels.ts';
import { SharedNetworks } from '../network/shared-networks.ts';
import { StorageParts } from '../volumes/storage-parts.ts';
import type { Volumes } from '../volumes/volumes.ts';
import type { MountSource } from '../volumes/mount-source.ts';
import { conflict } from '../engine/errors.ts';
import type { EngineParts } from '../engine/engine.ts';

interface Parts extends EngineParts {
  readonly images: Pick<Images, 'pulls'>;
  readonly volumes: Volumes;
  readonly ownNetwork: string;
  readonly labels: Pick<SelinuxLabels, 'keep'>;
  readonly hosts: Pick<HostsFiles, 'dir'>;
}

export class ContainerResources {
  readonly networks: SharedNetworks;
  readonly deployed: DeployedFiles;
  readonly files: MountedFiles;
  readonly networkVolumes: NetworkVolumes;
  readonly #parts: Parts;
  readonly #storage: StorageParts;
  readonly #nested: NestedMounts;
  /** In the order of their mounts. */
  readonly #sources: readonly MountSource[];
  /**
   * Caches each instance's complete mount list for its current configuration. The list is computed when the container
   * is created, so that starting it needs no query to Docker.
   */
  readonly #complete = new Map<string, DesiredInstance>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.networks = new SharedNetworks(parts);
    this.deployed = new DeployedFiles(parts.context);
    this.files = new MountedFiles(parts.context);
    this.networkVolumes = new NetworkVolumes({ ...parts, deployed: this.deployed });
    this.#storage = new StorageParts({ ...parts, deployed: this.deployed });
    this.#nested = new NestedMounts(parts.engine);
    this.#sources = [this.deployed, this.#storage, this.files];
  }

  /** Applies the desired state. Call this before any container is created or started. */
  follow(desired: DesiredView): void {
    this.networks.follow(desired);
    this.networkVolumes.hostName = desired.hostName;
    this.#storage.follow(desired.storage ?? [], desired.instances);
    this.#nested.follow(desired.instances);
  }

  /** Returns the instance with its complete mount list, including image volumes kept in storage and deployed files. */
  async complete(instance: DesiredInstance, imageId: string): Promise<DesiredInstance> {
    const { awaitedDisk } = instance;
    if (awaitedDisk !== undefined)
      throw missingResourceError(this.networks.hostName, `${awaitedDisk} on a data disk`, {
        problem: 'missing-disk',
      });
    if (!this.#hasManagedMounts(instance)) return instance;
    const mounts = [...(instance.mounts ?? [])];
    for (const source of this.#sources) mounts.push(...(await source.provide(instance, imageId)));
    const complete = { ...instance, mounts };
    this.#complete.set(instance.instance, complete);
    return complete;
  }

  /** Prepares mounts and networks right before each start, when the instance's storage is available on this host. */
  async prepare(instance: DesiredInstance): Promise<void> {
    const project = this.#parts.context.projectOf?.(instance.service) ?? null;
    const [mounts] = await Promise.all([
      this.#prepareParts(instance, project),
      this.networks.ensure(instance),
    ]);
    const allowed = this.#parts.context.allowedPaths?.();
    const own = hostMounts(instance.settings);
    const detour =
      (await findUnsafeMount(
        this.#parts.context,
        [...(instance.mounts ?? []), ...own],
        project?.name,
      )) ?? (await findExposedPool(own, allowed));
    if (detour !== null) throw conflict(`${this.networks.hostName} ${detour}`, provideTodo);
    const { exclusive } = instance;
    await this.#parts.labels.keep([
      this.#parts.hosts.dir,
      ...(exclusive === undefined ? [] : [exclusive.leaseDir]),
      ...mounts.map(({ source }) => source),
    ]);
  }

  /**
   * Copies the initial content into an instance's network volumes. Call this only right before the container starts,
   * because until then another host may be using the same network shares.
   */
  async fillNetworkVolumes(instance: DesiredInstance): Promise<void> {
    await this.networkVolumes.fill(instance, () => this.#parts.images.pulls.resolve(instance));
  }

  /** Prepares and returns all mounts, except host paths that the service mounts explicitly. */
  async #prepareParts(
    instance: DesiredInstance,
    project: ServiceProject | null,
  ): Promise<readonly DesiredMount[]> {
    const imageId = (): Promise<string> => this.#parts.images.pulls.resolve(instance);
    if (!this.#hasManagedMounts(instance)) return [];
    const known = this.#complete.get(instance.instance);
    const complete =
      known?.spec === instance.spec ? known : await this.complete(instance, await imageId());
    const { mounts = [] } = complete;
    const nested = project?.mayNestMounts === false ? await this.#nested.admit(complete) : null;
    if (nested !== null)
      throw conflict(
        `${this.networks.hostName} ${nested}`,
        `run \`trellis project stop ${project?.name}\`, and mount only the inner directory, or the outer one read-only`,
      );
    // Configuration files come first, because they are quick to write and initializing a storage is not.
    for (const source of this.#sources.toReversed())
      await source.beforeStart?.({ ...instance, mounts }, imageId);
    return mounts;
  }

  /** If false, the engine manages all of the instance's mounts. */
  #hasManagedMounts(instance: DesiredInstance): boolean {
    return this.#sources.some((source) => source.isUsedBy(instance));
  }
}
