/** Installs a system on the approved disk, and repairs an installed one. */
import { randomUUID } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type BlockDevice,
  type InspectedDisk,
  inspectDisk,
  listBlockDevices,
} from '../../shared/block-devices.ts';
import type { MachineApproval, SystemVersion } from '../records.ts';
import type { Provisioners } from './provisioners.ts';
import { type SystemSlot, diskCommand, scriptPath, writeSlot } from '../scripts/run.ts';
import { runSlow } from '../../shared/run-slow.ts';
import { clearIdentity, writeIdentity } from './identity.ts';
import { liveDir } from '../constants.ts';

/**
 * The first thing that an installation writes, in the unused space after the partition table. With it, the next
 * network boot resumes the installation.
 */
export interface DiskMark {
  readonly code: string;
  /** The start of the partitions' UUIDs. */
  readonly layout: string;
  /** Set before the disk becomes bootable. From then on, it is never formatted again. */
  readonly isWritten: boolean;
}

/** The network stops before the kernel does, which would then wait minutes to flush the copies. */
const detachVolume = `udevadm settle
  disks=$(ls "/sys/block/\${1##*/}/slaves")
  mdadm --stop --quiet "$1"
  for disk in $disks; do echo 1 >"/sys/block/$disk/device/delete"; done`;
const markOffset = 1_000 * 1_024;
const data = join(liveDir, 'data');

export async function readMark({ name, fingerprint }: InspectedDisk): Promise<DiskMark | null> {
  if (fingerprint === '') return null;
  await using file = await open(`/dev/${name}`, 'r');
  const { buffer } = await file.read(Buffer.alloc(512), 0, 512, markOffset);
  const [, code, layout, state] =
    /^trellis ([\w-]+) ([\da-f-]{35}) (\w+)\n/.exec(buffer.toString()) ?? [];
  return code && layout ? { code, layout, isWritten: state === 'written' } : null;
}

async function writeMark(
  { name }: BlockDevice,
  { code, layout, isWritten }: DiskMark,
): Promise<void> {
  await using file = await open(`/dev/${name}`, 'r+');
  await file.write(`trellis ${code} ${layout} ${isWritten ? 'written' : 'started'}\n`, markOffset);
  await file.sync();
}

/** Examines the disks again, and returns the approved one. Throws unless it still holds what the operator saw. */
export async function approvedDisk(
  disks: readonly BlockDevice[],
  { id, fingerprint }: MachineApproval['disk'],
  code: string,
): Promise<{ disk: BlockDevice; mark: DiskMark }> {
  const found = disks.filter((one) => one.id === id);
  if (found.length !== 1)
    throw new Error(`${found.length} disks have the ID ${id}; nothing was written`);
  const disk = await inspectDisk(found[0]!);
  const mark = await readMark(disk);
  if (mark?.code === code) return { disk, mark };
  if (disk.fingerprint === '' || disk.fingerprint !== fingerprint)
    throw new Error(`disk ${id} has changed since it was approved; nothing was written`);
  return { disk, mark: { code, layout: randomUUID().slice(0, -1), isWritten: false } };
}

