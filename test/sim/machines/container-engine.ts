/**
 * A machine's container engine, which holds containers, networks and volumes in the form that Docker reports. A
 * container is a process that has its mounted directories open, and it runs unless its cgroup is frozen.
 */
import { join } from 'node:path';
import type { ContainerCreateOptions } from 'dockerode';
import type { Freezer } from '../../../daemon/guard/gates/freezer.ts';
import { plannedExitOf, type PlannedExit, variableOf } from './container-program.ts';
import { appendWrite, eraseWrites } from './database.ts';
import { engineError } from './engine-error.ts';
import type { Inode } from './file-system.ts';
import { ImageStore } from './image-store.ts';
import { SimProcess } from './kernel.ts';
import type { Machine } from './machine.ts';
import { digestOf } from './registry.ts';

export interface Mount {
  readonly Type: string;
  readonly Source: string;
  readonly Destination: string;
  readonly RW: boolean;
}

export interface Container {
  readonly id: string;
  name: string;
  readonly options: ContainerCreateOptions;
  readonly mounts: readonly Mount[];
  readonly imageId: string;
  readonly imageEdits: readonly string[];
  /** The endpoint settings, by network name. */
  readonly networks: Record<string, object>;
  /** The IDs of the networks on which the container last ran, by name. Docker looks for these at the next start. */
  readonly networkIds: Record<string, string>;
  readonly createdMs: number;
  startedMs: number;
  finishedMs: number;
  exitCode: number;
  /** Whether the container was stopped on purpose, so that its restart policy does not apply. */
  isStopped: boolean;
  process: SimProcess | null;
  /** The engine's wait before it applies the restart policy. */
  backoff: SimProcess | null;
  restartCount: number;
  readonly output: { readonly atMs: number; readonly text: string }[];
  /** The directories that were at the mounts' sources when the container started, by their targets. */
  mounted: ReadonlyMap<string, Inode>;
}

export interface Named {
  readonly Name: string;
  readonly Labels?: Readonly<Record<string, string>>;
}

export interface EngineEvent {
  readonly Type: 'container' | 'network' | 'image' | 'volume';
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
}

/** How long a restarting engine takes to stop its slowest container and the others, and to start again. */
const restartMs = { slowStop: 3_000, stop: 100, start: 2_000 };
/** Docker doubles its wait before each restart of a container, and resets it after a run that was long enough. */
const backoffMs = { first: 100, max: 60_000, resetAfter: 10_000 };

export const volumesDir = '/var/lib/docker/volumes';

export class ContainerEngine implements Freezer {
  readonly closing = { name: 'cgroup.freeze', value: '1' };
  readonly containers = new Map<string, Container>();
  readonly networks = new Map<string, Named & { readonly Id: string }>();
  readonly volumes = new Map<string, Named>();
  /** The references of the pulled images, by image ID. */
  readonly images = new Map<string, string>();
  /** Takes the place of `images` if the cluster stores images. */
  readonly store: ImageStore | null;
  /** They get null when the engine exits. */
  readonly listeners = new Set<(event: EngineEvent | null) => void>();
  /** A stopping engine accepts no connections, but still serves those that are open. */
  state: 'running' | 'stopping' | 'stopped' = 'running';
  #networksCreated = 0;
  readonly #machine: Machine;
  readonly #frozen = new WeakSet<Inode>();

  constructor(machine: Machine) {
    this.#machine = machine;
    this.store = machine.kernel.storesImages ? new ImageStore(machine) : null;
  }

