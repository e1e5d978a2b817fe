/** Compares a container with the service that is to replace it. */
import { posix } from 'node:path';
import type { VolumeInspectInfo } from 'dockerode';
import { renderTemplate } from '../../crdt/file/templates.ts';
import { mountPathOf } from '../../crdt/files/secrets.ts';
import { firstOf } from '../../crdt/listed.ts';
import type { Service } from '../../crdt/objects.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { storedDirectories } from './mounts.ts';
import { docker, inspectImage, nameOf, portBindingsOf, type Container } from './originals.ts';

export const recreateAdvice =
  'make the file and .env say what should run, and run `docker compose up -d --force-recreate`';

/** Programs recreate these files. */
const scratchPattern =
  /^\/((var\/)?(tmp|run|lock)|var\/(cache|log)|dev|(usr\/)?sbin\/docker-init)(\/|$)|\/(__pycache__|\.cache)(\/|$)|(\.pid|_history)$/;

/**
 * Returns the container with the ID of `image`, if that has the same contents. With the containerd store, a rebuild
 * gives an unchanged image a new ID and removes the old one, and Docker Compose keeps the container.
 */
export async function withCurrentImageId(
  container: Container,
  image: string,
  inspect = inspectImage,
): Promise<Container> {
  const { digest, platform } = (container as Described).ImageManifestDescriptor ?? {};
  if (platform === undefined) return container;
  const name = [platform.os, platform.architecture, platform.variant ?? []].flat().join('/');
  const [whole, part] = [await inspect(image), await inspect(image, `--platform=${name}`)];
  const isSame =
    whole !== undefined && (part as Described | undefined)?.Descriptor?.digest === digest;
  return isSame ? { ...container, Image: whole.Id } : container;
}

interface Descriptor {
  readonly digest: string;
  readonly platform?: {
    readonly os: string;
    readonly architecture: string;
    readonly variant?: string;
  };
}

/** Docker 28 reports these with the containerd store. */
interface Described {
  readonly ImageManifestDescriptor?: Descriptor;
  readonly Descriptor?: Descriptor;
}

/** Returns the directories to copy, each with its path in the storage. Throws if the mounts are not those of the file. */
export async function sourcesOf(
  container: Container,
  service: Service,
): Promise<readonly (readonly [part: string, source: string])[]> {
  const declared = Object.keys((await inspectImage(container.Image))?.Config.Volumes ?? {});
  const mounts = new Map(container.Mounts.map((one) => [posix.resolve(one.Destination), one]));
  const differs = (target: string): never =>
    refuse(
      `${nameOf(container)} and its Compose file differ in the mount at ${target}`,
      recreateAdvice,
    );
  const sources: (readonly [string, string])[] = [];
  for (const { source: part, target } of storedDirectories(service, declared)) {
    const mount = mounts.get(target) ?? differs(target);
    // A `subpath` is a part of its volume, which is copied whole.
    const isNamed = part.startsWith('volumes/') && target in (service.mounts ?? {});
    sources.push([isNamed ? part.split('/', 2).join('/') : part, await directoryOf(mount)]);
    mounts.delete(target);
  }
  for (const [target, text] of Object.entries(service.hostPaths ?? {})) {
    const path = await directoryOf(mounts.get(target) ?? differs(target));
    if (posix.resolve(path) !== text.split(':')[0]) differs(target);
    mounts.delete(target);
  }
  const others = [
    ...Object.keys({ ...service.carries, ...service.networkVolumes }),
    ...(service.secrets ?? []).map(mountPathOf),
    ...(service.tmpfs ?? []).map((text) => text.split(':')[0]),
  ];
  for (const target of mounts.keys()) {
    if (others.includes(target)) continue;
    if (!declared.includes(target)) differs(target);
    refuse(
      `${nameOf(container)} has a volume at ${target}, but its replicas would run on hosts without it`,
      'give the service `x-trellis: { spread: false }`',
    );
  }
  return sources;
}

