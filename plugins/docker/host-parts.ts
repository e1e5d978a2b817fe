/**
 * Parts of the host that a container is given: paths, devices, graphics processors. What is missing is said before anything starts,
 * and nothing is made in its place, except directories that are declared local to each host.
 */
import { existsSync } from 'node:fs';
import type { DeviceRequest, HostConfig } from 'dockerode';
import type { ContainerSettings } from '../../crdt/containers/container-settings.ts';
import { resolveLinks } from '../shared/resolve-links.ts';
import { escapesThroughLink, isOfSystem } from '../../crdt/privileges/host-paths.ts';
import type { DesiredMount } from '../api.ts';
import { PluginError } from '../api.ts';
import { isInContainer } from '../shared/container.ts';
import { reasonOf } from './errors.ts';

export interface HostMount extends DesiredMount {
  /** The engine's word, such as 'rslave'. Absent: its own choice. */
  readonly propagation?: string;
  /** The engine creates the directory if it is missing. Never among the system's own paths. */
  readonly isCreated?: true;
}

/** '/mnt/photos:ro,rslave' is a path and its options. */
export function hostMounts({
  hostPaths = {},
  pathScopes = {},
}: ContainerSettings = {}): HostMount[] {
  return Object.entries(hostPaths)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([target, text]) => {
      const [source = '', words = ''] = text.split(':');
      const options = words.split(',');
      const propagation = options.find((word) => /^r?(private|shared|slave)$/.test(word));
      const isReadOnly = options.includes('ro');
      const isCreated = pathScopes[source] === 'local' && !isOfSystem(source);
      return {
        source,
        target,
        isReadOnly,
        ...(propagation === undefined ? {} : { propagation }),
        ...(isCreated ? { isCreated } : {}),
      };
    });
}

export function deviceSettings({ devices = [], deviceRules, gpus }: ContainerSettings): HostConfig {
  const own = devices.filter(isPath).map(deviceOf);
  // Devices of a vendor's list: 'nvidia.com/gpu=0'.
  const named = devices.filter((text) => !isPath(text));
  const requests: DeviceRequest[] = [
    ...(named.length === 0 ? [] : [{ Driver: 'cdi', DeviceIDs: named }]),
    ...(gpus === undefined ? [] : [graphicsOf(gpus)]),
  ];
  return {
    ...(own.length === 0 ? {} : { Devices: own }),
    ...(deviceRules === undefined ? {} : { DeviceCgroupRules: [...deviceRules] }),
    ...(requests.length === 0 ? {} : { DeviceRequests: requests }),
  };
}

/** 'all', '2' or 'ids:0,1'. */
function graphicsOf(text: string): DeviceRequest {
  const Capabilities = [['gpu']];
  if (text.startsWith('ids:')) return { DeviceIDs: text.slice(4).split(','), Capabilities };
  return { Count: text === 'all' ? -1 : Number(text), Capabilities };
}

function isPath(device: string): boolean {
  return device.startsWith('/');
}

/** '/dev/ttyUSB0', '/dev/ttyUSB0:/dev/modem', '/dev/ttyUSB0:/dev/modem:rw' and '/dev/ttyUSB0:rw'. */
function deviceOf(text: string): Record<string, string> {
  const [outside = '', ...more] = text.split(':');
  const inside = more.find(isPath) ?? outside;
  const access = more.find((part) => !isPath(part)) ?? 'rwm';
  return { PathOnHost: outside, PathInContainer: inside, CgroupPermissions: access };
}

/** Of graphics processors that engines hand on. */
const graphicsDevices = ['/dev/nvidiactl', '/dev/dxg', '/dev/kfd'];

/**
 * Why this host cannot give a container what it asks for; null: it can, as far as that is seen from here. A daemon in a container
 * has devices of its own, and leaves the answer to the engine.
 */
export function missingDevice(
  { devices = [], gpus }: ContainerSettings = {},
  isThere: (path: string) => boolean = existsSync,
): string | null {
  if (devices.length === 0 && gpus === undefined) return null;
  if (isInContainer(isThere)) return null;
  const paths = devices.filter(isPath).map((text) => text.split(':')[0] ?? '');
  const missing = paths.find((path) => !isThere(path));
  if (missing !== undefined) return `has no ${missing}`;
  const hasGraphics = gpus === undefined || graphicsDevices.some((path) => isThere(path));
  return hasGraphics ? null : 'offers no graphics processor to containers';
}

/**
 * A link that a container has left in its storage would lead the next one to files of the system, for which somebody has to be an
 * admin. Null: every path is where it says.
 */
export async function detourIn(mounts: readonly DesiredMount[]): Promise<string | null> {
  for (const { source } of mounts) {
    if (isOfSystem(source)) continue;
    const real = await resolveLinks(source);
    if (isOfSystem(real) || (await escapesThroughLink(source, resolveLinks)))
      return `does not mount ${source}: it leads to ${real}, which belongs to the system`;
  }
  return null;
}

/** Engines and their runtimes say it in words of their own; null: the text says nothing of a missing part. */
export function missingPartIn(said: string): string | null {
  for (const pattern of missingPhrases) {
    const path = pattern.exec(said)?.[1];
    if (path !== undefined) return `has no ${path}`;
  }
  return /could not select device driver .*gpu/.test(said)
    ? 'offers no graphics processor to containers'
    : null;
}

const missingPhrases = [
  /bind source path does not exist: (\S.*)$/,
  /mounting "([^"]+)" to rootfs .*stat \1: no such file or directory/,
  /adding custom device "([^"]+)": no such file or directory/,
];

/** In place of an engine's refusal that says so in its own words. */
export function explainMissing(error: unknown, hostName: string): unknown {
  const missing = missingPartIn(reasonOf((error as Error).cause ?? error));
  return missing === null ? error : lacking(`${hostName} ${missing}`, error);
}

/** Tried again: a disk may be mounted, and a device be plugged in. */
export function lacking(reason: string, cause?: unknown): PluginError {
  const todo = 'give it to that host; it is tried again by itself';
  return new PluginError('CONFLICT', { reason, todo }, reason, cause);
}
