/**
 * Reads the CPU time and memory usage of containers directly from their cgroup files. This takes a few small reads,
 * whereas the engine's stats API takes a second per container.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { containerCounters } from './io-counters.ts';
import type { Usage } from '../../answers/usage.ts';
import { type Cgroup, CgroupPaths } from '../../system/cgroup-paths.ts';
import { unlessGone } from '../../base/system-calls.ts';

export interface ContainerUsage {
  /** CPU time used since the container started. */
  readonly cpuMs: number;
  /** Memory usage as `docker stats` reports it, excluding inactive page cache. */
  readonly memoryBytes: number;
  /** Bytes transferred since the container started. */
  readonly io?: Usage;
}

export class ContainerUsages {
  readonly #paths: CgroupPaths;

  constructor(root?: string) {
    this.#paths = new CgroupPaths(root);
  }

  /** Returns the container's usage, or null if it is not running or its cgroup is not visible. */
  async read(id: string): Promise<ContainerUsage | null> {
    const cgroup = await this.#paths.find(id);
    return cgroup && unlessGone(() => usageOf(cgroup), null);
  }
}

function usageOf({ isV2, dirOf }: Cgroup): ContainerUsage {
  const [cpuDir, memoryDir] = [dirOf('cpuacct'), dirOf('memory')];
  const number = (dir: string, file: string): number =>
    Number(readFileSync(join(dir, file), 'latin1'));
  const field = (dir: string, file: string, name: string): number =>
    Number(
      new RegExp(`^${name} (\\d+)$`, 'm').exec(readFileSync(join(dir, file), 'latin1'))?.[1] ?? 0,
    );
  const cpuMs = isV2
    ? field(cpuDir, 'cpu.stat', 'usage_usec') / 1e3
    : number(cpuDir, 'cpuacct.usage') / 1e6;
  const all = number(memoryDir, isV2 ? 'memory.current' : 'memory.usage_in_bytes');
  const idle = field(memoryDir, 'memory.stat', isV2 ? 'inactive_file' : 'total_inactive_file');
  return { cpuMs, memoryBytes: Math.max(0, all - idle), io: containerCounters(cpuDir) };
}