/** A volume with options is mounted at its usual path only while a container runs. */
async function directoryOf({
  Type,
  Name = '',
  Source,
}: Container['Mounts'][number]): Promise<string> {
  if (Type !== 'volume') return Source;
  const [{ Driver, Options }] = JSON.parse(await docker('volume', 'inspect', Name)) as [
    VolumeInspectInfo,
  ];
  const { device, o = '' } = Options ?? {};
  if (Driver === 'local' && (device === undefined || o.includes('bind'))) return device ?? Source;
  refuse(
    `volume ${Name} is not a local directory`,
    'declare it with its `driver_opts` in the Compose file, or copy its files to a local volume',
  );
}

/** Describes what the container has and its replacement would not. `secrets` has the project's values in base64. */
export async function changesIn(
  container: Container,
  service: Service,
  secrets: Readonly<Record<string, string>>,
): Promise<readonly string[]> {
  const { Config, HostConfig, NetworkSettings } = container;
  const image = (await inspectImage(container.Image))?.Config;
  const rendered = (text: string): string =>
    renderTemplate(text, (ref) =>
      ref.kind === 'secret' ? Buffer.from(secrets[ref.name] ?? '', 'base64').toString() : '{{',
    );
  const wanted = Object.entries(service.env).map(([name, text]) => `${name}=${rendered(text)}`);
  const actual = (Config.Env ?? []).filter((one) => one.includes('='));
  const variables = [
    ...wanted.filter((one) => !actual.includes(one)),
    ...actual.filter((one) => !wanted.includes(one) && !image?.Env?.includes(one)),
  ];
  const isDefault = service.command.length === 0 && service.entrypoint === undefined;
  const isEqual = {
    command:
      String(Config.Cmd ?? []) ===
      String(isDefault ? (image?.Cmd ?? []) : service.command.map(rendered)),
    user: Config.User === (service.user ?? image?.User ?? ''),
    labels: Object.entries(Config.Labels).every(
      ([name, value]) =>
        !/^(traefik|caddy)/.test(name) ||
        (service.labels?.[name] ?? image?.Labels?.[name]) === value,
    ),
    ports: portBindingsOf(container).every((binding) =>
      service.ports.some(({ host }) => host === Number.parseInt(binding.host, 10)),
    ),
    networks:
      Object.keys(NetworkSettings.Networks).length <=
      Math.max(1, Object.keys(service.networks ?? {}).length),
    'memory limit': (HostConfig.Memory || undefined) === service.resources.memoryBytes,
    'CPU limit': !HostConfig.NanoCpus || HostConfig.NanoCpus / 1e9 === service.resources.cpu,
  };
  const settings = [
    ...Object.entries(isEqual).flatMap(([name, holds]) => (holds ? [] : name)),
    ...new Set(variables.map((one) => `variable ${one.split('=')[0]}`)),
  ];
  const files = await changedFiles(container, service);
  return [
    ...(settings.length === 0
      ? []
      : [
          `${nameOf(container)} differs from its Compose file, which would be used, in: ${firstOf(settings, 8)}`,
        ]),
    ...(files.length === 0
      ? []
      : [
          `${nameOf(container)} has changed files outside its volumes, which would not be moved: ${firstOf(files, 5)}`,
        ]),
  ];
}

async function changedFiles(
  { Id, Mounts }: Container,
  { carries = {}, secrets = [], tmpfs = [] }: Service,
): Promise<readonly string[]> {
  const paths = (await docker('diff', Id)).split('\n').flatMap((line) => line.slice(2) || []);
  const known = new Set([
    ...paths.map((path) => posix.dirname(path)),
    ...Mounts.map(({ Destination }) => posix.resolve(Destination)),
    ...Object.keys(carries),
    ...secrets.map(mountPathOf),
    ...tmpfs.map((text) => text.split(':')[0]),
  ]);
  return paths
    .filter(
      (path) =>
        !known.has(path) && !scratchPattern.test(path) && !/^\/(etc|root|usr|var)$/.test(path),
    )
    .toSorted();
}