  boot(): void {
    this.state = 'running';
    for (const container of this.containers.values()) {
      const policy = container.options.HostConfig?.RestartPolicy?.Name;
      const isRestarted =
        policy === 'always' || (policy === 'unless-stopped' && !container.isStopped);
      if (isRestarted && this.#canStart(container) && container.startedMs > 0)
        this.start(container);
    }
  }

  /** Does what `systemctl restart docker` does without live-restore. Containers that start meanwhile are killed. */
  async restart(wait: (delayMs: number) => Promise<void>): Promise<void> {
    this.state = 'stopping';
    const running = [...this.containers.values()].filter(({ process }) => process !== null);
    await Promise.all(
      running.map(async (container, index) => {
        const { process } = container;
        this.emit(container, 'kill');
        await wait(index === running.length - 1 ? restartMs.slowStop : restartMs.stop);
        if (container.process !== process) return;
        container.exitCode = 0;
        process?.exit();
        this.emit(container, 'stop');
      }),
    );
    await wait(restartMs.stop);
    this.state = 'stopped';
    for (const listener of this.listeners) listener(null);
    for (const { process } of this.containers.values()) process?.exit();
    await wait(restartMs.start);
    if (this.#machine.isOn) this.boot();
  }

  /** Does what `docker system prune -af --volumes` does. */
  prune(): void {
    for (const one of this.containers.values()) if (one.process === null) this.remove(one);
    this.pruneNetworks();
    for (const name of this.volumes.keys()) if (!this.isVolumeUsed(name)) this.removeVolume(name);
    for (const id of this.store?.prune() ?? []) this.#emit('image', 'delete', id);
    for (const [id, name] of this.images) {
      const isUsed = this.containers
        .values()
        .some(({ options }) => options.Image === id || options.Image === name);
      if (!isUsed && this.images.delete(id)) this.#emit('image', 'delete', id);
    }
  }

  /** Only running containers keep a network. */
  pruneNetworks(): void {
    for (const { Id, Name } of this.networks.values())
      if (!this.containers.values().some((one) => one.process !== null && Name in one.networks))
        this.removeNetwork(Id);
  }

  createNetwork(options: Named): string {
    const Id = digestOf(`${options.Name} ${this.#networksCreated++}`);
    this.networks.set(Id, { ...options, Id });
    return Id;
  }

  findNetwork(idOrName: string): (Named & { readonly Id: string }) | undefined {
    return this.networks.values().find(({ Id, Name }) => Id === idOrName || Name === idOrName);
  }

  removeNetwork(id: string): void {
    this.networks.delete(id);
    this.#emit('network', 'destroy', id);
  }

  #missingNetwork({ networks, networkIds }: Container): string | undefined {
    return Object.keys(networks)
      .map((name) => networkIds[name] ?? name)
      .find((idOrName) => this.findNetwork(idOrName) === undefined);
  }

  #assertSources(mounts: readonly Pick<Mount, 'Type' | 'Source'>[]): void {
    const { files } = this.#machine;
    const missing = mounts.find(
      ({ Type, Source }) => Type === 'bind' && files.find(Source) === null,
    );
    if (missing !== undefined)
      throw engineError(400, `bind source path does not exist: ${missing.Source}`);
  }

  /** A tag keeps its image until it is pulled again. */
  imageIdOf(reference: string): string | undefined {
    if (this.store !== null) return this.store.idOf(reference);
    const pulled = [...this.images].findLast(([, name]) => name === reference);
    return pulled?.[0] ?? /sha256:\w+$/.exec(reference)?.[0];
  }

  find(idOrName: string): Container {
    const found =
      this.containers.get(idOrName) ??
      this.containers.values().find((one) => one.name === idOrName);
    if (found === undefined) throw engineError(404, `No such container: ${idOrName}`);
    return found;
  }

