/**
 * Checks whether the containers that this host has prepared as a standby would start now. Those that refer to a removed
 * network or image are marked for recreation. Problems that only an operator can fix are kept as obstacles.
 */
import { statfs } from 'node:fs/promises';
import type { Reason } from '../../../crdt/reason.ts';
import type { DesiredInstance, DesiredView } from '../../api.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';
import { type Observed, indexByName, isActive } from '../containers/diff.ts';
import { missingDevice } from '../containers/host-resources.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';
import { isForeignNetwork, listNetworks } from '../network/bridges.ts';

export type Obstacle = Reason<'port-taken' | 'disk-full' | 'missing-device'>;

/** The engine writes a container's state and log to its disk at every start. */
const freeBytesMin = 16 << 20;
/** No event reports that an obstacle is gone. */
const recheckMs = 10_000;

export class StandbyChecks {
  readonly #parts: ReconcilerParts;
  /** Why a container cannot start until it is recreated, by container ID. */
  readonly #defects = new Map<string, string>();
  /** The containers whose image has been found since the engine last removed an image. */
  #withImage = new Set<string>();
  #obstacles: ReadonlyMap<string, Obstacle> = new Map();
  #cancelRecheck: (() => void) | undefined;

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
  }

  defectOf(containerId: string): string | null {
    return this.#defects.get(containerId) ?? null;
  }

  /** Has the next reconcile recreate a stopped container. */
  addDefect(containerId: string, why: string): void {
    this.#defects.set(containerId, why);
  }

  obstacleOf(instance: string): Obstacle | null {
    return this.#obstacles.get(instance) ?? null;
  }

  /** Call this when the engine may have removed an image. */
  doubt(): void {
    this.#withImage = new Set();
  }

  /** `containers` must have been listed before this call. Rejects if an engine call fails. */
  async check(
    view: DesiredView,
    containers: readonly Observed[],
    isBusy: (name: string) => boolean,
  ): Promise<void> {
    const { gates, context } = this.#parts;
    const stopped = containers.filter((one) => !isActive(one));
    const ids = new Set(stopped.map(({ id }) => id));
    for (const known of [this.#defects, this.#withImage])
      for (const id of known.keys()) if (!ids.has(id)) known.delete(id);
    const standbys = view.instances.filter((one) => one.isEnabled && !gates.allows(one));
    const byName = indexByName(stopped);
    const idle = standbys.filter(({ containerName }) => !isBusy(containerName));
    await this.#findDefects(idle.flatMap(({ containerName }) => byName.get(containerName) ?? []));
    const disk = standbys.length === 0 ? null : await this.#diskObstacle();
    const obstacles = new Map<string, Obstacle>();
    for (const instance of standbys) {
      const obstacle = disk ?? (await this.#findObstacle(instance));
      if (obstacle !== null) obstacles.set(instance.instance, obstacle);
    }
    this.#obstacles = obstacles;
    this.#cancelRecheck?.();
    if (obstacles.size > 0)
      this.#cancelRecheck = context.timers.after(recheckMs, () =>
        context.requestReconcile('a standby container could not have started at the last check'),
      );
  }

  async #findDefects(prepared: readonly Observed[]): Promise<void> {
    if (prepared.length === 0) return;
    const { engine, network, images } = this.#parts;
    const networks = await listNetworks(engine);
    const existing = new Set(networks.flatMap(({ Id, Name }) => [Id, Name]));
    const taken = new Set(networks.filter(isForeignNetwork).map(({ Name }) => Name));
    const withImage = this.#withImage;
    const check = async ({ id, networkIds = {}, imageId }: Observed): Promise<void> => {
      // A container that has run looks for its networks by ID, so a new network of the same name does not help it.
      const [lost] = Object.entries(networkIds).flatMap(([name, networkId]) =>
        name.startsWith(network.name) && (taken.has(name) || !existing.has(networkId || name))
          ? name
          : [],
      );
      if (lost !== undefined) return this.addDefect(id, `network ${lost} was removed or replaced`);
      if (imageId === undefined || withImage.has(id)) return;
      if ((await images.local.inspect(imageId)) !== null) withImage.add(id);
      else this.addDefect(id, 'its image was removed');
    };
    await Promise.all(prepared.map(check));
  }

  async #diskObstacle(): Promise<Obstacle | null> {
    const { DockerRootDir: dir } = await this.#parts.engine.setup();
    // A daemon that runs in a container, or not as root, may not see the directory.
    const disk = await orNull(statfs(dir), ['ENOENT', 'EACCES']);
    if (disk === null || disk.blocks === 0) return null;
    const isFull = disk.bavail * disk.bsize < freeBytesMin || (disk.files > 0 && disk.ffree === 0);
    return isFull
      ? { code: 'disk-full', text: `the container engine's disk is full: ${dir}` }
      : null;
  }

  async #findObstacle(instance: DesiredInstance): Promise<Obstacle | null> {
    const device = missingDevice(instance.settings);
    if (device !== null) return { code: 'missing-device', text: `it has no ${device}` };
    const taken = await this.#parts.lifecycle.findTakenPort(instance);
    return taken === null ? null : { code: 'port-taken', text: taken.message };
  }
}
