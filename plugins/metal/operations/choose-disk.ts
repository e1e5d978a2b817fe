/** Chooses the disk for an installation. A disk with data is chosen only if `erase` names it. */
import type { InspectedDisk } from '../../shared/block-devices.ts';
import { formatDisk } from '../format.ts';
import { refuse } from '../../../daemon/errors.ts';

const diskBytesMin = 16 * 2 ** 30;

export function isDefaultDisk({ isEmpty, isRemovable, sizeBytes }: InspectedDisk): boolean {
  return isEmpty && !isRemovable && sizeBytes >= diskBytesMin;
}

export function chooseDisk(
  machine: string,
  disks: readonly InspectedDisk[],
  given: { readonly disk?: string | undefined; readonly erase?: string | undefined },
): InspectedDisk {
  const all = disks.map(formatDisk).join('; ') || 'none';
  const find = (name: string | undefined): InspectedDisk | undefined => {
    if (name === undefined) return undefined;
    const wanted = name.trim().toLowerCase();
    const found = disks.filter((one) =>
      [one.id, one.name, `/dev/${one.name}`].some((text) => text.toLowerCase() === wanted),
    );
    if (found.length === 1) return found[0];
    refuse(`${machine} has ${found.length || 'no'} disks named ${name}`, `choose one of: ${all}`);
  };
  const [named, erased] = [find(given.disk), find(given.erase)];
  if (named && erased && named !== erased)
    refuse(
      '--disk and --erase name different disks',
      'omit one; only the disk for the system is written',
    );
  const [smallest] = disks
    .filter(isDefaultDisk)
    .toSorted((a, b) => a.sizeBytes - b.sizeBytes || a.id.localeCompare(b.id));
  const disk = named ?? erased ?? smallest;
  if (disk === undefined)
    refuse(
      `${machine} has no empty internal disk of at least 16 GiB (its disks: ${all})`,
      'name a disk with --disk, or with --erase to destroy its data',
    );
  if (disk.sizeBytes < diskBytesMin)
    refuse(`disk ${disk.id} is smaller than 16 GiB`, 'choose another disk');
  if (disk.fingerprint === '')
    refuse(`disk ${disk.id} is ${disk.contents}`, 'replace it, or choose another disk');
  if (!disk.isEmpty && disk !== erased)
    refuse(`disk ${disk.id} holds data: ${disk.contents}`, `to destroy it, use --erase ${disk.id}`);
  return disk;
}
