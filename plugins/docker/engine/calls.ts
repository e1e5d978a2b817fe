/** The engine calls that several parts of the plugin make. All of them reject like `Engine.call`. */
import type Docker from 'dockerode';
import type { Engine } from './engine.ts';
import { statusIn, isMissing, unlessMissing } from './errors.ts';
import { maskState } from '../logs/masking.ts';
import type { ContainerInfo } from 'dockerode';
import type { Observed } from '../containers/diff.ts';
import { label } from '../labels.ts';
import { memoized } from '../../../crdt/memoized.ts';

type Inspection = Docker.ContainerInspectInfo;
export type CallOptions = Parameters<Engine['call']>[2];

/** Lists all containers, or those that `options` select. The engine answers this even if a container is frozen. */
export function queryContainers(
  engine: Engine,
  options: Docker.ContainerListOptions = {},
): Promise<Docker.ContainerInfo[]> {
  return engine.call('list containers', (abortSignal) =>
    engine.docker.listContainers({ all: true, ...options, abortSignal }),
  );
}

/** Makes a call on one container, which blocks while that container is frozen, starting or stopping. */
export function callContainer<T = void>(
  engine: Engine,
  verb: 'inspect' | 'start' | 'stop' | 'unpause' | 'remove',
  { id, name = id, query, ...options }: { id: string; name?: string; query?: object } & CallOptions,
): Promise<T> {
  const send = (abortSignal: AbortSignal): Promise<T> => {
    const container: Record<typeof verb, (query: object) => Promise<unknown>> =
      engine.docker.getContainer(id);
    return container[verb]({ ...query, abortSignal }) as Promise<T>;
  };
  return engine.call(`${verb} ${name}`, send, { mayBlock: true, ...options });
}

export async function inspectExisting(engine: Engine, id: string): Promise<Inspection> {
  const info = await callContainer<Inspection>(engine, 'inspect', { id });
  const masker = engine.masker();
  if (masker !== null) maskState(info, masker);
  return info;
}

/** Like `inspectExisting`, but returns null if the container does not exist. */
export function inspectContainer(engine: Engine, id: string): Promise<Inspection | null> {
  return unlessMissing(inspectExisting(engine, id));
}

/** Removes a container and keeps its volumes. Succeeds if it is already gone or is being removed by someone else. */
export async function removeContainer(engine: Engine, id: string, name: string): Promise<void> {
  try {
    await callContainer(engine, 'remove', { id, name, query: { force: true, v: false } });
  } catch (error) {
    if (!isMissing(error) && statusIn(error) !== 409) throw error;
  }
}

/** Removes a temporary container, given by ID or name, with its anonymous volumes. Succeeds if it is already gone. */
export async function discardContainer(
  engine: Engine,
  id: string,
  options?: CallOptions,
): Promise<void> {
  const remove = (): Promise<unknown> =>
    engine.docker.getContainer(id).remove({ force: true, v: true });
  await unlessMissing(engine.call(`remove ${id}`, remove, options));
}

const imageInspections = memoized(
  (_engine: Engine) => new Map<string, Promise<Docker.ImageInspectInfo>>(),
);

/** Calls in the same turn of the event loop share a request, as when many containers of one image are created. */
export function inspectImage(engine: Engine, reference: string): Promise<Docker.ImageInspectInfo> {
  const started = imageInspections(engine);
  const inspection =
    started.get(reference) ??
    engine.call(`inspect image ${reference}`, () => engine.docker.getImage(reference).inspect());
  started.set(reference, inspection);
  process.nextTick(() => started.delete(reference));
  return inspection;
}

export function listImages(engine: Engine): Promise<Docker.ImageInfo[]> {
  return engine.call('list images', (abortSignal) => engine.docker.listImages({ abortSignal }));
}

export async function listVolumes(
  engine: Engine,
  filters: Readonly<Record<string, readonly string[]>> = {},
  options?: CallOptions,
): Promise<Docker.VolumeInspectInfo[]> {
  // Pass the filters as JSON text, which dockerode sends unchanged. Its published type matches an older engine.
  const { Volumes } = await engine.call(
    'list volumes',
    (abortSignal) =>
      engine.docker.listVolumes({ filters: JSON.stringify(filters), abortSignal } as object),
    options,
  );
  return Volumes ?? [];
}

/** Removes a volume. Succeeds if it is already gone. */
export async function removeVolume(
  engine: Engine,
  name: string,
  options?: CallOptions,
): Promise<void> {
  const remove = (): Promise<unknown> => engine.docker.getVolume(name).remove();
  await unlessMissing(engine.call(`remove volume ${name}`, remove, options));
}

/** Lists all of the engine's containers, including those not managed by Trellis. Rejects like `Engine.call`. */
export async function listContainers(engine: Engine): Promise<Observed[]> {
  return (await queryContainers(engine)).map(toObserved);
}

export function nameOf({ names, id }: Observed): string {
  return names[0] ?? id;
}

export function toObserved(info: ContainerInfo): Observed {
  const address = info.Labels[label.bind]?.split(' ')[0];
  // Network details may be missing from the list while the engine is starting.
  const listed = info.NetworkSettings?.Networks;
  const networks = Object.entries(listed ?? {});
  const endpoints = networks.map(([name, one]) => [name, one.EndpointID] as const);
  const addresses = networks.flatMap(([name, one]) => {
    const { IPv4Address } = (one.IPAMConfig ?? {}) as { IPv4Address?: string };
    const found = one.IPAddress || IPv4Address;
    return found ? [[name, found] as const] : [];
  });
  return {
    id: info.Id,
    names: info.Names.map((name) => name.replace(/^\//, '')),
    labels: info.Labels,
    state: info.State,
    volumes: (info.Mounts ?? []).flatMap(({ Type, Name, Destination }) =>
      Type === 'volume' && Name !== undefined ? [{ name: Name, path: Destination }] : [],
    ),
    writes: (info.Mounts ?? []).flatMap(({ Type, RW, Source }) =>
      Type === 'bind' && RW ? [Source] : [],
    ),
    ...(listed === undefined ? {} : { endpoints: Object.fromEntries(endpoints) }),
    networkIds: Object.fromEntries(networks.map(([name, one]) => [name, one.NetworkID])),
    imageId: info.ImageID,
    addresses: Object.fromEntries(addresses),
    isAddressed: address !== undefined && networks.some(([, one]) => one.IPAddress === address),
  };
}
