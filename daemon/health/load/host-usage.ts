/** Reads the host's current CPU, memory and disk usage from the kernel. */
import { readFileSync, statfsSync } from 'node:fs';
import { hostCounters } from './io-counters.ts';
import type { Usage } from '../../answers/usage.ts';

export interface HostUsage {
  /** Total and busy CPU time since boot, in kernel ticks, summed over all CPUs. */
  readonly ticks: { readonly all: number; readonly busy: number };
  readonly cores: number;
  readonly memory: Used;
  /** Usage of the file system that contains the state directory. */
  readonly disk: Used;
  /** Bytes transferred since boot. */
  readonly io?: Usage;
}

interface Used {
  readonly usedBytes: number;
  readonly totalBytes: number;
}

/** Reads the current resource usage of this host. Throws on systems other than Linux. */
export function readHostUsage(stateDir: string): HostUsage {
  const stat = readFileSync('/proc/stat', 'latin1');
  const { blocks, bavail, bsize } = statfsSync(stateDir);
  return {
    ticks: ticksIn(stat),
    cores: [...stat.matchAll(/^cpu\d/gm)].length,
    memory: memoryIn(readFileSync('/proc/meminfo', 'latin1')),
    disk: { usedBytes: (blocks - bavail) * bsize, totalBytes: blocks * bsize },
    io: hostCounters(),
  };
}

/** Parses the CPU times in /proc/stat. Time stolen by a hypervisor counts toward the total, but not as busy. */
export function ticksIn(stat: string): HostUsage['ticks'] {
  const first = /^cpu +(.*)$/m.exec(stat)?.[1] ?? '';
  const [user = 0, nice = 0, system = 0, idle = 0, waiting = 0, irq = 0, softIrq = 0, stolen = 0] =
    first.split(' ').map(Number);
  const busy = user + nice + system + irq + softIrq;
  return { all: busy + idle + waiting + stolen, busy };
}

/** Parses /proc/meminfo. Memory that the kernel reports as available does not count as used. */
function memoryIn(meminfo: string): Used {
  const bytes = (name: string): number =>
    Number(new RegExp(`^${name}: *(\\d+) kB`, 'm').exec(meminfo)?.[1] ?? 0) * 1024;
  const totalBytes = bytes('MemTotal');
  return { usedBytes: totalBytes - bytes('MemAvailable'), totalBytes };
}
