/** From a desired instance to what the engine is asked to create. Pure. */
import type { ContainerCreateOptions, MountPropagation, MountSettings } from 'dockerode';
import { cpuMin, memoryBytesMin } from '../../crdt/least-resources.ts';
import type { DesiredInstance, DesiredView, PortForwarding } from '../api.ts';
import { isHere } from '../shared/addresses.ts';
import { type HostMount, hostMounts } from './host-parts.ts';
import { servesText } from './descriptions.ts';
import { joinedText } from './joined.ts';
import { label } from './labels.ts';
import { type NetworkPlace, networkOptions } from './namespaces.ts';
import { hostSettings, labelsOf, settingsOptions } from './settings.ts';
import { bindOf, published } from './published.ts';

export interface Place extends NetworkPlace {
  readonly view: Pick<DesiredView, 'clusterId' | 'hostId' | 'env' | 'advertise'>;
  readonly hostsFile: string;
  readonly networkVolumes?: readonly MountSettings[];
  /** Where its address and hosts file are kept, if that is not under the instance itself. */
  readonly key?: string;
  readonly imageId: string;
  /** Of exclusive instances: the gate as the engine's cgroup driver spells it; null: wherever the engine puts containers. */
  readonly cgroupParent: string | null;
  /** Forwarding that leads fixed ports to the container; null: the engine has to publish them. */
  readonly forwarding: PortForwarding | null;
}

/** Where the lease directory is seen inside. */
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
      // As a mount and not a bind: a missing file is an error then, and not a directory that the engine makes up.
      Mounts: [...mountsOf(instance, place.hostsFile), ...(place.networkVolumes ?? [])],
      ...bindsOf(instance),
      ...(place.cgroupParent === null ? {} : { CgroupParent: place.cgroupParent }),
      ...resourceLimits(instance),
    },
  };
}

/** The lease as a directory: its files are replaced by renaming, and a mounted single file would stay the old one. */
function mountsOf(
  { exclusive, mounts = [], settings }: DesiredInstance,
  hostsFile: string,
): MountSettings[] {
  const ofHost = hostMounts(settings);
  const all: HostMount[] = [
    ...(ofHost.some(({ target }) => target === '/etc/hosts')
      ? []
      : [{ source: hostsFile, target: '/etc/hosts', isReadOnly: true }]),
    ...(exclusive === undefined
      ? []
      : [{ source: exclusive.leaseDir, target: leaseTarget, isReadOnly: true }]),
    ...mounts.filter((mount) => exclusive === undefined || mount.part === undefined),
    ...ofHost.filter(({ isCreated }) => isCreated !== true),
  ];
  return all.map(({ source, target, isReadOnly, propagation }) => ({
    Type: 'bind',
    Source: source,
    Target: target,
    ReadOnly: isReadOnly,
    ...(propagation === undefined
      ? {}
      : { BindOptions: { Propagation: propagation as MountPropagation } }),
  }));
}

/**
 * Parts of storage that are made right before the start of what is exclusive. As binds and not as mounts, because its container is
 * made beforehand on hosts that have nothing under the storage's path yet. For others the engine must not make what is missing:
 * it starts them at boot, when the storage's disk may not be there. Directories that are local to each host are binds too, so that the
 * engine creates them.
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

/** systemd nests slices at every dash, so those of the name itself are escaped. */
export function cgroupParentOf(gate: string, driver: string): string {
  return driver === 'systemd' ? `${gate.replaceAll('-', String.raw`\x2d`)}.slice` : `/${gate}`;
}

export function resourceLimits({ resources }: DesiredInstance): {
  Memory?: number;
  MemorySwap?: number;
  NanoCpus?: number;
} {
  const memoryBytes =
    resources.memoryBytes === undefined
      ? undefined
      : Math.max(memoryBytesMin, resources.memoryBytes);
  return {
    // Equal values: no swap on top, so the limit is the limit.
    ...(memoryBytes === undefined ? {} : { Memory: memoryBytes, MemorySwap: memoryBytes }),
    ...(resources.cpu === undefined
      ? {}
      : { NanoCpus: Math.round(Math.max(cpuMin, resources.cpu) * 1e9) }),
  };
}

/** exec runs in the container by the engine; http and tcp are asked from the host, so an image's own check is off. */
function healthcheck({ health }: DesiredInstance): Pick<ContainerCreateOptions, 'Healthcheck'> {
  if (health === undefined) return {};
  if (health.kind !== 'exec') return { Healthcheck: { Test: ['NONE'] } };
  return {
    Healthcheck: {
      Test: ['CMD', ...(health.command ?? [])],
      Interval: health.intervalMs * 1e6,
      Timeout: health.timeoutMs * 1e6,
      Retries: health.retries,
      StartPeriod: health.startPeriodMs * 1e6,
    },
  };
}

/** A host name has at most 63 characters; the end is what tells instances apart. */
export function hostnameOf(instance: string, settings?: DesiredInstance['settings']): string {
  if (settings?.hostname !== undefined) return settings.hostname;
  return instance.length <= hostnameCharsMax
    ? instance
    : instance.slice(-hostnameCharsMax).replace(/^-+/, '');
}
