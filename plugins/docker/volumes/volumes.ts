/**
 * Manages the Docker volumes for an image's VOLUME paths that are not in any storage.
 *
 * By default, the engine creates a new anonymous volume for each container, and the old one is never found again.
 * Trellis names each volume after its instance and mount path, so the instance's next container gets the same data.
 * Only `trellis volume rm` deletes a volume.
 *
 * Containers from the first release have anonymous volumes. These are recorded as soon as such a container is seen, and
 * passed on to its successors.
 */
import { readdir } from 'node:fs/promises';
import type {
  ContainerCreateOptions,
  HostConfig,
  MountSettings,
  VolumeInspectInfo,
} from 'dockerode';
import { type VolumeFact, volumeShape } from '../../../crdt/facts/instances-fact.ts';
import { PluginError, type DesiredInstance, type PluginContext } from '../../api.ts';
import type { VolumeDetails } from '../../container-runtime.ts';
import type { Observed } from '../containers/diff.ts';
import type { Engine } from '../engine/engine.ts';
import { isMissing, reasonOf, statusIn, unlessMissing, conflict } from '../engine/errors.ts';
import { containerNameOf, isOurs, label, hostFilter, type Self, shortHash } from '../labels.ts';
import { VolumeData } from './volume-data.ts';
import { freePaths } from '../../../daemon/system/volume-parts.ts';
import { inspectImage, listVolumes } from '../engine/calls.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';

/** The maximum number of volumes in this host's published status, whose size is limited. */
const listedMax = 250;
const nameCharsMax = 200;
const declaredMax = 1_000;
/** Getting sizes is slow, because the engine adds up the files of all volumes. */
const sizesTimeoutMs = 20_000;
/**
 * The minimum interval between scans of volumes that have no data yet. Data ties a service to this host, so it must be
 * noticed quickly. The interval grows if a scan is slow.
 */
const dataScanMsMin = 2_000;
const dataScanFactor = 50;

/**
 * The anonymous volumes that Trellis took over from older containers, newest first. If two have the same instance and
 * path, the first is used.
 */
const adoptedState = defineState({
  name: 'volumes.json',
  shape: z.object({
    v: formatVersion,
    adopted: z.array(volumeShape.omit({ isUsed: true, hasData: true })),
  }),
  empty: { v: 1, adopted: [] },
  ifDamaged: {
    report:
      'anonymous volumes without a container are no longer managed, and may hold data; find them with `docker volume ls -f dangling=true`',
  },
});

export class Volumes {
  readonly #engine: Engine;
  readonly #self: Self;
  readonly #file: StateFile<typeof adoptedState.empty>;
  /** The volumes found by the last scan, or null before the first one. */
  #facts: readonly VolumeFact[] | null = null;
  readonly #data: VolumeData;
  readonly #context: PluginContext;
  /** Each volume's directory on the host, as of the last scan. */
  #directories: ReadonlyMap<string, string> = new Map();
  /** True if a volume was created since the last scan. */
  #hasNewVolume = false;
  /** Caches the declared volume paths by image ID, since images are immutable. */
  readonly #declared = new Map<string, readonly string[]>();

  constructor(parts: { engine: Engine; context: PluginContext }) {
    this.#engine = parts.engine;
    this.#self = parts.context.self;
    this.#context = parts.context;
    this.#data = new VolumeData(parts.context);
    this.#file = new StateFile(adoptedState, parts.context);
  }

  /** Returns the volumes found by the last scan, or null before the first one. */
  facts(): readonly VolumeFact[] | null {
    return this.#facts;
  }