  create(options: ContainerCreateOptions): Container {
    const { kernel, files } = this.#machine;
    const name = options.name ?? '';
    if (this.containers.values().some((one) => one.name === name))
      throw engineError(409, `Conflict. The container name "/${name}" is already in use`);
    if (files.isFull) throw engineError(500, 'no space left on device');
    this.#assertSources(options.HostConfig?.Mounts ?? []);
    const imageId = this.imageIdOf(options.Image ?? '') ?? '';
    if (this.store !== null && imageId === '')
      throw engineError(404, `No such image: ${options.Image}`);
    const container: Container = {
      id: Buffer.from(kernel.random.bytes(32)).toString('hex'),
      name,
      options,
      mounts: mountsOf(options),
      imageId,
      imageEdits: kernel.imageEdits.get(imageId) ?? [],
      networks: { ...options.NetworkingConfig?.EndpointsConfig },
      networkIds: {},
      createdMs: kernel.wallMs,
      startedMs: 0,
      finishedMs: 0,
      exitCode: 0,
      isStopped: false,
      process: null,
      backoff: null,
      restartCount: 0,
      output: [],
      mounted: new Map(),
    };
    for (const { Type, Source: Name, VolumeOptions } of options.HostConfig?.Mounts ?? []) {
      if (Type !== 'volume' || this.volumes.has(Name)) continue;
      const volume = {
        Name,
        Labels: VolumeOptions?.Labels ?? {},
        Mountpoint: `${volumesDir}/${Name}`,
      };
      files.makeDirectories(volume.Mountpoint);
      this.volumes.set(Name, volume);
    }
    this.containers.set(container.id, container);
    this.emit(container, 'create');
    return container;
  }

