/** Converts a desired instance to Docker's container create options. No side effects. */
import type { ContainerCreateOptions, MountPropagation, MountSettings } from 'dockerode';
import { cpuMin, memoryBytesMin } from '../../../crdt/resource-minimums.ts';
import type { DesiredInstance, DesiredView } from '../../api.ts';
import { isHere } from '../../shared/addresses.ts';
import { type HostMount, hostMounts } from './host-resources.ts';
import { servesText } from './container-specs.ts';
import { joinedText } from './joined-containers.ts';
import { label } from '../labels.ts';
import { type NetworkPlace, networkOptions } from './namespaces.ts';
import { hostSettings, labelsOf, settingsOptions } from './settings.ts';
import { bindOf, published } from '../network/published.ts';
import type { PortForwarding } from '../../routes-api.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

export interface Place extends NetworkPlace {
  readonly view: Pick<DesiredView, 'clusterId' | 'hostId' | 'env' | 'advertise'>;
  readonly hostsFile: string;
  readonly networkVolumes?: readonly MountSettings[];
  /** The key under which the container's address and hosts file are stored, if it is not the instance name. */
  readonly key?: string;
  readonly imageId: string;
  /**
   * The parent cgroup of a container that runs under a lease, in the format of Docker's cgroup driver. Null uses
   * Docker's default.
   */
  readonly cgroupParent: string | null;
  /** Forwards published host ports to the container with Trellis's own rules. Null if Docker must publish them. */
  readonly forwarding: PortForwarding | null;
}

const leaseTarget = '/run/trellis/lease';

const hostnameCharsMax = 63;

export function createOptions(instance: DesiredInstance, place: Place): ContainerCreateOptions {
  const { view } = place;
  const publishing = { advertise: view.advertise, forwarding: place.forwarding, isHere };
  const bindings: Record<string, { HostIp: string; HostPort: string }[]> = {};
  for (const { key, hostIp, hostPort } of published(instance, publishing))
    (bindings[key] ??= []).push({ HostIp: hostIp, HostPort: String(hostPort) });
  const hostname = hostnameOf(instance.instance, instance.settings);
  const { HostConfig: network, ...connected } = networkOptions(instance, place, {
    hostname,
    bindings,
  });
  const joined = place.joined ?? new Map<string, string>();
  return {
    name: instance.containerName,
    Image: place.imageId,
    ...(instance.command.length === 0 ? {} : { Cmd: [...instance.command] }),
    Env: Object.entries(instance.env).map(([key, value]) => `${key}=${value}`),
    Labels: {
      ...labelsOf(instance),
      [label.cluster]: view.clusterId,
      [label.host]: view.hostId,
      [label.env]: view.env,
      [label.service]: instance.service,
      [label.serviceId]: instance.serviceId,
      [label.instance]: instance.instance,
      [label.spec]: instance.spec,
      [label.bind]: bindOf(instance, { address: place.address, ...publishing }),
      ...(instance.exclusive === undefined ? {} : { [label.lease]: instance.exclusive.lease }),
      [label.serves]: servesText(instance),
      ...(instance.revision === undefined ? {} : { [label.revision]: instance.revision }),
      ...(place.key === undefined ? {} : { [label.place]: place.key }),
      ...(instance.run === undefined ? {} : { [label.run]: String(instance.run.number) }),
      ...(joined.size === 0 ? {} : { [label.joined]: joinedText(joined) }),
    },
    ...connected,
    StopTimeout: Math.ceil(instance.stopGraceMs / 1000),
    ...healthcheck(instance),
    ...settingsOptions(instance),
    HostConfig: {
      ...hostSettings(instance),
      ...network,
      RestartPolicy: { Name: instance.restart },
      // Use `Mounts` instead of `Binds`, so that a missing source is an error and the engine does not create a
      // directory.
      Mounts: [...mountsOf(instance, place.hostsFile), ...(place.networkVolumes ?? [])],
      ...bindsOf(instance),
      ...(place.cgroupParent === null ? {} : { CgroupParent: place.cgroupParent }),
      // The kernel kills the processes of a fork first.
      ...(instance.sandbox && { OomScoreAdj: 1_000 }),
      ...resourceLimits(instance),
    },
  };
}

/**
 * Builds the bind mounts. The lease files are mounted as a directory, because they are replaced by rename, and a
 * single-file mount would keep showing the old file.
 */