  /** Calls `onChange` when a volume that had no data gets some. */
  watchData(onChange: () => void, pauseMs = dataScanMsMin): void {
    const { clock, log, timers } = this.#context;
    const scan = async (): Promise<void> => {
      const startedMs = clock.monotonicMs();
      try {
        if (await this.#hasNewData()) onChange();
      } catch (error) {
        log.debug('docker.volumes-not-looked', { reason: reasonOf(error) });
      }
      const tookMs = clock.monotonicMs() - startedMs;
      this.watchData(onChange, Math.max(dataScanMsMin, tookMs * dataScanFactor));
    };
    timers.after(timers.aligned(pauseMs), scan);
  }

  async #hasNewData(): Promise<boolean> {
    if (this.#hasNewVolume) {
      await this.look();
      return true;
    }
    const before = this.#facts ?? [];
    const now: VolumeFact[] = [];
    for (const fact of before)
      now.push(fact.isUsed && fact.hasData === false ? await this.#withData(fact) : fact);
    const isChanged = now.some(({ hasData }, index) => hasData !== before[index]?.hasData);
    if (isChanged && this.#facts === before) this.#facts = now;
    return isChanged;
  }

  async #withData<T extends Adopted>(volume: T): Promise<T & { hasData: boolean }> {
    const directory = this.#directories.get(volume.name);
    const hasData = directory === undefined || (await this.#data.holdsData(volume.name, directory));
    return { ...volume, hasData };
  }

  /** Records the anonymous volumes of Trellis containers, and resolves once they are saved to disk. */
  async adopt(containers: readonly Observed[]): Promise<void> {
    const { adopted } = this.#file.now;
    const known = new Set(adopted.map(({ name }) => name));
    const found = containers
      .flatMap((container) => anonymousOf(container, this.#self))
      .filter(({ name }) => !known.has(name));
    if (found.length > 0) await this.#file.save({ adopted: [...found, ...adopted] });
  }

  /** Adds a volume mount for each path that the image declares and that has no mount yet. */
  async complete(
    instance: DesiredInstance,
    options: ContainerCreateOptions,
    imageId: string,
  ): Promise<ContainerCreateOptions> {
    const { HostConfig: host = {} } = options;
    const free = unmounted(await this.declaredBy(imageId), host);
    if (free.length === 0) return options;
    const own = await Promise.all(free.map((path) => this.#mountOf(instance, path)));
    for (const { Source: name } of own)
      await this.#data.expect(name, (await this.#inspect(name))?.Mountpoint ?? null);
    return { ...options, HostConfig: { ...host, Mounts: [...(host.Mounts ?? []), ...own] } };
  }

  /**
   * Records the initial content that the image put in new volumes. Call this after creating a container from `complete`
   * and before starting it.
   */
  async filled({ HostConfig: host = {} }: ContainerCreateOptions): Promise<void> {
    const names = (host.Mounts ?? []).map(({ Source }) => Source);
    for (const name of names.filter((one) => this.#data.isExpected(one))) {
      const volume = await this.#inspect(name);
      if (volume !== null) await this.#data.begin(name, volume.Mountpoint);
      this.#hasNewVolume = true;
    }
  }

  /**
   * Returns the directory of the Docker volume that held this path's data before the service started to keep it in a
   * storage. Null if there is none or it is empty.
   */
  async directoryOf(instance: string, path: string): Promise<string | null> {
    const volume = await this.#inspect(await this.#nameOf(instance, path));
    if (volume === null) return null;
    return (await readdir(volume.Mountpoint)).length === 0 ? null : volume.Mountpoint;
  }

  async declaredBy(imageId: string): Promise<readonly string[]> {
    const known = this.#declared.get(imageId);
    if (known !== undefined) return known;
    const { Config } = await inspectImage(this.#engine, imageId);
    const declared = Object.keys((Config.Volumes ?? {}) as object);
    if (this.#declared.size >= declaredMax) this.#declared.clear();
    this.#declared.set(imageId, declared);
    return declared;
  }

  async #mountOf(instance: DesiredInstance, path: string): Promise<MountSettings> {
    return {
      Type: 'volume',
      Source: await this.#nameOf(instance.instance, path),
      Target: path,
      VolumeOptions: {
        // Let Docker initialize an empty volume from the image, including owner and mode.
        NoCopy: false,
        Labels: {
          [label.cluster]: this.#self.clusterId,
          [label.host]: this.#self.hostId,
          [label.env]: this.#context.self.env,
          [label.service]: instance.service,
          [label.serviceId]: instance.serviceId,
          [label.instance]: instance.instance,
          [label.path]: path,
        },
        DriverConfig: { Name: 'local', Options: {} },
      },
    };
  }

  /** Scans the volumes for this host's published status. Rejects if an engine call fails. */
  async look(): Promise<void> {
    this.#hasNewVolume = false;
    const all = await this.#all();
    const dangling =
      all.length === 0 ? [] : await listVolumes(this.#engine, { dangling: ['true'] });
    const unused = new Set(dangling.map(({ Name }) => Name));
    const facts: VolumeFact[] = [];
    for (const volume of all)
      facts.push({ ...(await this.#withData(volume)), isUsed: !unused.has(volume.name) });
    // If there are too many volumes, those without data are omitted first.
    this.#facts = facts
      .toSorted((a, b) => Number(b.hasData) - Number(a.hasData) || (a.name < b.name ? -1 : 1))
      .slice(0, listedMax)
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Lists the volumes with their sizes, which can be slow if they contain many files. */
  async details(): Promise<VolumeDetails[]> {
    await this.look();
    const sizes = await this.#sizes();
    return (this.#facts ?? []).map((fact) => ({ ...fact, bytes: sizes.get(fact.name) ?? null }));
  }

  /**
   * Deletes a volume and its contents. Rejects with NOT_FOUND if Trellis does not manage it, or with CONFLICT while a
   * container uses it.
   */
  async remove(name: string): Promise<void> {
    if (!(await this.#all()).some((volume) => volume.name === name)) {
      const details = { kind: 'volume', name, list: 'trellis volume ls' };
      throw new PluginError('NOT_FOUND', details, `volume '${name}' not found`);
    }
    try {
      await this.#engine.call(`delete volume ${name}`, (signal) =>
        this.#engine.docker.getVolume(name).remove({ abortSignal: signal }),
      );
    } catch (error) {
      if (statusIn(error) === 409) {
        const reason = `volume ${name} belongs to an existing container`;
        const todo = 'delete its service first, or remove the container with `docker rm`';
        throw conflict(reason, todo, error);
      }
      if (!isMissing(error)) throw error;
    }
    this.#data.forget([name]);
    const adopted = this.#file.now.adopted.filter((one) => one.name !== name);
    if (adopted.length < this.#file.now.adopted.length) await this.#file.save({ adopted });
    await this.look();
  }

  async #nameOf(instance: string, path: string): Promise<string> {
    const all = this.#file.now.adopted;
    const adopted = all.find((one) => one.instance === instance && one.path === path);
    // Check that the anonymous volume from an older container still exists, because `docker volume prune` may have
    // removed it.
    return adopted !== undefined && (await this.#inspect(adopted.name)) !== null
      ? adopted.name
      : volumeNameOf(this.#self, instance, path);
  }

  /** Inspects a volume, or returns null if it does not exist. */
  #inspect(name: string): Promise<VolumeInspectInfo | null> {
    const volume = this.#engine.docker.getVolume(name);
    return unlessMissing(
      this.#engine.call(`inspect volume ${name}`, (abortSignal) => volume.inspect({ abortSignal })),
    );
  }

  async #all(): Promise<Adopted[]> {
    const ours = await listVolumes(this.#engine, { label: hostFilter(this.#self) });
    const there = this.#file.now.adopted.length === 0 ? [] : await listVolumes(this.#engine);
    this.#directories = new Map(
      [...there, ...ours].map(({ Name, Mountpoint }) => [Name, Mountpoint]),
    );
    const named = ours.flatMap(({ Name: name, Labels: labels }) => {
      const { [label.service]: service, [label.instance]: instance, [label.path]: path } = labels;
      return service === undefined || instance === undefined || path === undefined
        ? []
        : [{ name, service, instance, path }];
    });
    const names = new Set(there.map(({ Name }) => Name));
    return [...named, ...this.#file.now.adopted.filter(({ name }) => names.has(name))];
  }

  async #sizes(): Promise<Map<string, number>> {
    const call = this.#engine.docker.df.bind(this.#engine.docker) as (
      options: object,
    ) => Promise<{ Volumes?: VolumeInspectInfo[] | null }>;
    const { Volumes: volumes } = await this.#engine.call(
      'calculate volume sizes',
      (signal) => call({ type: 'volume', abortSignal: signal }),
      { timeoutMs: sizesTimeoutMs },
    );
    return new Map(
      (volumes ?? []).flatMap(({ Name, UsageData: usage }) =>
        typeof usage?.Size === 'number' && usage.Size >= 0 ? [[Name, usage.Size]] : [],
      ),
    );
  }
}

/** Returns the paths for which the engine would create an anonymous volume. */
function unmounted(declared: readonly string[], host: HostConfig): string[] {
  return freePaths(declared, [
    ...(host.Mounts ?? []).map(({ Target }) => Target),
    ...(host.Binds ?? []).map((bind) => bind.split(':')[1] ?? ''),
    ...Object.keys((host.Tmpfs ?? {}) as object),
  ]);
}

type Adopted = Omit<VolumeFact, 'isUsed' | 'hasData'>;

/**
 * Builds a volume name that is readable in `docker volume ls`. A path that does not fit in a name gets a hash suffix to
 * keep it unique.
 */
function volumeNameOf(self: Self, instance: string, path: string): string {
  const plain = path.slice(1).replaceAll('/', '.');
  const isPlain = /^(\/[A-Za-z0-9_-]+)+$/.test(path);
  const name = `${containerNameOf(self, instance)}.${plain}`;
  if (isPlain && name.length <= nameCharsMax) return name;
  const hash = shortHash(path).slice(0, 8);
  return `${name.replaceAll(/[^A-Za-z0-9_.-]/g, '_').slice(0, nameCharsMax)}.${hash}`;
}

/**
 * Returns a Trellis container's anonymous volumes. Those of a renamed or copied container belong to the user and are
 * ignored.
 */
function anonymousOf({ names, labels, volumes }: Observed, self: Self): Adopted[] {
  const instance = labels[label.instance] ?? '';
  if (!isOurs(labels, self) || !names.includes(containerNameOf(self, instance))) return [];
  const service = labels[label.service] ?? '';
  return volumes
    .filter(({ name }) => /^[0-9a-f]{64}$/.test(name))
    .map(({ name, path }) => ({ name, service, instance, path }));
}