  start(container: Container, lastBackoffMs = 0): void {
    const { kernel, files } = this.#machine;
    if (container.process !== null) throw engineError(304, 'container already started');
    const network = this.#missingNetwork(container);
    if (network !== undefined) throw engineError(404, `network ${network} not found`);
    for (const [source = ''] of container.options.HostConfig?.Binds?.map((one) => one.split(':')) ??
      [])
      if (files.find(source) === null) files.makeDirectories(source);
    const binds = container.mounts.filter(({ Type }) => Type === 'bind');
    this.#assertSources(binds);
    container.mounted = new Map(
      container.mounts.flatMap(({ Type, Source, Destination }) => {
        const inode = files.find(Type === 'volume' ? `${volumesDir}/${Source}` : Source);
        return inode === null ? [] : [[Destination, inode] as const];
      }),
    );
    for (const { Type, Source, Destination } of container.mounts)
      if (Type === 'volume' && Destination === '/notes' && !files.isFull)
        files.put(`${volumesDir}/${Source}/note`, 'the only copy');
    files.makeDirectories(cgroupOf(container));
    for (const name of Object.keys(container.networks))
      container.networkIds[name] = this.findNetwork(name)!.Id;
    container.backoff?.exit();
    container.process = new SimProcess(this.#machine, container.name);
    const exit = plannedExitOf(container.options, container.imageEdits);
    if (exit !== null)
      container.process.after(exit.afterMs, () => this.#exit(container, exit, lastBackoffMs));
    container.process.onExit.add(() => {
      container.process = null;
      container.finishedMs = kernel.wallMs;
      this.emit(container, 'die');
    });
    if (variableOf(container.options, 'TRELLIS_FORK') !== undefined)
      eraseWrites(this.#machine, container.mounted);
    Object.assign(container, { startedMs: kernel.wallMs, exitCode: 137, isStopped: false });
    this.emit(container, 'start');
  }

  /** Ends a program that exits by itself, and applies the restart policy. */
  #exit(container: Container, { afterMs, code, output }: PlannedExit, lastBackoffMs: number): void {
    container.output.push({ atMs: this.#machine.kernel.wallMs, text: output });
    if (code !== 0 && this.isThawed(cgroupOf(container)))
      appendWrite(this.#machine, container.mounted, 'failed');
    container.exitCode = code;
    container.process?.exit();
    const policy = container.options.HostConfig?.RestartPolicy?.Name ?? 'no';
    if (policy === 'no' || (policy === 'on-failure' && code === 0)) return;
    const doubledMs = afterMs < backoffMs.resetAfter ? 2 * lastBackoffMs : 0;
    const delayMs = Math.min(backoffMs.max, Math.max(backoffMs.first, doubledMs));
    const backoff = new SimProcess(this.#machine, `${container.name} backoff`);
    container.backoff = backoff;
    container.restartCount++;
    backoff.onExit.add(() => (container.backoff = null));
    backoff.after(delayMs, () => {
      backoff.exit();
      if (this.state === 'running' && this.#canStart(container)) this.start(container, delayMs);
    });
  }

  #canStart(container: Container): boolean {
    const hasSources = container.mounts.every(
      ({ Type, Source }) => Type !== 'bind' || this.#machine.files.find(Source) !== null,
    );
    return hasSources && this.#missingNetwork(container) === undefined;
  }

  stop(container: Container): void {
    const running = container.process ?? container.backoff;
    if (running === null) throw engineError(304, 'container already stopped');
    container.isStopped = true;
    if (running === container.process) container.exitCode = 0;
    running.exit();
    this.emit(container, 'stop');
  }

  remove(container: Container): void {
    container.process?.exit();
    container.backoff?.exit();
    this.containers.delete(container.id);
    this.emit(container, 'destroy');
  }

  isVolumeUsed(name: string): boolean {
    return this.containers
      .values()
      .some(({ mounts }) => mounts.some(({ Source }) => Source === name));
  }

  removeVolume(name: string): void {
    if (this.isVolumeUsed(name)) throw engineError(409, 'volume is in use');
    if (!this.volumes.delete(name)) throw engineError(404, `${name} not found`);
    this.#machine.files.remove(`${volumesDir}/${name}`);
    this.#emit('volume', 'destroy', name);
  }

  emit({ id, name, options, exitCode }: Container, action: string): void {
    this.#emit('container', action, id, { ...options.Labels, name, exitCode: String(exitCode) });
  }

  #emit(Type: EngineEvent['Type'], Action: string, ID: string, Attributes = {}): void {
    for (const listener of this.listeners) listener({ Type, Action, Actor: { ID, Attributes } });
  }

  /** Returns the containers whose programs can execute now. */
  executing(): readonly Container[] {
    return [...this.containers.values()].filter(
      (one) => one.process !== null && this.isThawed(cgroupOf(one)),
    );
  }

  // ---- The cgroup freezer ----

  freeze(dir: string): void {
    this.#frozen.add(this.#machine.files.get(dir));
  }

  thaw(dir: string): void {
    this.#frozen.delete(this.#machine.files.get(dir));
  }

  isFrozen(dir: string): boolean {
    return this.#frozen.has(this.#machine.files.get(dir));
  }

  isThawed(dir: string): boolean {
    return !this.isFrozen(dir);
  }

  kill(dir: string): void {
    for (const one of this.containers.values()) if (cgroupOf(one) === dir) one.process?.exit();
  }

  letDie(): void {
    // As in cgroup v2, killed processes exit even while frozen.
  }

  expel(dir: string): void {
    this.kill(dir);
  }

  cleanUpExpelled(): boolean {
    return true;
  }

  isPopulated(dir: string): boolean {
    return this.containers.values().some((one) => one.process !== null && cgroupOf(one) === dir);
  }
}

function cgroupOf({ options }: Container): string {
  return join('/sys/fs/cgroup', options.HostConfig?.CgroupParent ?? 'docker');
}

function mountsOf({ HostConfig: host }: ContainerCreateOptions): readonly Mount[] {
  const binds = (host?.Binds ?? []).map((bind) => {
    const [Source = '', Destination = '', flags = ''] = bind.split(':');
    return { Type: 'bind', Source, Destination, RW: !flags.startsWith('ro') };
  });
  const mounts = (host?.Mounts ?? []).map(({ Type, Source, Target, ReadOnly }) => ({
    Type,
    Source,
    Destination: Target,
    RW: ReadOnly !== true,
  }));
  return [...binds, ...mounts];
}
