/** Creates the directory of a pool, or formats a disk for it. */
import { constants, existsSync } from 'node:fs';
import { mkdir, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { type InspectedDisk, inspectDisk, listBlockDevices } from '../../shared/block-devices.ts';
import { btrfsProblem } from '../../shared/btrfs-problem.ts';
import { diskSpaceAt } from '../../../daemon/system/disk-usage.ts';
import { setFstabEntry } from '../../shared/fstab.ts';
import { runSlow } from '../../shared/run-slow.ts';
import { mustRunTool } from '../../../daemon/system/tools.ts';

export interface PreparedPool {
  readonly path: string;
  readonly freeBytes: number;
  readonly disk?: InspectedDisk;
}

export function volumesDir(poolPath: string): string {
  return `${poolPath}/volumes`;
}

export async function prepareDirectory(path: string, isDryRun: boolean): Promise<PreparedPool> {
  const existing = existsSync(path) ? path : dirname(path);
  if (!existsSync(existing)) throw new Error(`${existing} does not exist`);
  const type = (await mustRunTool('stat', ['-fc', '%T', existing])).trim();
  if (/^(tmpfs|ramfs|nfs|cifs|smb|fuse|v9fs|msdos|vfat|exfat|zfs)/.test(type))
    throw new Error(`${path} is on a file system of type ${type}, which cannot hold volumes`);
  if (!isDryRun) {
    await mkdir(volumesDir(path), { recursive: true, mode: 0o700 });
    // With copy-on-write, overwriting a reserved block would need more space.
    if (type === 'btrfs') await mustRunTool('chattr', ['+C', volumesDir(path)]);
  }
  const { freeBytes, floorBytes } = await diskSpaceAt(existing);
  return { path, freeBytes: freeBytes - floorBytes };
}

/** Without a fingerprint, it only inspects the disk. With one, it formats the disk if its contents are still the same. */
export async function prepareDisk(name: string, fingerprint?: string): Promise<PreparedPool> {
  const problem = await btrfsProblem();
  if (problem !== null)
    throw new Error(`${problem}; without btrfs, format and mount the disk, and use --path`);
  const all = await listBlockDevices();
  const wanted = name.trim().toLowerCase();
  const found = all.filter((one) =>
    [one.id, one.name, `/dev/${one.name}`].some((text) => text.toLowerCase() === wanted),
  );
  const choices = all.map((one) => `${one.name} (${one.id})`).join(', ') || 'none';
  if (found.length !== 1) throw new Error(`there is no disk ${name}; its disks are: ${choices}`);
  const [disk, device] = [await inspectDisk(found[0]!), `/dev/${found[0]!.name}`];
  // The kernel refuses exclusive access to a disk that is mounted, used for swap, or part of an array.
  const exclusive = await open(device, constants.O_RDONLY | constants.O_EXCL).catch(() => null);
  if (exclusive === null) throw new Error(`disk ${disk.id} is in use`);
  await exclusive.close();
  if (disk.fingerprint === '') throw new Error(`disk ${disk.id} is ${disk.contents}`);
  const point = `/srv/disks/${disk.id.replaceAll(/[^\w.-]/g, '_')}`;
  const path = `${point}/.trellis-pool`;
  if (fingerprint === undefined) return { path, freeBytes: disk.sizeBytes, disk };
  if (fingerprint !== disk.fingerprint)
    throw new Error(`disk ${disk.id} has changed; nothing was written`);
  const uuid = crypto.randomUUID();
  await runSlow('mkfs.btrfs', '-qf', '--nodiscard', '-L', 'trellis-pool', '-U', uuid, device);
  await runSlow('mount', '-t', 'btrfs', '-o', 'noatime,X-mount.mkdir', device, point);
  await setFstabEntry(point, { source: `UUID=${uuid}`, type: 'btrfs', options: 'noatime' });
  return await prepareDirectory(path, false);
}
