/** Lets production come first: forks get the least CPU time and I/O, and give way when memory or disk space runs low. */
import { existsSync, readdirSync } from 'node:fs';
import { rmdir, writeFile } from 'node:fs/promises';
import { freemem, totalmem } from 'node:os';
import { join } from 'node:path';
import type { HostId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';
import { cgroupParentOf } from '../../docker/containers/spec.ts';
import { forkDirectories } from '../../storage/service.ts';

/** The lowest weights of cgroup v2 and v1. A kernel has only some of these files. */
const weights = {
  'cpu.weight': 1,
  'io.weight': 1,
  'io.bfq.weight': 1,
  'cpu.shares': 2,
  'blkio.bfq.weight': 1,
};

/** A weight counts only among siblings, so forks have a cgroup at the top, like the services under a lease. */
export function cgroupOf(host: HostId): string {
  return `trellis-forks-${host.slice(0, 6)}`;
}

function cgroupDirectories(host: HostId): readonly string[] {
  const root = '/sys/fs/cgroup';
  // cgroup v1 has one hierarchy for each controller.
  const isV1 = existsSync(join(root, 'freezer'));
  return (isV1 ? readdirSync(root) : [''])
    .flatMap((controller) =>
      ['cgroupfs', 'systemd'].map((driver) =>
        join(root, controller, cgroupParentOf(cgroupOf(host), driver)),
      ),
    )
    .filter((directory) => existsSync(directory));
}

/** The engine creates the cgroup with the first container, and systemd resets it when it reloads. */
export async function lowerPriority(host: HostId): Promise<void> {
  for (const directory of cgroupDirectories(host))
    for (const [file, weight] of Object.entries(weights))
      await orNull(writeFile(join(directory, file), `${weight}`, { flag: 'r+' }), [
        'ENOENT',
        'EROFS',
        'EINVAL',
        'EOPNOTSUPP',
      ]);
}

export async function removeCgroup(host: HostId): Promise<void> {
  for (const directory of cgroupDirectories(host))
    await orNull(rmdir(directory), ['ENOENT', 'EBUSY', 'EROFS']);
}

export function declaredMemory(services: readonly Service[]): number {
  return services.reduce(
    (sum, one) => sum + (one.memoryReservationBytes ?? one.resources.memoryBytes ?? 0),
    0,
  );
}

/** Says what is missing if using `bytes` more would leave less than `reserves` times 5% of the memory. */
export function memoryShortage(bytes: number, reserves: number): string | null {
  const wanted = bytes + reserves * Math.max(64 << 20, totalmem() / 20);
  const free = freemem();
  return free < wanted
    ? `${formatBytes(free)} of memory is free, and ${formatBytes(wanted)} is needed`
    : null;
}

/** Production's snapshots are deleted below twice the disk's reserve, so forks give way before that. */
export async function diskShortage(directory: string, reserves: number): Promise<string | null> {
  const spaces = await forkDirectories.space(directory);
  const { freeBytes, floorBytes } = spaces.at(-1)!;
  if (spaces.some((one) => one.freeBytes >= reserves * one.floorBytes)) return null;
  return `${formatBytes(freeBytes)} of disk space is free, and ${formatBytes(reserves * floorBytes)} is needed`;
}