export async function installSystem(
  provisioners: Provisioners,
  approval: MachineApproval,
  code: string,
  progress: (text: string) => void,
): Promise<void> {
  const script = joinScript(
    `code=${code} code_key=${approval.key}\n${await provisioners.call('/join')}`,
  );
  const { disk, mark } = approval.volume
    ? await attachVolume(approval, code, progress)
    : await approvedDisk(await listBlockDevices(), approval.disk, code);
  const path = `/dev/${disk.name}`;
  await runSlow('blockdev', '--setrw', path);
  let slot: SystemSlot = 'a';
  if (approval.volume === 'clone') {
    progress('replacing the identity of the clone');
    await withData(mark, async () => {
      slot = lastBooted();
      await clearIdentity(data, slot, approval.network!.address.split('/')[0]!);
      await writeIdentity(approval, join(data, slot, 'upper'), join(data, 'keep'));
      await writeFile(join(data, 'join.sh'), script, { mode: 0o600 });
    });
    await writeMark(disk, mark);
  } else if (!mark.isWritten) {
    await writeMark(disk, mark);
    progress(`partitioning ${disk.id}`);
    await diskCommand(mark.layout, 'format', path);
    progress('writing the system');
    await withData(mark, async () => {
      await write(provisioners, mark, 'a', approval.version);
      // The first boot takes these files from the overlay of partition B, just as after an update.
      await writeIdentity(approval, join(data, 'b/upper'));
      await writeFile(join(data, 'join.sh'), script, { mode: 0o600 });
    });
    await writeMark(disk, { ...mark, isWritten: true });
  }
  progress('installing the boot loader');
  await diskCommand(mark.layout, ...(approval.volume ? ['reset'] : ['loader', path]), slot);
  if (approval.volume) await runSlow('sh', '-ec', detachVolume, 'sh', path);
  // The new host cannot verify the cluster's certificate if its clock is wrong.
  await runSlow('hwclock', '--systohc', '--utc', '--noadjfile').catch(() =>
    progress('could not set the hardware clock'),
  );
}

/** Writes the system to the partition that was not booted last, as an update does, and makes it the one to boot. */
export async function repairSystem(
  provisioners: Provisioners,
  disk: BlockDevice,
  mark: DiskMark,
): Promise<void> {
  await runSlow('blockdev', '--setrw', `/dev/${disk.name}`);
  await withData(mark, async () => {
    const slot = lastBooted() === 'a' ? 'b' : 'a';
    await write(provisioners, mark, slot, provisioners.config.version);
    await diskCommand(mark.layout, 'loader', `/dev/${disk.name}`, slot);
  });
}

function lastBooted(): SystemSlot {
  const bootedMs = (slot: SystemSlot): number =>
    existsSync(join(data, slot, 'ready'))
      ? (statSync(join(data, slot, 'keep'), { throwIfNoEntry: false })?.mtimeMs ?? 0)
      : 0;
  return bootedMs('a') > bootedMs('b') ? 'a' : 'b';
}

/** Attaches the volume of a diskless machine as its initrd will, and returns it as a disk. */
async function attachVolume(
  { volume, disk: { id } }: MachineApproval,
  code: string,
  progress: (text: string) => void,
): Promise<{ disk: BlockDevice; mark: DiskMark }> {
  progress(`attaching volume ${id}`);
  const script = `. "$0"; fail() { echo "$*" >&2; exit 1; }
    attach_volume yes curl -fsm 30; udevadm settle; echo "$array"`;
  const [device] = await listBlockDevices([
    (await runSlow('sh', '-c', script, scriptPath('initrd'))).trim(),
  ]);
  const disk = await inspectDisk({ ...device!, id });
  const found = await readMark(disk);
  if (volume === 'clone' ? !found?.isWritten : !disk.isEmpty)
    throw new Error(`volume ${id} does not hold what was approved; nothing was written`);
  return { disk, mark: { layout: randomUUID().slice(0, -1), isWritten: false, ...found, code } };
}

async function withData({ layout }: DiskMark, work: () => Promise<void>): Promise<void> {
  await runSlow('mount', '--mkdir', '-t', 'ext4', `/dev/disk/by-partuuid/${layout}d`, data);
  try {
    await work();
  } finally {
    await runSlow('umount', data);
  }
}

async function write(
  provisioners: Provisioners,
  { layout }: DiskMark,
  slot: SystemSlot,
  version: SystemVersion,
): Promise<void> {
  const downloads = join(data, 'downloads');
  try {
    await writeSlot({ layout, data, slot }, version, (hash) =>
      provisioners.download(hash, downloads),
    );
  } finally {
    await rm(downloads, { recursive: true, force: true });
  }
}

/** Wraps the cluster's join script, so that it can be repeated after a power cut and is deleted when it has worked. */
function joinScript(script: string): string {
  return `set -e
if [ ! -e /var/lib/trellis/cluster.json ]; then
  [ ! -e /etc/systemd/system/trellis.service ] || systemctl stop trellis trellis-guard
  rm -f /usr/local/bin/trellis
  (${script}
  )
fi
sync
rm "$0"
`;
}
