/** Checks that a container matches its Compose file, as interpreted by Docker Compose itself. */
import { readFileSync, statSync } from 'node:fs';
import type { ContainerInspectInfo, ImageInspectInfo } from 'dockerode';

export interface ComposePort {
  readonly target: number;
  readonly published?: string;
  readonly protocol: string;
  readonly host_ip?: string;
}

/** The fields of a service in `docker compose config --format json` that are compared here. */
export interface ComposeService {
  readonly command: readonly string[] | null;
  readonly entrypoint: readonly string[] | null;
  readonly environment?: Readonly<Record<string, string | null>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly ports?: readonly ComposePort[];
  readonly privileged?: boolean;
  readonly secrets?: readonly { readonly source: string; readonly target?: string }[];
  readonly stop_signal?: string;
  readonly user?: string;
  readonly volumes?: readonly {
    readonly type: string;
    readonly source?: string;
    readonly target: string;
    readonly read_only?: boolean;
  }[];
}

export interface InspectedContainer {
  readonly container: ContainerInspectInfo;
  readonly image: ImageInspectInfo;
  /** The path of the host's root directory on this machine. */
  readonly root: string;
}

/** Lists the differences between a service in its Compose file and its container, one per line. */
export function differences(service: ComposeService, given: InspectedContainer): string[] {
  const { Config } = given.container;
  const same = (what: string, wanted: unknown, found: unknown): string[] =>
    wanted === undefined || wanted === null || JSON.stringify(wanted) === JSON.stringify(found)
      ? []
      : [`${what} is ${JSON.stringify(found)}, not ${JSON.stringify(wanted)}`];
  return [
    ...same('command', service.command?.map(unescapeDollars), Config.Cmd),
    ...same('entrypoint', service.entrypoint?.map(unescapeDollars), Config.Entrypoint),
    ...same('user', service.user, Config.User),
    ...same('stop_signal', service.stop_signal, (Config as { StopSignal?: string }).StopSignal),
    ...same('privileged', service.privileged, given.container.HostConfig.Privileged),
    ...Object.entries(service.labels ?? {}).flatMap(([name, value]) =>
      same(`label ${name}`, unescapeDollars(value), Config.Labels[name]),
    ),
    ...variables(service, given),
    ...mounts(service, given),
  ];
}

/** Unescapes `$$`, which Docker Compose leaves escaped in its output. */
const unescapeDollars = (text: string): string => text.replaceAll('$$', '$');

function variables(
  { environment = {} }: ComposeService,
  { container, image }: InspectedContainer,
): string[] {
  const found = new Map(container.Config.Env.map(splitVariable));
  const wanted = new Map(image.Config.Env.map(splitVariable));
  for (const [name, value] of Object.entries(environment))
    if (value !== null) wanted.set(name, unescapeDollars(value));
  return [...new Set([...wanted.keys(), ...found.keys()])]
    .filter((name) => wanted.get(name) !== found.get(name))
    .map((name) => `variable ${name} is ${found.get(name)}, not ${wanted.get(name)}`);
}

function splitVariable(text: string): [string, string] {
  const at = text.indexOf('=');
  return [text.slice(0, at), text.slice(at + 1)];
}

function mounts(
  { volumes = [], secrets = [] }: ComposeService,
  given: InspectedContainer,
): string[] {
  const found = new Map(given.container.Mounts.map((mount) => [mount.Destination, mount]));
  const files = secrets.map(({ source, target = `/run/secrets/${source}` }) => ({
    target,
    read_only: true,
  }));
  return [...volumes, ...files].flatMap((volume) => {
    const { target, read_only: isReadOnly = false } = volume;
    const mount = found.get(target);
    if (mount === undefined) return [`nothing is mounted on ${target}`];
    const source = 'source' in volume && volume.type === 'bind' ? volume.source : undefined;
    const isFile = source !== undefined && isFileAt(`${given.root}${source}`);
    if (isFile && !hasSameContent(`${given.root}${source}`, `${given.root}${mount.Source}`))
      return [`${target} is not ${source}`];
    // Single files of a service that runs on several hosts are always mounted read-only.
    return mount.RW === !isReadOnly || isFile ? [] : [`${target} is ${mount.RW ? 'rw' : 'ro'}`];
  });
}

function isFileAt(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.isFile() === true;
}

function hasSameContent(one: string, other: string): boolean {
  return isFileAt(other) && readFileSync(one).equals(readFileSync(other));
}
