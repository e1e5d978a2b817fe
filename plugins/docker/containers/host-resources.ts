/**
 * Handles the host resources that a container is given: paths, devices and GPUs. Missing ones are reported before the
 * container starts and are never created, except for directories declared as local to each host.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { DeviceRequest, HostConfig } from 'dockerode';
import type { ContainerSettings } from '../../../crdt/containers/container-settings.ts';
import { gpuDevices } from '../../../crdt/containers/gpus.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import {
  escapesThroughLink,
  isAllowedPath,
  isSystemPath,
} from '../../../crdt/privileges/host-paths.ts';
import { PluginError, type DesiredMount, type PluginContext } from '../../api.ts';
import { isInContainer } from '../../../daemon/system/container.ts';
import { reasonOf } from '../engine/errors.ts';
import type { StartProblem } from '../../../crdt/reason.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';

export interface HostMount extends DesiredMount {
  /** The Docker mount propagation mode, such as 'rslave'. If omitted, the engine's default applies. */
  readonly propagation?: string | undefined;
  /** Set if the engine should create the directory when it is missing. Never set for system paths. */
  readonly isCreated?: boolean;
}

/** Parses host mounts such as '/mnt/photos:ro,rslave', a path followed by options. */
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
      const isCreated = pathScopes[source] === 'local' && !isSystemPath(source);
      return { source, target, isReadOnly, propagation, isCreated };
    });
}

export function deviceSettings({ devices = [], deviceRules, gpus }: ContainerSettings): HostConfig {
  const own = devices.filter(isPath).map(deviceOf);
  // CDI device names, such as 'nvidia.com/gpu=0'.
  const named = devices.filter((text) => !isPath(text));
  const requests: DeviceRequest[] = [
    ...(named.length === 0 ? [] : [{ Driver: 'cdi', DeviceIDs: named }]),
    ...(gpus === undefined ? [] : [parseGpuRequest(gpus)]),
  ];
  return {
    ...(own.length === 0 ? {} : { Devices: own }),
    ...(deviceRules === undefined ? {} : { DeviceCgroupRules: [...deviceRules] }),
    ...(requests.length === 0 ? {} : { DeviceRequests: requests }),
  };
}

/** Parses a GPU request: 'all', a count such as '2', or 'ids:0,1'. */
function parseGpuRequest(text: string): DeviceRequest {
  const Capabilities = [['gpu']];
  if (text.startsWith('ids:')) return { DeviceIDs: text.slice(4).split(','), Capabilities };
  return { Count: text === 'all' ? -1 : Number(text), Capabilities };
}

const gpu = 'graphics processor';

function isPath(device: string): boolean {
  return device.startsWith('/');
}

/**
 * Parses a device in one of the forms '/dev/ttyUSB0', '/dev/ttyUSB0:/dev/modem', '/dev/ttyUSB0:/dev/modem:rw' or
 * '/dev/ttyUSB0:rw'.
 */
function deviceOf(text: string): Record<string, string> {
  const [outside = '', ...more] = text.split(':');
  const inside = more.find(isPath) ?? outside;
  const access = more.find((part) => !isPath(part)) ?? 'rwm';
  return { PathOnHost: outside, PathInContainer: inside, CgroupPermissions: access };
}

/**
 * Returns which requested device this host is missing, or null if none appears to be. A daemon in a container cannot
 * see the host's devices, so it leaves the check to the engine.
 */
export function missingDevice(
  { devices = [], gpus }: ContainerSettings = {},
  isThere: (path: string) => boolean = existsSync,
): string | null {
  if (devices.length === 0 && gpus === undefined) return null;
  if (isInContainer(isThere)) return null;
  const paths = devices.filter(isPath).map((text) => text.split(':')[0] ?? '');
  const missing = paths.find((path) => !isThere(path));
  if (missing !== undefined) return missing;
  const hasGraphics = gpus === undefined || gpuDevices.some((path) => isThere(path));
  return hasGraphics ? null : gpu;
}

/**
 * Checks whether a mount's source leads elsewhere through a symbolic link, and returns the problem or null. A container
 * could plant such a link in its storage, so that the next container gets the files of the host or of another project.
 */
