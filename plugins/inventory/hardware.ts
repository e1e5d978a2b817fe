/** Reads the host's CPUs, memory, disks and file systems. */
import os from 'node:os';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { emulatedArchitectures } from '../shared/emulators.ts';
import {
  namesIn,
  noteGap,
  readDiskSpace,
  readSourceFile,
  readValue,
  type Source,
  inTime,
  type TimedSource,
} from './source.ts';

const filesystemsMax = 32;
const disksMax = 64;
const sectorBytes = 512;

/** Local file system types. Network file systems are skipped, because querying them may block. */
export const localKinds = new Set([
  'ext2',
  'ext3',
  'ext4',
  'xfs',
  'btrfs',
  'zfs',
  'f2fs',
  'bcachefs',
  'jfs',
  'reiserfs',
]);

export async function readCpu(source: TimedSource): Promise<InventoryFact['cpu']> {
  const info = (await readSourceFile(source, 'proc/cpuinfo', true)) ?? '';
  const count = [...info.matchAll(/^processor\s*:/gm)].length;
  const model = /^(?:model name|Model|Hardware)\s*:\s*(.+)$/m.exec(info)?.[1]?.trim() ?? '';
  const detail = source.root === '/' ? await packagedCpu(source) : null;
  const emulated = await emulatedArchitectures(source.root);
  return {
    count: Math.max(1, count),
    physicalCores: detail?.physicalCores ?? null,
    model: model || detail?.model || 'unknown',
    architecture: os.arch(),
    ...(emulated === null ? {} : { emulated }),
  };
}

/**
 * Uses the systeminformation package for the physical core count, and for the CPU model where /proc/cpuinfo has none
 * (many ARM boards).
 */
async function packagedCpu(
  source: TimedSource,
): Promise<{ physicalCores: number; model: string } | null> {
  try {
    const { cpu } = await import('systeminformation/cpu');
    const { manufacturer, brand, physicalCores } = await inTime(source.timers, cpu(), 'cpu');
    return { physicalCores, model: `${manufacturer} ${brand}`.trim() };
  } catch (error) {
    noteGap(source, 'cpu', error);
    return null;
  }
}

export async function readMemory(source: Source): Promise<InventoryFact['memory']> {
  const text = (await readSourceFile(source, 'proc/meminfo', true)) ?? '';
  const bytes = (name: string): number => {
    const found = new RegExp(`^${name}:\\s*(\\d+) kB`, 'm').exec(text);
    return found === null ? 0 : Number(found[1]) * 1024;
  };
  return {
    totalBytes: bytes('MemTotal'),
    availableBytes: bytes('MemAvailable'),
    swapBytes: bytes('SwapTotal'),
  };
}

export async function readDisks(source: Source): Promise<InventoryFact['disks']> {
  const names = await namesIn(source, 'sys/block');
  const disks = names
    .filter((name) => !/^(loop|ram|zram|dm-|md|sr|fd|nbd)/.test(name))
    .slice(0, disksMax)
    .map(async (name) => {
      const read = (file: string) => readValue(source, `sys/block/${name}/${file}`);
      return {
        name,
        sizeBytes: Number(await read('size')) * sectorBytes,
        model: await read('device/model'),
        isRotational: (await read('queue/rotational')) === '1',
      };
    });
  return (await Promise.all(disks)).filter(({ sizeBytes }) => sizeBytes > 0);
}

export async function readFilesystems(source: TimedSource): Promise<InventoryFact['filesystems']> {
  const mounts = await readMounts(source);
  const all = mounts.filter(
    ({ mount, type }) => localKinds.has(type) || (mount === '/' && type === 'overlay'),
  );
  // Bind mounts list the same device several times. The first entry is its real mount point.
  const local = [...Map.groupBy(all, ({ device }) => device).values()].map((same) => same[0]!);
  const withSpace = local.slice(0, filesystemsMax).map(async ({ mount, type }) => {
    const space = await readDiskSpace(source, mount);
    return space === null ? null : { mount, type, ...space };
  });
  const found = (await Promise.all(withSpace)).filter((entry) => entry !== null);
  return found.sort((a, b) => (a.mount < b.mount ? -1 : 1));
}

/** Returns the file system that contains `dir`, which may not exist yet. */
export async function readStateDisk(
  source: TimedSource,
  dir: string,
): Promise<InventoryFact['stateDisk']> {
  const mounts = await readMounts(source);
  const holder = mounts
    .map(({ mount }) => mount)
    .filter((mount) => mount === '/' || dir === mount || dir.startsWith(`${mount}/`))
    .reduce((longest, mount) => (mount.length > longest.length ? mount : longest), '/');
  const space = await readDiskSpace(source, holder);
  return space === null ? null : { mount: holder, ...space };
}

type Mount = Readonly<Record<'device' | 'mount' | 'type', string>>;

async function readMounts(source: Source): Promise<readonly Mount[]> {
  const text = (await readSourceFile(source, 'proc/self/mounts', true)) ?? '';
  const mounts: Mount[] = [];
  for (const line of text.split('\n')) {
    const [device, mount, type] = line.split(' ');
    if (device === undefined || mount === undefined || type === undefined) continue;
    // The kernel writes spaces and other special characters as octal escapes.
    const plain = mount.replaceAll(/\\(\d{3})/g, (_, digits: string) =>
      String.fromCharCode(Number.parseInt(digits, 8)),
    );
    mounts.push({ device, mount: plain, type });
  }
  return mounts;
}
