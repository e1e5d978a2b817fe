/** Identifies disks, and determines whether they hold data. Nothing in this module writes to a disk. */
import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { runTool, mustRunTool } from '../../daemon/system/tools.ts';
import { firstOf } from '../../crdt/listed.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

export interface BlockDevice {
  /** The kernel's name, such as 'sda', which can change with every boot. */
  readonly name: string;
  /** The serial number, or else the WWN, or else the bus path. */
  readonly id: string;
  readonly model: string;
  readonly sizeBytes: number;
  readonly isRemovable: boolean;
  /** What the disk holds, such as 'ext4 "photos"'. */
  readonly contents: string;
}

export interface InspectedDisk extends BlockDevice {
  readonly isEmpty: boolean;
  /** A hash of the disk's size and of samples of its data. */
  readonly fingerprint: string;
}

const columns = [
  'serial',
  'wwn',
  'model',
  'type',
  'tran',
  'fstype',
  'label',
  'pttype',
  'mountpoint',
] as const;
type Listed = Readonly<Record<(typeof columns)[number], string | null>> & {
  readonly name: string;
  readonly size: number;
  readonly rm: boolean;
  readonly children?: readonly Listed[];
};

/** Returns a serial number without spaces, or '' for the placeholders that many vendors leave in their firmware. */
export function cleanSerial(text: string | null): string {
  const serial = (text ?? '')
    .trim()
    .replaceAll(/[^\w.:-]+/g, '_')
    .slice(0, 80);
  return /^((0x)?[0f_.-]*|0?123456789\w*|none|unknown|default_string|not_\w+|to_be_filled.*|system_serial_number)$/i.test(
    serial,
  )
    ? ''
    : serial;
}

function signaturesOf({ fstype, label, mountpoint, children = [] }: Listed): readonly string[] {
  const own = fstype
    ? [label ? `${fstype} ${JSON.stringify(label)}` : fstype]
    : mountpoint
      ? ['a mounted file system']
      : [];
  return [...own, ...children.flatMap(signaturesOf)];
}

/** Lists the physical disks, or the given devices. It uses what udev knows, so it does not wake sleeping disks. */
export async function listBlockDevices(
  paths: readonly string[] = [],
): Promise<readonly BlockDevice[]> {
  const output = await mustRunTool('lsblk', ['-Jbo', `name,size,rm,${columns.join()}`, ...paths]);
  const all = (JSON.parse(output) as { blockdevices: Listed[] }).blockdevices.filter(
    ({ type, size, name }) =>
      paths.length > 0 || (type === 'disk' && size > 0 && !/^(z?ram|fd|nbd)|boot\d$/.test(name)),
  );
  const unique = (disk: Listed, key: 'serial' | 'wwn'): string =>
    all.some((one) => one !== disk && cleanSerial(one[key]) === cleanSerial(disk[key]))
      ? ''
      : cleanSerial(disk[key]);
  return await Promise.all(
    all.map(async (disk) => ({
      name: disk.name,
      id: unique(disk, 'serial') || unique(disk, 'wwn') || (await busPath(disk.name)),
      model: disk.model?.trim() ?? '',
      sizeBytes: Number(disk.size),
      isRemovable: Number(disk.rm) === 1 || disk.tran === 'usb',
      contents:
        firstOf(signaturesOf(disk), 6) || (disk.pttype ? `${disk.pttype} partition table` : ''),
    })),
  );
}

async function busPath(name: string): Promise<string> {
  const { stdout } = await runTool('udevadm', ['info', '--query=property', `--name=${name}`]);
  return /^ID_PATH=(.+)$/m.exec(stdout)?.[1] ?? name;
}

const [edgeBytes, sampleBytes, samples] = [4 << 20, 4_096, 256];

/** A disk is empty if it has no signature, and both ends and the samples in between are blank. Errors count as data. */
export async function inspectDisk(disk: BlockDevice): Promise<InspectedDisk> {
  const [path, { sizeBytes }] = [`/dev/${disk.name}`, disk];
  const edge = Math.min(edgeBytes, sizeBytes);
  const step = Math.floor(sizeBytes / samples / sampleBytes) * sampleBytes;
  const places = [
    [0, edge],
    [sizeBytes - edge, edge],
    ...Array.from({ length: samples }, (_, index) => [index * step, sampleBytes] as const),
  ] as const;
  const hash = createHash('sha256').update(String(sizeBytes));
  try {
    const signatures = await mustRunTool('wipefs', [
      '--no-act',
      '--noheadings',
      '--output=TYPE',
      path,
    ]);
    await using file = await open(path, 'r');
    let isBlank = true;
    for (const [position, length] of places) {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
      if (bytesRead < length) throw new Error('the disk is smaller than it reports');
      // Some flash memory reads as all ones when it is erased.
      isBlank &&= buffer.equals(Buffer.alloc(length, buffer[0] === 255 ? 255 : 0));
      hash.update(buffer);
    }
    const contents =
      disk.contents || signatures.trim().split('\n')[0] || (isBlank ? '' : 'unrecognized data');
    return {
      ...disk,
      contents: contents || 'empty',
      isEmpty: contents === '',
      fingerprint: hash.digest('hex').slice(0, 32),
    };
  } catch (error) {
    return {
      ...disk,
      contents: `unreadable (${reasonOf(error)})`,
      isEmpty: false,
      fingerprint: '',
    };
  }
}
