/** The calls of dockerode that the docker plugin makes, on the current machine's engine. Every image can be pulled. */
import { PassThrough, Readable } from 'node:stream';
import type { ContainerCreateOptions } from 'dockerode';
import { notesImage } from '../../../explorer/extras.ts';
import { dataPath, movedDataPath, volumeImage } from '../../../explorer/projects.ts';
import type { Container, EngineEvent, Named } from '../container-engine.ts';
import { engineError } from '../engine-error.ts';
import { current, systemError } from '../kernel.ts';
import { publishedDigest } from '../registry.ts';

type Filters = Readonly<Record<string, readonly string[] | undefined>>;
type Query = { readonly filters?: Filters | string; readonly all?: boolean };

interface LogQuery {
  readonly tail?: number;
  readonly since?: number | string;
  readonly timestamps?: boolean;
  readonly follow?: boolean;
}

const apiVersion = '1.45';
const platforms = ['amd64', 'arm64'].map((architecture) => ({ os: 'linux', architecture }));
const callMs = 1;
/** How long a container takes to start or stop. */
const changeMs = 100;

function filtersOf({ filters = {} }: Query): Filters {
  return typeof filters === 'string' ? (JSON.parse(filters) as Filters) : filters;
}

function hasLabels(labels: Named['Labels'] = {}, { label = [] }: Filters): boolean {
  return label.every((filter) => {
    const [key = '', value] = filter.split('=');
    return value === undefined ? key in labels : labels[key] === value;
  });
}

function stateOf({ process, backoff, startedMs }: Container): string {
  if (backoff !== null) return 'restarting';
  return process !== null ? 'running' : startedMs === 0 ? 'created' : 'exited';
}

function networksOf({ networks, networkIds, process }: Container): object {
  const endpoints = Object.entries(networks).map(([name, settings]) => {
    const { IPAMConfig } = settings as { IPAMConfig?: { IPv4Address?: string } };
    const IPAddress = process === null ? '' : (IPAMConfig?.IPv4Address ?? '172.31.0.2');
    const ids = { NetworkID: networkIds[name] ?? '', EndpointID: process === null ? '' : name };
    return [name, { ...settings, IPAddress, ...ids }];
  });
  return { Networks: Object.fromEntries(endpoints) as object };
}

function reportedImageId({ imageId, options }: Container): string | undefined {
  return current().kernel.storesImages ? imageId : options.Image;
}

function listed(container: Container): object {
  const { id, name, options, mounts, createdMs, exitCode } = container;
  const State = stateOf(container);
  return {
    Id: id,
    Names: [`/${name}`],
    Image: options.Image,
    ImageID: reportedImageId(container),
    Labels: options.Labels ?? {},
    Created: Math.floor(createdMs / 1_000),
    State,
    Status: State === 'exited' ? `Exited (${exitCode})` : State,
    Ports: [],
    Mounts: mounts,
    HostConfig: { NetworkMode: options.HostConfig?.NetworkMode },
    NetworkSettings: networksOf(container),
  };
}

function inspected(container: Container): object {
  const { id, name, options, mounts, process, backoff, exitCode } = container;
  return {
    Id: id,
    Name: `/${name}`,
    Image: reportedImageId(container),
    Created: new Date(container.createdMs).toISOString(),
    Config: options,
    HostConfig: options.HostConfig,
    Mounts: mounts,
    NetworkSettings: networksOf(container),
    RestartCount: container.restartCount,
    State: {
      Status: stateOf(container),
      Running: process !== null || backoff !== null,
      Restarting: backoff !== null,
      Pid: process?.pid ?? 0,
      ExitCode: process === null ? exitCode : 0,
      Error: '',
      StartedAt: new Date(container.startedMs).toISOString(),
      FinishedAt: new Date(container.finishedMs).toISOString(),
    },
  };
}

/** Returns a container's output in the frames of Docker's standard error stream. */
function framesOf({ output }: Container, { tail, since = 0, timestamps }: LogQuery): Buffer {
  const lines = output.filter(({ atMs }) => atMs >= Number(since) * 1_000);
  const frames = lines
    .slice(lines.length - Math.min(lines.length, tail ?? lines.length))
    .map(({ atMs, text }) => {
      const time = timestamps === true ? new Date(atMs).toISOString().replace('Z', '000000Z ') : '';
      const frame = Buffer.from(`\u0002${'\0'.repeat(7)}${time}${text}\n`);
      frame.writeUInt32BE(frame.length - 8, 4);
      return frame;
    });
  return Buffer.concat(frames);
}