export async function findUnsafeLink(
  mounts: readonly DesiredMount[],
  allowed?: readonly string[],
  project?: string,
): Promise<string | null> {
  for (const { source, part } of mounts) {
    if (isSystemPath(source)) continue;
    const real = await resolveLinks(source);
    const refusal = `refuses to mount ${source}: it resolves to ${real}, which`;
    if (isSystemPath(real)) return `${refusal} belongs to the system`;
    if (part && allowed && !isAtOrBelow(real, await resolveLinks(part.storage)))
      return `${refusal} is outside its storage`;
    if (await escapesThroughLink(source, resolveLinks, allowed, project))
      return `${refusal} belongs to the system or another project, or is outside paths.allow`;
  }
  return null;
}

/** Like `findUnsafeLink`, with the rules of the plugin's context. A fork's directory may be below a system path. */
export async function findUnsafeMount(
  { mountRoot, allowedPaths }: Pick<PluginContext, 'mountRoot' | 'allowedPaths'>,
  mounts: readonly DesiredMount[],
  project?: string,
): Promise<string | null> {
  if (mountRoot === undefined) return await findUnsafeLink(mounts, allowedPaths?.(), project);
  for (const { source } of mounts.filter((one) => isAtOrBelow(one.source, mountRoot))) {
    const real = await resolveLinks(source);
    if (!isAtOrBelow(real, mountRoot))
      return `refuses to mount ${source}: it resolves to ${real}, which is outside the fork`;
  }
  return null;
}

/** Checks whether a mount that needs no admin contains the root of a disk on which Trellis keeps a pool. */
export async function findExposedPool(
  mounts: readonly DesiredMount[],
  allowed?: readonly string[],
): Promise<string | null> {
  for (const { source } of mounts.filter((one) => isAllowedPath(one.source, allowed))) {
    const real = await resolveLinks(source);
    const lines = (await readFile('/proc/self/mounts', 'utf8')).split('\n');
    const pool = [real, ...lines.map((line) => line.split(' ')[1] ?? '')]
      .filter((point) => isAtOrBelow(point, real))
      .map((point) => `${point}/.trellis-pool`)
      .find((path) => existsSync(path));
    if (pool !== undefined) return `refuses to mount ${source}: it contains the pool ${pool}`;
  }
  return null;
}

/** Recognizes engine and runtime errors about a missing path, device or GPU. Returns null for other errors. */
export function parseMissingResource(output: string): string | null {
  const path = missingPhrases.map((pattern) => pattern.exec(output)?.[1]).find(Boolean);
  return path ?? (/could not select device driver .*gpu/.test(output) ? gpu : null);
}

const missingPhrases = [
  /bind source path does not exist: (\S.*)$/,
  /mounting "([^"]+)" to rootfs .*stat \1: no such file or directory/,
  /adding custom device "([^"]+)": no such file or directory/,
];

/** Replaces an engine error about a missing path, device or GPU with a clearer one. */
export function explainMissing(error: unknown, hostName: string): unknown {
  const missing = parseMissingResource(reasonOf((error as Error).cause ?? error));
  return missing === null ? error : missingResourceError(hostName, missing, { cause: error });
}

/**
 * Creates the error for a missing host resource. It is retried, because a disk may be mounted or a device plugged in
 * later.
 */
export function missingResourceError(
  host: string,
  resource: string,
  { problem = 'missing-resource', cause }: { problem?: StartProblem; cause?: unknown } = {},
): PluginError {
  const reason =
    resource === gpu ? `${host} offers no ${gpu} to containers` : `${host} has no ${resource}`;
  return new PluginError(
    'CONFLICT',
    { reason, todo: provideTodo, problem, resource },
    reason,
    cause,
  );
}

export function changedPathError(reason: string, todo: string): PluginError {
  const problem: StartProblem = 'missing-resource';
  return new PluginError('CONFLICT', { reason, todo, problem }, reason);
}

export const provideTodo = 'provide it on that host; Trellis retries automatically';
