/**
 * Describes host problems that the daemon cannot fix, so that alerts, `status` and `doctor` report them in the same
 * words. Problems that affect a single service are reported for that service instead.
 */
import { engineAbsentMs } from '../../exclusive/probes.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import type { ItemFailure } from '../../../plugins/api.ts';
import type { DataDisk } from '../load/data-disks.ts';
import { logLocation } from '../../member/problems/log-location.ts';
import { retryMsMax } from '../../process/reconcile/plugin-host.ts';
import type { Symptom } from '../../base/problem.ts';
import { listed } from '../../../crdt/listed.ts';

export interface PluginStatus {
  readonly failures: readonly (ItemFailure & { readonly plugin: string })[];
  /** Plugins that have not started yet, each with the reason. */
  readonly disabled: ReadonlyMap<string, string>;
}

/** The plugin that runs containers. No instance can start while it is disabled. */
export const enginePlugin = 'docker';
const holdsUp = { holdsUp: true } as const;

export function hostFaults({ failures, disabled }: PluginStatus): readonly Symptom[] {
  const off = [...disabled].map(([plugin, reason]) => ({
    subject: `plugin ${plugin}`,
    text: `plugin ${plugin} is disabled: ${reason}`,
    todo: `Trellis retries at least every ${retryMsMax / 60_000} minutes; if the plugin stays disabled, check the daemon log: ${logLocation}`,
    ...(plugin === enginePlugin ? holdsUp : {}),
  }));
  const isEngineAway = failures.some(({ code }) => code === 'ENGINE_UNREACHABLE');
  const found = failures
    // Missing firewall rules are expected while the container engine is down; it creates them at startup.
    .filter((one) => isOfHost(one) && !(isEngineAway && one.item === 'engine-rules'))
    .map((one) => ({
      subject: one.item,
      ...describeFailure(one),
      ...(one.code === 'ENGINE_UNREACHABLE' && {
        holdMs: engineAbsentMs,
        stage: String(one.details?.['outage']),
      }),
      ...(one.isTransient ? holdsUp : {}),
    }));
  return [...off, ...found];
}

/**
 * Returns the host's disk problems. `freeBytes` is the free space for state and images; `data` lists the disks that
 * services write to.
 */
export function diskFaults(
  freeBytes: number,
  floorBytes: number,
  data: readonly DataDisk[] = [],
): readonly Symptom[] {
  const isShort = freeBytes < floorBytes;
  // Report a full disk once, even if it contains both the daemon's state and service data.
  const others = data.filter(({ hasState, isReadOnly }) => !(isShort && hasState && !isReadOnly));
  const found = others.flatMap((disk) => dataDiskFault(disk) ?? []);
  if (!isShort) return found;
  const besides = data.find(({ hasState }) => hasState);
  const also = besides === undefined ? 'state and images' : `state, images and ${pathsOf(besides)}`;
  const text = `low disk space: only ${inMiB(freeBytes)} free for ${also}; new images are rejected, and configuration changes will soon fail`;
  return [{ subject: 'disk', text, todo: 'free up disk space' }, ...found];
}

function isOfHost({ plugin, item, code, isTransient }: PluginStatus['failures'][number]): boolean {
  // A container failure is reported for its instance, not for the host. CONFLICT errors are the exception, because the
  // instance keeps running and would show no error.
  if (plugin === enginePlugin) return item === 'engine' || code === 'CONFLICT';
  // If the daemon lacks the permission or tools to configure the network, assume that this is intended and raise no
  // alert. `trellis doctor` explains the consequences.
  const isLackOfRight = !isTransient && (code === 'COMMAND_FAILED' || code === 'TOOL_MISSING');
  return code !== 'PORT_TAKEN' && !(plugin === 'names' && isLackOfRight);
}

function describeFailure({ code, message, details }: ItemFailure): Pick<Symptom, 'text' | 'todo'> {
  const { reason, todo, tool, how } = details ?? {};
  if (typeof reason === 'string' && typeof todo === 'string') return { text: reason, todo };
  if (typeof tool === 'string' && typeof how === 'string')
    return { text: `${tool} is not installed`, todo: `install it: ${how}` };
  // Docker reports this error when its iptables chains have been deleted.
  if (/iptables.*No chain\/target\/match/s.test(message))
    return {
      text: 'the container engine cannot create networks because its firewall rules were removed, so new projects cannot start',
      todo: 'restart the engine: `systemctl restart docker`',
    };
  if (code === 'ENGINE_UNREACHABLE')
    return { text: message, todo: 'restart the container engine: `systemctl restart docker`' };
  if (code === 'STORAGE_FAILED')
    return { text: message, todo: 'check its directory and disk, and run `trellis storage ls`' };
  return { text: message, todo: `check the daemon log: ${logLocation}` };
}

/** A disk counts as full when less than 5% of it, and less than 256 MiB, is free. */
const floorShare = 0.05;
const floorBytesMax = 256 * 2 ** 20;
/**
 * Disk alerts are raised sooner than other host alerts, because writes are already failing and the disk will not
 * recover without help.
 */
const holdMs = 5_000;

/**
 * Returns the problem of a disk that services write to, or null if it has none. Free space for the daemon's own state
 * is checked separately, in `diskFaults`.
 */
export function dataDiskFault(disk: DataDisk): Symptom | null {
  const { freeBytes, totalBytes, isReadOnly, isOutOfFiles } = disk;
  const place = pathsOf(disk);
  const fault = { subject: `disk of ${disk.paths[0] ?? ''}`, holdMs };
  const writers = listed(disk.writers);
  if (isReadOnly)
    return {
      ...fault,
      text: `the disk containing ${place} is read-only: ${writers} cannot write to it`,
      todo: 'check `dmesg` on that host for disk errors, then remount the disk read-write',
    };
  if (isOutOfFiles)
    return {
      ...fault,
      text: `the disk containing ${place} is out of inodes: ${writers} cannot create files on it`,
      todo: 'delete files from it, or move them to a disk with more inodes',
    };
  if (freeBytes >= Math.min(floorBytesMax, totalBytes * floorShare)) return null;
  const room = `${inMiB(freeBytes)} of ${inMiB(totalBytes)} free`;
  return {
    ...fault,
    text: `the disk containing ${place} is full (${room}): ${writers} cannot write to it`,
    todo: 'free up space on it, or move its files to a larger disk',
  };
}

/** Lists the disk's data directories, for example '/srv/a, /srv/b and 2 more'. */
export function pathsOf({ paths }: DataDisk): string {
  return listed(paths);
}