function volumesOf(id: string, reference: string): object | false {
  if (reference.startsWith(notesImage)) return { Volumes: { '/notes': {} } };
  const edits = current().kernel.imageEdits.get(id) ?? [];
  const path = edits.includes('moved-volume') ? movedDataPath : dataPath;
  return reference.startsWith(volumeImage.replace(/:1$/, '')) && { Volumes: { [path]: {} } };
}

function imageOf(Id: string, reference: string): object {
  const RepoDigests = [`${reference.replace(/(:\w+|@.*)$/, '')}@${Id}`];
  const platform = { Os: 'linux', Architecture: 'amd64' };
  return {
    Id,
    RepoTags: [reference],
    RepoDigests,
    Config: { User: '', ...volumesOf(Id, reference) },
    RootFS: { Layers: [] },
    ...platform,
  };
}

function refused(): Error {
  return systemError('ECONNREFUSED', 'connect /var/run/docker.sock');
}

export default class Docker {
  readonly #process = current();
  readonly #engine = this.#process.machine.engine;

  #busyUntilMs = 0;

  readonly modem = {
    buildRequest: (): void => undefined,
    dial: (_ping: unknown, done: (error: Error | null, response: object) => void): void =>
      done(this.#engine.state === 'running' ? null : refused(), {
        headers: { 'api-version': apiVersion },
        resume: () => undefined,
      }),
  };

  async version(): Promise<object> {
    return { Version: '26.1.5', ApiVersion: apiVersion, Components: [{ Name: 'Engine' }] };
  }

  async info(): Promise<object> {
    return { CgroupDriver: 'cgroupfs', DockerRootDir: '/var/lib/docker' };
  }

  async df(): Promise<object> {
    return { Volumes: [] };
  }

  async getEvents(query: Query): Promise<Readable> {
    if (this.#engine.state !== 'running') throw refused();
    const stream = new PassThrough();
    const filters = filtersOf(query);
    const listener = (event: EngineEvent | null): void => {
      if (event === null) {
        this.#engine.listeners.delete(listener);
        return void this.#process.after(callMs, () => stream.end());
      }
      const { type = [event.Type], event: actions = [event.Action] } = filters;
      if (!type.includes(event.Type) || !actions.includes(event.Action)) return;
      if (!hasLabels(event.Actor.Attributes, filters)) return;
      const timeNano = this.#process.kernel.wallMs * 1e6;
      const line = `${JSON.stringify({ ...event, timeNano })}\n`;
      this.#process.after(callMs, () => stream.destroyed || stream.write(line));
    };
    this.#engine.listeners.add(listener);
    this.#process.onExit.add(() => this.#engine.listeners.delete(listener));
    return stream;
  }

  listContainers(query: Query): Promise<object[]> {
    const filters = filtersOf(query);
    const isSelected = ({ id, name, options, process }: Container): boolean =>
      (query.all === true || process !== null) &&
      hasLabels(options.Labels, filters) &&
      (filters['id']?.includes(id) ?? true) &&
      (filters['name']?.some((pattern) => new RegExp(pattern).test(name)) ?? true);
    return this.#call(() => [...this.#engine.containers.values()].filter(isSelected).map(listed));
  }

  createContainer(options: ContainerCreateOptions): Promise<object> {
    return this.#call(() => this.getContainer(this.#engine.create(options).id));
  }

  getContainer(id: string): object {
    const engine = this.#engine;
    const on = <T>(work: (container: Container) => T, delayMs = callMs): Promise<T> =>
      this.#call(() => work(engine.find(id)), delayMs);
    return {
      id,
      inspect: () => on(inspected),
      start: () => on((container) => engine.start(container), changeMs + this.#queueStart()),
      stop: () => on((container) => engine.stop(container), changeMs),
      remove: () => on((container) => engine.remove(container)),
      logs: (query: LogQuery) =>
        on((container) =>
          query.follow === true ? this.#follow(container, query) : framesOf(container, query),
        ),
      getArchive: () => Promise.reject(engineError(404, 'no such file')),
      rename: ({ name }: { readonly name: string }) =>
        on((container) => engine.emit(Object.assign(container, { name }), 'rename')),
    };
  }

  pull(reference: string): Promise<Readable> {
    return this.#call(() => {
      const { store, images } = this.#engine;
      if (store === null) images.set(publishedDigest(reference), reference);
      else store.pull(reference);
      return Readable.from([]);
    });
  }

  listImages(): Promise<object[]> {
    const { store, images } = this.#engine;
    return this.#call(() => store?.list() ?? [...images].map(([id, name]) => imageOf(id, name)));
  }

  getImage(reference: string): object {
    const digest = publishedDigest(reference);
    const id = this.#engine.imageIdOf(reference) ?? digest;
    const inspect = (): object => {
      const name = this.#engine.images.get(id);
      if (name === undefined) throw engineError(404, `No such image: ${reference}`);
      return imageOf(id, name);
    };
    const { store } = this.#engine;
    return {
      inspect: () => this.#call(() => store?.inspect(reference) ?? inspect()),
      distribution: () => this.#call(() => ({ Descriptor: { digest }, Platforms: platforms })),
      ...(store !== null && {
        tag: ({ repo, tag }: { readonly repo: string; readonly tag: string }) =>
          this.#call(() => store.tag(reference, `${repo}:${tag}`)),
        remove: () => this.#call(() => store.remove(reference)),
        get: () => this.#call(() => store.save(reference)),
      }),
    };
  }

  listNetworks(query: Query): Promise<Named[]> {
    return this.#list(this.#engine.networks, query);
  }

  createNetwork(options: Named): Promise<object> {
    return this.#call(() => ({ id: this.#engine.createNetwork(options) }));
  }

  getNetwork(nameOrId: string): object {
    const engine = this.#engine;
    const { Id: id = nameOrId, Name: name = nameOrId } = engine.findNetwork(nameOrId) ?? {};
    return {
      ...this.#object(engine.networks, id),
      connect: (options: { readonly Container: string; readonly EndpointConfig?: object }) =>
        this.#call(
          () => (engine.find(options.Container).networks[name] = options.EndpointConfig ?? {}),
        ),
      disconnect: (options: { readonly Container: string }) =>
        this.#call(() => {
          const { networks, networkIds } = engine.find(options.Container);
          delete networks[name];
          delete networkIds[name];
        }),
    };
  }

  async listVolumes(query: Query): Promise<object> {
    const all = await this.#list(this.#engine.volumes, query);
    const wantsUsed = filtersOf(query)['dangling'] === undefined;
    return { Volumes: all.filter(({ Name }) => wantsUsed || !this.#engine.isVolumeUsed(Name)) };
  }

  createVolume(options: Named): Promise<unknown> {
    return this.#call(() => this.#engine.volumes.set(options.Name, options));
  }

  getVolume(name: string): object {
    return {
      ...this.#object(this.#engine.volumes, name),
      remove: () => this.#call(() => this.#engine.removeVolume(name)),
    };
  }

  /** A program prints only when it exits, which also ends the stream. */
  #follow(container: Container, query: LogQuery): Readable {
    const stream = new PassThrough();
    const end = (): unknown =>
      this.#process.after(callMs, () => stream.destroyed || stream.end(framesOf(container, query)));
    if (container.process === null) end();
    else container.process.onExit.add(end);
    return stream;
  }

  #queueStart(): number {
    const { nowMs, startSpacingMs } = this.#process.kernel;
    this.#busyUntilMs = Math.max(nowMs, this.#busyUntilMs) + startSpacingMs;
    return this.#busyUntilMs - nowMs;
  }

  #list(all: ReadonlyMap<string, Named>, query: Query): Promise<Named[]> {
    return this.#call(() =>
      [...all.values()].filter((one) => hasLabels(one.Labels, filtersOf(query))),
    );
  }

  #object(all: Map<string, Named>, key: string): object {
    const inspect = (): Named => {
      if (!all.has(key)) throw engineError(404, `${key} not found`);
      return all.get(key)!;
    };
    return {
      inspect: () => this.#call(inspect),
      remove: () => this.#call(() => inspect() && all.delete(key)),
    };
  }

  async #call<T>(work: () => T, delayMs = callMs): Promise<T> {
    this.#process.kernel.counts.engineCalls++;
    await new Promise<void>((resolve) => this.#process.after(delayMs, resolve));
    if (this.#engine.state === 'stopped') throw refused();
    return work();
  }
}
