/**
 * Derives a fork's containers from those of its project. They keep their names, because applications store host names in
 * their data. A fork must affect nothing outside itself, so only the settings that are listed here are kept.
 */
import type { ContainerSettings } from '../../../crdt/containers/container-settings.ts';
import { isContainer } from '../../../crdt/containers/host-services.ts';
import { joinedIn, joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { PlanInputs, Slot } from '../../../crdt/plan.ts';
import { serviceKey } from '../../../crdt/projects/ownership.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { renderView } from '../../../daemon/plan/render/render.ts';
import { serviceHost } from '../../../daemon/plan/render/render-routes.ts';
import { engineRestart } from '../../../daemon/plan/render/render-settings.ts';
import type { DesiredInstance } from '../../api.ts';

const keptSettings = new Set<string>([
  'entrypoint',
  'hostname',
  'user',
  'workingDir',
  'carries',
  'imageHealth',
  'init',
  'stdin',
  'tty',
  'noNewPrivileges',
  'readOnly',
  'tmpfs',
  'shmSize',
  'ulimits',
  'sysctls',
  'capAdd',
  'capDrop',
  'securityOptions',
  'runtime',
  'groupAdd',
  'pidsMax',
  'platform',
  'imageVersion',
  'stopSignal',
  'logSize',
  'logFiles',
  'extraHosts',
  'dns',
  'dnsSearch',
  'dnsOptions',
]);

export interface Selection {
  readonly inputs: PlanInputs;
  readonly storage: Storage;
  /** Only these services and their dependencies, by either name. */
  readonly only?: readonly string[] | undefined;
  /** The services that an edit changes. */
  readonly changed: readonly string[];
  /** Whether stopped services stay stopped even if all of them are. */
  readonly isRehearsal: boolean;
}

export function servicesOf({
  inputs,
  storage,
}: Pick<Selection, 'inputs' | 'storage'>): readonly Service[] {
  const own = new Set(projectOf(inputs, storage.name).services.map(({ name }) => name));
  return inputs.services.filter(({ name, follows }) => own.has(name) || follows === storage.name);
}

/** Returns the services that a fork runs. `update.before` becomes a job that its service waits for. */
export function selectServices(selection: Selection): readonly Service[] {
  const { storage, only = [], changed, isRehearsal } = selection;
  const all = servicesOf(selection).filter(
    (one) =>
      isContainer(one) &&
      (one.count.perRole ?? one.count.perHost)?.max !== 0 &&
      (one.run === undefined || (one.run === 'once' && changed.includes(one.name))),
  );
  const isNamed = ({ name }: Service): boolean =>
    only.includes(name) || only.includes(serviceKey(storage.name, name));
  const isStopped = !isRehearsal && !all.some(({ isEnabled }) => isEnabled);
  const chosen = new Set(
    all.filter((one) => (only.length > 0 ? isNamed(one) : one.isEnabled || isStopped)),
  );
  for (const service of only.length > 0 ? chosen : []) {
    const needed = [...Object.keys(service.waitFor ?? {}), ...joinedServices(service)];
    for (const other of all) if (needed.includes(other.name)) chosen.add(other);
  }
  return [...chosen].flatMap((service): Service | Service[] => {
    const { update: { before } = {}, follows, isExclusive, health: _health, ...rest } = service;
    if (!before || follows || isExclusive || !changed.includes(service.name)) return service;
    const name = `${service.name}-before`;
    const id = `${service.id.slice(0, -4)}fefe` as ObjectId;
    const job = {
      ...rest,
      id,
      name,
      command: before,
      restart: 'never',
      imageHealth: false,
      ports: [],
      networks: {},
    };
    return [job, { ...service, waitFor: { ...service.waitFor, [name]: 'done' } }];
  });
}

/** Says what the copies of these services lack. */
export function omissions(services: readonly Service[]): readonly string[] {
  return services.flatMap(({ name, hostPaths, networkVolumes, devices = [], ...more }) => {
    const lacking = [
      ...Object.keys({ ...hostPaths, ...networkVolumes }).map((path) => `the mount ${path}`),
      ...(devices.length > 0 || more.gpus !== undefined ? ['devices'] : []),
      ...(more.privileged === true ? ['privileged mode'] : []),
      ...(more.networkMode === 'host' ? ["the host's network"] : []),
      ...(more.addresses === undefined ? [] : ['its static address']),
    ];
    return lacking.length === 0 ? [] : `in a fork, ${name} runs without ${listed(lacking, 20)}`;
  });
}

/** Says which other projects these services use in production. A fork reaches only its own services. */
export function unreachableProjects(
  inputs: PlanInputs,
  project: string,
  services: readonly Service[],
): readonly string[] {
  return projectOf(inputs, project).uses.flatMap((used) => {
    const user = projectOf(inputs, used).users.find((one) => one.project === project)!;
    const names = user.services.filter((name) => services.some((one) => one.name === name));
    return names.length === 0 ? [] : `in a fork, ${listed(names)} cannot reach project ${used}`;
  });
}

/** Renders the services as production would on this host, so that a job has the same `work`. */
export function renderServices(
  node: NodeApi,
  given: PlanInputs,
  services: readonly Service[],
): readonly DesiredInstance[] {
  // A fork has no forwarding rules, so `{{services.NAME.ports.PORT}}` is the container's own port.
  const ports = services.flatMap(({ name, ports: own }) =>
    own.map((port) => [`${name}/${port.name}`, port.container] as const),
  );
  const others = given.services.filter(({ id }) => services.every((one) => one.id !== id));
  const numbers = [...new Map([...given.numbers, ...ports])];
  const inputs = { ...given, services: [...others, ...services], numbers };
  const { id: host, name, meta } = selfHost(node);
  return renderView({
    clusterId: node.clusterId,
    env: node.env,
    inputs,
    members: node.hosts(),
    leaseRoot: '',
    storage: [],
    keep: [],
    live: [],
    held: new Map(),
    holders: new Map(),
    heldBackBy: new Map(),
    self: { id: host, name, meta, advertise: '' },
    placements: services.map((one) => ({
      service: one.id,
      serviceName: one.name,
      slot: '0' as Slot,
      host,
    })),
    reach: () => null,
    sha256: (bytes) => systemCrypto.sha256(bytes),
  }).instances;
}

export interface Place {
  readonly name: string;
  readonly env: string;
  readonly cluster8: string;
  readonly cgroup: string;
  /** The storage's path in production, and the fork's copy of it. */
  readonly path: string;
  readonly directory: string;
  /** A directory that a reboot removes. Without it, the engine cannot start a container before the packet filter is set. */
  readonly marker: string;
  readonly allowsOutgoing: boolean;
}

export function forkInstances(
  rendered: readonly DesiredInstance[],
  services: readonly Service[],
  place: Place,
): readonly DesiredInstance[] {
  const { path, directory } = place;
  const isThere = (name: string | null): boolean => rendered.some((one) => one.service === name);
  return rendered.map((one): DesiredInstance => {
    const service = services.find(({ id }) => id === one.serviceId)!;
    const { exclusive: _lease, run, replacement: _rollout, work: _work, ...own } = one;
    const {
      networkNames: _names,
      hiddenAliases: _hidden,
      awaited: _other,
      publish: _ports,
      ...kept
    } = own;
    const mounts = (one.mounts ?? [])
      .filter(({ source }) => isAtOrBelow(source, path))
      .map(({ source, part, ...mount }) => ({
        ...mount,
        source: directory + source.slice(path.length),
        ...(part && { part: { ...part, storage: directory } }),
      }));
    return {
      ...kept,
      containerName: `trellis-${place.cluster8}-${one.instance}`,
      isEnabled: true,
      // Production may be waiting for the memory.
      stopGraceMs: Math.min(one.stopGraceMs, 1_000),
      env: { ...one.env, TRELLIS_FORK: place.name },
      ports: one.ports.map(({ host: _published, ...port }) => port),
      restart: run === undefined ? engineRestart(service, false) : 'no',
      dependsOn: one.dependsOn.filter((other) => isThere(other.service)),
      waitFor: Object.fromEntries(
        Object.entries(service.waitFor ?? {}).filter(([name]) => isThere(name)),
      ),
      mounts: [...mounts, { source: place.marker, target: '/run/trellis/fork', isReadOnly: true }],
      // The engine would keep its own volumes after the fork's removal.
      imageVolumes: { storage: directory, directory: `${directory}/image/${one.service}` },
      settings: settingsOf(one.settings ?? {}, isThere, place),
      sandbox: { aliases: aliasesOf(service, place), cgroup: place.cgroup },
    };
  });
}

function settingsOf(
  settings: ContainerSettings,
  isThere: (service: string | null) => boolean,
  { allowsOutgoing }: Place,
): ContainerSettings {
  const isKept = ([key, value]: [string, unknown]): boolean =>
    ['networkMode', 'pidMode', 'ipcMode'].includes(key)
      ? ['none', 'private', 'shareable'].includes(String(value)) || isThere(joinedIn(String(value)))
      : keptSettings.has(key);
  const kept: ContainerSettings = Object.fromEntries(Object.entries(settings).filter(isKept));
  // Older releases of Docker forward the queries of an internal network from the host itself.
  return allowsOutgoing || joinedIn(kept.networkMode) !== null
    ? kept
    : { ...kept, dns: ['127.0.0.1'] };
}

function aliasesOf({ name, networks = {}, hostname }: Service, { env }: Place): readonly string[] {
  const own = [name, `${name}-0`, `${name}-1`, serviceHost(name, env), hostname ?? name];
  return [...new Set([...Object.values(networks).flat(), ...own])];
}
