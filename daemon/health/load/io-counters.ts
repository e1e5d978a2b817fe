/** Reads how many bytes the host and its containers have transferred, and turns such counters into rates. */
import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { sum, usageNames, type Usage } from '../../answers/usage.ts';

const sectorBytes = 512;

/** Kernels and containers hide some of these files. The counters are then left out. */
function readCounters(...sources: readonly (() => Usage)[]): Usage {
  const counters: Usage = {};
  for (const read of sources)
    try {
      Object.assign(counters, read());
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    }
  return counters;
}

function rowsOf(file: string): readonly (readonly string[])[] {
  return readFileSync(file, 'latin1')
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/[\s:]+/));
}

function total(rows: readonly (readonly string[])[], column: number): number {
  return sum(rows.map((row) => Number(row[column])));
}

function networkOf(rows: readonly (readonly string[])[]): Usage {
  return { networkIn: total(rows, 1), networkOut: total(rows, 9) };
}

/** Counts only physical devices, because bridges, bonds, partitions and RAID arrays would repeat their traffic. */
export function hostCounters(root = '/'): Usage {
  const isPhysical = (kind: string, name = ''): boolean =>
    existsSync(join(root, 'sys', kind, name, 'device'));
  const network = (): Usage => {
    const all = rowsOf(join(root, 'proc/net/dev')).slice(2);
    const cards = all.filter(([name]) => isPhysical('class/net', name));
    // A system container has only virtual cards.
    return networkOf(
      cards.length > 0 ? cards : all.filter(([name = '']) => /^(eth|en|host)\w+$/.test(name)),
    );
  };
  const disk = (): Usage => {
    const disks = rowsOf(join(root, 'proc/diskstats')).filter((row) => isPhysical('block', row[2]));
    return { diskRead: total(disks, 5) * sectorBytes, diskWrite: total(disks, 9) * sectorBytes };
  };
  return readCounters(network, disk);
}

/** Disk counters need cgroup v2. A container on the host's network has no network counters of its own. */
export function containerCounters(cgroup: string): Usage {
  const network = (): Usage => {
    const pid = rowsOf(join(cgroup, 'cgroup.procs'))[0]?.[0];
    if (readlinkSync(`/proc/${pid}/ns/net`) === readlinkSync('/proc/self/ns/net')) return {};
    return networkOf(
      rowsOf(`/proc/${pid}/net/dev`)
        .slice(2)
        .filter(([name]) => name !== 'lo'),
    );
  };
  const disk = (): Usage => {
    const lines = readFileSync(join(cgroup, 'io.stat'), 'latin1').matchAll(
      /(\d+:\d+) rbytes=(\d+) wbytes=(\d+)/g,
    );
    const disks = [...lines].filter(([, device]) => existsSync(`/sys/dev/block/${device}/device`));
    return { diskRead: total(disks, 2), diskWrite: total(disks, 3) };
  };
  return readCounters(network, disk);
}

/** Returns the increase per second of each counter that was not reset. */
export function ratesOf(
  before: Usage | undefined,
  now: Usage | undefined,
  elapsedMs: number,
): Usage {
  const rates: Usage = {};
  for (const name of usageNames) {
    const rate = (Number(now?.[name]) - Number(before?.[name])) / (elapsedMs / 1_000);
    if (rate >= 0 && Number.isFinite(rate)) rates[name] = rate;
  }
  return rates;
}