function mountsOf(
  { exclusive, mounts = [], settings }: DesiredInstance,
  hostsFile: string,
): MountSettings[] {
  const ofHost = hostMounts(settings);
  const readOnly = (source: string, target: string) => [{ source, target, isReadOnly: true }];
  const all: HostMount[] = [
    ...(ofHost.some(({ target }) => target === '/etc/hosts')
      ? []
      : readOnly(hostsFile, '/etc/hosts')),
    ...(exclusive === undefined ? [] : readOnly(exclusive.leaseDir, leaseTarget)),
    ...mounts.filter((mount) => exclusive === undefined || mount.part === undefined),
    ...ofHost.filter(({ isCreated }) => isCreated !== true),
  ];
  return all.map(({ source, target, isReadOnly, propagation }) => ({
    Type: 'bind',
    Source: source,
    Target: target,
    ReadOnly: isReadOnly,
    ...(propagation && { BindOptions: { Propagation: propagation as MountPropagation } }),
  }));
}

/**
 * Builds the `Binds`, whose sources Docker creates if they are missing. They are used for host-local directories, and
 * for the storage directories of a container that runs under a lease, because such a container is created in advance on
 * hosts that do not have the storage yet. Other containers must not use them for storage: Docker starts those at boot,
 * when the storage's disk may not be mounted.
 */
function bindsOf({ exclusive, mounts = [], settings }: DesiredInstance): { Binds?: string[] } {
  const parts = exclusive === undefined ? [] : mounts.filter(({ part }) => part !== undefined);
  const local = hostMounts(settings).filter(({ isCreated }) => isCreated === true);
  const binds: HostMount[] = [...parts, ...local];
  if (binds.length === 0) return {};
  return {
    Binds: binds.map(({ source, target, isReadOnly, propagation }) => {
      const options = [isReadOnly ? 'ro' : '', propagation].filter(Boolean).join(',');
      return [source, target, options].filter(Boolean).join(':');
    }),
  };
}

/**
 * Formats the name of a lease's cgroup for Docker's cgroup driver. systemd nests slices at every dash, so dashes in the
 * name are escaped.
 */
export function cgroupParentOf(gate: string, driver: string): string {
  return driver === 'systemd' ? `${gate.replaceAll('-', String.raw`\x2d`)}.slice` : `/${gate}`;
}

type Limits = Partial<Record<'Memory' | 'MemorySwap' | 'NanoCpus', number>>;

export function resourceLimits({ resources, hasVolatileSecrets }: DesiredInstance): Limits {
  // Docker can only disable swap together with a memory limit, so use one that no host reaches.
  const unlimited = hasVolatileSecrets === true ? 2 ** 50 : undefined;
  const { memoryBytes = unlimited, cpu } = resources;
  const Memory = memoryBytes === undefined ? undefined : Math.max(memoryBytesMin, memoryBytes);
  const NanoCpus = cpu === undefined ? undefined : Math.round(Math.max(cpuMin, cpu) * 1e9);
  // Setting `MemorySwap` equal to `Memory` disables swap, so the memory limit is a hard limit.
  return definedFields({ Memory, MemorySwap: Memory, NanoCpus });
}

/**
 * Builds Docker's health check. The engine runs exec checks. HTTP and TCP checks run from the host, so the image's own
 * check is disabled for them.
 */
function healthcheck({
  health,
  healthStartIntervalMs,
}: DesiredInstance): Pick<ContainerCreateOptions, 'Healthcheck'> {
  if (health === undefined) return {};
  if (health.kind !== 'exec') return { Healthcheck: { Test: ['NONE'] } };
  return {
    Healthcheck: {
      Test: ['CMD', ...(health.command ?? [])],
      Interval: health.intervalMs * 1e6,
      Timeout: health.timeoutMs * 1e6,
      Retries: health.retries,
      StartPeriod: health.startPeriodMs * 1e6,
      ...(healthStartIntervalMs !== undefined && { StartInterval: healthStartIntervalMs * 1e6 }),
    },
  };
}

/**
 * Returns the container's hostname. A name over 63 characters is cut at the start, because its end distinguishes
 * instances.
 */
export function hostnameOf(instance: string, settings?: DesiredInstance['settings']): string {
  if (settings?.hostname !== undefined) return settings.hostname;
  return instance.length <= hostnameCharsMax
    ? instance
    : instance.slice(-hostnameCharsMax).replace(/^-+/, '');
}
